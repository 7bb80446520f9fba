//! The command line of `hafen init`, `join`, `switch-over`, `token`, `leave`, `remove`, `pki`, `files` and `quorum tune`.

use std::net::IpAddr;
use std::path::PathBuf;

use clap::{Args, Subcommand};

/// Create a cluster on this host
///
/// Writes corosync.conf and the keys, starts Corosync and the daemon, and prints the command that adds the next host. Run
/// again, it completes what was interrupted, or prints a new line.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  hafen init\n  hafen init --name web --bind 10.0.0.0/24 --link 10.0.1.0/24\n  \
    hafen init --fence external/rackpdu:pduip=10.0.0.9,hostlist=AUTO\n  hafen init --mcast 239.192.14.15\n\n\
    The key of the cluster's authority is in /etc/hafen/pki/ca-key.pem, on every host, readable by root alone: any host\n\
    can admit another one, and the key survives the loss of any host. After a host was removed, 'hafen pki renew' replaces it."
)]
pub(crate) struct InitArguments {
    /// The cluster's name (default: hafen)
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// The network that the hosts talk over: 10.0.0.0/24, an address of this host, or an interface (default: the only one)
    #[arg(long, value_name = "NETWORK")]
    pub(crate) bind: Option<String>,
    /// The network of a redundant link. Repeatable
    #[arg(long = "link", value_name = "NETWORK")]
    pub(crate) links: Vec<String>,
    /// Detect a lost host within this time, in milliseconds (default: 2500, or 4300 with several links)
    #[arg(long = "detection", value_name = "MS")]
    pub(crate) detection_ms: Option<u64>,
    /// Use udp multicast with this address instead of knet: one link, unencrypted
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) mcast: Option<IpAddr>,
    /// Whether Corosync encrypts and authenticates (default: yes; multicast cannot)
    #[arg(long, value_name = "yes|no", value_parser = yes_or_no)]
    pub(crate) encryption: Option<bool>,
    /// A fence device, AGENT:name=value,.... Repeatable (a password without =value is asked for)
    #[arg(long, value_name = "DEVICE")]
    pub(crate) fence: Vec<String>,
    /// Delay before the host with the lowest node ID is fenced, in seconds, so that of two hosts one survives (default: 5)
    #[arg(long, value_name = "SECONDS")]
    pub(crate) fence_delay: Option<u32>,
}

/// Join the cluster of another host
///
/// Run again, it completes what was interrupted.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  hafen join host1                              # asks for the token\n  \
    hafen join host1 --token-file /root/token\n  echo hafen1-... | hafen join host1 --token-file -\n\n\
    'hafen init' and 'hafen token' print the whole line. On a host that was off while 'hafen pki renew' ran, it brings new\n\
    certificates. The token holds the fingerprint of the cluster's authority: nothing\n\
    is sent to a host that cannot prove to be of that cluster.")]
