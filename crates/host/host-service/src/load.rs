//! Samples the load of this host's VMs, and plans the loss of hosts. The daemon calls both for the metrics.
//!
//! A plain QEMU is read only through `/proc`. Its monitor socket takes one client at a time, and belongs to the agent.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use hafen_api::metrics::{DiskCounters, HostLossReport, Pressure, VmLoad};
use hafen_hypervisor::libvirt::client::statistics::DomainCounters;
use hafen_hypervisor::xen::xl::{Domain, Xl};
use hafen_operations::Cluster;
use hafen_operations::load::{PlanHostLoss, SampleLoad, proc_value, read_pressure};
use hafen_sys::Deadline;

use crate::host_requests::daemon;
use crate::listing::{Backend, pid_of};
use crate::methods::SessionState;

/// No further call to a hypervisor begins after this time.
const SAMPLE_TIMEOUT: Duration = Duration::from_secs(4);
/// Limit of sampled VMs.
const VMS_MAXIMUM: usize = 1000;
/// The unit of a process's times (`USER_HZ`), the same on all common architectures.
const TICK_MS: u64 = 10;
const SECTOR_BYTES: u64 = 512;
const LOWEST_PRIORITY: i32 = 19;

/// Names this helper in `top`, so that the cost of the load's history can be seen apart from other work.
pub(crate) fn name_process() {
    let _ = rustix::thread::set_name(c"load helper");
}

pub(crate) fn sample(state: &mut SessionState, _: SampleLoad) -> Result<BTreeMap<String, VmLoad>, String> {
    name_process();
    let (copies, root) = (state.inventory.copies()?, Path::new("/"));
    let deadline = Deadline::after(SAMPLE_TIMEOUT);
    let has_xen = copies.values().any(|(backend, _)| matches!(backend, Backend::Xen(..)));
    let of_xen = if has_xen { Xl { deadline }.guests()? } else { Vec::new() };
    let names = copies.values().filter_map(|(backend, copy)| match backend {
        Backend::Libvirt(name) => Some((name.as_str(), storage_bytes(root, pid_of(copy)))),
        Backend::Xen(..) | Backend::Qemu(_) => None,
    });
    let of_libvirt = state.statistics.read(&names.collect(), deadline);
    let loads = copies.iter().take(VMS_MAXIMUM).filter_map(|(resource, (backend, copy))| {
        let (name, load) = match backend {
            Backend::Libvirt(name) => (name.as_str(), of_domain(root, pid_of(copy), of_libvirt.get(name))?),
            Backend::Qemu(instance) => (instance.name(), of_plain_qemu(root, pid_of(copy))?),
            Backend::Xen(name, _) => {
                let domain = of_xen.iter().find(|domain| u64::from(domain.id) == copy.instance)?;
                (name.as_str(), of_xen_domain(root, domain))
            }
        };
        Some((resource.clone(), VmLoad { name: name.to_owned(), instance: copy.instance, ..load }))
    });
    Ok(loads.collect())
}

pub(crate) fn plan_host_loss(_: PlanHostLoss) -> Result<HostLossReport, String> {
    // If this fails, the plans only run sooner.
    let _ = rustix::process::setpriority_process(None, LOWEST_PRIORITY);
    let report = Cluster::of_daemon(daemon()?).capacity(Some(1));
    report.map(|report| report.host_loss()).map_err(|error| error.to_string())
}

fn process_file(root: &Path, pid: u32, name: &str) -> Option<String> {
    fs::read_to_string(root.join(format!("proc/{pid}/{name}"))).ok()
}

/// Returns the bytes that a process has read from and written to storage.
fn storage_bytes(root: &Path, pid: u32) -> Option<u64> {
    let io = process_file(root, pid, "io")?;
    proc_value(&io, "read_bytes")?.checked_add(proc_value(&io, "write_bytes")?)
}

