//! Lists this host's domains, matches them against the cluster's VMs, and pauses one on request. The node makes all decisions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use hafen_hypervisor::qemu::instance::{Instance, StateFile};
use hafen_hypervisor::{identify, libvirt, qemu, xen};
use hafen_sys::{Deadline, ProcessIdentity};
use hafen_vm_config::{DomainId, DomainListing, PauseReason, VmAgent, VmCopy, WatchedVm};
use rustix::time::{ClockId, clock_gettime};

/// The timeout for the hypervisor, for a whole listing or for one pause.
const TIMEOUT: Duration = Duration::from_secs(4);
/// How long a listing waits for the VMs' files. Their storage may hang.
const FILES_WAIT: Duration = Duration::from_secs(2);
/// The files are read again after this time, and whenever a domain appears.
const FILES_INTERVAL: Duration = Duration::from_secs(300);
/// The unit of a process's start time (`USER_HZ`).
const TICKS_PER_SECOND: u64 = 100;
/// Linux has no process id with more bits.
const PID_BITS: u32 = 22;

/// The hypervisor that runs a copy of a VM, and its handle there.
#[derive(Clone)]
pub(crate) enum Backend {
    /// The domain's name.
    Libvirt(String),
    Xen(String, Option<PauseReason>),
    Qemu(Instance),
}

/// The cluster's VMs, and their domains as far as they are known.
#[derive(Default)]
pub(crate) struct Inventory {
    vms: Vec<WatchedVm>,
    /// The domain of each resource that the configuration identifies.
    configured: BTreeMap<String, DomainId>,
    /// The domain of each resource that was identified from its definition file.
    from_files: BTreeMap<String, DomainId>,
    /// The time at which the files were last read, and the names of the domains at that time.
    files_read: Option<(Instant, BTreeSet<String>)>,
    reader: Option<Receiver<BTreeMap<String, DomainId>>>,
}

/// The copies by resource, and the names of all other domains.
type Matched = (BTreeMap<String, (Backend, VmCopy)>, BTreeSet<String>);

impl Inventory {
    pub(crate) fn watch(&mut self, vms: Vec<WatchedVm>) {
        if vms == self.vms {
            return;
        }
        let unchanged: BTreeSet<&String> =
            vms.iter().filter(|vm| self.vms.contains(vm)).map(|vm| &vm.id).collect();
        self.configured.retain(|id, _| unchanged.contains(id));
        self.from_files.retain(|id, _| unchanged.contains(id));
        let changed = vms.iter().filter(|vm| !unchanged.contains(&vm.id));
        self.configured.extend(changed.filter_map(|vm| Some((vm.id.clone(), configured_domain(vm)?))));
        (self.vms, self.files_read, self.reader) = (vms, None, None);
    }

    /// Lists the domains. The state of the resources in `skip` is not read.
    pub(crate) fn list(&mut self, skip: &BTreeSet<String>) -> Result<DomainListing, String> {
        let (copies, mut unprotected) = self.match_domains()?;
        unprotected.retain(|name| !name.starts_with(hafen_vm_definition::TEST_RESTORE_PREFIX));
        // A VM keeps the name that it was started with.
        for resource in skip.iter().filter(|resource| !copies.contains_key(*resource)) {
            if !unprotected.is_empty()
                && let Some(domain) = identify::noted(resource)
            {
                unprotected.remove(&domain.name);
            }
        }
        let paused = copies.iter().filter_map(|(id, (backend, _))| match backend {
            Backend::Libvirt(name) => Some((id.clone(), libvirt::foreign::pause_of(name)?)),
            Backend::Xen(_, pause) => Some((id.clone(), (*pause)?)),
            Backend::Qemu(instance) => Some((id.clone(), instance.note(StateFile::Pause)?)),
        });
        let mut listing = DomainListing { unprotected, paused: paused.collect(), ..DomainListing::default() };
        if self.reader.is_some() {
            // Until the files are read, an unmatched domain could be any of their VMs.
            let unread = self.vms_with_files().filter(|(id, _)| !self.from_files.contains_key(*id));
            listing.unknown.extend(unread.map(|(id, _)| id.clone()));
            listing.unprotected.retain(|_| listing.unknown.is_empty());
        }
        let deadline = Deadline::after(TIMEOUT);
        for (resource, (backend, copy)) in copies.into_iter().filter(|(id, _)| !skip.contains(id)) {
            let state = match &backend {
                Backend::Libvirt(name) => libvirt::foreign::inspect(name, deadline).ok(),
                Backend::Qemu(instance) => qemu::foreign::inspect(instance, deadline).ok(),
                Backend::Xen(..) => Some((copy.is_running, copy.is_migrating)),
            };
            if let Some((is_running, is_migrating)) = state {
                listing.copies.insert(resource, VmCopy { is_running, is_migrating, ..copy });
            } else {
                listing.unknown.insert(resource);
            }
        }
        Ok(listing)
    }

    /// Returns the copies on this host, by resource. Their state is not read.
    pub(crate) fn copies(&mut self) -> Result<BTreeMap<String, (Backend, VmCopy)>, String> {
        Ok(self.match_domains()?.0)
    }

    /// Pauses the copy `instance` of a VM. Fails if it has ended, also if another copy has replaced it.
    pub(crate) fn pause(&mut self, resource: &str, instance: u64) -> Result<(), String> {
        let found = self.match_domains()?.0.remove(resource).filter(|(_, copy)| copy.instance == instance);
        let (backend, _) = found.ok_or("it has ended")?;
        let deadline = Deadline::after(TIMEOUT);
        match backend {
            Backend::Libvirt(name) => libvirt::foreign::pause(resource, &name, false, deadline),
            Backend::Qemu(instance) => qemu::foreign::pause(&instance, deadline),
            Backend::Xen(..) if self.vms.iter().any(|vm| vm.id == resource && is_of_xl(vm)) => {
                xen::foreign::pause(resource, instance, deadline)
            }
            Backend::Xen(name, _) => libvirt::foreign::pause(resource, &name, true, deadline),
        }
    }

