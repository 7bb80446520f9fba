//! The cluster of the interactive demo. Its hosts start bare, and Hafen's own commands set everything up.

pub(crate) mod lan;
pub(crate) mod tour;

use std::fmt::Write as _;
use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use hafen_sys::Deadline;

use crate::forming::quoted;
use crate::net::Link;
use crate::net::address::{GATEWAY_ADDRESS, PREFIX_BITS};
use crate::spec::{DemoHosts, VMS_MAXIMUM};
use crate::{HostSpec, Lab, LabError, LabSpec, Layout, NetSpec};

/// The guests' initramfs, in the folder that `guest/build.sh` fills.
pub(crate) const INITRD: &str = "demo-initrd";
/// The folder of the pool in each host.
pub(crate) const POOL: &str = "/var/lib/libvirt/images";
pub(crate) const POOL_MIB: u64 = 64 << 10;
/// The time that a host takes to boot once it is in the cluster.
pub(crate) const BOOT_DELAY: Duration = Duration::from_secs(10);
/// The time that the fence device takes for each power change.
pub(crate) const POWER_DELAY: Duration = Duration::from_secs(3);
/// The part of a fencing's timeout that is not the delay of the device.
const FENCE_MARGIN: Duration = Duration::from_secs(20);
/// Twice the default, because all hosts and VMs share the CPUs of one computer.
const DETECTION_MS: u32 = 5_000;
const HOST_MEMORY_MINIMUM_MIB: u64 = 2 << 10;
const HOST_DISK_MIB: u32 = 1 << 10;
/// Timeout for all VMs to boot.
const BOOT_TIMEOUT: Duration = Duration::from_secs(180);
/// The last octet of the first VM's address.
const FIRST_ADDRESS: u8 = 21;

/// Name, memory and disk in MiB, tags and notes.
const NAMED_VMS: [(&str, u32, u32, &str, &str); 4] = [
    (
        "web",
        256,
        256,
        "prod shop",
        "The shop's web server. It serves a page to watch during a migration or a failover.",
    ),
    ("db", 512, 1024, "prod shop", "The shop's database. A rule keeps it apart from web."),
    ("mail", 256, 512, "prod", "The mail server. Owner: IT operations."),
    ("build", 384, 512, "dev", "The build server. It may be shut down at any time."),
];

/// A VM that the demo creates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct DemoVm {
    pub(crate) name: String,
    pub(crate) address: Ipv4Addr,
    memory_mib: u32,
    disk_mib: u32,
    tags: &'static str,
    note: &'static str,
}

/// Returns the first `count` VMs. `memory_mib` replaces their own sizes.
pub(crate) fn vms(count: u32, memory_mib: Option<u32>) -> Result<Vec<DemoVm>, LabError> {
    if count > VMS_MAXIMUM {
        return Err(LabError::State(format!("a lab begins with at most {VMS_MAXIMUM} virtual machines")));
    }
    let [a, b, c, _] = GATEWAY_ADDRESS.octets();
    let vm = |(index, octet): (usize, u8)| {
        let numbered = format!("app{}", index + 1);
        let further = (numbered.as_str(), 192, 64, "dev", "An application server.");
        let (name, own_mib, disk_mib, tags, note) = NAMED_VMS.get(index).copied().unwrap_or(further);
        let (address, memory_mib) = (Ipv4Addr::new(a, b, c, octet), memory_mib.unwrap_or(own_mib));
        DemoVm { name: name.to_owned(), address, memory_mib, disk_mib, tags, note }
    };
    Ok((0..count as usize).zip(FIRST_ADDRESS..).map(vm).collect())
}

/// Returns the spec of bare hosts that have room for these VMs. `guest` and `libvirt` are the folders of `guest/build.sh` and
/// `guest/libvirt.sh`.
pub(crate) fn spec(
    hosts: u32,
    vms: &[DemoVm],
    guest: Option<PathBuf>,
    libvirt: Option<PathBuf>,
) -> Result<LabSpec, LabError> {
    let demo = Some(DemoHosts { memory_mib: host_memory_mib(hosts, vms) });
    Ok(LabSpec {
        cluster: "demo".to_owned(),
        disk_mib: HOST_DISK_MIB,
        guest_dir: guest,
        net: Some(NetSpec { bare: true, libvirt, demo, ..NetSpec::default() }),
        ..LabSpec::with_hosts(hosts)?
    })
}

/// Returns whole GiB, with which all hosts but one hold the VMs with room to spare.
fn host_memory_mib(hosts: u32, vms: &[DemoVm]) -> u64 {
    let sizes = || vms.iter().map(|vm| u64::from(vm.memory_mib));
    let share = sizes().sum::<u64>() / u64::from(hosts.saturating_sub(1).max(1));
    let needed = (share + sizes().max().unwrap_or(0)) * 3 / 2;
    needed.next_multiple_of(1 << 10).max(HOST_MEMORY_MINIMUM_MIB)
}

