//! Queries all hosts in parallel for their hypervisors and VMs, and finds conflicts between VMs.

use std::collections::{BTreeMap, BTreeSet};
use std::thread;

use hafen_api::ErrorCode;
use hafen_cib::Cib;
use hafen_client::Waiting;
use hafen_vm_config::{VirtualMachine, virtual_machines};
use hafen_vm_definition::{Disk, PathRole, VmDefinition};

use super::{all_stored, refuse};
use crate::hypervisor::{
    Footprint, GetBases, GetFacts, GetFootprints, HypervisorFacts, ListVms, ReportedVm, ResolvePaths, Session,
};
use crate::{Call, Cluster, Failure};

pub(crate) struct Host {
    pub(super) session: Session,
    pub(crate) facts: HypervisorFacts,
    pub(super) guests: Vec<ReportedVm>,
}

impl Host {
    pub(crate) fn name(&self) -> &str {
        &self.session.host
    }

    /// Whether the host follows disk changes, reports huge pages, and knows every kind of requirement. All three came together.
    pub(super) fn is_current(&self) -> bool {
        self.session.offers::<GetFootprints>()
    }
}

#[derive(Default)]
pub(crate) struct Hosts {
    /// The hosts that reply, beginning with the one that the client is connected to.
    pub(crate) all: Vec<Host>,
    /// The reason for each host that does not reply.
    pub(super) absent: Vec<String>,
    /// The entries of `absent` that are about members.
    pub(crate) silent: Vec<String>,
}

pub(crate) fn in_parallel<I: Send, T: Send>(
    items: impl Iterator<Item = I>,
    work: impl Fn(I) -> T + Sync,
) -> Vec<T> {
    let _waiting = Waiting::new("the hosts' hypervisors");
    thread::scope(|scope| {
        let threads: Vec<_> = items.map(|item| scope.spawn(|| work(item))).collect();
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    })
}

/// The file that a resource starts from.
fn file<'c>(cib: &'c Cib, vm: &VirtualMachine) -> Option<&'c str> {
    cib.resource(&vm.id)?.instance_attribute(vm.agent.file_parameter()?)
}

impl Hosts {
    pub(crate) fn survey(cluster: &mut Cluster, cib: &Cib) -> Result<Self, Failure> {
        Self::some(cluster, cib, |_| true)
    }

