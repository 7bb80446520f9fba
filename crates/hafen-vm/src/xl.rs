//! A guest's configuration in the syntax of xl.cfg(5). Mistakes are left for `xl` to report.

use std::ops::Range;

use crate::{Disk, Guest, Hypervisor, Identities, Need, Role, Sizes};

/// What old disk specifications put before a path.
const DISK_PREFIXES: [&str; 10] =
    ["phy", "file", "tap", "tap2", "tapdisk", "aio", "raw", "qcow", "qcow2", "vhd"];

#[derive(Debug, Default)]
struct Setting {
    key: String,
    /// A string or number, or those of a list.
    values: Vec<String>,
    /// Where they stand in the text.
    place: Range<usize>,
}

/// The settings of a configuration, and its text.
#[derive(Debug)]
pub struct XlConfig {
    text: String,
    settings: Vec<Setting>,
}

pub(crate) fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
}

pub(crate) fn list(items: impl Iterator<Item = String>) -> String {
    format!("[ {} ]", items.map(|item| quoted(&item)).collect::<Vec<_>>().join(", "))
}

impl XlConfig {
    /// Reads any text.
    pub fn parse(text: &str) -> Self {
        let (mut settings, mut open, mut depth) = (Vec::new(), Setting::default(), 0_usize);
        let mut signs = text.char_indices().chain([(text.len(), '\n')]).peekable();
        while let Some((_, sign)) = signs.next() {
            let mut next_if = |goes_on: &dyn Fn(char) -> bool| {
                signs.next_if(|(_, next)| *next != '\n' && goes_on(*next)).map(|(_, next)| next)
            };
            match sign {
                '#' => while next_if(&|_| true).is_some() {},
                '\n' | ';' if depth == 0 => settings.push(std::mem::take(&mut open)),
                '[' => depth += 1,
                ']' => depth = depth.saturating_sub(1),
                '=' if open.key.is_empty() => {
                    open.key = std::mem::take(&mut open.values).concat();
                    open.place.start = signs.peek().map_or(0, |(at, _)| *at);
                }
                '"' | '\'' => {
                    let mut value = String::new();
                    while let Some(next) = next_if(&|_| true).filter(|next| *next != sign) {
                        value.extend(if next == '\\' { next_if(&|_| true) } else { Some(next) });
                    }
                    open.values.push(value);
                }
                _ if sign == ',' || sign.is_whitespace() => {}
                _ => {
                    let rest = std::iter::from_fn(|| {
                        next_if(&|next| !next.is_whitespace() && !"=,;#[]".contains(next))
                    });
                    open.values.push(std::iter::once(sign).chain(rest).collect());
                }
            }
            if sign != '#' && !sign.is_whitespace() {
                open.place.end = signs.peek().map_or(0, |(at, _)| *at);
            }
        }
        Self { text: text.to_owned(), settings }
    }

    fn setting(&self, key: &str) -> Option<&Setting> {
        self.settings.iter().rfind(|setting| setting.key == key)
    }

    /// The values of a key, with those that `+=` adds.
    fn values(&self, key: &str) -> Vec<&str> {
        let first = self.settings.iter().rposition(|setting| setting.key == key).unwrap_or(0);
        let its = self.settings.iter().skip(first).filter(|setting| setting.key.trim_end_matches('+') == key);
        its.flat_map(|setting| &setting.values).map(String::as_str).collect()
    }

    /// A string or number.
    pub fn value(&self, key: &str) -> Option<&str> {
        self.setting(key)?.values.first().map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Whether the guest is paravirtualised, which is the default.
    pub fn is_pv(&self) -> bool {
        self.value("type").map_or(self.value("builder") != Some("hvm"), |kind| kind == "pv")
    }

    /// Sets a value in its place, or at the end.
    fn with(self, key: &str, value: &str) -> Self {
        let last = self.settings.iter().rfind(|setting| setting.key.trim_end_matches('+') == key);
        let mut text = self.text.clone();
        match last.filter(|setting| setting.key == key) {
            Some(setting) => text.replace_range(setting.place.clone(), &format!(" {value}")),
            None => text += &format!("{key} = {value}\n"),
        }
        Self::parse(&text)
    }
}

fn option<'a>(specification: &'a str, name: &str) -> Option<&'a str> {
    specification
        .split(',')
        .find_map(|part| Some(part.trim().strip_prefix(name)?.trim_start().strip_prefix('=')?.trim()))
}

