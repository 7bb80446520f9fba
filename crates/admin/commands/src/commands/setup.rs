//! `hafen init`, `join`, `token`, `leave`, `remove`, `quorum tune` and `ring-check`.

use std::cmp::Ordering;
use std::io::Write;
use std::process::ExitCode;
use std::time::Duration;

use hafen_client::Client;
use hafen_membership::fencing::{self, Device};
use hafen_membership::remote_join::{self, RemoteJoinReport};
use hafen_membership::{init, join, leave, remote_admit, ring_check, tune};
use hafen_operations::{Cluster, Consent, HostMode};
use hafen_peer::token;
use hafen_system::{Host, Paths};
use hafen_terminal::guard::{self, TerminalConsent};

use super::editing::guard_settings;
use super::secret;
use super::token::given;
use crate::arguments::{ConnectionOptions, InitArguments, JoinArguments};
use crate::exit::WrongInput;
use crate::target;

/// Number of echoes that measure each link after a host has joined or was removed.
const ECHOES_AFTER_CHANGE: u32 = 20;
/// Timeout of the local daemon for the preview of `hafen leave`.
const FORECAST_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the local host. Fails unless the user is root, since only root may change the setup.
pub(super) fn this_host() -> anyhow::Result<Host> {
    anyhow::ensure!(
        rustix::process::geteuid().is_root(),
        std::io::Error::new(
            std::io::ErrorKind::PermissionDenied,
            "Run it as root: the files and services of a cluster are root's"
        )
    );
    hafen_client::report_waits(true);
    Ok(Host::this(Paths::default())?)
}

pub(super) fn print_notes(notes: &[String]) {
    for note in notes {
        eprintln!("note: {note}");
    }
}

/// Parses a device given with `--fence`. Prompts for a password that is given by name only.
fn fence_device(text: &str) -> anyhow::Result<Device> {
    let (agent, pairs) = fencing::split(text);
    Ok(Device::of(agent, &secret::completed(&pairs, &[])?)?)
}

pub(super) fn init(arguments: InitArguments) -> anyhow::Result<ExitCode> {
    let options = init::InitOptions {
        name: arguments.name,
        bind: arguments.bind,
        links: arguments.links,
        detection_ms: arguments.detection_ms,
        mcast: arguments.mcast,
        encryption: arguments.encryption,
        fence: arguments.fence.iter().map(|text| fence_device(text)).collect::<anyhow::Result<_>>()?,
        fence_delay_seconds: arguments.fence_delay,
    };
    let host = this_host()?;
    let report = init::init(&host, &options)?;
    print_notes(&report.notes);
    print_notes(&hafen_libvirt_setup::set_up_new_host(&host));
    if !report.was_there {
        eprintln!("'{}' is a new cluster, and runs. On the next host, within an hour:", report.cluster);
    }
    outln!("{}", report.join_line);
    Ok(ExitCode::SUCCESS)
}

pub(super) fn token(lifetime: &str, for_remote: bool) -> anyhow::Result<ExitCode> {
    let seconds = seconds(lifetime)?;
    let (token, line) = if for_remote { remote_admit::token } else { init::token }(&this_host()?, seconds)?;
    let left = token.expires.saturating_sub(hafen_system::clock::wall_seconds());
    eprintln!(
        "On the new {}, within {} minutes:",
        if for_remote { "node" } else { "host" },
        left.div_ceil(60)
    );
    outln!("{line}");
    Ok(ExitCode::SUCCESS)
}

/// Parses a token lifetime: `30m`, `2h`, `1d`, or a number of seconds.
fn seconds(text: &str) -> anyhow::Result<u64> {
    let wrong = || WrongInput(format!("'{text}' is no time: write 90s, 30m, 2h or 1d, a week at most"));
    let digits = text.trim_end_matches(|char: char| char.is_ascii_alphabetic());
    let unit = match &text[digits.len()..] {
        "" | "s" => 1,
        "m" => 60,
        "h" => 3600,
        "d" => 24 * 3600,
        _ => return Err(wrong().into()),
    };
    let number: u64 = digits.parse().map_err(|_| wrong())?;
    let seconds =
        number.checked_mul(unit).filter(|seconds| (1..=token::LIFETIME_SECONDS_MAXIMUM).contains(seconds));
    seconds.ok_or_else(|| wrong().into())
}

