//! Fails this host for `hafen selftest --disruptive`.
//!
//! The order may be late or repeated, and this host may run VMs again by then. So it accepts an attempt once, in the boot that the
//! order names, and only while it is empty. Every method begins with `own_host`, and only a host with its own systemd is reset or
//! powered off. So a daemon that shares another system's kernel, as in a lab, cannot take that system down.

pub(crate) mod power_guard;

use std::fs;
use std::path::PathBuf;

use hafen_api::{NodeState, ResourceReport, StatusReport};
use hafen_operations::names;
use hafen_operations::selftest::{FailHost, ReadBoot, VM};
use hafen_procedures::selftest::failover::{Act, Boot};
use hafen_system::host::{BOOT_ID_VARIABLE, boot_id};
use hafen_system::services::ServiceManager;
use hafen_system::{Host, disk, inspect};

use crate::host_requests::{daemon, own_host};
use crate::methods::Methods;

pub(crate) fn add_to(methods: &mut Methods) {
    methods.add(|ReadBoot { attempt }| {
        let accepted_ms_ago = accepted_ms_ago(&own_host()?, &attempt);
        Ok(Boot { id: boot_id().map_err(text)?, accepted_ms_ago })
    });
    methods.add(|call: FailHost| {
        let host = own_host()?;
        fail(&host, &boot_id().map_err(text)?, &call, || must_be_spare(&host, call.act))
    });
}

fn text(error: impl ToString) -> String {
    error.to_string()
}

/// The file with the last attempt that this boot has accepted.
fn marker(host: &Host) -> PathBuf {
    host.paths.run_dir().join("selftest-attempt")
}

fn accepted_ms_ago(host: &Host, attempt: &str) -> Option<u64> {
    let written = marker(host).metadata().and_then(|found| found.modified()).ok()?;
    let age_ms = u64::try_from(written.elapsed().unwrap_or_default().as_millis()).unwrap_or(u64::MAX);
    (inspect::text(marker(host)) == attempt).then_some(age_ms)
}

/// Checks the cluster's status, and the domains that the hypervisors run. For a reset, the host may have storage and the test VM.
fn must_be_empty(status: &StatusReport, domains: Vec<String>, act: Act) -> Result<(), String> {
    let (host, is_reset) = (&status.host, act == Act::Reset);
    let is_here = |one: &&ResourceReport| one.hosts.contains(host) || one.migrates_to.as_ref() == Some(host);
    let resources = status.resources.iter().filter(is_here).filter(|one| one.virtual_machine || !is_reset);
    let mut found: Vec<String> = resources.map(|one| one.id.clone()).chain(domains).collect();
    found.retain(|name| !(is_reset && name == VM));
    found.sort();
    found.dedup();
    if !found.is_empty() {
        return Err(format!("it runs {}", names(&found)));
    }
    let is_standby = status.hosts.iter().any(|one| one.name == *host && one.state == NodeState::Standby);
    if is_standby || is_reset { Ok(()) } else { Err("it is not in standby".to_owned()) }
}

fn must_be_spare(host: &Host, act: Act) -> Result<(), String> {
    if !host.services.votes().is_some_and(|votes| votes.can_spare(votes.own)) {
        return Err("the cluster would lose quorum".to_owned());
    }
    let domains = crate::vm_requests::guests(&[])?.into_iter().filter(|vm| vm.is_running).map(|vm| vm.name);
    must_be_empty(&daemon()?.status().map_err(text)?, domains.collect(), act)
}

