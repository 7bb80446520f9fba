//! Decodes the content of files to UTF-8, from the common compression formats and character encodings.

use std::io::{self, Read, Write};

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use thiserror::Error;

use crate::xml::Limits;

/// Number of bytes at the start of a file that are searched for the XML declaration.
const DECLARATION_BYTES: usize = 256;

/// An error in decoding a file's content.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum TextError {
    /// The compression format is not supported.
    #[error("the file is compressed with {0}; unpack it first")]
    Compression(&'static str),
    /// The compressed data is truncated or corrupt.
    #[error("the compressed file is damaged: {0}")]
    Damaged(String),
    /// The decompressed content exceeds the limit, given in MiB.
    #[error("the file has more than {0} MiB when it is unpacked")]
    Large(usize),
    /// The XML declaration names an unknown encoding.
    #[error("the file names an unknown encoding: '{0}'")]
    Encoding(String),
    /// The content is not valid in the file's encoding.
    #[error("the file is not in the encoding that it names: {0}")]
    Mismatch(&'static str),
}

/// Converts a file's content to plain UTF-8. Decompresses bzip2 and gzip, and decodes UTF-16 and the encoding in an XML
/// declaration. Other content is returned unchanged, for the parser to validate.
///
/// # Errors
///
/// The compression or the encoding is unsupported, or the content is invalid for it.
pub fn plain(content: Vec<u8>) -> Result<Vec<u8>, TextError> {
    plain_within(content, Limits::DEFAULT.size_bytes)
}

/// Like [`plain`], but decompresses at most `limit` bytes.
pub fn plain_within(content: Vec<u8>, limit: usize) -> Result<Vec<u8>, TextError> {
    let content = unpacked(content, limit)?;
    let Some(encoding) = encoding(&content)? else { return Ok(content) };
    match encoding.decode_with_bom_removal(&content) {
        (_, true) => Err(TextError::Mismatch(encoding.name())),
        (text, false) => Ok(redeclared(&text).into_bytes()),
    }
}

/// Changes the encoding in the XML declaration to UTF-8.
fn redeclared(text: &str) -> String {
    match declared(text.as_bytes()) {
        Some(old) => text.replacen(&old, "UTF-8", 1),
        None => text.to_owned(),
    }
}

/// The compression format of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Packing {
    None,
    /// The format in which Pacemaker stores scheduler inputs.
    Bzip2,
    Gzip,
}

impl Packing {
    /// Detects the format from the first bytes.
    pub fn of(content: impl Read) -> io::Result<Self> {
        let mut head = Vec::new();
        content.take(4).read_to_end(&mut head)?;
        Ok(match head.as_slice() {
            [b'B', b'Z', b'h', b'1'..=b'9'] => Self::Bzip2,
            [0x1f, 0x8b, ..] => Self::Gzip,
            _ => Self::None,
        })
    }

    /// Compresses a text in this format.
    pub fn pack(self, text: String) -> io::Result<Vec<u8>> {
        match self {
            Self::None => Ok(text.into_bytes()),
            Self::Bzip2 => {
                let mut packed = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::default());
                packed.write_all(text.as_bytes())?;
                packed.finish()
            }
            Self::Gzip => {
                let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
                packed.write_all(text.as_bytes())?;
                packed.finish()
            }
        }
    }
}

fn unpacked(content: Vec<u8>, limit: usize) -> Result<Vec<u8>, TextError> {
    match Packing::of(&*content) {
        Ok(Packing::Bzip2) => return all_of(bzip2::read::MultiBzDecoder::new(&*content), limit),
        Ok(Packing::Gzip) => return all_of(flate2::read::MultiGzDecoder::new(&*content), limit),
        _ => {}
    }
    match content.as_slice() {
        [0xfd, b'7', b'z', b'X', b'Z', ..] => Err(TextError::Compression("xz")),
        [0x28, 0xb5, 0x2f, 0xfd, ..] => Err(TextError::Compression("zstd")),
        [b'P', b'K', 3, 4, ..] => Err(TextError::Compression("zip")),
        _ => Ok(content),
    }
}

fn all_of(source: impl Read, limit: usize) -> Result<Vec<u8>, TextError> {
    let mut text = Vec::new();
    let read = source.take(limit as u64 + 1).read_to_end(&mut text);
    read.map_err(|error| TextError::Damaged(error.to_string()))?;
    if text.len() > limit { Err(TextError::Large(limit >> 20)) } else { Ok(text) }
}

