//! Returns freed memory to the kernel. By default, glibc lets each thread's arena keep twice the size of the largest block that
//! the process has freed, and all free pages between blocks that are in use.
#![expect(unsafe_code, reason = "calls of the C library")]

/// Larger blocks get a mapping of their own.
const HEAP_BLOCK_BYTES_MAXIMUM: libc::c_int = 1 << 20;

/// Keeps the free memory at the end of each arena small. A fixed threshold stops glibc from raising its limits: mallopt(3).
pub fn limit_free_memory() {
    // SAFETY: the call takes no pointer, and glibc locks its main arena for it.
    unsafe { libc::mallopt(libc::M_MMAP_THRESHOLD, HEAP_BLOCK_BYTES_MAXIMUM) };
}

/// Releases the free pages inside all arenas.
pub fn release_free_memory() {
    // SAFETY: the call takes no pointer, and touches only free blocks, under the lock of their arena.
    unsafe { libc::malloc_trim(0) };
}

#[cfg(test)]
mod tests {
    use std::hint::black_box;

    use super::*;

    fn resident_kib() -> usize {
        let status = std::fs::read_to_string("/proc/self/status").expect("the status");
        let value = status.split_once("RssAnon:").and_then(|(_, rest)| rest.split_whitespace().next());
        value.and_then(|value| value.parse().ok()).expect("a number")
    }

    #[test]
    fn the_memory_of_a_large_reply_goes_back_to_the_kernel() {
        const RECORDS: usize = 4096;
        limit_free_memory();
        let before = resident_kib();
        let reply = || {
            let records = || black_box(vec![vec![1_u8; 4096]; RECORDS]);
            let (early, kept, late) = (records(), black_box(vec![1_u8; 8192]), records());
            drop(black_box(early.concat()));
            drop((late, early));
            kept
        };
        let _kept = std::thread::spawn(reply).join().expect("it ends");
        release_free_memory();
        let retained = resident_kib().saturating_sub(before);
        assert!(retained < RECORDS, "{retained} of {} KiB are retained", RECORDS * 8);
    }
}
