//! The crm shell on a CIB file: comments, editing, filtering, and crmsh features that it handles differently.

use std::fs;

use crate::common::Cluster;

const TEXT: &str = "# the first machine\nprimitive a ocf:pacemaker:Dummy params fake=1\nprimitive b ocf:pacemaker:Dummy\n\
    # together\ngroup g a b\nlocation l g 100: node1\n# options\nproperty stonith-enabled=false batch-limit=3\n";

fn cluster() -> Cluster {
    let cluster = Cluster::new();
    fs::write(cluster.path("all.crm"), TEXT).expect("written");
    cluster.done("configure load update all.crm");
    cluster
}

#[test]
fn comments_survive_loading_and_editing() {
    let cluster = cluster();
    let shown = cluster.shown();
    for part in ["# the first machine\nprimitive a", "# together\ngroup g", "# options\nproperty"] {
        assert!(shown.contains(part), "{part}: {shown}");
    }
    let output =
        cluster.call(&["configure", "edit"], "", "sed -i 's/batch-limit=3//;s/# options/# fencing/'");
    assert_eq!(output.status, 0, "{output:?}");
    let shown = cluster.shown();
    assert!(shown.contains("# fencing\nproperty") && !shown.contains("batch-limit"), "{shown}");
    assert!(shown.contains("# the first machine\nprimitive a"), "{shown}");
    cluster.done("configure save saved.crm");
    cluster.done("-F configure load replace saved.crm");
    assert_eq!(cluster.shown(), shown);
    fs::write(cluster.path("end.crm"), "primitive c ocf:pacemaker:Dummy\n# nothing follows\n")
        .expect("written");
    let output = cluster.crm("configure load update end.crm");
    assert!(
        output.status == 0 && output.err.contains("end.crm:2: note: this comment is not kept"),
        "{output:?}"
    );
}

#[test]
fn what_is_edited_can_be_renamed_and_deleted() {
    let cluster = cluster();
    let output = cluster.call(&["configure", "edit", "g"], "", "sed -i 's/group g/group web/'");
    assert!(output.status == 0 && output.out.contains("note: g is now called web"), "{output:?}");
    assert!(cluster.shown().contains("location l web 100: node1"), "{}", cluster.shown());
    let output = cluster.call(&["configure", "edit", "b"], "", "sed -i d");
    assert_eq!(output.status, 0, "{output:?}");
    assert!(cluster.shown().contains("group web a\n"), "{}", cluster.shown());
    let output = cluster.call(&["configure", "edit"], "", "sed -i d");
    assert!(output.status == 1 && output.err.contains("`erase` deletes everything"), "{output:?}");
    assert_eq!(cluster.crm("configure edit nothing").status, 1);
}

#[test]
fn a_program_filters_the_configuration() {
    let cluster = cluster();
    let filter = |words: &[&str]| cluster.call(&[&["configure", "filter"], words].concat(), "", "false");
    assert_eq!(filter(&["sed 's/fake=1/fake=2/'"]).status, 0);
    let shown = cluster.shown();
    assert!(shown.contains("# the first machine\nprimitive a ocf:pacemaker:Dummy params fake=2"), "{shown}");
    // The filter gets each object on one line.
    assert_eq!(filter(&["grep -v '^location'"]).status, 0);
    assert!(!cluster.shown().contains("location"));
    assert_eq!(filter(&["sed s/batch-limit=3/batch-limit=4/", "type:property"]).status, 0);
    assert!(cluster.shown().contains("batch-limit=4"));
    let before = cluster.cib();
    for (words, expected) in [
        (&["false"][..], "nothing is changed"),
        (&["cat", "nothing"], "object nothing does not exist"),
        (&["echo nonsense"], "`nonsense` begins no statement"),
        (&[], "needs a program"),
    ] {
        let output = filter(words);
        assert!(output.status == 1 && output.err.contains(expected), "{words:?}: {output:?}");
    }
    assert_eq!(cluster.cib(), before);
}

