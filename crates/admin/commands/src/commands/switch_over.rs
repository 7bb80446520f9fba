//! `hafen switch-over`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use hafen_agent_runner::{AgentName, AgentPaths, FenceFamily, FindError, translated};
use hafen_analysis::Consequence;
use hafen_cib::{Cib, PairIds};
use hafen_client::{Client, Waiting};
use hafen_membership::switch_over_state::MAINTENANCE;
use hafen_membership::{join, switch_over_state};
use hafen_node::store::Store;
use hafen_operations::{Cluster, Failure, Scope};
use hafen_system::{Host, HostError, disk, surroundings};
use hafen_vm_config::{VmAgent, virtual_machines};

use super::setup::this_host;
use super::switch_over_sbd;
use super::text::difference;
use super::token::given;
use crate::arguments::{ConnectionOptions, SwitchOverCommand};
use crate::target;

/// Interval between checks whether all hosts have probed their resources.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// The folder of the configuration in the daemon's store.
const STORE_FOLDER: &str = "cib";

pub(super) fn run(command: SwitchOverCommand, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    let host = hafen_switch_over::as_node(this_host()?);
    match command {
        SwitchOverCommand::Check => {
            let cib = hafen_switch_over::check(&host, unusable_agents)?;
            let (hosts, resources) = (cib.configured_nodes().count(), cib.primitives().count());
            outln!("The cluster can be switched over (hosts: {hosts}, resources: {resources}).");
            switch_over_sbd::announce(&host, &cib);
            if let Some(warning) = hafen_switch_over::unread_settings(&host) {
                eprintln!("warning: {warning}");
            }
            outln!("Run this check on all hosts, then on one: hafen switch-over begin");
        }
        SwitchOverCommand::Begin => {
            let lines = hafen_switch_over::begin(&host, unusable_agents)?;
            outln!(
                "{} runs Hafen. Resources keep running, but nothing is recovered until you finish.",
                host.name
            );
            for (name, line) in lines {
                outln!("\nOn {name}, within an hour:\n{line}");
            }
            outln!("\nThen, on any host:\nhafen switch-over finish");
        }
        SwitchOverCommand::Join { target, token_file } => {
            let token = given(None, token_file.as_deref())?;
            hafen_switch_over::join(
                &host,
                &join::JoinOptions { host: target, token, addresses: BTreeMap::new() },
            )?;
            outln!("{} runs Hafen. After the last host, run: hafen switch-over finish", host.name);
        }
        SwitchOverCommand::Finish { force, keep_agents, erase } => {
            let mut cluster = finish(&host, force, erase.as_deref(), connection)?;
            if !keep_agents {
                adopt_guests(&mut cluster)?;
            }
            outln!("To replace Pacemaker's tools, install the package hafen-pacemaker on each host.");
            outln!("If the hosts use libvirt, set up live migration: hafen vm setup");
        }
        SwitchOverCommand::Cancel { force } => cancel(&host, connection, force)?,
        SwitchOverCommand::KillPacemaker => {
            if !host.paths.daemon_json().exists() {
                let what = format!("{} does not belong to Hafen, and its cluster would fence it", host.name);
                return Err(HostError::state(what, "Use 'systemctl stop pacemaker'").into());
            }
            match surroundings::kill_pacemaker(&host.paths)? {
                0 => outln!("Pacemaker does not run on {}.", host.name),
                _ => outln!("Pacemaker has ended. `hafen crm resource refresh` finds what it has started."),
            }
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn cancel(host: &Host, connection: &ConnectionOptions, force: bool) -> anyhow::Result<()> {
    let shown = |mut cib: Cib| {
        cib.set_property(MAINTENANCE, "true");
        hafen_crm_language::show(&cib, &hafen_crm_language::Filter::default())
    };
    let first = hafen_switch_over::first_configuration(host).ok().map(shown);
    let last = first.as_ref().and_then(|_| last_configuration(host, connection));
    let kept = hafen_switch_over::cancel(host, last.as_ref(), force)?;
    super::setup::close_channel(host);
    outln!("{} runs Pacemaker again, in maintenance mode.", host.name);
    if let Some(folder) = kept {
        outln!("Hafen's files are kept in {}.", folder.display());
        let last = last.map(shown);
        if let Some((first, last)) = first.zip(last).filter(|(first, last)| first != last) {
            let file = folder.join("configuration.crm");
            disk::write_whole(&file, last.as_bytes(), 0o600)?;
            outln!("Pacemaker lacks these changes:\n{}", difference(&first, &last));
            outln!(
                "To repeat them before maintenance mode ends: crm configure load replace {}",
                file.display()
            );
        }
    }
    let missing = hafen_switch_over::end_node_maintenance(host)?;
    if missing.is_empty() {
        outln!("Pacemaker runs on all hosts. To end that mode: crm_attribute -n maintenance-mode -D");
    } else {
        outln!("Its nodes stay in maintenance until it runs on {}.", missing.join(", "));
        outln!("Next, run there: hafen switch-over cancel");
    }
    Ok(())
}

/// Returns the daemon's configuration, or else the one in its store.
fn last_configuration(host: &Host, connection: &ConnectionOptions) -> Option<Cib> {
    let answer =
        target::connect(connection).ok().and_then(|client| Cluster::of_daemon(client).cib(false).ok());
    answer.or_else(|| {
        let store = host.paths.store_dir().join(STORE_FOLDER);
        let stored = stored_configuration(&store);
        match &stored {
            Ok(_) => eprintln!("warning: the daemon did not answer, so this host's stored configuration is used. It may be outdated"),
            Err(error) => eprintln!(
                "warning: the changes made in Hafen are not exported, and the files of imported VMs are not updated, because the \
                 daemon did not answer and {} cannot be read ({error}). Cancel on another host to get them",
                store.display()
            ),
        }
        stored.ok()
    })
}

/// Reads the configuration from the files of a daemon's store, without changing them.
fn stored_configuration(folder: &Path) -> anyhow::Result<Cib> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            files.insert(entry.file_name().to_string_lossy().into_owned(), fs::read(entry.path())?);
        }
    }
    let recovered = Store::recover::<Cib>(&files, || Err("it has no intact snapshot".to_owned()));
    Ok(recovered.map_err(anyhow::Error::msg)?.1.state)
}

