//! Fixtures, and the tests of the whole path from a sample to a chart.

mod files;
mod measuring;

use std::time::SystemTime;

use hafen_vm_config::{WatchedVm, pack};

use crate::history::Space;
use crate::*;

/// A midnight, so that a row of each span begins there.
const START: u32 = 1_800_057_600;
const HOUR: u32 = 3600;
const DAY: u32 = 24 * HOUR;
const ROOMY: Space = Space { total_bytes: 100 << 30, free_bytes: 50 << 30 };

struct Host {
    history: History,
    folder: tempfile::TempDir,
}

fn web() -> SeriesId {
    SeriesId::of_vm_name("web")
}

fn sample(series: SeriesId, at: u32, cpu: f32) -> Sample {
    Sample { series, at, values: [Some(cpu), Some(1e9), None, None, None, None, None] }
}

fn samples(times: std::ops::Range<u32>, cpu: f32) -> Vec<Sample> {
    times.step_by(10).map(|at| sample(web(), at, cpu)).collect()
}

impl Host {
    fn new() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let [run, store] = ["run", "store"].map(|name| folder.path().join(name));
        [&run, &store].into_iter().for_each(|path| std::fs::create_dir(path).expect("created"));
        let history = History::new(&run, &store);
        history.prepare().expect("prepared");
        Self { history, folder }
    }

    fn record(&self, host: &str, samples: &[Sample]) {
        self.history.record(host, samples).expect("recorded");
    }

    fn store(&self, host: &str, samples: &[Sample]) {
        self.record(host, samples);
        self.history.flush_with(ROOMY, SystemTime::now()).expect("flushed");
    }

    /// Reads as the host service does.
    fn read(&self, call: &ReadLoad) -> LoadReply {
        History::of_daemon(&self.folder.path().join("run")).read(call)
    }

    fn chart(&self, span: Span, now: u32) -> Chart {
        merged(&[self], span, now)
    }
}

fn merged(hosts: &[&Host], span: Span, now: u32) -> Chart {
    let call = ReadLoad { series: web(), span, now };
    Chart::merge(&call, &hosts.iter().map(|host| host.read(&call)).collect::<Vec<_>>())
}

fn cpu(chart: &Chart) -> Vec<Option<f32>> {
    chart.rows.iter().map(|row| row.and_then(|row| row.cell(Metric::Cpu)).map(|cell| cell.average)).collect()
}

#[test]
fn a_gap_is_not_zero_and_a_flush_changes_no_chart() {
    let host = Host::new();
    host.record("host1", &[sample(web(), START, 0.0), sample(web(), START + 30, 8.0)]);
    let charts = || Span::ALL.map(|span| host.chart(span, START + 45));
    let before = charts();
    assert_eq!(cpu(&before[0]), [Some(0.0), None, None, Some(8.0), None]);
    let day = before[1].rows[0].expect("a row");
    assert_eq!(day.cell(Metric::Cpu), Some(Cell { average: 4.0, maximum: 8.0, samples: 2 }));
    assert_eq!(day.cell(Metric::DiskRead), None, "it was not measured");
    assert!(!host.history.rings.exists(), "nothing is written to the disk before the flush");
    host.store("host1", &[]);
    assert_eq!(charts(), before);
    assert_eq!(before[3].present.map(|row| row.at), Some(START + 30));
    assert_eq!(host.chart(Span::Hour, START + 90).present, None, "the VM has stopped");
}

#[test]
fn the_history_follows_a_vm_and_outlives_its_host() {
    let (first, second) = (Host::new(), Host::new());
    first.store("host1", &samples(START..START + 150, 10.0));
    second.record("host1", &samples(START + 60..START + 150, 10.0));
    second.record("host2", &samples(START + 170..START + 240, 60.0));
    let now = START + 235;
    let hour = merged(&[&first, &second], Span::Hour, now);
    assert_eq!(cpu(&hour), [vec![Some(10.0); 15], vec![None; 2], vec![Some(60.0); 7]].concat());
    let period =
        |host: &str, from, to| HostPeriod { host: host.to_owned(), from: START + from, to: START + to };
    assert_eq!(hour.periods, [period("host1", 0, 150), period("host2", 170, 240)]);
    for hosts in [[&first, &second], [&second, &first]] {
        let day = merged(&hosts, Span::Day, now);
        let cells: Vec<_> = day.rows.iter().flatten().filter_map(|row| row.cell(Metric::Cpu)).collect();
        assert_eq!(
            cells,
            [(10.0, 10.0, 12), (45.0, 60.0, 10)].map(Cell::from),
            "a copy does not count twice"
        );
        assert_eq!(day.periods, [period("host1", 0, 120), period("host2", 120, 240)]);
    }
    assert_eq!(second.chart(Span::Hour, now).periods[0], period("host1", 60, 150), "host1 is dead");
}

