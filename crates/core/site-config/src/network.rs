//! Plans the steps that change a host's network to match the site file, and the steps that undo them.

mod judge;

use std::collections::{BTreeMap, BTreeSet};

use crate::facts::{Files, InterfaceState, NetworkService, SiteFacts};
use crate::finding::listed;
use crate::interfaces::{MTU_DEFAULT, NetworkConfig, bottom_up};
use crate::{
    FileChange, Interface, InterfaceKind, Interfaces, ReachabilityCheck, Site, SiteFindings, Work, WorkStep,
    ifupdown, networkd,
};

pub(crate) fn configured(facts: &SiteFacts, files: &Files) -> NetworkConfig {
    match facts.manager {
        NetworkService::Ifupdown => ifupdown::read(files),
        NetworkService::Networkd => networkd::read(facts, files),
        NetworkService::Other => NetworkConfig::default(),
    }
}

/// Returns each wanted interface that differs from the kernel's current state, with a description of the difference.
pub fn unmet(wanted: &Interfaces, links: &BTreeMap<String, InterfaceState>) -> Vec<(String, String)> {
    let how = |name: &String, one: &Interface| {
        let Some(link) = links.get(name) else { return Some("is missing".to_owned()) };
        let (setting, what) = match &one.kind {
            InterfaceKind::Bond(mode) => (mode.clone(), format!("is not a bond in the mode {mode}")),
            InterfaceKind::Vlan(id) => {
                (id.to_string(), format!("is not the VLAN {id} on {}", listed(&one.below)))
            }
            InterfaceKind::Bridge { stp: true } => ("stp".to_owned(), "is not a bridge with STP".to_owned()),
            _ => (String::new(), "is not a bridge that forwards at once".to_owned()),
        };
        let is_misplaced =
            matches!(one.kind, InterfaceKind::Vlan(_)) && link.parent.as_ref() != one.below.first();
        let is_other = one.kind != InterfaceKind::Card
            && (link.kind != one.kind.word() || link.setting != setting || is_misplaced);
        let mut ports =
            one.ports().filter(|port| links.get(*port).is_none_or(|port| port.master.as_ref() != Some(name)));
        let found = [
            is_other.then_some(what),
            (!link.is_up).then(|| "is down".to_owned()),
            ports.next().map(|port| format!("lacks its port {port}")),
            link.is_blind.then(|| "does not notice a pulled cable".to_owned()),
            one.addresses
                .iter()
                .find(|address| !link.addresses.contains(address))
                .map(|address| format!("lacks the address {address}")),
            one.gateways
                .difference(&link.gateways)
                .next()
                .map(|gateway| format!("lacks the gateway {gateway}")),
            one.mtu.filter(|mtu| *mtu != link.mtu).map(|mtu| format!("has the MTU {}, not {mtu}", link.mtu)),
        ];
        found.into_iter().flatten().next()
    };
    wanted.iter().filter_map(|(name, one)| Some((name.clone(), how(name, one)?))).collect()
}

fn applied(files: &Files, changes: &[FileChange]) -> Files {
    let mut files = files.clone();
    for change in changes {
        files.remove(&change.path);
        files.extend(change.after.clone().map(|text| (change.path.clone(), text)));
    }
    files
}

/// Computes the changes of a network manager's files, from the wanted interfaces and those that Hafen takes over.
type Writer = fn(&SiteFacts, &Interfaces, &BTreeSet<String>) -> Vec<FileChange>;

struct Change<'a> {
    site: &'a Site,
    facts: &'a SiteFacts,
    wanted: &'a Interfaces,
    old: NetworkConfig,
    new: NetworkConfig,
}

