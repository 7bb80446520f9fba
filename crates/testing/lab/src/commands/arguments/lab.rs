//! The command line of `hafen lab`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub(crate) enum LabCommand {
    /// Start a cluster on this machine
    #[command(after_help = "Example:\n  hafen lab up --hosts 3 --vms 4")]
    Up(LabUp),
    /// Stop the lab and delete all of its files
    Down,
    /// Show which hosts are on, and the directory of the lab
    Status,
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
    /// Disconnect a host from the cluster network. It keeps running
    Cut {
        /// Name
        target: String,
        /// Only disconnect it from this host
        #[arg(long, value_name = "HOST")]
        from: Option<String>,
    },
    /// Restore the network
    Heal {
        /// Only restore the links of this host
        target: Option<String>,
    },
    /// Run a command on a host
    #[command(after_help = "Example:\n  hafen lab exec host2 -- ps ax")]
    Exec {
        /// Name
        target: String,
        /// Command and its arguments
        #[arg(last = true, required = true)]
        command: Vec<std::ffi::OsString>,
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
    /// Run a cluster with libvirt, VMs and a web console, until Ctrl-C. With --scenario, run a smaller lab unattended and print a report
    Demo(LabDemo),
    /// Run a test scenario in the running lab
    #[command(after_help = "Example:\n  hafen lab up --vms 4; hafen lab scenario failover")]
    Scenario {
        /// Name (failover, migrate, daemon-killed, power-cut) or directory of the scenario
        name: String,
    },
    /// Run a measurement in the running lab
    Measure(LabMeasure),
    /// Fill the disk of a host, or free it again
    Fill {
        /// Name
        target: String,
        /// Free it again
        #[arg(long)]
        free: bool,
    },
    /// The power switch's process
    #[command(hide = true)]
    PowerSwitch {
        /// Exit when standard input is closed
        #[arg(long)]
        lease: bool,
    },
    /// A host's first process
    #[command(hide = true)]
    Init,
    /// Cycle the power of the host that this runs in
    #[command(hide = true)]
    Reset {
        /// Name
        target: String,
    },
    /// The hub's process
    #[command(hide = true)]
    Hub,
    /// The process of the switch that joins hosts with networks of their own
    #[command(hide = true)]
    Switch,
    /// The paths at which an installation has links to this executable
    #[command(hide = true)]
    Links,
    /// Start, stop or query a service of the host that this runs in
    #[command(hide = true)]
    Service {
        /// start, stop, restart or status
        action: String,
        /// The service's name
        name: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct LabUp {
    #[command(flatten)]
    pub(crate) options: LabOptions,
    /// Number of virtual machines
    #[arg(long, default_value_t = 0)]
    pub(crate) vms: u32,
}

#[derive(Debug, Args)]
pub(crate) struct LabDemo {
    #[command(flatten)]
    pub(crate) options: LabOptions,
    /// Number of virtual machines
    #[arg(long, default_value_t = 4)]
    pub(crate) vms: u32,
    /// Run this scenario, print a report and exit
    #[arg(long, value_name = "NAME")]
    pub(crate) scenario: Option<String>,
    /// Port of the web console, on loopback addresses. 0 takes free ones (default: 7630 if it is free)
    #[arg(long, conflicts_with = "scenario")]
    pub(crate) port: Option<u16>,
}

#[derive(Debug, Args)]
pub(crate) struct LabMeasure {
    /// The measurement: failover (from the loss of a host to the last start elsewhere, without the time of fence agents)
    #[arg(value_parser = ["failover"])]
    pub(crate) what: String,
    /// Number of hosts to kill
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) kills: u32,
}

#[derive(Debug, Args)]
pub(crate) struct LabOptions {
    /// Number of hosts
    #[arg(long, default_value_t = 3)]
    pub(crate) hosts: u32,
    /// Directory with the guest kernel and initrd from guest/build.sh (default: HAFEN_GUEST, else target/guest)
    #[arg(long, value_name = "FOLDER")]
    pub(crate) guest: Option<PathBuf>,
    /// Memory of each virtual machine in MiB (default: 96; in the interactive demo 192 to 512)
    #[arg(long, value_name = "MIB")]
    pub(crate) memory: Option<u32>,
    /// Simulate a bad network: delays, lost messages, unstable quorum
    #[arg(long)]
    pub(crate) worst: bool,
    /// Seed for the random faults of the network
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
    /// Delay of the power switch, in milliseconds (default: 0; in the interactive demo 3000)
    #[arg(long)]
    pub(crate) power_delay_ms: Option<u64>,
}
