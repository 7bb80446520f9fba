//! The table of deprecated names. A name is replaced only if the behaviour stays the same. The other entries have advice for a
//! manual change.

/// A deprecated agent.
pub(super) struct Agent {
    /// `CLASS:PROVIDER:TYPE` or `CLASS:TYPE`.
    pub old: &'static str,
    /// The current agent, in the same format.
    pub today: &'static str,
    pub change: Change,
}

pub(super) enum Change {
    Exchange(Exchange),
    /// The current agent behaves differently. Holds the advice for a manual change.
    ByHand(&'static str),
}

/// The rules for replacing an agent automatically.
pub(super) struct Exchange {
    pub why: &'static str,
    pub renamed: &'static [RenamedParameter],
    /// Parameters that must be set.
    pub needed: &'static [&'static str],
    /// Parameters that the current agent lacks or interprets differently.
    pub strange: &'static [&'static str],
    pub condition: Condition,
}

/// A further condition that the resource must meet for a replacement.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Condition {
    None,
    RecurringMonitor,
    NotifiedClone,
    /// The volume group is active on one host only: it is `exclusive` through a lock, and not cloned.
    OnOneHost,
    /// `activate_vgs` is off. It is on by default.
    ActivatesNoGroups,
    /// The parameter `nic` is not an alias such as `eth0:1`.
    NoAliasedInterface,
}

/// A renamed parameter.
pub struct RenamedParameter {
    pub old: &'static str,
    /// The current name.
    pub today: &'static str,
    /// Converts the value to the current format, or returns `None` if it has no equivalent.
    pub value: fn(&str) -> Option<String>,
}

const fn renamed(old: &'static str, today: &'static str) -> RenamedParameter {
    RenamedParameter { old, today, value: |value| Some(value.to_owned()) }
}

/// Converts a netmask to a prefix length: 255.255.255.0 becomes 24.
fn bits(value: &str) -> Option<String> {
    if value.parse::<u32>().is_ok_and(|bits| bits <= 32) {
        return Some(value.to_owned());
    }
    let mask = u32::from(value.parse::<std::net::Ipv4Addr>().ok()?);
    (mask.leading_ones() + mask.trailing_zeros() == 32).then(|| mask.leading_ones().to_string())
}

const PING: Exchange = Exchange {
    why: "it sets the attribute `pingd` as before, at each monitor",
    renamed: &[],
    needed: &["host_list"],
    strange: &["options"],
    condition: Condition::RecurringMonitor,
};

const O2CB: Change = Change::ByHand(
    "today's kernels drive OCFS2 by the DLM alone: have the file systems follow the clone of ocf:pacemaker:controld in \
     their constraints, then remove this one",
);

const SHARED: &str = "set `use_lvmlockd = 1` in lvm.conf, use ocf:heartbeat:lvmlockd, and with it running make each volume \
                      group shared: vgchange --lock-type dlm VG";

const IET: &str = "use ocf:heartbeat:iSCSITarget with its `iqn`, and one ocf:heartbeat:iSCSILogicalUnit for each device of \
                   ietd.conf, in its place in the group";

const fn by_hand(old: &'static str, today: &'static str, advice: &'static str) -> Agent {
    Agent { old, today, change: Change::ByHand(advice) }
}

const fn exchange(why: &'static str) -> Exchange {
    Exchange { why, renamed: &[], needed: &[], strange: &[], condition: Condition::None }
}

pub(super) const DLM: &str = "ocf:pacemaker:controld";
pub(super) const CLVM: [&str; 2] = ["ocf:lvm2:clvmd", "ocf:heartbeat:clvm"];

pub(super) const OCFS2: [&str; 2] = ["ocf:ocfs2:o2cb", "ocf:pacemaker:o2cb"];

const USER_STACK: Change = Change::Exchange(Exchange {
    strange: &["stack", "sysfs", "configfs"],
    ..exchange("it has the kernel drive OCFS2 by the DLM, which needs no daemon of its own any more")
});

const LVMLOCKD: Exchange = exchange(
    "LVM has no clvmd any more. Set `use_lvmlockd = 1` in lvm.conf, and convert each volume group once: \
     vgchange --lock-type none --lock-opt force VG, then vgchange --lock-type dlm VG. \
     lvmlockd activates no volume group, so each needs a resource",
);

/// Agents that are replaced together if a configuration uses the DLM with cLVM or OCFS2.
pub(super) const CLUSTER_VOLUMES: &[Agent] = &[
    Agent {
        old: DLM,
        today: "ocf:hafen:dlm",
        change: Change::Exchange(Exchange {
            strange: &["args", "daemon", "configdir", "allow_stonith_disabled"],
            ..exchange("it runs the same daemon, which gets its proof of fencing from Hafen")
        }),
    },
    Agent { old: OCFS2[0], today: "ocf:hafen:o2cb", change: USER_STACK },
    Agent { old: OCFS2[1], today: "ocf:hafen:o2cb", change: USER_STACK },
    Agent { old: CLVM[0], today: "ocf:hafen:lvmlockd", change: Change::Exchange(LVMLOCKD) },
    Agent {
        old: CLVM[1],
        today: "ocf:hafen:lvmlockd",
        change: Change::Exchange(Exchange {
            strange: &["with_cmirrord", "daemon_options", "activate_vgs", "exclusive"],
            condition: Condition::ActivatesNoGroups,
            ..LVMLOCKD
        }),
    },
    Agent {
        old: "ocf:heartbeat:LVM",
        today: "ocf:heartbeat:LVM-activate",
        change: Change::Exchange(Exchange {
            renamed: &[
                renamed("volgrpname", "vgname"),
                RenamedParameter { old: "exclusive", today: "vg_access_mode", value: locked },
            ],
            needed: &["volgrpname"],
            strange: &[],
            condition: Condition::OnOneHost,
            why: "lvmlockd keeps the volume group on one host, as cLVM did",
        }),
    },
];

