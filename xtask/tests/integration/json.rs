//! What programs read is documented: each field of an event, a status and a problem stands in `JSON.md`.

use std::path::Path;

/// The names of the public fields of a source file's structs.
fn fields(path: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(path).expect("a source file");
    let lines = text.lines().filter_map(|line| line.strip_prefix("    pub "));
    let names = lines.filter_map(|line| line.split_once(": ")).map(|(name, _)| name);
    names.filter(|name| !name.contains([' ', '('])).map(str::to_owned).collect()
}

#[test]
fn every_field_that_programs_read_is_documented() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("a workspace");
    let manual = std::fs::read_to_string(root.join("JSON.md")).expect("the manual");
    for file in [
        "crates/core/api/src/event.rs",
        "crates/core/api/src/report.rs",
        "crates/admin/operations/src/problems.rs",
    ] {
        let fields = fields(&root.join(file));
        assert!(fields.len() > 10, "{file} has moved");
        for field in fields.iter().filter(|field| *field != "status") {
            assert!(manual.contains(&format!("`{field}`")), "{field} of {file} is missing in JSON.md");
        }
    }
}
