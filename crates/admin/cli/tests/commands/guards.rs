//! Confirmations for every way to change a cluster. At a terminal, each command shows the effect and asks before it interrupts a
//! running resource or removes protection. Scripts are never asked.

use std::io::Write;
use std::process::{Command, Stdio};

use crate::daemon::FakeDaemon;
use hafen_api::Request;

/// Returns a CIB in which host1 is in standby and host2 runs `d1` and `d2`.
fn cib() -> String {
    let record = |id: &str, (operation, rc): (&str, u32)| {
        format!(
            r#"<lrm_resource id="{id}" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="{id}_last_0" operation="{operation}" call-id="1" rc-code="{rc}" op-status="0" interval="0" transition-key="1:1:{rc}:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>"#
        )
    };
    let state = |id: u32, how: (&str, u32)| {
        format!(
            r#"<node_state id="{id}" uname="host{id}" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="{id}"><lrm_resources>{}{}</lrm_resources></lrm></node_state>"#,
            record("d1", how),
            record("d2", how)
        )
    };
    let dummy = |id: &str| format!(r#"<primitive id="{id}" class="ocf" provider="pacemaker" type="Dummy"/>"#);
    format!(
        r#"<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" admin_epoch="0" epoch="54" num_updates="0" have-quorum="1"><configuration>
<crm_config/><nodes><node id="1" uname="host1"><instance_attributes id="nodes-1"><nvpair id="nodes-1-standby" name="standby" value="on"/></instance_attributes></node>
<node id="2" uname="host2"/></nodes><resources><primitive id="power" class="stonith" type="fence_x"/>{}{}</resources><constraints/></configuration>
<status>{}{}</status></cib>"#,
        dummy("d1"),
        dummy("d2"),
        state(1, ("monitor", 7)),
        state(2, ("start", 0))
    )
}

/// Output and exit status of a command, and whether it changed anything.
#[derive(Debug)]
struct CommandOutput {
    text: String,
    status: i32,
    has_changed: bool,
}

/// Runs a command line. With an `answer`, it runs in a terminal provided by `script`, and the answer is typed in.
fn run(line: &str, answer: Option<&str>) -> CommandOutput {
    let daemon = FakeDaemon::with_cib(&cib());
    let newer = daemon.folder().join("newer.xml");
    let empty = r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="55"><configuration><crm_config/><nodes/><resources><primitive id="power" class="stonith" type="fence_x"/></resources><constraints/></configuration></cib>"#;
    std::fs::write(newer, empty).expect("written");
    std::fs::write(daemon.folder().join("older.xml"), empty.replace("55", "53")).expect("written");
    let bare = empty.replace(r#"<primitive id="power" class="stonith" type="fence_x"/>"#, "");
    std::fs::write(daemon.folder().join("bare.xml"), bare).expect("written");
    let unfenced = "property stonith-enabled=false\n";
    std::fs::write(daemon.folder().join("unfenced.cli"), unfenced).expect("written");
    std::fs::write(daemon.folder().join("unfenced.crm"), format!("configure\n{unfenced}")).expect("written");
    std::fs::write(daemon.folder().join("away.crm"), "configure\nlocation l1 d1 -inf: host2\n")
        .expect("written");
    let hafen = env!("CARGO_BIN_EXE_hafen");
    let mut command = match answer {
        Some(_) => {
            let mut command = Command::new("script");
            command.args(["-qfec", &format!("{hafen} {line}"), "/dev/null"]);
            command
        }
        None => {
            let mut command = Command::new("sh");
            command.args(["-c", &format!("{hafen} {line}")]);
            command
        }
    };
    command.env("HAFEN_SOCKET", daemon.socket()).env("XDG_CONFIG_HOME", daemon.folder());
    command.env_remove("CIB_file").env_remove("CIB_shadow").current_dir(daemon.folder());
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("util-linux has `script`");
    let mut keys = child.stdin.take().expect("piped");
    // The terminal buffers the answer until the command reads it.
    let _ = keys.write_all(answer.map_or_else(String::new, |answer| format!("{answer}\n")).as_bytes());
    let output = child.wait_with_output().expect("it ends");
    drop(keys);
    let text =
        String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
    let changes = |request: &Request| {
        matches!(request, Request::Change { .. } | Request::SetAttribute { .. } | Request::Fence { .. })
    };
    let has_changed = daemon.changes().iter().any(changes);
    CommandOutput { text, status: output.status.code().unwrap_or(-1), has_changed }
}

/// A manual confirmation counts only if no device contradicts it, but a device that is busy fencing that host may reply very
/// late.
#[test]
fn a_human_s_word_does_not_wait_for_fence_devices_without_end() {
    let daemon = FakeDaemon::with_cib(&cib().replace("fence_x", "fence_hangs"));
    let mut command = Command::new(env!("CARGO_BIN_EXE_hafen"));
    command.args(["fence", "confirm", "host2", "--yes-host", "host2", "--timeout", "1"]);
    let output = command.env("HAFEN_SOCKET", daemon.socket()).output().expect("hafen runs");
    assert!(output.status.success(), "{output:?}");
    assert!(matches!(&daemon.changes()[..], [Request::ConfirmOff { host, .. }] if host == "host2"));
}

/// Commands that stop `d1`, and whether they are Hafen's own.
const INTERRUPTING: [(&str, bool); 9] = [
    ("node standby host2", true),
    ("config load newer.xml", true),
    ("crm configure location l1 d1 -inf: host2", true),
    ("crm -f away.crm", true),
    ("crm node standby host2", true),
    ("cibadmin -D -X '<primitive id=\"d1\"/>'", false),
    ("crm_standby -N host2 -v on", false),
    ("crm_standby -N host2 -l reboot -v on", false),
    ("crm_attribute -n stop-all-resources -v true", false),
];

#[test]
fn at_a_terminal_every_way_in_asks_before_it_interrupts() {
    for (line, _) in INTERRUPTING {
        let output = run(line, Some("n"));
        assert!(
            output.text.contains("Stop d1 on host2") && output.text.contains("(y/n)"),
            "{line}: {output:?}"
        );
        assert!(!output.has_changed && output.status != 0, "{line}: {output:?}");
        let output = run(line, Some("y"));
        assert!(output.has_changed && output.status == 0, "{line}: {output:?}");
    }
}

/// Erasing always needs `--force`, so that option does not count as a confirmation.
#[test]
fn at_a_terminal_erasing_everything_is_asked_about() {
    let output = run("cibadmin --erase --force", Some("n"));
    assert!(!output.has_changed && output.text.contains("(y/n)"), "{output:?}");
    assert!(run("cibadmin --erase --force", None).has_changed);
}

/// Commands that remove protection from all resources, whether they are Hafen's own, and the expected warning.
const UNPROTECTING: [(&str, bool, &str); 11] = [
    ("crm configure property stonith-enabled=false", true, "fencing is off"),
    ("crm configure property no-quorum-policy=ignore", true, "no-quorum-policy is ignore"),
    ("crm configure property maintenance-mode=true", true, "maintenance mode is on"),
    ("crm -F configure delete power", true, "there is no fence device"),
    ("crm resource stop power", true, "the fence device power is stopped"),
    ("crm -f unfenced.crm", true, "fencing is off"),
    ("crm configure load update unfenced.cli", true, "fencing is off"),
    ("config load bare.xml", true, "there is no fence device"),
    ("crm_attribute -n stonith-enabled -v false", false, "fencing is off"),
    ("crm_resource -r power --meta -p target-role -v Stopped", false, "the fence device power is stopped"),
    ("cibadmin -D -X '<primitive id=\"power\"/>'", false, "there is no fence device"),
];

#[test]
fn at_a_terminal_every_way_in_asks_before_protection_is_lost() {
    for (line, is_hafens, why) in UNPROTECTING {
        let output = run(line, Some("n"));
        assert!(output.text.contains(why) && output.text.contains("(y/n)"), "{line}: {output:?}");
        assert!(!output.has_changed && output.status != 0, "{line}: {output:?}");
        let output = run(line, Some("y"));
        assert!(output.has_changed && output.status == 0, "{line}: {output:?}");
        let output = run(line, None);
        assert!(
            output.has_changed && output.status == 0 && !output.text.contains("(y/n)"),
            "{line}: {output:?}"
        );
        assert_eq!(output.text.contains(why), is_hafens, "{line}: {output:?}");
    }
}

#[test]
fn at_a_terminal_pacemaker_s_tool_asks_before_it_cuts_power() {
    let line = "stonith_admin --reboot host2 --timeout 1";
    let output = run(line, Some("n"));
    assert!(
        !output.has_changed && output.status != 0 && output.text.contains("power of host2"),
        "{output:?}"
    );
    assert!(run(line, Some("y")).has_changed);
    let output = run(line, None);
    assert!(output.has_changed && !output.text.contains("(y/n)"), "{output:?}");
}

#[test]
fn at_a_terminal_the_shell_asks_before_it_cuts_power() {
    let output = run("crm node fence host2", Some("n"));
    assert!(
        !output.has_changed && output.status == 1 && output.text.contains("nothing was done"),
        "{output:?}"
    );
}

#[test]
fn scripts_are_warned_and_never_prompted() {
    for (line, is_hafens) in INTERRUPTING {
        let output = run(line, None);
        assert!(output.has_changed && output.status == 0, "{line}: {output:?}");
        assert!(!output.text.contains("(y/n)"), "{line}: {output:?}");
        // Programs parse the output of Pacemaker's tools, so only Hafen's own commands print the preview.
        assert_eq!(output.text.contains("Stop d1 on host2"), is_hafens, "{line}: {output:?}");
    }
}

#[test]
fn the_standby_of_the_last_free_host_says_what_stops() {
    for line in ["node standby host2", "crm node standby host2", "crm_standby -N host2 -v on"] {
        let output = run(line, Some("n"));
        assert!(output.text.contains("No host is left to run resources: d1, d2 stop"), "{line}: {output:?}");
    }
    let output = run("node standby host2 --yes", Some("n"));
    assert!(output.has_changed && !output.text.contains("(y/n)"), "{output:?}");
}

#[test]
fn what_is_asked_for_by_name_needs_no_second_word() {
    for line in
        ["crm resource stop d1", "crm_resource -r d1 --meta -p target-role -v Stopped", "node online host1"]
    {
        let output = run(line, Some("n"));
        assert!(
            output.has_changed && output.status == 0 && !output.text.contains("(y/n)"),
            "{line}: {output:?}"
        );
    }
}

#[test]
fn an_older_file_is_refused_but_by_force() {
    for line in ["config load older.xml", "crm configure load xml replace older.xml"] {
        let output = run(line, None);
        assert!(!output.has_changed && output.status != 0, "{line}: {output:?}");
        assert!(
            output.text.contains("0.53 against 0.54") && output.text.contains("--force"),
            "{line}: {output:?}"
        );
    }
    for line in ["config load older.xml --force", "crm --force configure load xml replace older.xml"] {
        let output = run(line, None);
        assert!(output.has_changed && output.status == 0, "{line}: {output:?}");
    }
}

#[test]
fn a_value_that_an_option_does_not_take_is_refused() {
    let output = run("crm configure property no-quorum-policy=ignroe", None);
    let wanted =
        "'ignroe' is no value of no-quorum-policy: stop, freeze, ignore, demote, fence. Nothing was changed.";
    assert!(output.text.contains(wanted) && !output.text.contains("unclean"), "{output:?}");
    assert!(!output.has_changed && output.status == 1, "{output:?}");
}

/// As with crmsh, because such a resource can never start.
#[test]
fn an_agent_that_is_not_there_needs_force() {
    for agent in ["ocf:nosuch:Thing", "ocf:pacemaker:Thing", "stonith:fence_nosuch"] {
        let line = format!("configure primitive x {agent}");
        let output = run(&format!("crm {line}"), None);
        assert!(
            !output.has_changed && output.status == 1 && output.text.contains("is not installed"),
            "{output:?}"
        );
        let output = run(&format!("crm -F {line}"), None);
        assert!(output.has_changed && output.status == 0, "{output:?}");
    }
    // An existing problem does not block a change: the cluster already has a fence device whose agent no host has.
    let output = run("crm configure primitive d3 ocf:pacemaker:Dummy", None);
    assert!(output.has_changed && output.status == 0 && !output.text.contains("installed"), "{output:?}");
}

/// The cluster would treat the renamed resource as a new one, and start it while it stops the old one.
#[test]
fn what_runs_is_not_renamed() {
    let output = run("crm configure rename d1 d9", None);
    assert!(!output.has_changed && output.status == 1 && output.text.contains("d1"), "{output:?}");
}

#[test]
fn of_several_to_restart_all_are_known_before_the_first_stops() {
    let output = run("crm resource restart d1 hots2", None);
    assert!(!output.has_changed && output.status == 1 && output.text.contains("hots2"), "{output:?}");
}

#[test]
fn a_vm_that_runs_on_another_host_is_not_started_past_the_cluster() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("cib.xml");
    let agent = r#"id="vm" class="ocf" provider="hafen" type="libvirt""#;
    let cib = format!(
        r#"<cib validate-with="pacemaker-4.0" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1"><configuration><crm_config/>
        <nodes><node id="1" uname="other"/></nodes><resources><primitive {agent}/></resources><constraints/></configuration>
        <status><node_state id="1" uname="other" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>
        <lrm_resource {agent}><lrm_rsc_op id="vm_last_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0"
        transition-key="1:1:0:u" transition-magic="0:0;1:1:0:u"/></lrm_resource></lrm_resources></lrm></node_state></status></cib>"#
    );
    std::fs::write(&file, cib).expect("written");
    let mut start = std::process::Command::new(env!("CARGO_BIN_EXE_hafen"));
    let done = start
        .env("CIB_file", &file)
        .args(["crm_resource", "--force-start", "-r", "vm"])
        .output()
        .expect("run");
    let errors = String::from_utf8_lossy(&done.stderr);
    assert!(done.status.code() == Some(107) && errors.contains("not safe to force-start vm"), "{done:?}");
}
