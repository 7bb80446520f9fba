//! The `crm` shell on a CIB file: commands from the Xen book (`docs/reference/book.md`), concurrent changes and bad input.

mod history;
mod moving;

use std::fs;
use std::io::Read;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::process::{Command, Stdio};

use crate::common::Cluster;

/// Commands from the book, verbatim.
const BOOK: &str = "configure\nprimitive stonith-node1 stonith:null \\\nparams hostlist=\"node1\"\n\
    location l-stonith-node1 stonith-node1 -inf: node1\ncommit\n";

#[test]
fn the_lines_of_the_book_work_as_they_stand() {
    let cluster = Cluster::new();
    let output = cluster.script(BOOK);
    assert_eq!((output.status, output.err.as_str()), (0, ""), "{output:?}");
    let shown = cluster.shown();
    assert!(shown.contains("primitive stonith-node1 stonith:null params hostlist=node1"), "{shown}");
    assert!(shown.contains("location l-stonith-node1 stonith-node1 -inf: node1"), "{shown}");
}

#[test]
fn what_is_not_committed_counts_at_the_end_of_a_script() {
    let cluster = Cluster::new();
    cluster.script(BOOK);
    let output = cluster.script("configure\nprimitive d ocf:pacemaker:Dummy\n");
    assert_eq!(output.status, 0, "{output:?}");
    assert_eq!(cluster.done("configure show d").trim(), "primitive d ocf:pacemaker:Dummy");
    let output = cluster.call(
        &["configure", "primitive", "e", "ocf:pacemaker:Dummy", "params", "fake=two words"],
        "",
        "",
    );
    assert_eq!(output.status, 0, "{output:?}");
    assert!(cluster.done("configure show e").contains("fake=\"two words\""));
}

#[test]
fn every_error_in_a_script_is_reported_with_its_position() {
    let cluster = Cluster::new();
    let output = cluster.script(
        "# begins\nconfigure\nprimitive a stonith:null params hostlist=node1\nprimitiv b stonith:null\ncommit\n",
    );
    assert_eq!(output.status, 1);
    assert!(
        output.err.contains("standard input:4: error:") && output.err.contains("did you mean `primitive`?"),
        "{output:?}"
    );
    let output = cluster.script(
        "configure\nprimitive a stonith:null params hostlist=node1\ngroup g a x\nlocation l a inf node1\ncommit\n",
    );
    assert_eq!(output.status, 1);
    assert!(output.err.contains("standard input:4:"), "the place in the script: {output:?}");
    let output = cluster.script("configure\nlocation l nothing inf: node1\ngroup g a x\ncommit\n");
    assert!(
        output.err.contains("standard input:2:") && output.err.contains("standard input:3:"),
        "every mistake: {output:?}"
    );
}

#[test]
fn a_configuration_with_errors_needs_force() {
    let cluster = Cluster::new();
    let output = cluster.script("configure\nprimitive d ocf:pacemaker:Dummy\ncommit\n");
    assert_eq!(output.status, 1);
    assert!(output.err.contains("STONITH") && output.err.contains("commit force"), "{output:?}");
    let output = cluster.script("configure\nprimitive d ocf:pacemaker:Dummy\ncommit force\n");
    assert_eq!(output.status, 0, "{output:?}");
    assert!(cluster.shown().contains("primitive d"));
}

/// A cluster that relies on a watchdog needs no fence device. An existing error does not block a change either.
#[test]
fn with_a_watchdog_alone_the_configuration_can_be_changed() {
    let cluster = Cluster::new();
    cluster.done("-F configure primitive d ocf:pacemaker:Dummy");
    assert_eq!(cluster.crm("configure property batch-limit=4").status, 0, "it was like that before");
    cluster.done("configure property stonith-watchdog-timeout=60s have-watchdog=true");
    let output = cluster.crm("configure primitive e ocf:pacemaker:Dummy");
    assert!(output.status == 0 && !output.err.contains("STONITH"), "{output:?}");
}

