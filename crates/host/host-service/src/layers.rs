//! Carries out the job in a VM's chain of layers: a snapshot, a merge or a move. [`hafen_procedures::layers`] has the rules.
//!
//! The host commits each result itself, through its own daemon. So a guest that is paused for a pivot does not wait for a task's
//! runner on another host.

mod live;
pub(crate) mod offline;
pub(crate) mod paused;

use std::fs::File;
use std::io::{self, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, MetadataExt};

use hafen_operations::Cluster;
use hafen_operations::hypervisor::{LayerSize, MeasureLayer};
use hafen_vm_definition::{ChainError, ChainJob, ChainJobKind, Layer, VmDefinition};

use crate::files::usable_bytes;
use crate::grow::QCOW2_SIZE_OFFSET;
use crate::methods::Methods;
use crate::volumes::ActivationGuard;

pub(crate) fn add_to(methods: &mut Methods) {
    methods.add(|MeasureLayer { layer }| {
        let _active = ActivationGuard::of(&layer.path)?;
        measure(&layer).map_err(|error| format!("cannot read {}: {error}", layer.path))
    });
    methods.add(|call| Ok(live::advance(&call)));
    methods.add(offline::advance);
}

fn measure(layer: &Layer) -> io::Result<LayerSize> {
    let (mut file, mut size) = (File::open(&layer.path)?, [0; 8]);
    let bytes = match layer.format.as_str() {
        "qcow2" => file.read_exact_at(&mut size, QCOW2_SIZE_OFFSET).map(|()| u64::from_be_bytes(size))?,
        _ => file.seek(SeekFrom::End(0))?.next_multiple_of(512),
    };
    let found = file.metadata()?;
    Ok(LayerSize { bytes, is_sparse: found.is_file() && found.blocks() * 512 < bytes })
}

fn connect(task: &str) -> Result<Cluster, String> {
    Ok(Cluster::of_daemon(crate::host_requests::daemon()?).by(format!("task {task}")))
}

fn stored(cluster: &mut Cluster, resource: &str) -> Result<VmDefinition, String> {
    let cib = cluster.cib(false).map_err(|error| error.to_string())?;
    VmDefinition::stored(&cib, resource).ok_or_else(|| format!("{resource} has no stored definition"))?
}

fn has_quorum(cluster: &mut Cluster) -> bool {
    cluster.client().is_some_and(|client| client.brief_status().is_ok_and(|status| status.quorate))
}

/// The merge or the move of one disk. Afterwards the disk has `to`, and lacks `from`.
struct Work {
    /// The job as it was before the VM was inspected.
    job: ChainJob,
    target: String,
    from: Layer,
    to: Layer,
    /// Whether the guest writes `from`.
    is_top: bool,
}

impl Work {
    /// Returns the next work of a task's job.
    fn of(vm: &VmDefinition, task: &str) -> Option<Self> {
        let job = vm.chain.job.clone().filter(|job| job.task == task)?;
        let (target, from, to, is_top) = match &job.kind {
            ChainJobKind::Delete { snapshot } => {
                let merge = vm.merges(snapshot).ok()?.into_iter().next()?;
                (merge.target, merge.upper, merge.lower, merge.is_top)
            }
            ChainJobKind::Move { target, to } if !vm.uses(&to.path) => {
                (target.clone(), vm.layers(target).into_iter().next()?, to.clone(), true)
            }
            _ => return None,
        };
        Some(Self { job, target, from, to, is_top })
    }

    fn is_move(&self) -> bool {
        matches!(self.job.kind, ChainJobKind::Move { .. })
    }

    fn recorded_in(&self, vm: &VmDefinition) -> Result<VmDefinition, ChainError> {
        if self.is_move() { vm.with_moved(&self.job) } else { vm.with_merged(&self.job, &self.target) }
    }

    /// Returns an error if the work would take the space that is kept for running VMs.
    fn lack_of_space(&self) -> Option<String> {
        let path = &self.to.path;
        let is_full = measure(&self.to).is_ok_and(|size| size.is_sparse)
            && File::open(path).and_then(|file| usable_bytes(&file)).is_ok_and(|bytes| bytes == 0);
        is_full.then(|| format!("the file system of {path} is full. Free some space there, and try again"))
    }
}
