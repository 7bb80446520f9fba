//! The name of a run: `628`, or `storm-628`.

use std::fmt;
use std::str::FromStr;

const STORM: &str = "storm-";

/// What a run is drawn from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Seed {
    /// A storm has a few kinds of faults, again and again within minutes. Other runs have all kinds, spread over an hour.
    pub storm: bool,
    /// What the dice begin with.
    pub number: u64,
}

impl Seed {
    /// So many seeds of the same kind, from this one on.
    pub fn range(self, count: u64) -> impl Iterator<Item = Seed> {
        (self.number..self.number.saturating_add(count)).map(move |number| Seed { number, ..self })
    }
}

impl From<u64> for Seed {
    fn from(number: u64) -> Seed {
        Seed { storm: false, number }
    }
}

impl fmt::Display for Seed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}", if self.storm { STORM } else { "" }, self.number)
    }
}

impl FromStr for Seed {
    type Err = String;

    fn from_str(text: &str) -> Result<Seed, String> {
        let number = text.strip_prefix(STORM).unwrap_or(text).parse();
        let number = number.map_err(|_| format!("'{text}' is no seed, such as 628 or {STORM}628"))?;
        Ok(Seed { storm: text.starts_with(STORM), number })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_reads_what_it_writes() {
        for text in ["1", "storm-628"] {
            assert_eq!(text.parse::<Seed>().map(|seed| seed.to_string()), Ok(text.to_owned()));
        }
        for text in ["", "storm-", "storm", "-1", "1-storm"] {
            assert!(text.parse::<Seed>().is_err_and(|error| error.contains("such as")), "{text}");
        }
    }
}
