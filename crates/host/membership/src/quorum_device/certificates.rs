//! The certificate with which the hosts authenticate to the quorum device's server.
//!
//! Corosync's tools create the key here. The server's CA signs it, which takes two calls of ssh as the user who runs the command.
//! All hosts then get the same NSS database.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;
use std::time::Duration;

use hafen_peer::request::FileContent;
use hafen_sys::{Capture, Runner};
use hafen_system::{Host, HostError, disk};

const FOLDER: &str = "/etc/corosync/qdevice/net/nssdb";
/// The files of the database that the client reads.
const FILES: [&str; 2] =
    ["/etc/corosync/qdevice/net/nssdb/cert9.db", "/etc/corosync/qdevice/net/nssdb/key4.db"];
const SERVER_FOLDER: &str = "/etc/corosync/qnetd/nssdb";
const TOOL: &str = "corosync-qdevice-net-certutil";
/// Timeout of that tool. It generates and derives keys, which takes long on a busy host.
const TOOL_TIMEOUT: Duration = Duration::from_secs(180);
/// Timeout of ssh, which may ask for a password.
const SSH_TIMEOUT: Duration = Duration::from_secs(180);
/// Limit of the output of ssh.
const OUTPUT: Capture = Capture::Pipe(1 << 20);
/// The exit status with which the server reports another cluster of this name.
const NAME_IN_USE: i32 = 90;

/// Checks a word that becomes an argument of ssh, or part of a command on the server.
pub(super) fn check_word(what: &str, word: &str) -> Result<(), HostError> {
    let is_plain = |char: char| char.is_ascii_alphanumeric() || "-_.:".contains(char);
    if word.is_empty() || word.starts_with('-') || !word.chars().all(is_plain) {
        return Err(HostError::input(
            format!("{word:?} cannot be the name of the {what}"),
            "Use letters, digits, dots, hyphens and underscores",
        ));
    }
    Ok(())
}

/// Runs a script as root on the server, and returns the bytes that it has printed with `od`.
fn on_server(server: &str, login: &str, cluster: &str, script: &str) -> Result<Vec<u8>, HostError> {
    let mut command = Command::new("ssh");
    command.args(["-T", "-o", "ConnectTimeout=10", "-l", login, "--", server]);
    command.arg(if login == "root" { "sh -es" } else { "sudo -n sh -es" });
    // The marker separates the output from whatever the login prints.
    let script = format!("PATH=$PATH:/usr/sbin\ndump() {{ echo BYTES; od -An -v -tx1 \"$1\"; }}\n{script}\n");
    let runner = Runner {
        timeout: Some(SSH_TIMEOUT),
        input: Some(script.as_bytes()),
        stdout: OUTPUT,
        stderr: OUTPUT,
        ..Runner::default()
    };
    let hint =
        format!("Check that `ssh {login}@{server}` works from this host, and that corosync-qnetd runs there");
    let finished = runner.run(&mut command).map_err(HostError::system("run", "ssh"))?;
    let finished =
        finished.ok_or_else(|| HostError::unreachable(format!("ssh to {server} timed out"), &hint))?;
    if finished.status.code() == Some(NAME_IN_USE) {
        return Err(HostError::conflict(
            format!("{server} serves another cluster named {cluster}, and would mix up the votes of both"),
            "Use another server",
        ));
    }
    let bytes = dumped(&finished.stdout.text).filter(|_| finished.status.success());
    bytes.ok_or_else(|| {
        let last = finished.stderr.text.lines().rfind(|line| !line.trim().is_empty());
        let why = last.map_or_else(|| finished.status.to_string(), hafen_cib::text::printable);
        HostError::unreachable(format!("the certificate cannot be signed on {server}: {why}"), hint)
    })
}

fn dumped(output: &str) -> Option<Vec<u8>> {
    let words = output.rsplit_once("BYTES\n")?.1.split_whitespace();
    words
        .map(|word| u8::from_str_radix(word, 16).ok())
        .collect::<Option<Vec<u8>>>()
        .filter(|bytes| !bytes.is_empty())
}

