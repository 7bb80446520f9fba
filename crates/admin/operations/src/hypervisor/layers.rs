//! The calls that carry out the job in a VM's chain of layers. Each is safe to repeat: the host reads the stored definition itself,
//! and does only what is missing there.

use std::time::Duration;

use hafen_vm_definition::Layer;
use serde::{Deserialize, Serialize};

/// It covers the activation of volumes, a freeze, and libvirt's own timeout.
const ADVANCE_TIMEOUT: Duration = Duration::from_secs(300);

/// How far a job is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LayerProgress {
    /// A copy or a merge has begun.
    Started,
    Working {
        done: u64,
        total: u64,
        is_bytes: bool,
    },
    /// The work on a disk, or on all, is stored, and the guest is not paused for it.
    Done {
        warning: Option<String>,
    },
    /// The call must be repeated, for this reason.
    Busy(String),
    /// The job cannot go on, for this reason.
    Failed(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LayerSize {
    /// The size that the guest sees.
    pub bytes: u64,
    /// Whether it is a file that takes more space as it is written.
    pub is_sparse: bool,
}

hafen_rpc::calls! {
    "layers.measure" => MeasureLayer { layer: Layer } -> LayerSize;
    /// Goes on with a task's job on the VM that runs on this host. With `stops`, it ends the block job instead.
    "layers.advance" => AdvanceLayers { resource: String, task: String, stops: bool } -> LayerProgress, timeout = ADVANCE_TIMEOUT;
    /// Goes on with a task's merge or move in a detached process. The VM was seen off while the job had this count of starts.
    "layers.advance-offline" => AdvanceLayersOffline { resource: String, task: String, starts: u32 } -> LayerProgress;
}
