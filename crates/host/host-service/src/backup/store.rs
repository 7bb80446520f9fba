//! Stores a backup: first its pieces, and then its manifest.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hafen_operations::hypervisor::{
    BackupError, BackupErrorKind, BackupItem, BackupOrder, ListedBackup, Manifest,
};
use hafen_system::clock::wall_seconds;
use hafen_vm_definition::VmDefinition;
use serde::{Deserialize, Serialize};

use super::catalog::{self, DATA_TAG, FORMAT_VERSION, MANIFEST_FILE, MANIFEST_TAG};
use super::mount::{Mount, Tree};
use super::nbd::Nbd;
use super::pieces::{Changes, Item, Source, hex};
use super::restic::Restic;
use super::{Outcome, interrupted};
use crate::files::Transfer;

/// All blocks are read after this long, whatever the bitmaps show.
const FULL_READ_EVERY_S: u64 = 30 * 24 * 3600;
const LAST_FILE: &str = "last.json";
const DEFINITION_FILE: &str = "definition";
const TABLES: &str = "tables";

/// The last complete backup of a VM from this host to one repository. Its tables are beside this record.
#[derive(Serialize, Deserialize)]
struct Last {
    id: String,
    /// restic's id of the snapshot with its pieces.
    snapshot: String,
    /// The latest time of a piece.
    piece_time_s: u64,
    full_read_s: u64,
    items: Vec<BackupItem>,
}

/// The last line of `restic backup --json`.
#[derive(Deserialize)]
struct Summary {
    snapshot_id: String,
    data_added: u64,
    /// The size after compression, which Debian 12's restic does not report.
    data_added_packed: Option<u64>,
}

/// A backup in the making.
pub(super) struct Backup<'a> {
    pub(super) order: &'a BackupOrder,
    pub(super) listed: ListedBackup,
    pub(super) transfer: Arc<Transfer>,
    pub(super) folder: PathBuf,
    restic: &'a Restic<'a>,
    items: Vec<Item>,
    last: Option<Last>,
    /// The folder of `last`, which this backup's tables replace.
    last_folder: Option<PathBuf>,
    next: Last,
}

impl<'a> Backup<'a> {
    /// Begins a backup that keeps its files in an empty folder.
    pub(super) fn new(restic: &'a Restic<'a>, order: &'a BackupOrder, folder: PathBuf) -> Outcome<Self> {
        // A comma would end a tag.
        if let Some(name) = [&order.name, &order.owner].into_iter().find(|name| name.contains(',')) {
            return Err(format!("{name:?} cannot name a backup, because it has a comma").into());
        }
        for part in [TABLES, MANIFEST_TAG] {
            fs::create_dir(folder.join(part))?;
        }
        let id = hex(&hafen_system::disk::random::<8>().map_err(|error| error.to_string())?);
        let (name, owner, time_s) = (order.name.clone(), order.owner.clone(), wall_seconds());
        let uuid = order.definition.as_deref().and_then(|text| VmDefinition::parse(text).ok()?.uuid);
        let uuid = uuid.filter(|uuid| !uuid.contains(',')).unwrap_or_default().to_ascii_lowercase();
        Ok(Self {
            order,
            listed: ListedBackup { id: id.clone(), name, uuid, owner, time_s, ..ListedBackup::default() },
            transfer: Arc::default(),
            folder,
            restic,
            items: Vec::new(),
            last: None,
            last_folder: None,
            next: Last {
                id,
                snapshot: String::new(),
                piece_time_s: time_s,
                full_read_s: time_s,
                items: Vec::new(),
            },
        })
    }

    /// Takes the last backup from a folder as the parent, unless everything is to be read.
    pub(super) fn continue_from(&mut self, folder: PathBuf) {
        let last =
            fs::read(folder.join(LAST_FILE)).ok().and_then(|json| serde_json::from_slice::<Last>(&json).ok());
        let is_recent = |last: &Last| {
            self.listed.time_s.checked_sub(last.full_read_s).is_some_and(|age| age < FULL_READ_EVERY_S)
        };
        self.last = last.filter(|last| !self.order.is_full && is_recent(last));
        if let Some(last) = &self.last {
            self.next.piece_time_s = self.next.piece_time_s.max(last.piece_time_s + 1);
        }
        self.last_folder = Some(folder);
    }

    /// The id of the backup that this one continues.
    pub(super) fn parent(&self) -> Option<&str> {
        self.last.as_ref().map(|last| last.id.as_str())
    }

    /// Adds an item. `bitmap` shows at least all changes since [`Self::parent`].
    pub(super) fn add(&mut self, name: &str, source: Source, bitmap: Option<Nbd>) -> Outcome<()> {
        let changes = bitmap.and_then(|bitmap| {
            let (last, folder) = self.last.as_ref().zip(self.last_folder.as_ref())?;
            last.items.iter().find(|item| item.name == name && item.bytes == bitmap.bytes)?;
            Some(Changes { table: File::open(folder.join(name)).ok()?, bitmap })
        });
        if let Some(last) = self.last.as_ref().filter(|_| changes.is_some()) {
            self.next.full_read_s = last.full_read_s;
        }
        let item = Item::new(name, source, changes, &self.folder.join(TABLES), self.next.piece_time_s);
        self.items.push(item.map_err(|error| unreadable(name, &error))?);
        Ok(())
    }

