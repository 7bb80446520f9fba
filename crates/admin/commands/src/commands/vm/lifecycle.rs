//! The `hafen vm` commands for VMs whose definitions the cluster stores.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context;
use hafen_operations::{Cluster, DiskSpec, Failure, Import, PreparedChange, Storage, VmKind, VmSpec};
use hafen_terminal::guard::{self, ask_yes_no, at_terminal};
use hafen_vm_definition::{DefinitionSpec, Hypervisor, Sizes, VmDefinition};

use super::cluster_of;
use crate::arguments::{ConnectionOptions, NewDisks, PreviewOptions, VmCreate};
use crate::commands::alarm::utc;
use crate::commands::editing::{self, confirm_or_decline, guard_settings};
use crate::commands::text::difference;
use crate::exit::{WrongInput, error_text};
use crate::target;

/// Previews a change, and applies it unless the user declines. Parts that were refused are returned as an error after the rest is
/// done.
fn carry_out(cluster: &mut Cluster, mut change: PreparedChange, how: &PreviewOptions) -> anyhow::Result<()> {
    let refused: Vec<String> = change.refused.drain(..).map(|why| why.text).collect();
    if change.is_empty() {
        if refused.is_empty() {
            outln!("There is nothing to change.");
        }
    } else {
        change.lines.iter().chain(&guard::lines(&change.preview)).for_each(|line| outln!("{line}"));
        if !refused.is_empty() {
            outln!("Left out: {}. The reasons follow at the end.", refused.len());
        }
        if how.dry_run {
            outln!("Nothing was changed (--dry-run).");
        } else {
            confirm_or_decline(how.assume_yes.yes, "Go on?")?;
            for warning in cluster.apply_prepared(change)? {
                eprintln!("warning: {warning}");
            }
            editing::print_note(cluster);
            outln!("Done.");
        }
    }
    if refused.is_empty() { Ok(()) } else { Err(WrongInput(refused.join("\nhafen: ")).into()) }
}

pub(super) fn change(
    vm: &str,
    verb: &str,
    how: &PreviewOptions,
    connection: &ConnectionOptions,
    prepare: impl FnOnce(&mut Cluster) -> Result<PreparedChange, Failure>,
) -> anyhow::Result<()> {
    let mut cluster = cluster_of(vm, connection, &format!("vm {verb} {vm}"))?;
    let change = prepare(&mut cluster)?;
    carry_out(&mut cluster, change, how)
}

pub(super) fn resolve(
    vm: &str,
    keep: &str,
    how: &PreviewOptions,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    let keep = if Path::new(keep).exists() { absolute(keep)? } else { keep.to_owned() };
    let mut cluster = cluster_of(vm, connection, &format!("vm resolve {vm}"))?;
    let change = cluster.prepare_resolve(vm, &keep, how.restrict)?;
    carry_out(&mut cluster, change, how)?;
    if !how.dry_run {
        cluster.retry_start(vm)?;
    }
    Ok(())
}

/// Makes a path absolute. Symbolic links are not resolved, because only their names are the same on all hosts.
fn absolute(path: impl AsRef<Path>) -> anyhow::Result<String> {
    let path = std::path::absolute(path).map_err(|error| WrongInput(error.to_string()))?;
    let path: PathBuf = path.components().collect();
    Ok(path.into_os_string().into_string().map_err(|path| WrongInput(format!("{path:?} is not UTF-8")))?)
}

fn storage(disks: &NewDisks) -> anyhow::Result<Storage> {
    Ok(Storage { folder: disks.folder.as_ref().map(absolute).transpose()?, is_thin: disks.thin })
}

/// Builds the spec of a new VM from the options.
fn spec(options: &VmCreate) -> anyhow::Result<VmSpec> {
    let path = |path: &Option<PathBuf>| path.as_deref().map(absolute).transpose();
    let kind = match &options.template {
        Some(definition) => VmKind::Template(Box::new(definition.clone())),
        None if options.is_plain() => VmKind::PlainQemu { migrate_dir: path(&options.migrate_dir)? },
        None if options.kvm => VmKind::Hypervisor(Hypervisor::Kvm),
        None if options.xen => VmKind::Hypervisor(Hypervisor::Xl),
        None => VmKind::Detected,
    };
    let disk = |spec: &DiskSpec| match spec {
        DiskSpec::Existing(path, format) => absolute(path).map(|path| DiskSpec::Existing(path, *format)),
        new => Ok(new.clone()),
    };
    let max_memory_mib = options.max_memory.unwrap_or(options.memory);
    Ok(VmSpec {
        disks: options.disks.iter().map(disk).collect::<Result<_, _>>()?,
        storage: storage(&options.storage)?,
        kind,
        priority: options.priority,
        is_stopped: options.stopped,
        recipe: DefinitionSpec {
            name: options.name.clone(),
            sizes: Sizes { memory_mib: options.memory, max_memory_mib, cpus: options.cpus.into() },
            iso: path(&options.iso)?,
            bridges: options.bridges.clone(),
            kernel: path(&options.kernel)?,
            initrd: path(&options.initrd)?,
            append: options.append.clone(),
            serial: path(&options.serial)?,
            ..DefinitionSpec::default()
        },
    })
}