pub(crate) struct JoinArguments {
    /// A host of the cluster: the one that made the token (a name or an address, with :PORT or without)
    #[arg(value_name = "HOST")]
    pub(crate) target: String,
    /// The token; other users of this host can read it in the list of processes
    #[arg(long, conflicts_with = "token_file")]
    pub(crate) token: Option<String>,
    /// A file with the token (-: the standard input); without it and --token, it is asked for
    #[arg(long, value_name = "FILE")]
    pub(crate) token_file: Option<PathBuf>,
    /// This host's address on a link, if it cannot be derived from the networks. Repeatable
    #[arg(long = "address", value_name = "LINK=ADDRESS", value_parser = link_address)]
    pub(crate) addresses: Vec<(u8, String)>,
    /// Join as a remote node or guest node: this machine runs resources, but no Corosync
    #[arg(long)]
    pub(crate) remote: bool,
    /// The name of that node in the cluster (default: this machine's host name)
    #[arg(long, requires = "remote")]
    pub(crate) name: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum SwitchOverCommand {
    /// Check that nothing is in the way of a switch-over. Changes nothing
    Check,
    /// Put the cluster in maintenance mode, and replace Pacemaker on this host
    ///
    /// Prints the line to run on each other host. Run again, it completes what was interrupted and prints new lines.
    Begin,
    /// Replace Pacemaker on another host
    Join {
        /// The host that printed the token
        #[arg(value_name = "HOST")]
        target: String,
        /// A file with the token (-: the standard input). Without it, the token is asked for
        #[arg(long, value_name = "FILE")]
        token_file: Option<PathBuf>,
    },
    /// End maintenance mode, once Hafen runs on all hosts and has found all resources
    ///
    /// VMs of ocf:heartbeat:VirtualDomain change to ocf:hafen:libvirt while they run, as with `hafen vm adopt`.
    /// SBD's disk becomes the lease disk. Diskless SBD is replaced as with `hafen fence add watchdog`.
    Finish {
        /// Finish although resources would be started, stopped or moved
        #[arg(long)]
        force: bool,
        /// Keep ocf:heartbeat:VirtualDomain, with which a broken migration can run a VM twice
        #[arg(long)]
        keep_agents: bool,
        /// For scripts: make this disk of SBD the lease disk, instead of typing its name
        #[arg(long, value_name = "DEVICE")]
        erase: Option<String>,
    },
    /// Go back to Pacemaker on this host. The cluster must be in maintenance mode
    ///
    /// Pacemaker starts with the configuration that it had when it was stopped. What was changed in Hafen is shown, and saved in a file.
    /// Its nodes stay in maintenance until this command finds it running on all hosts.
    Cancel {
        /// Go on although a VM's current definition cannot be written to its file
        #[arg(long)]
        force: bool,
    },
    /// End a Pacemaker that was started beside Hafen. Resources keep running
    KillPacemaker,
}

#[derive(Debug, Subcommand)]
pub(crate) enum PkiCommand {
    /// Replace the certificate authority, all host certificates and Corosync's key while the cluster runs
    ///
    /// A host that was removed still has the old key; afterwards it admits nobody. Interrupted, it is completed by the next run.
    /// Corosync's key is replaced only after `hafen fence disarm`, with all hosts online. `hafen remove` renews the keys, too.
    #[command(after_help = "Examples:\n  hafen pki renew\n  hafen pki renew --without host3")]
    Renew {
        /// Go on without a host that is off; it needs a new token when it comes back. Repeatable
        #[arg(long, value_name = "HOST")]
        without: Vec<String>,
    },
    /// Print a CA certificate for browsers, which is valid only for the web consoles of the present hosts
    #[command(after_help = "Example:\n  hafen pki browser-ca >hafen-consoles.pem")]
    BrowserCa,
}

#[derive(Debug, Subcommand)]
pub(crate) enum LinkCommand {
    /// List the links, with their state as this host sees it (the default)
    #[command(after_help = "Example:\n  hafen link list")]
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Add a network for the cluster while it runs
    #[command(after_help = "Examples:\n  hafen link add 10.0.1.0/24\n  \
        hafen link add 10.0.1.0/24 --address host3=10.0.1.33       # host3 is off, or has several addresses there\n  \
        hafen link add 10.0.2.0/24 --storage\n  hafen link add --disk")]
    Add {
        /// The network: 10.0.1.0/24, an address of this host, or an interface
        #[arg(required_unless_present = "disk")]
        network: Option<String>,
        /// The address of another host there, if it cannot be derived from the network. Repeatable
        #[arg(long = "address", value_name = "HOST=ADDRESS", value_parser = host_address)]
        addresses: Vec<(String, String)>,
        /// It is a storage network: use it only while the other networks are down
        #[arg(long)]
        storage: bool,
        /// Connect two hosts through the lease disk, for when all networks are down
        #[arg(long, conflicts_with_all = ["network", "addresses", "storage"])]
        disk: bool,
    },
    /// Remove a network from the cluster while it runs
    ///
    /// To move the cluster to other addresses, add the new network first. This is refused unless another link connects all hosts.
    #[command(after_help = "Examples:\n  hafen link remove 10.0.0.0/24\n  hafen link remove 0")]
    Remove {
        /// The link's number, its network, or this host's address or interface there
        link: String,
    },
    /// Carry the packets of the link through the lease disk (started by the daemon)
    #[command(hide = true)]
    Carry,
}

#[derive(Debug, Subcommand)]
pub(crate) enum QuorumDeviceCommand {
    /// Set up Corosync's quorum device, with TLS, while the cluster runs
    ///
    /// The server needs the package corosync-qnetd, and all hosts need corosync-qdevice. The server signs the cluster's certificate,
    /// for which this command logs in there with ssh.
    #[command(
        after_help = "Examples:\n  hafen quorum device add 10.0.0.9\n  hafen quorum device add qnet1 --login admin"
    )]
    Add {
        /// Name or address of a server outside the cluster
        #[arg(value_name = "HOST")]
        server: String,
        /// User for ssh. Any other than root must be able to use sudo without a password
        #[arg(long, value_name = "USER", default_value = "root")]
        login: String,
    },
    /// Remove the quorum device while the cluster runs. Its server need not be up
    #[command(after_help = "Example:\n  hafen quorum device remove 10.0.0.9")]
    Remove {
        /// The device's server (default: the configured one)
        #[arg(value_name = "HOST")]
        server: Option<String>,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum FilesCommand {
    /// Show the differences of a file between this host and the others (default: all files)
    Diff {
        /// Path of the file
        path: Option<String>,
    },
    /// Copy files from this host to all others. Files that were changed there are not overwritten
    #[command(after_help = "Examples:\n  hafen files push\n  hafen files push /etc/xen/vm/web\n  \
        hafen files push --overwrite /etc/xen/vm/web")]
    Push {
        /// Only these files
        paths: Vec<String>,
        /// Also overwrite files that were changed on the other hosts. A backup is kept
        #[arg(long, requires = "paths")]
        overwrite: bool,
        /// Delete files on the other hosts that do not exist here. A backup is kept
        #[arg(long)]
        remove: bool,
    },
    /// Copy a file from another host to this one. A backup is kept
    Pull {
        /// Path of the file
        path: String,
        /// Host to copy from
        #[arg(long = "from", value_name = "HOST")]
        from: String,
    },
    /// Add files to synchronize: an absolute path, with * allowed in the last part
    #[command(after_help = "Example:\n  hafen files add '/etc/multipath/conf.d/*'")]
    Add {
        /// The path
        pattern: String,
    },
    /// Stop synchronizing files. The files themselves are kept
    Forget {
        /// Path, as it was added
        pattern: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct TuneArguments {
    /// Detect a lost host within this time, in milliseconds (default: 2500, 4300 with several links, or as long as they need)
    #[arg(long = "detection", value_name = "MS")]
    pub(crate) detection_ms: Option<u64>,
    /// Apply the timings on all hosts, with a reload
    #[arg(long)]
    pub(crate) apply: bool,
    /// How often each link is measured
    #[arg(long, value_name = "NUMBER", default_value_t = hafen_membership::measure::ECHOES_DEFAULT, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) echoes: u32,
}

fn yes_or_no(text: &str) -> Result<bool, String> {
    match text {
        "yes" => Ok(true),
        "no" => Ok(false),
        _ => Err("say yes or no".to_owned()),
    }
}

fn host_address(text: &str) -> Result<(String, String), String> {
    let (host, address) = text.split_once('=').ok_or("write it as HOST=ADDRESS, such as host3=10.0.1.3")?;
    address.parse::<IpAddr>().map_err(|_| format!("'{address}' is no address"))?;
    Ok((host.to_owned(), address.to_owned()))
}

fn link_address(text: &str) -> Result<(u8, String), String> {
    let (link, address) = text.split_once('=').ok_or("write it as LINK=ADDRESS, such as 1=10.0.1.7")?;
    let link = link.parse().ok().filter(|link| *link < 8).ok_or("a link is a number from 0 to 7")?;
    address.parse::<IpAddr>().map_err(|_| format!("'{address}' is no address"))?;
    Ok((link, address.to_owned()))
}
