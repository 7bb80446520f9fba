//! Reads a guest's addresses, operating system and serial log.
//!
//! A guest may hang, or lie. libvirt's own calls to the guest agent wait for ever, and hold a lock that a clean shutdown needs, so
//! the VM would later be forced off. Their timeout applies to the whole domain, and would also break a backup's freeze. So the agent
//! is asked only by the pass-through call, which has a timeout of its own. Everything in a reply is parsed or shortened.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom};
use std::net::IpAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::Duration;

use hafen_cib::{Document, Element};
use hafen_operations::guests::{
    AddressSource, GuestAddress, GuestAgentState, GuestReport, ReadGuests, ReadSerialLog,
};
use hafen_sys::Deadline;
use rustix::fs::OFlags;
use serde_json::Value;

use super::client::Client;
use super::client::guest::AddressTable;
use super::identity::DomainIdentity;
use super::wire::CallError;
use super::{QEMU_URI, qemu};

/// Limit of a guest's addresses.
const ADDRESSES_MAXIMUM: usize = 16;
/// Limit of the characters in the name of an operating system.
const OS_LETTERS_MAXIMUM: usize = 80;
/// Limit of the guests in one reply.
const GUESTS_MAXIMUM: usize = 1000;
/// Limit of the bytes that are read from the end of a serial log.
const SERIAL_BYTES_MAXIMUM: u64 = 16 << 10;

const COMMAND_TIMEOUT_SECONDS: u32 = 2;
/// No further agent is asked after this time.
const AGENTS_BEGIN_WITHIN: Duration = Duration::from_secs(3);
/// Timeout for all agents, and for the whole request. A reader waits a little longer.
const AGENTS_TIMEOUT: Duration = Duration::from_millis(5500);
const TIMEOUT: Duration = Duration::from_millis(6500);
/// An agent that has failed is not asked for this long.
const FAILURE_PAUSE: Duration = Duration::from_secs(30);
/// Folder with an empty file for each domain whose agent has failed.
const FAILURES_DIR: &str = "/run/hafen/guest-agents";
pub(crate) const AGENT_CHANNEL: &str = "org.qemu.guest_agent.0";

/// Reports the guests that libvirt runs with QEMU on this host.
pub fn read(ReadGuests { vm }: ReadGuests) -> Result<BTreeMap<String, GuestReport>, String> {
    let [begin, agents, end] = [AGENTS_BEGIN_WITHIN, AGENTS_TIMEOUT, TIMEOUT].map(Deadline::after);
    let wanted =
        DomainIdentity::all_noted().filter(|(resource, _)| vm.as_ref().is_none_or(|vm| vm == resource));
    let reports =
        wanted.take(GUESTS_MAXIMUM).take_while(|_| !end.has_passed()).filter_map(|(resource, identity)| {
            Some((resource, report(&identity, (!begin.has_passed()).then_some(agents), end)?))
        });
    Ok(reports.collect())
}

fn running_domain(identity: &DomainIdentity) -> Option<Document> {
    Document::parse(&qemu::recorded_xml(identity)?).ok()
}

fn devices<'d>(domain: &'d Document, name: &'d str) -> impl Iterator<Item = Element<'d>> {
    domain.root().children_named("devices").flat_map(Element::children).filter(move |one| one.name() == name)
}

/// Returns the reason why a domain's agent cannot be asked.
fn missing_agent(domain: &Document) -> Option<GuestAgentState> {
    let mut targets = devices(domain, "channel").filter_map(|channel| channel.child("target"));
    match targets.find(|target| target.attribute("name") == Some(AGENT_CHANNEL)) {
        None => Some(GuestAgentState::NoChannel),
        Some(target) => {
            (target.attribute("state") != Some("connected")).then_some(GuestAgentState::NotRunning)
        }
    }
}

