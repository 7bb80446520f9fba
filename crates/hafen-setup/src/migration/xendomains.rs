//! Keeps Xen's `xendomains` service from saving, restoring, migrating or starting VMs.
//!
//! By default it saves all domains at shutdown, and restores them at boot before the cluster starts. A VM that has run on another
//! host meanwhile then runs twice, with memory that is older than its disks.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use hafen_vm::XlConfig;

use super::conf_file::ConfFile;
use super::guests::{self, Guest};
use super::{in_time, libvirtd};
use crate::{Host, Paths, SetupError, disk};

const CONF: &str = "/etc/default/xendomains";
const SAVE: &str = "XENDOMAINS_SAVE";
/// Debian's script takes any value as "on", including `false`.
const SWITCHES: [&str; 3] = [SAVE, "XENDOMAINS_RESTORE", "XENDOMAINS_MIGRATE"];
const DEFAULT_SAVE_FOLDER: &str = "/var/lib/xen/save";
const AUTO: &str = "XENDOMAINS_AUTO";
const DEFAULT_AUTO_FOLDER: &str = "/etc/xen/auto";
/// The service is a bash script that includes its settings. So its `$XENDOMAINS_AUTO/*` leaves out the paths in this variable.
const SKIPPED: &str = "GLOBIGNORE";
/// A folder in the folder of saved images. The script restores only plain files.
const STALE_FOLDER: &str = ".stale";
/// The unit stays on. At shutdown it runs after the drain, and shuts down the remaining VMs.
const DROP_IN: (&str, &str) = (
    "/etc/systemd/system/xendomains.service.d/hafen.conf",
    "# Written by Hafen: stopping this unit by hand would shut down the cluster's VMs.\n[Unit]\nRefuseManualStop=yes\n",
);

pub(super) fn is_installed(paths: &Paths) -> bool {
    paths.at(CONF).exists() || paths.at("/etc/init.d/xendomains").exists()
}

fn is_on(conf: &ConfFile, key: &str) -> bool {
    conf.values(key).any(|value| !value.is_empty())
}

/// Whether the service can save, restore, migrate or stop the cluster's VMs.
pub(super) fn is_armed(host: &Host) -> Result<bool, SetupError> {
    let conf = ConfFile::load(&host.paths, CONF)?;
    let is_unguarded = libvirtd::has_systemd(host) && !host.paths.at(DROP_IN.0).exists();
    Ok(is_installed(&host.paths) && (is_unguarded || SWITCHES.iter().any(|key| is_on(&conf, key))))
}

/// The folder in which images were saved before Hafen turned that off.
fn save_folder(paths: &Paths) -> Result<PathBuf, SetupError> {
    let mut conf = ConfFile::load(paths, CONF)?;
    conf.restore();
    Ok(paths.at(conf
        .values(SAVE)
        .filter(|value| value.starts_with('/'))
        .last()
        .unwrap_or(DEFAULT_SAVE_FOLDER)))
}

/// The cluster's VMs that have a saved image on this host, by resource.
pub(super) fn saved_images(paths: &Paths, vms: &[Guest]) -> Result<Vec<(String, PathBuf)>, SetupError> {
    let folder = save_folder(paths)?;
    if !folder.is_dir() {
        return Ok(Vec::new());
    }
    let image = |vm: &Guest| Some((vm.id.clone(), folder.join(vm.xen_name(paths)?)));
    Ok(vms.iter().filter_map(image).filter(|(_, image)| image.is_file()).collect())
}

fn auto_folder(conf: &ConfFile) -> Option<&str> {
    Some(conf.values(AUTO).last().unwrap_or(DEFAULT_AUTO_FOLDER)).filter(|value| value.starts_with('/'))
}

fn skipped(conf: &ConfFile) -> BTreeSet<String> {
    conf.values(SKIPPED)
        .last()
        .into_iter()
        .flat_map(|list| list.split_terminator(':'))
        .map(str::to_owned)
        .collect()
}