pub(crate) fn work(site: &Site, facts: &SiteFacts, findings: &mut SiteFindings) -> Work {
    let (mut work, host) = (Work::default(), &facts.host);
    let Some(wanted) = site.hosts.get(host) else { return work };
    let (unit, write): (_, Writer) = match (facts.manager, wanted.keys().next()) {
        (NetworkService::Ifupdown, _) => ("networking", ifupdown::changes),
        (NetworkService::Networkd, _) => ("systemd-networkd", networkd::changes),
        (NetworkService::Other, None) => return work,
        (NetworkService::Other, Some(name)) => {
            let fix = "Let one of them manage it, or leave this host out with a line hosts = [...] in each network section";
            findings.error(
                site.line_of(host, name, ""),
                host,
                "neither ifupdown nor systemd-networkd's own files manage the network",
                fix,
            );
            return work;
        }
    };
    let old = configured(facts, &facts.files);
    let is_in_the_way = |one: &Interface| {
        let mut all = wanted.values();
        all.any(|new| {
            new.ports().any(|port| one.ports().any(|own| own == port))
                || new.addresses.iter().any(|address| one.addresses.contains(address))
        })
    };
    let in_the_way = old.interfaces.iter().filter(|(_, one)| is_in_the_way(one)).map(|(name, _)| name);
    let taken: BTreeSet<String> = wanted.keys().chain(&old.own).chain(in_the_way).cloned().collect();
    let mut files = write(facts, wanted, &taken);
    let new = configured(facts, &applied(&facts.files, &files));
    let change = Change { site, facts, wanted, old, new };
    let changed = change.compare(&taken, &mut work.reasons);
    if work.reasons.is_empty() && files.iter().any(networkd::begins_to_keep_addresses) {
        work.reasons.push(
            "a restart of systemd-networkd removes the addresses of the cluster's resources".to_owned(),
        );
    }
    // Files that are already equivalent stay as the administrator wrote them.
    if work.reasons.is_empty() && !files.iter().any(|file| file.overwrites) {
        files.clear();
    }
    work.reasons.extend(
        files.iter().filter(|file| file.overwrites).map(|file| format!("{} was edited by hand", file.path)),
    );
    let lost = change.lost_lines(&taken);
    if !lost.is_empty() {
        work.reasons.extend(lost);
        files
            .iter_mut()
            .filter(|file| file.before.is_some() && !file.path.contains("hafen"))
            .for_each(|file| file.overwrites = true);
    }
    change.switch(change.restarts(changed, &mut work.reasons), files, &mut work);
    if !wanted.is_empty() && !facts.enabled.contains(unit) {
        work.reasons.push(format!("{unit}.service does not start at boot"));
        work.steps.insert(0, WorkStep::run(format!("systemctl enable {unit}")));
    }
    change.judge(&work, findings);
    work
}

