//! The methods of the host service.

use std::fs::File;

use hafen_operations::ReadCall;
use hafen_operations::api_tokens::{ListTokenUses, local_token_uses};

use crate::changes::DiskWatch;
use crate::files::Files;
use crate::listing::Inventory;
use crate::{host_requests, vm_requests};

/// State that the calls of one session share.
#[derive(Default)]
pub(crate) struct SessionState {
    pub(crate) files: Files,
    pub(crate) inventory: Inventory,
    pub(crate) disks: DiskWatch,
    pub(crate) guests: crate::guest_watch::Watcher,
    pub(crate) statistics: hafen_hypervisor::libvirt::client::statistics::Statistics,
    /// Restarts the timer that ends a session whose copies of the load have ceased.
    pub(crate) idle_timer: Option<std::sync::mpsc::Sender<()>>,
    /// The console that the session carries after the current reply.
    pub(crate) console: Option<File>,
    pub(crate) test_vm: Option<crate::test_restore::TestVm>,
}

pub(crate) type Methods = hafen_rpc::Methods<SessionState, String>;

/// Adds the methods that any user who may read the cluster can call.
pub(crate) fn readable(methods: &mut Methods) {
    add_readable(methods, host_requests::events);
    add_readable(methods, crate::load_history::read);
    add_readable(methods, hafen_hypervisor::libvirt::guest::read);
    add_readable(methods, crate::guest_watch::last_checks);
    add_readable(methods, crate::grow::read_sizes);
    add_readable(methods, host_requests::detection_times);
    add_readable(methods, crate::details::software);
    add_readable(methods, crate::details::details);
    add_readable(methods, crate::details::clock);
    add_readable(methods, crate::migrations::list);
    add_readable(methods, crate::alerts::deliveries);
}

fn add_readable<C: ReadCall + 'static>(methods: &mut Methods, handler: fn(C) -> Result<C::Reply, String>) {
    methods.add(handler);
}

/// Builds the table. The daemon calls this too, for the names, so it must do no I/O.
pub(crate) fn all() -> Methods {
    let mut methods = Methods::default();
    readable(&mut methods);
    methods.add(crate::migrations::read);
    methods.add(crate::migrations::abort);
    methods.add(crate::alerts::test);
    methods.add(|call: hafen_operations::backups::InspectTargets| Ok(crate::backup_targets::inspect(call)));
    methods.add(|call: hafen_operations::backups::DiscardRepository| {
        Ok(crate::backup_targets::discard(&call).is_ok())
    });
    vm_requests::add_to(&mut methods);
    host_requests::add_to(&mut methods);
    crate::maintenance::add_to(&mut methods);
    methods.add_with_state(crate::load::sample);
    methods.add(crate::load::plan_host_loss);
    methods.add_with_state(crate::guest_watch::round);
    methods.add(crate::guest_watch::screenshots::read);
    methods.add_with_state(crate::load_history::copy);
    methods.add(hafen_hypervisor::power::locate);
    methods.add(hafen_hypervisor::power::act);
    methods.add(hafen_hypervisor::libvirt::guest::serial_log);
    crate::devices::add_to(&mut methods);
    methods.add(|call: hafen_operations::hypervisor::PrepareFirmware| {
        let running = hafen_vm_definition::VmDefinition::of_running(&call.running)?;
        hafen_hypervisor::firmware::prepare_arrival(&running, crate::deadline())
    });
    methods.add(hafen_hypervisor::firmware::receive_variables);
    crate::watchdog::add_to(&mut methods);
    crate::self_failure::add_to(&mut methods);
    crate::lease_disk::add_to(&mut methods);
    crate::import::add_to(&mut methods);
    crate::test_restore::add_to(&mut methods);
    crate::selftest::add_to(&mut methods);
    crate::layers::add_to(&mut methods);
    crate::new_disks::add_to(&mut methods);
    crate::foreign::add_to(&mut methods);
    crate::backup::add_to(&mut methods);
    methods.add(|_: ListTokenUses| {
        local_token_uses(&mut host_requests::daemon()?).map_err(|why| why.to_string())
    });
    methods
}
