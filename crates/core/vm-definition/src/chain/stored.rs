//! Keeps a [`Chain`] in a definition: in a domain's metadata, or in a comment of xl's configuration.

use hafen_cib::{Document, Element, NodeId};
use hafen_vm_config::chain_guard::{NAMESPACE, XL_PREFIX};

use super::{Chain, ChainError, ChainJob, ChainJobKind, Layer, SavedFirmware, Snapshot, SnapshotState};
use crate::domain::{metadata, parse, set_metadata};
use crate::tree::{add, add_text, rooted};
use crate::{Hypervisor, VmDefinition};

fn text(element: Element<'_>, name: &str) -> Option<String> {
    element.attribute(name).map(str::to_owned)
}

fn paths(parent: Element<'_>, name: &str) -> Option<Vec<String>> {
    parent.children_named(name).map(|one| text(one, "path")).collect()
}

/// Reads a snapshot. One without a definition has that of the snapshot before it.
fn read_snapshot(element: Element<'_>, previous: Option<&Snapshot>) -> Option<Snapshot> {
    let states =
        [SnapshotState::Creating, SnapshotState::Complete, SnapshotState::Deleting, SnapshotState::Damaged];
    let own = element.child("hafen:definition").map(|one| one.text().trim().to_owned());
    let layers = element.children_named("hafen:layer").map(|one| text(one, "disk").zip(text(one, "path")));
    Some(Snapshot {
        name: text(element, "name")?,
        description: element.child("hafen:note").and_then(|note| text(note, "text")).unwrap_or_default(),
        created: element.attribute("created")?.parse().ok()?,
        state: states.into_iter().find(|state| element.attribute("state") == Some(state.as_str()))?,
        is_quiesced: element.attribute("quiesced").is_some(),
        layers: layers.collect::<Option<_>>()?,
        firmware: SavedFirmware { variables: text(element, "variables"), tpm: text(element, "tpm") },
        definition: own.or_else(|| previous.map(|one| one.definition.clone()))?,
    })
}

fn write_snapshot(document: &mut Document, root: NodeId, snapshot: &Snapshot, previous: Option<&Snapshot>) {
    let created = snapshot.created.to_string();
    let values = [
        ("name", Some(snapshot.name.as_str())),
        ("created", Some(created.as_str())),
        ("state", Some(snapshot.state.as_str())),
        ("quiesced", snapshot.is_quiesced.then_some("yes")),
        ("variables", snapshot.firmware.variables.as_deref()),
        ("tpm", snapshot.firmware.tpm.as_deref()),
    ];
    let values: Vec<(&str, &str)> =
        values.into_iter().filter_map(|(key, value)| Some((key, value?))).collect();
    let node = add(document, root, "hafen:snapshot", &values);
    if !snapshot.description.is_empty() {
        add(document, node, "hafen:note", &[("text", &snapshot.description)]);
    }
    for (target, path) in &snapshot.layers {
        add(document, node, "hafen:layer", &[("disk", target), ("path", path)]);
    }
    if previous.is_none_or(|previous| previous.definition != snapshot.definition) {
        add_text(document, node, "hafen:definition", &[], &snapshot.definition);
    }
}

fn read_job(element: Element<'_>) -> Option<ChainJob> {
    let kind = match element.attribute("kind")? {
        "create" => ChainJobKind::Create { snapshot: text(element, "snapshot")? },
        "revert" => ChainJobKind::Revert { snapshot: text(element, "snapshot")? },
        "delete" => ChainJobKind::Delete { snapshot: text(element, "snapshot")? },
        "move" => ChainJobKind::Move {
            target: text(element, "disk")?,
            to: Layer { path: text(element, "to")?, format: text(element, "format")? },
        },
        "restore" => ChainJobKind::Restore,
        _ => return None,
    };
    let starts = element.attribute("starts")?.parse().ok()?;
    Some(ChainJob { task: text(element, "task")?, kind, files: paths(element, "hafen:file")?, starts })
}

