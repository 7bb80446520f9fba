//! Client side of fencing: requests to fence a host, manual confirmation that a host is off, drills, and acknowledgements.

use std::collections::BTreeSet;
use std::time::Duration;

use hafen_api::{FenceCheck, FenceRecord, Reply, Request};

use crate::self_fencing::second_reset_warning;
use crate::{Cluster, Failure};

/// Timeout for the record of a manual confirmation to appear.
const WORD_TIMEOUT: Duration = Duration::from_secs(3);

/// A fencing action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fence {
    Reboot,
    Off,
    On,
    /// A reboot by the lease alone, whatever devices there are.
    ByLease,
}

impl Fence {
    /// The name of the action for fence agents.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Reboot => "reboot",
            Self::Off => "off",
            Self::On => "on",
            Self::ByLease => hafen_cib::views::LEASE_DEVICE,
        }
    }
}

/// The result of a drill that really fences a host.
#[derive(Debug, Clone, PartialEq)]
pub enum DrillResult {
    /// The record of the fencing. `None` if it did not end within the timeout.
    Fenced(Option<FenceRecord>),
    /// The host was not fenced. Holds the results of the device checks.
    Refused(Vec<FenceCheck>),
}

impl Cluster {
    /// Fences a host and waits for the result. Returns `None` if that takes longer than `limit`. Refuses if a second host would
    /// lose its lease, or if the fencing could not begin now.
    pub fn fence(&mut self, host: &str, how: Fence, limit: Duration) -> Result<Option<FenceRecord>, Failure> {
        if how != Fence::On {
            self.may_fence_now(host)?;
            if let Some(warning) = second_reset_warning(&self.running()?.status()?, host) {
                return Err(Failure::Machine(format!(
                    "{warning}. Repair the storage first, or accept that with `hafen fence now {host}`"
                )));
            }
        }
        self.order_fencing(host, how, limit)
    }

    /// Like [`Self::fence`], for a user who has confirmed the [`second_reset_warning`].
    pub fn fence_despite_warning(
        &mut self,
        host: &str,
        how: Fence,
        limit: Duration,
    ) -> Result<Option<FenceRecord>, Failure> {
        self.may_fence_now(host)?;
        self.order_fencing(host, how, limit)
    }

    fn order_fencing(
        &mut self,
        host: &str,
        how: Fence,
        limit: Duration,
    ) -> Result<Option<FenceRecord>, Failure> {
        let action = how.as_str().to_owned();
        let request = Request::Fence { host: host.to_owned(), action, origin: self.origin().to_owned() };
        self.ask_for_fencing(host, request, limit)
    }

    /// Reports the operator's confirmation that a host is off. Returns its record, if that appears in time.
    pub fn confirm_off(&mut self, host: &str) -> Result<Option<FenceRecord>, Failure> {
        let request = Request::ConfirmOff { host: host.to_owned(), origin: self.origin().to_owned() };
        self.ask_for_fencing(host, request, WORD_TIMEOUT)
    }

    /// Reports the operator's confirmation that a host is off permanently, so that the cluster continues without its vote.
    pub fn proceed_without(&mut self, host: &str) -> Result<Option<FenceRecord>, Failure> {
        let request = Request::ProceedWithout { host: host.to_owned(), origin: self.origin().to_owned() };
        self.ask_for_fencing(host, request, WORD_TIMEOUT)
    }

    /// Tests a host's fence devices by fencing it.
    pub fn drill(&mut self, host: &str, limit: Duration) -> Result<DrillResult, Failure> {
        crate::self_fencing::refuse_second_reset(&self.running()?.status()?, host)?;
        self.ask(host, Request::FenceDrill { host: Some(host.to_owned()), real: true }, limit)
    }

    fn ask_for_fencing(
        &mut self,
        host: &str,
        request: Request,
        limit: Duration,
    ) -> Result<Option<FenceRecord>, Failure> {
        match self.ask(host, request, limit)? {
            DrillResult::Fenced(record) => Ok(record),
            DrillResult::Refused(_) => Ok(None),
        }
    }

    fn ask(&mut self, host: &str, request: Request, limit: Duration) -> Result<DrillResult, Failure> {
        let client = self.running()?;
        let known: BTreeSet<String> =
            client.fence_history(Some(host))?.into_iter().map(|record| record.id).collect();
        if let Reply::FenceDrill { checks } = client.request(request)? {
            return Ok(DrillResult::Refused(checks));
        }
        Ok(DrillResult::Fenced(client.fencing_ended(host, &known, limit)?))
    }

    /// Acknowledges the alarms that a resource ran on two hosts. `*` means all resources.
    pub fn acknowledge_alarms(&mut self, resource: &str) -> Result<(), Failure> {
        self.acknowledge(Some(resource), None)
    }

    /// Clears the fencing history of a host. `*` means all hosts.
    pub fn forget_fencings(&mut self, host: &str) -> Result<(), Failure> {
        self.acknowledge(None, Some(host))
    }

    fn acknowledge(&mut self, alarms_of: Option<&str>, fencings_of: Option<&str>) -> Result<(), Failure> {
        let request = Request::Acknowledge {
            alarms_of: alarms_of.map(str::to_owned),
            fencings_of: fencings_of.map(str::to_owned),
            origin: self.origin().to_owned(),
        };
        self.running()?.done(request)?;
        Ok(())
    }
}
