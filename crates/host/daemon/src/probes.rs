//! Runs the process that probes this host's storage and bridges, and passes its results to the node.
//!
//! The process may hang or be killed. Its last results are then dropped, because an old `ok` could get another host fenced, and an
//! old `silent` this one.

use std::io;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use hafen_health::{BRIDGE_PROBES, BridgeProbe, Inventory, SAMPLES_EVERY_MS, Samples, StorageTarget};
use hafen_node::Node;
use hafen_node::history::runs_since;
use hafen_probes::Targets;
use hafen_site_config::Site;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::Command;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::config::DaemonConfig;

const INTERVAL: Duration = Duration::from_millis(SAMPLES_EVERY_MS);
/// The results are dropped if the process writes nothing for this long.
const STALE_AFTER: Duration = Duration::from_secs(3);
/// The process is replaced after this many such periods. The number doubles each time, because the old one may be unable to end.
const STALE_PERIODS_AT_FIRST: u32 = 10;
/// The pause before a process that has ended is started again.
const RESTART_PAUSE: Duration = Duration::from_secs(2);

pub(crate) struct Probes {
    cluster: String,
    host: String,
    targets: watch::Sender<Targets>,
    pub(crate) samples: watch::Receiver<Samples>,
    /// The inventory that the targets were made from.
    inventory: Arc<Inventory>,
    /// The digest of the configuration, and whether it makes this host one of a SAN.
    is_san_host: (String, bool),
    /// When the node next gets the samples, unless they change before.
    pub(crate) due: Instant,
}

impl Probes {
    /// Needs the runtime. The process is started only when there is something to probe.
    pub(crate) fn start(config: &DaemonConfig) -> Self {
        let ((targets, wanted), (results, samples)) =
            (watch::channel(Targets::default()), watch::channel(Samples::default()));
        tokio::spawn(supervise(command, wanted, results));
        let (cluster, host) = (config.cluster.clone(), config.host.clone());
        let (inventory, is_san_host) = Default::default();
        Self { cluster, host, targets, samples, inventory, is_san_host, due: Instant::now() }
    }

    /// Returns the samples if the node must get them now, and keeps the targets up to date.
    pub(crate) fn poll(&mut self, node: &Node, has_changed: bool) -> Option<Samples> {
        let now = Instant::now();
        if !has_changed && now < self.due && Arc::ptr_eq(&self.inventory, node.health_inventory()) {
            return None;
        }
        self.due = now + INTERVAL;
        self.inventory = Arc::clone(node.health_inventory());
        let targets = self.targets_of(node);
        if *self.targets.borrow() != targets {
            self.targets.send_replace(targets);
        }
        Some(self.samples.borrow_and_update().clone())
    }

    fn targets_of(&mut self, node: &Node) -> Targets {
        let (replica, inventory) = (node.replica(), &self.inventory);
        if inventory.storage.is_empty() && inventory.bridges.is_empty() {
            return Targets::default();
        }
        if self.is_san_host.0 != replica.digest() {
            let site = Site::stored(replica.cib()).ok().flatten();
            self.is_san_host =
                (replica.digest().to_owned(), site.is_some_and(|site| site.san_hosts.contains(&self.host)));
        }
        let histories = replica.hosts.get(&node.me().host).map(|record| &record.status.resources);
        let runs_here = |vm: &String| {
            histories.and_then(|all| all.get(vm)).and_then(|history| runs_since(history)).is_some()
        };
        let in_use = inventory
            .vms
            .iter()
            .filter(|(vm, _)| runs_here(vm))
            .flat_map(|(_, needs)| needs.storage.iter().cloned());
        let settings = BridgeProbe::all(replica.cib().property(BRIDGE_PROBES).unwrap_or_default());
        let bridges = inventory.bridges.iter().map(|(name, target)| {
            (name.clone(), (target.clone(), settings.get(name).copied().unwrap_or_default()))
        });
        let mut targets = Targets {
            cluster: self.cluster.clone(),
            host: self.host.clone(),
            others: replica
                .hosts
                .values()
                .map(|record| record.uname.clone())
                .filter(|name| *name != self.host)
                .collect(),
            storage: inventory.storage.clone(),
            in_use: in_use.collect(),
            bridges: bridges.collect(),
        };
        // The hosts of a SAN run no VMs, and do not log in to their own LUNs.
        if self.is_san_host.1 {
            targets.storage.retain(|_, target| !matches!(target, StorageTarget::Lun { .. }));
            targets.bridges.clear();
        }
        targets
    }
}

