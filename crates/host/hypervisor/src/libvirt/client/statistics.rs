//! Reads the network and disk counters of libvirt's QEMU domains, without disturbing a VM or libvirtd.
//!
//! One bulk call returns all states and network counters, and asks no QEMU. The bulk call's disk statistics are not used: they make
//! QEMU read the size of each image, so a dead share with only an ISO file would freeze a healthy VM. The call for one domain
//! reads only QEMU's counters.
//!
//! That call is most of libvirtd's cost, so a domain whose disks are idle is asked less often.
//!
//! A call to a hung QEMU occupies one of libvirtd's few workers until QEMU answers, even after its connection is closed. So such a
//! connection is kept, and its domain is skipped until the reply has come.

use std::collections::BTreeMap;
use std::time::Duration;

use hafen_sys::Deadline;

use super::{Client, Domain};
use crate::libvirt::QEMU_URI;
use crate::libvirt::wire::{Arguments, CallError, Reply};

const BLOCK_STATS_FLAGS: u32 = 243;
const GET_ALL_DOMAIN_STATS: u32 = 344;

const STATS_STATE: u32 = 1;
const STATS_INTERFACE: u32 = 16;
const ONLY_ACTIVE: u32 = 1;
const STATE_RUNNING: u64 = 1;
/// The protocol's limit of disk counters in one reply.
const DISK_COUNTERS_MAXIMUM: u32 = 16;

const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// Limit of unanswered calls for disk counters. By default, libvirtd has 20 workers.
const STALLED_MAXIMUM: usize = 2;
/// Limit of the samples in a row that repeat the counters of idle disks.
const REPEATS_MAXIMUM: u32 = 5;

/// Numbers by libvirt's names, such as `rd_bytes` or `net.0.rx.bytes`.
type Numbers = BTreeMap<String, u64>;

/// The counters of a domain.
#[derive(Debug, Default)]
pub struct DomainCounters {
    general: Numbers,
    disks: Numbers,
}

impl DomainCounters {
    /// Returns the bytes of all interfaces, as the guest sees them. `direction` is `rx` or `tx`.
    pub fn network_bytes(&self, direction: &str) -> Option<u64> {
        let suffix = format!(".{direction}.bytes");
        let counters =
            self.general.iter().filter(|(name, _)| name.starts_with("net.") && name.ends_with(&suffix));
        counters.map(|(_, bytes)| *bytes).reduce(u64::saturating_add)
    }

    /// Returns the sum of a counter, such as `wr_bytes`, over all disks.
    pub fn disks(&self, name: &str) -> Option<u64> {
        self.disks.get(name).copied()
    }
}

/// QEMU's last answer about the disks in one run of a domain.
#[derive(Default)]
struct LastAnswer {
    run: u32,
    disks: Numbers,
    /// The kernel's count of the process's I/O just before the answer.
    process_bytes: Option<u64>,
    /// The number of samples that may still repeat it.
    repeats_left: u32,
    /// Whether the disks have had I/O that the kernel did not count, as from the page cache or on Ceph.
    has_hidden_io: bool,
}

impl LastAnswer {
    /// Returns the counters again, if the disks were idle and the process has done no I/O since.
    fn repeat(&mut self, process_bytes: Option<u64>) -> Option<Numbers> {
        self.repeats_left =
            self.repeats_left.checked_sub(1).filter(|_| process_bytes == self.process_bytes)?;
        Some(self.disks.clone())
    }

    fn record(&mut self, disks: &Numbers, process_bytes: Option<u64>) {
        let is_idle = *disks == self.disks;
        self.has_hidden_io |= !is_idle && !self.disks.is_empty() && process_bytes == self.process_bytes;
        let may_repeat = is_idle && !self.has_hidden_io && process_bytes.is_some();
        self.repeats_left = if may_repeat { REPEATS_MAXIMUM } else { 0 };
        self.disks.clone_from(disks);
        self.process_bytes = process_bytes;
    }
}

/// The reader of counters. It remembers the calls that libvirtd has not answered yet.
#[derive(Default)]
pub struct Statistics {
    stalled_bulk_call: Option<Client>,
    /// By domain name.
    stalled: BTreeMap<String, Client>,
    answers: BTreeMap<String, LastAnswer>,
}

impl Statistics {
    /// Returns the counters of the named domains, as far as libvirtd reports them. No call begins after the deadline.
    /// Each name comes with the bytes that its process has read from and written to storage, if those are known.
    pub fn read(
        &mut self,
        names: &BTreeMap<&str, Option<u64>>,
        deadline: Deadline,
    ) -> BTreeMap<String, DomainCounters> {
        self.read_from(
            || Client::open(QEMU_URI, Deadline::after(CALL_TIMEOUT)).ok(),
            names,
            CALL_TIMEOUT,
            deadline,
        )
    }

