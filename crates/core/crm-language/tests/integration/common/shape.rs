//! Normalizes a configuration, so that it can be compared regardless of its inner ids.

use std::collections::BTreeMap;

use hafen_cib::{Cib, Element};

/// Maps an id to the position of its element: the top-level object's id and the index within it. Used to compare `id-ref` values.
type PositionsById<'c> = BTreeMap<&'c str, String>;

/// Returns the objects of all sections as sorted texts, without the ids inside them.
pub fn shape(cib: &Cib) -> Vec<String> {
    let objects = || cib.configuration().into_iter().flat_map(Element::children).flat_map(Element::children);
    let mut places = PositionsById::new();
    for object in objects() {
        let above = object.id().unwrap_or("");
        for (at, element) in ordered(object).into_iter().enumerate() {
            places.extend(element.id().map(|id| (id, format!("{above}/{at}"))));
        }
    }
    let mut shapes: Vec<String> = objects()
        .map(|object| {
            let mut text = String::new();
            write(object, true, &places, &mut text);
            text
        })
        .collect();
    shapes.sort();
    shapes
}

fn is_member(element: &Element<'_>) -> bool {
    matches!(element.name(), "primitive" | "group")
}

/// Returns the children with the member resources last, because their position among the attribute lists does not matter.
fn children(element: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    let lists = element.children().filter(|child| !is_member(child));
    lists.chain(element.children().filter(is_member))
}

/// Returns an element and all its descendants, in the order of [`children`].
fn ordered(element: Element<'_>) -> Vec<Element<'_>> {
    std::iter::once(element).chain(children(element).flat_map(ordered)).collect()
}

fn write(element: Element<'_>, top: bool, places: &PositionsById<'_>, into: &mut String) {
    let keeps_id = top
        || is_member(&element)
        || matches!(element.name(), "resource_ref" | "obj_ref" | "role" | "role_ref");
    let mut attributes: Vec<(&str, &str)> = element
        .attributes()
        .filter(|(name, _)| keeps_id && element.name() != "fencing-level" || *name != "id")
        .map(|(name, value)| match places.get(value).filter(|_| name == "id-ref") {
            Some(place) => (name, place.as_str()),
            None => (name, value),
        })
        .collect();
    attributes.retain(|(name, value)| element.name() != "node" || (*name, *value) != ("type", "member"));
    // Drop attributes that have their default value.
    let for_strings = matches!(element.attribute("operation"), Some("eq" | "ne"));
    attributes.retain(|pair| *pair != ("boolean-op", "and") && !(for_strings && *pair == ("type", "string")));
    attributes.sort_unstable();
    *into += &format!("<{} {attributes:?}", element.name());
    for child in children(element) {
        write(child, false, places, into);
    }
    into.push('>');
}
