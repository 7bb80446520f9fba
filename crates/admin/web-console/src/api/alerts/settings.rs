//! The settings of an alert target in the API. A request may contain secrets, and a reply never does.

use hafen_operations::alert_targets::{AlertTransport, Mail, Smtp, Tls, Webhook};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// How a target gets its messages. Replies have `null` for each secret. In a request, `null` keeps the stored one.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub(crate) enum AlertSettings {
    Mail {
        to: Vec<String>,
        from: Option<String>,
        /// The path of sendmail, if it is not the usual one.
        sendmail: Option<String>,
        /// The server to use instead of sendmail.
        smtp: Option<SmtpSettings>,
    },
    Webhook {
        /// A secret.
        url: Option<String>,
        headers: Vec<WebhookHeader>,
        ca_file: Option<String>,
    },
    Command {
        path: String,
    },
}

/// An SMTP server.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub(crate) struct SmtpSettings {
    /// `HOST` or `HOST:PORT`.
    server: String,
    /// `starttls`, `tls` or `none`.
    tls: String,
    user: Option<String>,
    /// A secret.
    password: Option<String>,
    ca_file: Option<String>,
}

/// An additional HTTP header.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub(crate) struct WebhookHeader {
    /// Empty for a user who may not see secrets.
    name: String,
    /// A secret.
    value: Option<String>,
}

fn header_name(header: &str) -> &str {
    header.split_once(':').map_or("", |(name, _)| name)
}

impl AlertSettings {
    /// Returns the settings without their secrets.
    pub(super) fn of(transport: &AlertTransport) -> Self {
        match transport.clone() {
            AlertTransport::Mail(Mail { to, from, sendmail, smtp }) => {
                let smtp = smtp.map(|Smtp { server, tls, login, ca_file }| SmtpSettings {
                    server,
                    tls: tls.word().to_owned(),
                    user: login.map(|(user, _)| user),
                    password: None,
                    ca_file,
                });
                Self::Mail { to, from, sendmail, smtp }
            }
            AlertTransport::Webhook(Webhook { headers, ca_file, .. }) => {
                let header =
                    |line: &String| WebhookHeader { name: header_name(line).to_owned(), value: None };
                Self::Webhook { url: None, headers: headers.iter().map(header).collect(), ca_file }
            }
            AlertTransport::Command(path) => Self::Command { path },
        }
    }

    /// Builds the transport, and takes the secrets that are left out from `stored`.
    pub(super) fn transport(self, stored: Option<&AlertTransport>) -> Result<AlertTransport, String> {
        Ok(match self {
            Self::Mail { to, from, sendmail, smtp } => {
                let stored =
                    if let Some(AlertTransport::Mail(mail)) = stored { mail.smtp.as_ref() } else { None };
                let smtp = smtp.map(|smtp| smtp.with_password_of(stored)).transpose()?;
                AlertTransport::Mail(Mail { to, from, sendmail: sendmail.filter(|_| smtp.is_none()), smtp })
            }
            Self::Webhook { url, headers, ca_file } => {
                let stored = if let Some(AlertTransport::Webhook(hook)) = stored { Some(hook) } else { None };
                let url = url.or_else(|| stored.map(|hook| hook.url.clone())).ok_or("the URL is missing")?;
                // Each stored header is used once, since several may have the same name.
                let mut kept = stored.map(|hook| hook.headers.clone()).unwrap_or_default();
                let line = |WebhookHeader { name, value }| match value {
                    Some(value) => Ok(format!("{name}: {value}")),
                    None => match kept.iter().position(|line| header_name(line) == name) {
                        Some(at) => Ok(kept.remove(at)),
                        None => Err(format!("the header {name} has no value")),
                    },
                };
                let headers = headers.into_iter().map(line).collect::<Result<Vec<String>, String>>()?;
                AlertTransport::Webhook(Webhook { url, headers, ca_file })
            }
            Self::Command { path } => AlertTransport::Command(path),
        })
    }
}

impl SmtpSettings {
    fn with_password_of(self, stored: Option<&Smtp>) -> Result<Smtp, String> {
        let Self { server, tls, user, password, ca_file } = self;
        let password = password.or_else(|| stored?.login.clone().map(|(_, password)| password));
        let login =
            user.map(|user| password.map(|password| (user, password)).ok_or("the password is missing"));
        Ok(Smtp { tls: Tls::named(Some(tls.as_str()), &server)?, server, login: login.transpose()?, ca_file })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_has_no_secret_and_sending_it_back_keeps_them() {
        let login = Some(("hafen".to_owned(), "rowan".to_owned()));
        let smtp = Smtp { server: "localhost".to_owned(), tls: Tls::Implicit, login, ca_file: None };
        let headers = vec!["X-Key: rowan1".to_owned(), "X-Key: rowan2".to_owned()];
        for stored in [
            AlertTransport::Mail(Mail { to: vec!["root".to_owned()], smtp: Some(smtp), ..Mail::default() }),
            AlertTransport::Webhook(Webhook {
                url: "http://localhost/rowan".to_owned(),
                headers,
                ca_file: None,
            }),
        ] {
            let reply = serde_json::to_string(&AlertSettings::of(&stored)).expect("JSON");
            assert!(!reply.contains("rowan"), "{reply}");
            let request: AlertSettings = serde_json::from_str(&reply).expect("settings");
            assert!(request.clone().transport(None).is_err(), "a new target needs its secrets");
            assert_eq!(request.transport(Some(&stored)), Ok(stored));
        }
    }
}
