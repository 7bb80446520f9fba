//! Finds the drive that a change is meant for.

use hafen_fix::Objection;
use hafen_vm_definition::{DriveKind, ListedDrive, VmDefinition};

use crate::Failure;
use crate::problems::names;
use crate::vms::refuse;

pub(super) fn noun(kind: DriveKind) -> &'static str {
    if kind == DriveKind::Cd { "CD drive" } else { "disk" }
}

/// Finds a drive in the first of these definitions that has it.
pub(in crate::vms) fn find_drive<'d>(
    vm: &str,
    definitions: impl Iterator<Item = &'d VmDefinition>,
    kind: DriveKind,
    name: Option<&str>,
    is_removal: bool,
) -> Result<ListedDrive, Failure> {
    let mut known = Vec::new();
    for definition in definitions {
        let mut all = definition.drives();
        all.retain(|drive| drive.kind == kind);
        let is_named = |drive: &ListedDrive| match name {
            Some(name) => {
                drive.target.eq_ignore_ascii_case(name.trim()) || drive.source.as_deref() == Some(name)
            }
            None => all.len() == 1 && known.is_empty(),
        };
        if let Some(drive) = all.iter().find(|drive| is_named(drive)) {
            return Ok(drive.clone());
        }
        if known.is_empty() {
            known = all.iter().map(|drive| drive.target.clone()).collect();
        }
    }
    let noun = noun(kind);
    if let (DriveKind::Cd, None, [first, ..]) = (kind, name, &known[..]) {
        let problem = format!("{vm} has the CD drives {}. Name one", names(&known));
        let examples = if is_removal {
            format!(", as in `hafen vm cd remove {vm} {first}`")
        } else {
            format!(", as in --drive {first}")
        };
        return refuse(Objection::new(&problem, &examples, ""));
    }
    refuse(match name {
        _ if known.is_empty() && kind == DriveKind::Cd => {
            format!("{vm} has no CD drive. `hafen vm cd add {vm}` adds one")
        }
        _ if known.is_empty() => format!("{vm} has no {noun}"),
        Some(name) => format!("{vm} has no {noun} '{name}', only {}", names(&known)),
        None => format!("{vm} has the {noun}s {}. Name one", names(&known)),
    })
}

/// Chooses among several CD drives: for a CD the drive that has it or else the first empty one, and to eject the only full one.
pub(super) fn choose_cd_drive(
    vm: &str,
    defined: &VmDefinition,
    medium: Option<&str>,
) -> Result<ListedDrive, Failure> {
    let mut all = defined.drives();
    all.retain(|drive| drive.kind == DriveKind::Cd);
    let (full, empty): (Vec<&ListedDrive>, Vec<&ListedDrive>) =
        all.iter().partition(|drive| drive.source.is_some());
    let chosen = match medium {
        Some(_) => full.iter().find(|drive| drive.source.as_deref() == medium).or(empty.first()),
        None if full.len() > 1 => None,
        None => full.first().or(empty.first()),
    };
    match chosen {
        Some(&drive) => Ok(drive.clone()),
        None => find_drive(vm, std::iter::once(defined), DriveKind::Cd, None, false),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cd_goes_into_the_first_empty_drive_and_leaves_the_only_full_one() {
        let choose = |sources: &[&str], medium| {
            let drives = sources.iter().zip(["sdb", "sdc"]).map(|(path, target)| {
                let source = if path.is_empty() { String::new() } else { format!("<source file='{path}'/>") };
                format!("<disk type='file' device='cdrom'>{source}<target dev='{target}' bus='sata'/><readonly/></disk>")
            });
            let drives: String = drives.collect();
            let text = format!(
                "<domain type='kvm'><name>a</name><memory>65536</memory><devices>{drives}</devices></domain>"
            );
            let vm = VmDefinition::parse(&text).expect("a definition");
            choose_cd_drive("a", &vm, medium).map_or_else(|why| why.to_string(), |drive| drive.target)
        };
        assert_eq!(choose(&["", ""], Some("/new")), "sdb");
        assert_eq!(choose(&["/old", ""], Some("/new")), "sdc");
        assert_eq!(choose(&["/new", ""], Some("/new")), "sdb");
        assert_eq!(choose(&["/old"], Some("/new")), "sdb");
        assert_eq!(choose(&["", "/old"], None), "sdc");
        for medium in [None, Some("/new")] {
            assert!(choose(&["/one", "/two"], medium).ends_with("--drive sdb"));
        }
    }
}
