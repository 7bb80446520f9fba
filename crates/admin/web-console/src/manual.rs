//! Serves the manual under `/manual/`, without a log-in. It is the site that mdBook builds and the package installs.
//!
//! The first request reads the whole folder into memory. So no path of a request reaches the file system, and slow clients share
//! one copy of each file. An upgrade of the package restarts the console.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use axum::body::Bytes;
use axum::http::{StatusCode, header};
use axum::response::{Html, IntoResponse, Response};
use tokio::sync::OnceCell;

const FOLDER: &str = "/usr/share/doc/hafen/html";
/// Size limit of all files together.
const BYTES_MAXIMUM: u64 = 32 << 20;

/// mdBook needs inline scripts. `sandbox` gives them an origin of their own: the browser sends no session cookie with their
/// requests, and keeps them out of the console's pages. Never add `allow-same-origin`.
const POLICY: &str = "sandbox allow-scripts; default-src 'none'; script-src 'self' 'unsafe-inline'; \
     style-src 'self' 'unsafe-inline'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The content of each file, by its path below the folder.
type Files = BTreeMap<String, Bytes>;

/// Serves the file `name`, which is the path of the request after `/manual/`.
pub(crate) async fn serve(name: &str) -> Response {
    static FILES: OnceCell<Files> = OnceCell::const_new();
    match FILES.get_or_try_init(load).await {
        Ok(files) => reply(files, name),
        Err(error) => unavailable(&error),
    }
}

async fn load() -> io::Result<Files> {
    tokio::task::spawn_blocking(|| read(Path::new(FOLDER), BYTES_MAXIMUM)).await.map_err(io::Error::other)?
}

/// Reads the regular files below `root`, and follows no symbolic link in it. Fails if they have more than `bytes_left` bytes.
fn read(root: &Path, mut bytes_left: u64) -> io::Result<Files> {
    // A folder that dpkg has left empty must not be cached.
    std::fs::metadata(root.join("index.html"))?;
    let mut files = Files::new();
    let mut folders = vec![String::new()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(root.join(&folder))? {
            let entry = entry?;
            let name = format!("{folder}{}", entry.file_name().to_string_lossy());
            let metadata = entry.metadata()?;
            if metadata.is_dir() {
                folders.push(format!("{name}/"));
            } else if metadata.is_file() {
                bytes_left = bytes_left.checked_sub(metadata.len()).ok_or(io::ErrorKind::FileTooLarge)?;
                files.insert(name, Bytes::from(std::fs::read(entry.path())?));
            }
        }
    }
    Ok(files)
}

fn reply(files: &Files, name: &str) -> Response {
    let name = if name.is_empty() { "index.html" } else { name };
    let Some(bytes) = files.get(name) else {
        return notice("The manual has no such page", "<a href=\"/manual/\">Open the index</a>.");
    };
    let kind = match name.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        Some("png") => "image/png",
        Some("jpg") => "image/jpeg",
        Some("webp") => "image/webp",
        _ => "text/plain; charset=utf-8",
    };
    ([(header::CONTENT_TYPE, kind), (header::CONTENT_SECURITY_POLICY, POLICY)], bytes.clone()).into_response()
}

fn unavailable(error: &io::Error) -> Response {
    if error.kind() == io::ErrorKind::NotFound {
        let hint =
            "Install the package hafen, and check that no path-exclude option of dpkg leaves the folder out.";
        return notice("The manual is not installed on this host", &format!("{FOLDER} is missing. {hint}"));
    }
    notice("The manual cannot be read", &format!("{FOLDER}: {}.", error.kind()))
}

/// Builds the page for a file that cannot be served. Both arguments are HTML.
fn notice(title: &str, text: &str) -> Response {
    let page = format!("<!doctype html><html lang=\"en\"><title>{title}</title><h1>{title}</h1><p>{text}");
    (StatusCode::NOT_FOUND, Html(page)).into_response()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use futures_util::FutureExt;

    use super::*;

    /// Makes a folder with a manual of 10 bytes in `html`, and a file beside that.
    fn fixture() -> tempfile::TempDir {
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::create_dir_all(folder.path().join("html/css")).expect("a folder");
        for (name, text) in [("html/index.html", "index"), ("html/css/a.css", "style"), ("secret", "no")] {
            std::fs::write(folder.path().join(name), text).expect("a file");
        }
        folder
    }

    fn text(response: Response) -> String {
        let bytes = axum::body::to_bytes(response.into_body(), usize::MAX).now_or_never();
        String::from_utf8(bytes.expect("a ready body").expect("a body").to_vec()).expect("UTF-8")
    }

    #[test]
    fn files_are_served_in_a_sandbox() {
        let folder = fixture();
        let files = read(&folder.path().join("html"), BYTES_MAXIMUM).expect("the manual");
        for (name, kind, content) in [("", "text/html", "index"), ("css/a.css", "text/css", "style")] {
            let response = reply(&files, name);
            assert_eq!(response.status(), StatusCode::OK);
            assert!(response.headers()[header::CONTENT_TYPE].as_bytes().starts_with(kind.as_bytes()));
            let policy = response.headers()[header::CONTENT_SECURITY_POLICY].to_str().expect("ASCII");
            assert!(policy.starts_with("sandbox allow-scripts; default-src 'none';"), "{policy}");
            assert_eq!(text(response), content);
        }
    }

    #[test]
    fn nothing_outside_the_folder_is_served() {
        let folder = fixture();
        let (root, secret) = (folder.path().join("html"), folder.path().join("secret"));
        symlink(&secret, root.join("link")).expect("a link");
        symlink(folder.path(), root.join("up")).expect("a link");
        let files = read(&root, BYTES_MAXIMUM).expect("the manual");
        let absolute = secret.to_str().expect("UTF-8");
        for name in ["../secret", "css/../../secret", "%2e%2e/secret", absolute, "link", "up/secret", "css"] {
            assert_eq!(reply(&files, name).status(), StatusCode::NOT_FOUND, "{name}");
        }
    }

    #[test]
    fn the_size_is_limited() {
        let folder = fixture();
        let root = folder.path().join("html");
        assert!(read(&root, 10).is_ok());
        let error = read(&root, 9).expect_err("too large");
        assert!(text(unavailable(&error)).contains("file too large"));
    }

    #[test]
    fn a_missing_manual_is_explained() {
        let folder = fixture();
        for name in ["missing", "html/css"] {
            let error = read(&folder.path().join(name), BYTES_MAXIMUM).expect_err("no manual");
            assert!(text(unavailable(&error)).contains("not installed"), "{name}");
        }
    }
}
