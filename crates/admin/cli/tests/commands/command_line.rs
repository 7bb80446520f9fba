//! The command line without a daemon: exit statuses and messages for user errors.

use std::io::{BufRead, BufReader};
use std::process::{Command, Output, Stdio};

fn hafen(words: &[&str]) -> Output {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = Command::new(env!("CARGO_BIN_EXE_hafen"));
    command.args(words).env("HAFEN_LAB", folder.path().join("lab"));
    command.env("HAFEN_SOCKET", folder.path().join("daemon.sock"));
    command.output().expect("hafen runs")
}

fn refusal(words: &[&str]) -> (i32, String) {
    let output = hafen(words);
    (output.status.code().expect("an exit status"), String::from_utf8_lossy(&output.stderr).into_owned())
}

#[test]
fn help_is_no_error_and_names_the_exit_statuses() {
    let output = hafen(&["--help"]);
    assert!(output.status.success());
    let text = String::from_utf8_lossy(&output.stdout);
    for wanted in ["status", "vm", "events", "lab", "Exit statuses", "75"] {
        assert!(text.contains(wanted), "{wanted} in {text}");
    }
}

#[test]
fn internal_commands_work_but_are_not_offered() {
    let text = |words: &[&str]| String::from_utf8_lossy(&hafen(words).stdout).into_owned();
    let (help, completion) = (text(&["--help"]), text(&["completion", "bash"]));
    for name in ["daemon", "ring-check", "remote", "executor", "hypervisor", "ocf", "man-pages"] {
        assert!(!help.contains(&format!("\n  {name} ")), "{name} in {help}");
        assert!(!completion.contains(&format!("hafen,{name})")), "{name}");
        assert!(text(&[name, "--help"]).contains(&format!("Usage: hafen {name}")), "{name}");
    }
    assert!(help.contains("\n  status ") && completion.contains("hafen,status)"));
}

#[test]
fn a_wrong_command_line_is_64() {
    for words in
        [&["nonsense"][..], &["vm", "migrate", "vm1"], &["status", "--wach"], &["--timeout", "0", "status"]]
    {
        let (status, stderr) = refusal(words);
        assert_eq!(status, 64, "{words:?}: {stderr}");
        assert!(stderr.contains("--help"), "{stderr}");
    }
}

#[test]
fn no_daemon_is_69_and_says_how_to_get_one() {
    for words in [&["status"][..], &["events"], &["vm", "list"], &["config", "show"]] {
        let (status, stderr) = refusal(words);
        assert_eq!(status, 69, "{words:?}: {stderr}");
        assert!(stderr.contains("daemon.sock") && stderr.contains("hafen lab up"), "{stderr}");
    }
}

#[test]
fn a_host_in_no_cluster_says_how_to_get_into_one() {
    if std::path::Path::new("/etc/hafen/daemon.json").exists()
        || std::path::Path::new("/run/hafen/daemon.sock").exists()
    {
        return hafen_test_support::skip("this machine is in a cluster");
    }
    let folder = tempfile::tempdir().expect("a folder");
    for words in [&["status"][..], &["budget"], &["quorum"]] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hafen"));
        command.args(words).env("HAFEN_LAB", folder.path().join("lab")).env_remove("HAFEN_SOCKET");
        let output = command.output().expect("hafen runs");
        let stderr = String::from_utf8_lossy(&output.stderr);
        let wanted = "This host is in no cluster. Begin one with `hafen init`, or join one with `hafen join HOST --token TOKEN`.";
        assert_eq!(stderr.trim_end(), format!("hafen: {wanted}"), "{words:?}");
        assert_eq!(output.status.code(), Some(69), "{words:?}");
    }
}

#[test]
fn a_check_without_root_says_so_and_nothing_else() {
    if !hafen_test_support::require_root() {
        return;
    }
    // Make a copy of the executable that any user can run.
    let folder = tempfile::tempdir_in("/var/tmp").expect("a folder");
    std::fs::set_permissions(folder.path(), std::os::unix::fs::PermissionsExt::from_mode(0o755))
        .expect("set");
    let hafen = folder.path().join("hafen");
    std::fs::copy(env!("CARGO_BIN_EXE_hafen"), &hafen).expect("copied");
    let mut command = Command::new("setpriv");
    command.args(["--reuid", "nobody", "--regid", "nogroup", "--clear-groups"]).arg(&hafen).arg("check");
    let output = command.output().expect("util-linux has `setpriv`");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(stderr.starts_with("hafen: Run it as root") && stderr.lines().count() == 1, "{stderr}");
    assert!(output.stdout.is_empty() && output.status.code() == Some(77), "{output:?}");
}

