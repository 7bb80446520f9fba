//! The parts of requests that describe VMs, devices and images, and their specs. A blank text counts as not given.

use std::str::FromStr;

use hafen_operations::apply_vm::CloudInitSettings;
use hafen_operations::hypervisor::{Checksum, HashKind, Origin};
use hafen_operations::images::{ImageSpec, proxies_of_environment};
use hafen_operations::{DiskSource, DiskSpec, Failure, Storage, VmSpec};
use hafen_vm_config::parse_mib;
use hafen_vm_definition::{Card, CloudInit, DefinitionSpec, HardwareSpec, Sizes};
use serde::Deserialize;
use utoipa::ToSchema;

/// The spec of a new VM.
#[derive(Deserialize, ToSchema)]
#[schema(as = NewMachine)]
pub(crate) struct NewVm {
    name: String,
    memory: String,
    max_memory: Option<String>,
    cpus: u64,
    disks: Vec<NewDisk>,
    /// For new disks that name no pool.
    pool: Option<String>,
    /// For new disks that are in no pool.
    folder: Option<String>,
    /// Whether new disks take space only when they are written.
    is_thin: Option<bool>,
    /// The disk image that it boots from. It fills the first disk if that is empty.
    image: Option<String>,
    /// The name of an image, or a path.
    iso: Option<String>,
    /// A second CD. With it, Windows gets virtio devices.
    drivers: Option<String>,
    /// One card with the default settings for each, before `cards`.
    bridges: Option<Vec<String>>,
    cards: Option<Vec<NewCard>>,
    hardware: Option<HardwareOptions>,
    cloud_init: Option<CloudInitOptions>,
    kernel: Option<String>,
    initrd: Option<String>,
    append: Option<String>,
    priority: Option<i32>,
    is_stopped: bool,
    /// The host of its first start. By default the cluster chooses.
    pub(super) host: Option<String>,
}

/// A disk that exists has a `path`. A new one has a `size`, an `image` to copy, or both.
#[derive(Deserialize, ToSchema)]
pub(crate) struct NewDisk {
    pub(crate) path: Option<String>,
    pub(crate) size: Option<String>,
    pub(crate) pool: Option<String>,
    pub(crate) image: Option<String>,
    /// `raw` or `qcow2`.
    pub(crate) format: Option<String>,
    /// `virtio`, `scsi`, `sata` or `ide`.
    pub(crate) bus: Option<String>,
    pub(crate) discard: Option<bool>,
}

/// Copies an image file of a host, as a further disk of a VM.
#[derive(Deserialize, ToSchema)]
pub(crate) struct DiskImport {
    pub(crate) vm: String,
    /// By default the host of this console.
    pub(crate) host: Option<String>,
    pub(crate) path: String,
    /// `raw`, `qcow2`, `vmdk`, `vhd`, `vhdx` or `vdi`. By default it is detected.
    pub(crate) source_format: Option<String>,
    /// This field and those below describe the copy.
    pub(crate) pool: Option<String>,
    pub(crate) size: Option<String>,
    pub(crate) format: Option<String>,
    pub(crate) bus: Option<String>,
    pub(crate) discard: Option<bool>,
    pub(crate) is_thin: Option<bool>,
}

/// A new network card.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewCard {
    pub(crate) bridge: String,
    pub(crate) vlan: Option<u16>,
    /// By default one that the guest has a driver for.
    pub(crate) model: Option<String>,
    pub(crate) mac: Option<String>,
    pub(crate) link_up: Option<bool>,
}

/// The hardware of a new VM. What is left out follows from `os`.
#[derive(Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct HardwareOptions {
    /// `linux` or `windows`.
    os: Option<String>,
    /// `bios` or `uefi`.
    firmware: Option<String>,
    secure_boot: Option<bool>,
    tpm: Option<bool>,
    sockets: Option<u64>,
    /// `host-model`, `host-passthrough`, or a name such as `EPYC`. By default the best that all hosts share.
    cpu_model: Option<String>,
    /// `q35`, `i440fx`, or a version such as `pc-q35-7.2`.
    machine: Option<String>,
    hyperv: Option<bool>,
    /// `utc` or `localtime`.
    clock: Option<String>,
    discard: Option<bool>,
    rng: Option<bool>,
}

