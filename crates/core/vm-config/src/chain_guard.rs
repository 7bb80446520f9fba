//! Keeps an older configuration from bringing back the disks that a VM had earlier.
//!
//! A snapshot, a move or a restore changes which files have a VM's latest writes. An undo or a load would name the earlier files, and
//! the next failover would start from them. So a definition counts such changes in its generation, and the coordinator applies this
//! rule to every request: a generation never decreases, and the layers change only with it. The generation of a removed VM is kept
//! in a property, which no request can change.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Read;

use hafen_cib::views::Resource;
use hafen_cib::{Cib, Document, Element};

use crate::{DEFINITION, DEFINITION_BYTES_MAXIMUM, DomainId, unpack};

/// The XML namespace of the element in a domain's metadata that has the generation and the snapshots.
pub const NAMESPACE: &str = "urn:hafen:chain:1";
/// Precedes that element in xl's configuration.
pub const XL_PREFIX: &str = "# hafen-chain: ";
/// Precedes the UUID in the name of the property that has a removed VM's generation.
pub const REMOVED_PREFIX: &str = "hafen-removed-vm-";
/// Limit of the removed VMs that are remembered.
const REMOVED_MAXIMUM: usize = 256;

/// The reason why a change is refused, with the VM's resource id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OldChain {
    /// The definition has an earlier generation, or the VM has lost its definition.
    Earlier(String),
    /// The definition has other layers or snapshots in the same generation.
    Changed(String),
    /// The definition has an earlier generation than the VM had when it was removed.
    Removed(String),
}

impl fmt::Display for OldChain {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Earlier(vm) | Self::Removed(vm) => write!(
                out,
                "this definition of {vm} is from before a snapshot, a move or a restore of its disks, so {vm} would lose its latest writes"
            ),
            Self::Changed(vm) => {
                write!(out, "this change gives {vm} other disks or snapshots than it has now")
            }
        }
    }
}

impl OldChain {
    pub fn hint(&self) -> String {
        match self {
            Self::Earlier(vm) | Self::Changed(vm) => format!(
                "Keep the current value of its meta attribute `{DEFINITION}`, and change its hardware with `hafen vm edit {vm}`"
            ),
            Self::Removed(_) => {
                "Use the definition that it had when it was removed. To make a new VM of these files, \
                                 give it another UUID"
                    .to_owned()
            }
        }
    }
}

/// The parts of a definition that the rule is about.
#[derive(Default)]
struct Record {
    generation: u64,
    /// The XML of the element with the generation.
    element: String,
    /// The paths of each disk's layers, the top one first, by its target.
    disks: BTreeMap<String, Vec<String>>,
    /// The targets of the disks with snapshots.
    held: Vec<String>,
}

fn layers(disk: Element<'_>) -> Option<(String, Vec<String>)> {
    let sources = std::iter::successors(Some(disk), |one| one.child("backingStore"))
        .filter_map(|one| one.child("source"));
    let paths = sources.filter_map(|source| source.attribute("file").or(source.attribute("dev")));
    Some((disk.child("target")?.attribute("dev")?.to_owned(), paths.map(str::to_owned).collect()))
}

impl Record {
    /// Reads the value of [`DEFINITION`]. `None` if it has no generation.
    fn unpack(packed: &str) -> Option<Self> {
        let mut text = String::new();
        unpack(packed).ok()?.take(4 * DEFINITION_BYTES_MAXIMUM as u64).read_to_string(&mut text).ok()?;
        let text =
            Some(text.trim_start_matches('\u{feff}').trim()).filter(|text| text.contains(NAMESPACE))?;
        let xml = match text.starts_with('<') {
            true => text,
            false => text.lines().find_map(|line| line.strip_prefix(XL_PREFIX))?,
        };
        let document = Document::parse(xml).ok()?;
        let root = document.root();
        let mut candidates = root.children_named("metadata").flat_map(Element::children).chain([root]);
        let chain = candidates.find(|one| one.attribute("xmlns:hafen") == Some(NAMESPACE))?;
        let disks = root.children_named("devices").flat_map(|all| all.children_named("disk"));
        let is_written = |disk: &Element<'_>| {
            disk.attribute("device") != Some("cdrom") && disk.child("readonly").is_none()
        };
        let held = chain
            .descendants()
            .filter(|one| one.name() == "hafen:layer")
            .filter_map(|one| one.attribute("disk"));
        Some(Self {
            generation: chain.attribute("generation")?.parse().ok()?,
            element: chain.to_xml_compact(),
            disks: disks.filter(is_written).filter_map(layers).collect(),
            held: held.map(str::to_owned).collect(),
        })
    }

    fn must_precede(&self, next: &Self, vm: &str) -> Result<(), OldChain> {
        if next.generation != self.generation {
            return if next.generation > self.generation {
                Ok(())
            } else {
                Err(OldChain::Earlier(vm.to_owned()))
            };
        }
        // Disks without snapshots may be added and removed.
        let is_kept = |(target, layers): (&String, &Vec<String>)| match next.disks.get(target) {
            theirs if self.held.contains(target) => theirs == Some(layers),
            theirs => theirs.is_none_or(|theirs| theirs.first() == layers.first()),
        };
        let is_same = self.element == next.element && self.disks.iter().all(is_kept);
        if is_same { Ok(()) } else { Err(OldChain::Changed(vm.to_owned())) }
    }
}

