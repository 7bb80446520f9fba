//! The state of the local Corosync's links to the other hosts.

use serde::{Deserialize, Serialize};

use crate::Host;

/// State of a Corosync link to another host, as this host sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkState {
    pub link: u8,
    /// Node ID of the other host.
    pub to: u32,
    /// Whether packets go both ways.
    pub connected: bool,
}

/// Returns the links of the local Corosync, or an empty list if it does not respond.
pub fn links(host: &Host) -> Vec<LinkState> {
    host.services.ask("corosync-cfgtool", &["-s"]).map(|output| parse(&output.text)).unwrap_or_default()
}

/// Parses the output of `corosync-cfgtool -s`.
fn parse(text: &str) -> Vec<LinkState> {
    let mut link = 0;
    let mut found = Vec::new();
    for line in text.lines().map(str::trim) {
        if let Some(rest) = line.strip_prefix("LINK ID ") {
            link = rest.split_whitespace().next().and_then(|word| word.parse().ok()).unwrap_or(0);
        } else if let Some(rest) = line.strip_prefix("nodeid:") {
            let mut words = rest.split(':').map(str::trim);
            let id = words.next().and_then(|word| word.parse().ok());
            let state = words.next().unwrap_or_default();
            if let (Some(to), false) = (id, state == "localhost") {
                found.push(LinkState { link, to, connected: state == "connected" });
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_read_from_corosyncs_tool() {
        let text = "Local node ID 1, transport knet\nLINK ID 0 udp\n\taddr\t= 10.77.0.1\n\tstatus:\n\
            \t\tnodeid:          1:\tlocalhost\n\t\tnodeid:          2:\tconnected\n\
            LINK ID 1 udp\n\taddr\t= 10.77.1.1\n\tstatus:\n\t\tnodeid:          1:\tlocalhost\n\
            \t\tnodeid:          2:\tdisconnected\n";
        let wanted =
            [LinkState { link: 0, to: 2, connected: true }, LinkState { link: 1, to: 2, connected: false }];
        assert_eq!(parse(text), wanted);
        assert!(parse("Could not initialize corosync configuration API error 2\n").is_empty());
    }
}