/// A file of the autostart folder as the script spells it. `None` if the shell would not take that literally.
fn pattern_of(conf: &ConfFile, file: &Path) -> Option<String> {
    let pattern = format!("{}/{}", auto_folder(conf)?, file.file_name()?.to_str()?);
    pattern.chars().all(|letter| letter.is_alphanumeric() || "/._-+@,= ".contains(letter)).then_some(pattern)
}

/// The files and links by which the service starts one of these VMs at boot. It takes all in its folder, also copies such as `web.bak`.
pub(super) fn autostarts<'a>(
    paths: &Paths,
    vms: &'a [Guest],
) -> Result<Vec<(&'a Guest, PathBuf)>, SetupError> {
    let conf = ConfFile::load(paths, CONF)?;
    let (folder, skipped) = (auto_folder(&conf), skipped(&conf));
    let entries = folder.into_iter().flat_map(|folder| fs::read_dir(paths.at(folder))).flatten().flatten();
    let named = |path: PathBuf| {
        let text = String::from_utf8_lossy(&disk::read(&path).ok()?).into_owned();
        Some((XlConfig::parse(&text).value("name")?.to_owned(), path))
    };
    let visible = entries.filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'));
    let mut files: Vec<(String, PathBuf)> = visible.filter_map(|entry| named(entry.path())).collect();
    files.retain(|(_, path)| pattern_of(&conf, path).is_none_or(|pattern| !skipped.contains(&pattern)));
    files.sort();
    let mut found = Vec::new();
    for vm in vms.iter().filter(|_| !files.is_empty()) {
        let name = vm.xen_name(paths);
        found.extend(
            files
                .iter()
                .filter(|(other, _)| name.as_ref() == Some(other))
                .map(|(_, path)| (vm, path.clone())),
        );
    }
    Ok(found)
}

/// Makes the service skip a file of its autostart folder. Returns whether the file's name allows that.
fn skip(paths: &Paths, file: &Path) -> Result<bool, SetupError> {
    let mut conf = ConfFile::load(paths, CONF)?;
    let (Some(folder), Some(pattern)) = (auto_folder(&conf), pattern_of(&conf, file)) else {
        return Ok(false);
    };
    let mut all = skipped(&conf);
    // With this variable set, `*` would also match hidden files.
    all.extend([pattern, format!("{folder}/.*")]);
    conf.set(&format!("{SKIPPED}='{}'", Vec::from_iter(all).join(":")));
    conf.save().map(|()| true)
}

/// Takes these VMs out of the folder of those that start at boot. A file that a resource needs there is skipped. Returns notes for the user.
fn end_autostart(paths: &Paths, vms: &[Guest]) -> Result<Vec<String>, SetupError> {
    let mut notes = Vec::new();
    for (vm, path) in autostarts(paths, vms)? {
        let id = &vm.id;
        if vms.iter().any(|vm| vm.uses_file(paths, &path)) {
            let file = path.display();
            notes.push(if skip(paths, &path)? {
                format!("autostart of {id} is now off: xendomains skips {file}. See {CONF}")
            } else {
                format!("{id} still starts at boot. Move {file} out of that folder, and change the resource's xmfile")
            });
        } else if path.is_symlink() {
            disk::remove(&path)?;
            notes.push(format!("autostart of {id} is now off: the cluster starts it"));
        } else {
            let aside =
                paths.at(format!("/etc/xen/{}.before-hafen", path.file_name().unwrap_or_default().display()));
            fs::rename(&path, &aside).map_err(SetupError::system("move", &path))?;
            notes.push(format!(
                "autostart of {id} is now off: the cluster starts it. Its file is now {}",
                aside.display()
            ));
        }
    }
    Ok(notes)
}

