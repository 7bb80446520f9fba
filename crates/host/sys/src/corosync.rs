//! Loads Corosync's libraries on first use.
//!
//! `rust-corosync` only declares their functions. The linker resolves them to the stubs below, which load the library and call
//! it. So only the daemon loads the libraries and their dozen dependencies. A command starts with half the CPU time, and runs
//! even if Corosync is not installed.
#![allow(unsafe_code, reason = "C libraries are called")]

use std::ffi::{CStr, c_char, c_int, c_uint, c_void};
use std::sync::{Mutex, PoisonError};

use libloading::os::unix::Library;

/// `CS_ERR_LIBRARY`, which the stubs return if a library cannot be loaded.
const LIBRARY_FAILED: c_uint = 2;

/// The error of the last attempt to load a function, if it failed.
static FAILURE: Mutex<Option<String>> = Mutex::new(None);

/// Returns the error in loading Corosync's libraries. `None` if they work or have not been needed.
pub fn corosync_library_failure() -> Option<String> {
    FAILURE.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

/// Returns the address of a library's function. The library stays loaded.
fn find(library: &str, function: &CStr) -> Option<*mut c_void> {
    // SAFETY: loading Corosync's libraries runs no code that could race with another thread.
    let loaded = unsafe { Library::new(library) };
    // SAFETY: the symbol is used only as an address here. The caller knows its type.
    let found = loaded.and_then(|loaded| unsafe {
        let address = loaded.get::<*mut c_void>(function.to_bytes_with_nul())?.into_raw();
        std::mem::forget(loaded);
        Ok(address)
    });
    // A success clears the error, since Corosync may be installed while this process runs.
    let failure = found.as_ref().err().map(reason);
    *FAILURE.lock().unwrap_or_else(PoisonError::into_inner) = failure;
    found.ok()
}

/// Returns the loader's message, which names the library or function. The outer error names only the failed call.
fn reason(error: &libloading::Error) -> String {
    std::error::Error::source(error).map_or_else(|| error.to_string(), ToString::to_string)
}

macro_rules! functions {
    ($($library:literal { $($name:ident($($argument:ident: $kind:ty),*);)+ })+) => { $($(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($argument: $kind),*) -> c_uint {
            type Function = unsafe extern "C" fn($($kind),*) -> c_uint;
            static FOUND: std::sync::OnceLock<Function> = std::sync::OnceLock::new();
            let find = || {
                let name = CStr::from_bytes_with_nul(concat!(stringify!($name), "\0").as_bytes()).ok()?;
                // SAFETY: the type is the one that the library's header declares.
                let function: Function = unsafe { std::mem::transmute(find($library, name)?) };
                Some(*FOUND.get_or_init(|| function))
            };
            match FOUND.get().copied().or_else(find) {
                // SAFETY: the caller passes valid arguments for the library's function.
                Some(function) => unsafe { function($($argument),*) },
                None => LIBRARY_FAILED,
            }
        }
    )+)+ };
}

// Handles are 64 bits wide. Kinds and flags are C enums.
functions! {
    "libcpg.so.4" {
        cpg_model_initialize(handle: *mut u64, model: c_uint, data: *mut c_void, context: *mut c_void);
        cpg_finalize(handle: u64);
        cpg_fd_get(handle: u64, descriptor: *mut c_int);
        cpg_dispatch(handle: u64, kinds: c_uint);
        cpg_join(handle: u64, group: *const c_void);
        cpg_leave(handle: u64, group: *const c_void);
        cpg_mcast_joined(handle: u64, guarantee: c_uint, parts: *const c_void, count: c_uint);
        cpg_local_get(handle: u64, host: *mut c_uint);
    }
    "libcfg.so.7" {
        corosync_cfg_initialize(handle: *mut u64, callbacks: *const c_void);
        corosync_cfg_finalize(handle: u64);
        corosync_cfg_fd_get(handle: u64, descriptor: *mut c_int);
        corosync_cfg_dispatch(handle: u64, kinds: c_uint);
        corosync_cfg_trackstart(handle: u64, flags: u8);
        corosync_cfg_replyto_shutdown(handle: u64, answer: c_uint);
    }
    "libcmap.so.4" {
        cmap_initialize_map(handle: *mut u64, map: c_uint);
        cmap_finalize(handle: u64);
        cmap_fd_get(handle: u64, descriptor: *mut c_int);
        cmap_dispatch(handle: u64, kinds: c_uint);
        cmap_set(handle: u64, key: *const c_char, value: *const c_void, length: usize, kind: c_uint);
        cmap_get(handle: u64, key: *const c_char, value: *mut c_void, length: *mut usize, kind: *mut c_uint);
        cmap_iter_init(handle: u64, prefix: *const c_char, iterator: *mut u64);
        cmap_iter_next(handle: u64, iterator: u64, key: *mut c_char, length: *mut usize, kind: *mut c_uint);
        cmap_iter_finalize(handle: u64, iterator: u64);
        cmap_track_add(handle: u64, key: *const c_char, kinds: c_int, notify: *const c_void, context: *mut c_void, track: *mut u64);
    }
    "libquorum.so.5" {
        quorum_model_initialize(handle: *mut u64, model: c_uint, data: *mut c_void, kind: *mut u32, context: *mut c_void);
        quorum_finalize(handle: u64);
        quorum_fd_get(handle: u64, descriptor: *mut c_int);
        quorum_dispatch(handle: u64, kinds: c_uint);
        quorum_getquorate(handle: u64, quorate: *mut c_int);
        quorum_trackstart(handle: u64, flags: c_uint);
    }
    "libvotequorum.so.8" {
        votequorum_initialize(handle: *mut u64, callbacks: *mut c_void);
        votequorum_finalize(handle: u64);
        votequorum_getinfo(handle: u64, host: c_uint, info: *mut c_void);
        votequorum_setexpected(handle: u64, expected: c_uint);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_library_that_is_missing_is_named_until_one_is_found() {
        assert!(find("libnosuch.so.1", c"nothing").is_none());
        assert!(corosync_library_failure().is_some_and(|why| why.contains("libnosuch.so.1")));
        assert!(find("libc.so.6", c"getpid").is_some());
        assert_eq!(corosync_library_failure(), None);
    }
}
