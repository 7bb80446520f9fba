//! The command line of `hafen net`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use crate::net::Link;
use crate::san::SanState;

#[derive(Debug, Subcommand)]
pub(crate) enum NetCommand {
    /// Start test hosts with their own networks
    #[command(
        after_help = "Examples:\n  hafen net up --hosts 3 --bare\n  hafen net exec host1 -- ping 10.77.9.1\n  \
        hafen net cut host1 host2 --link eth1\n  hafen net down"
    )]
    Up(NetUp),
    /// Stop all test hosts and delete their files
    Down,
    /// Show the power and network state of all hosts
    Status,
    /// Run a command on a host
    #[command(after_help = "Example:\n  hafen net exec host2 -- corosync-cfgtool -s")]
    Exec {
        /// Name
        target: String,
        /// Command and its arguments
        #[arg(last = true, required = true)]
        command: Vec<std::ffi::OsString>,
    },
    /// Power off a host
    Kill {
        /// Name
        target: String,
    },
    /// Power on a host
    Boot {
        /// Name
        target: String,
    },
    /// Disconnect a host from another one, or from all hosts and the gateway
    #[command(after_help = "Examples:\n  hafen net cut host1\n  hafen net cut host1 host2 --link eth0\n  \
        hafen net cut host1 gateway")]
    Cut {
        /// Name
        target: String,
        /// Other host, or `gateway`
        other: Option<String>,
        /// Only on this interface: eth0, eth1 or lan0
        #[arg(long)]
        link: Option<Link>,
    },
    /// Simulate packet loss, delay and jitter, in one direction or in --both
    #[command(after_help = "Examples:\n  hafen net shape --loss 10 --jitter 50\n  \
        hafen net shape --from host1 --to host2 --link eth0 --loss 30\n  hafen net shape --link eth1 --mtu 1400")]
    Shape(NetShape),
    /// Restore the network
    Heal {
        /// Only restore the links of this host
        target: Option<String>,
    },
    /// Stall, fail or heal the path to the shared disk of `hafen net up --san`
    #[command(after_help = "Examples:\n  hafen net san stall host2\n  hafen net san heal")]
    San {
        /// stall: reads and writes wait. fail: they fail at once. heal: they work again
        state: SanState,
        /// Only the path of this host
        target: Option<String>,
    },
    /// Run a test scenario on the running hosts, or on temporary ones
    #[command(after_help = "Example:\n  hafen net scenario net-partition-two")]
    Scenario {
        /// Name or directory of the scenario. Without it, all scenarios are listed
        name: Option<String>,
        /// Directory with the guest kernel and initrd (default: HAFEN_GUEST, else target/guest)
        #[arg(long, value_name = "FOLDER")]
        guest: Option<PathBuf>,
    },
    /// Set the delay of the power switch, or make it fail
    Power {
        /// Only for this host
        target: Option<String>,
        /// Delay of each power command, in milliseconds
        #[arg(long, default_value_t = 0)]
        delay_ms: u64,
        /// Make every power command fail
        #[arg(long)]
        fail: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct NetUp {
    /// Number of hosts
    #[arg(long, default_value_t = 3)]
    pub(crate) hosts: u32,
    /// Start without a cluster, to try `hafen init` and `hafen join`
    #[arg(long)]
    pub(crate) bare: bool,
    /// Number of virtual machines
    #[arg(long, default_value_t = 0, conflicts_with = "bare")]
    pub(crate) vms: u32,
    /// Number of test resources that only record where they run
    #[arg(long, default_value_t = 0, conflicts_with = "bare")]
    pub(crate) recorders: u32,
    /// Run libvirtd on the hosts, from a directory that guest/libvirt.sh made
    #[arg(long, value_name = "FOLDER")]
    pub(crate) libvirt: Option<PathBuf>,
    /// Give all hosts the shared disk /run/san/lease, of 16 MiB. It needs /dev/fuse
    #[arg(long)]
    pub(crate) san: bool,
    /// Add the host qnet1 with a quorum device
    #[arg(long)]
    pub(crate) qnetd: bool,
    /// Delay before the first host is fenced, in seconds
    #[arg(long, default_value_t = 0, value_name = "SECONDS")]
    pub(crate) fence_delay: u32,
    /// Directory with the guest kernel and initrd from guest/build.sh (default: HAFEN_GUEST, else target/guest)
    #[arg(long, value_name = "FOLDER")]
    pub(crate) guest: Option<PathBuf>,
    /// Seed for the random loss and jitter
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
    /// Delay of the power switch, in milliseconds
    #[arg(long, default_value_t = 0)]
    pub(crate) power_delay_ms: u64,
}

#[derive(Debug, Args)]
pub(crate) struct NetShape {
    /// Only packets from this host, or from `gateway`
    #[arg(long, value_name = "HOST")]
    pub(crate) from: Option<String>,
    /// Only packets to this host, or to `gateway`
    #[arg(long, value_name = "HOST")]
    pub(crate) to: Option<String>,
    /// Only on this interface: eth0, eth1 or lan0
    #[arg(long)]
    pub(crate) link: Option<Link>,
    /// Also in the opposite direction
    #[arg(long)]
    pub(crate) both: bool,
    /// Packet loss in percent
    #[arg(long, value_name = "PERCENT")]
    pub(crate) loss: Option<f64>,
    /// Delay in milliseconds
    #[arg(long, value_name = "MS")]
    pub(crate) delay: Option<u32>,
    /// Jitter in milliseconds
    #[arg(long, value_name = "MS")]
    pub(crate) jitter: Option<u32>,
    /// Drop packets above this size in bytes (0: no limit)
    #[arg(long, value_name = "BYTES")]
    pub(crate) mtu: Option<u32>,
}
