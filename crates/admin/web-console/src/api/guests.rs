//! Routes that create, import, change and delete VMs and images. These write disks and call hypervisors, so they run as tasks and not
//! as proposals.

pub(crate) mod choices;
pub(crate) mod definition;
pub(crate) mod foreign;
pub(crate) mod options;
pub(crate) mod prepared;

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use hafen_fix::Fix;
use hafen_vm_definition::DriveKind;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use self::foreign::{ForeignImport, ImportPlan};
use self::options::{CloudInitOptions, DiskImport, NewCard, NewDisk, NewImage, NewVm};
use self::prepared::{PreparedAction, prepare};
use super::jobs::Job;
use super::proposals::NextFailure;
use super::v2::backups::restores::Restore;
use crate::access::User;
use crate::answers::ApiError;
use crate::outcome::{Outcome, fingerprint};
use crate::repositories::Slot;
use crate::server::Console;

/// A change of VMs or images. Sizes are texts such as `4G`; a number alone is in MiB. A medium is the name of an image, or a path.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case", tag = "change")]
#[schema(as = Wish)]
pub(crate) enum VmChange {
    Create(Box<NewVm>),
    /// Imports the VMs with these names, or this definition. Without either, imports all VMs that are not resources yet.
    Import {
        names: Vec<String>,
        definition: Option<String>,
    },
    Resize {
        vm: String,
        memory: Option<String>,
        max_memory: Option<String>,
        cpus: Option<u64>,
    },
    /// Enlarges a disk.
    Grow {
        vm: String,
        disk: String,
        size: String,
    },
    /// `was` is the `digest` of the definition that was edited.
    Edit {
        vm: String,
        definition: String,
        was: String,
    },
    /// Stores the running VM's hardware in its definition.
    Accept {
        vm: String,
    },
    /// By default each disk is copied to the pool of its original, and the copy stays off.
    Clone {
        vm: String,
        name: String,
        pool: Option<String>,
        is_thin: Option<bool>,
        starts: Option<bool>,
        cloud_init: Option<CloudInitOptions>,
    },
    /// Makes a stopped VM a template, or a template an ordinary VM.
    Template {
        vm: String,
        is_template: bool,
    },
    /// A running VM is shut down for that, and started again.
    Rename {
        vm: String,
        name: String,
    },
    Delete {
        vm: String,
        with_disks: bool,
    },
    /// A new disk goes to the pool of the VM's first disk by default.
    AddDisk {
        vm: String,
        disk: NewDisk,
        is_thin: Option<bool>,
    },
    ImportDisk(Box<DiskImport>),
    /// The boot order 0 takes the drive out of that order.
    SetDrive {
        vm: String,
        /// `disk` or `cd`.
        #[schema(value_type = String, examples("disk", "cd"))]
        kind: DriveKind,
        drive: String,
        bus: Option<String>,
        discard: Option<bool>,
        boot_order: Option<u32>,
    },
    /// With `deletes`, a disk's data is deleted too.
    RemoveDrive {
        vm: String,
        /// `disk` or `cd`.
        #[schema(value_type = String, examples("disk", "cd"))]
        kind: DriveKind,
        drive: String,
        deletes: Option<bool>,
    },
    AddCd {
        vm: String,
        medium: Option<String>,
        bus: Option<String>,
    },
    /// Inserts a CD, or without a medium ejects it. `is_forced` overrides a tray that the guest has locked.
    SetMedium {
        vm: String,
        drive: String,
        medium: Option<String>,
        is_forced: Option<bool>,
    },
    AddCard {
        vm: String,
        card: NewCard,
    },
    /// `card` is its MAC address, or its number from 1. The VLAN 0 removes the tag.
    SetCard {
        vm: String,
        card: String,
        bridge: Option<String>,
        vlan: Option<u16>,
        model: Option<String>,
        mac: Option<String>,
        link_up: Option<bool>,
    },
    RemoveCard {
        vm: String,
        card: String,
    },
    /// Adds a TPM, or removes it and keeps its state. `state` is a file or volume whose state a new one begins with.
    SetTpm {
        vm: String,
        has_tpm: bool,
        pool: Option<String>,
        state: Option<String>,
    },
    /// Moves a disk to a pool, or to a folder that all hosts have.
    MoveDisk {
        vm: String,
        drive: String,
        pool: String,
    },
    CreateSnapshot {
        vm: String,
        name: String,
        description: Option<String>,
    },
    /// Later writes and later snapshots are lost.
    RevertSnapshot {
        vm: String,
        name: String,
    },
    DeleteSnapshot {
        vm: String,
        name: String,
    },
    Restore {
        restore: Box<Restore>,
    },
    AddImage {
        name: String,
        image: NewImage,
    },
    RemoveImage {
        name: String,
    },
    /// Imports a VM from VMware, VirtualBox or Proxmox.
    ImportForeign {
        vm: Box<ForeignImport>,
    },
}

impl VmChange {
    /// Returns the VM whose data the change destroys.
    fn destroys(&self) -> Option<&str> {
        match self {
            Self::Delete { vm, .. }
            | Self::RemoveDrive { vm, deletes: Some(true), .. }
            | Self::RevertSnapshot { vm, .. } => Some(vm),
            Self::Restore { restore } if restore.in_place == Some(true) => Some(restore.subject()),
            _ => None,
        }
    }

