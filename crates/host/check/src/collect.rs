//! Collects the input of `hafen check` from this host, its daemon, and all other hosts in parallel.

use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use hafen_api::{NodeState, Reply, Request, ResourceState, failed_devices};
use hafen_cib::Cib;
use hafen_client::{Client, ClientError, REPLY_TIMEOUT};
use hafen_libvirt_setup::LibvirtSurvey;
use hafen_peer::calls::{Echo, GetHostFacts, Hello, MeasureLinks};
use hafen_peer::request::LinkTarget;
use hafen_peer::request::facts::LinkMeasure;
use hafen_peer::{Credentials, PeerAccess, PeerClient};
use hafen_site_config::{Site, SiteFindings};
use hafen_system::corosync_conf::{self, CorosyncConf, NodeEntry};
use hafen_system::{Code, Host, HostError, clock};

use crate::{CheckInput, DaemonView, HostResponse, host_facts};

/// Timeout for a host to report its facts.
const FACTS_TIMEOUT: Duration = Duration::from_secs(15);
/// Timeout for a host to measure its links.
const MEASURE_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout of the fence drill, for all devices together.
const DRILL_TIMEOUT: Duration = Duration::from_secs(120);
/// Timeout for all other hosts together.
const TOTAL_TIMEOUT: Duration = Duration::from_secs(90);
/// Number of echo requests on each link: enough to show that it works.
const ECHOES: u32 = 3;

/// Collects everything that the checks need. `tell` receives progress messages for slow steps. With `drill`, the fence devices
/// are queried too.
pub fn collect(host: &Host, drill: bool, tell: &mut dyn FnMut(&str)) -> CheckInput {
    let mut situation = CheckInput {
        own: host.name.clone(),
        facts: host_facts::gather(host),
        peer_port: host.peer_port,
        access: crate::rights::AccessFacts::of(host),
        now: clock::wall_seconds(),
        ..CheckInput::default()
    };
    match host.corosync_text() {
        Ok(None) if !hafen_system::host::is_remote_node(&host.paths) => return situation,
        Ok(_) => {}
        Err(error) => {
            situation.faults.push(fault(&error));
            return situation;
        }
    }
    let conf = match host.corosync_conf() {
        Ok(conf) => conf,
        Err(error) => {
            situation.faults.push(fault(&error));
            return situation;
        }
    };
    situation.conf_findings = corosync_conf::check(&conf);
    let others = host.others(&conf);
    if !others.is_empty() {
        tell(&format!("asking the other hosts ({})...", others.len()));
        ask_all(host, &conf, others, &mut situation);
    }
    let mut nodes = conf.nodes();
    situation.has_removal_notice = hafen_membership::offer::pending(&host.paths)
        .is_some_and(|offer| !offer.lists(conf.node(&host.name).as_ref()));
    situation.conf = Some(conf);
    if situation.was_removed() {
        return situation;
    }
    daemon(host, drill, &mut situation, tell);
    nodes.retain(|node| !matches!(situation.others.get(&node.name), Some(HostResponse::Silent { .. })));
    // This fails without the cluster's certificates, which has been reported already.
    situation.vms = LibvirtSurvey::take(host, &nodes, situation.cib.as_ref()).unwrap_or_default();
    situation.cabling = crate::switches::collect(host, &nodes, &situation);
    crate::dlm::collect(host, &nodes, &mut situation);
    if let Some(cib) = &situation.cib {
        situation.prerequisites = crate::prerequisites::collect(host, &nodes, cib);
    }
    situation.site = situation.cib.as_ref().and_then(|cib| site(host, cib));
    situation
}

fn site(host: &Host, cib: &Cib) -> Option<SiteFindings> {
    let checked = |site| hafen_site_apply::check(host, &site, cib).map_err(|error| error.to_string());
    Some(Site::stored(cib).transpose()?.and_then(checked).unwrap_or_else(|why| {
        let mut findings = SiteFindings::default();
        findings.warning(0, "", "the hosts were not compared with the site file", why);
        findings
    }))
}

