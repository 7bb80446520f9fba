//! Shell: the privileged helper `hafen hypervisor`, the back end of `hafen vm` and of the web console.
//!
//! It serves the requests of [`hafen_operations::hypervisor`] on standard input and output. The
//! daemon starts one for each session, so that hung storage or a hung libvirtd cannot block the daemon.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod changes;
mod console;
mod files;
mod grow;
mod hardware;
mod host_requests;
mod libvirt;
mod listing;
mod merge;
mod offers;
mod volumes;
mod xl;
mod xl_disks;

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::fd::AsFd;
use std::time::Duration;

use hafen_hypervisor::files::{definition, real, resolved};
use hafen_hypervisor::{identify, images, overlays};
use hafen_operations::hypervisor::{
    DiskRequest, HypervisorFacts, HypervisorRequest, LEVEL, LINE_BYTES_MAXIMUM, ReportedVm,
};
use hafen_sys::Deadline;
use hafen_vm_definition::{ChangeScope, Hypervisor, VmDefinition};
use serde::Serialize;
use serde_json::Value;

use changes::DiskWatch;
use files::Files;
use libvirt::Libvirt;
use listing::Inventory;

/// Timeout of the hypervisor for one request.
const LIMIT: Duration = Duration::from_secs(100);

fn deadline() -> Deadline {
    Deadline::after(LIMIT)
}

/// Serves one session.
pub fn serve() -> io::Result<()> {
    let mut input = BufReader::new(File::from(io::stdin().as_fd().try_clone_to_owned()?));
    let mut output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let (mut files, mut inventory, mut disks) =
        (Files::default(), Inventory::default(), DiskWatch::default());
    loop {
        let mut line = String::new();
        if (&mut input).take(LINE_BYTES_MAXIMUM).read_line(&mut line)? == 0 {
            return Ok(());
        }
        let mut attached = None;
        let answer = match serde_json::from_str(&line) {
            Ok(HypervisorRequest::Disks(DiskRequest::AwaitChanges)) => {
                json(disks.wait().map_err(|error| error.to_string()))
            }
            Ok(question) => answer(question, &mut files, &mut inventory, &mut attached),
            Err(error) => {
                Err(format!("cannot read the question ({error}). Install the same release on all hosts"))
            }
        };
        output.write_all(format!("{}\n", serde_json::to_string(&answer)?).as_bytes())?;
        if let Some(console) = attached {
            return console::relay(console, input, output);
        }
    }
}

fn json(answer: Result<impl Serialize, String>) -> Result<Value, String> {
    serde_json::to_value(answer?).map_err(|error| error.to_string())
}

fn is_xl(vm: &VmDefinition) -> bool {
    vm.hypervisor == Hypervisor::Xl
}

fn answer(
    question: HypervisorRequest,
    files: &mut Files,
    inventory: &mut Inventory,
    attached: &mut Option<File>,
) -> Result<Value, String> {
    match question {
        HypervisorRequest::Facts => json(facts()),
        HypervisorRequest::Guests(paths) => json(guests(&paths)),
        HypervisorRequest::Mark(needs, name) => json(files.mark(&needs, &name)),
        HypervisorRequest::Offers(needs, marks) => {
            json(Ok(needs.iter().map(|need| offers::offer(need, &needs, &marks, files)).collect::<Vec<_>>()))
        }
        HypervisorRequest::Resolve(paths) => {
            json(Ok(paths.iter().map(|path| resolved(path)).collect::<Vec<_>>()))
        }
        HypervisorRequest::Bases(paths) => json(Ok(paths
            .iter()
            .map(|path| real(path).map(|image| images::bases(&image)).unwrap_or_default())
            .collect::<Vec<_>>())),
        HypervisorRequest::Disks(asked) => about_disks(asked),
        HypervisorRequest::Complete(vm, _) if is_xl(&vm) => json(xl::check(&vm).map(|()| vm)),
        HypervisorRequest::Complete(vm, is_strict) => json(Libvirt::of(&vm)?.complete(&vm, is_strict)),
        HypervisorRequest::Live(vm) if is_xl(&vm) => json(xl_disks::accept(&vm)),
        HypervisorRequest::Live(vm) => {
            json(Libvirt::of(&vm)?.follow(&vm, ChangeScope::All).map(|followed| followed.definition))
        }
        HypervisorRequest::Differences(guests) => {
            let differs = |vm: &VmDefinition| Ok(running(vm)?.and_then(|live| vm.against(&live)));
            json(guests.iter().map(differs).collect::<Result<Vec<_>, String>>())
        }
        HypervisorRequest::Balloon(vm) if is_xl(&vm) => json(xl::balloon(&vm)),
        HypervisorRequest::Balloon(vm) => json(Libvirt::of(&vm)?.balloon(&vm)),
        HypervisorRequest::Release(vm) if is_xl(&vm) => json(xl::release(&vm)),
        HypervisorRequest::Release(vm) => json(Libvirt::of(&vm)?.release(&vm)),
        HypervisorRequest::Make(file) => json(files.make(&file)),
        HypervisorRequest::DiskSize(vm, target) => json(grow::size_mib(&vm, &target)),
        HypervisorRequest::Grow(vm, target, mib) => json(grow::grow(&vm, &target, mib)),
        HypervisorRequest::Host(asked) => host_requests::answer(asked),
        HypervisorRequest::Keep => {
            files.keep();
            Ok(Value::Null)
        }
        HypervisorRequest::Identify(vms) => {
            json(Ok(vms.iter().map(|(id, file)| identify::here(id, file)).collect::<Vec<_>>()))
        }
        HypervisorRequest::Watch(vms) => {
            inventory.watch(vms);
            Ok(Value::Null)
        }
        HypervisorRequest::List(skip) => json(inventory.list(&skip)),
        HypervisorRequest::Pause(resource, instance) => json(inventory.pause(&resource, instance)),
        HypervisorRequest::Remove(path) => json(files::remove(&path)),
        HypervisorRequest::Console(resource, kind) => {
            *attached = Some(console::open(&resource, kind)?);
            Ok(Value::Null)
        }
    }
}

