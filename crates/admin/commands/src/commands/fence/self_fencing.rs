//! The commands of `hafen fence` for the watchdog and the lease disk.

use hafen_cib::Cib;
use hafen_cib::values::parse_duration_ms;
use hafen_operations::Cluster;
use hafen_operations::self_fencing::{
    ChosenWatchdog, LeaseOptions, LeaseRemoval, WatchdogOptions, softdog_sentence,
};

use super::super::editing::{cluster, guard_settings};
use super::super::text::wrapped;
use super::cluster_of;
use crate::arguments::{ConnectionOptions, FenceAdd, FenceChange};
use crate::exit::WrongInput;
use crate::target;

/// The names that stand for an agent or a device in the commands.
pub(super) const WATCHDOG: &str = "watchdog";
pub(super) const DISK: &str = "disk";

/// Reads a parameter that can also be changed later. `more` lists the caller's other parameters, for the error.
fn read_setting(options: &mut LeaseOptions, word: &str, is_disk: bool, more: &str) -> Result<(), WrongInput> {
    let duration = |text| {
        let ms = parse_duration_ms(text).filter(|ms| *ms >= 1000 && ms % 1000 == 0);
        ms.ok_or_else(|| WrongInput(format!("'{word}' needs whole seconds, as in 30s")))
    };
    match word.split_once('=') {
        Some(("device", path)) => options.watchdog.device = Some(path.to_owned()),
        Some(("driver", module)) => options.watchdog.driver = Some(module.to_owned()),
        Some(("watchdog-timeout", text)) => options.watchdog.timeout_ms = Some(duration(text)?),
        Some(("lease", text)) if is_disk => options.lease_ms = Some(duration(text)?),
        _ => {
            let lease = if is_disk { "lease=TIME, " } else { "" };
            return Err(WrongInput(format!(
                "'{word}' is none of these: {more}{lease}device=PATH, driver=MODULE, watchdog-timeout=TIME"
            )));
        }
    }
    Ok(())
}

/// Parses the arguments. For `watchdog`, the result has only its `watchdog` part.
fn options(arguments: &FenceAdd) -> Result<LeaseOptions, WrongInput> {
    let (is_disk, mut options) = (arguments.agent == DISK, LeaseOptions::default());
    if arguments.id.is_some()
        || !arguments.targets.is_empty()
        || !arguments.from_file.is_empty()
        || arguments.force
    {
        return Err(WrongInput(format!(
            "`hafen fence add {}` takes none of --id, --target, --from-file and --force",
            arguments.agent
        )));
    }
    let more = if is_disk { "one absolute path, link=no, " } else { "" };
    for word in &arguments.parameters {
        match word.as_str() {
            _ if is_disk && word.starts_with('/') && options.path.is_empty() => options.path.clone_from(word),
            "link=no" | "link=false" if is_disk => options.skips_link = true,
            _ => read_setting(&mut options, word, is_disk, more)?,
        }
    }
    if is_disk && options.path.is_empty() {
        return Err(WrongInput(
            "name the LUN or the file on NFS, as in `hafen fence add disk /dev/mapper/lease`".to_owned(),
        ));
    }
    match &arguments.erase {
        Some(named) if *named != options.path => {
            Err(WrongInput(format!("--erase names {named}, which is not the disk. Nothing was changed")))
        }
        erase => Ok(LeaseOptions { erases: erase.is_some(), ..options }),
    }
}

pub(super) fn add(arguments: &FenceAdd, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let options = options(arguments)?;
    let mut cluster = cluster_of(target::connect(connection)?, &format!("fence add {}", arguments.agent));
    if arguments.agent == DISK {
        add_disk(&mut cluster, &options)?;
    } else {
        add_watchdog(&mut cluster, &options.watchdog)?;
    }
    if !cluster.cib(false)?.property_boolean("stonith-enabled") {
        outln!("Fencing is switched off (stonith-enabled=false): nothing uses it yet.");
    }
    Ok(())
}

