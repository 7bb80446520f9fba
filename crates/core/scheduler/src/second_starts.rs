//! Finds resources that importing a CIB file would start a second time. The file's status section may show that a resource runs
//! on an unjoined remote or guest node, but the importing cluster discards that section.

use hafen_cib::{Cib, Element};

use crate::date::Seconds;
use crate::input::status::base_name;
use crate::model::Variant;
use crate::run::{Options, unpack};

/// Limit of resources named in the message.
const NAMED_MAXIMUM: usize = 10;

/// The reason to reject a configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecondStarts {
    /// Names the resources that would start twice, and the nodes that they may run on.
    pub message: String,
    /// The suggested fix.
    pub hint: String,
}

/// Finds resources that may run on a remote or guest node according to `status`, and that hosts would start once that section is
/// discarded. Cluster-wide maintenance mode is ignored, because they would all start when it ends. `now` is in seconds since
/// 1970.
#[must_use]
pub fn second_starts(cib: &Cib, status: Element<'_>, now: u64) -> Option<SecondStarts> {
    if !status.descendants().any(|element| element.name() == "lrm_rsc_op") {
        return None;
    }
    let now = Seconds::try_from(now).unwrap_or(Seconds::MAX);
    let mut without = cib.clone();
    if let Some(old) = without.status().map(Element::node) {
        without.document_mut().remove(old);
    }
    let mut with = without.clone();
    let root = with.root().node();
    with.document_mut().append_copy(root, status);
    let with_status = unpack(&with, now, Options::default());
    let places = with_status.remote_places();
    if places.is_empty() {
        return None;
    }
    let mut cluster = unpack(&without, now, Options::default());
    cluster.unpack_constraints();
    cluster.leave_remote_nodes_alone();
    let would_start = |name: &str| {
        cluster.resources.iter().any(|known| {
            let flag =
                |name: &str| known.meta.get(name).and_then(|value| hafen_cib::values::parse_boolean(value));
            known.variant == Variant::Primitive
                && base_name(&known.id) == name
                && !known.left_alone
                && !flag("maintenance").unwrap_or(false)
                && flag("is-managed").unwrap_or(cluster.properties.managed_default)
        })
    };
    let found: Vec<(&str, String)> = places.into_iter().filter(|(name, _)| would_start(name)).collect();
    let (first, place) = found.first()?;
    let more = found.len().saturating_sub(NAMED_MAXIMUM);
    let mut also: Vec<String> = found
        .iter()
        .take(NAMED_MAXIMUM)
        .skip(1)
        .map(|(name, place)| format!("{name} on the {place}"))
        .collect();
    if more > 0 {
        also.push(format!("{more} more"));
    }
    let also = also.iter().map(|one| format!(", {one}")).collect::<String>();
    let them = if found.len() == 1 { *first } else { "them" };
    Some(SecondStarts {
        message: format!(
            "{first} may run on the {place}{also}, says the file's status section. That node has not joined, and Hafen \
             would start {them} on a host as well"
        ),
        hint: format!("Set is-managed=false for {them} first, or stop {them} there and save the file again"),
    })
}
