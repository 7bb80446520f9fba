//! Parses and formats the time at which the constraint of a manual move expires.

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Span, Timestamp};

/// The reason why a text is not a valid expiry time.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UntilError {
    /// The text is neither a duration nor a date.
    #[error(
        "'{0}' is no time: give a duration (90m, 2h, 1d, PT1H30M) or a date (2026-12-31, 2026-12-31 18:00)"
    )]
    Form(String),
    /// The time is not in the future.
    #[error("'{0}' is not in the future")]
    Past(String),
    /// The time is beyond the year 9999.
    #[error("'{0}' is too far away")]
    TooFar(String),
}

/// Formats seconds since the Unix epoch as the CIB's date expressions do: `2026-11-22 17:44:58Z`.
pub fn format_until(seconds: i64) -> Option<String> {
    let timestamp = Timestamp::from_second(seconds).ok()?;
    Some(timestamp.strftime("%Y-%m-%d %H:%M:%SZ").to_string())
}

/// Parses an expiry time: a duration from `now`, or a date, which is in UTC unless it has an offset. `now` and the result are in
/// seconds since the Unix epoch.
pub fn parse_until(text: &str, now: i64) -> Result<i64, UntilError> {
    let text = text.trim();
    let end = parse_date(text).or_else(|| parse_duration(text, now));
    let end = end.ok_or_else(|| UntilError::Form(text.to_owned()))?;
    if end <= now {
        return Err(UntilError::Past(text.to_owned()));
    }
    format_until(end).map(|_| end).ok_or_else(|| UntilError::TooFar(text.to_owned()))
}

/// Parses an ISO 8601 date, which is in UTC unless it has an offset.
fn parse_date(text: &str) -> Option<i64> {
    if let Ok(timestamp) = text.parse::<Timestamp>() {
        return Some(timestamp.as_second());
    }
    let date: DateTime = text.parse().ok()?;
    Some(date.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp().as_second())
}

/// Parses a duration in ISO 8601 (`P1D`, `PT1H`) or short form (`90m`, `1h 30m`), and adds it to `now`. Months and years follow
/// the calendar.
fn parse_duration(text: &str, now: i64) -> Option<i64> {
    if text.starts_with(['-', '+']) {
        return None;
    }
    if let Ok(span) = text.parse::<Span>() {
        let begin = Timestamp::from_second(now).ok()?.to_zoned_datetime(TimeZone::UTC);
        return Some(begin.checked_add(span).ok()?.timestamp().as_second());
    }
    let duration: SignedDuration = text.parse().ok()?;
    now.checked_add(duration.as_secs())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-11-22 16:44:58 UTC
    const NOW: i64 = 1_795_365_898;

    #[test]
    fn an_end_is_written_as_the_tools_write_it() {
        assert_eq!(format_until(NOW).as_deref(), Some("2026-11-22 16:44:58Z"));
        assert_eq!(format_until(i64::MAX), None);
    }

    #[test]
    fn durations_and_dates_are_read() {
        let cases = [
            ("PT1H", "2026-11-22 17:44:58Z"),
            ("P1D", "2026-11-23 16:44:58Z"),
            ("P1M", "2026-12-22 16:44:58Z"),
            ("90m", "2026-11-22 18:14:58Z"),
            ("1h 30m", "2026-11-22 18:14:58Z"),
            ("2d", "2026-11-24 16:44:58Z"),
            ("2026-12-31", "2026-12-31 00:00:00Z"),
            ("2026-12-31 18:00", "2026-12-31 18:00:00Z"),
            ("2026-12-31T18:00:00+02:00", "2026-12-31 16:00:00Z"),
            ("2026-12-31 18:00:00Z", "2026-12-31 18:00:00Z"),
        ];
        for (text, end) in cases {
            let seconds = parse_until(text, NOW).expect(text);
            assert_eq!(format_until(seconds).as_deref(), Some(end), "{text}");
        }
    }

    #[test]
    fn what_is_no_future_time_is_refused() {
        for text in ["", "soon", "-1h", "12", "2026-13-01", "PT", "1h,"] {
            assert_eq!(parse_until(text, NOW), Err(UntilError::Form(text.into())), "{text}");
        }
        for text in ["2020-01-01", "PT0S", "0s"] {
            assert_eq!(parse_until(text, NOW), Err(UntilError::Past(text.into())), "{text}");
        }
    }
}