    pub(super) fn some(
        cluster: &mut Cluster,
        cib: &Cib,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<Self, Failure> {
        let client = cluster.running()?;
        let mut status = client.status()?;
        status.hosts.sort_by_key(|host| host.name != status.host);
        let guests = ListVms {
            files: virtual_machines(cib).iter().filter_map(|vm| file(cib, vm)).map(str::to_owned).collect(),
        };
        let (members, away): (Vec<_>, Vec<_>) =
            status.hosts.iter().filter(|host| is_wanted(&host.name)).partition(|host| host.is_member());
        let san = hafen_site_config::Site::stored(cib).ok().flatten().unwrap_or_default().san_hosts;
        let answers = in_parallel(members.into_iter(), |host| {
            let mut session = Session::open(client, &host.name)?;
            if san.contains(&host.name) {
                return Ok(Host { facts: HypervisorFacts::default(), guests: Vec::new(), session });
            }
            Ok(Host { facts: session.ask(&GetFacts {})?, guests: session.ask(&guests)?, session })
        });
        let mut hosts = Self::default();
        for answer in answers {
            match answer {
                Ok(host) => hosts.all.push(host),
                Err(Failure::Daemon(error)) if error.kind() == ErrorCode::Permission => {
                    return Err(error.into());
                }
                Err(failure) => hosts.silent.push(failure.to_string()),
            }
        }
        hosts.absent = away
            .iter()
            .map(|host| format!("{} is {}", host.name, host.state))
            .chain(hosts.silent.clone())
            .collect();
        Ok(hosts)
    }

    /// Fails unless all hosts have replied. A missing reply never proves that a VM does not run there.
    pub(super) fn must_be_complete(&self) -> Result<(), Failure> {
        let silent = |why| {
            Failure::Silent(format!(
                "every host must report which VMs it runs, but {why}. See `hafen status`"
            ))
        };
        self.absent.first().map_or(Ok(()), |why| Err(silent(why)))
    }

    fn session(&mut self, host: &str) -> Result<&mut Session, Failure> {
        let found = self.all.iter_mut().find(|one| one.name() == host);
        found.map(|one| &mut one.session).ok_or_else(|| Failure::Silent(format!("{host} does not answer")))
    }

    pub(super) fn ask<C: Call>(&mut self, host: &str, call: &C) -> Result<C::Reply, Failure> {
        self.session(host)?.ask(call)
    }

    /// See [`Host::is_current`].
    pub(super) fn is_current(&self, host: &str) -> bool {
        self.all.iter().any(|one| one.name() == host && one.is_current())
    }

    pub(super) fn found(&self) -> impl Iterator<Item = (&str, &ReportedVm)> {
        self.all.iter().flat_map(|host| host.guests.iter().map(|found| (host.name(), found)))
    }

    /// Returns the host that runs a domain, and its report. Fails if two hosts run it.
    pub(super) fn running(&self, name: &str) -> Result<Option<(String, ReportedVm)>, Failure> {
        let mut copies = self.found().filter(|(_, found)| found.name == name && found.is_running);
        match (copies.next(), copies.next()) {
            (Some((one, _)), Some((other, _))) => refuse(format!(
                "{name} is on both {one} and {other}. If it is migrating, try again afterwards. If not, stop or rename one of them"
            )),
            (first, _) => Ok(first.map(|(host, found)| (host.to_owned(), found.clone()))),
        }
    }

    /// The definition in a resource's file.
    pub(crate) fn file_of(&self, cib: &Cib, vm: &VirtualMachine) -> Option<&VmDefinition> {
        let path = file(cib, vm)?;
        self.found().find(|(_, found)| found.file.as_deref() == Some(path))?.1.defined.as_ref()
    }

    /// Returns every VM that the cluster or a host knows, except the one with this name, each with a label for messages.
    pub(super) fn others(&self, cib: &Cib, name: &str) -> Vec<(String, VmDefinition)> {
        let mut all: Vec<_> = all_stored(cib).collect();
        let stored: BTreeSet<String> = all.iter().map(|(_, guest)| guest.name.clone()).collect();
        for (host, found) in self.found() {
            // The file that xl has started one of the cluster's VMs from still has the disks that were removed since.
            let is_outdated = found.live.is_some() && stored.contains(&found.name);
            all.extend(
                found
                    .defined
                    .iter()
                    .filter(|_| !is_outdated)
                    .chain(&found.live)
                    .map(|guest| (format!("{} on {host}", found.name), guest.clone())),
            );
        }
        for plain in virtual_machines(cib).into_iter().filter_map(|vm| vm.definition) {
            let mut guest = VmDefinition::default();
            guest.disks.extend(plain.disks.iter().map(|source| Disk::raw("", source)));
            all.push((plain.name, guest));
        }
        all.retain(|(_, guest)| guest.name != name);
        all
    }

    /// Resolves the symbolic links in paths on a host.
    pub(super) fn resolve<T: Iterator<Item = String>>(
        &mut self,
        host: &str,
        paths: T,
    ) -> Result<BTreeMap<String, String>, Failure> {
        let paths: Vec<String> = paths.collect();
        let real: Vec<String> = self.ask(host, &ResolvePaths { paths: paths.clone() })?;
        Ok(paths.into_iter().zip(real).collect())
    }

    /// Returns the backing files of these VMs' disks, each with the label of a VM that needs it.
    pub(super) fn bases(
        &mut self,
        host: &str,
        guests: &[(String, VmDefinition)],
    ) -> Result<BTreeMap<String, String>, Failure> {
        let disks = guests.iter().flat_map(|(words, guest)| {
            guest.disks.iter().filter(|disk| disk.is_qcow()).map(move |disk| (words, disk.source.clone()))
        });
        let (users, disks): (Vec<_>, Vec<_>) = disks.unzip();
        let chains: Vec<Vec<String>> = self.ask(host, &GetBases { images: disks })?;
        let pairs = chains.into_iter().zip(users);
        Ok(pairs.flat_map(|(chain, user)| chain.into_iter().map(move |base| (base, user.clone()))).collect())
    }

    /// The files and devices that these disks occupy on a host, by source.
    fn footprints<'d>(
        &mut self,
        host: &str,
        disks: impl Iterator<Item = &'d Disk>,
    ) -> Result<BTreeMap<String, Footprint>, Failure> {
        // A source that is given in both formats ends up with its footprint as qcow2, which sorts last.
        let disks: BTreeSet<_> = disks.map(|disk| (disk.source.clone(), disk.is_qcow())).collect();
        let sources: Vec<String> = disks.iter().map(|(source, _)| source.clone()).collect();
        let found: Vec<Footprint> = if self.is_current(host) {
            self.ask(host, &GetFootprints { sources: Vec::from_iter(disks) })?
        } else {
            let real: Vec<String> = self.ask(host, &ResolvePaths { paths: sources.clone() })?;
            let bases = self.ask(host, &GetBases { images: sources.clone() })?;
            real.into_iter()
                .zip(bases.into_iter().map(BTreeSet::from_iter))
                .map(|(real, bases)| Footprint { own: [real].into(), bases, ..Footprint::default() })
                .collect()
        };
        Ok(sources.into_iter().zip(found).collect())
    }