/// In either syntax of xl-disk-configuration(5). Nothing for an empty drive.
fn disk(specification: &str) -> Option<Disk> {
    let (head, last) = specification.split_once("target=").unwrap_or((specification, ""));
    let flags = ["cdrom", "discard", "no-discard", "direct-io-safe", "trusted", "untrusted"];
    let mut words =
        head.split(',').map(str::trim).filter(|word| !word.contains('=') && !flags.contains(word));
    let mut source = if last.is_empty() { words.next()? } else { last };
    while let Some((_, rest)) = source.split_once(':').filter(|(prefix, _)| DISK_PREFIXES.contains(prefix)) {
        source = rest;
    }
    let mut words = words.filter(|word| !["", "raw", "qcow", "qcow2", "vhd", "qed"].contains(word));
    let target = option(head, "vdev").or_else(|| words.next())?.trim_start_matches("ioemu:");
    let access = option(head, "access").or_else(|| words.next()).unwrap_or("w");
    let is_cd = target.ends_with(":cdrom")
        || head.split(',').any(|word| matches!(word.trim(), "cdrom" | "devtype=cdrom"));
    let role = if is_cd {
        Role::Iso
    } else if access.contains('w') {
        Role::Disk
    } else {
        Role::File
    };
    let provider = option(head, "script").filter(|script| *script != "block").or(option(head, "backend"));
    (!source.is_empty()).then(|| Disk {
        target: target.split(':').next().unwrap_or(target).to_owned(),
        source: provider
            .map_or_else(|| source.to_owned(), |name| format!("{}:{source}", name.trim_start_matches('/'))),
        role,
        is_shareable: access.ends_with('!'),
    })
}

pub(crate) fn read(text: &str) -> Result<Guest, String> {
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
    let mut guest = Guest {
        hypervisor: Hypervisor::Xl,
        name: name.to_owned(),
        uuid: config.value("uuid").map(str::to_owned),
        sizes: Sizes { memory_mib, max_memory_mib: number("maxmem", memory_mib)?, cpus: number("vcpus", 1)? },
        disks: config.values("disk").into_iter().filter_map(disk).collect(),
        needs: [Need::HostCpu].into(),
        ..Guest::default()
    };
    for card in config.values("vif") {
        guest.macs.extend(option(card, "mac").map(str::to_lowercase));
        let bridge = option(card, "bridge")
            .filter(|_| option(card, "script").is_none_or(|script| script == "vif-bridge"));
        guest.needs.extend(bridge.map(|name| Need::Bridge(name.to_owned())));
    }
    let files = ["kernel", "ramdisk", "bootloader"].into_iter().filter_map(|key| config.value(key));
    // With a boot loader, the others are paths in the guest.
    let files = files.filter(|path| {
        path.starts_with('/') && config.value("bootloader").is_none_or(|loader| loader == *path)
    });
    guest.needs.extend(files.map(|path| Need::Path(Role::File, path.to_owned())));
    for (key, kind) in [("pci", "pci"), ("usbdev", "usb")] {
        if config.value(key).is_some() {
            guest.needs.insert(Need::Device(kind.to_owned()));
            guest.immovable = Some("it has a passed-through device".to_owned());
        }
    }
    Ok(guest)
}

pub(crate) fn resized(guest: &Guest, sizes: Sizes) -> String {
    let values = [("memory", sizes.memory_mib), ("maxmem", sizes.max_memory_mib), ("vcpus", sizes.cpus)];
    values
        .iter()
        .fold(XlConfig::parse(&guest.text), |config, (key, value)| config.with(key, &value.to_string()))
        .text
}

pub(crate) fn cloned(
    guest: &Guest,
    name: &str,
    files: &[(String, String)],
    identities: Identities,
) -> String {
    let config = XlConfig::parse(&guest.text);
    let disks = list(config.values("disk").into_iter().map(|one| {
        let copy = disk(one).and_then(|disk| files.iter().find(|(old, _)| *old == disk.source));
        copy.map_or_else(|| one.to_owned(), |(old, new)| one.replacen(old, new, 1))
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
        .text
}

impl Guest {
    /// This guest of xl with the disks of a running one, given as specifications. Those that are the same keep their wording.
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
        let disks = list(running.iter().map(kept).chain(empty_drives.filter(|drive| !is_filled(drive))));
        Self::parse(&config.with("disk", &disks).text)
    }
}
