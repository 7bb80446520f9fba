//! Connects the terminal UI of `crm_mon` and `hafen status --watch` to a daemon.

use std::io;
use std::io::IsTerminal;
use std::time::Duration;

use hafen_analysis::explain::explain;
use hafen_analysis::preview;
use hafen_api::{FailedOperation, FailuresOf};
use hafen_cib::Cib;
use hafen_client::Client;
use hafen_operations::{
    CleanupScope, Cluster, ClusterSnapshot, Failure, MoveOptions, ResourceLookup, failure_words, forgotten,
};
use hafen_tui::{Events, Feed};

use super::guard;
use super::guard::{GuardSettings, TerminalConsent};

pub use hafen_tui::ViewSettings;

/// Client name of the terminal UI in the change history.
const APPLET: &str = "crm_mon";
/// Message after alarms are acknowledged or fencings are cleared on all hosts.
const ALL_NOTIFIED: &str = "All hosts have been notified.";
/// Value of `TERM` for a terminal without capabilities.
const DUMB: &str = "dumb";

/// Formats a failure for the screen.
pub type FailureText = fn(Failure) -> String;

/// Whether standard input and output are a terminal that can show the UI.
pub fn is_possible() -> bool {
    let is_able = std::env::var("TERM").is_ok_and(|name| !name.is_empty() && name != DUMB);
    is_able && io::stdout().is_terminal() && io::stdin().is_terminal()
}

/// Runs the UI until the user quits. `connect` connects to a daemon, and is called again if the connection is lost.
///
/// # Errors
///
/// The terminal cannot be used.
pub fn run(
    connect: impl Fn() -> Result<Client, String> + Send + 'static,
    failure_text: FailureText,
    view: ViewSettings,
    interval: Duration,
) -> io::Result<()> {
    hafen_client::report_waits(false);
    let feed = Daemon { connect: Box::new(connect), failure_text, cluster: None, seen: None };
    let view = ViewSettings { offset_seconds: jiff::ZonedDateTime::now().offset().seconds(), ..view };
    // The UI previews and confirms its actions itself, so the guard must not ask.
    let _asks = guard::install_settings(GuardSettings { yes: true, ..GuardSettings::default() });
    hafen_tui::run(Box::new(feed), view, interval)
}

/// The UI's connection to a daemon.
struct Daemon {
    connect: Box<dyn Fn() -> Result<Client, String> + Send>,
    failure_text: FailureText,
    cluster: Option<Cluster>,
    /// The last snapshot. Previews and explanations use it, so that they match the screen.
    seen: Option<LastState>,
}

struct LastState {
    cib: Cib,
    failed: Vec<FailedOperation>,
}

impl Daemon {
    /// Returns the cluster for queries and changes, connecting if needed.
    fn cluster(&mut self) -> Result<&mut Cluster, String> {
        let mut cluster = match self.cluster.take() {
            Some(cluster) => cluster,
            None => Cluster::of_daemon((self.connect)()?).asking(TerminalConsent::as_the_tools()),
        };
        cluster.set_origin(crate::origin(APPLET));
        Ok(self.cluster.insert(cluster))
    }

    fn seen(&self) -> Result<&LastState, String> {
        self.seen.as_ref().ok_or_else(|| "nothing has been seen of the cluster yet".to_owned())
    }

    fn try_snapshot(&mut self) -> Result<ClusterSnapshot, String> {
        let (snapshot, cib) = self.cluster()?.snapshot().map_err(self.failure_text)?;
        let failed = snapshot.status.failed_operations.clone();
        self.seen = Some(LastState { cib, failed });
        Ok(snapshot)
    }
}

/// Seconds since the Unix epoch.
fn now() -> u64 {
    u64::try_from(jiff::Timestamp::now().as_second()).unwrap_or(0)
}

/// Returns the preview lines for a CIB change, or the text `nothing` if it has no effect.
fn consequences(before: &Cib, after: &Cib, nothing: &str) -> Vec<String> {
    let preview = preview(before, after, now());
    if preview.is_empty() { vec![nothing.to_owned()] } else { guard::lines(&preview) }
}

impl Feed for Daemon {
    fn snapshot(&mut self) -> Result<ClusterSnapshot, String> {
        let seen = self.try_snapshot();
        if seen.is_err() {
            self.cluster = None;
        }
        seen
    }

    fn events(&mut self) -> Result<Events, String> {
        let events = (self.connect)()?.events(None, true).map_err(|error| error.to_string())?;
        Ok(Box::new(events.map(|event| event.map_err(|error| error.to_string()))))
    }

    fn explain(&mut self, resource: &str) -> Result<String, String> {
        let explanation = explain(&self.seen()?.cib, now(), resource, None);
        explanation.map(|explanation| explanation.to_text()).map_err(|unknown| unknown.to_string())
    }

    fn preview_move(&mut self, resource: &str, host: &str) -> Result<Vec<String>, String> {
        let before = &self.seen()?.cib;
        let mut draft = Cluster::of_draft(before.clone());
        draft.move_to(resource, host, &MoveOptions::default()).map_err(self.failure_text)?;
        let after = draft.cib(true).map_err(self.failure_text)?;
        let nothing = format!("This has no effect: {resource} stays where it is (press e to see why).");
        let mut lines = consequences(before, &after, &nothing);
        lines.push(String::new());
        lines.push(format!(
            "This adds the constraint cli-prefer-{resource}, which keeps {resource} on {host}."
        ));
        lines.push(format!("To remove it later: hafen crm resource clear {resource}"));
        Ok(lines)
    }