fn report(identity: &DomainIdentity, for_agent: Option<Deadline>, end: Deadline) -> Option<GuestReport> {
    let domain = running_domain(identity)?;
    let macs = devices(&domain, "interface").filter_map(|card| card.child("mac")?.attribute("address"));
    let macs: Vec<String> = macs.map(str::to_lowercase).collect();
    let mut report = match (missing_agent(&domain), for_agent) {
        (Some(agent), _) => GuestReport { agent, ..GuestReport::default() },
        (None, Some(deadline)) if !qemu::is_migrating(identity) => {
            let failure = Path::new(FAILURES_DIR).join(identity.name.replace('/', "_"));
            unless_failed_recently(&failure, || ask_agent(identity, &macs, deadline))
        }
        (None, _) => GuestReport::default(),
    };
    if report.addresses.is_empty() && !macs.is_empty() {
        report.addresses = ask_tables(identity, &macs, end).unwrap_or_default();
    }
    Some(report)
}

/// Asks an agent, unless the file `failure` is recent. A call to a hung agent occupies one of libvirtd's few workers.
fn unless_failed_recently(
    failure: &Path,
    ask: impl FnOnce() -> Result<GuestReport, CallError>,
) -> GuestReport {
    let silent = GuestReport { agent: GuestAgentState::Silent, ..GuestReport::default() };
    let age =
        fs::metadata(failure).and_then(|file| file.modified()).ok().and_then(|time| time.elapsed().ok());
    if age.is_some_and(|age| age < FAILURE_PAUSE) {
        return silent;
    }
    // The file may not exist.
    let _ = fs::remove_file(failure);
    ask().unwrap_or_else(|_| {
        // Without the file, the agent is only asked again sooner.
        let _ =
            failure.parent().map_or(Ok(()), hafen_sys::closed_folder).and_then(|()| fs::write(failure, ""));
        silent
    })
}

fn ask_agent(
    identity: &DomainIdentity,
    macs: &[String],
    deadline: Deadline,
) -> Result<GuestReport, CallError> {
    let mut client = Client::open(QEMU_URI, deadline)?;
    let Some(domain) = client.find(identity)? else { return Ok(GuestReport::default()) };
    // libvirt refuses to ask the agent of a paused VM, which is no failure of the agent.
    if qemu::pause_reason(&identity.name).is_some() {
        return Ok(GuestReport::default());
    }
    let interfaces =
        client.agent_command(&domain, "guest-network-get-interfaces", COMMAND_TIMEOUT_SECONDS)?;
    // An old agent lacks this command.
    let os = client.agent_command(&domain, "guest-get-osinfo", COMMAND_TIMEOUT_SECONDS).unwrap_or_default();
    Ok(parse_agent_replies(&interfaces, &os, macs))
}

fn parse_agent_replies(interfaces: &str, os: &str, macs: &[String]) -> GuestReport {
    let [interfaces, os] =
        [interfaces, os].map(|text| serde_json::from_str::<Value>(text).unwrap_or_default());
    let pairs = interfaces["return"].as_array().into_iter().flatten().flat_map(|interface| {
        let mac = interface["hardware-address"].as_str().unwrap_or_default();
        let addresses = interface["ip-addresses"].as_array().into_iter().flatten();
        addresses.filter_map(move |one| Some((mac, one["ip-address"].as_str()?)))
    });
    let name = ["pretty-name", "name"].into_iter().find_map(|field| os["return"][field].as_str());
    let is_plain = |sign: &char| sign.is_alphanumeric() || sign.is_ascii_graphic() || *sign == ' ';
    let name: String = name.unwrap_or_default().chars().filter(is_plain).take(OS_LETTERS_MAXIMUM).collect();
    GuestReport {
        agent: GuestAgentState::Answers,
        os: Some(name.trim().to_owned()).filter(|name| !name.is_empty()),
        addresses: usable(pairs, macs, AddressSource::Agent),
    }
}

fn ask_tables(identity: &DomainIdentity, macs: &[String], deadline: Deadline) -> Option<Vec<GuestAddress>> {
    let mut client = Client::open(QEMU_URI, deadline).ok()?;
    let domain = client.find(identity).ok()??;
    for (table, source) in
        [(AddressTable::Leases, AddressSource::Lease), (AddressTable::Arp, AddressSource::Arp)]
    {
        let pairs = match client.addresses(&domain, table) {
            Err(CallError::Refused { .. }) => continue,
            other => other.ok()?,
        };
        let found = usable(pairs.iter().map(|(mac, address)| (mac.as_str(), address.as_str())), macs, source);
        if !found.is_empty() {
            return Some(found);
        }
    }
    None
}

