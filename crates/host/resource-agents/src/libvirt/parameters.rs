//! The parameters and metadata of `ocf:hafen:libvirt`.

use std::path::PathBuf;
use std::time::Duration;

use hafen_hypervisor::libvirt::{LibvirtDriver, QEMU_URI};
use hafen_hypervisor::outcome::{AgentError, configured};

use crate::PARAMETER;
use crate::description::{Agent, ParameterMetadata, parameter};
use crate::values::{parse_boolean, parse_number, parse_time};

const DESCRIPTIONS: [ParameterMetadata; 12] = [
    parameter!(
        "config",
        "string",
        None,
        false,
        "Domain XML file",
        "Absolute path of the domain's XML, as `virsh dumpxml --inactive --security-info` prints it. It must be the same on all hosts. \
         A definition in the cluster (`hafen vm import`) counts before it."
    ),
    parameter!(
        "name",
        "string",
        None,
        false,
        "Name of the domain",
        "Required without config, for a guest whose definition the cluster keeps. `hafen vm create` and `hafen vm import` set it."
    ),
    parameter!("uri", "string", Some(QEMU_URI), false, "Hypervisor", "qemu:///system or xen:///system."),
    parameter!(
        "force_stop",
        "boolean",
        Some("false"),
        false,
        "Stop without a shutdown",
        "Power the guest off at once on stop."
    ),
    parameter!(
        "shutdown_timeout",
        "time",
        None,
        false,
        "Time for a clean shutdown",
        "How long stop waits for the guest before it powers it off. The default and the maximum leave 30 s of the stop timeout, or half of it."
    ),
    parameter!(
        "migration_transport",
        "string",
        Some("tls"),
        false,
        "Channel for migrations",
        "tls uses the channel that `hafen vm setup` makes. ssh sends everything through root's ssh, which is slower."
    ),
    parameter!(
        "migration_network_suffix",
        "string",
        None,
        false,
        "Suffix of host names for migrations",
        "Send the guest's memory to the target's name with this suffix, such as -migration. The default is the site file's migration network, or Corosync's first link."
    ),
    parameter!(
        "migration_speed",
        "integer",
        Some("0"),
        false,
        "Bandwidth limit",
        "In MiB a second. 0 is no limit."
    ),
    parameter!(
        "migration_downtime",
        "integer",
        Some("0"),
        false,
        "Longest pause for the last of the memory",
        "In milliseconds. 0 is the hypervisor's default."
    ),
    parameter!(
        "migration_streams",
        "integer",
        Some("0"),
        false,
        "Connections for the memory",
        "0 uses one. Each is encrypted by a core of its own. With ssh, or QEMU before version 9, there is always one."
    ),
    parameter!(
        "assume_shared_storage",
        "boolean",
        Some("false"),
        false,
        "Skip libvirt's check of the disks",
        "Migrate although libvirt cannot verify that all hosts share the disks. If they do not, the guest's data is corrupted."
    ),
    parameter!(
        "monitor_scripts",
        "string",
        None,
        false,
        "Programs that check the guest",
        "Paths, separated by spaces. The monitor fails if one fails, and start waits until all succeed."
    ),
];

const ACTIONS: [(&str, u32, Option<u32>); 8] = [
    ("start", 90, None),
    ("stop", 120, None),
    ("monitor", 30, Some(10)),
    ("migrate_to", 600, None),
    ("migrate_from", 60, None),
    ("reload-agent", 20, None),
    ("validate-all", 5, None),
    ("meta-data", 5, None),
];

const LONG: &str = "Runs a KVM or Xen guest through libvirtd.

A guest counts as running while its process exists, also when libvirtd is dead or hangs. The agent restarts libvirtd at most once in five minutes. stop works without libvirtd.

A live migration leaves the guest paused on the target until the cluster knows that the source's copy is gone. If a migration fails, the guest stays where it was.";

/// Returns the metadata as XML.
pub(crate) fn metadata() -> String {
    let short = "Runs a virtual machine in libvirt";
    Agent {
        name: "libvirt",
        short,
        long: LONG,
        unique: "config",
        fixed: Some(&["config", "name", "uri"]),
        parameters: &DESCRIPTIONS,
        actions: &ACTIONS,
    }
    .to_xml()
}

