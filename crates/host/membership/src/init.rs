//! `hafen init`: creates a cluster of one host, which others can then join.

mod asked;

use std::collections::BTreeMap;
use std::net::IpAddr;

use hafen_peer::PeerAccess;
use hafen_peer::pki::{Authority, HostKey};
use hafen_peer::token::{LIFETIME_SECONDS_DEFAULT, Token, TokenStore};
use hafen_system::corosync_conf::{self, CorosyncConf, Item, NodeEntry, Section};
use hafen_system::host::{check_name, parse_conf};
use hafen_system::network::{self, InterfaceAddress, resolve};
use hafen_system::services::{Service, ServiceManager};
use hafen_system::{Host, HostError, clock, disk};

use crate::fencing::{DELAY_SECONDS_DEFAULT, Device, escape};
use crate::pending::{Pending, SetupCommand, put_store_aside};
use crate::running::{self, WaitScope};
use crate::state::{in_foreign_cluster, interrupted, nothing_runs};
use crate::timing;
use crate::{Membership, change, renewal, start};

mod defaults;

/// Length of Corosync's key in bytes.
const AUTHKEY_BYTES: usize = 256;
/// Limit of links in a cluster.
const LINKS_MAXIMUM: usize = 8;
/// Node ID of the first host.
const FIRST_ID: u32 = 1;
/// Corosync's multicast port. It also uses the port below this one.
const MCAST_PORT: u16 = 5405;

/// Options of `hafen init`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct InitOptions {
    /// The cluster's name. The default is `hafen`.
    pub name: Option<String>,
    /// The network of the first link. The default is this host's only network.
    pub bind: Option<String>,
    /// The networks of further links.
    pub links: Vec<String>,
    /// Target time for detecting a lost host, in milliseconds.
    pub detection_ms: Option<u64>,
    /// Multicast address. Selects the udp transport instead of knet.
    pub mcast: Option<IpAddr>,
    /// Whether Corosync encrypts. The default is to encrypt if the transport can.
    pub encryption: Option<bool>,
    /// Fence devices.
    pub fence: Vec<Device>,
    /// Delay before the host with the lowest node ID is fenced, in seconds.
    pub fence_delay_seconds: Option<u32>,
}

/// Result of `hafen init`.
#[derive(Debug)]
pub struct InitReport {
    /// The cluster's name.
    pub cluster: String,
    /// Whether the cluster already existed.
    pub was_there: bool,
    /// Messages for the user.
    pub notes: Vec<String>,
    /// The command that joins the next host.
    pub join_line: String,
}

/// Creates a cluster on this host. A repeated call completes an interrupted run, or issues a new token.
///
/// # Errors
/// If the options are invalid, this host is in another cluster, or Corosync does not start; the files are then as before. If the
/// daemon does not start, the files stay, and the next call continues.
pub fn init(host: &Host, options: &InitOptions) -> Result<InitReport, HostError> {
    let _lock = host.lock()?;
    let pending = interrupted(host, SetupCommand::Init)?;
    let mut notes = Vec::new();
    if pending.is_none() {
        match Membership::of(host)? {
            Membership::None => nothing_runs(host)?,
            Membership::Foreign { cluster } => return Err(in_foreign_cluster(host, &cluster)),
            Membership::Ours { conf, .. } => return again(host, options, &conf),
        }
    }
    if *host.services.manager() == ServiceManager::Nobody {
        // This fails without a service manager, before anything is changed.
        host.services.runs(Service::Corosync)?;
    }
    let was_there = pending.is_some();
    let pending = match pending {
        Some(pending) if asked::is_other(host, options, &pending)? => {
            asked::drop_earlier(host, pending)?;
            notes.push(
                "an earlier 'hafen init' with other options was interrupted: this one takes its place"
                    .to_owned(),
            );
            begin(host, options, &mut notes)?
        }
        Some(pending) => {
            notes.push(
                "an earlier 'hafen init' was interrupted; it is completed, with the options of that time"
                    .to_owned(),
            );
            pending
        }
        None => begin(host, options, &mut notes)?,
    };
    complete(host, pending, was_there, &mut notes)?;
    let conf = host.corosync_conf()?;
    let token = new_token(host, &conf, LIFETIME_SECONDS_DEFAULT)?;
    Ok(InitReport {
        cluster: conf.cluster_name().unwrap_or_default().to_owned(),
        was_there: false,
        notes,
        join_line: join_line(host, &conf, &token),
    })
}