pub(super) fn join(arguments: JoinArguments) -> anyhow::Result<ExitCode> {
    let host = this_host()?;
    let options = join::JoinOptions {
        host: arguments.target,
        token: given(arguments.token, arguments.token_file.as_deref())?,
        addresses: arguments.addresses.into_iter().collect(),
    };
    if arguments.remote {
        return join_remote(&Host { name: arguments.name.unwrap_or(host.name.clone()), ..host }, &options);
    }
    let report = join::join(&host, &options)?;
    print_notes(&report.notes);
    if !report.was_there {
        outln!("{} is in the cluster '{}': {}", host.name, report.cluster, report.hosts.join(", "));
        propose(&host);
        outln!("The next host: run 'hafen token' here, and type the line that it prints there.");
    }
    Ok(ExitCode::SUCCESS)
}

fn join_remote(host: &Host, options: &join::JoinOptions) -> anyhow::Result<ExitCode> {
    let (name, RemoteJoinReport { cluster, is_new, is_guest }) =
        (&host.name, remote_join::join(host, options)?);
    outln!("{name} is a {} node of the cluster '{cluster}'.", if is_guest { "guest" } else { "remote" });
    if is_new {
        outln!(
            "It is in standby. On a host, check that a device can fence it, then run: hafen node online {name}"
        );
    }
    Ok(ExitCode::SUCCESS)
}

/// Measures all links after a host has joined or was removed, and suggests better timings. A failure here does not fail the
/// command.
fn propose(host: &Host) {
    let Ok(proposal) = tune::propose(host, None, ECHOES_AFTER_CHANGE) else { return };
    for measure in proposal.measures.iter().filter(|measure| measure.failure.is_some()) {
        eprintln!("note: {measure}");
    }
    match proposal.timing {
        Ok(timing) => {
            let (now, fits) = (proposal.detection_ms_now, timing.detection_ms);
            let verdict = match fits.cmp(&now) {
                Ordering::Equal => "The network is fast enough for that.".to_owned(),
                Ordering::Less => {
                    format!("The network is fast enough for {}: hafen quorum tune --apply", in_seconds(fits))
                }
                Ordering::Greater => {
                    format!("The network needs {}: run 'hafen quorum tune --apply'", in_seconds(fits))
                }
            };
            outln!("A lost host is noticed within {}. {verdict}", in_seconds(now));
        }
        Err(error) => eprintln!("note: {error}"),
    }
}

/// Formats milliseconds as `2.5 s` or `3 s`, rounded up.
fn in_seconds(ms: u64) -> String {
    let tenths = ms.div_ceil(100);
    if tenths.is_multiple_of(10) {
        format!("{} s", tenths / 10)
    } else {
        format!("{}.{} s", tenths / 10, tenths % 10)
    }
}

/// At a terminal, previews the effect of leaving on this host's resources, and asks for confirmation. Scripts are not asked.
fn assent_to_leaving(host: &Host) -> anyhow::Result<()> {
    let conf = host.corosync_conf();
    let (true, Ok(conf)) = (guard::at_terminal() && host.paths.daemon_json().exists(), conf) else {
        return Ok(());
    };
    // Without its daemon, this host runs no cluster resources.
    if let Ok(client) = Client::connect(&host.paths.daemon_socket(), FORECAST_TIMEOUT) {
        let mut cluster = Cluster::of_daemon(client);
        let standby = |draft: &mut Cluster| draft.set_host_mode(&[&host.name], HostMode::Standby);
        if let (Ok(before), Ok(((), preview))) = (cluster.cib(true), cluster.forecast(standby)) {
            // Only print the preview. The prompt follows below in any case.
            TerminalConsent::with(guard_settings(true, &[])).agrees(&before, &preview);
        }
    }
    let cluster = conf.cluster_name().unwrap_or_default();
    if guard::ask_yes_no(&format!("This takes {} out of the cluster '{cluster}'. Go on?", host.name)) {
        return Ok(());
    }
    Err(WrongInput("nothing was changed".to_owned()).into())
}

/// Closes libvirt's migration channel on a host that has left its Hafen cluster.
pub(super) fn close_channel(host: &Host) {
    if let Err(error) = hafen_libvirt_setup::close(host) {
        eprintln!("note: libvirt may still accept the cluster's hosts: {error}. Then restart libvirtd");
    }
}

