//! `ocf:hafen:target`: an iSCSI target of the kernel (LIO) with all its LUNs, configured through configfs.
//!
//! A target is set up in many steps, and an interrupted start leaves a part of it, which may hold the devices open. So a monitor
//! reports a partial target as failed instead of stopped, and a start removes it first. A LUN's serial number depends only on the
//! IQN and the LUN's number, or the initiators would see another disk after a failover.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_site_config::Portal;
use hafen_system::disk::sha256_hex;

use super::Tools;
use crate::description::{ParameterMetadata, parameter};

const ROOT: &str = "/sys/kernel/config/target";

pub(super) const IQN: ParameterMetadata =
    parameter!("iqn", "string", None, true, "Name of the target", "Such as iqn.2026-01.org.example:san.");
pub(super) const PARAMETERS: &[ParameterMetadata] = &[
    IQN,
    parameter!(
        "portals",
        "string",
        None,
        true,
        "Where it listens",
        "Addresses with optional ports, separated by spaces. Start the addresses after the target."
    ),
    parameter!(
        "luns",
        "string",
        None,
        true,
        "Its LUNs",
        "NUMBER=DEVICE, separated by spaces. A LUN's WWID follows from the target's name and its number."
    ),
    parameter!(
        "user",
        "string",
        None,
        false,
        "User for CHAP",
        "Without it, every initiator that reaches a portal may log in."
    ),
    parameter!(
        "password_file",
        "string",
        None,
        false,
        "File with the password for CHAP",
        "Its first line counts."
    ),
];

#[derive(Debug, PartialEq)]
pub(crate) struct Target {
    iqn: String,
    portals: Vec<SocketAddr>,
    luns: BTreeMap<u16, String>,
    chap: Option<(String, String)>,
}

pub(crate) fn iqn(variable: impl Fn(&str) -> Option<String>) -> Result<String, AgentError> {
    let is_name = |iqn: &String| {
        iqn.starts_with(char::is_alphabetic)
            && iqn.chars().all(|sign| sign.is_ascii_alphanumeric() || "-_.:".contains(sign))
    };
    variable("OCF_RESKEY_iqn")
        .filter(is_name)
        .ok_or_else(|| AgentError::new(OcfCode::Configured, "iqn must be the name of a target"))
}

fn group(iqn: &str) -> PathBuf {
    Path::new(ROOT).join("iscsi").join(iqn).join("tpgt_1")
}

/// Returns the folder of the backstores, and the name prefix of this target's.
fn stores(iqn: &str) -> (PathBuf, String) {
    (Path::new(ROOT).join("core/iblock_0"), format!("hafen-{}-", &sha256_hex(iqn.as_bytes())[..8]))
}

fn children(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

fn own_stores(iqn: &str) -> Vec<PathBuf> {
    let (folder, prefix) = stores(iqn);
    children(&folder)
        .into_iter()
        .filter(|path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(&prefix)))
        .collect()
}

fn done(path: &Path, outcome: io::Result<()>) -> Result<(), AgentError> {
    outcome.map_err(|error| AgentError::generic(format!("{}: {error}. See `dmesg`", path.display())))
}

fn set(folder: &Path, name: &str, value: &str) -> Result<(), AgentError> {
    done(&folder.join(name), fs::write(folder.join(name), value))
}

fn make(path: &Path) -> Result<(), AgentError> {
    done(path, fs::create_dir_all(path))
}

/// Reports the target's state. A partly configured or disabled target counts as failed.
pub(super) fn monitor(iqn: &str) -> Result<OcfCode, AgentError> {
    match fs::read_to_string(group(iqn).join("enable")).is_ok_and(|value| value.trim() == "1") {
        true => Ok(OcfCode::Success),
        false if !group(iqn).exists() && own_stores(iqn).is_empty() => Ok(OcfCode::NotRunning),
        false => Err(AgentError::generic(format!("{iqn} is there, and is switched off"))),
    }
}

pub(super) fn stop(iqn: &str) -> Result<(), AgentError> {
    let (group, remove) = (group(iqn), |path: &PathBuf| done(path, fs::remove_dir(path)));
    if group.exists() {
        // The kernel refuses this if the target is already disabled.
        let _ = set(&group, "enable", "0");
        children(&group.join("np")).iter().try_for_each(remove)?;
        for lun in children(&group.join("lun")) {
            children(&lun)
                .iter()
                .filter(|path| path.is_symlink())
                .try_for_each(|link| done(link, fs::remove_file(link)))?;
            remove(&lun)?;
        }
        remove(&group)?;
    }
    group
        .parent()
        .filter(|target| target.exists())
        .map(Path::to_path_buf)
        .iter()
        .chain(&own_stores(iqn))
        .try_for_each(remove)
}