/// The settings that cloud-init applies at a guest's first boot.
#[derive(Clone, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CloudInitOptions {
    /// The account that gets the keys. By default the image's own.
    user: Option<String>,
    /// Each text has one or more public keys.
    ssh_keys: Option<Vec<String>>,
    /// Those of the first card, such as `192.0.2.10/24`. Without any, it uses DHCP.
    addresses: Option<Vec<String>>,
    gateways: Option<Vec<String>>,
    dns: Option<Vec<String>>,
    /// A cloud-config or a script. It is kept as a secret.
    user_data: Option<String>,
}

/// A new image. It has exactly one of `url`, `path` and `upload_bytes`.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewImage {
    url: Option<String>,
    /// A file on `host`.
    path: Option<String>,
    /// By default the host of this console.
    pub(super) host: Option<String>,
    /// The size of a file that is then sent to `/api/v2/uploads/{id}`.
    pub(crate) upload_bytes: Option<u64>,
    /// By default the cluster's `vm-folder`, or else the only pool.
    pub(crate) pool: Option<String>,
    /// The SHA-256 or SHA-512 of the file as it is given, in hex.
    checksum: Option<String>,
}

pub(crate) fn given(text: &Option<String>) -> Option<&str> {
    text.as_deref().map(str::trim).filter(|text| !text.is_empty())
}

fn owned(text: &Option<String>) -> Option<String> {
    given(text).map(str::to_owned)
}

/// Parses a value as the command line does.
pub(crate) fn word<T: FromStr<Err = String>>(text: &Option<String>) -> Result<Option<T>, Failure> {
    given(text).map(T::from_str).transpose().map_err(Failure::Machine)
}

pub(super) fn size(what: &str, text: &str) -> Result<u64, Failure> {
    parse_mib(text).map_err(|why| Failure::Machine(format!("{what}: {why}")))
}

pub(super) fn optional_size(what: &str, text: &Option<String>) -> Result<Option<u64>, Failure> {
    text.as_deref().map(|text| size(what, text)).transpose()
}

pub(super) fn path_on_host(path: &str) -> Result<&str, Failure> {
    if path.starts_with('/') {
        Ok(path)
    } else {
        Err(Failure::Machine(format!("{path} is not an absolute path")))
    }
}

pub(crate) fn absolute(path: &Option<String>) -> Result<Option<String>, Failure> {
    path.as_deref().map(|path| path_on_host(path).map(str::to_owned)).transpose()
}

/// Checks the medium of a CD drive: the name of an image, or a path.
pub(super) fn cd_source(medium: &Option<String>) -> Result<Option<String>, Failure> {
    if given(medium).is_some_and(|text| text.contains('/')) { absolute(medium) } else { Ok(owned(medium)) }
}

pub(super) fn cloud_init(options: &Option<CloudInitOptions>) -> Result<CloudInit, Failure> {
    CloudInitSettings::from(options.clone().unwrap_or_default()).inputs().map_err(Failure::Machine)
}

impl From<CloudInitOptions> for CloudInitSettings {
    fn from(options: CloudInitOptions) -> Self {
        Self {
            user: options.user,
            ssh_keys: options.ssh_keys.unwrap_or_default(),
            addresses: options.addresses.unwrap_or_default(),
            gateways: options.gateways.unwrap_or_default(),
            dns: options.dns.unwrap_or_default(),
            user_data: options.user_data,
        }
    }
}

impl HardwareOptions {
    pub(crate) fn spec(&self) -> Result<HardwareSpec, Failure> {
        Ok(HardwareSpec {
            os: word(&self.os)?,
            firmware: word(&self.firmware)?,
            secure_boot: self.secure_boot,
            tpm: self.tpm,
            sockets: self.sockets,
            cpu_model: word(&self.cpu_model)?,
            machine: word(&self.machine)?,
            hyperv: self.hyperv,
            clock: word(&self.clock)?,
            discard: self.discard,
            rng: self.rng,
            ..HardwareSpec::default()
        })
    }
}

