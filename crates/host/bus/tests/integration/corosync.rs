//! Runs the bus conformance tests against the `corosync` engine, with each real Corosync in its own namespaces.
#![cfg(feature = "corosync")]

mod failures;
mod net;
mod peers;

use hafen_bus_model::conformance::{HOSTS, SCRIPTS, storm};
use net::{Net, NetSettings, unable};
use peers::Peers;

fn three() -> Peers {
    Peers::new(Net::new(NetSettings::hosts(HOSTS)))
}

fn script(name: &str) {
    if unable() {
        return;
    }
    let (_, script) = SCRIPTS.iter().find(|(other, _)| *other == name).expect("such a script");
    let mut cluster = three();
    if let Err(error) = script(&mut cluster) {
        panic!("{name}: {error}\n{}", cluster.net.logs());
    }
}

/// Defines one test per conformance script, and a test that no script is missing.
macro_rules! scripts {
    ($($name:ident),*) => {
        $(#[test] fn $name() { script(stringify!($name)); })*
        #[test]
        fn all_scripts_are_here() {
            let here = [$(stringify!($name)),*];
            assert_eq!(here.to_vec(), SCRIPTS.iter().map(|(name, _)| *name).collect::<Vec<_>>());
        }
    };
}

scripts!(
    one_after_the_other,
    messages_of_all_in_one_order,
    a_lost_process_and_a_lost_host_are_distinguished,
    leaving_in_good_order,
    partition_and_merge,
    a_reboot_is_never_hidden,
    streams_reach_one_member,
    longest_messages_and_garbage
);

#[test]
fn a_storm_holds() {
    if unable() {
        return;
    }
    let seed = std::env::var("HAFEN_STORM_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(1);
    let steps = std::env::var("HAFEN_STORM_STEPS").ok().and_then(|steps| steps.parse().ok()).unwrap_or(150);
    let mut cluster = three();
    if let Err(error) = storm(&mut cluster, seed, steps) {
        panic!("seed {seed}: {error}\n{}", cluster.net.logs());
    }
}
