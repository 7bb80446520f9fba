//! Calls cluster-glue's `external/*` fence plugins. They get the action and the target as arguments, and the device's parameters
//! in the environment. A parameter is exported only if the plugin declares it and its name is not reserved. Otherwise a parameter
//! such as `LD_PRELOAD` could run other code as root.

use std::io;
use std::path::Path;
use std::process::Command;

use hafen_cib::xml::{escaped_content, escaped_value};

use crate::fence::FenceInvocation;
use crate::ocf::{TOOL_PATH, bare_command};

/// Folder of the plugins' helpers (`ha_log.sh`).
const HELPERS: &str = "/usr/share/cluster-glue";
/// The actions by which a plugin describes itself, in the order in which their output is parsed.
const METADATA_ACTIONS: [&str; 6] = [
    "getinfo-devid",
    "getinfo-devname",
    "getinfo-devdescr",
    "getinfo-devurl",
    "getinfo-xml",
    "getconfignames",
];
/// Separates the output of two such actions. No plugin prints it.
const SEPARATOR: &str = "--8<-- hafen --8<--";
/// Variables that make a shell, an interpreter or the loader run other code, and those that the call itself sets. A parameter
/// with such a name is never exported, even if the plugin declares it.
const RESERVED: [&str; 17] = [
    "BASHOPTS",
    "CDPATH",
    "ENV",
    "GCONV_PATH",
    "HOME",
    "IFS",
    "LC_ALL",
    "PATH",
    "PERL5DB",
    "PERL5LIB",
    "PERL5OPT",
    "PERLLIB",
    "PS4",
    "RUBYLIB",
    "RUBYOPT",
    "SHELL",
    "SHELLOPTS",
];
/// Prefixes of further reserved variables.
const RESERVED_BEGINNINGS: [&str; 5] = ["BASH_", "HAFEN_", "LD_", "PYTHON", "MALLOC_"];

/// Script that exports the parameters that the plugin (`$0`) declares: in `getconfignames`, or, if optional, only in
/// `getinfo-xml`. Until then the values are in `HAFEN_of_*` variables, which have no effect.
const GIVE_PARAMETERS: &str = r#"HAFEN_known=" $("$0" getconfignames 2> /dev/null | tr '\n\t' '  ') "
for HAFEN_name in $HAFEN_names; do
    case $HAFEN_known in
    *" $HAFEN_name "*) ;;
    *)
        if [ -z "$HAFEN_described" ]; then
            HAFEN_described=" $("$0" getinfo-xml 2> /dev/null | tr '<\n' '\n ' |
                sed -n 's/^parameter .*name="\([A-Za-z0-9_]*\)".*/\1/p' | tr '\n' ' ') "
        fi
        ;;
    esac
    case $HAFEN_known$HAFEN_described in
    *" $HAFEN_name "*) eval "export $HAFEN_name=\"\$HAFEN_of_$HAFEN_name\"" ;;
    esac
    unset "HAFEN_of_$HAFEN_name"
done
unset HAFEN_names HAFEN_name HAFEN_described
"#;

/// Script that checks that all required parameters are set, then runs the plugin's `status`.
const CHECK: &str = r#"for name in $HAFEN_known; do
    if ! printenv "$name" > /dev/null; then
        echo "the parameter $name is not set" >&2
        exit 6
    fi
done
exec "$0" status"#;

/// Script that runs the plugin with the script's arguments.
const RUN: &str = r#"exec "$0" "$@""#;

/// Returns the plugins' name for an action.
fn word(action: &str) -> &str {
    match action {
        "reboot" => "reset",
        "monitor" | "start" => "status",
        "list" => "gethosts",
        other => other,
    }
}

/// Builds the command for an action.
///
/// # Errors
/// If the target's name begins with `-`.
pub(crate) fn command(executable: &Path, invocation: &FenceInvocation) -> io::Result<Command> {
    let invalid = |text: &str| io::Error::new(io::ErrorKind::InvalidInput, text.to_owned());
    let action = invocation.word();
    let mut command = match (invocation.action.as_str(), action) {
        ("metadata", "metadata") => return Ok(with_path(asked_by_shell(executable, &questions()))),
        ("monitor" | "start", "monitor" | "start") => {
            asked_by_shell(executable, &format!("{GIVE_PARAMETERS}{CHECK}"))
        }
        (_, action) => {
            let mut command = match invocation.own_parameters().next() {
                Some(_) => asked_by_shell(executable, &format!("{GIVE_PARAMETERS}{RUN}")),
                None => bare_command(executable),
            };
            command.arg(word(action));
            if let Some(target) = &invocation.target {
                let host = invocation.port.as_ref().filter(|port| !port.is_empty()).unwrap_or(target);
                if host.starts_with('-') {
                    return Err(invalid("a host's name cannot begin with '-'"));
                }
                command.arg(host);
            }
            command
        }
    };
    let given =
        invocation.own_parameters().filter(|(name, value)| may_be_given(name) && !value.contains('\0'));
    let mut names = Vec::new();
    for (name, value) in given {
        command.env(format!("HAFEN_of_{name}"), value);
        names.push(name);
    }
    command.env("HAFEN_names", names.join(" "));
    Ok(with_path(command))
}

