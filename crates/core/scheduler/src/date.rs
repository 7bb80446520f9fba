//! The subset of ISO 8601 dates and durations that rules use. Times without a zone are in UTC.

use jiff::SignedDuration;
use jiff::civil::{Date, ISOWeekDate, Weekday, date};

/// Seconds since 1970.
pub type Seconds = i64;

/// The calendar fields of a point in time, as `date_spec` compares them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fields {
    /// Gregorian year.
    pub year: i64,
    /// 1 to 12.
    pub month: i64,
    /// Day of the month, 1 to 31.
    pub monthday: i64,
    /// 0 to 23.
    pub hour: i64,
    /// 0 to 59.
    pub minute: i64,
    /// 0 to 59.
    pub second: i64,
    /// Day of the year, 1 to 366.
    pub yearday: i64,
    /// Monday is 1, Sunday is 7.
    pub weekday: i64,
    /// ISO week number, 1 to 53.
    pub week: i64,
    /// The year that the ISO week belongs to.
    pub weekyear: i64,
}

const DAY: Seconds = 86_400;
const EPOCH: Date = date(1970, 1, 1);

/// The calendar repeats after 400 years, with its weekdays. Pacemaker accepts years far beyond the 9999 of `jiff`, so a date is
/// split into a number of such cycles and a date near 1970.
const CYCLE_YEARS: i64 = 400;
const CYCLE_DAYS: i64 = 146_097;

/// Returns the year from 2000 to 2399 that has the same calendar, and the days from it to `year`.
fn equivalent_year(year: i64) -> (i16, i64) {
    let near = 2000 + year.rem_euclid(CYCLE_YEARS);
    (i16::try_from(near).unwrap_or_default(), (year - near) / CYCLE_YEARS * CYCLE_DAYS)
}

/// Returns the date from 1970 to 2369 with the same place in the calendar as `moment`, and the years from it to `moment`.
fn equivalent_date(moment: Seconds) -> (Date, i64) {
    let days = moment.div_euclid(DAY);
    let near = EPOCH.saturating_add(SignedDuration::from_secs(days.rem_euclid(CYCLE_DAYS) * DAY));
    (near, days.div_euclid(CYCLE_DAYS) * CYCLE_YEARS)
}

fn days_since_epoch(date: Date) -> i64 {
    date.duration_since(EPOCH).as_secs() / DAY
}

impl Fields {
    /// Returns the fields of a point in time, in UTC.
    #[must_use]
    pub fn of(moment: Seconds) -> Fields {
        let ((date, years), rest) = (equivalent_date(moment), moment.rem_euclid(DAY));
        let week = date.iso_week_date();
        Fields {
            year: years + i64::from(date.year()),
            month: date.month().into(),
            monthday: date.day().into(),
            hour: rest / 3600,
            minute: rest / 60 % 60,
            second: rest % 60,
            yearday: date.day_of_year().into(),
            weekday: week.weekday().to_monday_one_offset().into(),
            week: week.week().into(),
            weekyear: years + i64::from(week.year()),
        }
    }
}

/// Parses a leading integer as C's `scanf` does: whitespace is skipped, a sign is allowed, and at most `width` characters are
/// read. Returns the number and the remaining text.
fn number(text: &str, width: usize) -> Option<(i64, &str)> {
    let text = text.trim_ascii_start();
    let signed = usize::from(text.starts_with(['+', '-']));
    let digits = text.bytes().skip(signed).take(width.saturating_sub(signed)).take_while(u8::is_ascii_digit);
    let (number, rest) = text.split_at_checked(signed + digits.count())?;
    Some((number.parse::<i32>().ok()?.into(), rest))
}

/// Parses up to three numbers with the given widths and separators.
fn numbers(text: &str, widths: [usize; 3], between: [&str; 2]) -> Vec<i64> {
    let (mut found, mut rest) = (Vec::new(), text);
    for (at, width) in widths.into_iter().enumerate() {
        let Some((value, after)) = number(rest, width) else { break };
        found.push(value);
        let Some(after) = between.get(at).and_then(|between| after.strip_prefix(between)) else { break };
        rest = after;
    }
    found
}

const ANY_WIDTH: usize = 20;

/// Parses a date into days since 1970: `2023-11-14`, `20231114`, `2023-318` or `2023-W46-2`.
fn parse_day(text: &str) -> Option<i64> {
    let dashed = numbers(text, [ANY_WIDTH; 3], ["-", "-"]);
    let weekly = match dashed[..] {
        [year, month, day] => return civil_day(year, month, day),
        [year, day] if year > 0 => {
            return day_in(year, |year| {
                date(year, 1, 1).with().day_of_year(day.try_into().ok()?).build().ok()
            });
        }
        _ => numbers(text, [ANY_WIDTH; 3], ["-W", "-"]),
    };
    if let [year, week, day] = weekly[..] {
        let weekday = Weekday::from_monday_one_offset(day.try_into().ok()?).ok()?;
        return day_in(year, |year| {
            Some(ISOWeekDate::new(year, week.try_into().ok()?, weekday).ok()?.date())
        });
    }
    match numbers(text, [4, 2, 2], ["", ""])[..] {
        [year, month, day] => civil_day(year, month, day),
        _ => None,
    }
}

