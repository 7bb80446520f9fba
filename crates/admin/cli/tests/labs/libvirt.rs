//! Tests `ocf:hafen:libvirt` with Debian's libvirt and QEMU. A scenario returns `None` if it is skipped.

mod adopt;
mod backup_faults;
mod backup_figures;
mod backups;
mod broken;
mod chains;
mod channel;
mod cloud_init;
mod cuts;
mod debian;
mod devices;
mod disks;
mod figures;
mod firmware;
mod foreign;
mod guest_failures;
mod guests;
mod hosts;
mod images;
mod import;
mod leases;
mod life;
mod lifecycle;
mod mistakes;
mod power;
mod recovery;
mod restores;
mod selftest;
mod snapshots;
mod soak;
mod storage;
mod streams;
mod templates;
mod writer;

use hafen_sys::Signal;

#[test]
fn a_guest_migrates_and_shuts_down() {
    life::migrates_and_shuts_down();
}

#[test]
fn a_guest_from_create_to_delete() {
    guests::from_create_to_delete();
}

#[test]
fn full_an_image_becomes_a_template_and_its_clones_run() {
    templates::from_an_image_to_running_clones();
}

#[test]
fn full_the_selftest_passes_names_a_mistake_and_leaves_nothing() {
    selftest::passes_names_a_mistake_and_leaves_nothing();
}

#[test]
fn full_the_selftest_removes_its_backup_and_names_a_broken_target() {
    selftest::removes_its_backup_and_names_a_broken_target();
}

#[test]
fn full_a_cloud_init_volume_follows_its_vm() {
    cloud_init::the_volume_follows_its_vm();
}

#[test]
fn full_a_cloud_image_is_set_up_once() {
    cloud_init::debian_is_set_up_once();
}

#[test]
fn uefi_variables_and_a_tpm_follow_a_migration_and_a_power_cut() {
    firmware::follows_a_migration_and_a_power_cut();
}

#[test]
fn full_uefi_variables_and_a_tpm_survive_faults_and_changes() {
    firmware::survives_faults_and_changes();
}

#[test]
fn full_uefi_variables_and_a_tpm_come_back_from_a_backup() {
    firmware::comes_back_from_a_backup();
}

#[test]
fn a_tpm_is_added_removed_and_taken_over() {
    firmware::is_added_removed_and_taken_over();
}

#[test]
fn full_uefi_variables_that_are_written_during_a_migration_are_kept() {
    firmware::keeps_what_is_written_during_a_migration();
}

#[test]
fn full_an_nvram_file_keeps_what_is_written_during_a_migration() {
    firmware::keeps_what_is_written_to_its_own_nvram();
}

#[test]
fn full_a_vm_gets_no_new_tpm_while_another_host_has_its_own() {
    firmware::a_start_needs_the_state_that_another_host_has();
}

#[test]
fn full_a_guest_keeps_its_tpm_when_it_is_taken_over_or_added_again() {
    firmware::keeps_its_state_when_taken_over();
}

#[test]
fn a_copy_started_by_hand_is_found_and_paused() {
    foreign::is_found_and_paused();
}

#[test]
fn full_a_copy_started_by_hand_is_only_reported_in_maintenance() {
    foreign::is_only_reported_in_maintenance();
}

#[test]
fn full_a_running_guest_is_found_without_its_file_and_under_two_names() {
    foreign::is_found_without_its_file();
}

#[test]
fn a_stopped_agent_resets_nothing_and_a_panic_restarts_the_vm() {
    guest_failures::stopped_agent_and_panic();
}

#[test]
fn full_a_silent_qemu_a_watchdog_and_a_panic_restart_the_vm_three_times() {
    guest_failures::three_resets_and_no_more();
}

#[test]
fn full_checks_reset_only_a_dead_guest() {
    guest_failures::checks_reset_only_a_dead_guest();
}

#[test]
fn full_a_hung_libvirtd_a_freeze_and_a_crash_dump_reset_no_guest() {
    guest_failures::held_up_guests_are_not_reset();
}

#[test]
fn full_a_stalled_san_resets_no_guest() {
    guest_failures::a_stalled_san_resets_no_guest();
}

#[test]
fn a_vm_on_full_storage_waits_for_space() {
    storage::waits_for_space();
}

#[test]
fn a_start_waits_for_the_lock_of_an_image() {
    storage::waits_for_a_lock();
}

#[test]
fn vms_come_from_an_ova_a_vmx_file_and_proxmox() {
    import::from_three_formats();
}

#[test]
fn full_debian_from_an_ova_boots_and_keeps_its_address() {
    import::debian_keeps_its_address();
}

#[test]
fn full_a_key_is_pressed_for_the_cd_of_windows() {
    hosts::a_key_is_pressed_for_the_cd_of_windows();
}

#[test]
fn full_virt_v2v_converts_an_imported_guest() {
    import::with_virt_v2v();
}

#[test]
fn full_bad_guests_change_nothing() {
    guests::bad_input_changes_nothing();
}

#[test]
fn full_five_machines_join_a_cluster() {
    guests::five_machines_join_a_cluster();
}

#[test]
fn full_agent_killed_in_transfer() {
    broken::agent_killed_in_transfer();
}

#[test]
fn target_libvirtd_hangs_in_hand_over() {
    broken::target_libvirtd_hangs();
}

#[test]
fn full_figures_of_pause_and_recovery() {
    figures::pause_and_recovery();
}

#[test]
fn full_figures_of_monitors() {
    figures::cost_of_monitors();
}

#[test]
fn full_figures_of_load_history() {
    figures::cost_of_load_history();
}

#[test]
fn full_figures_of_listing() {
    figures::cost_of_listing();
}

#[test]
fn full_channel_admits_only_the_clusters_hosts() {
    channel::admits_only_the_clusters_hosts();
}

