//! Accessors for cluster properties.

use super::pairs::{NO_RULES, Pairs, RuleHolds};
use crate::cib::Cib;
use crate::options::{ALIASES, CLUSTER_OPTIONS, canonical_property, find};
use crate::values::{Score, parse_boolean, parse_duration_ms, parse_timeout_ms};

/// The property set that takes precedence over all others.
const FIRST_SET: &str = "cib-bootstrap-options";

impl Cib {
    /// Returns the configured value of a property, under its name or an alias. Ignores sets with rules.
    pub fn configured_property(&self, name: &str) -> Option<&str> {
        self.configured_property_with(name, NO_RULES)
    }

    /// Like [`Cib::configured_property`], but `rules` evaluates the rules.
    pub fn configured_property_with(&self, name: &str, rules: RuleHolds<'_>) -> Option<&str> {
        let pairs = Pairs::of(self.crm_config()?, "cluster_property_set", Some(FIRST_SET), rules);
        let canonical = canonical_property(name);
        let aliases = ALIASES.iter().filter(|(_, of)| *of == canonical).map(|(alias, _)| *alias);
        std::iter::once(canonical).chain(aliases).find_map(|name| pairs.get(name))
    }

    /// Returns the configured value of a property, or else its default. An invalid value counts as unset.
    pub fn property(&self, name: &str) -> Option<&str> {
        let option = find(CLUSTER_OPTIONS, canonical_property(name));
        let fits = |value: &&str| option.is_none_or(|option| option.values.fault(value).is_none());
        self.configured_property(name).filter(fits).or_else(|| option?.default)
    }

    /// Returns a boolean property, or `false` if it has neither a value nor a default.
    pub fn property_boolean(&self, name: &str) -> bool {
        self.property(name).and_then(parse_boolean).unwrap_or(false)
    }

    /// Returns a duration property in milliseconds, or 0 if it has neither a value nor a default. For properties that may be
    /// negative, use [`Cib::property_timeout_ms`].
    pub fn property_duration_ms(&self, name: &str) -> u64 {
        self.property(name).and_then(parse_duration_ms).unwrap_or(0)
    }

    /// Returns a timeout property in milliseconds. It may be negative.
    pub fn property_timeout_ms(&self, name: &str) -> i64 {
        self.property(name).and_then(parse_timeout_ms).unwrap_or(0)
    }

    pub fn property_score(&self, name: &str) -> Score {
        self.property(name).and_then(Score::parse).unwrap_or_default()
    }
}
