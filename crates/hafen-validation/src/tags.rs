//! Tags, where resources are expected.

use hafen_cib::{Cib, Element};

/// The resources of a tag. Any other id stands for itself.
pub fn resources<'a>(cib: &'a Cib, id: &'a str) -> Vec<&'a str> {
    let tag = cib.document().all_by_id(id).into_iter().find(|one| one.name() == "tag");
    let tagged = tag.into_iter().flat_map(Element::children).filter_map(Element::id);
    let tagged: Vec<&str> = tagged.filter(|id| cib.resource(id).is_some()).collect();
    if tagged.is_empty() { vec![id] } else { tagged }
}

/// The ids with each tag replaced by its resources, each once.
pub fn expand<'a>(cib: &'a Cib, ids: impl IntoIterator<Item = &'a str>) -> Vec<&'a str> {
    let mut seen = std::collections::BTreeSet::new();
    ids.into_iter().flat_map(|id| resources(cib, id)).filter(|id| seen.insert(*id)).collect()
}