/// Handles a host that is already in a cluster: starts the services, and issues a new token.
fn again(host: &Host, options: &InitOptions, conf: &CorosyncConf) -> Result<InitReport, HostError> {
    let cluster = conf.cluster_name().unwrap_or_default().to_owned();
    if options.name.as_ref().is_some_and(|name| *name != cluster) {
        return Err(HostError::state(
            format!("this host is in the cluster '{cluster}' already"),
            "Leave it with 'hafen leave' before you begin another one",
        ));
    }
    let own = own_entry(host, conf)?;
    let others: Vec<u32> = host.others(conf).iter().map(|node| node.id).collect();
    let mut notes = vec![format!("this host is in the cluster '{cluster}' already")];
    notes.extend(asked::not_used(host, options, conf));
    if start::corosync(host, own.id, if others.len() < 2 { &[] } else { &others }).is_err() {
        notes.push("Corosync sees no other host".to_owned());
    }
    start::daemon(host)?;
    let token = new_token(host, conf, LIFETIME_SECONDS_DEFAULT)?;
    Ok(InitReport { cluster, was_there: true, notes, join_line: join_line(host, conf, &token) })
}

/// The configuration derived from the options.
struct ClusterSpec {
    cluster: String,
    encrypted: bool,
    conf: CorosyncConf,
    cib: String,
}

fn wanted(host: &Host, options: &InitOptions, notes: &mut Vec<String>) -> Result<ClusterSpec, HostError> {
    check_name(&host.name)?;
    let cluster = options.name.clone().unwrap_or_else(|| "hafen".to_owned());
    check_cluster_name(&cluster)?;
    let links = links(host, options)?;
    let encrypted = encrypted(options, links.len())?;
    let conf = configuration(host, options, &cluster, &links, encrypted, notes)?;
    let cib = initial_cib(host, options, &cluster, &conf, notes)?;
    Ok(ClusterSpec { cluster, encrypted, conf, cib })
}

fn begin(host: &Host, options: &InitOptions, notes: &mut Vec<String>) -> Result<Pending, HostError> {
    let ClusterSpec { cluster, encrypted, conf, cib } = wanted(host, options, notes)?;
    let authority = Authority::generate(&cluster)?;
    let key = HostKey::generate()?;
    let certificate = authority.sign(&key.request(&host.name)?, &host.name, FIRST_ID)?;
    let authkey = disk::random::<AUTHKEY_BYTES>()?;
    let conf = conf.to_string();
    let daemon = daemon_json(&cluster, host.peer_port, true, None);
    let mut files = pki_files(&authority, &key, &certificate);
    files.extend([
        ("/etc/hafen/initial-cib.xml", cib.as_bytes(), 0o600),
        ("/etc/hafen/daemon.json", daemon.as_bytes(), 0o644),
        ("/etc/corosync/corosync.conf", conf.as_bytes(), 0o644),
    ]);
    if encrypted {
        files.push(("/etc/corosync/authkey", &authkey, 0o400));
    }
    Pending::begin(&host.paths, SetupCommand::Init, &files)
}

/// Returns a host's certificates and keys as files: path, content and mode.
pub fn pki_files<'a>(
    authority: &'a Authority,
    key: &'a HostKey,
    certificate: &'a str,
) -> Vec<(&'a str, &'a [u8], u32)> {
    vec![
        ("/etc/hafen/pki/ca.pem", authority.certificate_pem().as_bytes(), 0o644),
        ("/etc/hafen/pki/ca-key.pem", authority.key_pem().as_bytes(), 0o600),
        ("/etc/hafen/pki/host.pem", certificate.as_bytes(), 0o644),
        ("/etc/hafen/pki/host-key.pem", key.key_pem().as_bytes(), 0o600),
    ]
}

