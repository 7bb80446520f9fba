//! Notifications: the instances of a clone with `notify=true` are notified before and after each change.

use std::rc::Rc;

use super::Key;
use crate::input::nvpairs::Values;
use crate::model::{ActionId, Cluster, NodeIndex, ResourceId, Role, Task, Variant};
use crate::order::relation::{FIRST_IMPLIES_THEN, ORDERED};
use crate::score::INFINITY;

/// The tasks that cause notifications, in the order in which those are created.
const CHANGES: [Task; 4] = [Task::Start, Task::Stop, Task::Promote, Task::Demote];

/// The pseudo-actions of one pre- or post-notification: `notify` comes before the instances are notified, and `confirmed` after all of
/// them are.
#[derive(Clone, Copy)]
struct NotifyActions {
    phase: &'static str,
    change: Task,
    notify: ActionId,
    confirmed: ActionId,
}

/// The planned changes and current roles of a clone's instances, each with its node, as notifications report them.
#[derive(Default)]
struct NotifyData {
    start: Vec<(ResourceId, NodeIndex)>,
    stop: Vec<(ResourceId, NodeIndex)>,
    promote: Vec<(ResourceId, NodeIndex)>,
    demote: Vec<(ResourceId, NodeIndex)>,
    active: Vec<(ResourceId, NodeIndex)>,
    promoted: Vec<(ResourceId, NodeIndex)>,
    unpromoted: Vec<(ResourceId, NodeIndex)>,
    inactive: Vec<ResourceId>,
}

impl NotifyData {
    fn doing(&self, change: Task) -> &[(ResourceId, NodeIndex)] {
        match change {
            Task::Start => &self.start,
            Task::Stop => &self.stop,
            Task::Promote => &self.promote,
            Task::Demote => &self.demote,
            _ => &[],
        }
    }
}

impl<'a> Cluster<'a> {
    /// Creates the notification pseudo-actions around a clone's changes. Each change is a task with its begin and end action.
    pub(super) fn create_notification_pseudo_actions<const N: usize>(
        &mut self,
        clone: ResourceId,
        changes: [(Task, ActionId, ActionId); N],
    ) {
        if !self.rsc(clone).notify {
            return;
        }
        for (change, begin, end) in changes {
            let pre = self.create_notify_actions(clone, "pre", change, begin);
            self.order_actions(pre.notify, pre.confirmed, ORDERED);
            self.order_actions(pre.confirmed, begin, ORDERED);
            let post = self.announce_after(clone, change, end);
            self.order_actions(pre.confirmed, post.notify, ORDERED);
        }
    }

    /// Creates the post-notification pseudo-actions of a change. They are required whenever `end` is.
    fn announce_after(&mut self, resource: ResourceId, change: Task, end: ActionId) -> NotifyActions {
        let post = self.create_notify_actions(resource, "post", change, end);
        let runnable = self.act(end).runnable;
        for pseudo_action in [post.notify, post.confirmed] {
            self.act_mut(pseudo_action).priority = INFINITY;
            self.set_runnable(pseudo_action, runnable);
        }
        self.order_actions(end, post.notify, FIRST_IMPLIES_THEN);
        self.order_actions(post.notify, post.confirmed, FIRST_IMPLIES_THEN);
        post
    }

