//! Reads facts from the sentences of events and warnings that release 0.1.0 and earlier builds stored or sent without the matching fields.
//!
//! The wording here is theirs, and must not follow changes of today's messages.

/// Splits `transition NUMBER REST`.
fn about_transition(text: &str) -> Option<(&str, &str)> {
    text.strip_prefix("transition ")?.split_once(' ')
}

pub(crate) fn transition_number(text: &str) -> Option<u64> {
    about_transition(text)?.0.parse().ok()
}

pub(crate) fn step_count(text: &str) -> Option<u64> {
    about_transition(text)?.1.strip_prefix("has ")?.strip_suffix(" steps")?.parse().ok()
}

pub(crate) fn transition_end(text: &str) -> Option<&str> {
    Some(about_transition(text)?.1)
}

pub(crate) fn has_failed(text: &str) -> bool {
    text.split_once(" ended: ")
        .is_some_and(|(_, outcome)| !outcome.starts_with("as expected") && !outcome.starts_with("cancelled"))
}

pub(crate) fn is_about_high_load(text: &str) -> bool {
    text.contains("high")
}

pub(crate) fn is_about_former_host(warning: &str) -> bool {
    warning.contains("is no longer a member")
}

#[cfg(test)]
mod tests {
    use crate::{Event, EventKind};

    #[test]
    fn a_sentence_counts_only_if_the_field_is_missing() {
        let event = |kind, text: &str| Event { kind, text: text.to_owned(), ..Event::default() };
        let plan = event(EventKind::Plan, "transition 7 has 3 steps");
        assert_eq!((plan.transition_number(), plan.step_count()), (Some(7), Some(3)));
        assert_eq!(Event { steps: Some(4), ..plan }.step_count(), Some(4));
        let refused = event(EventKind::PlanRefused, "transition 7 cannot be driven: a cycle");
        assert_eq!(refused.transition_end().as_deref(), Some("cannot be driven: a cycle"));
        let load = event(EventKind::Load, "this host's load is low, it was high");
        assert!(load.is_about_high_load());
        assert!(!Event { high_load: Some(false), ..load }.is_about_high_load());
    }
}
