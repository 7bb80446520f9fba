//! Authorizes and forwards the requests that a remote node sends to the cluster through its connected host.

use std::path::PathBuf;
use std::time::Duration;

use hafen_api::{Edit, ErrorCode, Failure, NodeRight, Reply, Request, without_digests};
use hafen_cib::views::{Resource, ResourceKind};
use hafen_cib::{Cib, Element, PatchError, Patchset, catalogue, options};
use hafen_client::{Client, ClientError, SOCKET_PATH, SOCKET_VARIABLE};
use hafen_protocol::HostId;
use hafen_scheduler::bundles;
use hafen_vm_config::secrets::masked_cib;

/// Timeout of a forwarded request to the host's daemon.
const REMOTE_TIMEOUT: Duration = Duration::from_secs(15);

/// The reason why a request is not forwarded.
#[derive(Debug, PartialEq, Eq)]
enum Refusal {
    Denied,
    /// The request was made for another version of the configuration. Tools then build it again.
    Changed,
}

pub(super) fn reply(node: &str, request: Request) -> Reply {
    let failure = |kind, message, hint: &str| Reply::Failed(Failure { kind, message, hint: hint.to_owned() });
    let socket = std::env::var_os(SOCKET_VARIABLE).map_or(PathBuf::from(SOCKET_PATH), PathBuf::from);
    let asked = Client::connect(&socket, REMOTE_TIMEOUT).map(|mut client| {
        let request = permitted(node, request, || Cib::parse(&client.cib(false).ok()?).ok());
        request.map(|request| client.request(request))
    });
    match asked {
        Ok(Ok(Ok(Reply::Host { cluster, .. }))) => {
            Reply::Host { name: node.to_owned(), id: HostId::of_remote(node).0, cluster }
        }
        Ok(Ok(Ok(Reply::Xml { xml }))) => Reply::Xml { xml: masked_cib(&xml).unwrap_or_default() },
        Ok(Ok(Ok(reply))) => reply,
        Ok(Err(Refusal::Denied)) => failure(
            ErrorCode::Denied,
            format!("the remote node {node} may only read, and set its own attributes"),
            "Run this on a host",
        ),
        Ok(Err(Refusal::Changed)) => {
            failure(ErrorCode::Changed, "the configuration has changed".to_owned(), "Try again")
        }
        Ok(Ok(Err(ClientError::Refused(refusal)))) => Reply::Failed(refusal),
        Ok(Ok(Err(error))) | Err(error) => failure(error.kind(), error.to_string(), ""),
    }
}

/// Returns the request to forward, if the node may send it.
///
/// A node may read the cluster's state, and set its own transient attributes. A bundle's node may also set the attributes that
/// are named after its primitive, on any node and on the cluster: database agents agree on their roles that way.
fn permitted(
    node: &str,
    mut request: Request,
    configuration: impl FnOnce() -> Option<Cib>,
) -> Result<Request, Refusal> {
    match request.required().node {
        NodeRight::Read => return Ok(request),
        NodeRight::Denied => return Err(Refusal::Denied),
        NodeRight::OwnAttributes => {}
    }
    let bundled = || {
        configuration().and_then(|cib| Some((bundles::primitive_on(&cib, node)?, cib))).ok_or(Refusal::Denied)
    };
    let is_permitted = match &mut request {
        Request::SetAttribute { name, value, .. }
            if is_reserved(name) || has_controls(name, value.as_deref()) =>
        {
            false
        }
        Request::SetAttribute { host, name, .. } => {
            host.get_or_insert_with(|| node.to_owned()) == node || {
                let (primitive, cib) = bundled()?;
                Names::of(&primitive, &cib).contains(name)
            }
        }
        Request::Change { edits, without_quorum: false, origin, .. } => {
            // No colon: `hafen config undo` would take the change for a user's.
            *origin = format!("the container {node}");
            *edits = without_digests(edits);
            let [Edit::Patch { xml }] = &edits[..] else { return Err(Refusal::Denied) };
            let (primitive, before) = bundled()?;
            let mut after = before.clone();
            match Patchset::from_xml(xml).and_then(|patchset| patchset.apply(&mut after)) {
                Err(PatchError::Base { .. }) => return Err(Refusal::Changed),
                Err(_) => false,
                Ok(()) => {
                    let names = Names::of(&primitive, &before);
                    after.version().epoch.abs_diff(before.version().epoch) <= 1
                        && without_attributes_of(&names, before) == without_attributes_of(&names, after)
                }
            }
        }
        _ => false,
    };
    if is_permitted { Ok(request) } else { Err(Refusal::Denied) }
}

