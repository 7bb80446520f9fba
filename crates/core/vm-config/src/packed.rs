//! Packs a text into a CIB value: gzip, then base64url without padding. Every tool's quoting leaves that intact.

use std::io::{Cursor, Read};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use flate2::read::{GzDecoder, GzEncoder};

/// The meta attribute that holds a VM's definition, as [`pack`] writes it.
pub const DEFINITION: &str = hafen_cib::acl::DEFINITION;
/// Limit of the size of a definition's text. Agents get the packed definition in a single environment variable.
pub const DEFINITION_BYTES_MAXIMUM: usize = 64 << 10;

/// Compresses and encodes a text.
pub fn pack(text: &str) -> String {
    let mut bytes = Vec::new();
    // Reading from memory cannot fail.
    let _ = GzEncoder::new(text.as_bytes(), flate2::Compression::best()).read_to_end(&mut bytes);
    URL_SAFE_NO_PAD.encode(bytes)
}

/// Returns a reader for the text of a packed value. The caller must limit how much it reads.
pub fn unpack(packed: &str) -> Result<impl Read, String> {
    let bytes = URL_SAFE_NO_PAD.decode(packed).map_err(|error| error.to_string())?;
    Ok(GzDecoder::new(Cursor::new(bytes)))
}
