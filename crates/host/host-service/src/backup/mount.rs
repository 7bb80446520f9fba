//! The read-only FUSE file system in which restic finds the pieces.

use std::collections::BTreeMap;
use std::ffi::{CString, OsStr};
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread;
use std::time::{Duration, UNIX_EPOCH};

use fuser::{
    Config, Errno, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, LockOwner,
    OpenFlags, ReplyAttr, ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyOpen, Request, Session,
    SessionACL,
};
use rustix::mount::{MountFlags, UnmountFlags, mount, unmount};

use super::pieces::{self, Hash, Item, PIECE_BYTES, PIECES_PER_FOLDER, ZEROS_FILE};
use crate::files::Transfer;

/// How long the kernel may keep attributes. They never change.
const CACHE_TIME: Duration = Duration::from_secs(3600);
/// Limit of the pieces that are read before restic opens them. It opens two files at a time.
const READ_AHEAD_PIECES: usize = 2;

/// The number of names that restic has looked up.
pub(super) static LOOKUPS: AtomicU64 = AtomicU64::new(0);

/// A file or folder. The first number is that of an item.
#[derive(Clone, Copy)]
enum Node {
    Root,
    Zeros,
    Item(usize),
    Folder(usize, u64),
    Piece(usize, u64),
}

impl Node {
    fn inode(self) -> INodeNo {
        let (kind, item, number) = match self {
            Self::Root => (1, 0, 0),
            Self::Zeros => (2, 0, 0),
            Self::Item(item) => (3, item, 0),
            Self::Folder(item, folder) => (4, item, folder),
            Self::Piece(item, piece) => (5, item, piece),
        };
        INodeNo(number << 24 | (item as u64) << 8 | kind)
    }

    fn of(INodeNo(inode): INodeNo) -> Self {
        let (item, number) = ((inode >> 8 & 0xffff) as usize, inode >> 24);
        match inode & 0xff {
            2 => Self::Zeros,
            3 => Self::Item(item),
            4 => Self::Folder(item, number),
            5 => Self::Piece(item, number),
            _ => Self::Root,
        }
    }
}

/// The data and hash of a piece, once a thread has read it. `None` after a failure.
type Slot = Arc<OnceLock<Option<(Arc<Vec<u8>>, Hash)>>>;

#[derive(Default)]
struct ReadAhead {
    /// The pieces that restic has not opened yet, by item and piece.
    slots: BTreeMap<(usize, u64), Slot>,
    /// For each item, the piece after the last one that was opened or read ahead.
    next: BTreeMap<usize, u64>,
}

/// The content of the file system.
pub(super) struct Tree {
    pub(super) items: Vec<Item>,
    /// The first item that could not be read, with the error.
    pub(super) failure: OnceLock<(String, io::Error)>,
    transfer: Arc<Transfer>,
    /// The data of each open file, by its handle.
    open: Mutex<BTreeMap<u64, Arc<Vec<u8>>>>,
    ahead: Mutex<ReadAhead>,
}

impl Tree {
    pub(super) fn new(items: Vec<Item>, transfer: Arc<Transfer>) -> Self {
        Self { items, failure: OnceLock::new(), transfer, open: Mutex::default(), ahead: Mutex::default() }
    }

