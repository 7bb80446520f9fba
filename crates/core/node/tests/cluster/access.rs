//! Tests users who are restricted by access control lists.

use hafen_api::{AttributeMode, Edit, Reply, Request};
use hafen_cib::Cib;
use hafen_cib::acl::User;
use hafen_cib::acl::roles::{self, AccessRole, Grantee};
use hafen_node::api::Input;
use hafen_protocol::HostId;

use crate::world::World;
use crate::{property, settled};

/// A CIB with ACLs. Ann may read everything except passwords, and may write `maintenance-mode` and the attribute `ok`. The group
/// `ops` may write the status section. Other users have no rights.
const GUARDED: &str = r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="o"><nvpair id="o1" name="enable-acl" value="true"/>
<nvpair id="o2" name="stonith-enabled" value="false"/></cluster_property_set></crm_config><nodes/><resources>
<primitive id="vm1" class="ocf" provider="test" type="vm"><instance_attributes id="vm1-i">
<nvpair id="vm1-p" name="passwd" value="geheim"/></instance_attributes></primitive>
</resources><constraints/><acls>
<acl_role id="r"><acl_permission id="r1" kind="read" xpath="/cib"/>
<acl_permission id="r2" kind="deny" xpath="//nvpair[@name='passwd']"/>
<acl_permission id="r3" kind="write" xpath="//nvpair[@name='maintenance-mode']"/>
<acl_permission id="r4" kind="write" xpath="//nvpair[@name='ok']"/></acl_role>
<acl_role id="s"><acl_permission id="s1" kind="write" xpath="/cib/status"/></acl_role>
<acl_target id="ann"><role id="r"/></acl_target><acl_group id="ops"><role id="s"/></acl_group></acls>
</configuration><status/></cib>"#;

fn user(name: &str, group: &str) -> User {
    User { name: name.to_string(), groups: vec![group.to_string()] }
}

fn ask(world: &mut World, user: &User, body: Request) -> Reply {
    let request = world.number();
    world.input(HostId(2), Input::ClientAs { request, user: user.clone(), body });
    world.until("an answer", |world| world.replies.contains_key(&request));
    world.replies.remove(&request).expect("the answer")
}

fn refused(world: &mut World, user: &User, body: Request) -> String {
    refused_with_hint(world, user, body).0
}

fn refused_with_hint(world: &mut World, user: &User, body: Request) -> (String, String) {
    match ask(world, user, body) {
        Reply::Failed(failure) if failure.kind.as_str() == "permission" => (failure.message, failure.hint),
        other => panic!("{other:?}"),
    }
}

fn attribute(name: &str) -> Request {
    let (name, value) = (name.to_string(), Some("1".to_string()));
    Request::SetAttribute { host: None, name, value, dampen_ms: None, mode: AttributeMode::Value }
}

fn cluster() -> World {
    let mut world = World::new(3, GUARDED);
    world.until("a cluster", |world| settled(world, 1));
    world
}

#[test]
fn a_user_reads_what_the_lists_permit() {
    let mut world = cluster();
    let Reply::Xml { xml } = ask(&mut world, &user("ann", "x"), Request::Cib { status: true }) else {
        panic!()
    };
    assert!(xml.contains("vm1") && xml.contains("node_state") && !xml.contains("geheim"), "{xml}");
    assert_eq!(
        refused(&mut world, &user("bob", "x"), Request::Cib { status: true }),
        "bob may not read the CIB"
    );
    let Reply::Xml { xml } = ask(&mut world, &user("bob", "ops"), Request::Cib { status: true }) else {
        panic!()
    };
    assert!(xml.contains("<resources/>") && xml.contains("node_state") && xml.contains("epoch="), "{xml}");
    let almighty = ask(&mut world, &user("hacluster", "x"), Request::Cib { status: false });
    assert!(matches!(almighty, Reply::Xml { xml } if xml.contains("geheim")));
    let Reply::Status(report) = ask(&mut world, &user("bob", "ops"), Request::Status) else { panic!() };
    assert!(
        report.resources.is_empty()
            && matches!(&report.warnings[..], [only] if only.starts_with("bob may not read")),
        "{report:?}"
    );
    let events = Request::Events { after: None, follow: false };
    assert!(world.node(1).permits(&user("ann", "x"), &events).is_err());
    assert!(world.node(1).permits(&user("root", "x"), &events).is_ok());
}