    fn snapshot(
        &self,
        kind: &str,
        folder: &Path,
        parent: Option<&str>,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Outcome<Summary> {
        let tags = catalog::tags(kind, &self.listed);
        // Only for a prefix does each release of restic report a missing snapshot as such.
        let parent = parent.map_or_else(|| "--force".to_owned(), |parent| format!("--parent={parent:.16}"));
        let limit = format!(
            "--limit-upload={}",
            self.order.limit_bytes_per_second.map_or(0, |limit| limit.div_ceil(1024))
        );
        let arguments =
            ["backup", "--json", "--quiet", "--ignore-inode", "--tag", &tags, &parent, &limit, "."];
        let output = self.restic.change(&arguments, Some(folder), is_cancelled)?;
        let summary = output.lines().rev().find_map(|line| serde_json::from_str(line).ok());
        summary.ok_or_else(|| "restic has not reported a snapshot".to_owned().into())
    }

    /// Has restic read the items.
    pub(super) fn store_items(&mut self) -> Outcome<()> {
        let tree = Arc::new(Tree::new(std::mem::take(&mut self.items), self.transfer.clone()));
        self.listed.bytes = tree.items.iter().map(|item| item.bytes).sum();
        self.transfer.expect(tree.items.iter().map(|item| item.changed_bytes).sum());
        let mount = Mount::new(&self.folder.join(DATA_TAG), tree.clone())
            .map_err(|error| format!("cannot mount a FUSE file system: {error}. Run `modprobe fuse`"))?;
        let store = |parent| self.snapshot(DATA_TAG, &mount.0, parent, &|| tree.failure.get().is_some());
        let mut stored = store(self.last.as_ref().map(|last| last.snapshot.as_str()));
        if stored.as_ref().is_err_and(|error| error.kind == BackupErrorKind::NoSuchBackup) {
            self.transfer.expect(self.listed.bytes);
            stored = store(None);
        }
        if let Some((name, error)) = tree.failure.get() {
            return Err(unreadable(name, error));
        }
        let summary = stored?;
        self.listed.added_bytes = summary.data_added_packed.unwrap_or(summary.data_added);
        self.transfer.expect(0);
        self.listed.read_bytes = self.transfer.bytes().0;
        self.next.snapshot = summary.snapshot_id;
        let folder = self.folder.join(MANIFEST_TAG);
        self.next.items = tree.items.iter().map(|item| item.describe(&folder)).collect::<io::Result<_>>()?;
        Ok(())
    }

    /// Stores the manifest, which makes the backup exist.
    pub(super) fn commit(self) -> Outcome<ListedBackup> {
        let manifest = Manifest {
            version: FORMAT_VERSION,
            name: self.listed.name.clone(),
            time_s: self.listed.time_s,
            consistency: self.listed.consistency,
            definition: self.order.definition.clone().unwrap_or_default(),
            items: self.next.items.clone(),
            files: self.order.files.clone(),
        };
        let folder = self.folder.join(MANIFEST_TAG);
        let json = serde_json::to_string_pretty(&manifest).map_err(io::Error::from)?;
        let definition = self.order.definition.as_ref().map(|text| (DEFINITION_FILE, text));
        let files = self.order.files.iter().map(|(name, text)| (name.as_str(), text));
        for (name, text) in files.chain(definition).chain([(MANIFEST_FILE, &json)]) {
            if name.contains('/') || folder.join(name).exists() {
                return Err(format!("{name:?} cannot name a file in a backup").into());
            }
            fs::write(folder.join(name), text)?;
        }
        self.snapshot(MANIFEST_TAG, &folder, None, &|| false)?;
        // Without this record, the next backup reads everything.
        let _ = self.remember();
        Ok(self.listed)
    }

    fn remember(&self) -> io::Result<()> {
        let (Some(last), tables) = (&self.last_folder, self.folder.join(TABLES)) else { return Ok(()) };
        fs::write(tables.join(LAST_FILE), serde_json::to_vec(&self.next)?)?;
        let all = last.parent().unwrap_or(last);
        fs::create_dir_all(all)?;
        for other in fs::read_dir(all)?.flatten().map(|entry| entry.path()) {
            if other == *last || super::age(&other).is_some_and(|age| age.as_secs() > FULL_READ_EVERY_S) {
                let _ = fs::remove_dir_all(other);
            }
        }
        fs::rename(tables, last)
    }
}

pub(super) fn unreadable(item: &str, error: &io::Error) -> BackupError {
    let is_closed = matches!(
        error.kind(),
        ErrorKind::UnexpectedEof
            | ErrorKind::BrokenPipe
            | ErrorKind::ConnectionReset
            | ErrorKind::ConnectionRefused
    );
    if is_closed || error.raw_os_error() == Some(rustix::io::Errno::SHUTDOWN.raw_os_error()) {
        interrupted(format!("QEMU has closed {item} during the backup"))
    } else {
        format!("cannot read {item}: {error}. Check the VM's storage").into()
    }
}
