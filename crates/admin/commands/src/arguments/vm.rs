//! The command line of `hafen vm`.

pub(crate) mod affinity;
pub(crate) mod create;
pub(crate) mod devices;
pub(crate) mod health;
pub(crate) mod import;
pub(crate) mod lifecycle;
pub(crate) mod monitor;
pub(crate) mod moves;
pub(crate) mod power;
pub(crate) mod snapshot;

use clap::{Args, Subcommand};

pub(crate) use create::{NewDisks, VmCreate};
pub(crate) use lifecycle::{LifecycleCommand, PreviewOptions};
pub(crate) use moves::{MigrateOptions, MoveCommand};
pub(crate) use power::PowerCommand;

#[derive(Debug, Subcommand)]
pub(crate) enum VmCommand {
    #[command(flatten)]
    Lifecycle(LifecycleCommand),
    /// Connect to the serial port of a virtual machine, from any host. Leave with Ctrl-]
    Console {
        /// Name
        vm: String,
    },
    /// Offer the screen of a virtual machine to a VNC viewer on this host, until Ctrl-C
    ///
    /// It listens on 127.0.0.1, where every user of this host can connect. Between hosts it is encrypted.
    Screen {
        /// Name
        vm: String,
        /// Port to listen on (default: any free one)
        #[arg(long)]
        port: Option<u16>,
    },
    /// Set up libvirt on all hosts for live migration
    ///
    /// `hafen init` and `hafen join` do this where libvirt is installed. Run it after you install libvirt later, upgrade
    /// Hafen or switch over from Pacemaker. It restarts libvirtd where something changed. VMs keep running.
    #[command(after_help = "Examples:\n  hafen vm setup\n  hafen vm setup --leases /srv/shared/leases")]
    Setup(VmSetup),
    /// Change a virtual machine to Hafen's own agent while it runs
    ///
    /// ocf:heartbeat:VirtualDomain becomes ocf:hafen:libvirt, and ocf:heartbeat:Xen becomes ocf:hafen:xen. All VMs
    /// of a template change together. They and what depends on them are in maintenance meanwhile. If the command is
    /// interrupted, run it again.
    #[command(after_help = "Example:\n  hafen vm adopt vm1")]
    Adopt {
        /// Name
        vm: String,
        /// Remove the parameters that the new agent does not have
        #[arg(long)]
        drop_parameters: bool,
    },
    /// List all virtual machines: where and since when they run, their sizes, and what they use
    List {
        /// Only VMs with this tag. Repeatable
        #[arg(long = "tag", value_name = "TAG")]
        tags: Vec<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    #[command(flatten)]
    Devices(devices::DeviceCommand),
    #[command(flatten)]
    Power(PowerCommand),
    #[command(flatten)]
    Move(MoveCommand),
    #[command(flatten)]
    Affinity(affinity::AffinityCommand),
    #[command(flatten)]
    Health(health::HealthCommand),
    /// Show or choose how virtual machines are restarted when their guests crash or hang
    ///
    /// Hafen notices a kernel panic, a watchdog that fires and a QEMU that does not answer. A check adds the guest agent or a
    /// service. A guest that fails its check but still does I/O is only reported. A change restarts no healthy VM.
    #[command(
        after_help = "Examples:\n  hafen vm monitor web --check agent\n  hafen vm monitor web db --on-failure restart --add-devices"
    )]
    Monitor(monitor::VmMonitor),
}

// The VMs that a command works on. As a doc comment, this would replace the command's help.
#[derive(Debug, Args)]
pub(crate) struct VmSelection {
    /// Names
    #[arg(value_name = "VM", required_unless_present = "tags")]
    pub(crate) vms: Vec<String>,
    /// All VMs with this tag. Repeatable
    #[arg(long = "tag", value_name = "TAG")]
    pub(crate) tags: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct VmSetup {
    /// Let virtlockd refuse a second start of a VM. All hosts must share the folder and its locks
    #[arg(long, value_name = "FOLDER")]
    pub(crate) leases: Option<String>,
    /// Turn leases off
    #[arg(long, conflicts_with = "leases")]
    pub(crate) no_leases: bool,
    /// Replace certificates and TLS settings that libvirt has already. `hafen leave` brings them back
    #[arg(long)]
    pub(crate) replace_tls: bool,
}
