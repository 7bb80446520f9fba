//! Descriptions of options, as reported to other programs by the cluster's metadata and `--list-options`.

/// The type of an option's values, as `--list-options` names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValueType {
    /// `true` or `false`.
    Boolean,
    /// A non-negative duration.
    Duration,
    /// A duration that may be negative.
    Timeout,
    Integer,
    NonnegativeInteger,
    /// A number with `%`.
    Percentage,
    Port,
    Score,
    String,
    Version,
    /// One of the listed keywords.
    Select(&'static [&'static str]),
}

/// The Pacemaker daemon whose metadata lists a cluster option.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Daemon {
    /// `pacemaker-based`.
    Based,
    /// `pacemaker-controld`.
    Controld,
    /// `pacemaker-schedulerd`.
    Schedulerd,
}

/// An option with its description.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OptionMetadata {
    pub name: &'static str,
    pub values: ValueType,
    pub default: Option<&'static str>,
    /// The description.
    pub about: &'static str,
    /// Whether the option is rarely needed.
    pub advanced: bool,
    /// Whether the cluster sets the option itself.
    pub generated: bool,
    pub deprecated: bool,
    /// The daemon whose metadata lists the option. Only meaningful for cluster options.
    pub daemon: Daemon,
}

const fn described(
    name: &'static str,
    values: ValueType,
    default: Option<&'static str>,
    about: &'static str,
) -> OptionMetadata {
    let daemon = Daemon::Schedulerd;
    OptionMetadata {
        name,
        values,
        default,
        about,
        advanced: false,
        generated: false,
        deprecated: false,
        daemon,
    }
}

impl OptionMetadata {
    const fn advanced(self) -> Self {
        Self { advanced: true, ..self }
    }

    const fn generated(self) -> Self {
        Self { generated: true, ..self }
    }

    const fn deprecated(self) -> Self {
        Self { deprecated: true, ..self }
    }

    const fn of(self, daemon: Daemon) -> Self {
        Self { daemon, ..self }
    }
}

impl ValueType {
    /// Returns the type name used by `--list-options`.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Boolean => "boolean",
            Self::Duration => "duration",
            Self::Timeout => "timeout",
            Self::Integer => "integer",
            Self::NonnegativeInteger => "nonnegative_integer",
            Self::Percentage => "percentage",
            Self::Port => "port",
            Self::Score => "score",
            Self::String => "string",
            Self::Version => "version",
            Self::Select(_) => "select",
        }
    }

    /// Returns the type name used in metadata, which has fewer types.
    #[must_use]
    pub fn metadata_word(self) -> &'static str {
        match self {
            Self::Duration | Self::Timeout => "time",
            Self::Score | Self::NonnegativeInteger | Self::Port => "integer",
            Self::Version => "string",
            other => other.word(),
        }
    }

    /// Returns the allowed keywords. Empty for other types than `Select`.
    #[must_use]
    pub fn choices(self) -> &'static [&'static str] {
        match self {
            Self::Select(words) => words,
            _ => &[],
        }
    }
}

use Daemon::{Based, Controld};
use ValueType::{
    Boolean, Duration, Integer, NonnegativeInteger, Percentage, Port, Score, Select, String, Timeout, Version,
};