#[test]
fn what_another_changed_meanwhile_is_merged_or_refused() {
    let cluster = Cluster::new();
    cluster.script(BOOK);
    let other = format!(
        "CIB_file={} {} crm configure",
        cluster.path("cib.xml").display(),
        env!("CARGO_BIN_EXE_hafen")
    );
    // Another user changes the CIB while the editor is open.
    fs::write(
        cluster.path("edit"),
        format!("#!/bin/sh\nsed -i s/node1/node2/g \"$1\"\n{other} property batch-limit=7\n"),
    )
    .expect("written");
    let output = cluster.call(&["configure", "edit", "l-stonith-node1"], "", "sh ./edit");
    assert_eq!(output.status, 1, "the location names another resource then: {output:?}");
    assert!(output.err.contains("what you wrote is kept in"), "{output:?}");
    fs::write(
        cluster.path("edit"),
        format!("#!/bin/sh\nsed -i 's/-inf: node1/-inf: node2/' \"$1\"\n{other} property batch-limit=8\n"),
    )
    .expect("written");
    let output = cluster.call(&["configure", "edit", "l-stonith-node1"], "", "sh ./edit");
    assert_eq!(output.status, 0, "{output:?}");
    assert!(output.out.contains("meanwhile"), "{output:?}");
    let shown = cluster.shown();
    assert!(shown.contains("-inf: node2") && shown.contains("batch-limit=8"), "{shown}");
    fs::write(
        cluster.path("edit"),
        format!(
            "#!/bin/sh\nsed -i 's/batch-limit=8/batch-limit=9/' \"$1\"\n{other} property batch-limit=10\n"
        ),
    )
    .expect("written");
    let output = cluster.call(&["configure", "edit"], "", "sh ./edit");
    assert_eq!(output.status, 103, "{output:?}");
    assert!(output.err.contains("batch-limit was changed meanwhile"), "{output:?}");
    assert!(cluster.shown().contains("batch-limit=10"));
}

#[test]
fn an_editor_that_fails_and_a_text_of_another_encoding_change_nothing() {
    let cluster = Cluster::new();
    cluster.script(BOOK);
    let before = cluster.cib();
    let output = cluster.call(&["configure", "edit"], "", "false");
    assert_eq!(output.status, 1);
    assert!(output.err.contains("nothing is changed"), "{output:?}");
    fs::write(cluster.path("latin1.crm"), b"primitive b\xe9 stonith:null\n").expect("written");
    let output = cluster.crm("configure load update latin1.crm");
    assert_eq!(output.status, 1);
    assert!(output.err.contains("latin1.crm:1: error: the text is not UTF-8"), "{output:?}");
    fs::write(cluster.path("cut.crm"), "primitive b stonith:null params hostlist=\"nod").expect("written");
    assert_eq!(cluster.crm("configure load update cut.crm").status, 1);
    assert_eq!(cluster.crm("configure load update none.crm").status, 1);
    assert_eq!(cluster.cib(), before);
}

#[test]
fn objects_are_deleted_renamed_and_regrouped() {
    let cluster = Cluster::new();
    cluster.script(BOOK);
    let output = cluster.script(
        "configure\nprimitive a ocf:pacemaker:Dummy\nprimitive b ocf:pacemaker:Dummy\ngroup g a\n\
         location l g 100: node1\ncommit\nmodgroup g add b before a\nrename l near\ncommit\n",
    );
    assert_eq!(output.status, 0, "{output:?}");
    assert!(
        cluster.shown().contains("group g b a") && cluster.shown().contains("location near g 100: node1")
    );
    let out = cluster.done("configure delete g");
    assert!(out.contains("near is on b now"), "{out}");
    let shown = cluster.shown();
    assert!(!shown.contains("group") && shown.contains("primitive a"), "{shown}");
    let output = cluster.crm("configure delete nothing");
    assert!(output.status == 1 && output.err.contains("object nothing does not exist"), "{output:?}");
    let output = cluster.crm("configure primitive a ocf:pacemaker:Dummy");
    assert!(output.status == 1 && output.err.contains("a already exists"), "{output:?}");
}

