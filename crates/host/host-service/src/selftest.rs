//! This host's part in `hafen selftest`: the test VM's program, the requests to that VM, and the facts for the report.

mod ping;
#[cfg(test)]
mod tests;
pub(crate) mod watch;

use std::fs;
use std::path::Path;
use std::time::Duration;

use hafen_operations::selftest::AskFenceDevices;
use hafen_operations::selftest::calls::{Hardware, PhysicalCard, ReadHardware};
use hafen_system::inspect::{entries, name_of, text};
use hafen_system::watchdogs::{self, Watchdog};

use crate::host_requests::{daemon, own_host};
use crate::methods::Methods;
use crate::{details, hardware, xl};

/// The start of the test VM's disk, assembled from `guest/selftest.s`.
pub(crate) const PROGRAM: &[u8] = include_bytes!("selftest/program.bin");
/// Limit of the cards in the report.
const CARDS_MAXIMUM: usize = 32;
/// Timeout for the programs to print their versions. A host that has just booted has none of them in its cache.
const VERSIONS_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn add_to(methods: &mut Methods) {
    methods.add(ping::ping);
    watch::add_to(methods);
    methods.add(|AskFenceDevices { host }| {
        daemon()?.fence_drill(Some(&host)).map_err(|error| error.to_string())
    });
    methods.add(|_: ReadHardware| Ok(facts()));
}

/// Lists the physical cards in `/sys/class/net`, without the ports of Xen's VMs and the virtual functions of SR-IOV.
fn cards(folder: &Path) -> Vec<PhysicalCard> {
    let card = |path: &Path| {
        let driver = name_of(&fs::read_link(path.join("device/driver")).ok()?);
        let is_physical = driver != "vif" && !path.join("device/physfn").exists();
        is_physical.then(|| PhysicalCard { driver, speed_mbit: text(path.join("speed")).parse().ok() })
    };
    entries(folder).iter().filter_map(|path| card(path)).take(CARDS_MAXIMUM).collect()
}

/// Returns the module, or else the driver's own name. Some drivers, such as i6300esb, do not link to their module in sysfs.
fn driver_of(Watchdog { module, identity, .. }: Watchdog) -> String {
    module.unwrap_or(if identity.is_empty() { "unknown".to_owned() } else { identity })
}

fn facts() -> Hardware {
    let (host, machine) = (own_host().ok(), details::machine());
    let armed = host.iter().flat_map(|host| watchdogs::all(&host.paths));
    let armed = armed.filter(|one| one.is_active || one.holder.is_some());
    let watchdog_drivers = armed.map(driver_of).collect();
    let software = details::software_of(host, VERSIONS_TIMEOUT);
    // Under Xen, `/proc` shows only the share of Domain-0.
    let of_xen = |key: &str| xl::count(key).ok().flatten();
    Hardware {
        model: machine.model,
        cpu_model: machine.cpu_model,
        cpu_threads: of_xen("nr_cpus").unwrap_or(machine.cpu_threads),
        memory_mib: of_xen("total_memory").unwrap_or_else(|| hardware::meminfo_kib("MemTotal") / 1024),
        cards: cards(Path::new("/sys/class/net")),
        watchdog_drivers,
        system: software.system,
        kernel: software.kernel,
        libvirt: software.libvirt,
        qemu: software.qemu,
        xen: software.xen,
        corosync: software.corosync,
        hafen: software.hafen,
    }
}
