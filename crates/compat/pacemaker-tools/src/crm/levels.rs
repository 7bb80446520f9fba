//! The levels and their commands, in one table each.

use super::cibstatus::CIBSTATUS;
use super::maintenance::MAINTENANCE;
use super::preferences::OPTIONS;
use super::shell::{Outcome, Shell};
use super::{
    cib, cluster, commit, configure, graph, history, maintenance, moving, node, objects, ra, resource,
    switching, trace, values,
};

/// A level of the shell.
pub(super) struct Level {
    /// Name of the level.
    pub(super) word: &'static str,
    /// One-line description.
    pub(super) help: &'static str,
    pub(super) commands: &'static [Command],
    pub(super) levels: &'static [&'static Level],
}

/// A command of a level.
pub(super) struct Command {
    /// Name of the command, followed by its aliases.
    pub(super) words: &'static [&'static str],
    /// Syntax of the arguments.
    pub(super) usage: &'static str,
    /// One-line description.
    pub(super) help: &'static str,
    /// Further help text, which may be empty.
    pub(super) more: &'static str,
    /// Runs the command with its arguments.
    pub(super) act: fn(&mut Shell, &[String]) -> Outcome,
}

pub(super) const fn command(
    words: &'static [&'static str],
    usage: &'static str,
    help: &'static str,
    act: fn(&mut Shell, &[String]) -> Outcome,
) -> Command {
    Command { words, usage, help, more: "", act }
}

impl Command {
    pub(super) const fn more(self, more: &'static str) -> Self {
        Self { more, ..self }
    }
}

/// Commands that exist at every level. They are never taken as an abbreviation of another name.
pub(super) const EVERYWHERE: [&str; 12] =
    ["help", "?", "h", "ls", "up", "back", "end", "..", "cd", "quit", "bye", "exit"];

/// The top level.
pub(super) static ROOT: Level = Level {
    word: "",
    help: "the cluster's shell",
    commands: &[
        command(&["status"], "[OPTION]...", "Show hosts and resources (crm_mon -1)", node::status),
        command(&["verify"], "", "Check the configuration (crm_verify)", maintenance::verify),
        command(
            &["report"],
            "[OPTION]...",
            "Collect logs and the configuration to find a fault (crm_report)",
            maintenance::report,
        ),
    ],
    levels: &[
        &CONFIGURE,
        &RESOURCE,
        &NODE,
        &RA,
        &CIB,
        &CIBSTATUS,
        &HISTORY,
        &CLUSTER,
        &COROSYNC,
        &OPTIONS,
        &MAINTENANCE,
    ],
};