fn command() -> Command {
    // Even after an upgrade, this path is the daemon's own release.
    let mut command = Command::new("/proc/self/exe");
    command.arg0("hafen").arg("probes");
    command
}

/// Keeps a process running from the first targets on.
async fn supervise(
    command: fn() -> Command,
    mut targets: watch::Receiver<Targets>,
    samples: watch::Sender<Samples>,
) {
    let mut stale_periods = STALE_PERIODS_AT_FIRST;
    if targets.changed().await.is_err() {
        return;
    }
    while let Err(error) = converse(command(), &mut targets, &samples, stale_periods).await {
        tracing::warn!("the probes of storage and bridges start again: {error}");
        samples.send_replace(Samples::default());
        if error.kind() == io::ErrorKind::TimedOut {
            stale_periods = stale_periods.saturating_mul(2);
        }
        tokio::time::sleep(RESTART_PAUSE).await;
    }
}

/// Talks to one process until it fails, or the daemon ends.
async fn converse(
    mut command: Command,
    targets: &mut watch::Receiver<Targets>,
    samples: &watch::Sender<Samples>,
    stale_periods: u32,
) -> io::Result<()> {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let (mut input, output) = child.stdin.take().zip(child.stdout.take()).ok_or(io::ErrorKind::BrokenPipe)?;
    let write = async {
        loop {
            let line = serde_json::to_string(&*targets.borrow_and_update())? + "\n";
            input.write_all(line.as_bytes()).await?;
            if targets.changed().await.is_err() {
                return Ok::<_, io::Error>(());
            }
        }
    };
    let read = async {
        let (mut lines, mut last, mut periods) = (BufReader::new(output).lines(), Samples::default(), 0);
        while periods < stale_periods {
            let Ok(line) = timeout(STALE_AFTER, lines.next_line()).await else {
                periods += 1;
                samples.send_replace(Samples::default());
                continue;
            };
            let line = line?.ok_or(io::ErrorKind::UnexpectedEof)?;
            if !line.is_empty() {
                last = serde_json::from_str(&line)?;
            }
            if std::mem::take(&mut periods) > 0 || !line.is_empty() {
                samples.send_replace(last.clone());
            }
        }
        Err::<(), _>(io::Error::from(io::ErrorKind::TimedOut))
    };
    tokio::select! {
        ended = write => ended,
        ended = read => ended,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(60);

    fn script(rest: &str) -> Command {
        let line = r#"{"storage":{"pool":{"state":"silent","detail":""}},"bridges":{}}"#;
        let mut command = Command::new("sh");
        command.args(["-c", &format!("read -r _; echo '{line}'; {rest}")]);
        command
    }

    /// Waits until the samples have a result, or have none, in this order.
    async fn results_come_and_go(command: fn() -> Command, steps: &[bool]) {
        let ((targets, wanted), (results, mut samples)) =
            (watch::channel(Targets::default()), watch::channel(Samples::default()));
        tokio::spawn(supervise(command, wanted, results));
        targets.send_replace(Targets::default());
        for has_result in steps {
            let reached =
                timeout(TIMEOUT, samples.wait_for(|samples| samples.storage.is_empty() != *has_result)).await;
            assert!(reached.is_ok_and(|samples| samples.is_ok()), "{has_result}");
        }
    }

    #[tokio::test]
    async fn the_results_of_a_process_that_hangs_or_fails_are_dropped() {
        tokio::join!(
            results_come_and_go(|| script("exec sleep 60"), &[true, false]),
            results_come_and_go(
                || script("sleep 1 >/dev/null 2>&1; echo garbage; exec sleep 60"),
                &[true, false, true]
            ),
            results_come_and_go(|| script("sleep 1 >/dev/null 2>&1; kill -9 $$"), &[true, false, true]),
        );
    }
}
