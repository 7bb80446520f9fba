//! Confirmation of changes to a running cluster, and which changes need it.

use hafen_analysis::{Consequence, GapSeverity, Preview};
use hafen_cib::acl::User;
use hafen_cib::{Cib, Element};

/// Decides whether a change may be made.
pub trait Consent: Send {
    /// Whether the caller wants to confirm changes. If not, no preview is computed.
    fn is_asked(&self) -> bool;

    /// Whether a change with this preview may be made. `before` is the CIB with its status.
    fn agrees(&mut self, before: &Cib, preview: &Preview) -> bool;

    /// Whether a change may be made despite a danger that its preview does not show.
    fn accepts(&self, _danger: Danger) -> bool {
        true
    }

    /// Whether a change may end maintenance mode although a lost host is then fenced.
    fn may_fence(&self) -> bool;

    /// The user who makes the changes, if the caller knows one to whom ACLs can apply.
    fn user(&self) -> Option<User>;

    /// Reports a part of a change that is left out, or that does not take effect as written.
    fn warn(&self, _text: &str) {}
}

/// Asks for no confirmation. The caller has its own checks.
#[derive(Debug, Clone, Copy, Default)]
pub struct AlwaysConsent;

impl Consent for AlwaysConsent {
    fn is_asked(&self) -> bool {
        false
    }

    fn agrees(&mut self, _before: &Cib, _preview: &Preview) -> bool {
        true
    }

    fn may_fence(&self) -> bool {
        true
    }

    fn user(&self) -> Option<User> {
        None
    }
}

/// The reason why a change needs confirmation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Danger {
    /// The change interrupts more than the named resources, or leaves a resource with no host to run on.
    Interrupts,
    /// More than a single resource or host loses its protection.
    Unprotects,
    /// The change removes a backup target or schedule.
    StopsBackups,
}

impl Danger {
    /// A warning for the user.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Interrupts => "This interrupts running resources.",
            Self::Unprotects => "This removes protection.",
            Self::StopsBackups => "This removes a backup target or schedule.",
        }
    }
}

/// Returns why a change is dangerous, if it is. `named` are the resources that the user named, so interrupting them is intended.
#[must_use]
pub fn danger(preview: &Preview, named: &[String]) -> Option<Danger> {
    let is_other = |one: &Consequence| one.interrupts && !named.contains(&one.subject);
    if preview.leaves_nowhere().next().is_some() || preview.consequences.iter().any(is_other) {
        return Some(Danger::Interrupts);
    }
    let unprotects = preview.gaps.iter().any(|gap| gap.extent > GapSeverity::Part);
    unprotects.then_some(Danger::Unprotects)
}

/// Returns an error for each host that would be fenced because a change ends maintenance mode. `preview` is called only for such
/// a change.
pub fn fencings_after_maintenance(
    before: &Cib,
    after: &Cib,
    preview: impl FnOnce() -> Option<Preview>,
) -> Vec<String> {
    let is_ended = before.property_boolean("maintenance-mode") && !after.property_boolean("maintenance-mode");
    let consequences = is_ended.then(preview).flatten().into_iter().flat_map(|preview| preview.consequences);
    let fenced = consequences.filter(|one| one.is_fencing());
    fenced.map(|one| format!("the end of maintenance mode would fence {}", one.subject)).collect()
}

/// Returns the ids of the named resources and of everything inside them.
#[must_use]
pub fn named_parts(cib: &Cib, named: &[String]) -> Vec<String> {
    let found = named.iter().filter_map(|id| cib.document().by_id(id));
    let parts = found.flat_map(|element| std::iter::once(element).chain(element.descendants()));
    parts.filter_map(Element::id).map(str::to_owned).collect()
}

/// Returns `cluster` with the configuration of `wanted`. Its hosts are kept even if `wanted` omits them.
#[must_use]
pub fn reconfigured(cluster: &Cib, wanted: &Cib) -> Cib {
    let mut changed = cluster.clone();
    if let Some(configuration) = wanted.configuration() {
        changed.replace_configuration(configuration);
    }
    let section = changed.section_or_new("nodes");
    for host in cluster.configured_nodes() {
        if changed.configured_node(host.uname()).is_none() {
            let node = changed.document_mut().append_element(section, "node");
            for name in ["id", "uname"] {
                let value = host.element().attribute(name).unwrap_or_default();
                changed.document_mut().set_attribute(node, name, value);
            }
        }
    }
    changed
}

#[cfg(test)]
mod tests {
    use hafen_analysis::UnplacedResource;

    use super::*;

    fn stop(subject: &str) -> Consequence {
        Consequence {
            effect: hafen_analysis::ConsequenceKind::Resource(hafen_scheduler::Verb::Stop),
            subject: subject.into(),
            from: Some("host3".into()),
            to: None,
            reason: None,
            is_blocked: false,
            interrupts: true,
        }
    }

    #[test]
    fn what_was_named_may_be_interrupted() {
        let cib = r#"<cib><configuration><resources><group id="g"><primitive id="a"/><primitive id="b"/></group>
            <primitive id="c"/></resources></configuration></cib>"#;
        let cib = Cib::parse(cib).expect("a CIB");
        let asks = |named: &str, subjects: &[&str]| {
            let consequences = subjects.iter().map(|subject| stop(subject)).collect();
            let preview = Preview { consequences, ..Preview::default() };
            danger(&preview, &named_parts(&cib, &[named.to_owned()]))
        };
        assert_eq!((asks("g", &["a", "b"]), asks("c", &["c"])), (None, None));
        assert_eq!(asks("g", &["a", "c"]), Some(Danger::Interrupts));
        assert_eq!(asks("a", &["a", "b"]), Some(Danger::Interrupts), "a member takes the next ones with it");
        let idle = UnplacedResource { resource: "c".into(), from: vec!["host3".into()], reasons: Vec::new() };
        let nowhere = Preview { consequences: vec![stop("c")], idle: vec![idle], ..Preview::default() };
        assert_eq!(danger(&nowhere, &["c".into()]), Some(Danger::Interrupts), "it has no place left");
    }
}
