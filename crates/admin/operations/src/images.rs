//! The catalogue of images: ISOs and disk images that the cluster keeps in its pools.
//!
//! Each image is a property in a set of its own, which the scheduler and older hosts ignore. An entry stands for a file, which no
//! change of the configuration deletes or brings back. So an undo refuses to touch an entry, and a load or an edit can only add one.

mod add;
mod remove;
#[cfg(test)]
mod tests;
mod upload;

use std::collections::BTreeMap;
use std::path::Path;

use hafen_api::Edit;
use hafen_cib::merge::touched;
use hafen_cib::{Cib, Element, free_id};
use hafen_fix::Objection;
use hafen_vm_config::virtual_machines;
use hafen_vm_definition::{PathRole, VmDefinition};
use serde::{Deserialize, Serialize};

pub use self::add::{AddImage, AddState, ImageSpec, PROXY_VARIABLES, PreparedImage, proxies_of_environment};
pub use self::remove::{PreparedRemoval, RemoveImage, RemoveState};
pub use self::upload::{CHUNK_BYTES_MAXIMUM, ImageUpload, UPLOAD_SILENCE_TIMEOUT};
use crate::Failure;
use crate::hypervisor::{Checksum, ForeignImage, HashKind, ImageFormat, Member};
use crate::pools::pools;

/// The name of an image's volume is that of the image with this suffix.
pub const VOLUME_SUFFIX: &str = ".image";
/// The name of an image's file is that of the image with this prefix, and `.iso` or `.img`.
const FILE_PREFIX: &str = "hafen-image-";
/// The warning for a change that would have dropped an entry.
pub(crate) const THEY_STAY: &str = "the images stay. Only `hafen image remove` removes one";
const SET: &str = "hafen-images";
const PROPERTY_PREFIX: &str = "hafen-image-";
const IMAGES_MAXIMUM: usize = 500;
const HASHES: [(HashKind, &str); 3] =
    [(HashKind::Sha1, "sha1"), (HashKind::Sha256, "sha256"), (HashKind::Sha512, "sha512")];

hafen_rpc::calls! {
    /// Returns what the writer of this token has found in the image that it has written.
    "image.describe" => DescribeImage { token: String } -> Option<StoredImage>;
    /// Passes data in Base64 to the writer of this token. Returns the bytes that it has, or `None` if it takes none now.
    "image.upload" => UploadChunk { token: String, offset: u64, data: String } -> Option<u64>;
    /// Deactivates the volume of an image. Fails while it is open.
    "image.release" => ReleaseImage { path: String } -> ();
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ImageKind {
    Iso,
    Disk,
}

impl ImageKind {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        if self == Self::Iso { "iso" } else { "disk" }
    }
}

/// The properties of an image, as reported by the host that has stored it. The fields are those of [`Image`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredImage {
    pub kind: ImageKind,
    pub format: ImageFormat,
    pub bytes: u64,
    pub virtual_bytes: u64,
    pub checksum: Option<Checksum>,
}

/// An entry of the catalogue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    pub name: String,
    /// Its file or volume.
    pub path: String,
    /// `None` in a folder that is no pool.
    pub pool: Option<String>,
    pub kind: ImageKind,
    pub format: ImageFormat,
    /// The length of the stored image. Its volume is larger.
    pub bytes: u64,
    /// The size that a guest sees.
    pub virtual_bytes: u64,
    /// The checksum of the file that it was made from, before that was unpacked.
    pub checksum: Option<Checksum>,
    /// In seconds since the Unix epoch.
    pub added: u64,
}

impl Image {
    /// The size that a guest sees, rounded up.
    #[must_use]
    pub fn mib(&self) -> u64 {
        self.virtual_bytes.div_ceil(1 << 20)
    }

    /// The source for a copy.
    #[must_use]
    pub fn source(&self) -> ForeignImage {
        ForeignImage {
            member: Some(Member { name: self.name.clone(), offset: 0, bytes: self.bytes }),
            format: Some(self.format),
            image: Some(self.name.clone()),
            ..ForeignImage::file(&self.path, None)
        }
    }

    fn is_volume(&self) -> bool {
        self.path.ends_with(VOLUME_SUFFIX)
    }

