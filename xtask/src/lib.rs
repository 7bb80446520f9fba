//! Test: what holds for the workspace as a whole, in `tests/`: the direction of dependencies, hygiene of the sources, and `./dev`.

// Only for their features: see Cargo.toml.
use {once_cell as _, rand as _, serde as _};
