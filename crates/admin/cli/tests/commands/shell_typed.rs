//! Input that users and scripts give the crm shell. It is filled in as crmsh does it, and validated against the agents' metadata
//! and the cluster before it is committed.

use crate::common::{Cluster, CommandOutput};

/// Returns a cluster with fencing disabled, as is usual for a trial.
fn cluster() -> Cluster {
    let cluster = Cluster::new();
    cluster.done("configure property stonith-enabled=false");
    cluster
}

fn is_fine(output: &CommandOutput) {
    assert_eq!((output.status, output.err.as_str()), (0, ""), "{output:?}");
}

#[test]
fn the_name_of_a_level_alone_leads_there_and_its_lines_are_read() {
    let cluster = cluster();
    let lines = "primitive d ocf:pacemaker:Dummy\nlocation l d 100: node1\n";
    is_fine(&cluster.call(&["configure"], lines, "false"));
    is_fine(&cluster.call(&["resource"], "stop d\n", "false"));
    let shown = cluster.shown();
    assert!(shown.contains("location l d 100: node1") && shown.contains("target-role=Stopped"), "{shown}");
    let wrong =
        cluster.call(&["configure"], "primitive e ocf:pacemaker:Dummy\ncolocation of nothing\n", "false");
    assert_eq!(wrong.status, 1, "{wrong:?}");
    assert!(cluster.shown().contains("primitive e"), "what is right counts");
}

#[test]
fn quotes_that_a_program_wrote_itself_are_no_part_of_the_value() {
    let cluster = cluster();
    let words = [
        "configure",
        "primitive",
        "d",
        "ocf:pacemaker:Dummy",
        "params",
        "fake='a b'",
        "meta",
        "allow-migrate=\"true\"",
        "op",
        "monitor",
        "interval='10s'",
    ];
    is_fine(&cluster.call(&words, "", "false"));
    is_fine(&cluster.call(&["configure", "property", "no-quorum-policy='freeze'"], "", "false"));
    let cib = cluster.cib();
    for value in ["value=\"a b\"", "value=\"true\"", "interval=\"10s\"", "value=\"freeze\""] {
        assert!(cib.contains(value), "{value}: {cib}");
    }
}

#[test]
fn a_new_clone_of_a_primitive_does_not_restart_what_depends_on_it() {
    let cluster = cluster();
    let typed = "configure\nprimitive a ocf:pacemaker:Dummy op monitor interval=10 timeout=20\nclone all a\n\
                 primitive b ocf:pacemaker:Stateful\nclone roles b\nprimitive c ocf:pacemaker:Dummy\n\
                 clone apart c meta interleave=false\nprimitive m ocf:pacemaker:Dummy\ngroup g m\nclone groups g\n";
    is_fine(&cluster.script(typed));
    let shown = cluster.shown();
    for line in [
        "clone all a meta interleave=true",
        "clone roles b meta promotable=true interleave=true",
        "clone apart c meta interleave=false",
        "clone groups g\n",
        "op monitor interval=10s timeout=20s",
    ] {
        assert!(shown.contains(line), "{line}: {shown}");
    }
    assert!(cluster.cib().contains("id=\"a-monitor-10s\""), "{}", cluster.cib());
}

