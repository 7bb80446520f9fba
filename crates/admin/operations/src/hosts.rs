//! Operations on hosts: standby, cordon, maintenance mode, transient attributes and shutdown.

use hafen_api::{AttributeMode, Edit, ErrorCode, Request};
use hafen_cib::values::parse_boolean;
use hafen_cib::{Cib, Element};
use hafen_scheduler::{CORDONED, bundles};

use crate::{Cluster, Failure};

/// A mode to set on a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HostMode {
    /// The host runs no resources.
    Standby,
    /// Ends standby.
    Online,
    /// The cluster does not manage the resources on the host.
    Maintenance,
    /// Ends maintenance mode.
    Ready,
    /// The host keeps its resources, and gets others only by a move or as the last resort.
    Cordon,
    /// Ends a cordon.
    Uncordon,
}

impl HostMode {
    fn pair(self) -> (&'static str, &'static str) {
        match self {
            Self::Standby => ("standby", "on"),
            Self::Online => ("standby", "off"),
            Self::Maintenance => ("maintenance", "true"),
            Self::Ready => ("maintenance", "off"),
            Self::Cordon => (CORDONED, "true"),
            Self::Uncordon => (CORDONED, "false"),
        }
    }

    /// Whether this ends another mode.
    fn is_end(self) -> bool {
        matches!(self, Self::Online | Self::Ready | Self::Uncordon)
    }
}

/// The value of [`hafen_scheduler::SHUTDOWN_ALL`] with which hosts power off at the end.
pub const POWER_OFF: &str = "poweroff";

/// A change of a transient attribute, which lasts until its host leaves the cluster.
#[derive(Debug, Clone, Copy, Default)]
pub struct TransientChange<'a> {
    /// `None` means the host that receives the request.
    pub host: Option<&'a str>,
    pub name: &'a str,
    /// The new value (`value++` and `value+=2` add to a number). `None` deletes the attribute.
    pub value: Option<&'a str>,
    /// How long the new value waits for further changes on all hosts, in milliseconds.
    pub dampen_ms: Option<u64>,
    /// Whether the request sets the value, the dampening, or both.
    pub mode: AttributeMode,
}

/// Checks that a name is that of a configured host or of a bundle's node.
///
/// # Errors
/// [`Failure::NoSuchHost`]
pub fn known(cib: &Cib, host: &str) -> Result<(), Failure> {
    let mut nodes = cib.nodes().into_iter().flat_map(|nodes| nodes.children_named("node"));
    match nodes.any(|node| node.attribute("uname") == Some(host))
        || bundles::primitive_on(cib, host).is_some()
    {
        true => Ok(()),
        false => Err(Failure::NoSuchHost(host.to_owned())),
    }
}

/// Returns a host's transient attributes with this name.
fn transient<'a>(cib: &'a Cib, host: &'a str, name: &'a str) -> impl Iterator<Item = Element<'a>> {
    let states = cib.node_states().filter(move |state| state.attribute("uname") == Some(host));
    let attributes = states.filter_map(|state| state.child("transient_attributes"));
    let pairs = attributes.flat_map(Element::descendants);
    pairs.filter(move |pair| pair.name() == "nvpair" && pair.attribute("name") == Some(name))
}

/// Returns the names of the cordoned hosts.
pub fn cordoned_hosts(cib: &Cib) -> impl Iterator<Item = &str> {
    let cordoned = cib
        .configured_nodes()
        .filter(|node| node.attributes().get(CORDONED).and_then(parse_boolean) == Some(true));
    cordoned.map(|node| node.uname())
}

/// Returns the modes that end a host's current standby and maintenance mode.
pub(crate) fn ends_of(cib: &Cib, host: &str) -> Vec<HostMode> {
    let own = cib.configured_node(host).into_iter().flat_map(|node| node.element().descendants());
    let own: Vec<_> = own.filter(|pair| pair.name() == "nvpair").collect();
    let is_on = |pair: Element<'_>| pair.attribute("value").and_then(parse_boolean) == Some(true);
    let is_in = |mode: &HostMode| {
        let (name, _) = mode.pair();
        own.iter().any(|pair| pair.attribute("name") == Some(name) && is_on(*pair))
            || transient(cib, host, name).any(is_on)
    };
    [HostMode::Online, HostMode::Ready].into_iter().filter(is_in).collect()
}

impl Cluster {
    /// Sets a permanent mode on hosts, on all of them or none.
    pub fn set_host_mode(&mut self, hosts: &[&str], mode: HostMode) -> Result<(), Failure> {
        let (name, value) = mode.pair();
        let cib = self.cib(mode.is_end())?;
        hosts.iter().try_for_each(|host| known(&cib, host))?;
        if let Some(client) = self.client().filter(|_| mode == HostMode::Standby) {
            crate::fallback_links::check_standby(&client.status()?, hosts)?;
        }
        self.change(|cib| {
            for host in hosts {
                let node = cib.configured_node(host).map(|node| node.element());
                let Some(node) = node else { return Err(Failure::NoSuchHost((*host).to_owned())) };
                let set = format!("nodes-{}", node.id().unwrap_or(host));
                let node = node.node();
                cib.set_pair(node, "instance_attributes", &set, name, value);
            }
            Ok(())
        })?;
        // A transient attribute would keep the mode in effect.
        let is_transient = |host: &&&str| mode.is_end() && transient(&cib, host, name).next().is_some();
        hosts.iter().filter(is_transient).try_for_each(|host| self.end_transient(host, name))
    }

