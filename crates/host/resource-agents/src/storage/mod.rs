//! The agents for the storage under the VMs' disks. This file has those for the lock managers (`dlm`, `lvmlockd`, `o2cb`) and for
//! a shared volume group (`pool`).
//!
//! Hosts coordinate their access to shared storage through DLM lockspaces. So a stop of `dlm`, `lvmlockd` or `pool` fails while
//! its lockspaces are in use, and a `dlm` monitor fails if dlm_controld has died and left some behind. Otherwise the cluster
//! would count a host as clean while it still holds locks.

mod initiator;
pub(crate) mod proof;
pub(crate) mod replicas;
pub(crate) mod target;
mod workers;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_hypervisor::program;
use hafen_storage::volumes::{POOLS_DIR, is_name};
use hafen_sys::{CommandHooks, Deadline, PidFd, Signal};
use hafen_system::corosync_conf::CorosyncConf;
use hafen_system::services::Services;
use hafen_system::{Paths, dlm, surroundings};

use crate::description::{Agent, ParameterMetadata, parameter};
use crate::operation::OperationMeta;

const LOCKSPACES: &str = "/sys/kernel/dlm";
/// The file that selects OCFS2's cluster stack.
const OCFS2_STACK: &str = "/sys/fs/ocfs2/cluster_stack";
/// Unless this is 0, an SCTP connection leaves out link-local addresses, and private ones if it goes to a public address.
const SCTP_SCOPE_POLICY: &str = "/proc/sys/net/sctp/addr_scope_policy";
/// Timeout for a change of corosync.conf to be committed, and again for Corosync to load it.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);
/// The agents of this module.
pub(crate) const NAMES: [&str; 7] = ["dlm", "initiator", "lvmlockd", "o2cb", "pool", "replicas", "target"];
const ACTIONS: &[(&str, u32, Option<u32>)] = &[
    ("start", 120, None),
    ("stop", 120, None),
    ("monitor", 60, Some(30)),
    ("validate-all", 20, None),
    ("meta-data", 5, None),
];

pub(crate) fn metadata(name: &str) -> String {
    let (short, long, unique, parameters): (_, _, _, &[ParameterMetadata]) = match name {
        "dlm" => (
            "The kernel's distributed lock manager",
            "Runs dlm_controld, which gets its proof of fencing from Hafen. Clone it with interleave=true, and give its monitor on-fail=fence.",
            "",
            &[],
        ),
        "lvmlockd" => (
            "LVM's lock daemon",
            "Runs lvmlockd. Clone it with interleave=true, after and beside ocf:hafen:dlm. lvm.conf needs use_lvmlockd = 1.",
            "",
            &[parameter!(
                "daemon_timeout",
                "integer",
                None,
                false,
                "Not used",
                "Accepted from configurations of clvmd. The operation's timeout counts."
            )],
        ),
        "o2cb" => (
            "OCFS2's cluster stack",
            "Has the kernel drive OCFS2 by the DLM. Clone it with interleave=true, after and beside ocf:hafen:dlm. Make the file systems with --cluster-stack=pcmk.",
            "",
            &[parameter!(
                "daemon_timeout",
                "integer",
                None,
                false,
                "Not used",
                "Accepted from old configurations. There is no daemon."
            )],
        ),
        "target" => {
            ("An iSCSI target", "A target of the kernel (LIO) with all its LUNs.", "iqn", target::PARAMETERS)
        }
        "initiator" => (
            "The log-in to a SAN of the same cluster",
            "Logs in at all known portals of a target, and waits for the multipath devices. A stop leaves the sessions as they are.",
            "iqn",
            &[target::IQN],
        ),
        "replicas" => (
            "A pool of volumes that two hosts replicate",
            "Keeps the pool's DRBD resources up. ocf:hafen:libvirt and ocf:hafen:xen then promote each where its guest runs.",
            "pool",
            replicas::PARAMETERS,
        ),
        _ => (
            "A volume group as a pool for the disks of VMs",
            "Joins the lockspace of a shared volume group. ocf:hafen:libvirt and ocf:hafen:xen then activate its volumes where their guests run.",
            "volume_group",
            &[parameter!(
                "volume_group",
                "string",
                None,
                true,
                "Volume group",
                "A volume group with the lock type dlm."
            )],
        ),
    };
    Agent { name, short, long, unique, fixed: None, parameters, actions: ACTIONS }.to_xml()
}