pub(super) static CONFIGURE: Level = Level {
    word: "configure",
    help: "the cluster's configuration",
    commands: &[
        command(
            &["show"],
            "[xml | json] [changed | FILTER]...",
            "Show the configuration, or a part of it",
            configure::show,
        )
        .more(
            "FILTER is an id, a pattern such as 'vm*', type:WORD, tag:ID, related:ID or\n\
             obscure:PATTERN. `and` between two of them shows what fits both.\n\n\
             JSON has `schema` and `objects`. An object has `type` (the word of its\n\
             statement), `id` and `text` (the statement; all texts together load again).\n\
             It may also have `attributes`, `values` (of options), `params`, `meta`,\n\
             `utilization`, `operations`, `members` (ids) and `parts` (other elements).",
        ),
        command(&["edit"], "[xml] [FILTER]...", "Edit the configuration in $EDITOR", configure::edit),
        command(
            &["filter"],
            "PROGRAM [xml] [changed | FILTER]...",
            "Edit the configuration with a program, such as sed",
            configure::filter,
        )
        .more(
            "The program reads one line for each object. What it writes replaces them.\n\
             Objects that it leaves out are deleted. Comments stay.\n\n\
             filter \"sed 's/timeout=60s/timeout=90s/'\" type:primitive",
        ),
        command(
            &["load"],
            "[xml] {replace | update | push} FILE",
            "Load a file (- is standard input)",
            configure::load,
        )
        .more("A file of `save` that is older than the last changes needs --force, unless you\nload it with `update`."),
        command(&["save"], "[xml | json] FILE [FILTER]...", "Save the configuration to a file", configure::save),
        command(&["verify"], "", "Check the configuration", configure::verify),
        command(
            &["delete"],
            "[--force] ID...",
            "Delete objects, and the constraints on them",
            objects::delete,
        ),
        command(&["rename"], "OLD NEW", "Rename an object", objects::rename),
        command(
            &["modgroup"],
            "GROUP {add ID [{before | after} ID] | remove ID}",
            "Add a member to a group, or remove one",
            objects::modgroup,
        ),
        command(&["set"], "PATH VALUE", "Change a single value", values::set).more(
            "PATH is ID.NAME (a parameter, a meta attribute, utilization, an attribute of a\n\
             node, an option) or ID.OPERATION[.INTERVAL].NAME:\n\n\
             set vm1.target-role Stopped\nset vm1.monitor.10s.timeout 60s",
        ),
        command(
            &["get-property", "get_property", "show-property", "show_property"],
            "[-t] [NAME]",
            "Show the value of an option (-t: as true or false)",
            values::get_property,
        ),
        command(
            &["default-timeouts", "default_timeouts"],
            "ID...",
            "Raise timeouts to what the agents recommend",
            values::default_timeouts,
        )
        .more("Longer timeouts stay. The agent does not know how long an operation takes on\nyour hosts: check that yourself."),
        command(
            &["validate-all", "validate_all"],
            "ID",
            "Let the agent check a resource's parameters",
            values::validate_all,
        ),
        command(
            &["graph"],
            "[dot] [FILE]",
            "Draw the configuration as a graph (graphviz)",
            graph::graph,
        )
        .more(
            "Without a file, the graph is printed as text for `dot`. A file that ends in png,\n\
             svg or pdf becomes an image, if graphviz is installed.",
        ),
        command(&["schema"], "", "Show the schema of the configuration", values::schema),
        command(&["upgrade"], "[force]", "Upgrade the configuration to the newest schema", values::upgrade),
        command(&["simulate", "ptest"], "[actions] [scores] [utilization] [v...]", "Show what a commit would do", commit::simulate),
        command(&["commit"], "[force]", "Apply the changes", commit::commit),
        command(&["refresh"], "", "Discard all changes that are not committed", configure::refresh),
        command(&["erase"], "[nodes]", "Delete the whole configuration", configure::erase),
    ],
    levels: &[&RA, &CIB, &CIBSTATUS],
};