/// Detects the encoding to convert from. Returns `None` if the content is UTF-8 or declares no encoding.
fn encoding(content: &[u8]) -> Result<Option<&'static Encoding>, TextError> {
    match content {
        [0xff, 0xfe, ..] => return Ok(Some(UTF_16LE)),
        [0xfe, 0xff, ..] => return Ok(Some(UTF_16BE)),
        // UTF-16 without a byte order mark: detect it by two leading ASCII characters.
        [1..=0x7f, 0, 1..=0x7f, 0, ..] => return Ok(Some(UTF_16LE)),
        [0, 1..=0x7f, 0, 1..=0x7f, ..] => return Ok(Some(UTF_16BE)),
        _ => {}
    }
    let Some(label) = declared(content) else { return Ok(None) };
    let found = Encoding::for_label(label.as_bytes()).ok_or_else(|| TextError::Encoding(label.clone()))?;
    // A UTF-16 file that was saved again as UTF-8 keeps its old declaration.
    let is_plain = [UTF_8, UTF_16LE, UTF_16BE].contains(&found);
    Ok((!is_plain).then_some(found))
}

/// Returns the encoding named in a leading XML declaration.
fn declared(content: &[u8]) -> Option<String> {
    let head = content.get(..DECLARATION_BYTES).unwrap_or(content);
    let head = String::from_utf8_lossy(head.strip_prefix(b"<?xml")?);
    let (declaration, _) = head.split_once("?>")?;
    let value = declaration.split_once("encoding")?.1.trim_start().strip_prefix('=')?.trim_start();
    let quote = value.chars().next().filter(|quote| matches!(quote, '"' | '\''))?;
    Some(value[1..].split(quote).next()?.to_owned())
}

/// Makes a text safe to print on a terminal. Control characters other than tabs and line breaks are escaped, as in `\u{1b}`.
#[must_use]
pub fn printable(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for sign in text.chars() {
        if sign.is_control() && !"\t\n".contains(sign) {
            shown.extend(sign.escape_unicode());
        } else {
            shown.push(sign);
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    const XML: &str = "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<cib note=\"Köln\"/>\n";

    fn bzip2(text: &[u8]) -> Vec<u8> {
        let mut packed = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
        packed.write_all(text).expect("memory");
        packed.finish().expect("memory")
    }

    fn utf16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(order).collect()
    }

    #[test]
    fn one_text_is_read_in_all_the_forms_in_which_it_is_saved() {
        let latin = XML.replace("utf-8", "ISO-8859-1");
        let latin_bytes: Vec<u8> = latin.chars().map(|letter| u8::try_from(letter).expect("Latin")).collect();
        let marked = format!("\u{feff}{XML}");
        let today = &XML.replace("utf-8", "UTF-8");
        let forms = [
            (XML.as_bytes().to_vec(), XML),
            (Packing::Gzip.pack(XML.to_owned()).expect("memory"), XML),
            (Packing::Bzip2.pack(XML.to_owned()).expect("memory"), XML),
            ([bzip2(&XML.as_bytes()[..9]), bzip2(&XML.as_bytes()[9..])].concat(), XML),
            (utf16(&marked, u16::to_le_bytes), today),
            (utf16(&marked, u16::to_be_bytes), today),
            (utf16(XML, u16::to_le_bytes), today),
            (utf16(XML, u16::to_be_bytes), today),
            (latin_bytes.clone(), today),
            (bzip2(&latin_bytes), today),
            // The byte order mark is kept, because the parser handles it.
            (marked.clone().into_bytes(), marked.as_str()),
        ];
        for (at, (bytes, text)) in forms.into_iter().enumerate() {
            assert_eq!(plain(bytes).map(String::from_utf8), Ok(Ok(text.to_owned())), "form {at}");
        }
    }

    #[test]
    fn what_cannot_be_read_is_refused_with_its_cause() {
        let mut cut = bzip2(XML.as_bytes());
        cut.truncate(cut.len() / 2);
        let unknown = XML.replace("utf-8", "klingon").into_bytes();
        let cases = [
            (cut, "damaged"),
            (vec![0xfd, b'7', b'z', b'X', b'Z', 0], "compressed with xz"),
            (unknown, "unknown encoding: 'klingon'"),
            (vec![0xff, 0xfe, 0x00, 0xd8], "not in the encoding that it names: UTF-16LE"),
        ];
        for (bytes, expected) in cases {
            let message = plain(bytes).expect_err(expected).to_string();
            assert!(message.contains(expected), "{message}");
        }
    }

    #[test]
    fn a_small_file_that_unpacks_to_a_huge_one_is_refused() {
        let zeros = vec![b' '; 1 << 20];
        let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        for _ in 0..=Limits::DEFAULT.size_bytes >> 20 {
            packed.write_all(&zeros).expect("memory");
        }
        let packed = packed.finish().expect("memory");
        assert_eq!(plain(packed), Err(TextError::Large(256)));
    }
}
