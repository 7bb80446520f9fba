//! Switches the lease on and off.

use std::time::Duration;

use hafen_api::lease::disk::shared_slot;
use hafen_api::lease::{Key, SECRET_BYTES, Stage, Timings};
use hafen_api::lease_timings;
use hafen_cib::views::LEASE_DEVICE;
use hafen_cib::{Cib, Element};

use super::disk::{self, Surveys, Verdict};
use super::outages::SEPARATE_STORAGE;
use super::watchdog::{WAIT, last_fencing, raise_wait, set_device_timeout};
use super::{
    AddDiskLink, ChosenWatchdog, DiscardLeaseDisk, DiskContent, DiskSurvey, FormatLeaseDisk,
    InspectLeaseDisk, InspectWatchdogs, LeaseFacts, RemoveDiskLink, WatchdogOptions, refusal, without_device,
};
use crate::{Cluster, Failure, lease_problems, names, timings_out_of_range};

const DISK: &str = "lease-disk";
const SECRET: &str = "lease-secret";
const TIMEOUT: &str = "lease-timeout";
/// Timeout for the other hosts to see a new header. NFS may hide a new file for a moment.
const VISIBLE_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for all hosts to take their leases.
const ACTIVE_TIMEOUT: Duration = Duration::from_secs(60);

/// The options of [`Cluster::add_lease_disk`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LeaseOptions {
    /// A block device, or a file on NFS.
    pub path: String,
    /// A new value for `lease-timeout`.
    pub lease_ms: Option<u64>,
    /// Whether the user has typed the disk's name, so that its content may be destroyed.
    pub erases: bool,
    /// Whether two hosts get no Corosync link through the disk.
    pub skips_link: bool,
    /// Whether only settings change, so that a disk that needs formatting is refused.
    pub keeps_disk: bool,
    pub watchdog: WatchdogOptions,
}

/// The options of [`Cluster::remove_lease_disk`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LeaseRemoval {
    /// Whether hosts may be left without fencing.
    pub force: bool,
    /// Whether the user has stated that no host can reach the disk again, not even an absent one.
    pub is_disk_gone: bool,
}

/// The result of [`Cluster::add_lease_disk`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaseSetup {
    /// The disk's path in the configuration.
    pub path: String,
    pub watchdogs: Vec<ChosenWatchdog>,
    pub facts: LeaseFacts,
    /// A weakness of the disk's NFS mount.
    pub mount: Option<Weakness>,
    /// The number of a new link through the disk, or why it could not be added.
    pub link: Result<Option<u8>, String>,
}

impl LeaseSetup {
    /// Returns what the user must know although the lease works, as sentences.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let link = self.link.as_ref().err().map(|why| {
            format!("no link leads through the disk, so a failed network resets one host ({why}). Run `hafen link add --disk`.")
        });
        let network = self.facts.needs_cluster_network.then(|| {
            format!(
                "the cluster network also leads to {}, so all hosts are reset if it fails for over {} s. {SEPARATE_STORAGE}.",
                self.path,
                self.facts.weakest.stall_survived_ms() / 1000
            )
        });
        let mount = self.mount.as_ref().map(|(what, fix)| format!("{what}. {fix}."));
        softdog_sentence(&self.watchdogs).into_iter().chain(network.or(link)).chain(mount).collect()
    }
}

/// Returns the warning about those of these watchdogs that are `softdog`.
#[must_use]
pub fn softdog_sentence(watchdogs: &[ChosenWatchdog]) -> Option<String> {
    let soft: Vec<&str> =
        watchdogs.iter().filter(|one| one.device.is_software).map(|one| one.host.as_str()).collect();
    softdog_warning(&soft).map(|(what, fix)| format!("{what}. {fix}."))
}

/// A weakness of the watchdogs or the lease disk, and its fix.
pub type Weakness = (String, String);

/// Returns the warning for hosts that rely on `softdog`.
fn softdog_warning(hosts: &[&str]) -> Option<Weakness> {
    (!hosts.is_empty()).then(|| {
        (
            format!(
                "the watchdog of {} is softdog, which does not fire in a hung kernel. If that host wakes up after the takeover, \
                 its VMs run twice",
                names(hosts)
            ),
            "Enable the hardware's watchdog in the firmware, and load its driver".to_owned(),
        )
    })
}