/// Whether a parameter that the current agent lacks only requests what that agent does anyway.
pub(super) fn is_needless(name: &str, value: &str) -> bool {
    match name {
        "activate_vgs" | "with_cmirrord" => crate::values::parse_boolean(value) == Some(false),
        "daemon" => ["dlm_controld", "dlm_controld.pcmk"].contains(&value),
        "stack" => value == "pcmk",
        _ => false,
    }
}

fn locked(exclusive: &str) -> Option<String> {
    crate::values::parse_boolean(exclusive)?.then(|| "lvmlockd".to_owned())
}

pub(super) const AGENTS: &[Agent] = &[
    Agent { old: "ocf:heartbeat:pingd", today: "ocf:pacemaker:ping", change: Change::Exchange(PING) },
    Agent { old: "ocf:pacemaker:pingd", today: "ocf:pacemaker:ping", change: Change::Exchange(PING) },
    Agent {
        old: "ocf:heartbeat:IPaddr",
        today: "ocf:heartbeat:IPaddr2",
        change: Change::Exchange(Exchange {
            why: "it manages the same address, by iproute2",
            renamed: &[
                RenamedParameter { old: "netmask", today: "cidr_netmask", value: bits },
                RenamedParameter { old: "cidr_netmask", today: "cidr_netmask", value: bits },
                renamed("ARP_INTERVAL_MS", "arp_interval"),
                renamed("ARP_REPEAT", "arp_count"),
                renamed("ARP_BACKGROUND", "arp_bg"),
            ],
            needed: &["ip"],
            strange: &["local_start_script", "local_stop_script", "ARP_NETMASK"],
            condition: Condition::NoAliasedInterface,
        }),
    },
    Agent {
        old: "ocf:heartbeat:drbd",
        today: "ocf:linbit:drbd",
        change: Change::Exchange(Exchange {
            why: "DRBD brings this agent itself; it takes `drbd_resource` and `drbdconf` as before",
            renamed: &[],
            needed: &["drbd_resource"],
            strange: &["clone_overrides_hostname"],
            condition: Condition::NotifiedClone,
        }),
    },
    Agent {
        old: "stonith:apcmastersnmp",
        today: "stonith:fence_apc_snmp",
        change: Change::Exchange(Exchange {
            why: "it drives the same devices",
            renamed: &[renamed("ipaddr", "ip"), renamed("port", "udpport")],
            needed: &["ipaddr"],
            strange: &[],
            condition: Condition::None,
        }),
    },
    Agent {
        old: "stonith:ssh",
        today: "stonith:external/ssh",
        change: Change::Exchange(Exchange {
            why: "the script does the same as the library",
            renamed: &[],
            needed: &[],
            strange: &[],
            condition: Condition::None,
        }),
    },
    // The current agent uses lvmlockd's locks, so the volume groups must be converted. It has no `daemon_timeout`.
    by_hand("ocf:lvm2:clvmd", "ocf:heartbeat:lvmlockd", SHARED),
    by_hand("ocf:heartbeat:clvm", "ocf:heartbeat:lvmlockd", SHARED),
    by_hand("lsb:clvmd", "ocf:heartbeat:lvmlockd", SHARED),
    by_hand("lsb:clvm", "ocf:heartbeat:lvmlockd", SHARED),
    by_hand(
        "ocf:lvm2:cmirrord",
        "ocf:heartbeat:lvmlockd",
        "mirrors of today (`lvconvert --type raid1`) need no daemon: convert them, then remove this one",
    ),
    // A second controld resource next to the existing one would be a second lock manager.
    Agent { old: "ocf:ocfs2:o2cb", today: "ocf:pacemaker:controld", change: O2CB },
    Agent { old: "ocf:pacemaker:o2cb", today: "ocf:pacemaker:controld", change: O2CB },
    by_hand(
        "lsb:o2cb",
        "ocf:hafen:o2cb",
        "the init script starts a cluster of OCFS2's own, with its own fencing: clone ocf:hafen:dlm and ocf:hafen:o2cb \
         instead, then run `tunefs.ocfs2 --update-cluster-stack` on each file system",
    ),
    // With the current agent, the administrator must choose how two hosts are kept off the same volume.
    by_hand(
        "ocf:heartbeat:LVM",
        "ocf:heartbeat:LVM-activate",
        "use ocf:heartbeat:LVM-activate with `vgname` for `volgrpname`, and choose its `vg_access_mode` (lvmlockd, \
         system_id or tagging): it says what keeps other hosts away",
    ),
    // The script makes one host primary, whereas DRBD's agent runs as a promotable clone.
    by_hand(
        "heartbeat:drbddisk",
        "ocf:linbit:drbd",
        "use ocf:linbit:drbd as a promotable clone with `notify=true`, and have what follows this one follow its \
         promotion; DRBD's script drbddisk works as well where it is installed",
    ),
    by_hand("lsb:iscsitarget", "ocf:heartbeat:iSCSITarget", IET),
    by_hand("lsb:iscsi-target", "ocf:heartbeat:iSCSITarget", IET),
    by_hand(
        "lsb:open-iscsi",
        "ocf:heartbeat:iscsi",
        "use ocf:heartbeat:iscsi with `portal` and `target` for each target, or leave logging in to the system and \
         remove this one",
    ),
];

/// Meta attributes that old configurations set as parameters or spell with underscores, as old and current name.
pub(super) const META: &[(&str, &str)] = &[
    ("allow_migrate", "allow-migrate"),
    ("resource_stickiness", "resource-stickiness"),
    ("target_role", "target-role"),
    ("is_managed", "is-managed"),
];
