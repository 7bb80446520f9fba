//! Commands that runbooks and scripts for crmsh and Pacemaker's tools use, and the output that they parse.

use std::process::{Command, Output};

use crate::common;
use crate::common::{Cluster, CommandOutput};

const DUMMY: &str = "ocf:pacemaker:Dummy";

/// Returns a cluster configured with these statements, in which `D` is short for the Dummy agent.
fn cluster(statements: &str) -> Cluster {
    let cluster = Cluster::new();
    let output = cluster.call(&["configure"], &agents(statements), "false");
    assert_eq!((output.status, output.err.as_str()), (0, ""), "{output:?}");
    cluster
}

fn agents(statements: &str) -> String {
    format!("property stonith-enabled=false\n{}\n", statements.replace(" D", &format!(" {DUMMY}")))
}

/// Runs one of Pacemaker's tools on the cluster's CIB file.
fn tool(cluster: &Cluster, words: &str) -> Output {
    let words: Vec<&str> = words.split(' ').collect();
    let mut command = Command::new(env!("CARGO_BIN_EXE_hafen"));
    command.args(words).env("CIB_file", cluster.path("cib.xml")).env_remove("CIB_shadow");
    command.output().expect("it runs")
}

fn status(output: &Output) -> i32 {
    output.status.code().unwrap_or(-1)
}

#[test]
fn members_that_were_stopped_on_purpose_outlast_the_start_of_their_group() {
    let members =
        "primitive a D meta target-role=Started\nprimitive b D meta target-role=Stopped is-managed=false";
    let cluster = cluster(&format!("{members}\nprimitive c D\ngroup g a b c"));
    let output = cluster.crm("resource start g");
    assert_eq!((output.status, output.out.as_str()), (0, ""), "{output:?}");
    assert!(output.err.contains("b keeps its own target-role=Stopped"), "{output:?}");
    cluster.done("resource manage g");
    let shown = cluster.shown();
    assert!(shown.contains("b ocf:pacemaker:Dummy meta target-role=Stopped is-managed=false"), "{shown}");
    assert!(shown.contains("group g a b c meta target-role=Started is-managed=true"), "{shown}");
    // Stopping a group stops all its members, and its next start restores the previous state.
    assert_eq!(cluster.done("resource stop g"), "");
    let shown = cluster.shown();
    assert!(
        shown.contains("primitive a ocf:pacemaker:Dummy\n") && !shown.contains("target-role=Started"),
        "{shown}"
    );
}

#[test]
fn a_typed_option_is_changed_where_it_is_stored() {
    let cluster = cluster("rsc_defaults resource-stickiness=1\nop_defaults timeout=30s");
    cluster.done("configure rsc_defaults other: resource-stickiness=2 priority=3");
    cluster.done("configure rsc_defaults priority=4");
    cluster.done("configure op_defaults other-ops: timeout=40s");
    cluster.done("configure op_defaults later: rule date gt 2040-01-01 timeout=50s");
    let shown = cluster.shown();
    for line in [
        "rsc-options: resource-stickiness=2\n",
        "other: priority=4\n",
        "op-options: timeout=40s\n",
        "later: rule date gt 2040-01-01 timeout=50s",
    ] {
        assert!(shown.contains(line) && !shown.contains("other-ops"), "{line}: {shown}");
    }
    assert_eq!(status(&tool(&cluster, "crm_attribute -t rsc_defaults -n resource-stickiness -v 5")), 0);
}

#[test]
fn a_clone_and_its_resource_are_switched_as_one() {
    for (words, meta) in [
        ("start c", "target-role=Started"),
        ("stop x", "target-role=Stopped"),
        ("unmanage c x", "is-managed=false"),
        ("maintenance x off", "maintenance=false"),
    ] {
        let cluster =
            cluster("primitive x D meta target-role=Stopped is-managed=true maintenance=true\nclone c x");
        assert_eq!(cluster.done(&format!("resource {words}")), "");
        let shown = cluster.shown();
        let (clone, resource) = (line(&shown, "clone c"), line(&shown, "primitive x"));
        let name = meta.split('=').next().unwrap_or_default();
        assert!(clone.contains(meta) && !resource.contains(name), "{words}: {shown}");
    }
}

fn line<'t>(text: &'t str, start: &str) -> &'t str {
    text.lines().find(|line| line.starts_with(start)).unwrap_or_default()
}

#[test]
fn wrong_lines_of_a_batch_are_left_out_and_named() {
    let batch = "primitive a D\nfrobnicate\ncolocation of nothing\ndelete nope\ngroup g a nope\nprimitive a D\n\
                 group h \\\n  nope\nprimitive z D\nlocation l nope 1: node1\nlocation m g 1: node1";
    let summary = "not applied: lines 3, 4, 5, 6 (in part), 7, 8, 11";
    let batch = agents(batch);
    let file = |cluster: &Cluster| -> CommandOutput {
        std::fs::write(cluster.path("batch"), format!("configure\n{batch}")).expect("written");
        cluster.crm("-f batch")
    };
    let inside = |cluster: &Cluster| cluster.call(&["configure"], &batch, "false");
    for is_file in [false, true] {
        let cluster = Cluster::new();
        let output = if is_file { file(&cluster) } else { inside(&cluster) };
        let summary = if is_file { "not applied: lines 4, 5, 6, 7 (in part), 8, 9, 12" } else { summary };
        assert!(output.status == 1 && output.err.trim_end().ends_with(summary), "{output:?}");
        let shown = cluster.shown();
        for kept in ["primitive z", "group g a\n", "location m g 1: node1"] {
            assert!(shown.contains(kept), "{kept}: {shown}");
        }
        assert!(!shown.contains("location l") && !shown.contains("group h"), "{shown}");
    }
}

