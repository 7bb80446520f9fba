//! Samples the host's load average.

use std::fs;
use std::time::Duration;

use hafen_node::api::Input;

/// Interval of the samples. The node accepts a load level after two matching ones.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(15);

/// Reads the one-minute load average and the CPU count. `None` if either is unavailable.
pub(super) fn read() -> Option<Input> {
    let text = fs::read_to_string("/proc/loadavg").ok()?;
    let cores = std::thread::available_parallelism().ok()?;
    Some(Input::Load {
        load_hundredths: hundredths(text.split_whitespace().next()?)?,
        cores: u32::try_from(cores.get()).ok()?,
    })
}

/// Parses a decimal as hundredths: `1.25` gives 125.
fn hundredths(number: &str) -> Option<u64> {
    let (whole, part) = number.split_once('.')?;
    let part: u64 = part.get(..2)?.parse().ok()?;
    whole.parse::<u64>().ok()?.checked_mul(100)?.checked_add(part)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_load_average_is_parsed() {
        assert_eq!((hundredths("1.25"), hundredths("10.09")), (Some(125), Some(1009)));
        assert_eq!((hundredths("x"), hundredths("1.x"), hundredths("1.2")), (None, None, None));
        assert!(matches!(read(), Some(Input::Load { cores: 1.., .. })));
    }
}
