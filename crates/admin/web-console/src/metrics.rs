//! Prometheus metrics, which are available without quorum too. By default, clients on this host need no log-in.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::{ConnectInfo, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use hafen_api::{NodeState, ResourceState, StatusReport};
use tokio::sync::Mutex;

use crate::access::User;
use crate::answers::{ApiError, RefusalCode};
use crate::server::Console;

/// Timeout for the daemon. It is short, because Prometheus scrapes again soon.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The last reply to a client without a log-in, and the time when it was complete.
#[derive(Default)]
pub(crate) struct Local(Arc<Mutex<Option<(Instant, String)>>>);

impl Local {
    /// Returns the metrics, with one request to the daemon at a time. Clients that waited for that request share its result.
    async fn read(&self, console: Arc<Console>) -> String {
        let asked = Instant::now();
        let mut last = Arc::clone(&self.0).lock_owned().await;
        if let Some((_, text)) = last.as_ref().filter(|(at, _)| *at > asked) {
            return text.clone();
        }
        let read = tokio::task::spawn_blocking(move || {
            let text = text(console.own_status(TIMEOUT).as_ref());
            last.insert((Instant::now(), text)).1.clone()
        });
        read.await.unwrap_or_else(|_| text(None))
    }
}

fn read_as(console: &Console, user: &str) -> String {
    text(console.connect(user, TIMEOUT).and_then(|mut client| client.status()).ok().as_ref())
}