    fn open_files(&self) -> MutexGuard<'_, BTreeMap<u64, Arc<Vec<u8>>>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn ahead(&self) -> MutexGuard<'_, ReadAhead> {
        self.ahead.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a folder's entry at a position, with its name.
    fn child(&self, parent: Node, position: u64) -> Option<(Node, String)> {
        match parent {
            Node::Root => match self.items.get(position as usize) {
                Some(item) => Some((Node::Item(position as usize), item.name.clone())),
                None => (position == self.items.len() as u64).then(|| (Node::Zeros, ZEROS_FILE.to_owned())),
            },
            Node::Item(item) => (position < self.items[item].pieces().div_ceil(PIECES_PER_FOLDER))
                .then(|| (Node::Folder(item, position), pieces::folder_name(position))),
            Node::Folder(item, folder) if position < PIECES_PER_FOLDER => {
                let piece = folder * PIECES_PER_FOLDER + position;
                (piece < self.items[item].pieces())
                    .then(|| (Node::Piece(item, piece), pieces::file_name(piece)))
            }
            _ => None,
        }
    }

    fn find(&self, parent: Node, name: &str) -> Option<Node> {
        let position = match parent {
            Node::Root => {
                self.items.iter().position(|item| item.name == name).unwrap_or(self.items.len()) as u64
            }
            Node::Item(_) => name.parse().ok()?,
            _ => name.parse::<u64>().ok()? % PIECES_PER_FOLDER,
        };
        self.child(parent, position).filter(|(_, own)| own == name).map(|(node, _)| node)
    }

    fn attributes(&self, node: Node) -> io::Result<FileAttr> {
        let (kind, size, time_s) = match node {
            Node::Zeros => (FileType::RegularFile, PIECE_BYTES, 1),
            Node::Piece(item, piece) => match self.items[item].entry(piece)? {
                entry if entry.is_hole => (FileType::Symlink, link().len() as u64, 1),
                entry => {
                    (FileType::RegularFile, pieces::piece_bytes(self.items[item].bytes, piece), entry.time_s)
                }
            },
            _ => (FileType::Directory, 0, 1),
        };
        let time = UNIX_EPOCH + Duration::from_secs(time_s);
        Ok(FileAttr {
            ino: node.inode(),
            size,
            blocks: size.div_ceil(512),
            atime: time,
            mtime: time,
            ctime: time,
            crtime: time,
            kind,
            perm: if kind == FileType::Directory { 0o700 } else { 0o600 },
            nlink: 1,
            uid: 0,
            gid: 0,
            rdev: 0,
            blksize: 4096,
            flags: 0,
        })
    }

    /// Keeps the first error, which fails the backup.
    fn checked<T>(&self, item: usize, result: io::Result<T>) -> Option<T> {
        result.map_err(|error| drop(self.failure.set((self.items[item].name.clone(), error)))).ok()
    }

    fn load(&self, item: usize, piece: u64) -> Option<(Arc<Vec<u8>>, Hash)> {
        // After an error, the connection's next reply could be that of another request.
        if self.failure.get().is_some() {
            return None;
        }
        let data = self.checked(item, self.items[item].read(piece))?;
        let hash = pieces::piece_hash(&data);
        Some((Arc::new(data), hash))
    }

    /// Returns a piece for restic. Its hash is recorded only now, because that marks it as read by restic.
    fn take_piece(&self, item: usize, piece: u64) -> Option<Arc<Vec<u8>>> {
        let slot = {
            let mut ahead = self.ahead();
            let next = ahead.next.entry(item).or_default();
            *next = (piece + 1).max(*next);
            ahead.slots.remove(&(item, piece)).unwrap_or_default()
        };
        let (data, hash) = slot.get_or_init(|| self.load(item, piece)).clone()?;
        self.checked(item, self.items[item].record_hash(piece, hash))?;
        let _ = self.transfer.advance(data.len() as u64);
        Some(data)
    }

    /// Adds a slot for an item's next changed piece, if there is one and room for it.
    fn reserve(&self, item: usize) -> Option<(u64, Slot)> {
        let mut ahead = self.ahead();
        if ahead.slots.len() >= READ_AHEAD_PIECES {
            return None;
        }
        let (disk, next) = (&self.items[item], ahead.next.entry(item).or_default());
        let found =
            (*next..disk.pieces()).find(|piece| disk.entry(*piece).is_ok_and(|entry| entry.is_unread()));
        *next = found.map_or(disk.pieces(), |piece| piece + 1);
        let piece = found?;
        Some((piece, Arc::clone(ahead.slots.entry((item, piece)).or_default())))
    }

    /// Reads and hashes the pieces that restic opens next, so that it waits neither for the storage nor for a hash.
    fn read_ahead(&self, item: usize) {
        while let Some((piece, slot)) = self.reserve(item) {
            slot.get_or_init(|| self.load(item, piece));
        }
    }

    fn open_file(&self, node: Node, handle: u64, reply: ReplyOpen) {
        let data = match node {
            Node::Piece(item, piece) => self.take_piece(item, piece),
            _ => Some(Arc::new(vec![0; PIECE_BYTES as usize])),
        };
        let Some(data) = data else { return reply.error(Errno::EIO) };
        self.open_files().insert(handle, data);
        reply.opened(FileHandle(handle), FopenFlags::FOPEN_DIRECT_IO);
        if let Node::Piece(item, _) = node {
            self.read_ahead(item);
        }
    }
}

fn link() -> String {
    format!("../../{ZEROS_FILE}")
}

struct Server {
    tree: Arc<Tree>,
    last_handle: AtomicU64,
}

impl Filesystem for Server {
    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        LOOKUPS.fetch_add(1, Relaxed);
        match name
            .to_str()
            .and_then(|name| self.tree.find(Node::of(parent), name))
            .map(|node| self.tree.attributes(node))
        {
            Some(Ok(attributes)) => reply.entry(&CACHE_TIME, &attributes, Generation(0)),
            Some(Err(_)) => reply.error(Errno::EIO),
            None => reply.error(Errno::ENOENT),
        }
    }

