use super::*;

fn map(value: Value) -> Map<String, Value> {
    match value {
        Value::Object(map) => map,
        other => panic!("{other}"),
    }
}

fn feed() -> Feed {
    Feed { state: Mutex::default(), pages: broadcast::channel(8).0, hour: Arc::default() }
}

fn text(bytes: &Bytes) -> String {
    String::from_utf8(bytes.to_vec()).expect("text")
}

#[test]
fn pages_receive_only_differences() {
    let one = map(json!({ "machines": { "a": 1, "b": 1 }, "about": { "x": 1, "y": 1 } }));
    let two = map(json!({ "machines": { "a": 1, "c": 1 }, "about": { "x": 2, "y": 1 } }));
    let diff = map(json!({ "machines": { "b": null, "c": 1 }, "about": { "x": 2, "y": 1 } }));
    assert_eq!(difference(&one, &two), diff);
    assert!(difference(&two, &two).is_empty());
}

#[test]
fn a_page_goes_on_where_it_was() {
    let feed = feed();
    assert_eq!(feed.join(None).0.len(), 1, "there is only a pulse before the first snapshot");
    let first = locked(&feed.state).sequence;
    for number in 1..=4 {
        feed.show(map(json!({ "machines": { "a": number } })));
    }
    let id = format!("id: {}\n", first + 4);
    let (diff, mut later) = feed.join(Some(first + 3));
    assert!(text(&diff[0]).starts_with(&(id.clone() + "event: change\n")) && diff.len() == 2, "{diff:?}");
    let (diff, _) = feed.join(None);
    assert!(text(&diff[0]).starts_with(&(id + "event: picture\n")), "{diff:?}");
    // A number from another feed.
    let (diff, _) = feed.join(Some(9));
    assert!(text(&diff[0]).contains("event: picture"), "{diff:?}");
    feed.show(map(json!({ "machines": { "a": 4 } })));
    feed.show(map(json!({ "machines": {} })));
    assert!(text(&later.try_recv().expect("a frame")).contains(r#"{"machines":{"a":null}}"#));
    for number in 0..RECENT_MAXIMUM {
        feed.show(map(json!({ "machines": { "a": number } })));
    }
    assert_eq!(locked(&feed.state).recent.len(), RECENT_MAXIMUM);
    let (diff, _) = feed.join(Some(first + 1));
    assert!(text(&diff[0]).contains("event: picture"), "that is too long ago");
    feed.show(map(json!({ "machines": { "a": "x".repeat(RECENT_BYTES_MAXIMUM) } })));
    assert!(locked(&feed.state).recent.is_empty(), "that is too much to keep");
}
