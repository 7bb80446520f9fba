//! The error that a daemon returns for a request.

use hafen_cib::acl::Denied;
use serde::{Deserialize, Serialize};

/// A refusal or an error, with the next step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// A stable name for programs (`no-quorum`, `not-found`, `invalid`, `permission`, `timeout`, `busy`, `no-coordinator`,
    /// `unknown-outcome`).
    pub kind: String,
    /// The cause, in a sentence.
    pub message: String,
    /// A hint at the next step.
    pub mend: String,
}

impl Failure {
    /// A failure of the kind `invalid`.
    #[must_use]
    pub fn invalid(message: String, hint: &str) -> Self {
        Self { kind: "invalid".to_owned(), message, mend: hint.to_owned() }
    }

    /// A refusal by the ACLs.
    #[must_use]
    pub fn not_permitted(message: String) -> Self {
        let mend = "An administrator can grant a role with `hafen user add`".to_owned();
        Self { kind: "permission".to_owned(), message, mend }
    }
}

impl From<&Denied> for Failure {
    fn from(denied: &Denied) -> Self {
        let refusal = Self::not_permitted(denied.summary());
        Self { mend: format!("{}, or the right to {} {}", refusal.mend, denied.act, denied.place), ..refusal }
    }
}
