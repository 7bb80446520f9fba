//! Backup targets and schedules, and their form in the CIB.
//!
//! Like an alert target, each is an `<alert>` that never fires. The scheduler and older hosts ignore it, and all tools mask the
//! values whose names begin with `password`.

use std::collections::BTreeMap;
use std::fmt;

use hafen_cib::secrets::MASK;
use hafen_cib::views::Pairs;
use hafen_cib::{Cib, Element};
use hafen_fix::Objection;
use hafen_vm_config::{check_name, virtual_machines};
use jiff::tz::TimeZone;

use super::owners::new_owner;
use super::times::{Retention, Times, format_interval, parse_interval, time_zone};
use crate::hypervisor::Repository;
use crate::{Failure, names, tags_by_object};

pub(super) const TARGET: &str = "backup-target-";
pub(super) const SCHEDULE: &str = "backup-schedule-";
/// The meta attribute that tells these elements from a user's alert.
const MARK: &str = "hafen-backup";
const VARIABLE: &str = "password-env-";
/// The address of a repository, if it contains a log-in.
const SECRET_ADDRESS: &str = "password-repository";
const VALUE_BYTES_MAXIMUM: usize = 16 << 10;
const VARIABLES_MAXIMUM: usize = 32;
const PARALLEL_MAXIMUM: u32 = 16;

type Values = Vec<(String, String)>;

/// A restic repository that the cluster backs up to. A viewer gets masks instead of its secrets.
#[derive(Clone, PartialEq, Eq)]
pub struct BackupTarget {
    pub name: String,
    /// It may contain a secret, so show [`Self::location`].
    pub repository: String,
    pub password: String,
    /// Variables for restic. Their values are secret.
    pub environment: BTreeMap<String, String>,
    /// Whether the hosts may not delete, so that no retention applies.
    pub is_append_only: bool,
    /// Whether a folder must be on a mounted file system that all hosts share.
    pub needs_mount: bool,
    /// False from the time that Hafen has generated the password until somebody enters it again.
    pub is_password_saved: bool,
    /// Limit of the scheduled backups at once.
    pub parallel: u32,
    /// A random part of the mark on this cluster's backups.
    pub owner: String,
}

impl fmt::Debug for BackupTarget {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "BackupTarget({})", self.name)
    }
}

fn pairs<'n>(all: impl IntoIterator<Item = (&'n str, Option<String>)>) -> Values {
    let set = all.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)));
    set.filter(|(_, value)| !value.is_empty()).collect()
}

fn check_values(name: &str, values: &Values) -> Result<(), String> {
    if check_name(name).is_err() {
        return Err(format!(
            "{name:?} is not a valid name. Use letters (a-z, A-Z), digits, - and _, and begin with a letter"
        ));
    }
    match values
        .iter()
        .find(|(_, value)| value.len() > VALUE_BYTES_MAXIMUM || value.contains(char::is_control))
    {
        Some((key, _)) => Err(format!("{key} must be one line of at most {VALUE_BYTES_MAXIMUM} bytes")),
        None => Ok(()),
    }
}

fn number<T: std::str::FromStr>(values: &Pairs<'_>, name: &str) -> Result<Option<T>, String> {
    values.get(name).map(|text| text.parse().map_err(|_| format!("{name} is not a number"))).transpose()
}

impl BackupTarget {
    #[must_use]
    pub fn new(name: &str, repository: &str, password: &str) -> Self {
        Self {
            name: name.to_owned(),
            repository: repository.to_owned(),
            password: password.to_owned(),
            environment: BTreeMap::new(),
            is_append_only: false,
            needs_mount: true,
            is_password_saved: true,
            parallel: 2,
            owner: new_owner(),
        }
    }

    /// The repository's address without the log-in of a URL.
    #[must_use]
    pub fn location(&self) -> String {
        let url = self
            .repository
            .split_once("://")
            .filter(|(scheme, _)| !scheme.starts_with('/') && *scheme != "sftp");
        match url.and_then(|(scheme, rest)| Some((scheme, rest.rsplit_once('@')?.1))) {
            Some((scheme, rest)) => format!("{scheme}://{rest}"),
            None => self.repository.clone(),
        }
    }

