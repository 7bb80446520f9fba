//! Collects this host's figures for `/metrics`. Threads and helper processes do the slow work, so a reply never waits for a
//! hypervisor, for storage or for another host.

mod counters;
mod host_loss;
mod sampler;

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use hafen_api::Event;
use hafen_api::metrics::MetricsReport;
use hafen_api::tasks::{Subject, Table, Task, TaskKind, TaskState};
use hafen_load_history::{ClusterLoad, copy_holders};
use hafen_node::Node;
use hafen_node::history::runs_since;
use hafen_node::replica::HostState;
use hafen_protocol::message::HostUsage;
use hafen_vm_config::{WatchedVm, virtual_machines};
use tokio::sync::mpsc;

use self::counters::Counters;
use self::host_loss::HostLossWatch;
use self::sampler::Sampler;
use crate::config::DaemonConfig;

pub(crate) struct Metrics {
    /// The summary of each sample that all hosts get, for `hafen status`.
    pub(crate) usage: mpsc::Receiver<HostUsage>,
    sampler: Sampler,
    /// The configuration's digest and the resources that ran here, when the sampler last got its VMs.
    watched: (String, BTreeSet<String>),
    /// The configuration's digest, and whether each of its VMs should run.
    should_run: (String, BTreeMap<String, bool>),
    host_loss: HostLossWatch,
    counters: Counters,
}

impl Metrics {
    pub(crate) fn start(config: &DaemonConfig) -> io::Result<Self> {
        let (sampler, usage) = Sampler::start(config)?;
        Ok(Self {
            usage,
            sampler,
            watched: Default::default(),
            should_run: Default::default(),
            host_loss: HostLossWatch::new(config),
            counters: Counters::default(),
        })
    }

    /// Passes changes on to the background work. Never blocks.
    pub(crate) fn poll(&mut self, node: &Node) {
        let replica = node.replica();
        let histories =
            replica.hosts.get(&node.me().host).into_iter().flat_map(|record| &record.status.resources);
        let running = histories.filter(|(_, history)| runs_since(history).is_some());
        // An instance of a clone is named `ID:NUMBER`.
        let here: BTreeSet<String> =
            running.filter_map(|(id, _)| id.split(':').next()).map(str::to_owned).collect();
        if self.watched.0 != replica.digest() || self.watched.1 != here {
            let mut vms = WatchedVm::all(replica.cib());
            vms.retain(|vm| here.contains(&vm.id));
            self.sampler.watch(vms);
            self.watched = (replica.digest().to_owned(), here);
        }
        self.sampler.set_cluster(cluster_load(node), copy_holder(node));
        self.host_loss.poll(node);
    }

    /// Counts an event. A migration that is aborted by a cancel or a forced stop ends with an error, but has not failed.
    pub(crate) fn count(&mut self, event: &Event, tasks: &Table) {
        let aborts = |task: &Task, vm: &str| match task.kind {
            TaskKind::Power => task.subjects.contains(&Subject::Shared(vm.to_owned())),
            _ => task.is_cancel_requested && task.subjects.contains(&Subject::Resource(vm.to_owned())),
        };
        self.counters.add(event, |vm| tasks.open().iter().any(|record| aborts(&record.task, vm)));
    }

    /// Returns the latest figures.
    pub(crate) fn report(&mut self, node: &Node, tasks: &Table) -> MetricsReport {
        let replica = node.replica();
        if self.should_run.0 != replica.digest() {
            let vms = virtual_machines(replica.cib()).into_iter().map(|vm| (vm.id, vm.should_run));
            self.should_run = (replica.digest().to_owned(), vms.collect());
        }
        let (host_pressure, vms) = self.sampler.latest();
        let mut report = MetricsReport {
            should_run: self.should_run.1.clone(),
            fencings: self.counters.fencings.clone(),
            migrations: self.counters.migrations,
            capacity: self.host_loss.read(node),
            host_pressure,
            vms,
            ..MetricsReport::default()
        };
        for task in tasks.records().map(|record| &record.task) {
            *report.tasks.entry(task.state.as_str().to_owned()).or_default() += 1;
            if let (TaskState::Failed, Some(ended_ms)) = (task.state, task.ended_ms) {
                let last_ms = report.task_failures_ms.entry(task.kind.as_str().to_owned()).or_default();
                *last_ms = ended_ms.max(*last_ms);
            }
        }
        report
    }
}

/// Sums the usage that the members have reported. `None` without quorum, because a minority is not the cluster.
fn cluster_load(node: &Node) -> Option<ClusterLoad> {
    let mut sum = ClusterLoad::default();
    for (host, load) in node.loads() {
        if let Some(usage) = node.usage_of(*host) {
            sum.add(load.cores, usage.cpu_percent, usage.memory_mib, usage.available_mib);
        }
    }
    node.quorate().then_some(sum)
}

/// Returns the member that keeps the copy of this host's history of load.
fn copy_holder(node: &Node) -> Option<String> {
    let hosts = &node.replica().hosts;
    let members = hosts.values().filter(|record| *record.state() == HostState::Member);
    let holders =
        copy_holders(&hosts.get(&node.me().host)?.uname, members.map(|record| record.uname.as_str()));
    holders.first().map(|holder| (*holder).to_owned())
}