fn set_timings(cib: &mut Cib, options: &LeaseOptions) {
    set_device_timeout(cib, &options.watchdog);
    if let Some(lease_ms) = options.lease_ms {
        cib.set_property(TIMEOUT, &format!("{}s", lease_ms.div_ceil(1000)));
    }
}

fn remove_properties(cib: &mut Cib, names: &[&str]) {
    let pairs = cib.crm_config().into_iter().flat_map(Element::descendants);
    let pairs = pairs.filter(|pair| pair.attribute("name").is_some_and(|name| names.contains(&name)));
    for pair in pairs.map(Element::node).collect::<Vec<_>>() {
        cib.document_mut().remove(pair);
    }
}

/// Removes the fencing levels that need the lease.
fn remove_levels(cib: &mut Cib) {
    let levels = cib.fencing_levels().filter(|level| level.devices().any(|id| id == LEASE_DEVICE));
    let is_device = cib.resource(LEASE_DEVICE).is_some();
    for level in levels.filter(|_| !is_device).map(|level| level.element().node()).collect::<Vec<_>>() {
        cib.document_mut().remove(level);
    }
}

/// Checks the options against the configuration, and returns the timings that they lead to.
fn checked(cib: &Cib, options: &LeaseOptions) -> Result<Timings, Failure> {
    let path = &options.path;
    if !path.starts_with('/') || path.contains(char::is_control) || path.split('/').any(|part| part == "..") {
        return Err(refusal(format!(
            "{path:?} is not an absolute path. Name the disk like /dev/mapper/lease"
        )));
    }
    if let Some(weakness) = proof_too_weak(cib) {
        return Err(refusal(format!("{}. {}", weakness.0, weakness.1)));
    }
    if let Some((one, other)) = shared_slot(cib.configured_nodes().filter_map(|node| node.id().parse().ok()))
    {
        return Err(refusal(format!(
            "the node IDs {one} and {other} would share a slot on the lease disk. Remove one of these hosts, and let it join again"
        )));
    }
    let mut changed = cib.clone();
    set_timings(&mut changed, options);
    let wrong = timings_out_of_range(&changed).into_iter().find(|one| one.property == TIMEOUT);
    match wrong.filter(|_| options.lease_ms.is_some()) {
        Some(wrong) => Err(wrong.refusal()),
        None => Ok(lease_timings(&changed)),
    }
}

fn proof_too_weak(cib: &Cib) -> Option<Weakness> {
    (cib.property("fencing-proof-minimum") == Some("off-verified")).then(|| {
        (
            "the lease does not count while fencing-proof-minimum is off-verified".to_owned(),
            "Run `hafen crm configure property fencing-proof-minimum=agent-reported`".to_owned(),
        )
    })
}

fn all_hold(surveys: &Surveys, key: Key) -> bool {
    surveys.iter().all(|(_, survey)| matches!(&survey.content, DiskContent::Lease { disk_id, .. } if *disk_id == key.disk_id()))
}

fn stable_path(path: &str, surveys: &Surveys) -> Result<String, Failure> {
    let mut all = surveys.iter().map(|(_, survey)| survey.stable_path.as_ref());
    let first = all.next().flatten();
    first.filter(|_| all.all(|other| other == first)).cloned().ok_or_else(|| {
        refusal(format!(
            "{path} may be another disk after a reboot. Use its name in /dev/mapper or /dev/disk/by-id"
        ))
    })
}

impl Cluster {
    pub(super) fn survey_disk(
        &mut self,
        hosts: &[String],
        path: &str,
        reads: bool,
    ) -> Result<Vec<(String, DiskSurvey)>, Failure> {
        let call = InspectLeaseDisk { path: path.to_owned(), reads };
        hosts.iter().map(|host| Ok((host.clone(), self.call(host, &call)?))).collect()
    }

