//! Forms a cluster on bare hosts, with the commands that an administrator would use.

use std::process::{Command, Stdio};

use hafen_sys::CommandHooks;

use crate::init::PATH;
use crate::{Lab, LabError};

/// Waits for up to 150 s.
const AWAIT_LIBVIRTD: &str =
    "for _ in $(seq 1500); do virsh list >/dev/null 2>&1 && exit; sleep 0.1; done; virsh list";

impl Lab {
    /// Runs a shell command on a host, in an environment of its own. Returns the standard output.
    pub fn run(&self, host: &str, script: &str) -> Result<String, LabError> {
        let mut command = Command::new("/bin/sh");
        command.args(["-ec", script]).env_clear().envs([("PATH", PATH), ("LC_ALL", "C.UTF-8")]);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).new_session();
        let output = self.spawn_in(host, command)?.wait_with_output();
        let output = output.map_err(LabError::system("wait for a command in", host))?;
        let [stdout, stderr] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        if output.status.success() {
            return Ok(stdout.into_owned());
        }
        let detail = format!("on {host}, {}", format!("{stdout}{stderr}").trim());
        Err(LabError::Program { command: script.to_owned(), detail })
    }

    /// Waits until libvirtd answers on all hosts.
    pub fn await_libvirt(&self) -> Result<(), LabError> {
        self.spec().hosts.iter().try_for_each(|host| self.run(&host.name, AWAIT_LIBVIRTD).map(drop))
    }

    /// Creates a cluster with two links on the first host, joins the others, and adds the power switch as its fence device. The
    /// arguments are further options of `hafen init` and of `hafen fence add`.
    pub fn form_cluster(&self, init_options: &str, fence_options: &str) -> Result<(), LabError> {
        let Some((first, others)) = self.spec().hosts.split_first() else { return Ok(()) };
        self.run(&first.name, &format!("hafen init --bind 10.77.0.0/24 --link 10.77.1.0/24 {init_options}"))?;
        for host in others {
            let printed = self.run(&first.name, "hafen token")?;
            let join = printed.lines().find(|line| line.contains("| hafen join "));
            let join = join.ok_or_else(|| LabError::State("`hafen token` printed no command".to_owned()))?;
            self.run(&host.name, join)?;
        }
        let switch = quoted(&self.layout().power_socket().to_string_lossy());
        self.run(&first.name, &format!("hafen fence add fence_hafen_lab switch={switch} {fence_options}"))
            .map(drop)
    }
}

/// Quotes a word for the shell.
pub(crate) fn quoted(word: &str) -> String {
    shlex::try_quote(word).unwrap_or_default().into_owned()
}