    fn end_transient(&mut self, host: &str, name: &str) -> Result<(), Failure> {
        if self.client().is_some() {
            return self.set_transient(&TransientChange {
                host: Some(host),
                name,
                ..TransientChange::default()
            });
        }
        self.change(|cib| {
            let pairs: Vec<_> = transient(cib, host, name).map(Element::node).collect();
            pairs.into_iter().for_each(|pair| cib.document_mut().remove(pair));
            Ok(())
        })
    }

    /// Changes a transient attribute.
    pub fn set_transient(&mut self, attribute: &TransientChange<'_>) -> Result<(), Failure> {
        let request = Request::SetAttribute {
            host: attribute.host.map(str::to_owned),
            name: attribute.name.to_owned(),
            value: attribute.value.map(str::to_owned),
            dampen_ms: attribute.dampen_ms,
            mode: attribute.mode,
        };
        self.running()?.done(request)?;
        Ok(())
    }

    /// Removes the node entry of a host that has left the cluster. Returns `false` if there is none.
    pub fn forget_host(&mut self, host: &str) -> Result<bool, Failure> {
        let cib = self.cib(false)?;
        if hafen_scheduler::joined::certificates(&cib).contains_key(host) {
            return Err(Failure::Joined(host.to_owned()));
        }
        let id = cib.configured_node(host).and_then(|node| node.element().id()).map(str::to_owned);
        let Some(id) = id else { return Ok(false) };
        self.edit(vec![Edit::Delete { id, missing_ok: true }], false)?;
        Ok(true)
    }

    /// Stops all resources and makes all hosts leave. The request is not stored, so everything starts again with the hosts.
    /// Returns the hosts that were not reached.
    pub fn shut_down_all(
        &mut self,
        power_off: bool,
        guest_limit_ms: Option<u64>,
    ) -> Result<Vec<String>, Failure> {
        if let Some(limit_ms) = guest_limit_ms {
            self.tell_all_hosts(hafen_scheduler::SHUTDOWN_STOP_LIMIT, Some(&limit_ms.to_string()))?;
        }
        self.tell_all_hosts(hafen_scheduler::SHUTDOWN_ALL, Some(if power_off { POWER_OFF } else { "stop" }))
    }

    /// Returns the hosts that run unmanaged resources, each with those resources. A shutdown of all hosts leaves them running.
    pub fn unmanaged_by_host(&mut self) -> Result<Vec<(String, Vec<String>)>, Failure> {
        let cib = self.cib(true)?;
        let hosts = self.running()?.status()?.hosts.into_iter().filter(|host| host.is_member());
        let all = hosts.map(|host| {
            let resources = hafen_scheduler::unmanaged_on(&cib, crate::cluster::now(), &host.name);
            (host.name, resources)
        });
        Ok(all.filter(|(_, resources)| !resources.is_empty()).collect())
    }

    /// Waits until the daemon has ended. Each stop has its own timeout.
    pub fn await_shutdown(&mut self) -> Result<(), Failure> {
        let _waiting = hafen_client::Waiting::new("all resources to stop");
        loop {
            let status = match self.running()?.status() {
                Ok(status) => status,
                Err(error) if error.kind() == ErrorCode::Timeout => return Err(error.into()),
                Err(_) => return Ok(()),
            };
            let own = status.hosts.iter().find(|host| host.name == status.host && host.is_member());
            if own.is_some_and(|host| !host.attributes.contains_key(hafen_scheduler::SHUTDOWN_ALL)) {
                return Err(Failure::Machine("the shutdown was cancelled".to_owned()));
            }
            std::thread::sleep(std::time::Duration::from_millis(500));
        }
    }

    /// Cancels a shutdown on the hosts that have not left yet. Returns the hosts that were not reached.
    pub fn cancel_shutdown(&mut self) -> Result<Vec<String>, Failure> {
        let missed = self.tell_all_hosts(hafen_scheduler::SHUTDOWN_ALL, None)?;
        self.tell_all_hosts(hafen_scheduler::SHUTDOWN_STOP_LIMIT, None).map(|_| missed)
    }

    fn tell_all_hosts(&mut self, name: &str, value: Option<&str>) -> Result<Vec<String>, Failure> {
        let status = self.running()?.status()?;
        let (mut present, absent): (Vec<_>, Vec<_>) =
            status.hosts.into_iter().partition(|host| host.is_member());
        // Notify our own daemon last, since it may exit as soon as it has the attribute.
        present.sort_by_key(|host| host.name == status.host);
        for host in present {
            self.set_transient(&TransientChange {
                host: Some(&host.name),
                name,
                value,
                ..TransientChange::default()
            })?;
        }
        Ok(absent.into_iter().map(|host| host.name).collect())
    }

    /// Stops the resources on the daemon's host, and then the daemon.
    pub fn shut_down(&mut self) -> Result<(), Failure> {
        self.running()?.done(Request::Shutdown)?;
        Ok(())
    }
}