#[test]
fn wrong_input_is_65_or_66_before_anything_is_asked() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("cib.xml");
    std::fs::write(&file, "<cib>\n <a></b>\n</cib>").expect("written");
    let path = file.to_str().expect("text");
    let (status, stderr) = refusal(&["config", "load", path]);
    assert_eq!(status, 65, "{stderr}");
    assert!(stderr.contains("cib.xml") && stderr.contains('2'), "names the line: {stderr}");
    let (status, stderr) = refusal(&["config", "load", "/nonexistent/cib.xml"]);
    assert_eq!(status, 66, "{stderr}");
    let (status, stderr) = refusal(&["vm", "create", "9", "--disk", "/x"]);
    assert_eq!(status, 65, "{stderr}");
    let (status, stderr) = refusal(&["vm", "migrate", "vm1", "host1", "--until", "yesterday"]);
    assert_eq!(status, 65, "{stderr}");
}

#[test]
fn old_names_in_a_file_are_translated_with_a_note_each() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("cib.xml");
    let source = r#"<cib validate-with="pacemaker-3.0" admin_epoch="0" epoch="7" num_updates="0"><configuration>
<crm_config><cluster_property_set id="p"><nvpair id="s" name="default-resource-stickiness" value="100"/></cluster_property_set></crm_config>
<nodes/><resources><primitive id="gate" class="ocf" provider="heartbeat" type="pingd"><instance_attributes id="i"><nvpair id="h" name="host_list" value="10.0.0.1"/></instance_attributes><operations><op id="m" name="monitor" interval="10s"/></operations></primitive>
<primitive id="clvm" class="ocf" provider="lvm2" type="clvmd"/></resources><constraints/></configuration><status/></cib>"#;
    std::fs::write(&file, source).expect("written");
    let path = file.to_str().expect("text");
    let output_of = |words: &[&str]| {
        let output = hafen(words);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    let tried = output_of(&["config", "translate", path, "--dry-run"]);
    assert!(tried.ends_with("2 would be translated, 1 left to do by hand\n"), "{tried}");
    assert_eq!(std::fs::read_to_string(&file).expect("read"), source);
    let done = output_of(&["config", "translate", path]);
    for part in [
        "line 2: `s`: the property `default-resource-stickiness` is now `resource-stickiness` of rsc_defaults",
        "line 3: `gate`: the agent ocf:heartbeat:pingd is now ocf:pacemaker:ping",
        "line 4: `clvm`: the agent ocf:lvm2:clvmd, ocf:heartbeat:lvmlockd today, is left as it is",
    ] {
        assert!(done.contains(part), "{done}");
    }
    let text = std::fs::read_to_string(&file).expect("read");
    let parts = [r#"epoch="8""#, r#"provider="pacemaker" type="ping""#, r#"type="clvmd""#, "rsc_defaults"];
    assert!(parts.iter().all(|part| text.contains(part)), "{text}");
    let again = output_of(&["config", "translate", path]);
    assert!(again.ends_with("0 translated, 1 left to do by hand\n"), "{again}");
    assert_eq!(std::fs::read_to_string(&file).expect("read"), text);
    let output = hafen(&["crm_verify", "-VV", "-x", path]);
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(stderr.contains("ocf:heartbeat:lvmlockd today"), "{stderr}");
}

#[test]
fn a_translation_says_what_it_would_restart() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("cib.xml");
    let source = r#"<cib validate-with="pacemaker-3.0" admin_epoch="0" epoch="7" num_updates="0" have-quorum="1"><configuration>
<crm_config><cluster_property_set id="p"><nvpair id="s" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="a"/></nodes><resources><primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr">
<instance_attributes id="i"><nvpair id="h" name="ip" value="10.0.0.1"/></instance_attributes></primitive></resources><constraints/>
</configuration><status><node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>"#;
    std::fs::write(&file, source).expect("written");
    let path = file.to_str().expect("text");
    let printed =
        || String::from_utf8_lossy(&hafen(&["config", "translate", path, "--dry-run"]).stderr).into_owned();
    assert_eq!(printed(), "", "nothing runs yet");
    assert!(hafen(&["crm_simulate", "-x", path, "-S", "-O", path]).status.success());
    assert!(printed().contains("Restart") && printed().contains(" ip "), "{}", printed());
}

