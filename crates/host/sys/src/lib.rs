//! Shell: the only crate with `unsafe` code. It has namespaces, pidfds, the subreaper, start hooks, tap devices, process data
//! from `/proc`, private files, atomic writes, users and groups, and a runner for programs.
//!
//! Process IDs are `u32`, as in [`std::process::Child::id`]. Everything here takes a [`std::process::Command`]. For a
//! `tokio::process::Command`, use `as_std_mut()`.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod atomic;
mod byte_lock;
mod corosync;
mod deadline;
mod descriptor;
mod files;
mod heap;
mod hooks;
mod isolated;
mod namespace;
mod packet;
mod pam;
mod pidfd;
mod priority;
mod process;
mod run;
mod shared_disk;
mod tap;
pub mod tickets;
mod users;
mod watchdog;

pub use atomic::{Fsync, write_atomic, write_atomic_with};
pub use byte_lock::is_byte_locked;
pub use corosync::corosync_library_failure;
pub use deadline::Deadline;
pub use descriptor::ReadableDescriptor;
pub use files::{close_umask, closed_folder, lock_file, private_file, write_private};
pub use heap::{limit_free_memory, release_free_memory};
pub use hooks::{Announcement, CommandHooks};
pub use isolated::{lock_memory, spawn_isolated};
pub use namespace::{Namespaces, restart_boot_clock, spawn_in_new, spawn_inside};
pub use packet::PacketSocket;
pub use pam::{PamError, authenticate};
pub use pidfd::{AsyncPidFd, PidFd};
pub use priority::raise_thread_priority;
pub use process::{
    ProcessIdentity, ProcessState, ProcessStatus, become_subreaper, boot_id, children_of, group_exists,
    group_members, is_running, kill_group, kill_process, process_has_open, process_ids, process_status,
    reap_child,
};
pub use run::{Capture, Captured, Finished, Runner, memory_file};
pub use rustix::process::Signal;
pub use shared_disk::{DISK_BLOCK_BYTES, SharedDisk, Stalls, read_first_block};
pub use tap::{create_tap, open_tun};
pub use users::{GroupEntry, UserDatabase, UserEntry};
pub use watchdog::WatchdogDevice;
