//! Measures what Hafen uses on the steady host after each round, and judges the trend.

use std::collections::BTreeMap;
use std::fs;

use super::{STEADY_HOST, Writer};

/// The files of the store that grow until they reach a limit, which takes longer than a soak.
const HISTORIES: &str =
    "--exclude=events.jsonl* --exclude=changes.jsonl* --exclude=pengine --exclude=load --exclude=tasks.json";
const SERVICES: [&str; 2] = ["daemon", "executor"];

/// The numbers of events and of ended tasks that a daemon keeps in memory.
const EVENTS_KEPT: u64 = 4096;
const TASKS_KEPT: usize = 500;

/// Fills the daemon's lists of events and tasks. Daily work takes the whole soak for that, which would hide a leak.
pub(super) fn fill_histories(writer: &Writer) {
    let changes =
        "for value in $(seq 7); do hafen crm_attribute -t rsc_defaults -n note -v $value || exit; done";
    for _ in 0..TASKS_KEPT {
        writer.run(
            STEADY_HOST,
            &format!("hafen node drain host1 --yes && hafen node online host1 --yes && {changes}"),
        );
    }
    let events = number(&writer.run(STEADY_HOST, "cat /var/lib/hafen/events.jsonl* | wc -l"));
    assert!(events >= EVENTS_KEPT, "{events} events");
}

/// The samples of one quantity.
#[derive(Default)]
struct Series {
    values: Vec<u64>,
    /// The growth that counts as flat, or `None` if the quantity is only reported.
    tolerance: Option<u64>,
}

impl Series {
    /// Returns the median of each quarter of the run.
    fn quarters(&self) -> [u64; 4] {
        [0, 1, 2, 3].map(|quarter| {
            let count = self.values.len();
            let mut part = self.values[quarter * count / 4..(quarter + 1) * count / 4].to_vec();
            part.sort_unstable();
            part.get(part.len() / 2).copied().unwrap_or(0)
        })
    }

    /// The first quarter is left out, because caches fill in it.
    fn has_grown(&self) -> bool {
        let [_, second, _, last] = self.quarters();
        self.tolerance.is_some_and(|tolerance| last > second + tolerance)
    }
}

pub(super) struct Usage {
    processes: [u32; 2],
    series: BTreeMap<String, Series>,
}

impl Usage {
    pub(super) fn new(writer: &Writer) -> Self {
        let first =
            |name| writer.processes(STEADY_HOST, &["hafen", name]).into_iter().min().expect("it runs");
        Self { processes: SERVICES.map(first), series: BTreeMap::new() }
    }

    pub(super) fn measure(&mut self, writer: &Writer) {
        let mut samples = Vec::new();
        for (service, pid) in SERVICES.into_iter().zip(self.processes) {
            let status = fs::read_to_string(format!("/proc/{pid}/status")).expect("it has not restarted");
            let field = |name: &str| number(status.split_once(name).expect("a field").1);
            let descriptors = fs::read_dir(format!("/proc/{pid}/fd")).expect("it runs").count() as u64;
            samples.push((format!("{service} KiB"), field("RssAnon:"), Some(4096)));
            samples.push((format!("{service} threads"), field("Threads:"), Some(2)));
            samples.push((format!("{service} descriptors"), descriptors, Some(2)));
        }
        let size = |arguments: &str| {
            number(&writer.try_run(STEADY_HOST, &format!("du -skc {arguments} | tail -n 1")))
        };
        samples.push(("store KiB".to_owned(), size("/var/lib/hafen"), None));
        samples.push((
            "store without histories KiB".to_owned(),
            size(&format!("{HISTORIES} /var/lib/hafen")),
            Some(256),
        ));
        samples.push(("/run/hafen KiB".to_owned(), size("/run/hafen*"), Some(1024)));
        let files =
            writer.run(STEADY_HOST, &format!("find {} {} -type f | wc -l", writer.pool(0), writer.pool(1)));
        // Each VM has up to two snapshots.
        samples.push(("files in the pools".to_owned(), number(&files), Some(6)));
        println!("    {:?}", samples.iter().map(|(_, value, _)| value).collect::<Vec<_>>());
        for (name, value, tolerance) in samples {
            self.series.entry(name).or_insert(Series { tolerance, ..Series::default() }).values.push(value);
        }
    }

    pub(super) fn assert_flat(&self) {
        self.series
            .iter()
            .for_each(|(name, series)| println!("{name}, by quarters: {:?}", series.quarters()));
        let grown = self.series.iter().filter(|(_, series)| series.has_grown());
        assert_eq!(grown.map(|(name, _)| name.as_str()).collect::<Vec<_>>(), [""; 0], "these have grown");
    }
}

fn number(text: &str) -> u64 {
    text.split_whitespace().next().and_then(|word| word.parse().ok()).expect("a number")
}

#[test]
fn a_leak_counts_as_growth_and_a_peak_does_not() {
    let has_grown = |values: Vec<u64>| Series { values, tolerance: Some(2) }.has_grown();
    assert!(has_grown((0..12).collect()));
    assert!(!has_grown(vec![0, 1, 5, 9, 9, 9, 9, 9, 9, 9, 50, 10]));
}
