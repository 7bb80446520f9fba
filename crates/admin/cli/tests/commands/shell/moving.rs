//! Moving resources: the message about the constraint, the checks before a move with `--once`, and the reminders in the status.

use std::fs;
use std::process::{Command, Stdio};

use crate::common::Cluster;

/// Returns a cluster of three hosts. `d` and both members of `g` run on node1, each with a stickiness of 100.
fn running(constraints: &str) -> Cluster {
    let record = |id: &str, operation: &str, rc: u32| {
        format!(
            r#"<lrm_resource id="{id}" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="{id}_last_0" operation="{operation}" call-id="1" rc-code="{rc}" op-status="0" interval="0" transition-key="1:1:{rc}:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>"#
        )
    };
    let mut states = String::new();
    for (number, (operation, rc)) in [("1", ("start", 0)), ("2", ("monitor", 7)), ("3", ("monitor", 7))] {
        let records: String = ["d", "a", "b"].iter().map(|id| record(id, operation, rc)).collect();
        states += &format!(
            r#"<node_state id="{number}" uname="node{number}" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="{number}"><lrm_resources>{records}</lrm_resources></lrm></node_state>"#
        );
    }
    let dummy = |id: &str| format!(r#"<primitive id="{id}" class="ocf" provider="pacemaker" type="Dummy"/>"#);
    let cluster = Cluster::new();
    let cib = format!(
        r#"<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1">
        <configuration><crm_config><cluster_property_set id="p"><nvpair id="s" name="stonith-enabled" value="false"/>
        </cluster_property_set></crm_config><nodes><node id="1" uname="node1"/><node id="2" uname="node2"/><node id="3" uname="node3"/>
        </nodes><resources>{}<group id="g">{}{}</group></resources><constraints>{constraints}</constraints><rsc_defaults>
        <meta_attributes id="r"><nvpair id="rs" name="resource-stickiness" value="100"/></meta_attributes></rsc_defaults>
        </configuration><status>{states}</status></cib>"#,
        dummy("d"),
        dummy("a"),
        dummy("b")
    );
    fs::write(cluster.path("cib.xml"), cib).expect("written");
    cluster
}

fn location(id: &str, resource: &str, host: &str, score: &str) -> String {
    format!(r#"<rsc_location id="{id}" rsc="{resource}" node="{host}" score="{score}"/>"#)
}

/// Runs a command that must fail without changing the CIB, and returns its stderr.
fn refused(cluster: &Cluster, words: &str) -> String {
    let before = cluster.cib();
    let output = cluster.crm(words);
    assert_ne!(output.status, 0, "crm {words}: {output:?}");
    assert_eq!(cluster.cib(), before, "{words}");
    output.err
}

#[test]
fn a_move_says_which_constraint_it_leaves() {
    let cluster = running("");
    assert_eq!(
        cluster.done("resource move d node2"),
        "This created a constraint:\n  location cli-prefer-d d role=Started inf: node2\n\
         It holds until you remove it: `hafen crm resource clear d`\n"
    );
    let output = cluster.done("resource ban g node3");
    assert!(
        output.contains(
            "This created a constraint:\n  location cli-ban-g-on-node3 g role=Started -inf: node3\n"
        ),
        "{output}"
    );
    assert!(output.ends_with("It holds until you remove it: `hafen crm resource clear g`\n"), "{output}");
    let output = cluster.done("resource move g node2 force");
    assert!(
        output.contains(
            "This created constraints:\n  location cli-ban-g-on-node1 g role=Started -inf: node1\n  \
             location cli-prefer-g g role=Started inf: node2\n"
        ),
        "{output}"
    );
    assert!(output.contains("They hold until you remove them"), "{output}");
}

#[test]
fn a_move_without_effect_says_so_and_why() {
    let never = location("never", "d", "node2", "-INFINITY");
    let output = running(&never).done("resource move d node2");
    assert!(
        output.contains("The move has no effect now: d was not moved and still runs on node1"),
        "{output}"
    );
    assert!(output.contains("location constraint never"), "{output}");
    assert!(!running("").done("resource move d node2").contains("no effect"));
}

#[test]
fn a_move_with_an_end_says_when_that_is() {
    for (words, id) in [
        ("resource move d node2 --until 2h", "cli-prefer-d"),
        ("resource move d node2 PT2H", "cli-prefer-d"),
        ("resource ban d node1 --until 1h30m", "cli-ban-d-on-node1"),
    ] {
        let cluster = running("");
        let output = cluster.done(words);
        let cib = cluster.cib();
        let end = cib.split_once("end=\"").and_then(|(_, rest)| rest.split_once('"')).expect("an end").0;
        assert!(end.ends_with('Z') && end.len() == "2026-11-22 17:44:58Z".len(), "{end}");
        assert!(output.contains(&format!("  location {id} d role=Started ")), "{output}");
        assert!(output.contains(&format!(" and date lt \"{end}\"\n")), "{output}");
        assert!(
            output.ends_with(&format!(
                "It holds until {end}; `hafen crm resource clear d` removes it at any time.\n"
            )),
            "{output}"
        );
        assert_eq!(output.matches("created a constraint").count(), 1);
    }
}

#[test]
fn once_is_refused_where_the_policy_moves_it_back() {
    let home = location("home", "d", "node1", "200");
    let refusal = refused(&running(&home), "resource move d node2 --once");
    assert!(
        refusal.starts_with(
            "error: d was not moved and still runs on node1: it would go back there at once. To keep it on node2 for two \
             hours: `hafen crm resource move d node2 --until 2h`\n"
        ),
        "{refusal}"
    );
    // The message shows both hosts' scores and their components.
    for part in
        ["Scores of d:", "node1", "200", "location constraint home", "node2", "100", "resource-stickiness"]
    {
        assert!(refusal.contains(part), "{part}: {refusal}");
    }
    assert!(!refusal.contains("moves to node1"), "nothing was moved: {refusal}");
    // A group's stickiness is the sum of its members'.
    let home = location("home", "g", "node1", "300");
    let refusal = refused(&running(&home), "resource move g node2 --once");
    assert!(
        refusal.contains("g was not moved and still runs on node1") && refusal.contains("home"),
        "{refusal}"
    );
}

#[test]
fn once_is_refused_where_it_never_gets_there() {
    let never = location("never", "d", "node2", "-INFINITY");
    let refusal = refused(&running(&never), "resource move d node2 --once");
    assert!(
        refusal.starts_with(
            "error: d was not moved and still runs on node1: it would not get to node2, whatever"
        ),
        "{refusal}"
    );
    assert!(refusal.contains("location constraint never"), "{refusal}");
    let half = location("half", "b", "node2", "-INFINITY");
    let refusal = refused(&running(&half), "resource move g node2 --once");
    assert!(refusal.contains("it would not get to node2") && refusal.contains("half"), "{refusal}");
}

#[test]
fn once_needs_a_host_and_a_cluster() {
    // A preference weaker than the stickiness does not move the resource back.
    let cluster = running(&location("home", "d", "node1", "50"));
    let refusal = refused(&cluster, "resource move d node2 --once");
    assert!(refusal.contains("nothing is changed") && refusal.contains("behind a file"), "{refusal}");
    assert!(refused(&cluster, "resource move d --once").contains("needs the host"));
    assert!(refused(&cluster, "resource move d node9 --once").contains("Node 'node9' not found"));
    assert!(refused(&cluster, "resource move x node2 --once").contains("Resource 'x' not found"));
    assert!(refused(&cluster, "resource move d node1 --once").contains("already exists"));
    assert!(refused(&cluster, "resource ban d node2 --once").contains("it is `ban ID"));
    assert!(refused(&cluster, "resource move d node2 --timeout 5m").contains("is valid only with `--once`"));
}

/// Returns the shell's output at a terminal.
fn at_terminal(cluster: &Cluster, words: &str) -> String {
    let command = format!("{} crm {words}", env!("CARGO_BIN_EXE_hafen"));
    let mut script = Command::new("script");
    script
        .args(["-qec", &command, "/dev/null"])
        .env("CIB_file", cluster.path("cib.xml"))
        .env("HOME", cluster.path(""));
    let output =
        script.env_remove("CIB_shadow").stdin(Stdio::null()).output().expect("util-linux has `script`");
    assert!(output.status.success(), "{words}: {output:?}");
    String::from_utf8_lossy(&output.stdout).replace("\r\n", "\n")
}

#[test]
fn status_reminds_of_what_is_left_and_says_how_to_clear_it() {
    let cluster = running("");
    assert!(!at_terminal(&cluster, "status").contains("Left over"), "nothing is left");
    cluster.done("resource move d node2");
    cluster.done("resource ban g node3 --until 2h");
    let shown = at_terminal(&cluster, "status");
    // Scripts parse output that is not sent to a terminal, so it has no reminder.
    assert!(!cluster.done("status").contains("Left over"));
    let cib = cluster.cib();
    let end = cib.split_once("end=\"").and_then(|(_, rest)| rest.split_once('"')).expect("an end").0;
    assert!(
        shown.ends_with(&format!(
            "\n\nLeft over from moves:\n  * cli-prefer-d: d prefers node2 (INFINITY); remove it with `hafen crm resource clear d`\n  \
             * cli-ban-g-on-node3: g keeps off node3 (-INFINITY) until {end}; remove it with `hafen crm resource clear g`\n"
        )),
        "{shown}"
    );
    // Programs parse the other formats, and some ask for only a part of the status.
    for words in ["status --output-as=xml", "status --output-as=html", "status --exclude=resources"] {
        assert!(!at_terminal(&cluster, words).contains("Left over"), "{words}");
    }
    assert!(!at_terminal(&cluster, "status --resource=d").contains("cli-ban-g"));
    cluster.done("resource clear d");
    let shown = at_terminal(&cluster, "status");
    assert!(!shown.contains("cli-prefer-d") && shown.contains("cli-ban-g-on-node3"), "{shown}");
}

#[test]
fn an_expired_move_is_reported_as_over() {
    let over = r##"<rsc_location id="cli-prefer-d" rsc="d" role="Started"><rule id="r1" score="INFINITY" boolean-op="and">
        <expression id="e1" attribute="#uname" operation="eq" value="node2" type="string"/>
        <date_expression id="d1" operation="lt" end="2020-01-01 00:00:00Z"/></rule></rsc_location>"##;
    let shown = at_terminal(&running(over), "status");
    let wanted = "d preferred node2 (INFINITY) until 2020-01-01 00:00:00Z, which is over; remove it with `hafen crm resource clear d`";
    assert!(shown.contains(wanted), "{shown}");
}