/// The cluster options.
pub const CLUSTER: &[OptionMetadata] = &[
    described("dc-version", Version, None, "The version of the coordinator").generated().of(Controld),
    described("cluster-infrastructure", String, None, "The cluster's messaging layer").generated().of(Controld),
    described("cluster-name", String, None, "A name for the cluster, which rules can ask for as #cluster-name").of(Controld),
    described("dc-deadtime", Duration, Some("20s"), "How long a starting member waits for others to answer").of(Controld),
    described(
        "cluster-recheck-interval",
        Duration,
        Some("15min"),
        "How often an idle cluster rechecks rules with dates; 0 for never",
    ).of(Controld),
    described(
        "fence-reaction",
        Select(&["stop", "panic"]),
        Some("stop"),
        "How a running host reacts when it is notified of its own fencing",
    ).of(Controld),
    described("election-timeout", Duration, Some("2min"), "The timeout of an election").advanced().of(Controld),
    described(
        "shutdown-escalation",
        Duration,
        Some("20min"),
        "The time after which an unfinished shutdown is forced",
    ).advanced().of(Controld),
    described(
        "join-integration-timeout",
        Duration,
        Some("3min"),
        "How long members may take to contact the coordinator",
    ).advanced().of(Controld),
    described(
        "join-finalization-timeout",
        Duration,
        Some("30min"),
        "How long members may take to finish joining",
    ).advanced().of(Controld),
    described(
        "transition-delay",
        Duration,
        Some("0s"),
        "How long to wait before a plan is made, so that more events can come together; it slows down every recovery",
    ).advanced().of(Controld),
    described(
        "no-quorum-policy",
        Select(&["stop", "freeze", "ignore", "demote", "fence", "suicide"]),
        Some("stop"),
        "What happens to resources while there is no quorum",
    ),
    described(
        "shutdown-lock",
        Boolean,
        Some("false"),
        "Whether resources stay bound to a host that was shut down cleanly until it is back",
    ),
    described("shutdown-lock-limit", Duration, Some("0"), "The longest time that shutdown-lock binds a resource; 0 for no limit"),
    described("enable-acl", Boolean, Some("false"), "Whether access control lists are enforced").of(Based),
    described("symmetric-cluster", Boolean, Some("true"), "Whether resources may run on any host by default"),
    described("maintenance-mode", Boolean, Some("false"), "Whether the cluster leaves all resources alone, monitors included"),
    described("start-failure-is-fatal", Boolean, Some("true"), "Whether one failed start bans a resource from that host"),
    described("enable-startup-probes", Boolean, Some("true"), "Whether a joining host is probed for active resources"),
    described(
        "stonith-enabled",
        Boolean,
        Some("true"),
        "Whether hosts may be fenced; without it, a failure can cost data",
    ).advanced(),
    described("stonith-action", Select(&["reboot", "off"]), Some("reboot"), "What fencing does to a host"),
    described(
        "stonith-timeout",
        Duration,
        Some("60s"),
        "How long an on, off or reboot of a host may take unless its device sets a timeout",
    ),
    described("have-watchdog", Boolean, Some("false"), "Whether a watchdog is in use; the cluster sets it").generated(),
    described(
        "stonith-watchdog-timeout",
        Timeout,
        Some("0"),
        "The time until a lost host counts as reset by its watchdog; 0 or less for never",
    ).of(Controld),
    described(
        "stonith-max-attempts",
        Score,
        Some("10"),
        "How often fencing of a host may fail before immediate retries stop",
    ).of(Controld),
    described("concurrent-fencing", Boolean, Some("true"), "Whether several hosts may be fenced at the same time").deprecated(),
    described(
        "startup-fencing",
        Boolean,
        Some("true"),
        "Whether hosts that were never seen are fenced; without it, data can be lost",
    ).advanced(),
    described(
        "priority-fencing-delay",
        Duration,
        Some("0"),
        "How long fencing waits for the host with the higher sum of priorities, so that it wins",
    ),
    described(
        "node-pending-timeout",
        Duration,
        Some("0"),
        "The time until a host that has joined the bus but not the cluster is fenced; 0 for never",
    ),
    described("cluster-delay", Duration, Some("60s"), "The longest expected delay of messages between hosts"),
    described("load-threshold", Percentage, Some("80%"), "The load above which a host gets fewer concurrent actions").of(Controld),
    described(
        "node-action-limit",
        Integer,
        Some("0"),
        "How many actions a host runs at once; 0 for twice its cores",
    ).of(Controld),
    described(
        "batch-limit",
        Integer,
        Some("0"),
        "How many actions all hosts together run at once; 0 for as many as their load allows",
    ),
    described("migration-limit", Integer, Some("-1"), "How many live migrations a host takes part in at once; -1 for any number"),
    described(
        "cluster-ipc-limit",
        NonnegativeInteger,
        Some("500"),
        "How many messages may wait for a client before it is cut off",
    ).of(Based),
    described("stop-all-resources", Boolean, Some("false"), "Whether all resources are to be stopped"),
    described("stop-orphan-resources", Boolean, Some("true"), "Whether resources that are no longer configured are stopped"),
    described("stop-orphan-actions", Boolean, Some("true"), "Whether monitors that are no longer configured are cancelled"),
    described(
        "pe-error-series-max",
        Integer,
        Some("-1"),
        "How many inputs of the scheduler that led to errors are kept; -1 for all",
    ),
    described(
        "pe-warn-series-max",
        Integer,
        Some("5000"),
        "How many inputs of the scheduler that led to warnings are kept; -1 for all",
    ),
    described("pe-input-series-max", Integer, Some("4000"), "How many other inputs of the scheduler are kept; -1 for all"),
    described(
        "node-health-strategy",
        Select(&["none", "migrate-on-red", "only-green", "progressive", "custom"]),
        Some("none"),
        "How a host's health attributes affect its scores",
    ),
    described(
        "node-health-base",
        Score,
        Some("0"),
        "The base score of every host under the progressive strategy",
    ),
    described("node-health-green", Score, Some("0"), "The score of a health attribute that is green"),
    described("node-health-yellow", Score, Some("0"), "The score of a health attribute that is yellow"),
    described("node-health-red", Score, Some("-INFINITY"), "The score of a health attribute that is red"),
    described(
        "placement-strategy",
        Select(&["default", "utilization", "minimal", "balanced"]),
        Some("default"),
        "How utilization and capacity affect placement",
    ),
];

