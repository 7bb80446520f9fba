//! The description of a file or volume that a host is to write.

use std::fmt;

use hafen_vm_definition::{DiskFormat, Layer};
use serde::{Deserialize, Serialize};

use super::{Checksum, ForeignImage, RestoreSource, Url};

/// Limit of the size of [`Content::Exact`].
pub const EXACT_BYTES_MAXIMUM: u64 = 64 << 20;

/// Returns the space that a qcow2 image of this size needs once it is full. Its tables take less than a 4096th of the data.
#[must_use]
pub fn qcow2_bytes(virtual_bytes: u64) -> u64 {
    (virtual_bytes + virtual_bytes / 4096 + (4 << 20)).next_multiple_of(1 << 20)
}

/// A file or volume to create. It must not exist yet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "Wire", try_from = "Wire")]
pub struct NewFile {
    pub path: String,
    /// The size that the guest sees, in MiB. A conversion is enlarged to it, unless it is 0. Not used for other copies.
    pub mib: u64,
    /// For [`Content::Plain`]: the file to copy. `None` creates an empty file.
    pub original: Option<String>,
    /// Whether the original is opened as qcow2. The copy then also holds the data that the original reads from other files.
    pub is_qcow2: bool,
    /// Whether space is allocated only when it is written.
    pub is_thin: bool,
    pub content: Content,
}

/// The content of a new file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Content {
    /// An empty raw disk, or a copy of [`NewFile::original`], which is one of the cluster's own files. Every release can write it.
    #[default]
    Plain,
    EmptyQcow2,
    /// An empty qcow2 image of exactly this size, as a layer of one of the cluster's disks.
    Layer {
        bytes: u64,
        backing: Option<Layer>,
    },
    /// The disk in a foreign image, in this format.
    Converted {
        source: ForeignImage,
        format: DiskFormat,
    },
    /// The first `bytes` of the disk in a foreign image, as raw data. A file has exactly that length, and a volume has zeros after it.
    Exact {
        source: ForeignImage,
        bytes: u64,
    },
    /// A disk or a firmware state out of a backup, in this format. Each piece is compared with its hash.
    Restored {
        source: RestoreSource,
        format: DiskFormat,
    },
    /// An image for the catalogue: unpacked and checked, but in its own format.
    Image {
        origin: Origin,
        checksum: Option<Checksum>,
    },
    /// A raw disk with the program of the selftest's VM.
    Selftest,
}

/// The place that an image is read from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Origin {
    /// A file on the host that writes.
    File(String),
    /// A download. `proxies` are environment variables for curl, such as `https_proxy`.
    Url { url: Url, proxies: Vec<(String, Url)> },
    /// This number of bytes, which a client sends to the host that writes.
    Upload(u64),
}

impl fmt::Display for Origin {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => formatter.write_str(path),
            Self::Url { url, .. } => write!(formatter, "{url}"),
            Self::Upload(_) => formatter.write_str("the upload"),
        }
    }
}

impl NewFile {
    /// An empty disk.
    #[must_use]
    pub fn empty(path: String, mib: u64, format: DiskFormat, is_thin: bool) -> Self {
        let content = if format == DiskFormat::Qcow2 { Content::EmptyQcow2 } else { Content::Plain };
        Self { path, mib, is_thin, content, ..Self::default() }
    }

    /// A disk with the content of a foreign image. With `mib`, it is enlarged to that size.
    #[must_use]
    pub fn converted(
        path: String,
        source: ForeignImage,
        format: DiskFormat,
        mib: Option<u64>,
        is_thin: bool,
    ) -> Self {
        let content = Content::Converted { source, format };
        Self { path, mib: mib.unwrap_or(0), is_thin, content, ..Self::default() }
    }

    /// The foreign image that it is made from.
    #[must_use]
    pub fn source(&self) -> Option<&ForeignImage> {
        match &self.content {
            Content::Converted { source, .. } | Content::Exact { source, .. } => Some(source),
            _ => None,
        }
    }

    /// The host that must write it, because only that host has its source.
    #[must_use]
    pub fn writer(&self) -> Option<&str> {
        self.source()?.host.as_deref()
    }

