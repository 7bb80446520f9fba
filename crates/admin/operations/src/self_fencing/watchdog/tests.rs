use super::*;

fn cib(hosts: u32, resources: &str) -> Cib {
    let nodes: String = (1..=hosts).map(|id| format!(r#"<node id="{id}" uname="h{id}"/>"#)).collect();
    let xml = format!(
        "<cib><configuration><crm_config/><nodes>{nodes}</nodes><resources>{resources}</resources></configuration></cib>"
    );
    Cib::parse(&xml).expect("a CIB")
}

fn device(number: u32) -> Watchdog {
    Watchdog { path: format!("/dev/watchdog{number}"), ..Watchdog::default() }
}

fn chosen(survey: &WatchdogSurvey, wanted: Option<&str>) -> String {
    choose("h1", survey, wanted).map_or_else(|text| text, |device| device.path)
}

#[test]
fn hardware_is_preferred_and_a_configured_device_is_kept() {
    let devices = vec![
        Watchdog { is_software: true, ..device(0) },
        Watchdog { stops_with_holder: true, ..device(1) },
        device(2),
    ];
    let survey = WatchdogSurvey { devices, ..WatchdogSurvey::default() };
    assert_eq!(chosen(&survey, None), "/dev/watchdog2");
    assert_eq!(chosen(&survey, Some("/dev/watchdog")), "/dev/watchdog0");
    assert!(chosen(&survey, Some("/dev/watchdog1")).contains("proves nothing"));
    assert!(chosen(&survey, Some("/dev/sda")).contains("It has: /dev/watchdog0, "));
    let armed = WatchdogSurvey {
        configured: Some("/dev/watchdog".into()),
        is_present: true,
        is_armed: true,
        ..survey
    };
    assert!(choose("h1", &armed, None).is_ok_and(|one| one.is_software && one.path == "/dev/watchdog"));
    assert_eq!(chosen(&armed, Some("/dev/watchdog0")), "/dev/watchdog");
    assert!(chosen(&armed, Some("/dev/watchdog2")).contains("hafen fence remove watchdog"));
}

#[test]
fn a_missing_or_busy_device_is_refused_with_the_fix() {
    assert!(chosen(&WatchdogSurvey::default(), None).contains("driver=softdog"));
    for (holder, fix) in [("systemd", "RuntimeWatchdogSec=off"), ("watchdog", "Stop and disable")] {
        let devices = vec![
            Watchdog { holder: Some(holder.into()), ..device(0) },
            Watchdog { is_software: true, ..device(1) },
        ];
        assert!(chosen(&WatchdogSurvey { devices, ..WatchdogSurvey::default() }, None).contains(fix));
    }
    let sbd = WatchdogSurvey { devices: vec![device(0)], sbd_runs: true, ..WatchdogSurvey::default() };
    assert!(chosen(&sbd, None).contains("sbd runs on h1"));
}

#[test]
fn the_wait_covers_the_slowest_host_and_passes_the_check() {
    let host = |timeout_ms, daemon_restart_timeout_ms| ChosenWatchdog {
        host: "h1".into(),
        device: device(0),
        timeout_ms,
        daemon_restart_timeout_ms,
    };
    let mut cib = cib(3, "");
    assert_eq!(wait_seconds(&cib, &[host(5_000, None)], 0), 34);
    assert_eq!(wait_seconds(&cib, &[host(5_000, None), host(40_000, None)], 0), 80);
    assert_eq!(wait_seconds(&cib, &[host(5_000, Some(55_000))], 0), 80);
    let seconds = wait_seconds(&cib, &[host(5_000, None)], 35_000);
    cib.set_property(WAIT, &format!("{seconds}s"));
    assert!(hafen_cib::checks::check_watchdog(&cib, 35_000).is_none());
    assert_eq!(wait_seconds(&cib, &[host(5_000, None)], 0), seconds, "a longer wait is kept");
}

#[test]
fn softdog_gets_a_warning() {
    let host = |host: &str, is_software| ChosenWatchdog {
        host: host.into(),
        device: Watchdog { is_software, ..device(0) },
        timeout_ms: 0,
        daemon_restart_timeout_ms: None,
    };
    let warning = crate::self_fencing::softdog_sentence(&[host("h1", false), host("h2", true)]);
    assert!(warning.is_some_and(|text| text.starts_with("the watchdog of h2 is softdog")));
    assert_eq!(crate::self_fencing::softdog_sentence(&[host("h1", false)]), None);
}

#[test]
fn two_hosts_need_other_fencing() {
    let card = r#"<primitive id="f" class="stonith" type="fence_x"/>"#;
    assert!(must_have_majority(&cib(2, "")).is_err_and(|error| error.to_string().contains("fence add disk")));
    assert!(must_have_majority(&cib(2, &card.replace("fence_x", "fence_watchdog"))).is_err());
    assert!(must_have_majority(&cib(2, card)).is_ok() && must_have_majority(&cib(3, "")).is_ok());
}

#[test]
fn only_a_wait_that_is_on_and_too_short_is_raised() {
    let raised = |wait: &str, timeout_ms, quorum_known_ms| {
        let mut cib = cib(4, "");
        cib.set_property(WAIT, wait);
        let host = ChosenWatchdog {
            host: "h1".into(),
            device: device(0),
            timeout_ms,
            daemon_restart_timeout_ms: None,
        };
        raise_wait(&mut cib, &[host], quorum_known_ms).map(|_| cib.property_timeout_ms(WAIT))
    };
    assert_eq!(raised("34s", 20_000, 0), Some(54_000));
    assert_eq!(raised("34s", 5_000, 33_000), Some(78_000));
    assert_eq!(raised("107s", 60_000, 33_000), Some(151_000), "a slow device counts");
    assert_eq!(["0", "-1", "60s"].map(|wait| raised(wait, 5_000, 33_000)), [None; 3]);
}
