//! Starts, stops and queries system services such as `corosync`, `corosync-qdevice` and `hafen`, and runs Corosync's tools.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::mpsc;
use std::time::Duration;
use std::{fs, thread};

use hafen_client::Waiting;
use hafen_operations::maintenance::Votes;
use hafen_sys::{Capture, Finished, Runner};

use crate::corosync_conf::NodeEntry;
use crate::{HostError, Paths, disk};

/// Timeout for starting or stopping a service.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(90);
/// Timeout for a Corosync tool.
const TOOL_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout for the first attempt of a read-only query.
const FIRST_TRY_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of retries of a reload while Corosync is busy. `RELOAD_PAUSE` precedes each.
const RELOAD_RETRIES: u32 = 60;
const RELOAD_PAUSE: Duration = Duration::from_millis(500);
/// Limit of the output read from a program (64 MiB, since it may be a CIB).
const OUTPUT: Capture = Capture::Pipe(64 << 20);

/// A system service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Service {
    Corosync,
    /// Corosync's client for a quorum device.
    QuorumDevice,
    /// Hafen's daemon.
    Hafen,
    /// Hafen's daemon on a remote node.
    Remote,
    /// Pacemaker, for the switch-over.
    Pacemaker,
    /// libvirt's daemon.
    Libvirt,
}

impl Service {
    /// Returns the name that the service manager uses.
    pub fn name(self) -> &'static str {
        match self {
            Self::Corosync => "corosync",
            Self::QuorumDevice => "corosync-qdevice",
            Self::Hafen => "hafen",
            Self::Remote => "hafen-remote",
            Self::Pacemaker => "pacemaker",
            Self::Libvirt => "libvirtd",
        }
    }
}

/// The service manager of this host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServiceManager {
    Systemd,
    /// The program that `/etc/hafen/service-command` names: `PROGRAM start|stop|restart|status NAME`, and `PROGRAM reboot host`.
    Program(PathBuf),
    /// No manager. The user must start and stop services by hand.
    Nobody,
}

/// Services and tools of this host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Services {
    manager: ServiceManager,
    /// A folder that is searched for tools before `PATH`.
    tools: Option<PathBuf>,
    /// Corosync's PID file.
    corosync_pid: PathBuf,
}

/// A program's exit status and output.
#[derive(Debug, Clone)]
pub struct ToolOutput {
    pub status: ExitStatus,
    /// Standard output, followed by standard error.
    pub text: String,
    /// The length of the standard output within `text`, in bytes.
    output_bytes: usize,
}

impl ToolOutput {
    pub fn standard_output(&self) -> &str {
        &self.text[..self.output_bytes]
    }
}

impl Services {
    /// Detects this host's service manager.
    ///
    /// # Errors
    ///
    /// `/etc/hafen/service-command` is unreadable, or does not contain an absolute path.
    pub fn find(paths: &Paths) -> Result<Self, HostError> {
        let file = paths.service_command();
        let manager = if let Some(text) = disk::read_text_optional(&file)? {
            let program = PathBuf::from(text.trim());
            if !program.is_absolute() {
                return Err(HostError::state(
                    format!("{} names no program: '{}'", file.display(), text.trim()),
                    "It holds the absolute path of a program that takes 'start NAME', 'stop NAME', 'status NAME'",
                ));
            }
            ServiceManager::Program(program)
        } else if paths.at("/run/systemd/system").is_dir() {
            ServiceManager::Systemd
        } else {
            ServiceManager::Nobody
        };
        Ok(Self { manager, tools: None, corosync_pid: paths.at("/run/corosync.pid") })
    }

    /// Prefers the Corosync tools in this folder to those in `PATH`.
    #[must_use]
    pub fn with_tools(mut self, folder: impl Into<PathBuf>) -> Self {
        self.tools = Some(folder.into());
        self
    }

    pub fn manager(&self) -> &ServiceManager {
        &self.manager
    }

