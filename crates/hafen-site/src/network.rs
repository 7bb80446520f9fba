//! From a host's network to that of the site file.

use std::collections::{BTreeMap, BTreeSet};

use crate::facts::{Facts, Files, Link, Manager};
use crate::finding::listed;
use crate::interfaces::{Configured, MTU_DEFAULT, bottom_up};
use crate::plan::needs_package;
use crate::{
    FileChange, Findings, Interface, Interfaces, Kind, Site, Step, Witness, Work, ifupdown, networkd,
};

pub(crate) fn configured(facts: &Facts, files: &Files) -> Configured {
    match facts.manager {
        Manager::Ifupdown => ifupdown::read(files),
        Manager::Networkd => networkd::read(facts, files),
        Manager::Other => Configured::default(),
    }
}

/// How each of these interfaces differs from what the kernel has now.
pub fn unmet(wanted: &Interfaces, links: &BTreeMap<String, Link>) -> Vec<(String, String)> {
    let how = |name: &String, one: &Interface| {
        let Some(link) = links.get(name) else { return Some("is missing".to_owned()) };
        let (setting, what) = match &one.kind {
            Kind::Bond(mode) => (mode.clone(), format!("is not a bond in the mode {mode}")),
            Kind::Vlan(id) => (id.to_string(), format!("is not the VLAN {id} on {}", listed(&one.below))),
            Kind::Bridge { stp: true } => ("stp".to_owned(), "is not a bridge with STP".to_owned()),
            _ => (String::new(), "is not a bridge that forwards at once".to_owned()),
        };
        let is_misplaced = matches!(one.kind, Kind::Vlan(_)) && link.parent.as_ref() != one.below.first();
        let is_other = one.kind != Kind::Card
            && (link.kind != one.kind.word() || link.setting != setting || is_misplaced);
        let mut ports =
            one.ports().filter(|port| links.get(*port).is_none_or(|port| port.master.as_ref() != Some(name)));
        let found = [
            is_other.then_some(what),
            (!link.is_up).then(|| "is down".to_owned()),
            ports.next().map(|port| format!("lacks its port {port}")),
            link.is_blind.then(|| "does not notice a pulled cable".to_owned()),
            one.addresses
                .difference(&link.addresses)
                .next()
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

struct Change<'a> {
    site: &'a Site,
    facts: &'a Facts,
    wanted: &'a Interfaces,
    old: Configured,
    new: Configured,
}

pub(crate) fn work(site: &Site, facts: &Facts, findings: &mut Findings) -> Work {
    let (mut work, host) = (Work::default(), &facts.host);
    let Some(wanted) = site.hosts.get(host) else { return work };
    let (unit, write): (_, fn(&Files, &Interfaces, &BTreeSet<String>) -> Vec<FileChange>) = match (
        facts.manager,
        wanted.keys().next(),
    ) {
        (Manager::Ifupdown, _) => ("networking", ifupdown::changes),
        (Manager::Networkd, _) => ("systemd-networkd", networkd::changes),
        (Manager::Other, None) => return work,
        (Manager::Other, Some(name)) => {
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
                || !new.addresses.is_disjoint(&one.addresses)
        })
    };
    let in_the_way = old.interfaces.iter().filter(|(_, one)| is_in_the_way(one)).map(|(name, _)| name);
    let taken: BTreeSet<String> = wanted.keys().chain(&old.own).chain(in_the_way).cloned().collect();
    let mut files = write(&facts.files, wanted, &taken);
    let new = configured(facts, &applied(&facts.files, &files));
    let change = Change { site, facts, wanted, old, new };
    let changed = change.compare(&taken, &mut work.reasons);
    // Files that mean the same stay as the administrator wrote them.
    if work.reasons.is_empty() && !files.iter().any(|file| file.overwrites) {
        files.clear();
    }
    work.reasons.extend(
        files.iter().filter(|file| file.overwrites).map(|file| format!("{} was edited by hand", file.path)),
    );
    if change.drops_lines(&taken) {
        files
            .iter_mut()
            .filter(|file| file.before.is_some() && !file.path.contains("hafen"))
            .for_each(|file| file.overwrites = true);
    }
    change.switch(change.restarts(changed, &mut work.reasons), files, &mut work);
    if !wanted.is_empty() && !facts.enabled.contains(unit) {
        work.reasons.push(format!("{unit}.service does not start at boot"));
        work.steps.insert(0, Step::run(format!("systemctl enable {unit}")));
    }
    change.judge(&work, findings);
    work
}

impl Change<'_> {
    /// The interfaces whose configuration changes.
    fn compare(&self, taken: &BTreeSet<String>, reasons: &mut Vec<String>) -> BTreeSet<String> {
        let (old, mut changed) = (&self.old, BTreeSet::new());
        for name in taken {
            let is_plain = |one: &&Interface| **one != Interface::default();
            let [before, after] = [old, &self.new].map(|all| all.interfaces.get(name).filter(is_plain));
            let how = match (before, after) {
                (None, Some(_)) => "is not configured",
                (Some(_), None) if self.wanted.contains_key(name) => "has settings that the site file lacks",
                (Some(_), None) => "is not in the site file",
                (before, after) if before != after => "is configured differently",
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

    /// Whether the administrator's files have lines that the site file lacks.
    fn drops_lines(&self, taken: &BTreeSet<String>) -> bool {
        let lines = |all: &Configured| -> BTreeSet<String> {
            let theirs = all.interfaces.iter().filter(|(name, _)| {
                taken.contains(*name) && !(std::ptr::eq(all, &self.old) && all.own.contains(*name))
            });
            theirs.flat_map(|(_, one)| one.extra.values().flatten().cloned()).collect()
        };
        !lines(&self.old).is_subset(&lines(&self.new))
    }

    /// The interfaces that go down, the lowest first.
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
                    names.extend(one.ports().filter(|port| both[*port].kind == Kind::Card).cloned());
                }
            }
        }
        let mut order: Vec<String> =
            bottom_up(&both).into_iter().filter_map(|name| names.take(name)).collect();
        order.extend(names);
        order
    }

    fn down(&self, names: &[String], from: &Configured, to: &Configured) -> Vec<Step> {
        let mut steps = Vec::new();
        for name in names.iter().rev() {
            if self.facts.manager == Manager::Ifupdown && from.named.contains(name) {
                steps.push(Step::attempt(format!("ifdown --force {name}")));
            }
            let [before, after] = [from, to].map(|all| all.interfaces.get(name));
            let is_virtual = [before, after].into_iter().flatten().any(|one| one.kind != Kind::Card);
            if !is_virtual {
                let mtu =
                    before.and_then(|one| one.mtu).map(|_| format!(" mtu {MTU_DEFAULT}")).unwrap_or_default();
                steps.push(Step::attempt(format!("ip address flush dev {name}")));
                steps.push(Step::attempt(format!("ip link set dev {name} down nomaster{mtu}")));
            } else if before.is_some() || self.facts.links.contains_key(name) {
                steps.push(Step::attempt(format!("ip link delete dev {name}")));
            }
        }
        steps
    }

    fn up(&self, names: &[String], to: &Configured, step: fn(String) -> Step) -> Vec<Step> {
        if self.facts.manager == Manager::Networkd {
            return vec![step("systemctl restart systemd-networkd".to_owned())];
        }
        names
            .iter()
            .filter(|name| to.named.contains(*name))
            .map(|name| step(format!("ifup --force {name}")))
            .collect()
    }

    fn switch(&self, names: Vec<String>, files: Vec<FileChange>, work: &mut Work) {
        if names.is_empty() {
            return files.into_iter().for_each(|file| work.write(file));
        }
        work.steps = self.down(&names, &self.old, &self.new);
        files.into_iter().for_each(|file| work.write(file));
        work.steps.extend(self.up(&names, &self.new, Step::run));
        work.undo.splice(0..0, self.down(&names, &self.new, &self.old));
        work.undo.extend(self.up(&names, &self.old, Step::attempt));
        // What no file says: addresses that were set by hand or by a script.
        for (name, link) in self
            .facts
            .links
            .iter()
            .filter(|(name, link)| names.contains(name) && link.is_up && !self.old.named.contains(*name))
        {
            work.undo.push(Step::attempt(format!("ip link set dev {name} up")));
            work.undo.extend(
                link.addresses
                    .iter()
                    .map(|address| Step::attempt(format!("ip address replace {address} dev {name}"))),
            );
            work.undo.extend(
                link.gateways.iter().map(|gateway| {
                    Step::attempt(format!("ip route replace default via {gateway} dev {name}"))
                }),
            );
        }
        for (name, link) in self
            .facts
            .links
            .iter()
            .filter(|(name, _)| !names.contains(name) && !self.old.interfaces.contains_key(*name))
        {
            let bridge = link.master.as_ref().filter(|master| {
                names.contains(master)
                    && self.facts.links.get(*master).is_some_and(|one| one.kind == "bridge")
            });
            work.afterwards.extend(
                bridge.map(|bridge| Step::attempt(format!("ip link set dev {name} master {bridge}"))),
            );
        }
        let gateways = self.wanted.values().flat_map(|one| &one.gateways).copied().map(Witness::Gateway);
        let portals =
            self.site.iscsi.values().flat_map(|san| &san.portals).map(|portal| Witness::Portal(portal.0));
        (work.witnesses, work.restarts) = (gateways.chain(portals).collect(), names);
    }

    fn judge(&self, work: &Work, findings: &mut Findings) {
        let Self { site, facts, wanted, .. } = *self;
        let host = &facts.host;
        let is_card = |link: &Link| !["bond", "vlan", "bridge"].contains(&link.kind.as_str());
        for (name, one) in wanted {
            let line = site.line_of(host, name, "ports");
            match (&one.kind, facts.links.get(name)) {
                (Kind::Card, None) => {
                    let cards = listed(
                        facts.links.iter().filter(|(_, link)| link.kind.is_empty()).map(|(name, _)| name),
                    );
                    findings.error(
                        line,
                        host,
                        format!("there is no card {name}, only {cards}"),
                        "Correct the name. It can differ by host: ports = { host1 = [...], default = [...] }",
                    );
                }
                (Kind::Card, Some(link)) if !is_card(link) => {
                    findings.error(
                        line,
                        host,
                        format!("{name} is a {}, not a card", link.kind),
                        format!("Give it a section [{}.{name}]", link.kind),
                    );
                }
                (Kind::Card, _) => {}
                (kind, Some(link)) if is_card(link) => findings.error(
                    line,
                    host,
                    format!("{name} is a card, not a {}", kind.word()),
                    "Choose another name",
                ),
                (Kind::Bond(_), _) if one.below.len() < 2 => findings.warning(
                    line,
                    host,
                    format!("{name} has one port, so it survives no failure"),
                    "Add a second card",
                ),
                (Kind::Bridge { stp: true }, _) => findings.warning(
                    line,
                    host,
                    format!("with STP, {name} forwards only 30 s after a VM has arrived"),
                    "Remove 'stp', unless the bridge is part of a loop",
                ),
                _ => {}
            }
            let package = match one.kind {
                Kind::Bond(_) => "ifenslave",
                Kind::Bridge { .. } => "bridge-utils",
                _ => continue,
            };
            if facts.manager == Manager::Ifupdown && !work.steps.is_empty() {
                needs_package(facts, package, line, findings);
            }
        }
        self.keeps_the_cluster(work, findings);
    }

    fn keeps_the_cluster(&self, work: &Work, findings: &mut Findings) {
        let (facts, after) = (self.facts, &self.new.interfaces);
        for address in &facts.cluster {
            let Some(name) = facts.link_with(*address).filter(|name| work.restarts.contains(name)) else {
                continue;
            };
            let is_leased = facts.links[name].leased.iter().any(|cidr| cidr.address == *address);
            if after
                .values()
                .any(|one| one.addresses.iter().any(|cidr| cidr.address == *address) || is_leased && one.dhcp)
            {
                continue;
            }
            let mut top = name;
            for _ in 0..after.len() {
                top = after
                    .iter()
                    .find(|(_, upper)| upper.ports().any(|port| port == top))
                    .map_or(top, |(upper, _)| upper);
            }
            let which = if facts.cluster.len() == 1 { "the only link" } else { "a link" };
            let what = format!(
                "{name} carries {which} of the cluster, and no interface would have its address {address}"
            );
            findings.error(
                self.site.line_of(&facts.host, top, "address"),
                &facts.host,
                what,
                format!("Give that address to {top}"),
            );
        }
        for (name, link) in facts.links.iter().filter(|(name, _)| work.restarts.contains(name)) {
            if let Some(gateway) = link
                .gateways
                .first()
                .filter(|_| after.values().all(|one| one.gateways.is_empty() && !one.dhcp))
            {
                let fix = format!("Add gateway = \"{gateway}\" to the interface in that network");
                findings.warning(
                    self.site.line_of(&facts.host, name, ""),
                    &facts.host,
                    format!("the default route by {gateway} would be gone"),
                    fix,
                );
            }
        }
    }
}
