//! Advice for the operator in a status report, as data. The texts are generated from it, so text and intended action cannot
//! diverge.

use serde::{Deserialize, Serialize};

/// An action that the status recommends to the operator.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "do")]
pub enum Advice {
    /// This host sees no other host: its own network may be down.
    LookAtNetwork,
    /// Proceed without a host, but only if the operator has seen that it has no power, and it stays off.
    ProceedWithout { host: String },
    /// Confirm that a host is off, but only if the operator has seen that it has no power.
    ConfirmOff { host: String },
    /// Restart a host by hand: it has to be fenced, and nothing can fence it.
    Restart { host: String },
    /// This host was removed from the cluster, and has to leave it.
    Leave,
    /// Advice from a newer release.
    #[serde(other)]
    Other,
}

impl Advice {
    /// The host that the operator must have seen without power before following the advice.
    #[must_use]
    pub fn needs_off(&self) -> Option<&str> {
        match self {
            Advice::ProceedWithout { host } | Advice::ConfirmOff { host } => Some(host),
            Advice::LookAtNetwork | Advice::Restart { .. } | Advice::Leave | Advice::Other => None,
        }
    }

    /// The advice as a sentence, including its precondition.
    #[must_use]
    pub fn text(&self) -> String {
        match self {
            Advice::LookAtNetwork => "This host sees no other host. Check its own network first.".to_owned(),
            Advice::ProceedWithout { host } => format!(
                "Only if you have seen that {host} has no power, and it stays off: `hafen quorum proceed-without {host}`"
            ),
            Advice::ConfirmOff { host } => {
                format!("Only if you have seen that {host} has no power: `hafen fence confirm {host}`")
            }
            Advice::Restart { host } => format!("Restart {host} by hand if nothing else helps"),
            Advice::Leave => {
                "Run `hafen leave` here. To add this host again, run `hafen join HOST` with a new token"
                    .to_owned()
            }
            Advice::Other => String::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advice_of_a_newer_release_is_no_error() {
        let read = |text: &str| serde_json::from_str::<Advice>(text).expect("advice");
        assert_eq!(read(r#"{"do":"sing","song":"shanty"}"#), Advice::Other);
        let advice = Advice::ConfirmOff { host: "host2".into() };
        assert_eq!(read(&serde_json::to_string(&advice).expect("JSON")), advice);
        assert_eq!(advice.needs_off(), Some("host2"));
    }
}