fn write_job(document: &mut Document, root: NodeId, job: &ChainJob) {
    let starts = job.starts.to_string();
    let mut values = vec![("task", job.task.as_str()), ("starts", starts.as_str())];
    match &job.kind {
        ChainJobKind::Create { snapshot } => {
            values.extend([("kind", "create"), ("snapshot", snapshot.as_str())])
        }
        ChainJobKind::Revert { snapshot } => {
            values.extend([("kind", "revert"), ("snapshot", snapshot.as_str())])
        }
        ChainJobKind::Delete { snapshot } => {
            values.extend([("kind", "delete"), ("snapshot", snapshot.as_str())])
        }
        ChainJobKind::Move { target, to } => values.extend([
            ("kind", "move"),
            ("disk", target.as_str()),
            ("to", to.path.as_str()),
            ("format", to.format.as_str()),
        ]),
        ChainJobKind::Restore => values.push(("kind", "restore")),
    }
    let node = add(document, root, "hafen:job", &values);
    for path in &job.files {
        add(document, node, "hafen:file", &[("path", path)]);
    }
}

impl Chain {
    fn read(element: Element<'_>) -> Result<Self, String> {
        let read = || {
            let mut snapshots: Vec<Snapshot> = Vec::new();
            for one in element.children_named("hafen:snapshot") {
                snapshots.push(read_snapshot(one, snapshots.last())?);
            }
            let job = match element.child("hafen:job") {
                Some(job) => Some(read_job(job)?),
                None => None,
            };
            let generation = element.attribute("generation")?.parse().ok()?;
            Some(Self { generation, snapshots, job, unused: paths(element, "hafen:unused")? })
        };
        read().ok_or_else(|| "the record of its snapshots, <hafen:chain>, is damaged".to_owned())
    }

    pub(crate) fn of_domain(domain: Element<'_>) -> Result<Self, String> {
        metadata(domain, NAMESPACE).map_or_else(|| Ok(Self::default()), Self::read)
    }

    pub(crate) fn of_xl(text: &str) -> Result<Self, String> {
        match text.lines().find_map(|line| line.strip_prefix(XL_PREFIX)) {
            Some(xml) => Self::read(parse(xml)?.root()),
            None => Ok(Self::default()),
        }
    }

    /// Returns its XML, or `None` if the VM's layers have never changed.
    fn to_document(&self) -> Option<Document> {
        let generation = Some(self.generation).filter(|generation| *generation > 0)?.to_string();
        let (mut document, root) =
            rooted("hafen:chain", &[("xmlns:hafen", NAMESPACE), ("generation", &generation)]);
        let mut previous = None;
        for snapshot in &self.snapshots {
            write_snapshot(&mut document, root, snapshot, previous.replace(snapshot));
        }
        if let Some(job) = &self.job {
            write_job(&mut document, root, job);
        }
        for path in &self.unused {
            add(&mut document, root, "hafen:unused", &[("path", path)]);
        }
        Some(document)
    }

    pub(crate) fn write(&self, domain: &mut Document) {
        set_metadata(domain, NAMESPACE, self.to_document().as_ref().map(Document::root));
    }
}

impl VmDefinition {
    /// Returns this definition with other records, and the same disks.
    pub fn with_chain(&self, chain: &Chain) -> Result<Self, String> {
        if self.chain == *chain {
            return Ok(self.clone());
        }
        if self.hypervisor != Hypervisor::Xl {
            return self.with_tree(|domain| chain.write(domain));
        }
        let record = chain.to_document().map(|one| format!("{XL_PREFIX}{}", one.root().to_xml_compact()));
        let others = self.text.lines().filter(|line| !line.starts_with(XL_PREFIX));
        Self::parse(&others.chain(record.as_deref()).collect::<Vec<_>>().join("\n"))
    }

    /// Returns this definition without its records, as the hypervisor gets it. In a running domain they would become outdated.
    pub fn without_chain(&self) -> Result<Self, ChainError> {
        Ok(self.with_chain(&Chain::default())?)
    }
}
