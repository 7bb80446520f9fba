//! Generates the status section: node states, operation history, transient attributes and tickets.

use super::history_writer::{HistoryWriter, Result, Stale, UNKNOWN, one_off, write_with};
use super::past::{Entry, State};
use super::{MembershipState, NOW, Node, World};
use crate::themes::Theme;
use crate::tree::Tree;

impl World {
    pub(super) fn make_status(&mut self) -> Tree {
        let entries = self.make_past();
        let mut status = Tree::new("status");
        for host in 0..self.nodes.len() {
            if self.nodes[host].fate == MembershipState::Unseen {
                continue;
            }
            let state = self.node_state(host, &entries);
            status.children.push(state);
        }
        let mut tickets = Tree::new("tickets");
        for ticket in ["ticketA", "ticketB"] {
            if self.tickets.contains(&ticket) && self.rng.chance(700) {
                let granted = self.rng.chance(650);
                let standby = self.rng.chance(150);
                let state = Tree::new("ticket_state").with("id", ticket).with("granted", granted);
                let state = state.with("last-granted", NOW - 5000).with("standby", standby);
                tickets.children.push(state);
            }
        }
        if !tickets.children.is_empty() {
            status.children.push(tickets);
        }
        status
    }

    /// Returns the `node_state` of a cluster node, without children.
    fn member_state(&mut self, known: &Node) -> Tree {
        let stamps = self.rng.chance(if self.favours(Theme::PendingTimeout) { 700 } else { 200 });
        let since = NOW - self.rng.pick(&[30, 300, 5000]);
        let on = |word: &str| if stamps { since.to_string() } else { word.to_owned() };
        let off = |word: &str| if stamps { "0".to_owned() } else { word.to_owned() };
        let (member, daemon) = match known.fate {
            MembershipState::Online => (on("true"), on("online")),
            MembershipState::Off | MembershipState::Lost | MembershipState::Unseen => {
                (off("false"), off("offline"))
            }
            MembershipState::Dead | MembershipState::Pending => (on("true"), off("offline")),
        };
        let mut tree = Tree::new("node_state").with("id", &known.id).with("uname", &known.name);
        tree = tree.with("in_ccm", member).with("crmd", daemon);
        let (join, expected) = match known.fate {
            MembershipState::Online if self.rng.chance(10) => {
                (self.rng.pick(&["banned", "pending", "nack"]), "member")
            }
            MembershipState::Online => ("member", "member"),
            MembershipState::Lost | MembershipState::Dead => (self.rng.pick(&["down", "member"]), "member"),
            MembershipState::Off | MembershipState::Unseen => ("down", "down"),
            MembershipState::Pending => ("down", self.rng.pick(&["down", "member", "member"])),
        };
        tree.with("join", join).with("expected", expected)
    }

    fn node_state(&mut self, host: usize, entries: &[Entry]) -> Tree {
        let known: Node = self.nodes[host].clone();
        let mut tree =
            if known.link.is_some() { self.linked_state(&known) } else { self.member_state(&known) };
        self.make_transient(host);
        let mut records = Tree::new("lrm_resources");
        for entry in entries.iter().filter(|entry| entry.host == host && entry.state != State::Absent) {
            let record = self.record(entry);
            records.children.push(record);
        }
        if !self.nodes[host].transient.is_empty() {
            let mut set = Tree::new("instance_attributes").with("id", format!("status-{}", known.id));
            for (name, value) in self.nodes[host].transient.clone() {
                let pair = Tree::new("nvpair").with("id", self.id("st"));
                set.children.push(pair.with("name", name).with("value", value));
            }
            tree.children.push(Tree::new("transient_attributes").with("id", &known.id).holding(set));
        }
        if !records.children.is_empty() || (known.fate == MembershipState::Online && self.rng.chance(500)) {
            tree.children.push(Tree::new("lrm").with("id", &known.id).holding(records));
        }
        tree
    }

    fn make_transient(&mut self, host: usize) {
        let mut pairs: Vec<(String, String)> = Vec::new();
        let online = self.nodes[host].fate == MembershipState::Online;
        if online && self.on(Theme::Shutdown, 12) && self.rng.chance(500) {
            pairs.push(("shutdown".into(), (NOW - 60).to_string()));
            self.nodes[host].leaving = true;
        }
        if self.favours(Theme::Health) && self.rng.chance(500) {
            let value = self.rng.pick(&["red", "yellow", "green", "-20", "10"]);
            pairs.push((self.rng.pick(&["#health-cpu", "#health-ipmi"]).into(), value.into()));
        }
        if self.rng.chance(200) {
            pairs.push(("pingd".into(), self.rng.pick(&["0", "100", "1000"]).into()));
        }
        if self.rng.chance(6) {
            pairs.push(("terminate".into(), "true".into()));
        }
        if self.on(Theme::Standby, 5) && self.rng.chance(300) {
            pairs.push(("standby".into(), "on".into()));
        }
        if online && self.favours(Theme::Unfencing) && self.rng.chance(600) {
            pairs.push(("#node-unfenced".into(), (NOW - 9000).to_string()));
        }
        self.nodes[host].transient.extend(pairs);
    }