#[test]
fn a_rename_keeps_the_series_and_a_new_vm_with_the_old_name_does_not_get_it() {
    let vm = |name: &str, uuid: &str| WatchedVm {
        id: name.to_owned(),
        agent: "ocf:hafen:libvirt".to_owned(),
        name: None,
        file: None,
        stored: Some(pack(&format!("<domain><name>{name}</name><uuid>{uuid}</uuid></domain>"))),
        state_dir: None,
    };
    assert_eq!(SeriesId::of_vm(&vm("web", "5d2c-01")), SeriesId::of_vm(&vm("shop", "5D2C01")));
    assert_ne!(SeriesId::of_vm(&vm("web", "5d2c-01")), SeriesId::of_vm(&vm("web", "5d2c-02")));
    assert_eq!(SeriesId::of_vm(&vm("web", "")), web());
    assert_ne!(SeriesId::of_host("web"), web());
    assert_eq!(crate::record::hash(b"a"), 0xaf63_dc4c_8601_ec8c, "stored files depend on this hash");
}

#[test]
fn a_young_series_is_shown_in_the_finest_span_that_holds_it() {
    let shortest = |span: Span, age: u32| span.shortest_for(START - age, START);
    assert_eq!([20, 2 * HOUR, 2 * DAY, 30 * DAY].map(|age| shortest(Span::Year, age)), Span::ALL);
    assert_eq!([shortest(Span::Day, 900 * DAY), shortest(Span::Hour, DAY)], [Span::Day, Span::Hour]);
    let empty = Host::new().chart(Span::Day, START);
    assert_eq!((empty.since, empty.rows), (None, vec![None]));
}

#[test]
fn a_generated_year_fills_the_rings_and_the_file_does_not_grow() {
    let host = Host::new();
    let (days, off) = (400, 300..303);
    // A sample every ten minutes: the day's number, and at noon a peak.
    let of_day = |day: u32| {
        let value = move |second: u32| if second == 12 * HOUR { 1000.0 } else { day as f32 };
        (0..DAY).step_by(600).map(move |second| sample(web(), START + day * DAY + second, value(second)))
    };
    for first in (0..days).step_by(20) {
        let running = (first..first + 20).filter(|day| !off.contains(day));
        host.store("host1", &running.flat_map(of_day).collect::<Vec<_>>());
        let file = std::fs::metadata(host.history.ring(web(), "host1")).expect("a file");
        assert_eq!(file.len(), 171_920);
    }
    let now = START + days * DAY - 1;
    let year = host.chart(Span::Year, now);
    assert_eq!((year.since, year.from, year.rows.len()), (Some(START), START + 34 * DAY, 732));
    for (day, halves) in (34..).zip(year.rows.chunks(2)) {
        let [morning, afternoon] = [halves[0], halves[1]].map(|row| row?.cell(Metric::Cpu));
        if off.contains(&day) {
            assert_eq!((morning, afternoon), (None, None));
            continue;
        }
        assert_eq!(morning, Some(Cell { average: day as f32, maximum: day as f32, samples: 72 }));
        let afternoon = afternoon.expect("a cell");
        assert!((afternoon.average - (71.0 * day as f32 + 1000.0) / 72.0).abs() < 0.01, "{afternoon:?}");
        assert_eq!(afternoon.maximum, 1000.0);
    }
    let filled = Span::ALL.map(|span| host.chart(span, now).rows.iter().flatten().count());
    assert_eq!(filled, [6, 144, 336, 726]);
    let later = Span::ALL.map(|span| host.chart(span, now + 8 * DAY).rows.iter().flatten().count());
    assert_eq!(later, [0, 0, 0, 710], "rows of an earlier turn are not taken for new ones");
}

#[test]
fn a_clock_that_jumps_costs_only_the_rows_that_it_hits() {
    let host = Host::new();
    host.store("host1", &samples(START..START + 600, 1.0));
    // Years ahead for a moment, and then in 1970.
    host.store("host1", &[sample(web(), START + 2000 * DAY + 100, 99.0), sample(web(), 200, 99.0)]);
    host.store("host1", &samples(START + 600..START + 700, 2.0));
    let hour = cpu(&host.chart(Span::Hour, START + 695));
    let count = |value: f32| hour.iter().filter(|one| **one == Some(value)).count();
    assert_eq!([count(1.0), count(2.0), count(99.0)], [58, 10, 0]);
    // Set back by five minutes: the present replaces what had been recorded for this time.
    for flush in [Host::record, Host::store] {
        flush(&host, "host1", &samples(START + 400..START + 420, 3.0));
        let chart = host.chart(Span::Hour, START + 415);
        assert!(cpu(&chart).ends_with(&[Some(1.0), Some(3.0), Some(3.0)]));
        assert_eq!(chart.present.and_then(|row| row.cell(Metric::Cpu)).map(|cell| cell.average), Some(3.0));
    }
    for now in [0, u32::MAX] {
        assert!(Span::ALL.iter().all(|span| host.chart(*span, now).rows.len() <= span.rows() as usize));
    }
}
