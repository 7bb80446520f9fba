//! A Xen guest without libvirtd: `xl` sees and destroys it.

use std::io;
use std::path::Path;
use std::process::Command;

use super::identity::Identity;
use super::state::State;
use crate::deadline::Deadline;
use crate::program;

fn xl(arguments: &[&str], deadline: Deadline) -> io::Result<String> {
    program::run(Command::new("xl").args(arguments), deadline)
        .map_err(|why| io::Error::other(format!("xl: {why}")))
}

/// The domain's number, if it exists.
fn number(identity: &Identity, deadline: Deadline) -> io::Result<Option<String>> {
    if !Path::new("/proc/xen").exists() {
        return Ok(None);
    }
    // Each line has the name, then five columns, of which the number is the first.
    Ok(xl(&["list"], deadline)?.lines().skip(1).find_map(|line| {
        let columns: Vec<&str> =
            line.strip_prefix(&identity.name)?.strip_prefix(' ')?.split_whitespace().collect();
        (columns.len() == 5).then(|| columns[0].to_owned())
    }))
}

pub(super) fn look(identity: &Identity, deadline: Deadline) -> io::Result<State> {
    Ok(number(identity, deadline)?.map_or(State::Off, |_| State::Running))
}

/// Asks the guest to shut down, and says whether it has.
pub(super) fn press_button(identity: &Identity, deadline: Deadline) -> Option<bool> {
    let number = number(identity, deadline).ok()??;
    Some(xl(&["shutdown", "--wait", "-F", &number], deadline).is_ok())
}

pub(super) fn destroy(identity: &Identity, deadline: Deadline) -> io::Result<()> {
    let Some(found) = number(identity, deadline)? else { return Ok(()) };
    let said = xl(&["destroy", &found], deadline);
    match number(identity, deadline)? {
        None => Ok(()),
        Some(_) => said.and(Err(io::Error::other("Xen still lists it"))),
    }
}
