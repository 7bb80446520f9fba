//! Access control for clients' requests.
//!
//! The member that receives a request checks it, because only that member knows the user. Its messages to the other members carry
//! its own authority. Only configuration changes are checked by the coordinator, which makes them.

use hafen_api::{AttributeReport, Failure, Reply, Request, StatusReport, UserRight};
use hafen_cib::acl::{self, Access, Permissions, Rights, User};
use hafen_cib::views::Resource;
use hafen_cib::{Cib, Element};

use hafen_protocol::message::{ChangeSpec, Requester};

use super::tokens::TokenAccess;
use crate::node::Node;
use crate::status_xml;

impl Node {
    /// Checks whether a user may make this request. Replies to queries are filtered later, and changes are checked when they are
    /// made.
    ///
    /// # Errors
    ///
    /// The user lacks a right. The message names the forbidden action.
    pub fn permits(&self, user: &User, body: &Request) -> Result<(), Failure> {
        let right = body.required().user;
        if user.is_token() && self.admit_token(user, body)? == TokenAccess::Granted {
            return Ok(());
        }
        if matches!(right, UserRight::Filtered | UserRight::Change | UserRight::Task)
            || !acl::applies(self.replica.cib(), user)
        {
            return Ok(());
        }
        let live = self.live_cib();
        let judge = AccessCheck::new(user, &live);
        match right {
            UserRight::Filtered | UserRight::Change | UserRight::Task => Ok(()),
            UserRight::ReadStatus => judge.status(),
            UserRight::ReadAll => judge.everything(),
            UserRight::CleanUp(resource, _)
                if judge.rights.is_operator() && judge.sees_resource(resource) =>
            {
                Ok(())
            }
            UserRight::CleanUp(resource, host) => judge.history("clean up", resource, host),
            UserRight::Fail(resource, host) => judge.history("fail", resource, Some(host)),
            UserRight::Console(resource) => {
                let element = live.resource(resource).map(Resource::element);
                let granted = element.is_some_and(|one| judge.writes(one) || judge.rights.operates(one));
                judge.need(granted, &format!("use the consoles of {resource}"))
            }
            UserRight::Attribute { name: hafen_scheduler::SHUTDOWN_ALL, .. } => judge.host(None),
            UserRight::Attribute { host, name, value, delays } => {
                judge.attribute(host.unwrap_or(&self.identity.uname), name, value)?;
                let mut delayed =
                    live.node_states().filter(|_| delays).filter_map(|state| state.attribute("uname"));
                delayed.try_for_each(|node| judge.attribute(node, name, value))
            }
            UserRight::Host(host) => judge.host(host),
            UserRight::ThisHost => judge.host(Some(&self.identity.uname)),
            UserRight::Administrator => {
                judge.need(judge.rights.writes_resources(&live), "manage the hosts' VMs and disks")
            }
            UserRight::Root => Err(refusal(user, "take the rights of another user")),
        }
    }

