use super::*;
use crate::{BridgeTarget, StorageSample, StorageTarget};

/// A tracker with one pool and one bridge, which gets a sample each second.
#[derive(Default)]
struct Host {
    tracker: Tracker,
    now_ms: u64,
}

impl Host {
    fn sample(&mut self, seconds: u64, samples: &Samples) -> HealthReport {
        let bridge = BridgeTarget { device: "br0".to_owned(), is_libvirt_network: false, vlan: None };
        let inventory = Inventory {
            storage: [("san".to_owned(), StorageTarget::Lun { device: "/dev/mapper/san".to_owned() })].into(),
            bridges: [("br0".to_owned(), bridge)].into(),
            ..Inventory::default()
        };
        let sender = BridgeReading { sends_frames: true, ..BridgeReading::default() };
        let other = HealthReport { bridges: [("br0".to_owned(), sender)].into(), ..HealthReport::default() };
        let reports = (0..seconds).map(|_| {
            self.now_ms += 1_000;
            self.tracker.report(&inventory, samples, &[&other], self.now_ms)
        });
        reports.reduce(|_, last| last).expect("a report")
    }

    fn storage(&mut self, seconds: u64, state: StorageState) -> StorageReading {
        let storage = [("san".to_owned(), StorageSample { state, detail: "x".repeat(9_999) })].into();
        self.sample(seconds, &Samples { storage, ..Samples::default() }).storage["san"].clone()
    }

    fn bridge(&mut self, seconds: u64, uplink: Uplink, hears_hosts: bool) -> BridgeReading {
        let sample = BridgeSample { uplink, hears_hosts: Some(hears_hosts), hears_gateway: None };
        let bridges = [("br0".to_owned(), sample)].into();
        self.sample(seconds, &Samples { bridges, ..Samples::default() }).bridges["br0"].clone()
    }
}

#[test]
fn a_fault_of_storage_continues_when_its_kind_changes_and_ends_with_one_good_read() {
    let mut host = Host::default();
    host.storage(5, StorageState::Ok);
    host.storage(10, StorageState::Silent);
    let gone = host.storage(3, StorageState::Gone);
    assert_eq!((gone.for_ms, gone.failing_ms, gone.may_be_older), (2_000, SILENT_AFTER_MS + 12_000, false));
    assert_eq!(gone.detail.len(), DETAIL_MAXIMUM);
    assert!(host.storage(1, StorageState::Ok).is_troubled);
    assert_eq!(host.storage(1, StorageState::Gone).failing_ms, 0);
    assert!(!host.storage(10, StorageState::Ok).is_troubled);
}

#[test]
fn a_state_outlasts_a_short_gap_in_the_results_but_not_a_long_one() {
    let mut host = Host::default();
    host.storage(100, StorageState::Ok);
    assert_eq!(host.storage(5, StorageState::Unknown).state, StorageState::Unknown);
    assert_eq!(host.storage(1, StorageState::Ok).for_ms, 105_000);
    host.storage(11, StorageState::Unknown);
    assert_eq!(host.storage(1, StorageState::Ok).for_ms, 0);
    host.storage(11, StorageState::Unknown);
    assert!(host.storage(20, StorageState::Silent).may_be_older);
}

#[test]
fn a_short_gap_in_the_frames_and_a_bridge_that_is_created_late_are_no_faults() {
    let mut host = Host::default();
    assert!(host.bridge(60, Uplink::Missing, false).state.is_fault());
    assert!(!host.bridge(1, Uplink::Up, true).is_distrusted);
    assert_eq!(host.bridge(3, Uplink::Up, false).state, BridgeState::Unknown);
    assert_eq!(host.bridge(1, Uplink::Up, true).for_ms, 4_000);
    assert_eq!(host.bridge(4, Uplink::Up, false).state, BridgeState::Isolated);
    assert_eq!(host.bridge(1, Uplink::None, false).state, BridgeState::Internal);
}

#[test]
fn flaps_add_up_only_if_they_are_close_together() {
    for (up_seconds, is_distrusted) in [(5, true), (40, false)] {
        let mut host = Host::default();
        for _ in 0..3 {
            host.bridge(up_seconds, Uplink::Up, true);
            host.bridge(5, Uplink::Down, false);
        }
        assert_eq!(host.bridge(299, Uplink::Up, true).is_distrusted, is_distrusted);
        assert!(!host.bridge(1, Uplink::Up, true).is_distrusted);
    }
}

#[test]
fn the_silence_of_a_gateway_counts_from_its_last_answer() {
    let mut host = Host::default();
    host.bridge(5, Uplink::Up, true);
    let sample = BridgeSample { uplink: Uplink::Up, hears_hosts: Some(false), hears_gateway: Some(false) };
    let samples = Samples { bridges: [("br0".to_owned(), sample)].into(), ..Samples::default() };
    assert_eq!(host.sample(2, &samples).bridges["br0"].failing_ms, HEARD_FOR_MS + 1_000);
}