/// Returns a message for each resource whose agent Pacemaker can run and Hafen cannot. An agent that is merely not installed here
/// is not listed, since it fails with both.
fn unusable_agents(cib: &Cib) -> Vec<String> {
    let paths = AgentPaths::default();
    let unusable = cib.primitives().filter_map(|resource| {
        let (provider, kind) =
            (Some(resource.provider()).filter(|name| !name.is_empty()), resource.agent_type());
        let is_built_in = matches!(FenceFamily::of(kind), FenceFamily::Meatware | FenceFamily::Null);
        if resource.is_fencing_device() && (is_built_in || translated(kind, &BTreeMap::new()).is_some()) {
            return None;
        }
        let fault = match AgentName::new(resource.class(), provider, kind).map(|agent| paths.find(&agent)) {
            Err(error) => error.to_string(),
            Ok(Err(error @ FindError::Replaced(_))) => error.to_string(),
            Ok(_) => return None,
        };
        Some(format!("{}: {fault}", resource.id()))
    });
    unusable.collect()
}

/// Ends maintenance mode. Without `force`, it refuses if that would start, stop or move a resource.
fn finish(
    host: &Host,
    force: bool,
    erase: Option<&str>,
    connection: &ConnectionOptions,
) -> anyhow::Result<Cluster> {
    switch_over_state::must_have_begun(host)?;
    let mut client = target::connect(connection)?;
    await_all_hosts(&mut client, Duration::from_secs(connection.timeout_seconds.into()))?;
    let mut cluster = Cluster::of_daemon(client).by(target::origin("switch-over finish"));
    let manage = |cluster: &mut Cluster| {
        let options = cluster.holder(Scope::Cluster, "")?;
        cluster.set_attribute(&options, PairIds::default(), MAINTENANCE, "false")
    };
    let (cib, sbd) = (cluster.cib(false)?, switch_over_sbd::to_replace(host)?);
    let ((), preview) = cluster.forecast(|draft| {
        // Without any fencing, the scheduler would plan nothing. The replacement of SBD comes only after this check.
        if sbd.is_some() {
            draft.change(|cib| {
                cib.set_property("have-watchdog", "true");
                Ok::<_, Failure>(())
            })?;
        }
        manage(draft)
    })?;
    // Ignore fence devices. They run inside the cluster manager, so they stopped with Pacemaker.
    let is_device = |one: &Consequence| {
        cib.fencing_devices().any(|device| one.subject.split(':').next() == Some(device.id()))
    };
    let changes = preview.consequences.iter().filter(|one| !is_device(one));
    let changes: String = changes.map(|one| format!("\n  {one}")).collect();
    if !changes.is_empty() && !force {
        let what = format!("the end of maintenance mode would lead to this:{changes}\nNothing was changed");
        let fix = "'hafen explain RESOURCE' says why. Change the configuration, or accept this with --force";
        return Err(HostError::state(what, fix).into());
    }
    if let Some(old) = &sbd {
        switch_over_sbd::replace(host, old, &mut cluster, erase)?;
    }
    manage(&mut cluster)?;
    outln!("Hafen manages the cluster now.{changes}");
    Ok(cluster)
}

