//! Generates the table of the embedded files from the folder `pages`, which `./dev pages` writes.
#![allow(clippy::disallowed_methods, reason = "a build script")]

use std::error::Error;
use std::fmt::Write;
use std::path::Path;

fn content_type(name: &str) -> Option<&'static str> {
    Some(match name.rsplit_once('.')?.1 {
        "html" => "text/html; charset=utf-8",
        "js" => "text/javascript; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "woff2" => "font/woff2",
        "svg" => "image/svg+xml",
        _ => return None,
    })
}

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=pages");
    let mut paths = vec!["/index.html".to_owned(), "/console.html".to_owned()];
    for entry in std::fs::read_dir("pages/assets")? {
        paths.push(format!("/assets/{}", entry?.file_name().to_string_lossy()));
    }
    paths.sort();
    let mut table = "&[\n".to_owned();
    for path in paths {
        let kind = content_type(&path).ok_or_else(|| format!("pages{path} has no known content type"))?;
        let file = format!(r#"concat!(env!("CARGO_MANIFEST_DIR"), "/pages", {path:?})"#);
        writeln!(table, "({path:?}, {kind:?}, include_bytes!({file})),")?;
    }
    std::fs::write(Path::new(&std::env::var("OUT_DIR")?).join("assets.rs"), table + "]\n")?;
    Ok(())
}
