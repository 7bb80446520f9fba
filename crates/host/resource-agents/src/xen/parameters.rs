//! The parameters of `ocf:hafen:xen`.

use std::path::PathBuf;
use std::time::Duration;

use hafen_hypervisor::outcome::{AgentError, configured};
use hafen_hypervisor::xen::RESERVED_MIB;
use hafen_hypervisor::xen::names::parse_name;

use crate::PARAMETER;
use crate::values::{parse_boolean, parse_number, parse_time};

/// The parsed parameters. The agent's metadata describes them.
pub(crate) struct Parameters {
    pub(super) resource: String,
    pub(super) xmfile: PathBuf,
    pub(super) name: Option<String>,
    pub(super) shutdown_timeout: Option<Duration>,
    pub(super) shutdown_acpi: bool,
    pub(super) manages_memory: bool,
    pub(super) reserved_mib: u64,
    pub(super) node_ip_attribute: Option<String>,
    pub(super) sets_cpu: bool,
    pub(super) sets_memory: bool,
    pub(super) monitor_scripts: Vec<String>,
}

struct Reader<V> {
    variable: V,
    fault: Option<AgentError>,
}

impl<V: Fn(&str) -> Option<String>> Reader<V> {
    fn text(&self, name: &str) -> Option<String> {
        (self.variable)(&format!("{PARAMETER}{name}")).filter(|value| !value.is_empty())
    }

    fn parsed<T>(&mut self, name: &str, parse: fn(&str, &str) -> Result<T, AgentError>) -> Option<T> {
        parse(name, &self.text(name)?).map_err(|error| self.fault.get_or_insert(error)).ok()
    }

    fn flag(&mut self, name: &str) -> bool {
        self.parsed(name, parse_boolean).unwrap_or(false)
    }
}

impl Parameters {
    /// Parses the parameters, and returns them with the first error. An invalid value is replaced by its default.
    pub(crate) fn from_variables(
        variable: impl Fn(&str) -> Option<String>,
    ) -> (Self, Result<(), AgentError>) {
        let resource = variable("OCF_RESOURCE_INSTANCE").unwrap_or_else(|| "default".to_owned());
        let mut reader = Reader { variable, fault: None };
        let xmfile = reader.text("xmfile").unwrap_or_default();
        if !xmfile.starts_with('/') && (!xmfile.is_empty() || reader.text("name").is_none()) {
            reader.fault =
                Some(configured("xmfile", &xmfile, "the absolute path of the guest's configuration file"));
        }
        let scripts = reader.text("monitor_scripts").unwrap_or_default();
        let parameters = Self {
            resource,
            xmfile: xmfile.into(),
            name: reader.parsed("name", parse_name),
            shutdown_timeout: reader.parsed("shutdown_timeout", parse_time),
            shutdown_acpi: reader.flag("shutdown_acpi"),
            manages_memory: reader.flag("allow_mem_management"),
            reserved_mib: reader.parsed("reserved_Dom0_memory", parse_number).unwrap_or(RESERVED_MIB),
            node_ip_attribute: reader.text("node_ip_attribute"),
            sets_cpu: reader.flag("autoset_utilization_cpu"),
            sets_memory: reader.flag("autoset_utilization_hv_memory"),
            monitor_scripts: scripts.split_whitespace().map(str::to_owned).collect(),
        };
        (parameters, reader.fault.map_or(Ok(()), Err))
    }
}