/// Returns the files that a host of the demo has beyond those of other labs: path, content, and whether it is a program.
pub(crate) fn files(layout: &Layout, host: &HostSpec) -> [(&'static str, String, bool); 4] {
    let [eth0, eth1, lan] = Link::ALL.map(|link| format!("{}/{PREFIX_BITS}", link.address(host.id)));
    let interfaces = format!(
        "source /etc/network/interfaces.d/hafen\n\nauto eth0 eth1 br0\n\
         iface eth0 inet static\n    address {eth0}\n\
         iface eth1 inet static\n    address {eth1}\n\
         iface br0 inet static\n    address {lan}\n    gateway {GATEWAY_ADDRESS}\n    \
         bridge_ports lan0\n    bridge_stp off\n    bridge_fd 0\n    bridge_maxwait 0\n"
    );
    let service =
        include_str!("../assets/demo-service").replace("@LAB@", &quoted(&layout.root().to_string_lossy()));
    [
        ("etc/network/interfaces", interfaces, false),
        ("etc/hafen/service-command", "/usr/bin/demo-service\n".to_owned(), false),
        ("usr/bin/demo-service", service, true),
        ("etc/hafen/update", include_str!("../assets/demo-update").to_owned(), true),
    ]
}

fn site_file(spec: &LabSpec) -> String {
    let mut text = "[hosts]\n".to_owned();
    for host in &spec.hosts {
        // Writing to a string does not fail.
        let _ = writeln!(text, "{} = {}", host.name, host.id);
    }
    text + &include_str!("../assets/demo-site.toml").replace("@POOL@", POOL)
}

/// Returns the commands that create a VM.
fn creation(layout: &Layout, vm: &DemoVm) -> String {
    let DemoVm { name, address, memory_mib, disk_mib, tags, note } = vm;
    // Without self-tests and KASLR, an emulated kernel boots a sixth sooner.
    let append = format!(
        "console=ttyS0 quiet panic=1 edd=off cryptomgr.notests nokaslr \
         hafen.name={name} hafen.address={address}/{PREFIX_BITS} hafen.gateway={GATEWAY_ADDRESS}"
    );
    let [append, serial, note] =
        [append.as_str(), &layout.guest_serial(name).to_string_lossy(), note].map(quoted);
    format!(
        "hafen vm create {name} --kvm --memory {memory_mib}M --disk vms:{disk_mib}M --bridge br0 --kernel {POOL}/demo-kernel \
         --initrd {POOL}/{INITRD} --append {append} --serial {serial} --yes --wait\n\
         hafen vm tag add {name} {tags}\n\
         hafen vm note {name} {note}"
    )
}

/// Turns the bare hosts into the demo's cluster, and waits until its VMs have booted. `report` gets each step as it begins.
pub(crate) fn set_up(
    lab: &Lab,
    vms: &[DemoVm],
    power_delay: Duration,
    report: &dyn Fn(&str),
) -> Result<(), LabError> {
    let (spec, layout) = (lab.spec(), lab.layout());
    let Some(first) = spec.hosts.first().map(|host| host.name.as_str()) else { return Ok(()) };
    if spec.libvirt().is_some() {
        report("starting libvirt");
        lab.await_libvirt()?;
    }
    report("forming the cluster");
    // Until a fencing has been measured, forecasts assume its timeout.
    let timeout = power_delay.saturating_mul(2).saturating_add(FENCE_MARGIN);
    let fence_options = format!("pcmk_reboot_timeout={}s --id fencing", timeout.as_secs());
    lab.form_cluster(&format!("--name {} --detection {DETECTION_MS}", spec.cluster), &fence_options)?;
    report("applying the site file");
    lab.run(first, &format!("printf %s {} | hafen site apply - --yes --wait", quoted(&site_file(spec))))?;
    lab.power().set(None, power_delay, false)?;
    let Some(guest) = &spec.guest_dir else { return Ok(()) };
    install_guest(lab, first, guest)?;
    for host in &spec.hosts {
        // For the migrations of `hafen vm create --lab-guest`.
        lab.run(&host.name, "lab-service start receiver")?;
    }
    for vm in vms {
        report(&format!("creating {}", vm.name));
        lab.run(first, &creation(layout, vm))?;
    }
    if let [web, db, ..] = vms {
        // A strict rule needs a spare host. Under a soft one, a failover of web can push db off its host.
        let strict = if spec.hosts.len() > 2 { "--strict" } else { "" };
        lab.run(first, &format!("hafen vm apart {} {} {strict} --yes", web.name, db.name))?;
    }
    report("waiting for the VMs to boot");
    let deadline = Deadline::after(BOOT_TIMEOUT);
    for vm in vms {
        if deadline.poll(|| lan::connect(lab, vm.address).ok()).is_none() {
            report(&format!("{} does not answer yet", vm.name));
        }
    }
    Ok(())
}

/// Copies the guests' kernel and initramfs into the pool, where QEMU can read them without being root.
fn install_guest(lab: &Lab, host: &str, guest: &Path) -> Result<(), LabError> {
    let pool = PathBuf::from(format!("/proc/{}/root{POOL}", lab.power().init_of(host)?));
    for (from, to) in [("kernel", "demo-kernel"), (INITRD, INITRD)] {
        let from = guest.join(from);
        fs::copy(&from, pool.join(to)).map_err(LabError::system("copy", &from))?;
    }
    lab.run(host, &format!("chmod 755 {POOL}; chmod 644 {POOL}/demo-*")).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn further_vms_get_numbers_and_addresses_below_those_of_the_hosts() {
        let all = vms(VMS_MAXIMUM, None).expect("the limit is allowed");
        let names: Vec<&str> = all.iter().take(5).map(|vm| vm.name.as_str()).collect();
        assert_eq!(names, ["web", "db", "mail", "build", "app5"]);
        assert!(all.iter().all(|vm| vm.address < Link::Lan0.address(1)));
        assert!(vms(VMS_MAXIMUM + 1, None).is_err());
    }

    #[test]
    fn hosts_grow_with_the_vms() {
        let memory = |hosts, count, each| host_memory_mib(hosts, &vms(count, each).expect("VMs"));
        assert_eq!([memory(3, 4, None), memory(1, 0, None)], [2048, 2048]);
        assert_eq!([memory(2, 4, None), memory(3, 4, Some(1024))], [3072, 5120]);
    }
}