    /// Refuses a VM that shares a disk, MAC address, UUID or port with another one, or that has the lease disk.
    pub(super) fn must_be_unique(
        &mut self,
        cib: &Cib,
        home: &str,
        guest: &VmDefinition,
    ) -> Result<(), Failure> {
        crate::images::check_kept(cib, guest)?;
        let others = self.others(cib, &guest.name);
        let disks = others.iter().flat_map(|(_, other)| &other.disks).chain(&guest.disks);
        let lease = cib.lease_disk().map(|path| Disk::raw("", path));
        let footprints = self.footprints(home, disks.chain(&lease))?;
        let of = |disk: &Disk| footprints.get(&disk.source);
        let is_lease = |disk: &&Disk| {
            of(disk).zip(lease.as_ref().and_then(of)).is_some_and(|(own, lease)| own.overlaps(lease))
        };
        if let Some(disk) = guest.disks.iter().find(is_lease) {
            return refuse(format!(
                "{} holds the cluster's lease. Give {} another disk",
                disk.source, guest.name
            ));
        }
        self.must_differ(cib, guest, &others, &footprints)
    }

    /// Conflicts between the stored definitions, such as after `virsh attach-disk` or `blockcommit`.
    pub(super) fn conflicts(&mut self, cib: &Cib) -> Result<Vec<String>, Failure> {
        let all: Vec<_> = all_stored(cib).collect();
        let Some(host) = self.all.first().map(|host| host.name().to_owned()).filter(|_| !all.is_empty())
        else {
            return Ok(Vec::new());
        };
        let footprints = self.footprints(&host, all.iter().flat_map(|(_, guest)| &guest.disks))?;
        let verdicts = all
            .iter()
            .enumerate()
            .map(|(at, (_, guest))| self.must_differ(cib, guest, &all[..at], &footprints));
        Ok(verdicts.filter_map(Result::err).map(|failure| failure.to_string()).collect())
    }

    fn must_differ(
        &self,
        cib: &Cib,
        guest: &VmDefinition,
        others: &[(String, VmDefinition)],
        footprints: &BTreeMap<String, Footprint>,
    ) -> Result<(), Failure> {
        let name = &guest.name;
        let both = |one: &str, other: &str| footprints.get(one).zip(footprints.get(other));
        let overlap =
            |one: &str, other: &str| both(one, other).is_some_and(|(one, other)| one.overlaps(other));
        let is_base_of = |disk: &Disk, upper: &Disk| {
            disk.role == PathRole::Disk
                && both(&disk.source, &upper.source)
                    .is_some_and(|(own, upper)| !own.own.is_disjoint(&upper.bases))
        };
        for (at, disk) in guest.disks.iter().enumerate().filter(|(_, disk)| disk.is_exclusive()) {
            if guest.disks[..at]
                .iter()
                .any(|earlier| earlier.is_exclusive() && overlap(&disk.source, &earlier.source))
            {
                return refuse(format!("{name} has the disk {} twice", disk.source));
            }
        }
        for (other, theirs) in
            others.iter().flat_map(|(words, other)| other.disks.iter().map(move |disk| (words, disk)))
        {
            if let Some(disk) = guest.disks.iter().find(|disk| is_base_of(disk, theirs)) {
                return refuse(format!(
                    "{} is a backing file of {other}, which {name} would damage. Give {name} a copy",
                    disk.source
                ));
            }
            // A stopped VM can be a template. Its agent refuses to start it below a newer overlay.
            let is_live = |(_, found): (_, &ReportedVm)| {
                found.live.as_ref().is_some_and(|live| live.disks.contains(theirs))
            };
            let runs = || {
                hafen_vm_config::virtual_machine(cib, other).is_some_and(|vm| vm.should_run)
                    || self.found().any(is_live)
            };
            if let Some(disk) = guest.disks.iter().find(|disk| is_base_of(theirs, disk) && runs()) {
                let (base, disk) = (&theirs.source, &disk.source);
                return refuse(format!(
                    "{other} writes {base}, which would damage {name}: it is a backing file of {disk}. Use a copy as the base"
                ));
            }
        }
        match others.iter().find_map(|(words, other)| Some((words, guest.clash(other, overlap)?))) {
            Some((other, what)) => {
                refuse(format!("{name} and {other} both have {what}. Change or remove one of them"))
            }
            None => Ok(()),
        }
    }
}
