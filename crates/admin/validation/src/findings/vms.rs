//! Finds changes that the cluster would accept, but that harm VMs.

use hafen_cib::{Cib, Element};
use hafen_operations::{duplicate_vms, pitfalls};
use hafen_vm_config::{DEFINITION, virtual_machine, virtual_machines};

/// Returns the duplicate VMs that a change adds.
pub(crate) fn new_duplicates(before: &Cib, after: &Cib) -> Vec<String> {
    let known = duplicate_vms(before);
    let new = duplicate_vms(after).into_iter().filter(|one| !known.contains(one));
    new.map(|one| format!("{}. To change its agent, use `hafen vm adopt`", one.what)).collect()
}

/// Returns the faults in a configuration's VMs, colocations and utilization values.
fn faults(cib: &Cib) -> Vec<String> {
    let mut all = pitfalls(cib).into_iter().map(|(what, fix)| format!("{what}. {fix}")).collect::<Vec<_>>();
    for id in virtual_machines(cib).into_iter().map(|vm| vm.id) {
        let mut holders = std::iter::successors(cib.document().by_id(&id), |one| one.parent());
        if holders.any(|one| matches!(one.name(), "clone" | "master")) {
            all.push(format!("{id}: in a clone, this VM runs on several hosts at once, which destroys a disk that they share"));
        }
    }
    for constraint in cib.constraints().into_iter().flat_map(Element::children) {
        let same = |one, other| constraint.attribute(one) == constraint.attribute(other);
        if let Some((id, name)) = constraint.id().zip(constraint.attribute("with-rsc"))
            && same("rsc", "with-rsc")
            && same("rsc-role", "with-rsc-role")
        {
            all.push(format!("{id}: it places {name} relative to itself. Name another resource"));
        }
    }
    let sets = cib
        .configuration()
        .into_iter()
        .flat_map(Element::descendants)
        .filter(|one| one.name() == "utilization");
    for (set, pair) in sets.flat_map(|set| set.children_named("nvpair").map(move |pair| (set, pair))) {
        let owner =
            set.parent().and_then(|owner| owner.attribute("uname").or(owner.id())).unwrap_or_default();
        if let Some((name, value)) = pair.attribute("name").zip(pair.attribute("value"))
            && value.trim().parse::<i64>().is_err()
        {
            all.push(format!("{owner}: the utilization `{name}` must be a whole number, not {value}"));
        }
    }
    all
}

/// Returns the faults that a change adds, and the VMs that lose their definition or are renamed while they should run.
pub(crate) fn harm(before: &Cib, after: &Cib) -> Vec<String> {
    let (known, mut all) = (faults(before), faults(after));
    all.retain(|fault| !known.contains(fault));
    let new: Vec<_> =
        virtual_machines(after).into_iter().filter(|vm| before.resource(&vm.id).is_none()).collect();
    for vm in virtual_machines(before) {
        let (id, stays) = (&vm.id, virtual_machine(after, &vm.id).is_some());
        if stays
            && after
                .resource(id)
                .zip(before.resource(id))
                .is_some_and(|(now, was)| now.meta(DEFINITION).is_none() && was.meta(DEFINITION).is_some())
        {
            all.push(format!("{id}: without its `definition`, this VM cannot start again"));
        }
        let is_same = |other: &str| {
            after
                .resource(other)
                .zip(before.resource(id))
                .is_some_and(|(now, was)| now.instance_attributes() == was.instance_attributes())
        };
        if !stays && vm.should_run && new.iter().any(|other| is_same(&other.id)) {
            all.push(format!("{id}: stop this VM before it gets another name. The cluster would treat the two names as different VMs"));
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn harm_of(text: &str) -> String {
        let [before, after] =
            ["primitive vm ocf:hafen:libvirt params name=vm meta definition=x", text].map(|text| {
                let mut cib = Cib::new();
                hafen_crm_language::apply(
                    &mut cib,
                    &hafen_crm_language::parse(text).expect("a text"),
                    hafen_crm_language::Mode::Update,
                )
                .expect("it fits");
                cib
            });
        [harm(&before, &after), new_duplicates(&before, &after)].concat().join("\n")
    }

    #[test]
    fn what_would_run_a_machine_twice_or_never_again_is_named() {
        let vm = "primitive vm ocf:hafen:libvirt params name=vm meta definition=x";
        assert_eq!([harm_of(vm), harm_of("")], ["", ""]);
        for (text, expected) in [
            (format!("{vm}\ngroup g vm\nclone c g"), "several hosts at once"),
            (format!("{vm}\nprimitive old ocf:heartbeat:Xen params name=vm"), "can run twice"),
            (
                format!("{vm}\nprimitive old ocf:heartbeat:Xen params xmfile=/etc/xen/vm.cfg"),
                "can then run twice",
            ),
            (vm.replace(" meta definition=x", ""), "cannot start again"),
            (vm.replace("primitive vm", "primitive www"), "before it gets another name"),
            (format!("{vm}\nprimitive daemon systemd:libvirtd"), "Leave it to systemd"),
            (format!("{vm}\nproperty shutdown-lock=true"), "shut down instead of migrated"),
            (
                "primitive a ocf:hafen:xen\nprimitive b ocf:hafen:libvirt params uri=xen:///system"
                    .to_owned(),
                "one of the two tools",
            ),
            (format!("{vm}\ncolocation apart -inf: vm vm"), "relative to itself"),
            (format!("{vm} utilization hv_memory=1G"), "must be a whole number"),
        ] {
            assert!(harm_of(&text).contains(expected), "{text}: {}", harm_of(&text));
        }
    }
}
