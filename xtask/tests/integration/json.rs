//! Checks that `docs/reference/json.md` documents each field of an event, a status and a problem.

use std::collections::BTreeSet;
use std::path::Path;

/// The names of the public fields of a source file's structs, except those that are never serialized.
fn fields(path: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(path).expect("a source file");
    let text = text.replace("#[serde(skip)]\n    pub ", "");
    let lines = text.lines().filter_map(|line| line.strip_prefix("    pub "));
    let names = lines.filter_map(|line| line.split_once(": ")).map(|(name, _)| name);
    names.filter(|name| !name.contains([' ', '('])).map(str::to_owned).collect()
}

/// Converts the name of a variant to its serialized form.
fn kebab_case(name: &str) -> String {
    let words = name
        .chars()
        .flat_map(|letter| letter.is_ascii_uppercase().then_some('-').into_iter().chain([letter]));
    words.skip(1).collect::<String>().to_ascii_lowercase()
}

/// The OpenAPI description does not list the fixes, so their TypeScript type is written by hand.
#[test]
fn the_console_knows_every_fix() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("a workspace");
    let part = |file: &str, start: &str, end: &str| {
        let text = std::fs::read_to_string(root.join(file)).expect("a source file");
        text.split_once(start).and_then(|(_, rest)| rest.split_once(end)).expect("the type Fix").0.to_owned()
    };
    let rust = part("crates/core/fix/src/lib.rs", "pub enum Fix {", "\n}");
    let names = rust.lines().filter_map(|line| line.strip_prefix("    ")?.split([' ', ',', '(']).next());
    let variants = names.filter(|name| name.starts_with(char::is_uppercase) && *name != "Other");
    let variants: BTreeSet<String> = variants.map(kebab_case).collect();
    let typescript = part("ui/src/model/types.ts", "export type Fix =", "\n\n");
    let mirrored: BTreeSet<String> = typescript.split('\'').skip(1).step_by(2).map(str::to_owned).collect();
    assert!(variants.len() > 10, "{variants:?}");
    assert_eq!(variants, mirrored);
}

#[test]
fn every_field_that_programs_read_is_documented() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("a workspace");
    let manual = std::fs::read_to_string(root.join("docs/reference/json.md")).expect("the manual");
    for file in [
        "crates/core/api/src/event.rs",
        "crates/core/api/src/report.rs",
        "crates/admin/operations/src/problems.rs",
    ] {
        let fields = fields(&root.join(file));
        assert!(fields.len() > 10, "{file} has moved");
        for field in fields.iter().filter(|field| *field != "status") {
            assert!(
                manual.contains(&format!("`{field}`")),
                "{field} of {file} is missing in docs/reference/json.md"
            );
        }
    }
}