/// Whether only the cluster may set an attribute, such as `#kind`, which keeps resources off a node. Health agents set `#health*`.
fn is_reserved(name: &str) -> bool {
    name.starts_with('#') && !name.starts_with("#health") || name.starts_with("hafen-")
}

/// Whether an attribute has control characters, which could manipulate a terminal that shows it or forge a line there.
fn has_controls(name: &str, value: Option<&str>) -> bool {
    name.contains(char::is_control)
        || value.is_some_and(|value| value.contains(|one: char| one.is_control() && !"\t\n".contains(one)))
}

/// Normalizes a name's separators and adds one at each end, so that a substring search matches only whole parts.
fn words(text: &str) -> String {
    format!("-{}-", text.replace(['_', ':'], "-"))
}

/// The attributes that are named after a primitive: `master-db`, `db-bootstrap`, `db_REPL_INFO`.
struct Names {
    own: String,
    /// The ids of other primitives in clones and bundles that contain this one's id, such as `drbd-db`. Attributes decide their
    /// promotion, so theirs are excluded.
    others: Vec<String>,
}

impl Names {
    fn of(primitive: &str, cib: &Cib) -> Self {
        let own = words(primitive);
        let has_instances = |one: &Resource<'_>| {
            let mut family = std::iter::successors(one.parent(), |parent| parent.parent());
            family.any(|parent| matches!(parent.kind(), ResourceKind::Clone | ResourceKind::Bundle))
        };
        let others = cib.primitives().filter(|one| one.id() != primitive).filter(has_instances);
        Self { others: others.map(|one| words(one.id())).filter(|other| other.contains(&own)).collect(), own }
    }

    fn contains(&self, name: &str) -> bool {
        let is_option = catalogue::CLUSTER.iter().any(|option| option.name == name)
            || options::find(options::CLUSTER_OPTIONS, options::canonical_property(name)).is_some();
        let is_of_failure = ["fail-count-", "last-failure-"].iter().any(|prefix| name.starts_with(prefix));
        let all = words(name);
        all != self.own
            && all.contains(&self.own)
            && !(is_option || is_of_failure || name.starts_with('#') || is_reserved(name))
            && !self.others.iter().any(|other| all.contains(other))
    }
}

