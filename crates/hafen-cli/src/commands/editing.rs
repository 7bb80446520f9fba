//! Changes of the cluster, after what they lead to was shown.

use hafen_applets::guard::{Asks, Manner, asked, at_terminal};
use hafen_client::{Client, ClientError};
use hafen_operations::{Cluster, Failure};
use hafen_protocol::client::Edit;

use crate::target;

/// How a command of `hafen` deals with what its changes lead to. `named` are the resources that it is told to act on.
pub(super) fn manner(yes: bool, named: &[&str]) -> Manner {
    let named = named.iter().map(|name| (*name).to_owned()).collect();
    Manner { yes, is_forced: false, tells_scripts: true, named }
}

/// The cluster, to be changed by the command `hafen WHAT`.
pub(super) fn cluster(client: Client, manner: Manner, what: &str) -> Cluster {
    Cluster::of_daemon(client).by(target::origin(what)).asking(Asks::with(manner))
}

/// Asks whoever sits at the terminal, unless the answer is given already.
pub(super) fn agree(yes: bool, question: &str) -> Result<(), Failure> {
    if yes || !at_terminal() || asked(question) { Ok(()) } else { Err(Failure::Declined) }
}

/// Prints what the daemon has to say beside that a change is made.
pub(super) fn tell(cluster: &mut Cluster) {
    if let Some(note) = cluster.take_note() {
        outln!("{note}");
    }
}

/// Changes the configuration.
pub(super) fn change(client: Client, edits: Vec<Edit>, manner: Manner, what: &str) -> anyhow::Result<()> {
    let mut cluster = cluster(client, manner, what);
    cluster.edit(edits, false)?;
    tell(&mut cluster);
    Ok(())
}

/// The same for commands that have `--without-quorum`; gives what the daemon has to say.
pub(super) fn guarded(
    client: Client,
    edits: Vec<Edit>,
    manner: Manner,
    without_quorum: bool,
    what: &str,
) -> anyhow::Result<Option<String>> {
    let mut cluster = cluster(client, manner, what);
    cluster.edit(edits, without_quorum).map_err(|error| match error {
        Failure::Daemon(ClientError::Refused(mut failure)) if failure.kind == "no-quorum" => {
            failure.mend += ". If you know that the others are off, add --without-quorum";
            Failure::Daemon(ClientError::Refused(failure))
        }
        other => other,
    })?;
    Ok(cluster.take_note())
}
