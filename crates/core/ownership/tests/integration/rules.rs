//! Each exemption and each kind of evidence, by example.

use hafen_ownership::{
    Admitted, Claim, Claims, Evidence, Holder, LedgerOperation, LostSites, OperationKind, Role, Rule,
    SiteState, admit,
};

#[derive(Debug, Clone, Copy, PartialEq)]
struct Op(&'static str, OperationKind);

impl LedgerOperation for Op {
    fn resource(&self) -> &str {
        self.0
    }
    fn id(&self) -> &str {
        if self.1 == OperationKind::Check { "check" } else { "other" }
    }
    fn act(&self) -> Option<OperationKind> {
        Some(self.1)
    }
}

const ONCE: Rule = Rule { limit: Some(1), siblings: Vec::new(), identity: None, lost: LostSites::MayHaveAll };

fn after(evidence: &[Evidence]) -> Claims {
    let mut claims = Claims::default();
    for one in evidence {
        claims.assume(&Op("vm", OperationKind::Check));
        claims.finish(&Op("vm", OperationKind::Check), Some(*one));
    }
    claims
}

/// Whether the ledger admits `op` on site 0, given one other site.
fn passes(op: Op, rule: &Rule, claims: &Claims, state: SiteState, is_probed: bool) -> bool {
    admit(op, 0, rule, [Holder { id: 1, claims, state, is_probed }]).is_ok()
}

#[test]
fn only_evidence_clears_a_claim() {
    use Evidence::*;
    let cases: [(&[Evidence], Claim, Claim); 8] = [
        (&[], Claim::Unknown, Claim::Unknown),
        (&[Promoted, Stopped], Claim::Clear, Claim::Clear),
        (&[Promoted, Demoted], Claim::Held, Claim::Clear),
        (&[Promoted, Inconclusive], Claim::Held, Claim::Held),
        (&[Stopped, Inconclusive], Claim::Possible, Claim::Possible),
        (&[NotInstalled], Claim::Clear, Claim::Clear),
        (&[Unpromoted, NotInstalled], Claim::Held, Claim::Clear),
        (&[Stopped, Present], Claim::Held, Claim::Clear),
    ];
    for (evidence, started, promoted) in cases {
        let claims = after(evidence);
        let found = (claims.claim("vm", Role::Started), claims.claim("vm", Role::Promoted));
        assert_eq!(found, (started, promoted), "{evidence:?}");
    }
}

#[test]
fn a_refresh_keeps_a_claim_and_forgets_an_absence() {
    for (evidence, left) in [(Evidence::Promoted, Claim::Held), (Evidence::Stopped, Claim::Unknown)] {
        let mut claims = after(&[evidence]);
        claims.doubt("vm");
        assert_eq!([Role::Started, Role::Promoted].map(|role| claims.claim("vm", role)), [left; 2]);
    }
}

#[test]
fn a_result_that_was_not_ordered_clears_nothing() {
    let mut claims = after(&[Evidence::Unpromoted]);
    claims.finish(&Op("vm", OperationKind::Check), Some(Evidence::Stopped));
    assert_eq!(claims.raised().collect::<Vec<_>>(), ["vm"]);
}

#[test]
fn a_site_that_was_not_probed_is_in_the_way_unless_probes_are_off() {
    let start = Op("vm", OperationKind::Start);
    assert!(!passes(start, &ONCE, &Claims::default(), SiteState::Known, true));
    assert!(passes(start, &ONCE, &Claims::default(), SiteState::Known, false));
    assert!(!passes(start, &ONCE, &after(&[Evidence::Unpromoted]), SiteState::Known, false));
}

#[test]
fn a_lost_site_counts_as_the_rule_says() {
    let (empty, running) = (after(&[Evidence::Stopped]), after(&[Evidence::Unpromoted]));
    let cases = [
        (LostSites::MayHaveAll, [false, false]),
        (LostSites::AsLastKnown, [true, false]),
        (LostSites::Ignored, [true, true]),
    ];
    for (lost, expected) in cases {
        let rule = Rule { lost, ..ONCE };
        let verdict = |claims| passes(Op("vm", OperationKind::Start), &rule, claims, SiteState::Lost, true);
        assert_eq!([&empty, &running].map(verdict), expected, "{lost:?}");
    }
    assert!(passes(Op("vm", OperationKind::Start), &ONCE, &running, SiteState::Off, true));
}

#[test]
fn a_migration_waits_only_for_a_lost_site_that_may_have_the_vm() {
    for act in [OperationKind::Send, OperationKind::Receive, OperationKind::Resume] {
        assert!(passes(Op("vm", act), &ONCE, &Claims::default(), SiteState::Lost, true));
        assert!(!passes(Op("vm", act), &ONCE, &after(&[Evidence::Present]), SiteState::Lost, true));
    }
}

#[test]
fn the_limit_says_how_many_may_have_the_role() {
    let promoted = after(&[Evidence::Promoted]);
    for (limit, expected) in [(Some(1), false), (Some(2), true), (None, true)] {
        let rule = Rule { limit, ..ONCE };
        assert_eq!(
            passes(Op("vm", OperationKind::Promote), &rule, &promoted, SiteState::Known, true),
            expected
        );
    }
}

#[test]
fn a_vm_does_not_pass_under_another_name() {
    let mut claims = after(&[Evidence::Unpromoted]);
    claims.identify("vm", "uuid".to_owned());
    claims.observe("renamed", Evidence::Stopped);
    for (uuid, expected) in [("uuid", false), ("another", true)] {
        let rule = Rule { identity: Some(uuid.to_owned()), ..ONCE };
        assert_eq!(
            passes(Op("renamed", OperationKind::Start), &rule, &claims, SiteState::Known, true),
            expected
        );
    }
}

#[test]
fn nothing_that_brings_up_a_copy_runs_without_its_claim() {
    for act in [
        OperationKind::Start,
        OperationKind::Promote,
        OperationKind::Send,
        OperationKind::Receive,
        OperationKind::Resume,
    ] {
        assert_eq!(Admitted::without_claim(Op("vm", act)), None);
        assert_eq!(Claims::default().readmit(Op("vm", act)), None);
    }
    assert!(Admitted::without_claim(Op("vm", OperationKind::Check)).is_some());
}
