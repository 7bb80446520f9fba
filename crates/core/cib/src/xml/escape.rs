//! Escapes text for hand-built XML and HTML. Whole documents are serialized by `write.rs`, with Pacemaker's escapes.

/// Escapes text for an element's content.
#[must_use]
pub fn escaped_content(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    push(&mut escaped, text, false);
    escaped
}

/// Escapes text for an attribute value.
#[must_use]
pub fn escaped_value(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    push(&mut escaped, text, true);
    escaped
}

/// Appends text to `output`, escaped for an attribute value.
pub fn push_escaped_value(output: &mut String, text: &str) {
    push(output, text, true);
}

fn push(output: &mut String, text: &str, is_value: bool) {
    push_replaced(output, text, |byte| {
        Some(match byte {
            b'&' => "&amp;",
            b'<' => "&lt;",
            b'>' => "&gt;",
            b'"' if is_value => "&quot;",
            b'\n' if is_value => "&#10;",
            b'\t' if is_value => "&#9;",
            b'\r' if is_value => "&#13;",
            _ => return None,
        })
    });
}

/// Lookup table of markup and control characters, so that all other bytes are skipped quickly.
const MAY_BE_REPLACED: [bool; 256] = {
    let mut marks = [false; 256];
    let mut byte = 0;
    while byte < 128 {
        marks[byte] = byte < 0x20 || matches!(byte as u8, b'&' | b'<' | b'>' | b'"' | b'\'' | 0x7F);
        byte += 1;
    }
    marks
};

/// Appends text to `output`, and replaces the markup and control characters for which `replacement` returns a string.
pub(super) fn push_replaced(
    output: &mut String,
    text: &str,
    replacement: impl Fn(u8) -> Option<&'static str>,
) {
    let mut written = 0;
    for (at, byte) in text.bytes().enumerate() {
        if !MAY_BE_REPLACED[usize::from(byte)] {
            continue;
        }
        let Some(replacement) = replacement(byte) else { continue };
        output.push_str(&text[written..at]);
        output.push_str(replacement);
        written = at + 1;
    }
    output.push_str(&text[written..]);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_markup_is_made_of_is_escaped() {
        assert_eq!(escaped_value("a<b>&\"c\"\n\t\r é"), "a&lt;b&gt;&amp;&quot;c&quot;&#10;&#9;&#13; é");
        assert_eq!(escaped_content("a<b>&\"c\"\n é"), "a&lt;b&gt;&amp;\"c\"\n é");
        assert_eq!(escaped_value(""), "");
    }
}
