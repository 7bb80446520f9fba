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
    let parts = [0..8, 8..12, 12..16, 16..20, 20..32].map(|range| uuid.get(range).unwrap_or_default());
    let file = Path::new(PROFILES).join(format!("libvirt-{}.files", parts.join("-")));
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
}
