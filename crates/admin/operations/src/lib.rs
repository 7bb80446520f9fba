//! Shell: administrative operations on a cluster. Every front end uses them through a [`Cluster`], which is a running daemon, a
//! file, or a draft in memory.
//!
//! This crate prints nothing, reads no command line and has no global state. Requests and results are typed.
//! [`Cluster::forecast`] previews an operation on a draft.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

pub mod acknowledgements;
mod adopt;
pub mod alert_targets;
pub mod api_tokens;
pub mod apply_vm;
mod attributes;
pub mod backups;
mod batch_moves;
mod budgets;
mod capacity;
mod change_preview;
mod cluster;
mod commit;
mod condition;
mod consent;
mod failover;
mod failure;
mod failures;
pub mod fallback_links;
mod fencing;
pub mod guest_health;
pub mod guests;
mod harmful_changes;
mod health_settings;
mod history;
mod host_requests;
mod hosts;
pub mod hypervisor;
pub mod images;
pub mod load;
pub mod maintenance;
pub mod migrations;
mod move_preview;
mod moves;
mod node_ids;
mod pitfalls;
mod pools;
pub mod power;
mod power_cut;
mod problems;
mod proposal_goals;
mod proposals;
mod reading;
mod released_texts;
mod resource;
mod restart;
mod rewriting;
mod rights;
pub mod self_fencing;
pub mod selftest;
mod site_tasks;
mod snapshot;
mod switches;
pub mod tasks;
pub mod timeline;
mod timing_limits;
pub mod users;
mod validity;
mod values;
mod vms;

pub use adopt::adoption;
pub use attributes::{Attribute, AttributeOwner, Host, Scope};
pub use batch_moves::BatchMovePreview;
pub use budgets::shortening;
pub use capacity::{CapacityReport, vm_sizes};
pub use change_preview::{
    AppliedProposals, ChangePreview, ConflictingObject, ProposalError, StayingResource,
};
pub use cluster::{Cluster, read_plain, read_text, read_within, valid_cib};
pub use commit::merged;
pub use condition::Condition;
pub use consent::{
    AlwaysConsent, Consent, Danger, danger, fencings_after_maintenance, named_parts, reconfigured,
};
pub use failover::{HostFailover, VmFailover, VmRestart};
pub use failure::{ChangeError, Failure};
pub use failures::{CleanupScope, forgotten};
pub use fencing::{DrillResult, Fence};
pub use hafen_rpc::{Call, calls};
pub use harmful_changes::HarmfulChange;
pub use health_settings::without_storage_reaction;
pub use history::{ChangedObject, PastChange};
pub use host_requests::{
    ApplyHostFix, BeginSiteApply, CollectReport, CreateJoinToken, DetectionTimes, GetDetectionTimes,
    GetSiteApplyOutput, GetTransitionInput, HasOwnSetup, HostFix, InitSite, JoinCommand, ListAccounts,
    ListEvents, PlanEffect, PlanHostFix, PlanSite, PlanStep, PlanSummary, PrintedOutput, SitePlan,
    SiteRequest,
};
pub use hosts::{HostMode, POWER_OFF, TransientChange, cordoned_hosts, known as known_host};
pub use move_preview::{MoveEffects, MoveMethod, MovePreview, StrandedResources};
pub use moves::{Move, MoveOptions, clear_moves};
pub use pitfalls::{
    DuplicateVm, HOST_DANGERS, dangers_of, duplicate_vms, pitfalls, watchdogs_in_maintenance,
};
pub use pools::pool_spaces;
pub use power_cut::{STOPPED_UNTIL_BOOT, has_ended_stops};
pub use problems::{BACKUP_PROBLEM, LEASE_PROBLEM, backup_problems, lease_problems, lease_summary};
pub use problems::{
    GUEST_FAILED, Impairment, NETWORK_LOST, OfferedAction, Overview, Problem, ProblemSource, STORAGE_LOST,
    Urgency, cordon_problem, explain_faults, failure_words, fencing_details, fencing_words, halted_task,
    health_problems, impaired_vms, names, problems,
};
pub use proposal_goals::ProposalGoals;
pub use proposals::{PROPOSALS_MAXIMUM, Proposal};
pub use reading::{READ_TIMEOUT, ReadCall};
pub use resource::ResourceLookup;
pub use restart::{
    RestartError, RestartErrorCause, RestartObserver, RestartOptions, RestartProgress, RollbackOutcome,
    StopSetting,
};
pub use rewriting::hiding;
pub use rights::{administers, refuse_beyond_role};
pub use site_tasks::{ApplyFix, ApplySite, ControlWorker, WorkerOrder, WorkerReport, WorkerState};
pub use snapshot::{ClusterSnapshot, condition_of_host, host_state_label, is_fence_device};
pub use switches::{Switch, UnaffectedMember, switch};
pub use timing_limits::{OutOfRange, timings_out_of_range, zero_watchdog_timeout};
pub use users::{Accounts, HostAccounts, grant, without_role};
pub use validity::{conforms, would_start_twice};
pub use values::{ChangedValue, RedirectedTarget, ResourceValue, ValueChange, ValueKind, resource_element};
pub use vms::{
    Abilities, CardListing, ChangeDevices, ChangeVm, CloneSpec, CloneVm, CreateVm, DeleteVm, DeviceSpec,
    DiskSource, DiskSpec, DriveListing, FirmwareSources, ForeignSpec, GUESTS_BUSY, Import, ImportVm,
    NOTES_BYTES_MAXIMUM, OLD_STORAGE, OfflineState, Pending, PreparedChange, PreparedImport, RenameVm,
    Resize, Storage, TAGS_MAXIMUM, TpmChange, VM_TROUBLES, VmKind, VmSpec, VmWork, default_disk_mib,
    default_sizes, is_unfit, largest_host, notes_of, parse_disk_mib, set_notes, set_tags, tags_by_object,
    tags_of, vms_with_tag, vms_with_unsynced_tpm,
};
pub use vms::{ChangeSnapshot, LayerSpec, LayerWork, MoveDisk, SnapshotListing, snapshots_of};
pub use vms::{
    ConfigurationPart, MissingVms, RestoreInPlace, RestoreInSeries, RestoreSpec, RestoreVm, TestReport,
    TestRestore,
};
pub use vms::{NewerDefinitions, PackedDefinitions};