    /// Starts a service unless it is running. Under systemd, also enables it at boot.
    pub fn start(&self, service: Service) -> Result<(), HostError> {
        if self.manager == ServiceManager::Systemd
            && !run("systemctl", &["is-enabled", service.name()], SERVICE_TIMEOUT)?.status.success()
        {
            self.order(&["enable"], service)?;
        }
        if self.runs(service)? {
            return Ok(());
        }
        self.order(&["start"], service)
    }

    /// Starts powering the host off, without waiting.
    ///
    /// # Errors
    ///
    /// systemd refuses, or is not the service manager.
    pub fn power_off(&self) -> Result<(), HostError> {
        let refusal = match self.manager {
            ServiceManager::Systemd => {
                let output = run(
                    "systemctl",
                    &["--no-block", "start", "--job-mode=replace-irreversibly", "poweroff.target"],
                    SERVICE_TIMEOUT,
                )?;
                (!output.status.success()).then_some(output.text)
            }
            _ => Some("systemd does not run".to_owned()),
        };
        refusal.map_or(Ok(()), |why| Err(HostError::state(why, "Power the host off by hand")))
    }

    /// Fails unless this host has a service manager that can reboot it.
    pub fn can_reboot(&self) -> Result<(), HostError> {
        match self.manager {
            ServiceManager::Systemd | ServiceManager::Program(_) => Ok(()),
            ServiceManager::Nobody => Err(HostError::state("no systemd runs that could reboot the host", "")),
        }
    }

    /// Starts a reboot that stops the services in their order, without waiting.
    pub fn reboot(&self) -> Result<(), HostError> {
        match &self.manager {
            ServiceManager::Systemd => {
                let words = ["--no-block", "start", "--job-mode=replace-irreversibly", "reboot.target"];
                output(Path::new("systemctl"), &words, SERVICE_TIMEOUT).map(drop)
            }
            ServiceManager::Program(program) => {
                output(program, &["reboot", "host"], SERVICE_TIMEOUT).map(drop)
            }
            ServiceManager::Nobody => self.can_reboot(),
        }
    }

    /// Stops a service if it is running. Under systemd, also disables it at boot.
    pub fn stop(&self, service: Service) -> Result<(), HostError> {
        if self.manager == ServiceManager::Systemd {
            self.order(&["disable"], service)?;
        } else if !self.runs(service)? {
            return Ok(());
        }
        self.order(&["stop"], service)
    }

    /// Stops a service without disabling it at boot.
    pub fn pause(&self, service: Service, timeout: Duration) -> Result<(), HostError> {
        self.order_within(&["stop"], service, timeout)
    }

    pub fn restart(&self, service: Service) -> Result<(), HostError> {
        self.order(&["restart"], service)
    }

    /// Whether a service is running.
    ///
    /// # Errors
    ///
    /// There is no service manager, or it does not answer.
    pub fn runs(&self, service: Service) -> Result<bool, HostError> {
        let output = match &self.manager {
            ServiceManager::Systemd => {
                run("systemctl", &["is-active", "--quiet", service.name()], SERVICE_TIMEOUT)?
            }
            ServiceManager::Program(program) => run(program, &["status", service.name()], SERVICE_TIMEOUT)?,
            ServiceManager::Nobody => return Err(nobody("check", service)),
        };
        Ok(output.status.success())
    }

    fn order(&self, words: &[&str], service: Service) -> Result<(), HostError> {
        self.order_within(words, service, SERVICE_TIMEOUT)
    }

