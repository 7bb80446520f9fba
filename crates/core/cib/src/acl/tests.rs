use super::*;

const BODY: &str = r#"<resources>
    <primitive id="a" class="ocf" provider="pacemaker" type="Dummy"><!-- of a -->
      <instance_attributes id="a-ia"><nvpair id="a-p" name="passwd" value="x1"/><nvpair id="a-f" name="fake" value="x2"/></instance_attributes>
    </primitive>
    <group id="g"><primitive id="b" class="ocf" provider="pacemaker" type="Dummy"/><primitive id="c" class="ocf" provider="pacemaker" type="Dummy"/></group>
  </resources>"#;

fn cib(permissions: &[&str], body: &str) -> Cib {
    let permissions: String = (0..)
        .zip(permissions)
        .map(|(at, permission)| format!("<acl_permission id=\"p{at}\" {permission}/>"))
        .collect();
    let text = format!(
        r#"<cib epoch="3" validate-with="pacemaker-4.0"><configuration>
  <crm_config><cluster_property_set id="o"><nvpair id="o-acl" name="enable-acl" value="true"/></cluster_property_set></crm_config>
  <nodes/>{body}<constraints/>
  <acls><acl_role id="r">{permissions}</acl_role><acl_target id="ann"><role id="r"/></acl_target>
  <acl_group id="ops-group" name="ops"><role id="r"/></acl_group></acls>
</configuration><status/></cib>"#
    );
    Cib::parse(&text).unwrap()
}

fn ann() -> User {
    User { name: "ann".to_owned(), groups: Vec::new() }
}

fn seen(permissions: &[&str], user: &User) -> Option<String> {
    let cib = cib(permissions, BODY);
    view(cib.document(), cib.document(), user).map(|view| view.root().to_xml_compact())
}

const READ_ALL: &str = r#"kind="read" xpath="/cib""#;

#[test]
fn what_may_not_be_read_is_not_there() {
    let fake = r#"kind="read" xpath="//nvpair[@name='fake']""#;
    assert_eq!(
        seen(&[fake], &ann()).unwrap(),
        "<cib><configuration><resources><primitive id=\"a\"><instance_attributes id=\"a-ia\">\
         <nvpair id=\"a-f\" name=\"fake\" value=\"x2\"/></instance_attributes></primitive></resources></configuration></cib>"
    );
    let secret = r#"kind="deny" xpath="//nvpair[@name='passwd']""#;
    let text = seen(&[READ_ALL, secret], &ann()).unwrap();
    assert!(!text.contains("x1") && text.contains("x2"), "{text}");
    assert_eq!(seen(&[], &ann()), None);
    let stranger = User { name: "bob".to_owned(), groups: vec!["users".to_owned()] };
    assert_eq!(seen(&[READ_ALL], &stranger), None);
}

