//! Parsers for configuration values: booleans, scores and durations.

use std::fmt;

/// Parses a boolean in any of Pacemaker's spellings, ignoring case: `true`, `on`, `yes`, `y`, `1` and `false`, `off`, `no`, `n`,
/// `0`.
pub fn parse_boolean(text: &str) -> Option<bool> {
    let is = |spellings: [&str; 5]| spellings.iter().any(|spelling| text.eq_ignore_ascii_case(spelling));
    if is(["true", "on", "yes", "y", "1"]) {
        Some(true)
    } else if is(["false", "off", "no", "n", "0"]) {
        Some(false)
    } else {
        None
    }
}

/// A score between minus and plus [`Score::INFINITY`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Score(i32);

impl Score {
    /// The value of `INFINITY`: 1,000,000.
    pub const INFINITY: Score = Score(1_000_000);
    pub const MINUS_INFINITY: Score = Score(-1_000_000);

    /// Creates a score, clamped to plus or minus infinity.
    pub fn new(value: i64) -> Score {
        Score(value.clamp(-1_000_000, 1_000_000) as i32)
    }

    pub fn value(self) -> i32 {
        self.0
    }

    /// Parses a score: an integer, `INFINITY`, `+INFINITY` or `-INFINITY`. As in Pacemaker, larger numbers are clamped to
    /// infinity, and text after the number is ignored (`1.5` is 1). The aliases `red`, `yellow` and `green` depend on cluster
    /// properties, and are not accepted here.
    pub fn parse(text: &str) -> Option<Score> {
        match text {
            "INFINITY" | "+INFINITY" => return Some(Score::INFINITY),
            "-INFINITY" => return Some(Score::MINUS_INFINITY),
            _ => {}
        }
        let text = text.trim_start();
        let (digits, _) = split_number(text.strip_prefix(['+', '-']).unwrap_or(text));
        if digits.is_empty() {
            return None;
        }
        let magnitude = digits.parse::<i64>().unwrap_or(i64::MAX);
        Some(Score::new(if text.starts_with('-') { -magnitude } else { magnitude }))
    }

    /// Whether a text is a score without trailing characters.
    pub fn is_well_formed(text: &str) -> bool {
        let (digits, rest) = split_number(text.strip_prefix(['+', '-']).unwrap_or(text));
        matches!(text, "INFINITY" | "+INFINITY" | "-INFINITY") || !digits.is_empty() && rest.is_empty()
    }

    /// Whether the score is plus infinity.
    pub fn is_infinite(self) -> bool {
        self == Score::INFINITY
    }
}

/// Splits a text into its leading digits and the rest.
fn split_number(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()))
}

impl std::ops::Add for Score {
    type Output = Score;

    /// Adds scores. Minus infinity takes precedence over plus infinity, and both over finite scores.
    fn add(self, other: Score) -> Score {
        if self == Score::MINUS_INFINITY || other == Score::MINUS_INFINITY {
            return Score::MINUS_INFINITY;
        }
        if self == Score::INFINITY || other == Score::INFINITY {
            return Score::INFINITY;
        }
        Score::new(i64::from(self.0) + i64::from(other.0))
    }
}

impl fmt::Display for Score {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Score::INFINITY => formatter.write_str("INFINITY"),
            Score::MINUS_INFINITY => formatter.write_str("-INFINITY"),
            Score(value) => write!(formatter, "{value}"),
        }
    }
}

/// Parses a timeout into milliseconds. The number is in seconds unless a unit follows: `us`, `usec`, `ms`, `msec`, `s`, `sec`,
/// `m`, `min`, `h` or `hr`, in any case. Whitespace around the number is allowed, and a fraction is ignored. The timeout may be
/// negative, which has a meaning for some properties.
pub fn parse_timeout_ms(text: &str) -> Option<i64> {
    let text = text.trim_ascii();
    let (sign, unsigned) = match text.strip_prefix('-') {
        Some(rest) => (-1, rest),
        None => (1, text.strip_prefix('+').unwrap_or(text)),
    };
    let (digits, mut rest) = split_number(unsigned);
    if let Some(fraction) = rest.strip_prefix('.') {
        rest = split_number(fraction).1;
    }
    let number = sign * digits.parse::<i64>().ok()?;
    let (factor, divisor) = match rest.trim_ascii().to_ascii_lowercase().as_str() {
        "us" | "usec" => (1, 1000),
        "ms" | "msec" => (1, 1),
        "" | "s" | "sec" => (1000, 1),
        "m" | "min" => (60_000, 1),
        "h" | "hr" => (3_600_000, 1),
        _ => return None,
    };
    Some(number.saturating_mul(factor) / divisor)
}

