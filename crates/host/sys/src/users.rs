//! Looks up users and groups through the C library, which also asks directory services such as LDAP.
//!
//! A directory service may hang, for example because it runs in a VM of this cluster. So each lookup runs in a thread, and finds
//! nothing after a timeout.
#![allow(unsafe_code, reason = "a C library is called")]

use std::ffi::{CStr, CString, c_char, c_int};
use std::mem::MaybeUninit;
use std::sync::{Mutex, MutexGuard, PoisonError, mpsc};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use std::{iter, ptr};

/// Size limit of an entry. That of a group holds the names of all its members.
const ENTRY_BYTES_MAXIMUM: usize = 64 << 20;
/// The kernel's limit of a process's groups.
const GROUPS_MAXIMUM: c_int = 65_536;

/// The lookups that have timed out and still run. They are not repeated meanwhile, so that threads do not pile up.
static OVERDUE: Mutex<Vec<(String, JoinHandle<()>)>> = Mutex::new(Vec::new());
/// Guards the C library's one position in the list of users.
static LISTING: Mutex<()> = Mutex::new(());

/// An entry of the database `passwd`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserEntry {
    pub name: String,
    pub uid: u32,
    /// The primary group.
    pub gid: u32,
}

/// An entry of the database `group`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupEntry {
    pub name: String,
    pub gid: u32,
    /// Users who have it as their primary group are usually not listed.
    pub members: Vec<String>,
}

/// The users and groups of this host. Each call blocks for at most the timeout of each of its lookups.
#[derive(Clone, Copy, Debug)]
pub struct UserDatabase {
    pub timeout: Duration,
}

impl Default for UserDatabase {
    fn default() -> Self {
        Self { timeout: Duration::from_secs(5) }
    }
}

impl UserDatabase {
    pub fn user(self, name: &str) -> Option<UserEntry> {
        let name = CString::new(name).ok()?;
        // SAFETY: the name ends with a NUL, and `entry` passes valid pointers.
        self.in_time(format!("user {name:?}"), move || unsafe {
            entry(
                |to, buffer, size, found| libc::getpwnam_r(name.as_ptr(), to, buffer, size, found),
                user_entry,
            )
        })
    }

    pub fn user_with_id(self, uid: u32) -> Option<UserEntry> {
        // SAFETY: `entry` passes valid pointers.
        self.in_time(format!("uid {uid}"), move || unsafe {
            entry(|to, buffer, size, found| libc::getpwuid_r(uid, to, buffer, size, found), user_entry)
        })
    }

    /// Lists the users. A directory service may leave its own out.
    pub fn users(self) -> Vec<UserEntry> {
        let list = || {
            let _listing = locked(&LISTING);
            // SAFETY: `entry` passes valid pointers, and the lock keeps other threads from moving the position.
            unsafe {
                libc::setpwent();
                let next =
                    || entry(|to, buffer, size, found| libc::getpwent_r(to, buffer, size, found), user_entry);
                let all: Vec<UserEntry> = iter::from_fn(next).collect();
                libc::endpwent();
                Some(all)
            }
        };
        self.in_time("users".to_owned(), list).unwrap_or_default()
    }

    pub fn group(self, name: &str) -> Option<GroupEntry> {
        let name = CString::new(name).ok()?;
        // SAFETY: the name ends with a NUL, and `entry` passes valid pointers.
        self.in_time(format!("group {name:?}"), move || unsafe {
            entry(
                |to, buffer, size, found| libc::getgrnam_r(name.as_ptr(), to, buffer, size, found),
                group_entry,
            )
        })
    }

    /// Returns the names of a user's groups.
    pub fn groups_of(self, name: &str) -> Vec<String> {
        self.groups_with(name, self.user(name).map(|user| user.gid).as_slice())
    }

    /// Returns the names of the groups `gids`, and of those that list the user. Those of `/etc/group` are found even while a
    /// directory service hangs, so that local administrators keep their rights.
    pub fn groups_with(self, name: &str, gids: &[u32]) -> Vec<String> {
        let mut names = groups_in_file(c"/etc/group", name, gids);
        let (user, gids) = (name.to_owned(), gids.to_vec());
        let all = self.in_time(format!("groups of {name}"), move || group_list(&user, &gids));
        for group in all.into_iter().flatten() {
            if !names.contains(&group) {
                names.push(group);
            }
        }
        names
    }