    fn read_from(
        &mut self,
        mut open: impl FnMut() -> Option<Client>,
        names: &BTreeMap<&str, Option<u64>>,
        timeout: Duration,
        deadline: Deadline,
    ) -> BTreeMap<String, DomainCounters> {
        self.stalled_bulk_call.take_if(|client| client.0.has_input());
        self.stalled.retain(|_, client| !client.0.has_input());
        self.answers.retain(|name, _| names.contains_key(name.as_str()));
        let mut counters = BTreeMap::new();
        if names.is_empty() || self.stalled_bulk_call.is_some() {
            return counters;
        }
        let Some(mut client) = open() else { return counters };
        let (domains, mut connection) = match client.until(Deadline::after(timeout)).all_statistics() {
            Ok(domains) => (domains, Some(client)),
            Err(error) => {
                self.stalled_bulk_call = matches!(error, CallError::Silent).then_some(client);
                return counters;
            }
        };
        for (domain, general) in domains {
            let Some(&process_bytes) = names.get(domain.name.as_str()) else { continue };
            let last = self.answers.entry(domain.name.clone()).or_default();
            if last.run != domain.id() {
                *last = LastAnswer { run: domain.id(), ..LastAnswer::default() };
            }
            // A domain that starts or arrives is paused, and a call would wait for the end of that.
            let may_ask = general.get("state.state") == Some(&STATE_RUNNING)
                && !self.stalled.contains_key(&domain.name)
                && self.stalled.len() < STALLED_MAXIMUM
                && !deadline.has_passed();
            let mut disks = Numbers::new();
            if may_ask && let Some(same) = last.repeat(process_bytes) {
                disks = same;
            } else if may_ask && let Some(mut client) = connection.take().or_else(&mut open) {
                match client.until(Deadline::after(timeout)).disk_statistics(&domain) {
                    Ok(numbers) => {
                        last.record(&numbers, process_bytes);
                        (disks, connection) = (numbers, Some(client));
                    }
                    Err(CallError::Refused { .. }) => connection = Some(client),
                    Err(CallError::Silent) => drop(self.stalled.insert(domain.name.clone(), client)),
                    Err(CallError::Dead(_) | CallError::Garbled) => {}
                }
            }
            counters.insert(domain.name, DomainCounters { general, disks });
        }
        counters
    }
}

impl Client {
    fn all_statistics(&mut self) -> Result<Vec<(Domain, Numbers)>, CallError> {
        let all_domains = Arguments::default().length(0);
        let arguments = all_domains.number(STATS_STATE | STATS_INTERFACE).number(ONLY_ACTIVE);
        let mut reply = self.0.call(GET_ALL_DOMAIN_STATS, arguments)?;
        (0..reply.number()?).map(|_| Ok((Domain::read(&mut reply)?, numbers(&mut reply)?))).collect()
    }

    pub(super) fn disk_statistics(&mut self, domain: &Domain) -> Result<Numbers, CallError> {
        let all_disks = domain.arguments().text("");
        numbers(&mut self.0.call(BLOCK_STATS_FLAGS, all_disks.number(DISK_COUNTERS_MAXIMUM).number(0))?)
    }
}