#[test]
fn comments_in_what_is_hidden_are_hidden() {
    let text = seen(&[r#"kind="read" reference="a-ia""#], &ann()).unwrap();
    assert!(text.contains("a-f") && !text.contains("of a"), "{text}");
}

#[test]
fn groups_count_by_their_name() {
    let member = User { name: "bob".to_owned(), groups: vec!["users".to_owned(), "ops".to_owned()] };
    assert!(seen(&[READ_ALL], &member).is_some());
    let other = User { name: "bob".to_owned(), groups: vec!["ops-group".to_owned()] };
    assert_eq!(seen(&[READ_ALL], &other), None);
}

#[test]
fn a_denial_that_is_not_understood_denies_all() {
    assert_eq!(seen(&[READ_ALL, r#"kind="deny" xpath="//nvpair[""#], &ann()), None);
    assert_eq!(seen(&[READ_ALL, r#"kind="deny" xpath="//text()""#], &ann()), None);
    assert!(seen(&[READ_ALL, r#"kind="write" xpath="//nvpair[""#], &ann()).is_some());
}

#[test]
fn lists_count_where_they_are_enabled_and_not_for_root() {
    let cib = cib(&[], BODY);
    let user = |name: &str| User { name: name.to_owned(), groups: Vec::new() };
    assert!(applies(&cib, &user("ann")));
    assert!(!applies(&cib, &user("root")) && !applies(&cib, &user("hacluster")));
    assert!(!applies(&Cib::new(), &user("ann")));
}

/// Checks whether the user `ann` may replace `from` with `to` in `BODY`.
fn change(permissions: &[&str], from: &str, to: &str) -> Result<(), String> {
    assert!(BODY.contains(from), "{from}");
    let body = BODY.replace(from, to);
    allowed(&cib(permissions, BODY), &cib(permissions, &body), &ann()).map_err(|denied| denied.to_string())
}

#[test]
fn changes_need_the_right_to_write() {
    let fake = r#"kind="write" xpath="//nvpair[@name='fake']""#;
    assert_eq!(change(&[READ_ALL, fake], "x2", "y"), Ok(()));
    assert_eq!(
        change(&[READ_ALL, fake], "x1", "y").unwrap_err(),
        "ann may not change /cib/configuration/resources/primitive[@id='a']/instance_attributes[@id='a-ia']/nvpair[@id='a-p']"
    );
    assert!(change(&[READ_ALL], "x2", "y").is_err());
    assert!(change(&[r#"kind="write" xpath="/cib""#, r#"kind="deny" reference="a""#], "x2", "y").is_err());
    assert_eq!(change(&[r#"kind="write" xpath="/cib""#, r#"kind="read" reference="a""#], "x2", "y"), Ok(()));
}

#[test]
fn comments_need_the_right_to_write_their_element() {
    let (a, fake) = (r#"kind="write" reference="a""#, r#"kind="write" xpath="//nvpair[@name='fake']""#);
    for new in ["", "<!-- other -->", "<!-- of a --><!-- more -->", "<!-- of a --><?more text?>"] {
        assert!(change(&[], "<!-- of a -->", new).is_err(), "{new}");
        assert!(change(&[READ_ALL, fake], "<!-- of a -->", new).is_err(), "{new}");
        assert_eq!(change(&[READ_ALL, a], "<!-- of a -->", new), Ok(()));
    }
    let set = |comment: &str| {
        format!(
            r#"<group id="g"><meta_attributes id="m">{comment}<nvpair id="n" name="fake" value="1"/></meta_attributes>"#
        )
    };
    assert_eq!(change(&[READ_ALL, fake], r#"<group id="g">"#, &set("")), Ok(()));
    assert!(change(&[READ_ALL, fake], r#"<group id="g">"#, &set("<!-- more -->")).is_err());
}

#[test]
fn an_element_stays_what_the_right_is_for() {
    let fake = r#"kind="write" xpath="//nvpair[@name='fake']""#;
    assert!(change(&[READ_ALL, fake], "name=\"fake\"", "name=\"class\"").is_err());
    assert!(change(&[READ_ALL, fake], "name=\"passwd\"", "name=\"fake\"").is_err());
}

#[test]
fn scaffolding_comes_with_what_it_carries() {
    let op = [READ_ALL, r#"kind="write" object-type="op""#];
    let end = "</instance_attributes>";
    let with = |inner: &str| format!("{end}{inner}");
    assert_eq!(change(&op, end, &with("<operations id=\"x\"><op id=\"m\"/></operations>")), Ok(()));
    assert!(change(&op, end, &with("<operations id=\"x\" a=\"b\"><op id=\"m\"/></operations>")).is_err());
    assert!(change(&op, end, &with("<operations id=\"x\"/>")).is_err());
    assert!(change(&op, end, &with("<operations><op id=\"m\"/><other id=\"q\"/></operations>")).is_err());
}

#[test]
fn order_and_deletion_are_changes() {
    let (b, c) = (
        r#"<primitive id="b" class="ocf" provider="pacemaker" type="Dummy"/>"#,
        r#"<primitive id="c" class="ocf" provider="pacemaker" type="Dummy"/>"#,
    );
    let (both, turned) = (format!("{b}{c}"), format!("{c}{b}"));
    assert_eq!(
        change(&[READ_ALL], &both, &turned).unwrap_err(),
        "ann may not reorder /cib/configuration/resources/group[@id='g']"
    );
    assert_eq!(change(&[READ_ALL, r#"kind="write" reference="g""#], &both, &turned), Ok(()));
    assert!(change(&[READ_ALL], c, "").is_err());
    assert_eq!(change(&[READ_ALL, r#"kind="write" reference="c""#], c, ""), Ok(()));
}

#[test]
fn nobody_permits_himself_anything() {
    let lists = [READ_ALL, r#"kind="write" xpath="//acls""#];
    let before = cib(&lists, BODY);
    let mut after = cib(&[READ_ALL, r#"kind="write" xpath="/cib""#], &BODY.replace("x2", "y"));
    after.bump_epoch();
    let denied = allowed(&before, &after, &ann()).unwrap_err();
    assert!(denied.place.ends_with("nvpair[@id='a-f']"), "{denied}");
}

#[test]
fn a_bump_is_a_change_of_the_whole() {
    let before = cib(&[READ_ALL], BODY);
    let mut after = before.clone();
    after.bump_epoch();
    assert!(allowed(&before, &after, &ann()).is_err());
    assert_eq!(allowed(&before, &before, &ann()), Ok(()));
}

#[test]
fn a_definition_needs_the_right_to_all_resources() {
    let body = |own: &str, note: &str| {
        format!(
            r#"<resources><primitive id="a" class="ocf" provider="hafen" type="libvirt">{own}
            <meta_attributes id="a-n"><nvpair id="note" name="note" value="{note}"/></meta_attributes></primitive>
            <primitive id="b" class="ocf" provider="hafen" type="libvirt">
            <meta_attributes id="b-m"><nvpair id="b-d" name="definition" value="b"/></meta_attributes></primitive></resources>"#
        )
    };
    let meta = |pair: &str| format!(r#"<meta_attributes id="a-m">{pair}</meta_attributes>"#);
    let [of_a, of_all] = [r#"kind="write" reference="a""#, r#"kind="write" xpath="//resources""#];
    let may = |right, old: &str, new: &str| allowed(&cib(&[right], old), &cib(&[right], new), &ann()).is_ok();
    let by_note = meta(r#"<nvpair id-ref="note" name="definition"/>"#);
    for own in [
        meta(r#"<nvpair id="d" name="definition" value="x"/>"#),
        meta(r#"<nvpair id-ref="b-d"/>"#),
        by_note.clone(),
        r#"<meta_attributes id-ref="b-m"/>"#.to_owned(),
        r#"<instance_attributes id="a-i"><nvpair id="d" name="CRM_meta_definition" value="x"/></instance_attributes>"#.to_owned(),
    ] {
        let (without, with) = (body("", "1"), body(&own, "1"));
        assert!(!may(of_a, &without, &with) && may(of_all, &without, &with), "{own}");
        assert_eq!(may(of_a, &with, &body(&own, "2")), own != by_note, "{own}");
    }
}
