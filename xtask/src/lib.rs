//! Test: what holds for the workspace as a whole, in `tests/`: the direction of dependencies, hygiene of the sources, and `./dev`.