    /// Makes a disk the lease disk, and returns when the lease counts. For the present lease disk, it prepares hosts that have
    /// joined, changes the timings, and repairs the header.
    pub fn add_lease_disk(&mut self, options: &LeaseOptions) -> Result<LeaseSetup, Failure> {
        let cib = self.cib(false)?;
        let (timings, hosts) = (checked(&cib, options)?, self.all_hosts()?);
        let surveys = self.survey_disk(&hosts, &options.path, true)?;
        let key = cib.property(SECRET).and_then(Key::parse);
        let kept = cib.lease_disk().zip(key).filter(|(_, key)| all_hold(&surveys, *key));
        let slow = |timings: Timings| {
            disk::slow_failover(&options.path, &surveys, timings).map(|(what, fix)| format!("{what}. {fix}"))
        };
        if let Some(why) = disk::dependency(&cib, &options.path, &surveys).or_else(|| slow(timings)) {
            return Err(refusal(why));
        }
        let (path, expected) = match kept {
            Some((path, _)) => (path.to_owned(), None),
            None => judge_new(&cib, options, &surveys).map(|(path, content)| (path, Some(content)))?,
        };
        let mut watchdogs = self.choose_watchdogs(&options.watchdog)?;
        self.try_watchdogs(&mut watchdogs, timings.watchdog_ms)?;
        let facts = LeaseFacts {
            needs_cluster_network: surveys.iter().any(|(_, survey)| survey.needs_cluster_network),
            ..LeaseFacts::with_watchdogs(timings, watchdogs.iter().map(|one| one.timeout_ms))
        };
        if let Some(why) = slow(facts.weakest) {
            return Err(refusal(why));
        }
        let quorum_known_ms = if cib.property_timeout_ms(WAIT) > 0 { self.quorum_known_ms()? } else { 0 };
        let key = expected.map(|expected| self.format(&hosts, &path, expected)).transpose()?;
        self.change_unasked(|cib| {
            set_timings(cib, options);
            // Fencing by watchdogs alone relies on the same devices and the same timeout.
            raise_wait(cib, &watchdogs, quorum_known_ms);
            if let Some(key) = key {
                cib.set_property(DISK, &path);
                cib.set_property(SECRET, &key.secret());
            }
            Ok::<_, Failure>(())
        })?;
        if cib.property_boolean("stonith-enabled") {
            self.await_active()?;
        }
        let link = match hosts.first().filter(|_| !options.skips_link) {
            Some(here) => {
                self.call(here, &AddDiskLink { path: path.clone() }).map_err(|error| error.to_string())
            }
            None => Ok(None),
        };
        Ok(LeaseSetup { path, watchdogs, facts, mount: disk::unretried_mount(&surveys), link })
    }

    /// Formats the disk on this host, and proves by its random ID that the others see it. Returns its key.
    fn format(&mut self, hosts: &[String], path: &str, expected: DiskContent) -> Result<Key, Failure> {
        let here = self.running()?.status()?.host;
        if self.cib(false)?.lease_disk().is_some() {
            self.call(&here, &RemoveDiskLink {})?;
            // Without its secret the lease is off, and a topology may still name it.
            self.change_unasked(|cib| {
                remove_properties(cib, &[SECRET]);
                Ok::<_, Failure>(())
            })?;
        }
        let mut bytes = [0; SECRET_BYTES];
        let random = std::fs::File::open("/dev/urandom")
            .and_then(|mut file| std::io::Read::read_exact(&mut file, &mut bytes));
        random.map_err(|reason| Failure::File { path: "/dev/urandom".into(), reason })?;
        let (key, deletes) = (Key::from_random(bytes), expected == DiskContent::Missing);
        self.call(&here, &FormatLeaseDisk { path: path.to_owned(), secret: key.secret(), expected })?;
        let unseen = self.await_none("all hosts to see the lease disk", VISIBLE_TIMEOUT, |cluster| {
            let surveys = cluster.survey_disk(hosts, path, true)?;
            let blind = surveys.chunks(1).filter(|one| !all_hold(one, key)).flatten();
            let blind: Vec<&String> = blind.map(|(host, _)| host).collect();
            let how = format!("what {here} wrote did not arrive on {}", names(&blind));
            Ok((!blind.is_empty()).then(|| disk::not_shared(path, &how)))
        });
        let Some(unseen) = unseen else { return Ok(key) };
        // If this fails too, the next attempt asks for the disk's name.
        let _ =
            self.call(&here, &DiscardLeaseDisk { path: path.to_owned(), disk_id: key.disk_id(), deletes });
        Err(refusal(unseen))
    }

