//! Tests of `ocf:hafen:qemu` with real VMs under emulation. Each host is only a state folder on the local machine.
//!
//! Needs `qemu-system-x86_64` and the guest image of `guest/build.sh`, which is built on the first run or taken from
//! `HAFEN_GUEST_DIR`.

mod bench;
mod lifecycle;
mod migration;
