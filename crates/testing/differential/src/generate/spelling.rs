//! Rewrites scores and durations in other spellings of the same value, so the generated history still fits.

use hafen_cib::values::{Score, parse_duration_ms};

use crate::rng::SeededRng;
use crate::tree::Tree;

/// How many of 1,000 values are rewritten.
const REWRITTEN_PER_MILLE: usize = 300;

/// Rewrites some of the values in a tree.
pub(super) fn vary(tree: &mut Tree, rng: &mut SeededRng) {
    // The history has intervals in milliseconds.
    if tree.name == "lrm" {
        return;
    }
    let pair = tree.attribute("name").filter(|_| tree.name == "nvpair").map(str::to_owned);
    for (name, value) in &mut tree.attributes {
        let name = pair.as_deref().filter(|_| name.as_str() == "value").unwrap_or(name.as_str());
        let spellings = match name {
            // Rules use `pingd` and `rack` as `score-attribute`. Only zeros are added, as they also count as versions.
            "pingd" | "rack" if value.parse::<u32>().is_ok() => vec![format!("0{value}")],
            "score" | "resource-stickiness" | "priority" | "migration-threshold" => scores(value),
            "interval" | "failure-timeout" | "node-pending-timeout" => durations(value, true),
            // Pacemaker replaces an ISO 8601 timeout with the default, while Hafen reads it.
            "timeout" => durations(value, false),
            _ => continue,
        };
        if !spellings.is_empty() && rng.chance(REWRITTEN_PER_MILLE) {
            value.clone_from(&spellings[rng.below(spellings.len())]);
        }
    }
    let is_node = matches!(tree.name.as_str(), "node" | "transient_attributes");
    // Parameters go into digests as text.
    for child in tree.children.iter_mut().filter(|child| is_node || child.name != "instance_attributes") {
        vary(child, rng);
    }
}

fn scores(text: &str) -> Vec<String> {
    let Some(score) = Score::parse(text).map(Score::value) else { return Vec::new() };
    let mut all = vec![format!("{score:+}"), format!("{score:08}"), format!("{score:+012}")];
    if score.abs() == Score::INFINITY.value() {
        let sign = if score < 0 { '-' } else { '+' };
        let infinite = ["INFINITY", "1000001", "2147483648", "4294967297", "99999999999999999999"];
        all.extend(infinite.map(|size| format!("{sign}{size}")));
    } else if score == 0 {
        all.push("-0".to_owned());
    }
    all
}

fn durations(text: &str, with_iso: bool) -> Vec<String> {
    let Some(ms) = parse_duration_ms(text).filter(|ms| *ms > 0 && ms.is_multiple_of(1000)) else {
        return Vec::new();
    };
    let seconds = ms / 1000;
    let mut all =
        vec![format!("0{seconds}s"), format!("+{seconds}s"), format!("{ms}000us"), format!("{ms}000usec")];
    all.extend(["", "sec", "S", " s", ".5s"].map(|unit| format!("{seconds}{unit}")));
    for (units, unit_ms) in [(["ms", "msec"], 1), (["m", "min"], 60_000), (["h", "hr"], 3_600_000)] {
        if ms.is_multiple_of(unit_ms) {
            all.extend(units.map(|unit| format!("{}{unit}", ms / unit_ms)));
        }
    }
    if with_iso {
        all.push(format!("PT{seconds}S"));
        all.push(format!("PT{}M{}S", seconds / 60, seconds % 60));
        all.push(format!("P0DT{}H{}M{}S", seconds / 3600, seconds / 60 % 60, seconds % 60));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_keeps_the_value() {
        for text in ["0", "-10", "100", "INFINITY", "-INFINITY"] {
            for other in scores(text) {
                assert!(Score::is_well_formed(&other), "{other}");
                assert_eq!(Score::parse(&other), Score::parse(text), "{other}");
            }
        }
        for text in ["11s", "10min", "2h"] {
            for other in durations(text, true) {
                assert_eq!(parse_duration_ms(&other), parse_duration_ms(text), "{other}");
            }
        }
    }
}
