//! Describes, parses and validates the parameters of `ocf:hafen:qemu`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use hafen_hypervisor::outcome::{AgentError, OcfCode, configured};
use hafen_hypervisor::qemu::STATE_DIR;
use hafen_hypervisor::qemu::instance::Instance;
use serde::{Deserialize, Serialize};

use crate::description::{ParameterMetadata, parameter};
use crate::values::{parse_boolean, parse_number, parse_time};

/// The environment variable that overrides the state folder, also for the receiver.
pub const STATE_DIR_VARIABLE: &str = "HAFEN_QEMU_STATE_DIR";
/// Limit of the length of an instance's folder: the longest path of a Unix socket, minus the longest socket name in it.
const STATE_DIR_BYTES_LIMIT: usize = 107 - "/control.sock".len();

/// All parameters, in the order of the metadata.
pub const DESCRIPTIONS: [ParameterMetadata; 22] = [
    parameter!(
        "name",
        "string",
        None,
        false,
        "name",
        "The virtual machine's name. Default: the resource's id. Letters, digits, '-', '_', '.' and ':'."
    ),
    parameter!("memory", "integer", Some("512"), false, "memory (MiB)", "The guest's memory in MiB."),
    parameter!("cpus", "integer", Some("1"), false, "processors", "The number of virtual processors."),
    parameter!(
        "kernel",
        "string",
        None,
        false,
        "kernel",
        "A Linux kernel to boot directly. Without it the guest boots from its first disk."
    ),
    parameter!("initrd", "string", None, false, "initramfs", "The initramfs that belongs to the kernel."),
    parameter!("append", "string", None, false, "kernel command line", "The command line for the kernel."),
    parameter!(
        "disk",
        "string",
        None,
        false,
        "disks",
        "Files or block devices, separated by blanks; the guest sees virtio disks in this order. They must be on storage \
         that every host reaches under the same path. QEMU locks them, but another host sees the lock only of a file, and only \
         where the file system shares locks (NFSv4, GFS2, OCFS2, CephFS). On a block device (LUN, LVM, DRBD, RBD) fencing alone \
         keeps two hosts from writing at once."
    ),
    parameter!(
        "disk_format",
        "string",
        Some("raw"),
        false,
        "format of the disks",
        "The format of the disks: raw or qcow2."
    ),
    parameter!(
        "disk_cache",
        "string",
        Some("auto"),
        false,
        "cache of the disks",
        "QEMU's cache mode. auto takes none where the file system has direct I/O, else writethrough."
    ),
    parameter!(
        "serial",
        "string",
        None,
        false,
        "serial port",
        "Where the guest's serial port goes: a log file that is appended to, or a Unix socket when the path ends in .sock. \
         Where it is given, the guest has a serial console in Hafen's web console."
    ),
    parameter!(
        "screen",
        "boolean",
        Some("false"),
        false,
        "screen, keyboard and pointer",
        "Gives the guest a graphics card, a keyboard and a pointer, which are used in Hafen's web console."
    ),
    parameter!(
        "machine",
        "string",
        Some("pc"),
        false,
        "machine type",
        "QEMU's machine type. Hosts with different versions of QEMU need a versioned one for live migration."
    ),
    parameter!(
        "cpu",
        "string",
        Some("auto"),
        false,
        "processor model",
        "QEMU's processor model. auto takes max under emulation and host under KVM; hosts that differ need a common model."
    ),
    parameter!(
        "accel",
        "string",
        Some("auto"),
        false,
        "acceleration",
        "kvm, tcg, or auto: KVM where a short boot proves that it works, else emulation."
    ),
    parameter!(
        "extra",
        "string",
        None,
        false,
        "more arguments",
        "More arguments for QEMU, separated by blanks. Devices added here must exist on every host."
    ),
    parameter!("binary", "string", Some("qemu-system-x86_64"), false, "program", "QEMU's program."),
    parameter!(
        "shutdown_timeout",
        "time",
        None,
        false,
        "time for the guest's own shutdown",
        "How long stop waits after the ACPI power button before it ends the guest by force. \
         Default: two thirds of the operation's timeout. 0 uses force at once."
    ),
    parameter!(
        "qmp_timeout",
        "time",
        None,
        false,
        "time for QEMU's answers",
        "How long monitor waits for QEMU's answer before it calls that an error. \
         Default: two thirds of the operation's timeout, at most 20 s."
    ),
    parameter!(
        "migrate_dir",
        "string",
        None,
        false,
        "folder of the receivers",
        "The shared folder where each host's receiver listens as NODE.sock. Without it there is no live migration. \
         It must belong to root, since write access allows starting programs on the hosts."
    ),
    parameter!(
        "migrate_downtime",
        "time",
        Some("300ms"),
        false,
        "longest pause in a live migration",
        "QEMU's limit for the pause at the end of a live migration."
    ),
    parameter!(
        "migrate_bandwidth",
        "integer",
        Some("0"),
        false,
        "speed of a live migration (MiB/s)",
        "The most that a live migration sends, in MiB a second; 0 for no limit."
    ),
    parameter!(
        "state_dir",
        "string",
        Some(STATE_DIR),
        false,
        "folder of the state",
        "Where sockets and records of running virtual machines are kept; local to the host, emptied by a boot."
    ),
];