fn about_disks(question: DiskRequest) -> Result<Value, String> {
    match question {
        DiskRequest::Footprints(sources) => {
            let footprint = |(source, is_qcow): &(String, bool)| images::footprint(source, *is_qcow);
            json(Ok(sources.iter().map(footprint).collect::<Vec<_>>()))
        }
        DiskRequest::Follow(vm) if is_xl(&vm) => json(xl_disks::follow(&vm)),
        DiskRequest::SetBaseline(vm, baseline) if is_xl(&vm) => json(xl_disks::set_baseline(&vm, &baseline)),
        DiskRequest::Follow(vm) => json(Libvirt::of(&vm)?.follow(&vm, ChangeScope::Disks)),
        DiskRequest::Accept(vm) => json(Libvirt::of(&vm)?.follow(&vm, ChangeScope::All)),
        DiskRequest::SetBaseline(vm, baseline) => json(Libvirt::of(&vm)?.set_baseline(&vm, &baseline)),
        DiskRequest::Overlays(vm) => json(Ok(overlays::newer(&vm.disks, &vm.disk_log))),
        DiskRequest::Modified(source) => json(Ok(overlays::modified_ms(&source))),
        DiskRequest::Busy => {
            let busy =
                libvirt::connections()?.into_iter().map(|(_, mut connection)| connection.busy_domains());
            json(busy.collect::<Result<Vec<_>, _>>().map(|names| names.concat()))
        }
        DiskRequest::AwaitChanges => Err("only a session can wait".to_owned()),
    }
}

/// Returns a VM's live definition, or `None` if it does not run on this host.
fn running(vm: &VmDefinition) -> Result<Option<VmDefinition>, String> {
    match vm.hypervisor {
        Hypervisor::Xl => xl::running(vm),
        _ => Libvirt::of(vm)?.running(&vm.name),
    }
}

fn facts() -> Result<HypervisorFacts, String> {
    let managed = libvirt::connections()?.into_iter().map(|(hypervisor, _)| hypervisor);
    let mut facts = HypervisorFacts { level: LEVEL, ..xl::facts()?.unwrap_or_else(hardware::facts) };
    facts.hypervisors.extend(managed);
    Ok(facts)
}

fn guests(paths: &[String]) -> Result<Vec<ReportedVm>, String> {
    let mut all = Vec::new();
    for (_, mut connection) in libvirt::connections()? {
        all.extend(connection.guests()?);
    }
    // xl also lists the domains of libvirt.
    let mut of_xl = xl::guests()?;
    of_xl.retain(|found| all.iter().all(|known| known.name != found.name));
    all.extend(of_xl);
    all.extend(paths.iter().filter_map(|path| {
        let vm = definition(path.as_ref())?;
        Some(ReportedVm {
            name: vm.name.clone(),
            defined: Some(vm),
            file: Some(path.clone()),
            ..ReportedVm::default()
        })
    }));
    Ok(all)
}
