//! Alert targets, and their form in the CIB.
//!
//! A target is an `<alert>` with the meta attribute `hafen-type`. It selects only a node attribute that nothing sets, so it never
//! fires as a Pacemaker-style alert. The names of secret values begin with `password`, which all tools mask.

mod changes;

use hafen_cib::secrets::MASK;
use hafen_cib::values::parse_boolean;
use hafen_cib::views::Pairs;
use hafen_cib::xml::is_name;
use hafen_cib::{Cib, Document, Element};
use serde::{Deserialize, Serialize};

pub use changes::{
    DELIVERIES_MAXIMUM, ListAlertDeliveries, SendTestAlert, named_target, new_name, newest_deliveries,
};

const TYPE: &str = "hafen-type";
const URL: &str = "password-url";
const HEADER: &str = "password-header-";
const NAME_BYTES_MAXIMUM: usize = 64;
const VALUE_BYTES_MAXIMUM: usize = 8192;
const ADDRESS_BYTES_MAXIMUM: usize = 254;

/// A receiver of messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// The target's id in the configuration.
    pub name: String,
    pub transport: AlertTransport,
}

/// How messages are delivered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AlertTransport {
    Mail(Mail),
    /// By HTTP POST.
    Webhook(Webhook),
    /// To the program at this path.
    Command(String),
}

/// The settings of a mail target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mail {
    pub to: Vec<String>,
    /// The sender's address.
    pub from: Option<String>,
    /// The path of sendmail, if it is not the usual one.
    pub sendmail: Option<String>,
    /// The server to use instead of sendmail.
    pub smtp: Option<Smtp>,
}

/// An SMTP server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Smtp {
    /// `HOST` or `HOST:PORT`.
    pub server: String,
    /// How the connection is encrypted.
    pub tls: Tls,
    /// User and password.
    pub login: Option<(String, String)>,
    /// A file with trusted certificates.
    pub ca_file: Option<String>,
}

/// How an SMTP connection is encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Tls {
    /// After STARTTLS, which the server must offer.
    Start,
    /// From the first byte.
    Implicit,
    /// Not at all.
    None,
}

/// The settings of a webhook.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    /// The URL. All but its scheme, host and port is secret.
    pub url: String,
    /// Additional headers as `Name: value`. The values are secret.
    pub headers: Vec<String>,
    /// A file with trusted certificates.
    pub ca_file: Option<String>,
}

/// A target as found in the configuration, which may have been edited by hand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfiguredTarget {
    /// The target's id in the configuration.
    pub name: String,
    /// False with the meta attribute `enabled=false`.
    pub enabled: bool,
    /// The target, or the validation error.
    pub target: Result<Target, String>,
}

impl Tls {
    /// The mode's name in the configuration.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Start => "starttls",
            Self::Implicit => "tls",
            Self::None => "none",
        }
    }

    /// Parses a TLS mode. The default depends on the server's port.
    pub fn named(word: Option<&str>, server: &str) -> Result<Self, String> {
        let word = word.unwrap_or(if server.ends_with(":465") { "tls" } else { "starttls" });
        let found = [Self::Start, Self::Implicit, Self::None].into_iter().find(|tls| tls.word() == word);
        found.ok_or_else(|| format!("{word:?} is not a TLS mode: use starttls, tls or none"))
    }
}

impl Smtp {
    /// The server as a URL with a port.
    #[must_use]
    pub fn url(&self) -> String {
        let (scheme, port) = match self.tls {
            Tls::Start => ("smtp", ":587"),
            Tls::Implicit => ("smtps", ":465"),
            Tls::None => ("smtp", ":25"),
        };
        let port = if split_port(&self.server).1.is_some() { "" } else { port };
        format!("{scheme}://{}{port}", self.server)
    }
}

impl Webhook {
    /// The scheme, and the host with its port.
    fn origin(&self) -> Option<(&str, &str)> {
        let (scheme, rest) = self.url.split_once("://")?;
        let server = rest.split(['/', '?', '#']).next()?.rsplit('@').next()?;
        (matches!(scheme, "http" | "https") && is_server(server)).then_some((scheme, server))
    }

    fn check(&self) -> Result<(), String> {
        if self.origin().is_none() || self.url.contains(' ') {
            return Err("the URL is invalid: it must look like https://HOST/PATH, without spaces".into());
        }
        let is_header = |header: &String| {
            header
                .split_once(':')
                .is_some_and(|(name, value)| is_word(name, "-_") && !value.trim().is_empty())
        };
        if !self.headers.iter().all(is_header) {
            return Err("a header is invalid: write it as 'Name: value'".into());
        }
        self.ca_file.as_deref().map_or(Ok(()), check_path)
    }
}

