//! The checks of `crm_verify`: whether a configuration conforms to its schema, and whether the scheduler accepts it.

mod complaints;

use hafen_cib::upgrade::{self, DeclaredSchema};
use hafen_cib::{Cib, Document, checks, schema};

pub use complaints::Complaint;
use complaints::complaints;

use crate::findings::{Findings, values};

/// Returns the errors that should block a change, worded as by `crm_verify -VV`. Warnings, errors with a weaker fallback, and the
/// state of hosts do not count.
pub fn errors(cib: &Cib) -> Findings {
    let report = check_document(cib.document().clone());
    let counts = |complaint: &&Complaint| complaint.is_error && !complaint.is_weakened && !complaint.of_state;
    if !report.invalid || report.conforms && !report.complaints.iter().any(|one| counts(&one)) {
        return Findings::default();
    }
    let errors = report.complaints.iter().filter(counts).map(|complaint| complaint.text.clone()).collect();
    Findings { schema_violations: report.schema, errors, warnings: Vec::new() }
}

/// The result of verifying a configuration.
#[derive(Debug, Default)]
pub struct VerifyReport {
    /// Whether `crm_verify` rejects the configuration.
    pub invalid: bool,
    /// Whether the configuration turns schema validation off.
    pub unchecked: bool,
    /// The schema violations.
    pub schema: Vec<String>,
    /// Whether the configuration conforms to its schema.
    pub conforms: bool,
    /// The scheduler's configuration errors and warnings, in Pacemaker's wording.
    pub complaints: Vec<Complaint>,
    /// The settings that the upgrade to the current schema drops.
    pub lost: Vec<String>,
    /// The scheduler's messages about the cluster's state.
    pub noticed: Vec<String>,
    /// Hafen's own findings, with line numbers and hints.
    pub found: Vec<String>,
}

/// Checks a configuration against its schema, and as the scheduler reads it.
pub fn check_document(document: Document) -> VerifyReport {
    let mut report = VerifyReport::default();
    let cib = match Cib::from_document(document) {
        Ok(cib) => cib,
        Err(error) => {
            report.invalid = true;
            report.schema.push(error.to_string());
            return report;
        }
    };
    let mut present = cib.clone();
    match upgrade::claim(&cib) {
        DeclaredSchema::Schema { .. } => {
            let faults = schema::validate_and_upgrade(&mut present);
            report.schema = faults.iter().map(|fault| fault.to_string()).collect();
            report.lost = upgrade::losses(&cib).iter().map(|loss| loss.to_string()).collect();
        }
        DeclaredSchema::Unchecked => report.unchecked = true,
        DeclaredSchema::Unknown => {
            let kind = if cib.root().attribute("validate-with").is_some() { "unknown" } else { "missing" };
            let text = format!(
                "Cannot validate CIB with {kind} validate-with (manually edit to use a known schema)"
            );
            let complaint =
                Complaint { is_error: true, text, hint: None, of_state: false, is_weakened: false };
            report.complaints.push(complaint);
        }
    }
    report.conforms = report.complaints.is_empty() && report.schema.is_empty();
    if report.conforms {
        (report.complaints, report.noticed) = complaints(&present);
    }
    report.invalid = !report.conforms || !report.complaints.is_empty();
    report.found = checks::check(&cib).iter().map(|finding| finding.to_string()).collect();
    report.found.extend(
        Findings { errors: values::errors(&cib), warnings: values::warnings(&cib), ..Findings::default() }
            .lines(),
    );
    report
}
