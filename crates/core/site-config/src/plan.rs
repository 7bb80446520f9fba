//! Builds the whole plan: each host's work in each stage, and the checks that compare hosts with each other.
//!
//! The plan is computed from the hosts' current state, never from a record of earlier runs. So one code path handles drift,
//! existing setups and interrupted runs.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::Cib;
use hafen_fix::Fix;

use crate::facts::SiteFacts;
use crate::finding::listed;
use crate::pools::{self, NewGroup};
use crate::{Cidr, Site, SiteFindings, Stage, Work, WorkStep, iscsi, multipath, network, san};

/// Passwords by the paths of their files.
pub type Secrets = BTreeMap<String, String>;

/// The changes that applying a site file would make.
#[derive(Debug, Clone)]
pub struct Plan {
    /// Errors that block the apply, and warnings.
    pub findings: SiteFindings,
    /// The work of each host, by stage. Hosts that already match the site file have none.
    pub works: Vec<(Stage, String, Work)>,
    /// The volume groups and file systems to create, on the first host that runs VMs.
    pub groups: Vec<NewGroup>,
    /// The path of the lease disk, if the cluster does not use it yet.
    pub lease_disk: Option<String>,
    /// The cluster's configuration afterwards, without the site file itself.
    pub cib: Cib,
    /// The passwords that all hosts must have.
    pub secrets: Secrets,
    /// Each host's static addresses afterwards, beginning with those of the site file.
    pub addresses: BTreeMap<String, Vec<Cidr>>,
}

/// Adds an error if the host lacks a package. Returns whether it is installed.
pub(crate) fn needs_package(
    facts: &SiteFacts,
    package: &str,
    line: usize,
    findings: &mut SiteFindings,
) -> bool {
    let has = facts.packages.contains(package);
    if !has {
        findings.error(
            line,
            &facts.host,
            format!("{package} is not installed"),
            format!("Run `apt install {package}`"),
        );
    }
    has
}

/// Adds steps that enable services, before the other steps. With `now`, they also start the services.
pub(crate) fn needs_units(facts: &SiteFacts, units: &[&str], now: bool, work: &mut Work) {
    for unit in units {
        if !facts.enabled.contains(*unit) {
            work.reasons.push(format!("{unit}.service does not start at boot"));
        } else if now && !facts.active.contains(*unit) {
            work.reasons.push(format!("{unit}.service does not run"));
        } else {
            continue;
        }
        work.steps
            .insert(0, WorkStep::run(format!("systemctl enable{} {unit}", if now { " --now" } else { "" })));
    }
}

/// Plans one host's work in each stage. This needs no other host's facts, so the host can compute it again itself.
pub fn work(site: &Site, facts: &SiteFacts, secrets: &Secrets, findings: &mut SiteFindings) -> [Work; 6] {
    let (network, none) = (network::work(site, facts, findings), Work::default);
    if site.san_hosts.contains(&facts.host) {
        let [replication, sync] = san::work(site, facts, secrets, findings);
        return [network, replication, sync, none(), none(), pools::host_settings(site, facts, findings)];
    }
    // A new LUN on the site's own SAN appears only after the SAN has begun to export it.
    let is_coming = site.served().any(|(name, ..)| multipath::found(site, name, facts).is_empty());
    let mut iscsi = iscsi::work(site, facts, secrets, !network.restarts.is_empty(), findings);
    if is_coming && iscsi.reasons.is_empty() {
        iscsi.reasons.push("it does not see all LUNs of the SAN".to_owned());
        iscsi.steps.push(WorkStep::run("iscsiadm -m session --rescan"));
    }
    let multipath =
        multipath::work(site, facts, !iscsi.reasons.is_empty() || findings.has_errors(), findings);
    iscsi::retry_at_boot(site, facts, &mut iscsi);
    [network, none(), none(), iscsi, multipath, pools::work(site, facts, findings)]
}

