//! The faults of the soak, and what each may cost.

use std::time::Duration;

use hafen_lab::net::{Link, ShapeChange};

use super::{VMS, Writer};
use crate::fixture::until;

/// The duration of a network fault that the cluster must ride out.
const OUTAGE: Duration = Duration::from_secs(15);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    Power,
    AllCables,
    OneCable,
    PacketLoss,
    KillCorosync,
    KillDaemon,
    KillLibvirtd,
    KillQemu,
}

impl Fault {
    pub(super) const ALL: [Self; 8] = [
        Self::Power,
        Self::AllCables,
        Self::OneCable,
        Self::PacketLoss,
        Self::KillCorosync,
        Self::KillDaemon,
        Self::KillLibvirtd,
        Self::KillQemu,
    ];

    pub(super) fn may_cost_the_host(self) -> bool {
        matches!(self, Self::Power | Self::AllCables | Self::KillCorosync)
    }

    pub(super) fn restarts_hafen(self) -> bool {
        self.may_cost_the_host() || self == Self::KillDaemon
    }

    pub(super) fn ends_vms(self) -> bool {
        self.may_cost_the_host() || self == Self::KillQemu
    }

    pub(super) fn may_fail_work(self) -> bool {
        self != Self::PacketLoss
    }

    /// Returns when the fault has ended.
    pub(super) fn inject(self, writer: &Writer, host: &str) {
        let (power, switch) = (writer.lab.power(), writer.lab.frame_switch().expect("a switch"));
        let init = power.init_of(host).expect("it is on");
        let await_reset = || until("the host is fenced", || power.init_of(host).is_ok_and(|now| now != init));
        let kill = |words: &[&str]| writer.lab.kill_processes(host, words).expect("killed");
        match self {
            Self::Power => {
                power.off(host).expect("off");
                await_reset();
            }
            Self::AllCables => {
                switch.cut(host, None, None).expect("cut");
                await_reset();
            }
            Self::OneCable => {
                switch.cut(host, None, Some(Link::Eth0)).expect("cut");
                std::thread::sleep(OUTAGE);
            }
            Self::PacketLoss => {
                let change =
                    ShapeChange { loss_percent: Some(1.0), jitter_ms: Some(2), ..ShapeChange::default() };
                switch.shape([Some(host), None], None, true, change).expect("shaped");
                std::thread::sleep(OUTAGE);
            }
            Self::KillCorosync => {
                assert_ne!(kill(&["corosync"]), 0);
                std::thread::sleep(OUTAGE);
            }
            Self::KillDaemon => assert_ne!(kill(&["hafen", "daemon"]), 0),
            Self::KillLibvirtd => {
                assert_ne!(kill(&["libvirtd"]), 0);
                // As systemd does.
                writer.run(host, "lab-service restart libvirtd");
            }
            Self::KillQemu => VMS.iter().for_each(|vm| _ = kill(&[&format!("guest={vm},")])),
        }
        switch.heal(None).expect("healed");
    }
}