/// Changes the VMs of `ocf:heartbeat:VirtualDomain` to Hafen's agent. The switch-over is complete even if a VM must keep the old
/// agent.
fn adopt_guests(cluster: &mut Cluster) -> anyhow::Result<()> {
    let all = virtual_machines(&cluster.cib(false)?);
    for vm in all.iter().filter(|vm| vm.agent == VmAgent::VirtualDomain) {
        if let Err(error) = super::vm::adopt::run(cluster, &vm.id, false) {
            eprintln!(
                "warning: {error}\nUntil `hafen vm adopt {0}` succeeds, a broken migration can run {0} twice.",
                vm.id
            );
        }
    }
    Ok(())
}

fn await_all_hosts(client: &mut Client, timeout: Duration) -> anyhow::Result<()> {
    let end = Instant::now() + timeout;
    let _waiting = Waiting::new("all hosts to report what they run");
    loop {
        let status = client.status()?;
        let absent = status.hosts.iter().filter(|one| !one.is_member());
        let absent: Vec<&str> = absent.map(|one| one.name.as_str()).collect();
        let error = match status.waiting_for {
            _ if !absent.is_empty() => HostError::state(
                format!("Hafen does not run on {} yet", absent.join(", ")),
                "'hafen switch-over begin' on this host prints the line to run there",
            ),
            Some(what) => HostError::state(format!("the cluster still waits for {what}"), "Try again"),
            None => return Ok(()),
        };
        anyhow::ensure!(Instant::now() < end, error);
        std::thread::sleep(LOOK_INTERVAL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_configuration_is_read_from_the_store_without_a_daemon() {
        let sample = concat!(env!("CARGO_MANIFEST_DIR"), "/../../host/daemon/samples/ce8a39a");
        let cib =
            stored_configuration(&Path::new(sample).join("var/lib/hafen").join(STORE_FOLDER)).expect("read");
        let expected = fs::read_to_string(Path::new(sample).join("expected.xml")).expect("a sample");
        let xml = |cib: &Cib| cib.configuration().expect("a configuration").to_xml();
        assert_eq!(xml(&cib), xml(&Cib::parse(&expected).expect("a CIB")));
        assert!(stored_configuration(tempfile::tempdir().expect("a folder").path()).is_err());
    }
}
