//! Hygiene of the sources: leftover markers, allowed `unsafe`, file and line lengths, first doc lines.

use std::collections::BTreeMap;

use crate::common::sources;

/// No file may grow past this; those that are longer today may only shrink.
const FILE_LINES_MAXIMUM: usize = 500;
/// Tests and agents' meta-data with their documents aside, no line is longer.
const LINE_CHARACTERS_MAXIMUM: usize = 180;
/// Files that are longer than the maximum, with their lengths: a ratchet.
const LONG_FILES: [(&str, usize); 0] = [];

#[test]
fn no_leftover_markers() {
    let markers = [concat!("TO", "DO"), concat!("FIX", "ME"), concat!("#[ig", "nore")];
    for (name, text) in sources() {
        for (number, line) in text.lines().enumerate() {
            for marker in markers {
                assert!(!line.contains(marker), "{name}:{}: {marker}", number + 1);
            }
        }
    }
}

#[test]
fn unsafe_lives_in_one_crate() {
    for (name, text) in sources() {
        let allowed = name.starts_with("crates/host/sys/") || name.starts_with("xtask/");
        for (number, line) in text.lines().enumerate() {
            let code = line.split("//").next().unwrap_or("");
            let uses =
                code.contains("unsafe {") || code.contains("unsafe fn") || code.contains("unsafe impl");
            assert!(allowed || !uses, "{name}:{}: unsafe", number + 1);
        }
    }
}

#[test]
fn files_and_lines_stay_short() {
    let mut too_long = Vec::new();
    for (name, text) in sources() {
        let limit =
            LONG_FILES.iter().find(|(file, _)| *file == name).map_or(FILE_LINES_MAXIMUM, |(_, lines)| *lines);
        let lines = text.lines().count();
        too_long
            .extend((lines > limit).then(|| format!("{name} has {lines} lines, and {limit} are allowed")));
        let is_test = name.contains("/tests") || name.ends_with("tests.rs") || name.ends_with("metadata.rs");
        let code = text.lines().take_while(|line| !line.starts_with("mod tests {"));
        for (number, line) in code.enumerate().filter(|_| !is_test) {
            let length = line.chars().count();
            if length > LINE_CHARACTERS_MAXIMUM {
                too_long.push(format!("{name}:{} has {length} characters", number + 1));
            }
        }
    }
    assert!(too_long.is_empty(), "{}", too_long.join("\n"));
}

#[test]
fn every_crate_says_whether_it_is_pure() {
    for (name, text) in sources() {
        let is_root = name.ends_with("src/lib.rs") && name.starts_with("crates/");
        if is_root {
            let first = text.lines().next().unwrap_or("");
            let first_word = first.to_lowercase();
            let said = ["pure", "shell", "test"]
                .iter()
                .any(|kind| first_word.trim_start_matches("//! ").trim_start_matches('`').starts_with(kind));
            assert!(said, "{name} begins with `{first}`");
        }
    }
}

/// Each test binary is linked on its own, and again after every edit below it.
#[test]
fn a_crate_has_few_test_binaries() {
    let mut binaries: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (name, _) in sources() {
        if let Some((package, path)) = name.split_once("/tests/")
            && !package.contains("/src")
            && path.split_once('/').is_none_or(|(_, file)| file == "main.rs")
        {
            binaries.entry(package.to_owned()).or_default().push(path.to_owned());
        }
    }
    assert!(binaries.contains_key("crates/core/node"));
    for (package, roots) in binaries {
        let allowed = if package == "crates/admin/cli" { 2 } else { 1 };
        assert!(roots.len() <= allowed, "{package} has the test binaries {roots:?}: add a module instead");
    }
}

/// The compiler ignores a file that no `mod` names, so its tests would never run.
#[test]
fn every_test_file_is_a_module() {
    let all: BTreeMap<String, String> = sources().into_iter().collect();
    for name in all.keys().filter(|name| name.contains("/tests/") && !name.ends_with("/main.rs")) {
        let module = name.trim_end_matches(".rs").trim_end_matches("/mod");
        let (folder, module) = module.rsplit_once('/').expect("a folder");
        let parents = ["/main.rs", "/mod.rs", ".rs"].map(|end| all.get(&format!("{folder}{end}")));
        let is_declared = parents.iter().flatten().any(|text| text.contains(&format!("mod {module};")));
        let is_binary = folder.ends_with("/tests") && !folder.contains("/src");
        assert!(is_declared || is_binary, "no `mod {module};` declares {name}");
    }
}

/// A test that decides by itself to skip is counted as passed.
#[test]
fn tests_skip_in_one_way() {
    let is_exempt =
        |name: &str| name.starts_with("crates/testing/test-support/") || name.starts_with("xtask/");
    for (name, text) in sources().into_iter().filter(|(name, _)| !is_exempt(name)) {
        let text = text.to_lowercase();
        for sign in ["\"ci\")", "(\"skipped:", "../../shared"] {
            assert!(!text.contains(sign), "{name}: `{sign}`: use hafen_test_support");
        }
    }
}
