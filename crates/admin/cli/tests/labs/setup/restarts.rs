//! A restart of the daemon has no effect on resources, hosts or watchdogs.

use hafen_lab::power::power_events;

use super::*;

const RESTARTS: u32 = 100;

const CONFIGURATION: &str = "
primitive gateway ocf:pacemaker:ping params host_list=10.77.9.1 name=gateway attempts=1 timeout=5 op monitor interval=2s timeout=60s
clone gateways gateway
primitive db ocf:pacemaker:Stateful op monitor interval=2s role=Promoted op monitor interval=3s role=Unpromoted
clone dbs db meta promotable=true
colocation r1-with-db inf: r1 dbs:Promoted
order db-first Mandatory: dbs:promote r1:start";

/// Returns the events of all hosts since `since_ms` that show an effect on a resource or a host.
fn effects(lab: &Lab, since_ms: u64) -> Vec<String> {
    let hosts = ["host1", "host2", "host3"].into_iter();
    let events = hosts.flat_map(|host| crate::support::events(lab, host, since_ms));
    let effects = events.filter(|event| match event.kind.as_str() {
        "execute" => event.operation.as_deref() != Some("monitor"),
        "result" => !matches!(event.rc, Some(0 | 8)),
        kind => kind == "fence-start",
    });
    effects.map(|event| event.text).collect()
}

#[test]
fn full_a_hundred_restarts_at_random_moments_have_no_effect() {
    if !can_hold_a_lab() {
        return;
    }
    let properties = vec![("stonith-watchdog-timeout".to_owned(), "60s".to_owned())];
    let net = NetSpec { recorders: 3, needs_lan: true, properties, ..NetSpec::default() };
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, LabSpec { net: Some(net), ..hosts(3) });
    settled(&lab, 3);
    does(
        &lab,
        "host1",
        &format!("echo '{CONFIGURATION}' >/tmp/more && hafen crm -F configure load update /tmp/more"),
    );
    until("all run", || {
        let text = shell(&lab, "host1", "hafen crm_mon -1 --inactive");
        text.contains("Promoted: [") && !text.contains("Stopped")
    });
    settled(&lab, 3);
    let power = || power_events(lab.layout()).expect("read");
    assert_eq!(power().iter().filter(|event| event.what == "watchdog-armed").count(), 3);
    let (before, began_ms) = (power(), crate::support::wall_ms());
    let mut state: u64 = 1;
    let mut below = |bound: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % bound
    };
    for round in 1..=RESTARTS {
        std::thread::sleep(Duration::from_millis(below(2_000)));
        let host = format!("host{}", 1 + below(3));
        match below(10) {
            0 => {
                let (file, seconds) = ("/etc/hafen/daemon.json", 1 + below(10));
                let away = format!(
                    "mv {file} /tmp/away; lab-service restart hafen; sleep {seconds}; mv /tmp/away {file}"
                );
                shell(&lab, &host, &away);
            }
            1..=3 => assert_eq!(lab.kill_processes(&host, &["/usr/bin/hafen", "daemon"]).expect("killed"), 1),
            _ => drop(does(&lab, &host, "lab-service restart hafen")),
        }
        does(&lab, &host, "lab-service start hafen");
        settled(&lab, 3);
        assert_eq!(
            (effects(&lab, began_ms), power()),
            (Vec::new(), before.clone()),
            "restart {round}, on {host}"
        );
    }
}