/// Installs the pending files and starts the services. Rolls back if Corosync rejects the configuration or does not start.
fn complete(host: &Host, pending: Pending, resumed: bool, notes: &mut Vec<String>) -> Result<(), HostError> {
    let tested = test(host, &pending);
    if let Err(error) = tested {
        if resumed {
            pending.roll_back()?
        } else {
            pending.forget()?
        }
        return Err(error);
    }
    if !host.services.runs(Service::Hafen)?
        && let Some(folder) = put_store_aside(&host.paths, "state-of-an-earlier-cluster")?
    {
        notes.push(format!("the state of an earlier cluster was moved to {}", folder.display()));
    }
    let started = pending.install().and_then(|()| start::corosync(host, FIRST_ID, &[]));
    if let Err(error) = started {
        host.services.stop(Service::Corosync)?;
        pending.roll_back()?;
        return Err(error);
    }
    start::daemon(host)?;
    running::until(host, &host.credentials()?, &[], &host.corosync_conf()?, WaitScope::Daemons)?;
    pending.finish()
}

/// Has Corosync validate the pending configuration with the pending key, before either is installed.
fn test(host: &Host, pending: &Pending) -> Result<(), HostError> {
    let text = pending.read(change::PATH)?.unwrap_or_default();
    let mut conf = parse_conf(&String::from_utf8_lossy(&text), change::PATH)?;
    let key = pending.stored("/etc/corosync/authkey");
    if key.exists() {
        conf.top("totem").set("keyfile", key.to_string_lossy());
    }
    let trial = host.paths.run_dir().join("corosync.conf.trial");
    disk::write_whole(&trial, conf.to_string().as_bytes(), 0o600)?;
    let tested = host.services.test_corosync_conf(&trial);
    disk::remove(&trial)?;
    tested
}

fn check_cluster_name(name: &str) -> Result<(), HostError> {
    let letter = |char: char| char.is_ascii_alphanumeric() || "-_.".contains(char);
    if !name.is_empty() && name.len() <= 15 && name.chars().all(letter) {
        return Ok(());
    }
    Err(HostError::input(
        format!("'{name}' cannot be a cluster's name"),
        "Use up to 15 letters, digits, '-', '_' and '.' (lock managers of shared file systems allow no more)",
    ))
}

fn links(host: &Host, options: &InitOptions) -> Result<Vec<InterfaceAddress>, HostError> {
    let mut own = host.addresses.clone();
    if let Some(group) = options.mcast {
        own.retain(|one| one.address.is_ipv6() == group.is_ipv6());
        if own.is_empty() {
            return Err(HostError::input(
                format!(
                    "{group} is an address of IPv{}, and this host has none",
                    if group.is_ipv6() { 6 } else { 4 }
                ),
                "Use a multicast address of the kind that the hosts have",
            ));
        }
    }
    let first = match &options.bind {
        Some(text) => network::choose(text, &own)?,
        None => network::choose_default(&own)?,
    };
    let mut links = vec![first];
    for text in &options.links {
        let link = network::choose(text, &host.addresses)?;
        if let Some(same) =
            links.iter().find(|one| one.interface == link.interface || one.network() == link.network())
        {
            return Err(HostError::input(
                format!(
                    "the link '{text}' is no second way: {} is in use on {} already",
                    same.range(),
                    same.interface
                ),
                "A redundant link needs an interface and a network of its own",
            ));
        }
        links.push(link);
    }
    if links.len() > LINKS_MAXIMUM {
        return Err(HostError::input(
            format!("{} links", links.len()),
            format!("Corosync has {LINKS_MAXIMUM} at most"),
        ));
    }
    Ok(links)
}

/// Decides whether Corosync encrypts, and rejects options that conflict with multicast.
fn encrypted(options: &InitOptions, links: usize) -> Result<bool, HostError> {
    let Some(group) = options.mcast else { return Ok(options.encryption.unwrap_or(true)) };
    if !group.is_multicast() {
        return Err(HostError::input(
            format!("{group} is no multicast address"),
            "Use one between 224.0.0.0 and 239.255.255.255; 239.192.0.0/14 is meant for an organisation's own use",
        ));
    }
    if links > 1 {
        return Err(HostError::input(
            "--mcast and --link exclude each other: Corosync's udp transport has one link",
            "Leave --mcast out: knet has up to eight links",
        ));
    }
    if options.encryption == Some(true) {
        return Err(HostError::input(
            "--mcast and --encryption exclude each other: Corosync's udp transport neither encrypts nor authenticates",
            "Leave --mcast out: knet encrypts; or say --encryption no, in a network that nobody else reaches",
        ));
    }
    Ok(false)
}

