//! Fencing between two hosts.

use super::*;

#[test]
fn two_hosts_without_a_fencing_delay_get_a_warning() {
    let two = CIB.replace(r#"<node id="3" uname="host3"/>"#, "").replace(" host3", "");
    let warns = |xml: &str| {
        let lines = judge(&CheckInput { cib: Some(Cib::parse(xml).expect("sound")), ..healthy() });
        let found =
            lines.into_iter().find(|line| line.level == Level::Warning && line.what.contains("both may die"));
        found.map(|line| line.hint)
    };
    assert!(warns(&two).is_some_and(|fix| fix.contains("pcmk_delay_base=host1:5s")));
    let delay = r#"<nvpair id="st-d" name="pcmk_delay_base" value="host1:5s"/></instance_attributes>"#;
    assert_eq!(warns(&two.replace("</instance_attributes>", delay)), None);
}

#[test]
fn each_kind_of_failure_has_a_line_and_a_weakness_is_a_warning() {
    let mut situation = healthy();
    daemon(&mut situation).weaknesses = vec![("it is softdog".into(), "Use hardware".into())];
    let lines = judge(&situation);
    assert_eq!(
        lines.iter().filter(|line| line.what.starts_with("if ") && line.topic == Topic::SinglePoint).count(),
        7,
        "{lines:#?}"
    );
    assert!(lines.iter().any(|line| line.level == Level::Warning && line.what == "it is softdog"));
}

#[test]
fn a_timing_out_of_range_is_a_warning() {
    let lines = judge(&CheckInput { cib: Some(with_property("lease-timeout", "1s")), ..healthy() });
    let warns = |line: &CheckResult| line.level == Level::Warning && line.what.ends_with("uses 12 s");
    assert!(lines.iter().any(warns), "{lines:#?}");
}
