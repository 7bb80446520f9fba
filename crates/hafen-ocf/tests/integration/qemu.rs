//! `ocf:hafen:qemu` with real guests: QEMU under emulation, hosts are folders of states, all on one machine.
//!
//! Needs `qemu-system-x86_64` and the guest of `guest/build.sh` (built on the first run, or found where
//! `HAFEN_GUEST_DIR` says).

mod bench;
mod lifecycle;
mod migration;
