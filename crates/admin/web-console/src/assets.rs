//! Serves the static files of the web UI. They are built from `ui/` and embedded in the executable.
//! The output of `./dev pages` is committed, so that `cargo build` needs no Node.js.
//!
//! `ui/` is Svelte with strict TypeScript. In `ui/src`, `model/` has the logic, which is tested without a browser, `*.svelte.ts` holds
//! state, and `parts/`, `forms/` and `pages/` render. `schema.d.ts` is generated from `openapi.json`, and that from this crate.

use std::sync::LazyLock;

use axum::http::header::{CACHE_CONTROL, ETAG, IF_NONE_MATCH};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Redirect, Response};

use crate::answers::{ApiError, RefusalCode};
use crate::server::{CONTENT_SECURITY_POLICY, file};

/// Path, content type and content of a file.
type Asset = (&'static str, &'static str, &'static [u8]);

/// All files of the folder `pages`, listed by `build.rs`.
const ASSETS: &[Asset] = include!(concat!(env!("OUT_DIR"), "/assets.rs"));

/// Identifies this build of the pages. File names are fixed, so an open page must reload before it loads a chunk of another build.
pub(crate) static BUILD: LazyLock<String> = LazyLock::new(|| {
    let tags: String = ASSETS.iter().map(|(.., bytes)| digest(bytes)).collect();
    digest(tags.as_bytes())
});

fn digest(bytes: &[u8]) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, bytes);
    digest.as_ref().iter().take(12).map(|byte| format!("{byte:02x}")).collect()
}

/// The separate document that shows a VM's serial port or screen.
const CONSOLE: &str = "/console.html";

/// Serves a static file. Other paths outside `/api/`, `/assets/` and `/manual/` get `index.html`, which does the routing in the browser.
pub(crate) async fn serve(method: Method, uri: Uri, headers: HeaderMap) -> Response {
    let path = uri.path();
    if path.starts_with("/api/") {
        return ApiError::new(StatusCode::NOT_FOUND, RefusalCode::NotFound, "There is no such route")
            .into_response();
    }
    if !matches!(method, Method::GET | Method::HEAD) {
        return StatusCode::NOT_FOUND.into_response();
    }
    if path == "/manual" {
        return Redirect::temporary("/manual/").into_response();
    }
    if let Some(name) = path.strip_prefix("/manual/") {
        return crate::manual::serve(name).await;
    }
    let find = |path: &str| ASSETS.iter().find(|(own, ..)| *own == path);
    let found = find(path);
    if found.is_none() && path.starts_with("/assets/") {
        return StatusCode::NOT_FOUND.into_response();
    }
    let Some((_, kind, bytes)) = found.or_else(|| find("/index.html")) else {
        return StatusCode::NOT_FOUND.into_response();
    };
    let tag = format!("\"{}\"", digest(bytes));
    let is_known = headers.get(IF_NONE_MATCH).is_some_and(|known| known.as_bytes() == tag.as_bytes());
    let mut response = if is_known { StatusCode::NOT_MODIFIED.into_response() } else { file(kind, bytes) };
    if path == CONSOLE {
        // Relax the policy: the terminal creates inline styles, and the VM's page embeds this document in a frame.
        let policy = CONTENT_SECURITY_POLICY
            .replace("style-src 'self'", "style-src 'self' 'unsafe-inline'")
            .replace("frame-ancestors 'none'", "frame-ancestors 'self'");
        if let Ok(policy) = HeaderValue::from_str(&policy) {
            response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, policy);
        }
    }
    // The browser may cache the file, but must revalidate it.
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    if let Ok(tag) = HeaderValue::from_str(&tag) {
        response.headers_mut().insert(ETAG, tag);
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_built_file_is_embedded() {
        let built =
            std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/pages/assets")).expect("the folder");
        for entry in built.map(|entry| entry.expect("an entry")) {
            let path = format!("/assets/{}", entry.file_name().to_string_lossy());
            let embedded = ASSETS.iter().find(|(own, ..)| *own == path).map(|(.., bytes)| bytes.to_vec());
            assert!(embedded == std::fs::read(entry.path()).ok(), "{path}");
        }
    }
}