    fn order_within(&self, words: &[&str], service: Service, timeout: Duration) -> Result<(), HostError> {
        let mut arguments = words.to_vec();
        if self.manager == ServiceManager::Systemd
            && service == Service::Corosync
            && matches!(words, ["stop" | "restart"])
        {
            // Otherwise systemd would drain this host first, and the caller may be the daemon itself.
            arguments.push("--job-mode=ignore-dependencies");
        }
        arguments.push(service.name());
        let program: &Path = match &self.manager {
            ServiceManager::Systemd => Path::new("systemctl"),
            ServiceManager::Program(program) => program,
            ServiceManager::Nobody => return Err(nobody(words[0], service)),
        };
        let output = run(program, &arguments, timeout)?;
        if output.status.success() {
            return Ok(());
        }
        let log_hint = match self.manager {
            ServiceManager::Systemd => format!("Check 'systemctl status {}' and its log", service.name()),
            _ => format!("Check the log of {}", service.name()),
        };
        Err(HostError::state(
            format!("{} {}: {}", program.display(), arguments.join(" "), summary(&output)),
            log_hint,
        ))
    }

    /// Runs a Corosync tool, such as `corosync-cfgtool`.
    ///
    /// # Errors
    ///
    /// The tool is not installed, or times out. A non-zero exit status is not an error.
    pub fn tool(&self, name: &str, arguments: &[&str]) -> Result<ToolOutput, HostError> {
        self.slow_tool(name, arguments, TOOL_TIMEOUT)
    }

    /// Like [`Self::tool`], with its own timeout.
    pub fn slow_tool(
        &self,
        name: &str,
        arguments: &[&str],
        timeout: Duration,
    ) -> Result<ToolOutput, HostError> {
        run(self.tool_path(name), arguments, timeout)
    }

    /// Runs a read-only Corosync tool. Retries once if it hangs, which can happen while Corosync starts.
    ///
    /// # Errors
    ///
    /// The tool is not installed, or hangs both times.
    pub fn ask(&self, name: &str, arguments: &[&str]) -> Result<ToolOutput, HostError> {
        run(self.tool_path(name), arguments, FIRST_TRY_TIMEOUT).or_else(|_| self.tool(name, arguments))
    }

    fn tool_path(&self, name: &str) -> PathBuf {
        let own = self.tools.as_ref().map(|folder| folder.join(name)).filter(|path| path.exists());
        own.unwrap_or_else(|| PathBuf::from(name))
    }

    /// Makes Corosync reload corosync.conf on all hosts.
    pub fn reload_corosync(&self) -> Result<(), HostError> {
        let mut output = self.tool("corosync-cfgtool", &["-R"])?;
        // Corosync refuses all requests while a ring forms, as it does right after a join.
        for _ in 0..RELOAD_RETRIES {
            if output.status.success() || !summary(&output).contains("CS_ERR_TRY_AGAIN") {
                break;
            }
            std::thread::sleep(RELOAD_PAUSE);
            output = self.tool("corosync-cfgtool", &["-R"])?;
        }
        if output.status.success() {
            return Ok(());
        }
        Err(HostError::state(
            format!("Corosync did not take the new configuration: {}", summary(&output)),
            "Its log on each host says why: `journalctl -u corosync`. Correct /etc/corosync/corosync.conf, then run 'hafen files push'",
        ))
    }

    /// Validates a configuration file with Corosync, without applying it.
    pub fn test_corosync_conf(&self, file: &Path) -> Result<(), HostError> {
        let file = file.to_string_lossy();
        let output = self.tool("corosync", &["-t", "-c", &file])?;
        if output.status.success() {
            return Ok(());
        }
        Err(HostError::state(
            format!("Corosync refuses the configuration: {}", summary(&output)),
            "Nothing was changed",
        ))
    }

    /// Returns the version of the running Corosync, which an update may have replaced on disk, or else of the installed one.
    /// `None` if it cannot be determined.
    pub fn corosync_version(&self) -> Option<String> {
        let pid: Option<u32> =
            fs::read_to_string(&self.corosync_pid).ok().and_then(|text| text.trim().parse().ok());
        let running = pid.map(|pid| PathBuf::from(format!("/proc/{pid}/exe"))).filter(|program| {
            let target = fs::read_link(program).unwrap_or_default();
            target.file_name().is_some_and(|name| name.to_string_lossy().starts_with("corosync"))
        });
        let version = |output: ToolOutput| version_in(&output.text);
        let of_running = running.and_then(|program| run(program, &["-v"], TOOL_TIMEOUT).ok());
        of_running.and_then(version).or_else(|| version(self.tool("corosync", &["-v"]).ok()?))
    }

