//! Fallback links keep Corosync's ring whole when the cluster's own networks fail. They lead over a storage network or through the
//! lease disk.
//!
//! They carry no migration, and a host that restarts its network has no other way back. So a daemon reports in a transient
//! attribute that it depends on one, and moves, maintenance and site changes are refused until the network is repaired.

use hafen_api::StatusReport;
use hafen_cib::Cib;
use hafen_cib::views::NodeState;
use serde::{Deserialize, Serialize};

use crate::{Failure, names};

/// The transient attribute with a host's [`FallbackUse`], as JSON. It is unset while the main links work.
pub const ATTRIBUTE: &str = "#fallback-link";

/// The medium of a fallback link, the better one first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FallbackKind {
    Storage,
    Disk,
}

impl FallbackKind {
    /// Names the carrier in a message.
    #[must_use]
    pub fn text(self) -> &'static str {
        match self {
            Self::Storage => "a storage network",
            Self::Disk => "the lease disk",
        }
    }
}

/// Hosts that are connected only by a fallback link.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FallbackUse {
    /// The worst kind in use.
    pub kind: FallbackKind,
    /// The hosts at either end, sorted.
    pub hosts: Vec<String>,
}

impl FallbackUse {
    /// The next step.
    pub const FIX: &str = "Repair the cluster network: `hafen check` names the links that are down";

    /// Describes the state, without a full stop.
    #[must_use]
    pub fn text(&self) -> String {
        format!(
            "the cluster network is down between {}, and only {} connects them",
            names(&self.hosts),
            self.kind.text()
        )
    }

    /// The value of [`ATTRIBUTE`].
    #[must_use]
    pub fn to_value(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Returns the error for something that has to wait for the network, such as "A move".
    #[must_use]
    pub fn refusal(&self, what: &str) -> String {
        format!("{what} is refused while {}. {}", self.text(), Self::FIX)
    }

    /// Combines several reports. `None` if there is none.
    pub fn merged(reports: impl IntoIterator<Item = Self>) -> Option<Self> {
        let mut all = reports.into_iter().reduce(|one, other| Self {
            kind: one.kind.max(other.kind),
            hosts: [one.hosts, other.hosts].concat(),
        })?;
        all.hosts.sort();
        all.hosts.dedup();
        Some(all)
    }
}

fn parsed<'a>(values: impl Iterator<Item = &'a str>) -> Option<FallbackUse> {
    FallbackUse::merged(values.filter_map(|value| serde_json::from_str(value).ok()))
}

/// Returns the members' reports, if any depends on a fallback link.
#[must_use]
pub fn in_use(status: &StatusReport) -> Option<FallbackUse> {
    let members = status.hosts.iter().filter(|host| host.is_member());
    parsed(members.filter_map(|host| host.attributes.get(ATTRIBUTE)).map(String::as_str))
}

/// Like [`in_use`], for a CIB with its status. So it also applies to drafts.
pub(crate) fn in_use_in(cib: &Cib) -> Option<FallbackUse> {
    let members = cib.node_states().map(NodeState::new).filter(|state| state.is_peer());
    parsed(members.filter_map(|state| state.transient_attributes()?.get(ATTRIBUTE)))
}

/// Returns why a resource that runs on `hosts` cannot move now. One that runs nowhere may be placed.
pub(crate) fn obstacle_to_move(cib: &Cib, hosts: &[String]) -> Option<FallbackUse> {
    in_use_in(cib).filter(|_| !hosts.is_empty())
}

/// Refuses to move a resource that runs on `hosts`.
pub(crate) fn check_move(cib: &Cib, hosts: &[String]) -> Result<(), Failure> {
    obstacle_to_move(cib, hosts).map_or(Ok(()), |found| Err(Failure::Machine(found.refusal("A move"))))
}

/// Refuses a standby of hosts that run something, because it moves that.
pub(crate) fn check_standby(status: &StatusReport, hosts: &[&str]) -> Result<(), Failure> {
    let mut busy = status.resources.iter().flat_map(|resource| &resource.hosts);
    let found = in_use(status).filter(|_| busy.any(|host| hosts.contains(&host.as_str())));
    found.map_or(Ok(()), |found| Err(Failure::Machine(found.refusal("A standby"))))
}

