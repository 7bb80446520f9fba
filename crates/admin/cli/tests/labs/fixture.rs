//! Test fixture: hosts in namespaces with Corosync, libvirtd and emulated VMs, formed into a cluster by `hafen init` and `join`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, Instant};

use hafen_api::StatusReport;
use hafen_lab::heartbeat::History;
use hafen_lab::{Lab, LabSpec, Lease, NetSpec, guests};
use hafen_sys::{PidFd, Signal};

use crate::support::{LabFolder, can_hold_a_lab, guest, hosts, shell, up};

/// Timeout of every wait.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(150);

#[track_caller]
pub(crate) fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !holds() {
        assert!(Instant::now() < deadline, "never came about: {what}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

pub(crate) struct Fixture {
    pub(crate) lab: Lab,
    _lease: Lease,
    _place: LabFolder,
}

impl Fixture {
    /// Starts hosts with libvirt that are in no cluster. libvirt comes from the subfolder `libvirt` of the guest folder, or the
    /// one that `HAFEN_LIBVIRT` names.
    pub(crate) fn bare(count: u32) -> Option<Self> {
        Self::bare_like(hosts(count))
    }

    /// Like [`Self::bare`], with the hosts and disks of `spec`.
    pub(crate) fn bare_like(spec: LabSpec) -> Option<Self> {
        let guest_dir = guest().filter(|_| can_hold_a_lab())?;
        let libvirt = guest_dir.join(std::env::var("HAFEN_LIBVIRT").as_deref().unwrap_or("libvirt"));
        if !hafen_test_support::require_file(&libvirt) {
            return None;
        }
        let net = NetSpec { bare: true, libvirt: Some(libvirt), ..spec.net.clone().unwrap_or_default() };
        let place = LabFolder::new();
        let (lab, lease) = up(&place, LabSpec { net: Some(net), guest_dir: Some(guest_dir), ..spec });
        // QEMU does not run as root.
        for folder in lab.layout().root().ancestors().take(2) {
            fs::set_permissions(folder, fs::Permissions::from_mode(0o755)).expect("opened");
        }
        let fixture = Self { lab, _lease: lease, _place: place };
        fixture.lab.await_libvirt().expect("libvirtd answers");
        Some(fixture)
    }

    /// Starts a cluster with fencing.
    pub(crate) fn cluster(count: u32) -> Option<Self> {
        Self::bare(count).inspect(Self::form_cluster)
    }

    pub(crate) fn form_cluster(&self) {
        self.lab.form_cluster("", "").expect("a cluster");
    }

    /// Switches these hosts off and on, and waits until all hosts are online.
    pub(crate) fn reboot(&self, hosts: &[&str]) {
        hosts.iter().for_each(|host| self.lab.power().off(host).expect("off"));
        hosts.iter().for_each(|host| self.lab.power().on(host).expect("on"));
        for host in self.hosts() {
            let status = || self.lab.client(host, TIMEOUT).ok()?.status().ok();
            let is_whole = |status: StatusReport| {
                status.waiting_for.is_none() && status.hosts.iter().all(|one| one.state.as_str() == "online")
            };
            until("all hosts are online", || status().is_some_and(is_whole));
        }
    }

    /// Starts two hosts, with vm1 running on host1. `parameters` are additional resource parameters.
    pub(crate) fn with_guest(parameters: &str) -> Option<Self> {
        let fixture = Self::cluster(2)?;
        fixture.add(1, &fixture.define(1, |xml| xml), parameters);
        fixture.runs_on("host1", 1);
        Some(fixture)
    }

    pub(crate) fn hosts(&self) -> impl Iterator<Item = &str> {
        self.lab.spec().hosts.iter().map(|host| host.name.as_str())
    }

    /// Writes the XML and the disk of a VM. Returns the path of the XML.
    pub(crate) fn define(&self, number: u32, change: impl Fn(String) -> String) -> String {
        let (layout, name) = (self.lab.layout(), format!("vm{number}"));
        guests::create_disk(layout, &name).expect("a disk");
        // All hosts share one kernel. A host that changes the disk's owner back to root must not lock the others out.
        fs::set_permissions(layout.guest_disk(&name), fs::Permissions::from_mode(0o666)).expect("opened");
        let mut xml = change(include_str!("guest.xml").to_owned());
        xml = xml.replace("NAME", &name).replace("NUMBER", &format!("{number:02}"));
        for (word, path) in [
            ("GUEST", layout.guest()),
            ("DISK", layout.guest_disk(&name)),
            ("SERIAL", layout.guest_serial(&name)),
        ] {
            xml = xml.replace(word, &path.to_string_lossy());
        }
        let path = layout.shared().join(format!("{name}.xml"));
        fs::write(&path, xml).expect("written");
        path.display().to_string()
    }

    /// Adds a VM as a resource that prefers host1.
    pub(crate) fn add(&self, number: u32, config: &str, parameters: &str) {
        let text = format!(
            "primitive vm{number} ocf:hafen:libvirt params config={config} assume_shared_storage=true {parameters} \
             meta allow-migrate=true resource-stickiness=100 op monitor interval=10s timeout=30s op start timeout=90s \
             op stop timeout=40s op migrate_to timeout=600s op migrate_from timeout=60s\n\
             location first{number} vm{number} 1: host1"
        );
        self.run(
            "host1",
            &format!("echo '{text}' >/tmp/vm.crm && hafen crm -F configure load update /tmp/vm.crm"),
        );
    }

    /// Runs a command, and returns its output followed by its exit status.
    pub(crate) fn try_run(&self, host: &str, command: &str) -> String {
        shell(&self.lab, host, &format!("({command}) 2>&1; echo \"exit $?\""))
    }

    /// Runs a command that must succeed, and returns its output.
    #[track_caller]
    pub(crate) fn run(&self, host: &str, command: &str) -> String {
        let text = self.try_run(host, command);
        assert!(text.ends_with("exit 0"), "{host}: {command}: {text}");
        text.trim_end_matches("exit 0").trim().to_owned()
    }

    /// Returns libvirt's state of vm1 on `host`, or an empty string if the host has no such domain.
    pub(crate) fn state(&self, host: &str) -> String {
        shell(&self.lab, host, "LC_ALL=C timeout 20 virsh -q domstate --reason vm1")
    }

    pub(crate) fn processes(&self, host: &str, words: &[&str]) -> Vec<u32> {
        self.lab.processes(host, words).unwrap_or_default()
    }

    #[track_caller]
    pub(crate) fn signal(&self, host: &str, words: &[&str], signal: Signal) {
        let found = self.processes(host, words);
        let signalled =
            found.iter().filter(|pid| PidFd::open(**pid).and_then(|one| one.signal(signal)).is_ok());
        assert_ne!(signalled.count(), 0, "{words:?} does not run on {host}");
    }

    pub(crate) fn status(&self, host: &str) -> StatusReport {
        self.lab.client(host, TIMEOUT).expect("a daemon").status().expect("a status")
    }

    pub(crate) fn history(&self) -> History {
        History::read(self.lab.layout(), "vm1").expect("read")
    }

    /// Waits until the cluster has settled and the only copy of vm1 runs on `host`. Asserts that vm1 has booted `boots` times and
    /// never ran twice.
    #[track_caller]
    pub(crate) fn runs_on(&self, host: &str, boots: usize) {
        until(&format!("vm1 runs on {host} alone"), || {
            let status = self.status(host);
            let runs = status
                .resources
                .iter()
                .any(|one| one.id == "vm1" && one.state.as_str() == "running" && one.hosts == [host]);
            let copies = self.hosts().filter(|host| !self.processes(host, &["guest=vm1,"]).is_empty());
            runs && status.waiting_for.is_none() && copies.eq([host])
        });
        let count = self.history().count();
        until("vm1 beats", || self.history().count() > count + 1);
        let mut history = self.history();
        assert_eq!(history.doubles(), Vec::<String>::new());
        history.beats.dedup_by(|one, other| one.boot == other.boot);
        assert_eq!(history.beats.len(), boots, "boots");
    }

    /// Returns the last lines of each host's console, its status and its latest events.
    pub(crate) fn describe_hosts(&self, console_lines: usize) -> String {
        let describe = |host: &str| {
            let log = fs::read_to_string(self.lab.layout().console(host)).unwrap_or_default();
            let lines: Vec<&str> = log.lines().collect();
            let is_on = self.lab.power().is_on(host).unwrap_or(false);
            let status = if is_on {
                self.try_run(host, "hafen status; hafen events | tail -n 30")
            } else {
                String::new()
            };
            format!("== {host}\n{}\n{status}", lines[lines.len().saturating_sub(console_lines)..].join("\n"))
        };
        self.hosts().map(describe).collect::<Vec<_>>().join("\n")
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}", self.describe_hosts(25));
        }
    }
}
