//! The drain of a host that shuts down.

use super::*;

#[test]
fn a_drain_that_systemd_would_cut_short_is_a_warning() {
    for (value, warns) in [("20min", false), ("25min", false), ("26min", true), ("0", true)] {
        let lines = judge(&CheckInput { cib: Some(with_property("drain-timeout", value)), ..healthy() });
        let is_it =
            |line: &CheckResult| line.level == Level::Warning && line.what.starts_with("drain-timeout");
        assert_eq!(lines.iter().any(is_it), warns, "{value}");
    }
}
