//! The guard that all command-line changes to a running cluster pass through. It previews a change before it is applied. If the
//! change interrupts a running resource or removes protection, a user at a terminal must confirm it.

use std::io::{IsTerminal, Write};
use std::sync::{Mutex, PoisonError};

use hafen_analysis::{Consequence, Preview};
use hafen_cib::acl::User;
use hafen_cib::{Cib, Element, Version};
use hafen_operations::{Consent, Danger, danger, named_parts};

use super::interrupt;

/// Limit of lines shown for each kind of effect.
pub const LINES_MAXIMUM: usize = 50;

/// Limit of resources named in one line.
const NAMES_MAXIMUM: usize = 10;

/// The guard's settings for a command.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GuardSettings {
    /// Whether to assume yes instead of asking.
    pub yes: bool,
    /// Whether maintenance mode may end even if a lost host is then fenced.
    pub is_forced: bool,
    /// Whether to print interruptions on standard error when there is no terminal. Pacemaker's tools stay silent there.
    pub warns_without_terminal: bool,
    /// The resources that the command names. Interrupting them is intended, and needs no confirmation.
    pub named: Vec<String>,
}

/// The guard's current settings for all tools in this process.
static SETTINGS: Mutex<GuardSettings> = Mutex::new(GuardSettings {
    yes: false,
    is_forced: false,
    warns_without_terminal: false,
    named: Vec::new(),
});

/// Installs settings for this process until the returned value is dropped.
#[must_use]
pub fn install_settings(guard_settings: GuardSettings) -> SettingsScope {
    let mut present = SETTINGS.lock().unwrap_or_else(PoisonError::into_inner);
    SettingsScope(std::mem::replace(&mut *present, guard_settings))
}

/// Marks resources as named by the command, until the returned value is dropped. `is_forced` also implies yes.
#[must_use]
pub fn acting_on<'a>(resources: impl IntoIterator<Item = &'a str>, is_forced: bool) -> SettingsScope {
    let guard_settings = present();
    let named = resources.into_iter().map(str::to_owned).collect();
    install_settings(GuardSettings {
        yes: guard_settings.yes || is_forced,
        is_forced: guard_settings.is_forced || is_forced,
        named,
        ..guard_settings
    })
}

/// Returns the user who runs this process, with the current group memberships.
pub fn caller() -> User {
    let (users, uid) = (hafen_sys::UserDatabase::default(), rustix::process::geteuid().as_raw());
    let entry = users.user_with_id(uid);
    let gids = Vec::from_iter(
        std::iter::once(rustix::process::getegid().as_raw()).chain(entry.as_ref().map(|entry| entry.gid)),
    );
    let name = entry.map_or_else(|| uid.to_string(), |entry| entry.name);
    User { groups: users.groups_with(&name, &gids), name }
}

/// Holds the previous settings, and restores them when dropped.
pub struct SettingsScope(GuardSettings);

impl Drop for SettingsScope {
    fn drop(&mut self) {
        *SETTINGS.lock().unwrap_or_else(PoisonError::into_inner) = std::mem::take(&mut self.0);
    }
}

/// Whether a user can be asked: standard input and standard error are both terminals.
#[must_use]
pub fn at_terminal() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

/// Asks a yes/no question at the terminal.
#[must_use]
pub fn ask_yes_no(question: &str) -> bool {
    eprint!("{question} (y/n) ");
    let _ = std::io::stderr().flush();
    let mut answer = String::new();
    let read = interrupt::while_asking(|| std::io::stdin().read_line(&mut answer));
    if !answer.ends_with('\n') {
        eprintln!();
    }
    read.is_ok() && matches!(answer.trim(), "y" | "Y" | "yes")
}

/// Confirms an inherently dangerous action. Returns `true` without asking if yes is assumed or there is no terminal.
pub fn agrees(question: &str) -> bool {
    present().yes || !at_terminal() || ask_yes_no(question)
}

