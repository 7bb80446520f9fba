//! Merges or copies the layers of a stopped VM with `qemu-img`, in a process that outlives the daemon.
//!
//! The VM may start at any time, on any host. The work changes nothing that the stored chain shows, and its commit fails after a
//! start. So the worker only has to get out of the way: it ends as soon as the job changes, and the start waits for its locks.

use std::cell::Cell;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use hafen_hypervisor::{backup, device_lock, program};
use hafen_operations::hypervisor::{AdvanceLayersOffline, LayerProgress};
use hafen_storage::volumes::{self, LockMode, named};
use hafen_sys::{Capture, CommandHooks, Deadline, Runner, Signal};
use hafen_vm_config::virtual_machine;
use hafen_vm_definition::{Layer, VmDefinition};
use serde_json::{Value, json};

use super::{Work, connect, has_quorum, measure, stored};
use crate::deadline;

/// Makes `hafen hypervisor` the worker for the call in its value.
pub(crate) const WORKER_VARIABLE: &str = "HAFEN_LAYER_JOB";
/// Has a folder for each VM, with these files.
const RECORDS: &str = "/run/hafen-layers";
/// The output of `qemu-img`.
const PROGRESS: &str = "progress";
/// Holds the call, and its [`LayerProgress`].
const RESULT: &str = "result.json";
/// How long a call waits for the worker to end.
const REPLY_WAIT: Duration = Duration::from_millis(700);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const LOCK_WAIT: Duration = Duration::from_secs(5);
const ERROR_BYTES_MAXIMUM: usize = 16 << 10;

fn folder(call: &AdvanceLayersOffline) -> PathBuf {
    Path::new(RECORDS).join(format!("vm-{}", call.resource.replace('/', "%")))
}

/// Returns the last percentage in the output of `qemu-img -p`.
fn percent(output: &str) -> u64 {
    output.rsplit('(').find_map(|line| line.split_once('.')?.0.parse().ok()).unwrap_or(0)
}

pub(super) fn advance(call: AdvanceLayersOffline) -> Result<LayerProgress, String> {
    poll(&call).map_err(|error| format!("cannot work in {RECORDS}: {error}"))
}

fn poll(call: &AdvanceLayersOffline) -> io::Result<LayerProgress> {
    let (folder, order) = (folder(call), serde_json::to_string(call)?);
    hafen_sys::closed_folder(&folder)?;
    let lock = hafen_sys::lock_file(&folder.join("lock"))?;
    if Deadline::after(REPLY_WAIT).poll(|| lock.try_lock().ok()).is_none() {
        let done = percent(&fs::read_to_string(folder.join(PROGRESS)).unwrap_or_default());
        return Ok(LayerProgress::Working { done, total: 100, is_bytes: false });
    }
    if let Ok(bytes) = fs::read(folder.join(RESULT)) {
        fs::remove_file(folder.join(RESULT))?;
        let result = serde_json::from_slice::<(String, LayerProgress)>(&bytes).ok();
        if let Some((_, progress)) = result.filter(|(earlier, _)| *earlier == order) {
            return Ok(progress);
        }
    }
    crate::worker::detach(crate::worker::command().env(WORKER_VARIABLE, order), lock)?;
    Ok(LayerProgress::Started)
}

/// The worker's work. It leaves no result if it was interrupted, so the next call starts again.
pub(crate) fn work(order: &str) -> io::Result<()> {
    let call: AdvanceLayersOffline = serde_json::from_str(order)?;
    let result = match try_work(&call) {
        Ok(Some(())) => LayerProgress::Done { warning: None },
        Ok(None) => return Ok(()),
        Err(why) => LayerProgress::Failed(why),
    };
    fs::write(folder(&call).join(RESULT), serde_json::to_vec(&(order, result))?)
}

/// Returns the stored definition and whether the VM should run, unless the job has changed or that is unknown.
fn check(call: &AdvanceLayersOffline) -> Option<(VmDefinition, bool)> {
    let mut cluster = connect(&call.task).ok()?;
    let cib = cluster.cib(false).ok()?;
    let vm = VmDefinition::stored(&cib, &call.resource)?.ok()?;
    let job = vm.chain.job.as_ref()?;
    let is_current = job.task == call.task && job.starts == call.starts && has_quorum(&mut cluster);
    is_current.then_some((vm, virtual_machine(&cib, &call.resource)?.should_run))
}

/// Describes a chain to `qemu-img`. After an interrupted merge, the images' headers may name another one.
fn chain(layers: &[Layer]) -> Value {
    let Some((layer, below)) = layers.split_first() else { return Value::Null };
    let driver = if layer.path.starts_with("/dev/") { "host_device" } else { "file" };
    let mut image = json!({ "driver": layer.format, "file": { "driver": driver, "filename": layer.path } });
    if !below.is_empty() {
        image["backing"] = chain(below);
    }
    image
}

