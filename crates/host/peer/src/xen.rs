//! Finds the peer port for a migration with `xl`, whose stream then goes through a [`crate::pipe`].

use std::time::Duration;

use hafen_system::network::resolve;
use hafen_system::{Code, Host, HostError};

use crate::calls::ReceiveXenDomain;
use crate::{PeerAccess, PeerAddress, PeerClient};

/// The command of `hafen ocf` that runs `xl migrate-receive` for the socket on its standard input. It takes the caller's node ID.
pub const RECEIVE_COMMAND: &str = "xen-receive";
/// Timeout for the host's list of methods.
const METHODS_TIMEOUT: Duration = Duration::from_secs(10);

/// Connects to the host `name` at `address`, or else where ssh would go for that name. It never chooses one of Corosync's links by
/// itself, because a migration can fill a link.
///
/// # Errors
/// Either host is not in the cluster, the port does not answer, or the host's release cannot receive a domain.
pub fn connect(
    host: &Host,
    name: &str,
    address: Option<&str>,
) -> Result<(PeerClient, PeerAddress), HostError> {
    let credentials = host.credentials()?;
    let node = host.corosync_conf()?.node(name);
    let id = node.ok_or_else(|| HostError::state(format!("{name} is not in the nodelist"), ""))?.id;
    let open = |address| {
        let to = PeerAddress { id, name: name.to_owned(), address };
        PeerClient::connect(&credentials, &to).map(|client| (client, to))
    };
    let address = address.map_or_else(|| name_for_ssh(host, name), str::to_owned);
    let attempts = resolve(&address, host.peer_port)?.into_iter();
    let no_address = Err(HostError::input(format!("{address} has no address"), ""));
    let (mut client, to) =
        attempts.fold(no_address, |earlier, address| earlier.or_else(|_| open(address)))?;
    if !client.offers::<ReceiveXenDomain>(METHODS_TIMEOUT)? {
        let what = format!("{name} has an earlier release of Hafen");
        return Err(HostError::state(what, "Upgrade it").with_code(Code::UnknownRequest));
    }
    Ok((client, to))
}

/// Returns the `HostName` in root's ssh settings for a host, by which a site may keep its migrations off the cluster's network.
fn name_for_ssh(host: &Host, name: &str) -> String {
    let settings = host.services.tool("ssh", &["-G", "--", name]).ok();
    let mut lines = settings.iter().flat_map(|settings| settings.standard_output().lines());
    lines.find_map(|line| line.strip_prefix("hostname ")).unwrap_or(name).to_owned()
}