    fn make_move(&mut self, resource: &str, host: &str) -> Result<String, String> {
        self.cluster()?.move_to(resource, host, &MoveOptions::default()).map_err(self.failure_text)?;
        Ok(format!(
            "{resource} moves to {host}.\nRemove its constraint with `hafen crm resource clear {resource}`."
        ))
    }

    fn preview_clean_up(&mut self, resource: &str) -> Result<Vec<String>, String> {
        let seen = self.seen()?;
        let named = ResourceLookup::find(&seen.cib, now(), resource, false);
        named.resource().map_err(self.failure_text)?;
        let (histories, after) = forgotten(&named, &seen.cib);
        let its = seen.failed.iter().filter(|failure| histories.contains(&failure.resource));
        let mut lines: Vec<String> =
            its.map(|failure| format!("Clears the failure: {}", failure_words(failure))).collect();
        if lines.is_empty() {
            lines.push(format!("{resource} has no recorded failures."));
        }
        lines.push(String::new());
        lines.extend(consequences(&seen.cib, &after, "This has no other effect."));
        lines.push("The cluster then checks it again, and acts on what it finds.".to_owned());
        Ok(lines)
    }

    fn clean_up(&mut self, resource: &str) -> Result<String, String> {
        let failures = CleanupScope { failures: Some(FailuresOf::All), ..CleanupScope::default() };
        self.cluster()?.forget(Some(resource), &failures).map_err(self.failure_text)?;
        Ok("The cluster checks it again now.".to_owned())
    }

    fn acknowledge(&mut self, resource: &str) -> Result<String, String> {
        self.cluster()?.acknowledge_alarms(resource).map_err(self.failure_text)?;
        Ok(ALL_NOTIFIED.to_owned())
    }

    fn forget_fencings(&mut self, host: &str) -> Result<String, String> {
        self.cluster()?.forget_fencings(host).map_err(self.failure_text)?;
        Ok(ALL_NOTIFIED.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Fixture: `vm` prefers host2, failed to start there, was stopped, and runs on host1.
    fn daemon() -> Daemon {
        let operation = |id: &str, task: &str, rc: u8, call: u8| {
            format!(
                r#"<lrm_rsc_op id="{id}" operation_key="vm_{task}_0" operation="{task}" call-id="{call}" rc-code="{rc}"
                op-status="0" interval="0" last-rc-change="1" transition-key="1:1:0:00000000-0000-0000-0000-000000000001"
                transition-magic="0:{rc};1:1:0:00000000-0000-0000-0000-000000000001"/>"#
            )
        };
        let state = |id: u8, attributes: &str, operations: &str| {
            format!(
                r#"<node_state id="{id}" uname="host{id}" in_ccm="true" crmd="online" join="member" expected="member">
                <transient_attributes id="{id}"><instance_attributes id="t{id}">{attributes}</instance_attributes>
                </transient_attributes><lrm id="{id}"><lrm_resources><lrm_resource id="vm" class="ocf"
                provider="pacemaker" type="Dummy">{operations}</lrm_resource></lrm_resources></lrm></node_state>"#
            )
        };
        let count = r#"<nvpair id="f2" name="fail-count-vm#start_0" value="INFINITY"/>"#;
        let failed = operation("vm_last_0", "stop", 0, 4) + &operation("vm_last_failure_0", "start", 1, 3);
        let xml = format!(
            r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="1">
            <configuration><crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/>
            </cluster_property_set></crm_config><nodes><node id="1" uname="host1"/><node id="2" uname="host2"/></nodes>
            <resources><primitive id="vm" class="ocf" provider="pacemaker" type="Dummy"/></resources>
            <constraints><rsc_location id="l" rsc="vm" node="host2" score="100"/></constraints></configuration>
            <status>{}{}</status></cib>"#,
            state(1, "", &operation("vm_last_0", "start", 0, 4)),
            state(2, count, &failed),
        );
        let failure = FailedOperation {
            resource: "vm".to_owned(),
            host: "host2".to_owned(),
            task: "start".into(),
            rc: 1,
            ..FailedOperation::default()
        };
        let seen = LastState { cib: Cib::parse(&xml).expect("a CIB"), failed: vec![failure] };
        Daemon {
            connect: Box::new(|| Err("nobody".to_owned())),
            failure_text: |failure| format!("{failure:?}"),
            cluster: None,
            seen: Some(seen),
        }
    }

    #[test]
    fn clearing_failures_is_previewed() {
        let lines = daemon().preview_clean_up("vm").expect("a preview");
        let text = lines.join("\n");
        assert!(text.starts_with("Clears the failure: start of vm on host2"), "{text}");
        // Its preferred host is allowed again.
        assert!(text.contains("! Move vm from host1 to host2"), "{text}");
    }

    #[test]
    fn a_move_is_previewed() {
        let mut daemon = daemon();
        let lines = daemon.preview_move("vm", "host2").expect("a preview");
        assert!(
            lines[0].starts_with("This has no effect: vm stays where it is"),
            "its failure keeps it away: {lines:?}"
        );
        assert!(lines.iter().any(|line| line.contains("crm resource clear vm")), "{lines:?}");
        let refused = daemon.preview_move("vm", "host1").expect_err("it is there");
        assert!(refused.starts_with("AlreadyThere"), "{refused}");
        let unknown = daemon.preview_move("vm", "host9").expect_err("there is none");
        assert!(unknown.contains("host9"), "{unknown}");
        assert!(daemon.snapshot().is_err_and(|why| why == "nobody"), "and nothing was asked of a daemon");
    }

    #[test]
    fn why_is_answered_from_what_was_seen() {
        let text = daemon().explain("vm").expect("an answer");
        assert!(text.contains("vm runs on host1") && text.contains("Scores of vm:"), "{text}");
        assert!(daemon().explain("nothing").is_err());
    }
}