fn uuid_of(packed: &str) -> Option<String> {
    DomainId::unpack(packed)?.uuid.filter(|uuid| uuid.bytes().all(|digit| digit.is_ascii_hexdigit()))
}

fn removed_pairs(cib: &Cib) -> impl Iterator<Item = (Element<'_>, &str)> {
    let pairs = cib.crm_config().into_iter().flat_map(Element::children).flat_map(Element::children);
    pairs.filter_map(|pair| Some((pair, pair.attribute("name")?.strip_prefix(REMOVED_PREFIX)?)))
}

/// The UUIDs and generations of removed VMs, the oldest first.
fn removed(cib: &Cib) -> Vec<(String, u64)> {
    let pairs = removed_pairs(cib);
    pairs.filter_map(|(pair, uuid)| Some((uuid.to_owned(), pair.attribute("value")?.parse().ok()?))).collect()
}

/// Returns the generation that the VM with this UUID had when it was removed.
pub fn removed_generation(cib: &Cib, uuid: &str) -> Option<u64> {
    removed(cib).into_iter().find_map(|(other, generation)| (other == uuid).then_some(generation))
}

/// Returns the resources of `one` with their definitions, except those that have the same in `other`.
fn differing<'c>(one: &'c Cib, other: &Cib) -> Vec<(&'c str, &'c str)> {
    let defined = one.primitives().filter_map(|vm: Resource<'c>| Some((vm.id(), vm.meta(DEFINITION)?)));
    defined
        .filter(|(id, packed)| other.resource(id).and_then(|vm| vm.meta(DEFINITION)) != Some(*packed))
        .collect()
}

/// Applies the rule to a change. Returns the removed VMs that must be remembered after it.
fn judge(before: &Cib, after: &Cib) -> Result<Vec<(String, u64)>, OldChain> {
    let mut gone = removed(before);
    let old = differing(before, after).into_iter();
    let old: Vec<_> =
        old.filter_map(|(id, packed)| Some((id, Record::unpack(packed)?, uuid_of(packed)))).collect();
    if old.is_empty() && gone.is_empty() {
        return Ok(gone);
    }
    let new = differing(after, before).into_iter();
    let new: Vec<_> =
        new.map(|(id, packed)| (id, Record::unpack(packed).unwrap_or_default(), uuid_of(packed))).collect();
    for (id, record, uuid) in &new {
        if let Some(at) = gone.iter().position(|(other, _)| Some(other) == uuid.as_ref())
            && gone.remove(at).1 > record.generation
        {
            return Err(OldChain::Removed((*id).to_owned()));
        }
    }
    for (id, record, uuid) in old {
        // A VM that is renamed keeps its UUID.
        let mut successors =
            new.iter().filter(|one| one.0 == id || uuid.is_some() && one.2 == uuid).peekable();
        if successors.peek().is_none() && after.resource(id).is_some() {
            return Err(OldChain::Earlier(id.to_owned()));
        }
        successors.try_for_each(|(id, next, _)| record.must_precede(next, id))?;
        if let Some(uuid) = uuid.filter(|uuid| new.iter().all(|one| one.2.as_ref() != Some(uuid))) {
            gone.retain(|(other, _)| *other != uuid);
            gone.push((uuid, record.generation));
        }
    }
    gone.drain(..gone.len().saturating_sub(REMOVED_MAXIMUM));
    Ok(gone)
}

/// Refuses a change that brings an old chain back. Clients use it for their previews.
pub fn check(before: &Cib, after: &Cib) -> Result<(), OldChain> {
    judge(before, after).map(drop)
}

/// Like [`check`], and gives `after` the properties of the removed VMs, whatever the request has done to them.
pub fn enforce(before: &Cib, after: &mut Cib) -> Result<(), OldChain> {
    let gone = judge(before, after)?;
    if removed(after) != gone {
        let pairs: Vec<_> = removed_pairs(after).map(|(pair, _)| pair.node()).collect();
        pairs.into_iter().for_each(|pair| after.document_mut().remove(pair));
        for (uuid, generation) in gone {
            after.set_property(&format!("{REMOVED_PREFIX}{uuid}"), &generation.to_string());
        }
    }
    Ok(())
}
