//! Sends requests about networks and storage to hosts, and handles those about volumes and replicas.

use std::thread;
use std::time::Duration;

use hafen_peer::PeerAccess;
use hafen_peer::request::site::{DrbdAction, SitePeerReply, SitePeerRequest};
use hafen_peer::request::{PeerReply, PeerRequest};
use hafen_system::{Code, Host, HostError};

use crate::{drbd, volumes};

/// Timeout for a host's facts, and for other requests without a timeout of their own.
pub const FACTS_TIMEOUT: Duration = Duration::from_secs(110);

/// Timeout for a host's work in one stage. A login to a portal takes up to two minutes to fail.
const WORK_TIMEOUT: Duration = Duration::from_secs(900);

/// Handles a request that is addressed to this host itself.
pub type LocalHandler = fn(&Host, SitePeerRequest) -> Result<SitePeerReply, HostError>;

/// Handles a request about volumes or replicas on this host.
pub fn answer(host: &Host, question: SitePeerRequest) -> Result<SitePeerReply, HostError> {
    match question {
        SitePeerRequest::Share(resource, all) => {
            volumes::activate(&resource, &all, volumes::LockMode::Shared).map(|()| SitePeerReply::Done)
        }
        SitePeerRequest::Replica(name, act) => drbd::answer(host, &name, &act).map(|()| SitePeerReply::Done),
        SitePeerRequest::Unlock(resource, disks) => {
            volumes::unlock_here(&resource, &disks).map(|()| SitePeerReply::Done)
        }
        SitePeerRequest::Release(resource) => volumes::release(&resource, &[]).map(|()| SitePeerReply::Done),
        SitePeerRequest::Facts(_)
        | SitePeerRequest::Work(_)
        | SitePeerRequest::Progress(_)
        | SitePeerRequest::Resume => Err(hafen_peer::unknown_request()),
    }
}

/// Sends a request to a host, which may be this one.
pub fn send(
    host: &Host,
    name: &str,
    question: SitePeerRequest,
    local: LocalHandler,
) -> Result<SitePeerReply, HostError> {
    if name == host.name {
        return local(host, question);
    }
    let timeout = match question {
        SitePeerRequest::Work(_) => WORK_TIMEOUT,
        SitePeerRequest::Replica(_, DrbdAction::Create(..) | DrbdAction::Extend(_)) => {
            drbd::pool::WRITE_TIMEOUT
        }
        SitePeerRequest::Progress(_) | SitePeerRequest::Resume => Duration::from_secs(10),
        _ => FACTS_TIMEOUT,
    };
    let node = host
        .corosync_conf()?
        .node(name)
        .ok_or_else(|| HostError::input(format!("{name} is not in the cluster"), ""))?;
    match host.connect(&host.credentials()?, &node)?.ask(&PeerRequest::Site { question }, timeout) {
        Ok(PeerReply::Site { answer }) => Ok(answer),
        Err(error) if error.code() != Code::UnknownRequest => Err(error),
        _ => {
            Err(HostError::state(format!("{name} runs a release of Hafen without site files"), "Upgrade it"))
        }
    }
}

pub type Answers = Vec<(String, Result<SitePeerReply, HostError>)>;

/// Sends a request to all hosts in parallel. This host's reply comes first.
pub fn send_to_all(
    host: &Host,
    question: &SitePeerRequest,
    local: LocalHandler,
) -> Result<Answers, HostError> {
    let others = host.others(&host.corosync_conf()?).into_iter().map(|node| node.name);
    let names: Vec<String> = [host.name.clone()].into_iter().chain(others).collect();
    let answers: Vec<_> = thread::scope(|scope| {
        let threads: Vec<_> =
            names.iter().map(|name| scope.spawn(|| send(host, name, question.clone(), local))).collect();
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    });
    Ok(names.into_iter().zip(answers).collect())
}

pub(crate) fn ask(host: &Host, name: &str, question: SitePeerRequest) -> Result<SitePeerReply, HostError> {
    send(host, name, question, answer)
}

pub(crate) fn ask_all(host: &Host, question: &SitePeerRequest) -> Result<Answers, HostError> {
    send_to_all(host, question, answer)
}