/// Returns the configuration as XML without its version, the attributes that a primitive may set, and the sets that contain only
/// those.
fn without_attributes_of(names: &Names, mut cib: Cib) -> String {
    let is_own = |pair: &Element<'_>| {
        let is_plain = |name| names.contains(name) && !has_controls(name, pair.attribute("value"));
        // A reference would show the value of any other pair, also of a secret.
        pair.name() == "nvpair"
            && pair.attribute("id-ref").is_none()
            && pair.attribute("name").is_some_and(is_plain)
    };
    let sections = ["crm_config", "nodes"].into_iter().filter_map(|name| cib.section(name));
    let is_set = |set: &Element<'_>| matches!(set.name(), "cluster_property_set" | "instance_attributes");
    let mut void = Vec::new();
    for set in sections.flat_map(Element::descendants).filter(is_set) {
        match set.children().all(|pair| is_own(&pair)) && set.attribute("id-ref").is_none() {
            true => void.push(set.node()),
            false => void.extend(set.children().filter(is_own).map(Element::node)),
        }
    }
    void.into_iter().for_each(|part| cib.document_mut().remove(part));
    let root = cib.root().node();
    ["epoch", "num_updates"].iter().for_each(|name| cib.document_mut().set_attribute(root, name, "0"));
    cib.to_xml()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CIB: &str = r#"<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>
        <nodes><node id="1" uname="host1"/></nodes><resources><bundle id="box"><podman image="i"/><network control-port="3121"/>
        <primitive id="db" class="ocf" provider="test" type="db"/></bundle></resources><constraints/></configuration></cib>"#;

    fn ask(node: &str, request: Request) -> Result<Request, Refusal> {
        permitted(node, request, || Cib::parse(CIB).ok())
    }

    fn set(host: Option<&str>, name: &str) -> Request {
        let mode = hafen_api::AttributeMode::Value;
        Request::SetAttribute {
            host: host.map(str::to_owned),
            name: name.into(),
            value: None,
            dampen_ms: None,
            mode,
        }
    }

    fn change(old: &str, new: &str) -> Request {
        let after = CIB.replace(old, new).replace(r#" epoch="1""#, r#" epoch="2""#);
        let xml = Patchset::diff(&Cib::parse(CIB).unwrap(), &Cib::parse(&after).unwrap()).to_xml_compact();
        Request::Change {
            edits: without_digests(&[Edit::Patch { xml }]),
            without_quorum: false,
            origin: "the container box-0".into(),
            written: None,
        }
    }

    fn property(name: &str) -> Request {
        let set = format!(
            r#"<cluster_property_set id="s"><nvpair id="p" name="{name}" value="x"/></cluster_property_set>"#
        );
        change("<crm_config/>", &format!("<crm_config>{set}</crm_config>"))
    }

    #[test]
    fn every_request_is_played_by_a_remote_node_and_a_container() {
        let rows = include_str!("../../../../core/api/tests/rights.txt")
            .lines()
            .filter(|line| !line.starts_with('#'));
        for (who, json) in rows.filter_map(|line| line.split_once(' ')) {
            for (column, node) in [('r', "far"), ('c', "box-0")] {
                assert_eq!(
                    ask(node, serde_json::from_str(json).unwrap()).is_ok(),
                    who.contains(column),
                    "{node}: {json}"
                );
            }
        }
        let reference = r#"uname="host1"><instance_attributes id="s"><nvpair id-ref="other" name="db-x"/></instance_attributes></node>"#;
        assert_eq!(ask("box-0", change(r#"uname="host1"/>"#, reference)), Err(Refusal::Denied));
    }

    #[test]
    fn a_node_changes_nothing_but_its_own_attributes() {
        assert_eq!(ask("far", set(None, "a")), Ok(set(Some("far"), "a")));
        let disguised = Request::As { user: "root".into(), body: Box::new(Request::Status) };
        for request in
            [set(Some("host1"), "master-db"), property("db_REPL_INFO"), disguised, Request::Shutdown]
        {
            assert_eq!(ask("far", request), Err(Refusal::Denied));
        }
    }

    #[test]
    fn a_container_sets_only_what_is_named_after_its_primitive() {
        let of_host = |name: &str| {
            let set = format!(
                r#"<instance_attributes id="s"><nvpair id="p" name="{name}" value="x"/></instance_attributes>"#
            );
            change(r#"uname="host1"/>"#, &format!(r#"uname="host1">{set}</node>"#))
        };
        for request in [set(Some("host1"), "master-db"), property("db_REPL_INFO"), of_host("db-data-status")]
        {
            assert_eq!(ask("box-0", request.clone()), Ok(request));
        }
        let others =
            [set(Some("host1"), "terminate"), set(Some("host1"), "master-mongodb"), of_host("standby")];
        for request in
            others.into_iter().chain([property("stonith-enabled"), change(r#"image="i""#, r#"image="db-x""#)])
        {
            assert_eq!(ask("box-0", request), Err(Refusal::Denied));
        }
    }

    #[test]
    fn a_node_cannot_pose_as_a_host_or_write_to_terminals() {
        for name in ["#kind", "#uname", "#shutdown-all", "#hafen-alerts", "a\nb", "a\u{1b}[2J"] {
            assert_eq!(ask("far", set(None, name)), Err(Refusal::Denied), "{name}");
        }
        assert!(ask("far", set(None, "#health-cpu")).is_ok());
    }

    #[test]
    fn a_container_gains_nothing_by_the_id_of_its_primitive() {
        let other = r#"</bundle><clone id="c"><primitive id="drbd-db" class="ocf" provider="linbit" type="drbd"/></clone>"#;
        let cib = Cib::parse(&CIB.replace("</bundle>", other)).unwrap();
        for name in ["master-drbd-db", "fail-count-db#start_0", "last-failure-db#start_0", "#health-db"] {
            assert!(!Names::of("db", &cib).contains(name), "{name}");
        }
        assert!(Names::of("db", &cib).contains("master-db"));
        let options = options::OWN_OPTIONS.iter().chain(options::ALIASES).map(|(name, _)| *name);
        for name in options.chain(["hafen-remote"]) {
            assert!(name.split('-').all(|word| !Names::of(word, &cib).contains(name)), "{name}");
        }
    }

    #[test]
    fn a_file_system_named_after_the_database_takes_none_of_its_attributes() {
        let other =
            r#"</bundle><primitive id="db-data" class="ocf" provider="heartbeat" type="Filesystem"/>"#;
        assert!(
            Names::of("db", &Cib::parse(&CIB.replace("</bundle>", other)).unwrap())
                .contains("db-data-status")
        );
    }

    #[test]
    fn a_container_does_not_choose_its_author() {
        let mut forged = property("db_REPL_INFO");
        if let Request::Change { origin, .. } = &mut forged {
            *origin = "root: crm".into();
        }
        assert_eq!(ask("box-0", forged), Ok(property("db_REPL_INFO")));
    }
}