    /// Adds the `fail-count` and `last-failure` attributes of a failure, except in a few random cases.
    fn count_failure(&mut self, entry: &Entry, task: &str, interval_ms: i64, time: i64) {
        if self.rng.chance(60) {
            return;
        }
        let fatal = task == "start" && self.rng.chance(600);
        let count = if fatal { "INFINITY" } else { self.rng.pick(&["1", "1", "1", "2", "3", "1000"]) };
        let key = format!("{}#{task}_{interval_ms}", entry.id);
        let transient = &mut self.nodes[entry.host].transient;
        transient.push((format!("fail-count-{key}"), count.into()));
        transient.push((format!("last-failure-{key}"), time.to_string()));
    }

    fn record(&mut self, entry: &Entry) -> Tree {
        let primitive = self.primitives[entry.primitive].clone();
        let changed = if self.favours(Theme::Digests) || self.favours(Theme::Reload) { 250 } else { 15 };
        let stale = if self.rng.chance(changed) {
            self.rng.pick(&[Stale::Parameter, Stale::Other, Stale::Timeout])
        } else {
            Stale::No
        };
        let mut writer = HistoryWriter {
            primitive: &primitive,
            id: entry.id.clone(),
            node: self.nodes[entry.host].name.clone(),
            stale,
            call: self.rng.within(5, 60),
            time: NOW - self.rng.pick(&[100, 900, 4000, 9000, 100_000]),
            secure: primitive.parameters.iter().any(|(name, _)| name == "passwd"),
            made: Vec::new(),
        };
        self.write_state(&mut writer, entry);
        if entry.promotable
            && matches!(entry.state, State::Active | State::DifferingCase | State::Promoted | State::Demoted)
        {
            self.promotion_score(entry);
        }
        let mut tree = Tree::new("lrm_resource").with("id", &entry.id).with("class", primitive.class);
        if let Some(provider) = primitive.provider {
            tree = tree.with("provider", provider);
        }
        tree = tree.with("type", primitive.agent);
        if entry.state == State::Stopped
            && self.nodes[entry.host].fate == MembershipState::Off
            && !entry.device
            && self.on(Theme::ShutdownLocks, 50)
        {
            tree = tree.with("shutdown-lock", NOW - self.rng.pick(&[60, 4000]));
        }
        tree.children = writer.made;
        if self.rng.chance(200) {
            tree.children.reverse();
        }
        tree
    }

    fn promotion_score(&mut self, entry: &Entry) {
        if self.rng.chance(850) {
            let score = if entry.state == State::Promoted {
                self.rng.pick(&["10", "100", "10", "5"])
            } else {
                self.rng.pick(&["5", "5", "10", "-INFINITY", "1", "100"])
            };
            let name = format!("master-{}", entry.id);
            self.nodes[entry.host].transient.push((name, score.into()));
        }
    }

    /// Writes the history up to the point where the resource is active.
    fn write_begin(&mut self, writer: &mut HistoryWriter<'_>, entry: &Entry) {
        if self.rng.chance(900) {
            writer.last("start", 0);
        } else {
            writer.probe(0);
        }
        if self.rng.chance(40) && !entry.device {
            // An earlier failure from which the resource has recovered.
            writer.write("last_failure_0", &one_off("start", 1), &[]);
            let time = writer.time;
            self.count_failure(entry, "start", 0, time);
            writer.last("start", 0);
        }
    }

    fn write_state(&mut self, writer: &mut HistoryWriter<'_>, entry: &Entry) {
        let failed_status = self.rng.weighted(&[(0, 70), (4, 15), (2, 15)]);
        match entry.state {
            State::Absent => {}
            State::Probed(rc) => {
                writer.probe(rc);
                if rc == 0 && self.rng.chance(500) {
                    writer.monitors(false);
                }
            }
            State::Stopped => {
                if self.rng.chance(200) {
                    writer.monitors(false);
                }
                writer.last("stop", 0);
            }
            State::Active => {
                self.write_begin(writer, entry);
                if !self.rng.chance(50) {
                    writer.monitors(false);
                }
            }
            State::DifferingCase => {
                writer.probe(0);
                if self.rng.chance(700) {
                    writer.monitors(false);
                }
            }
            State::Promoted => {
                if self.rng.chance(900) {
                    writer.last("promote", 0);
                } else {
                    writer.probe(8);
                }
                writer.monitors(true);
            }
            State::Demoted => {
                writer.last(if entry.promotable { "demote" } else { "start" }, 0);
                writer.monitors(false);
            }
            State::Busy(task) => self.write_busy(writer, entry, task),
            _ => self.write_failed(writer, entry, failed_status),
        }
    }

