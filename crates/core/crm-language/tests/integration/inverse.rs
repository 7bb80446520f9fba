//! Tests on generated configurations that converting text to a CIB and a CIB to text are inverses.

use crate::common::generate::Dialect;
use crate::common::shape::shape;
use crate::common::{EMPTY, difference, generate, make, shown};

/// Number of configurations per test run.
const CONFIGURATIONS: u64 = 1500;

fn there_and_back(seed: u64) -> Result<(), String> {
    let text = generate::text(seed, Dialect::Whole);
    let first = make(EMPTY, &text).map_err(|errors| format!("{errors}\n{text}"))?;
    let printed = shown(&first);
    let second = make(EMPTY, &printed).map_err(|errors| format!("{errors}\n{printed}"))?;
    let again = shown(&second);
    if again != printed {
        return Err(difference("the text", ["first", "again"], &printed, &again));
    }
    let [one, other] = [&first, &second].map(|cib| shape(cib).join("\n"));
    if one != other {
        return Err(difference("the CIB", ["first", "again"], &one, &other));
    }
    Ok(())
}

#[test]
fn what_is_shown_makes_the_same() {
    let mut failures = Vec::new();
    for seed in 0..CONFIGURATIONS {
        if let Err(errors) = there_and_back(seed) {
            failures.push(format!("== seed {seed}: {errors}"));
        }
    }
    let total = failures.len();
    failures.truncate(5);
    assert!(failures.is_empty(), "{}\n{total} of {CONFIGURATIONS} differ", failures.join("\n"));
}