#[test]
fn a_site_file_is_read_without_a_cluster() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("site.toml");
    for (text, wanted, part) in [("[hosts\n", 65, "line 1"), ("[hosts]\nhost1 = 11\n", 69, "has no mistakes")]
    {
        std::fs::write(&file, text).expect("written");
        let (status, stderr) = refusal(&["site", "plan", file.to_str().expect("text")]);
        assert!(status == wanted && stderr.contains(part), "{status}: {stderr}");
    }
}

#[test]
fn explanations_of_a_file_need_no_daemon() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../core/analysis/explain/stickiness/cib.xml");
    let output = hafen(&["explain", "vm1", "--host", "host3", "--file", file]);
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success() && text.contains("if resource-stickiness of vm1 were under 50"),
        "{text}"
    );
    let output = hafen(&["explain", "vm1", "--file", file, "--json"]);
    assert!(String::from_utf8_lossy(&output.stdout).contains("\"planned_on\": \"host2\""));
    for (words, hint) in [(["vmm1", "--host", "host3"], "vm1?"), (["vm1", "--host", "hots3"], "host3?")] {
        let (status, stderr) = refusal(&[&["explain", "--file", file][..], &words].concat());
        assert!(status == 65 && stderr.contains(hint), "{status}: {stderr}");
    }
    let output =
        Command::new(env!("CARGO_BIN_EXE_hafen")).args(["explain", "vm1"]).env("CIB_file", file).output();
    let text = String::from_utf8_lossy(&output.expect("hafen runs").stdout).into_owned();
    assert!(text.contains("host2"), "{text}");
    let (status, stderr) = refusal(&["explain", "vm1", "--at", "7", "-x", file]);
    assert!(status == 64 && stderr.contains("--at"), "{status}: {stderr}");
}

#[test]
fn an_agent_is_chosen_by_the_folder_of_its_link() {
    let folder = tempfile::tempdir().expect("a folder");
    let agents = folder.path().join("resource.d/hafen");
    std::fs::create_dir_all(&agents).expect("a folder");
    let link = agents.join("qemu");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_hafen"), &link).expect("a link");
    let output = Command::new(&link).arg("meta-data").output().expect("the agent runs");
    assert!(output.status.success());
    assert!(String::from_utf8_lossy(&output.stdout).contains("<resource-agent"));
}

#[test]
fn what_an_upgrade_drops_is_named_with_what_to_do() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("cib.xml");
    let source = r#"<cib validate-with="pacemaker-2.10" admin_epoch="0" epoch="7" num_updates="0"><configuration><crm_config/><nodes/><resources>
<group id="g"><primitive id="web" class="upstart" type="web"/></group>
<primitive id="q" class="lsb" type="x"/></resources><constraints>
<rsc_order id="o" first="web" then="q"/></constraints></configuration><status/></cib>"#;
    std::fs::write(&file, source).expect("written");
    let path = file.to_str().expect("text");
    let upgrade = ["cibadmin", "--upgrade", "--force"];
    for words in
        [&["config", "translate", path, "--dry-run"][..], &["crm_verify", "-V", "-x", path], &upgrade]
    {
        let output = Command::new(env!("CARGO_BIN_EXE_hafen")).args(words).env("CIB_file", path).output();
        let output = output.expect("hafen runs");
        let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        for part in ["line 2: ", "<primitive id=\"web\">", "make it a systemd unit", "<rsc_order id=\"o\">"] {
            assert!(printed.contains(part), "{words:?}: {printed}");
        }
        assert!(words[0] != "config" || printed.ends_with(", 1 left to do by hand\n"), "{printed}");
    }
}

#[test]
fn a_file_that_is_no_cib_is_named_with_the_line() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("cib.xml");
    let path = file.to_str().expect("text");
    let run_tool = |words: &[&str]| {
        let output = Command::new(env!("CARGO_BIN_EXE_hafen")).args(words).env("CIB_file", path).output();
        let output = output.expect("hafen runs");
        (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
    };
    let (status, stderr) = run_tool(&["cibadmin", "-Q"]);
    assert!(status == Some(105) && stderr.contains(&format!("{path}: No such file")), "{stderr}");
    std::fs::write(&file, "<cib>\n <a></b>\n</cib>").expect("written");
    for words in [&["cibadmin", "-Q"][..], &["crm_verify", "-L"], &["crm_verify", "-x", path]] {
        let (status, stderr) = run_tool(words);
        assert!(status == Some(78) && stderr.contains(&format!("{path}: line 2")), "{words:?}: {stderr}");
    }
}