    fn create_notify_actions(
        &mut self,
        resource: ResourceId,
        phase: &'static str,
        change: Task,
        about: ActionId,
    ) -> NotifyActions {
        let confirmed_phase = if phase == "pre" { "confirmed-pre" } else { "confirmed-post" };
        let (task, optional) = (self.act(about).task, self.act(about).optional);
        let mut pseudo_action = |kind: Task, key_phase: &'static str| {
            let pseudo_action =
                self.action_for(Some(resource), kind, 0, Key::Notify(key_phase, task), None, optional);
            let words = [
                ("notify_type", phase.to_owned()),
                ("notify_operation", self.task_name(change).to_owned()),
                ("notify_key_type", key_phase.to_owned()),
                ("notify_key_operation", self.task_name(task).to_owned()),
            ];
            self.make_pseudo(pseudo_action);
            self.set_runnable(pseudo_action, true);
            self.act_mut(pseudo_action).meta.extend(words.map(|(name, word)| (name.to_owned(), word)));
            pseudo_action
        };
        let notify = pseudo_action(Task::Notify, phase);
        let confirmed = pseudo_action(Task::Notified, confirmed_phase);
        NotifyActions { phase, change, notify, confirmed }
    }

    /// Finds the existing notification pseudo-actions of a clone for a phase and a change.
    fn notify_actions(&self, clone: ResourceId, phase: &'static str, change: Task) -> Option<NotifyActions> {
        let about = if phase == "pre" { change } else { change.end() };
        let confirmed_phase = if phase == "pre" { "confirmed-pre" } else { "confirmed-post" };
        let find = |kind: Task, phase: &'static str| {
            self.actions_of(clone, kind, 0).find(|action| self.act(*action).key == Key::Notify(phase, about))
        };
        Some(NotifyActions {
            phase,
            change,
            notify: find(Task::Notify, phase)?,
            confirmed: find(Task::Notified, confirmed_phase)?,
        })
    }

    /// Orders the post-notification of one change before the pre-notification of the next.
    pub(super) fn order_notification_pseudo_actions(&mut self, clone: ResourceId) {
        if !self.rsc(clone).notify {
            return;
        }
        for (earlier, later) in [
            (Task::Stop, Task::Start),
            (Task::Stop, Task::Promote),
            (Task::Start, Task::Promote),
            (Task::Demote, Task::Promote),
            (Task::Demote, Task::Start),
            (Task::Demote, Task::Stop),
        ] {
            let after = self.notify_actions(clone, "post", earlier);
            let before = self.notify_actions(clone, "pre", later);
            if let (Some(after), Some(before)) = (after, before) {
                self.order_actions(after.confirmed, before.notify, ORDERED);
            }
        }
    }

    /// Notifies the other instances, right after the fencing, of an instance that the fencing stopped. The regular
    /// post-notification waits for all stops, and some of those may indirectly wait for this notification.
    pub(super) fn notify_after_fencing(&mut self, stop: ActionId, fencing: ActionId) {
        let (Some(resource), Some(node)) = (self.act(stop).resource, self.act(stop).node) else { return };
        let post = self.announce_after(resource, Task::Stop, fencing);
        let environment = Rc::new(Values::from([
            ("stop_resource".to_owned(), self.rsc(resource).id.clone()),
            ("stop_uname".to_owned(), self.node(node).uname.clone()),
        ]));
        let notify_data = NotifyData::default();
        if self.rsc(resource).bundle.is_some() {
            self.inform_changes(resource, &environment);
        }
        let top = self.top_of(resource);
        for member in self.family(top) {
            if self.rsc(member).variant == Variant::Primitive {
                self.notify_member(member, None, post, &notify_data, &environment);
            }
        }
    }

    /// Creates the notify actions for the changes in the plan.
    pub(crate) fn create_notifications(&mut self) {
        self.count_turns();
        for (turn, top) in self.top.clone().into_iter().enumerate() {
            let clone = self.bundled_clone(top).unwrap_or(top);
            if self.rsc(clone).variant != Variant::Clone {
                continue;
            }
            let states = self.states_in(clone);
            // Update the clone's pseudo-actions from its instances again: the ordering pass may have ended before they were
            // updated.
            self.learn_from_parts(clone);
            if self.rsc(clone).notify {
                self.notify_clone(clone);
            }
            self.remember_turn(turn, &states);
        }
    }

    fn notify_clone(&mut self, clone: ResourceId) {
        let members: Vec<ResourceId> = self
            .family(clone)
            .into_iter()
            .filter(|member| self.rsc(*member).variant == Variant::Primitive)
            .collect();
        let notify_data = self.notify_data(&members);
        let mut environment: Option<Rc<Values>> = None;
        for change in CHANGES {
            let pre = self.notify_actions(clone, "pre", change);
            let Some(post) = self.notify_actions(clone, "post", change) else { continue };
            if !notify_data.doing(change).is_empty() {
                for pseudo_action in pre.iter().chain([&post]) {
                    self.require(pseudo_action.notify);
                    self.require(pseudo_action.confirmed);
                }
            }
            let needed =
                pre.iter().chain([&post]).any(|pseudo_action| !self.act(pseudo_action.notify).optional);
            if !needed {
                continue;
            }
            let environment = match &environment {
                Some(known) => Rc::clone(known),
                None => Rc::clone(environment.insert(Rc::new(self.environment(clone, &notify_data)))),
            };
            for &member in &members {
                self.inform_changes(member, &environment);
                self.notify_member(member, pre, post, &notify_data, &environment);
            }
        }
    }

    /// Collects the current roles and planned changes of the instances.
    fn notify_data(&self, members: &[ResourceId]) -> NotifyData {
        let mut notify_data = NotifyData::default();
        for &member in members {
            let known = self.rsc(member);
            match (known.role, known.running_on.first()) {
                (Role::Started | Role::Unpromoted | Role::Promoted, Some(&node)) => {
                    notify_data.active.push((member, node));
                    match known.role {
                        Role::Promoted => notify_data.promoted.push((member, node)),
                        Role::Unpromoted => notify_data.unpromoted.push((member, node)),
                        _ => {}
                    }
                }
                _ => notify_data.inactive.push(member),
            }
            for &action in known.actions.iter() {
                let action = self.act(action);
                let Some(node) = action.node.filter(|_| !action.optional) else { continue };
                let lost = action.task == Task::Stop && self.node(node).unclean;
                if !(lost || action.runnable) {
                    continue;
                }
                match action.task {
                    Task::Start => notify_data.start.push((member, node)),
                    Task::Stop => notify_data.stop.push((member, node)),
                    Task::Promote => notify_data.promote.push((member, node)),
                    Task::Demote => notify_data.demote.push((member, node)),
                    _ => {}
                }
            }
        }
        notify_data
    }

    /// Formats the census as notification variables.
    fn environment(&self, clone: ResourceId, notify_data: &NotifyData) -> Values {
        let mut environment = Values::new();
        for (names, list) in [
            (&["start"][..], &notify_data.start),
            (&["stop"], &notify_data.stop),
            (&["promote"], &notify_data.promote),
            (&["demote"], &notify_data.demote),
            (&["active"], &notify_data.active),
            (&["promoted", "master"], &notify_data.promoted),
            (&["unpromoted", "slave"], &notify_data.unpromoted),
        ] {
            let mut list: Vec<(&str, &str)> = list
                .iter()
                .map(|(member, node)| (self.rsc(*member).id.as_str(), self.node(*node).uname.as_str()))
                .collect();
            list.sort_unstable();
            list.dedup_by_key(|(id, _)| *id);
            for name in names {
                environment.insert(format!("{name}_resource"), joined(list.iter().map(|(id, _)| *id)));
                environment.insert(format!("{name}_uname"), joined(list.iter().map(|(_, uname)| *uname)));
            }
        }
        let mut inactive: Vec<&str> =
            notify_data.inactive.iter().map(|member| self.rsc(*member).id.as_str()).collect();
        inactive.sort_unstable();
        environment.insert("inactive_resource".into(), joined(inactive.into_iter()));
        let allowed = &self.rsc(clone).placing.allowed;
        let names = |some: &dyn Fn(usize) -> bool| {
            let nodes = self.nodes.iter().enumerate().filter(|(at, _)| some(*at));
            joined(nodes.map(|(_, node)| node.uname.as_str()))
        };
        environment.insert("all_uname".into(), names(&|at| !self.nodes[at].latent));
        if self.rsc(clone).meta.get("container-attribute-target").is_some_and(|target| target == "host") {
            let nodes = self.node_indices().filter(|node| !self.node(*node).latent);
            let hosts = nodes.map(|node| self.node(self.host_of(node, true).unwrap_or(node)).uname.as_str());
            environment.insert("all_hosts".into(), joined(hosts));
        }
        environment.insert(
            "available_uname".into(),
            names(&|at| allowed.get(at).is_some_and(|weight| weight.present)),
        );
        environment
    }

    /// Attaches the notification variables to the instance's required starts, stops, promotions and demotions.
    fn inform_changes(&mut self, member: ResourceId, environment: &Rc<Values>) {
        for at in 0..self.rsc(member).actions.len() {
            let action = self.rsc(member).actions[at];
            let known = self.act(action);
            if !known.optional && known.node.is_some() && CHANGES.contains(&known.task) {
                self.act_mut(action).notify = Some(Rc::clone(environment));
            }
        }
    }

    /// Creates one instance's notify actions for a change. Pre-notifications go to instances that run before the change,
    /// post-notifications to those that run after it.
    fn notify_member(
        &mut self,
        member: ResourceId,
        pre: Option<NotifyActions>,
        post: NotifyActions,
        notify_data: &NotifyData,
        environment: &Rc<Values>,
    ) {
        let change = post.change;
        if change != Task::Stop && notify_data.doing(change).is_empty() {
            return;
        }
        let newest = |cluster: &Self, task: Task| cluster.actions_of(member, task, 0).last();
        if matches!(change, Task::Stop | Task::Demote) {
            if self.rsc(member).role <= Role::Stopped {
                return;
            }
            let stop = newest(self, Task::Stop);
            let implied = stop.is_some_and(|stop| self.act(stop).pseudo);
            let stays = stop.is_none_or(|stop| self.act(stop).optional);
            for node in self.rsc(member).running_on.clone() {
                if implied && (self.node(node).unclean || self.node(node).link.needs_reset) {
                    continue;
                }
                if let Some(pre) = pre {
                    self.notify_instance(member, node, pre, environment);
                }
                if change == Task::Demote || stays {
                    self.notify_after(member, node, post, environment);
                }
            }
        } else if self.rsc(member).placing.next_role > Role::Stopped
            && let Some(node) = self.rsc(member).placing.assigned_to
        {
            let connects =
                self.node(node).link.connection.and_then(|link| self.first_action(link, Task::Start, None));
            if connects.is_some_and(|start| !self.act(start).runnable) {
                return;
            }
            let starts = newest(self, Task::Start).is_some_and(|start| !self.act(start).optional);
            if let Some(pre) = pre
                && (change != Task::Start || !starts)
            {
                self.notify_instance(member, node, pre, environment);
            }
            self.notify_after(member, node, post, environment);
        }
    }

    fn notify_instance(
        &mut self,
        member: ResourceId,
        node: NodeIndex,
        notify_actions: NotifyActions,
        environment: &Rc<Values>,
    ) -> Option<ActionId> {
        let pseudo_action = self.act(notify_actions.notify);
        if !self.node(node).online || !pseudo_action.runnable || pseudo_action.optional {
            return None;
        }
        let words = pseudo_action.meta.clone();
        let key = Key::Notify(notify_actions.phase, notify_actions.change);
        let notify = self.action_for(Some(member), Task::Notify, 0, key, Some(node), false);
        let known = self.act_mut(notify);
        for (name, word) in words {
            known.meta.entry(name).or_insert(word);
        }
        known.notify = Some(Rc::clone(environment));
        self.order_actions(notify_actions.notify, notify, ORDERED);
        self.order_actions(notify, notify_actions.confirmed, ORDERED);
        Some(notify)
    }

    /// Creates an instance's post-notification, and makes its recurring operations wait until all instances are notified.
    fn notify_after(
        &mut self,
        member: ResourceId,
        node: NodeIndex,
        notify_actions: NotifyActions,
        environment: &Rc<Values>,
    ) {
        if let Some(notify) = self.notify_instance(member, node, notify_actions, environment) {
            self.act_mut(notify).priority = INFINITY;
        }
        for at in 0..self.rsc(member).actions.len() {
            let action = self.rsc(member).actions[at];
            let known = self.act(action);
            if known.interval_ms > 0 && known.task != Task::Cancel {
                self.order_actions(notify_actions.confirmed, action, ORDERED);
            }
        }
    }
}

fn joined<'w>(words: impl Iterator<Item = &'w str>) -> String {
    let text = words.collect::<Vec<_>>().join(" ");
    if text.is_empty() { " ".to_owned() } else { text }
}
