//! Formats an alert as an email (RFC 5322) in 7-bit text.

use jiff::Timestamp;

use crate::AlertMessage;

/// Line length before a soft line break. One more encoded byte and the break still fit into 76 characters.
const LINE_CHARS: usize = 72;
/// Length at which an encoded word in a header is split. One more character can add up to 12.
const WORD_CHARS: usize = 40;

/// Returns the email, with `\n` as the line ending.
pub(super) fn compose(message: &AlertMessage, from: &str, to: &[String]) -> String {
    let time = i64::try_from(message.time_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    let domain = from.split_once('@').map_or("localhost", |(_, domain)| domain);
    let headers = [
        format!("From: Hafen <{from}>"),
        format!("To: {}", to.join(",\n ")),
        format!("Subject: {}", header(&message.subject)),
        format!("Date: {}", time.unwrap_or_default().strftime("%a, %d %b %Y %H:%M:%S +0000")),
        format!(
            "Message-ID: <{}@{domain}>",
            message.id.replace(|char: char| !char.is_ascii_alphanumeric(), "-")
        ),
        "Auto-Submitted: auto-generated".to_owned(),
        "MIME-Version: 1.0".to_owned(),
        "Content-Type: text/plain; charset=utf-8".to_owned(),
        "Content-Transfer-Encoding: quoted-printable".to_owned(),
    ];
    format!("{}\n\n{}", headers.join("\n"), quoted_printable(&message.body))
}

/// Encodes a header value as encoded words (RFC 2047), unless it is plain ASCII.
fn header(text: &str) -> String {
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~')) && !text.contains("=?") {
        return text.to_owned();
    }
    let (mut words, mut word) = (Vec::new(), String::new());
    for char in text.chars() {
        if word.len() >= WORD_CHARS {
            words.push(std::mem::take(&mut word));
        }
        if char.is_ascii_alphanumeric() {
            word.push(char);
        } else {
            word.extend(char.to_string().bytes().map(|byte| format!("={byte:02X}")));
        }
    }
    words.push(word);
    format!("=?UTF-8?Q?{}?=", words.join("?=\n =?UTF-8?Q?"))
}

fn quoted_printable(text: &str) -> String {
    let mut encoded = String::new();
    for line in text.lines() {
        let mut start = encoded.len();
        for byte in line.trim_end().bytes() {
            if encoded.len() - start >= LINE_CHARS {
                encoded += "=\n";
                start = encoded.len();
            }
            match byte {
                b' '..=b'~' if byte != b'=' => encoded.push(char::from(byte)),
                _ => encoded += &format!("={byte:02X}"),
            }
        }
        encoded.push('\n');
    }
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_stays_text() {
        assert_eq!(header("[a] b: c"), "[a] b: c");
        assert_eq!(header("ü\r\nBcc: x"), "=?UTF-8?Q?=C3=BC=0D=0ABcc=3A=20x?=");
        assert_eq!(quoted_printable("a=ü \nb"), "a=3D=C3=BC\nb\n");
        let mail = compose(
            &AlertMessage::test(&"港".repeat(99), "host1", 0, "t"),
            "a@example.org",
            &["root".into()],
        );
        assert!(mail.is_ascii() && mail.lines().all(|line| line.len() <= 76), "{mail}");
        assert!(mail.contains("\nDate: Thu, 01 Jan 1970 00:00:00 +0000\n"), "{mail}");
    }
}
