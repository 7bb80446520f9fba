//! Collects and parses a resource's meta attributes.

use super::nvpairs::{self, Values};
use super::rules::RuleInput;
use crate::model::{Cluster, Recovery, Requires, ResourceFacts, Variant};
use crate::score;

impl<'a> Cluster<'a> {
    /// Fills in the meta attributes. In order of precedence: the resource's own, its template's, its parent's, and
    /// `rsc_defaults`.
    pub(super) fn add_meta(&mut self, resource: &mut ResourceFacts<'a>) {
        let mut meta = std::mem::take(&mut resource.meta);
        let provider = resource.provider.clone().unwrap_or_default();
        let input = RuleInput {
            now: self.now,
            agent: (resource.variant == Variant::Primitive).then_some((
                &resource.class,
                &provider,
                &resource.type_,
            )),
            ..RuleInput::default()
        };
        if resource.implied.is_none() {
            nvpairs::unpack(
                resource.element,
                "meta_attributes",
                None,
                &input,
                &mut self.input.0.next_change,
                &mut meta,
            );
        }
        if let Some(template) = resource.template {
            nvpairs::unpack(
                template,
                "meta_attributes",
                None,
                &input,
                &mut self.input.0.next_change,
                &mut meta,
            );
        }
        if let Some(parent) = resource.parent.or(resource.bundle) {
            for (name, value) in &self.rsc(parent).meta {
                if !meta.contains_key(name) {
                    meta.insert(name.clone(), value.clone());
                }
            }
        }
        if let Some(defaults) = self
            .document
            .root()
            .child("configuration")
            .and_then(|configuration| configuration.child("rsc_defaults"))
        {
            nvpairs::unpack(
                defaults,
                "meta_attributes",
                None,
                &input,
                &mut self.input.0.next_change,
                &mut meta,
            );
        }
        self.decode_meta(resource, &meta);
        resource.meta = meta;
    }

    fn decode_meta(&self, resource: &mut ResourceFacts<'a>, meta: &Values) {
        let text = |name: &str| meta.get(name).map(String::as_str);
        let number = |name: &str| text(name).and_then(score::parse);
        let flag = |name: &str| text(name).and_then(hafen_cib::values::parse_boolean);
        resource.managed = flag("is-managed").unwrap_or(self.properties.managed_default);
        resource.maintenance = flag("maintenance").unwrap_or(false) || self.properties.maintenance;
        if resource.maintenance {
            resource.managed = false;
        }
        resource.priority = number("priority").unwrap_or(0);
        resource.stickiness = number("resource-stickiness").unwrap_or(0);
        resource.migration_threshold = match number("migration-threshold") {
            Some(limit) if limit >= 0 => limit,
            _ => score::INFINITY,
        };
        resource.failure_timeout_seconds =
            text("failure-timeout").and_then(score::parse_milliseconds).map_or(0, score::to_seconds);
        // The connection to a remote node moves without disturbing what runs there.
        let is_remote = resource.is_connection() && !meta.contains_key("container");
        resource.allow_migrate = flag("allow-migrate").unwrap_or(is_remote);
        resource.critical = flag("critical").unwrap_or(true);
        resource.recovery = match text("multiple-active") {
            Some("stop_only") => Recovery::StopOnly,
            Some("block") => Recovery::Block,
            Some("stop_unexpected") => Recovery::StopUnexpected,
            _ => Recovery::StopStart,
        };
        resource.fence_device_unfences = text("provides") == Some("unfencing");
        let default = if resource.stonith_device || resource.is_connection() {
            Requires::Quorum
        } else if resource.variant == Variant::Primitive && self.unfencing && self.properties.stonith {
            Requires::Unfencing
        } else if self.properties.stonith {
            Requires::Fencing
        } else if self.properties.no_quorum == crate::model::NoQuorumPolicy::Ignore {
            Requires::Nothing
        } else {
            Requires::Quorum
        };
        resource.requires = match text("requires") {
            Some("nothing") => Requires::Nothing,
            Some("quorum") => Requires::Quorum,
            // Even where fencing is disabled.
            Some("fencing") => Requires::Fencing,
            Some("unfencing") if resource.stonith_device => Requires::Quorum,
            Some("unfencing") if self.properties.stonith => Requires::Unfencing,
            Some("unfencing") => Requires::Quorum,
            _ => default,
        };
    }
}