    fn getattr(&self, _: &Request, inode: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        match self.tree.attributes(Node::of(inode)) {
            Ok(attributes) => reply.attr(&CACHE_TIME, &attributes),
            Err(_) => reply.error(Errno::EIO),
        }
    }

    fn readlink(&self, _: &Request, _: INodeNo, reply: ReplyData) {
        reply.data(link().as_bytes());
    }

    fn readdir(&self, _: &Request, inode: INodeNo, _: FileHandle, offset: u64, mut reply: ReplyDirectory) {
        let mut position = offset;
        while let Some((node, name)) = self.tree.child(Node::of(inode), position) {
            let Ok(attributes) = self.tree.attributes(node) else { return reply.error(Errno::EIO) };
            position += 1;
            if reply.add(attributes.ino, position, attributes.kind, name) {
                break;
            }
        }
        reply.ok();
    }

    /// Reads the whole piece in a thread, so that restic's other readers go on. restic opens only a few files at a time.
    fn open(&self, _: &Request, inode: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        let (tree, handle) = (self.tree.clone(), self.last_handle.fetch_add(1, Relaxed) + 1);
        thread::spawn(move || tree.open_file(Node::of(inode), handle, reply));
    }

    fn read(
        &self,
        _: &Request,
        _: INodeNo,
        FileHandle(handle): FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        match self.tree.open_files().get(&handle).map(|data| data.get(offset as usize..).unwrap_or_default())
        {
            Some(rest) => reply.data(&rest[..rest.len().min(size as usize)]),
            None => reply.error(Errno::EIO),
        }
    }

    fn release(
        &self,
        _: &Request,
        _: INodeNo,
        FileHandle(handle): FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        self.tree.open_files().remove(&handle);
        reply.ok();
    }
}

/// A mounted [`Tree`]. This process must not open its files: if it were killed meanwhile, it would wait for itself.
pub(super) struct Mount(pub(super) PathBuf);

impl Mount {
    pub(super) fn new(folder: &Path, tree: Arc<Tree>) -> io::Result<Self> {
        fs::create_dir(folder)?;
        let device = File::options().read(true).write(true).open("/dev/fuse")?;
        let options = CString::new(format!("fd={},rootmode=40000,user_id=0,group_id=0", device.as_raw_fd()))?;
        let flags = MountFlags::RDONLY | MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
        mount("hafen-backup", folder, "fuse", flags, options.as_c_str())?;
        let mounted = Self(folder.to_owned());
        let server = Server { tree, last_handle: AtomicU64::new(0) };
        let session = Session::from_fd(server, device.into(), SessionACL::Owner, Config::default())?;
        thread::spawn(move || session.run());
        Ok(mounted)
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        let _ = unmount(&self.0, UnmountFlags::DETACH);
    }
}

#[cfg(test)]
mod tests {
    use super::pieces::Source;
    use super::*;

    #[test]
    fn reading_ahead_is_limited_and_does_not_count_as_read_by_restic() {
        let folder = tempfile::tempdir().expect("a folder");
        let piece = |number: u64| vec![number as u8 + 1; PIECE_BYTES as usize];
        let source = Source::Memory([0, 1, 2, 3, 4].map(piece).concat());
        let item = Item::new("vda", source, None, folder.path(), 1).expect("an item");
        // This piece is unchanged.
        item.record_hash(2, pieces::hash(&piece(2))).expect("recorded");
        let tree = Tree::new(vec![item], Arc::default());
        let open = |number: u64| {
            assert!(tree.take_piece(0, number).is_some_and(|data| *data == piece(number)));
            tree.read_ahead(0);
            Vec::from_iter(tree.ahead().slots.keys().map(|key| key.1))
        };
        assert_eq!([0, 3, 1].map(open), [vec![1, 3], vec![1, 4], vec![4]]);
        assert!(tree.items[0].describe(folder.path()).is_err());
        assert_eq!(tree.transfer.bytes().0, 3 * PIECE_BYTES);

        assert!(open(4).is_empty());
        tree.items[0].describe(folder.path()).expect("complete");
        let lines =
            [0, 1, 2, 3, 4].map(|number| pieces::hash_line("vda", number, &pieces::hash(&piece(number))));
        assert_eq!(fs::read_to_string(folder.path().join("vda.sha256")).expect("a list"), lines.concat());
    }
}
