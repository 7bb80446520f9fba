//! Links in the Markdown files: each leads to a file and a heading, on GitHub and in the site that mdBook builds from `docs/`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use crate::common::root;

const INDEX: &str = "docs/README.md";
const SUMMARY: &str = "docs/SUMMARY.md";

/// The text of each Markdown file, by its path from the workspace's root.
type Pages = BTreeMap<String, String>;

fn pages() -> Pages {
    let mut found = Pages::new();
    let mut open = vec![String::new()];
    while let Some(folder) = open.pop() {
        for entry in fs::read_dir(root().join(&folder)).expect("a folder").flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.starts_with('.') || name == "target" || name == "node_modules" {
                continue;
            }
            if entry.file_type().expect("a file type").is_dir() {
                open.push(format!("{folder}{name}/"));
            } else if name.ends_with(".md") {
                found.insert(format!("{folder}{name}"), fs::read_to_string(entry.path()).expect("a page"));
            }
        }
    }
    found
}

/// Returns the lines outside code blocks. An indented block begins after an empty line, and not with a list item.
fn prose(text: &str) -> Vec<&str> {
    let mut lines = Vec::new();
    let mut is_fenced = false;
    let mut is_in_paragraph = false;
    for line in text.lines() {
        let trimmed = line.trim_start();
        let is_code = line.starts_with("    ") && !is_in_paragraph && !trimmed.starts_with("- ");
        if trimmed.starts_with("```") {
            is_fenced = !is_fenced;
        } else if !is_fenced && !is_code {
            is_in_paragraph = !trimmed.is_empty();
            lines.push(line);
        }
    }
    lines
}

/// Returns the targets of links, images and link definitions, except those with a scheme.
fn links(text: &str) -> Vec<String> {
    let mut found = Vec::new();
    for paragraph in prose(text).join("\n").split("\n\n") {
        let without_code: String = paragraph.split('`').step_by(2).collect();
        let mut starts: Vec<&str> = Vec::new();
        for opening in ["](", " href=\"", " src=\""] {
            starts.extend(without_code.split(opening).skip(1));
        }
        for line in without_code.lines().filter(|line| line.starts_with('[') && !line.starts_with("[^")) {
            starts.extend(line.split_once(']').and_then(|(_, rest)| rest.strip_prefix(": ")));
        }
        for start in starts {
            let target = start.split([')', '"', ' ', '\n']).next().unwrap_or("");
            if !target.contains(':') {
                found.push(target.to_owned());
            }
        }
    }
    found
}

/// Returns the anchor of a heading. GitHub and mdBook both drop punctuation and the targets of links, and turn spaces into hyphens.
fn slug(heading: &str) -> String {
    let mut parts = heading.trim().split("](");
    let mut text = parts.next().unwrap_or("").to_owned();
    for part in parts {
        text.push_str(part.split_once(')').map_or(part, |(_, rest)| rest));
    }
    text.retain(|one| one.is_alphanumeric() || matches!(one, ' ' | '-' | '_'));
    text.to_lowercase().replace(' ', "-")
}

/// Returns the anchors of all headings. A repeated one gets a number.
fn anchors(text: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for line in prose(text).into_iter().filter(|line| line.starts_with('#')) {
        let Some(heading) = line.trim_start_matches('#').strip_prefix(' ') else { continue };
        let plain = slug(heading);
        let mut anchor = plain.clone();
        let mut number = 0;
        while found.contains(&anchor) {
            number += 1;
            anchor = format!("{plain}-{number}");
        }
        found.insert(anchor);
    }
    found
}

/// Returns the file that a link on `page` leads to, or `None` if the link is absolute or passes a folder above `top`.
fn resolve(page: &str, link: &str, top: &str) -> Option<String> {
    let path = link.split('#').next().unwrap_or("");
    if path.is_empty() {
        return Some(page.to_owned());
    }
    if path.starts_with('/') {
        return None;
    }
    let mut parts: Vec<&str> = page.strip_prefix(top)?.split('/').collect();
    parts.pop();
    for part in path.split('/') {
        if part == ".." {
            parts.pop()?;
        } else if part != "." {
            parts.push(part);
        }
    }
    Some(format!("{top}{}", parts.join("/")))
}

/// Returns what is wrong with a link on `page`.
fn fault(pages: &Pages, page: &str, link: &str) -> Option<&'static str> {
    let is_in_book = page.starts_with("docs/");
    let Some(file) = resolve(page, link, if is_in_book { "docs/" } else { "" }) else {
        return Some("leaves the manual or the repository: name the file without a link");
    };
    if is_in_book && page != SUMMARY && (link.contains("README.md") || file == SUMMARY) {
        return Some("has no page of that name in the site");
    }
    let Some(text) = pages.get(&file) else {
        let path = root().join(&file);
        let exists = if is_in_book { path.is_file() } else { path.exists() };
        return (!exists).then_some("leads to no file");
    };
    let (_, anchor) = link.split_once('#')?;
    (!anchors(text).contains(anchor)).then_some("leads to no heading")
}

#[test]
fn every_link_leads_somewhere() {
    let pages = pages();
    let mut faults = Vec::new();
    for (page, text) in &pages {
        for link in links(text) {
            faults.extend(fault(&pages, page, &link).map(|reason| format!("{page}: {link} {reason}")));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[test]
fn the_summary_and_the_index_list_every_page() {
    let pages = pages();
    for list in [SUMMARY, INDEX] {
        let mut missing: BTreeSet<&str> = pages.keys().map(String::as_str).collect();
        missing.retain(|page| page.starts_with("docs/") && *page != SUMMARY && *page != list);
        for file in links(&pages[list]).iter().filter_map(|link| resolve(list, link, "docs/")) {
            missing.remove(file.as_str());
        }
        assert!(missing.is_empty(), "{list} does not list {missing:?}");
    }
}

#[test]
fn links_are_found_outside_code() {
    let text = "[a](a.md#b) `[c](c)` ![`d`](d.png \"D\") [e](https://e)\n\n    [f](f)\n\n```\n[g](g)\n```\n\n[h]: h.md\n";
    assert_eq!(links(text), ["a.md#b", "d.png", "h.md"]);
}

#[test]
fn broken_links_are_reported() {
    let page = "docs/tasks/a.md";
    let text = "# Start, `stop`\n## A [link](b.md) too\n## Start, stop\n```\n# Comment\n```\n";
    let pages = Pages::from([(page.to_owned(), text.to_owned())]);
    for link in ["a.md", "#start-stop", "./a.md#start-stop-1", "../tasks/a.md#a-link-too"] {
        assert_eq!(fault(&pages, page, link), None, "{link}");
    }
    for link in ["b.md", "#comment", "#start-stop-2", "../../Cargo.toml", "/a.md", "../README.md", "."] {
        assert!(fault(&pages, page, link).is_some(), "{link}");
    }
    assert_eq!(fault(&pages, "README.md", "Cargo.toml"), None);
}
