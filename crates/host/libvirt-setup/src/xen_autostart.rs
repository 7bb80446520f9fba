//! Manages the directory from which Xen's `xendomains` service starts VMs at boot. The service uses every file there, including
//! copies such as `web.bak`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use hafen_peer::request::vm::ManagedVm;
use hafen_system::{HostError, Paths, disk};
use hafen_vm_config::XlConfig;

use crate::conf_file::ConfFile;
use crate::managed_vms::VmFiles;
use crate::xendomains::CONF;

const AUTO: &str = "XENDOMAINS_AUTO";
const DEFAULT_FOLDER: &str = "/etc/xen/auto";
/// Bash variable that excludes paths from globs. The service is a bash script that sources its settings, so this applies to its
/// `$XENDOMAINS_AUTO/*`.
const SKIPPED: &str = "GLOBIGNORE";
/// Suffix of a file that was moved out of the autostart directory.
pub const MOVED_ASIDE: &str = ".before-hafen";
/// Limit of moved files with the same name.
const KEPT_MAXIMUM: usize = 1_000;

fn setting(conf: &ConfFile) -> Option<&str> {
    Some(conf.values(AUTO).last().unwrap_or(DEFAULT_FOLDER)).filter(|value| value.starts_with('/'))
}

/// Returns the autostart directory, or `None` if autostart is off or the service's settings cannot be read.
#[must_use]
pub fn folder(paths: &Paths) -> Option<PathBuf> {
    setting(&ConfFile::load(paths, CONF).ok()?).map(|folder| paths.at(folder))
}

/// The patterns of the files that the service skips.
pub(super) fn skipped(conf: &ConfFile) -> BTreeSet<String> {
    let list = conf.values(SKIPPED).last();
    list.into_iter().flat_map(|list| list.split_terminator(':')).map(str::to_owned).collect()
}

pub(super) fn set_skipped(conf: &mut ConfFile, patterns: &BTreeSet<String>) {
    if *patterns != skipped(conf) {
        let list = Vec::from_iter(patterns.iter().map(String::as_str)).join(":");
        conf.set(&format!("{SKIPPED}='{list}'"));
    }
}

/// Escapes text as a bash pattern. Characters that the setting cannot hold become wildcards.
fn literal(text: &str) -> String {
    let one = |letter: char| match letter {
        char::REPLACEMENT_CHARACTER => "*".to_owned(),
        '\'' | ':' | '\0'..='\x1f' => "?".to_owned(),
        _ if letter.is_ascii_punctuation() && !"/._-+@,=".contains(letter) => format!("\\{letter}"),
        _ => letter.to_string(),
    };
    text.chars().map(one).collect()
}

fn pattern_of(folder: &str, file: &Path) -> String {
    literal(&format!("{folder}/{}", file.file_name().unwrap_or_default().display()))
}

/// The files and links in the folder, each with the name of its VM.
fn files(paths: &Paths, folder: &str) -> Vec<(String, PathBuf)> {
    let named = |path: PathBuf| {
        let text = String::from_utf8_lossy(&disk::read(&path).ok()?).into_owned();
        Some((XlConfig::parse(&text).value("name")?.to_owned(), path))
    };
    let entries = fs::read_dir(paths.at(folder)).into_iter().flatten().flatten();
    let visible = entries.filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'));
    let mut files: Vec<_> = visible.filter_map(|entry| named(entry.path())).collect();
    files.sort();
    files
}

/// The files and links by which the service starts one of these VMs at boot.
pub(super) fn of<'a>(
    paths: &Paths,
    vms: &'a [ManagedVm],
) -> Result<Vec<(&'a ManagedVm, PathBuf)>, HostError> {
    let conf = ConfFile::load(paths, CONF)?;
    let Some(folder) = setting(&conf) else { return Ok(Vec::new()) };
    let (mut files, skipped) = (files(paths, folder), skipped(&conf));
    files.retain(|(_, path)| !skipped.contains(&pattern_of(folder, path)));
    let mut found = Vec::new();
    for vm in vms.iter().filter(|_| !files.is_empty()) {
        let name = vm.xen_name(paths);
        let own = files.iter().filter(|(other, _)| name.as_ref() == Some(other));
        found.extend(own.map(|(_, path)| (vm, path.clone())));
    }
    Ok(found)
}

fn skip(paths: &Paths, file: &Path) -> Result<(), HostError> {
    let mut conf = ConfFile::load(paths, CONF)?;
    let (folder, mut all) = (setting(&conf).unwrap_or(DEFAULT_FOLDER), skipped(&conf));
    // With this variable set, `*` would also match hidden files.
    all.extend([pattern_of(folder, file), format!("{}/.*", literal(folder))]);
    set_skipped(&mut conf, &all);
    conf.save()
}

/// Deletes a link, or moves a file to `/etc/xen` and returns its new path.
fn take_out(paths: &Paths, path: &Path) -> Result<Option<PathBuf>, HostError> {
    if path.is_symlink() {
        return disk::remove(path).map(|()| None);
    }
    let name = path.file_name().unwrap_or_default().display();
    let numbers = std::iter::once(String::new()).chain((2..=KEPT_MAXIMUM).map(|number| format!(".{number}")));
    let mut targets = numbers.map(|number| paths.at(format!("/etc/xen/{name}{number}{MOVED_ASIDE}")));
    let aside = targets.find(|target| fs::symlink_metadata(target).is_err()).ok_or_else(|| {
        HostError::state(format!("/etc/xen has too many old copies of {name}"), "Delete some")
    })?;
    fs::rename(path, &aside).map_err(HostError::system("move", path))?;
    Ok(Some(aside))
}

