//! Checks the values for which `hafen-cib` has no parser: those in rules, and packed files.

use hafen_cib::{Cib, Element, checks};
use hafen_scheduler::date;
use hafen_vm_definition::VmDefinition;

/// A value that is invalid, ignored or misinterpreted.
struct ValueProblem {
    text: String,
    /// Whether it is a date that cannot be parsed. All other problems are warnings.
    is_error: bool,
}

/// Returns an error for each VM definition, date and site file that cannot be parsed.
pub(crate) fn errors(cib: &Cib) -> Vec<String> {
    let mut all = Vec::new();
    for vm in cib.primitives() {
        let id = vm.id();
        if matches!((vm.class(), vm.provider(), vm.agent_type()), ("ocf", "hafen", "libvirt" | "xen"))
            && VmDefinition::stored(cib, id).is_some_and(|guest| guest.is_err())
        {
            all.push(format!("{id}: `definition` cannot be read. `hafen vm edit {id}` changes it"));
        }
    }
    all.extend(problems(cib).filter(|problem| problem.is_error).map(|problem| problem.text));
    if hafen_site_config::Site::stored(cib).is_err() {
        all.push("the property `site-file` cannot be read. `hafen site apply` sets it".to_owned());
    }
    all
}

/// Returns the dates, ranges and numbers that are invalid, ignored or misinterpreted, each with its problem.
fn problems(cib: &Cib) -> impl Iterator<Item = ValueProblem> {
    cib.configuration().into_iter().flat_map(Element::descendants).flat_map(|element| {
        element.attributes().filter_map(move |(name, value)| {
            let is_pair = element.name() == "nvpair" && name == "value";
            let name = if is_pair { element.attribute("name").unwrap_or(name) } else { name };
            let problem = problem(element, name, value)?;
            let text = format!("{}: `{name}={value}` {problem}", element.id().unwrap_or_default());
            Some(ValueProblem { text, is_error: is_date(element, name) && date::parse(value, 0).is_none() })
        })
    })
}

/// Returns all values that are invalid, ignored or misinterpreted, for `hafen check`.
pub fn misread_values(cib: &Cib) -> Vec<String> {
    let of_options =
        checks::check_fallbacks(cib).into_iter().map(|one| format!("{}; {}", one.problem, one.hint));
    problems(cib).map(|problem| problem.text).chain(checks::wrong_values(cib)).chain(of_options).collect()
}

/// Returns the problems that are not errors.
pub(crate) fn warnings(cib: &Cib) -> Vec<String> {
    let mut all: Vec<String> =
        problems(cib).filter(|problem| !problem.is_error).map(|problem| problem.text).collect();
    for one in cib.primitives().filter(|one| (one.provider(), one.agent_type()) == ("hafen", "replicas")) {
        if let Some(rate) = one.instance_attribute("sync_rate").filter(|rate| rate.parse::<u64>().is_err()) {
            all.push(format!("{}: `sync_rate={rate}` is ignored; write a whole number", one.id()));
        }
    }
    all
}

fn is_date(element: Element<'_>, name: &str) -> bool {
    matches!(
        (element.name(), name),
        ("date_expression", "start" | "end") | ("op" | "nvpair", "interval-origin")
    )
}

fn problem(element: Element<'_>, name: &str, value: &str) -> Option<&'static str> {
    match (element.name(), name) {
        (_, "id") => None,
        _ if is_date(element, name) => date_problem(value),
        ("date_spec", "moon" | "yearsdays")
        | ("duration", "moon" | "yearsdays" | "monthdays" | "weekdays" | "weekyears") => {
            Some("is ignored; remove it")
        }
        ("date_spec", _) => range_problem(value),
        ("duration", _) => value.trim().parse::<i64>().is_err().then_some("is not a whole number"),
        ("expression", "value") if element.attribute("value-source").is_none_or(|from| from == "literal") => {
            match element.attribute("type")? {
                "integer" => value.trim().parse::<i64>().is_err().then_some("is not a whole number"),
                "number" => value.trim().parse::<f64>().is_err().then_some("is not a number"),
                _ => None,
            }
        }
        _ => None,
    }
}

fn date_problem(text: &str) -> Option<&'static str> {
    if date::parse(text, 0).is_none() {
        return Some("is not a date; write one such as 2026-12-31 18:00:00");
    }
    let clock = text.split([' ', 'T']).nth(1)?;
    let (_, offset) = clock.split_once(['+', '-'])?;
    let is_utc = offset.chars().all(|sign| matches!(sign, '0' | ':'));
    (!is_utc).then_some("is read without its offset; put a space before the offset")
}

fn range_problem(text: &str) -> Option<&'static str> {
    let (low, high) = text.split_once('-').unwrap_or((text, text));
    let bound =
        |end: &str, open: i64| if end.is_empty() { Some(open) } else { end.trim().parse::<i64>().ok() };
    match bound(low, i64::MIN).zip(bound(high, i64::MAX)).filter(|_| !matches!(text, "" | "-")) {
        Some((low, high)) => (low > high).then_some("never matches; join two ranges with `or`"),
        None => Some("is not a range; write one such as 9, 9-16 or 9-"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cib(configuration: &str) -> Cib {
        Cib::parse(&format!("<cib><configuration>{configuration}</configuration></cib>")).expect("parses")
    }

    fn resource(agent: &str, set: &str, name: &str, value: &str) -> Cib {
        cib(&format!(
            r#"<resources><primitive id="r" class="ocf" provider="hafen" type="{agent}">
            <{set} id="s"><nvpair id="n" name="{name}" value="{value}"/></{set}></primitive></resources>"#
        ))
    }

    #[test]
    fn unreadable_parts_of_rules_are_reported() {
        for (start, good, bad) in [
            ("date_expression end", "2026-W46-2", "31.12.2026"),
            ("date_expression start", "2026-12-31T18:00:00 +02:00", "2026-12-31T18:00:00+02:00"),
            ("op interval-origin", "02:00", "midnight"),
            ("date_spec hours", "22-", "22-6"),
            ("date_spec weekdays", "1-5", "1,5"),
            ("duration hours", "2", "1.5"),
            ("expression type=\"number\" value", "1.5", "4G"),
        ] {
            let count = |value: &str| misread_values(&cib(&format!(r#"<{start}="{value}" id="x"/>"#))).len();
            assert_eq!([good, bad].map(count), [0, 1], "{start}");
        }
    }

    #[test]
    fn an_unreadable_sync_rate_is_reported() {
        let count =
            |rate: &str| warnings(&resource("replicas", "instance_attributes", "sync_rate", rate)).len();
        assert_eq!(["100", "100M"].map(count), [0, 1]);
    }

    #[test]
    fn damaged_packed_values_are_errors() {
        let count = |agent: &str| errors(&resource(agent, "meta_attributes", "definition", "x")).len();
        assert_eq!(["libvirt", "xen", "qemu"].map(count), [1, 1, 0]);
        let packed = hafen_vm_config::pack("[hosts]\nhost1 = 1\n");
        for (value, count) in [(packed.as_str(), 0), (&packed[..16], 1), ("x", 1)] {
            let mut cib = Cib::new();
            cib.set_property("site-file", value);
            assert_eq!(errors(&cib).len(), count, "{value}");
        }
    }
}
