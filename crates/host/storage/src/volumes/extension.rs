//! Extends an LVM volume with zeroes.
//!
//! Free extents hold the data of deleted VMs. So they are zeroed in a temporary volume, and only then added. If they were zeroed
//! afterwards, a failure or a power cut in between would leave that data in a guest's disk, and no retry could tell where it is.

use hafen_system::HostError;

/// Marks the temporary volume, so that a user's volume of the same name is never removed.
const TAG: &str = "hafen-extension";

type Lvm<'a> = dyn FnMut(&[&str]) -> Result<String, HostError> + 'a;

pub(super) fn extend(
    volume: &str,
    mib: u64,
    lvm: &mut Lvm<'_>,
    zero: &mut dyn FnMut(&str) -> Result<(), HostError>,
) -> Result<(), HostError> {
    let temporary = format!("{volume}+extension");
    if field(lvm, "lv_tags", &temporary).is_ok_and(|tags| tags == TAG) {
        lvm(&["lvremove", "--yes", &temporary])?;
    }
    let size = field(lvm, "lv_size", volume)?;
    let bytes: u64 =
        size.parse().map_err(|_| HostError::state(format!("lvs printed '{size}' as a size"), ""))?;
    let missing = mib.saturating_sub(bytes >> 20);
    if missing == 0 {
        return Ok(());
    }
    let (group, name) = temporary.split_once('/').unwrap_or_default();
    let create = ["lvcreate", "--yes", "-aey", "--zero", "n", "--wipesignatures", "n", "--addtag", TAG];
    lvm(&[&create[..], &["--size", &format!("{missing}m"), "--name", name, group]].concat())?;
    let extents = zero(&temporary).and_then(|()| field(lvm, "seg_pe_ranges", &temporary));
    let removed = lvm(&["lvremove", "--yes", &temporary]);
    let extents = extents?;
    removed?;
    if extents.is_empty() {
        return Err(HostError::state(format!("lvs printed no extents for {temporary}"), ""));
    }
    // This fails if another volume has taken one of the extents meanwhile.
    let size = format!("{mib}m");
    let extend = ["lvextend", "--stripes", "1", "--size", &size, volume];
    lvm(&extend.into_iter().chain(extents.split_whitespace()).collect::<Vec<_>>()).map(drop)
}

fn field(lvm: &mut Lvm<'_>, name: &str, volume: &str) -> Result<String, HostError> {
    Ok(lvm(&["lvs", "--noheadings", "--nosuffix", "--units", "b", "-o", name, volume])?.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    /// A volume of 4 MiB, and free extents with old data. The host dies after `steps_left` commands.
    #[derive(Default)]
    struct Group {
        steps_left: u32,
        temporary_tags: Option<&'static str>,
        is_zeroed: bool,
        is_extended: bool,
    }

    impl Group {
        fn run(&mut self, words: &[&str]) -> Option<&'static str> {
            self.steps_left = self.steps_left.checked_sub(1)?;
            match words {
                [.., "lv_tags", "vg/web+extension"] => return self.temporary_tags,
                [.., "lv_size", "vg/web"] => {
                    return Some(if self.is_extended { " 12582912" } else { " 4194304" });
                }
                [.., "seg_pe_ranges", "vg/web+extension"] => return Some("  /dev/a:3-3\n  /dev/b:0-0\n"),
                ["lvcreate", .., "8m", "--name", "web+extension", "vg"] if self.temporary_tags.is_none() => {
                    self.temporary_tags = Some(TAG);
                }
                ["zero", "vg/web+extension"] => self.is_zeroed = true,
                ["lvremove", "--yes", "vg/web+extension"] => self.temporary_tags = None,
                ["lvextend", .., "12m", "vg/web", "/dev/a:3-3", "/dev/b:0-0"] => self.is_extended = true,
                _ => return None,
            }
            Some("")
        }
    }

    fn grow(group: &RefCell<Group>, steps: u32) -> bool {
        group.borrow_mut().steps_left = steps;
        let run = |words: &[&str]| {
            group.borrow_mut().run(words).map(str::to_owned).ok_or_else(|| HostError::state("failed", ""))
        };
        extend("vg/web", 12, &mut |words| run(words), &mut |volume| run(&["zero", volume]).map(drop)).is_ok()
    }

    #[test]
    fn an_extension_that_is_interrupted_anywhere_adds_no_old_data_and_can_be_repeated() {
        for steps in 0..9 {
            let group = RefCell::new(Group::default());
            let is_done = grow(&group, steps);
            assert_eq!(group.borrow().is_extended, is_done, "{steps}");
            assert!(!is_done || group.borrow().is_zeroed, "{steps}");
            assert!(grow(&group, 20), "{steps}");
            let group = group.into_inner();
            assert!(group.is_extended && group.is_zeroed && group.temporary_tags.is_none(), "{steps}");
        }
    }

    #[test]
    fn a_users_volume_with_the_temporary_name_is_left_alone() {
        let group = RefCell::new(Group { temporary_tags: Some(""), ..Group::default() });
        assert!(!grow(&group, 20));
        let group = group.into_inner();
        assert!(group.temporary_tags == Some("") && !group.is_zeroed);
    }
}