#[derive(Debug, Default)]
pub(crate) struct Parameters {
    pub(super) resource: String,
    pub(super) config: PathBuf,
    pub(super) name: Option<String>,
    pub(super) driver: LibvirtDriver,
    pub(super) force_stop: bool,
    pub(super) shutdown_timeout: Option<Duration>,
    pub(super) migrates_by_ssh: bool,
    pub(super) migration_network_suffix: Option<String>,
    pub(super) migration_speed_mib: u64,
    pub(super) migration_downtime_ms: u64,
    pub(super) migration_streams: u8,
    pub(super) assume_shared_storage: bool,
    pub(super) monitor_scripts: Vec<String>,
}

impl Parameters {
    /// Parses the parameters, and returns them with the first error. Invalid values count as not set, because a stop that failed
    /// for one would get the host fenced.
    pub(crate) fn from_variables(
        variable: impl Fn(&str) -> Option<String>,
    ) -> (Self, Result<(), AgentError>) {
        let mut read =
            Self { resource: variable("OCF_RESOURCE_INSTANCE").unwrap_or_default(), ..Self::default() };
        let mut verdict = Ok(());
        for ParameterMetadata { name, .. } in DESCRIPTIONS {
            let value = variable(&format!("{PARAMETER}{name}")).unwrap_or_default();
            if !value.trim().is_empty() {
                verdict = verdict.and(read.set(name, value.trim()));
            }
        }
        if read.name.is_none() && read.config.as_os_str().is_empty() {
            verdict = verdict.and(read.set("config", ""));
        }
        (read, verdict)
    }

    fn set(&mut self, name: &str, value: &str) -> Result<(), AgentError> {
        let wrong = |wanted: &str| Err(configured(name, value, wanted));
        let fits_a_name = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
        match (name, value.to_ascii_lowercase().as_str()) {
            ("config", _) if value.starts_with('/') => self.config = value.into(),
            ("config", _) => return wrong("the absolute path of a domain's XML file"),
            ("name", _) if value.contains(['/', '\n']) => return wrong("a name without a slash"),
            ("name", _) => self.name = Some(value.to_owned()),
            ("uri", QEMU_URI | "qemu+unix:///system") => self.driver = LibvirtDriver::Qemu,
            ("uri", "xen:///system" | "xen+unix:///system" | "xen:///" | "xen://") => {
                self.driver = LibvirtDriver::Xen
            }
            ("uri", _) => return wrong("qemu:///system or xen:///system"),
            ("force_stop", _) => self.force_stop = parse_boolean(name, value)?,
            ("shutdown_timeout", _) => self.shutdown_timeout = Some(parse_time(name, value)?),
            ("migration_transport", way @ ("tls" | "ssh")) => self.migrates_by_ssh = way == "ssh",
            ("migration_transport", _) => return wrong("tls or ssh"),
            ("migration_network_suffix", _) if !value.chars().all(fits_a_name) => {
                return wrong("a part of a host name");
            }
            ("migration_network_suffix", _) => self.migration_network_suffix = Some(value.to_owned()),
            ("migration_speed", _) => self.migration_speed_mib = parse_number(name, value)?,
            ("migration_downtime", _) => self.migration_downtime_ms = parse_number(name, value)?,
            ("migration_streams", _) => self.migration_streams = parse_number(name, value)?,
            ("assume_shared_storage", _) => self.assume_shared_storage = parse_boolean(name, value)?,
            ("monitor_scripts", _) => {
                self.monitor_scripts = value.split_whitespace().map(str::to_owned).collect()
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_parameter_is_named_and_the_others_still_count() {
        let wrong = [
            ("config", ""),
            ("config", "vm1.xml"),
            ("uri", "qemu+ssh://other/system"),
            ("migration_transport", "tcp"),
            ("migration_network_suffix", "/?command=x"),
            ("migration_speed", "1,5"),
        ];
        for (name, value) in wrong {
            let given = [(name, value), ("config", " /a.xml "), ("force_stop", "Yes")];
            let (read, verdict) = Parameters::from_variables(|variable| {
                let found = given.iter().find(|(name, _)| variable.strip_prefix(PARAMETER) == Some(name));
                found.map(|(_, value)| (*value).to_owned())
            });
            assert!(verdict.is_err_and(|error| error.reason.contains(name)) && read.force_stop, "{name}");
        }
    }

    #[test]
    fn the_metadata_can_be_read() {
        assert!(hafen_cib::metadata::AgentMetadata::parse(&metadata()).expect("sound").can_migrate());
    }
}
