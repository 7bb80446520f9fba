//! Delivers one alert to one target. Test messages and real ones both go through [`deliver`].

mod mail;
mod payload;
mod program;

use std::io::ErrorKind;
use std::process::Command;
use std::time::Duration;

use hafen_agent_runner::secrets::Secrets;
use hafen_cib::Cib;
use hafen_operations::alert_targets::{AlertTransport, Mail, Target, Tls, Webhook, configured};
use hafen_sys::{Capture, Runner};

use crate::AlertMessage;
use crate::accounts::{network_user, user};

const TIME_LIMIT: Duration = Duration::from_secs(30);
/// Less than [`TIME_LIMIT`], so that curl times out first and reports what it waited for.
const CURL_SECONDS: &str = "25";
const NAME_TIMEOUT: Duration = Duration::from_secs(3);
const NAME_BYTES_MAXIMUM: usize = 1024;
const ERROR_CHARS_MAXIMUM: usize = 300;
const SENDMAIL: &str = "/usr/sbin/sendmail";
/// The path from which curl reads the payload. Its standard input carries the configuration, with the secrets. It prints nothing,
/// so the payload file is passed as standard output.
const PAYLOAD: &str = "/proc/self/fd/1";

/// Delivers a message, and blocks for up to 30 s.
///
/// # Errors
/// The cause in one line, with secrets masked.
pub fn deliver(target: &Target, message: &AlertMessage) -> Result<(), String> {
    let result = match &target.transport {
        AlertTransport::Mail(settings) => send_mail(settings, message),
        AlertTransport::Webhook(hook) => post(hook, message),
        AlertTransport::Command(path) => run_command(path, message),
    };
    result.map_err(|error| {
        let secrets = Secrets::of(&target.transport.values().into_iter().collect(), &Default::default());
        secrets.mask(error.trim()).replace(char::is_control, " ").chars().take(ERROR_CHARS_MAXIMUM).collect()
    })
}

/// Delivers a message on behalf of another host, to the target with this name.
pub fn deliver_for_peer(cib: &Cib, name: &str, message: &AlertMessage) -> Result<(), String> {
    let found = configured(cib).into_iter().find(|one| one.name == name).ok_or("the target was removed")?;
    deliver(&found.target?, message)
}

/// Runs a program that must succeed, and returns its standard error. `remedy` is the hint for a missing program.
fn run(command: Command, user: Option<(u32, u32)>, input: &str, remedy: &str) -> Result<String, String> {
    let name = command.get_program().to_string_lossy().into_owned();
    match program::run(command, user, input, TIME_LIMIT) {
        Ok((status, output)) if status.success() => Ok(output),
        Ok((status, output)) if output.starts_with("curl: ") => Err(curl_failure(status.code(), &output)),
        Ok((status, output)) => Err(format!("{name} failed ({status}) {output}")),
        Err(error) => Err(match error.kind() {
            ErrorKind::NotFound => format!("{name} was not found: {remedy}"),
            ErrorKind::PermissionDenied => {
                format!("{name}: permission denied: the user hacluster must be able to run it")
            }
            _ => format!("{name}: {error}"),
        }),
    }
}

/// Explains an exit status of curl, and appends curl's own message.
fn curl_failure(code: Option<i32>, output: &str) -> String {
    let cause = match code {
        Some(6) => "the server's name could not be resolved",
        Some(7) => "the server is unreachable, or refused the connection",
        Some(28) => "the server did not answer in time",
        Some(35 | 64) => "the encrypted connection could not be set up",
        Some(60) => "the server's certificate is not trusted",
        Some(67) => "the server refused the user name or password",
        Some(77) => "the CA file could not be read",
        _ => "the message could not be sent",
    };
    format!("{cause} ({})", output.lines().next().unwrap_or_default())
}

fn run_command(path: &str, message: &AlertMessage) -> Result<(), String> {
    let json = payload::plain(message);
    let mut command = program::command(path);
    for field in ["id", "cluster", "sender", "status", "severity", "subject", "body"] {
        command
            .env(format!("HAFEN_ALERT_{}", field.to_uppercase()), json[field].as_str().unwrap_or_default());
    }
    run(command, user(), &format!("{json}\n"), "install it, and its interpreter, on every host").map(drop)
}

/// Returns the user that runs curl. Falls back to `hacluster` if the unprivileged account cannot read the target's CA file.
fn curl_user(ca_file: Option<&str>) -> Option<(u32, u32)> {
    let is_readable = |path| {
        let mut test = program::command("test");
        test.args(["-r", path]);
        run(test, network_user(), "", "").is_ok()
    };
    if ca_file.is_none_or(is_readable) { network_user() } else { user() }
}