pub(crate) async fn metrics(
    State(console): State<Arc<Console>>,
    ConnectInfo(address): ConnectInfo<SocketAddr>,
    user: Option<User>,
) -> Result<Response, ApiError> {
    let local = console.local_metrics.as_ref().filter(|_| address.ip().to_canonical().is_loopback());
    let text = match (user, local) {
        (Some(user), _) => {
            let name = user.name.clone();
            console.block(&user, move |console| Ok(read_as(console, &name))).await?
        }
        (None, Some(local)) => local.read(Arc::clone(&console)).await,
        (None, None) => {
            return Err(ApiError::new(
                StatusCode::UNAUTHORIZED,
                RefusalCode::LogIn,
                "Log in to read the metrics",
            ));
        }
    };
    Ok(([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response())
}

/// Escapes a label value.
fn label(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

struct Page(String);

impl Page {
    fn family(&mut self, name: &str, help: &str, values: impl Iterator<Item = (String, f64)>) {
        let mut values = values.peekable();
        if values.peek().is_none() {
            return;
        }
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} gauge");
        for (labels, value) in values {
            let labels = if labels.is_empty() { labels } else { format!("{{{labels}}}") };
            let _ = writeln!(self.0, "{name}{labels} {value}");
        }
    }
}

fn text(status: Option<&StatusReport>) -> String {
    let mut page = Page(String::new());
    let one = |value: bool| std::iter::once((String::new(), f64::from(u8::from(value))));
    page.family("hafen_up", "Whether the daemon of this host answers.", one(status.is_some()));
    let Some(status) = status else { return page.0 };
    page.family("hafen_quorate", "Whether this host has quorum.", one(status.quorate));
    page.family(
        "hafen_settled",
        "Whether the cluster has nothing left to do.",
        one(status.waiting_for.is_none()),
    );
    let hosts = || status.hosts.iter().map(|host| (format!("host=\"{}\"", label(&host.name)), host));
    page.family(
        "hafen_host_online",
        "Whether a host is online.",
        hosts().map(|(name, host)| (name, f64::from(u8::from(host.state == NodeState::Online)))),
    );
    page.family(
        "hafen_host_info",
        "The state of a host, as its label.",
        hosts().map(|(name, host)| (format!("{name},state=\"{}\"", label(host.state.as_str())), 1.0)),
    );
    page.family(
        "hafen_host_cpu_ratio",
        "How much of a host's processors is used.",
        hosts().filter_map(|(name, host)| Some((name, f64::from(host.cpu_percent?) / 100.0))),
    );
    let bytes = |mib: u64| (mib << 20) as f64;
    page.family(
        "hafen_host_available_bytes",
        "The memory of a host that is free for programs.",
        hosts().filter_map(|(name, host)| Some((name, bytes(host.available_mib?)))),
    );
    let resources = || status.resources.iter().map(|one| (format!("resource=\"{}\"", label(&one.id)), one));
    page.family(
        "hafen_resource_running",
        "On how many hosts a resource is known to be active.",
        resources().map(|(name, one)| {
            (name, if one.resource_state() == ResourceState::Unknown { 0.0 } else { one.hosts.len() as f64 })
        }),
    );
    page.family(
        "hafen_resource_info",
        "The state of a resource, as its label.",
        resources().map(|(name, one)| (format!("{name},state=\"{}\"", one.resource_state()), 1.0)),
    );
    let count = |count: usize| std::iter::once((String::new(), count as f64));
    page.family(
        "hafen_failed_operations",
        "Failed operations on record.",
        count(status.failed_operations.len()),
    );
    page.family("hafen_alarms", "Resources that ran on several hosts at once.", count(status.alarms.len()));
    page.family(
        "hafen_protection_gaps",
        "What should protect the cluster and does not.",
        count(status.protection.len()),
    );
    page.0
}

#[cfg(test)]
mod tests {
    use hafen_api::{HostReport, ResourceReport};

    use super::*;

    #[test]
    fn a_resource_on_a_lost_host_does_not_count_as_running() {
        let resources = ["running", "unknown"].map(|state| ResourceReport {
            id: state.into(),
            state: state.into(),
            hosts: vec!["host1".into()],
            ..ResourceReport::default()
        });
        let text = text(Some(&StatusReport { resources: resources.into(), ..StatusReport::default() }));
        for line in ["running{resource=\"running\"} 1\n", "running{resource=\"unknown\"} 0\n"] {
            assert!(text.contains(line), "{text}");
        }
    }

    #[test]
    fn a_paused_vm_is_paused_in_the_metrics_and_in_the_view() {
        let xml = r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/><nodes/>
            <resources><primitive id="vm1" class="ocf" provider="hafen" type="qemu"/></resources><constraints/></configuration><status/></cib>"#;
        let cib = hafen_cib::Cib::parse(xml).expect("a CIB");
        for (paused, state) in [(None, "running"), (Some(hafen_vm_config::PauseReason::User), "paused")] {
            let vm = ResourceReport {
                id: "vm1".into(),
                state: "running".into(),
                hosts: vec!["host1".into()],
                virtual_machine: true,
                paused,
                ..ResourceReport::default()
            };
            let status = StatusReport { resources: vec![vm], ..StatusReport::default() };
            let text = text(Some(&status));
            assert!(text.contains(&format!("info{{resource=\"vm1\",state=\"{state}\"}} 1\n")), "{text}");
            assert!(text.contains("hafen_resource_running{resource=\"vm1\"} 1\n"), "{text}");
            let snapshot = hafen_operations::ClusterSnapshot::of(status, &cib, Vec::new(), 0);
            let view = crate::view::View::of(&snapshot, &cib, std::iter::empty(), &|_| String::new());
            assert_eq!(serde_json::to_value(view).expect("JSON")["machines"]["vm1"]["state"], state);
        }
    }

    #[test]
    fn figures_are_there_without_a_daemon_and_names_stay_text() {
        assert!(text(None).ends_with("hafen_up 0\n"));
        let host = HostReport { name: "a\"b\n".into(), state: "online".into(), ..HostReport::default() };
        let status = StatusReport { hosts: vec![host], ..StatusReport::default() };
        let text = text(Some(&status));
        assert!(text.contains("hafen_host_online{host=\"a\\\"b\\n\"} 1\n"), "{text}");
        assert!(text.contains("hafen_quorate 0\n"));
    }
}