pub(super) static RESOURCE: Level = Level {
    word: "resource",
    help: "resources: start, stop, move, clean up",
    commands: &[
        command(&["status", "show", "list"], "[ID]...", "Show where resources run", resource::status),
        command(&["start"], "ID...", "Start resources", switching::start),
        command(&["stop"], "ID...", "Stop resources", switching::stop),
        command(&["restart"], "ID... | ID HOST", "Restart resources", resource::restart),
        command(&["promote"], "ID", "Promote a clone", switching::promote),
        command(&["demote"], "ID", "Demote a clone", switching::demote),
        command(
            &["move", "migrate"],
            "ID [HOST] [LIFETIME | --until TIME | --once [--timeout VALUE]] [force]",
            "Move a resource with a constraint; --once removes it afterwards",
            moving::move_,
        ),
        command(
            &["ban"],
            "ID [HOST] [LIFETIME] [--until LIFETIME]",
            "Keep a resource off a host with a constraint",
            moving::ban,
        ),
        command(
            &["clear", "unmove", "unmigrate", "unban"],
            "ID [HOST]",
            "Remove the constraints of `move` and `ban`",
            resource::clear,
        ),
        command(&["locate"], "ID...", "Show the hosts of a resource, in one line", resource::locate),
        command(&["constraints"], "ID", "Show the constraints on a resource", resource::constraints),
        command(&["cleanup"], "[ID] [HOST]", "Clear failures", resource::cleanup),
        command(&["refresh"], "[ID] [HOST]", "Clear all known states, and probe again", resource::refresh),
        command(
            &["reprobe"],
            "[HOST]",
            "Clear all known states on a host, and probe again",
            resource::reprobe,
        ),
        command(&["manage"], "ID...", "Manage a resource again", switching::manage),
        command(&["unmanage"], "ID...", "Stop managing a resource; it keeps running", switching::unmanage),
        command(
            &["maintenance"],
            "ID [on | off]",
            "Stop managing and monitoring a resource",
            switching::maintenance,
        ),
        command(
            &["param"],
            "ID {set | show | delete} NAME [VALUE]",
            "Show or change a parameter",
            resource::param,
        ),
        command(
            &["meta"],
            "ID {set | show | delete} NAME [VALUE]",
            "Show or change a meta attribute",
            resource::meta,
        ),
        command(
            &["utilization"],
            "ID {set | show | delete} NAME [VALUE]",
            "Show or change the capacity that it needs",
            resource::utilization,
        ),
        command(
            &["failcount"],
            "ID {set | show | delete} HOST [VALUE [OPERATION [INTERVAL]]]",
            "Show or change the failure count",
            resource::failcount,
        ),
        command(&["operations"], "[ID] [HOST]", "Show the operations on record", resource::operations),
        command(&["scores"], "", "Show the scores of all resources on all hosts", resource::scores),
        command(
            &["trace"],
            "ID [OPERATION] [INTERVAL] [FOLDER]",
            "Trace an OCF agent: log every step to a file",
            trace::trace,
        )
        .more(
            "Without an operation, start, stop and all configured ones are traced. A probe is\n\
             `probe`, or the monitor with interval 0. The files are on the host where the\n\
             agent runs, in FOLDER (default: /var/lib/heartbeat/trace_ra). They become many:\n\
             end the trace with `untrace`.",
        ),
        command(&["untrace"], "ID [OPERATION] [INTERVAL]", "Stop tracing", trace::untrace),
    ],
    levels: &[],
};

pub(super) static NODE: Level = Level {
    word: "node",
    help: "hosts: standby, maintenance, attributes, fencing",
    commands: &[
        command(&["show", "list"], "[HOST]...", "Show hosts and their attributes", node::show),
        command(
            &["standby"],
            "[HOST... | --all] [reboot | forever]",
            "Put hosts in standby: their resources move away",
            node::standby,
        ),
        command(&["online"], "[HOST... | --all]", "End the standby of hosts", node::online),
        command(&["maintenance"], "[HOST]", "Stop managing the resources on a host", node::maintenance),
        command(&["ready"], "[HOST]", "Manage the resources on a host again", node::ready),
        command(&["fence"], "HOST", "Fence a host: switch it off", node::fence),
        command(
            &["attribute"],
            "HOST {set | show | delete} NAME [VALUE]",
            "Show or change an attribute",
            node::attribute,
        ),
        command(
            &["utilization"],
            "HOST {set | show | delete} NAME [VALUE]",
            "Show or change a capacity",
            node::utilization,
        ),
        command(
            &["status-attr"],
            "HOST {set | show | delete} NAME [VALUE]",
            "Show or change a transient attribute",
            node::transient,
        ),
        command(&["clearstate"], "HOST", "Confirm that a host is off and runs nothing", node::clearstate),
        command(&["delete"], "HOST", "Remove a host that is gone for good", node::delete),
        command(&["server"], "[HOST]...", "List the names of the hosts", node::list),
    ],
    levels: &[],
};