fn civil_day(year: i64, month: i64, day: i64) -> Option<i64> {
    day_in(year, |year| Date::new(year, month.try_into().ok()?, day.try_into().ok()?).ok())
}

/// Returns the days since 1970 of the date that `pick` chooses in a year after 0.
fn day_in(year: i64, pick: impl FnOnce(i16) -> Option<Date>) -> Option<i64> {
    let (near, shift) = equivalent_year(year);
    pick(near).filter(|_| year > 0).map(|date| days_since_epoch(date) + shift)
}

/// Parses a time of day into seconds: `22:13:20` or `221320`. Minutes and seconds are optional.
fn parse_clock(text: &str) -> Option<Seconds> {
    let mut found = numbers(text, [ANY_WIDTH; 3], [":", ":"]);
    if found.len() < 2 {
        found = numbers(text, [2; 3], ["", ""]);
    }
    let hour = *found.first()?;
    let (minute, second) = (found.get(1).copied().unwrap_or(0), found.get(2).copied().unwrap_or(0));
    let valid = (0..24).contains(&hour) && (0..60).contains(&minute) && (0..60).contains(&second);
    (valid || hour == 24 && minute == 0 && second == 0).then_some(hour * 3600 + minute * 60 + second)
}

/// Parses the UTC offset that follows a time of day after a space. As in Pacemaker, an offset attached directly to the time is
/// ignored.
fn parse_offset(clock: &str) -> Option<Seconds> {
    let zone = clock.split_once(' ').map_or("", |(_, zone)| zone).trim_ascii_start();
    match zone.bytes().next() {
        Some(b'-') => parse_clock(&zone[1..]).map(|offset| -offset),
        Some(b'+') => parse_clock(&zone[1..]),
        Some(b'0'..=b'9') => parse_clock(zone),
        _ => Some(0),
    }
}

/// Returns the UTC offset of a date in seconds east of UTC, or 0 if it has none.
#[must_use]
pub fn offset(text: &str) -> Seconds {
    let clock = text.split_once([' ', 'T']).map_or("", |(_, clock)| clock);
    parse_offset(clock).unwrap_or(0)
}

/// Parses a date with an optional time and zone. A time without a date refers to the day of `now`. Returns `None` if the text is
/// invalid.
#[must_use]
pub fn parse(text: &str, now: Seconds) -> Option<Seconds> {
    if text.split_once(' ').map_or(text, |(word, _)| word).eq_ignore_ascii_case("epoch") {
        return Some(0);
    }
    let (days, clock) = if let Some(clock) = text.strip_prefix('T') {
        (now.div_euclid(DAY), clock)
    } else if text.as_bytes().get(2) == Some(&b':') {
        (now.div_euclid(DAY), text)
    } else if text.starts_with(char::is_whitespace) {
        return None;
    } else {
        let clock = text.split_once([' ', 'T']).map_or("", |(_, clock)| clock);
        (parse_day(text)?, clock)
    };
    if clock.is_empty() || clock.starts_with(char::is_whitespace) {
        return Some(days * DAY);
    }
    Some(days * DAY + parse_clock(clock)? - parse_offset(clock)?)
}

/// A duration. The length of its months and years depends on when it starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CalendarSpan {
    pub years: i64,
    pub months: i64,
    /// Seconds, including the duration's weeks, days, hours and minutes.
    pub seconds: i64,
}

impl CalendarSpan {
    /// Returns `start` plus this duration.
    #[must_use]
    pub fn after(self, start: Seconds) -> Seconds {
        let (from, years) = equivalent_date(start);
        let year = (years + i64::from(from.year())).saturating_add(self.years);
        let months =
            year.saturating_mul(12).saturating_add(i64::from(from.month()) - 1).saturating_add(self.months);
        let (year, shift) = equivalent_year(months.div_euclid(12).clamp(-9999, 9999));
        let first = date(year, i8::try_from(months.rem_euclid(12)).unwrap_or_default() + 1, 1);
        let days = days_since_epoch(first) + shift + i64::from(from.day().min(first.days_in_month()) - 1);
        (days * DAY + start.rem_euclid(DAY)).saturating_add(self.seconds)
    }
}

