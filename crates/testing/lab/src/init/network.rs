//! The interfaces of a host, their addresses, and its default route.

use std::io::Write;
use std::process::{Command, Stdio};

use crate::net::address::{GATEWAY_ADDRESS, PREFIX_BITS, hardware_text};
use crate::net::{Attachment, Link};
use crate::{LabError, Layout};

/// Brings up only the loopback interface.
pub(super) fn loopback(name: &str) {
    if let Err(detail) = ip("link set lo up\n") {
        // The lab itself works without a loopback interface. Agents for IP addresses report their own errors.
        eprintln!("{name}: the loopback interface stays down (is iproute2 installed?): {detail}");
    }
}

/// Attaches the host's interfaces to the frame switch, and configures them.
pub(super) fn plug_in(layout: &Layout, name: &str, id: u32) -> Result<(), LabError> {
    Attachment::hold(&layout.switch_socket(), name)?;
    let mut script = "link set lo up\n".to_owned();
    for link in Link::ALL {
        let (address, hardware) = (link.address(id), hardware_text(link.hardware_address(id)));
        script += &format!(
            "link set {link} address {hardware}\naddress add {address}/{PREFIX_BITS} broadcast + dev {link}\n"
        );
        script += &format!("link set {link} up\n");
    }
    script += &format!("route add default via {GATEWAY_ADDRESS} dev {}\n", Link::Lan0);
    ip(&script).map_err(|detail| LabError::Program { command: "ip -batch -".to_owned(), detail })
}

/// Attaches the host's interfaces to the frame switch, and lets ifupdown configure them from the host's own files.
pub(super) fn plug_in_with_ifupdown(layout: &Layout, name: &str, id: u32) -> Result<(), LabError> {
    Attachment::hold(&layout.switch_socket(), name)?;
    let address =
        |link: Link| format!("link set {link} address {}\n", hardware_text(link.hardware_address(id)));
    let script = Link::ALL.map(address).concat() + "link set lo up\n";
    ip(&script).map_err(|detail| LabError::Program { command: "ip -batch -".to_owned(), detail })?;
    let status = Command::new("ifup").arg("--all").env("PATH", super::PATH).status();
    // Like a real host, this one boots even if its network is misconfigured.
    if !status.map_err(LabError::system("run", "ifup"))?.success() {
        eprintln!("{name}: not all interfaces have come up");
    }
    Ok(())
}

/// Runs a batch script of `ip`.
fn ip(script: &str) -> Result<(), String> {
    let mut command = Command::new("ip");
    command.args(["-batch", "-"]).stdin(Stdio::piped()).stderr(Stdio::piped());
    command.env("PATH", super::PATH);
    let mut child = command.spawn().map_err(|error| error.to_string())?;
    if let Some(mut input) = child.stdin.take() {
        input.write_all(script.as_bytes()).map_err(|error| error.to_string())?;
    }
    let output = child.wait_with_output().map_err(|error| error.to_string())?;
    if output.status.success() {
        Ok(())
    } else {
        Err(String::from_utf8_lossy(&output.stderr).trim().to_owned())
    }
}
