//! Parses and formats sizes as users type them.

/// Parses a size such as `512`, `4G`, `1.5 GiB` or `20gb` into MiB. All units are powers of 1024, and the default is MiB.
pub fn parse_mib(text: &str) -> Result<u64, String> {
    let lower = text.trim().to_ascii_lowercase();
    let (number, unit) = lower.split_at(lower.find(char::is_alphabetic).unwrap_or(lower.len()));
    let factor: Option<u64> = match unit {
        "" | "m" | "mb" | "mi" | "mib" => Some(1),
        "g" | "gb" | "gi" | "gib" => Some(1 << 10),
        "t" | "tb" | "ti" | "tib" => Some(1 << 20),
        _ => None,
    };
    let (whole, fraction) = number.trim().split_once('.').unwrap_or((number.trim(), ""));
    let mib = || {
        let scale = 10_u64.checked_pow(u32::try_from(fraction.len()).ok()?)?;
        let mib = format!("{whole}{fraction}").parse::<u64>().ok()?.checked_mul(factor?)?.div_ceil(scale);
        (mib <= u64::from(u32::MAX)).then_some(mib)
    };
    mib().ok_or_else(|| "expected a size such as 512M, 4G or 1.5T".to_owned())
}

/// Formats a size in GiB if that is exact, and otherwise in MiB.
pub fn format_mib(mib: u64) -> String {
    if mib > 0 && mib.is_multiple_of(1024) { format!("{} GiB", mib / 1024) } else { format!("{mib} MiB") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_read_as_people_type_them() {
        for (text, mib) in [("512", 512), ("4G", 4096), (" 1.5 GiB", 1536), ("20gb", 20480), ("1T", 1 << 20)]
        {
            assert_eq!(parse_mib(text), Ok(mib));
        }
        for text in ["", "G", "-1G", "1,5G", "4X", "99999999999999999999G"] {
            assert!(parse_mib(text).is_err(), "{text}");
        }
    }
}
