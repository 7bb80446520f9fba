//! The Corosync bus's task in the daemon's runtime. It connects the daemon with the worker thread and the streams. A call into
//! Corosync can block the worker thread for ever, so this task monitors its heartbeat, and reports the view as lost when that
//! stops. Otherwise the daemon would keep acting on a stale membership and quorum.

use std::sync::Arc;
use std::time::Duration;

use hafen_protocol::{Delivery, MemberId, Transmission};
use tokio::sync::mpsc;
use tokio::time::{Instant, interval};

use super::CorosyncError;
use super::links::{self, Gate, Links};
use super::worker::{Command, Report, Worker};
use crate::streams::Streams;

/// Interval of the checks whether Corosync still responds.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Runs until the member has left.
pub(super) async fn run(
    cluster: String,
    member: MemberId,
    streams: Streams,
    worker: Worker,
    transmissions: mpsc::Receiver<Transmission>,
    deliveries: mpsc::Sender<Delivery>,
) {
    let Worker { commands, reports, pulse } = worker;
    let gate = Arc::new(Gate::new(deliveries));
    let links = Links::new(cluster.clone(), member, streams.transport, Arc::clone(&pulse));
    tokio::select! {
        () = receive(reports, &pulse, &gate, &links) => {}
        () = transmit(transmissions, commands, &links) => {}
        () = links::accept(cluster, member, streams.accepted, Arc::clone(&gate)) => {}
    }
}

/// Delivers the worker thread's reports to the daemon, until the thread ends.
async fn receive(
    mut reports: mpsc::Receiver<Report>,
    pulse: &super::pulse::Heartbeat,
    gate: &Gate,
    links: &Links,
) {
    let mut check = interval(CHECK_INTERVAL);
    let (mut beats, mut moved) = (pulse.beats(), Instant::now());
    // Set once the daemon has been notified of a loss. The thread's deliveries are stale until it confirms the reset.
    let mut lost_already = false;
    loop {
        tokio::select! {
            report = reports.recv() => match report {
                None => return,
                Some(Report::Reset) => lost_already = false,
                Some(Report::ConfiguredHosts(list)) => {
                    links.set_hosts(&list);
                    gate.deliver(Delivery::Hosts(list.names())).await;
                }
                Some(Report::Delivery(_)) if lost_already => {}
                Some(Report::Delivery(delivery)) => {
                    links.notice(&delivery);
                    gate.deliver(delivery).await;
                }
            },
            _ = check.tick() => {
                if pulse.beats() != beats {
                    (beats, moved) = (pulse.beats(), Instant::now());
                }
                let error = match (pulse.was_given_up(), moved.elapsed() >= pulse.silence_limit()) {
                    (true, _) => CorosyncError::StreamStuck,
                    (_, true) => CorosyncError::Hangs,
                    _ => continue,
                };
                if !lost_already {
                    lost_already = true;
                    let lost = Delivery::Lost { reason: error.to_string() };
                    links.notice(&lost);
                    gate.deliver(lost).await;
                    pulse.reset();
                }
            }
        }
    }
}

/// Forwards the daemon's transmissions to the worker thread or to a stream. Never returns.
async fn transmit(
    mut transmissions: mpsc::Receiver<Transmission>,
    commands: mpsc::Sender<Command>,
    links: &Links,
) {
    while let Some(transmission) = transmissions.recv().await {
        let (command, leave) = match transmission {
            Transmission::Stream { to, bytes } => {
                links.send(to, bytes);
                continue;
            }
            Transmission::Multicast(message) => (Command::Multicast(message), false),
            Transmission::ProceedWithout(hosts) => (Command::ProceedWithout(hosts), false),
            Transmission::Leave => (Command::Leave, true),
        };
        if commands.send(command).await.is_err() || leave {
            break;
        }
    }
    // The report channel closes when the thread has left the group. Keep the command channel open until then: the thread treats
    // its closing as the daemon's death.
    std::future::pending::<()>().await;
    drop(commands);
}
