//! Tests that an edited or filtered text replaces the objects that were shown, and that comments stay with their statements.

use crate::common::{EMPTY, make, render_problems};
use hafen_cib::Cib;
use hafen_crm_language::{
    Filter, Mode, RewriteError, apply, loose_comment, merge_comments, parse, rewrite, show, show_xml,
};

const BOOK: &str = "# hosts\nnode 1: n1\nnode 2: n2\n# the first\n#  machine\nprimitive a ocf:pacemaker:Dummy \\\n\tparams fake=1\n\
    primitive b ocf:pacemaker:Dummy\nprimitive c ocf:pacemaker:Dummy\nprimitive f stonith:null \\\n\tparams hostlist=n1\n\
    # ---- groups ----\ngroup g a b\n# clones\nclone cl c\n# near\nlocation l cl 100: n1\n\
    # levels\nfencing_topology \\\n\tn1: f\n# options\nproperty cib-bootstrap-options: \\\n\tstonith-enabled=true \\\n\tbatch-limit=3\n";

fn book() -> Cib {
    make(EMPTY, BOOK).expect("the book")
}

fn all(cib: &Cib) -> String {
    show(cib, &Filter::default())
}

/// Shows the objects that the filter `words` selects, applies `change` to the text, and loads it back. Returns the ids of
/// dependent objects that were removed too.
fn edited(cib: &mut Cib, words: &[&str], change: impl Fn(&str) -> String) -> Result<Vec<String>, String> {
    let filter = Filter::parse(words.iter().copied()).expect("a filter");
    let text = change(&show(cib, &filter));
    let statements = parse(&text).map_err(|problems| render_problems(&text, &problems))?;
    match rewrite(cib, &filter, &statements, false) {
        Ok(done) => Ok(done.gone),
        Err(RewriteError::Text(problems)) => Err(render_problems(&text, &problems)),
        Err(RewriteError::Change(error)) => Err(error.to_string()),
    }
}

#[test]
fn comments_stand_before_their_statements_again() {
    let cib = book();
    assert_eq!(all(&cib), BOOK);
    // Comments survive a round trip through XML.
    let again = Cib::parse(&show_xml(&cib, &Filter::default())).expect("a CIB");
    assert_eq!(all(&again), BOOK);
}

#[test]
fn a_member_is_in_the_xml_once() {
    let cib = make(EMPTY, "primitive a Dummy\nprimitive b Dummy\ngroup g a\nclone c b\n").expect("taken");
    for (words, wanted) in [(&[][..], "<group id=\"g\">"), (&["a"][..], "<resources>")] {
        let filter = Filter::parse(words.iter().copied()).expect("a filter");
        let xml = show_xml(&cib, &filter);
        assert_eq!(xml.matches("<primitive id=\"a\"").count(), 1, "{xml}");
        let (_, after) = xml.split_once(wanted).expect("its place");
        assert!(after.trim_start().starts_with("<primitive id=\"a\""), "{xml}");
    }
}

#[test]
fn a_commented_out_statement_stays_one_comment() {
    let text = "#primitive x Dummy \\\n   params fake=1\nprimitive a Dummy\n";
    let first = all(&make(EMPTY, text).expect("taken"));
    assert_eq!(first, "#primitive x Dummy params fake=1\nprimitive a Dummy\n");
    assert_eq!(all(&make(EMPTY, &first).expect("taken")), first);
}

#[test]
fn an_update_sets_the_comments_of_its_text() {
    let mut cib = book();
    let text =
        "primitive a ocf:pacemaker:Dummy\nproperty batch-limit=4\n# new\nclone cl c\n# x\nmonitor c 10s\n";
    apply(&mut cib, &parse(text).expect("a text"), Mode::Update).expect("taken");
    let shown = all(&cib);
    assert!(!shown.contains("machine") && shown.contains("# options\n"), "{shown}");
    assert!(shown.contains("# new\nclone cl c\n") && !shown.contains("# clones"), "{shown}");
    assert!(shown.contains("# x\nprimitive c"), "{shown}");
}

