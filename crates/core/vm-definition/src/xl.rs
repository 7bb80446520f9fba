//! Reads and changes a VM's definition for `xl`, by the rules of xl.cfg(5).

use hafen_vm_config::XlConfig;

use crate::{
    Disk, Hardware, Hypervisor, IdentitySeed, PathRole, RemoteImage, Sizes, UpdatedDefinition, VmDefinition,
    xl_requirements,
};

/// The prefixes of paths in old disk specifications.
const DISK_PREFIXES: [&str; 10] =
    ["phy", "file", "tap", "tap2", "tapdisk", "aio", "raw", "qcow", "qcow2", "vhd"];

const FORMATS: [&str; 5] = ["raw", "qcow", "qcow2", "vhd", "qed"];

pub(crate) fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
}

pub(crate) fn list(items: impl Iterator<Item = String>) -> String {
    format!("[ {} ]", items.map(|item| quoted(&item)).collect::<Vec<_>>().join(", "))
}

pub(crate) fn option<'a>(specification: &'a str, name: &str) -> Option<&'a str> {
    specification
        .split(',')
        .find_map(|part| Some(part.trim().strip_prefix(name)?.trim_start().strip_prefix('=')?.trim()))
}

/// Parses a disk in either syntax of xl-disk-configuration(5). `None` for an empty drive, and for cloud-init's volume.
pub(crate) fn disk(specification: &str) -> Option<Disk> {
    let (head, last) = specification.split_once("target=").unwrap_or((specification, ""));
    let flags = ["cdrom", "discard", "no-discard", "direct-io-safe", "trusted", "untrusted"];
    let mut words =
        head.split(',').map(str::trim).filter(|word| !word.contains('=') && !flags.contains(word));
    let mut source = if last.is_empty() { words.next()? } else { last };
    let mut format = option(head, "format").or_else(|| words.clone().find(|word| FORMATS.contains(word)));
    while let Some((prefix, rest)) =
        source.split_once(':').filter(|(prefix, _)| DISK_PREFIXES.contains(prefix))
    {
        (format, source) = (format.or(FORMATS.into_iter().find(|one| *one == prefix)), rest);
    }
    let mut words = words.filter(|word| !word.is_empty() && !FORMATS.contains(word));
    let target = option(head, "vdev").or_else(|| words.next())?.trim_start_matches("ioemu:");
    let access = option(head, "access").or_else(|| words.next()).unwrap_or("w");
    let is_cd = target.ends_with(":cdrom")
        || head.split(',').any(|word| matches!(word.trim(), "cdrom" | "devtype=cdrom"));
    let role = if is_cd {
        PathRole::Iso
    } else if access.contains('w') {
        PathRole::Disk
    } else {
        PathRole::File
    };
    let provider = option(head, "script").filter(|script| *script != "block").or(option(head, "backend"));
    let full = match provider {
        Some(name) => format!("{}:{source}", name.trim_start_matches('/')),
        None if source.starts_with('/') || source.contains(':') => source.to_owned(),
        None => format!("/dev/{source}"),
    };
    (!source.is_empty() && !crate::is_cloud_init_volume(source)).then(|| Disk {
        format: format.unwrap_or("raw").to_owned(),
        role,
        is_shareable: access.ends_with('!'),
        remote: RemoteImage::of_xl(source),
        ..Disk::raw(target.split(':').next().unwrap_or(target), &full)
    })
}

pub(crate) fn read(text: &str) -> Result<VmDefinition, String> {
    let config = XlConfig::parse(text);
    let name = config
        .value("name")
        .filter(|_| !text.contains('\0'))
        .ok_or("it is neither a domain's XML nor a configuration for xl with a name")?;
    let number = |key: &str, default: u64| {
        config.value(key).map_or(Ok(default), |value| {
            value.parse().map_err(|_| format!("{key} is '{value}', not a number"))
        })
    };
    let memory_mib = number("memory", 32)?;
    let mut vm = VmDefinition {
        hypervisor: Hypervisor::Xl,
        name: name.to_owned(),
        uuid: config.value("uuid").map(str::to_owned),
        sizes: Sizes { memory_mib, max_memory_mib: number("maxmem", memory_mib)?, cpus: number("vcpus", 1)? },
        disks: config.values("disk").into_iter().filter_map(disk).collect(),
        ..VmDefinition::default()
    };
    xl_requirements::read(&config, &mut vm);
    Ok(vm)
}