/// Parses the arguments of a change. The result has a path if the lease disk is to be set up again, which arms the watchdogs too.
fn change_options(cib: &Cib, arguments: &FenceChange) -> Result<LeaseOptions, WrongInput> {
    let (name, is_disk) = (&arguments.device, arguments.device == DISK);
    if !arguments.unset.is_empty() || !arguments.from_file.is_empty() || arguments.force {
        return Err(WrongInput(format!("'{name}' takes none of --unset, --from-file and --force")));
    }
    let mut options = LeaseOptions { skips_link: true, keeps_disk: true, ..LeaseOptions::default() };
    for word in &arguments.parameters {
        read_setting(&mut options, word, is_disk, "")?;
    }
    let missing = match cib.lease_disk() {
        Some(path) => return Ok(LeaseOptions { path: path.to_owned(), ..options }),
        None if is_disk => "the cluster has no lease disk. Add one with `hafen fence add disk DEVICE`",
        None if cib.property_timeout_ms("stonith-watchdog-timeout") > 0 => return Ok(options),
        None => "watchdog fencing is off. Switch it on with `hafen fence add watchdog`",
    };
    Err(WrongInput(missing.to_owned()))
}

pub(super) fn change(cluster: &mut Cluster, cib: &Cib, arguments: &FenceChange) -> anyhow::Result<()> {
    let options = change_options(cib, arguments)?;
    if options.path.is_empty() {
        add_watchdog(cluster, &options.watchdog)
    } else {
        add_disk(cluster, &options)
    }
}

fn print_watchdogs(watchdogs: &[ChosenWatchdog]) {
    for ChosenWatchdog { host, device, timeout_ms, .. } in watchdogs {
        let identity =
            if device.identity.is_empty() { String::new() } else { format!(" ({})", device.identity) };
        outln!("{host}: watchdog {}{identity}, timeout {} s", device.path, timeout_ms / 1000);
    }
}

fn warn(text: String) {
    eprint!("{}", wrapped("warning: ", &text));
}

fn print_drill(by: &str) {
    outln!("To test it, put a host in standby, and run on another:\nhafen fence drill HOST --real --by {by}");
}

pub(in crate::commands) fn add_watchdog(
    cluster: &mut Cluster,
    options: &WatchdogOptions,
) -> anyhow::Result<()> {
    let setup = cluster.add_watchdog(options)?;
    print_watchdogs(&setup.watchdogs);
    if cluster.cib(false)?.counts_on_watchdog() {
        outln!("The watchdogs are armed. A lost host counts as off after {} s.", setup.wait_seconds);
    } else {
        outln!("The watchdogs are armed. With two hosts, only a fence device proves one off.");
    }
    softdog_sentence(&setup.watchdogs).into_iter().for_each(warn);
    print_drill(WATCHDOG);
    Ok(())
}

pub(in crate::commands) fn add_disk(cluster: &mut Cluster, options: &LeaseOptions) -> anyhow::Result<()> {
    let setup = cluster.add_lease_disk(options)?;
    print_watchdogs(&setup.watchdogs);
    outln!("{} is the lease disk.", setup.path);
    outln!(
        "A lost host counts as off after {} s, or sooner if a fence device answers.",
        setup.facts.slowest.takeover_ms().div_ceil(1000)
    );
    if let Ok(Some(link)) = setup.link {
        let gain = if setup.facts.needs_cluster_network { "" } else { ", so a failed network stops no VM" };
        outln!("Link {link} leads through the disk{gain}.");
    }
    setup.warnings().into_iter().for_each(warn);
    print_drill(DISK);
    Ok(())
}

pub(super) fn remove(cluster: &mut Cluster, what: &str, options: LeaseRemoval) -> anyhow::Result<()> {
    if what == WATCHDOG {
        cluster.remove_watchdog(options.force)?;
        outln!("Watchdog fencing is off.");
        return Ok(());
    }
    if let Some(why) = cluster.remove_lease_disk(options)? {
        warn(format!(
            "a link through the disk may be left ({why}). Remove it later with `hafen link remove LINK`."
        ));
    }
    outln!("The lease is off. The disk was left as it is.");
    Ok(())
}

