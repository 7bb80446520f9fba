//! Lists the constraints that moves and bans left behind, at the end of the output of `crm_mon`.

use hafen_cib::Cib;
use hafen_scheduler::date::Seconds;
use hafen_scheduler::leftovers;

/// Returns the section with one line for each leftover constraint, or an empty string if there is none. `resource` limits it to
/// one resource.
#[must_use]
pub fn leftovers_section(cib: &Cib, now: u64, resource: Option<&str>) -> String {
    let now: Seconds = i64::try_from(now).unwrap_or(i64::MAX);
    let all = leftovers(cib);
    let shown = all.iter().filter(|one| resource.is_none_or(|resource| one.resource == resource));
    let lines: String = shown.map(|one| format!("  * {}\n", one.text(now))).collect();
    if lines.is_empty() { lines } else { format!("Left over from moves:\n{lines}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(constraints: &str) -> Cib {
        Cib::parse(&format!(
            r#"<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/><nodes/><resources/>
            <constraints>{constraints}</constraints></configuration><status/></cib>"#
        ))
        .expect("a CIB")
    }

    #[test]
    fn the_section_is_empty_where_nothing_is_left() {
        let cib = with(r#"<rsc_location id="cli-prefer-vm1" rsc="vm1" node="host2" score="INFINITY"/>"#);
        assert_eq!(leftovers_section(&with(""), 0, None), "");
        assert_eq!(leftovers_section(&cib, 0, Some("vm2")), "");
        assert_eq!(
            leftovers_section(&cib, 0, Some("vm1")),
            "Left over from moves:\n  * cli-prefer-vm1: vm1 prefers host2 (INFINITY); remove it with `hafen crm resource clear vm1`\n"
        );
    }
}
