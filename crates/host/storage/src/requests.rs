//! Makes the calls about networks and storage on hosts, and handles those about volumes and replicas.

use std::thread;
use std::time::Duration;

use hafen_peer::calls::{ChangeReplica, ReleaseVolumes, ShareVolumes, UnlockVolumes};
use hafen_peer::{Call, PeerAccess};
use hafen_system::{Code, Host, HostError};

use crate::{drbd, volumes};

/// Handles a call that is addressed to this host itself.
pub type LocalHandler<C> = fn(&Host, C) -> Result<<C as Call>::Reply, HostError>;
/// The replies of several hosts, each with the host's name.
pub type Answers<T> = Vec<(String, Result<T, HostError>)>;

pub fn share(_: &Host, call: ShareVolumes) -> Result<(), HostError> {
    volumes::activate(&call.resource, &call.volumes, volumes::LockMode::Shared)
}

pub fn release(_: &Host, call: ReleaseVolumes) -> Result<(), HostError> {
    volumes::release(&call.resource, &[])
}

pub fn unlock(_: &Host, call: UnlockVolumes) -> Result<(), HostError> {
    volumes::unlock_here(&call.resource, &call.disks)
}

pub fn change_replica(host: &Host, call: ChangeReplica) -> Result<(), HostError> {
    drbd::answer(host, &call.name, &call.action)
}

/// Makes a call on a host, which may be this one.
pub fn send<C: Call>(
    host: &Host,
    name: &str,
    call: C,
    local: LocalHandler<C>,
) -> Result<C::Reply, HostError> {
    send_within(host, name, call, C::TIMEOUT, local)
}

/// Like [`send`], with another timeout than the call's own.
pub(crate) fn send_within<C: Call>(
    host: &Host,
    name: &str,
    call: C,
    timeout: Duration,
    local: LocalHandler<C>,
) -> Result<C::Reply, HostError> {
    if name == host.name {
        return local(host, call);
    }
    let node = host
        .corosync_conf()?
        .node(name)
        .ok_or_else(|| HostError::input(format!("{name} is not in the cluster"), ""))?;
    match host.connect(&host.credentials()?, &node)?.ask(&call, timeout) {
        Err(error) if error.code() == Code::UnknownRequest => {
            Err(HostError::state(format!("{name} runs a release of Hafen that cannot do this"), "Upgrade it"))
        }
        reply => reply,
    }
}

/// Makes a call on all hosts in parallel. This host's reply comes first.
pub fn send_to_all<C: Call<Reply: Send> + Clone + Sync>(
    host: &Host,
    call: &C,
    local: LocalHandler<C>,
) -> Result<Answers<C::Reply>, HostError> {
    let others = host.others(&host.corosync_conf()?).into_iter().map(|node| node.name);
    let names: Vec<String> = [host.name.clone()].into_iter().chain(others).collect();
    let answers: Vec<_> = thread::scope(|scope| {
        let threads: Vec<_> =
            names.iter().map(|name| scope.spawn(move || send(host, name, call.clone(), local))).collect();
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    });
    Ok(names.into_iter().zip(answers).collect())
}