#[test]
fn a_batch_goes_on_after_a_commit_that_is_refused() {
    let cluster = Cluster::new();
    let batch =
        agents("primitive a D\nproperty stonith-enabled=perhaps\ncommit\nproperty stonith-enabled=false");
    assert_eq!(cluster.call(&["configure"], &batch, "false").status, 1);
    assert!(cluster.shown().contains("primitive a"));
    // Leaving a level with an invalid change discards its changes. The following lines apply to the parent level.
    let output = cluster.script("configure\nproperty stonith-enabled=perhaps\nup\nresource\nstop a\ncd ../configure\nprimitive b Dummy\n");
    assert!(output.status == 1 && output.err.contains("not applied: line 3"), "{output:?}");
    assert!(cluster.shown().contains("target-role=Stopped") && cluster.shown().contains("primitive b"));
    // As in crmsh, `quit` exits with success unless there are changes that cannot be committed.
    let output = cluster.script("configure\nfrobnicate\nprimitive c Dummy\nquit\n");
    assert!(output.status == 0 && output.err.contains("not applied: line 2"), "{output:?}");
    let output = cluster.script("configure\nproperty stonith-enabled=perhaps\nquit\n");
    assert!(
        output.status == 1 && output.err.contains("what was changed since the last commit"),
        "{output:?}"
    );
}

#[test]
fn no_tool_leaves_a_file_that_the_others_refuse() {
    let cluster = cluster("primitive a D\nprimitive b D\ngroup g a b\nlocation l g 1: node1");
    let before = cluster.cib();
    let refused = tool(&cluster, "crm_resource -D -r g -t group");
    let stderr = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert_eq!(status(&refused), 78, "{stderr}");
    assert!(
        stderr.contains("Could not delete resource g") && stderr.contains("hafen crm configure delete g"),
        "{stderr}"
    );
    assert_eq!(cluster.cib(), before);
    assert_eq!(status(&tool(&cluster, "crm_resource -D -r b -t primitive")), 0);
    assert!(cluster.shown().contains("group g a\n"));
}

#[test]
fn hosts_are_listed_as_scripts_read_them() {
    let cluster = cluster("primitive a D");
    cluster.done("node attribute node2 set rack 7");
    for words in ["node list", "node show"] {
        assert_eq!(cluster.done(words), "node1(1): member\nnode2(2): member\n\track=7\n");
    }
    assert_eq!(cluster.done("node show node1"), "node1(1): member\n");
    let output = cluster.crm("resource status a a");
    assert_eq!((output.status, output.err), (0, "resource a is NOT running\n".repeat(2)));
    assert_eq!(cluster.done("-c live configure show a"), "primitive a ocf:pacemaker:Dummy\n");
}

#[test]
fn a_host_keeps_the_attributes_that_a_statement_does_not_name() {
    let cluster = cluster("primitive a D");
    cluster.done("node attribute node1 set rack 7");
    cluster.done("configure node node1 attributes site=a utilization cpu=2");
    cluster.done("configure node other: node1 attributes site=b");
    let shown = cluster.shown();
    assert!(shown.contains("node 1: node1 attributes rack=7 site=b utilization cpu=2"), "{shown}");
}

#[test]
fn an_editor_is_not_started_where_nobody_can_type() {
    let cluster = cluster("primitive a D");
    for editor in ["vi", "/usr/bin/vim -n"] {
        let output = cluster.call(&["configure", "edit"], "", editor);
        assert!(output.status == 1 && output.err.contains("needs a terminal"), "{output:?}");
    }
    let output = cluster.call(&["configure", "edit", "a"], "", "sed -i s/Dummy/Stateful/");
    assert_eq!(output.status, 0, "{output:?}");
}

#[test]
fn options_of_the_tools_are_taken_as_pacemaker_takes_them() {
    let cluster = cluster("primitive s D");
    cluster.done("configure clone m s meta promotable=true master-max=1");
    for words in ["crm_mon -1 -E /bin/true -e me -W", "crm_mon --as-xml=out", "crm_resource --list=x"] {
        assert_eq!(status(&tool(&cluster, words)), 0, "{words}");
    }
    let file = cluster.path("cib.xml");
    let verified = tool(&cluster, &format!("crm_verify -V -x {}", file.display()));
    let stderr = String::from_utf8_lossy(&verified.stderr).into_owned();
    assert!(
        status(&verified) == 78
            && stderr.contains("Support for the master-max meta-attribute (such as in m)"),
        "{stderr}"
    );
}