#[test]
fn full_channel_follows_a_removal_and_a_renewal() {
    channel::follows_a_removal_and_a_renewal();
}

#[test]
fn full_channel_restarts_no_libvirtd_in_a_migration() {
    channel::restarts_no_libvirtd_in_a_migration();
}

#[test]
fn full_channel_is_checked_and_repaired() {
    channel::is_checked_and_repaired();
}

#[test]
fn full_leases_on_a_file() {
    leases::on_a_file();
}

#[test]
fn full_leases_on_a_block_device_of_a_host_that_joined_later() {
    leases::on_a_block_device_of_a_host_that_joined_later();
}

#[test]
fn full_an_adopted_guest_with_the_file_of_libvirt_is_imported() {
    adopt::a_guest_with_the_file_of_libvirt();
}

#[test]
fn the_end_of_a_switch_over_adopts_guests() {
    adopt::at_the_end_of_a_switch_over();
}

#[test]
fn full_what_a_definition_needs_is_checked_on_each_host() {
    hosts::what_a_definition_needs_is_checked_on_each_host();
}

#[test]
fn full_two_vms_never_start_on_one_disk() {
    mistakes::two_vms_never_start_on_one_disk();
}

#[test]
fn full_a_clone_that_would_fill_its_pool_is_refused_before_it_writes() {
    storage::refuses_a_clone_without_room();
}

#[test]
fn full_a_libvirtd_that_starts_slowly_is_not_killed() {
    life::libvirtd_may_start_slowly();
}

#[test]
fn full_no_vm_runs_on_a_base_that_another_has_written() {
    mistakes::no_vm_runs_on_a_base_that_another_has_written();
}

#[test]
fn full_a_vm_that_cannot_fail_over_or_migrate_is_named() {
    mistakes::a_vm_that_cannot_fail_over_or_migrate_is_named();
}

#[test]
fn full_an_imported_guest_does_not_get_its_definition_back() {
    mistakes::an_imported_guest_does_not_get_its_definition_back();
}

#[test]
fn full_libvirt_refuses_a_second_copy_from_its_own_definition() {
    mistakes::libvirt_refuses_a_second_copy_from_its_own_definition();
}

#[test]
fn huge_pages_and_tpms_are_checked_at_the_import() {
    hosts::huge_pages_and_tpms_are_checked();
}

#[test]
fn full_adopt_a_running_guest() {
    adopt::a_running_guest();
}

#[test]
fn full_adopt_from_a_template_in_a_group_killed_again_and_again() {
    adopt::from_a_template_in_a_group_killed_again_and_again();
}

#[test]
fn full_adopt_a_guest_that_the_new_agent_misses_is_not_started_again() {
    adopt::a_guest_that_the_new_agent_misses_is_not_started_again();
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

#[test]
fn full_a_migrated_guest_resumes_before_its_source_has_ended() {
    life::resumes_before_the_source_has_ended();
}

#[test]
fn full_a_libvirtd_that_waits_for_a_process_is_not_killed() {
    life::libvirtd_may_wait_for_a_process();
}

#[test]
fn full_a_debian_guest_with_uefi_is_imported_migrated_failed_over_and_shut_down() {
    debian::from_import_to_shutdown();
}

#[test]
fn full_figures_of_following_a_disk() {
    figures::delay_of_following_a_disk();
}

#[test]
fn full_devices_follow_the_vm_until_they_are_removed() {
    devices::follow_the_vm_until_they_are_removed();
}

#[test]
fn disks_are_followed() {
    disks::are_followed();
}

#[test]
fn full_a_vm_does_not_stop_with_storage_that_it_has_left() {
    disks::storage_that_was_left_is_released();
}

#[test]
fn full_a_newer_overlay_is_not_passed_over() {
    disks::a_newer_overlay_is_not_passed_over();
}

#[test]
fn full_a_drain_cancels_what_hinders_a_migration() {
    disks::a_drain_cancels_what_hinders_a_migration();
}

#[test]
fn a_header_that_a_guest_wrote_is_not_believed() {
    disks::a_header_that_a_guest_wrote_is_not_believed();
}

#[test]
fn full_a_backup_changes_nothing() {
    disks::a_backup_changes_nothing();
}

#[test]
fn full_a_pause_is_shown_and_stops_fit_a_battery() {
    hosts::a_pause_is_shown_and_stops_fit_a_battery();
}

#[test]
fn full_a_shutdown_on_battery_stops_vms_in_maintenance() {
    hosts::a_shutdown_on_battery_stops_vms_in_maintenance();
}

#[test]
fn full_a_stop_ends_with_the_boot_of_all_hosts() {
    hosts::a_stop_ends_with_the_boot_of_all_hosts();
}

#[test]
fn full_a_host_that_loses_a_bridge_is_banned_until_it_has_it() {
    hosts::a_host_that_loses_a_bridge_is_banned_until_it_has_it();
}

#[test]
fn full_a_cordoned_host_gets_a_vm_only_by_a_move_or_as_the_last_resort() {
    hosts::a_cordon_keeps_vms_off();
}

#[test]
fn full_no_guest_migrates_to_another_vendor() {
    hosts::no_guest_migrates_to_another_vendor();
}

#[test]
fn full_no_guest_migrates_to_a_lesser_cpu() {
    hosts::no_guest_migrates_to_a_lesser_cpu();
}

#[test]
fn full_a_migration_takes_its_own_network() {
    hosts::a_migration_takes_its_own_network();
}

#[test]
fn full_a_drain_of_25_guests_over_a_slow_link_restarts_none() {
    hosts::a_drain_of_25_guests_over_a_slow_link_restarts_none();
}

#[test]
fn full_an_image_from_add_to_remove() {
    images::from_add_to_remove();
}