/// The parameters of a VM. A live migration sends them to the receiver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parameters {
    pub name: String,
    pub memory_mib: u64,
    pub cpus: u32,
    /// A kernel to boot directly.
    pub kernel: Option<PathBuf>,
    pub initrd: Option<PathBuf>,
    /// The kernel's command line.
    pub append: Option<String>,
    /// The disks, in the order in which the guest sees them.
    pub disks: Vec<PathBuf>,
    /// `raw` or `qcow2`, for all disks.
    pub disk_format: String,
    /// QEMU's cache mode for all disks, or `auto`.
    pub disk_cache: String,
    /// The serial port's log file, or its socket if the path ends in `.sock`.
    pub serial: Option<PathBuf>,
    /// Whether the VM has a graphics card and a VNC server.
    #[serde(default)]
    pub screen: bool,
    /// QEMU's machine type.
    pub machine: String,
    /// QEMU's processor model.
    pub cpu: String,
    /// `kvm`, `tcg` or `auto`.
    pub accel: String,
    /// Additional arguments for QEMU.
    pub extra: Vec<String>,
    /// The QEMU executable.
    pub binary: String,
    /// Timeout for the guest's shutdown after the power button; `None` for the default.
    pub shutdown_timeout: Option<Duration>,
    /// A monitor's timeout for QEMU; `None` for the default.
    pub qmp_timeout: Option<Duration>,
    /// The shared folder with the receivers' sockets.
    pub migrate_dir: Option<PathBuf>,
    /// Limit of the pause at the end of a live migration.
    pub migrate_downtime: Duration,
    /// Bandwidth limit of a live migration in MiB/s; 0 for no limit.
    pub migrate_bandwidth_mib: u64,
    /// The folder that has a state folder for each VM.
    pub state_dir: PathBuf,
}

impl Parameters {
    pub fn instance(&self) -> Instance {
        Instance::in_state_dir(&self.state_dir, &self.name)
    }

