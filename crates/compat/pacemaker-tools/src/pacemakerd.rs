//! `pacemakerd`: only the options that agents and scripts use. The real daemon is `hafen daemon`.

use std::process::ExitCode;

use hafen_operations::Cluster;

use super::options::{CommandSpec, Operand, OptionSpec, ParsedArgs, flag, old};
use super::output::{self, CrmExit, Failed, Printed, VERSION};

const OPTIONS: &[OptionSpec] = &[
    flag('F', "features", "The versions of Pacemaker and Hafen"),
    flag('S', "shutdown", "This host's resources stop or move, and it leaves the cluster"),
    old('f', "foreground", Operand::None),
    old('p', "pid-file", Operand::Required("FILE")),
    old('s', "standby", Operand::None),
];

const SPEC: CommandSpec = CommandSpec {
    name: "pacemakerd",
    about: "Answers for the cluster's daemon, as agents ask",
    options: OPTIONS,
    examples: "The daemon itself is started by the system (hafen.service), or as `hafen daemon`.\n\nExample:\n  pacemakerd -F",
};

/// Build features of the emulated Pacemaker version that Hafen has too.
const FEATURES: [&str; 2] = ["corosync-ge-2", "monotonic"];

pub(super) fn run(words: &[String]) -> ExitCode {
    output::run(&SPEC, words, act)
}

fn act(given: &ParsedArgs) -> Result<Printed, Failed> {
    // Options that would start the daemon have no effect here, so they are an error.
    let starts = given.last(&['f', 'p', 's']).is_some();
    if given.has('F') && !starts {
        let set = hafen_cib::FEATURE_SET;
        let mut printed = Printed::default();
        let names = FEATURES.join(" ");
        let xml: String = FEATURES.iter().map(|name| format!("    <feature>{name}</feature>\n")).collect();
        printed.add(
            &format!("Pacemaker {VERSION} (Build: {VERSION})\n Supporting v{set}: {names}"),
            &format!(
                "<pacemakerd version=\"{VERSION}\" build=\"{VERSION}\" feature_set=\"{set}\">\n  <features>\n{xml}  \
                 </features>\n</pacemakerd>"
            ),
        );
        return Ok(printed);
    }
    if given.has('S') && !starts {
        let failed = |error| output::failed_request("pacemakerd", &error);
        let mut cluster = Cluster::of_daemon(output::connect().map_err(failed)?);
        let stopped = cluster.shut_down().map(|()| Printed::default());
        return stopped.map_err(|failure| output::failed_operation("pacemakerd", failure));
    }
    let text = "the cluster's daemon is started as `hafen daemon`: this applet only answers questions";
    Err(Failed::new(CrmExit::Usage, text))
}