pub(super) fn create(options: &VmCreate, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let (spec, name) = (spec(options)?, options.name.as_str());
    spec.check()?;
    if spec.is_plain() && options.how.dry_run {
        outln!("Create {name} as a plain QEMU VM without a network. For libvirt or Xen, add --kvm or --xen.");
        return Ok(());
    }
    let what = format!("vm create {name}");
    let mut cluster = editing::cluster(target::connect(connection)?, guard_settings(false, &[name]), &what);
    let change = cluster.prepare_creation(&spec, options.how.restrict)?;
    if !spec.is_plain() {
        return carry_out(&mut cluster, change, &options.how);
    }
    cluster.apply_prepared(change)?;
    editing::print_note(&mut cluster);
    outln!("{name} is part of the cluster; the cluster starts it: see `hafen status`");
    if options.template.is_none() {
        eprintln!("It is a plain QEMU VM without a network. For libvirt or Xen, use --kvm or --xen.");
    }
    Ok(())
}

pub(super) fn clone(
    vm: &str,
    name: &str,
    disks: &NewDisks,
    how: &PreviewOptions,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    let storage = storage(disks)?;
    change(vm, "clone", how, connection, |cluster| cluster.prepare_clone(vm, name, &storage, how.restrict))
}

fn read(file: &str) -> anyhow::Result<VmDefinition> {
    let guest = match file {
        "-" => VmDefinition::read(io::stdin()),
        _ => VmDefinition::read(File::open(file).with_context(|| file.to_owned())?),
    };
    Ok(guest.map_err(|why| WrongInput(format!("{file}: {why}")))?)
}

/// Imports the VMs that `words` names, by domain name or file. Imports all if `words` is empty.
pub(super) fn import(
    words: &[String],
    how: &PreviewOptions,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    // A disk or folder here may have the VM's name, so a bare name never counts as a file.
    let is_file = |word: &str| {
        word == "-"
            || word.contains('/')
            || word.contains('.') && Path::new(word).is_file()
            || word.ends_with(".xml")
    };
    let one = |word: &String| match is_file(word) {
        true => read(word).map(|guest| Import::Given(Box::new(guest))),
        false => Ok(Import::Named(word.clone())),
    };
    let mut wanted: Vec<Import> = words.iter().map(one).collect::<Result<_, _>>()?;
    wanted.extend(words.is_empty().then_some(Import::All));
    let mut cluster = editing::cluster(target::connect(connection)?, guard_settings(false, &[]), "vm import");
    let change = cluster.prepare_import(&wanted, how.restrict)?;
    if words.is_empty() && change.is_empty() {
        eprintln!(
            "note: --all leaves out the guests that are resources already. Name those that start from a file."
        );
    }
    carry_out(&mut cluster, change, how)
}

pub(super) fn show(vm: &str, history: bool, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let mut cluster = cluster_of(vm, connection, "vm show")?;
    if !history {
        out!("{}", cluster.definition(vm)?.text);
        return Ok(());
    }
    for (record, before, after) in cluster.definition_history(vm)? {
        let what = if before.is_empty() { "(added)\n".to_owned() } else { difference(&before, &after) };
        outln!("{} {} {}\n{what}", utc(record.wall_ms), record.version, record.origin);
    }
    Ok(())
}

fn run_editor(file: &Path) -> anyhow::Result<()> {
    let named = ["VISUAL", "EDITOR"]
        .into_iter()
        .filter_map(|name| std::env::var(name).ok())
        .find(|one| !one.trim().is_empty());
    if named.is_none() && !at_terminal() {
        return Err(WrongInput("editing needs a terminal. Scripts give --file".to_owned()).into());
    }
    let editor = named.unwrap_or_else(|| "$(command -v editor || echo vi)".to_owned());
    let status = Command::new("sh").arg("-c").arg(format!("{editor} \"$0\"")).arg(file).status()?;
    if status.success() {
        Ok(())
    } else {
        Err(WrongInput(format!("the editor ended with {status}: nothing is changed")).into())
    }
}

