//! Rewrites a fence agent's metadata as Pacemaker's fencer presents it to configuration tools. The cluster supplies the target
//! and the action, so those parameters are not required. Every device also has `start` and `stop`.

use hafen_cib::xml::{escaped_content, escaped_value};
use hafen_cib::{Document, Element};

/// Parameters that the cluster fills in.
const FILLED_IN: [&str; 3] = ["action", "plug", "port"];
/// Actions that the cluster implements for every device.
const OWN_ACTIONS: [&str; 2] = ["stop", "start"];
/// The timeout that Pacemaker advertises for `OWN_ACTIONS`.
const OWN_TIMEOUT: &str = "20s";

/// Returns the rewritten metadata. Text that is not XML is returned unchanged.
pub fn rewrite_like_fencer(xml: &str) -> String {
    let Ok(mut document) = Document::parse(xml) else { return xml.to_owned() };
    complete(&mut document);
    let mut text = String::new();
    write(&mut text, document.root(), 0);
    text
}

fn complete(document: &mut Document) {
    let root = document.root();
    let parameters = root.child("parameters").into_iter().flat_map(|list| list.children_named("parameter"));
    let filled_in: Vec<_> = parameters
        .filter(|parameter| parameter.attribute("name").is_some_and(|name| FILLED_IN.contains(&name)))
        .map(|parameter| parameter.node())
        .collect();
    let actions = root.child("actions");
    let has = |name: &str| {
        let named = |action: Element<'_>| action.attribute("name") == Some(name);
        actions.is_some_and(|list| list.children_named("action").any(named))
    };
    let missing: Vec<&str> = OWN_ACTIONS.into_iter().filter(|name| !has(name)).collect();
    let actions = actions.map(|list| list.node());
    for parameter in filled_in {
        document.set_attribute(parameter, "required", "0");
    }
    let Some(actions) = actions else { return };
    for name in missing {
        let action = document.append_element(actions, "action");
        document.set_attribute(action, "name", name);
        document.set_attribute(action, "timeout", OWN_TIMEOUT);
    }
}

fn write(text: &mut String, element: Element<'_>, depth: usize) {
    let margin = "  ".repeat(depth);
    *text += &format!("{margin}<{}", element.name());
    for (name, value) in element.attributes() {
        *text += &format!(" {name}=\"{}\"", escaped_value(value));
    }
    let content = element.text();
    if content.trim().is_empty() && element.children().next().is_none() {
        *text += "/>\n";
        return;
    }
    *text += ">\n";
    if !content.trim().is_empty() {
        *text += &format!("{margin}  {}\n", escaped_content(content.trim()));
    }
    for child in element.children() {
        write(text, child, depth + 1);
    }
    *text += &format!("{margin}</{}>\n", element.name());
}

#[cfg(test)]
mod tests {
    use super::rewrite_like_fencer;

    #[test]
    fn what_the_cluster_fills_in_is_not_required() {
        let rewritten = rewrite_like_fencer(
            "<?xml version=\"1.0\" ?>\n<resource-agent name=\"fence_x\"><longdesc>a &amp; b</longdesc><parameters>\
             <parameter name=\"plug\" unique=\"0\" required=\"1\" obsoletes=\"port\"><content type=\"string\"/></parameter>\
             <parameter name=\"ip\" required=\"1\"/></parameters><actions><action name=\"start\"/></actions></resource-agent>",
        );
        // As Pacemaker 3.0's crm_resource --show-metadata writes it.
        let expected = "<resource-agent name=\"fence_x\">\n  <longdesc>\n    a &amp; b\n  </longdesc>\n  <parameters>\n    \
                        <parameter name=\"plug\" unique=\"0\" required=\"0\" obsoletes=\"port\">\n      \
                        <content type=\"string\"/>\n    </parameter>\n    <parameter name=\"ip\" required=\"1\"/>\n  \
                        </parameters>\n  <actions>\n    <action name=\"start\"/>\n    \
                        <action name=\"stop\" timeout=\"20s\"/>\n  </actions>\n</resource-agent>\n";
        assert_eq!(rewritten, expected);
        assert_eq!(rewrite_like_fencer("no XML"), "no XML");
    }
}
