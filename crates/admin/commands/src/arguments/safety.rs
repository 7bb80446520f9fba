//! The command line of `hafen fence`, `hafen quorum`, `hafen check`, `hafen budget` and `hafen explain`.

use clap::{Args, Subcommand};

use super::AssumeYes;

/// The option with which a script confirms a host's name.
#[derive(Debug, Args)]
pub(crate) struct HostConfirmation {
    /// For scripts: confirm this host instead of typing its name
    #[arg(long, value_name = "HOST")]
    pub(crate) yes_host: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum FenceCommand {
    /// List all recorded fencings with their times (UTC)
    #[command(
        after_help = "Examples:\n  hafen fence history\n  hafen fence history host2 --verbose\n  hafen fence history --json"
    )]
    History {
        /// Only fencings of this host
        target: Option<String>,
        /// Also show the requester, the reason, the device, its answer and the proof
        #[arg(long, short, conflicts_with = "json")]
        verbose: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Fence a host now, whatever runs there (asks for its name)
    #[command(
        after_help = "Examples:\n  hafen fence now host2\n  hafen fence now host2 --off --yes-host host2"
    )]
    Now {
        /// Name of the host
        target: String,
        /// Leave it off instead of starting it again
        #[arg(long)]
        off: bool,
        #[command(flatten)]
        confirmation: HostConfirmation,
    },
    /// Confirm that a host is off, when no device could prove it (asks twice)
    #[command(after_help = "Check the host first: pull its plugs, or verify that it has no power.\n\n\
        Examples:\n  hafen fence confirm host2\n  hafen fence confirm host2 --yes-host host2")]
    Confirm {
        /// Name of the host
        target: String,
        #[command(flatten)]
        confirmation: HostConfirmation,
    },
    /// Test the fence devices without switching anything. --real fences the host
    #[command(
        after_help = "Examples:\n  hafen fence drill\n  hafen fence drill host2\n  hafen fence drill host2 --real\n  \
        hafen fence drill host2 --real --by watchdog\n\n\
        Exit status 1: a device failed."
    )]
    Drill {
        /// Only the devices that fence this host
        target: Option<String>,
        /// Fence the host. Shows first what happens to its resources, then asks for its name
        #[arg(long, requires = "target")]
        real: bool,
        /// Test only the watchdog or the lease disk. The host must be in standby
        #[arg(long, requires = "real", value_name = "KIND", value_parser = ["watchdog", "disk"])]
        by: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        confirmation: HostConfirmation,
    },
    /// Test and add a fence device, with a constraint that keeps it off its target and a delay against fence races
    ///
    /// `disk DEVICE` adds a lease on a shared LUN or NFS file. It takes lease=TIME, and link=no to add no Corosync link.
    /// `watchdog` relies on the watchdogs of three or more hosts. Both find and arm each host's watchdog while VMs run,
    /// and take device=PATH, driver=MODULE and watchdog-timeout=TIME.
    #[command(
        after_help = "Examples:\n  hafen fence add fence_ipmilan --target host1 ip=10.0.0.101 username=admin password\n  \
        hafen fence add fence_ipmilan --target host2 ip=10.0.0.102 username=admin --from-file password=/root/ipmi\n  \
        hafen fence add external/rackpdu --id pdu pduip=10.0.0.9 hostlist=AUTO\n  \
        hafen fence add meatware hostlist='host1 host2'\n  \
        hafen fence add disk /dev/mapper/lease\n  hafen fence add watchdog\n\n\
        A password parameter without a value is read from a prompt or standard input.\n\
        Other users of this host can read the command line."
    )]
    Add(FenceAdd),
    /// Change parameters of a fence device. They are tested before they are stored
    #[command(after_help = "Examples:\n  hafen fence change fence-ipmilan-host2 ip=10.0.0.112\n  \
        hafen fence change fence-ipmilan-host2 password\n  hafen fence change pdu --unset pcmk_delay_base\n  \
        hafen fence change disk lease=40s\n  hafen fence change watchdog watchdog-timeout=10s")]
    Change(FenceChange),
    /// Remove a fence device and its constraints
    #[command(after_help = "Examples:\n  hafen fence remove fence-ipmilan-host2\n  hafen fence remove disk")]
    Remove {
        /// The device's id, or disk or watchdog
        device: String,
        /// Remove it even if no other device fences its hosts
        #[arg(long)]
        force: bool,
        /// For disk: state that no host can reach it again, not even one that is absent now
        #[arg(long)]
        disk_is_gone: bool,
    },
    /// Prepare work on the network: begin maintenance mode, and disarm the watchdogs
    ///
    /// VMs keep running when the hosts lose each other. None is recovered until `hafen fence arm`. Refuses in a cluster with a DLM,
    /// which has such hosts fenced.
    #[command(after_help = "Example:\n  hafen fence disarm")]
    Disarm {
        /// Disarm also in a cluster with a DLM
        #[arg(long)]
        force: bool,
    },
    /// Arm the watchdogs again, and end maintenance mode. All hosts must be back
    #[command(after_help = "Example:\n  hafen fence arm")]
    Arm {
        #[command(flatten)]
        assume_yes: AssumeYes,
    },
    /// Clear the fencing history of a host, after you have fixed what failed
    #[command(after_help = "Examples:\n  hafen fence forget host3\n  hafen fence forget --all")]
    Forget {
        /// The host
        #[arg(required_unless_present = "all", conflicts_with = "all")]
        target: Option<String>,
        /// Clear the history of all hosts
        #[arg(long)]
        all: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct FenceAdd {
    /// The agent: fence_ipmilan, external/rackpdu, meatware; or disk or watchdog
    pub(crate) agent: String,
    /// Parameters as name=value. For a password, give only the name
    pub(crate) parameters: Vec<String>,
    /// A parameter whose value is in a file (-: the standard input). Repeatable
    #[arg(long, value_name = "NAME=FILE")]
    pub(crate) from_file: Vec<String>,
    /// A host that it fences. Repeatable (default: the hosts in its parameters)
    #[arg(long = "target", value_name = "HOST")]
    pub(crate) targets: Vec<String>,
    /// The device's id (default: made of the agent and the host)
    #[arg(long)]
    pub(crate) id: Option<String>,
    /// Delay before the host with the lowest node ID is fenced, in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = hafen_membership::fencing::DELAY_SECONDS_DEFAULT)]
    pub(crate) delay: u32,
    /// Add it although the agent does not know a parameter, misses one, or its device does not answer
    #[arg(long)]
    pub(crate) force: bool,
    /// For disk: destroy what is on this device
    #[arg(long, value_name = "DEVICE")]
    pub(crate) erase: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct FenceChange {
    /// The device's id, or disk or watchdog
    pub(crate) device: String,
    /// Parameters to change, as name=value. For a password, give only the name
    pub(crate) parameters: Vec<String>,
    /// A parameter whose value is in a file (-: the standard input). Repeatable
    #[arg(long, value_name = "NAME=FILE")]
    pub(crate) from_file: Vec<String>,
    /// A parameter to remove. Repeatable
    #[arg(long, value_name = "NAME")]
    pub(crate) unset: Vec<String>,
    /// Store it although the agent does not know a parameter, misses one, or its device does not answer
    #[arg(long)]
    pub(crate) force: bool,
}

#[derive(Debug, Args)]
pub(crate) struct AlarmArguments {
    #[command(subcommand)]
    pub(crate) command: Option<AlarmCommand>,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum AlarmCommand {
    /// Acknowledge an alarm after you have checked the disks
    #[command(
        after_help = "Two hosts that ran the same VM may both have written to its disks. Before you acknowledge it:\n  \
        1. See that it runs on one host at most: `hafen status`.\n  \
        2. Stop it, and check its file systems (fsck, xfs_repair -n) and its databases.\n  \
        3. Where they are damaged, restore a backup from before the time that the alarm names.\n\n\
        Examples:\n  hafen alarm ack vm1\n  hafen alarm ack --all"
    )]
    Ack {
        /// The resource
        #[arg(required_unless_present = "all", conflicts_with = "all")]
        resource: Option<String>,
        /// All alarms
        #[arg(long)]
        all: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct QuorumArguments {
    #[command(subcommand)]
    pub(crate) command: Option<QuorumCommand>,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum QuorumCommand {
    /// Measure all links between the hosts, and propose timings that fit them
    #[command(after_help = "Examples:\n  hafen quorum tune\n  hafen quorum tune --detection 1500 --apply")]
    Tune(super::TuneArguments),
    /// Add or remove a vote from a server outside the cluster
    #[command(subcommand)]
    Device(super::QuorumDeviceCommand),
    /// Proceed without a host that is off and stays off (asks for its name, and records a manual confirmation)
    ///
    /// Use this if one host does not return after a power cut. The others wait for it, because it could be running
    /// where they cannot reach it.
    #[command(after_help = "Examples:\n  hafen quorum proceed-without host3\n  \
        hafen quorum proceed-without host3 --yes-host host3")]
    ProceedWithout {
        /// Name of the host
        target: String,
        #[command(flatten)]
        confirmation: HostConfirmation,
    },
}

#[derive(Debug, Args)]
pub(crate) struct CheckArguments {
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
    /// Do not contact the fence devices
    #[arg(long)]
    pub(crate) no_fencing: bool,
    /// Only show problems
    #[arg(long, short)]
    pub(crate) quiet: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ExplainArguments {
    /// Resource: a primitive, group or clone
    pub(crate) resource: String,
    /// Explain this host: why the resource runs there, or why not
    #[arg(long, value_name = "HOST")]
    pub(crate) host: Option<String>,
    /// Explain a past transition, from its saved input
    #[arg(long, value_name = "TRANSITION", conflicts_with = "file")]
    pub(crate) at: Option<u64>,
    /// Read the CIB and its status from a file. - reads standard input (default: CIB_file from the environment)
    #[arg(long, short = 'x', value_name = "CIB")]
    pub(crate) file: Option<std::path::PathBuf>,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct BudgetArguments {
    /// Host, remote node or guest node that fails (default: each host in turn)
    pub(crate) target: Option<String>,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}