#[test]
fn errors_need_force_and_doubtful_values_get_a_warning() {
    let cluster = cluster();
    for (words, expected) in [
        ("primitive x ocf:pacemaker:Dummy fakee=1", "has no parameter `fakee`: did you mean `fake`?"),
        ("primitive x ocf:heartbeat:IPaddr2 cidr_netmask=24", "the required parameter `ip` is missing"),
        ("primitive x ocf:pacemaker:Dumy", "did you mean ocf:pacemaker:Dummy"),
        ("primitive x ocf:pacemaker:Dummy op monitor timeout=20s", "its monitor has no interval"),
    ] {
        let output = cluster.crm(&format!("configure {words}"));
        assert!(output.status == 1 && output.err.contains(expected), "{words}: {output:?}");
        assert!(!cluster.shown().contains("primitive x"), "{words}");
    }
    cluster.done("-F configure primitive x ocf:pacemaker:Dummy fakee=1 fake=1");
    assert!(cluster.shown().contains("fakee=1"));
    for (words, expected) in [
        ("primitive y ocf:pacemaker:Dummy op start timeout=1s", "the agent advises 20s"),
        ("location l x 10: nod1", "did you mean `node1`?"),
        ("property no-qorum-policy=stop", "did you mean `no-quorum-policy`?"),
        ("primitive z ocf:pacemaker:Dummy meta targt-role=Stopped", "did you mean `target-role`?"),
        ("clone zs z meta promotable=true master-max=1", "`master-max` is called `promoted-max` today"),
    ] {
        let output = cluster.crm(&format!("configure {words}"));
        assert!(output.status == 0 && output.err.contains(expected), "{words}: {output:?}");
    }
    // The existing error blocks nothing, and a correct change prints no warning.
    is_fine(&cluster.crm("configure primitive w ocf:pacemaker:Dummy"));
    // The same holds for another change of that resource, and for a shadow copy.
    is_fine(&cluster.crm("configure set x.fake 2"));
    let changed = "primitive x ocf:pacemaker:Dummy fakee=1 fakes=2\n";
    let output = cluster.call(&["configure", "load", "update", "-"], changed, "false");
    assert!(
        output.status == 1 && output.err.contains("`fakes`") && !output.err.contains("`fakee`"),
        "{output:?}"
    );
}

#[test]
fn a_copy_is_committed_whatever_was_wrong_in_the_cluster_before() {
    // This cluster has no fence device.
    let cluster = Cluster::new();
    assert_eq!(cluster.crm("configure primitive x ocf:pacemaker:Dummy").status, 1);
    cluster.done("-F configure primitive x ocf:pacemaker:Dummy");
    cluster.done("cib new try");
    cluster.done("-c try configure primitive y ocf:pacemaker:Dummy");
    is_fine(&cluster.crm("cib commit try"));
    assert!(cluster.shown().contains("primitive y"));
}

#[test]
fn a_weaker_reaction_is_no_reason_to_refuse_maintenance() {
    let cluster = cluster();
    cluster.done("configure primitive d ocf:pacemaker:Dummy op monitor interval=10s on-fail=fence");
    cluster.done("configure property maintenance-mode=true");
    cluster.done("maintenance off");
    assert!(cluster.cib().contains("name=\"maintenance-mode\" value=\"false\""));
    let refused = "d is not in maintenance";
    assert!(cluster.crm("maintenance action d monitor").err.contains(refused));
    cluster.done("configure property maintenance-mode=yes");
    assert!(!cluster.crm("maintenance action d monitor").err.contains(refused), "`yes` is as good as `true`");
    cluster.done("maintenance on");
    assert!(cluster.cib().contains("name=\"maintenance-mode\" value=\"true\""));
}

#[test]
fn several_objects_are_shown_by_a_pattern_and_deletions_are_among_the_changes() {
    let cluster = cluster();
    cluster.script("configure\nprimitive vm1 ocf:pacemaker:Dummy\nprimitive vm2 ocf:pacemaker:Dummy\nprimitive x ocf:pacemaker:Dummy\n");
    let shown = cluster.done("configure show vm*");
    assert!(shown.contains("vm1") && shown.contains("vm2") && !shown.contains("primitive x"), "{shown}");
    let output = cluster.script("configure\ndelete vm1\nshow changed\nrefresh\n");
    assert!(output.out.contains("# deleted: primitive vm1"), "{output:?}");
    let help = cluster.done("resource stop --help");
    assert!(help.starts_with("stop ID..."), "{help}");
}

#[test]
fn text_from_a_web_page_or_a_terminal_is_read() {
    let cluster = cluster();
    let pasted = "\u{1b}[32mprimitive\u{1b}[0m\u{a0}d ocf:pacemaker:Dummy params fake=“a b”\n";
    is_fine(&cluster.call(&["configure"], pasted, "false"));
    assert!(cluster.cib().contains("value=\"a b\""), "{}", cluster.cib());
    let wide: Vec<u8> =
        "\u{feff}primitive w ocf:pacemaker:Dummy\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(cluster.path("wide.crm"), wide).expect("written");
    cluster.done("configure load update wide.crm");
    assert!(cluster.shown().contains("primitive w"));
}
