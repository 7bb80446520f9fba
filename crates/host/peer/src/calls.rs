//! The methods of the peer service, which one cluster host calls on another.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use hafen_alerts::AlertMessage;
use hafen_site_config::SiteFacts;
use hafen_system::corosync_links::LinkState;
use serde::{Deserialize, Serialize};

use crate::request::facts::{ContainerImage, HostFacts, LinkMeasure, RunningConfig};
use crate::request::links::{Cabling, DlmFacts, QuorumDeviceStep, SctpProbe};
use crate::request::site::{DrbdAction, NetworkChangePhase, WorkRequest};
use crate::request::vm::{LibvirtOptions, LibvirtOutcome, LockTest, ManagedVm, VmFacts};
use crate::request::{ConfigOffer, FileContent, FileState, KeyStep, LinkTarget, RenewalState, RenewalStep};

/// Timeout of a host's setup or refresh of libvirt, which may restart libvirtd.
const LIBVIRT_SETUP_TIMEOUT: Duration = Duration::from_secs(240);
/// Timeout of the other calls about libvirt.
const LIBVIRT_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout of the calls about networks and storage that have none of their own.
const SITE_TIMEOUT: Duration = Duration::from_secs(110);
/// Timeout for a host's work in one stage. A login to a portal takes up to two minutes to fail.
const SITE_WORK_TIMEOUT: Duration = Duration::from_secs(900);
/// Timeout for the size of a copy. Short, because the start of a pool waits for it.
const REPLICA_SIZE_TIMEOUT: Duration = Duration::from_secs(15);
/// Timeout for the state of Corosync's links.
const LINKS_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout of the test of one link. Short, because Corosync's start waits for it.
const UDP_TIMEOUT: Duration = Duration::from_secs(6);
/// Timeout of the tests of what resources need.
const PREREQUISITES_TIMEOUT: Duration = Duration::from_secs(90);
/// Timeout of a step for the quorum device, which may start or stop a service.
const QUORUM_DEVICE_TIMEOUT: Duration = Duration::from_secs(200);
/// Timeout for the start of the process that receives a Xen domain.
const RECEIVER_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for the phase of a network change. Short, because the host is often away.
const NETWORK_PHASE_TIMEOUT: Duration = Duration::from_secs(10);