/// Splits an error into its message and its hint.
fn fault(error: &HostError) -> (String, String) {
    match error {
        HostError::Refused { what, hint, .. } => (what.clone(), hint.clone()),
        other => (other.to_string(), "Try again as root".to_owned()),
    }
}

fn silent(error: &HostError) -> HostResponse {
    let (what, hint) = fault(error);
    HostResponse::Silent { code: error.code(), what, hint }
}

fn ask_all(host: &Host, conf: &CorosyncConf, others: Vec<NodeEntry>, situation: &mut CheckInput) {
    let credentials = match host.credentials() {
        Ok(credentials) => Arc::new(credentials),
        Err(error) => {
            let (what, hint) = fault(&error);
            for node in others {
                let what = format!("{} cannot be asked: {what}", node.name);
                situation
                    .others
                    .insert(node.name, HostResponse::Silent { code: error.code(), what, hint: hint.clone() });
            }
            return;
        }
    };
    let (sender, receiver) = mpsc::channel();
    for node in &others {
        let (sender, host, conf) = (sender.clone(), host.clone(), conf.clone());
        let (node, credentials) = (node.clone(), Arc::clone(&credentials));
        // Not joined: a thread that hangs in a system call ends with the process.
        thread::spawn(move || {
            let asked = ask(&host, &conf, &node, &credentials);
            let _ = sender.send((node.name, asked));
        });
    }
    drop(sender);
    for node in others {
        let what = format!("{} did not answer within {} s", node.name, TOTAL_TIMEOUT.as_secs());
        let hint = "Check that the host is on and its daemon runs".to_owned();
        situation.others.insert(node.name, HostResponse::Silent { code: Code::NoResponse, what, hint });
    }
    let deadline = Instant::now() + TOTAL_TIMEOUT;
    while let Ok((name, (answer, measures))) =
        receiver.recv_timeout(deadline.saturating_duration_since(Instant::now()))
    {
        situation.others.insert(name, answer);
        situation.measures.extend(measures);
    }
    situation
        .measures
        .sort_by(|left, right| (&left.from, &left.to, left.link).cmp(&(&right.from, &right.to, right.link)));
}

/// Contacts one host over every link, fetches its facts, and has it measure its links to all other hosts.
fn ask(
    host: &Host,
    conf: &CorosyncConf,
    node: &NodeEntry,
    credentials: &Credentials,
) -> (HostResponse, Vec<LinkMeasure>) {
    let targets = match host.targets(node) {
        Ok(targets) => targets,
        Err(error) => {
            return (silent(&error), Vec::new());
        }
    };
    let mut measures = Vec::new();
    let (mut client, mut first_error) = (None, None);
    for target in &targets {
        match send_hello(credentials, target) {
            Ok((connected, took_us)) => {
                measures.push(measure(&host.name, target, took_us, None));
                client.get_or_insert(connected);
            }
            Err(error) => {
                measures.push(measure(&host.name, target, 0, Some(fault(&error).0)));
                first_error.get_or_insert(error);
            }
        }
    }
    let Some(mut client) = client else {
        let none =
            HostError::state(format!("{} has no address in the nodelist", node.name), "Fix corosync.conf");
        // Report an unreachable host once, not again for each link.
        return (silent(&first_error.unwrap_or(none)), Vec::new());
    };
    let answer = ask_facts(&mut client);
    let theirs: Vec<LinkTarget> = conf
        .nodes()
        .iter()
        .filter(|other| other.name != node.name)
        .flat_map(|other| host.targets(other).unwrap_or_default())
        .collect();
    let request = MeasureLinks { targets: theirs, echoes: ECHOES };
    if let Ok(theirs) = client.ask(&request, MEASURE_TIMEOUT) {
        measures.extend(theirs);
    }
    (answer, measures)
}

fn send_hello(credentials: &Credentials, target: &LinkTarget) -> Result<(PeerClient, u64), HostError> {
    let began = Instant::now();
    let mut client = PeerClient::connect(credentials, &target.connecting())?;
    client.ask(&Echo { number: 1 }, FACTS_TIMEOUT)?;
    Ok((client, u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX)))
}

