//! Embeds an XML snippet in a CIB, and builds a cluster with the objects that it refers to.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use regex_lite::Regex;

use super::stage::Files;

/// Enclosing elements for each element name, outermost first.
const PLACES: &[(&str, &[&str])] = &[
    ("cib", &[]),
    ("configuration", &["cib"]),
    ("crm_config", &["cib", "configuration"]),
    ("nodes", &["cib", "configuration"]),
    ("resources", &["cib", "configuration"]),
    ("constraints", &["cib", "configuration"]),
    ("rsc_defaults", &["cib", "configuration"]),
    ("op_defaults", &["cib", "configuration"]),
    ("acls", &["cib", "configuration"]),
    ("tags", &["cib", "configuration"]),
    ("fencing-topology", &["cib", "configuration"]),
    ("cluster_property_set", &["cib", "configuration", "crm_config"]),
    ("node", &["cib", "configuration", "nodes"]),
    ("primitive", &["cib", "configuration", "resources"]),
    ("template", &["cib", "configuration", "resources"]),
    ("group", &["cib", "configuration", "resources"]),
    ("clone", &["cib", "configuration", "resources"]),
    ("bundle", &["cib", "configuration", "resources"]),
    ("rsc_location", &["cib", "configuration", "constraints"]),
    ("rsc_colocation", &["cib", "configuration", "constraints"]),
    ("rsc_order", &["cib", "configuration", "constraints"]),
    ("rsc_ticket", &["cib", "configuration", "constraints"]),
    ("resource_set", &["cib", "configuration", "constraints", "rsc_order id=\"order\""]),
    ("rule", &["cib", "configuration", "constraints", "rsc_location id=\"place\" rsc=\"A\""]),
    (
        "nvpair",
        &[
            "cib",
            "configuration",
            "resources",
            "primitive id=\"device\" class=\"stonith\" type=\"null\"",
            "instance_attributes id=\"device-params\"",
        ],
    ),
    ("node_state", &["cib", "status"]),
    ("transient_attributes", &["cib", "status", "node_state id=\"1\" uname=\"node1\""]),
    (
        "lrm_resource",
        &["cib", "status", "node_state id=\"1\" uname=\"node1\"", "lrm id=\"1\"", "lrm_resources"],
    ),
];
/// Enclosing elements for a rule with a resource or operation expression.
const DEFAULTS: &[&str] = &["cib", "configuration", "op_defaults", "meta_attributes id=\"defaults\""];
/// Time at which rules are evaluated: a Monday morning in March.
const DATE: &str = "2005-03-07 10:30:00Z";

/// Returns the initial files and the commands for a snippet, or `None` if it is not part of a CIB.
pub(crate) fn played(snippet: &str) -> Option<(Files, Vec<String>)> {
    let snippet = snippet.trim_start();
    let name =
        snippet.trim_start_matches('<').split(|sign: char| !(sign.is_alphanumeric() || "_-".contains(sign)));
    let name = name.into_iter().next().unwrap_or_default();
    let &(_, mut around) = PLACES.iter().find(|(element, _)| *element == name)?;
    if name == "rule" && (snippet.contains("<rsc_expression") || snippet.contains("<op_expression")) {
        around = DEFAULTS;
    }
    let opened: String = around.iter().map(|element| format!("<{element}>")).collect();
    let element = |tag: &&str| tag.split(' ').next().unwrap_or_default().to_owned();
    let closed: String = around.iter().rev().map(|tag| format!("</{}>", element(tag))).collect();
    let whole = format!("{opened}{snippet}{closed}\n");
    let loaded = if name == "cib" { "--replace" } else { "--modify --allow-create" };
    let mut commands = vec![
        format!("cibadmin {loaded} --xml-file snippet.xml"),
        "crm_verify --verbose --xml-file cib.xml".to_owned(),
        "crm_simulate --simulate --xml-file cib.xml".to_owned(),
    ];
    for rule in found(r#"<rule[^>]* id="([^"]+)""#, snippet) {
        commands.push(format!("crm_rule --check --rule '{rule}' --date '{DATE}'"));
    }
    let files = [("cib.xml", cluster(&whole)), ("snippet.xml", whole)];
    Some((files.map(|(name, text)| (name.to_owned(), text.into_bytes())).into(), commands))
}

/// Returns the distinct matches of the pattern's first group.
fn found(pattern: &str, text: &str) -> BTreeSet<String> {
    let pattern = Regex::new(pattern).expect("a pattern");
    pattern.captures_iter(text).map(|found| found[1].to_owned()).collect()
}

/// Returns a CIB with two hosts, the hosts that the snippet names, and the resources that it refers to but does not define.
fn cluster(snippet: &str) -> String {
    let mut hosts = found(r#" (?:node|target)="([^"]+)""#, snippet);
    hosts.extend(["node1".to_owned(), "node2".to_owned()]);
    let (mut nodes, mut states) = (String::new(), String::new());
    for (number, host) in (1..).zip(&hosts) {
        let _ = write!(nodes, "<node id=\"{number}\" uname=\"{host}\"/>");
        let _ = write!(
            states,
            "<node_state id=\"{number}\" uname=\"{host}\" in_ccm=\"true\" crmd=\"online\" join=\"member\" \
             expected=\"member\"/>"
        );
    }
    let had = found(r#"<(?:primitive|template|group|clone|bundle|tag)\b[^>]* id="([^"]+)""#, snippet);
    let mut named = found(r#" (?:rsc|with-rsc|with|first|then)="([^"]+)""#, snippet);
    named.extend(found(r#"<(?:resource_ref|obj_ref)[^>]* id="([^"]+)""#, snippet));
    let mut resources = String::new();
    for name in named.difference(&had) {
        let agent = "class=\"ocf\" provider=\"pacemaker\"";
        let _ = if snippet.contains("Promoted") {
            write!(
                resources,
                "<clone id=\"{name}\"><meta_attributes id=\"{name}-meta\"><nvpair id=\"{name}-promotable\" \
                 name=\"promotable\" value=\"true\"/></meta_attributes>\
                 <primitive id=\"{name}-one\" {agent} type=\"Stateful\"/></clone>"
            )
        } else {
            write!(resources, "<primitive id=\"{name}\" {agent} type=\"Dummy\"/>")
        };
    }
    for name in found(r#" template="([^"]+)""#, snippet).difference(&had) {
        let _ = write!(
            resources,
            "<template id=\"{name}\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/>"
        );
    }
    format!(
        "<cib crm_feature_set=\"3.20.0\" validate-with=\"pacemaker-4.0\" epoch=\"1\" num_updates=\"0\" \
         admin_epoch=\"0\" have-quorum=\"1\"><configuration><crm_config/><nodes>{nodes}</nodes>\
         <resources>{resources}<primitive id=\"fencing\" class=\"stonith\" type=\"null\"/></resources>\
         <constraints/></configuration><status>{states}</status></cib>\n"
    )
}
