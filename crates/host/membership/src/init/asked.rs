//! Compares the options of `hafen init` with an interrupted run or an existing cluster.

use hafen_system::corosync_conf::CorosyncConf;
use hafen_system::network::{self, InterfaceAddress};
use hafen_system::services::Service;
use hafen_system::{Host, HostError};

use super::{ClusterSpec, InitOptions, wanted};
use crate::pending::Pending;
use crate::{change, running, timing};

const INITIAL_CIB: &str = "/etc/hafen/initial-cib.xml";

/// Whether the options describe a different cluster than the interrupted run did. False if no options are given, or if that
/// cluster is already in use.
pub(super) fn is_other(host: &Host, options: &InitOptions, pending: &Pending) -> Result<bool, HostError> {
    if *options == InitOptions::default() {
        return Ok(false);
    }
    let text = |path| {
        pending.read(path).map(|bytes| bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
    };
    let (conf, cib) = (text(change::PATH)?.unwrap_or_default(), text(INITIAL_CIB)?.unwrap_or_default());
    let is_begun = |id: &str| !cib.contains(&format!("id=\"{id}\""));
    let in_use = running::status(host)
        .is_some_and(|status| status.hosts.len() > 1 || status.resources.iter().any(|one| is_begun(&one.id)));
    if in_use {
        return Ok(false);
    }
    let ClusterSpec { conf: wanted_conf, cib: wanted_cib, .. } = wanted(host, options, &mut Vec::new())?;
    Ok(wanted_conf.to_string() != conf || without_date(&wanted_cib) != without_date(&cib))
}

/// Removes the `cib-last-written` timestamp from a CIB.
fn without_date(cib: &str) -> String {
    let Some((before, rest)) = cib.split_once("cib-last-written=\"") else { return cib.to_owned() };
    let after = rest.split_once('"').map_or("", |(_, after)| after);
    format!("{before}{after}")
}

/// Rolls back an interrupted run. That is safe because nothing else knows of its cluster.
pub(super) fn drop_earlier(host: &Host, pending: Pending) -> Result<(), HostError> {
    host.services.stop(Service::Hafen)?;
    host.services.stop(Service::Corosync)?;
    pending.roll_back()
}

/// Returns a note for each option that the existing cluster does not reflect, with the command that applies it.
pub(super) fn not_used(host: &Host, options: &InitOptions, conf: &CorosyncConf) -> Vec<String> {
    let own = conf.node(&host.name).map(|node| node.addresses).unwrap_or_default();
    // Consider only the links' addresses: a resource may have added others to this host.
    let of_links: Vec<&InterfaceAddress> =
        host.addresses.iter().filter(|one| own.values().any(|own| *own == one.address.to_string())).collect();
    let is_link = |text: &String| of_links.iter().any(|link| network::matches_address(text, link));
    let mut notes = Vec::new();
    let mut note = |option: String, instead: &str| notes.push(format!("not used: {option}. {instead}"));
    if let Some(bind) = options.bind.as_ref().filter(|bind| !is_link(bind)) {
        note(format!("--bind {bind}"), &format!("To add a link: hafen link add {bind}"));
    }
    for link in options.links.iter().filter(|link| !is_link(link)) {
        note(format!("--link {link}"), &format!("To add it: hafen link add {link}"));
    }
    if let Some(ms) = options.detection_ms.filter(|ms| *ms != timing::detection_ms_of(conf)) {
        note(
            format!("--detection {ms}"),
            &format!("To change it: hafen quorum tune --detection {ms} --apply"),
        );
    }
    let recreate_hint = "That is chosen when a cluster begins: 'hafen leave --last', then 'hafen init' again";
    if let Some(group) = options.mcast
        && !conf.to_string().contains(&group.to_string())
    {
        note(format!("--mcast {group}"), recreate_hint);
    }
    let encrypts = conf.value("totem", "crypto_cipher").is_some_and(|cipher| cipher != "none");
    if let Some(wanted) = options.encryption.filter(|wanted| *wanted != encrypts) {
        note(format!("--encryption {}", if wanted { "yes" } else { "no" }), recreate_hint);
    }
    for device in &options.fence {
        note(format!("--fence {}", device.id), "To add a fence device: hafen fence add");
    }
    if let Some(seconds) = options.fence_delay_seconds {
        note(
            format!("--fence-delay {seconds}"),
            "It is pcmk_delay_base of the fence device: see 'hafen crm configure show'",
        );
    }
    notes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_of_writing_makes_no_difference() {
        let cib = |date: &str| format!("<cib epoch=\"1\" cib-last-written=\"{date}\" update-user=\"root\"/>");
        assert_eq!(without_date(&cib("Mon")), without_date(&cib("Tue")));
        assert_ne!(without_date(&cib("Mon")), without_date("<cib epoch=\"2\"/>"));
    }
}
