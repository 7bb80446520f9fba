//! Finds and describes the constraints that move and ban commands left behind: their effect, their expiry, and how to remove
//! them.

use std::fmt::Write as _;

use hafen_cib::{Cib, Element};

use crate::date;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LeftoverKind {
    /// `cli-prefer-…`: the resource prefers the host.
    Prefer,
    /// `cli-ban-…`: the resource avoids the host.
    Ban,
}

/// A constraint that a move or a ban left behind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leftover {
    pub id: String,
    pub kind: LeftoverKind,
    pub resource: String,
    pub host: String,
    /// The role that the constraint is limited to, if any.
    pub role: Option<String>,
    /// The score, as written in the CIB.
    pub score: String,
    /// The expiry time, as written in the CIB.
    pub until: Option<String>,
}

impl Leftover {
    /// Whether the constraint has expired at `now` (seconds since the epoch). False if its end is missing or cannot be parsed.
    #[must_use]
    pub fn has_ended(&self, now: i64) -> bool {
        self.until.as_deref().and_then(|end| date::parse(end, now)).is_some_and(|end| end <= now)
    }

    /// Returns the command that removes the constraint. `clear` only handles the IDs that moves and bans generate.
    #[must_use]
    pub fn remedy(&self) -> String {
        let (resource, host) = (&self.resource, &self.host);
        let own = match self.kind {
            LeftoverKind::Prefer => format!("cli-prefer-{resource}"),
            LeftoverKind::Ban => format!("cli-ban-{resource}-on-{host}"),
        };
        if self.id == own {
            format!("hafen crm resource clear {resource}")
        } else {
            format!("hafen crm configure delete {}", self.id)
        }
    }

    /// Describes the constraint's effect and expiry.
    #[must_use]
    pub fn effect(&self, now: i64) -> String {
        let ended = self.has_ended(now);
        let verb = match (self.kind, ended) {
            (LeftoverKind::Prefer, false) => "prefers",
            (LeftoverKind::Prefer, true) => "preferred",
            (LeftoverKind::Ban, false) => "keeps off",
            (LeftoverKind::Ban, true) => "kept off",
        };
        let mut text = format!("{} {verb} {}", self.resource, self.host);
        if let Some(role) = &self.role {
            let _ = write!(text, " in role {role}");
        }
        let _ = write!(text, " ({})", self.score);
        match &self.until {
            Some(until) if ended => text + &format!(" until {until}, which is over"),
            Some(until) => text + &format!(" until {until}"),
            None => text,
        }
    }

    /// Describes the constraint with its ID, effect, expiry and removal command.
    #[must_use]
    pub fn text(&self, now: i64) -> String {
        format!("{}: {}; remove it with `{}`", self.id, self.effect(now), self.remedy())
    }
}

/// All constraints that moves and bans left behind, in the configuration's order.
#[must_use]
pub fn leftovers(cib: &Cib) -> Vec<Leftover> {
    let constraints = cib.constraints().into_iter().flat_map(|all| all.children_named("rsc_location"));
    constraints.filter_map(leftover).collect()
}

fn leftover(constraint: Element<'_>) -> Option<Leftover> {
    let id = constraint.id()?;
    let kind = match id {
        _ if id.starts_with("cli-prefer-") => LeftoverKind::Prefer,
        _ if id.starts_with("cli-ban-") => LeftoverKind::Ban,
        _ => return None,
    };
    let rule = constraint.child("rule");
    let expressions = || rule.into_iter().flat_map(|rule| rule.children_named("expression"));
    let named_by_rule = || {
        let mut unames = expressions().filter(|one| one.attribute("attribute") == Some("#uname"));
        unames.next()?.attribute("value")
    };
    let until = rule.and_then(|rule| rule.child("date_expression")).and_then(|date| date.attribute("end"));
    let score = constraint.attribute("score").or_else(|| rule.and_then(|rule| rule.attribute("score")));
    let role = constraint.attribute("role").filter(|role| !role.eq_ignore_ascii_case("Started"));
    Some(Leftover {
        id: id.to_owned(),
        kind,
        resource: constraint.attribute("rsc")?.to_owned(),
        host: constraint.attribute("node").or_else(named_by_rule)?.to_owned(),
        role: role.map(str::to_owned),
        score: score.unwrap_or("0").to_owned(),
        until: until.map(str::to_owned),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-11-22 17:44:58 UTC
    const END: i64 = 1_795_369_498;

    fn with(constraints: &str) -> Cib {
        Cib::parse(&format!(
            r#"<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/><nodes/><resources/>
            <constraints>{constraints}</constraints></configuration><status/></cib>"#
        ))
        .expect("a CIB")
    }

    fn descriptions(constraints: &str, now: i64) -> Vec<String> {
        leftovers(&with(constraints)).iter().map(|one| one.text(now)).collect()
    }

    #[test]
    fn each_kind_is_reported_with_its_removal_command() {
        let constraints = r#"<rsc_location id="mine" rsc="vm1" node="host1" score="5"/>
            <rsc_location id="cli-prefer-vm1" rsc="vm1" role="Started" node="host2" score="INFINITY"/>
            <rsc_location id="cli-ban-ms-on-host1" rsc="ms" role="Promoted" node="host1" score="-INFINITY"/>
            <rsc_location id="cli-ban-other" rsc="web" node="host1" score="-INFINITY"/>"#;
        assert_eq!(
            descriptions(constraints, END),
            [
                "cli-prefer-vm1: vm1 prefers host2 (INFINITY); remove it with `hafen crm resource clear vm1`",
                "cli-ban-ms-on-host1: ms keeps off host1 in role Promoted (-INFINITY); remove it with `hafen crm resource clear ms`",
                "cli-ban-other: web keeps off host1 (-INFINITY); remove it with `hafen crm configure delete cli-ban-other`",
            ]
        );
    }

    #[test]
    fn an_expiry_is_reported_before_and_after_it() {
        let constraints = r##"<rsc_location id="cli-prefer-vm1" rsc="vm1" role="Started">
            <rule id="cli-prefer-rule-vm1" score="INFINITY" boolean-op="and">
            <expression id="cli-prefer-expr-vm1" attribute="#uname" operation="eq" value="host2" type="string"/>
            <date_expression id="cli-prefer-lifetime-end-vm1" operation="lt" end="2026-11-22 17:44:58Z"/></rule></rsc_location>"##;
        let until = "(INFINITY) until 2026-11-22 17:44:58Z";
        let remedy = "remove it with `hafen crm resource clear vm1`";
        assert_eq!(
            descriptions(constraints, END - 1),
            [format!("cli-prefer-vm1: vm1 prefers host2 {until}; {remedy}")]
        );
        assert_eq!(
            descriptions(constraints, END),
            [format!("cli-prefer-vm1: vm1 preferred host2 {until}, which is over; {remedy}")]
        );
    }
}
