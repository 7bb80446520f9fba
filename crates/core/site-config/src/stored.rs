//! Reads a site file, and stores it in the cluster's configuration.

use std::io::Read;

use hafen_cib::Cib;

use crate::{Site, SiteFindings};

/// The cluster property that holds the site file.
pub const PROPERTY: &str = "site-file";
/// The transient attribute of a host that is about to leave the cluster for a network change. Its value names the origin of the
/// apply.
pub const CHANGING: &str = "#site-changing";
/// Limit of a site file's size.
const BYTES_MAXIMUM: usize = 256 << 10;

fn unreadable(why: String) -> SiteFindings {
    let mut findings = SiteFindings::default();
    findings.error(0, "", why, "Give a site file as `hafen site init` writes it");
    findings
}

fn too_long() -> SiteFindings {
    unreadable(format!("the site file is larger than {} KiB", BYTES_MAXIMUM >> 10))
}

/// Reads at most one byte more than a site file may have.
fn read_bounded(source: impl Read) -> Result<Vec<u8>, SiteFindings> {
    let mut bytes = Vec::new();
    let read = source.take(BYTES_MAXIMUM as u64 + 1).read_to_end(&mut bytes);
    read.map_err(|error| unreadable(error.to_string()))?;
    if bytes.len() > BYTES_MAXIMUM { Err(too_long()) } else { Ok(bytes) }
}

impl Site {
    /// Reads and parses a site file, in any of the supported encodings.
    pub fn read(source: impl Read) -> Result<Self, SiteFindings> {
        match hafen_cib::text::plain_within(read_bounded(source)?, BYTES_MAXIMUM) {
            Ok(bytes) => Self::parse_plain(&bytes),
            Err(hafen_cib::text::TextError::Large(_)) => Err(too_long()),
            Err(error) => Err(unreadable(error.to_string())),
        }
    }

    /// Parses UTF-8 text, without decompressing it.
    fn parse_plain(bytes: &[u8]) -> Result<Self, SiteFindings> {
        if bytes.len() > BYTES_MAXIMUM {
            return Err(too_long());
        }
        let text = String::from_utf8_lossy(bytes).replace("\r\n", "\n").replace('\r', "\n");
        crate::read::site(text.trim_start_matches('\u{feff}').trim_end().to_owned() + "\n")
    }

    /// The site that was last applied, if any.
    pub fn stored(cib: &Cib) -> Result<Option<Self>, String> {
        let Some(packed) = cib.property(PROPERTY) else { return Ok(None) };
        let site = hafen_vm_config::unpack(packed).and_then(|text| {
            read_bounded(text).and_then(|bytes| Self::parse_plain(&bytes)).map_err(|why| why.to_string())
        });
        site.map(Some)
            .map_err(|why| format!("the property {PROPERTY} is damaged ({why}). See `hafen config history`"))
    }

    /// Stores the site file in the cluster's configuration, if it has changed.
    pub fn store(&self, cib: &mut Cib) {
        if Self::stored(cib).ok().flatten().is_none_or(|stored| stored.text != self.text) {
            cib.set_property(PROPERTY, &hafen_vm_config::pack(&self.text));
        }
    }
}