    #[must_use]
    pub fn repository(&self) -> Repository {
        let Self { repository, password, environment, .. } = self.clone();
        Repository { location: repository, password, environment }
    }

    pub(super) fn folder(&self) -> Option<&str> {
        self.repository.starts_with('/').then_some(&self.repository)
    }

    /// The mark on the backups of the cluster with this name. A cluster that loads this configuration gets another owner.
    #[must_use]
    pub fn mark(&self, cluster: &str) -> String {
        format!("{}-{}", cluster.replace(|sign: char| !sign.is_ascii_alphanumeric(), "_"), self.owner)
    }

    /// The error contains no secret.
    pub(super) fn check(&self) -> Result<(), String> {
        let is_variable = |name: &String| {
            !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        };
        if !["/", "sftp:", "s3:", "rest:"].iter().any(|start| self.repository.starts_with(start)) {
            Err("a repository is an absolute path, or begins with sftp:, s3: or rest:".to_owned())
        } else if self.password.is_empty() {
            Err("the password is empty".to_owned())
        } else if self.environment.len() > VARIABLES_MAXIMUM || !self.environment.keys().all(is_variable) {
            Err(format!("give at most {VARIABLES_MAXIMUM} variables, each as NAME=VALUE"))
        } else if !(1..=PARALLEL_MAXIMUM).contains(&self.parallel) {
            Err(format!("a target takes 1 to {PARALLEL_MAXIMUM} backups at once"))
        } else if self.owner.is_empty() || !self.owner.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            Err("its owner must be letters and digits".to_owned())
        } else {
            check_values(&self.name, &self.values())
        }
    }

    pub(super) fn values(&self) -> Values {
        let location = self.location();
        let mut values = pairs([
            (SECRET_ADDRESS, (location != self.repository).then(|| self.repository.clone())),
            ("repository", Some(location)),
            ("password", Some(self.password.clone())),
            ("owner", Some(self.owner.clone())),
            ("parallel", Some(self.parallel.to_string())),
            ("append-only", self.is_append_only.then(|| true.to_string())),
            ("mount-check", (!self.needs_mount).then(|| false.to_string())),
            ("recoverable", (!self.is_password_saved).then(|| false.to_string())),
        ]);
        values.extend(
            self.environment.iter().map(|(name, value)| (format!("{VARIABLE}{name}"), value.clone())),
        );
        values
    }

    fn read(name: &str, values: &Pairs<'_>) -> Result<Self, String> {
        let get = |key: &str| values.get(key).unwrap_or_default();
        let repository =
            values.get(SECRET_ADDRESS).filter(|address| *address != MASK).unwrap_or(get("repository"));
        let variables = values
            .iter()
            .filter_map(|(key, value)| Some((key.strip_prefix(VARIABLE)?.to_owned(), value.to_owned())));
        let usual = Self::new(name, repository, get("password"));
        let target = Self {
            environment: variables.collect(),
            is_append_only: get("append-only") == "true",
            needs_mount: get("mount-check") != "false",
            is_password_saved: get("recoverable") != "false",
            parallel: number(values, "parallel")?.unwrap_or(usual.parallel),
            owner: get("owner").to_owned(),
            ..usual
        };
        target.check().map(|()| target)
    }
}

/// Which VMs are backed up to a target, when, and how long their backups stay.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupSchedule {
    pub name: String,
    pub target: String,
    pub vms: Vec<String>,
    pub tags: Vec<String>,
    pub all: bool,
    pub exclude: Vec<String>,
    pub times: Times,
    /// Stored, so that the times are the same whichever host coordinates.
    pub time_zone: String,
    pub keep: Retention,
    /// For each backup.
    pub limit_bytes_per_second: Option<u64>,
    pub verify_every_s: Option<u64>,
    pub test_restore_every_s: Option<u64>,
    pub is_enabled: bool,
}

