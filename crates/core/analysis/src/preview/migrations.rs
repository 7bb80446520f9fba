//! Rewrites the histories of live migrations in progress to what they will be afterwards.
//!
//! The scheduler takes a migrating VM for one that runs twice, and plans a restart. The cluster finishes the migration first.

use std::borrow::Cow;

use hafen_cib::{Cib, Element};

/// The attributes of a record that tell when it was made, and with which parameters.
const INHERITED: [&str; 4] = ["last-rc-change", "op-digest", "op-force-restart", "op-restart-digest"];

/// A resource's histories on the two hosts of its migration.
struct Migration<'a> {
    source: Element<'a>,
    target: Element<'a>,
}

fn is_online(state: &Element<'_>) -> bool {
    !matches!(state.attribute("crmd"), Some("offline" | "0"))
        && !matches!(state.attribute("in_ccm"), Some("false" | "0"))
}

fn histories(state: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    state.children_named("lrm").flat_map(Element::children).flat_map(Element::children)
}

fn is_pending(record: Element<'_>) -> bool {
    record.attribute("op-status") == Some("-1")
}

/// Returns the record of an operation that is pending or has succeeded.
fn find_record<'a>(history: Element<'a>, operation: &str) -> Option<Element<'a>> {
    let has_succeeded =
        |one: Element<'_>| one.attribute("op-status") == Some("0") && one.attribute("rc-code") == Some("0");
    history.children().find(|one| {
        one.attribute("operation") == Some(operation) && (is_pending(*one) || has_succeeded(*one))
    })
}

/// Returns the migration from this history's host, if one of its three operations is pending and its target is online.
fn in_progress<'a>(cib: &'a Cib, source: Element<'a>) -> Option<Migration<'a>> {
    let departure = find_record(source, "migrate_to")?;
    let host = departure.attribute("migrate_target")?;
    let state = cib.node_states().filter(is_online).find(|state| state.attribute("uname") == Some(host))?;
    let target = histories(state).find(|history| history.id() == source.id())?;
    let is_stopping = find_record(source, "stop").is_some_and(is_pending);
    let is_ending =
        find_record(target, "migrate_from").is_some_and(|arrival| is_pending(arrival) || is_stopping);
    (is_pending(departure) || is_ending).then_some(Migration { source, target })
}

/// Returns the CIB with each migrating resource stopped on its source and started on its target.
pub(super) fn completed(cib: &Cib) -> Cow<'_, Cib> {
    let mut changed = Cow::Borrowed(cib);
    let all = cib.node_states().filter(is_online).flat_map(histories);
    for Migration { source, target } in all.filter_map(|history| in_progress(cib, history)) {
        // A pending record does not say which parameters can be reloaded.
        let records =
            ["migrate_to", "start", "migrate_from"].into_iter().filter_map(|name| find_record(source, name));
        let newest = records.max_by_key(|one| one.attribute("call-id").and_then(|id| id.parse::<i64>().ok()));
        let inherited =
            INHERITED.map(|name| newest.and_then(|one| one.attribute(name)).map(|value| (name, value)));
        let id = format!("{}_last_0", source.id().unwrap_or_default());
        let document = changed.to_mut().document_mut();
        for (history, operation) in [(source, "stop"), (target, "start")] {
            document.clear(history.node());
            let record = document.append_element(history.node(), "lrm_rsc_op");
            let own = [
                ("id", id.as_str()),
                ("operation", operation),
                ("call-id", "1"),
                ("rc-code", "0"),
                ("op-status", "0"),
                ("interval", "0"),
                ("transition-key", "1:1:0:00000000-0000-0000-0000-000000000000"),
            ];
            for (name, value) in own.into_iter().chain(inherited.into_iter().flatten()) {
                document.set_attribute(record, name, value);
            }
        }
    }
    changed
}