pub(super) static CLUSTER: Level = Level {
    word: "cluster",
    help: "the cluster: add and remove hosts, check its health, copy files",
    commands: &[
        command(&["status"], "", "Show hosts, resources and failures (hafen status)", cluster::status),
        command(&["health", "check"], "", "Check the health of the cluster (hafen check)", cluster::health),
        command(&["init"], "[OPTION]...", "Create a cluster on this host (hafen init)", cluster::init),
        command(
            &["join"],
            "HOST --token-file FILE",
            "Join the cluster of another host (hafen join)",
            cluster::join,
        ),
        command(&["add"], "", "Print the command that adds a host (hafen token)", cluster::add),
        command(&["leave"], "[--last]", "Remove this host from the cluster (hafen leave)", cluster::leave),
        command(&["remove"], "HOST...", "Remove hosts that are off for good (hafen remove)", cluster::remove),
        command(&["start"], "", "Explain how to start it", cluster::start),
        command(&["stop"], "", "Explain how to stop it", cluster::stop),
        command(&["restart"], "", "Explain how to restart it", cluster::restart),
        command(&["enable", "disable"], "", "Explain how to start it at boot", cluster::enable),
        command(&["rename"], "", "Explain how to name the cluster", cluster::rename),
        command(&["run"], "", "Explain how to run commands on other hosts", cluster::run),
        command(
            &["wait_for_startup", "wait-for-startup"],
            "[SECONDS]",
            "Wait until the cluster has started",
            cluster::wait_for_startup,
        ),
        command(&["files"], "", "Check that files are the same on all hosts (hafen files)", cluster::files),
        command(&["diff"], "[FILE]", "Show how files differ between hosts (hafen files diff)", cluster::diff),
        command(&["copy"], "FILE", "Copy a file to all hosts (hafen files push)", cluster::copy),
        command(
            &["maintenance"],
            "[on | off]",
            "Stop managing all resources (the option maintenance-mode)",
            cluster::maintain,
        ),
    ],
    levels: &[],
};

pub(super) static COROSYNC: Level = Level {
    word: "corosync",
    help: "Corosync: configuration, links and votes",
    commands: &[
        command(&["show"], "", "Show corosync.conf", cluster::corosync_show),
        command(&["get"], "PATH", "Show a value of corosync.conf", cluster::corosync_get)
            .more("PATH has dots, such as nodelist.node.ring0_addr. All its values are shown."),
        command(
            &["status"],
            "[ring | quorum | qdevice | cpg]",
            "Show votes (hafen quorum), or the state of Corosync on this host",
            cluster::corosync_status,
        ),
        command(&["log"], "", "Show Corosync's log file, if it has one", cluster::corosync_log),
        command(&["reload"], "", "Let all hosts reload corosync.conf", cluster::corosync_reload),
        command(&["diff"], "", "Show how corosync.conf differs between hosts", cluster::corosync_diff),
        command(&["push"], "", "Copy corosync.conf to all hosts", cluster::corosync_push),
        command(&["pull"], "HOST", "Copy corosync.conf from another host", cluster::corosync_pull),
        command(&["set", "edit", "link"], "", "Explain how to change corosync.conf", cluster::corosync_set),
        command(
            &["add-node", "add_node"],
            "",
            "Print the command that adds a host (hafen token)",
            cluster::corosync_add_node,
        ),
        command(
            &["del-node", "del_node"],
            "HOST",
            "Remove a host that is off for good (hafen remove)",
            cluster::corosync_del_node,
        ),
    ],
    levels: &[],
};

pub(super) static CIB: Level = Level {
    word: "cib",
    help: "shadow copies of the configuration, to try changes on",
    commands: &[
        command(&["new", "create"], "NAME [empty] [withstatus] [force]", "Make a copy and use it", cib::new)
            .more(
                "A copy has the configuration and the status of the cluster, so you can see what\n\
             a change would do. An empty copy has neither. `force` overwrites an old copy.",
            ),
        command(&["use"], "[SHADOW]", "Use a copy; without a name, the cluster again", cib::use_),
        command(&["list"], "", "List the copies", cib::list),
        command(&["diff"], "[SHADOW]", "Show how a copy differs from the cluster", cib::diff),
        command(&["reset"], "[SHADOW]", "Discard a copy's changes: copy the cluster again", cib::reset),
        command(&["delete"], "SHADOW", "Delete a copy", cib::delete),
        command(&["commit"], "[SHADOW] [force]", "Apply a copy to the cluster", cib::commit).more(
            "You see first what this would do. Only the copy's changes are applied. If\n\
             somebody changed the same object in the cluster, the commit is refused.\n\
             `force` overwrites the cluster's configuration; so does a copy that was\n\
             imported or began empty.",
        ),
        command(
            &["import"],
            "FILE [NAME] [force]",
            "Make a copy from a file, or from a transition by its number",
            cib::import,
        ),
    ],
    levels: &[&CIBSTATUS],
};

