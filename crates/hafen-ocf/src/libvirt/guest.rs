//! Looking at a guest and ending it, with libvirtd or without.

use std::time::Duration;

use hafen_cib::Document;

use super::client::{Client, Domain};
use super::disks::OwnedFiles;
use super::identity::Identity;
use super::parameters::{Driver, Parameters};
use super::state::{Mark, Presence, State};
use super::wire::CallError;
use super::{daemon, naming, qemu, xen};
use crate::deadline::Deadline;
use crate::operation::Operation;
use crate::outcome::AgentError;

/// A libvirtd that is silent for this long hangs; or for a third of the operation's timeout, if that is less.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);

impl From<CallError> for AgentError {
    fn from(error: CallError) -> Self {
        Self::generic(error.to_string())
    }
}

/// What was seen of a guest.
pub(super) struct Sight {
    pub(super) state: State,
    /// Only looked for where the guest does not run.
    pub(super) mark: Option<Mark>,
    /// The connection with the domain, if libvirtd knows one; or why libvirtd could not be asked.
    pub(super) libvirt: Result<(Client, Option<Domain>), String>,
}

impl Sight {
    pub(super) fn presence(&self) -> Presence {
        Presence::of(self.state, self.mark)
    }

    /// For what cannot be done without libvirtd.
    pub(super) fn domain(&mut self) -> Result<(&mut Client, &Domain), AgentError> {
        match &mut self.libvirt {
            Ok((client, Some(domain))) => Ok((client, domain)),
            Ok((_, None)) => Err(AgentError::generic("the VM is not on this host")),
            Err(why) => Err(AgentError::generic(why.as_str())),
        }
    }
}

/// A guest during one operation.
pub(super) struct Guest {
    pub(super) parameters: Parameters,
    pub(super) operation: Operation,
    pub(super) deadline: Deadline,
    pub(super) identity: Identity,
    /// Whether it was seen running here, and not stopped since.
    pub(super) is_noted: bool,
}

impl Guest {
    pub(super) fn new(parameters: Parameters, operation: Operation) -> Self {
        let deadline = Deadline::after(operation.own_limit());
        let noted = Identity::noted(&parameters.resource);
        let is_noted = noted.is_some();
        let identity = noted.unwrap_or_else(|| Identity { name: parameters.resource.clone(), uuid: None });
        Self { parameters, operation, deadline, identity, is_noted }
    }

    /// Finds out which domain the resource is, unless it was seen running here.
    pub(super) fn identify(&mut self) -> Result<(), AgentError> {
        if !self.is_noted {
            self.identity = naming::find(&self.parameters, self.deadline)?;
        }
        Ok(())
    }

    /// A foreign copy that the cluster has adopted since is no longer foreign.
    fn valid_mark(&self, mark: Option<Mark>) -> Option<Mark> {
        mark.filter(|mark| !(mark.is_foreign && self.is_noted))
    }

    pub(super) fn note(&self, domain: &Domain) {
        Identity { name: domain.name.clone(), uuid: Some(domain.uuid) }.note(&self.parameters.resource);
    }

    /// When a question that is asked now must have its answer.
    pub(super) fn soon(&self) -> Deadline {
        self.deadline.at_most(ANSWER_LIMIT.min(self.operation.timeout / 3))
    }

    pub(super) fn connect(&self, deadline: Deadline) -> Result<Client, CallError> {
        Client::open(self.parameters.driver.uri(), deadline)
    }

    /// What libvirtd says.
    pub(super) fn ask(&self, deadline: Deadline) -> Result<Sight, CallError> {
        let mut client = self.connect(deadline)?;
        let domain = client.find(&self.identity)?;
        let (mut state, mut mark) = (State::Off, None);
        if let Some(domain) = &domain {
            state = client.state(domain)?.map_or(State::Off, State::of);
            if !matches!(state, State::Off | State::Running) {
                let element = client.metadata(domain)?.and_then(|xml| Document::parse(&xml).ok());
                mark = element.map(|element| Mark::of(element.root()));
            }
        }
        client.until(self.deadline);
        Ok(Sight { state, mark: self.valid_mark(mark), libvirt: Ok((client, domain)) })
    }

    /// Asks libvirtd, after a restart if need be, or else the hypervisor. An error: nobody knows.
    pub(super) fn look(&self) -> Result<Sight, AgentError> {
        let answer = self.ask(self.soon()).or_else(|error| {
            if matches!(error, CallError::Refused { .. }) {
                return Err(error.to_string());
            }
            let deadline = self.deadline.at_most(self.deadline.left() / 2);
            daemon::restart(!matches!(error, CallError::Dead(_)), deadline)
                .map_err(|why| format!("{error}; {why}"))?;
            deadline.poll(|| self.ask(deadline).ok()).ok_or_else(|| format!("{error}, also after a restart"))
        });
        match answer {
            Ok(sight) if sight.state != State::Off => Ok(sight),
            Ok(sight) => {
                let direct = self.look_directly("libvirtd has lost track of it".to_owned())?;
                Ok(if direct.state == State::Off { sight } else { direct })
            }
            Err(why) => self.look_directly(why),
        }
    }

    fn look_directly(&self, why: String) -> Result<Sight, AgentError> {
        let seen = match self.parameters.driver {
            Driver::Qemu => qemu::look(&self.identity),
            Driver::Xen => xen::look(&self.identity, self.soon()).map(|state| (state, None)),
        };
        let (state, mark) =
            seen.map_err(|error| AgentError::generic(format!("the VM's state is unknown: {why}; {error}")))?;
        Ok(Sight { state, mark: self.valid_mark(mark), libvirt: Err(why) })
    }

    /// Powers the guest off. Success proves that it is gone.
    pub(super) fn destroy(&self, sight: &mut Sight) -> Result<(), AgentError> {
        let failed = |error| AgentError::generic(format!("cannot power {} off: {error}", self.identity.name));
        // Such a copy is one of two, and the other may be running.
        let files = (!matches!(sight.presence(), Presence::Owned | Presence::Absent))
            .then(|| OwnedFiles::of(&self.identity))
            .flatten();
        let mut by_libvirt = || {
            let half = self.deadline.at_most(self.deadline.left() / 2);
            sight.domain().is_ok_and(|(client, domain)| client.until(half).destroy(domain).is_ok())
        };
        match self.parameters.driver {
            Driver::Qemu => {
                // First, since a process that hangs on its way out no longer shows its UUID.
                let processes = qemu::processes(&self.identity).map_err(failed)?;
                by_libvirt();
                files.into_iter().for_each(OwnedFiles::restore);
                qemu::end(&processes, self.deadline).map_err(failed)?;
            }
            Driver::Xen => {
                by_libvirt();
                xen::destroy(&self.identity, self.deadline).map_err(failed)?;
            }
        }
        Identity::forget(&self.parameters.resource);
        Ok(())
    }
}