/// Removes all files of a VM from the autostart directory, once the cluster has stored its definition.
///
/// # Errors
/// If a file cannot be moved.
pub fn remove(paths: &Paths, name: &str) -> Result<(), HostError> {
    let conf = ConfFile::load(paths, CONF)?;
    let all = setting(&conf).into_iter().flat_map(|folder| files(paths, folder));
    all.filter(|(other, _)| other == name).try_for_each(|(_, path)| take_out(paths, &path).map(drop))
}

/// Turns autostart off for these VMs. A file that a resource needs stays, and is skipped. Returns notes for the user.
pub(super) fn end(paths: &Paths, vms: &[ManagedVm]) -> Result<Vec<String>, HostError> {
    let mut notes = Vec::new();
    for (vm, path) in of(paths, vms)? {
        let how = if vms.iter().any(|vm| vm.uses_file(paths, &path)) {
            skip(paths, &path)?;
            format!("xendomains skips {}. See {CONF}", path.display())
        } else if let Some(aside) = take_out(paths, &path)? {
            format!("the cluster starts it. Its file is now {}", aside.display())
        } else {
            "the cluster starts it".to_owned()
        };
        notes.push(format!("autostart of {} is now off: {how}", vm.id));
    }
    Ok(notes)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use hafen_cib::Cib;

    use super::super::managed_vms;
    use super::*;

    fn host_with(files: &[(&str, &str)]) -> (tempfile::TempDir, Paths) {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths::new(root.path());
        for folder in ["/etc/default", DEFAULT_FOLDER] {
            fs::create_dir_all(paths.at(folder)).unwrap();
        }
        for (file, name) in files {
            fs::write(paths.at(format!("/etc/xen/{file}")), format!("name = '{name}'\n")).unwrap();
        }
        (root, paths)
    }

    fn vms_of(files: &[&str]) -> Vec<ManagedVm> {
        let primitive = |(id, file): (usize, &&str)| {
            format!(
                r#"<primitive id="vm{id}" class="ocf" provider="hafen" type="xen"><instance_attributes id="i{id}">
                <nvpair id="f{id}" name="xmfile" value="/etc/xen/{}"/></instance_attributes></primitive>"#,
                file.replace('"', "&quot;")
            )
        };
        let primitives: String = files.iter().enumerate().map(primitive).collect();
        let xml = format!("<cib><configuration><resources>{primitives}</resources></configuration></cib>");
        managed_vms::of(&Cib::parse(&xml).unwrap())
    }

    /// Returns the files that the service would start, by having bash expand its glob.
    fn started_at_boot(paths: &Paths) -> Vec<String> {
        let folder = paths.at(DEFAULT_FOLDER).display().to_string();
        let settings = fs::read_to_string(paths.at(CONF)).unwrap().replace(DEFAULT_FOLDER, &folder);
        let script = format!("{settings}\nfor file in {folder}/*; do echo \"${{file##*/}}\"; done");
        let output = std::process::Command::new("bash").args(["-c", &script]).output().unwrap();
        String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect()
    }

    #[test]
    fn only_the_clusters_vms_lose_their_autostart_and_none_its_file() {
        let (_root, paths) = host_with(&[
            ("web", "web"),
            ("web.bak.before-hafen", "older"),
            ("auto/web.bak", "web"),
            ("auto/db", "db"),
            ("auto/mail", "mail"),
            ("auto/other", "other"),
            ("auto/.web.swp", "web"),
        ]);
        let at = |file: &str| paths.at(format!("/etc/xen/{file}"));
        symlink("../web", at("auto/10-web")).unwrap();
        symlink("auto/mail", at("mail")).unwrap();
        let vms = vms_of(&["web", "auto/db", "mail"]);
        end(&paths, &vms).unwrap();

        assert!(["web", "web.bak.2.before-hafen", "auto/db", "mail"].iter().all(|file| at(file).exists()));
        assert_eq!(fs::read_to_string(at("web.bak.before-hafen")).unwrap(), "name = 'older'\n");
        assert_eq!(of(&paths, &vms).unwrap(), []);
        assert_eq!(started_at_boot(&paths), ["other"]);
    }

    #[test]
    fn a_file_is_skipped_whatever_its_name() {
        let names =
            ["a (old)", "b[1]", "c*", "d's", "e:1", "f$HOME", "g\\h", "i\"j", "k`l`", "m{1,2}", "n#!", "ö"];
        let files = names.map(|name| format!("auto/{name}"));
        let mut all: Vec<_> = files
            .iter()
            .map(String::as_str)
            .zip(["a", "b", "c", "d", "e", "f", "g", "i", "k", "m", "n", "o"])
            .collect();
        let vms = vms_of(&all.iter().map(|(file, _)| *file).collect::<Vec<_>>());
        all.extend([("auto/b1", "other1"), ("auto/cc", "other2")]);
        let (_root, paths) = host_with(&all);
        assert_eq!(end(&paths, &vms).unwrap().len(), names.len());
        assert_eq!(of(&paths, &vms).unwrap(), []);
        assert_eq!(started_at_boot(&paths), ["b1", "cc"]);
    }

    #[test]
    fn an_import_empties_the_folder_that_the_settings_name() {
        let (_root, paths) = host_with(&[("auto/web", "web")]);
        fs::write(paths.at(CONF), "XENDOMAINS_AUTO=/etc/xen/boot\n").unwrap();
        fs::rename(paths.at(DEFAULT_FOLDER), paths.at("/etc/xen/boot")).unwrap();
        remove(&paths, "web").unwrap();
        assert_eq!(fs::read_dir(folder(&paths).unwrap()).unwrap().count(), 0);
    }
}
