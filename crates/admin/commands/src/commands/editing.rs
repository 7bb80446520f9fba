//! Helpers for commands that change the cluster after a preview.

use hafen_api::{Edit, ErrorCode};
use hafen_client::{Client, ClientError};
use hafen_operations::{Cluster, Failure};
use hafen_terminal::guard::{GuardSettings, TerminalConsent, ask_yes_no, at_terminal};

use crate::target;

/// Returns how a `hafen` command previews and confirms changes. `named` lists the resources that the user named in the command.
pub(super) fn guard_settings(yes: bool, named: &[&str]) -> GuardSettings {
    let named = named.iter().map(|name| (*name).to_owned()).collect();
    GuardSettings { yes, is_forced: false, warns_without_terminal: true, named }
}

/// Opens the cluster for changes, which are recorded as made by `hafen WHAT`.
pub(super) fn cluster(client: Client, guard_settings: GuardSettings, what: &str) -> Cluster {
    Cluster::of_daemon(client).by(target::origin(what)).asking(TerminalConsent::with(guard_settings))
}

/// Asks for confirmation, unless `yes` is set or there is no terminal.
pub(super) fn confirm_or_decline(yes: bool, question: &str) -> Result<(), Failure> {
    if yes || !at_terminal() || ask_yes_no(question) { Ok(()) } else { Err(Failure::Declined) }
}

/// Asks before a change that destroys data for good. Without a terminal, only `yes` lets it go on.
pub(super) fn confirm_data_loss(yes: bool, question: &str) -> Result<(), Failure> {
    require_yes_or_terminal(yes, at_terminal())?;
    confirm_or_decline(yes, question)
}

fn require_yes_or_terminal(yes: bool, has_terminal: bool) -> Result<(), Failure> {
    if yes || has_terminal {
        return Ok(());
    }
    let text = "nothing was changed: this destroys data for good, and there is no terminal to confirm it. Add --yes to go on";
    Err(Failure::Machine(text.to_owned()))
}

/// [`confirm_or_decline`] or [`confirm_data_loss`].
pub(super) type Confirm = fn(bool, &str) -> Result<(), Failure>;

/// Prints the daemon's note on the last change, if there is one.
pub(super) fn print_note(cluster: &mut Cluster) {
    if let Some(note) = cluster.take_note() {
        outln!("{note}");
    }
}

/// Applies edits to the configuration and prints the daemon's note.
pub(super) fn change(
    client: Client,
    edits: Vec<Edit>,
    guard_settings: GuardSettings,
    what: &str,
) -> anyhow::Result<()> {
    let mut cluster = cluster(client, guard_settings, what);
    cluster.edit(edits, false)?;
    print_note(&mut cluster);
    Ok(())
}

/// Applies edits for a command that has `--without-quorum`, and returns the daemon's note.
pub(super) fn guarded(
    client: Client,
    edits: Vec<Edit>,
    guard_settings: GuardSettings,
    without_quorum: bool,
    what: &str,
) -> anyhow::Result<Option<String>> {
    let mut cluster = cluster(client, guard_settings, what);
    cluster.edit(edits, without_quorum).map_err(|error| match error {
        Failure::Daemon(ClientError::Refused(mut failure)) if failure.kind == ErrorCode::NoQuorum => {
            failure.hint += ". If you know that the others are off, add --without-quorum";
            Failure::Daemon(ClientError::Refused(failure))
        }
        other => other,
    })?;
    Ok(cluster.take_note())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_destroys_data_only_with_yes() {
        let refusal = require_yes_or_terminal(false, false).expect_err("nobody has confirmed it");
        assert!(refusal.to_string().contains("--yes"), "{refusal}");
        assert!(require_yes_or_terminal(true, false).is_ok());
        assert!(require_yes_or_terminal(false, true).is_ok());
    }
}
