//! `hafen demo` and `hafen lab demo`: sets the demo's cluster up and shows its status, or runs a scenario in a lab with a hub.

mod consoles;
mod requirements;

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use hafen_api::Event;
use hafen_commands::arguments::ConnectionOptions;
use hafen_commands::target;
use hafen_operations::Cluster;
use tokio::signal::unix::{SignalKind, signal};

use super::arguments::LabDemo;
use super::lab;
use crate::layout::FOLDER_DEFAULT;
use crate::net::ShapeChange;
use crate::scenario::{Scenario, play};
use crate::{Lab, Layout, demo};
use consoles::Ports;
use requirements::Needs;

/// Interval between refreshes of the status.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Number of recent events shown below the status.
const EVENTS_SHOWN: usize = 10;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// The network of `--worst`.
const BAD_NETWORK: ShapeChange =
    ShapeChange { cut: None, loss_percent: Some(3.0), delay_ms: Some(5), jitter_ms: Some(20), mtu: None };
/// Set by Ctrl-C.
static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Commands to try while the demo runs.
const HINTS: &str = "\
The web console has a tour. Or try, in another terminal (as root):
  hafen vm migrate web host1 --once   move a VM, live
  hafen vm console web                open its shell; leave with Ctrl-]
  hafen lab kill host2                cut the power of a host: its VMs start elsewhere
  hafen node standby host1            empty a host; back with: hafen node online host1
  hafen lab cut host3                 cut a host off; undo it with: hafen lab heal
  hafen events --follow               what happens, and why
  hafen lab exec host1 -- hafen check   check and site act on the machine that they run on
  hafen lab exec host1 -- hafen site show
  hafen backup target add demo BACKUPS --no-mount-check
Ctrl-C ends the lab and removes everything of it.
";

/// Runs `hafen demo`, which needs no source checkout.
pub(super) fn standalone(mut demo: LabDemo, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    let has_guest = demo.options.guest.is_some() || std::env::var_os(lab::GUEST_VARIABLE).is_some();
    let builds_guest = demo.vms > 0 && !has_guest;
    requirements::check(Needs { vms: demo.vms > 0, builds_guest, cluster: demo.scenario.is_none() })?;
    if builds_guest {
        // Reject an unknown scenario before the download.
        demo.scenario.as_deref().map(Scenario::load).transpose()?;
        demo.options.guest = Some(requirements::guest()?);
    }
    run(&Layout::chosen(connection.lab.as_deref()), &demo)
}

pub(super) fn run(layout: &Layout, options: &LabDemo) -> anyhow::Result<ExitCode> {
    let spec = lab::spec(&options.options, options.vms)?;
    let Some(name) = &options.scenario else {
        let ports = Ports::reserve(spec.hosts.len(), options.port)?;
        return interactive(layout, options, spec.guest_dir, ports);
    };
    let scenario = Scenario::load(name)?;
    end_on_signal(layout.clone(), true)?;
    let executable = super::product()?;
    announce(layout, options);
    let (lab, _lease) = crate::up_leased(layout, spec, &executable)?;
    play_and_report(&lab, &scenario)
}

fn announce(layout: &Layout, demo: &LabDemo) {
    let (hosts, folder) = (demo.options.hosts, layout.root().display());
    outln!("starting {hosts} hosts and {} virtual machines in {folder}", demo.vms);
}

fn interactive(
    layout: &Layout,
    given: &LabDemo,
    guest: Option<PathBuf>,
    ports: Ports,
) -> anyhow::Result<ExitCode> {
    let options = &given.options;
    let vms = demo::vms(given.vms, options.memory)?;
    let (guest, libvirt) = requirements::for_cluster(guest)?.unzip();
    let mut spec = demo::spec(options.hosts, &vms, guest, libvirt)?;
    spec.seed = options.seed;
    end_on_signal(layout.clone(), false)?;
    announce(layout, given);
    let (lab, _lease) =
        crate::up_leased(layout, spec, &super::product()?).inspect_err(|_| yield_to_signal())?;
    let lab = Arc::new(lab);
    let start = || {
        let power_delay = options.power_delay_ms.map_or(demo::POWER_DELAY, Duration::from_millis);
        demo::set_up(&lab, &vms, power_delay, &|step| outln!("{step}"))?;
        if options.worst {
            lab.frame_switch()?.shape([None, None], None, false, BAD_NETWORK)?;
        }
        ports.serve(&lab, vms.first())
    };
    show(&lab, &start().inspect_err(|_| yield_to_signal())?)
}

/// After Ctrl-C, waits for the thread that ends the lab and the process. An error that this has caused is not reported.
fn yield_to_signal() {
    while INTERRUPTED.load(Ordering::Relaxed) {
        std::thread::park();
    }
}

/// Runs the named scenario in a running lab.
pub(super) fn scenario(lab: &Lab, name: &str) -> anyhow::Result<ExitCode> {
    play_and_report(lab, &Scenario::load(name)?)
}