    /// Waits for a slot, if the preview of the change reads a backup repository.
    pub(crate) async fn slot(&self, console: &Console) -> Result<Option<Slot>, ApiError> {
        let Self::Restore { restore } = self else { return Ok(None) };
        console.repositories.slot(restore.target.as_deref().unwrap_or_default()).await.map(Some)
    }
}

/// A request to preview or apply a change of VMs.
#[derive(Deserialize, ToSchema)]
#[schema(as = Wished)]
pub(crate) struct VmChangeRequest {
    #[serde(rename = "wish")]
    vm_change: VmChange,
    /// Ban the VM from hosts that lack something it needs.
    #[serde(default)]
    restrict: bool,
    /// The value from the preview. Required to apply the change.
    seen: Option<String>,
    /// The VM's name, typed as a confirmation. Required to delete the VM or the data of a disk, to revert it, and to restore it in place.
    typed: Option<String>,
}

/// The preview of a change of VMs.
#[derive(Debug, Default, Serialize, ToSchema)]
#[schema(as = GuestPreview)]
pub(crate) struct VmChangePreview {
    /// The planned steps. Empty if there is nothing to do.
    steps: Vec<String>,
    /// The affected VMs.
    names: Vec<String>,
    /// The VMs that an import skips, with the reasons.
    refused: Vec<String>,
    /// The same with the fields of a form in place of options.
    refused_in_form: Vec<String>,
    /// Whether `restrict` would admit one of them.
    offers_restrict: bool,
    outcome: Option<Outcome>,
    next_failure: Option<NextFailure>,
    /// Only for a VM from another hypervisor.
    #[serde(skip_serializing_if = "Option::is_none")]
    plan: Option<ImportPlan>,
    seen: String,
}

fn preview(ready: &PreparedAction) -> VmChangePreview {
    let mut preview = VmChangePreview { steps: ready.steps(), ..VmChangePreview::default() };
    if let PreparedAction::Import(import) = ready {
        preview.steps.truncate(preview.steps.len().saturating_sub(import.plan.lines().len()));
        preview.plan = Some(ImportPlan::of(&import.plan));
    }
    if let Some(change) = ready.change() {
        (preview.refused, preview.refused_in_form) =
            change.refused.iter().map(|why| (why.text.clone(), why.in_form.clone())).unzip();
        preview.offers_restrict = change.refused.iter().any(|why| why.remedy == Some(Fix::Restrict));
        if !change.is_empty() {
            (preview.names, preview.outcome) =
                (change.names(), Some(Outcome::of(&change.change_preview(), &[])));
        }
    }
    preview.seen = match ready {
        // Its steps name the pool's free space, which changes all the time.
        PreparedAction::AddImage { image, .. } => fingerprint(&image.target()),
        _ => fingerprint(&(
            &preview.steps,
            &preview.plan,
            preview.outcome.as_ref().map(|outcome| &outcome.seen),
        )),
    };
    preview
}

/// Checks a change of VMs on all hosts. Nothing is changed.
#[utoipa::path(post, path = "/api/v1/guests/consider", operation_id = "consider_guest", request_body = VmChangeRequest,
    responses((status = 200, body = VmChangePreview), (status = 422, body = ApiError)))]
pub(crate) async fn consider(
    State(console): State<Arc<Console>>,
    user: User,
    Json(request): Json<VmChangeRequest>,
) -> Result<Json<VmChangePreview>, ApiError> {
    let slot = request.vm_change.slot(&console).await?;
    let found = console.work(&user, move |cluster| {
        let _slot = slot;
        let ready = prepare(cluster, &request.vm_change, request.restrict)?;
        let next_failure = match ready.change().map(|change| change.change_preview()) {
            Some(states) if states.before != states.after => Some(NextFailure::of(states)?),
            _ => None,
        };
        Ok(VmChangePreview { next_failure, ..preview(&ready) })
    });
    found.await.map(Json)
}

/// Starts a job that applies a change of VMs, if its preview still matches `seen`.
#[utoipa::path(post, path = "/api/v1/guests/apply", operation_id = "apply_guest", request_body = VmChangeRequest,
    responses((status = 200, body = Job), (status = 409, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn apply(
    State(console): State<Arc<Console>>,
    user: User,
    Json(request): Json<VmChangeRequest>,
) -> Result<Json<Job>, ApiError> {
    if let Some(vm) = request.vm_change.destroys() {
        super::hosts::typed(vm, request.typed.as_deref().unwrap_or_default())?;
    }
    let (own, who) = (Arc::clone(&console), user.clone());
    let slot = request.vm_change.slot(&console).await?;
    let begun = console.work(&user, move |cluster| {
        let _slot = slot;
        let ready = prepare(cluster, &request.vm_change, request.restrict)?;
        let VmChangePreview { steps, seen, .. } = preview(&ready);
        if request.seen != Some(seen) || steps.is_empty() {
            return Err(ApiError::preview_outdated());
        }
        who.note(format_args!("begins: {}", steps.join(" ")));
        let next_steps = ready.change().map(|change| change.next_steps.clone()).unwrap_or_default();
        Ok(Job::from(ready.submit(cluster, &own.uploads, &who.name)?).followed_by(next_steps))
    });
    begun.await.map(Json)
}
