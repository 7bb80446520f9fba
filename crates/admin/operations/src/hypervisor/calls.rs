//! The host service's methods about VMs, their files and the hypervisor.

use std::collections::BTreeSet;

use hafen_api::ConsoleKind;
use hafen_vm_config::{DomainId, DomainListing, WatchedVm};
use hafen_vm_definition::{Hardware, HostPlatform, Requirement, UpdatedDefinition, VmDefinition};
use serde::{Deserialize, Serialize};

use super::{COPY_TIMEOUT, Footprint, HostSupport, HypervisorFacts, NewFile, Overlay, ReportedVm};

hafen_rpc::calls! {
    /// Does nothing. A host that offers it handles the layers of disks.
    "hypervisor.keeps-chains" => KeepsChains {} -> ();
    /// Reports the host's capacity and hypervisors.
    "hypervisor.facts" => GetFacts {} -> HypervisorFacts;
    /// Reports the machine types of the host's QEMU, and its CPU models if `with_cpus`. Without `has_kvm`, they are those of emulation.
    "hypervisor.platform" => GetPlatform { has_kvm: bool, with_cpus: bool } -> HostPlatform;
    /// Reports the VMs that the hypervisor has, and those defined in these files.
    "hypervisor.vms" => ListVms { files: Vec<String> } -> Vec<ReportedVm>;
    /// Puts an empty file of this name beside each path that must be shared, until the session ends.
    "needs.mark" => MarkPaths { needs: Vec<Requirement>, name: String } -> ();
    /// Reports how the host meets each need, and which of these marks it sees.
    "needs.check" => CheckNeeds { needs: Vec<Requirement>, marks: Vec<String> } -> Vec<Result<HostSupport, String>>;

    /// Returns these paths without links.
    "file.resolve" => ResolvePaths { paths: Vec<String> } -> Vec<String>;
    /// Creates a file, or a volume in a pool. It is removed when the session ends, unless [`KeepFiles`] follows.
    "file.create" => CreateFile { file: NewFile } -> (), timeout = COPY_TIMEOUT;
    /// Keeps the files that this session has created.
    "file.keep" => KeepFiles {} -> ();
    /// Removes a file, or a volume in a pool.
    "file.remove" => RemoveFile { path: String } -> ();
    /// Returns when a file was last changed, in milliseconds since the Unix epoch.
    "file.modified" => GetModified { path: String } -> Option<u64>;

    /// Returns the definition as the hypervisor completes it, or its refusal. `is_strict` refuses unknown elements too.
    "definition.complete" => CompleteDefinition { vm: VmDefinition, is_strict: bool } -> VmDefinition;
    /// Returns the definition with the hardware that the VM runs with.
    "definition.live" => GetLiveDefinition { vm: VmDefinition } -> VmDefinition;
    /// Reports how each definition differs from its running VM.
    "definition.compare" => CompareDefinitions { vms: Vec<VmDefinition> } -> Vec<Option<String>>;
    /// Returns the definition, updated with the running domain's disk changes.
    "definition.follow-disks" => FollowDisks { vm: VmDefinition } -> UpdatedDefinition;
    /// Returns the definition, updated with all changes of the running domain.
    "definition.accept" => AcceptChanges { vm: VmDefinition } -> UpdatedDefinition;
    /// Sets the running domain's baseline.
    "definition.set-baseline" => SetBaseline { vm: VmDefinition, baseline: Hardware } -> ();
    /// Takes the hypervisor's own definition out of use.
    "definition.release" => ReleaseDefinition { vm: VmDefinition } -> ();

    /// Returns the backing files under each of these qcow2 images, without links.
    "disk.bases" => GetBases { images: Vec<String> } -> Vec<Vec<String>>;
    /// Returns the files and devices behind each source. `true` marks a qcow2 image.
    "disk.footprints" => GetFootprints { sources: Vec<(String, bool)> } -> Vec<Footprint>;
    /// Returns the overlays that are newer than the definition's disks.
    "disk.overlays" => GetOverlays { vm: VmDefinition } -> Vec<Overlay>;
    /// Returns the size of the VM's disk with this name, in MiB.
    "disk.size" => GetDiskSize { vm: VmDefinition, target: String } -> u64;
    /// Enlarges the VM's disk with this name.
    "disk.grow" => GrowDisk { vm: VmDefinition, target: String, mib: u64 } -> (), timeout = COPY_TIMEOUT;
    /// Waits up to a minute, and returns the resources whose disks have changed.
    "disk.await-changes" => AwaitDiskChanges {} -> Vec<String>;

    /// Stores the cloud-init volume of a VM that is about to migrate to the host.
    "cloud-init.put" => PutCloudInitVolume { resource: String, path: String, bytes: Vec<u8> } -> ();

    /// Gives the running VM this definition's memory.
    "domain.balloon" => Balloon { vm: VmDefinition } -> ();
    /// Provides the UEFI variables and TPM of a domain that is about to migrate here. `running` is its live XML.
    "domain.prepare-firmware" => PrepareFirmware { running: String } -> ();
    /// Stores the `<nvram>` of a domain that has arrived here, and is still paused. `head` is the beginning of its flash, in Base64.
    "domain.put-variables" => PutVariables { domain: String, size_bytes: usize, head: String } -> ();
    /// Returns the domains that temporarily cannot migrate.
    "domain.busy" => ListBusyDomains {} -> Vec<String>;
    /// Returns the domain for each pair of resource and file.
    "domain.identify" => IdentifyDomains { vms: Vec<(String, String)> } -> Vec<Option<DomainId>>;
    /// Sets the VMs that this session's listings are matched against.
    "domain.watch" => WatchDomains { vms: Vec<WatchedVm> } -> ();
    /// Lists the domains on the host, without the state of these resources.
    "domain.list" => ListDomains { skip: BTreeSet<String> } -> DomainListing;
    /// Pauses this instance of a resource's VM, which the cluster did not start.
    "domain.pause-copy" => PauseCopy { resource: String, instance: u64 } -> ();

    /// Connects to a resource's console. After the reply, the connection carries the console's bytes.
    "console.open" => OpenConsole { resource: String, kind: ConsoleKind } -> ();
}

/// A call without a result that a change of a VM makes later.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostAction {
    Balloon(Balloon),
    SetBaseline(SetBaseline),
    ReleaseDefinition(ReleaseDefinition),
}