pub(crate) fn resized(vm: &VmDefinition, sizes: Sizes) -> String {
    let values = [("memory", sizes.memory_mib), ("maxmem", sizes.max_memory_mib), ("vcpus", sizes.cpus)];
    values
        .iter()
        .fold(XlConfig::parse(&vm.text), |config, (key, value)| config.with(key, &value.to_string()))
        .into_text()
}

pub(crate) fn cloned(
    vm: &VmDefinition,
    name: &str,
    files: &[(String, String)],
    identities: IdentitySeed,
) -> String {
    let config = XlConfig::parse(&vm.text);
    let disks = list(config.values("disk").into_iter().map(|one| {
        let copy = disk(one).and_then(|disk| files.iter().find(|(old, _)| *old == disk.source));
        let written =
            |old: &'_ str| if one.contains(old) { old.to_owned() } else { old.replacen("/dev/", "", 1) };
        copy.map_or_else(|| one.to_owned(), |(old, new)| one.replacen(&written(old), new, 1))
    }));
    let cards = list((0..).zip(config.values("vif")).map(|(number, card)| {
        let kept = card
            .split(',')
            .map(str::trim)
            .filter(|part| !part.is_empty() && !part.starts_with("mac") && !part.starts_with("vifname"));
        kept.fold(format!("mac={}", identities.mac(number)), |card, part| format!("{card},{part}"))
    }));
    config
        .with("name", &quoted(name))
        .with("uuid", &quoted(&identities.uuid()))
        .with("disk", &disks)
        .with("vif", &cards)
        .into_text()
}

/// Returns disks and CDs by target. Sources omit their script or backend, which `xl` does not always list.
fn drives(disks: impl Iterator<Item = Disk>) -> Hardware {
    Hardware(
        disks
            .map(|disk| (disk.target, disk.source.rsplit(':').next().unwrap_or_default().to_owned()))
            .collect(),
    )
}

fn running_drives(running: &[String]) -> Hardware {
    drives(running.iter().filter_map(|one| disk(one)))
}

impl Hardware {
    /// The disks of a running domain of xl, given as specifications, without its CDs.
    pub fn of_xl(running: &[String]) -> Self {
        let disks = running.iter().filter_map(|one| disk(one)).filter(|disk| disk.role != PathRole::Iso);
        Self(disks.map(|disk| (disk.target, disk.source)).collect())
    }
}

impl VmDefinition {
    /// This definition for xl with the disks that were attached, replaced or detached since the baseline.
    pub fn following_xl(&self, running: &[String], baseline: &Hardware) -> Result<UpdatedDefinition, String> {
        let now = Hardware::of_xl(running);
        let definition = self.followed_by(self.with_xl_changes(running, baseline, &now)?)?;
        Ok(UpdatedDefinition { definition, baseline: now })
    }

    /// Returns the disks and CDs on which this definition and its running domain last matched. Without `before`, it starts from
    /// those of the definition.
    pub fn agreed_xl(&self, running: &[String], before: Option<Hardware>) -> Hardware {
        let (own, now) = (drives(self.disks.iter().cloned()), running_drives(running));
        let mut agreed = before.unwrap_or_else(|| own.clone());
        agreed.0.retain(|target, _| own.0.get(target) != now.0.get(target));
        agreed.0.extend(now.0.into_iter().filter(|(target, source)| own.0.get(target) == Some(source)));
        agreed
    }

    /// Returns this definition, which is already followed, with the domain's remaining changes: those of CDs, and those from
    /// before its baseline. A disk that the domain was never seen with may be an edit, so dropping it is refused.
    pub fn accepting_xl(&self, running: &[String], agreed: &Hardware) -> Result<Self, String> {
        let new = self.with_xl_changes(running, agreed, &running_drives(running))?;
        match self.disks.iter().find(|disk| disk.role != PathRole::Iso && !new.disks.contains(disk)) {
            None => Ok(new),
            Some(Disk { source, target, .. }) => Err(format!(
                "{0} runs without {source} as {target}, which may be an edit for its next start. \
                 Restart {0} to apply the edit, or change the disks with `hafen vm edit`",
                self.name
            )),
        }
    }

