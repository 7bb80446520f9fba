//! Compares a time with a rule's date expression.

use hafen_cib::Element;

use crate::date::{self, Fields, Seconds};
use crate::input::rules::{date_range, spec_matches};

/// Position of a time relative to a date expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DatePosition {
    Before,
    Within,
    After,
    /// The time matches a `date_spec`.
    Fits,
    /// The expression is incomplete or cannot be parsed.
    Undetermined,
}

/// Returns the position of `now` relative to a date expression.
#[must_use]
pub fn date_position(condition: Element<'_>, now: Seconds) -> DatePosition {
    let start = condition.attribute("start").and_then(|text| date::parse(text, now));
    let end = condition.attribute("end").and_then(|text| date::parse(text, now));
    match condition.attribute("operation").unwrap_or("in_range") {
        "gt" => match start {
            Some(start) if now > start => DatePosition::Within,
            Some(_) => DatePosition::Before,
            None => DatePosition::Undetermined,
        },
        "lt" => match end {
            Some(end) if now < end => DatePosition::Within,
            Some(_) => DatePosition::After,
            None => DatePosition::Undetermined,
        },
        "in_range" => {
            let Some((start, end)) = date_range(condition, now) else { return DatePosition::Undetermined };
            match (start, end) {
                (None, None) => DatePosition::Undetermined,
                (Some(start), _) if now < start => DatePosition::Before,
                (_, Some(end)) if now > end => DatePosition::After,
                _ => DatePosition::Within,
            }
        }
        "date_spec" => match condition.child("date_spec") {
            Some(spec) if spec_matches(spec, now) => DatePosition::Fits,
            Some(spec) => beside(spec, Fields::of(now)),
            None => DatePosition::Undetermined,
        },
        _ => DatePosition::Undetermined,
    }
}

/// Returns whether a time is before or after a `date_spec`. The first field that does not match decides.
fn beside(spec: Element<'_>, now: Fields) -> DatePosition {
    let fields = [
        ("years", now.year),
        ("months", now.month),
        ("monthdays", now.monthday),
        ("hours", now.hour),
        ("minutes", now.minute),
        ("seconds", now.second),
        ("yeardays", now.yearday),
        ("weekyears", now.weekyear),
        ("weeks", now.week),
        ("weekdays", now.weekday),
    ];
    let number = |text: &str| text.trim().parse::<i64>().ok();
    for (name, value) in fields {
        let Some(range) = spec.attribute(name) else { continue };
        let (low, high) = range.split_once('-').unwrap_or((range, range));
        match (number(low), number(high)) {
            (Some(low), _) if value < low => return DatePosition::Before,
            (_, Some(high)) if value > high => return DatePosition::After,
            _ => {}
        }
    }
    DatePosition::Undetermined
}

#[cfg(test)]
mod tests {
    use hafen_cib::Document;

    /// The expected results come from `crm_simulate` at 2023-11-14 22:13:20 UTC.
    #[test]
    fn unusual_date_expressions_hold_as_in_pacemaker() {
        for (attributes, child, holds) in [
            (r#"start="junk" end="2030-01-01""#, "", false),
            (r#"start="2020-01-01" end="junk""#, "", false),
            (r#"start="2023-11-14""#, r#"<duration days="1" hours="x"/>"#, false),
            (r#"start="2023-11-14""#, r#"<duration days="1.5"/>"#, true),
            (r#"start="2023-10-01 01:00:00 +03:00""#, r#"<duration months="1" days="14" hours="1"/>"#, true),
            (r#"operation="date_spec""#, r#"<date_spec hours="022"/>"#, true),
            (r#"operation="date_spec""#, r#"<date_spec hours="22,23"/>"#, false),
            (r#"operation="date_spec""#, r#"<date_spec hours="-"/>"#, false),
        ] {
            let rule = format!(
                r#"<rule id="r"><date_expression id="d" {attributes}>{child}</date_expression></rule>"#
            );
            let document = Document::parse(&rule).expect("parses");
            assert_eq!(crate::rule_holds_at(document.root(), 1_700_000_000), holds, "{rule}");
        }
    }
}
