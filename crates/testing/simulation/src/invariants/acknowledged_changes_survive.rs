//! `acknowledged_changes_survive`: a change that was acknowledged to a client is in the configuration of every later coordinator,
//! until a client changes it again.
//!
//! This is not checked in clusters whose clients override a missing quorum. With fencing disabled, each partition treats the
//! other hosts as off, so a change counts only if a majority of the hosts was present. A change acknowledged before an operator
//! proceeds without a host may be lost, because only that host may have had it.

use hafen_cib::Cib;

use crate::clients::{Clients, Key, Value, describe_value};

/// The value of a key in a configuration.
pub fn value_of(cib: &Cib, key: &Key) -> Value {
    match key {
        Key::Attribute { node, name } => {
            let nodes = cib.nodes()?;
            let node = nodes.children().find(|one| one.attribute("uname") == Some(node))?;
            let pairs = node.descendants().filter(|one| one.name() == "nvpair");
            let mut named = pairs.filter(|one| one.attribute("name") == Some(name));
            named.next()?.attribute("value").map(str::to_owned)
        }
        Key::Element { id, attribute } => {
            let element = cib.document().by_id(id)?;
            match attribute {
                Some(attribute) => element.attribute(attribute).map(str::to_owned),
                None => Some(String::new()),
            }
        }
        Key::Meta { resource, name } => {
            let resource = cib.resource(resource)?.element();
            let metas = resource.children().filter(|one| one.name() == "meta_attributes");
            let mut pairs = metas.flat_map(|meta| meta.children());
            pairs.find(|one| one.attribute("name") == Some(name))?.attribute("value").map(str::to_owned)
        }
    }
}

/// Checks that a configuration contains every change acknowledged before `before_us`. Returns a description of the first missing
/// one.
pub fn acknowledged_changes_survive(
    clients: &Clients,
    cib: &Cib,
    whose: &str,
    before_us: u64,
) -> Option<String> {
    for (key, known) in &clients.ledger {
        let Some((acknowledged, at_us)) = &known.acknowledged else { continue };
        if *at_us >= before_us
            || clients.is_void(key)
            || clients.pending().any(|(_, pending)| pending.key == *key)
        {
            continue;
        }
        let found = value_of(cib, key);
        if found != *acknowledged && !known.possible.contains(&found) {
            return Some(format!(
                "{key} is {} in the configuration of {whose}, and {} was acknowledged",
                describe_value(&found),
                describe_value(acknowledged)
            ));
        }
    }
    None
}
