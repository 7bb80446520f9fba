//! Shuts down the VMs that the cluster does not manage, before a battery runs out.
//!
//! The scheduler leaves them alone, so their hosts are asked directly. Their history stays: a VM that is found stopped on a host
//! in maintenance would be started on another one.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use hafen_cib::Cib;
use hafen_vm_config::virtual_machine;

use super::{ActReply, LocateVm, PowerAction, PowerVm, VmTarget, vm_resource};
use crate::{Cluster, Failure};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A host on which a call fails this late is not called again, because it would use up the time of the other hosts' VMs.
const HUNG_AFTER: Duration = Duration::from_secs(10);

/// A running VM that the cluster does not manage now.
#[derive(Debug)]
pub struct UnmanagedVm {
    pub id: String,
    host: String,
    /// The error is the reason why its host cannot act on it.
    target: Result<VmTarget, String>,
}

trait Hosts {
    fn locate(&mut self, host: &str, vm: &VmTarget) -> Result<Option<String>, String>;
    fn act(&mut self, host: &str, call: &PowerVm) -> Result<ActReply, String>;
}

struct ClusterHosts<'a> {
    cluster: &'a mut Cluster,
    hung: BTreeSet<String>,
}

impl ClusterHosts<'_> {
    fn unless_hung<T>(
        &mut self,
        host: &str,
        call: impl FnOnce(&mut Cluster) -> Result<T, Failure>,
    ) -> Result<T, String> {
        if self.hung.contains(host) {
            return Err(format!("{host} does not answer"));
        }
        let began = Instant::now();
        let reply = call(self.cluster);
        if reply.is_err() && began.elapsed() > HUNG_AFTER {
            self.hung.insert(host.to_owned());
        }
        reply.map_err(|error| error.to_string())
    }
}

impl Hosts for ClusterHosts<'_> {
    fn locate(&mut self, host: &str, vm: &VmTarget) -> Result<Option<String>, String> {
        self.unless_hung(host, |cluster| cluster.call(host, &LocateVm { vm: vm.clone() }))
    }

    fn act(&mut self, host: &str, call: &PowerVm) -> Result<ActReply, String> {
        self.unless_hung(host, |cluster| cluster.call(host, call))
    }
}

impl UnmanagedVm {
    /// Returns `None` if the resource is no VM.
    fn of(cib: &Cib, host: &str, id: &str) -> Option<Self> {
        let primitive = id.split(':').next()?;
        virtual_machine(cib, primitive)?;
        let target = VmTarget::of(cib, vm_resource(cib, primitive).ok()?, PowerAction::Stop);
        Some(Self { id: id.to_owned(), host: host.to_owned(), target })
    }

    fn locate(&self, hosts: &mut impl Hosts) -> Result<Option<String>, String> {
        hosts.locate(&self.host, &self.target.clone()?)
    }

    /// Does nothing if the VM is off.
    fn act(&self, hosts: &mut impl Hosts, action: PowerAction, request: &str) -> Result<(), String> {
        let Some(instance) = self.locate(hosts)? else { return Ok(()) };
        let call = PowerVm { vm: self.target.clone()?, instance, action, request: request.to_owned() };
        match hosts.act(&self.host, &call)? {
            ActReply::Done | ActReply::Gone => Ok(()),
            ActReply::Migrating => Err("it is migrating".to_owned()),
        }
    }
}

fn shut_down(hosts: &mut impl Hosts, vms: &[UnmanagedVm], limit: Duration, request: &str) -> Vec<String> {
    let (began, mut asked, mut left) = (Instant::now(), Vec::new(), Vec::new());
    let describe = |vm: &UnmanagedVm, why: String| format!("{} on {}: {why}", vm.id, vm.host);
    for vm in vms {
        // A guest that was not asked is not powered off. The shutdown of its host may still end it cleanly.
        match vm.act(hosts, PowerAction::Stop, request) {
            Ok(()) => asked.push(vm),
            Err(why) => left.push(describe(vm, why)),
        }
    }
    loop {
        asked.retain(|vm| !matches!(vm.locate(hosts), Ok(None)));
        if asked.is_empty() || began.elapsed() >= limit {
            break;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    for vm in asked {
        left.extend(vm.act(hosts, PowerAction::ForceOff, request).err().map(|why| describe(vm, why)));
    }
    left
}

impl Cluster {
    /// Returns the VMs among the resources from [`Self::unmanaged_by_host`].
    pub fn unmanaged_vms(
        &mut self,
        unmanaged: &[(String, Vec<String>)],
    ) -> Result<Vec<UnmanagedVm>, Failure> {
        let cib = self.cib(false)?;
        let all = unmanaged.iter().flat_map(|(host, ids)| ids.iter().map(move |id| (host, id)));
        Ok(all.filter_map(|(host, id)| UnmanagedVm::of(&cib, host, id)).collect())
    }

    /// Asks all these guests at once to shut down, and powers off those that still run after `limit_ms`. Returns a line with the
    /// cause for each VM that may still run.
    pub fn shut_down_unmanaged(&mut self, vms: &[UnmanagedVm], limit_ms: u64) -> Vec<String> {
        let request = format!("shutdown-{}-{}", crate::cluster::now(), std::process::id());
        let mut hosts = ClusterHosts { cluster: self, hung: BTreeSet::new() };
        shut_down(&mut hosts, vms, Duration::from_millis(limit_ms), &request)
    }
}

#[cfg(test)]
mod tests {
    use hafen_crm_language::{Mode, apply, parse};

    use super::*;

    /// Each VM behaves as its name says.
    #[derive(Default)]
    struct FakeHosts {
        off: BTreeSet<String>,
        forced: Vec<String>,
    }

    impl Hosts for FakeHosts {
        fn locate(&mut self, _: &str, vm: &VmTarget) -> Result<Option<String>, String> {
            Ok((!self.off.contains(&vm.resource)).then(|| "1".to_owned()))
        }

        fn act(&mut self, _: &str, call: &PowerVm) -> Result<ActReply, String> {
            let id = call.vm.resource.clone();
            match (id.as_str(), call.action) {
                (_, PowerAction::ForceOff) => self.forced.push(id.clone()),
                ("paused", _) => return Err("it is paused".to_owned()),
                ("slow", _) => return Ok(ActReply::Done),
                _ => {}
            }
            self.off.insert(id);
            Ok(ActReply::Done)
        }
    }

    #[test]
    fn unmanaged_guests_are_asked_first_and_those_left_running_are_named() {
        let text = "primitive quick ocf:hafen:qemu\nprimitive slow ocf:hafen:xen\nprimitive paused ocf:hafen:qemu\n\
                    primitive old ocf:heartbeat:VirtualDomain\nprimitive ip IPaddr2";
        let mut cib = Cib::new();
        apply(&mut cib, &parse(text).expect("a text"), Mode::Update).expect("it fits");
        let ids = ["quick", "slow", "paused", "old", "ip"].map(str::to_owned).to_vec();
        let vms = Cluster::of_draft(cib).unmanaged_vms(&[("host1".to_owned(), ids)]).expect("listed");
        let mut hosts = FakeHosts::default();
        let left = shut_down(&mut hosts, &vms, Duration::ZERO, "1");
        assert_eq!(Vec::from_iter(hosts.off), ["quick", "slow"]);
        assert_eq!(hosts.forced, ["slow"]);
        assert_eq!(left.len(), 2, "{left:?}");
        assert_eq!(left[0], "paused on host1: it is paused");
        assert!(left[1].contains("hafen vm adopt old"), "{left:?}");
    }
}
