//! Hosts that lose storage or a bridge: the cluster acts only where another host is better off.

mod bridges;
mod drains;
mod queued_writes;
mod room;
mod storage;

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::health::{BridgeSample, HealthStatus, Response, Samples, StorageSample, StorageState, Uplink};
use hafen_api::{Edit, EventKind, Request};
use hafen_bus_model::sequencer;
use hafen_node::Input;
use hafen_node::membership::Phase;
use hafen_protocol::HostId;

use crate::world::World;

/// `db` and `web` run on host1 and `mail` on host2. `db` and `mail` are on the SAN, and `web` is on NFS.
const VMS: [(&str, &str, u32); 3] = [("db", "san", 1), ("web", "nfs", 1), ("mail", "san", 2)];
const DB_DISK: &str = "/san/db.img";

fn vm((id, folder, _): (&str, &str, u32)) -> String {
    let definition = hafen_vm_config::pack(&format!(
        "<domain type='kvm'><name>{id}</name><memory unit='MiB'>64</memory><os><type>hvm</type></os><devices>\
         <disk type='file' device='disk'><source file='/{folder}/{id}.img'/><target dev='vda'/></disk>\
         <interface type='bridge'><source bridge='br0'/></interface></devices></domain>"
    ));
    let meta = [
        (hafen_vm_config::DEFINITION, definition.as_str()),
        ("allow-migrate", "true"),
        ("resource-stickiness", "10"),
        ("on-storage-loss", "restart"),
    ];
    let meta =
        meta.map(|(name, value)| format!(r#"<nvpair id="{id}-{name}" name="{name}" value="{value}"/>"#));
    format!(
        r#"<primitive id="{id}" class="ocf" provider="hafen" type="libvirt"><meta_attributes id="{id}-meta">{}</meta_attributes>
<operations><op id="{id}-monitor" name="monitor" interval="10s"/></operations></primitive>"#,
        meta.concat()
    )
}

fn configuration(resources: &str, constraints: &str) -> String {
    let home =
        |(id, _, host)| format!(r#"<rsc_location id="{id}-at" rsc="{id}" node="host{host}" score="100"/>"#);
    format!(
        r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="options"><nvpair id="o1" name="stonith-enabled" value="true"/>
</cluster_property_set></crm_config><nodes/><resources>
<primitive id="switch" class="stonith" type="fence_test"><instance_attributes id="switch-i">
<nvpair id="switch-l" name="pcmk_host_list" value="host1 host2 host3"/></instance_attributes></primitive>
{}{resources}</resources><constraints>{}{constraints}</constraints></configuration><status/></cib>"#,
        VMS.map(vm).concat(),
        VMS.map(home).concat()
    )
}

/// A cluster with probes, whose results the test sets.
struct Site {
    world: World,
    hosts: Vec<u32>,
    /// The storage that is not `Ok`, by host and folder.
    storage: BTreeMap<(u32, &'static str), StorageState>,
    /// The bridges that do not work.
    bridges: BTreeMap<u32, BridgeSample>,
    /// The hosts whose probes pass nothing.
    stalled: BTreeSet<u32>,
}

const WORKING: BridgeSample =
    BridgeSample { uplink: Uplink::Up, hears_hosts: Some(true), hears_gateway: None };

impl Site {
    fn new(count: u32) -> Site {
        Site::with(count, "", "")
    }

    fn with(count: u32, resources: &str, constraints: &str) -> Site {
        let world =
            World::with(count, &configuration(resources, constraints), |bus| bus.two_node = count == 2);
        let (storage, bridges, stalled) = Default::default();
        let mut site = Site { world, hosts: (1..=count).collect(), storage, bridges, stalled };
        (1..=count).for_each(|host| site.restart_daemon(host));
        site.pass(30);
        assert_eq!(VMS.map(|(id, ..)| site.host_of(id)), [1, 1, 2], "{}", site.world.story());
        site.world.ran.clear();
        site
    }

    fn restart_daemon(&mut self, host: u32) {
        self.world.kill_daemon(HostId(host));
        self.start_daemon(host);
    }

    fn start_daemon(&mut self, host: u32) {
        let member = self.world.start_daemon_without_bus(HostId(host));
        self.world.input(HostId(host), Input::Health(Box::default()));
        self.world.sequencer(sequencer::Input::ProcessJoin(member));
    }

    fn boot(&mut self, host: u32) {
        self.world.boot(HostId(host));
        self.restart_daemon(host);
    }

    fn pass(&mut self, seconds: u64) {
        for _ in 0..seconds {
            for &host in self.hosts.iter().filter(|host| !self.stalled.contains(*host)) {
                let storage = VMS.map(|(id, folder, _)| {
                    let state = self.storage.get(&(host, folder)).copied().unwrap_or(StorageState::Ok);
                    (format!("/{folder}/{id}.img"), StorageSample { state, detail: String::new() })
                });
                let bridges = [("br0".to_owned(), self.bridges.get(&host).copied().unwrap_or(WORKING))];
                let samples = Samples { storage: storage.into(), bridges: bridges.into() };
                self.world.input(HostId(host), Input::Health(Box::new(samples)));
            }
            self.world.pass(1_000);
        }
    }

    /// Returns the seconds until a condition holds.
    fn until(&mut self, seconds: u64, condition: impl Fn(&Site) -> bool) -> u64 {
        let found = (1..=seconds).find(|_| {
            self.pass(1);
            condition(self)
        });
        found
            .unwrap_or_else(|| panic!("not within {seconds} s: {:#?}\n{}", self.status(), self.world.story()))
    }

    /// Returns the host that runs a VM, or 0.
    fn host_of(&self, vm: &str) -> u32 {
        self.world.running_on(vm).first().copied().unwrap_or(0)
    }

    /// Returns the status on the last host, which does not coordinate.
    fn status(&self) -> HealthStatus {
        self.world.node(self.hosts.iter().copied().max().expect("a host")).report().health
    }

    /// Returns the response to the loss of `db`'s disk on host1.
    fn storage_response(&self) -> Response {
        let mut faults = self.status().storage_faults.into_iter();
        let fault = faults.find(|fault| fault.host == "host1" && fault.storage == DB_DISK);
        fault.unwrap_or_else(|| panic!("no fault: {}", self.world.story())).response
    }

    fn fenced(&self) -> BTreeSet<&str> {
        let starts = self.world.events.iter().filter(|event| event.kind == EventKind::FenceStart);
        starts.filter_map(|event| event.about_host.as_deref()).collect()
    }

    /// Returns the operations other than monitors.
    fn actions(&self) -> Vec<String> {
        let actions = self.world.ran.iter().filter(|(_, task, id)| task != "monitor" && id != "switch");
        actions.map(|(host, task, id)| format!("{task} {id} {host}")).collect()
    }

    fn count(&self, prefix: &str) -> usize {
        self.actions().iter().filter(|action| action.starts_with(prefix)).count()
    }

    #[track_caller]
    fn assert_nothing_done(&self) {
        assert!(self.actions().is_empty() && self.fenced().is_empty(), "{}", self.world.story());
    }

    fn change(&mut self, edit: Edit) {
        let (edits, origin) = (vec![edit], "a test".to_owned());
        self.world.ask(2, Request::Change { edits, without_quorum: false, origin, written: None });
        self.pass(2);
    }

    fn set_meta(&mut self, vm: &str, name: &str, value: Option<&str>) {
        self.change(Edit::ResourceMeta {
            resource: vm.into(),
            name: name.into(),
            value: value.map(Into::into),
        });
    }
}

#[test]
fn the_released_protocol_reads_a_report_as_a_message_without_effect() {
    let health = Some(Box::default());
    let message = hafen_protocol::Message::GoWithout { members: [].into(), tasks: None, health };
    let json = serde_json::to_string(&message).expect("JSON");
    assert!(json.starts_with(r#"{"GoWithout":{"members":[],"health":{"#), "{json}");
}

#[test]
fn a_healthy_cluster_lists_what_it_probes_and_sends_no_reports() {
    let mut site = Site::new(3);
    let status = site.status();
    assert_eq!(status.hosts, ["host1", "host2", "host3"]);
    assert_eq!(status.storage, ["/nfs/web.img", DB_DISK, "/san/mail.img"]);
    assert_eq!(status.bridges, ["br0"]);
    let before = site.world.node(1).membership().position;
    site.pass(60);
    // Only the heartbeats of three hosts, one every 10 s.
    assert!(site.world.node(1).membership().position - before <= 21);
    assert_eq!(site.status(), status);
}

#[test]
fn the_faults_stay_in_the_status_while_a_new_view_waits_for_a_hello() {
    let mut site = Site::new(4);
    site.storage.insert((1, "san"), StorageState::Silent);
    site.bridges.insert(4, BridgeSample { uplink: Uplink::Down, hears_hosts: Some(false), ..WORKING });
    site.pass(12);
    let before = site.status();
    assert_eq!((before.storage_faults.len(), before.bridge_faults.len()), (2, 1), "{before:#?}");

    site.world.hang(2);
    site.restart_daemon(3);
    site.pass(1);
    assert_eq!(site.world.node(4).membership().phase, Phase::AwaitingHellos);
    assert_eq!(site.status(), before);
    assert!(site.world.node(3).report().health.is_empty(), "a new daemon has no reports yet");

    site.world.lose_bus(4, "a test");
    assert!(site.status().is_empty(), "no report can replace the old ones");
}