#[test]
fn a_saved_configuration_loads_again() {
    let cluster = Cluster::new();
    cluster.script(BOOK);
    cluster.done("configure property batch-limit=3");
    cluster.script("configure\nprimitive m1 ocf:pacemaker:Dummy\nprimitive m2 ocf:pacemaker:Dummy\ngroup g1 m1\nclone c1 m2\n");
    let before = cluster.shown();
    assert!(before.contains("group g1 m1"), "{before}");
    cluster.done("configure save all.crm");
    cluster.done("configure save xml all.xml");
    for load in ["load replace all.crm", "load xml replace all.xml"] {
        let output = cluster.crm("-y configure erase");
        assert!(output.status == 0 && !cluster.shown().contains("primitive"), "{output:?}");
        // The saved CIB is older than the erased one.
        if load.contains("xml") {
            assert!(cluster.crm(&format!("configure {load}")).err.contains("is older than"));
        }
        cluster.done(&format!("-F configure {load}"));
        assert_eq!(cluster.shown(), before, "{load}");
    }
    let output = cluster.crm("configure erase");
    assert!(output.status == 1 && output.err.contains("--yes"), "{output:?}");
}

/// Scripts poll the status until no resource is stopped, and parse its machine-readable formats.
#[test]
fn the_status_shows_what_is_stopped_and_takes_words() {
    let cluster = Cluster::new();
    cluster.script(BOOK);
    cluster.done("configure primitive idle ocf:pacemaker:Dummy meta target-role=Stopped");
    let out = cluster.done("status");
    assert!(out.contains("Full List of Resources") && out.contains("Stopped (disabled)"), "{out}");
    assert!(cluster.done("status xml").starts_with("<pacemaker-result"));
    assert!(cluster.done("status bynode").contains("Node node1"));
    let output = cluster.crm("status nonsense");
    assert!(output.status == 1 && output.err.contains("bynode"), "{output:?}");
}

#[test]
fn a_preview_says_what_a_change_leads_to() {
    let cluster = Cluster::new();
    cluster.script(BOOK);
    let output = cluster.script("configure\nprimitive a ocf:pacemaker:Dummy\nsimulate\nquit\n");
    assert_eq!(output.status, 0, "{output:?}");
    // No host is online in this CIB.
    assert!(output.out.contains("a would not run on any host: node1: the state of the host"), "{output:?}");
    let output = cluster.script("configure\nprimitive c ocf:pacemaker:Dummy\nptest nograph scores\nquit\n");
    assert!(output.out.contains("c allocation score on node1"), "{output:?}");
    let output = cluster.crm("configure simulate nonsense");
    assert!(output.status == 1 && output.err.contains("utilization"), "{output:?}");
    let output =
        cluster.script("configure\nprimitive b stonith:null params hostlist=node2\nquit\nnonsense\n");
    assert_eq!(output.status, 0, "nothing is read after `quit`: {output:?}");
    assert!(cluster.shown().contains("primitive b"));
}

#[test]
fn resources_and_nodes_are_changed_by_the_tools() {
    let cluster = Cluster::new();
    cluster.script(BOOK);
    cluster.done("resource stop stonith-node1");
    assert!(cluster.shown().contains("meta target-role=Stopped"), "{}", cluster.shown());
    cluster.done("resource param stonith-node1 set hostlist node2");
    assert_eq!(cluster.done("resource param stonith-node1 show hostlist"), "node2\n");
    cluster.done("node standby node2");
    assert!(cluster.done("node show node2").contains("standby=on"));
    cluster.done("node attribute node1 set rack a1");
    assert!(cluster.done("node attribute node1 show rack").contains("value=a1"));
    assert!(cluster.crm("node fence node1").err.contains("with --yes"));
    let output = cluster.crm("resource");
    assert_eq!(output.status, 0, "a level alone is none: {output:?}");
    assert_eq!(cluster.crm("nonsense").status, 1);
}