/// Returns the parameter `volume_group` of a pool.
pub(crate) fn group(variable: impl Fn(&str) -> Option<String>) -> Result<String, AgentError> {
    let group = variable("OCF_RESKEY_volume_group").filter(|group| is_name(group));
    group.ok_or_else(|| {
        AgentError::new(OcfCode::Configured, "volume_group must be the name of a volume group")
    })
}

/// Runs an action with the parameters from the environment, and returns the exit status.
pub(crate) fn main(name: &str, action: &str) -> i32 {
    match action {
        "meta-data" => print!("{}", metadata(name)),
        "usage" | "help" => println!("usage: {name} {{start|stop|monitor|validate-all|meta-data}}"),
        _ => return act(name, action).map_or_else(|error| error.report(), OcfCode::exit_status),
    }
    OcfCode::Success.exit_status()
}

fn act(name: &str, action: &str) -> Result<OcfCode, AgentError> {
    let variable = |name: &str| std::env::var(name).ok();
    let tools = Tools(Deadline::after(OperationMeta::from_variables(variable).own_limit()));
    let state = |runs: bool| Ok(if runs { OcfCode::Success } else { OcfCode::NotRunning });
    match (name, action) {
        ("dlm", "monitor") if process("dlm_controld").is_none() && !lockspaces().is_empty() => {
            return Err(AgentError::generic(
                "dlm_controld has died and left its lockspaces behind. Only a reboot ends them",
            ));
        }
        ("dlm", "monitor") => return state(process("dlm_controld").is_some()),
        ("dlm", "start") => tools.start_dlm()?,
        ("dlm", "stop") => tools.stop_dlm()?,
        ("lvmlockd", "monitor") => return state(process("lvmlockd").is_some()),
        ("lvmlockd", "start") => tools.start_lvmlockd()?,
        ("lvmlockd", "stop") => tools.stop_lvmlockd()?,
        ("pool", "monitor") => {
            return group(variable).map_or(Ok(false), |group| is_started(&group)).and_then(state);
        }
        ("pool", "start") => tools.start_pool(&group(variable)?)?,
        ("pool", "stop") => group(variable).map_or(Ok(()), |group| tools.stop_pool(&group))?,
        ("o2cb", "monitor") => return state(has_user_stack()),
        ("o2cb", "start") => tools.start_ocfs2()?,
        ("o2cb", "stop") if has_user_stack() => drop(tools.run("modprobe -r ocfs2 ocfs2_stack_user")?),
        ("o2cb", "stop") => {}
        ("target", "monitor") => {
            return target::iqn(variable).map_or(Ok(OcfCode::NotRunning), |iqn| target::monitor(&iqn));
        }
        ("target", "start") => target::Target::read(variable)?.start(&tools)?,
        ("target", "stop") => target::iqn(variable).map_or(Ok(()), |iqn| target::stop(&iqn))?,
        ("target", "validate-all") => drop(target::Target::read(variable)?),
        ("initiator", "monitor") => {
            return Ok(
                target::iqn(variable).map_or(OcfCode::NotRunning, |iqn| initiator::monitor(&tools, &iqn))
            );
        }
        ("initiator", "start") => initiator::start(&tools, &target::iqn(variable)?)?,
        ("initiator", "stop") => target::iqn(variable).iter().for_each(|iqn| initiator::stop(iqn)),
        ("replicas", "start" | "stop" | "monitor") => return replicas::act(action, tools.0, variable),
        ("replicas", "validate-all") => drop(replicas::read(variable)?),
        ("pool", "validate-all") => drop(group(variable)?),
        (_, "validate-all") => {}
        _ => {
            return Err(AgentError::new(
                OcfCode::Unimplemented,
                format!("ocf:hafen:{name} has no action '{action}'"),
            ));
        }
    }
    Ok(OcfCode::Success)
}

/// Returns the lowest process id with this name. There can be several, since dlm_controld has a helper.
fn process(name: &str) -> Option<u32> {
    surroundings::processes_named(&Paths::default(), name).into_iter().min()
}