#[test]
fn comments_of_options_are_merged_too() {
    let base = book();
    let (mut ours, mut theirs) = (base.clone(), base.clone());
    apply(&mut ours, &parse("# mine\nproperty batch-limit=4\n").expect("a text"), Mode::Update)
        .expect("taken");
    apply(&mut theirs, &parse("primitive d Dummy\n").expect("a text"), Mode::Update).expect("taken");
    hafen_cib::merge::merge(&base, &ours, &mut theirs).expect("merged");
    merge_comments(&base, &ours, &mut theirs);
    let shown = all(&theirs);
    assert!(shown.contains("# mine\nproperty") && !shown.contains("# options"), "{shown}");
    assert!(shown.contains("primitive d") && shown.contains("# levels\nfencing"), "{shown}");
}

#[test]
fn a_comment_behind_the_last_statement_is_found() {
    for (text, line) in [
        ("primitive a Dummy\n", None),
        ("# a\nprimitive a Dummy\n\n# b\n", Some(4)),
        ("primitive a Dummy \\\n\tparams x=1\n  # b", Some(3)),
        ("# a\n", Some(1)),
    ] {
        assert_eq!(loose_comment(text), line, "{text}");
    }
}

#[test]
fn what_is_not_in_the_edited_text_any_more_is_gone() {
    let mut cib = book();
    let gone = edited(&mut cib, &["c"], |_| String::new()).expect("taken");
    assert_eq!(gone, ["cl", "l"], "what is nothing without it");
    edited(&mut cib, &["type:property"], |text| text.replace("# options\n", "").replace("batch-limit=3", ""))
        .expect("taken");
    let shown = all(&cib);
    assert!(!shown.contains("primitive c") && !shown.contains("batch-limit") && !shown.contains("# options"));
    edited(&mut cib, &["type:fencing_topology"], |_| String::new()).expect("taken");
    edited(&mut cib, &[], |text| text.replace("stonith-enabled=true", "").replace("# the first\n", ""))
        .expect("taken");
    let shown = all(&cib);
    assert!(!shown.contains("stonith-enabled") && !shown.contains("fencing_topology"), "{shown}");
    assert!(shown.contains("#  machine\nprimitive a") && !shown.contains("the first"), "{shown}");
    edited(&mut cib, &["type:property"], |_| String::new()).expect("taken");
    assert!(!all(&cib).contains("property"), "{}", all(&cib));
}

#[test]
fn another_name_in_the_edited_text_is_a_new_name_of_the_same_object() {
    for words in [&["a"][..], &[]] {
        let mut cib = book();
        edited(&mut cib, words, |text| {
            text.replace("primitive a ", "primitive aa ").replace("g a b", "g aa b")
        })
        .expect("taken");
        let shown = all(&cib);
        assert!(shown.contains("#  machine\nprimitive aa") && shown.contains("group g aa b"), "{shown}");
        assert!(!shown.contains("primitive a "), "{shown}");
    }
    let mut cib = book();
    edited(&mut cib, &["cl"], |text| text.replace("clone cl", "clone all")).expect("taken");
    assert!(all(&cib).contains("location l all 100: n1"), "{}", all(&cib));
    let before = all(&cib);
    let errors = edited(&mut cib, &["g"], |text| text.replace("g a b", "g a nothing")).expect_err("refused");
    assert!(errors.contains("there is no resource `nothing`"), "{errors}");
    assert_eq!(all(&cib), before);
}

#[test]
fn hosts_stay_where_a_text_names_none() {
    let mut cib = book();
    edited(&mut cib, &[], |text| {
        text.lines().filter(|line| !line.starts_with("node")).map(|line| format!("{line}\n")).collect()
    })
    .expect("taken");
    assert!(all(&cib).contains("node 1: n1\nnode 2: n2\n"), "{}", all(&cib));
}

#[test]
fn patterns_choose_by_the_names_that_are_shown() {
    let cib = book();
    for (pattern, expected) in [
        ("n*", "node 1: n1|node 2: n2"),
        ("[ab]", "primitive a|primitive b"),
        ("[!a-e]", "primitive f|group g|location l"),
        ("c?", "clone cl"),
        ("cib-*", "property cib-bootstrap-options:"),
        ("z*", ""),
    ] {
        let shown = show(&cib, &Filter::parse([pattern]).expect("a filter"));
        let heads = shown.lines().filter(|line| !line.starts_with(['#', '\t']));
        let heads: Vec<String> = heads
            .map(|line| {
                line.split(' ')
                    .take(if line.starts_with("node") { 3 } else { 2 })
                    .collect::<Vec<_>>()
                    .join(" ")
            })
            .collect();
        assert_eq!(heads.join("|"), expected, "{pattern}");
    }
}