    /// Parses an entry. Its path must be named after it, since a removal deletes that path.
    fn parse(name: &str, value: &str) -> Option<Self> {
        let (fields, path) = value.split_once(" path=")?;
        let fields: BTreeMap<&str, &str> =
            fields.split(' ').filter_map(|field| field.split_once('=')).collect();
        let number = |key: &str| fields.get(key)?.parse::<u64>().ok();
        let kind = [ImageKind::Iso, ImageKind::Disk]
            .into_iter()
            .find(|kind| fields.get("kind") == Some(&kind.as_str()))?;
        let image = Self {
            name: name.to_owned(),
            path: path.to_owned(),
            pool: None,
            kind,
            format: fields.get("format")?.parse().ok()?,
            bytes: number("bytes")?,
            virtual_bytes: number("size")?,
            checksum: HASHES.iter().find_map(|(kind, key)| Checksum::new(*kind, fields.get(key)?).ok()),
            added: number("added")?,
        };
        (name_in(path) == Some(name)).then_some(image)
    }

    fn value(&self) -> String {
        let Self { format, bytes, virtual_bytes, added, path, .. } = self;
        let checksum = HASHES.iter().find_map(|(kind, key)| {
            self.checksum
                .as_ref()
                .filter(|checksum| checksum.kind == *kind)
                .map(|checksum| format!(" {key}={}", checksum.hex))
        });
        let (kind, checksum) = (self.kind.as_str(), checksum.unwrap_or_default());
        format!(
            "kind={kind} format={format} bytes={bytes} size={virtual_bytes} added={added}{checksum} path={path}"
        )
    }
}

/// Returns the name of the image that a path would belong to.
fn name_in(path: &str) -> Option<&str> {
    let file = path.rsplit_once('/').filter(|_| path.starts_with('/'))?.1;
    match file.strip_suffix(VOLUME_SUFFIX) {
        Some(name) => path.starts_with("/dev/").then_some(name),
        None => file.strip_suffix(".iso").or(file.strip_suffix(".img"))?.strip_prefix(FILE_PREFIX),
    }
}

/// The name under which tasks hold an image. No resource that Hafen creates has a colon.
pub(crate) fn subject(name: &str) -> String {
    format!("image:{name}")
}

/// Returns the image that a task's subject stands for, or `None` for a resource.
#[must_use]
pub fn of_subject(subject: &str) -> Option<&str> {
    subject.strip_prefix("image:")
}

fn set(cib: &Cib) -> Option<Element<'_>> {
    cib.crm_config()?.children().find(|set| set.id() == Some(SET))
}

/// Returns the names and values of all entries, including those that cannot be parsed.
pub(crate) fn records(cib: &Cib) -> BTreeMap<&str, &str> {
    let pairs = set(cib).into_iter().flat_map(Element::children);
    pairs
        .filter_map(|pair| {
            Some((pair.attribute("name")?.strip_prefix(PROPERTY_PREFIX)?, pair.attribute("value")?))
        })
        .collect()
}

/// Sets an entry, or with `None` removes it.
fn store(cib: &mut Cib, name: &str, value: Option<&str>) {
    let property = format!("{PROPERTY_PREFIX}{name}");
    let pairs = set(cib).into_iter().flat_map(Element::children);
    let old: Vec<_> =
        pairs.filter(|pair| pair.attribute("name") == Some(property.as_str())).map(Element::node).collect();
    old.into_iter().for_each(|pair| cib.document_mut().remove(pair));
    let found = set(cib).map(|set| (set.node(), set.children().next().is_none()));
    let Some(value) = value else {
        if let Some((set, true)) = found {
            cib.document_mut().remove(set);
        }
        return;
    };
    let set = found.map(|(set, _)| set).unwrap_or_else(|| {
        let section = cib.section_or_new("crm_config");
        cib.document_mut().append_new(section, "cluster_property_set").with("id", SET).node()
    });
    let id = free_id(cib.document(), &format!("{SET}-{name}"));
    cib.document_mut().append_new(set, "nvpair").with("id", &id).with("name", &property).with("value", value);
}

/// Gives `after` the entries of `before` that it lacks or has changed. Returns whether there were any.
pub(crate) fn keep(before: &Cib, after: &mut Cib) -> bool {
    let mut lost = records(before);
    let present = records(after);
    lost.retain(|name, value| {
        present.get(*name).copied() != Some(*value) && Image::parse(name, value).is_some()
    });
    lost.iter().for_each(|(name, value)| store(after, name, Some(value)));
    !lost.is_empty()
}

/// Like [`keep`], as an edit to follow those that have led to `after`.
pub(crate) fn keeping_edit(before: &Cib, after: &Cib) -> Option<Edit> {
    let mut kept = (records(before) != records(after)).then(|| after.clone())?;
    let xml = keep(before, &mut kept).then(|| set(&kept))??.to_xml();
    Some(Edit::Put { section: "crm_config".to_owned(), xml })
}

