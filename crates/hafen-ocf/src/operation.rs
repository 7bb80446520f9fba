//! The operation that an agent is called for.

use std::time::Duration;

use hafen_domain::Guest;
use hafen_vm::{DEFINITION, SHUTDOWN_LIMIT};

use crate::outcome::{AgentError, OcfCode};

/// The guest's definition that the cluster sends with a start, if it keeps one.
pub(crate) fn stored_definition(is_required: bool) -> Result<Option<String>, AgentError> {
    let found = match std::env::var(format!("OCF_RESKEY_CRM_meta_{DEFINITION}")) {
        Ok(packed) => Guest::unpack(&packed).map(|guest| Some(guest.text)),
        Err(_) if is_required => {
            Err("the guest has no definition. Give it one with `hafen vm import FILE`".to_owned())
        }
        Err(_) => Ok(None),
    };
    found.map_err(|why| AgentError::new(OcfCode::Configured, why))
}

/// What the cluster manager says about the operation itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The time that it may take.
    pub timeout: Duration,
    /// The node that a `migrate_to` goes to.
    pub migrate_target: Option<String>,
    /// The node that a `migrate_from` comes from.
    pub migrate_source: Option<String>,
    /// How long a `stop` may wait for the guest, while all hosts shut down within a set time.
    pub shutdown_limit: Option<Duration>,
}

/// The time of an operation of which none was told.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(60);

impl Operation {
    /// Reads the operation from variables, by their full names.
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

    /// How long a `stop` waits for the guest, if the resource wants this long.
    pub fn shutdown_wait(&self, wanted: Duration) -> Duration {
        self.shutdown_limit.map_or(wanted, |limit| limit.min(wanted))
    }

    /// The time after which the agent itself gives up, so that it can still say why: a tenth before the timeout.
    pub fn own_limit(&self) -> Duration {
        self.timeout.mul_f64(0.9)
    }

    /// Two thirds of the timeout.
    pub fn two_thirds(&self) -> Duration {
        self.timeout.mul_f64(2.0 / 3.0)
    }
}
