//! Generates rules with date, attribute, resource and operation expressions.

use super::World;
use crate::themes::Theme;
use crate::tree::Tree;

/// Dates up to the time of the CIBs.
const EARLIER: &[&str] = &[
    "2023-11-14",
    "2023-318",
    "2023-W46-2",
    "20231114",
    "2023-11-14 21:00:00",
    "2023-W46-2T21:00:00",
    "20231114T210000Z",
    "2023-11-14T21:00",
    "2020-01-01",
    "2020-W53-7",
    "2020-366",
    "2023-1-1",
    "2023-11-01 01:00:00 +03:00",
    "2023-11-14 23:00:00 +01:00",
    "2023-318T16:30:00 -0530",
    "2023-11-15T03:58:19 +05:45",
    "2023-11-14T22:13:20Z",
];

/// Dates after the time of the CIBs. An offset counts only after a space.
const LATER: &[&str] = &[
    "2023-11-15",
    "2023-319",
    "2023-11-14T24:00:00",
    "2023-11-14 23:00:00Z",
    "2023-11-14T23:00:00+02:00",
    "2023-11-14 22:00:00 -00:30",
    "2030-12-31",
    "2024-W01-1",
    "2024-02-29",
    "2023-11-14 22:14:00",
    "2023-11-14 22:14",
    "20231114 221321",
];

/// The context of a rule, which decides the expressions that it may contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RuleContext {
    /// In a location constraint.
    Location,
    /// A context that allows only date expressions.
    Dates,
    /// In a resource's parameters.
    Parameters,
    /// In `rsc_defaults`.
    Resources,
    /// In `op_defaults`.
    Operations,
}

impl World {
    pub(super) fn rule(&mut self, context: RuleContext) -> Tree {
        let mut rule = Tree::new("rule").with("id", self.id("rule"));
        let count = self.rng.weighted(&[(1, 65), (2, 28), (3, 7)]);
        if count > 1 || self.rng.chance(150) {
            rule = rule.with("boolean-op", self.rng.pick(&["and", "or"]));
        }
        for _ in 0..count {
            let nested = self.rng.chance(60);
            let part = if nested { self.nested(context) } else { self.expression(context) };
            rule.children.push(part);
        }
        rule
    }

    fn nested(&mut self, context: RuleContext) -> Tree {
        let first = self.expression(context);
        let second = self.expression(context);
        let operator = self.rng.pick(&["and", "or"]);
        Tree::new("rule")
            .with("id", self.id("rule"))
            .with("boolean-op", operator)
            .holding(first)
            .holding(second)
    }

    fn expression(&mut self, context: RuleContext) -> Tree {
        let dates = if self.favours(Theme::RulesDates) { 600 } else { 120 };
        match context {
            RuleContext::Dates => self.date(),
            _ if self.rng.chance(dates) => self.date(),
            RuleContext::Location | RuleContext::Parameters => self.attribute_expression(),
            RuleContext::Resources => self.resource_expression(),
            RuleContext::Operations => {
                if self.rng.chance(700) {
                    self.operation_expression()
                } else {
                    self.resource_expression()
                }
            }
        }
    }

    fn attribute_expression(&mut self) -> Tree {
        let (attribute, values): (&str, &[&str]) = self.rng.pick(&[
            ("site", &["a", "b", "c"][..]),
            ("rack", &["1", "2", "10"][..]),
            ("#uname", &["node1", "node2", "node3"][..]),
            ("#id", &["1", "2"][..]),
            ("pingd", &["0", "100", "1000"][..]),
            ("#kind", &["cluster"][..]),
            ("#is_dc", &["true", "false"][..]),
        ]);
        let tree = Tree::new("expression").with("id", self.id("expr")).with("attribute", attribute);
        if self.rng.chance(200) {
            return tree.with("operation", self.rng.pick(&["defined", "not_defined"]));
        }
        let operator = self.rng.pick(&["eq", "ne", "lt", "gt", "lte", "gte"]);
        let tree = tree.with("operation", operator).with("value", self.rng.pick(values));
        if self.rng.chance(300) {
            // Versions with letters in them make crm_simulate run for ever.
            let numbers = matches!(attribute, "rack" | "pingd");
            let types: &[&str] =
                if numbers { &["string", "number", "integer", "version"] } else { &["string"] };
            return tree.with("type", self.rng.pick(types));
        }
        tree
    }