#[test]
fn a_user_changes_what_the_lists_permit() {
    let mut world = cluster();
    let (ann, bob) = (user("ann", "x"), user("bob", "x"));
    assert_eq!(ask(&mut world, &ann, property("maintenance-mode", "true")), Reply::Done { note: None });
    assert!(world.node(3).replica().cib().property_boolean("maintenance-mode"));
    assert!(world.story().contains("ann: a test"), "who asked is on record:\n{}", world.story());
    let (message, hint) = refused_with_hint(&mut world, &ann, property("no-quorum-policy", "ignore"));
    assert!(message.starts_with("ann may not change the options"), "{message}");
    assert!(hint.contains("the right to create /cib/configuration/crm_config"), "{hint}");
    let (message, hint) = refused_with_hint(&mut world, &ann, property("enable-acl", "false"));
    assert!(message.starts_with("ann may not change"), "{message}");
    assert!(hint.contains("the right to change") && hint.ends_with("nvpair[@id='o1']"), "{hint}");
    refused(&mut world, &bob, property("maintenance-mode", "false"));
    let seen = ask(&mut world, &ann, Request::Cib { status: false });
    let Reply::Xml { xml } = seen else { panic!("{seen:?}") };
    // Replacing the whole CIB with ann's view of it would delete the parts that she cannot see.
    let whole = Request::Change {
        edits: vec![Edit::ReplaceAll { xml }],
        without_quorum: false,
        origin: String::new(),
        written: None,
    };
    let (message, hint) = refused_with_hint(&mut world, &ann, whole);
    assert!(message.ends_with("change vm1") && hint.ends_with("nvpair[@id='vm1-p']"), "{message}: {hint}");
    // The ACLs apply only while they are enabled.
    let off = world.ask(2, property("enable-acl", "false"));
    world.until("an answer", |world| world.replies.contains_key(&off));
    assert_eq!(ask(&mut world, &bob, property("maintenance-mode", "false")), Reply::Done { note: None });
}

#[test]
fn what_is_no_change_of_the_configuration_needs_rights_too() {
    let mut world = cluster();
    let (ann, operator) = (user("ann", "x"), user("bob", "ops"));
    assert_eq!(ask(&mut world, &ann, attribute("ok")), Reply::Done { note: None });
    let (message, hint) = refused_with_hint(&mut world, &ann, attribute("other"));
    assert!(message.starts_with("ann may not change host2"), "{message}");
    assert!(hint.contains("the right to create /cib/status"), "{hint}");
    assert_eq!(ask(&mut world, &operator, attribute("other")), Reply::Done { note: None });
    let seen = |world: &mut World, user: &User| {
        let all = Request::QueryAttribute { name: None, host: None };
        let Reply::Attributes { attributes } = ask(world, user, all) else { panic!() };
        attributes.iter().filter(|attribute| attribute.name != "#feature-set").count()
    };
    assert_eq!((seen(&mut world, &ann), seen(&mut world, &user("eve", "x"))), (2, 0));
    let clean_up = Request::Cleanup { resource: "vm1".to_string(), host: None, failures: None };
    let fail = Request::Fail { resource: "vm1".to_string(), host: "host2".to_string() };
    assert_eq!(refused(&mut world, &ann, fail), "ann may not fail vm1");
    assert_eq!(refused(&mut world, &ann, clean_up.clone()), "ann may not clean up vm1");
    assert_eq!(ask(&mut world, &operator, clean_up), Reply::Done { note: None });
    let fence =
        Request::Fence { host: "host3".to_string(), action: "off".to_string(), origin: String::new() };
    assert_eq!(refused(&mut world, &ann, fence.clone()), "ann may not do that to host3");
    assert!(matches!(ask(&mut world, &operator, fence), Reply::Done { .. }));
    assert_eq!(refused(&mut world, &ann, Request::Shutdown), "ann may not do that to host2");
    let other = Request::As { user: "root".to_string(), body: Box::new(Request::Shutdown) };
    refused(&mut world, &operator, other);
}

#[test]
fn the_node_records_who_made_the_last_change() {
    let mut world = cluster();
    let signed = |world: &World| {
        let cib = world.node(3).replica().cib();
        ["cib-last-written", "update-origin", "update-client", "update-user"]
            .map(|name| cib.root().attribute(name).unwrap_or_default().to_string())
    };
    let Request::Change { edits, without_quorum, .. } = property("maintenance-mode", "true") else {
        panic!()
    };
    let (origin, written) = ("root: a tool".to_string(), Some("then".to_string()));
    let change = Request::Change { edits, without_quorum, origin, written };
    assert_eq!(ask(&mut world, &user("ann", "x"), change), Reply::Done { note: None });
    assert_eq!(signed(&world), ["then", "host2", "a tool", "ann"]);
    // Values that a client writes into these attributes are ignored.
    let xml = world.node(2).replica().cib().to_xml();
    let forged =
        xml.replace("update-user=\"ann\"", "update-user=\"bob\"").replace("value=\"true\"", "value=\"yes\"");
    assert_ne!(xml, forged);
    let edits = vec![Edit::ReplaceAll { xml: forged }];
    let change = Request::Change { edits, without_quorum: false, origin: "x".to_string(), written: None };
    assert_eq!(ask(&mut world, &user("root", "x"), change), Reply::Done { note: None });
    assert_eq!(signed(&world), ["then", "host2", "a tool", "ann"]);
}

