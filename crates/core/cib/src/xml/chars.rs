//! The characters that XML allows in documents and in names.

/// Whether XML 1.0 allows the character in a document.
pub(super) fn is_allowed(c: char) -> bool {
    !matches!(c, '\0'..='\u{8}' | '\u{B}' | '\u{C}' | '\u{E}'..='\u{1F}' | '\u{FFFE}' | '\u{FFFF}')
}

fn is_name_start(c: char) -> bool {
    matches!(c, 'a'..='z' | 'A'..='Z' | '_' | ':'
        | '\u{C0}'..='\u{D6}' | '\u{D8}'..='\u{F6}' | '\u{F8}'..='\u{2FF}' | '\u{370}'..='\u{37D}'
        | '\u{37F}'..='\u{1FFF}' | '\u{200C}'..='\u{200D}' | '\u{2070}'..='\u{218F}' | '\u{2C00}'..='\u{2FEF}'
        | '\u{3001}'..='\u{D7FF}' | '\u{F900}'..='\u{FDCF}' | '\u{FDF0}'..='\u{FFFD}' | '\u{10000}'..='\u{EFFFF}')
}

fn is_name_char(c: char) -> bool {
    is_name_start(c)
        || matches!(c, '-' | '.' | '0'..='9' | '\u{B7}' | '\u{300}'..='\u{36F}' | '\u{203F}'..='\u{2040}')
}

/// Whether a text can be the name of an element or attribute.
pub fn is_name(text: &str) -> bool {
    let mut chars = text.chars();
    chars.next().is_some_and(is_name_start) && chars.all(is_name_char)
}

/// Whether a byte is XML's white space.
pub(super) fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\n' | b'\r')
}

/// Replaces every character that XML does not allow with U+FFFD.
pub(super) fn sanitized(text: &str) -> std::borrow::Cow<'_, str> {
    if first_forbidden(text).is_none() {
        return text.into();
    }
    text.chars().map(|c| if is_allowed(c) { c } else { '\u{FFFD}' }).collect::<String>().into()
}

/// Whether a text is only printable ASCII. Checks eight bytes at a time.
fn is_plain(bytes: &[u8]) -> bool {
    const LOWEST: u64 = u64::from_le_bytes([b' '; 8]);
    const HIGH_BITS: u64 = u64::from_le_bytes([0x80; 8]);
    // A byte below 0x20 borrows in the subtraction, which may flag its neighbours too. That only sends the text to the slow path.
    let odd = |word: &[u8; 8]| {
        let word = u64::from_le_bytes(*word);
        (word | word.wrapping_sub(LOWEST)) & HIGH_BITS
    };
    let Some(last) = bytes.last_chunk::<8>() else {
        return bytes.iter().fold(true, |plain, byte| plain & (b' '..0x80).contains(byte));
    };
    let (words, _) = bytes.as_chunks::<8>();
    words.iter().fold(odd(last), |found, word| found | odd(word)) == 0
}

/// The offset of the first character that XML does not allow, and its code.
pub(super) fn first_forbidden(source: &str) -> Option<(usize, u32)> {
    let bytes = source.as_bytes();
    if is_plain(bytes) {
        return None;
    }
    let control = |byte: u8| byte < 0x20 && !matches!(byte, b'\t' | b'\n' | b'\r');
    let mut start = 0;
    for chunk in bytes.chunks(4096) {
        // No early exit inside a chunk, so that the compiler can vectorize the loop.
        if chunk.iter().fold(false, |found, byte| found | control(*byte)) {
            let offset = start + chunk.iter().position(|byte| control(*byte))?;
            return Some((offset, u32::from(bytes[offset])));
        }
        start += chunk.len();
    }
    let mut from = 0;
    while let Some(found) = memchr::memchr(0xEF, &bytes[from..]) {
        let offset = from + found;
        if let [0xEF, 0xBF, last @ (0xBE | 0xBF)] = bytes[offset..(offset + 3).min(bytes.len())] {
            return Some((offset, 0xFF40 + u32::from(last)));
        }
        from = offset + 1;
    }
    None
}