/// Formats a duration for people, such as `1h30m`.
#[must_use]
pub fn readable(milliseconds: u64) -> String {
    let (seconds, rest) = (milliseconds / 1000, milliseconds % 1000);
    let mut words = String::new();
    for (unit, length, many) in [("d", 86_400, u64::MAX), ("h", 3600, 24), ("m", 60, 60)] {
        let count = seconds / length % many;
        if count > 0 {
            words.push_str(&format!("{count}{unit}"));
        }
    }
    match (seconds % 60, rest) {
        (0, 0) if words.is_empty() => "0s".to_owned(),
        (0, 0) => words,
        (seconds, 0) => format!("{words}{seconds}s"),
        (0, rest) => format!("{words}{rest}ms"),
        (seconds, rest) => format!("{words}{seconds}.{rest:03}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn days_from_civil(year: i16, month: i8, day: i8) -> i64 {
        days_since_epoch(date(year, month, day))
    }

    #[test]
    fn years_beyond_those_of_jiff() {
        assert_eq!(parse("0001-01-01", 0), Some(-62_135_596_800));
        assert_eq!(parse("10000-01-01", 0), Some(253_402_300_800));
        assert_eq!(parse("10000-366", 0), parse("10000-12-31", 0));
        assert_eq!(parse("10020-W53-7", 0), parse("10021-01-03", 0));
        assert_eq!(parse("10100-02-29", 0), None);
        for text in ["2023-300-1", "2023-1-300", "2023-70000", "2023-W300-1", "2023-W1-300", "0-W1-1"] {
            assert_eq!(parse(text, 0), None, "{text}");
        }
        let day = |moment| {
            let Fields { year, month, monthday, .. } = Fields::of(moment);
            (year, month, monthday)
        };
        assert_eq!(parse("2147483647-12-31", 0).map(day), Some((2_147_483_647, 12, 31)));
        assert_eq!(day(-1), (1969, 12, 31));
        assert_eq!(day(Seconds::MAX), (292_277_026_596, 12, 4));
        assert_eq!(day(Seconds::MIN), (-292_277_022_657, 1, 27));
    }

    #[test]
    fn extreme_durations_end_at_the_limits() {
        let years = |years| CalendarSpan { years, ..CalendarSpan::default() }.after(0);
        assert_eq!(years(100_000), days_from_civil(9999, 1, 1) * DAY);
        assert_eq!(years(-100_000), days_from_civil(-9999, 1, 1) * DAY);
        for limit in [i64::MIN, i64::MAX] {
            assert_eq!(CalendarSpan { years: limit, months: limit, seconds: limit }.after(limit), limit);
        }
    }

    /// The expected values are those of `iso8601 -d`.
    #[test]
    fn dates_in_their_forms() {
        let day = |year, month, day| days_from_civil(year, month, day) * 86_400;
        let at = |clock| Some(day(2023, 11, 14) + clock);
        let now = day(2026, 11, 25) + 5;
        for (text, moment) in [
            ("1970-01-02", Some(86_400)),
            ("2005-020T12:30", Some(day(2005, 1, 20) + 45_000)),
            ("2023-11-14 22:13:20", at(80_000)),
            ("2023-11-14T22:13:20+01:00", at(80_000)),
            ("2023-11-14 22:13:20 +01:00", at(76_400)),
            ("2023-11-14T22:13:20 -0130", at(85_400)),
            ("2023-11-14T22:13:20 01:00", at(76_400)),
            ("2023-11-14T22 +01:00", at(75_601)),
            ("20231114T221320", at(80_000)),
            ("2023-318", at(0)),
            ("2023-W46-2 10:00", at(36_000)),
            ("2023-11-14T24:00:00", at(86_400)),
            ("2023-11-14T22:13:20.5", at(80_000)),
            ("2023-11-14  22:13:20", at(0)),
            ("2023-11-14t22:13:20", at(0)),
            ("2023-1-1", Some(day(2023, 1, 1))),
            ("2023-11", Some(day(2023, 1, 11))),
            ("2020-W53-7", Some(day(2021, 1, 3))),
            ("22:13", Some(day(2026, 11, 25) + 79_980)),
            ("T2213", Some(day(2026, 11, 25) + 79_980)),
            ("epoch", Some(0)),
        ] {
            assert_eq!(parse(text, now), moment, "{text}");
        }
        for text in [
            "",
            "x",
            "yesterday",
            "2023",
            "2023318",
            "2023W462",
            "2023-W46",
            "2023-W53-1",
            "2023-02-30",
            "2023-366",
            "2023-13-01",
            "  2023-11-14",
            "2023/11/14",
            "-2023-11-14",
            "0000-01-01",
            "1700000000",
            "epochx",
            "2:13",
            "2023-11-14T25:00",
            "2023-11-14T22:60",
            "2023-11-14T24:00:01",
            "2023-11-14T22-13-20",
            "2023-11-14 x",
            "2023-11-14 T22:13",
            "2023-11-14T22:13:20 +25:00",
            "2023-11-14T22:13:20 +x",
            "99999999999-01-01",
        ] {
            assert_eq!(parse(text, now), None, "{text}");
        }
    }

    #[test]
    fn fields_of_a_moment() {
        let fields = Fields::of(days_from_civil(2010, 1, 3) * 86_400 + 3661);
        assert_eq!((fields.week, fields.weekyear, fields.weekday), (53, 2009, 7));
        assert_eq!((fields.hour, fields.minute, fields.second, fields.yearday), (1, 1, 1, 3));
    }

    #[test]
    fn a_month_after_the_last_of_january() {
        let start = days_from_civil(2024, 1, 31) * 86_400;
        let span = CalendarSpan { months: 1, ..CalendarSpan::default() };
        assert_eq!(span.after(start), days_from_civil(2024, 2, 29) * 86_400);
    }
}