impl NewCard {
    pub(super) fn spec(&self) -> Result<Card, Failure> {
        Ok(Card {
            vlan: self.vlan.filter(|tag| *tag != 0),
            model: word(&self.model)?,
            mac: word(&self.mac)?,
            is_down: self.link_up == Some(false),
            ..Card::on(self.bridge.trim())
        })
    }
}

impl NewDisk {
    pub(super) fn spec(&self) -> Result<DiskSpec, Failure> {
        let disk = match (absolute(&self.path)?, owned(&self.image)) {
            (Some(_), Some(_)) => {
                return Err(Failure::Machine("a disk has a path or an image, not both".to_owned()));
            }
            (Some(path), None) => DiskSpec::existing(&path).map_err(Failure::Machine)?,
            (None, Some(image)) => DiskSpec {
                source: DiskSource::Image(image),
                pool: owned(&self.pool),
                mib: optional_size("Disk", &owned(&self.size))?,
                ..DiskSpec::default()
            },
            (None, None) => {
                DiskSpec::empty(owned(&self.pool), size("Disk", given(&self.size).unwrap_or_default())?)
            }
        };
        Ok(DiskSpec {
            format: word(&self.format)?.or(disk.format),
            bus: word(&self.bus)?,
            discard: self.discard,
            ..disk
        })
    }
}

impl DiskImport {
    /// The spec of the copy, without its source.
    pub(super) fn copy(&self) -> Result<DiskSpec, Failure> {
        Ok(DiskSpec {
            pool: owned(&self.pool),
            mib: optional_size("Disk", &owned(&self.size))?,
            format: word(&self.format)?,
            bus: word(&self.bus)?,
            discard: self.discard,
            ..DiskSpec::default()
        })
    }
}

impl NewVm {
    pub(super) fn spec(&self) -> Result<VmSpec, Failure> {
        let memory_mib = size("Memory", &self.memory)?;
        let max_memory_mib = optional_size("Maximum memory", &self.max_memory)?.unwrap_or(memory_mib);
        let plain = self.bridges.iter().flatten().map(|bridge| Ok(Card::on(bridge)));
        let cards = plain.chain(self.cards.iter().flatten().map(NewCard::spec));
        Ok(VmSpec {
            disks: self.disks.iter().map(NewDisk::spec).collect::<Result<_, Failure>>()?,
            image: owned(&self.image),
            cloud_init: cloud_init(&self.cloud_init)?,
            storage: Storage {
                folder: absolute(&self.folder)?,
                pool: owned(&self.pool),
                is_thin: self.is_thin == Some(true),
            },
            priority: self.priority,
            is_stopped: self.is_stopped,
            recipe: DefinitionSpec {
                name: self.name.clone(),
                sizes: Sizes { memory_mib, max_memory_mib, cpus: self.cpus },
                iso: cd_source(&self.iso)?,
                drivers: cd_source(&self.drivers)?,
                cards: cards.collect::<Result<_, Failure>>()?,
                kernel: absolute(&self.kernel)?,
                initrd: absolute(&self.initrd)?,
                append: self.append.clone(),
                hardware: self.hardware.as_ref().map(HardwareOptions::spec).transpose()?.unwrap_or_default(),
                ..DefinitionSpec::default()
            },
            ..VmSpec::default()
        })
    }
}

impl NewImage {
    pub(crate) fn checksum(&self) -> Result<Option<Checksum>, Failure> {
        let parse = |text: &str| {
            let found =
                Checksum::new(HashKind::Sha256, text).or_else(|_| Checksum::new(HashKind::Sha512, text));
            found.map_err(|_| {
                Failure::Machine("a checksum has 64 hex digits for SHA-256, or 128 for SHA-512".to_owned())
            })
        };
        given(&self.checksum).map(parse).transpose()
    }

