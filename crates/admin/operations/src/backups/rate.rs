//! Bandwidth limits, as users type them.

/// The prefixes, each with its binary and its decimal factor.
const PREFIXES: [(char, f64, f64); 3] =
    [('k', 1024.0, 1e3), ('m', 1_048_576.0, 1e6), ('g', 1_073_741_824.0, 1e9)];
/// restic counts in KiB/s.
const BYTES_PER_SECOND: std::ops::RangeInclusive<f64> = 1024.0..=1e12;

/// Parses a rate such as `500K`, `50 MB/s` or `100Mbit/s` into bytes per second. M and MiB count in powers of 1024,
/// MB and bits in powers of 1000. Only 0 needs no unit, because other programs read a bare number as KiB/s or as MiB/s.
pub fn parse_rate(text: &str) -> Result<u64, String> {
    let wrong = || "expected a rate of at least 1KiB/s, such as 500K, 50MB/s or 100Mbit/s".to_owned();
    let text = text.trim();
    let (digits, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let digits = digits.trim();
    let number: f64 = digits.parse().map_err(|_| wrong())?;
    if number == 0.0 {
        return Ok(0);
    }
    if unit.is_empty() {
        return Err(format!("a rate needs a unit. Give {digits}K for KiB/s, or {digits}M for MiB/s"));
    }
    let (prefix, binary, decimal) = PREFIXES
        .into_iter()
        .find(|(prefix, ..)| unit.starts_with([*prefix, prefix.to_ascii_uppercase()]))
        .ok_or_else(wrong)?;
    let rest = unit.strip_suffix("/s").unwrap_or(unit).get(1..).unwrap_or_default();
    // Mb/s is the usual spelling of megabits, but mb/s is only MB/s in lower case.
    let is_bits =
        rest == "bps" || rest.eq_ignore_ascii_case("bit") || rest == "b" && !unit.starts_with(prefix);
    let factor = match rest.to_ascii_lowercase().as_str() {
        _ if is_bits => decimal / 8.0,
        "b" | "bps" => decimal,
        "" | "i" | "ib" => binary,
        _ => return Err(wrong()),
    };
    let rate = number * factor;
    if BYTES_PER_SECOND.contains(&rate) { Ok(rate as u64) } else { Err(wrong()) }
}

/// Formats bytes per second, with at most one decimal.
#[must_use]
pub fn format_rate(bytes: u64) -> String {
    let units = [(30, "GiB"), (20, "MiB")];
    let (shift, unit) = units.into_iter().find(|(shift, _)| bytes >> shift > 0).unwrap_or((10, "KiB"));
    let number = format!("{:.1}", bytes as f64 / f64::from(1_u32 << shift));
    format!("{} {unit}/s", number.trim_end_matches(".0"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_read_as_people_type_them() {
        for (typed, shown) in [
            ("20K", "20 KiB/s"),
            ("500 KB/s", "488.3 KiB/s"),
            ("50MB/s", "47.7 MiB/s"),
            ("50mb/s", "47.7 MiB/s"),
            ("1.5MiB/s", "1.5 MiB/s"),
            ("1g", "1 GiB/s"),
            ("100Mbit/s", "11.9 MiB/s"),
            ("100Mb/s", "11.9 MiB/s"),
            ("100mbps", "11.9 MiB/s"),
        ] {
            assert_eq!(parse_rate(typed).map(format_rate).as_deref(), Ok(shown), "{typed}");
        }
        assert_eq!(parse_rate("0"), Ok(0));
        assert_eq!((parse_rate("20MB/s"), parse_rate("20M")), (Ok(20_000_000), Ok(20 << 20)));
        assert!(parse_rate("50000").is_err_and(|why| why.contains("needs a unit")));
        for wrong in ["", "M", "-1M", "5MB/h", "1kbit", "99999G", "5é", "inf"] {
            assert!(parse_rate(wrong).is_err(), "{wrong}");
        }
    }
}