/// Reads the CPU time and memory of a QEMU. `None` if it has ended.
fn of_process(root: &Path, pid: u32) -> Option<VmLoad> {
    let stat = process_file(root, pid, "stat")?;
    // The name before these fields may contain anything.
    let fields: Vec<&str> = stat.rsplit_once(") ")?.1.split_whitespace().collect();
    let ms = |at: usize| Some(fields.get(at)?.parse::<u64>().ok()? * TICK_MS);
    let uptime = fs::read_to_string(root.join("proc/uptime")).ok()?;
    let uptime = Duration::try_from_secs_f64(uptime.split_whitespace().next()?.parse().ok()?).ok()?;
    Some(VmLoad {
        up_ms: Some(u64::try_from(uptime.as_millis()).ok()?.saturating_sub(ms(19)?)),
        cpu_ms: ms(11)? + ms(12)?,
        memory_bytes: proc_value(&process_file(root, pid, "status")?, "VmRSS")? << 10,
        ..VmLoad::default()
    })
}

fn of_plain_qemu(root: &Path, pid: u32) -> Option<VmLoad> {
    let io = process_file(root, pid, "io").unwrap_or_default();
    let disks = |name| DiskCounters { bytes: proc_value(&io, name), ..DiskCounters::default() };
    Some(VmLoad {
        disk_reads: disks("read_bytes"),
        disk_writes: disks("write_bytes"),
        ..of_process(root, pid)?
    })
}

fn of_domain(root: &Path, pid: u32, counters: Option<&DomainCounters>) -> Option<VmLoad> {
    let disks = |direction: &str| {
        let counter = |name: &str| counters?.disks(&format!("{direction}_{name}"));
        let time_us = counter("total_times").map(|nanoseconds| nanoseconds / 1000);
        DiskCounters { bytes: counter("bytes"), operations: counter("operations"), time_us }
    };
    let pressure = |cgroup: PathBuf| read_pressure(|kind| cgroup.join(format!("{kind}.pressure")));
    Some(VmLoad {
        disk_reads: disks("rd"),
        disk_writes: disks("wr"),
        received_bytes: counters.and_then(|counters| counters.network_bytes("rx")),
        sent_bytes: counters.and_then(|counters| counters.network_bytes("tx")),
        pressure: own_cgroup(root, pid).map_or_else(Pressure::default, pressure),
        ..of_process(root, pid)?
    })
}

/// Returns the folder of the cgroup that libvirt has made for a domain. `None` if the process shares its cgroup with others.
fn own_cgroup(root: &Path, pid: u32) -> Option<PathBuf> {
    let text = process_file(root, pid, "cgroup")?;
    let path = Path::new(text.lines().find_map(|line| line.strip_prefix("0::/"))?);
    let is_of_domain = |name: &str| name.starts_with("machine-qemu") || name.ends_with(".libvirt-qemu");
    let own = path
        .ancestors()
        .find(|one| one.file_name().is_some_and(|name| is_of_domain(&name.to_string_lossy())))?;
    Some(root.join("sys/fs/cgroup").join(own))
}