impl BackupSchedule {
    /// A nightly schedule in this host's time zone, which selects no VM yet.
    #[must_use]
    pub fn new(name: &str, target: &str) -> Self {
        let system = TimeZone::system();
        Self {
            name: name.to_owned(),
            target: target.to_owned(),
            vms: Vec::new(),
            tags: Vec::new(),
            all: false,
            exclude: Vec::new(),
            times: Times::default(),
            time_zone: system
                .iana_name()
                .filter(|name| time_zone(name).is_some())
                .unwrap_or("UTC")
                .to_owned(),
            keep: Retention::default(),
            limit_bytes_per_second: None,
            verify_every_s: Some(7 * 86_400),
            test_restore_every_s: None,
            is_enabled: true,
        }
    }

    /// The VMs that it backs up.
    #[must_use]
    pub fn selected(&self, cib: &Cib) -> Vec<String> {
        let tags = tags_by_object(cib);
        let has_tag =
            |vm: &str| tags.get(vm).is_some_and(|own| self.tags.iter().any(|tag| own.contains(tag)));
        let is_test_vm = |vm: &str| vm == crate::selftest::VM && crate::selftest::has_test_vm(cib);
        let vms = virtual_machines(cib).into_iter().map(|vm| vm.id).filter(|vm| !is_test_vm(vm));
        vms.filter(|vm| (self.all || self.vms.contains(vm) || has_tag(vm)) && !self.exclude.contains(vm))
            .collect()
    }

    /// Describes the selection, as in "web, tag prod, except db".
    #[must_use]
    pub fn selection(&self) -> String {
        let mut parts = if self.all { vec!["all VMs".to_owned()] } else { self.vms.clone() };
        parts.extend(self.tags.iter().filter(|_| !self.all).map(|tag| format!("tag {tag}")));
        parts.extend((!self.exclude.is_empty()).then(|| format!("except {}", names(&self.exclude))));
        names(&parts)
    }

    /// A host that lacks the zone uses UTC, which is better than no backup.
    pub(super) fn zone(&self) -> TimeZone {
        time_zone(&self.time_zone).unwrap_or(TimeZone::UTC)
    }

    /// Returns its first time after `now_s`, or `None` while it is disabled.
    #[must_use]
    pub fn next_run(&self, now_s: u64) -> Option<u64> {
        self.times.next(now_s, &self.zone()).filter(|_| self.is_enabled)
    }

    pub(super) fn check(&self) -> Result<(), String> {
        let mut words = self.vms.iter().chain(&self.tags).chain(&self.exclude);
        if let Some(word) = words.find(|word| word.is_empty() || word.contains(char::is_whitespace)) {
            return Err(format!("{word:?} is not the name of a VM or a tag"));
        }
        if !self.all && self.vms.is_empty() && self.tags.is_empty() {
            return Err("a schedule needs VMs. Select them by name, by tag, or all".to_owned());
        }
        if self.limit_bytes_per_second == Some(0) {
            return Err("the bandwidth limit must be more than 0".to_owned());
        }
        for seconds in self.verify_every_s.into_iter().chain(self.test_restore_every_s) {
            parse_interval(&format_interval(seconds))?;
        }
        check_values(&self.name, &self.values())
    }

    pub(super) fn values(&self) -> Values {
        pairs([
            ("target", Some(self.target.clone())),
            ("vms", Some(self.vms.join(" "))),
            ("tags", Some(self.tags.join(" "))),
            ("all", self.all.then(|| true.to_string())),
            ("exclude", Some(self.exclude.join(" "))),
            ("at", Some(self.times.to_string())),
            ("time-zone", Some(self.time_zone.clone())),
            ("keep", Some(self.keep.to_string())),
            ("bytes-per-second", self.limit_bytes_per_second.map(|limit| limit.to_string())),
            ("verify-every", self.verify_every_s.map(format_interval)),
            ("test-restore-every", self.test_restore_every_s.map(format_interval)),
            ("disabled", (!self.is_enabled).then(|| true.to_string())),
        ])
    }