#[test]
fn changes_are_shown_with_options_and_deletions_and_patterns_delete() {
    let cluster = cluster();
    let output = cluster.script("configure\nproperty batch-limit=5\ndelete l\nshow changed\nrefresh\n");
    assert!(
        output.out.contains("batch-limit=5") && output.out.contains("# deleted: location l"),
        "{output:?}"
    );
    assert!(cluster.done("configure show node*").contains("node 1: node1\nnode 2: node2"));
    cluster.done("configure delete [ab]");
    assert!(!cluster.shown().contains("primitive"), "{}", cluster.shown());
    assert!(cluster.crm("configure delete x*").err.contains("object x* does not exist"));
}

#[test]
fn what_crmsh_has_and_this_shell_has_not_is_refused_with_what_to_use() {
    let cluster = cluster();
    for (words, expected) in [
        ("template list", "configure load update FILE"),
        ("configure template apache", "load update FILE"),
        ("configure rsctest a", "validate-all"),
        ("site ticket grant t", "crm_ticket"),
        ("script list", "crm -f FILE"),
        ("history log", "events"),
        ("options sort-elements no", "always sorted"),
    ] {
        let output = cluster.crm(words);
        assert!(output.status == 1 && output.err.contains(expected), "{words}: {output:?}");
    }
    assert!(cluster.done("help Lifetime").contains("PT5M"));
    assert!(cluster.done("help topics").contains("RuleExpressions"));
    assert!(cluster.done("help move").contains("At the level resource:"));
    assert!(cluster.done("resource move a node1 --help").starts_with("move | migrate ID"));
}

#[test]
fn the_status_is_changed_to_see_what_the_cluster_would_do() {
    let cluster = cluster();
    let output = cluster.script(
        "cibstatus\nnode node1 online\nnode node2 online\nquorum true\nop start b node2 success\nshow changed\norigin\n\
         run\nsave status.xml\nload status.xml\norigin\n",
    );
    assert_eq!((output.status, output.err.as_str()), (0, ""), "{output:?}");
    for part in
        ["node node1 online\n", "op start b node2 0\n", "live\n", "Online: [ node1 node2 ]", "status.xml\n"]
    {
        assert!(output.out.contains(part), "{part}: {}", output.out);
    }
    assert!(!cluster.cib().contains("node_state"), "the cluster is as it was");
    let output = cluster.script(
        "cibstatus\nnode node1 online\nquorum true\nup\nconfigure\nprimitive n ocf:pacemaker:Dummy\nsimulate\nrefresh\n",
    );
    assert!(output.out.contains("Start n") || output.out.contains("n on node1"), "{output:?}");
    for words in ["cibstatus node none online", "cibstatus node node1 gone", "cibstatus load none.xml"] {
        assert_eq!(cluster.crm(words).status, 1, "{words}");
    }
}

#[test]
fn exit_statuses_are_those_of_crmsh() {
    let cluster = cluster();
    for (words, expected) in [
        ("resource status a", 0),
        ("resource status nothing", 1),
        ("resource move a nowhere", 1),
        ("node standby nowhere", 1),
        ("configure show nothing", 1),
        ("-f none.crm", 2),
        ("-c", 2),
        ("--nonsense", 2),
    ] {
        let output = cluster.crm(words);
        assert_eq!(output.status, expected, "{words}: {output:?}");
    }
}

/// Old configurations set options twice, and use option names that the schema has dropped.
#[test]
fn an_old_configuration_is_stored_as_crmsh_stores_it_or_refused() {
    let cluster = cluster();
    cluster.done("configure property stonith-enabled=true batch-limit=1 stonith-enabled=false");
    let cib = cluster.cib();
    assert_eq!(cib.matches("name=\"stonith-enabled\"").count(), 1, "{cib}");
    assert!(cib.contains("name=\"stonith-enabled\" value=\"false\""), "{cib}");
    cluster.done("configure property crmd-transition-delay=0s");
    let cib = cluster.cib();
    assert!(cib.contains("name=\"transition-delay\" value=\"0s\"") && !cib.contains("crmd"), "{cib}");
}
