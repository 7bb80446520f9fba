//! Reads that stall while a host is drained delay its migrations, and stop nothing. Nor does the loss of a task's only target.

use hafen_api::health::StorageState;
use hafen_api::{Edit, Request};
use hafen_node::api::{Input, LiveDrain};
use hafen_protocol::HostId;

use super::Site;

impl Site {
    pub(super) fn stall(&mut self, hosts: &[u32]) {
        self.lose(hosts, StorageState::Silent);
        self.pass(2);
    }

    fn drain_host1(&mut self) {
        let (node, name) = ("host1".into(), "standby".into());
        self.change(Edit::NodeAttribute { node, name, value: Some("on".into()) });
    }

    fn set_live_drains(&mut self, drains: &[LiveDrain]) {
        for host in 1..=3 {
            self.world.input(HostId(host), Input::LiveDrains(drains.to_vec()));
        }
    }

    /// Returns a cluster in which a task drains host1. Its VMs migrate to host2 one after the other, and have no other target.
    fn in_live_drain(only: Option<&str>) -> Site {
        let closed =
            |vm| format!(r#"<rsc_location id="{vm}-not-3" rsc="{vm}" node="host3" score="-INFINITY"/>"#);
        let order = r#"<rsc_order id="db-first" first="db" then="web"/>"#.to_owned();
        let mut site = Site::with(3, "", &[closed("db"), closed("web"), order].concat());
        site.world.agents.slow.insert(("db".into(), "migrate_to".into()), 8_000);
        site.set_live_drains(&[LiveDrain {
            host: "host1".into(),
            only: only.map(|vm| [vm.to_owned()].into()),
        }]);
        site.drain_host1();
        assert_eq!(site.actions(), ["migrate_to db 1"], "{}", site.world.story());
        site
    }

    fn close_host2_to_web(&mut self) {
        let xml = r#"<rsc_location id="web-not-2" rsc="web" node="host2" score="-INFINITY"/>"#.to_owned();
        self.change(Edit::Put { section: "constraints".into(), xml });
    }

    /// Ends all faults, and checks that both VMs leave host1 by one live migration each.
    #[track_caller]
    fn assert_drained_live(&mut self) {
        self.storage.clear();
        self.until(40, |site| site.host_of("db") > 1 && site.host_of("web") > 1);
        let counts = ["migrate_to db", "migrate_to web", "start db", "start web"].map(|one| self.count(one));
        assert_eq!(counts, [1, 1, 0, 0], "{}", self.world.story());
    }
}

#[test]
fn a_vm_that_waits_for_a_target_keeps_its_mount_across_a_restart_of_the_coordinator() {
    let mount =
        r#"<clone id="mounts"><primitive id="mount" class="ocf" provider="test" type="service"/></clone>"#;
    let mut site = Site::with(3, mount, r#"<rsc_order id="mount-first" first="mounts" then="db"/>"#);
    site.stall(&[2, 3]);
    site.drain_host1();
    site.restart_daemon(1);
    site.pass(15);
    assert_eq!((site.host_of("db"), site.count("stop mount")), (1, 0), "{}", site.world.story());
    site.assert_drained_live();
}

#[test]
fn a_vm_that_must_run_with_a_frozen_one_waits_with_it() {
    let mut site =
        Site::with(3, "", r#"<rsc_colocation id="with-db" rsc="web" with-rsc="db" score="INFINITY"/>"#);
    site.stall(&[1]);
    site.drain_host1();
    site.pass(5);
    site.assert_nothing_done();
    site.assert_drained_live();
}

#[test]
fn a_shutdown_waits_for_targets_whose_reads_stall() {
    let mut site = Site::new(3);
    site.stall(&[2, 3]);
    site.world.ask(1, Request::Shutdown);
    site.pass(10);
    assert_eq!(site.host_of("db"), 1, "{}", site.world.story());
    site.assert_drained_live();
}

#[test]
fn a_shutdown_stops_the_vm_once_its_targets_have_lost_their_storage_for_good() {
    let mut site = Site::new(3);
    site.stall(&[2, 3]);
    site.world.ask(1, Request::Shutdown);
    assert!(site.until(70, |site| site.host_of("db") == 0) >= 45, "{}", site.world.story());
}

#[test]
fn a_ban_from_an_uninvolved_host_does_not_interrupt_ordered_migrations() {
    let closed = |vm| format!(r#"<rsc_location id="{vm}-not-3" rsc="{vm}" node="host3" score="-INFINITY"/>"#);
    let order = r#"<rsc_order id="db-first" first="db" then="web"/>"#.to_owned();
    let mut site = Site::with(3, "", &[closed("db"), closed("web"), order].concat());
    for vm in ["db", "web"] {
        site.world.agents.slow.insert((vm.into(), "migrate_to".into()), 8_000);
    }
    site.drain_host1();
    site.stall(&[3]);
    site.assert_drained_live();
}

#[test]
fn a_vm_that_waits_for_a_target_does_not_delay_a_requested_stop() {
    let mut site = Site::with(3, "", r#"<rsc_order id="web-first" first="web" then="db" kind="Optional"/>"#);
    site.stall(&[2, 3]);
    let xml = r#"<rsc_location id="leave" rsc="db" node="host1" score="-INFINITY"/>"#.to_owned();
    site.change(Edit::Put { section: "constraints".into(), xml });
    site.assert_nothing_done();
    site.set_meta("web", "target-role", Some("Stopped"));
    site.until(10, |site| site.host_of("web") == 0);
}

#[test]
fn a_vm_without_a_target_does_not_delay_the_recovery_of_what_it_depends_on() {
    let address = r#"<primitive id="address" class="ocf" provider="test" type="service"><meta_attributes id="address-meta">
<nvpair id="address-once" name="migration-threshold" value="1"/></meta_attributes>
<operations><op id="address-monitor" name="monitor" interval="10s"/></operations></primitive>"#;
    let constraints = r#"<rsc_location id="address-at" rsc="address" node="host1" score="100"/>
<rsc_colocation id="with-address" rsc="db" with-rsc="address" score="INFINITY"/>
<rsc_order id="address-first" first="address" then="db"/>"#;
    let mut site = Site::with(3, address, constraints);
    site.stall(&[2, 3]);
    site.world.monitor_finds(1, "address_monitor_10000", 1);
    site.until(10, |site| site.host_of("address") > 1);
}

#[test]
fn a_plan_that_is_aborted_between_ordered_migrations_restarts_nothing() {
    // The drain goes on, or it is called off and `db` migrates back.
    for name in ["rack", "standby"] {
        let mut site = Site::with(3, "", r#"<rsc_order id="db-first" first="db" then="web"/>"#);
        site.world.agents.slow.insert(("db".into(), "migrate_to".into()), 8_000);
        site.drain_host1();
        site.change(Edit::NodeAttribute {
            node: "host1".into(),
            name: name.into(),
            value: Some("off".into()),
        });
        site.pass(30);
        let counts = ["migrate_to", "start"].map(|one| site.count(one));
        assert_eq!(counts, [2, 0], "{}", site.world.story());
        assert_eq!(["db", "web"].map(|vm| site.host_of(vm) == 1), [name == "standby"; 2]);
    }
}

#[test]
fn the_drain_of_a_task_stops_nothing_if_its_only_target_is_closed_or_fails() {
    let losses: [fn(&mut Site); 3] = [
        Site::close_host2_to_web,
        |site| {
            site.change(Edit::NodeAttribute {
                node: "host2".into(),
                name: "standby".into(),
                value: Some("on".into()),
            })
        },
        |site| {
            site.world.agents.fail(1, "db", "migrate_to", 1);
            site.world.power_off(HostId(2));
        },
    ];
    for lose in losses {
        let mut site = Site::in_live_drain(None);
        lose(&mut site);
        site.pass(50);
        let counts = ["stop web", "start web", "start db"].map(|one| site.count(one));
        assert_eq!(
            (counts, ["db", "web"].map(|vm| site.host_of(vm))),
            ([0; 3], [1; 2]),
            "{}",
            site.world.story()
        );
        // Without the task, it is a plain standby.
        site.set_live_drains(&[]);
        site.until(20, |site| site.host_of("web") == 0);
    }
}

#[test]
fn a_drain_that_may_stop_vms_spares_those_that_were_to_migrate() {
    for (spared, host) in [("web", 1), ("db", 0)] {
        let mut site = Site::in_live_drain(Some(spared));
        site.close_host2_to_web();
        site.pass(30);
        assert_eq!(site.host_of("web"), host, "{}", site.world.story());
    }
}
