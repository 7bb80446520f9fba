//! `ocf:hafen:libvirt` with Debian's libvirt and QEMU. A scenario returns nothing where it is skipped.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests of a shell")]

mod broken;
mod life;
mod stand;
#[path = "../support/mod.rs"]
mod support;

use hafen_sys::Signal;

#[test]
fn a_guest_migrates_and_shuts_down() {
    life::migrates_and_shuts_down();
}

#[test]
fn agent_killed_in_transfer() {
    broken::agent_killed_in_transfer();
}

#[test]
fn target_libvirtd_hangs_in_hand_over() {
    broken::target_libvirtd_hangs();
}

#[test]
fn full_target_libvirtd_hangs_for_ever() {
    broken::target_libvirtd_hangs_for_ever();
}

#[test]
fn full_network_cut_in_transfer() {
    broken::network_cut_in_transfer();
}

#[test]
fn full_target_power_in_transfer() {
    broken::target_power_in_transfer();
}

#[test]
fn full_source_power_in_transfer() {
    broken::source_power_in_transfer();
}

#[test]
fn full_agent_killed_after_hand_over() {
    broken::agent_killed_after_hand_over();
}

#[test]
fn full_target_qemu_killed_in_transfer() {
    broken::killed_in_transfer("host2", "guest=vm1,");
}

#[test]
fn full_target_libvirtd_killed_in_transfer() {
    broken::killed_in_transfer("host2", "libvirtd");
}

#[test]
fn full_source_libvirtd_killed_in_transfer() {
    broken::killed_in_transfer("host1", "libvirtd");
}

#[test]
fn full_source_libvirtd_killed_in_hand_over() {
    broken::source_libvirtd_killed_in_hand_over(false);
}

#[test]
fn full_source_libvirtd_killed_then_target_power() {
    broken::source_libvirtd_killed_in_hand_over(true);
}

#[test]
fn full_a_dead_libvirtd_harms_no_guest() {
    life::without_libvirtd(Signal::KILL);
}

#[test]
fn full_a_hanging_libvirtd_harms_no_guest() {
    life::without_libvirtd(Signal::STOP);
}

#[test]
fn full_a_guest_crashes_and_ignores_the_button() {
    life::crashes_and_ignores_the_button();
}

#[test]
fn full_a_guest_that_cannot_be_killed_has_its_host_fenced() {
    life::cannot_be_killed();
}
