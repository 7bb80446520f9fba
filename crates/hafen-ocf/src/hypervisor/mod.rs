//! `hafen hypervisor`: answers the questions of [`hafen_operations::hypervisor`] on standard input and output. The daemon starts one for
//! each session, so that storage or a libvirtd that hangs cannot hold it up.

pub(crate) mod console;
mod files;
mod grow;
mod inquiry;
mod listing;
mod offers;
mod volumes;

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::fd::AsFd;
use std::time::Duration;

use hafen_operations::hypervisor::{Facts, Found, LINE_BYTES_MAXIMUM, Question};
use hafen_vm::{Guest, Hypervisor};
use serde::Serialize;
use serde_json::Value;

use crate::deadline::Deadline;
use crate::libvirt::admin::{self as libvirt, Libvirt};
use crate::xen::admin as xl;
use files::Files;
pub(crate) use files::{Scratch, definition, real};
use listing::Inventory;

/// How long a hypervisor may take for one question.
const LIMIT: Duration = Duration::from_secs(100);
/// A host keeps a sixteenth of its memory for itself, within these bounds in MiB.
const RESERVE_MIB: (u64, u64) = (256, 8192);

pub(crate) fn deadline() -> Deadline {
    Deadline::after(LIMIT)
}

/// Serves one session.
pub fn serve() -> io::Result<()> {
    let mut input = BufReader::new(File::from(io::stdin().as_fd().try_clone_to_owned()?));
    let mut output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let (mut files, mut inventory) = (Files::default(), Inventory::default());
    loop {
        let mut line = String::new();
        if (&mut input).take(LINE_BYTES_MAXIMUM).read_line(&mut line)? == 0 {
            return Ok(());
        }
        let mut attached = None;
        let answer = match serde_json::from_str(&line) {
            Ok(question) => answer(question, &mut files, &mut inventory, &mut attached),
            Err(error) => {
                Err(format!("cannot read the question ({error}). Install the same release on all hosts"))
            }
        };
        output.write_all(format!("{}\n", serde_json::to_string(&answer)?).as_bytes())?;
        if let Some(console) = attached {
            return console::carry(console, input, output);
        }
    }
}

fn json(answer: Result<impl Serialize, String>) -> Result<Value, String> {
    serde_json::to_value(answer?).map_err(|error| error.to_string())
}

fn answer(
    question: Question,
    files: &mut Files,
    inventory: &mut Inventory,
    attached: &mut Option<File>,
) -> Result<Value, String> {
    let is_xl = |guest: &Guest| guest.hypervisor == Hypervisor::Xl;
    match question {
        Question::Facts => json(facts()),
        Question::Guests(paths) => json(guests(&paths)),
        Question::Mark(needs, name) => json(files.mark(&needs, &name)),
        Question::Offers(needs, marks) => {
            json(Ok(needs.iter().map(|need| offers::offer(need, &marks, files)).collect::<Vec<_>>()))
        }
        Question::Resolve(paths) => {
            // A volume keeps its name whether or not it is active here.
            let real = |path: String| match hafen_setup::site::volumes::named(&path) {
                Some(volume) => format!("/dev/{volume}"),
                None => files::real(&path).map_or(path, |real| real.display().to_string()),
            };
            json(Ok(paths.into_iter().map(real).collect::<Vec<_>>()))
        }
        Question::Bases(paths) => json(Ok(paths.iter().map(|path| files::bases(path)).collect::<Vec<_>>())),
        Question::Complete(guest, _) if is_xl(&guest) => json(xl::check(&guest).map(|()| guest)),
        Question::Complete(guest, is_strict) => json(Libvirt::of(&guest)?.complete(&guest, is_strict)),
        Question::Live(guest) => {
            let live = running(&guest)?.ok_or_else(|| format!("{} is not running", guest.name))?;
            json(if is_xl(&guest) { Ok(live) } else { guest.with_hardware_of(&live) })
        }
        Question::Differences(guests) => {
            let differs = |guest: &Guest| Ok(running(guest)?.and_then(|live| guest.against(&live)));
            json(guests.iter().map(differs).collect::<Result<Vec<_>, String>>())
        }
        Question::Balloon(guest) if is_xl(&guest) => json(xl::balloon(&guest)),
        Question::Balloon(guest) => json(Libvirt::of(&guest)?.balloon(&guest)),
        Question::Release(guest) if is_xl(&guest) => json(xl::release(&guest)),
        Question::Release(guest) => json(Libvirt::of(&guest)?.release(&guest)),
        Question::Make(file) => json(files.make(&file)),
        Question::DiskSize(guest, target) => json(grow::size_mib(&guest, &target)),
        Question::Grow(guest, target, mib) => json(grow::grow(&guest, &target, mib)),
        Question::Host(asked) => inquiry::answer(asked),
        Question::Keep => {
            files.keep();
            Ok(Value::Null)
        }
        Question::Identify(vms) => {
            json(Ok(vms.iter().map(|(id, file)| crate::identify::here(id, file)).collect::<Vec<_>>()))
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

/// What a guest runs with here.
fn running(guest: &Guest) -> Result<Option<Guest>, String> {
    match guest.hypervisor {
        Hypervisor::Xl => xl::running(guest),
        _ => Libvirt::of(guest)?.running(&guest.name),
    }
}

fn facts() -> Result<Facts, String> {
    let managed = libvirt::connections()?.into_iter().map(|(hypervisor, _)| hypervisor);
    let mut facts = xl::facts()?.unwrap_or_else(|| {
        let text = |path| fs::read_to_string(path).unwrap_or_default();
        let kib = |line: &str| line.strip_prefix("MemTotal:")?.split_whitespace().next()?.parse::<u64>().ok();
        let total_mib = text("/proc/meminfo").lines().find_map(kib).unwrap_or(0) / 1024;
        Facts {
            memory_mib: total_mib.saturating_sub((total_mib / 16).clamp(RESERVE_MIB.0, RESERVE_MIB.1)),
            cpus: text("/proc/cpuinfo").lines().filter(|line| line.starts_with("processor")).count() as u64,
            has_hardware: fs::exists("/dev/kvm").unwrap_or(false),
            ..Facts::default()
        }
    });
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
        let guest = files::definition(path.as_ref())?;
        Some(Found {
            name: guest.name.clone(),
            defined: Some(guest),
            file: Some(path.clone()),
            ..Found::default()
        })
    }));
    Ok(all)
}