/// Returns the addresses by which others can reach a guest, from pairs of a MAC address and an IP address.
fn usable<'t>(
    pairs: impl Iterator<Item = (&'t str, &'t str)>,
    macs: &[String],
    source: AddressSource,
) -> Vec<GuestAddress> {
    let parse = |(mac, address): (&str, &str)| {
        let address: IpAddr = address.parse().ok()?;
        let is_link_local = match address {
            IpAddr::V4(address) => address.is_link_local(),
            IpAddr::V6(address) => address.is_unicast_link_local(),
        };
        let is_useless =
            is_link_local || address.is_loopback() || address.is_unspecified() || address.is_multicast();
        let mac = macs.iter().find(|own| own.eq_ignore_ascii_case(mac)).cloned();
        (!is_useless).then_some(GuestAddress { address, mac, source })
    };
    let mut all: Vec<GuestAddress> = pairs.filter_map(parse).collect();
    all.sort_by_key(|one| (one.mac.is_none(), one.address.is_ipv6()));
    all.dedup();
    all.truncate(ADDRESSES_MAXIMUM);
    all
}

/// Returns the end of the log that libvirt writes for a domain's serial port.
pub fn serial_log(ReadSerialLog { vm }: ReadSerialLog) -> Result<Option<String>, String> {
    let Some(domain) = DomainIdentity::noted(&vm).as_ref().and_then(running_domain) else { return Ok(None) };
    let port = devices(&domain, "serial").chain(devices(&domain, "console")).next();
    let Some(path) = port.and_then(|port| port.child("log")?.attribute("file")) else { return Ok(None) };
    let bytes = tail(Path::new(path)).map_err(|error| format!("cannot read {path}: {error}"))?;
    Ok(Some(without_controls(&String::from_utf8_lossy(&bytes))))
}

/// Reads the last whole lines of a regular file. It follows no link, since QEMU's user may own the folder.
fn tail(path: &Path) -> io::Result<Vec<u8>> {
    let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY).bits().cast_signed();
    let mut file = OpenOptions::new().read(true).custom_flags(flags).open(path)?;
    let found = file.metadata()?;
    if !found.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let (start, mut bytes) =
        (file.seek(SeekFrom::Start(found.len().saturating_sub(SERIAL_BYTES_MAXIMUM)))?, Vec::new());
    file.take(SERIAL_BYTES_MAXIMUM).read_to_end(&mut bytes)?;
    let line_end = bytes.iter().position(|byte| *byte == b'\n').filter(|_| start > 0);
    Ok(bytes.split_off(line_end.map_or(0, |at| at + 1)))
}