/// Reads a list of typed parameters, and keeps the integers that are not negative.
fn numbers(reply: &mut Reply) -> Result<Numbers, CallError> {
    let mut numbers = Numbers::new();
    for _ in 0..reply.number()? {
        let name = reply.text()?;
        // The types are int, unsigned, long, unsigned long, double, boolean and string.
        let number = match reply.number()? {
            1 => Some(reply.number()?).filter(|number| i32::try_from(*number).is_ok()).map(u64::from),
            2 | 6 => Some(u64::from(reply.number()?)),
            3 => Some(reply.long()?).filter(|number| i64::try_from(*number).is_ok()),
            4 => Some(reply.long()?),
            5 => reply.long().map(|_| None)?,
            7 => reply.text().map(|_| None)?,
            _ => return Err(CallError::Garbled),
        };
        numbers.extend(number.map(|number| (name, number)));
    }
    Ok(numbers)
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::os::unix::net::UnixStream;
    use std::sync::{Arc, Mutex};

    use super::*;
    use crate::libvirt::wire::Wire;

    /// The connections whose call hangs.
    type Hung = Arc<Mutex<Vec<UnixStream>>>;

    const DOMAINS: [(&str, u32); 5] = [("hung1", 1), ("fine1", 1), ("pause", 3), ("hung2", 1), ("hung3", 1)];

    fn body(procedure: u32) -> Arguments {
        if procedure == BLOCK_STATS_FLAGS {
            let counters = Arguments::default().length(2).text("wr_bytes").number(3).long(512);
            return counters.text("errs").number(3).long(u64::MAX).number(2);
        }
        DOMAINS.iter().fold(Arguments::default().length(DOMAINS.len()), |all, (name, state)| {
            let record = all.text(name).raw(&[0; 16]).number(1).length(4);
            let record = record.text("state.state").number(1).number(*state);
            let record = record.text("net.0.name").number(7).text("vnet0");
            record.text("net.0.rx.bytes").number(4).long(3).text("net.1.rx.bytes").number(4).long(4)
        })
    }

    /// Acts as a libvirtd that never answers for the domains named `hung…`.
    fn serve(mut stream: UnixStream, hung: &Hung) -> std::io::Result<()> {
        loop {
            let mut header = [0; 28];
            stream.read_exact(&mut header)?;
            let field = |at: usize| u32::from_be_bytes(header[4 * at..][..4].try_into().expect("four bytes"));
            let mut arguments = vec![0; field(0) as usize - 28];
            stream.read_exact(&mut arguments)?;
            if arguments.get(4..8) == Some(&b"hung"[..]) {
                hung.lock().expect("not poisoned").push(stream);
                return Ok(());
            }
            let body = body(field(3)).into_bytes();
            let head = [field(1), field(2), field(3), 1, field(5), 0].into_iter();
            let head = head.fold(Arguments::default().length(28 + body.len()), Arguments::number);
            stream.write_all(&head.raw(&body).into_bytes())?;
        }
    }

    #[test]
    fn only_disks_that_the_kernel_shows_idle_are_asked_less_often() {
        // Each sample has the disks' bytes and the process's. Asserts that none is wrong, and returns the number of calls.
        let calls = |samples: &[(u64, Option<u64>)]| {
            let (mut last, mut calls) = (LastAnswer::default(), 0);
            for &(bytes, process_bytes) in samples {
                let disks = Numbers::from([("wr_bytes".to_owned(), bytes)]);
                if let Some(same) = last.repeat(process_bytes) {
                    assert_eq!(same, disks);
                } else {
                    last.record(&disks, process_bytes);
                    calls += 1;
                }
            }
            calls
        };
        let (idle, busy, hidden) = ((1, Some(1)), (2, Some(2)), (2, Some(1)));
        assert_eq!(calls(&[idle; 14]), 4);
        assert_eq!(calls(&[idle, idle, idle, busy]), 3);
        assert_eq!(calls(&[idle, hidden, hidden, hidden]), 4);
        assert_eq!(calls(&[(1, None); 4]), 4);
    }

    #[test]
    fn hung_domains_occupy_few_workers_and_leave_gaps() {
        let (hung, mut statistics) = (Hung::default(), Statistics::default());
        let mut read = |names: &[&str]| {
            let open = || {
                let ((ours, theirs), hung) = (UnixStream::pair().ok()?, Arc::clone(&hung));
                std::thread::spawn(move || serve(theirs, &hung));
                Some(Client(Wire::new(ours, Deadline::after(Duration::ZERO))))
            };
            let names = names.iter().map(|name| (*name, None)).collect();
            statistics.read_from(open, &names, CALL_TIMEOUT, Deadline::after(Duration::from_secs(600)))
        };
        let waiting = || hung.lock().expect("not poisoned").len();
        for _ in 0..2 {
            let counters = read(&["hung1", "fine1", "pause"]);
            assert_eq!(
                counters.values().map(|one| one.disks("wr_bytes")).collect::<Vec<_>>(),
                [Some(512), None, None]
            );
            assert_eq!(counters["fine1"].disks("errs"), None, "a negative number is no figure");
            assert_eq!(["rx", "tx"].map(|way| counters["hung1"].network_bytes(way)), [Some(7), None]);
            assert_eq!(waiting(), 1, "a hung domain is asked once");
        }
        assert_eq!(read(&DOMAINS.map(|domain| domain.0)).len(), DOMAINS.len());
        assert_eq!(waiting(), STALLED_MAXIMUM);
        assert_eq!(read(&["fine1"])["fine1"].disks("wr_bytes"), None);
        hung.lock().expect("not poisoned").clear();
        assert_eq!(read(&["fine1"])["fine1"].disks("wr_bytes"), Some(512), "the workers are free again");
    }
}