/// systemd's journal takes the priority of a line from its `<N>` prefix.
#[test]
fn log_lines_of_a_host_s_processes_have_their_priority() {
    let folder = tempfile::tempdir().expect("a folder");
    let journal = folder.path().join("journal");
    std::fs::write(&journal, "no journal\n").expect("written");
    let mut executor = Command::new(env!("CARGO_BIN_EXE_hafen"))
        .args(["executor", "--socket"])
        .arg(folder.path().join("executor.sock"))
        .arg("--journal")
        .arg(&journal)
        .env("JOURNAL_STREAM", "8:1")
        .stdin(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("it starts");
    let lines = BufReader::new(executor.stderr.take().expect("piped")).lines().map_while(Result::ok);
    let first_lines: Vec<String> = lines.take(2).collect();
    executor.kill().expect("it runs");
    executor.wait().expect("ended");
    assert!(first_lines[0].starts_with("<4>records of the journal could not be read"), "{first_lines:?}");
    assert!(first_lines[1].starts_with("<6>the executor accepts a daemon pid="), "{first_lines:?}");
}

/// Runs a shell line in an empty folder, without a daemon and with 2 GB of memory and 60 s of CPU time. `$H` is the program.
fn in_shell(line: &str) -> (i32, String) {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = Command::new("sh");
    command.args(["-c", &format!("ulimit -v 2000000; ulimit -t 60; $H cibadmin --empty >cib.xml; {line}")]);
    command.env("H", env!("CARGO_BIN_EXE_hafen")).env("HAFEN_SOCKET", "daemon.sock").env("HAFEN_LAB", "lab");
    let output = command.current_dir(folder.path()).output().expect("sh runs");
    (output.status.code().expect("an exit status"), String::from_utf8_lossy(&output.stderr).into_owned())
}

#[test]
fn a_trial_on_a_file_does_not_change_the_cluster() {
    for variable in ["CIB_file", "CIB_shadow"] {
        for words in [
            "vm stop vm1",
            "node standby host1",
            "fence now host1",
            "config undo",
            "shutdown --all",
            "leave",
            "switch-over begin",
        ] {
            let (status, text) = in_shell(&format!("{variable}=cib.xml $H {words}"));
            assert!(status == 65 && text.contains(&format!("Unset {variable}")), "{words}: {status} {text}");
        }
        let (status, text) = in_shell(&format!("{variable}=cib.xml $H vm list"));
        assert_eq!(status, 69, "it asks the daemon: {text}");
    }
    assert_eq!(in_shell("CIB_file=cib.xml $H config translate").0, 0);
    assert_eq!(in_shell("CIB_shadow=try $H config translate").0, 65);
}

#[test]
fn a_tool_behind_the_option_of_a_lab_asks_only_that_lab() {
    let (status, text) = in_shell("$H --lab elsewhere crm status");
    assert!(status == 69 && text.contains("elsewhere"), "{status} {text}");
}

#[test]
fn input_that_is_empty_or_too_large_is_refused_with_its_cause() {
    let load = "CIB_file=cib.xml $H crm configure load update";
    for (line, cause) in [
        (": >cib.xml; CIB_file=cib.xml $H cibadmin -Q".to_owned(), "the file is empty"),
        ("CIB_file=/dev/zero $H cibadmin -Q".to_owned(), "larger than 256 MiB"),
        (format!("{load} /dev/zero"), "larger than 64 MiB"),
        (format!("yes a | head -c 1M >text; {load} text"), "more than 200000 statements"),
        (format!("yes a | head -c 60M | tr '\\n' ' ' >text; {load} text"), "2000000 words"),
        (format!("yes '#' | head -c 4M >text; {load} text"), "2000000 words"),
        ("COROSYNC_MAIN_CONFIG_FILE=/dev/zero $H crm corosync show".to_owned(), "larger than 16 MiB"),
    ] {
        let (status, text) = in_shell(&line);
        assert!((1..128).contains(&status) && text.contains(cause), "{line}: {status} {text}");
    }
}

#[test]
fn at_most_100_errors_of_crm_text_are_reported() {
    let (status, text) =
        in_shell("seq -f 'wrong%g a' 150 >text; CIB_file=cib.xml $H crm configure load update text");
    assert!((1..128).contains(&status), "{status} {text}");
    assert!(text.contains("wrong100") && !text.contains("wrong101"), "{text}");
}

#[test]
fn a_pattern_has_at_most_32_kib() {
    let parse = |bytes: usize| hafen_cib::pattern::Pattern::parse(&"a".repeat(bytes)).err();
    assert_eq!(parse(32 << 10), None);
    assert_eq!(parse((32 << 10) + 1).as_deref(), Some("it is longer than 32768 bytes"));
}

#[test]
fn an_error_has_its_control_characters_escaped() {
    let (status, text) = in_shell("CIB_file='a\u{1b}[2J' $H config translate");
    assert!(status != 0 && text.contains("a\\u{1b}[2J") && !text.contains('\u{1b}'), "{status} {text:?}");
}

#[test]
fn crm_mon_escapes_control_characters_in_attributes() {
    let xml = r#"<cib validate-with="pacemaker-4.0" epoch="1" num_updates="0" admin_epoch="0"><configuration>
        <crm_config/><nodes><node id="1" uname="host1"/></nodes><resources/><constraints/></configuration><status>
        <node_state id="1" uname="host1" in_ccm="true" crmd="online" join="member" expected="member">
        <transient_attributes id="1"><instance_attributes id="set"><nvpair id="pair" name="a&#10;b" value="c&#155;d"/>
        </instance_attributes></transient_attributes></node_state></status></cib>"#;
    let (status, text) = in_shell(&format!("echo '{xml}' >cib.xml; CIB_file=cib.xml $H crm_mon -1 -A >&2"));
    assert!(status == 0 && text.contains("a\\u{a}b") && text.contains("c\\u{9b}d"), "{status} {text:?}");
}

#[test]
fn full_ten_times_the_crm_text_costs_about_ten_times_the_work() {
    if !hafen_test_support::require_file("/usr/bin/valgrind") {
        return;
    }
    let folder = tempfile::tempdir().expect("a folder");
    let (cib, file) = (folder.path().join("cib.xml"), folder.path().join("text"));
    for (head, line, count) in [
        ("", "primitive vm@ ocf:hafen:libvirt params name=vm@ config=/vm@.xml\n", 30),
        ("primitive a ocf:hafen:libvirt params name=a config=/a.xml", " op monitor interval=@", 200),
    ] {
        let [small, large] = [count, 10 * count].map(|count| {
            std::fs::write(&cib, hafen_cib::Cib::new().to_xml()).expect("written");
            let lines: String = (1..=count).map(|number| line.replace('@', &number.to_string())).collect();
            std::fs::write(&file, format!("{head}{lines}")).expect("written");
            let mut load = Command::new(env!("CARGO_BIN_EXE_hafen"));
            hafen_test_support::instructions(
                load.env("CIB_file", &cib).args(["crm", "-F", "configure", "load", "update"]).arg(&file),
            )
        });
        assert!(large < 12.0 * small, "{line}: {small} and {large} million instructions");
    }
}

/// `hafen site` needs a cluster, so this test runs itself under Valgrind.
#[test]
fn full_ten_times_the_addresses_cost_about_ten_times_the_work() {
    const NAME: &str = "command_line::full_ten_times_the_addresses_cost_about_ten_times_the_work";
    const COUNT_VARIABLE: &str = "HAFEN_TEST_ADDRESSES";
    if let Ok(count) = std::env::var(COUNT_VARIABLE) {
        return read_addresses(count.parse().expect("a number"));
    }
    if !hafen_test_support::require_file("/usr/bin/valgrind") {
        return;
    }
    let [none, small, large] = ["1", "500", "5000"].map(|count| {
        let mut read = Command::new(std::env::current_exe().expect("this program"));
        hafen_test_support::instructions(read.args([NAME, "--exact"]).env(COUNT_VARIABLE, count))
    });
    assert!(small > none + 1.0, "no address was read: {none} and {small} million instructions");
    assert!(large - none < 13.0 * (small - none), "{none}, {small} and {large} million instructions");
}

/// Reads this many addresses and a duplicate, from a site file and from ifupdown's file.
fn read_addresses(count: usize) {
    let all = (0..count).chain([0]).map(|number| format!("10.0.{}.{}/8", number / 250, number % 250 + 1));
    let all: Vec<String> = all.collect();
    let text = format!("[hosts]\nhost1 = 11\n[card.eth0]\naddress = {all:?}\n");
    let site = hafen_site_config::Site::read(text.as_bytes()).unwrap_or_else(|findings| panic!("{findings}"));
    let text = format!("iface eth0 inet static\n address {}\n", all.join("\n address "));
    let found =
        hafen_site_config::ifupdown::read(&[(hafen_site_config::ifupdown::MAIN.to_owned(), text)].into());
    assert_eq!(site.hosts["host1"]["eth0"].addresses.len(), count);
    assert_eq!(found.interfaces["eth0"].addresses, site.hosts["host1"]["eth0"].addresses);
}