    /// Returns the node IDs of the ring's members, including this host. Empty if Corosync does not answer.
    ///
    /// # Errors
    ///
    /// The tool is not installed, or hangs.
    pub fn ring_members(&self) -> Result<Vec<u32>, HostError> {
        let output = self.ask("corosync-cmapctl", &["-b", "runtime.members."])?;
        let joined = output.text.lines().filter_map(|line| {
            let (key, value) = line.split_once(" (str) = ")?;
            let id = key.strip_prefix("runtime.members.")?.strip_suffix(".status")?;
            (value.trim() == "joined").then(|| id.parse().ok())?
        });
        let mut ids: Vec<u32> = joined.collect();
        ids.sort_unstable();
        Ok(ids)
    }

    /// Returns the node list that this host's Corosync runs with. Empty if Corosync does not answer.
    pub fn running_nodes(&self) -> Vec<NodeEntry> {
        let Ok(output) = self.ask("corosync-cmapctl", &["-b", "nodelist.node."]) else { return Vec::new() };
        let mut nodes: BTreeMap<&str, NodeEntry> = BTreeMap::new();
        for line in output.text.lines() {
            let Some((key, value)) = line.split_once(" = ") else { continue };
            let key = key.split(' ').next().unwrap_or_default().strip_prefix("nodelist.node.");
            let Some((position, field)) = key.and_then(|key| key.split_once('.')) else { continue };
            let unknown = || NodeEntry { id: 0, name: String::new(), addresses: BTreeMap::new() };
            let node = nodes.entry(position).or_insert_with(unknown);
            let link = field.strip_prefix("ring").and_then(|rest| rest.strip_suffix("_addr"));
            match (field, link.and_then(|link| link.parse().ok())) {
                ("nodeid", _) => node.id = value.trim().parse().unwrap_or(0),
                ("name", _) => value.trim().clone_into(&mut node.name),
                (_, Some(link)) => drop(node.addresses.insert(link, value.trim().to_owned())),
                _ => {}
            }
        }
        nodes.into_values().filter(|node| node.id != 0).collect()
    }

    /// Returns the `config_version` that this host's Corosync runs with, or `None` if it does not answer.
    pub fn running_config_version(&self) -> Option<u64> {
        let output = self.ask("corosync-cmapctl", &["-g", "totem.config_version"]).ok()?;
        output.text.lines().find_map(|line| line.rsplit_once('=')?.1.trim().parse().ok())
    }

    /// Whether this host's Corosync has quorum. `None` if it does not answer.
    ///
    /// # Errors
    ///
    /// The tool is not installed, or hangs.
    pub fn quorate(&self) -> Result<Option<bool>, HostError> {
        let output = self.ask("corosync-quorumtool", &["-s"])?;
        let line = output.text.lines().find_map(|line| line.strip_prefix("Quorate:"));
        Ok(line.map(|word| word.trim() == "Yes"))
    }

    /// Returns the votes that this host's Corosync counts. `None` if it does not answer.
    #[must_use]
    pub fn votes(&self) -> Option<Votes> {
        votes_in(&self.ask("corosync-quorumtool", &["-s"]).ok()?.text)
    }

    /// Whether the quorum device votes for this host. `None` if Corosync does not answer.
    #[must_use]
    pub fn quorum_device_votes(&self) -> Option<bool> {
        device_votes_in(&self.ask("corosync-quorumtool", &["-s"]).ok()?.text)
    }
}