fn configuration(
    host: &Host,
    options: &InitOptions,
    cluster: &str,
    links: &[InterfaceAddress],
    encrypted: bool,
    notes: &mut Vec<String>,
) -> Result<CorosyncConf, HostError> {
    let mut conf = CorosyncConf::default();
    let comment =
        "# Written by hafen; it can be edited by hand, then brought to all hosts with 'hafen files push'.";
    conf.root.items.push(Item::Comment(comment.to_owned()));
    let totem = conf.top("totem");
    totem.set("version", "2");
    totem.set("cluster_name", cluster);
    totem.set("config_version", "1");
    match options.mcast {
        None => totem.set("transport", "knet"),
        Some(group) => {
            totem.set("transport", "udp");
            let mut interface = Section::new("interface");
            interface.set("linknumber", "0");
            if group.is_ipv6() {
                // This transport defaults to IPv4. With IPv6, Corosync binds to each host's exact address, which it takes from
                // the node list. A `bindnetaddr` would differ between hosts, but the file must be identical.
                totem.set("ip_version", "ipv6");
            } else {
                interface.set("bindnetaddr", links[0].network().to_string());
            }
            interface.set("mcastaddr", group.to_string());
            interface.set("mcastport", MCAST_PORT.to_string());
            totem.items.push(Item::Section(interface));
            notes.push("with udp multicast anybody in the network can read and forge what the hosts say to each other".into());
        }
    }
    totem.set("crypto_cipher", if encrypted { "aes256" } else { "none" });
    totem.set("crypto_hash", if encrypted { "sha256" } else { "none" });
    let quorum = conf.top("quorum");
    quorum.set("provider", "corosync_votequorum");
    let logging = conf.top("logging");
    for (key, value) in
        [("to_stderr", "yes"), ("to_logfile", "no"), ("to_syslog", "yes"), ("timestamp", "on")]
    {
        logging.set(key, value);
    }
    let addresses: BTreeMap<u8, String> =
        (0..).zip(links.iter().map(|link| link.address.to_string())).collect();
    conf.add_node(&NodeEntry { id: FIRST_ID, name: host.name.clone(), addresses });
    let detection_ms = options.detection_ms.unwrap_or_else(|| timing::default_detection_ms(&conf));
    let timing = timing::propose(detection_ms, 1, &[])?.for_links_of(&conf);
    timing::apply(&timing, &mut conf);
    notes.push(format!("a lost host is noticed within {} ms", timing.detection_ms));
    match corosync_conf::check(&conf).into_iter().find(|finding| finding.is_error) {
        Some(finding) => Err(HostError::state(finding.what, finding.hint)),
        None => Ok(conf),
    }
}