    /// Reads the parameters from environment variables. `variable` gets a full name, such as `OCF_RESKEY_memory`.
    pub fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Result<Self, AgentError> {
        let text = |name: &str| -> Option<String> {
            let given = variable(&format!("OCF_RESKEY_{name}")).filter(|value| !value.trim().is_empty());
            let default = || DESCRIPTIONS.iter().find(|one| one.name == name)?.default.map(str::to_owned);
            given.or_else(default)
        };
        let words = |name: &str| -> Vec<String> {
            text(name).unwrap_or_default().split_whitespace().map(str::to_owned).collect()
        };
        let string = |name: &str| text(name).unwrap_or_default().trim().to_owned();
        let time = |name: &str| text(name).map(|value| parse_time(name, &value)).transpose();
        let path = |name: &str| text(name).map(|value| PathBuf::from(value.trim()));
        let own_name = text("name").or_else(|| variable("OCF_RESOURCE_INSTANCE"));
        let state_dir = variable(STATE_DIR_VARIABLE).filter(|value| !value.is_empty());
        let parameters = Self {
            name: own_name.unwrap_or_default().trim().to_owned(),
            memory_mib: parse_number("memory", &string("memory"))?,
            cpus: parse_number("cpus", &string("cpus"))?,
            kernel: path("kernel"),
            initrd: path("initrd"),
            append: text("append"),
            disks: words("disk").into_iter().map(PathBuf::from).collect(),
            disk_format: string("disk_format"),
            disk_cache: string("disk_cache"),
            serial: path("serial"),
            screen: parse_boolean("screen", &string("screen"))?,
            machine: string("machine"),
            cpu: string("cpu"),
            accel: string("accel"),
            extra: words("extra"),
            binary: string("binary"),
            shutdown_timeout: time("shutdown_timeout")?,
            qmp_timeout: time("qmp_timeout")?,
            migrate_dir: path("migrate_dir"),
            migrate_downtime: time("migrate_downtime")?.unwrap_or_default(),
            migrate_bandwidth_mib: parse_number("migrate_bandwidth", &string("migrate_bandwidth"))?,
            state_dir: state_dir.map(PathBuf::from).or_else(|| path("state_dir")).unwrap_or_default(),
        };
        parameters.check()?;
        Ok(parameters)
    }

    /// Validates everything that does not depend on the host's files. The receiver also calls this on the parameters that it
    /// gets.
    pub fn check(&self) -> Result<(), AgentError> {
        let is_word = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:".contains(&byte);
        let name_is_sound =
            self.name.bytes().all(is_word) && !self.name.starts_with('.') && !self.name.is_empty();
        if !name_is_sound || self.name.len() > 64 {
            return Err(configured("name", &self.name, "1 to 64 letters, digits, '-', '_', '.', ':'"));
        }
        if !(1..=1 << 24).contains(&self.memory_mib) {
            return Err(configured("memory", &self.memory_mib.to_string(), "MiB from 1 to 16777216"));
        }
        if !(1..=1024).contains(&self.cpus) {
            return Err(configured("cpus", &self.cpus.to_string(), "a number from 1 to 1024"));
        }
        let choices: [(&str, &str, &[&str]); 3] = [
            ("accel", &self.accel, &["auto", "kvm", "tcg"]),
            ("disk_format", &self.disk_format, &["raw", "qcow2"]),
            ("disk_cache", &self.disk_cache, &["auto", "none", "writethrough", "writeback", "directsync"]),
        ];
        for (name, value, allowed) in choices {
            if !allowed.contains(&value) {
                return Err(configured(name, value, &format!("one of {}", allowed.join(", "))));
            }
        }
        if self.kernel.is_none() && (self.initrd.is_some() || self.append.is_some()) {
            return Err(AgentError::new(OcfCode::Configured, "initrd and append need the parameter kernel"));
        }
        let folder = self.instance_dir();
        if !folder.is_absolute() || folder.as_os_str().len() > STATE_DIR_BYTES_LIMIT {
            let wanted =
                format!("an absolute path of at most {STATE_DIR_BYTES_LIMIT} bytes with the name behind it");
            return Err(configured("state_dir", &self.state_dir.to_string_lossy(), &wanted));
        }
        Ok(())
    }

    /// Checks that the kernel, the initramfs and the disks exist on this host.
    pub fn check_files(&self) -> Result<(), AgentError> {
        let files = [("kernel", &self.kernel), ("initrd", &self.initrd)];
        let files = files.into_iter().filter_map(|(name, path)| Some((name, path.as_ref()?)));
        for (name, path) in files.chain(self.disks.iter().map(|path| ("disk", path))) {
            if let Err(error) = std::fs::metadata(path) {
                let reason =
                    format!("parameter {name}: {}: {error}: is the shared storage mounted?", path.display());
                return Err(AgentError::new(OcfCode::Arguments, reason));
            }
        }
        Ok(())
    }