fn present() -> GuardSettings {
    SETTINGS.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

/// A [`Consent`] that previews a change to a running cluster and asks the user at the terminal.
#[derive(Clone, Debug, Default)]
pub struct TerminalConsent(Option<GuardSettings>);

impl TerminalConsent {
    /// Creates one with fixed settings.
    #[must_use]
    pub fn with(guard_settings: GuardSettings) -> Self {
        Self(Some(guard_settings))
    }

    /// Creates one that uses this process's settings at the time of each change.
    pub fn as_the_tools() -> Self {
        Self(None)
    }

    fn guard_settings(&self) -> GuardSettings {
        self.0.clone().unwrap_or_else(present)
    }
}

impl Consent for TerminalConsent {
    fn warn(&self, text: &str) {
        eprintln!("warning: {text}");
    }

    fn is_asked(&self) -> bool {
        !is_silent(&self.guard_settings())
    }

    fn agrees(&mut self, before: &Cib, preview: &Preview) -> bool {
        permits(before, preview, &self.guard_settings())
    }

    fn accepts(&self, danger: Danger) -> bool {
        self.guard_settings().yes || !at_terminal() || ask_yes_no(&format!("{} Go on?", danger.as_str()))
    }

    fn may_fence(&self) -> bool {
        self.guard_settings().is_forced
    }

    fn user(&self) -> Option<User> {
        (!rustix::process::geteuid().is_root()).then(caller)
    }
}

/// Whether the guard would neither ask nor print, so that no preview is needed.
fn is_silent(guard_settings: &GuardSettings) -> bool {
    !guard_settings.warns_without_terminal && (guard_settings.yes || !at_terminal())
}

fn permits(before: &Cib, preview: &Preview, guard_settings: &GuardSettings) -> bool {
    let Some(danger) = danger(preview, &named_parts(before, &guard_settings.named)) else {
        // Print the warnings. A start or move that has to wait would otherwise seem to have done nothing.
        if !guard_settings.named.is_empty() {
            preview.warnings.iter().take(LINES_MAXIMUM).for_each(|warning| eprintln!("warning: {warning}"));
        }
        return true;
    };
    lines(preview).iter().for_each(|line| eprintln!("{line}"));
    guard_settings.yes || !at_terminal() || ask_yes_no(&format!("{} Go on?", danger.as_str()))
}

/// Returns an error text if the file was saved before the latest changes, and so should not replace the configuration.
#[must_use]
pub fn is_older(file: Element<'_>, present: &Cib) -> Option<String> {
    // A CIB fragment or a hand-written CIB may have no version.
    file.attribute("epoch").filter(|_| file.name() == "cib")?;
    is_before(Version::of(file), present)
}

/// Like `is_older`, for a file that was saved at version `saved`.
pub fn is_before(saved: Version, present: &Cib) -> Option<String> {
    let of = |version: Version| (version.admin_epoch, version.epoch);
    let ((admin, epoch), (own_admin, own_epoch)) = (of(saved), of(present.version()));
    ((admin, epoch) < (own_admin, own_epoch)).then(|| {
        format!(
            "this file is older than the present configuration (version {admin}.{epoch} against {own_admin}.{own_epoch}): what \
             was changed since then would be lost"
        )
    })
}

/// Formats a preview, one line for each effect.
#[must_use]
pub fn lines(preview: &Preview) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    let stranded: Vec<&str> = preview.leaves_nowhere().map(|idle| idle.resource.as_str()).collect();
    if preview.is_last_host && !stranded.is_empty() {
        let (first, more) = stranded.split_at(stranded.len().min(NAMES_MAXIMUM));
        let more = if more.is_empty() { String::new() } else { format!(" and {} more", more.len()) };
        let stop = if stranded.len() == 1 { "stops" } else { "stop" };
        lines.push(format!("No host is left to run resources: {}{more} {stop}", first.join(", ")));
    }
    let mut add = |title: &str, found: Vec<String>| {
        if found.is_empty() {
            return;
        }
        lines.push(title.to_owned());
        let more = found.len().saturating_sub(LINES_MAXIMUM);
        lines.extend(found.into_iter().take(LINES_MAXIMUM).map(|line| format!("  {line}")));
        if more > 0 {
            lines.push(format!("  and {more} more"));
        }
    };
    let mark = |one: &Consequence| if one.interrupts { "! " } else { "  " };
    let consequences = preview.consequences.iter().map(|one| format!("{}{one}", mark(one))).collect();
    add("Effects of this change (! interrupts a running resource):", consequences);
    // If no host is left, every resource would give the same reasons.
    let idle = preview.idle.iter().filter(|_| !preview.is_last_host);
    add("These resources would not run:", idle.map(ToString::to_string).collect());
    add("This removes protection:", preview.gaps.iter().map(ToString::to_string).collect());
    add("Warnings:", preview.warnings.clone());
    lines
}

#[cfg(test)]
mod tests {
    use hafen_analysis::UnplacedResource;

    use super::*;

    fn stop(subject: &str) -> Consequence {
        Consequence {
            effect: hafen_analysis::ConsequenceKind::Resource(hafen_scheduler::Verb::Stop),
            subject: subject.into(),
            from: Some("host3".into()),
            to: None,
            reason: None,
            is_blocked: false,
            interrupts: true,
        }
    }

    #[test]
    fn a_file_of_before_the_last_change_is_older() {
        let cib =
            |version: &str| Cib::parse(&format!("<cib {version}><configuration/></cib>")).expect("a CIB");
        let present = cib(r#"admin_epoch="1" epoch="54" num_updates="7""#);
        let older = |version: &str| is_older(cib(version).root(), &present);
        assert!(
            older(r#"admin_epoch="1" epoch="53" num_updates="9""#)
                .is_some_and(|why| why.contains("1.53 against 1.54"))
        );
        assert!(older(r#"admin_epoch="0" epoch="99""#).is_some());
        for version in ["", r#"admin_epoch="1" epoch="54" num_updates="0""#, r#"admin_epoch="2" epoch="0""#] {
            assert_eq!(older(version), None, "{version}");
        }
    }

    #[test]
    fn the_standby_of_the_last_host_says_so_first() {
        let idle = |resource: &str| UnplacedResource {
            resource: resource.into(),
            from: vec!["host3".into()],
            reasons: Vec::new(),
        };
        let preview = Preview {
            consequences: vec![stop("d1")],
            idle: vec![idle("d1"), idle("d2"), idle("ip1")],
            is_last_host: true,
            ..Preview::default()
        };
        let lines = lines(&preview);
        assert_eq!(lines[0], "No host is left to run resources: d1, d2, ip1 stop");
        assert_eq!(lines.len(), 3, "the reasons are not repeated: {lines:?}");
    }
}