/// Reads the lines `Total votes:` and `Quorum:`, and the votes in this host's row of the membership.
fn votes_in(text: &str) -> Option<Votes> {
    let number = |label| {
        text.lines().find_map(|line| line.strip_prefix(label)?.split_whitespace().next()?.parse().ok())
    };
    let row = text.lines().find(|line| line.trim_end().ends_with("(local)"))?;
    let own = row.split_whitespace().nth(1)?.parse().ok()?;
    Some(Votes { total: number("Total votes:")?, needed: number("Quorum:")?, own })
}

/// Reads this host's row of the membership: `1  1  A,V,NMW host1 (local)`. Without the device's service the flags are missing.
fn device_votes_in(text: &str) -> Option<bool> {
    let row = text.lines().find(|line| line.trim_end().ends_with("(local)"))?;
    Some(row.split_whitespace().nth(2)?.starts_with("A,V,"))
}

/// Parses a line such as `Corosync Cluster Engine, version '3.1.7'`.
fn version_in(text: &str) -> Option<String> {
    let rest = text.lines().find_map(|line| line.split_once("version"))?.1;
    Some(rest.trim().trim_matches('\'').to_owned()).filter(|version| !version.is_empty())
}

fn nobody(verb: &str, service: Service) -> HostError {
    let name = service.name();
    HostError::state(
        format!("no systemd runs here, and /etc/hafen/service-command names no program to {verb} {name}"),
        format!(
            "Do that by hand, or name a program there that is called as 'PROGRAM start {name}', then try again"
        ),
    )
}

/// Returns the last three lines of a program's output as one line, or its exit status if there are none.
fn summary(output: &ToolOutput) -> String {
    let lines: Vec<&str> = output.text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    let tail = lines[lines.len().saturating_sub(3)..].join("; ");
    if tail.is_empty() { output.status.to_string() } else { tail }
}

/// Runs a program and returns its standard output. A non-zero exit status is an error.
pub fn output(program: &Path, arguments: &[&str], timeout: Duration) -> Result<String, HostError> {
    let mut output = run(program, arguments, timeout)?;
    if !output.status.success() {
        return Err(HostError::state(
            format!("{} {}: {}", program.display(), arguments.join(" "), summary(&output)),
            "",
        ));
    }
    output.text.truncate(output.output_bytes);
    Ok(output.text)
}

/// Runs a program to completion, and kills it on a timeout.
fn run(program: impl AsRef<OsStr>, arguments: &[&str], timeout: Duration) -> Result<ToolOutput, HostError> {
    let path = PathBuf::from(program.as_ref());
    let mut command = Command::new(&path);
    // With these variables, Pacemaker's tools would work on a file instead of the live cluster.
    command.args(arguments).env_remove("CIB_file").env_remove("CIB_shadow");
    let runner = Runner { timeout: Some(timeout), stdout: OUTPUT, stderr: OUTPUT, ..Runner::default() };
    let _waiting = Waiting::new(format!("`{} {}`", path.display(), arguments.join(" ")));
    let Some(Finished { status, stdout, stderr }) =
        runner.run(&mut command).map_err(HostError::system("run", &path))?
    else {
        return Err(HostError::unreachable(
            format!("{} {} did not end within {} s", path.display(), arguments.join(" "), timeout.as_secs()),
            "Check whether it hangs, then try again",
        ));
    };
    Ok(ToolOutput { status, output_bytes: stdout.text.len(), text: stdout.text + &stderr.text })
}

/// Runs work that may hang on shared storage, with a timeout. After a timeout, its thread is left to end by itself.
pub fn in_time<T: Send + 'static>(
    what: &str,
    timeout: Duration,
    work: impl FnOnce() -> Result<T, HostError> + Send + 'static,
) -> Result<T, HostError> {
    let (sender, receiver) = mpsc::channel();
    thread::spawn(move || drop(sender.send(work())));
    receiver.recv_timeout(timeout).unwrap_or_else(|_| {
        let what = format!("{what} took more than {} s", timeout.as_secs());
        Err(HostError::unreachable(what, "Check whether the shared storage hangs"))
    })
}

#[cfg(test)]
mod tests;