/// Compares a site with the facts of the hosts that replied. The requesting host must come first. `erase` names the LUNs whose
/// content may be destroyed.
pub fn plan(site: &Site, hosts: &[SiteFacts], cib: &Cib, erase: &[String]) -> Plan {
    let new = site.new_password.clone().map(|password| (san::PASSWORD_FILE.to_owned(), password));
    let known = hosts.iter().rev().flat_map(|facts| facts.passwords.clone());
    let secrets: Secrets =
        new.into_iter().chain(known).chain(san::replication_secrets(site, hosts)).collect();
    let mut plan = Plan {
        findings: SiteFindings::default(),
        works: Vec::new(),
        groups: Vec::new(),
        lease_disk: None,
        cib: cib.clone(),
        secrets,
        addresses: hosts.iter().map(|facts| (facts.host.clone(), addresses_after(site, facts))).collect(),
    };
    let (findings, line) = (&mut plan.findings, site.line("hosts", "", ""));
    let members: BTreeSet<&str> = cib.host_names().collect();
    for host in members.iter().filter(|host| !site.hosts.contains_key(**host)) {
        findings.error(line, "", format!("[hosts] lacks {host}"), format!("Add a line {host} = NUMBER"));
    }
    for host in site.hosts.keys().filter(|host| !members.contains(host.as_str())) {
        findings.warning(
            line,
            "",
            format!("{host} is not in the cluster"),
            "Join it, or remove it from the site file",
        );
    }
    for facts in hosts.iter().filter(|facts| site.hosts.contains_key(&facts.host)) {
        let works = Stage::ALL.into_iter().zip(work(site, facts, &plan.secrets, findings));
        plan.works.extend(
            works
                .filter(|(_, work)| !work.reasons.is_empty())
                .map(|(stage, work)| (stage, facts.host.clone(), work)),
        );
        if site.san_hosts.contains(&facts.host) {
            san::guard_disks(site, facts, erase, findings);
            continue;
        }
        let groups = pools::new_groups(site, facts, erase, findings);
        if hosts
            .iter()
            .find(|one| !site.san_hosts.contains(&one.host))
            .is_some_and(|first| first.host == facts.host)
        {
            plan.groups = groups;
        }
    }
    // The requesting host comes last, because its user may lose the connection.
    plan.works.sort_by_key(|(stage, host, _)| (*stage, *host == hosts[0].host));
    compare(
        site,
        &Vec::from_iter(hosts.iter().filter(|one| !site.san_hosts.contains(&one.host)).cloned()),
        findings,
    );
    for name in
        erase.iter().filter(|name| !site.luns.contains_key(*name) && site.lease_disk.as_ref() != Some(name))
    {
        findings.error(
            0,
            "",
            format!("--erase names {name}, which is no LUN of the site file"),
            format!("Choose from {}", listed(site.luns.keys())),
        );
    }
    plan.lease_disk = crate::lease::missing(site, hosts, cib, erase, findings);
    let first_pool = site.pools.keys().map(|name| site.line("pool", name, "")).min().unwrap_or(0);
    let can_fence = cib.fencing_devices().next().is_some() || cib.counts_on_watchdog();
    let can_fence = can_fence || cib.has_lease() || site.lease_disk.is_some();
    let fenced = site
        .pools
        .values()
        .find(|pool| pool.word() != "directory")
        .map(|pool| format!("a pool of type {}", pool.word()));
    let fenced = fenced.or(site.own_san().map(|_| "a SAN".to_owned()));
    if let Some(what) = fenced.filter(|_| !(cib.property_boolean("stonith-enabled") && can_fence)) {
        findings.error(
            first_pool,
            "",
            format!("{what} needs fencing"),
            Fix::AddFenceDevice { target: None }
                .hint(|command| format!("Add a device with {command}, and keep stonith-enabled true")),
        );
    }
    if let Err(why) = san::configure(site, &mut plan.cib).and_then(|()| pools::configure(site, &mut plan.cib))
    {
        findings.error(first_pool, "", why, "Change that first, or keep the pool as it was");
    }
    findings.0.sort_by_key(|one| (!one.is_error, one.line));
    plan
}

/// Returns a host's addresses in the site file, then those of interfaces that its network change leaves alone.
fn addresses_after(site: &Site, facts: &SiteFacts) -> Vec<Cidr> {
    let Some(wanted) = site.hosts.get(&facts.host) else { return Vec::new() };
    let restarts = network::work(site, facts, &mut SiteFindings::default()).restarts;
    let kept =
        facts.links.iter().filter(|(name, _)| !restarts.contains(name)).flat_map(|(_, link)| &link.addresses);
    wanted.values().flat_map(|one| &one.addresses).chain(kept).copied().collect()
}

/// Groups the hosts by a value from their facts.
fn by<'a, T: Ord>(
    hosts: &'a [SiteFacts],
    value: impl Fn(&'a SiteFacts) -> Option<T>,
) -> BTreeMap<T, Vec<&'a String>> {
    let mut all: BTreeMap<T, Vec<&String>> = BTreeMap::new();
    hosts
        .iter()
        .filter_map(|facts| Some((value(facts)?, &facts.host)))
        .for_each(|(value, host)| all.entry(value).or_default().push(host));
    all
}

/// Checks that LUNs and multipath.conf are the same on all hosts, and that initiator names are unique.
fn compare(site: &Site, hosts: &[SiteFacts], findings: &mut SiteFindings) {
    if let Some(san) = site.iscsi.keys().next() {
        for (name, same) in
            by(hosts, |facts| facts.initiator.as_ref()).iter().filter(|(_, same)| same.len() > 1)
        {
            let fix = "Give each its own in /etc/iscsi/initiatorname.iscsi (`iscsi-iname` makes one), and restart iscsid";
            same.iter().for_each(|host| {
                findings.error(
                    site.line("iscsi", san, ""),
                    host,
                    format!("the hosts have the same initiator name, {name}"),
                    fix,
                )
            });
        }
    }
    for name in site.luns.keys() {
        let line = site.line("lun", name, "");
        let wwids = by(hosts, |facts| multipath::found(site, name, facts).first().map(|(wwid, _)| *wwid));
        if wwids.len() > 1 {
            let each = wwids
                .iter()
                .map(|(wwid, hosts)| format!("{wwid} on {}", listed(hosts)))
                .collect::<Vec<_>>()
                .join("; ");
            findings.error(
                line,
                "",
                format!("the LUN {name} is not the same disk on all hosts: {each}"),
                "Choose one with 'wwid'",
            );
        }
        let texts = by(hosts, |facts| {
            Some(facts.files.get(multipath::CONF).map_or_else(Vec::new, |text| settings(text)))
        });
        if texts.len() > 1 && site.luns.keys().next() == Some(name) {
            let each = texts.values().map(listed).collect::<Vec<_>>().join(" against ");
            findings.warning(
                line,
                "",
                format!("{} differs: {each}", multipath::CONF),
                "Make it the same on all hosts",
            );
        }
    }
}

/// The words of a file, without its comments.
fn settings(text: &str) -> Vec<&str> {
    text.lines().flat_map(|line| line.split('#').next().unwrap_or_default().split_whitespace()).collect()
}