fn lockspaces() -> Vec<String> {
    fs::read_dir(LOCKSPACES)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .collect()
}

fn has_user_stack() -> bool {
    Path::new("/sys/module/ocfs2_stack_user").exists()
        && fs::read_to_string(OCFS2_STACK).is_ok_and(|stack| stack.trim() == "pcmk")
}

fn mark(group: &str) -> PathBuf {
    Path::new(POOLS_DIR).join(group)
}

/// Whether this host has joined the group's lockspace. Also updates the marker file by which the VM agents recognize the pool.
fn is_started(group: &str) -> Result<bool, AgentError> {
    let is_joined = lockspaces().contains(&format!("lvm_{group}"));
    if !is_joined {
        let _ = fs::remove_file(mark(group));
    } else if !mark(group).exists() {
        let marked = hafen_sys::closed_folder(POOLS_DIR.as_ref()).and_then(|()| fs::write(mark(group), ""));
        marked.map_err(|error| AgentError::generic(format!("cannot write to {POOLS_DIR}: {error}")))?;
    }
    Ok(is_joined)
}

struct Tools(Deadline);

impl Tools {
    /// Runs a command line, which is split at spaces. No argument may contain one.
    fn run(&self, line: &str) -> Result<String, AgentError> {
        let mut words = line.split(' ');
        let mut command = Command::new(words.next().unwrap_or_default());
        program::run(command.args(words).new_session(), self.0)
            .map_err(|why| AgentError::generic(format!("{line}: {why}")))
    }

    fn until(&self, failure: &str, holds: impl Fn() -> bool) -> Result<(), AgentError> {
        self.0
            .poll(|| {
                holds().then_some(()).or_else(|| {
                    std::thread::sleep(Duration::from_millis(100));
                    None
                })
            })
            .ok_or_else(|| AgentError::generic(failure))
    }

    fn needs(program: &str, package: &str) -> Result<(), AgentError> {
        match ["/usr/sbin", "/sbin"].iter().any(|folder| Path::new(folder).join(program).exists()) {
            true => Ok(()),
            false => Err(AgentError::new(
                OcfCode::NotInstalled,
                format!("{program} is missing. Install {package}"),
            )),
        }
    }

    fn end(&self, name: &str) -> Result<(), AgentError> {
        for pid in surroundings::processes_named(&Paths::default(), name) {
            let _ = PidFd::open(pid).and_then(|handle| handle.signal(Signal::TERM));
        }
        self.until(&format!("{name} does not end"), || process(name).is_none())
    }

    /// Returns corosync.conf, once no change of it concerns the DLM. The caller holds the DLM's lock.
    fn settled_conf(&self, paths: &Paths) -> Result<CorosyncConf, AgentError> {
        let wait = || Tools(self.0.at_most(CHANGE_TIMEOUT.min(self.0.left() / 3)));
        let interrupted = format!(
            "a change of the links was interrupted. Run its command again, or remove {} if corosync.conf is the same on all hosts",
            paths.corosync_conf_prepared().display()
        );
        wait().until(&interrupted, || !dlm::is_changing(paths))?;
        let text = fs::read_to_string(paths.corosync_conf()).unwrap_or_default();
        let conf: CorosyncConf = text.parse().unwrap_or_default();
        // dlm_controld gets the addresses from Corosync. A file that was edited by hand may never be loaded.
        let loaded = || Services::find(paths).ok()?.running_config_version();
        let _ = wait().until("", || loaded().is_none_or(|version| version >= conf.config_version()));
        Ok(conf)
    }

