//! Shell: what all command lines share at a terminal: printing, confirmations, signals, and the full screen's connection.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

pub mod guard;
pub mod interrupt;
pub mod print;
pub mod screen;

/// Describes the caller (a user or an agent, and the applet) for the change history.
pub fn origin(applet: &str) -> String {
    match std::env::var("OCF_RESOURCE_INSTANCE") {
        Ok(resource) if !resource.is_empty() => format!("agent of {resource}: {applet}"),
        _ => {
            let user = std::env::var("SUDO_USER").or_else(|_| std::env::var("USER"));
            format!("{}: {applet}", user.unwrap_or_else(|_| "root".to_owned()))
        }
    }
}