    pub(super) fn spec(&self, name: &str) -> Result<ImageSpec, Failure> {
        let origin = match (word(&self.url)?, absolute(&self.path)?, self.upload_bytes) {
            (Some(url), None, None) => Origin::Url { url, proxies: proxies_of_environment() },
            (None, Some(path), None) => Origin::File(path),
            (None, None, Some(bytes)) => Origin::Upload(bytes),
            _ => {
                return Err(Failure::Machine(
                    "an image needs exactly one of a URL, a path and an upload".to_owned(),
                ));
            }
        };
        Ok(ImageSpec {
            name: name.to_owned(),
            origin,
            pool: owned(&self.pool),
            folder: None,
            checksum: self.checksum()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use hafen_vm_definition::{Bus, GuestOs};
    use serde_json::{Value, json};

    use super::*;

    fn vm(more: &Value) -> Result<VmSpec, String> {
        let mut all = json!({ "name": "web", "memory": "1G", "cpus": 2, "disks": [{ "size": "20G" }], "is_stopped": false });
        for (field, value) in more.as_object().expect("fields") {
            all[field] = value.clone();
        }
        serde_json::from_value::<NewVm>(all).expect("a request").spec().map_err(|failure| failure.to_string())
    }

    #[test]
    fn a_request_without_options_gives_a_vm_without_options() {
        let spec = vm(
            &json!({ "bridges": ["br0"], "iso": "/srv/a.iso", "cloud_init": { "user": "", "ssh_keys": [" "] } }),
        );
        let VmSpec { recipe, disks, image, cloud_init, .. } = spec.expect("a spec");
        assert_eq!((recipe.hardware, recipe.cards), (HardwareSpec::default(), vec![Card::on("br0")]));
        assert!(disks == [DiskSpec::empty(None, 20 << 10)] && image.is_none() && cloud_init.is_empty());
    }

    #[test]
    fn the_options_reach_the_spec() {
        let spec = vm(&json!({
            "hardware": { "os": "Windows", "tpm": false }, "iso": "win11", "cards": [{ "bridge": "br0", "vlan": 7, "link_up": false }],
            "disks": [{ "image": "data", "pool": "san", "bus": "SATA" }], "cloud_init": { "addresses": ["192.0.2.10/24"] },
        }));
        let VmSpec { recipe, disks, cloud_init, .. } = spec.expect("a spec");
        assert_eq!((recipe.hardware.os, recipe.hardware.tpm), (Some(GuestOs::Windows), Some(false)));
        assert_eq!(recipe.cards, [Card { vlan: Some(7), is_down: true, ..Card::on("br0") }]);
        assert_eq!(
            (&disks[0].source, disks[0].mib, disks[0].bus),
            (&DiskSource::Image("data".to_owned()), None, Some(Bus::Sata))
        );
        assert!(recipe.iso.as_deref() == Some("win11") && cloud_init.addresses.len() == 1);
    }

    #[test]
    fn a_wrong_option_is_refused_with_the_cause() {
        for (more, cause) in [
            (json!({ "hardware": { "firmware": "efi" } }), "bios or uefi"),
            (json!({ "iso": "srv/a.iso" }), "not an absolute path"),
            (json!({ "cards": [{ "bridge": "br0", "mac": "1" }] }), "not a MAC address"),
            (json!({ "cloud_init": { "ssh_keys": ["rowan"] } }), "SSH key"),
            (json!({ "cloud_init": { "user_data": "password: rowan" } }), "no header"),
        ] {
            let why = vm(&more).map(drop).expect_err(cause);
            assert!(why.contains(cause) && !why.contains("rowan"), "{why}");
        }
    }

    #[test]
    fn an_image_has_one_origin_and_a_checksum_of_either_length() {
        let spec = |request: Value| serde_json::from_value::<NewImage>(request).expect("a request").spec("a");
        let kind = |text: String| {
            spec(json!({ "upload_bytes": 1, "checksum": text })).ok()?.checksum.map(|one| one.kind)
        };
        assert_eq!(kind(format!("{}  a.iso", "A".repeat(64))), Some(HashKind::Sha256));
        assert_eq!((kind("0".repeat(128)), kind("0".repeat(40))), (Some(HashKind::Sha512), None));
        for request in [json!({}), json!({ "path": "/a", "upload_bytes": 1 }), json!({ "url": "a.iso" })] {
            assert!(spec(request).is_err());
        }
    }
}