pub(super) fn disarm(force: bool, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let disarmed = cluster_of(target::connect(connection)?, "fence disarm").disarm(force)?;
    let watchdogs = if disarmed.had_watchdogs { ", and the watchdogs fence no host" } else { "" };
    outln!("Maintenance mode is on{watchdogs}. No VM is recovered until you run `hafen fence arm`.");
    disarmed.warnings.into_iter().for_each(|text| warn(format!("{text}.")));
    Ok(())
}

pub(super) fn arm(yes: bool, connection: &ConnectionOptions) -> anyhow::Result<()> {
    if let Some(setup) = cluster_of(target::connect(connection)?, "fence arm").rearm()? {
        print_watchdogs(&setup.watchdogs);
        outln!("The watchdogs are armed.");
    }
    let mut cluster = cluster(target::connect(connection)?, guard_settings(yes, &[]), "fence arm");
    outln!("Maintenance mode {}.", if cluster.end_maintenance()? { "has ended" } else { "is off" });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str, erase: Option<&str>) -> Result<LeaseOptions, String> {
        let mut words = line.split(' ').map(str::to_owned);
        let arguments = FenceAdd {
            agent: words.next().expect("an agent"),
            parameters: words.collect(),
            from_file: Vec::new(),
            targets: Vec::new(),
            id: None,
            delay: 5,
            force: false,
            erase: erase.map(str::to_owned),
        };
        options(&arguments).map_err(|error| error.0)
    }

    #[test]
    fn only_the_disks_own_name_allows_to_erase_it() {
        let options =
            parsed("disk lease=1min /dev/a=b watchdog-timeout=2s", Some("/dev/a=b")).expect("valid");
        assert_eq!(
            (options.erases, options.lease_ms, options.watchdog.timeout_ms),
            (true, Some(60_000), Some(2_000))
        );
        assert!(!parsed("disk /dev/a", None).expect("valid").erases);
        for (line, erase, text) in [
            ("disk /dev/a", Some("/dev/b"), "not the disk"),
            ("watchdog", Some("/dev/b"), "not the disk"),
            ("disk", None, "name the LUN"),
            ("disk sdb", None, "one absolute path"),
            ("disk /dev/a /dev/b", None, "one absolute path"),
            ("disk /dev/a lease=soon", None, "whole seconds"),
            ("watchdog watchdog-timeout=0", None, "whole seconds"),
            ("watchdog lease=30s", None, "none of these: device=PATH"),
        ] {
            assert!(parsed(line, erase).is_err_and(|error| error.contains(text)), "{line}");
        }
    }

    #[test]
    fn a_change_uses_the_configured_disk_and_switches_nothing_on() {
        let changed = |cib: &Cib, device: &str, word: &str| {
            let arguments = FenceChange {
                device: device.to_owned(),
                parameters: vec![word.to_owned()],
                from_file: Vec::new(),
                unset: Vec::new(),
                force: false,
            };
            change_options(cib, &arguments).map_err(|error| error.0)
        };
        let (mut cib, timeout) = (Cib::new(), "watchdog-timeout=9s");
        assert!(changed(&cib, DISK, "lease=40s").is_err_and(|error| error.contains("no lease disk")));
        assert!(changed(&cib, WATCHDOG, timeout).is_err_and(|error| error.contains("is off")));
        cib.set_property("stonith-watchdog-timeout", "34s");
        assert!(changed(&cib, WATCHDOG, timeout).is_ok_and(|options| options.path.is_empty()));
        cib.set_property("lease-disk", "/dev/l");
        assert!(changed(&cib, WATCHDOG, timeout).is_ok_and(|options| options.path == "/dev/l"));
        let options = changed(&cib, DISK, "lease=40s").expect("valid");
        assert_eq!((options.path.as_str(), options.lease_ms), ("/dev/l", Some(40_000)));
        assert!(options.keeps_disk && options.skips_link);
        assert!(changed(&cib, DISK, "/dev/other").is_err());
    }
}
