//! Finds constraints that have no effect or an invalid pattern, and missing constraints for resources that use DRBD.

use std::collections::BTreeSet;

use hafen_cib::pattern::Pattern;
use hafen_cib::views::{Constraint, Resource, ResourceSet};
use hafen_cib::{Cib, Element};
use hafen_vm_config::virtual_machines;

use crate::tags;

/// The top-level resources of one constraint, each with whether the constraint refers to its promoted role.
type Tie<'a> = Vec<(&'a str, bool)>;

/// Returns the warnings that a change adds.
pub(super) fn warnings(before: &Cib, after: &Cib) -> Vec<String> {
    let [known, mut all] =
        [before, after].map(|cib| [without_effect(cib), apart_from_drbd(cib), banned_clones(cib)].concat());
    all.retain(|warning| !known.contains(warning));
    all
}

/// Returns an error for each invalid `rsc-pattern` that a change adds.
pub(super) fn errors(before: &Cib, after: &Cib) -> Vec<String> {
    let [known, mut all] = [before, after].map(|cib| {
        let error = |one: Element<'_>| {
            let why = Pattern::parse(one.attribute("rsc-pattern")?).err()?;
            Some(format!("{}: its pattern cannot be read: {why}", one.id()?))
        };
        cib.constraints().into_iter().flat_map(Element::children).filter_map(error).collect::<Vec<_>>()
    });
    all.retain(|error| !known.contains(error));
    all
}

fn without_effect(cib: &Cib) -> Vec<String> {
    let warning = |constraint| {
        let (element, sets): (_, Vec<ResourceSet<'_>>) = match constraint {
            Constraint::Colocation(one) => (one.0, one.sets().collect()),
            Constraint::Order(one) if one.kind() != "Serialize" => (one.0, one.sets().collect()),
            _ => return None,
        };
        let id = element.id()?;
        matches!(sets[..], [set] if !set.sequential()).then(|| {
            format!("{id}: this constraint has no effect, since its only set is not sequential: remove the parentheses")
        })
    };
    cib.configured_constraints().filter_map(warning).collect()
}

/// Warns of a pattern that bans some VMs, and also a clone. Pools and the DLM are clones, so the other VMs would lose the host too.
fn banned_clones(cib: &Cib) -> Vec<String> {
    let warning = |constraint: Element<'_>| {
        let pattern = Pattern::parse(constraint.attribute("rsc-pattern")?).ok()?;
        let mut scores = std::iter::once(constraint).chain(constraint.children_named("rule"));
        scores.find(|one| one.attribute("score") == Some("-INFINITY"))?;
        let is_banned = |id: &str| pattern.find(id).is_some();
        let vms = virtual_machines(cib);
        let banned =
            vms.iter().filter_map(|vm| cib.resource(&vm.id)).filter(|vm| is_banned(top(*vm))).count();
        let clones = cib.resources()?.children().filter(|one| matches!(one.name(), "clone" | "master"));
        let clones: Vec<&str> = clones.filter_map(Element::id).filter(|id| is_banned(id)).collect();
        let id = constraint.id()?;
        (banned > 0 && banned < vms.len() && !clones.is_empty()).then(|| {
            format!(
                "{id}: its pattern also bans {}, and so every VM that depends on that. Use a pattern that matches only VMs",
                clones.join(", ")
            )
        })
    };
    cib.constraints().into_iter().flat_map(Element::children).filter_map(warning).collect()
}

/// Warns of resources that have a DRBD device as a parameter, but no chain of constraints to any DRBD primary. Any primary
/// counts, because only the hosts know which clone provides which device.
fn apart_from_drbd(cib: &Cib) -> Vec<String> {
    let is_drbd = |one: &Resource<'_>| one.class() == "ocf" && one.agent_type() == "drbd";
    let clones: BTreeSet<&str> = cib.primitives().filter(is_drbd).map(top).collect();
    let clone = match Vec::from_iter(&clones)[..] {
        [] => return Vec::new(),
        [only] => only,
        _ => "DRBD-CLONE",
    };
    let (colocations, orders) = ties(cib);
    let [colocated, ordered] = [colocations, orders].map(|ties| tied_to_primary(&ties, &clones));
    let mut all = Vec::new();
    for user in cib.primitives() {
        let (id, top) = (user.id(), top(user));
        let uses_drbd = user.instance_attributes().iter().any(|(_, value)| value.contains("/dev/drbd"));
        if !uses_drbd || clones.contains(top) {
            continue;
        }
        if !colocated.contains(top) {
            all.push(format!(
                "{id}: it may start where DRBD is not primary: add `colocation {top}-with-drbd inf: {top} {clone}:Promoted`"
            ));
        }
        if !ordered.contains(top) {
            all.push(format!(
                "{id}: it may start before DRBD is primary: add `order {top}-after-drbd Mandatory: {clone}:promote {top}:start`"
            ));
        }
    }
    all
}

fn top(resource: Resource<'_>) -> &str {
    resource.parent().map_or(resource.id(), top)
}

/// Returns the positive colocations and the orders.
fn ties(cib: &Cib) -> (Vec<Tie<'_>>, Vec<Tie<'_>>) {
    let (mut colocations, mut orders) = (Vec::new(), Vec::new());
    for constraint in cib.configured_constraints() {
        match constraint {
            Constraint::Colocation(one) if one.score().is_none_or(|score| score.value() > 0) => {
                colocations.push(tie(cib, one.0, ["rsc", "with-rsc"], "role"));
            }
            Constraint::Order(one) => orders.push(tie(cib, one.0, ["first", "then"], "action")),
            _ => {}
        }
    }
    (colocations, orders)
}