#[test]
fn a_saved_file_goes_through_links_and_keeps_its_rights() {
    let cluster = Cluster::new();
    cluster.script(BOOK);
    let mode = |name: &str| fs::metadata(cluster.path(name)).expect("a file").permissions().mode() & 0o777;
    cluster.done("configure save new.crm");
    assert_eq!(mode("new.crm"), 0o600, "it may hold passwords");
    fs::write(cluster.path("target"), "old").expect("written");
    fs::set_permissions(cluster.path("target"), fs::Permissions::from_mode(0o640)).expect("set");
    std::os::unix::fs::symlink(cluster.path("target"), cluster.path("link")).expect("a link");
    cluster.done("configure save link");
    assert!(fs::symlink_metadata(cluster.path("link")).expect("there").is_symlink(), "the link stays one");
    assert!(fs::read_to_string(cluster.path("target")).expect("read").contains("primitive stonith-node1"));
    assert_eq!(mode("target"), 0o640);
    // A special file is written to, never replaced.
    let fifo = cluster.path("fifo");
    assert!(Command::new("mkfifo").arg(&fifo).status().expect("it runs").success());
    let mut reader = Command::new("cat").arg(&fifo).stdout(Stdio::piped()).spawn().expect("it starts");
    cluster.done("configure save fifo");
    let mut read = String::new();
    reader.stdout.take().expect("piped").read_to_string(&mut read).expect("text");
    assert!(reader.wait().expect("it ends").success() && read.contains("primitive stonith-node1"), "{read}");
    assert!(fs::symlink_metadata(&fifo).expect("there").file_type().is_fifo());
    let output = cluster.crm("configure save none/x.crm");
    assert!(output.status == 1 && output.err.contains("none/x.crm"), "{output:?}");
}

#[test]
fn what_would_take_everything_away_is_no_mistake_of_a_file() {
    let cluster = Cluster::new();
    cluster.script(BOOK);
    let before = cluster.shown();
    fs::write(cluster.path("empty.crm"), "# nothing\n").expect("written");
    fs::write(cluster.path("saved.xml"), cluster.cib()).expect("written");
    for (words, expected) in [
        ("configure load replace empty.crm", "`erase` deletes everything"),
        ("configure load push empty.crm", "`erase` deletes everything"),
        ("configure load replace saved.xml", "this is XML"),
        ("configure show stonith-node1 nothing", "object nothing does not exist"),
        ("node standby", "it needs the name of a host"),
        ("cluster leave", "with --yes"),
    ] {
        let output = cluster.crm(words);
        assert!(output.status == 1 && output.err.contains(expected), "{words}: {output:?}");
        assert!(output.err.lines().count() <= 2, "{words}: {output:?}");
    }
    assert_eq!(cluster.shown(), before);
    // Hosts that the file does not name are kept.
    fs::write(cluster.path("new.crm"), "primitive d ocf:pacemaker:Dummy\nproperty stonith-enabled=false\n")
        .expect("written");
    cluster.done("configure load replace new.crm");
    let shown = cluster.shown();
    assert!(
        shown.contains("node 1: node1") && shown.contains("primitive d") && !shown.contains("stonith:null"),
        "{shown}"
    );
    // A byte order mark at the start of a file is ignored.
    fs::write(cluster.path("mark.crm"), "\u{feff}configure\nproperty batch-limit=4\n").expect("written");
    assert_eq!(cluster.crm("-f mark.crm").status, 0);
    assert!(cluster.shown().contains("batch-limit=4"));
}

#[test]
fn it_goes_by_the_name_of_shell_too() {
    let cluster = Cluster::new();
    cluster.script(BOOK);
    let output = Command::new(env!("CARGO_BIN_EXE_hafen"))
        .args(["shell", "-F", "configure", "show", "stonith-node1"])
        .env("CIB_file", cluster.path("cib.xml"))
        .env("XDG_CONFIG_HOME", cluster.path("config"))
        .output()
        .expect("it runs");
    assert!(String::from_utf8_lossy(&output.stdout).starts_with("primitive stonith-node1"), "{output:?}");
}

#[test]
fn help_fits_the_screen() {
    let cluster = Cluster::new();
    let topics = ["Topics", "overview", "RuleExpressions", "lifetime", "Reference", "Checks", "CommandLine"];
    let levels =
        ["help", "help configure", "help resource", "help node", "help configure primitive", "--help"];
    let all = levels.map(str::to_owned).into_iter().chain(topics.map(|topic| format!("help {topic}")));
    for words in all {
        let words = words.as_str();
        let text = cluster.done(words);
        assert!(text.len() > 40, "{words}: {text}");
        let wide = text.lines().filter(|line| line.chars().count() > 80).collect::<Vec<_>>();
        assert!(wide.is_empty(), "{words}: {wide:?}");
    }
}