/// Removes control sequences. A terminal answers some of them, and a replay would type that answer into the guest.
fn without_controls(text: &str) -> String {
    let (mut plain, mut signs) = (String::new(), text.chars());
    while let Some(sign) = signs.next() {
        if sign == '\u{1b}' {
            if signs.next() == Some('[') {
                signs.find(|last| ('@'..='~').contains(last));
            }
        } else if !sign.is_control() || "\n\t".contains(sign) {
            plain.push(sign);
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const MAC: &str = "52:54:00:00:00:0a";

    fn interface(mac: &str, addresses: &[&str]) -> Value {
        let addresses: Vec<Value> = addresses.iter().map(|one| json!({ "ip-address": one })).collect();
        json!({ "hardware-address": mac, "ip-addresses": addresses })
    }

    fn parsed(interfaces: &[Value], os: &str) -> GuestReport {
        let os = json!({ "return": { "pretty-name": os } }).to_string();
        parse_agent_replies(&json!({ "return": interfaces }).to_string(), &os, &[MAC.to_owned()])
    }

    #[test]
    fn the_addresses_of_the_vms_cards_come_first() {
        let interfaces = [
            interface("00:00:00:00:00:00", &["127.0.0.1", "::1"]),
            interface("02:42:00:00:00:01", &["172.17.0.1"]),
            interface(&MAC.to_uppercase(), &["fe80::1", "2001:db8::5", "192.0.2.5"]),
        ];
        let report = parsed(&interfaces, "Debian GNU/Linux 13 (trixie)");
        let found: Vec<_> =
            report.addresses.iter().map(|one| (one.address.to_string(), one.mac.as_deref())).collect();
        let expected = [("192.0.2.5", Some(MAC)), ("2001:db8::5", Some(MAC)), ("172.17.0.1", None)];
        assert_eq!(found, expected.map(|(address, mac)| (address.to_owned(), mac)));
        assert_eq!(report.os.as_deref(), Some("Debian GNU/Linux 13 (trixie)"));
    }

    #[test]
    fn a_guests_reply_is_parsed_and_limited() {
        let many: Vec<String> = (1..200).map(|last| format!("192.0.2.{last}")).collect();
        let many: Vec<&str> =
            std::iter::once("<b>no address").chain(many.iter().map(String::as_str)).collect();
        let report = parsed(&[interface("\u{1b}[2J", &many)], &"a\u{1b}\n\u{202e}".repeat(500));
        assert_eq!(report.os, Some("a".repeat(OS_LETTERS_MAXIMUM)));
        assert_eq!(report.addresses.len(), ADDRESSES_MAXIMUM);
        assert!(report.addresses.iter().all(|one| one.mac.is_none()));
        for garbage in
            ["", "[", r#"{"return":7}"#, r#"{"return":[null,{"ip-addresses":[{"ip-address":4}]}]}"#]
        {
            let report = parse_agent_replies(garbage, garbage, &[]);
            assert_eq!((report.os, report.addresses), (None, Vec::new()), "{garbage}");
        }
    }

    #[test]
    fn only_a_connected_agent_is_asked() {
        let missing = |target: &str| {
            let xml = format!("<domain><devices><channel><target {target}/></channel></devices></domain>");
            missing_agent(&Document::parse(&xml).expect("XML"))
        };
        assert_eq!(missing("name='com.redhat.spice.0' state='connected'"), Some(GuestAgentState::NoChannel));
        assert_eq!(
            missing(&format!("name='{AGENT_CHANNEL}' state='disconnected'")),
            Some(GuestAgentState::NotRunning)
        );
        assert_eq!(missing(&format!("name='{AGENT_CHANNEL}' state='connected'")), None);
    }

    #[test]
    fn a_silent_agent_is_not_asked_for_a_while() {
        let folder = tempfile::tempdir().expect("a folder");
        let failure = folder.path().join("agents/web");
        let answer = || Ok(parsed(&[], "Linux"));
        assert_eq!(
            unless_failed_recently(&failure, || Err(CallError::Silent)).agent,
            GuestAgentState::Silent
        );
        assert_eq!(unless_failed_recently(&failure, answer).agent, GuestAgentState::Silent);
        let earlier = std::time::SystemTime::now() - 2 * FAILURE_PAUSE;
        fs::File::open(&failure).and_then(|file| file.set_modified(earlier)).expect("aged");
        assert_eq!(unless_failed_recently(&failure, answer).agent, GuestAgentState::Answers);
        assert!(!failure.exists());
    }

    #[test]
    fn a_serial_log_is_its_last_lines_without_controls() {
        let folder = tempfile::tempdir().expect("a folder");
        let (log, link) = (folder.path().join("log"), folder.path().join("link"));
        fs::write(&log, format!("{}\n\u{1b}[1;32mok\u{1b}[0m\r\n\u{5}login: \u{1b}[6n", "x".repeat(40_000)))
            .expect("written");
        assert_eq!(without_controls(&String::from_utf8_lossy(&tail(&log).expect("read"))), "ok\nlogin: ");
        std::os::unix::fs::symlink(&log, &link).expect("linked");
        assert!(tail(&link).is_err() && tail(folder.path()).is_err());
    }
}