hafen_rpc::calls! {
    /// Returns the host's name, version and clock.
    "peer.hello" => Hello {} -> HelloReply;
    /// Returns the number at once, to measure a link.
    "peer.echo" => Echo { number: u64 } -> u64;
    /// Measures the host's links to other hosts, with this number of echoes on each.
    "peer.measure" => MeasureLinks { targets: Vec<LinkTarget>, echoes: u32 } -> Vec<LinkMeasure>;
    /// Returns the facts that a cluster-wide check needs from each host.
    "peer.facts" => GetHostFacts {} -> Box<HostFacts>;
    /// Returns the configuration that Corosync and the daemon are running with.
    "peer.running" => GetRunningConfig {} -> RunningConfig;
    /// Returns those of the images that the host would have to pull.
    "peer.missing-images" => FindMissingImages { images: BTreeSet<ContainerImage> } -> BTreeSet<ContainerImage>, timeout = PREREQUISITES_TIMEOUT;
    /// Connects to these hosts as Xen's migration does, each at its address for migrations, and returns the errors. `None` without Xen.
    "peer.test-xen-routes" => TestXenRoutes { targets: BTreeMap<String, Option<IpAddr>> } -> Option<BTreeMap<String, String>>, timeout = PREREQUISITES_TIMEOUT;
    /// Does nothing. A host that has this method manages remote nodes.
    "peer.serves-remote-nodes" => ServesRemoteNodes {} -> ();
    /// Delivers an alert to the target of this name.
    "alert.deliver" => DeliverAlert { target: String, message: Box<AlertMessage> } -> ();
    /// Returns Pacemaker's CIB, as saved at the start of the switch-over.
    "switch-over.cib" => GetPacemakerCib {} -> String;

    /// Lists the synchronised files.
    "sync.list" => ListFiles {} -> Vec<FileState>;
    /// Returns a synchronised file, if it exists.
    "sync.fetch" => FetchFile { path: String } -> Option<FileContent>;
    /// Replaces a synchronised file, if it still has the expected digest.
    "sync.put" => PutFile {
        path: String,
        /// The new content. `None` deletes the file.
        content: Option<FileContent>,
        /// The SHA-256 of the current file. `None` if the file must not exist.
        expected: Option<String>,
    } -> ();
    /// Records that the files with these paths and SHA-256 digests are identical on all hosts.
    "sync.agree" => AgreeOnFiles { digests: BTreeMap<String, String> } -> ();

    /// Returns the text of corosync.conf.
    "corosync.configuration" => GetConfiguration {} -> Configuration;
    /// Offers the caller's agreed corosync.conf. The only method that a host outside the node list may call.
    "corosync.offer" => OfferConfiguration { offer: ConfigOffer } -> ();
    /// Prepares a change of corosync.conf, as the first phase of a two-phase commit. `base` is the SHA-256 of the file to replace.
    "corosync.prepare" => PrepareChange { base: String, text: String } -> ();
    /// Replaces corosync.conf with the prepared file that has this SHA-256.
    "corosync.commit" => CommitChange { digest: String } -> ();
    /// Discards the prepared file that has this SHA-256.
    "corosync.abandon" => AbandonChange { digest: String } -> ();
    /// Removes a host from the cluster's configuration.
    "corosync.remove-host" => RemoveHost { host: String } -> ();
    /// Returns the state of Corosync's links. A host that has this method knows fallback links.
    "corosync.links" => GetLinkStates {} -> Vec<LinkState>, timeout = LINKS_TIMEOUT;
    /// Sends datagrams to the caller's address, and returns whether the caller's arrive. Both use this port.
    "corosync.probe-udp" => ProbeUdp { caller: IpAddr, callee: IpAddr, port: u16 } -> bool, timeout = UDP_TIMEOUT;
    /// Returns the facts of the host's DLM, if it runs.
    "dlm.facts" => GetDlmFacts {} -> Option<DlmFacts>, timeout = LINKS_TIMEOUT;
    /// Loads the kernel's SCTP, and tests whether that reaches the DLM's port at these addresses.
    "dlm.probe-sctp" => ProbeSctp { addresses: Vec<IpAddr> } -> SctpProbe, timeout = LINKS_TIMEOUT;
    /// Runs a step of adding or removing the quorum device.
    "corosync.quorum-device" => RunQuorumDeviceStep { step: QuorumDeviceStep } -> (), timeout = QUORUM_DEVICE_TIMEOUT;
    /// Runs a step of renewing Corosync's key.
    "corosync.renew-key" => RenewCorosyncKey { step: KeyStep } -> ();
    /// Returns the host's progress in renewing the certificates.
    "pki.renewal" => GetRenewal {} -> RenewalState;
    /// Runs a step of renewing the certificates.
    "pki.renew" => RenewCertificates { step: RenewalStep } -> ();

    /// Sets libvirt up.
    "libvirt.set-up" => SetUpLibvirt { options: LibvirtOptions } -> LibvirtOutcome, timeout = LIBVIRT_SETUP_TIMEOUT;
    /// Updates libvirt's certificates.
    "libvirt.refresh" => RefreshLibvirt {} -> LibvirtOutcome, timeout = LIBVIRT_SETUP_TIMEOUT;
    /// Inspects these VMs, and tests the migration channel to these hosts.
    "libvirt.facts" => GetVmFacts { vms: Vec<ManagedVm>, targets: Vec<String> } -> Box<VmFacts>, timeout = LIBVIRT_TIMEOUT;
    /// Checks that the caller's lock is visible.
    "libvirt.check-lock" => CheckLock { test: LockTest } -> (), timeout = LIBVIRT_TIMEOUT;

    /// Returns what decides whether the host can take a domain that needs these paths.
    "xen.inspect" => InspectXenTarget { paths: Vec<String> } -> XenTarget;
    /// Starts `xl migrate-receive`, and turns the connection into a [`crate::pipe`] to it.
    "xen.receive" => ReceiveXenDomain {} -> (), timeout = RECEIVER_TIMEOUT;

    /// Returns the facts that this site file needs, or with `None` all facts.
    "site.facts" => GetSiteFacts { site: Option<String> } -> Box<SiteFacts>, timeout = SITE_TIMEOUT;
    /// Returns the cards that the host uses for the cluster and for its storage.
    "site.cabling" => GetCabling {} -> Cabling;
    /// Runs the host's work of a stage. Work that restarts the network is only started.
    "site.work" => RunSiteWork { work: WorkRequest } -> (), timeout = SITE_WORK_TIMEOUT;
    /// Returns the phase of the last network change. `leaver` announces that this host is about to begin one.
    "site.network-phase" => GetNetworkPhase { leaver: Option<String> } -> NetworkChangePhase, timeout = NETWORK_PHASE_TIMEOUT;
    /// Returns the phase of the last network change, and resumes the change if it was interrupted.
    "site.resume" => ResumeNetworkChange {} -> NetworkChangePhase, timeout = NETWORK_PHASE_TIMEOUT;
    /// Activates these volumes of a resource with a shared lock, on a migration's target.
    "volume.share" => ShareVolumes { resource: String, volumes: Vec<String> } -> (), timeout = SITE_TIMEOUT;
    /// Deactivates a resource's volumes, unless they are open.
    "volume.release" => ReleaseVolumes { resource: String } -> (), timeout = SITE_TIMEOUT;
    /// Like [`ReleaseVolumes`], and also deactivates these disks, even if they were activated by hand.
    "volume.unlock" => UnlockVolumes { resource: String, disks: Vec<String> } -> (), timeout = SITE_TIMEOUT;
    /// Performs an action on the host's copy of a DRBD resource.
    "volume.replica" => ChangeReplica { name: String, action: DrbdAction } -> (), timeout = SITE_TIMEOUT;
    /// Returns the size in bytes of the LVM volume below the host's copy of a pool's volume.
    "volume.replica-size" => GetReplicaSize { name: String } -> u64, timeout = REPLICA_SIZE_TIMEOUT;
    /// Makes the host use the present size of a LUN, and returns it in bytes.
    "lun.rescan" => RescanLun { lun: String } -> u64, timeout = SITE_TIMEOUT;
}

/// The reply to [`Hello`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HelloReply {
    /// The host's name.
    pub name: String,
    /// Its version of Hafen.
    pub version: String,
    /// Its clock, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
}

/// The reply to [`InspectXenTarget`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct XenTarget {
    /// The output of `xl info`, with its errors.
    pub info: String,
    /// The output of `xl list`.
    pub list: String,
    /// The positions of the paths that do not exist.
    pub missing: Vec<usize>,
}

/// The reply to [`GetConfiguration`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Configuration {
    /// The text of corosync.conf.
    pub text: String,
    /// The SHA-256 of the prepared replacement, if any.
    pub prepared: Option<String>,
    /// The host's Corosync version, empty if unknown. `None` from earlier versions of hafen.
    pub corosync: Option<String>,
}
