//! What a configuration would start a second time: a file's status section may say that it runs on a node without a cluster
//! stack, and the cluster that takes the configuration in does not keep that section.

use hafen_cib::{Cib, Element};

use crate::date::Seconds;
use crate::input::status::base_name;
use crate::model::Variant;
use crate::run::{Options, unpack};

/// So many resources are named.
const NAMED_MAXIMUM: usize = 10;

/// Why a configuration must not be taken in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecondStarts {
    /// What would be started a second time, and where it may run.
    pub message: String,
    /// What to do about it.
    pub mend: String,
}

/// Resources that may run on a remote or guest node, as `status` says, and that hosts would start without that section.
/// Maintenance of the whole cluster does not count: when it ends, all of them would start. `now` is in seconds since 1970.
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
    let told = unpack(&with, now, Options::default());
    let places = told.remote_places();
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
        mend: format!("Set is-managed=false for {them} first, or stop {them} there and save the file again"),
    })
}