    /// Checks that accepting brings back no disk that this definition has lost since one of its `earlier` versions.
    pub fn must_not_regain_xl_disks(&self, accepted: &Self, earlier: &[Self]) -> Result<(), String> {
        let has = |vm: &Self, disk: &Disk| {
            let wanted = drives(std::iter::once(disk.clone()));
            vm.disks.iter().any(|one| drives(std::iter::once(one.clone())) == wanted)
        };
        let mut added = accepted.disks.iter().filter(|disk| disk.role != PathRole::Iso && !has(self, disk));
        match added.find(|disk| earlier.iter().any(|vm| has(vm, disk))) {
            None => Ok(()),
            Some(Disk { source, target, .. }) => Err(format!(
                "{0} runs with {source} as {target}, which was removed from its definition. \
                 Restart {0} to apply the removal, or add the disk again with `hafen vm edit`",
                self.name
            )),
        }
    }

    /// Copies from the running domain the drives that differ between two states. Each keeps its position, since the first one
    /// boots.
    fn with_xl_changes(&self, running: &[String], before: &Hardware, now: &Hardware) -> Result<Self, String> {
        if before == now {
            return Ok(self.clone());
        }
        let target = |one: &str| disk(one).map(|disk| disk.target);
        let has_changed = |one: &str| target(one).is_some_and(|name| before.0.get(&name) != now.0.get(&name));
        let config = XlConfig::parse(&self.text);
        let own: Vec<&str> = config.values("disk").into_iter().filter(|one| disk(one).is_some()).collect();
        let live = || running.iter().map(String::as_str).filter(|one| has_changed(one));
        let kept = own.iter().filter_map(|&one| {
            if has_changed(one) { live().find(|new| target(new) == target(one)) } else { Some(one) }
        });
        let added = live().filter(|new| own.iter().all(|one| target(one) != target(new)));
        self.with_xl_disks(&kept.chain(added).map(str::to_owned).collect::<Vec<_>>())
    }

    /// Returns this xl definition with the disks of a running domain, given as specifications. Unchanged disks keep their
    /// original text.
    pub fn with_xl_disks(&self, running: &[String]) -> Result<Self, String> {
        let config = XlConfig::parse(&self.text);
        let key = |one: &str| {
            disk(one).map(|disk| (disk.target, disk.source.rsplit(':').next().map(str::to_owned)))
        };
        let own = config.values("disk");
        let kept = |live: &String| {
            own.iter()
                .find(|one| key(one).is_some() && key(one) == key(live))
                .map_or_else(|| live.clone(), |one| (*one).to_owned())
        };
        let empty_drives = own.iter().filter(|one| disk(one).is_none()).map(|one| (*one).to_owned());
        let is_filled = |drive: &String| {
            running.iter().filter_map(|one| disk(one)).any(|disk| drive.contains(&disk.target))
        };
        let live = running.iter().filter(|one| disk(one).is_some());
        let disks = list(live.map(kept).chain(empty_drives.filter(|drive| !is_filled(drive))));
        Self::parse(&config.with("disk", &disks).into_text())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accept_does_not_bring_back_an_xl_disk_that_was_removed_before_a_migration() {
        let specifications = |names: &str| -> Vec<String> {
            names.chars().map(|name| format!("/{name},,xvd{name}")).collect()
        };
        let defined = |names: &str| {
            let text = format!("name='web'\ndisk=['{}']", specifications(names).join("', '"));
            VmDefinition::parse(&text).expect("read")
        };
        let accept = |names: &str| {
            let (vm, running) = (defined("a"), specifications(names));
            let accepted = vm.accepting_xl(&running, &vm.agreed_xl(&running, None)).expect("merged");
            vm.must_not_regain_xl_disks(&accepted, &[defined("ab")])
        };
        assert!(accept("ab").is_err_and(|why| why.contains("with /b as xvdb")));
        assert_eq!(accept("ac"), Ok(()));
    }
}