impl Change<'_> {
    /// Returns the interfaces whose configuration changes, and adds the differences to `reasons`.
    fn compare(&self, taken: &BTreeSet<String>, reasons: &mut Vec<String>) -> BTreeSet<String> {
        let (old, mut changed) = (&self.old, BTreeSet::new());
        for name in taken {
            let is_plain = |one: &&Interface| **one != Interface::default();
            let [before, after] = [old, &self.new].map(|all| all.interfaces.get(name).filter(is_plain));
            let how = match (before, after) {
                (None, Some(_)) => "is not configured yet",
                (Some(_), None) if self.wanted.contains_key(name) => "has settings that the site file lacks",
                (Some(_), None) => "is not in the site file",
                (Some(before), Some(after)) if before != after => before.difference(after),
                _ if old.blind.contains(name) => "is configured not to notice a pulled cable",
                _ if old.not_at_boot.contains(name) && self.wanted.contains_key(name) => {
                    "does not come up at boot"
                }
                _ => continue,
            };
            reasons.push(format!("{name} {how}"));
            changed.extend((before != after).then(|| name.clone()));
        }
        changed
    }

    /// Describes the lines in the administrator's files that would be lost, because the site file lacks them.
    fn lost_lines(&self, taken: &BTreeSet<String>) -> Vec<String> {
        // A line may have moved to another interface.
        let kept: BTreeSet<&String> =
            self.new.interfaces.values().flat_map(|one| one.extra.values().flatten()).collect();
        let theirs = self
            .old
            .interfaces
            .iter()
            .filter(|(name, _)| taken.contains(*name) && !self.old.own.contains(*name));
        let lists = theirs.flat_map(|(name, one)| one.extra.iter().map(move |(of, lines)| (name, of, lines)));
        let lost = lists.filter(|(.., lines)| lines.iter().any(|line| !kept.contains(line)));
        lost.map(|(name, of, lines)| {
            format!(
                "{name} would lose lines. To keep them, give it {of} = {}",
                serde_json::Value::from(lines.clone())
            )
        })
        .collect()
    }

    /// Returns the interfaces that must be restarted, the lowest first.
    fn restarts(&self, mut names: BTreeSet<String>, reasons: &mut Vec<String>) -> Vec<String> {
        for (name, how) in unmet(self.wanted, &self.facts.links) {
            reasons.extend(names.insert(name.clone()).then(|| format!("{name} {how}")));
        }
        let mut both = self.new.interfaces.clone();
        for (name, one) in &self.old.interfaces {
            both.entry(name.clone()).or_insert_with(|| one.clone()).below.extend(one.below.clone());
        }
        let mut count = 0;
        while std::mem::replace(&mut count, names.len()) != names.len() {
            for (name, one) in &both {
                if names.contains(name) || !one.below.is_disjoint(&names) {
                    names.insert(name.clone());
                    names.extend(one.ports().filter(|port| both[*port].kind == InterfaceKind::Card).cloned());
                }
            }
        }
        let mut order: Vec<String> =
            bottom_up(&both).into_iter().filter_map(|name| names.take(name)).collect();
        order.extend(names);
        order
    }

    fn down(&self, names: &[String], from: &NetworkConfig, to: &NetworkConfig) -> Vec<WorkStep> {
        let mut steps = Vec::new();
        for name in names.iter().rev() {
            steps.extend(
                from.named
                    .get(name)
                    .into_iter()
                    .flatten()
                    .rev()
                    .map(|name| WorkStep::attempt(format!("ifdown --force {name}"))),
            );
            let [before, after] = [from, to].map(|all| all.interfaces.get(name));
            let is_virtual = [before, after].into_iter().flatten().any(|one| one.kind != InterfaceKind::Card);
            if !is_virtual {
                let mtu =
                    before.and_then(|one| one.mtu).map(|_| format!(" mtu {MTU_DEFAULT}")).unwrap_or_default();
                steps.push(WorkStep::attempt(format!("ip address flush dev {name}")));
                steps.push(WorkStep::attempt(format!("ip link set dev {name} down nomaster{mtu}")));
            } else if before.is_some() || self.facts.links.contains_key(name) {
                steps.push(WorkStep::attempt(format!("ip link delete dev {name}")));
            }
        }
        steps
    }

    fn up(&self, names: &[String], to: &NetworkConfig, step: fn(String) -> WorkStep) -> Vec<WorkStep> {
        if self.facts.manager == NetworkService::Networkd {
            return vec![step("systemctl restart systemd-networkd".to_owned())];
        }
        // For a VLAN, --force brings the interface below up a second time. ifenslave then leaves a bond's ports down.
        let force = |name: &str| if name.contains('.') { "" } else { " --force" };
        names
            .iter()
            .filter_map(|name| to.named.get(name))
            .flatten()
            .map(|name| step(format!("ifup{} {name}", force(name))))
            .collect()
    }

    /// Returns a step that waits until systemd-networkd has set the old addresses, before the worker adds those that it has
    /// recorded. systemd-networkd 252 loops endlessly if another program adds an address that it is about to set.
    fn await_old_addresses(&self, names: &[String]) -> Option<WorkStep> {
        let has_addresses =
            |name: &&String| self.old.interfaces.get(*name).is_some_and(|one| !one.addresses.is_empty());
        let options: String =
            names.iter().filter(has_addresses).map(|name| format!(" --interface={name}:off")).collect();
        (self.facts.manager == NetworkService::Networkd && !options.is_empty()).then(|| {
            WorkStep::attempt(format!("/lib/systemd/systemd-networkd-wait-online --timeout=30{options}"))
        })
    }

    fn switch(&self, names: Vec<String>, files: Vec<FileChange>, work: &mut Work) {
        if names.is_empty() {
            return files.into_iter().for_each(|file| work.write(file));
        }
        work.steps = self.down(&names, &self.old, &self.new);
        files.into_iter().for_each(|file| work.write(file));
        work.steps.extend(self.up(&names, &self.new, WorkStep::run));
        work.undo.splice(0..0, self.down(&names, &self.new, &self.old));
        work.undo.extend(self.up(&names, &self.old, WorkStep::attempt));
        work.undo.extend(self.await_old_addresses(&names));
        let gateways =
            self.wanted.values().flat_map(|one| &one.gateways).copied().map(ReachabilityCheck::Gateway);
        let portals = self
            .site
            .iscsi
            .values()
            .flat_map(|san| &san.portals)
            .map(|portal| ReachabilityCheck::Portal(portal.0));
        (work.reachability_checks, work.restarts) = (gateways.chain(portals).collect(), names);
    }
}