fn curl(options: &[(&str, &str)], payload: &str) -> Result<String, String> {
    let mut config = format!("silent\nshow-error\ngloboff\noutput = /dev/null\nmax-time = {CURL_SECONDS}\n");
    for (name, value) in options {
        let value =
            value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n").replace('\r', "\\r");
        config += &if value.is_empty() { format!("{name}\n") } else { format!("{name} = \"{value}\"\n") };
    }
    let mut command = program::command("curl");
    command.args(["-q", "--config", "-"]);
    command.stdout(hafen_sys::memory_file(payload.as_bytes()).map_err(|error| error.to_string())?);
    let ca_file = options.iter().find(|(name, _)| *name == "cacert");
    run(command, curl_user(ca_file.map(|(_, path)| *path)), &config, "install it with `apt install curl`")
}

fn post(hook: &Webhook, message: &AlertMessage) -> Result<(), String> {
    let data = format!("@{PAYLOAD}");
    let mut options = vec![
        ("url", hook.url.as_str()),
        ("data-binary", &data),
        ("user-agent", concat!("hafen/", env!("CARGO_PKG_VERSION"))),
        ("write-out", "%{stderr}\n%{http_code}"),
    ];
    if !hook.headers.iter().any(|header| header.to_ascii_lowercase().starts_with("content-type:")) {
        options.push(("header", "Content-Type: application/json"));
    }
    options.extend(hook.headers.iter().map(|header| ("header", header.as_str())));
    options.extend(hook.ca_file.as_deref().map(|path| ("cacert", path)));
    let output = curl(&options, &payload::for_webhook(hook, message).to_string())?;
    match output.lines().next_back().unwrap_or_default() {
        code if code.starts_with('2') => Ok(()),
        code => Err(format!("the server answered with HTTP status {code}")),
    }
}

fn send_mail(settings: &Mail, message: &AlertMessage) -> Result<(), String> {
    let host =
        full_name(&message.sender).replace(|char: char| !char.is_ascii_alphanumeric() && char != '.', "-");
    let from = settings.from.clone().unwrap_or_else(|| format!("hafen@{host}"));
    let text = mail::compose(message, &from, &settings.to);
    let Some(smtp) = &settings.smtp else {
        let mut command = program::command(settings.sendmail.as_deref().unwrap_or(SENDMAIL));
        command.arg("-i").args(settings.from.iter().flat_map(|from| ["-f", from.as_str()]));
        command.arg("--").args(&settings.to);
        return run(command, user(), &text, "install a mail server such as postfix, or use --smtp").map(drop);
    };
    // curl uses the URL's path as the name for EHLO.
    let url = format!("{}/{host}", smtp.url());
    let login = smtp.login.as_ref().map(|(user, password)| format!("{user}:{password}"));
    let mut options = vec![("url", url.as_str()), ("upload-file", PAYLOAD), ("mail-from", &from)];
    options.extend(settings.to.iter().map(|address| ("mail-rcpt", address.as_str())));
    options.extend((smtp.tls != Tls::None).then_some(("ssl-reqd", "")));
    options.extend(login.as_deref().map(|login| ("user", login)));
    options.extend(smtp.ca_file.as_deref().map(|path| ("cacert", path)));
    curl(&options, &text.replace('\n', "\r\n")).map(drop)
}

/// Appends this host's domain, if any, to a short host name. Mail servers may refuse short names.
fn full_name(name: &str) -> String {
    let domain = || {
        let runner = Runner {
            timeout: Some(NAME_TIMEOUT),
            stdout: Capture::Pipe(NAME_BYTES_MAXIMUM),
            ..Runner::default()
        };
        let ended = runner.run(program::command("hostname").arg("--domain")).ok()??;
        ended.status.success().then_some(ended.stdout.text)
    };
    match (!name.contains('.')).then(domain).flatten().as_deref().map(str::trim) {
        None | Some("") => name.to_owned(),
        Some(domain) => format!("{name}.{domain}"),
    }
}

#[cfg(test)]
mod tests {
    use super::curl_failure;

    #[test]
    fn a_failure_of_curl_begins_with_its_cause() {
        assert_eq!(
            curl_failure(Some(28), "curl: (28) x\n000"),
            "the server did not answer in time (curl: (28) x)"
        );
        assert_eq!(curl_failure(None, "curl: x"), "the message could not be sent (curl: x)");
    }
}
