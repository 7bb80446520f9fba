//! A read that stalls costs no running VM its place, and a VM that waits for a target delays no recovery.

use hafen_api::Edit;
use hafen_protocol::HostId;

use super::{Site, VMS, vm};

fn location(vm: &str, host: u32, score: &str) -> String {
    format!(r#"<rsc_location id="{vm}-on-{host}" rsc="{vm}" node="host{host}" score="{score}"/>"#)
}

fn slots(owner: &str, count: u32) -> String {
    format!(
        r#"<utilization id="{owner}-has"><nvpair id="{owner}-slots" name="slots" value="{count}"/></utilization>"#
    )
}

impl Site {
    fn put(&mut self, section: &str, xml: String) {
        self.change(Edit::Put { section: section.into(), xml });
    }

    /// Returns a cluster in which only host3 has room for another VM. `mail` has the highest priority, and `db` the lowest.
    fn crowded(constraints: &str) -> Site {
        let mut site = Site::with(3, "", constraints);
        for (host, count) in [(1, 2), (2, 1), (3, 1)] {
            let capacity = slots(&format!("host{host}"), count);
            site.put("nodes", format!(r#"<node id="{host}" uname="host{host}">{capacity}</node>"#));
        }
        for (one, priority) in VMS.into_iter().zip(["0", "5", "10"]) {
            site.put(
                "resources",
                vm(one).replace("</primitive>", &format!("{}</primitive>", slots(one.0, 1))),
            );
            site.set_meta(one.0, "priority", Some(priority));
        }
        site.change(Edit::Property { name: "placement-strategy".into(), value: Some("utilization".into()) });
        site.assert_nothing_done();
        site
    }

    /// Returns a crowded cluster in which `mail` has lost its host, and would go to host3 if reads did not stall there.
    fn with_mail_down(constraints: &str) -> Site {
        let mut site = Site::crowded(&format!("{}{constraints}", location("mail", 3, "50")));
        site.stall(&[3]);
        site.world.power_off(HostId(2));
        site.until(25, |site| site.fenced().contains("host2"));
        site.pass(5);
        assert_eq!(["db", "web", "mail"].map(|vm| site.host_of(vm)), [1, 1, 0], "{}", site.world.story());
        site
    }

    /// Bans `db` from its host while the others cannot read its storage.
    fn leave_db_without_a_target(&mut self) {
        self.stall(&[2, 3]);
        self.put("constraints", location("db", 1, "-INFINITY"));
    }
}

#[test]
fn a_vm_that_is_down_evicts_none_for_a_slow_read() {
    // `db` could make room by a migration if host3 read its storage, or it could not.
    for constraints in [String::new(), location("db", 3, "-INFINITY")] {
        let mut site = Site::with_mail_down(&constraints);
        site.storage.clear();
        site.until(10, |site| site.host_of("mail") == 3);
        assert_eq!(site.count("stop db"), 0, "{}", site.world.story());
    }
}

#[test]
fn a_vm_that_is_down_evicts_another_once_the_storage_is_lost_for_good() {
    for constraints in [String::new(), location("db", 3, "-INFINITY")] {
        let mut site = Site::with_mail_down(&constraints);
        assert!(site.until(70, |site| site.host_of("mail") == 1) >= 15, "{}", site.world.story());
        assert_eq!(["db", "web"].map(|vm| site.host_of(vm)), [0, 1], "{}", site.world.story());
    }
}

#[test]
fn a_vm_that_has_failed_evicts_none_for_a_slow_read() {
    let closed = [2, 3].map(|host| location("db", host, "-INFINITY")).concat();
    let mut site = Site::crowded(&format!("{closed}{}", location("mail", 3, "50")));
    site.set_meta("mail", "migration-threshold", Some("1"));
    site.stall(&[3]);
    site.world.monitor_finds(2, "mail_monitor_10000", 1);
    site.pass(10);
    assert_eq!(site.count("stop mail"), 1, "{}", site.world.story());
    site.storage.clear();
    site.until(10, |site| site.host_of("mail") == 3);
    assert_eq!(site.count("stop db"), 0, "{}", site.world.story());
}

#[test]
fn a_start_that_has_room_neither_waits_for_a_vm_without_a_target_nor_stops_it() {
    let mut site = Site::crowded("");
    site.set_meta("web", "target-role", Some("Stopped"));
    site.leave_db_without_a_target();
    site.set_meta("web", "target-role", None);
    site.until(5, |site| site.host_of("web") == 1);
    assert_eq!(site.count("stop db"), 0, "{}", site.world.story());
}

#[test]
fn a_vm_without_a_target_delays_no_fencing_and_is_not_stopped_for_it() {
    let mut site = Site::new(3);
    site.leave_db_without_a_target();
    site.world.power_off(HostId(2));
    site.until(30, |site| site.host_of("mail") == 1);
    assert_eq!((site.fenced(), site.count("stop db")), (["host2"].into(), 0), "{}", site.world.story());
}