    /// Describes the writing for a preview, as a sentence.
    #[must_use]
    pub fn describe(&self) -> String {
        let (path, size) = (&self.path, hafen_vm_config::format_mib(self.mib));
        match (&self.content, &self.original) {
            (Content::Plain, Some(original)) => format!("Copy {original} to {path}."),
            (Content::Plain, None) => match state_in_words(path) {
                Some(state) => format!("Make {path} of {size} for {state}."),
                _ => format!("Make the disk {path} of {size}."),
            },
            (Content::EmptyQcow2 | Content::Layer { .. }, _) => {
                format!("Make the disk {path} of {size} (qcow2).")
            }
            (Content::Converted { source, format }, _) if self.mib > 0 => {
                format!("Copy {source} to {path} ({format}, {size}).")
            }
            (Content::Converted { source, format }, _) => format!("Copy {source} to {path} ({format})."),
            (Content::Restored { source, .. }, _) => format!("Restore {} to {path}.", source.item),
            (Content::Selftest, _) => format!("Make the disk {path} of {size} with Hafen's test program."),
            (Content::Exact { source, .. }, _) => format!("Copy {source} to {path}."),
            (Content::Image { origin: url @ Origin::Url { .. }, .. }, _) => {
                format!("Download {url} to {path}.")
            }
            (Content::Image { origin, .. }, _) => format!("Copy {origin} to {path}."),
        }
    }
}

/// Describes the firmware state that a new file is named after. The last such word counts, since the VM's name comes first.
fn state_in_words(path: &str) -> Option<&'static str> {
    let mut words = path.rsplit('/').next()?.rsplit(|sign: char| !sign.is_ascii_alphabetic());
    match words.find(|word| ["disk", "uefi", "tpm"].contains(word))? {
        "uefi" => Some("the UEFI variables"),
        "tpm" => Some("the TPM state"),
        _ => None,
    }
}

/// The serialized form. An older release would ignore `content`, and write an empty disk. So a file with content has no field
/// `mib`, without which that release cannot read the request.
#[derive(Serialize, Deserialize)]
struct Wire {
    path: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    mib: Option<u64>,
    original: Option<String>,
    #[serde(default)]
    is_qcow2: bool,
    is_thin: bool,
    /// The size in MiB, and the content.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    content: Option<(u64, Content)>,
}

impl From<NewFile> for Wire {
    fn from(NewFile { path, mib, original, is_qcow2, is_thin, content }: NewFile) -> Self {
        let content = (content != Content::Plain).then_some((mib, content));
        Self { path, mib: content.is_none().then_some(mib), original, is_qcow2, is_thin, content }
    }
}

impl TryFrom<Wire> for NewFile {
    type Error = &'static str;

    fn try_from(Wire { path, mib, original, is_qcow2, is_thin, content }: Wire) -> Result<Self, Self::Error> {
        let (mib, content) =
            content.or(mib.map(|mib| (mib, Content::Plain))).ok_or("a new file needs a size")?;
        Ok(Self { path, mib, original, is_qcow2, is_thin, content })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_release_reads_only_the_files_that_it_can_write() {
        #[derive(Deserialize)]
        struct Released {
            mib: u64,
        }
        let source = ForeignImage::file("/root/disk.vmdk", Some("host1"));
        for (file, released) in [
            (NewFile::empty("/a".to_owned(), 8, DiskFormat::Raw, true), Some(8)),
            (NewFile::empty("/a".to_owned(), 8, DiskFormat::Qcow2, true), None),
            (NewFile::converted("/a".to_owned(), source, DiskFormat::Raw, Some(8), false), None),
        ] {
            let json = serde_json::to_string(&file).expect("JSON");
            assert_eq!(serde_json::from_str::<Released>(&json).ok().map(|old| old.mib), released, "{json}");
            assert_eq!(serde_json::from_str::<NewFile>(&json).expect("read"), file);
        }
        let plain = serde_json::to_string(&NewFile::empty("/a".to_owned(), 8, DiskFormat::Raw, true));
        assert_eq!(
            plain.expect("JSON"),
            r#"{"path":"/a","mib":8,"original":null,"is_qcow2":false,"is_thin":true}"#
        );
    }

    #[test]
    fn firmware_state_is_not_called_a_disk() {
        let described =
            |path: &str| NewFile { path: path.to_owned(), mib: 4, ..NewFile::default() }.describe();
        assert!(described("/p/disk-uefi.img").ends_with("for the UEFI variables."));
        assert!(described("/p/a-tpm-2.img").ends_with("for the TPM state."));
        assert!(described("/p/a-tpm-disk1.img").starts_with("Make the disk"));
    }
}