impl Target {
    pub(crate) fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Self, AgentError> {
        let wrong = |text: &str| AgentError::new(OcfCode::Configured, text);
        let value = |name: &str| {
            variable(&format!("{}{name}", crate::PARAMETER)).filter(|value| !value.trim().is_empty())
        };
        let portal = |word: &str| word.parse::<Portal>().ok().map(|portal| portal.0);
        let lun = |word: &str| {
            word.split_once('=')
                .filter(|(_, device)| device.starts_with('/') && !device.contains(','))
                .and_then(|(number, device)| Some((number.parse().ok()?, device.to_owned())))
        };
        if value("user").is_some() != value("password_file").is_some() {
            return Err(wrong("user and password_file need each other"));
        }
        Ok(Self {
            iqn: iqn(&variable)?,
            portals: value("portals")
                .and_then(|all| all.split_whitespace().map(portal).collect())
                .ok_or_else(|| wrong("portals must be IP addresses"))?,
            luns: value("luns")
                .and_then(|all| all.split_whitespace().map(lun).collect())
                .ok_or_else(|| wrong("luns must be like 1=/dev/drbd1"))?,
            chap: value("user").zip(value("password_file")),
        })
    }

    pub(super) fn start(&self, tools: &Tools) -> Result<(), AgentError> {
        if monitor(&self.iqn) == Ok(OcfCode::Success) {
            return Ok(());
        }
        tools.run("modprobe -a iscsi_target_mod target_core_iblock")?;
        if !Path::new(ROOT).exists() {
            tools.run("mount -t configfs configfs /sys/kernel/config")?;
        }
        stop(&self.iqn)?;
        let ((folder, prefix), group) = (stores(&self.iqn), group(&self.iqn));
        for (number, device) in &self.luns {
            let (store, lun) =
                (folder.join(format!("{prefix}{number}")), group.join(format!("lun/lun_{number}")));
            make(&store)?;
            set(&store, "control", &format!("udev_path={device}"))?;
            set(&store, "enable", "1")?;
            // The serial number must be the same on both hosts, or the initiators would see another disk after a failover.
            set(
                &store,
                "wwn/vpd_unit_serial",
                &sha256_hex(format!("{} {number}", self.iqn).as_bytes())[..32],
            )?;
            make(&lun)?;
            done(&lun, std::os::unix::fs::symlink(&store, lun.join("store")))?;
        }
        for (name, value) in
            [("generate_node_acls", "1"), ("cache_dynamic_acls", "1"), ("demo_mode_write_protect", "0")]
        {
            set(&group.join("attrib"), name, value)?;
        }
        if let Some((user, file)) = &self.chap {
            let text = fs::read_to_string(file).unwrap_or_default();
            let password = text.trim_start_matches('\u{feff}').lines().next().filter(|line| !line.is_empty());
            set(&group, "auth/userid", user)?;
            set(
                &group,
                "auth/password",
                password.ok_or_else(|| {
                    AgentError::new(OcfCode::NotInstalled, format!("{file} has no password"))
                })?,
            )?;
        }
        set(&group, "attrib/authentication", if self.chap.is_some() { "1" } else { "0" })?;
        self.portals.iter().try_for_each(|portal| make(&group.join(format!("np/{portal}"))))?;
        set(&group, "enable", "1")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_cannot_name_other_paths() {
        let read = |iqn: &str, luns: &str| {
            let all = [("iqn", iqn), ("portals", "10.0.2.5 [fd00::5]:3261"), ("luns", luns)];
            Target::read(|name| {
                all.iter().find(|(key, _)| name.ends_with(key)).map(|(_, value)| (*value).to_owned())
            })
        };
        let target = read("iqn.2026-01.org.example:san", "0=/dev/drbd0 7=/dev/drbd7").expect("sound");
        assert_eq!(
            (target.portals[0].port(), target.portals[1].port(), target.luns[&7].as_str()),
            (3260, 3261, "/dev/drbd7")
        );
        for (iqn, luns) in [
            ("../core", "1=/dev/a"),
            ("iqn.a/b", "1=/dev/a"),
            ("iqn.a", "x=/dev/a"),
            ("iqn.a", "1=/dev/a,force=1"),
            ("iqn.a", " "),
        ] {
            assert!(read(iqn, luns).is_err(), "{iqn} {luns}");
        }
    }
}