/// Parses a duration into milliseconds: a non-negative timeout, or an ISO 8601 duration such as `PT1M30S`. As in Pacemaker, a
/// month is 30 days, a year is 365 days, and hours and seconds need no `T`.
pub fn parse_duration_ms(text: &str) -> Option<u64> {
    let text = text.trim_ascii();
    match text.strip_prefix('P') {
        Some(rest) => parse_iso_duration(rest),
        None => parse_timeout_ms(text).and_then(|milliseconds| u64::try_from(milliseconds).ok()),
    }
}

/// Whether a time has a fraction other than zero, which the parsers drop: `2.5m` is read as `2m`.
pub fn has_fraction(text: &str) -> bool {
    text.split_once('.').is_some_and(|(_, rest)| split_number(rest).0.bytes().any(|digit| digit != b'0'))
}

fn parse_iso_duration(text: &str) -> Option<u64> {
    const DAY_SECONDS: u64 = 86_400;
    let mut seconds: u64 = 0;
    let mut rest = text;
    let mut in_time = false;
    let mut parts = 0;
    while !rest.is_empty() {
        if let Some(after) = rest.strip_prefix('T') {
            if in_time || after.is_empty() {
                return None;
            }
            (in_time, rest) = (true, after);
            continue;
        }
        let end = rest.find(|c: char| !c.is_ascii_digit())?;
        let number: u64 = rest[..end].parse().ok()?;
        let unit = match (rest.as_bytes()[end], in_time) {
            (b'Y', false) => 365 * DAY_SECONDS,
            (b'M', false) => 30 * DAY_SECONDS,
            (b'W', false) => 7 * DAY_SECONDS,
            (b'D', false) => DAY_SECONDS,
            (b'H', _) => 3600,
            (b'M', true) => 60,
            (b'S', _) => 1,
            _ => return None,
        };
        seconds = seconds.checked_add(number.checked_mul(unit)?)?;
        rest = &rest[end + 1..];
        parts += 1;
    }
    (parts > 0).then(|| seconds.checked_mul(1000)).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn booleans() {
        for (text, value) in [
            ("true", Some(true)),
            ("Y", Some(true)),
            ("1", Some(true)),
            ("OFF", Some(false)),
            ("n", Some(false)),
            ("2", None),
            ("", None),
        ] {
            assert_eq!(parse_boolean(text), value, "{text}");
        }
    }

    #[test]
    fn scores() {
        for (text, value) in [
            ("0", Some(0)),
            ("+5", Some(5)),
            ("-5", Some(-5)),
            ("INFINITY", Some(1_000_000)),
            ("+INFINITY", Some(1_000_000)),
            ("-INFINITY", Some(-1_000_000)),
            ("2000000", Some(1_000_000)),
            ("-99999999999999999999", Some(-1_000_000)),
            ("", None),
            ("-", None),
            ("1.5", Some(1)),
            ("x1", None),
            ("infinity", None),
        ] {
            assert_eq!(Score::parse(text).map(Score::value), value, "{text}");
        }
        assert_eq!(Score::INFINITY + Score::MINUS_INFINITY, Score::MINUS_INFINITY);
        assert_eq!(Score::INFINITY + Score::new(-5), Score::INFINITY);
        assert_eq!(Score::new(999_999) + Score::new(999_999), Score::INFINITY);
        assert_eq!((Score::new(-3) + Score::new(1)).to_string(), "-2");
    }

    #[test]
    fn times() {
        for (text, value) in [
            ("10", Some(10_000)),
            (" 10 s ", Some(10_000)),
            ("10ms", Some(10)),
            ("2500us", Some(2)),
            ("1min", Some(60_000)),
            ("2h", Some(7_200_000)),
            ("PT1M", Some(60_000)),
            ("P1DT1H1S", Some(90_001_000)),
            ("P1W", Some(604_800_000)),
            ("P1M", Some(2_592_000_000)),
            ("0", Some(0)),
            ("-1", None),
            ("P", None),
            ("PT", None),
            ("P10S", Some(10_000)),
            ("1.5s", Some(1000)),
            ("10 MS", Some(10)),
            ("PT1.5S", None),
            ("1e3", None),
            ("1d", None),
            ("s", None),
            ("", None),
            ("P99999999999999999999D", None),
        ] {
            assert_eq!(parse_duration_ms(text), value, "{text}");
        }
        assert_eq!(parse_timeout_ms("-1"), Some(-1000));
        assert_eq!(parse_timeout_ms("9223372036854775807h"), Some(i64::MAX));
    }
}
