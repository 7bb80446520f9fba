//! The checks of `crm_verify`: whether a configuration follows its schema and says what can be done.

mod complaints;

use hafen_cib::upgrade::{self, Claim};
use hafen_cib::{Cib, Document, checks, schema};

pub use complaints::Complaint;
use complaints::complaints;

/// What is wrong with a configuration, as `crm_verify -VV` says it: nothing where it says no error that counts. How the hosts
/// are is no matter here.
pub fn errors(cib: &Cib) -> Vec<String> {
    let report = judge(cib.document().clone());
    let counts = |complaint: &&Complaint| complaint.is_error && !complaint.is_weakened && !complaint.of_state;
    if !report.invalid || report.conforms && !report.complaints.iter().any(|one| counts(&one)) {
        return Vec::new();
    }
    report.schema.into_iter().chain(report.complaints.iter().filter(counts).map(Complaint::line)).collect()
}

/// What is wrong with a configuration.
#[derive(Debug, Default)]
pub struct Report {
    /// Whether `crm_verify` rejects it.
    pub invalid: bool,
    /// Whether it wants to be held against no schema.
    pub unchecked: bool,
    /// What breaks the schema.
    pub schema: Vec<String>,
    /// Whether it follows its schema.
    pub conforms: bool,
    /// What cannot be done as it is written, in Pacemaker's words.
    pub complaints: Vec<Complaint>,
    /// What the upgrade to the present schema drops.
    pub lost: Vec<String>,
    /// What the scheduler notices of the cluster's state.
    pub noticed: Vec<String>,
    /// What else was found, with lines and mends.
    pub found: Vec<String>,
}

/// Checks a configuration against its schema, and as the scheduler reads it.
pub fn judge(document: Document) -> Report {
    let mut report = Report::default();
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
        Claim::Schema { .. } => {
            let faults = schema::validate_and_upgrade(&mut present);
            report.schema = faults.iter().map(|fault| fault.to_string()).collect();
            report.lost = upgrade::losses(&cib).iter().map(|loss| loss.to_string()).collect();
        }
        Claim::Unchecked => report.unchecked = true,
        Claim::Unknown => {
            let kind = if cib.root().attribute("validate-with").is_some() { "unknown" } else { "missing" };
            let text = format!(
                "Cannot validate CIB with {kind} validate-with (manually edit to use a known schema)"
            );
            let complaint =
                Complaint { is_error: true, text, mend: None, of_state: false, is_weakened: false };
            report.complaints.push(complaint);
        }
    }
    report.conforms = report.complaints.is_empty() && report.schema.is_empty();
    if report.conforms {
        (report.complaints, report.noticed) = complaints(&present);
    }
    report.invalid = !report.conforms || !report.complaints.is_empty();
    report.found = checks::check(&cib).iter().map(|finding| finding.to_string()).collect();
    report.found.extend(crate::findings::values::errors(&cib));
    report.found.extend(crate::findings::values::warnings(&cib));
    report
}