/// Returns the resources of a constraint. `ends` are the attributes that name them, and `how` is `role` or `action`.
fn tie<'a>(cib: &'a Cib, constraint: Element<'a>, ends: [&str; 2], how: &str) -> Tie<'a> {
    let pair = ends.map(|end| (constraint.attribute(end), constraint.attribute(&format!("{end}-{how}"))));
    let sets = constraint.children_named("resource_set");
    let in_sets = sets.flat_map(|set| set.children().map(move |member| (member.id(), set.attribute(how))));
    let mut all = Vec::new();
    for (id, how) in pair.into_iter().chain(in_sets).filter_map(|(id, how)| Some((id?, how))) {
        let promoted = matches!(how, Some("Promoted" | "Master" | "promote"));
        for id in tags::resources(cib, id) {
            let of_template = |one: &Resource<'_>| one.element().attribute("template") == Some(id);
            let named = cib
                .resource(id)
                .filter(|one| one.element().name() != "template")
                .map_or_else(|| cib.primitives().filter(of_template).collect(), |one| vec![one]);
            all.extend(named.into_iter().map(|one| (top(one), promoted)));
        }
    }
    all
}

fn tied_to_primary<'a>(ties: &[Tie<'a>], clones: &BTreeSet<&str>) -> BTreeSet<&'a str> {
    let mut tied = BTreeSet::new();
    loop {
        let count = tied.len();
        for tie in ties {
            if tie
                .iter()
                .any(|(id, promoted)| if clones.contains(id) { *promoted } else { tied.contains(id) })
            {
                tied.extend(tie.iter().map(|(id, _)| *id));
            }
        }
        if tied.len() == count {
            return tied;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAN: &str = "primitive r0 ocf:linbit:drbd params drbd_resource=r0\nclone disk r0 meta promotable=true\n\
        rsc_template unit ocf:heartbeat:iSCSILogicalUnit\nprimitive lun @unit params path=/dev/drbd0\n\
        primitive ip ocf:heartbeat:IPaddr2\n";

    fn san(text: &str) -> Cib {
        let mut cib = Cib::new();
        let statements = hafen_crm_language::parse(&format!("{SAN}{text}")).expect("a text");
        hafen_crm_language::apply(&mut cib, &statements, hafen_crm_language::Mode::Update).expect("it fits");
        cib
    }

    #[test]
    fn only_a_new_pattern_that_cannot_be_read_is_an_error() {
        let [good, bad] =
            ["^(ip|lun)", "^(ip"].map(|pattern| san(&format!("location l '/{pattern}/' -inf: host1")));
        assert_eq!(errors(&good, &bad), ["l: its pattern cannot be read: a `(` is not closed"]);
        assert!(errors(&bad, &bad).is_empty() && errors(&bad, &good).is_empty());
    }

    #[test]
    fn a_pattern_that_reserves_a_host_must_spare_the_storage() {
        let vms = "primitive db ocf:hafen:libvirt\nprimitive web ocf:hafen:libvirt";
        for (constraint, count) in [
            ("'/!^db/' -inf: host3", 1),
            ("'/^(web|disk)/' rule -inf: not_defined fast", 1),
            ("'/^web/' -inf: host3", 0),
            ("'/!^db/' 100: host3", 0),
            ("'/.*/' -inf: host3", 0),
        ] {
            let found = banned_clones(&san(&format!("{vms}\nlocation l {constraint}")));
            assert_eq!(found.len(), count, "{constraint}");
            assert!(found.iter().all(|text| text.contains("also bans disk,")), "{found:?}");
        }
    }

    #[test]
    fn a_user_of_drbd_must_follow_the_primary() {
        for (text, lacks) in [
            ("", [true, true]),
            ("colocation c inf: lun disk\norder o Mandatory: disk lun", [true, true]),
            ("colocation c -inf: lun disk:Promoted", [true, true]),
            ("colocation c inf: ip disk:Promoted\ncolocation d inf: lun disk", [true, true]),
            ("colocation c inf: lun disk:Master", [false, true]),
            ("colocation c inf: lun ip\ncolocation d inf: ip disk:Promoted", [false, true]),
            ("group g ip lun\ncolocation c inf: ip disk:Promoted", [false, true]),
            ("tag t lun ip\ncolocation c inf: t disk:Promoted", [false, true]),
            ("colocation c inf: unit disk:Promoted", [false, true]),
            ("order o Mandatory: disk:promote lun:start ip:start", [true, false]),
        ] {
            let reported = apart_from_drbd(&san(text)).join("\n");
            assert_eq!(
                ["`colocation", "`order"].map(|kind| reported.contains(kind)),
                lacks,
                "{text}: {reported}"
            );
        }
    }

    #[test]
    fn the_advice_ends_the_warnings_and_is_given_once() {
        let bare = san("group g lun ip");
        let reported = warnings(&Cib::new(), &bare);
        let advice: Vec<&str> = reported.iter().filter_map(|line| line.split('`').nth(1)).collect();
        assert_eq!((advice.len(), warnings(&bare, &bare).len()), (2, 0));
        assert_eq!(warnings(&Cib::new(), &san(&format!("group g lun ip\n{}", advice.join("\n")))), [""; 0]);
    }

    #[test]
    fn a_single_set_without_a_sequence_has_no_effect() {
        for (text, count) in [
            ("colocation c -inf: ( lun ip disk )", 1),
            ("order o Mandatory: ( lun ip )", 1),
            ("colocation c -inf: lun ip disk", 0),
            ("order o Serialize: ( lun ip )", 0),
            ("order o Mandatory: disk ( lun ip )", 0),
        ] {
            assert_eq!(without_effect(&san(text)).len(), count, "{text}");
        }
    }
}