    /// Handles a request of a user to whom ACLs may apply.
    pub(crate) fn user_asks(&mut self, request: u64, user: User, mut body: Request) {
        stamp_author(&mut body, &user.name);
        if let Err(failure) = self.permits(&user, &body) {
            return self.reply(request, Reply::Failed(failure));
        }
        match body {
            // The coordinator checks the ACLs, since they may change while the request is queued.
            Request::Change { edits, without_quorum, origin, written } => {
                let user = Some(Requester { name: user.name, groups: user.groups });
                self.enqueue_change(request, ChangeSpec { edits, without_quorum, origin, written, user });
            }
            body if !acl::applies(self.replica.cib(), &user) => self.client_asks(request, body),
            Request::Cib { status } => {
                let mut cib = if status { self.client_cib() } else { self.replica.cib().clone() };
                let rights = Permissions::of(cib.document(), &user).on(cib.document());
                if !rights.writes_resources(&cib) {
                    hafen_vm_config::secrets::mask(cib.document_mut(), |pair| rights.reads_secret(pair));
                }
                let view = acl::workable_view(cib.document(), &user);
                let reply = match view {
                    Some(view) => Reply::Xml { xml: view.to_xml() },
                    None => Reply::Failed(refusal(&user, "read the CIB")),
                };
                self.reply(request, reply);
            }
            // Every role of a token reads the whole status, and filtering it is slow in a large cluster.
            body @ (Request::Status | Request::BriefStatus) if user.is_token() => {
                self.client_asks(request, body)
            }
            Request::Status => {
                let live = self.live_cib();
                let report = AccessCheck::new(&user, &live).report(self.report());
                self.reply(request, Reply::Status(Box::new(report)));
            }
            Request::BriefStatus => self.user_asks(request, user, Request::Status),
            Request::QueryAttribute { name, host } => {
                let host = host.map(|name| self.replica.node_by_name(&name).ok_or(name)).transpose();
                match host {
                    Ok(host) => {
                        let live = self.live_cib();
                        let mut attributes = self.latest_attributes(name.as_deref(), host);
                        let judge = AccessCheck::new(&user, &live);
                        attributes.retain(|attribute| judge.sees(attribute));
                        self.reply(request, Reply::Attributes { attributes });
                    }
                    Err(name) => self.refuse_host(request, &name),
                }
            }
            body => self.client_asks(request, body),
        }
    }
}

/// Replaces the user name that the client put in `origin` with the authenticated one.
fn stamp_author(body: &mut Request, user: &str) {
    if let Request::Change { origin, .. }
    | Request::Fence { origin, .. }
    | Request::ConfirmOff { origin, .. }
    | Request::Acknowledge { origin, .. }
    | Request::ProceedWithout { origin, .. } = body
    {
        let tool = origin.split_once(": ").map_or(origin.as_str(), |(_, tool)| tool);
        *origin = format!("{user}: {tool}");
    }
}

fn refusal(user: &User, what: &str) -> Failure {
    Failure::not_permitted(&user.name, format!("{} may not {what}", user.name))
}

/// One user's rights on the live CIB.
struct AccessCheck<'a> {
    user: &'a User,
    live: &'a Cib,
    rights: Rights,
}

impl<'a> AccessCheck<'a> {
    fn new(user: &'a User, live: &'a Cib) -> Self {
        Self { user, live, rights: Permissions::of(live.document(), user).on(live.document()) }
    }

    fn need(&self, granted: bool, what: &str) -> Result<(), Failure> {
        if granted { Ok(()) } else { Err(refusal(self.user, what)) }
    }

    fn writes(&self, element: Element<'_>) -> bool {
        self.rights.access(element) == Access::Writable
    }

    fn reads(&self, element: Element<'_>) -> bool {
        self.rights.access(element) >= Access::Readable
    }

    /// Whether the user may read a resource. `id` may name a clone instance.
    fn sees_resource(&self, id: &str) -> bool {
        let sees = |id: &str| self.live.document().by_id(id).is_some_and(|element| self.reads(element));
        sees(id) || id.split_once(':').is_some_and(|(id, _)| sees(id))
    }

    fn everything(&self) -> Result<(), Failure> {
        self.need(self.rights.reads_all(self.live.document()), "read everything that the daemon keeps")
    }

    fn status(&self) -> Result<(), Failure> {
        let granted = self.live.status().is_some_and(|status| self.reads(status));
        self.need(granted, "read the status of the cluster")
    }

