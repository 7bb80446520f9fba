//! The times of a schedule, and its retention.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;

const WEEKDAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
const UNITS: [(char, u64); 4] = [('d', 86_400), ('h', 3600), ('m', 60), ('s', 1)];
const INTERVAL_S: std::ops::RangeInclusive<u64> = 10..=366 * 86_400;
const PERIODS: [&str; 6] = ["last", "hourly", "daily", "weekly", "monthly", "yearly"];

/// Parses an interval such as `4h` or `7d` into seconds.
pub fn parse_interval(text: &str) -> Result<u64, String> {
    let seconds =
        |(unit, factor): &(char, u64)| text.strip_suffix(*unit)?.parse::<u64>().ok()?.checked_mul(*factor);
    let found = UNITS.iter().find_map(seconds).filter(|seconds| INTERVAL_S.contains(seconds));
    found.ok_or_else(|| {
        format!("{text:?} is not an interval. Give one such as 30m, 4h or 7d, of at most a year")
    })
}

/// The inverse of [`parse_interval`].
#[must_use]
pub fn format_interval(seconds: u64) -> String {
    let (unit, factor) =
        UNITS.into_iter().find(|(_, factor)| seconds.is_multiple_of(*factor)).unwrap_or(('s', 1));
    format!("{}{unit}", seconds / factor)
}

pub(super) fn time_zone(name: &str) -> Option<TimeZone> {
    if name == "UTC" { Some(TimeZone::UTC) } else { TimeZone::get(name).ok() }
}

fn local(seconds: u64, zone: &TimeZone) -> Option<jiff::civil::DateTime> {
    Some(zone.to_datetime(Timestamp::from_second(i64::try_from(seconds).ok()?).ok()?))
}

/// When a schedule runs: `02:00`, `sat,sun 02:00 14:00` or `every 4h`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Times {
    /// At hours and minutes of the local time. The days count from Monday, and none means all.
    At { days: BTreeSet<usize>, times: BTreeSet<(i8, i8)> },
    /// At multiples of this many seconds since the Unix epoch.
    Every(u64),
}

impl Default for Times {
    fn default() -> Self {
        Self::At { days: BTreeSet::new(), times: BTreeSet::from([(2, 0)]) }
    }
}

impl Times {
    /// Returns the first time after `after_s`. A time that daylight saving skips is an hour later, and one that it repeats counts once.
    pub(super) fn next(&self, after_s: u64, zone: &TimeZone) -> Option<u64> {
        let (days, times) = match self {
            Self::Every(seconds) => return (after_s.checked_div(*seconds)? + 1).checked_mul(*seconds),
            Self::At { days, times } => (days, times),
        };
        let is_chosen = |date: &Date| {
            days.is_empty()
                || usize::try_from(date.weekday().to_monday_zero_offset())
                    .is_ok_and(|day| days.contains(&day))
        };
        let dates = std::iter::successors(Some(local(after_s, zone)?.date()), |date| date.tomorrow().ok());
        dates.take(WEEKDAYS.len() + 1).filter(is_chosen).find_map(|date| {
            let moments = times.iter().filter_map(|(hour, minute)| {
                let time = jiff::civil::Time::new(*hour, *minute, 0, 0).ok()?;
                u64::try_from(zone.to_timestamp(date.to_datetime(time)).ok()?.as_second()).ok()
            });
            moments.filter(|moment| *moment > after_s).min()
        })
    }
}

impl FromStr for Times {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let lower = text.trim().to_ascii_lowercase();
        if let Some(interval) = lower.strip_prefix("every ") {
            return parse_interval(interval.trim()).map(Self::Every);
        }
        let wrong =
            || format!("{text:?} is not a time. Give one such as 02:00, 'sat,sun 02:00 14:00' or 'every 4h'");
        let (mut days, mut times) = (BTreeSet::new(), BTreeSet::new());
        let day = |name: &str| WEEKDAYS.iter().position(|day| *day == name).ok_or_else(wrong);
        for word in lower.split([' ', ',']).filter(|word| !word.is_empty()) {
            if let Some((hour, minute)) = word.split_once(':') {
                let number =
                    |text: &str, end: i8| text.parse().ok().filter(|number| (0..end).contains(number));
                times.insert(number(hour, 24).zip(number(minute, 60)).ok_or_else(wrong)?);
            } else if word != "daily" {
                let (first, last) = word.split_once('-').unwrap_or((word, word));
                let (first, last) = (day(first)?, day(last)?);
                days.extend((first..=first + (last + 7 - first) % 7).map(|day| day % 7));
            }
        }
        if times.is_empty() { Err(wrong()) } else { Ok(Self::At { days, times }) }
    }
}

impl fmt::Display for Times {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Every(seconds) => write!(formatter, "every {}", format_interval(*seconds)),
            Self::At { days, times } => {
                let days: Vec<&str> = days.iter().filter_map(|day| WEEKDAYS.get(*day).copied()).collect();
                let times: Vec<String> =
                    times.iter().map(|(hour, minute)| format!("{hour:02}:{minute:02}")).collect();
                formatter.write_str(format!("{} {}", days.join(","), times.join(" ")).trim_start())
            }
        }
    }
}