    /// Returns the folder of this VM's sockets and state files.
    pub fn instance_dir(&self) -> PathBuf {
        self.state_dir.join(&self.name)
    }

    /// Returns the socket of a host's receiver.
    pub fn receiver(&self, node: &str) -> Result<PathBuf, AgentError> {
        let Some(folder) = &self.migrate_dir else {
            let reason = "live migration needs the parameter migrate_dir";
            return Err(AgentError::new(OcfCode::Configured, reason));
        };
        if node.contains('/') || node.starts_with('.') || node.is_empty() {
            return Err(AgentError::new(OcfCode::Arguments, format!("'{node}' is no node's name")));
        }
        Ok(Path::new(folder).join(format!("{node}.sock")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn read(pairs: &[(&str, &str)]) -> Result<Parameters, AgentError> {
        let mut variables: BTreeMap<String, String> = BTreeMap::new();
        variables.insert("OCF_RESOURCE_INSTANCE".into(), "vm1".into());
        for (name, value) in pairs {
            variables.insert(format!("OCF_RESKEY_{name}"), (*value).into());
        }
        Parameters::from_variables(|name| variables.get(name).cloned())
    }

    #[test]
    fn defaults_are_those_of_the_metadata() {
        let parameters = read(&[]).expect("all has defaults");
        assert_eq!(parameters.name, "vm1");
        assert_eq!((parameters.memory_mib, parameters.cpus), (512, 1));
        assert_eq!(parameters.instance_dir(), Path::new("/run/hafen/qemu/vm1"));
        assert_eq!(parameters.migrate_downtime, Duration::from_millis(300));
        assert_eq!(parameters.disks, Vec::<PathBuf>::new());
    }

    #[test]
    fn wrong_values_name_the_parameter() {
        let long = "x".repeat(200);
        let cases = [
            ("name", "a/b"),
            ("name", ".."),
            ("memory", "much"),
            ("memory", "0"),
            ("cpus", "-1"),
            ("accel", "xen"),
            ("screen", "big"),
            ("disk_format", "vmdk"),
            ("disk_cache", "unsafe"),
            ("shutdown_timeout", "3 weeks"),
            ("state_dir", long.as_str()),
            ("state_dir", "relative"),
        ];
        for (name, value) in cases {
            let error = read(&[(name, value)]).expect_err(value);
            assert_eq!(error.code, OcfCode::Configured, "{name}={value}");
            assert!(error.reason.contains(name), "{error}");
        }
        assert!(read(&[("initrd", "/x")]).is_err(), "an initrd without a kernel");
    }

    #[test]
    fn times_have_units() {
        assert!(parse_time("x", "2.5m").is_err());
        assert_eq!(parse_time("x", "PT2M").ok(), Some(Duration::from_secs(120)));
        for (text, milliseconds) in
            [("5", 5000), ("5s", 5000), ("250ms", 250), ("2m", 120_000), ("1 h", 3_600_000)]
        {
            assert_eq!(parse_time("x", text).expect(text), Duration::from_millis(milliseconds));
        }
    }

    #[test]
    fn a_receiver_is_a_file_in_the_folder_and_nowhere_else() {
        let parameters = read(&[("migrate_dir", "/shared/receivers")]).expect("sound");
        let receiver = parameters.receiver("host2").expect("sound");
        assert_eq!(receiver, Path::new("/shared/receivers/host2.sock"));
        for node in ["../host2", "", "a/b"] {
            assert!(parameters.receiver(node).is_err(), "{node}");
        }
        assert!(read(&[]).expect("sound").receiver("host2").is_err(), "no folder, no migration");
    }
}