/// Whether a parameter may become a variable of the plugin's environment.
fn may_be_given(name: &str) -> bool {
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    name.starts_with(|first: char| is_letter(first) && !first.is_ascii_digit())
        && name.chars().all(is_letter)
        && !RESERVED.contains(&name)
        && !RESERVED_BEGINNINGS.iter().any(|beginning| name.starts_with(beginning))
}

fn with_path(mut command: Command) -> Command {
    command.env("PATH", format!("{TOOL_PATH}:{HELPERS}"));
    command
}

fn asked_by_shell(executable: &Path, script: &str) -> Command {
    let mut command = bare_command(Path::new("/bin/sh"));
    command.arg("-c").arg(script).arg(executable);
    command
}

fn questions() -> String {
    let ask = |question: &&str| format!("\"$0\" {question} 2> /dev/null; printf %s '{SEPARATOR}'\n");
    let asked: String = METADATA_ACTIONS.iter().map(ask).collect();
    format!("{asked}exit 0")
}

/// Builds the metadata from a plugin's output for [`METADATA_ACTIONS`].
pub(crate) fn metadata(kind: &str, answers: &str) -> Result<String, String> {
    let answers: Vec<&str> = answers.split(SEPARATOR).map(str::trim).collect();
    let [id, name, description, url, parameters, names, _] = answers[..] else {
        return Err("its metadata is incomplete".to_owned());
    };
    if names.is_empty() && id.is_empty() && parameters.is_empty() {
        return Err("its metadata is empty".to_owned());
    }
    let parameters = parameters.strip_prefix("<?xml version=\"1.0\"?>").unwrap_or(parameters).trim();
    let parameters = match parameters.starts_with("<parameters") {
        true => parameters.to_owned(),
        false if parameters.is_empty() => named(names),
        false => return Err("getinfo-xml does not begin with <parameters>".to_owned()),
    };
    let shown = if name.is_empty() { id } else { name };
    let long = format!("{description}\n{url}");
    Ok(wrapped(kind, shown, long.trim(), &parameters))
}

/// Builds a metadata document in the format of fence-agents.
pub(crate) fn wrapped(kind: &str, short: &str, long: &str, parameters: &str) -> String {
    let actions: String = ["on", "off", "reboot", "status", "monitor", "list", "metadata"]
        .map(|name| format!("<action name=\"{name}\" timeout=\"20s\"/>"))
        .concat();
    format!(
        "<?xml version=\"1.0\"?>\n<resource-agent name=\"{}\" shortdesc=\"{}\">\n<longdesc lang=\"en\">{}</longdesc>\n\
         {parameters}\n<actions>{actions}</actions>\n</resource-agent>\n",
        escaped_value(kind),
        escaped_value(short),
        escaped_content(long)
    )
}

fn named(names: &str) -> String {
    let parameter = |name: &str| {
        let name = escaped_value(name);
        format!("<parameter name=\"{name}\" required=\"1\"><content type=\"string\"/></parameter>")
    };
    format!("<parameters>{}</parameters>", names.split_whitespace().map(parameter).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_become_metadata_or_an_error() {
        let answers = |parts: [&str; 6]| parts.map(|part| format!("{part}\n{SEPARATOR}")).concat();
        let good = answers(["id", "a <name>", "text", "http://x", "<parameters></parameters>", "hostlist"]);
        let document = metadata("external/x", &good).expect("metadata");
        assert!(
            document.contains("shortdesc=\"a &lt;name&gt;\"")
                && document.contains("<parameters></parameters>")
        );
        let bare = metadata("external/x", &answers(["id", "", "", "", "", "hostlist ip"])).expect("metadata");
        assert!(bare.contains("<parameter name=\"ip\" required=\"1\">"));
        assert!(
            metadata("external/x", &answers(["", "", "", "", "", ""]))
                .expect_err("nothing")
                .contains("metadata is empty")
        );
        assert!(metadata("external/x", &answers(["id", "", "", "", "garbage", "a"])).is_err());
        assert!(metadata("external/x", "garbage").is_err());
    }
}