impl Mail {
    fn check(&self) -> Result<(), String> {
        if self.to.is_empty() {
            return Err("there is no recipient".into());
        }
        if let Some(address) = self.to.iter().chain(&self.from).find(|address| !is_address(address)) {
            return Err(format!("{address:?} is not a mail address: write it as name@example.org"));
        }
        let Some(smtp) = &self.smtp else { return self.sendmail.as_deref().map_or(Ok(()), check_path) };
        if !is_server(&smtp.server) {
            return Err("the SMTP server is invalid: write it as HOST or HOST:PORT".into());
        }
        match &smtp.login {
            Some(_) if smtp.tls == Tls::None => Err("a password is only sent with starttls or tls".into()),
            Some((user, _)) if user.contains(':') => Err("the user name must not contain a colon".into()),
            _ => smtp.ca_file.as_deref().map_or(Ok(()), check_path),
        }
    }
}

fn is_word(text: &str, signs: &str) -> bool {
    !text.is_empty() && text.chars().all(|char| char.is_ascii_alphanumeric() || signs.contains(char))
}

/// `name@domain`, or the name of a local user.
fn is_address(text: &str) -> bool {
    let (name, domain) = text.split_once('@').unwrap_or((text, "localhost"));
    let is_plain = is_word(name, ".-_+='&#") && is_word(domain, ".-");
    is_plain && !name.starts_with('-') && text.len() <= ADDRESS_BYTES_MAXIMUM
}

fn split_port(server: &str) -> (&str, Option<&str>) {
    let split = server.rsplit_once(':').filter(|_| !server.ends_with(']'));
    split.map_or((server, None), |(host, port)| (host, Some(port)))
}

fn is_server(server: &str) -> bool {
    let (host, port) = split_port(server);
    let address = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let is_host = is_word(host, ".-_") || address.is_some_and(|address| is_word(address, ":."));
    is_host && port.is_none_or(|port| port.parse::<u16>().is_ok())
}

fn check_path(path: &str) -> Result<(), String> {
    if path.starts_with('/') { Ok(()) } else { Err(format!("{path:?} is not an absolute path")) }
}

impl AlertTransport {
    /// `mail`, `webhook` or `command`.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Mail(_) => "mail",
            Self::Webhook(_) => "webhook",
            Self::Command(_) => "command",
        }
    }

    /// Describes the destination, without secrets.
    #[must_use]
    pub fn destination(&self) -> String {
        match self {
            Self::Mail(mail) => {
                let via = mail.smtp.as_ref().map_or_else(|| "sendmail".to_owned(), Smtp::url);
                format!("{} via {via}", mail.to.join(", "))
            }
            Self::Webhook(hook) if hook.url == MASK => MASK.to_owned(),
            Self::Webhook(hook) => {
                let (scheme, server) = hook.origin().unwrap_or_default();
                format!("{scheme}://{server}/******")
            }
            Self::Command(path) => path.clone(),
        }
    }

    /// The settings by their names in the CIB.
    #[must_use]
    pub fn values(&self) -> Vec<(String, String)> {
        let mut values = Vec::new();
        let mut add = |name: &str, value: Option<&str>| {
            values.extend(value.map(|value| (name.to_owned(), value.to_owned())));
        };
        match self {
            Self::Mail(mail) => {
                add("recipients", Some(&mail.to.join(" ")));
                add("from", mail.from.as_deref());
                add("sendmail", mail.sendmail.as_deref());
                if let Some(smtp) = &mail.smtp {
                    add("smtp", Some(&smtp.server));
                    add("tls", Some(smtp.tls.word()));
                    add("user", smtp.login.as_ref().map(|(user, _)| user.as_str()));
                    add("password", smtp.login.as_ref().map(|(_, password)| password.as_str()));
                    add("ca-file", smtp.ca_file.as_deref());
                }
            }
            Self::Webhook(hook) => {
                add(URL, Some(&hook.url));
                for (number, header) in (1..).zip(&hook.headers) {
                    add(&format!("{HEADER}{number}"), Some(header));
                }
                add("ca-file", hook.ca_file.as_deref());
            }
            Self::Command(path) => add("command", Some(path)),
        }
        values
    }

    /// Checks the settings. The error contains no secret.
    pub fn check(&self) -> Result<(), String> {
        match self {
            Self::Mail(mail) => mail.check()?,
            Self::Webhook(hook) if hook.url == MASK => {}
            Self::Webhook(hook) => hook.check()?,
            Self::Command(path) => check_path(path)?,
        }
        for (name, value) in self.values() {
            if value.len() > VALUE_BYTES_MAXIMUM || value.contains(char::is_control) {
                let name = name.trim_start_matches("password-");
                return Err(format!("{name} must be one line of at most {VALUE_BYTES_MAXIMUM} bytes"));
            }
        }
        Ok(())
    }

    fn read(kind: &str, values: &Pairs<'_>) -> Result<Self, String> {
        let get = |name: &str| values.get(name).map(str::to_owned);
        let need = |name: &str| get(name).ok_or_else(|| format!("the attribute {name} is missing"));
        let smtp = |server: String| -> Result<Smtp, String> {
            let login = get("user").map(|user| need("password").map(|word| (user, word))).transpose()?;
            Ok(Smtp { tls: Tls::named(values.get("tls"), &server)?, server, login, ca_file: get("ca-file") })
        };
        match kind {
            "mail" => Ok(Self::Mail(Mail {
                to: need("recipients")?.split_whitespace().map(str::to_owned).collect(),
                from: get("from"),
                sendmail: get("sendmail"),
                smtp: get("smtp").map(smtp).transpose()?,
            })),
            "webhook" => {
                let headers = values.iter().filter(|(name, _)| name.starts_with(HEADER));
                let headers = headers.map(|(_, value)| value.to_owned()).collect();
                Ok(Self::Webhook(Webhook { url: need(URL)?, headers, ca_file: get("ca-file") }))
            }
            "command" => need("command").map(Self::Command),
            other => Err(format!("{TYPE} is {other:?}: use mail, webhook or command")),
        }
    }
}

