//! Shell: no state of the ownership ledger has two copies.

use hafen_ownership::LostSites;
use hafen_simulation::enumeration::{Kind, Model};

fn holds(kind: Kind, names: usize, in_flight: usize) {
    let mut model = Model::new(kind, names, in_flight, LostSites::MayHaveAll);
    let states = model.explore().unwrap_or_else(|hosts| panic!("{hosts}"));
    println!("{states} states");
    assert!(states > 1_000, "the model has stopped moving");
}

#[test]
fn a_vm_never_runs_twice() {
    holds(Kind::OneVm, 1, 1);
}

#[test]
fn two_instances_are_never_promoted() {
    holds(Kind::Promotable, 1, 1);
}

#[test]
fn two_instances_of_a_unique_clone_are_never_promoted() {
    holds(Kind::UniqueClone, 2, 1);
}

#[test]
fn two_copies_are_found_if_lost_hosts_count_as_last_known() {
    for kind in [Kind::OneVm, Kind::Promotable] {
        assert!(Model::new(kind, 1, 2, LostSites::AsLastKnown).explore().is_err());
    }
}

#[test]
fn full_a_vm_never_runs_twice_under_two_names() {
    holds(Kind::OneVm, 2, 1);
}

#[test]
fn full_a_vm_never_runs_twice_with_operations_that_overlap() {
    holds(Kind::OneVm, 1, 2);
}

#[test]
fn full_two_instances_are_never_promoted_with_operations_that_overlap() {
    holds(Kind::Promotable, 1, 2);
}
