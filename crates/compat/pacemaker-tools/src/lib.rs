//! Shell: Pacemaker's command-line tools. Each is a program of its own by `argv[0]`, and a subcommand of `hafen`.
//!
//! crmsh and pcs run unchanged on these tools, except for commands that need pcsd, and crmsh's `crm cluster`.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

#[macro_use]
extern crate hafen_terminal;

mod advice;
mod attrd_updater;
mod cibadmin;
mod crm;
mod crm_attribute;
mod crm_diff;
mod crm_error;
mod crm_failcount;
mod crm_mon;
mod crm_node;
mod crm_report;
mod crm_resource;
mod crm_rule;
mod crm_shadow;
mod crm_simulate;
mod crm_standby;
mod crm_ticket;
mod crm_verify;
mod crmadmin;
mod iso8601;
mod meatclient;
mod option_lists;
mod output;
mod pacemakerd;
mod source;
mod stonith_admin;

use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::ExitCode;

use hafen_pacemaker_formats::command_line as options;
pub use output::fall_back_to;

/// Entry point of an applet. The first argument is the applet's own name.
pub type Applet = fn(Vec<OsString>) -> ExitCode;

/// All applets by name. Agents that Hafen runs have a directory with links of these names in their `PATH`.
const APPLETS: &[(&str, Applet)] = &[
    ("attrd_updater", |words| attrd_updater::run(&texts(words))),
    ("cibadmin", |words| cibadmin::run(&texts(words))),
    ("crm", |words| crm::run(&texts(words))),
    ("crm_attribute", |words| crm_attribute::run(&texts(words))),
    ("crm_diff", |words| crm_diff::run(&texts(words))),
    ("crm_error", |words| crm_error::run(&texts(words))),
    ("crm_failcount", |words| crm_failcount::run(&texts(words))),
    ("crm_master", |words| crm_attribute::run_master(&texts(words))),
    ("crm_mon", |words| crm_mon::run(&texts(words))),
    ("crm_node", |words| crm_node::run(&texts(words))),
    ("crm_report", |words| crm_report::run(&texts(words))),
    ("crm_resource", |words| crm_resource::run(&texts(words))),
    ("crm_rule", |words| crm_rule::run(&texts(words))),
    ("crm_shadow", |words| crm_shadow::run(&texts(words))),
    ("crm_simulate", crm_simulate::run),
    ("crm_standby", |words| crm_standby::run(&texts(words))),
    ("crm_ticket", |words| crm_ticket::run(&texts(words))),
    ("crm_verify", |words| crm_verify::run(&texts(words))),
    ("crmadmin", |words| crmadmin::run(&texts(words))),
    ("iso8601", |words| iso8601::run(&texts(words))),
    ("meatclient", |words| meatclient::run(&texts(words))),
    ("pacemaker-based", |words| option_lists::run_based(&texts(words))),
    ("pacemaker-controld", |words| option_lists::run_controld(&texts(words))),
    ("pacemaker-fenced", |words| option_lists::run_fenced(&texts(words))),
    ("pacemaker-schedulerd", |words| option_lists::run_schedulerd(&texts(words))),
    ("pacemakerd", |words| pacemakerd::run(&texts(words))),
    ("stonith_admin", |words| stonith_admin::run(&texts(words))),
];

pub fn named(name: &OsStr) -> Option<Applet> {
    APPLETS.iter().find(|(applet, _)| name == *applet).map(|(_, run)| *run)
}

/// Formats an operation's failure as the tools do: its notes and its message, one per line.
pub fn failure_text(failure: hafen_operations::Failure) -> String {
    let failed = output::Failed::from(failure);
    let mut lines = failed.notes;
    lines.extend(failed.text);
    if lines.is_empty() { failed.exit.message().to_owned() } else { lines.join("\n") }
}

/// Converts the arguments after the applet's name to strings.
fn texts(words: Vec<OsString>) -> Vec<String> {
    words.into_iter().skip(1).map(|word| word.to_string_lossy().into_owned()).collect()
}

/// Name of the shell applet, which is also the name of crmsh's executable.
pub const SHELL: &str = "crm";

/// Creates or repairs a directory with a symlink to `program` for each applet, except those in `left_out`.
///
/// # Errors
///
/// The directory is not writable, or an entry with an applet's name is not a symlink.
pub fn install(folder: &Path, program: &Path, left_out: &[&str]) -> io::Result<()> {
    std::fs::create_dir_all(folder)?;
    for (name, _) in APPLETS.iter().filter(|(name, _)| !left_out.contains(name)) {
        let link = folder.join(name);
        match std::fs::read_link(&link) {
            Ok(target) if target == program => continue,
            Ok(_) => {}
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(_) => {
                let text = format!("{} is there already and is no link: move it away", link.display());
                return Err(io::Error::new(io::ErrorKind::AlreadyExists, text));
            }
        }
        // Another executor may do the same concurrently. Create the link under a unique name, then rename it over the old one.
        let new = folder.join(format!(".{name}.{}", std::process::id()));
        symlink(program, &new)?;
        std::fs::rename(&new, &link)?;
    }
    Ok(())
}
