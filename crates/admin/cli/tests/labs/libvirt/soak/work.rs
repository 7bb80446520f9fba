//! The commands of an administrator's day.

use std::process::{Child, Command, Stdio};

use serde_json::Value;

use super::{Round, Writer};

const COMMAND_SECONDS: u32 = 400;
const DELETE_EXTRA: &str = "vm delete extra --delete-disks --yes";
/// A VM with this many snapshots loses its oldest.
const SNAPSHOTS_MAXIMUM: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Work {
    Migrate,
    Drain,
    Restart,
    Snapshot,
    MoveDisk,
    Backup,
    CreateAndDelete,
    ChangeAndLook,
}

fn snapshots(writer: &Writer, vm: &str) -> Vec<String> {
    let listed: Vec<Value> =
        serde_json::from_str(&writer.hafen(&format!("vm snapshot list {vm} --json"))).expect("a list");
    listed.iter().map(|snapshot| snapshot["name"].as_str().expect("a name").to_owned()).collect()
}

impl Work {
    pub(super) const ALL: [Self; 8] = [
        Self::Migrate,
        Self::Drain,
        Self::Restart,
        Self::Snapshot,
        Self::MoveDisk,
        Self::Backup,
        Self::CreateAndDelete,
        Self::ChangeAndLook,
    ];

    /// Returns the arguments of `hafen` for each command.
    fn commands(self, writer: &Writer, &Round { vm, target, .. }: &Round) -> Vec<String> {
        let delete = |name: &String| format!("vm snapshot delete {vm} {name} --yes --wait");
        let now = crate::support::wall_ms();
        match self {
            Self::Migrate => vec![format!("vm migrate {vm} {target} --once --wait")],
            Self::Drain => vec![format!("node drain {target} --yes"), format!("node online {target} --yes")],
            Self::Restart => vec![format!("vm stop {vm} --wait"), format!("vm start {vm} --wait")],
            Self::Snapshot => match snapshots(writer, vm) {
                names if names.len() >= SNAPSHOTS_MAXIMUM => vec![delete(&names[0])],
                _ => vec![format!("vm snapshot create {vm} s{now} --yes --wait")],
            },
            Self::MoveDisk => {
                let pool = usize::from(writer.hafen(&format!("vm show {vm}")).contains(&writer.pool(0)));
                let last = format!("vm disk move {vm} vda {} --yes --wait", writer.pool(pool));
                snapshots(writer, vm).iter().map(delete).chain([last]).collect()
            }
            Self::Backup => vec![format!("backup run {vm} --wait")],
            Self::CreateAndDelete => {
                vec![writer.creation("extra", "--disk 20M --wait"), DELETE_EXTRA.to_owned()]
            }
            Self::ChangeAndLook => {
                let reports = ["vm list", "events", "task list", "config history"].map(str::to_owned);
                [format!("crm resource meta {vm} set note {now}"), format!("explain {vm}")]
                    .into_iter()
                    .chain(reports)
                    .collect()
            }
        }
    }

    pub(super) fn start(self, writer: &Writer, round: &Round) -> Child {
        let lines = self.commands(writer, round).into_iter();
        let script: String = lines.map(|line| format!("timeout {COMMAND_SECONDS} hafen {line}\n")).collect();
        let mut command = Command::new("sh");
        command.args(["-ec", &format!("exec 2>&1\n{script}")]).stdin(Stdio::null()).stdout(Stdio::piped());
        writer.lab.spawn_in(round.terminal, command).expect("the command starts")
    }

    /// Runs the second command of a pair that a fault has interrupted.
    pub(super) fn finish(self, writer: &Writer, round: &Round) {
        match self {
            Self::Drain | Self::Restart => drop(writer.hafen(&self.commands(writer, round)[1])),
            Self::CreateAndDelete if writer.hafen("vm list").contains("extra") => {
                drop(writer.hafen(DELETE_EXTRA))
            }
            _ => {}
        }
    }
}
