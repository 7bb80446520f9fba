//! The configuration version in a saved text. It is a comment at the end, which crmsh ignores.

use hafen_cib::{Cib, Version};

const BEFORE: &str = "# version ";
const AFTER: &str = " of the configuration";

/// Formats the version comment.
pub(super) fn line(cib: &Cib) -> String {
    let Version { admin_epoch, epoch, .. } = cib.version();
    format!("{BEFORE}{admin_epoch}.{epoch}{AFTER}\n")
}

/// Returns the text with its version line blanked, so that line numbers stay, and the version.
pub(super) fn taken(text: &str) -> (String, Option<Version>) {
    let mut version = None;
    let mut rest = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        match read(line.trim()) {
            Some(found) => {
                version = Some(found);
                rest.push('\n');
            }
            None => rest.push_str(line),
        }
    }
    (rest, version)
}

fn read(line: &str) -> Option<Version> {
    let (admin_epoch, epoch) = line.strip_prefix(BEFORE)?.strip_suffix(AFTER)?.split_once('.')?;
    Some(Version { admin_epoch: admin_epoch.parse().ok()?, epoch: epoch.parse().ok()?, num_updates: 0 })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_is_read_back_and_other_comments_stay() {
        let cib = Cib::parse("<cib admin_epoch=\"1\" epoch=\"54\" num_updates=\"7\"><configuration/></cib>")
            .expect("a CIB");
        let text = format!("# version 2 of all\n{}primitive a Dummy\n", line(&cib));
        let (rest, version) = taken(&text);
        assert_eq!(rest, "# version 2 of all\n\nprimitive a Dummy\n");
        assert_eq!(version.map(|version| (version.admin_epoch, version.epoch)), Some((1, 54)));
        assert!(taken("primitive a Dummy\n").1.is_none());
    }
}