/// Returns whether this call has accepted the attempt. `check` runs right before the act.
fn fail(
    host: &Host,
    boot_id: &str,
    call: &FailHost,
    check: impl FnOnce() -> Result<(), String>,
) -> Result<bool, String> {
    let _lock = host.lock().map_err(text)?;
    if call.boot_id != boot_id || accepted_ms_ago(host, &call.attempt).is_some() {
        return Ok(false);
    }
    let has_own_kernel =
        *host.services.manager() == ServiceManager::Systemd && std::env::var_os(BOOT_ID_VARIABLE).is_none();
    if matches!(call.act, Act::PowerOff | Act::Reset) && !has_own_kernel {
        return Err("no systemd runs there, so the host may share its kernel with others".to_owned());
    }
    check()?;
    disk::write_whole(&marker(host), call.attempt.as_bytes(), 0o600).map_err(text)?;
    let done = match call.act {
        // The caller has the cluster fence the host.
        Act::Fence => power_guard::start().map_err(text),
        Act::FenceByLease => Ok(()),
        Act::StopFeeding => crate::watchdog::suspend_feeding(host, true),
        Act::PowerOff => host.services.power_off().map_err(text),
        // Like a crash, this stops no service and takes no leave.
        Act::Reset => fs::write(host.paths.at("/proc/sysrq-trigger"), "b")
            .map_err(|error| format!("its kernel cannot be reset through /proc/sysrq-trigger: {error}")),
    };
    if done.is_err() {
        disk::remove(&marker(host)).map_err(text)?;
    }
    done.map(|()| true)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use hafen_api::HostReport;
    use hafen_system::services::Services;
    use hafen_system::{PEER_PORT_DEFAULT, Paths};

    use super::*;

    /// Returns a host below a temporary root, with an empty file in place of the kernel's trigger.
    fn host(root: &Path, has_systemd: bool) -> Host {
        let paths = Paths::new(root);
        let folder = if has_systemd { "/run/systemd/system" } else { "/run" };
        [folder, "/proc"].iter().for_each(|folder| fs::create_dir_all(paths.at(folder)).expect("created"));
        fs::write(paths.at("/proc/sysrq-trigger"), "").expect("written");
        let services = Services::find(&paths).expect("services");
        Host { paths, name: "a".into(), addresses: Vec::new(), services, peer_port: PEER_PORT_DEFAULT }
    }

    fn order(boot_id: &str, act: Act) -> FailHost {
        FailHost { boot_id: boot_id.to_owned(), attempt: "7-1".to_owned(), act }
    }

    #[test]
    fn a_host_resets_itself_once_in_the_named_boot_and_only_if_it_is_empty() {
        let root = tempfile::tempdir().expect("a folder");
        let (host, reset) = (host(root.path(), true), order("this", Act::Reset));
        let trigger = host.paths.at("/proc/sysrq-trigger");
        assert!(trigger.starts_with(root.path()));
        assert_eq!(fail(&host, "next", &reset, || Ok(())), Ok(false));
        assert_eq!(fail(&host, "this", &reset, || Err("busy".to_owned())), Err("busy".to_owned()));
        assert_eq!((inspect::text(&trigger).as_str(), accepted_ms_ago(&host, "7-1")), ("", None));
        assert_eq!(fail(&host, "this", &reset, || Ok(())), Ok(true));
        assert_eq!(inspect::text(&trigger), "b");
        assert_eq!(fail(&host, "this", &reset, || Ok(())), Ok(false));
        assert!(accepted_ms_ago(&host, "7-1").is_some() && accepted_ms_ago(&host, "7-2").is_none());
    }

    #[test]
    fn a_host_without_its_own_systemd_is_neither_reset_nor_powered_off() {
        let root = tempfile::tempdir().expect("a folder");
        let host = host(root.path(), false);
        for act in [Act::Reset, Act::PowerOff] {
            assert!(
                fail(&host, "this", &order("this", act), || Ok(()))
                    .is_err_and(|why| why.contains("no systemd"))
            );
        }
        assert_eq!(inspect::text(host.paths.at("/proc/sysrq-trigger")), "");
    }

    #[test]
    fn only_a_reset_tolerates_storage_and_the_test_vm() {
        let accepts = |state: NodeState, resource: ResourceReport, domain: &[&str]| {
            let status = StatusReport {
                host: "a".into(),
                hosts: vec![HostReport { name: "a".into(), state, ..HostReport::default() }],
                resources: vec![resource],
                ..StatusReport::default()
            };
            let domains: Vec<String> = domain.iter().map(|name| (*name).to_owned()).collect();
            [Act::Fence, Act::Reset].map(|act| must_be_empty(&status, domains.clone(), act).is_ok())
        };
        let on = |host: &str, id: &str| ResourceReport {
            id: id.into(),
            virtual_machine: id != "pool",
            hosts: vec![host.into()],
            ..ResourceReport::default()
        };
        assert_eq!(accepts(NodeState::Standby, on("b", "web"), &[]), [true, true]);
        assert_eq!(accepts(NodeState::Online, on("b", "web"), &[]), [false, true]);
        assert_eq!(accepts(NodeState::Standby, on("a", "pool"), &[]), [false, true]);
        assert_eq!(accepts(NodeState::Standby, on("a", VM), &[VM]), [false, true]);
        assert_eq!(accepts(NodeState::Standby, on("a", "web"), &[]), [false, false]);
        assert_eq!(accepts(NodeState::Standby, on("b", "web"), &["by-hand"]), [false, false]);
        let arriving = ResourceReport { migrates_to: Some("a".into()), ..on("b", "web") };
        assert_eq!(accepts(NodeState::Standby, arriving, &[]), [false, false]);
    }
}