#[cfg(test)]
mod tests {
    use hafen_api::{HostReport, ResourceReport};

    use super::*;
    use crate::{Cluster, MoveOptions, MovePreview};

    fn report(kind: FallbackKind, hosts: [&str; 2]) -> FallbackUse {
        FallbackUse { kind, hosts: hosts.map(str::to_owned).into() }
    }

    #[test]
    fn the_reports_of_members_are_merged_and_others_are_ignored() {
        let host = |state: &str, value: String| HostReport {
            state: state.into(),
            attributes: [(ATTRIBUTE.to_owned(), value)].into(),
            ..HostReport::default()
        };
        let mut hosts = vec![
            host("offline", report(FallbackKind::Disk, ["x", "y"]).to_value()),
            host("online", "garbage".into()),
        ];
        assert_eq!(in_use(&StatusReport { hosts: hosts.clone(), ..StatusReport::default() }), None);
        hosts.push(host("online", report(FallbackKind::Storage, ["b", "c"]).to_value()));
        hosts.push(host("standby", report(FallbackKind::Storage, ["a", "c"]).to_value()));
        let found = in_use(&StatusReport { hosts, ..StatusReport::default() }).expect("in use");
        assert_eq!(
            found.text(),
            "the cluster network is down between a, b, c, and only a storage network connects them"
        );
    }

    #[test]
    fn only_an_empty_host_goes_into_standby_over_a_fallback_link() {
        let vm = ResourceReport { hosts: vec!["a".to_owned()], ..ResourceReport::default() };
        let mut status = StatusReport { resources: vec![vm], ..StatusReport::default() };
        assert!(check_standby(&status, &["a"]).is_ok());
        let attributes = [(ATTRIBUTE.to_owned(), report(FallbackKind::Disk, ["a", "b"]).to_value())].into();
        status.hosts.push(HostReport { state: "online".into(), attributes, ..HostReport::default() });
        assert!(check_standby(&status, &["a"]).is_err() && check_standby(&status, &["b"]).is_ok());
    }

    /// `vm1` runs on host1, and `vm2` is stopped.
    fn cluster(attributes: &str) -> Cluster {
        let key = "1:1:0:00000000-0000-0000-0000-000000000001";
        let xml = format!(
            r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="1">
            <configuration><crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/>
            </cluster_property_set></crm_config><nodes><node id="1" uname="host1"/><node id="2" uname="host2"/></nodes>
            <resources><primitive id="vm1" class="ocf" provider="hafen" type="qemu"/>
            <primitive id="vm2" class="ocf" provider="hafen" type="qemu"/></resources><constraints/></configuration><status>
            <node_state id="1" uname="host1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>
            <lrm_resource id="vm1" class="ocf" provider="hafen" type="qemu"><lrm_rsc_op id="vm1_last_0" operation_key="vm1_start_0"
            operation="start" call-id="2" rc-code="0" op-status="0" interval="0" transition-key="{key}" transition-magic="0:0;{key}"/>
            </lrm_resource></lrm_resources></lrm></node_state>
            <node_state id="2" uname="host2" in_ccm="true" crmd="online" join="member" expected="member">
            <transient_attributes id="2"><instance_attributes id="s2">{attributes}</instance_attributes></transient_attributes>
            </node_state></status></cib>"#
        );
        Cluster::of_draft(Cib::parse(&xml).expect("a CIB"))
    }

    #[test]
    fn a_running_resource_does_not_move_over_a_fallback_link() {
        let options = MoveOptions::default();
        cluster("").move_to("vm1", "host2", &options).expect("the network works");
        let value = report(FallbackKind::Disk, ["host1", "host2"]).to_value();
        let mut cluster = cluster(&format!(r#"<nvpair id="f" name="{ATTRIBUTE}" value='{value}'/>"#));
        for refused in [cluster.move_to("vm1", "host2", &options), cluster.ban("vm1", None, &options)] {
            let text = refused.expect_err("refused").to_string();
            assert!(text.contains("only the lease disk connects them"), "{text}");
        }
        assert!(matches!(cluster.preview_move("vm1", "host2"), Ok(MovePreview::No(_))));
        assert!(!cluster.destinations("vm1").expect("known")[1].obstacles.is_empty());
        cluster.move_to("vm2", "host2", &options).expect("it runs nowhere");
    }
}
