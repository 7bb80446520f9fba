//! The warnings about fence devices that appear in every status.

use hafen_cib::Cib;

/// Returns a warning for each device that proves nothing, waits for a human, or switches a fixed outlet whose host is unclear.
#[must_use]
pub fn warnings(cib: &Cib) -> Vec<String> {
    let devices = cib.fencing_devices().filter(|device| device.is_enabled());
    let lines = devices.flat_map(|device| {
        let fault = device.fixed_outlet().and_then(|outlet| outlet.fault(device.id()));
        let about = about(device.agent()).map(|about| format!("{}: {about}", device.id()));
        about.into_iter().chain(fault.map(|(problem, hint)| format!("{problem}; {hint}")))
    });
    lines.collect()
}

fn about(agent: &str) -> Option<&'static str> {
    match agent {
        "null" | "external/null" => Some(
            "null fences nothing, it only reports success: a host that still runs destroys shared data. \
             Use a device that cuts the power",
        ),
        "external/ssh" | "ssh" => Some(
            "ssh asks the host itself to go down, which a host that hangs or lost its network does not do: \
             for tests only, never for data that matters",
        ),
        "meatware" => Some(
            "meatware waits for a human: after each failure of a host everything stands still until somebody has made sure \
             that it is off, and run `meatclient -c HOST`",
        ),
        _ => None,
    }
}
