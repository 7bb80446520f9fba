//! Digests of a CIB: Hafen's own, which is incremental, and Pacemaker's.

use md5::{Digest, Md5};

use crate::cib::Cib;
use crate::xml::arena::{Kind, NONE};
use crate::xml::{Document, NodeId};

/// The attributes that Pacemaker's digest omits. They record the time and origin of a change.
const NOT_IN_V3: [&str; 5] =
    ["cib-last-written", "crm-debug-origin", "update-client", "update-origin", "update-user"];

impl Cib {
    /// Returns the digest of the CIB as 32 hexadecimal digits.
    ///
    /// This is the MD5 of the root. An element's MD5 covers its name, its attributes in order, and the MD5s of its children in
    /// order, including comments and text. The hashes of subtrees are cached ([`Cib::refresh_digest`]), so after a change only
    /// its ancestors are hashed again.
    pub fn digest(&self) -> String {
        hexadecimal(self.document().hash(self.root().node().0))
    }

    /// Updates the cached hashes, so that [`Cib::digest`] is cheap, and returns the digest.
    pub fn refresh_digest(&mut self) -> String {
        self.document_mut().refresh_hashes();
        self.digest()
    }

    /// Returns the digest that `cibadmin --md5-sum-versioned` prints: the MD5 of the compact XML without text, processing
    /// instructions, and the attributes that record the last change.
    pub fn digest_v3(&self) -> String {
        self.document().digest_v3()
    }
}

impl Document {
    /// [`Cib::digest_v3`] of XML that need not be a CIB.
    pub fn digest_v3(&self) -> String {
        let mut copy = self.clone();
        strip(&mut copy, &NOT_IN_V3);
        hexadecimal(Md5::digest(copy.root().to_xml_compact()).into())
    }

    /// Returns the digest that `cibadmin --md5-sum` prints, which is also stored next to a CIB file: the MD5 of a space, the
    /// compact XML and a newline.
    pub fn digest_on_disk(&self) -> String {
        let mut copy = self.clone();
        strip(&mut copy, &[]);
        hexadecimal(Md5::digest(format!(" {}\n", copy.root().to_xml_compact())).into())
    }
}

fn strip(document: &mut Document, attributes: &[&str]) {
    let root = document.root().node().0;
    let mut node = Some(root);
    let mut dropped = Vec::new();
    while let Some(current) = node {
        match document.node(current).kind {
            Kind::Element => {
                for name in attributes {
                    document.remove_attribute(NodeId(current), name);
                }
            }
            Kind::Text | Kind::Instruction => dropped.push(current),
            _ => {}
        }
        node = document.following(current, root);
    }
    for node in dropped {
        debug_assert_ne!(document.node(node).parent, NONE);
        document.detach(node);
        document.discard(node);
    }
}

/// Formats a hash as lowercase hexadecimal digits.
#[must_use]
pub fn hexadecimal(hash: [u8; 16]) -> String {
    let digit = |value: u8| char::from(if value < 10 { b'0' + value } else { b'a' + value - 10 });
    hash.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]).collect()
}