/// Returns the XML of a new cluster's CIB.
fn initial_cib(
    host: &Host,
    options: &InitOptions,
    cluster: &str,
    conf: &CorosyncConf,
    notes: &mut Vec<String>,
) -> Result<String, HostError> {
    let delay = options.fence_delay_seconds.unwrap_or(DELAY_SECONDS_DEFAULT);
    let (mut resources, mut constraints) = (String::new(), String::new());
    let mut ids: BTreeMap<String, u32> = BTreeMap::new();
    for device in &options.fence {
        let mut device = device.clone();
        device.aim(&conf.nodes())?;
        let count = ids.entry(device.id.clone()).or_default();
        *count += 1;
        if *count > 1 {
            device.id = format!("{}-{count}", device.id);
        }
        let xml = device.xml(&conf.nodes(), delay);
        resources.push_str(&xml.resource);
        xml.constraints.iter().for_each(|constraint| constraints.push_str(constraint));
    }
    if options.fence.is_empty() {
        notes.push(
            "no fence device is configured: resources wait until there is one ('hafen fence add'), or until you give up \
             fencing ('hafen crm configure property stonith-enabled=false'; never with shared storage)"
                .to_owned(),
        );
    }
    let properties = [
        ("cluster-infrastructure", "corosync"),
        ("cluster-name", cluster),
        ("dc-version", hafen_cib::DC_VERSION),
        ("stonith-enabled", "true"),
        ("fencing-proof-minimum", "human"),
    ];
    notes.push(defaults::NOTE.to_owned());
    let defaults = defaults::SECTIONS;
    let pairs: String = properties
        .iter()
        .map(|(name, value)| {
            let value = escape(value);
            format!("<nvpair id=\"cib-bootstrap-options-{name}\" name=\"{name}\" value=\"{value}\"/>")
        })
        .collect();
    let name = escape(&host.name);
    let written = hafen_client::written_now();
    Ok(format!(
        "<cib crm_feature_set=\"3.20.0\" validate-with=\"pacemaker-4.0\" admin_epoch=\"0\" epoch=\"1\" num_updates=\"0\" \
         cib-last-written=\"{written}\" update-origin=\"{name}\" update-client=\"hafen init\" update-user=\"root\">\
         <configuration><crm_config><cluster_property_set id=\"cib-bootstrap-options\">{pairs}</cluster_property_set>\
         </crm_config><nodes><node id=\"{FIRST_ID}\" uname=\"{name}\"/></nodes><resources>{resources}</resources>\
         <constraints>{constraints}</constraints>{defaults}</configuration><status/></cib>\n"
    ))
}

/// Returns the text of daemon.json. On the `first` host it names the file of the initial CIB.
pub fn daemon_json(cluster: &str, peer_port: u16, first: bool, node: Option<&str>) -> String {
    let mut json = serde_json::json!({
        "cluster": cluster,
        "bus": { "engine": "corosync" },
        "peer_port": peer_port,
    });
    if first {
        json["initial_cib_file"] = "/etc/hafen/initial-cib.xml".into();
    }
    if let Some(node) = node {
        json["host"] = node.into();
    }
    format!("{json:#}\n")
}

fn own_entry(host: &Host, conf: &CorosyncConf) -> Result<NodeEntry, HostError> {
    conf.node(&host.name).ok_or_else(|| {
        HostError::state(
            format!("this host is {}, and no such host is in its corosync.conf", host.name),
            "A host's name must stay as it was when it joined: set it back, or fix the nodelist on all hosts",
        )
    })
}

/// Issues a join token on this host. Returns it with the join command.
///
/// # Errors
/// If this host is in no cluster, or the CA's files are missing.
pub fn token(host: &Host, lifetime_seconds: u64) -> Result<(Token, String), HostError> {
    let conf = host.corosync_conf()?;
    let token = new_token(host, &conf, lifetime_seconds)?;
    let line = join_line(host, &conf, &token);
    Ok((token, line))
}

fn new_token(host: &Host, conf: &CorosyncConf, lifetime_seconds: u64) -> Result<Token, HostError> {
    let own = own_entry(host, conf)?;
    renewal::must_not_run(host)?;
    let fingerprint = Authority::load(&host.pki_dir()?)?.fingerprint()?;
    let store = TokenStore::new(host.paths.tokens_dir());
    store.create(own.id, fingerprint, clock::wall_seconds(), lifetime_seconds)
}

/// Returns the command that joins a host. It uses this host's name if that resolves to the right address. The token is passed on
/// standard input, because all users of a host can read command lines.
fn join_line(host: &Host, conf: &CorosyncConf, token: &Token) -> String {
    let address =
        conf.node(&host.name).and_then(|node| node.addresses.into_values().next()).unwrap_or_default();
    let leads_here = resolve(&host.name, host.peer_port)
        .is_ok_and(|found| found.iter().all(|one| host.addresses.iter().any(|own| own.address == one.ip())));
    let target = if leads_here { host.name.clone() } else { address };
    let target = match (host.peer_port, target.contains(':')) {
        (hafen_system::PEER_PORT_DEFAULT, _) => target,
        (port, false) => format!("{target}:{port}"),
        (port, true) => format!("[{target}]:{port}"),
    };
    let join = if crate::switch_over_state::is_unfinished(host) { "switch-over join" } else { "join" };
    format!("echo {token} | hafen {join} {target} --token-file -")
}