/// Runs Corosync's tool, with `input` as its file.
fn tool(host: &Host, action: &str, input: &[u8]) -> Result<(), HostError> {
    let path = host.paths.run_dir().join("quorum-device.crt");
    disk::write_whole(&path, input, 0o600)?;
    let outcome = run_tool(host, &[action, "-c", &path.to_string_lossy()]);
    disk::remove(&path).and(outcome)
}

fn run_tool(host: &Host, arguments: &[&str]) -> Result<(), HostError> {
    let output = host.services.slow_tool(TOOL, arguments, TOOL_TIMEOUT)?;
    if output.status.success() {
        return Ok(());
    }
    Err(HostError::state(format!("{TOOL} {} failed: {}", arguments.join(" "), output.text.trim()), ""))
}

/// Renames an earlier database, which may have been made by hand. One such copy is kept.
fn put_aside(host: &Host) -> Result<(), HostError> {
    let folder = host.paths.at(FOLDER);
    if !folder.exists() {
        return Ok(());
    }
    let old = folder.with_extension("old");
    disk::remove_folder(&old)?;
    fs::rename(&folder, &old).map_err(HostError::system("rename", &folder))
}

/// Creates this host's database, with a key that the server has signed.
pub(super) fn create(host: &Host, server: &str, login: &str, cluster: &str) -> Result<(), HostError> {
    check_word("cluster", cluster)?;
    let fetch = format!(
        "clients=$(corosync-qnetd-tool -l)\n\
         case $clients in *'Cluster \"{cluster}\":'*) exit {NAME_IN_USE};; esac\n\
         dump {SERVER_FOLDER}/qnetd-cacert.crt"
    );
    let authority = on_server(server, login, cluster, &fetch)?;
    put_aside(host)?;
    tool(host, "-i", &authority)?;
    run_tool(host, &["-r", "-n", cluster])?;
    let request = disk::read(&host.paths.at(FOLDER).join("qdevice-net-node.crq"))?;
    let escaped: Vec<String> = request.iter().map(|byte| format!("\\{byte:03o}")).collect();
    let sign = format!(
        "request=$(mktemp)\ntrap 'rm -f \"$request\"' EXIT\nprintf '{}' >\"$request\"\n\
         corosync-qnetd-certutil -s -c \"$request\" -n {cluster} </dev/null\n\
         dump {SERVER_FOLDER}/cluster-{cluster}.crt",
        escaped.concat()
    );
    tool(host, "-M", &on_server(server, login, cluster, &sign)?)
}

/// Returns the files of this host's database, by path. They contain the key.
pub fn files(host: &Host) -> Result<BTreeMap<String, FileContent>, HostError> {
    let mut files = BTreeMap::new();
    for path in FILES {
        let bytes = disk::read_optional(&host.paths.at(path))?;
        files.extend(bytes.map(|bytes| (path.to_owned(), FileContent::new(&bytes, 0o600))));
    }
    Ok(files)
}

/// Replaces this host's database, unless it has these files already.
pub(super) fn install(host: &Host, new: &BTreeMap<String, FileContent>) -> Result<(), HostError> {
    let content = |path: &str| {
        let bytes = new.get(path).and_then(FileContent::bytes);
        bytes.ok_or_else(|| HostError::input(format!("{path} is missing from the certificates"), ""))
    };
    let contents = [content(FILES[0])?, content(FILES[1])?];
    if files(host)? == *new {
        return Ok(());
    }
    put_aside(host)?;
    FILES
        .into_iter()
        .zip(contents)
        .try_for_each(|(path, bytes)| disk::write_whole(&host.paths.at(path), &bytes, 0o600))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_dump_is_read_from_the_servers_output() {
        assert_eq!(dumped("Welcome 12\nSigning\nBYTES\n 30 82\n ff\n"), Some(vec![0x30, 0x82, 0xff]));
        for output in ["", " 30 82\n", "BYTES\n", "BYTES\n 30 zz\n"] {
            assert_eq!(dumped(output), None, "{output:?}");
        }
    }

    #[test]
    fn a_name_cannot_become_an_option_or_a_command() {
        for word in ["qnet1.example.org", "10.0.0.9", "fd00::9"] {
            assert!(check_word("server", word).is_ok(), "{word}");
        }
        for word in ["", "-v", "a b", "a;b", "a'b", "a\nb", "root@a"] {
            assert!(check_word("server", word).is_err(), "{word}");
        }
    }
}
