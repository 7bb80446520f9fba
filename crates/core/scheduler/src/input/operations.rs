//! Looks up the settings of operations, including `on-fail`.

use hafen_cib::views::vm_timeout_ms;
use hafen_cib::xml::Element;

use super::history::OnFail;
use super::nvpairs::{self, Values};
use super::rules::{NextChange, RuleInput};
use crate::model::{Cluster, ConfiguredOperation, ResourceId};
use crate::score;

impl<'a> ConfiguredOperation<'a> {
    /// An operation of an implied resource.
    pub(super) fn implied(name: &str, interval_ms: u64, timeout: Option<&str>) -> ConfiguredOperation<'a> {
        ConfiguredOperation {
            element: None,
            implied_timeout: timeout.map(str::to_owned),
            name: name.to_owned(),
            interval_ms,
            enabled: true,
            role: None,
            ambiguous: false,
        }
    }

    pub(crate) fn attribute(&self, name: &str) -> Option<&'a str> {
        self.element?.attribute(name)
    }
}

impl<'a> Cluster<'a> {
    /// Returns the enabled operation with that name and interval.
    pub(crate) fn configured_operation(
        &self,
        resource: ResourceId,
        task: &str,
        interval_ms: u64,
    ) -> Option<&ConfiguredOperation<'a>> {
        let (task, alternative) = match task {
            "migrate_to" | "migrate_from" => (task, "migrate"),
            "reload-agent" => (task, "reload"),
            "notified" => (task, "notify"),
            other => (other, other),
        };
        let ops = &self.rsc(resource).ops;
        let find =
            |name: &str| ops.iter().find(|op| op.enabled && op.name == name && op.interval_ms == interval_ms);
        find(task).or_else(|| find(alternative))
    }

    /// Like `configured_operation`, but falls back to a disabled operation, whose settings still apply.
    pub(crate) fn described_operation(
        &self,
        resource: ResourceId,
        task: &str,
        interval_ms: u64,
    ) -> Option<&ConfiguredOperation<'a>> {
        self.configured_operation(resource, task, interval_ms).or_else(|| {
            let ops = &self.rsc(resource).ops;
            ops.iter().find(|op| op.name == task && op.interval_ms == interval_ms)
        })
    }

    /// All settings of an operation: from its element, its meta attributes and the defaults.
    pub(crate) fn operation_settings(&self, resource: ResourceId, task: &str, interval_ms: u64) -> Values {
        let mut settings = Values::new();
        let mut next = NextChange::default();
        let known = self.rsc(resource);
        let provider = known.provider.as_deref().unwrap_or("");
        let input = RuleInput {
            now: self.now,
            agent: Some((&known.class, provider, &known.type_)),
            operation: Some((task, interval_ms)),
            ..RuleInput::default()
        };
        let op = self.described_operation(resource, task, interval_ms);
        if let Some(op) = op.filter(|op| op.element.is_none()) {
            settings.insert("name".into(), op.name.clone());
            settings.extend(op.implied_timeout.clone().map(|timeout| ("timeout".to_owned(), timeout)));
        }
        if let Some(element) = op.and_then(|op| op.element) {
            for (name, value) in element.attributes() {
                if !matches!(name, "id") {
                    settings.insert(name.to_owned(), value.to_owned());
                }
            }
            nvpairs::unpack(element, "meta_attributes", None, &input, &mut next, &mut settings);
        }
        if task == "monitor"
            && interval_ms == 0
            && !settings.contains_key("timeout")
            && let Some(timeout) = self.probe_timeout(resource)
        {
            settings.insert("timeout".into(), timeout);
        }
        let least_ms =
            if settings.contains_key("timeout") { 0 } else { vm_timeout_ms(provider, &known.type_, task) };
        if let Some(defaults) = self.operation_defaults() {
            nvpairs::unpack(defaults, "meta_attributes", None, &input, &mut next, &mut settings);
        }
        if least_ms > 0
            && settings.get("timeout").and_then(|text| score::parse_milliseconds(text)) < Some(least_ms)
        {
            settings.insert("timeout".into(), format!("{least_ms}ms"));
        }
        settings
    }

    /// Returns the settings of an operation that belongs to no primitive, from `op_defaults`.
    pub(crate) fn default_settings(&self, task: &str, interval_ms: u64) -> Values {
        let mut settings = Values::new();
        let input = RuleInput { now: self.now, operation: Some((task, interval_ms)), ..RuleInput::default() };
        if let Some(defaults) = self.operation_defaults() {
            nvpairs::unpack(
                defaults,
                "meta_attributes",
                None,
                &input,
                &mut NextChange::default(),
                &mut settings,
            );
        }
        settings
    }

    fn operation_defaults(&self) -> Option<Element<'a>> {
        self.document
            .root()
            .child("configuration")
            .and_then(|configuration| configuration.child("op_defaults"))
    }

    /// A probe without a timeout of its own uses that of the most frequent monitor.
    fn probe_timeout(&self, resource: ResourceId) -> Option<String> {
        let monitors = self
            .rsc(resource)
            .ops
            .iter()
            .filter(|op| op.name == "monitor" && op.interval_ms > 0 && op.enabled);
        let fastest = monitors.min_by_key(|op| op.interval_ms)?;
        fastest.attribute("timeout").or(fastest.implied_timeout.as_deref()).map(str::to_owned)
    }

    /// Returns the reaction to a failure of an operation: its `on-fail`, or the default.
    pub(crate) fn on_fail(&mut self, resource: ResourceId, task: &str, interval_ms: u64) -> OnFail {
        let fences = self.properties.stonith;
        // When an established connection fails, the state of the resources on its node is unknown.
        let breaks_link = self.rsc(resource).connects.is_some_and(|node| !self.node(node).guest)
            && task != "start"
            && (task != "monitor" || interval_ms > 0);
        if breaks_link && !self.rsc(resource).managed {
            return OnFail::Stop;
        }
        let known = self.task(task);
        let settings = self.settings_for(Some(resource), known, interval_ms);
        match settings.values.get("on_fail").map(String::as_str) {
            Some("ignore" | "nothing") => return OnFail::Ignore,
            Some("block") => return OnFail::Block,
            Some("fence") => return if fences { OnFail::Fence } else { OnFail::Stop },
            Some("standby") => return OnFail::Standby,
            Some("migrate") => return OnFail::Ban,
            Some("stop") => return OnFail::Stop,
            Some("restart") => return OnFail::Restart,
            Some("restart-container") if self.rsc(resource).container.is_some() => {
                return OnFail::RestartContainer;
            }
            Some("demote") => return OnFail::Demote,
            _ => {}
        }
        match task {
            // A failure inside a container counts as a failure of the container.
            _ if self.rsc(resource).container.is_some() => OnFail::RestartContainer,
            _ if breaks_link => OnFail::ResetRemote,
            "stop" if fences => OnFail::Fence,
            "stop" => OnFail::Block,
            _ => OnFail::Restart,
        }
    }
}
