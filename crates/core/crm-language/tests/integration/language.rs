//! Tests error messages, round trips, and texts that are not valid configurations.

use crate::common::shape::shape;
use hafen_cib::Cib;
use hafen_crm_language::{Filter, Mode, apply, parse, show, wrong_encoding};

fn errors(text: &str) -> String {
    match parse(text) {
        Ok(statements) => match apply(&mut Cib::new(), &statements, Mode::Update) {
            Ok(()) => "nothing".to_string(),
            Err(problems) => problems.iter().map(|problem| problem.render("vms.crm", text)).collect(),
        },
        Err(problems) => problems.iter().map(|problem| problem.render("vms.crm", text)).collect(),
    }
}

#[test]
fn all_errors_are_reported_at_once_with_their_positions() {
    let text = "primitve vm1 Dummy\nprimitive vm2 ocf:pacemaker:Dummy \\\n  params fake=1 \\\n  opp monitor interval=10s\n\
                order o1 Mandatroy: vm1 vm2\nlocation l1 vm1 rule 100: #uname equals node1\n";
    let expected = "\
vms.crm:1:1: error: `primitve` begins no statement
  |
1 | primitve vm1 Dummy
  | ^^^^^^^^
  = expected node, rsc_template, primitive, bundle, group, ms, master, clone, tag, colocation, location, order, ...
  = did you mean `primitive`?
vms.crm:4:3: error: `opp` is not NAME=VALUE
  |
4 |   opp monitor interval=10s
  |   ^^^
  = expected NAME=VALUE, params, meta, utilization, operations, op, op_params, op_meta
  = did you mean `op`?
vms.crm:5:10: error: `Mandatroy` is not a kind of order
  |
5 | order o1 Mandatroy: vm1 vm2
  |          ^^^^^^^^^^
  = expected Mandatory:, Optional:, Serialize:
  = did you mean `Mandatory:`?
vms.crm:6:34: error: `equals` is not a comparison
  |
6 | location l1 vm1 rule 100: #uname equals node1
  |                                  ^^^^^^
  = expected lt, gt, lte, gte, eq, ne
";
    assert_eq!(errors(text), expected);
}

#[test]
fn a_missing_object_is_reported_and_nothing_is_applied() {
    let text = "primitive vm1 Dummy\ncolocation c1 inf: vm1 vm2\nclone c vn1\nprimitive vm3 @tpl\nacl_target joe admin\n";
    let errors = errors(text);
    for line in [
        "2:24: error: there is no resource `vm2`",
        "3:9: error: there is no resource `vn1`",
        "there is no template `tpl`",
        "there is no role `admin`",
        "did you mean `vm1`?",
    ] {
        assert!(errors.contains(line), "{line}\n{errors}");
    }
    let mut cib = Cib::new();
    let before = cib.to_xml();
    assert!(apply(&mut cib, &parse(text).expect("it parses"), Mode::Update).is_err());
    assert_eq!(cib.to_xml(), before);
}

#[test]
fn a_list_that_is_referred_to_has_to_be_there() {
    let text = "primitive vm1 Dummy meta $id=common priority=1\nprimitive vm2 Dummy meta $id-ref=comon\n\
        primitive vm3 Dummy meta $id-ref=common\nprimitive vm4 Dummy meta $id-ref=vm1\n";
    let expected = "\
vms.crm:2:26: error: there is no list and no rule `comon`
  |
2 | primitive vm2 Dummy meta $id-ref=comon
  |                          ^^^^^^^^^^^^^
  = did you mean `common`?
";
    assert_eq!(errors(text), expected);
}

#[test]
fn a_wrong_encoding_and_a_truncated_text_are_reported() {
    let errors = wrong_encoding("vms.crm", b"node n1\nnode \xe4\n").expect("it is wrong");
    assert_eq!(errors, "vms.crm:2: error: the text is not UTF-8 (byte 0xe4, 13 bytes from the start)\n");
    assert!(
        wrong_encoding("x", "ä".as_bytes().split_at(1).0).expect("cut").contains("ends within a character")
    );
    assert!(
        self::errors("primitive vm1 Dummy params fake=\"a b")
            .contains("1:28: error: the quote \" is not closed")
    );
    assert!(self::errors("primitive vm1 Dummy \\").contains("nothing"));
}

#[test]
fn the_file_of_the_book() {
    let text = "primitive stonith-node1 stonith:null \\\nparams hostlist=\"node1\"\nlocation l-stonith-node1 stonith-node1 -inf: node1\n";
    let mut cib = Cib::new();
    apply(&mut cib, &parse(text).expect("it parses"), Mode::Update).expect("it applies");
    let shown = "primitive stonith-node1 stonith:null \\\n\tparams hostlist=node1\nlocation l-stonith-node1 stonith-node1 -inf: node1\n";
    assert_eq!(show(&cib, &Filter::default()), shown);
}

