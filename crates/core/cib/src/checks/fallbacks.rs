//! Values that the cluster accepts, but reads only in part or replaces with a default.
//!
//! These are warnings, so that stored configurations keep working.

use super::values::options_of;
use super::{Checker, named};
use crate::options::{
    DEFAULT_MARK, OPERATION_OPTIONS, OptionType, canonical_property, fencing_parameter, find,
};
use crate::values::{Score, has_fraction, parse_duration_ms, parse_timeout_ms};
use crate::xml::Element;

/// The effect of a value, and a hint on what to write instead.
type Fallback = (String, String);

pub(super) fn check(checker: &mut Checker<'_>) {
    for element in checker.elements() {
        if element.name() != "nvpair" {
            for (name, value) in element.attributes() {
                if let Some((effect, hint)) = of_attribute(element, name, value) {
                    let problem = format!("{} has {name}=\"{value}\", which {effect}", named(element));
                    checker.warning(element, problem, hint);
                }
            }
        } else if let Some((name, value)) = element.attribute("name").zip(element.attribute("value"))
            && value != DEFAULT_MARK
            && let Some((effect, hint)) = of_pair(element, name, value)
        {
            let problem = format!("{} sets `{name}` to `{value}`, which {effect}", named(element));
            checker.warning(element, problem, hint);
        }
    }
}

fn of_attribute(element: Element<'_>, name: &str, value: &str) -> Option<Fallback> {
    match (element.name(), name) {
        (_, "score") => inexact(OptionType::Score, value),
        ("op", _) => inexact(find(OPERATION_OPTIONS, name)?.values, value),
        ("op_expression", "interval") => unchecked(OptionType::Duration, value),
        _ => None,
    }
}

fn of_pair(pair: Element<'_>, name: &str, value: &str) -> Option<Fallback> {
    let set = pair.parent()?;
    match (set.parent()?.name(), set.name(), name) {
        ("alert" | "recipient", "meta_attributes", "enabled")
        | ("node", "instance_attributes", "standby" | "maintenance") => unchecked(OptionType::Boolean, value),
        ("alert" | "recipient", "meta_attributes", "timeout") => {
            strict(OptionType::Timeout, value).or_else(|| unchecked(OptionType::Timeout, value))
        }
        ("node", "instance_attributes", _) if name.starts_with("#health") => {
            unchecked(OptionType::Score, value)
        }
        (_, "instance_attributes", "pcmk_delay_base") => value
            .split([';', ' ', '\t'])
            .find_map(|entry| inexact(OptionType::Duration, entry.rsplit([':', '=']).next()?)),
        (_, "instance_attributes", _) => strict(fencing_parameter(name)?, value),
        (_, "cluster_property_set", _) => {
            let option = find(options_of(set)?, canonical_property(name))?;
            // A negative `stonith-watchdog-timeout` has a meaning.
            if option.values == OptionType::Timeout && parse_timeout_ms(value).is_some_and(|ms| ms < 0) {
                return None;
            }
            strict(option.values, value)
        }
        _ => inexact(find(options_of(set)?, name)?.values, value),
    }
}

fn unreadable(expected: &str) -> Fallback {
    ("cannot be read".to_owned(), format!("write {expected}"))
}

/// Checks a value for which no other check reports an error.
fn unchecked(kind: OptionType, value: &str) -> Option<Fallback> {
    kind.fault(value).map(|expected| unreadable(&expected)).or_else(|| inexact(kind, value))
}

/// Checks a value whose parser accepts neither ISO 8601 for a timeout nor a score for an integer.
fn strict(kind: OptionType, value: &str) -> Option<Fallback> {
    match kind {
        OptionType::Timeout if parse_timeout_ms(value).is_none() => {
            parse_duration_ms(value).map(|ms| unreadable(&format!("{}s", ms / 1000)))
        }
        OptionType::Integer if value.parse::<i64>().is_err() => {
            Score::parse(value).map(|_| unreadable("a whole number"))
        }
        _ => inexact(kind, value),
    }
}

/// Checks a value that passes [`OptionType::fault`].
fn inexact(kind: OptionType, value: &str) -> Option<Fallback> {
    match kind {
        OptionType::Score | OptionType::Integer if !Score::is_well_formed(value.trim()) => {
            Some((format!("is read as {}", Score::parse(value)?), "write a whole number".to_owned()))
        }
        OptionType::Timeout if parse_timeout_ms(value).is_some_and(|ms| ms < 0) => {
            Some(unreadable("a time that is not negative"))
        }
        OptionType::Duration | OptionType::Timeout if has_fraction(value) => {
            let ms = parse_duration_ms(value)?;
            let time = if ms.is_multiple_of(1000) { format!("{}s", ms / 1000) } else { format!("{ms}ms") };
            Some((format!("is read as {time}"), "write a whole number of a smaller unit".to_owned()))
        }
        OptionType::Percentage if value.trim_end_matches('%').parse::<u64>().is_err() => {
            kind.fault(value).is_none().then(|| unreadable("a whole percentage such as 80%"))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cib::Cib;

    fn warnings(configuration: &str) -> String {
        let source = format!("<cib><configuration>{configuration}</configuration></cib>");
        let cib = Cib::parse(&source).expect("parses");
        let mut checker = Checker { cib: &cib, findings: Vec::new() };
        check(&mut checker);
        checker.findings.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_truncated_timeout_is_reported() {
        let of = |timeout: &str| warnings(&format!(r#"<op id="o" name="stop" timeout="{timeout}"/>"#));
        assert!(of("2.5m").contains(r#"warning: <op id="o"> has timeout="2.5m", which is read as 120s"#));
        assert!(of("-5").contains("not negative"));
        assert_eq!(["150s", "2.0m", "PT2M"].map(of), ["", "", ""]);
    }

    #[test]
    fn a_pair_that_falls_back_is_reported() {
        let (property, meta, instance) = ("cluster_property_set", "meta_attributes", "instance_attributes");
        for (owner, set, name, good, bad, part) in [
            ("crm_config", property, "fencing-watchdog-timeout", "-1", "PT1M", "write 60s"),
            ("crm_config", property, "vm-start-limit", "4", "4x", "whole number"),
            ("crm_config", property, "load-threshold", "80%", "80.5%", "whole percentage"),
            ("primitive", meta, "resource-stickiness", "INFINITY", "10k", "read as 10;"),
            ("primitive", meta, "retry-pause", "30m", "0.5h", "read as 0s"),
            ("primitive", instance, "pcmk_off_timeout", "2m", "PT2M", "write 120s"),
            ("primitive", instance, "pcmk_delay_base", "10.1.1.1:1s", "a:0;b:1.5s", "read as 1s"),
            ("node", instance, "standby", "on", "ture", "true or false"),
            ("node", instance, "#health-disk", "red", "orange", "cannot be read"),
            ("alert", meta, "enabled", "no", "never", "true or false"),
            ("recipient", meta, "timeout", "5s", "soon", "cannot be read"),
        ] {
            let [good, bad] = [good, bad].map(|value| {
                let pair = format!(r#"<nvpair id="n" name="{name}" value="{value}"/>"#);
                warnings(&format!("<{owner}><{set}>{pair}</{set}></{owner}>"))
            });
            assert_eq!(good, "", "{name}");
            assert!(bad.contains(part), "{name}: {bad}");
        }
    }
}
