//! Changes of the configuration that end the lease.

use hafen_api::lease::{DiskState, LeaseState, Setup};
use hafen_api::{Edit, Failure, Reply, Request};

use super::survival::report_disk;
use super::{active, one_returns, order, report};
use crate::world::World;

fn set(name: &str, value: &str) -> Edit {
    Edit::Property { name: name.to_owned(), value: Some(value.to_owned()) }
}

fn delete_disk() -> Edit {
    Edit::Delete { id: "o2".into(), missing_ok: false }
}

fn change(world: &mut World, edits: Vec<Edit>) -> Result<(), Failure> {
    let request = world
        .ask(2, Request::Change { edits, without_quorum: false, origin: "a test".into(), written: None });
    world.until("the change is answered", |world| world.replies.contains_key(&request));
    match &world.replies[&request] {
        Reply::Failed(failure) => Err(failure.clone()),
        _ => Ok(()),
    }
}

/// host2 has come back alone from a power failure, and goes on without host1.
fn minority(state: LeaseState, disk: DiskState) -> World {
    let (mut world, _) = one_returns();
    report(&mut world, 2, state, |report| report.own.disk = disk);
    world.ask(2, Request::ProceedWithout { host: "host1".into(), origin: "a test".into() });
    world.pass(60_000);
    world
}

#[test]
fn a_minority_without_the_disk_cannot_end_the_lease() {
    let mut world = minority(LeaseState::NoDisk, DiskState::Stalled);
    let ends = [
        delete_disk(),
        set("lease-disk", "/dev/other"),
        set("lease-secret", &"f".repeat(32)),
        set("stonith-enabled", "false"),
    ];
    for edit in ends {
        let failure = change(&mut world, vec![edit.clone()]).expect_err(&format!("{edit:?}"));
        assert!(failure.message.contains("host2 cannot reach /dev/lease"), "{failure:?}");
        assert!(
            failure.hint.contains("start host1") && failure.hint.contains("--disk-is-gone"),
            "{failure:?}"
        );
        assert!(world.node(2).replica().cib().counts_on_lease());
    }
    assert_eq!(change(&mut world, vec![set("lease-timeout", "60s")]), Ok(()));
}

#[test]
fn the_statement_that_the_disk_is_gone_counts_for_one_change() {
    let mut world = minority(LeaseState::NoDisk, DiskState::Stalled);
    let statement = || set("have-lease", "disk-is-gone");
    assert_eq!(change(&mut world, vec![statement()]), Ok(()));
    assert!(change(&mut world, vec![delete_disk()]).is_err());

    assert_eq!(change(&mut world, vec![delete_disk(), statement()]), Ok(()));
    world.until("the lease is off", |world| order(world, 2).setup == Setup::Off);
    assert_eq!(world.node(2).replica().cib().configured_property("have-lease"), None);
}

#[test]
fn a_minority_with_the_disk_and_a_majority_without_it_end_the_lease() {
    let mut majority = active();
    (1..=2).for_each(|host| report_disk(&mut majority, host, DiskState::Stalled));
    for mut world in [majority, minority(LeaseState::Excluded, DiskState::Working)] {
        assert_eq!(change(&mut world, vec![delete_disk()]), Ok(()));
        world.until("the lease is off", |world| order(world, 2).setup == Setup::Off);
    }
}