pub(super) fn edit(
    vm: &str,
    file: Option<&str>,
    how: &PreviewOptions,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    let old = cluster_of(vm, connection, "vm edit")?.definition(vm)?;
    let apply = |new: VmDefinition| {
        out!("{}", difference(&old.text, &new.text));
        change(vm, "edit", how, connection, |cluster| cluster.prepare_edit(vm, &old, new, how.restrict))
    };
    if let Some(file) = file {
        return apply(read(file)?);
    }
    let suffix = if old.hypervisor == Hypervisor::Xl { ".cfg" } else { ".xml" };
    let mut draft = tempfile::Builder::new().prefix(&format!("{vm}-")).suffix(suffix).tempfile()?;
    draft.write_all(old.text.as_bytes())?;
    let path = draft.path().display().to_string();
    loop {
        run_editor(draft.path())?;
        let Err(error) = read(&path).and_then(apply) else { return Ok(()) };
        let is_final = matches!(error.downcast_ref(), Some(Failure::Declined | Failure::Outdated));
        if is_final || !at_terminal() || !ask_yes_no(&format!("{}\nEdit again?", error_text(&error))) {
            if fs::read_to_string(&path).is_ok_and(|text| text != old.text) && draft.keep().is_ok() {
                eprintln!("Your text is kept in {path}.");
            }
            return Err(error);
        }
    }
}

/// Deletes a VM. `with_disks` is set by `--delete-disks` or `--keep-disks`. With `None`, the user is asked if possible, and
/// otherwise the disks are kept.
pub(super) fn delete(
    vm: &str,
    with_disks: Option<bool>,
    yes: bool,
    dry_run: bool,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    let mut cluster = cluster_of(vm, connection, &format!("vm delete {vm}"))?;
    let files = if with_disks == Some(false) { Vec::new() } else { cluster.deletable_files(vm)? };
    if with_disks == Some(true) && files.is_empty() {
        eprintln!(
            "note: {vm} has no file of its own. Devices, CD images and what other guests use are never deleted."
        );
    }
    let list: String = files.iter().map(|file| format!("\n  {file}")).collect();
    if dry_run {
        outln!("Shut {vm} down and delete it.");
        if !files.is_empty() {
            outln!("Only {vm} uses these files, which --delete-disks deletes too:{list}");
        }
        outln!("Nothing was changed (--dry-run).");
        return Ok(());
    }
    let question = format!("Only {vm} uses these files:{list}\nDelete them too? That cannot be undone.");
    let deletes =
        !files.is_empty() && with_disks.unwrap_or_else(|| !yes && at_terminal() && ask_yes_no(&question));
    let what = if deletes {
        format!("Shut {vm} down, and delete it with these files?{list}\n")
    } else {
        format!("Shut {vm} down and delete it?")
    };
    confirm_or_decline(yes, &what)?;
    cluster.delete_vm(vm, if deletes { &files } else { &[] })?;
    match (files.is_empty(), deletes) {
        (true, _) => outln!("{vm} is deleted. Its disks are kept."),
        (false, true) => outln!("{vm} is deleted, and so are:{list}"),
        (false, false) => outln!("{vm} is deleted. These files are kept:{list}"),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct CommandLine {
        #[command(flatten)]
        options: VmCreate,
    }

    #[test]
    fn the_paths_of_a_plain_vm_become_absolute() {
        let line = "create vm1 --memory 32 --disk ./disk --kernel kernel --initrd initrd --serial /log/serial --migrate-dir shared";
        let spec = spec(&CommandLine::parse_from(line.split(' ')).options).expect("a spec");
        let here =
            |name: &str| Some(std::env::current_dir().expect("a folder").join(name).display().to_string());
        assert!(matches!(&spec.kind, VmKind::PlainQemu { migrate_dir } if *migrate_dir == here("shared")));
        assert!(
            matches!(&spec.disks[..], [DiskSpec::Existing(path, None)] if Some(path) == here("disk").as_ref())
        );
        assert_eq!((spec.recipe.kernel, spec.recipe.initrd), (here("kernel"), here("initrd")));
        assert_eq!(spec.recipe.serial.as_deref(), Some("/log/serial"));
    }
}