    fn state_of(&self, host: &str) -> Option<Element<'a>> {
        self.live.node_states().find(|state| state.attribute("uname") == Some(host))
    }

    /// Requires write access to a host's state, or with `None` to the whole status section.
    fn host(&self, host: Option<&str>) -> Result<(), Failure> {
        let element = host.and_then(|host| self.state_of(host)).or_else(|| self.live.status());
        let granted = element.is_some_and(|element| self.writes(element));
        match host {
            Some(host) => self.need(granted, &format!("do that to {host}")),
            None => self.need(granted, "do that to the hosts"),
        }
    }

    /// Requires write access to a resource's history, which a cleanup deletes and a reported failure adds to. Without a history
    /// the request only causes a probe, and needs write access to the resource.
    fn history(&self, what: &str, resource: &str, host: Option<&str>) -> Result<(), Failure> {
        let states = self.live.node_states();
        let states = states.filter(|state| host.is_none_or(|host| state.attribute("uname") == Some(host)));
        let histories: Vec<Element<'_>> = states
            .flat_map(|state| state.descendants())
            .filter(|element| element.name() == "lrm_resource" && element.id() == Some(resource))
            .collect();
        let granted = match histories.as_slice() {
            // The name of an instance, or of a resource that was deleted, may still have fail counts.
            [] => {
                let configured = self.live.resource(resource.split(':').next().unwrap_or(resource));
                configured.map(Resource::element).or(self.live.status()).is_some_and(|one| self.writes(one))
            }
            histories => histories.iter().all(|history| self.writes(*history)),
        };
        self.need(granted, &format!("{what} {resource}"))
    }

    /// Checks the right to set a transient attribute. A request that seems to change nothing needs it too, because it replaces a
    /// delayed value.
    fn attribute(&self, host: &str, name: &str, value: Option<&str>) -> Result<(), Failure> {
        let Some(state) = self.state_of(host) else { return self.host(Some(host)) };
        let with = |value| {
            let mut cib = self.live.clone();
            status_xml::set_attribute(cib.document_mut(), state.node(), name, value);
            cib
        };
        let after = with(value);
        let verdict = match (after == *self.live, value) {
            (false, _) => acl::allowed(self.live, &after, self.user),
            (true, Some(_)) => acl::allowed(&with(None), &after, self.user),
            (true, None) => acl::allowed(self.live, &with(Some("")), self.user),
        };
        verdict.map_err(|denied| Failure::from(&denied))
    }

    /// Whether the user may read a transient attribute. A delayed one is not in the CIB yet, so the node's state decides.
    fn sees(&self, attribute: &AttributeReport) -> bool {
        let Some(state) = self.state_of(&attribute.host) else { return false };
        let pair = state.descendants().find(|element| {
            element.name() == "nvpair" && element.attribute("name") == Some(attribute.name.as_str())
        });
        self.reads(pair.unwrap_or(state))
    }

    /// Removes from a status report whatever the user may not read.
    fn report(&self, mut report: StatusReport) -> StatusReport {
        let document = self.live.document();
        report.resources.retain(|resource| self.sees_resource(&resource.id));
        for host in &mut report.hosts {
            let permanent = self.live.nodes().into_iter().flat_map(Element::children);
            let permanent = permanent.filter(|node| node.attribute("uname") == Some(host.name.as_str()));
            let pairs: Vec<Element<'_>> = permanent
                .chain(self.state_of(&host.name))
                .flat_map(Element::descendants)
                .filter(|element| element.name() == "nvpair" && self.reads(*element))
                .collect();
            let sees = |name: &str| pairs.iter().any(|pair| pair.attribute("name") == Some(name));
            host.attributes.retain(|name, _| sees(name));
        }
        if !self.rights.reads_all(document) {
            report.resources.iter_mut().for_each(|resource| resource.waits_for = None);
            report.hosts.iter_mut().for_each(|host| host.unprotected_vms.clear());
            report.fencings.clear();
            report.failures.clear();
            report.failed_operations.clear();
            report.transition = None;
            report.leftovers.clear();
            report.warnings.clear();
            report.protection.clear();
            report.alarms.clear();
            report.halted_tasks.clear();
            report.host_tasks.clear();
            report.health = hafen_health::HealthStatus::default();
            report.advice.clear();
            // Otherwise the cluster would look healthy.
            let name = &self.user.name;
            report.warnings.push(format!("{name} may not read everything, so resources and failures may be missing here. The role viewer shows all"));
        }
        report
    }
}