    fn write_busy(&mut self, writer: &mut HistoryWriter<'_>, entry: &Entry, task: &str) {
        match task {
            "probe" => {
                let result = Result { expected: 7, status: -1, ..one_off("monitor", UNKNOWN) };
                writer.write("last_0", &result, &[]);
            }
            "monitor" => {
                self.write_begin(writer, entry);
                if let Some(recurring) = writer.primitive.recurring.first().cloned() {
                    let interval_ms = recurring.interval_ms;
                    let result =
                        Result { task: "monitor", interval_ms, expected: 0, rc: UNKNOWN, status: -1 };
                    writer.write(&format!("monitor_{interval_ms}"), &result, &[]);
                }
            }
            "start" => writer.busy(task, &[]),
            _ => {
                writer.last("start", 0);
                writer.monitors(task == "demote");
                writer.busy(task, &[]);
            }
        }
    }

    fn write_failed(&mut self, writer: &mut HistoryWriter<'_>, entry: &Entry, status: i32) {
        let name = |host: usize| self.nodes[host].name.clone();
        let own = name(entry.host);
        let ends = |from: String, to: String| [("migrate_source", from), ("migrate_target", to)];
        let here = entry.host;
        match entry.state {
            State::FailedMonitor(rc) => {
                writer.last("start", 0);
                writer.fail_monitor(rc, if rc == 7 || rc > 8 { 0 } else { status });
                let interval_ms = writer.primitive.recurring.first().map_or(0, |known| known.interval_ms);
                self.count_failure(entry, "monitor", interval_ms, writer.time);
            }
            State::FailedStart(rc) => {
                writer.fail("start", rc, status, &[]);
                self.count_failure(entry, "start", 0, writer.time);
            }
            State::GivenUp(rc) => {
                let result = Result { status, ..one_off("start", rc) };
                writer.write("last_failure_0", &result, &[]);
                self.count_failure(entry, "start", 0, writer.time);
                writer.last("stop", 0);
            }
            State::FailedStop | State::FailedPromote | State::FailedDemote => {
                let task = match entry.state {
                    State::FailedStop => "stop",
                    State::FailedPromote => "promote",
                    _ => "demote",
                };
                writer.last("start", 0);
                writer.monitors(false);
                let rc = if task == "demote" { self.rng.pick(&[1, 1, 7]) } else { 1 };
                writer.fail(task, rc, status, &[]);
                self.count_failure(entry, task, 0, writer.time);
            }
            State::Leaving(to) => {
                writer.monitors(false);
                write_with(writer, &ends(own, name(to)), |writer, extra| writer.busy("migrate_to", extra));
            }
            State::Left(to) => {
                writer.monitors(false);
                write_with(writer, &ends(own, name(to)), |writer, extra| {
                    writer.write("last_0", &one_off("migrate_to", 0), extra);
                });
            }
            State::LeftAndStopped(_) => writer.last("stop", 0),
            State::FailedToLeave(to) => {
                writer.monitors(false);
                let ends = ends(own, name(to));
                write_with(writer, &ends, |writer, extra| writer.fail("migrate_to", 1, status, extra));
                self.count_failure(entry, "migrate_to", 0, writer.time);
            }
            State::Arriving(from) => {
                write_with(writer, &ends(name(from), own), |writer, extra| {
                    writer.busy("migrate_from", extra)
                });
            }
            State::Arrived(from) => {
                write_with(writer, &ends(name(from), own), |writer, extra| {
                    writer.write("last_0", &one_off("migrate_from", 0), extra);
                });
                if self.rng.chance(500) {
                    writer.monitors(false);
                }
            }
            State::FailedToArrive(from) => {
                let ends = ends(name(from), own);
                write_with(writer, &ends, |writer, extra| writer.fail("migrate_from", 1, status, extra));
                self.count_failure(entry, "migrate_from", 0, writer.time);
            }
            _ => debug_assert!(here < self.nodes.len(), "written elsewhere"),
        }
    }
}
