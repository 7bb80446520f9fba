//! Raises the CPU priority of threads whose stall would get a host fenced or reset.
#![expect(unsafe_code, reason = "a call of the C library")]

use std::ffi::c_int;

/// This gives about nine times the CPU share of an ordinary thread. Real-time priority could starve the kernel's own threads.
const NICE: i32 = -10;
/// `SCHED_OTHER | SCHED_RESET_ON_FORK`
const ORDINARY_AND_NOT_INHERITED: c_int = 0x4000_0000;

unsafe extern "C" {
    fn sched_setscheduler(thread: c_int, policy: c_int, parameters: *const c_int) -> c_int;
}

/// Gives the calling thread precedence over agents and VMs. The threads and processes that it starts do not inherit that.
/// Without `CAP_SYS_NICE`, the thread keeps its priority.
pub fn raise_thread_priority() {
    // SAFETY: the kernel's `sched_param` is one `int`, which it only reads during the call.
    let is_reset_on_fork = unsafe { sched_setscheduler(0, ORDINARY_AND_NOT_INHERITED, &0) } == 0;
    if is_reset_on_fork && rustix::process::getpriority_process(None).is_ok_and(|nice| nice > NICE) {
        let _ = rustix::process::setpriority_process(None, NICE);
    }
}