/// Runs a scenario and prints its report.
pub(super) fn play_and_report(lab: &Lab, scenario: &Scenario) -> anyhow::Result<ExitCode> {
    let began = Instant::now();
    let report = play(lab, scenario, &mut |step| {
        outln!("{:>7.1} s  {step}", began.elapsed().as_secs_f32());
    });
    outln!("\nScenario {}", report.name);
    for finding in &report.findings {
        outln!("  {finding}");
    }
    for reason in &report.skipped {
        outln!("  SKIPPED, {reason}");
    }
    for line in report.events.iter().chain(&report.consoles) {
        outln!("  {line}");
    }
    match report.failure {
        None => {
            outln!("PASSED in {:.1} s", report.took.as_secs_f32());
            Ok(ExitCode::SUCCESS)
        }
        Some(failure) => {
            outln!("FAILED after {:.1} s: {failure}", report.took.as_secs_f32());
            Ok(ExitCode::FAILURE)
        }
    }
}

/// Shows the status and the last events until Ctrl-C.
fn show(lab: &Lab, console: &str) -> anyhow::Result<ExitCode> {
    let hints = console.to_owned() + &hints(lab.layout());
    let mut last = String::new();
    loop {
        let shown = status_screen(lab) + "\n" + &hints;
        if shown != last && !INTERRUPTED.load(Ordering::Relaxed) {
            // Lock stdout only while writing: the thread that ends the lab prints a message too.
            hafen_commands::show(&mut std::io::stdout().lock(), &shown, true)?;
            last = shown;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Returns the hints, with a shell alias if `hafen` is not in `PATH`. The commands get `--lab` if they could otherwise
/// reach another cluster.
fn hints(layout: &Layout) -> String {
    let backups = layout.shared().join("backups");
    let mut hints =
        HINTS.replace("BACKUPS", &shlex::try_quote(&backups.to_string_lossy()).unwrap_or_default());
    if target::has_own_cluster() || layout.root() != Path::new(FOLDER_DEFAULT) {
        let folder = layout.root().to_string_lossy();
        let folder = shlex::try_quote(&folder).unwrap_or_default();
        // A command inside a host needs no `--lab`.
        for before in ["  ", ": "] {
            hints = hints.replace(&format!("{before}hafen "), &format!("{before}hafen --lab {folder} "));
        }
        hints += "Give --lab with every command, also those in the status above: without it, they do not address the demo.\n";
    }
    let own = super::product().unwrap_or_default();
    let folders = std::env::var_os("PATH").unwrap_or_default();
    let is_known = std::env::split_paths(&folders).any(|folder| folder.join("hafen") == own);
    if is_known { hints } else { format!("alias hafen={}\n{hints}", own.display()) }
}

/// Makes Ctrl-C, `SIGTERM` and `SIGHUP` end the lab and the process. If `unattended`, the exit status is 130, because an
/// interrupted scenario has not passed.
pub(super) fn end_on_signal(layout: Layout, unattended: bool) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let kinds = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()];
    let mut signals = {
        let _inside = runtime.enter();
        let [interrupt, terminate, hangup] = kinds.map(signal);
        [interrupt?, terminate?, hangup?]
    };
    std::thread::spawn(move || {
        runtime.block_on(async {
            let [interrupt, terminate, hangup] = &mut signals;
            tokio::select! {
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
                _ = hangup.recv() => {}
            }
        });
        INTERRUPTED.store(true, Ordering::Relaxed);
        // The same signal may have killed the reader of the output. Ignore write errors, so that the lab still ends.
        let _ = writeln!(std::io::stdout(), "\nthe lab ends");
        if let Err(error) = crate::down(&layout) {
            let _ = writeln!(std::io::stderr(), "hafen: {error}");
            std::process::exit(1);
        }
        std::process::exit(if unattended { 130 } else { 0 });
    });
    Ok(())
}

fn status_screen(lab: &Lab) -> String {
    let (host, client) = match lab.any_client(ANSWER_TIMEOUT) {
        Ok(answer) => answer,
        Err(error) => return format!("no host answers yet: {error}\n"),
    };
    let snapshot = match Cluster::of_daemon(client).snapshot() {
        Ok((snapshot, _)) => snapshot,
        Err(error) => return format!("no host answers yet: {error}\n"),
    };
    let mut text = hafen_commands::status_text(&snapshot) + "\nRecent events\n";
    let recent = lab.client(&host, ANSWER_TIMEOUT).and_then(|client| Ok(client.events(None, false)?));
    let recent: Vec<Event> = recent.map(|stream| stream.map_while(Result::ok).collect()).unwrap_or_default();
    for event in recent.iter().skip(recent.len().saturating_sub(EVENTS_SHOWN)) {
        let line: String = hafen_commands::event_line(event).chars().take(80).collect();
        text += &(line + "\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hints_address_the_demo() {
        let hints = hints(&Layout::chosen(Some(Path::new("/tmp/other"))));
        assert!(hints.contains("  hafen --lab /tmp/other lab exec host1 -- hafen check "), "{hints}");
        assert!(hints.contains("target add demo /tmp/other/shared/backups "), "{hints}");
    }
}
