//! Checks that the event logs contain the expected events (the story) in order. Other events may come between them.

use hafen_api::Event;

/// Returns the index of the first expected event that is missing.
pub(super) fn missing(story: &[(String, String)], events: &[Event]) -> Option<usize> {
    let mut matched = 0;
    for event in events {
        let Some((kind, subject)) = story.get(matched) else { break };
        if event.kind.as_str() == kind && (subject == "*" || event.subject == *subject) {
            matched += 1;
        }
    }
    (matched < story.len()).then_some(matched)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(kind: &str, subject: &str) -> Event {
        let word = |text: &str| text.to_owned();
        Event { host: word("host1"), kind: kind.into(), subject: word(subject), ..Event::default() }
    }

    fn story(parts: &[(&str, &str)]) -> Vec<(String, String)> {
        parts.iter().map(|(kind, subject)| ((*kind).to_owned(), (*subject).to_owned())).collect()
    }

    #[test]
    fn the_order_matters_and_other_events_may_come_between() {
        let events =
            [event("view", ""), event("plan", ""), event("fence-start", "host2"), event("settled", "")];
        assert_eq!(
            missing(&story(&[("view", "*"), ("fence-start", "host2"), ("settled", "*")]), &events),
            None
        );
        assert_eq!(missing(&story(&[("fence-start", "host2"), ("view", "*")]), &events), Some(1));
        assert_eq!(missing(&story(&[("fence-start", "host1")]), &events), Some(0));
    }
}
