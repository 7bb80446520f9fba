//! The operation that an agent is called for.

use std::time::Duration;

use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_vm_config::SHUTDOWN_LIMIT;

/// Returns the VM's definition that the cluster sends with a start, if it stores one.
pub(crate) fn stored_definition(is_required: bool) -> Result<Option<String>, AgentError> {
    let found = match crate::chain::ordered() {
        Some(sent) => sent.map(|guest| Some(guest.text)),
        None if is_required => {
            Err("the guest has no definition. Give it one with `hafen vm import FILE`".to_owned())
        }
        None => Ok(None),
    };
    found.map_err(|why| AgentError::new(OcfCode::Configured, why))
}

/// The meta attributes of the operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OperationMeta {
    pub timeout: Duration,
    /// The target host of a migration.
    pub migrate_target: Option<String>,
    /// The source host of a migration.
    pub migrate_source: Option<String>,
    /// Limit of a `stop`'s wait for the guest, while all hosts shut down within a set time.
    pub shutdown_limit: Option<Duration>,
}

/// Default timeout, if the caller passes none.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(60);

impl OperationMeta {
    /// Reads the operation from environment variables. `variable` gets a variable's full name.
    pub fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Self {
        let value =
            |name: &str| variable(&format!("OCF_RESKEY_CRM_meta_{name}")).filter(|text| !text.is_empty());
        let timeout = value("timeout").and_then(|text| text.parse().ok()).map(Duration::from_millis);
        Self {
            timeout: timeout.unwrap_or(OPERATION_TIMEOUT),
            migrate_target: value("migrate_target"),
            migrate_source: value("migrate_source"),
            shutdown_limit: value(SHUTDOWN_LIMIT)
                .and_then(|text| text.parse().ok())
                .map(Duration::from_millis),
        }
    }

    /// Returns how long a `stop` waits for the guest: `wanted`, capped by the shutdown limit.
    pub fn shutdown_wait(&self, wanted: Duration) -> Duration {
        self.shutdown_limit.map_or(wanted, |limit| limit.min(wanted))
    }

    /// Returns 90 % of the timeout. The agent gives up then, so that it can still report the reason.
    pub fn own_limit(&self) -> Duration {
        self.timeout.mul_f64(0.9)
    }

    /// Two thirds of the timeout.
    pub fn two_thirds(&self) -> Duration {
        self.timeout.mul_f64(2.0 / 3.0)
    }
}