    /// Returns a user's stored password, usually a hash. Only root can read it.
    pub fn stored_password(self, name: &str) -> Option<String> {
        let name = CString::new(name).ok()?;
        // SAFETY: the name ends with a NUL, and `entry` passes valid pointers.
        self.in_time(format!("shadow {name:?}"), move || unsafe {
            entry(
                |to, buffer, size, found| libc::getspnam_r(name.as_ptr(), to, buffer, size, found),
                password,
            )
        })
    }

    fn in_time<T: Send + 'static>(
        self,
        key: String,
        lookup: impl FnOnce() -> Option<T> + Send + 'static,
    ) -> Option<T> {
        let mut overdue = locked(&OVERDUE);
        overdue.retain(|(_, thread)| !thread.is_finished());
        if overdue.iter().any(|(other, _)| *other == key) {
            return None;
        }
        drop(overdue);
        let (sender, receiver) = mpsc::channel();
        let thread = thread::Builder::new().spawn(move || drop(sender.send(lookup()))).ok()?;
        receiver.recv_timeout(self.timeout).inspect_err(|_| locked(&OVERDUE).push((key, thread))).ok()?
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the names of the groups `gids` and of the user's other groups. Returns `None` if `gids` is empty.
fn group_list(user: &str, gids: &[u32]) -> Option<Vec<String>> {
    let user = CString::new(user).ok()?;
    let (mut list, mut count) = (vec![0; GROUPS_MAXIMUM as usize], GROUPS_MAXIMUM);
    // SAFETY: the name ends with a NUL, and the list has room for `count` IDs.
    unsafe { libc::getgrouplist(user.as_ptr(), *gids.first()?, list.as_mut_ptr(), &raw mut count) };
    list.truncate(usize::try_from(count).ok()?);
    // SAFETY: `entry` passes valid pointers.
    let group = |gid: &u32| unsafe {
        entry(|to, buffer, size, found| libc::getgrgid_r(*gid, to, buffer, size, found), group_entry)
    };
    Some(list.iter().chain(&gids[1..]).filter_map(group).map(|group| group.name).collect())
}

/// Like [`group_list`], from one file alone. A container may have no such file.
fn groups_in_file(path: &CStr, user: &str, gids: &[u32]) -> Vec<String> {
    let applies =
        |group: &GroupEntry| gids.contains(&group.gid) || group.members.iter().any(|one| one.trim() == user);
    // SAFETY: both texts end with a NUL, `entry` passes valid pointers, and the stream is used only while it is open.
    unsafe {
        let file = libc::fopen(path.as_ptr(), c"re".as_ptr());
        if file.is_null() {
            return Vec::new();
        }
        let next =
            || entry(|to, buffer, size, found| libc::fgetgrent_r(file, to, buffer, size, found), group_entry);
        let names = iter::from_fn(next).filter(applies).map(|group| group.name).collect();
        libc::fclose(file);
        names
    }
}

/// Calls a function like `getpwnam_r` with a growing buffer, and copies the entry out with `copy`.
///
/// # Safety
/// If `call` returns 0, it must leave its last argument null, or point it to an entry that is valid for `copy`.
unsafe fn entry<E, T>(
    mut call: impl FnMut(*mut E, *mut c_char, usize, *mut *mut E) -> c_int,
    copy: unsafe fn(&E) -> T,
) -> Option<T> {
    let mut buffer: Vec<c_char> = vec![0; 1024];
    loop {
        let (mut entry, mut found) = (MaybeUninit::uninit(), ptr::null_mut());
        match call(entry.as_mut_ptr(), buffer.as_mut_ptr(), buffer.len(), &raw mut found) {
            // SAFETY: the caller's promise. The entry points into the buffer, which is still alive.
            0 => return unsafe { found.as_ref().map(|found| copy(found)) },
            libc::ERANGE if buffer.len() < ENTRY_BYTES_MAXIMUM => buffer.resize(buffer.len() * 4, 0),
            libc::EINTR => {}
            _ => return None,
        }
    }
}

/// # Safety
/// The pointer must be null, or point to text that ends with a NUL.
unsafe fn text(pointer: *const c_char) -> String {
    // SAFETY: the caller's promise.
    if pointer.is_null() {
        String::new()
    } else {
        unsafe { CStr::from_ptr(pointer) }.to_string_lossy().into_owned()
    }
}

/// # Safety
/// The C library must have filled the entry.
unsafe fn user_entry(entry: &libc::passwd) -> UserEntry {
    // SAFETY: the C library has filled the entry.
    UserEntry { name: unsafe { text(entry.pw_name) }, uid: entry.pw_uid, gid: entry.pw_gid }
}

/// # Safety
/// The C library must have filled the entry.
unsafe fn group_entry(entry: &libc::group) -> GroupEntry {
    // SAFETY: the C library has filled the entry, and its list of members ends with a null pointer.
    unsafe {
        let pointers =
            (0..).take_while(|_| !entry.gr_mem.is_null()).map(|at| entry.gr_mem.add(at).read_unaligned());
        let members = pointers.take_while(|member| !member.is_null()).map(|member| text(member)).collect();
        GroupEntry { name: text(entry.gr_name), gid: entry.gr_gid, members }
    }
}

/// # Safety
/// The C library must have filled the entry.
unsafe fn password(entry: &libc::spwd) -> String {
    // SAFETY: the C library has filled the entry.
    unsafe { text(entry.sp_pwdp) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DATABASE: UserDatabase = UserDatabase { timeout: Duration::from_secs(60) };

    #[test]
    fn root_is_found_by_name_by_number_and_in_the_list() {
        let root = UserEntry { name: "root".to_owned(), uid: 0, gid: 0 };
        assert_eq!(DATABASE.user("root").as_ref(), Some(&root));
        assert_eq!(DATABASE.user_with_id(0).as_ref(), Some(&root));
        assert!(DATABASE.users().contains(&root) && DATABASE.users().contains(&root));
        assert_eq!(DATABASE.group("root").map(|group| group.gid), Some(0));
        assert_eq!(DATABASE.groups_of("root").iter().filter(|group| *group == "root").count(), 1);
        assert_eq!(group_list("root", &[0]).expect("a list")[0], "root");
    }

    #[test]
    fn only_a_whole_name_is_found() {
        for name in ["roo", "root\0", "0", "", "hafen-no-such-user"] {
            assert_eq!((DATABASE.user(name), DATABASE.group(name)), (None, None), "{name}");
            assert_eq!(
                (DATABASE.groups_of(name), DATABASE.stored_password(name)),
                (Vec::new(), None),
                "{name}"
            );
        }
        assert_eq!(DATABASE.groups_with("#12345", &[0]), ["root"]);
    }

    #[test]
    fn a_file_gives_the_primary_group_and_those_that_list_the_user() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let many = "somebody,".repeat(2000);
        std::fs::write(
            &file,
            format!("root:x:0:\nusers:x:100:\nhaclient:x:107:{many}bob,ann\nlast:x:9:bob\n"),
        )
        .expect("written");
        let path = CString::new(file.path().to_str().expect("UTF-8")).expect("no NUL");
        assert_eq!(groups_in_file(&path, "ann", &[100]), ["users", "haclient"]);
        assert_eq!(groups_in_file(&path, "bob", &[]), ["haclient", "last"]);
        assert_eq!(groups_in_file(&path, "#12345", &[107]), ["haclient"]);
        assert!(groups_in_file(&path, "an", &[]).is_empty());
        assert!(groups_in_file(c"/nowhere/group", "ann", &[100]).is_empty());
    }

    #[test]
    fn a_lookup_that_hangs_is_given_up_and_not_repeated_until_it_ends() {
        let (release, released) = mpsc::channel::<u8>();
        let hasty = UserDatabase { timeout: Duration::from_millis(20) };
        assert_eq!(hasty.in_time("slow".to_owned(), move || released.recv().ok()), None);
        let again = |key: &str| DATABASE.in_time(key.to_owned(), || Some(1));
        assert_eq!((again("slow"), again("other")), (None, Some(1)));
        drop(release);
        assert_eq!(crate::Deadline::after(DATABASE.timeout).poll(|| again("slow")), Some(1));
    }
}