    fn read(name: &str, values: &Pairs<'_>) -> Result<Self, String> {
        let get = |key: &str| values.get(key).unwrap_or_default();
        let words = |key: &str| get(key).split_whitespace().map(str::to_owned).collect();
        let schedule = Self {
            name: name.to_owned(),
            target: get("target").to_owned(),
            vms: words("vms"),
            tags: words("tags"),
            all: get("all") == "true",
            exclude: words("exclude"),
            times: get("at").parse()?,
            time_zone: values.get("time-zone").unwrap_or("UTC").to_owned(),
            keep: get("keep").parse()?,
            limit_bytes_per_second: number(values, "bytes-per-second")?,
            verify_every_s: values.get("verify-every").map(parse_interval).transpose()?,
            test_restore_every_s: values.get("test-restore-every").map(parse_interval).transpose()?,
            is_enabled: get("disabled") != "true",
        };
        schedule.check().map(|()| schedule)
    }
}

pub(super) fn no_rules(_: Element<'_>) -> bool {
    false
}

/// Returns the elements of one kind, with their names.
pub(super) fn entries<'c>(cib: &'c Cib, prefix: &str) -> Vec<(&'c str, Element<'c>)> {
    let alerts = cib.section("alerts").into_iter().flat_map(|all| all.children_named("alert"));
    let own =
        alerts.filter(|alert| Pairs::of(*alert, "meta_attributes", None, &no_rules).get(MARK).is_some());
    own.filter_map(|alert| Some((alert.id()?.strip_prefix(prefix)?, alert))).collect()
}

