//! Errors and warnings about a site file or a host.

use std::fmt;

use hafen_fix::{Fix, Hint};

const FINDINGS_MAXIMUM: usize = 100;

/// One problem, with a hint for fixing it.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct SiteFinding {
    /// Whether the problem keeps the site from being applied or from working. Otherwise it is a warning.
    pub is_error: bool,
    /// The line of the site file.
    pub line: Option<usize>,
    /// The hosts that have the problem.
    pub hosts: Vec<String>,
    /// The problem, without a full stop.
    pub what: String,
    /// The hint, without a full stop.
    pub fix: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<Fix>,
}

impl SiteFinding {
    /// Formats the line, the hosts and the problem, without the hint.
    pub fn text(&self) -> String {
        let line = self.line.map(|line| format!("line {line}"));
        let location: Vec<String> = line.into_iter().chain(self.hosts.clone()).collect();
        if location.is_empty() {
            self.what.clone()
        } else {
            format!("{}: {}", location.join(", "), self.what)
        }
    }
}

impl fmt::Display for SiteFinding {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}. {}", self.text(), self.fix)
    }
}

/// A list of findings. Findings that differ only in their host are merged.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SiteFindings(pub Vec<SiteFinding>);

impl SiteFindings {
    /// Adds an error. A `line` of 0 means no line, and an empty `host` means no host.
    pub fn error(&mut self, line: usize, host: &str, what: impl Into<String>, fix: impl Into<Hint>) {
        self.add(true, line, host, what.into(), fix.into());
    }

    /// Adds a warning. The arguments are those of [`SiteFindings::error`].
    pub fn warning(&mut self, line: usize, host: &str, what: impl Into<String>, fix: impl Into<Hint>) {
        self.add(false, line, host, what.into(), fix.into());
    }

    fn add(&mut self, is_error: bool, line: usize, host: &str, what: String, hint: Hint) {
        let Hint { text: fix, remedy } = hint;
        let [what, fix] = [what, fix].map(|text| hafen_cib::text::printable(&text));
        let line = Some(line).filter(|line| *line > 0);
        let hosts = Vec::from_iter(Some(host.to_owned()).filter(|host| !host.is_empty()));
        let is_dropped = self.is_full() && (!is_error || self.has_errors());
        match self.0.iter_mut().find(|one| one.line == line && one.what == what && one.fix == fix) {
            Some(same) if same.hosts.iter().any(|one| one == host) => {}
            Some(same) => same.hosts.extend(hosts),
            None if is_dropped => {}
            None => self.0.push(SiteFinding { is_error, line, hosts, what, fix, remedy }),
        }
    }

    /// Whether the limit of findings is reached. Further ones are dropped, except for the first error.
    pub(crate) fn is_full(&self) -> bool {
        self.0.len() >= FINDINGS_MAXIMUM
    }

    pub fn has_errors(&self) -> bool {
        self.0.iter().any(|one| one.is_error)
    }
}

impl fmt::Display for SiteFindings {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let errors: Vec<String> =
            self.0.iter().filter(|one| one.is_error).map(SiteFinding::to_string).collect();
        formatter.write_str(&errors.join("\n"))
    }
}

/// Joins names with commas, or returns "none".
pub(crate) fn listed<T: fmt::Display>(names: impl IntoIterator<Item = T>) -> String {
    let names: Vec<String> = names.into_iter().map(|name| name.to_string()).collect();
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}
