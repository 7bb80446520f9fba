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
use hafen_operations::hypervisor::{DiskQuestion, Facts, Found, LEVEL, LINE_BYTES_MAXIMUM, Question};
use hafen_sys::Deadline;
use hafen_vm_definition::{VmDefinition, Hypervisor, ChangeScope};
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
            Ok(Question::Disks(DiskQuestion::AwaitChanges)) => {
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

fn is_xl(guest: &VmDefinition) -> bool {
    guest.hypervisor == Hypervisor::Xl
}

fn answer(
    question: Question,
    files: &mut Files,
    inventory: &mut Inventory,
    attached: &mut Option<File>,
) -> Result<Value, String> {
    match question {
        Question::Facts => json(facts()),
        Question::Guests(paths) => json(guests(&paths)),
        Question::Mark(needs, name) => json(files.mark(&needs, &name)),
        Question::Offers(needs, marks) => {
            json(Ok(needs.iter().map(|need| offers::offer(need, &needs, &marks, files)).collect::<Vec<_>>()))
        }
        Question::Resolve(paths) => json(Ok(paths.iter().map(|path| resolved(path)).collect::<Vec<_>>())),
        Question::Bases(paths) => json(Ok(paths
            .iter()
            .map(|path| real(path).map(|image| images::bases(&image)).unwrap_or_default())
            .collect::<Vec<_>>())),
        Question::Disks(asked) => about_disks(asked),
        Question::Complete(guest, _) if is_xl(&guest) => json(xl::check(&guest).map(|()| guest)),
        Question::Complete(guest, is_strict) => json(Libvirt::of(&guest)?.complete(&guest, is_strict)),
        Question::Live(guest) if is_xl(&guest) => json(xl_disks::accept(&guest)),
        Question::Live(guest) => {
            json(Libvirt::of(&guest)?.follow(&guest, ChangeScope::All).map(|followed| followed.definition))
        }
        Question::Differences(guests) => {
            let differs = |guest: &VmDefinition| Ok(running(guest)?.and_then(|live| guest.against(&live)));
            json(guests.iter().map(differs).collect::<Result<Vec<_>, String>>())
        }
        Question::Balloon(guest) if is_xl(&guest) => json(xl::balloon(&guest)),
        Question::Balloon(guest) => json(Libvirt::of(&guest)?.balloon(&guest)),
        Question::Release(guest) if is_xl(&guest) => json(xl::release(&guest)),
        Question::Release(guest) => json(Libvirt::of(&guest)?.release(&guest)),
        Question::Make(file) => json(files.make(&file)),
        Question::DiskSize(guest, target) => json(grow::size_mib(&guest, &target)),
        Question::Grow(guest, target, mib) => json(grow::grow(&guest, &target, mib)),
        Question::Host(asked) => host_requests::answer(asked),
        Question::Keep => {
            files.keep();
            Ok(Value::Null)
        }
        Question::Identify(vms) => {
            json(Ok(vms.iter().map(|(id, file)| identify::here(id, file)).collect::<Vec<_>>()))
        }
        Question::Watch(vms) => {
            inventory.watch(vms);
            Ok(Value::Null)
        }
        Question::List(skip) => json(inventory.list(&skip)),
        Question::Pause(resource, instance) => json(inventory.pause(&resource, instance)),
        Question::Remove(path) => json(files::remove(&path)),
        Question::Console(resource, kind) => {
            *attached = Some(console::open(&resource, kind)?);
            Ok(Value::Null)
        }
    }
}

fn about_disks(question: DiskQuestion) -> Result<Value, String> {
    match question {
        DiskQuestion::Footprints(sources) => {
            let footprint = |(source, is_qcow): &(String, bool)| images::footprint(source, *is_qcow);
            json(Ok(sources.iter().map(footprint).collect::<Vec<_>>()))
        }
        DiskQuestion::Follow(guest) if is_xl(&guest) => json(xl_disks::follow(&guest)),
        DiskQuestion::SetBaseline(guest, baseline) if is_xl(&guest) => {
            json(xl_disks::set_baseline(&guest, &baseline))
        }
        DiskQuestion::Follow(guest) => json(Libvirt::of(&guest)?.follow(&guest, ChangeScope::Disks)),
        DiskQuestion::Accept(guest) => json(Libvirt::of(&guest)?.follow(&guest, ChangeScope::All)),
        DiskQuestion::SetBaseline(guest, baseline) => {
            json(Libvirt::of(&guest)?.set_baseline(&guest, &baseline))
        }
        DiskQuestion::Overlays(guest) => json(Ok(overlays::newer(&guest.disks, &guest.disk_log))),
        DiskQuestion::Modified(source) => json(Ok(overlays::modified_ms(&source))),
        DiskQuestion::Busy => {
            let busy =
                libvirt::connections()?.into_iter().map(|(_, mut connection)| connection.busy_domains());
            json(busy.collect::<Result<Vec<_>, _>>().map(|names| names.concat()))
        }
        DiskQuestion::AwaitChanges => Err("only a session can wait".to_owned()),
    }
}

/// Returns a VM's live definition, or `None` if it does not run on this host.
fn running(guest: &VmDefinition) -> Result<Option<VmDefinition>, String> {
    match guest.hypervisor {
        Hypervisor::Xl => xl::running(guest),
        _ => Libvirt::of(guest)?.running(&guest.name),
    }
}

fn facts() -> Result<Facts, String> {
    let managed = libvirt::connections()?.into_iter().map(|(hypervisor, _)| hypervisor);
    let mut facts = Facts { level: LEVEL, ..xl::facts()?.unwrap_or_else(hardware::facts) };
    facts.hypervisors.extend(managed);
    Ok(facts)
}

fn guests(paths: &[String]) -> Result<Vec<Found>, String> {
    let mut all = Vec::new();
    for (_, mut connection) in libvirt::connections()? {
        all.extend(connection.guests()?);
    }
    // xl also lists the domains of libvirt.
    let mut of_xl = xl::guests()?;
    of_xl.retain(|found| all.iter().all(|known| known.name != found.name));
    all.extend(of_xl);
    all.extend(paths.iter().filter_map(|path| {
        let guest = definition(path.as_ref())?;
        Some(Found {
            name: guest.name.clone(),
            defined: Some(guest),
            file: Some(path.clone()),
            ..Found::default()
        })
    }));
    Ok(all)
}