    fn await_active(&mut self) -> Result<(), Failure> {
        let obstacle = self.await_none("all hosts to take their leases", ACTIVE_TIMEOUT, |cluster| {
            let status = cluster.running()?.status()?;
            let is_active = status.lease.as_ref().is_some_and(|lease| {
                let mut hosts = lease.hosts.values();
                lease.stage == Stage::Active
                    && hosts.all(|host| host.as_ref().is_some_and(|host| host.state.is_held()))
            });
            let problems: String =
                lease_problems(&status).iter().map(|one| format!("\n{}", one.text_with_fix())).collect();
            Ok((!is_active).then_some(problems))
        });
        obstacle.map_or(Ok(()), |problems| {
            Err(refusal(format!("the lease is configured, but not all hosts hold it yet. `hafen status` shows when they do.{problems}")))
        })
    }

    /// Switches the lease off, and leaves the disk as it is. Returns the reason if the link through the disk stays.
    pub fn remove_lease_disk(&mut self, options: LeaseRemoval) -> Result<Option<String>, Failure> {
        let cib = self.cib(false)?;
        if cib.lease_disk().is_none() {
            return Err(refusal("there is no lease disk"));
        }
        let bare = without_device(&cib);
        if !options.force && !bare.is_empty() && cib.counts_on_lease() && !cib.counts_on_watchdog() {
            return Err(last_fencing(&bare));
        }
        let here = self.running()?.status()?.host;
        let link = self.call(&here, &RemoveDiskLink {});
        self.change_unasked(|cib| {
            remove_properties(cib, &[DISK, SECRET]);
            remove_levels(cib);
            if options.is_disk_gone {
                cib.declare_lease_disk_gone();
            }
            Ok::<_, Failure>(())
        })?;
        Ok(link.err().map(|error| error.to_string()))
    }

    /// Asks the hosts that are up for weaknesses of the watchdogs and the lease disk that the cluster relies on. No disk is read.
    /// A host that does not answer is left out, since other checks report it.
    pub fn self_fencing_weaknesses(&mut self, cib: &Cib) -> Vec<Weakness> {
        if cib.lease_disk().is_none() && !cib.counts_on_watchdog() {
            return Vec::new();
        }
        let status = self.running().ok().and_then(|client| client.status().ok()).unwrap_or_default();
        let hosts: Vec<&str> =
            status.hosts.iter().filter(|host| host.is_member()).map(|host| host.name.as_str()).collect();
        let mut has_softdog = |host: &&str| {
            let survey = self.call(host, &InspectWatchdogs {}).unwrap_or_default();
            survey
                .configured
                .is_some_and(|path| survey.devices.iter().any(|one| one.is_software && one.is_at(&path)))
        };
        let soft: Vec<&str> = hosts.iter().copied().filter(|host| has_softdog(host)).collect();
        let mut found = Vec::from_iter(softdog_warning(&soft));
        let Some(path) = cib.lease_disk() else { return found };
        let call = InspectLeaseDisk { path: path.to_owned(), reads: false };
        let surveys: Vec<_> = hosts
            .iter()
            .filter_map(|host| Some(((*host).to_owned(), self.call(host, &call).ok()?)))
            .collect();
        found.extend(proof_too_weak(cib));
        found.extend(disk::slow_failover(
            path,
            &surveys,
            LeaseFacts::reported(lease_timings(cib), &status).weakest,
        ));
        found.extend(disk::unretried_mount(&surveys));
        found.extend(
            disk::dependency(cib, path, &surveys)
                .map(|what| (what, "First run `hafen fence remove disk`".to_owned())),
        );
        found
    }
}

/// Returns the path under which a disk that needs formatting is stored, and what it holds.
fn judge_new(cib: &Cib, options: &LeaseOptions, surveys: &Surveys) -> Result<(String, DiskContent), Failure> {
    let (path, present) = (&options.path, cib.lease_disk());
    if options.keeps_disk {
        return Err(refusal(format!(
            "{path} does not hold this cluster's lease on all hosts. `hafen fence add disk {path}` shows what it holds, and repairs it"
        )));
    }
    if let Some(present) = present.filter(|present| present != path) {
        return Err(refusal(format!(
            "the lease disk is {present}. To change it, first run `hafen fence remove disk --force`"
        )));
    }
    match disk::verdict(path, surveys, present.is_some(), options.erases) {
        Verdict::Format(content) => Ok((stable_path(path, surveys)?, content)),
        Verdict::NeedsErase(what) => Err(refusal(format!(
            "{path} holds {what}. Nothing was changed. To destroy that, add --erase {path}"
        ))),
        Verdict::Refused(why) => Err(refusal(why)),
    }
}