/// Turns saving, restoring and the autostart of the cluster's VMs off, and moves the images of the cluster's VMs aside. Returns notes for the user.
pub(super) fn disarm(host: &Host) -> Result<Vec<String>, SetupError> {
    let (paths, mut notes) = (host.paths.clone(), Vec::new());
    let mut conf = ConfFile::load(&paths, CONF)?;
    for key in SWITCHES {
        if is_on(&conf, key) {
            conf.set(&format!("{key}=\"\""));
        }
    }
    if conf.is_changed() {
        notes.push(format!("xendomains no longer saves, restores or migrates VMs. See {CONF}"));
    }
    conf.save()?;
    if libvirtd::has_systemd(host) {
        disk::write_whole(&paths.at(DROP_IN.0), DROP_IN.1.as_bytes(), 0o644)?;
        libvirtd::systemctl(&["daemon-reload"])?;
    }
    let (folder, vms) = (save_folder(&paths)?, guests::of_cluster(host));
    let stale = folder.join(STALE_FOLDER);
    let (ended, images) = in_time("reading the VMs' definitions", move || {
        Ok((end_autostart(&paths, &vms)?, saved_images(&paths, &vms)?))
    })?;
    notes.extend(ended);
    for (vm, image) in images {
        let target = stale.join(image.file_name().unwrap_or_default());
        disk::create_folder(&stale, 0o700)?;
        fs::rename(&image, &target).map_err(SetupError::system("move", &image))?;
        notes.push(format!(
            "the saved image of {vm} may be older than its disks. It is now {}",
            target.display()
        ));
    }
    let others = fs::read_dir(&folder).into_iter().flatten().flatten().map(|entry| entry.path());
    notes.extend(others.filter(|path| path.is_file()).map(|path| {
        format!(
            "{} is not restored at boot. Use 'xl restore' only if that VM has not run since it was saved",
            path.display()
        )
    }));
    Ok(notes)
}

/// Takes [`disarm`] back. Images that were moved aside stay there.
pub(super) fn restore(host: &Host) -> Result<(), SetupError> {
    let mut conf = ConfFile::load(&host.paths, CONF)?;
    conf.restore();
    conf.save()?;
    if host.paths.at(DROP_IN.0).exists() {
        disk::remove(&host.paths.at(DROP_IN.0))?;
        libvirtd::systemctl(&["daemon-reload"])?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use hafen_cib::Cib;

    use super::*;

    #[test]
    fn only_the_clusters_vms_lose_their_autostart_and_none_its_file() {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths::new(root.path());
        fs::create_dir_all(paths.at("/etc/default")).unwrap();
        let at = |file: &str| paths.at(format!("/etc/xen/{file}"));
        fs::create_dir_all(at("auto")).unwrap();
        for (file, name) in [
            ("web", "web"),
            ("auto/web.bak", "web"),
            ("auto/db", "db"),
            ("auto/mail", "mail"),
            ("auto/other", "other"),
            ("auto/.web.swp", "web"),
        ] {
            fs::write(at(file), format!("name = '{name}'\n")).unwrap();
        }
        symlink("../web", at("auto/10-web")).unwrap();
        symlink("auto/mail", at("mail")).unwrap();
        let primitives = [("web", "web"), ("db", "auto/db"), ("mail", "mail")].map(|(id, file)| {
            format!(
                r#"<primitive id="{id}" class="ocf" provider="hafen" type="xen"><instance_attributes id="{id}-i">
                <nvpair id="{id}-f" name="xmfile" value="/etc/xen/{file}"/></instance_attributes></primitive>"#
            )
        });
        let xml = format!(
            "<cib><configuration><resources>{}</resources></configuration></cib>",
            primitives.concat()
        );
        let vms = guests::of(&Cib::parse(&xml).unwrap());
        end_autostart(&paths, &vms).unwrap();

        assert!(["web", "web.bak.before-hafen", "auto/db", "mail"].iter().all(|file| at(file).exists()));
        assert_eq!(autostarts(&paths, &vms).unwrap(), []);
        let root = root.path().display();
        let settings = fs::read_to_string(paths.at(CONF)).unwrap().replace("/etc/", &format!("{root}/etc/"));
        let script = format!("{settings}\necho {root}/etc/xen/auto/*");
        let started = std::process::Command::new("bash").args(["-c", &script]).output().unwrap().stdout;
        assert_eq!(String::from_utf8(started).unwrap().trim(), at("auto/other").to_str().unwrap());
    }
}
