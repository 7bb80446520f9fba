//! Generates the page of metrics from the code that serves them.

use super::{assert_current, code, code_list, find_all, sentence, source, table};

const INTRODUCTION: &str = "\
# Metrics

The web console serves these metrics at `/metrics`, in Prometheus's text format. [Monitoring](../tasks/monitoring.md#prometheus) shows how to collect
them, and how to read the states. All are gauges, and describe the cluster as this host sees it. Yes is 1, and no is 0.
While `hafen_up` is 0, all other metrics are missing.

";

/// The labels, each with the code that adds it to a metric.
const LABELS: [(&str, &str); 3] = [("host", "hosts()"), ("resource", "resources()"), ("state", ",state=")];

#[test]
fn the_page_of_metrics_is_current() {
    let text = source("admin/web-console/src/metrics.rs");
    for label in find_all(r#"(\w+)=\\""#, &text) {
        assert!(LABELS.iter().any(|known| known.0 == label), "add the label {label} to LABELS");
    }
    let mut rows = Vec::new();
    for call in text.split("page.family(").skip(1) {
        let strings = find_all(r#""([^"]*)""#, call);
        let labels: Vec<&str> =
            LABELS.iter().filter(|label| call.contains(label.1)).map(|label| label.0).collect();
        rows.push(vec![code(&strings[0]), code_list(&labels), sentence(&strings[1])]);
    }
    assert_eq!(rows.len(), find_all(r#""(hafen_\w+)""#, &text).len(), "every metric is found");
    assert_current(
        "metrics.md",
        &format!("{INTRODUCTION}{}", table(&["Metric", "Labels", "Meaning"], &rows)),
    );
}