/// Checks that the CIB's text, applied to an empty CIB, creates the same objects.
fn round_trip(cib: &Cib) -> Result<(), String> {
    let text = show(cib, &Filter::default());
    let render_errors = |problems: Vec<hafen_crm_language::Diagnostic>| {
        problems.iter().take(3).map(|problem| problem.render("shown", &text)).collect::<String>()
    };
    let mut again = Cib::new();
    if let Some(schema) = cib.root().attribute("validate-with") {
        let root = again.root().node();
        again.document_mut().set_attribute(root, "validate-with", schema);
    }
    let statements = parse(&text).map_err(render_errors)?;
    apply(&mut again, &statements, Mode::Update).map_err(render_errors)?;
    let (mut before, after) = (shape(cib), shape(&again));
    // If the schema supports the current role names, legacy names are converted to them.
    let schema = cib.root().attribute("validate-with").unwrap_or_default();
    if ("pacemaker-3.7"..).contains(&schema) {
        before.iter_mut().for_each(|object| *object = object.replace("\"Master\"", "\"Promoted\""));
    }
    if before == after {
        return Ok(());
    }
    let lost: Vec<&String> = before.iter().filter(|object| !after.contains(object)).take(2).collect();
    let made: Vec<&String> = after.iter().filter(|object| !before.contains(object)).take(2).collect();
    Err(format!("lost: {lost:#?}\nmade: {made:#?}"))
}

/// Minimum number of the scheduler cases' CIBs that must survive a round trip through text.
const ROUND_TRIPS_MINIMUM: usize = 609;

#[test]
fn given_cibs_come_back_from_their_text() {
    let Some(cases) = hafen_test_support::require_scheduler_cases() else { return };
    let folder = std::fs::read_dir(cases.join("xml")).expect("cases");
    let mut fine = 0;
    let mut errors = String::new();
    for entry in folder.flatten() {
        let Ok(source) = std::fs::read_to_string(entry.path()) else { continue };
        let Ok(cib) = Cib::parse(&source) else { continue };
        match round_trip(&cib) {
            Ok(()) => fine += 1,
            Err(why) => errors += &format!("== {}: {why}\n", entry.file_name().to_string_lossy()),
        }
    }
    println!("{fine} come back\n{errors}");
    assert!(fine >= ROUND_TRIPS_MINIMUM, "{errors}\nonly {fine} come back");
}

/// `ms` and `master` are the syntax from before Pacemaker 2. Current crmsh has no such keyword, and Pacemaker warns about the old
/// names.
#[test]
fn a_master_of_old_books_is_a_promotable_clone() {
    let made = |word: &str| {
        let text = format!(
            "primitive s ocf:pacemaker:Stateful\n{word} m s meta master-max=1 master-node-max=1 clone-max=2 notify=true\n"
        );
        let mut cib = Cib::parse(
            r#"<cib validate-with="pacemaker-4.0"><configuration><crm_config/><nodes/><resources/><constraints/></configuration></cib>"#,
        )
        .expect("a CIB");
        apply(&mut cib, &parse(&text).expect("it parses"), Mode::Update).expect("it applies");
        assert!(!cib.to_xml().contains("master"), "{}", cib.to_xml());
        show(&cib, &Filter::default())
    };
    let wanted =
        "clone m s \\\n\tmeta promoted-max=1 promoted-node-max=1 clone-max=2 notify=true promotable=true\n";
    assert_eq!(made("ms"), made("master"));
    assert!(made("ms").ends_with(wanted), "{}", made("ms"));
}

#[test]
fn words_and_names_of_old_texts_are_understood() {
    let source = r#"<cib validate-with="pacemaker-4.0"><configuration><crm_config/><nodes>
<node id="1" uname="host1" type="normal"/></nodes><resources/><constraints/></configuration></cib>"#;
    let mut cib = Cib::parse(source).expect("a CIB");
    let text = "primitive s ocf:pacemaker:Stateful\nclone c s meta promotable=true\n\
        location l c rule $role=\"master\" 100: #uname eq host1\nlocation l2 c role=started 5: host1\n\
        property crmd-transition-delay=1s\n";
    apply(&mut cib, &parse(text).expect("it parses"), Mode::Update).expect("it applies");
    let shown = show(&cib, &Filter::default());
    for part in ["node 1: host1", "$role=Promoted", "role=Started", "transition-delay=1s"] {
        assert!(shown.contains(part), "{part}: {shown}");
    }
    assert!(!shown.contains("xml <") && !shown.contains("crmd"), "{shown}");
    let mistakes = parse("clone resPing resPing\n").expect_err("the same name");
    assert!(mistakes[0].message.contains("the clone has the name of its resource"), "{mistakes:?}");
}

#[test]
fn a_constraint_between_members_of_a_new_group_keeps_its_resources() {
    let mut cib = Cib::new();
    let before = "primitive a Dummy\nprimitive b Dummy\nprimitive c Dummy\norder ab Mandatory: a b\norder bc Mandatory: b c\n";
    for text in [before, "group g a b\n"] {
        apply(&mut cib, &parse(text).expect("valid"), Mode::Update).expect("applied");
    }
    let shown = show(&cib, &Filter::default());
    assert!(
        shown.contains("order ab Mandatory: a b") && shown.contains("order bc Mandatory: g c"),
        "{shown}"
    );
}