    fn start_dlm(&self) -> Result<(), AgentError> {
        Self::needs("dlm_controld", "dlm-controld")?;
        let paths = Paths::default();
        let _lock = dlm::lock_for_start(&paths).map_err(|error| AgentError::generic(error.to_string()))?;
        if process("dlm_controld").is_none() {
            self.run("modprobe dlm")?;
            // dlm_controld gives up on udev after 10 s, which a busy boot can take.
            let devices =
                ["dlm-control", "dlm-monitor", "dlm_plock"].map(|name| Path::new("/dev/misc").join(name));
            self.until("udev does not make the DLM's devices in /dev/misc", || {
                devices.iter().all(|path| path.exists())
            })?;
            if !Path::new("/sys/kernel/config/dlm").exists() {
                self.run("mount -t configfs configfs /sys/kernel/config")?;
            }
            let conf = self.settled_conf(&paths)?;
            let protocol = if conf.dlm_uses_sctp() { "sctp" } else { "tcp" };
            // Fallback links often have such addresses. The DLM also works without them, so a failure is ignored.
            if !conf.fallback_links().is_empty() && hafen_system::sctp::load().unwrap_or(true) {
                let _ = fs::write(SCTP_SCOPE_POLICY, "0");
            }
            // Hafen itself fences the hosts that it has not seen since the start.
            proof::configure().map_err(|why| AgentError::new(OcfCode::NotInstalled, why))?;
            self.run(&format!(
                "dlm_controld --protocol {protocol} --enable_fencing 1 --enable_startup_fencing 0"
            ))?;
        }
        self.until("dlm_controld does not answer. See `journalctl -t dlm_controld`", || {
            self.run("dlm_tool status").is_ok_and(|text| text.contains("quorate"))
        })
    }

    fn stop_dlm(&self) -> Result<(), AgentError> {
        match self.0.at_most(Duration::from_secs(10)).poll(|| lockspaces().is_empty().then_some(())) {
            Some(()) => self.end("dlm_controld"),
            None => Err(AgentError::generic(format!(
                "the lockspaces {} are still in use",
                lockspaces().join(", ")
            ))),
        }
    }

    fn start_ocfs2(&self) -> Result<(), AgentError> {
        Self::needs("mount.ocfs2", "ocfs2-tools")?;
        self.run("modprobe -a ocfs2_stack_user ocfs2")?;
        fs::write(OCFS2_STACK, "pcmk").map_err(|error| {
            AgentError::new(
                OcfCode::NotInstalled,
                format!("OCFS2 uses another cluster stack ({error}). Disable o2cb.service, and reboot"),
            )
        })
    }

    fn start_lvmlockd(&self) -> Result<(), AgentError> {
        Self::needs("lvmlockd", "lvm2-lockd")?;
        if !self.run("lvmconfig --typeconfig full global/use_lvmlockd")?.contains("=1") {
            return Err(AgentError::new(OcfCode::NotInstalled, "set use_lvmlockd = 1 in /etc/lvm/lvm.conf"));
        }
        if process("lvmlockd").is_none() {
            self.run("lvmlockd --gl-type dlm")?;
        }
        self.until("lvmlockd does not answer. See `journalctl -t lvmlockd`", || {
            self.run("lvmlockctl --info").is_ok()
        })
    }

    fn stop_lvmlockd(&self) -> Result<(), AgentError> {
        if process("lvmlockd").is_none() {
            return Ok(());
        }
        // This leaves the lockspaces in which a volume is active.
        let _ = self.run("lvmlockctl --stop-lockspaces --wait 1");
        self.until("volumes of shared volume groups are still active", || {
            lockspaces().iter().all(|name| !name.starts_with("lvm_"))
        })?;
        self.end("lvmlockd")
    }

    fn start_pool(&self, group: &str) -> Result<(), AgentError> {
        // After a boot, the LUN may appear a little later.
        let retry_deadline = self.0.at_most(self.0.left() / 2);
        while let Err(error) = self.run(&format!("vgchange --lock-start {group}")) {
            if retry_deadline.has_passed() {
                return Err(error);
            }
            std::thread::sleep(Duration::from_secs(2));
        }
        is_started(group)?.then_some(()).ok_or_else(|| {
            AgentError::generic(format!("{group} is not a volume group with the lock type dlm"))
        })
    }

    fn stop_pool(&self, group: &str) -> Result<(), AgentError> {
        if is_started(group)? {
            // Without the marker, no task activates another volume here.
            let _ = fs::remove_file(mark(group));
            workers::stop_pool(&Path::new("/dev").join(group), self.0, || {
                self.run(&format!("vgchange --activate n {group}"))?;
                self.run(&format!("vgchange --lock-stop {group}")).map(drop)
            })?;
            self.until("the lockspace is still in use", || is_started(group) == Ok(false))?;
        }
        Ok(())
    }
}
