//! Expands tags into their resources.

use hafen_cib::{Cib, Element};

/// Returns the resources of a tag. Any other ID is returned unchanged.
pub fn resources<'a>(cib: &'a Cib, id: &'a str) -> Vec<&'a str> {
    let tag = cib.document().all_by_id(id).into_iter().find(|one| one.name() == "tag");
    let tagged = tag.into_iter().flat_map(Element::children).filter_map(Element::id);
    let tagged: Vec<&str> = tagged.filter(|id| cib.resource(id).is_some()).collect();
    if tagged.is_empty() { vec![id] } else { tagged }
}

/// Replaces each tag by its resources, and removes duplicates.
pub fn expand<'a>(cib: &'a Cib, ids: impl IntoIterator<Item = &'a str>) -> Vec<&'a str> {
    let mut seen = std::collections::BTreeSet::new();
    ids.into_iter().flat_map(|id| resources(cib, id)).filter(|id| seen.insert(*id)).collect()
}