/// Returns the arguments of each `qemu-img` command, with the file that it writes.
fn commands<'a>(work: &'a Work, layers: &'a [Layer]) -> Vec<(Vec<String>, &'a str)> {
    let depth = layers.iter().position(|layer| *layer == work.from).unwrap_or(0);
    let (source, to) = (format!("json:{}", chain(&layers[depth..])), &work.to);
    let words = |words: &[&str]| Vec::from_iter(words.iter().map(|word| (*word).to_owned()));
    if work.is_move() {
        // Without `-S 0`, it would release the space that is reserved for the copy.
        let holes = if measure(to).is_ok_and(|size| size.is_sparse) { "4k" } else { "0" };
        let convert = words(&[
            "convert",
            "-p",
            "-n",
            "-t",
            "writeback",
            "-S",
            holes,
            "-O",
            &to.format,
            &source,
            &to.path,
        ]);
        return vec![(convert, to.path.as_str())];
    }
    let rebase = layers[..depth].last().map(|above| {
        (
            words(&["rebase", "-u", "-f", "qcow2", "-F", &to.format, "-b", &to.path, &above.path]),
            above.path.as_str(),
        )
    });
    std::iter::once((words(&["commit", "-p", "-d", &source]), to.path.as_str())).chain(rebase).collect()
}

/// Returns `None` if the work was interrupted.
fn try_work(call: &AdvanceLayersOffline) -> Result<Option<()>, String> {
    let Some((vm, should_run)) = check(call) else { return Ok(None) };
    let Some(work) = Work::of(&vm, &call.task) else { return Ok(Some(())) };
    backup::interrupt(&vm.name, deadline());
    let Ok(Some(_lock)) = device_lock::lock(&call.resource, Deadline::after(LOCK_WAIT)) else {
        return Ok(None);
    };
    let is_current = || check(call).is_some_and(|(_, now)| should_run || !now);
    let checked = Cell::new(Instant::now());
    let must_end = || {
        checked.get().elapsed() >= CHECK_INTERVAL && {
            checked.set(Instant::now());
            !is_current() || work.lack_of_space().is_some()
        }
    };
    if !is_current() {
        return Ok(None);
    }
    // As the VM's own volumes, they can be released for a start on another host, even if this process is killed.
    let layers = vm.layers(&work.target);
    let needed = Vec::from_iter(
        layers.iter().chain(work.is_move().then_some(&work.to)).filter_map(|one| named(&one.path)),
    );
    let activated = if needed.is_empty() {
        Ok(())
    } else {
        volumes::activate(&call.resource, &needed, LockMode::Exclusive)
    };
    let written = activated
        .map_err(|error| format!("the volumes cannot be activated ({error})"))
        .and_then(|()| write(&work, &layers, &folder(call).join(PROGRESS), &must_end));
    if !needed.is_empty() {
        // The next start releases what stays active.
        let _ = volumes::release(&call.resource, &[]);
    }
    match written {
        Ok(Some(())) => {}
        // A start takes the images' locks.
        _ if !is_current() => return Ok(None),
        Ok(None) => return work.lack_of_space().map_or(Ok(None), Err),
        Err(why) => return Err(why),
    }
    let Ok(mut cluster) = connect(&call.task) else { return Ok(None) };
    match cluster.edit_chain(&call.resource, |vm| work.recorded_in(vm)) {
        Ok(_) => Ok(Some(())),
        Err(failure) if failure.is_transient() => Ok(None),
        Err(_) if stored(&mut cluster, &call.resource).is_ok_and(|now| now.chain.job != vm.chain.job) => {
            Ok(None)
        }
        Err(failure) => Err(failure.to_string()),
    }
}

fn write(
    work: &Work,
    layers: &[Layer],
    progress: &Path,
    must_end: &dyn Fn() -> bool,
) -> Result<Option<()>, String> {
    work.lack_of_space().map_or(Ok(()), Err)?;
    let runner = Runner { stderr: Capture::Pipe(ERROR_BYTES_MAXIMUM), ..Runner::default() };
    for (words, path) in commands(work, layers) {
        let failed =
            |why: String| format!("qemu-img, of the package qemu-utils, cannot write {path} ({why})");
        let mut command = Command::new("qemu-img");
        let output = File::create(progress).map_err(|error| failed(error.to_string()))?;
        command.args(words).stdin(Stdio::null()).stdout(output).die_with_parent(Signal::KILL);
        let finished = runner.run_until(&mut command, must_end).map_err(|error| failed(error.to_string()))?;
        let Some(finished) = finished else { return Ok(None) };
        if !finished.status.success() {
            return Err(failed(program::summary(&format!("{}\n{}", finished.stderr.text, finished.status))));
        }
        File::open(path).and_then(|file| file.sync_all()).map_err(|error| failed(error.to_string()))?;
    }
    Ok(Some(()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_progress_is_the_last_whole_line() {
        assert_eq!(["", "    (0.00/100%)\r    (12.50/100%)\r    (1"].map(percent), [0, 12]);
    }
}