pub(super) fn leave(last: bool, removed: bool, yes: bool) -> anyhow::Result<ExitCode> {
    let host = this_host()?;
    if remote_join::leave(&host)? {
        outln!("This node has left its cluster. On a host, run: hafen remove NAME");
        return Ok(ExitCode::SUCCESS);
    }
    if !yes {
        assent_to_leaving(&host)?;
    }
    let left = if removed { leave::leave_removed(&host)? } else { leave::leave(&host, last)? };
    close_channel(&host);
    match &left.cluster {
        Some(cluster) => outln!("{} has left the cluster '{cluster}'.", host.name),
        None => outln!("{} is in no cluster.", host.name),
    }
    if left.is_unknown {
        outln!(
            "The others have renewed their certificates without it. If they still list it, run there: hafen remove {}",
            host.name
        );
    }
    if let Some(folder) = left.kept {
        outln!("Its files of that cluster are kept in {}.", folder.display());
        if !last {
            outln!(
                "The cluster's keys are among them. Unless `hafen remove` has renewed those, run on a host that stays: hafen pki renew"
            );
        }
    }
    Ok(ExitCode::SUCCESS)
}

pub(super) fn remove(
    names: &[String],
    keep_keys: bool,
    connection: &ConnectionOptions,
) -> anyhow::Result<ExitCode> {
    let host = this_host()?;
    // Require a running daemon: only it knows whether a host may be removed.
    drop(target::connect(connection)?.status()?);
    let mut hosts = Vec::new();
    for name in names {
        match remote_admit::remove(&host, name)? {
            true => outln!("The node {name} is out of the cluster."),
            false => hosts.push(name.as_str()),
        }
    }
    let names = hosts;
    if names.is_empty() {
        return Ok(ExitCode::SUCCESS);
    }
    leave::remove(&host, &names)?;
    print_notes(&hafen_libvirt_setup::refresh_all(&host));
    for name in &names {
        leave::forget(&host, name)?;
    }
    outln!(
        "{} {} out of the cluster, on all hosts.",
        names.join(", "),
        if names.len() == 1 { "is" } else { "are" }
    );
    if keep_keys {
        outln!("A removed host still has the key that admits hosts. To replace it, run: hafen pki renew");
    } else if let Err(error) = super::pki::renew(&host, Vec::new()) {
        eprintln!(
            "warning: a removed host still has the cluster's keys. Run 'hafen pki renew' later, because {error}"
        );
    }
    outln!("Switched on again, a removed host starts nothing. Clean it up there: hafen leave --removed");
    propose(&host);
    Ok(ExitCode::SUCCESS)
}

/// Runs `hafen quorum tune`.
pub(super) fn tune(arguments: &crate::arguments::TuneArguments) -> anyhow::Result<ExitCode> {
    let host = this_host()?;
    let mut out = std::io::stdout().lock();
    let proposal = tune::propose(&host, arguments.detection_ms, arguments.echoes)?;
    for measure in &proposal.measures {
        writeln!(out, "{measure}")?;
    }
    writeln!(out, "Today a lost host is noticed within {} ms.", proposal.detection_ms_now)?;
    let timing = proposal.timing?;
    let is_too_short = timing.detection_ms < proposal.detection_ms_needed;
    if is_too_short {
        eprintln!(
            "warning: the measured links need {} ms. With {} ms, a host may be fenced although it runs",
            proposal.detection_ms_needed, timing.detection_ms
        );
    }
    if proposal.in_place {
        writeln!(out, "{}: {timing}.", if is_too_short { "In place already" } else { "The timings fit" })?;
        return Ok(ExitCode::SUCCESS);
    }
    writeln!(out, "Proposed: {timing}.")?;
    if arguments.apply {
        tune::apply(&host, &timing)?;
        writeln!(out, "In place on all hosts.")?;
    } else {
        writeln!(out, "Put it in place with: hafen quorum tune --detection {} --apply", timing.detection_ms)?;
    }
    Ok(ExitCode::SUCCESS)
}

pub(super) fn ring_check() -> anyhow::Result<ExitCode> {
    ring_check::check(&this_host()?)?;
    Ok(ExitCode::SUCCESS)
}