#[test]
fn a_request_that_changes_no_value_needs_the_right_to_the_attribute() {
    let mut world = cluster();
    let delay = |name: &str| {
        let (name, mode) = (name.to_string(), AttributeMode::Dampening);
        Request::SetAttribute { host: None, name, value: None, dampen_ms: Some(600_000), mode }
    };
    let (name, mode) = ("terminate".to_string(), AttributeMode::Value);
    let deletion = Request::SetAttribute { host: None, name, value: None, dampen_ms: None, mode };
    for name in ["ann", "bob"] {
        refused(&mut world, &user(name, "x"), delay("terminate"));
        refused(&mut world, &user(name, "x"), deletion.clone());
    }
    assert_eq!(ask(&mut world, &user("ann", "x"), delay("ok")), Reply::Done { note: None });
    ask(&mut world, &user("ann", "x"), attribute("ok"));
    let Reply::Status(report) = ask(&mut world, &user("root", "x"), Request::Status) else { panic!() };
    assert!(report.warnings.concat().contains("ok on host2 is delayed by 600 s"), "{report:?}");
}

const RIGHTS: &str = include_str!("../../../../core/api/tests/rights.txt");

/// A cluster whose users are named after the columns of [`RIGHTS`].
fn with_ready_roles() -> World {
    let more = r#"<primitive id="vm2" class="ocf" provider="test" type="vm"/><primitive id="pdu" class="stonith" type="null"/></resources>"#;
    let mut cib = Cib::parse(&GUARDED.replace("</resources>", more)).unwrap();
    for (name, granted) in [
        ("v", vec![AccessRole::Viewer]),
        ("1", vec![AccessRole::Viewer, AccessRole::OperatorOf("vm1".into())]),
        ("o", vec![AccessRole::Operator]),
        ("a", vec![AccessRole::Administrator]),
    ] {
        roles::set(&mut cib, &Grantee { is_group: false, name: name.into() }, &granted);
    }
    let mut world = World::new(3, &cib.to_xml());
    world.until("a cluster", |world| settled(world, 1));
    world
}

#[test]
fn every_request_is_played_in_every_role() {
    // Serde's message lists all kinds of request.
    let unknown = serde_json::from_str::<Request>(r#"{"request":""}"#).unwrap_err().to_string();
    let kinds: Vec<&str> = unknown.split('`').skip(3).step_by(2).collect();
    assert!(kinds.contains(&"status"), "{unknown}");
    for kind in kinds {
        assert!(RIGHTS.contains(&format!(r#" {{"request":"{kind}""#)), "rights.txt has no row for {kind}");
    }
    let mut world = with_ready_roles();
    for (who, json) in
        RIGHTS.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split_once(' '))
    {
        for name in ["n", "v", "1", "o", "a"] {
            let (user, request) = (user(name, "x"), serde_json::from_str(json).unwrap());
            match request {
                _ if !who.contains(name) => {
                    assert!(refused(&mut world, &user, request).starts_with(name), "{json}")
                }
                Request::Change { .. } | Request::Cib { .. } => {
                    let reply = ask(&mut with_ready_roles(), &user, request);
                    assert!(!matches!(reply, Reply::Failed(_)), "{name}: {json}: {reply:?}");
                }
                _ => assert_eq!(world.node(2).permits(&user, &request), Ok(()), "{name}: {json}"),
            }
        }
    }
}

#[test]
fn only_administrators_read_secrets_and_no_mask_is_stored() {
    let mut world = with_ready_roles();
    let mut read = |name| match ask(&mut world, &user(name, "x"), Request::Cib { status: true }) {
        Reply::Xml { xml } => xml,
        other => panic!("{other:?}"),
    };
    assert_eq!(["v", "1", "o", "a"].map(|name| read(name).contains("geheim")), [false, false, false, true]);
    let masked = read("v");
    assert_eq!(
        hafen_scheduler::schedule(&Cib::parse(&masked).unwrap(), 0).actions.len(),
        0,
        "a mask is no change"
    );
    let mut load = |xml: String| {
        let edits = vec![Edit::ReplaceAll { xml }];
        ask(
            &mut world,
            &user("a", "x"),
            Request::Change { edits, without_quorum: false, origin: String::new(), written: None },
        )
    };
    assert!(
        matches!(load(masked.replace("vm1-p", "other")), Reply::Failed(failure) if failure.message.contains("`passwd` of vm1"))
    );
    assert!(matches!(load(masked.replace("vm2", "vm3")), Reply::Done { .. }));
    let stored = world.node(1).replica().cib().to_xml();
    assert!(stored.contains("vm3") && stored.contains("geheim"), "{stored}");
}
