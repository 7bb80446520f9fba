//! Reports this host's hardware, versions and health, to any user who may read the cluster.

use std::fs;
use std::path::Path;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use hafen_check::Level;
use hafen_check::details::{self, HealthItem, HostDetails, ReadClock, ReadDetails, ReadSoftware, Software};
use hafen_cib::Cib;
use hafen_site_config::Site;
use hafen_storage::inventory::quick_facts;
use hafen_system::{Host, clock, corosync_links, services, update};

use crate::host_requests::{daemon, own_host};

/// Timeout of all programs together, while a page waits. The reply leaves out what a slower one would add.
const TOOL_TIMEOUT: Duration = Duration::from_secs(4);
/// Limit of the characters of a name or a version.
const TEXT_CHARACTERS_MAXIMUM: usize = 120;

/// Starts work in a thread. The result waits for it, and is `None` once the timeout has passed since the start.
fn start<T: Send + 'static>(
    timeout: Duration,
    work: impl FnOnce() -> Option<T> + Send + 'static,
) -> impl FnOnce() -> Option<T> {
    let ((sender, receiver), deadline) = (mpsc::channel(), Instant::now() + timeout);
    std::thread::spawn(move || drop(sender.send(work())));
    move || receiver.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok()?
}

fn short(text: &str) -> Option<String> {
    Some(text.trim().chars().take(TEXT_CHARACTERS_MAXIMUM).collect::<String>())
        .filter(|text| !text.is_empty())
}

fn file(path: &str) -> Option<String> {
    short(&fs::read_to_string(path).ok()?)
}

/// Returns the first word of a program's `--version` that begins with a digit.
fn version_of(program: &str, timeout: Duration) -> Option<String> {
    let text = services::output(Path::new(program), &["--version"], timeout).ok()?;
    short(text.split_whitespace().find(|word| word.starts_with(|one: char| one.is_ascii_digit()))?)
}

fn xen_version() -> Option<String> {
    let part = |name: &str| file(&format!("/sys/hypervisor/version/{name}"));
    Some(format!("{}.{}{}", part("major")?, part("minor")?, part("extra").unwrap_or_default()))
}

fn system_name() -> Option<String> {
    let text = fs::read_to_string("/etc/os-release").ok()?;
    short(text.lines().find_map(|line| line.strip_prefix("PRETTY_NAME="))?.trim_matches('"'))
}

/// Returns the versions. Without `host`, the daemon shares another system, and the packages of that are left out.
pub(crate) fn software_of(host: Option<Host>, timeout: Duration) -> Software {
    let own = Software { hafen: env!("CARGO_PKG_VERSION").to_owned(), ..Software::default() };
    let Some(host) = host else { return own };
    let needs_reboot = update::needs_reboot(&host);
    let corosync = start(timeout, move || host.services.corosync_version());
    let libvirt = start(timeout, move || version_of("virsh", timeout));
    let qemu =
        start(timeout, move || version_of(&format!("qemu-system-{}", std::env::consts::ARCH), timeout));
    Software {
        system: system_name(),
        kernel: file("/proc/sys/kernel/osrelease"),
        corosync: corosync(),
        libvirt: libvirt(),
        qemu: qemu(),
        xen: xen_version(),
        needs_reboot,
        ..own
    }
}

pub(crate) fn software(_: ReadSoftware) -> Result<Software, String> {
    Ok(software_of(own_host().ok(), TOOL_TIMEOUT))
}

pub(crate) fn clock(_: ReadClock) -> Result<u64, String> {
    Ok(clock::wall_ms())
}

/// Returns the details that describe the server and its CPUs.
pub(crate) fn machine() -> HostDetails {
    let (cpu_model, cpu_threads) = details::cpus(&fs::read_to_string("/proc/cpuinfo").unwrap_or_default());
    let model = ["sys_vendor", "product_name"].map(|name| file(&format!("/sys/class/dmi/id/{name}")));
    let model = short(&model.into_iter().flatten().collect::<Vec<_>>().join(" "));
    HostDetails { model, cpu_model, cpu_threads, ..HostDetails::default() }
}

pub(crate) fn details(_: ReadDetails) -> Result<HostDetails, String> {
    let hardware = machine();
    let unknown = |text: &str| HealthItem::new(Level::Advice, "Network and storage", text);
    let Ok(host) = own_host() else {
        let health = vec![unknown("Not available on a host without its own network, as in a lab")];
        return Ok(HostDetails { software: software_of(None, TOOL_TIMEOUT), health, ..hardware });
    };
    let (name, for_links, for_votes) = (host.name.clone(), host.clone(), host.clone());
    let facts = start(TOOL_TIMEOUT, move || quick_facts(&name).ok());
    let links = start(TOOL_TIMEOUT, move || Some(corosync_links::links(&for_links)));
    let votes = start(TOOL_TIMEOUT, move || for_votes.services.votes());
    let cib = daemon()?.cib(false).map_err(|error| error.to_string())?;
    let cib = Cib::parse(&cib).map_err(|error| error.to_string())?;
    let software = software_of(Some(host.clone()), TOOL_TIMEOUT);
    let nodes = host.corosync_conf().map(|conf| conf.nodes()).unwrap_or_default();
    let mut health = details::links(&host.name, &nodes, &links().unwrap_or_default());
    match facts() {
        Some(facts) => {
            health.extend(details::networks(&facts));
            health.extend(details::storage(&facts, &Site::stored(&cib).ok().flatten().unwrap_or_default()));
        }
        None => health.push(unknown("State unknown, because the host's tools did not answer")),
    }
    health.push(details::watchdog(&host, &cib));
    let own = nodes.into_iter().filter(|node| node.name == host.name);
    Ok(HostDetails {
        software,
        addresses: own.flat_map(|node| node.addresses.into_values()).collect(),
        is_spare: votes().map(|votes| votes.can_spare(votes.own)),
        health,
        ..hardware
    })
}
