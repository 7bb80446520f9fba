//! Root's ssh between the hosts, over which `xl` migrates if it cannot use the peer port.

use std::net::IpAddr;

/// With these options ssh never prompts, and detects a dead target. It does not share its connection, so that ends with the
/// process.
const OPTIONS: [&str; 5] = [
    "-oBatchMode=yes",
    "-oConnectTimeout=20",
    "-oServerAliveInterval=5",
    "-oServerAliveCountMax=4",
    "-oControlPath=none",
];

/// Returns the options for a login to the host `name`, at `address` if one is given. The name still selects the host key and the
/// ssh settings.
pub fn options(name: &str, address: Option<IpAddr>) -> Vec<String> {
    let redirect =
        address.into_iter().flat_map(|to| [format!("-oHostName={to}"), format!("-oHostKeyAlias={name}")]);
    OPTIONS.into_iter().map(str::to_owned).chain(redirect).collect()
}