/// The backups that stay: the last few, and the newest one of each of the last hours, days, weeks, months and years that have one.
/// It counts backups and not their age, so neither a wrong clock nor a run of failures removes more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retention([u32; PERIODS.len()]);

impl Default for Retention {
    fn default() -> Self {
        Self([3, 0, 7, 4, 6, 0])
    }
}

impl Retention {
    /// Returns the times that stay. The newest always does, and so do those after `now_s`, which a wrong clock has dated.
    pub(super) fn kept(self, times: &BTreeSet<u64>, now_s: u64, zone: &TimeZone) -> BTreeSet<u64> {
        let mut kept: BTreeSet<u64> = times.iter().copied().filter(|time| *time > now_s).collect();
        kept.extend(times.range(..=now_s).rev().take(self.0[0].max(1) as usize));
        for (count, format) in self.0[1..].iter().zip(["%F %H", "%F", "%G %V", "%Y %m", "%Y"]) {
            let period = |time: u64| local(time, zone).map(|local| local.strftime(format).to_string());
            let mut seen = BTreeSet::new();
            kept.extend(
                times.range(..=now_s).rev().filter(|time| seen.insert(period(**time))).take(*count as usize),
            );
        }
        kept
    }
}

impl FromStr for Retention {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut counts = [0; PERIODS.len()];
        for part in text.split(',') {
            let parsed = part.trim().split_once('=').and_then(|(name, count)| {
                Some((PERIODS.iter().position(|period| *period == name)?, count.parse().ok()?))
            });
            let (at, count) = parsed.ok_or_else(|| {
                format!(
                    "{part:?} is not a retention. Write it like daily=7,weekly=4, with {}",
                    PERIODS.join(", ")
                )
            })?;
            counts[at] = count;
        }
        if counts == [0; PERIODS.len()] {
            Err("a retention must keep at least one backup".to_owned())
        } else {
            Ok(Self(counts))
        }
    }
}

impl fmt::Display for Retention {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = PERIODS.iter().zip(self.0).filter(|(_, count)| *count > 0);
        formatter
            .write_str(&parts.map(|(name, count)| format!("{name}={count}")).collect::<Vec<_>>().join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> u64 {
        u64::try_from(format!("{text}:00Z").parse::<Timestamp>().unwrap().as_second()).unwrap()
    }

    #[test]
    fn times_and_retentions_are_read_as_they_are_written() {
        for (typed, written) in [
            ("2:05", "02:05"),
            ("daily 02:30", "02:30"),
            ("Sat-Mon 14:00,02:00", "mon,sat,sun 02:00 14:00"),
            ("every 120m", "every 2h"),
        ] {
            assert_eq!(typed.parse::<Times>().unwrap().to_string(), written);
            assert_eq!(written.parse::<Times>(), typed.parse());
        }
        for wrong in
            ["", "mon", "24:00", "2:-1", "every 4", "every 0h", "every 99999999999999999d", "nightly"]
        {
            assert!(wrong.parse::<Times>().is_err(), "{wrong}");
        }
        assert_eq!(Retention::default().to_string().parse(), Ok(Retention::default()));
        assert!(["", "daily=0", "daily", "days=3"].iter().all(|wrong| wrong.parse::<Retention>().is_err()));
    }

    #[test]
    fn daylight_saving_neither_skips_nor_repeats_a_backup() {
        let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let next = |times: &str, after: &str| times.parse::<Times>().unwrap().next(at(after), &zone);
        assert_eq!(next("02:30", "2026-03-28T01:30"), Some(at("2026-03-29T01:30")));
        assert_eq!(next("02:30", "2026-10-24T00:30"), Some(at("2026-10-25T00:30")));
        assert_eq!(next("02:30", "2026-10-25T00:30"), Some(at("2026-10-26T01:30")));
        assert_eq!(next("sun 02:30", "2026-10-25T00:30"), Some(at("2026-11-01T01:30")));
        assert_eq!(next("every 4h", "2026-10-25T04:00"), Some(at("2026-10-25T08:00")));
    }

    #[test]
    fn a_retention_counts_backups_whatever_the_clock_shows() {
        let days = ["01-30T02", "01-31T02", "02-01T02", "02-02T02", "02-02T14"]
            .map(|day| at(&format!("2026-{day}:00")));
        let future = at("2040-01-01T00:00");
        let kept = |retention: &str, now: &str| {
            let times = days.into_iter().chain([future]).collect();
            Vec::from_iter(retention.parse::<Retention>().unwrap().kept(&times, at(now), &TimeZone::UTC))
        };
        assert_eq!(kept("daily=2", "2026-02-03T00:00"), [days[2], days[4], future]);
        assert_eq!(kept("last=2,monthly=2", "2039-01-01T00:00"), [days[1], days[3], days[4], future]);
        assert_eq!(kept("weekly=2", "2026-02-03T00:00"), [days[2], days[4], future]);
        assert_eq!(kept("last=1", "2001-01-01T00:00").len(), 6);
    }
}
