//! `help TOPIC`: help texts that belong to no single command. The topic names are crmsh's.

/// A help topic: its name, a summary and its text.
pub(super) struct Topic {
    pub(super) name: &'static str,
    pub(super) about: &'static str,
    text: &'static str,
}

const fn topic(name: &'static str, about: &'static str, text: &'static str) -> Topic {
    Topic { name, about, text }
}

/// Topics whose texts are generated from the tables of levels and topics.
pub(super) const OVERVIEW: &str = "Overview";
pub(super) const TOPICS: &str = "Topics";
pub(super) const REFERENCE: &str = "Reference";

pub(super) static ALL: [Topic; 20] = [
    topic(OVERVIEW, "The levels and commands at the top", ""),
    topic(TOPICS, "This list", ""),
    topic(REFERENCE, "All commands of all levels", ""),
    topic(
        "Description",
        "What this shell is",
        "`crm` shows and changes a cluster: its configuration, its resources and its\n\
         hosts. It takes what crmsh takes. Changes of the configuration are checked\n\
         before they are committed, and you see what they lead to.",
    ),
    topic("CommandLine", "Options of `crm`", super::USAGE),
    topic(
        "Introduction",
        "First steps",
        "crm status                                    what runs where\n\
         crm configure show                            the configuration\n\
         crm configure primitive vm1 ocf:heartbeat:Xen params xmfile=/etc/xen/vm1\n\
         crm resource move vm1 host2\n\n\
         `hafen crm` alone reads commands line by line. `hafen crm configure` does so at\n\
         the level configure. `hafen crm < FILE` reads them from a file.",
    ),
    topic(
        "Interface",
        "Levels, and the line that you type",
        "Commands belong to levels, such as configure and resource. The name of a level\n\
         enters it, `up` leaves it, `quit` leaves the shell. One command of another level\n\
         needs no change of level: `resource stop vm1`.\n\n\
         The prompt names the shadow copy in use (or live) and the level. A `*` in it\n\
         means that some changes are not committed. A line that ends in `\\` goes on in\n\
         the next one. A line that begins with `#` is a comment.",
    ),
    topic(
        "Completion",
        "The Tab key",
        "Tab completes commands, ids, hosts, agents and their parameters. Press it twice\n\
         to see all that fits. The arrow keys bring back earlier lines.",
    ),
    topic(
        "Shorthand",
        "Short forms of commands",
        "The beginning of a command is enough where no other command has it:\n\
         `hafen crm conf sho vm1` is `hafen crm configure show vm1`.",
    ),
    topic(
        "Features",
        "What else helps",
        "configure simulate    what a commit would do, before you commit\n\
         configure set         one value: `set vm1.monitor.10s.timeout 60s`\n\
         cib new NAME          try changes on a copy of the configuration\n\
         history at 02:30      how the cluster was, and what happened from then on\n\
         resource move --once  move a resource and leave no constraint",
    ),
    topic(
        "Shadows",
        "Copies of the configuration, to try changes on",
        "A shadow copy is a configuration that no cluster runs. `cib new NAME` copies the\n\
         present configuration and uses the copy: all commands then work on it.\n\
         `cib diff` shows what differs, `cib commit` applies it to the cluster,\n\
         `cib use` goes back to the cluster.",
    ),
    topic(
        "Checks",
        "What is checked before a change counts",
        "Statements are checked as you type them: words, ids, and references to other\n\
         objects. A commit also checks agents, their parameters and options of the\n\
         cluster, and runs crm_verify. Errors need `commit force` or `hafen crm -F`.\n\
         Faults that were there before do not stop a commit.",
    ),
    topic(
        "Templates",
        "Several resources with the same settings",
        "`rsc_template` holds settings that primitives share. A primitive uses it by `@`:\n\n\
         rsc_template vm ocf:heartbeat:Xen op monitor interval=30s timeout=60s\n\
         primitive vm1 @vm params xmfile=/etc/xen/vm1\n\n\
         There are no ready-made configurations as in crmsh's level `template`. Keep your\n\
         own in files: `configure load update FILE` takes one in.",
    ),
    topic(
        "Testing",
        "Trying a resource out before the cluster runs it",
        "configure validate-all ID          lets the agent check the parameters\n\
         configure simulate                 shows where the resource would run\n\
         crm_resource -r ID --force-start   starts it on this host, past the cluster\n\
         crm_resource -r ID --force-stop    stops it again\n\n\
         Use the last two only while the cluster does not run the resource.",
    ),
    topic(
        "Security",
        "Who may do what",
        "root and the group haclient may use the cluster. Access control lists limit what\n\
         the members of haclient may read and change.\n\
         `hafen user add` grants ready roles. For a role of your own:\n\n\
         property enable-acl=true\n\
         role operators write meta:vm1:target-role read status\n\
         acl_target anna operators",
    ),
    topic(
        "Resourcesets",
        "Constraints on more than two resources",
        "Three resources or more in a colocation or an order make a set:\n\n\
         order o1 Mandatory: disk ( vm1 vm2 ) web    vm1 and vm2 start at the same time\n\
         order o2 Mandatory: [ vm1 vm2 ] web         one of the two is enough\n\
         colocation c1 inf: web ( vm1 vm2 )          neither of the two needs the other",
    ),
    topic(
        "AttributeListReferences",
        "One list of attributes for several resources",
        "A list with an id can be used again by `$id-ref`:\n\n\
         primitive vm1 ocf:heartbeat:Xen meta $id=vm-meta priority=10\n\
         primitive vm2 ocf:heartbeat:Xen meta $id-ref=vm-meta",
    ),
    topic(
        "AttributeReferences",
        "One attribute for several resources",
        "A single attribute with an id can be used again, with another name if needed:\n\n\
         primitive a Dummy params $state-file:state=/run/a\n\
         primitive b Dummy params @state-file",
    ),
    topic(
        "RuleExpressions",
        "Conditions in constraints and options",
        "rule [$role=ROLE] SCORE: EXPRESSION [{and | or} EXPRESSION]...\n\n\
         EXPRESSION is one of:\n\
         \x20 ATTRIBUTE {eq | ne | lt | gt | lte | gte} VALUE\n\
         \x20 {defined | not_defined} ATTRIBUTE\n\
         \x20 date {lt DATE | gt DATE | in start=DATE end=DATE | spec hours=9-16}\n\n\
         location l1 vm1 rule -inf: not_defined pingd or pingd lte 0",
    ),
    topic(
        "Lifetime",
        "How long a constraint holds",
        "`resource move` and `resource ban` take a duration of ISO 8601: PT5M is five\n\
         minutes, PT2H two hours, P1D a day. `--until 2h` means the same as PT2H; it also\n\
         takes a date, such as `--until 2026-12-24T18:00`.",
    ),
];

/// Finds a topic by name, ignoring case.
pub(super) fn find(name: &str) -> Option<&'static Topic> {
    ALL.iter().find(|topic| topic.name.eq_ignore_ascii_case(name))
}

impl Topic {
    pub(super) fn text(&self) -> &'static str {
        self.text.trim_end()
    }
}