    /// The time of all CIBs is 2023-11-14 22:13:20 UTC, a Tuesday in week 46.
    fn date(&mut self) -> Tree {
        let tree = Tree::new("date_expression").with("id", self.id("date"));
        let (early, late) = (self.rng.pick(EARLIER), self.rng.pick(LATER));
        match self.rng.below(7) {
            0 => tree.with("operation", "lt").with("end", self.rng.pick(&[early, late])),
            1 => tree.with("operation", "gt").with("start", self.rng.pick(&[early, late])),
            2 => tree.with("operation", "in_range").with("start", early).with("end", late),
            3 => {
                let bound = if self.rng.chance(500) { ("start", late) } else { ("end", early) };
                tree.with("operation", "in_range").with(bound.0, bound.1)
            }
            4 => {
                let (unit, value) = self.rng.pick(&[
                    ("hours", "2"),
                    ("minutes", "90"),
                    ("days", "1"),
                    ("weeks", "2"),
                    ("months", "1"),
                    ("years", "1"),
                    ("seconds", "10"),
                    ("seconds", "80001"),
                    ("hours", "023"),
                    ("days", "400"),
                    ("months", "35"),
                    ("years", "4"),
                ]);
                let duration = Tree::new("duration").with("id", self.id("dur")).with(unit, value);
                tree.with("operation", "in_range").with("start", early).holding(duration)
            }
            _ => {
                let units: [(&str, &[&str]); 9] = [
                    (
                        "hours",
                        &["9-16", "22", "20-", "-5", "022", "22-22", "-22", "23-", "22-6", "22,23", "-"],
                    ),
                    ("weekdays", &["1-5", "2", "6-7", "-2", "3-"]),
                    ("years", &["2023", "2024-2030", "2020-", "-2022"]),
                    ("months", &["11", "1-6", "11-", "01-11"]),
                    ("monthdays", &["14", "1-10", "31", "14-", "-13"]),
                    ("minutes", &["0-13", "13", "14-59", "-13", "08-09"]),
                    ("weeks", &["46", "1-20", "46-53", "47-"]),
                    ("yeardays", &["318", "1-100", "318-366", "-317"]),
                    ("weekyears", &["2023", "2024", "-2023"]),
                ];
                let mut spec = Tree::new("date_spec").with("id", self.id("spec"));
                for _ in 0..self.rng.weighted(&[(1, 6), (2, 4)]) {
                    let (unit, values) = self.rng.pick(&units);
                    if spec.attribute(unit).is_none() {
                        spec = spec.with(unit, self.rng.pick(values));
                    }
                }
                tree.with("operation", "date_spec").holding(spec)
            }
        }
    }

    fn resource_expression(&mut self) -> Tree {
        let tree = Tree::new("rsc_expression").with("id", self.id("rexpr"));
        match self.rng.below(4) {
            0 => tree.with("class", self.rng.pick(&["ocf", "systemd", "stonith"])),
            1 => tree.with("class", "ocf").with("provider", self.rng.pick(&["pacemaker", "heartbeat"])),
            2 => tree.with("type", self.rng.pick(&["Dummy", "Stateful", "IPaddr2"])),
            _ => tree.with("class", "ocf").with("provider", "pacemaker").with("type", "Dummy"),
        }
    }

    fn operation_expression(&mut self) -> Tree {
        let name = self.rng.pick(&["monitor", "start", "stop", "promote", "migrate_to"]);
        let tree = Tree::new("op_expression").with("id", self.id("oexpr")).with("name", name);
        if self.rng.chance(250) { tree.with("interval", self.rng.pick(&["10s", "20s", "0"])) } else { tree }
    }
}
