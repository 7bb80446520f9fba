//! Cleans up failures and operation histories, and marks resources as failed.

use std::collections::BTreeSet;

use hafen_api::{FailuresOf, Request};
use hafen_cib::{Cib, Element};
use hafen_scheduler::ResourceStatus;

use crate::{Cluster, Failure, ResourceLookup, hosts};

/// The scope of a cleanup.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct CleanupScope {
    /// Only on this host.
    pub host: Option<String>,
    /// The failures to clear. `None` clears the whole history.
    pub failures: Option<FailuresOf>,
    /// Only the resource itself, not the whole group or clone that contains it.
    pub alone: bool,
}

impl Cluster {
    /// Clears the failures or histories of a resource, or of all, so that the cluster probes again. Returns the cleaned
    /// resources, each with a host that had a history of it.
    ///
    /// In a draft, the failures are removed as if the probes confirmed the known state. A file is refused, since it cannot be
    /// probed.
    pub fn forget(
        &mut self,
        resource: Option<&str>,
        what: &CleanupScope,
    ) -> Result<Vec<(String, String)>, Failure> {
        let (cib, named) = self.named(resource.unwrap_or_default())?;
        if resource.is_some() {
            named.resource()?;
        }
        what.host.as_ref().map_or(Ok(()), |host| hosts::known(&cib, host))?;
        let parts = named.parts(resource.is_some(), what);
        let places = named.places(resource.is_some(), what);
        let histories: BTreeSet<&str> = parts.iter().map(|part| part.history.as_str()).collect();
        if self.is_draft() {
            let histories = histories.into_iter().map(str::to_owned).collect();
            self.replace_draft(without_failures(&histories, &cib));
            return Ok(places);
        }
        let failed = failed_histories(&cib);
        self.running()?;
        for history in histories {
            // Each history costs a request, so skip those without failures.
            if resource.is_none() && what.failures.is_some() && !failed.contains(history) {
                continue;
            }
            self.forget_history(history, what.host.as_deref(), what.failures.as_ref())?;
        }
        Ok(places)
    }

    /// Cleans up the history with this name, so that the cluster probes again.
    pub fn forget_history(
        &mut self,
        history: &str,
        host: Option<&str>,
        failures: Option<&FailuresOf>,
    ) -> Result<(), Failure> {
        let (resource, host) = (history.to_owned(), host.map(str::to_owned));
        let request = Request::Cleanup { resource, host, failures: failures.cloned() };
        self.running()?.done(request)?;
        Ok(())
    }

    /// Marks a resource as failed on a host, as if a monitor had failed.
    pub fn mark_failed(&mut self, resource: &str, host: &str) -> Result<(), Failure> {
        let (cib, named) = self.named(resource)?;
        hosts::known(&cib, host)?;
        let found = named.resource()?;
        if !found.is_primitive {
            return Err(Failure::NotPrimitive(resource.to_owned()));
        }
        let request = Request::Fail { resource: found.history.clone(), host: host.to_owned() };
        self.running()?.done(request)?;
        Ok(())
    }
}

impl ResourceLookup {
    /// Returns the primitives of the named resource, or all primitives.
    fn parts(&self, is_named: bool, what: &CleanupScope) -> Vec<&ResourceStatus> {
        match is_named {
            true => self.primitives(what.alone),
            false => self.all.iter().filter(|part| part.is_primitive).collect(),
        }
    }

    /// Returns the histories that a cleanup would affect, as pairs of primitive and host.
    #[must_use]
    pub fn places(&self, is_named: bool, what: &CleanupScope) -> Vec<(String, String)> {
        let hosts = |part: &ResourceStatus| {
            let hosts = what.host.as_ref().map_or_else(|| part.known_on.clone(), |host| vec![host.clone()]);
            let id = part.id.clone();
            hosts.into_iter().map(move |host| (id.clone(), host))
        };
        self.parts(is_named, what).into_iter().flat_map(hosts).collect()
    }
}

/// Returns a resource's names in histories, and a copy of the CIB without its failures.
#[must_use]
pub fn forgotten(named: &ResourceLookup, cib: &Cib) -> (BTreeSet<String>, Cib) {
    let histories = named.primitives(false).iter().map(|part| part.history.clone()).collect();
    let after = without_failures(&histories, cib);
    (histories, after)
}

fn without_failures(histories: &BTreeSet<String>, cib: &Cib) -> Cib {
    let counts = |name: &str| {
        let rest = name.strip_prefix("fail-count-").or_else(|| name.strip_prefix("last-failure-"));
        rest.is_some_and(|rest| histories.contains(rest.split('#').next().unwrap_or_default()))
    };
    let mut after = cib.clone();
    let mut gone = Vec::new();
    let status = after.document().root().child("status");
    for element in status.into_iter().flat_map(Element::descendants) {
        let id = element.id().unwrap_or_default();
        match element.name() {
            "nvpair" if element.attribute("name").is_some_and(counts) => gone.push(element.node()),
            "lrm_resource" if histories.contains(id) => {
                let failure = format!("{id}_last_failure_0");
                let failed = element.children().find(|operation| operation.id() == Some(failure.as_str()));
                let Some(call) = failed.and_then(|failed| failed.attribute("call-id")) else { continue };
                let its: Vec<_> = element
                    .children()
                    .filter(|operation| operation.attribute("call-id") == Some(call))
                    .map(Element::node)
                    .collect();
                let is_all = its.len() == element.children().count();
                gone.extend(if is_all { vec![element.node()] } else { its });
            }
            _ => {}
        }
    }
    gone.into_iter().for_each(|node| after.document_mut().remove(node));
    after
}

/// Returns the history names of the resources that have failed on any host.
fn failed_histories(cib: &Cib) -> BTreeSet<String> {
    let mut failed = BTreeSet::new();
    let Some(status) = cib.document().root().child("status") else { return failed };
    for element in status.descendants() {
        let id = element.id().unwrap_or_default();
        match element.name() {
            "nvpair" => {
                let name = element.attribute("name").unwrap_or_default();
                let rest = name.strip_prefix("fail-count-").and_then(|rest| rest.rsplit_once('#'));
                failed.extend(rest.map(|(resource, _)| resource.to_owned()));
            }
            "lrm_rsc_op" => failed.extend(id.strip_suffix("_last_failure_0").map(str::to_owned)),
            _ => {}
        }
    }
    failed
}
