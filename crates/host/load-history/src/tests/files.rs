//! Damaged files, a full disk, and the limits.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::time::Duration;

use super::*;
use crate::ring::{self, FILE_BYTES};

fn ring_files(host: &Host) -> usize {
    fs::read_dir(&host.history.rings).map_or(0, Iterator::count)
}

fn is_incomplete(host: &Host) -> bool {
    host.read(&ReadLoad { series: web(), span: Span::Hour, now: START }).is_incomplete
}

#[test]
fn a_torn_row_or_journal_record_is_a_gap() {
    let host = Host::new();
    host.store("host1", &samples(START..START + 30, 5.0));
    let file = File::options().write(true).open(host.history.ring(web(), "host1")).expect("opened");
    file.write_all_at(&[0x41; 7], ring::offset(Span::Hour, START + 10) + 4).expect("written");
    host.record("host1", &samples(START + 30..START + 40, 6.0));
    let mut journal = File::options().append(true).open(host.history.journal("host1", true)).expect("opened");
    journal.write_all(&[web().0.to_le_bytes(); 7].concat()).expect("a bad record, and part of another");
    host.record("host1", &samples(START + 50..START + 60, 7.0));
    assert_eq!(
        cpu(&host.chart(Span::Hour, START + 50)),
        [Some(5.0), None, Some(5.0), Some(6.0), None, Some(7.0)]
    );
}

#[test]
fn a_garbage_file_is_replaced_and_one_of_a_newer_release_is_kept() {
    let host = Host::new();
    host.store("host1", &samples(START..START + 30, 5.0));
    let path = host.history.ring(web(), "host1");
    let good = fs::read(&path).expect("read");
    let with_header = |header: Vec<u8>| [&header[..], &good[ring::RECORD_BYTES..]].concat();
    let noise = (0..FILE_BYTES).map(|at| crate::record::hash(&at.to_le_bytes()) as u8).collect();
    let of_another_series = with_header(ring::header(1, SeriesId::of_cluster(), START));
    for garbage in [Vec::new(), vec![0; good.len()], noise, good[..4096].to_vec(), of_another_series] {
        fs::write(&path, garbage).expect("written");
        assert_eq!(host.chart(Span::Hour, START + 40).since, None);
        host.store("host1", &samples(START + 40..START + 50, 6.0));
        assert_eq!(cpu(&host.chart(Span::Hour, START + 40)), [Some(6.0)]);
    }
    let newer = with_header(ring::header(2, web(), START));
    fs::write(&path, &newer).expect("written");
    host.record("host1", &samples(START + 50..START + 60, 7.0));
    host.history.flush_with(ROOMY, SystemTime::now()).expect_err("it cannot be stored");
    assert!(fs::read(&path).expect("read") == newer);
    assert_eq!(cpu(&host.chart(Span::Hour, START + 50)), [Some(7.0)]);
}

#[test]
fn nothing_is_written_while_space_is_low_and_the_last_minutes_stay_readable() {
    let host = Host::new();
    let flush = |free_bytes| host.history.flush_with(Space { free_bytes, ..ROOMY }, SystemTime::now());
    host.record("host1", &samples(START..START + 10, 1.0));
    flush(256 << 20).expect_err("a new file would take from the reserve");
    assert_eq!(ring_files(&host), 0);
    flush(300 << 20).expect("there is room again");
    let stored = fs::read(host.history.ring(web(), "host1")).expect("a file");
    for (at, value) in [(START + 10, 2.0), (START + 20, 3.0)] {
        host.record("host1", &[sample(web(), at, value)]);
        flush(255 << 20).expect_err("space is low");
    }
    assert!(fs::read(host.history.ring(web(), "host1")).expect("a file") == stored && is_incomplete(&host));
    let expected = [Some(1.0), None, Some(3.0)];
    assert_eq!(cpu(&host.chart(Span::Hour, START + 20)), expected, "only one journal is kept");
    flush(300 << 20).expect("there is room again");
    assert!(cpu(&host.chart(Span::Hour, START + 20)) == expected && !is_incomplete(&host));
}

#[test]
fn a_write_error_loses_nothing_before_the_next_flush() {
    let host = Host::new();
    fs::write(&host.history.rings, "a file in the folder's place").expect("written");
    host.record("host1", &samples(START..START + 10, 1.0));
    host.history.flush_with(ROOMY, SystemTime::now()).expect_err("nothing can be created");
    fs::remove_file(&host.history.rings).expect("removed");
    host.history.flush().expect("flushed");
    assert_eq!((ring_files(&host), cpu(&host.chart(Span::Hour, START))), (1, vec![Some(1.0)]));
}

#[test]
fn the_files_of_deleted_vms_make_room_but_those_in_use_do_not() {
    let host = Host::new();
    let three_files = Space { total_bytes: 35 * FILE_BYTES, free_bytes: 30 * FILE_BYTES };
    let path = |name: &str| host.history.ring(SeriesId::of_vm_name(name), "host1");
    let store = |names: &[&str]| {
        let samples: Vec<_> =
            names.iter().map(|name| sample(SeriesId::of_vm_name(name), START, 1.0)).collect();
        host.record("host1", &samples);
        host.history.flush_with(three_files, SystemTime::now())
    };
    store(&["used", "stopped", "deleted"]).expect("they fit");
    store(&["used", "new"]).expect_err("all files are in use");
    assert!(!path("new").exists() && is_incomplete(&host));
    for (name, days) in [("stopped", 2), ("deleted", 30)] {
        let changed = SystemTime::now() - Duration::from_secs(days * u64::from(DAY));
        File::open(path(name)).and_then(|file| file.set_modified(changed)).expect("set");
    }
    store(&["used", "new"]).expect("one makes room");
    assert_eq!(
        ["used", "stopped", "deleted", "new"].map(|name| path(name).exists()),
        [true, true, false, true]
    );
    assert_eq!(ring_files(&host), 3);
}

#[test]
fn copies_are_limited_and_name_no_path() {
    let host = Host::new();
    for name in ["", "../store/cib", "a\0b", &"x".repeat(201)] {
        host.history.record(name, &samples(START..START + 10, 1.0)).expect_err("no host's name");
    }
    let accepted = (0..20).filter(|number| host.history.record(&format!("host{number}"), &[]).is_ok());
    assert_eq!(accepted.count(), 8);
    host.history.record("host1", &vec![sample(web(), START, 1.0); 100_000]).expect_err("too large");
    let nonsense = [f32::INFINITY, -1.0, f32::NAN].map(|value| sample(web(), START, value));
    host.store("host1", &nonsense);
    assert_eq!(cpu(&host.chart(Span::Day, START)), [None]);
}