    fn match_domains(&mut self) -> Result<Matched, String> {
        let of_libvirt = libvirt::foreign::domains()?.into_iter();
        let of_libvirt =
            of_libvirt.map(|(id, process)| (Backend::Libvirt(id.name.clone()), id, copy_of(process)));
        let of_xen = xen::foreign::domains(Deadline::after(TIMEOUT))?.into_iter();
        let domains: Vec<_> = of_libvirt
            .chain(of_xen.map(|(id, copy, pause)| (Backend::Xen(id.name.clone(), pause), id, copy)))
            .collect();
        let mut others: BTreeSet<String> = domains.iter().map(|(_, id, _)| id.name.clone()).collect();
        self.read_files(&others);
        let by_name: BTreeMap<_, _> = domains.iter().map(|domain| (&domain.1.name, domain)).collect();
        let by_uuid: BTreeMap<_, _> =
            domains.iter().filter_map(|domain| Some((domain.1.uuid.as_ref()?, domain))).collect();
        let mut copies = BTreeMap::new();
        for vm in &self.vms {
            if vm.agent == VmAgent::HafenQemu.as_str() {
                let found =
                    qemu::foreign::find(vm).map(|(one, process)| (Backend::Qemu(one), copy_of(process)));
                copies.extend(found.map(|found| (vm.id.clone(), found)));
                continue;
            }
            let known = self.configured.get(&vm.id).or_else(|| self.from_files.get(&vm.id));
            let same_uuid = known.and_then(|id| by_uuid.get(id.uuid.as_ref()?));
            let same_name = || by_name.get(known.map(|id| &id.name).or(vm.name.as_ref())?);
            if let Some((backend, id, copy)) = same_uuid.or_else(same_name) {
                others.remove(&id.name);
                copies.insert(vm.id.clone(), (backend.clone(), *copy));
            }
        }
        Ok((copies, others))
    }

    /// Returns the resources that only a file identifies, each with that file.
    fn vms_with_files(&self) -> impl Iterator<Item = (&String, &String)> {
        let open = self.vms.iter().filter(|vm| !self.configured.contains_key(&vm.id));
        open.filter_map(|vm| Some((&vm.id, vm.file.as_ref()?)))
    }

    /// Reads the VMs' files in a thread, if that is due. A thread that hangs is not replaced.
    fn read_files(&mut self, domains: &BTreeSet<String>) {
        let is_current = |(at, known): &(Instant, BTreeSet<String>)| {
            at.elapsed() < FILES_INTERVAL && domains.is_subset(known)
        };
        let mut wait = Duration::ZERO;
        if self.reader.is_none() && !domains.is_empty() && !self.files_read.as_ref().is_some_and(is_current) {
            let vms: Vec<_> = self.vms_with_files().map(|(id, file)| (id.clone(), file.clone())).collect();
            let (sender, receiver) = mpsc::channel();
            if thread::Builder::new().spawn(move || sender.send(identify_all(vms)).ok()).is_ok() {
                (self.reader, wait) = (Some(receiver), FILES_WAIT);
                self.files_read = Some((Instant::now(), domains.clone()));
            }
        }
        match self.reader.as_ref().map(|reader| reader.recv_timeout(wait)) {
            None | Some(Err(RecvTimeoutError::Timeout)) => {}
            Some(answer) => {
                self.from_files.extend(answer.unwrap_or_default());
                self.reader = None;
            }
        }
    }
}

fn is_of_xl(vm: &WatchedVm) -> bool {
    matches!(VmAgent::named(&vm.agent), Some(VmAgent::HafenXen | VmAgent::Xen))
}

/// Returns a VM's domain if the configuration alone identifies it. For xl, the parameter `name` overrides the definition.
fn configured_domain(vm: &WatchedVm) -> Option<DomainId> {
    let named = vm.name.clone().filter(|_| is_of_xl(vm)).map(|name| DomainId { name, uuid: None });
    named.or_else(|| DomainId::unpack(vm.stored.as_ref()?))
}

/// Identifies the domain of each pair of resource and file. Asks the other hosts for those that this host cannot identify.
fn identify_all(mut vms: Vec<(String, String)>) -> BTreeMap<String, DomainId> {
    let mut known: BTreeMap<String, DomainId> =
        vms.iter().filter_map(|(id, file)| Some((id.clone(), identify::here(id, file)?))).collect();
    vms.retain(|(id, _)| !known.contains_key(id));
    if !vms.is_empty() {
        let answers = identify::elsewhere(&vms, Deadline::after(TIMEOUT));
        known.extend(vms.into_iter().zip(answers).filter_map(|((id, _), domain)| Some((id, domain?))));
    }
    known
}

/// Returns the process id of a copy that QEMU runs.
pub(crate) fn pid_of(copy: &VmCopy) -> u32 {
    (copy.instance & ((1 << PID_BITS) - 1)) as u32
}

/// Builds the record of a copy from its process. The caller fills in the state.
fn copy_of(process: ProcessIdentity) -> VmCopy {
    let uptime = Duration::try_from(clock_gettime(ClockId::Boottime)).unwrap_or_default();
    let age =
        uptime.saturating_sub(Duration::from_millis(process.start_time_ticks * 1000 / TICKS_PER_SECOND));
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).ok();
    VmCopy {
        instance: process.start_time_ticks << PID_BITS | u64::from(process.pid),
        started: now.map(|now| now.saturating_sub(age).as_secs()),
        ..VmCopy::default()
    }
}
