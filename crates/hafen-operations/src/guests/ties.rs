//! What ties a guest to a host.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::Cib;
use hafen_scheduler::explain::names;
use hafen_vm::{Guest, Hypervisor, Need, virtual_machine};

use super::hosts::{Hosts, in_parallel};
use super::refuse;
use super::resource::storage_of;
use crate::hypervisor::{Offer, Question, identities};
use crate::{Cluster, Failure};

/// How the hosts meet a guest's needs.
pub(super) struct Fit {
    /// The host that the others are compared with.
    pub(super) home: String,
    /// What that host has.
    pub(super) offers: BTreeMap<Need, Offer>,
    /// The hosts that fail a need in a certain way.
    pub(super) ties: BTreeMap<(Need, String), Vec<String>>,
}

impl Fit {
    /// The hosts on which it cannot start.
    pub(super) fn unfit(&self) -> BTreeSet<&str> {
        let hard = self.ties.iter().filter(|((need, _), _)| *need != Need::HostCpu);
        hard.flat_map(|(_, hosts)| hosts).map(String::as_str).collect()
    }

    /// Each tie with its fix, on an indented line.
    pub(super) fn words(&self) -> String {
        let line = |((need, how), hosts): (&(Need, String), &Vec<String>)| {
            format!("\n  On {}, {} {how}. {}.", names(hosts), need.subject(), need.fix())
        };
        self.ties.iter().map(line).collect()
    }
}

/// How a host's offer falls short of that of the guest's home.
fn shortcoming(need: &Need, home: &str, wanted: &Offer, offer: &Offer) -> Option<String> {
    match need {
        Need::Device(_) => Some("is missing".to_owned()),
        Need::HostCpu => {
            let features =
                |offer: &Offer| offer.identity.split_whitespace().map(str::to_owned).collect::<BTreeSet<_>>();
            let lacking = Vec::from_iter(&features(wanted) - &features(offer));
            (!lacking.is_empty())
                .then(|| format!("lacks {} for a live migration from {home}", names(&lacking)))
        }
        _ => (wanted.identity != offer.identity).then(|| format!("is not the one that {home} has")),
    }
}

impl Hosts {
    /// Asks the hosts that have the hypervisor. The guest's home is the first of `homes`, or of all, that meets the most needs.
    pub(super) fn fit(
        &mut self,
        cib: &Cib,
        hypervisor: Hypervisor,
        needs: &BTreeSet<Need>,
        homes: &[String],
    ) -> Result<Fit, Failure> {
        let mut able: Vec<_> =
            self.all.iter_mut().filter(|host| host.facts.hypervisors.contains(&hypervisor)).collect();
        let needs: Vec<Need> = needs.iter().cloned().collect();
        let marks: Vec<String> = able.iter().map(|_| format!(".hafen-{}", identities().uuid())).collect();
        let marked = in_parallel(able.iter_mut().zip(&marks), |(host, mark)| {
            host.session.ask(&Question::Mark(needs.clone(), mark.clone()))
        });
        marked.into_iter().collect::<Result<(), _>>()?;
        let question = Question::Offers(needs.clone(), marks);
        let answers =
            in_parallel(able.iter_mut(), |host| Ok((host.name().to_owned(), host.session.ask(&question)?)));
        let answers: Vec<(String, Vec<Result<Offer, String>>)> =
            answers.into_iter().collect::<Result<_, Failure>>()?;
        let best = answers.iter().min_by_key(|(host, offers)| {
            (!homes.contains(host), offers.iter().filter(|offer| offer.is_err()).count())
        });
        let Some((home, own)) = best else {
            self.must_be_complete()?;
            return refuse(format!("no host runs {}", hypervisor.as_str()));
        };
        let offers =
            needs.iter().zip(own).filter_map(|(need, offer)| Some((need.clone(), offer.clone().ok()?)));
        let mut fit = Fit { home: home.clone(), offers: offers.collect(), ties: BTreeMap::new() };
        for (host, offers) in &answers {
            // The cluster brings its own storage to where the guest runs.
            for (need, offer) in
                needs.iter().zip(offers).filter(|(need, _)| host == home || storage_of(cib, need).is_none())
            {
                let how = match (offer, fit.offers.get(need)) {
                    (Err(how), _) => Some(how.clone()),
                    (Ok(offer), Some(wanted)) if host != home => shortcoming(need, home, wanted, offer),
                    _ => None,
                };
                if let Some(how) = how {
                    fit.ties.entry((need.clone(), how)).or_default().push(host.clone());
                }
            }
        }
        Ok(fit)
    }
}

/// What a guest needs now and after its next start.
pub(super) fn needs_of(defined: &Guest, live: Option<&Guest>) -> BTreeSet<Need> {
    defined.needs.iter().chain(live.into_iter().flat_map(|live| &live.needs)).cloned().collect()
}

impl Cluster {
    /// Refuses the move of a guest whose definition the cluster keeps, if the host lacks something for it. What cannot be found out
    /// hinders no move.
    pub fn check_move(&mut self, vm: &str, to: &str) -> Result<(), Failure> {
        let cib = self.cib(false)?;
        let (Some(Ok(guest)), Some(client)) = (Guest::stored(&cib, vm), self.client()) else { return Ok(()) };
        let from = client
            .status()?
            .resources
            .into_iter()
            .find(|one| one.id == vm)
            .map(|one| one.hosts)
            .unwrap_or_default();
        let is_asked = |host: &str| host == to || from.iter().all(|one| one == host);
        let Ok(mut hosts) = Hosts::some(self, &cib, is_asked) else { return Ok(()) };
        if hosts
            .all
            .iter()
            .any(|host| host.name() == to && !host.facts.hypervisors.contains(&guest.hypervisor))
        {
            return refuse(format!(
                "{vm} cannot move to {to}, which does not run {}",
                guest.hypervisor.as_str()
            ));
        }
        let is_live = !from.is_empty() && virtual_machine(&cib, vm).is_some_and(|vm| vm.allow_migrate);
        let live =
            hosts.running(&guest.name).ok().flatten().and_then(|(_, found)| found.live).filter(|_| is_live);
        let Ok(mut fit) = hosts.fit(&cib, guest.hypervisor, &live.unwrap_or(guest.clone()).needs, &from)
        else {
            return Ok(());
        };
        fit.ties.retain(|(need, _), hosts| {
            hosts.iter().any(|host| host == to) && (is_live || *need != Need::HostCpu)
        });
        if fit.ties.is_empty() { Ok(()) } else { refuse(format!("{vm} cannot move to {to}:{}", fit.words())) }
    }
}
