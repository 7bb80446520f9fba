//! Checks of the lease and of the watchdogs that the cluster relies on, and the reaction to each kind of failure.

use hafen_operations::self_fencing::outages;
use hafen_operations::{Urgency, timings_out_of_range, zero_watchdog_timeout};

use crate::{CheckInput, CheckResults, Level, Topic, detection};

/// The kinds of problems with the disk itself. They also break the link through it, so their topic comes before the links'.
const DISK_PROBLEMS: [&str; 2] = ["lease-header", "lease-disk"];

pub(crate) fn judge(situation: &CheckInput, lines: &mut CheckResults) {
    let (Some(cib), Some(conf), Some(daemon)) = (&situation.cib, &situation.conf, &situation.daemon) else {
        return;
    };
    for problem in &daemon.lease {
        let level = if problem.urgency <= Urgency::Stuck { Level::Error } else { Level::Warning };
        let topic = if DISK_PROBLEMS.contains(&problem.kind) { Topic::Cluster } else { Topic::Fencing };
        lines.add(topic, level, problem.text(), &problem.fix);
    }
    for (what, fix) in &daemon.weaknesses {
        lines.warning(Topic::Fencing, what, fix);
    }
    for one in timings_out_of_range(cib) {
        lines.warning(Topic::Fencing, one.warning(), "Correct it with `hafen crm configure edit`");
    }
    if let Some(what) = zero_watchdog_timeout(cib) {
        lines.error(Topic::Protection, what, "Run `hafen fence change watchdog watchdog-timeout=5s`");
    }
    if let Some(disk) = cib.lease_disk().filter(|_| cib.counts_on_lease() && daemon.lease.is_empty()) {
        lines.ok_unless_reported(Topic::Fencing, format!("the hosts renew their leases on {disk}"));
    }
    for outage in outages(cib, detection::ring_facts(conf), daemon.lease_facts, &daemon.fencings) {
        let level = if outage.hint.is_empty() { Level::Ok } else { Level::Advice };
        lines.add(Topic::SinglePoint, level, outage.text(), outage.hint);
    }
}