#[test]
fn roles_get_their_names_of_today_where_the_schema_has_them() {
    for (schema, role) in
        [("pacemaker-3.9", "Promoted"), ("pacemaker-4.0", "Promoted"), ("pacemaker-3.6", "Master")]
    {
        let cluster = Cluster::new();
        std::fs::write(cluster.path("cib.xml"), common::CIB.replace("pacemaker-4.0", schema))
            .expect("written");
        let text = "primitive s ocf:pacemaker:Stateful op monitor interval=10 role=Master\nclone m s meta promotable=true\n\
                    primitive a D\ncolocation c inf: a m:Master";
        let output = cluster.call(&["configure"], &agents(text), "false");
        assert_eq!(output.status, 0, "{output:?}");
        let cib = cluster.cib();
        assert!(
            cib.contains(&format!("role=\"{role}\"")) && cib.contains(&format!("with-rsc-role=\"{role}\"")),
            "{cib}"
        );
    }
}

#[test]
fn a_saved_text_does_not_undo_later_changes_unasked() {
    let cluster = cluster("primitive a D");
    cluster.done("configure save old.crm");
    // With no change in between, the saved text equals the current configuration.
    cluster.done("configure load replace old.crm");
    cluster.done("configure primitive b ocf:pacemaker:Dummy");
    for mode in ["replace", "push"] {
        let output = cluster.crm(&format!("configure load {mode} old.crm"));
        assert!(
            output.status == 1 && output.err.contains("older than the present configuration"),
            "{output:?}"
        );
        assert!(cluster.shown().contains("primitive b"));
    }
    let output = cluster.crm("configure load update old.crm");
    assert_eq!((output.status, output.err.as_str()), (0, ""), "{output:?}");
    cluster.done("-F configure load replace old.crm");
    assert!(!cluster.shown().contains("primitive b"));
    // Loading a text that equals the current configuration loses nothing.
    cluster.done("configure load replace old.crm");
}

#[test]
fn hosts_are_put_in_standby_together_or_not_at_all() {
    let cluster = Cluster::new();
    cluster.done("configure node 1: host1");
    cluster.done("configure node 2: host2");
    let output = cluster.crm("node standby host1 hots2");
    assert!(output.status == 1 && output.err.contains("hots2"), "{output:?}");
    assert!(!cluster.shown().contains("standby"), "{}", cluster.shown());
    cluster.done("node standby host1 host2");
    assert_eq!(cluster.shown().matches("standby=on").count(), 2, "{}", cluster.shown());
    cluster.done("node online --all");
    assert_eq!(cluster.shown().matches("standby=on").count(), 0, "{}", cluster.shown());
}

#[test]
fn hafen_s_own_agents_are_held_against_their_metadata() {
    let cluster = cluster("");
    for (words, why) in [
        ("ocf:hafen:qemu params name=vm1 memroy=1G", "memroy"),
        ("ocf:hafen:qemu params name=vm1 memory=much", "much"),
        ("ocf:hafen:qemuu params name=vm1", "qemuu"),
    ] {
        let output = cluster.crm(&format!("configure primitive vm1 {words}"));
        assert!(output.status == 1 && output.err.contains(why), "{words}: {output:?}");
    }
}

#[test]
fn a_tag_stands_for_its_resources() {
    let cluster = cluster("primitive web D\nprimitive db D\nprimitive mail D\ntag shop web db");
    cluster.done("resource stop shop web");
    assert_eq!(cluster.shown().matches("target-role=Stopped").count(), 2, "{}", cluster.shown());
    assert!(!cluster.done("configure show mail").contains("Stopped"));
    let output = cluster.crm("resource status shop");
    let text = output.out + &output.err;
    assert!(text.contains("web") && text.contains("db") && !text.contains("mail"), "{text}");
    let output = cluster.crm("resource promote shop");
    assert!(output.status == 1 && output.err.contains("web cannot be promoted"), "{output:?}");
    cluster.done("resource start shop");
    assert!(!cluster.shown().contains("Stopped"), "{}", cluster.shown());
}

#[test]
fn a_guest_that_is_left_with_too_short_a_default_timeout_is_warned_about() {
    let commit_with = |before: &str, agent: &str, more: &str| {
        cluster(before)
            .crm(&format!("configure primitive vm ocf:{agent} params xmfile=/etc/xen/vm{more}"))
            .err
    };
    assert!(commit_with("", "heartbeat:Xen", "").contains("stop has the default timeout of 20s"));
    let migrating = commit_with("", "heartbeat:Xen", " meta allow-migrate=true op stop timeout=10min");
    assert!(migrating.contains("`op migrate_to timeout=") && !migrating.contains("op stop"), "{migrating}");
    assert!(!commit_with("op_defaults timeout=10min", "heartbeat:Xen", "").contains("default timeout"));
    assert_eq!(
        commit_with("", "hafen:xen", " meta allow-migrate=true"),
        "",
        "Hafen's own agents have defaults that fit"
    );
}