fn read_all<T>(
    cib: &Cib,
    prefix: &str,
    read: fn(&str, &Pairs<'_>) -> Result<T, String>,
) -> Vec<Result<T, String>> {
    let one = |(name, alert): (&str, Element<'_>)| {
        let values = Pairs::of(alert, "instance_attributes", None, &no_rules);
        read(name, &values).map_err(|why| format!("{prefix}{name} is invalid: {why}"))
    };
    entries(cib, prefix).into_iter().map(one).collect()
}

/// Replaces an element's values, or with `None` removes the element.
pub(super) fn store(cib: &mut Cib, prefix: &str, name: &str, values: Option<&Values>) {
    let old: Vec<_> =
        entries(cib, prefix).into_iter().filter(|(own, _)| *own == name).map(|(_, one)| one.node()).collect();
    old.into_iter().for_each(|node| cib.document_mut().remove(node));
    let Some(values) = values else { return };
    let (id, section) = (format!("{prefix}{name}"), cib.section_or_new("alerts"));
    let alert =
        cib.document_mut().append_new(section, "alert").with("id", &id).with("path", "/bin/true").node();
    for (key, value) in values {
        cib.set_pair(alert, "instance_attributes", &format!("{id}-instance_attributes"), key, value);
    }
    cib.set_pair(alert, "meta_attributes", &format!("{id}-meta_attributes"), MARK, "true");
    let document = cib.document_mut();
    let select = document.append_element(alert, "select");
    let attributes = document.append_element(select, "select_attributes");
    document
        .append_new(attributes, "attribute")
        .with("id", &format!("{id}-select"))
        .with("name", "hafen-never-set");
}

/// Has the schedules follow a renamed VM.
pub(crate) fn rename_vm(cib: &mut Cib, old: &str, new: &str) {
    for before in schedules(cib) {
        let mut after = before.clone();
        after
            .vms
            .iter_mut()
            .chain(&mut after.exclude)
            .filter(|vm| *vm == old)
            .for_each(|vm| new.clone_into(vm));
        if after != before {
            store(cib, SCHEDULE, &after.name, Some(&after.values()));
        }
    }
}

/// Returns a warning for each target and schedule that a change removes.
#[must_use]
pub fn removal_warnings(before: &Cib, after: &Cib) -> Vec<String> {
    let mut warnings = Vec::new();
    for (prefix, kind, effect) in [
        (TARGET, "target", "no backups go there, and the cluster forgets its password"),
        (SCHEDULE, "schedule", "its backups stop, and no alert reports that"),
    ] {
        let kept = entries(after, prefix);
        for (name, _) in entries(before, prefix) {
            if kept.iter().all(|(other, _)| *other != name) {
                warnings.push(format!("this removes the backup {kind} {name}: {effect}"));
            }
        }
    }
    warnings
}

/// Names an object of the configuration, if it is a target or a schedule.
pub(crate) fn object_name(element: &str, id: &str) -> Option<String> {
    let target = id.strip_prefix(TARGET).map(|name| format!("backup target {name}"));
    let schedule = id.strip_prefix(SCHEDULE).map(|name| format!("backup schedule {name}"));
    target.or(schedule).filter(|_| element == "alert")
}

/// Whether the cluster has a backup target.
#[must_use]
pub fn is_configured(cib: &Cib) -> bool {
    !entries(cib, TARGET).is_empty()
}

/// Returns the valid targets, by name.
#[must_use]
pub fn targets(cib: &Cib) -> Vec<BackupTarget> {
    let mut all: Vec<BackupTarget> =
        read_all(cib, TARGET, BackupTarget::read).into_iter().flatten().collect();
    all.sort_by(|left, right| left.name.cmp(&right.name));
    all
}

/// Returns the valid schedules, by name.
#[must_use]
pub fn schedules(cib: &Cib) -> Vec<BackupSchedule> {
    let mut all: Vec<BackupSchedule> =
        read_all(cib, SCHEDULE, BackupSchedule::read).into_iter().flatten().collect();
    all.sort_by(|left, right| left.name.cmp(&right.name));
    all
}

/// Describes what an edit by hand or a deletion has broken, so that backups are not made.
#[must_use]
pub fn invalid_entries(cib: &Cib) -> Vec<String> {
    let mut found: Vec<String> =
        read_all(cib, TARGET, BackupTarget::read).into_iter().filter_map(Result::err).collect();
    for schedule in read_all(cib, SCHEDULE, BackupSchedule::read) {
        let missing = |one: BackupSchedule| {
            let has_target = entries(cib, TARGET).iter().any(|(name, _)| *name == one.target);
            let gone = one
                .vms
                .iter()
                .filter(|vm| cib.resource(vm).is_none())
                .chain((!has_target).then_some(&one.target));
            let gone: Vec<&String> = gone.collect();
            (one.is_enabled && !gone.is_empty()).then(|| {
                format!(
                    "the backup schedule {} names {}, which the cluster does not have",
                    one.name,
                    names(&gone)
                )
            })
        };
        found.extend(schedule.map_or_else(Some, missing));
    }
    found
}

/// Returns the target with this name, or with `None` the only one.
pub fn named_target(cib: &Cib, name: Option<&str>) -> Result<BackupTarget, Failure> {
    let mut all = targets(cib);
    all.retain(|target| name.is_none_or(|name| name == target.name));
    let objection = match (all.pop(), name) {
        (Some(target), _) if all.is_empty() => return Ok(target),
        (Some(_), _) => {
            Objection::new("there are several backup targets", ". Choose one with --target", ". Choose one")
        }
        (None, None) => {
            Objection::new("there is no backup target", ". See `hafen backup target add --help`", "")
        }
        (None, Some(name)) => Objection::new(
            &format!("there is no backup target '{name}'"),
            ". See `hafen backup target list`",
            "",
        ),
    };
    Err(objection.into())
}

pub fn named_schedule(cib: &Cib, name: &str) -> Result<BackupSchedule, Failure> {
    schedules(cib).into_iter().find(|schedule| schedule.name == name).ok_or_else(|| {
        Objection::new(
            &format!("there is no backup schedule '{name}'"),
            ". See `hafen backup schedule list`",
            "",
        )
        .into()
    })
}
