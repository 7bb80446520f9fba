//! Publishes this host's dangers (conditions that can let a resource run twice) in a transient attribute, so that every host
//! shows them and alerts report them.

use std::thread;
use std::time::Duration;

use hafen_api::StatusReport;
use hafen_check::warnings;
use hafen_client::Client;
use hafen_operations::{Cluster, Failure, HOST_DANGERS, TransientChange, VM_TROUBLES, dangers_of};
use hafen_system::{Host, Paths};

const INTERVAL: Duration = Duration::from_secs(10);

/// Returns warnings for the dangers on the other hosts, and for problems of VMs.
pub(crate) fn warnings(report: &StatusReport) -> Vec<String> {
    let members = report.hosts.iter().filter(|host| host.is_member());
    let others = members.clone().filter(|host| host.name != report.host);
    let dangers = others.flat_map(|host| dangers_of(host).map(|text| format!("on {}, {text}", host.name)));
    let of_vms = members.filter_map(|host| host.attributes.get(VM_TROUBLES)).flat_map(|text| text.lines());
    dangers.chain(of_vms.map(str::to_owned)).collect()
}

/// Publishes this host's dangers, unless the attribute is up to date.
fn publish(host: &Host, dangers: &[String]) -> Result<(), Failure> {
    let mut client = Client::connect(&host.paths.daemon_socket(), INTERVAL)?;
    let status = client.status()?;
    if status.hosts.iter().any(|one| one.name == status.host && dangers_of(one).eq(dangers)) {
        return Ok(());
    }
    let text = dangers.join("\n");
    let value = Some(text.as_str()).filter(|text| !text.is_empty());
    Cluster::of_daemon(client).set_transient(&TransientChange {
        name: HOST_DANGERS,
        value,
        ..TransientChange::default()
    })
}

/// Runs for ever, in a thread.
pub(crate) fn keep_published() {
    // The attribute outlasts a restart of the daemon.
    let mut may_be_published = true;
    loop {
        thread::sleep(INTERVAL);
        let Ok(host) = Host::this(Paths::default()) else { continue };
        let dangers = warnings::dangers(&host);
        if may_be_published || !dangers.is_empty() {
            may_be_published = publish(&host, &dangers).is_err() || !dangers.is_empty();
        }
    }
}