/// Whether two configurations differ in their images, and in nothing else.
pub(crate) fn are_only_change(before: &Cib, after: &Cib) -> bool {
    let without = |cib: &Cib| {
        // In a configuration without another set, ordinary properties are added to this one.
        let mut rest = cib.clone();
        records(cib).into_keys().for_each(|name| store(&mut rest, name, None));
        rest
    };
    records(before) != records(after) && touched(&without(before), &without(after)).is_empty()
}

/// Returns all images, by name.
#[must_use]
pub fn all(cib: &Cib) -> Vec<Image> {
    let mut images: Vec<Image> =
        records(cib).into_iter().filter_map(|(name, value)| Image::parse(name, value)).collect();
    let pools = if images.is_empty() { BTreeMap::new() } else { pools(cib) };
    for image in &mut images {
        let folder = Path::new(&image.path).parent();
        image.pool = pools
            .iter()
            .find(|(_, pool)| folder == Some(Path::new(&pool.folder())))
            .map(|(name, _)| name.clone());
    }
    images
}

#[must_use]
pub fn find(cib: &Cib, name: &str) -> Option<Image> {
    all(cib).into_iter().find(|image| image.name == name)
}

/// Like [`find`], with a refusal.
pub fn named(cib: &Cib, name: &str) -> Result<Image, Failure> {
    find(cib, name).ok_or_else(|| {
        Objection::new(&format!("there is no image '{name}'"), ". See `hafen image list`", "").into()
    })
}

/// Resolves `IMAGE|PATH` for a CD drive. A text with a slash is a path.
pub fn cd_path(cib: &Cib, text: &str) -> Result<String, Failure> {
    if text.contains('/') {
        return Ok(text.to_owned());
    }
    match named(cib, text)? {
        Image { kind: ImageKind::Iso, path, .. } => Ok(path),
        _ => Err(Failure::Machine(format!("the image {text} is a disk, and a CD drive needs an ISO"))),
    }
}

/// Returns an image that can become a VM's disk.
pub fn disk_image(cib: &Cib, name: &str) -> Result<Image, Failure> {
    let image = named(cib, name)?;
    if image.kind == ImageKind::Iso {
        let problem = format!("the image {name} is an ISO, and a disk needs a disk image");
        return Err(Objection::new(
            &problem,
            &format!(". To install from it, use --iso {name}"),
            ". Choose it as the CD",
        )
        .into());
    }
    Ok(image)
}

/// Returns the VMs whose definitions name each image, by the image's path.
#[must_use]
pub fn users(cib: &Cib) -> BTreeMap<String, Vec<String>> {
    let mut users: BTreeMap<String, Vec<String>> =
        all(cib).into_iter().map(|image| (image.path, Vec::new())).collect();
    for vm in virtual_machines(cib) {
        let stored = VmDefinition::stored(cib, &vm.id).and_then(Result::ok).unwrap_or_default();
        let layers = stored.disks.iter().map(|disk| &disk.source).chain(stored.backing_files());
        for path in layers.cloned().chain(vm.definition.into_iter().flat_map(|plain| plain.disks)) {
            if let Some(vms) = users.get_mut(&path).filter(|vms| !vms.contains(&vm.id)) {
                vms.push(vm.id.clone());
            }
        }
    }
    users
}

/// Refuses a definition that would write to an image, or whose CD is an image that was removed since the preview.
pub fn check_kept(cib: &Cib, vm: &VmDefinition) -> Result<(), Failure> {
    let (images, stored) = (all(cib), VmDefinition::stored(cib, &vm.id()).and_then(Result::ok));
    let is_new = |source: &str| stored.iter().flat_map(|old| &old.disks).all(|old| old.source != source);
    let is_in_pool = |path: &str| {
        let mut folders = pools(cib)
            .into_values()
            .map(|pool| pool.folder())
            .chain(cib.property("vm-folder").map(str::to_owned));
        folders.any(|folder| Path::new(path).parent() == Some(Path::new(&folder)))
    };
    for disk in vm.disks.iter().filter(|disk| is_new(&disk.source)) {
        let Some(name) = name_in(&disk.source) else { continue };
        let is_kept = images.iter().any(|image| image.path == disk.source);
        if disk.role == PathRole::Disk
            && (is_kept || disk.source.ends_with(VOLUME_SUFFIX) && is_in_pool(&disk.source))
        {
            return Err(Failure::Machine(format!(
                "{} would write to the image {name}. Give it a copy",
                vm.name
            )));
        }
        if disk.role == PathRole::Iso && !is_kept && is_in_pool(&disk.source) {
            return Err(Failure::Machine(format!(
                "the image {name} was removed, so {} cannot use it",
                vm.name
            )));
        }
    }
    Ok(())
}