pub(super) static RA: Level = Level {
    word: "ra",
    help: "resource agents: lists and metadata",
    commands: &[
        command(&["classes"], "", "List the classes of agents, and their providers", ra::classes),
        command(&["list"], "CLASS [PROVIDER]", "List the agents of a class", ra::list),
        command(&["providers"], "TYPE [CLASS]", "List the providers of an agent", ra::providers),
        command(&["info", "meta"], "AGENT", "Show an agent's description and parameters", ra::info),
        command(&["validate"], "AGENT [NAME=VALUE]...", "Let an agent check parameters", ra::validate),
    ],
    levels: &[],
};

pub(super) static HISTORY: Level = Level {
    word: "history",
    help: "what happened: events, transitions, earlier states",
    commands: &[
        command(&["info"], "", "Show what is on record, and from which hosts", history::info),
        command(&["events"], "[PATTERN]", "Show events, or those that match a pattern", history::events),
        command(&["resource"], "ID...", "Show events of resources", history::resource),
        command(&["node"], "HOST...", "Show events of hosts", history::node),
        command(&["transitions"], "", "List the transitions: when, and why", history::transitions),
        command(
            &["transition"],
            "[NUMBER | {show | log} [NUMBER] | save [NUMBER] [SHADOW] | diff NUMBER [NUMBER]]",
            "Show a transition and its events, or save it as a shadow copy",
            history::transition,
        ),
        command(
            &["show"],
            "[NUMBER] [status]",
            "Show the configuration or the state at a transition",
            history::show,
        ),
        command(&["diff"], "NUMBER NUMBER", "Compare two transitions (live: the present)", history::diff),
        command(&["latest"], "", "Show events since the last transition began", history::latest),
        command(&["at"], "TIME", "Show the state of the cluster at a time", history::at),
        command(&["timeframe", "limit"], "[TIME [TIME]]", "Limit the history to a time", history::timeframe),
        command(&["refresh"], "", "Read the history again", history::refresh),
    ],
    levels: &[],
};

impl Level {
    /// Resolves a command by exact name or unique prefix. A prefix of a main name wins over a prefix of an alias.
    pub(super) fn command(&self, word: &str) -> Option<&Command> {
        let exact = self.commands.iter().find(|command| command.words.contains(&word));
        if exact.is_some() || EVERYWHERE.contains(&word) {
            return exact;
        }
        let by = |begins: &dyn Fn(&Command) -> bool| {
            let mut found = self.commands.iter().filter(|command| begins(command));
            found.next().filter(|_| {
                found.next().is_none() && !self.levels.iter().any(|level| level.word.starts_with(word))
            })
        };
        by(&|command| command.words.first().is_some_and(|first| first.starts_with(word)))
            .or_else(|| by(&|command| command.words.iter().any(|full| full.starts_with(word))))
    }

    /// Resolves a sublevel by exact name or unique prefix.
    pub(super) fn level(&self, word: &str) -> Option<&'static Level> {
        let exact = self.levels.iter().find(|level| level.word == word);
        let is_one = |level: &&&'static Level| level.word.starts_with(word) && !EVERYWHERE.contains(&word);
        let mut found = self.levels.iter().filter(is_one);
        exact.or_else(|| found.next().filter(|_| found.next().is_none())).copied()
    }

    /// Returns the names of the level's commands, their aliases and its sublevels.
    pub(super) fn words(&self) -> impl Iterator<Item = &'static str> {
        let levels = self.levels.iter().map(|level| level.word);
        self.commands.iter().flat_map(|command| command.words.iter().copied()).chain(levels)
    }
}