/// The meta attributes of a primitive.
pub const PRIMITIVE: &[OptionMetadata] = &[
    described("priority", Score, Some("0"), "Which resources run when not all can: those of higher priority"),
    described("critical", Boolean, Some("true"), "The default of influence in this resource's colocations"),
    described(
        "target-role",
        Select(&["Stopped", "Started", "Unpromoted", "Promoted"]),
        Some("Started"),
        "The role that the resource should have",
    ),
    described(
        "is-managed",
        Boolean,
        Some("true"),
        "Whether the cluster may start, stop, promote and demote it",
    ),
    described(
        "maintenance",
        Boolean,
        Some("false"),
        "Whether the cluster leaves it alone, monitors included",
    ),
    described("resource-stickiness", Score, None, "The score for staying on the current host"),
    described(
        "requires",
        Select(&["nothing", "quorum", "fencing", "unfencing"]),
        None,
        "What must hold before it may start",
    ),
    described(
        "migration-threshold",
        Score,
        Some("INFINITY"),
        "The number of failures on a host that bans the resource from it",
    ),
    described("failure-timeout", Duration, Some("0"), "The time after which a failure expires; 0 for never"),
    described(
        "multiple-active",
        Select(&["block", "stop_only", "stop_start", "stop_unexpected"]),
        Some("stop_start"),
        "How to recover a resource that is active on several hosts",
    ),
    described("allow-migrate", Boolean, None, "Whether it is moved by live migration where that is possible"),
    described("allow-unhealthy-nodes", Boolean, Some("false"), "Whether it may run on unhealthy hosts"),
    described(
        "container-attribute-target",
        String,
        None,
        "Whether a resource in a bundle uses the host's attributes instead of the container's",
    ),
    described("remote-node", String, None, "The name of the guest node that this resource provides"),
    described("remote-addr", String, None, "The address of the guest"),
    described("remote-port", Port, Some("3121"), "The port of the guest"),
    described("remote-connect-timeout", Timeout, Some("60s"), "How long connecting to the guest may take"),
    described("remote-allow-migrate", Boolean, Some("true"), "Whether the connection to the guest may move"),
];

/// The parameters that every fence device has.
pub const FENCING: &[OptionMetadata] = &[
    described("pcmk_host_argument", String, None, "The parameter of the agent that takes the host to fence")
        .advanced(),
    described("pcmk_host_map", String, None, "The device's names for the hosts: host1:1;host2:2,3"),
    described(
        "pcmk_host_list",
        String,
        None,
        "The hosts that the device can fence, with commas between them",
    ),
    described(
        "pcmk_host_check",
        Select(&["dynamic-list", "static-list", "status", "none"]),
        None,
        "How to determine which hosts the device can fence",
    ),
    described("pcmk_delay_max", Duration, Some("0s"), "The longest random delay before fencing"),
    described(
        "pcmk_delay_base",
        String,
        Some("0s"),
        "The delay before fencing, for all hosts or as host1:1s;host2:2s",
    ),
    described(
        "pcmk_action_limit",
        Integer,
        Some("1"),
        "How many actions the device can do at once; -1 for any number",
    ),
    described("pcmk_reboot_action", String, Some("reboot"), "The agent action to run for reboot").advanced(),
    described(
        "pcmk_reboot_timeout",
        Timeout,
        Some("60s"),
        "How long reboot may take, instead of stonith-timeout",
    )
    .advanced(),
    described("pcmk_reboot_retries", Integer, Some("2"), "How often reboot is tried within its timeout")
        .advanced(),
    described("pcmk_off_action", String, Some("off"), "The agent action to run for off").advanced(),
    described("pcmk_off_timeout", Timeout, Some("60s"), "How long off may take, instead of stonith-timeout")
        .advanced(),
    described("pcmk_off_retries", Integer, Some("2"), "How often off is tried within its timeout").advanced(),
    described("pcmk_on_action", String, Some("on"), "The agent action to run for on").advanced(),
    described("pcmk_on_timeout", Timeout, Some("60s"), "How long on may take, instead of stonith-timeout")
        .advanced(),
    described("pcmk_on_retries", Integer, Some("2"), "How often on is tried within its timeout").advanced(),
    described("pcmk_list_action", String, Some("list"), "The agent action to run for list").advanced(),
    described(
        "pcmk_list_timeout",
        Timeout,
        Some("60s"),
        "How long list may take, instead of stonith-timeout",
    )
    .advanced(),
    described("pcmk_list_retries", Integer, Some("2"), "How often list is tried within its timeout")
        .advanced(),
    described("pcmk_monitor_action", String, Some("monitor"), "The agent action to run for monitor")
        .advanced(),
    described(
        "pcmk_monitor_timeout",
        Timeout,
        Some("60s"),
        "How long monitor may take, instead of stonith-timeout",
    )
    .advanced(),
    described("pcmk_monitor_retries", Integer, Some("2"), "How often monitor is tried within its timeout")
        .advanced(),
    described("pcmk_status_action", String, Some("status"), "The agent action to run for status").advanced(),
    described(
        "pcmk_status_timeout",
        Timeout,
        Some("60s"),
        "How long status may take, instead of stonith-timeout",
    )
    .advanced(),
    described("pcmk_status_retries", Integer, Some("2"), "How often status is tried within its timeout")
        .advanced(),
];
