//! What a status advises an operator to do. Its texts are made from this, so that whoever follows them does what is meant.

use serde::{Deserialize, Serialize};

/// A piece of advice.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "do")]
pub enum Advice {
    /// This host sees no other host: its own network may be down.
    LookAtNetwork,
    /// Go on without a host; only where somebody has seen that it has no power, and it stays off.
    ProceedWithout {
        /// Its name.
        host: String,
    },
    /// Vouch that a host is off; only where somebody has seen that it has no power.
    ConfirmOff {
        /// Its name.
        host: String,
    },
    /// Restart a host by hand: it has to be fenced, and nothing can do that.
    Restart {
        /// Its name.
        host: String,
    },
    /// This host was removed from the cluster, and has to leave it.
    Leave,
    /// Something that a newer release advises.
    #[serde(other)]
    Other,
}

impl Advice {
    /// The host that somebody must have seen without power before the advice may be followed.
    #[must_use]
    pub fn needs_off(&self) -> Option<&str> {
        match self {
            Advice::ProceedWithout { host } | Advice::ConfirmOff { host } => Some(host),
            Advice::LookAtNetwork | Advice::Restart { .. } | Advice::Leave | Advice::Other => None,
        }
    }

    /// The advice as a sentence, with what must be true first.
    #[must_use]
    pub fn text(&self) -> String {
        match self {
            Advice::LookAtNetwork => {
                "This host sees no other host. Look at its own network first.".to_owned()
            }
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