fn measure(from: &str, target: &LinkTarget, took_us: u64, failure: Option<String>) -> LinkMeasure {
    LinkMeasure {
        from: from.to_owned(),
        to: target.name.clone(),
        link: target.link,
        echoes: u32::from(failure.is_none()),
        shortest_us: took_us,
        median_us: took_us,
        longest_us: took_us,
        failure,
    }
}

fn ask_facts(client: &mut PeerClient) -> HostResponse {
    // Read the clock with a separate request first, since gathering facts is slow.
    let before = clock::wall_ms();
    let hello = client.ask(&Hello {}, FACTS_TIMEOUT);
    let after = clock::wall_ms();
    let reply = hello.and_then(|hello| Ok((hello.wall_ms, client.ask(&GetHostFacts {}, FACTS_TIMEOUT)?)));
    match reply {
        Ok((wall_ms, facts)) => {
            let middle = before.midpoint(after);
            let ahead_ms = i64::try_from(i128::from(wall_ms) - i128::from(middle)).unwrap_or(i64::MAX);
            HostResponse::Facts { facts, ahead_ms, took_ms: after.saturating_sub(before) }
        }
        Err(error) => silent(&error),
    }
}

/// Fetches the status, configuration and fencing history from the local daemon. With `drill`, also queries the fence devices.
fn daemon(host: &Host, drill: bool, situation: &mut CheckInput, tell: &mut dyn FnMut(&str)) {
    let mut view = DaemonView::default();
    let socket = host.paths.daemon_socket();
    let asked = Client::connect(&socket, REPLY_TIMEOUT).and_then(|mut client| {
        let status = client.status()?;
        let cib = client.cib(true)?;
        Ok((status, cib, client.fence_history(None)?))
    });
    match asked {
        Ok((status, xml, fencings)) => {
            view.quorate = status.quorate;
            view.health = hafen_operations::health_problems(&status, situation.now, None);
            view.warnings = status.other_warnings().cloned().collect();
            let failed = status.resources.iter().filter(|resource| resource.state == ResourceState::Failed);
            view.failed = failed.map(|resource| resource.id.clone()).collect();
            let unclean = status.hosts.iter().filter(|host| host.state == NodeState::Unclean);
            view.unclean = unclean.map(|host| (host.name.clone(), host.reason.clone())).collect();
            let tried = fencings.iter().map(|record| (record.target.as_str(), record.tried.as_slice()));
            view.failed_devices = failed_devices(tried);
            match Cib::parse(&xml) {
                Ok(cib) => situation.cib = Some(cib),
                Err(error) => situation.faults.push((error.to_string(), String::new())),
            }
            (view.lease, view.fencings) = (hafen_operations::lease_problems(&status), fencings);
            if let Some(cib) = &situation.cib {
                view.lease_facts = crate::detection::lease_facts(host, cib, &status);
            }
            if let Some(cib) = &situation.cib
                && let Ok(mut cluster) = hafen_system::local_daemon::cluster(host)
            {
                view.weaknesses = cluster.self_fencing_weaknesses(cib);
                view.backups = cluster.backup_defects(cib);
            }
            let has_devices =
                situation.cib.as_ref().is_some_and(|cib| cib.fencing_devices().next().is_some());
            if drill && has_devices {
                tell("asking the fence devices...");
                view.drill = Some(ask_devices(&socket));
            }
        }
        Err(error) => view.silent = Some(error.to_string()),
    }
    situation.daemon = Some(view);
}

fn ask_devices(socket: &std::path::Path) -> Result<Vec<hafen_api::FenceCheck>, String> {
    let request = Request::FenceDrill { host: None, real: false };
    let reply: Result<Reply, ClientError> =
        Client::connect(socket, DRILL_TIMEOUT).and_then(|mut client| client.request(request));
    match reply {
        Ok(Reply::FenceDrill { checks }) => Ok(checks),
        Ok(_) => Err("the daemon answered something else than was asked".to_owned()),
        Err(error) => Err(error.to_string()),
    }
}
