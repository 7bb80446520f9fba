//! Lets libvirt give QEMU write access to a lower layer for a merge.
//!
//! libvirt generates a rule that denies writes to each backing file. For a merge, 9.0 and 11.3 only append a rule that allows them,
//! and the denial wins. libvirt reloads the file when it appends, and generates it again after the merge.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use hafen_sys::Fsync;

const PROFILES: &str = "/etc/apparmor.d/libvirt";

fn without_denials(rules: &str, paths: &[PathBuf]) -> String {
    let denials = Vec::from_iter(paths.iter().map(|path| format!("deny \"{}\" w,", path.display())));
    rules.split_inclusive('\n').filter(|line| denials.iter().all(|denial| line.trim() != denial)).collect()
}

/// Removes the denials of these layers from a domain's generated rules, if it has any. That alone allows nothing. `uuid` has no dashes.
pub fn lift_denials(uuid: &str, layers: &[&str]) -> io::Result<()> {
    lift_denials_in(Path::new(PROFILES), uuid, layers)
}

fn lift_denials_in(profiles: &Path, uuid: &str, layers: &[&str]) -> io::Result<()> {
    let parts = [0..8, 8..12, 12..16, 16..20, 20..32].map(|range| uuid.get(range).unwrap_or_default());
    let file = profiles.join(format!("libvirt-{}.files", parts.join("-")));
    let rules = match fs::read_to_string(&file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        other => other?,
    };
    let lifted =
        without_denials(&rules, &layers.iter().map(fs::canonicalize).collect::<io::Result<Vec<_>>>()?);
    if lifted == rules {
        return Ok(());
    }
    hafen_sys::write_atomic(&file, &file.with_extension("new"), 0o644, Fsync::Nothing, lifted.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_denials_of_the_named_layers_are_removed() {
        let kept = "  \"/pool/a\" rk,\n  deny \"/pool/ab\" w,\n";
        let rules = format!("{kept}  deny \"/pool/a\" w,\n");
        assert_eq!(without_denials(&rules, &["/pool/a".into()]), kept);
    }

    #[test]
    fn a_merge_lifts_the_denial_of_its_resolved_layer_in_its_own_domains_file() {
        let folder = tempfile::tempdir().expect("a folder");
        let folder = folder.path().canonicalize().expect("there");
        let [base, lower, link] =
            ["base", "lower", "link"].map(|name| folder.join(name).display().to_string());
        fs::write(&lower, "").expect("written");
        std::os::unix::fs::symlink(&lower, &link).expect("linked");
        let lift = |layer: &str| lift_denials_in(&folder, "0123456789abcdef0123456789abcdef", &[layer]);
        lift(&link).expect("a host without AppArmor has no rules");

        let kept = format!("  \"{lower}\" rk,\n  \"{base}\" rk,\n  deny \"{base}\" w,\n");
        let rules = format!("  deny \"{lower}\" w,\n{kept}");
        let files = ["01234567-89ab-cdef-0123-456789abcdef", "other"]
            .map(|uuid| folder.join(format!("libvirt-{uuid}.files")));
        for file in &files {
            fs::write(file, &rules).expect("written");
        }
        assert!(lift(&base).is_err(), "that layer is missing");
        for _ in 0..2 {
            lift(&link).expect("lifted");
            let [own, other] = files.each_ref().map(|file| fs::read_to_string(file).expect("read"));
            assert_eq!((&own, &other), (&kept, &rules));
        }
    }
}