impl Target {
    /// Creates a target after validating its name and settings.
    pub fn new(name: &str, transport: AlertTransport) -> Result<Self, String> {
        if !is_name(name) || !is_word(name, "-_.") || name.len() > NAME_BYTES_MAXIMUM {
            return Err(format!(
                "{name:?} is not a valid name: use up to {NAME_BYTES_MAXIMUM} letters (a-z, A-Z), digits, - and _, beginning with a letter"
            ));
        }
        transport.check()?;
        Ok(Self { name: name.to_owned(), transport })
    }

    /// Returns the target's element for the `alerts` section.
    #[must_use]
    pub fn to_xml(&self) -> String {
        let name = &self.name;
        let mut document = Document::new("alert");
        let alert = document.root().node();
        document.set_attribute(alert, "id", name);
        document.set_attribute(alert, "path", "/bin/true");
        let meta = vec![(TYPE.to_owned(), self.transport.kind().to_owned())];
        for (set, values) in [("instance_attributes", self.transport.values()), ("meta_attributes", meta)] {
            let id = format!("{name}-{set}");
            let set = document.append_new(alert, set).with("id", &id).node();
            for (name, value) in values {
                let pair = document.append_new(set, "nvpair").with("id", &format!("{id}-{name}")).node();
                document.set_attribute(pair, "name", &name);
                document.set_attribute(pair, "value", &value);
            }
        }
        let select = document.append_element(alert, "select");
        let attributes = document.append_element(select, "select_attributes");
        let attribute = document.append_element(attributes, "attribute");
        document.set_attribute(attribute, "id", &format!("{name}-select"));
        document.set_attribute(attribute, "name", "hafen-never-set");
        document.root().to_xml_compact()
    }
}

/// The targets of a configuration. Attribute sets with rules are ignored.
#[must_use]
pub fn configured(cib: &Cib) -> Vec<ConfiguredTarget> {
    let read = |alert: Element<'_>| {
        let no_rules = |_: Element<'_>| false;
        let meta = Pairs::of(alert, "meta_attributes", None, &no_rules);
        let (name, kind) = (alert.id()?, meta.get(TYPE)?);
        let transport = AlertTransport::read(kind, &Pairs::of(alert, "instance_attributes", None, &no_rules));
        Some(ConfiguredTarget {
            name: name.to_owned(),
            enabled: meta.get("enabled").and_then(parse_boolean) != Some(false),
            target: transport.and_then(|transport| Target::new(name, transport)),
        })
    };
    cib.section("alerts").into_iter().flat_map(|all| all.children_named("alert")).filter_map(read).collect()
}