/// Reads a Xen domain's devices from the kernel's back ends. Those that QEMU serves or emulates are not counted.
pub(crate) fn of_xen_domain(root: &Path, domain: &Domain) -> VmLoad {
    let sum = |folder: &str, prefix: String, file: &str| {
        let entries = fs::read_dir(root.join(folder)).ok()?.flatten();
        let own = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(&prefix));
        let counter = |entry: fs::DirEntry| -> Option<u64> {
            fs::read_to_string(entry.path().join("statistics").join(file)).ok()?.trim().parse().ok()
        };
        // A sum without one of its parts would look like a restart of the counter.
        own.map(counter).reduce(|sum, more| sum?.checked_add(more?))?
    };
    let disks = |direction: &str| {
        let counter = |name: &str| {
            sum("sys/bus/xen-backend/devices", format!("vbd-{}-", domain.id), &format!("{direction}_{name}"))
        };
        let bytes = counter("sect").map(|sectors| sectors.saturating_mul(SECTOR_BYTES));
        DiskCounters { bytes, operations: counter("req"), time_us: None }
    };
    let network = |file: &str| sum("sys/class/net", format!("vif{}.", domain.id), file);
    VmLoad {
        cpu_ms: domain.cpu_ms,
        memory_bytes: domain.memory_mib << 20,
        disk_reads: disks("rd"),
        disk_writes: disks("wr"),
        // The guest receives what its back end sends.
        received_bytes: network("tx_bytes"),
        sent_bytes: network("rx_bytes"),
        ..VmLoad::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tree(files: &[(&str, &str)]) -> tempfile::TempDir {
        let root = tempfile::tempdir().expect("a folder");
        for (name, text) in files {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().expect("a folder")).expect("made");
            fs::write(path, text).expect("written");
        }
        root
    }

    #[test]
    fn a_qemu_is_read_from_proc_and_only_from_its_own_cgroup() {
        let stat = "7 (qemu:vm 1)) S 1 1 1 0 -1 0 0 0 0 0 300 20 0 0 20 0 3 0 90000 9 51200 0";
        let pressure = "some avg10=0.00 avg60=0.00 avg300=0.00 total=42\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=1\n";
        let root = tree(&[
            ("proc/uptime", "1000.50 900.00\n"),
            ("proc/7/stat", stat),
            ("proc/7/status", "Name:\tqemu:vm 1)\nVmRSS:\t  204800 kB\n"),
            ("proc/7/io", "rchar: 1\nread_bytes: 4096\nwrite_bytes: 8192\ncancelled_write_bytes: 0\n"),
            ("proc/7/cgroup", "0::/machine.slice/machine-qemu\\x2d1\\x2dvm1.scope/libvirt/emulator\n"),
            ("sys/fs/cgroup/machine.slice/machine-qemu\\x2d1\\x2dvm1.scope/io.pressure", pressure),
            ("proc/8/cgroup", "0::/system.slice/libvirtd.service\n"),
        ]);
        let plain = of_plain_qemu(root.path(), 7).expect("it runs");
        assert_eq!((plain.up_ms, plain.cpu_ms, plain.memory_bytes), (Some(100_500), 3200, 200 << 20));
        assert_eq!((plain.disk_reads.bytes, plain.disk_writes.bytes), (Some(4096), Some(8192)));
        let without_libvirtd = of_domain(root.path(), 7, None).expect("it runs");
        assert_eq!(without_libvirtd.pressure, Pressure { io_us: Some(42), ..Pressure::default() });
        assert_eq!((without_libvirtd.disk_reads.bytes, without_libvirtd.sent_bytes), (None, None));
        assert_eq!((own_cgroup(root.path(), 8), of_plain_qemu(root.path(), 8)), (None, None));
    }

    #[test]
    fn a_xen_domain_is_read_from_xl_and_its_back_ends() {
        let root = tree(&[
            ("sys/class/net/vif1.0/statistics/tx_bytes", "10\n"),
            ("sys/class/net/vif1.1/statistics/tx_bytes", "5\n"),
            ("sys/class/net/vif1.1/statistics/rx_bytes", "5\n"),
            ("sys/class/net/vif12.0/statistics/tx_bytes", "1000\n"),
            ("sys/bus/xen-backend/devices/vbd-1-51712/statistics/wr_sect", "4\n"),
            ("sys/bus/xen-backend/devices/vbd-1-51712/statistics/wr_req", "2\n"),
        ]);
        let list = "Name ID Mem VCPUs State Time(s)\nDomain-0 0 512 2 r----- 9.0\nweb 1 256 1 -b---- 12.5\n";
        let load = of_xen_domain(root.path(), &Domain::table(list).expect("a list")[1]);
        assert_eq!((load.cpu_ms, load.memory_bytes), (12_500, 256 << 20));
        assert_eq!((load.received_bytes, load.sent_bytes), (Some(15), None));
        assert_eq!(load.disk_writes, DiskCounters { bytes: Some(2048), operations: Some(2), time_us: None });
        assert_eq!(load.disk_reads, DiskCounters::default());
    }
}
