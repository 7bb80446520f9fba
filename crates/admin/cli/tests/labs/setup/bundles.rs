//! Tests bundles with real containers, using podman and Debian's agent for it. A log that all containers share records where each
//! promotion happened.

use std::path::PathBuf;

use hafen_lab::Lab;

use super::{bare, does, join_line, output_of, refuses, set_up, until};
use crate::support::{LabFolder, can_hold_a_lab, shell, up};

/// Agent of a promotable web server. Like the Galera and Redis agents, it stores node attributes and cluster options.
const AGENT: &str = r#"#!/bin/sh
runs() { [ -s /run/db.pid ] && kill -0 "$(cat /run/db.pid)"; }
case $1 in
  start) setsid httpd -f -p 80 -h /data </dev/null >/dev/null 2>&1 & echo $! >/run/db.pid; crm_node -n >/data/name
    $HA_SBIN_DIR/crm_attribute --promotion -v 10 ;;
  stop) ! runs || kill "$(cat /run/db.pid)"; rm -f /run/db.pid /run/promoted ;;
  promote) touch /run/promoted; echo "$OCF_RESKEY_CRM_meta_physical_host" >>/shared/promotions
    crm_attribute --type crm_config --name db_REPL_INFO -s db_replication -v "$OCF_RESKEY_CRM_meta_physical_host" ;;
  demote) rm -f /run/promoted ;;
  monitor) runs || exit 7; [ ! -e /run/promoted ] || exit 8 ;;
esac
"#;

/// Script that builds the image from BusyBox, the C library and the agent. The image contains no part of Hafen or Pacemaker. `$1`
/// is the shared folder.
const INSTALL: &str = r#"set -e
mkdir -p /etc/containers /tmp/image/bin /tmp/image/tmp
printf '[engine]\ncgroup_manager="cgroupfs"\nevents_logger="none"\nruntime="crun"\n[containers]\ncgroups="disabled"\ndefault_ulimits=[]\n' \
  >/etc/containers/containers.conf
printf '[storage]\ndriver="vfs"\ngraphroot="/tmp/containers"\nrunroot="/run/containers"\n' >/etc/containers/storage.conf
mount -t cgroup2 -o ro none /sys/fs/cgroup
# A container with a primitive logs there, and the folder is the machine's.
mount -t tmpfs none /var/log
# The bridge needs forwarding. These settings belong to the host's own network namespace.
mount --bind /proc/sys/net /proc/sys/net && mount -o remount,bind,rw /proc/sys/net
cd /tmp/image
cp /bin/busybox bin
for tool in $(busybox --list); do [ -e bin/$tool ] || ln -s busybox bin/$tool; done
cp -L --parents $(ldd "$(command -v hafen)" | grep -o '/[^ ]*') .
install -D "$1/agent" usr/lib/ocf/resource.d/test/db
tar -c . | podman import - localhost/small
# In place of Docker's engine. Its agent needs Docker's version, and its words for a container that is not there.
cat >/usr/sbin/docker <<'END'
#!/bin/sh
[ "$1" != version ] || exec echo ' Version: 20.10.24'
podman "$@" 2>/tmp/docker.$$
status=$?
sed 's/.*no such container/Error: No such container:/' /tmp/docker.$$ >&2
exit $status
END
chmod +x /usr/sbin/docker
"#;

/// Script that puts a registry in front of podman. The agent's pull fails as after its timeout, and any other waits for a file.
const SLOW_REGISTRY: &str = r#"cat >/usr/sbin/podman <<'END'
#!/bin/sh
[ "$1" = pull ] || exec /usr/bin/podman "$@"
[ -z "$OCF_RESOURCE_INSTANCE" ] || exit 1
touch /run/pulling
timeout 300 sh -c 'until [ -e /run/downloaded ]; do sleep 0.1; done' && /usr/bin/podman tag localhost/small "$4"
END
chmod +x /usr/sbin/podman"#;

const BUNDLE: &str = r#"primitive db ocf:test:db op monitor interval=2s timeout=5s op monitor interval=1s timeout=5s role=Promoted
bundle box podman image=localhost/small replicas=2 promoted-max=1 \
  network ip-range-start=10.77.0.101 host-netmask=24 port-mapping id=box-http port=80 \
  storage storage-mapping id=box-shared source-dir=SHARED target-dir=/shared \
  storage-mapping id=box-data source-dir-root=/run/box target-dir=/data \
  primitive db meta container-attribute-target=host resource-stickiness=100
"#;

struct Fixture<'l> {
    lab: &'l Lab,
    shared: PathBuf,
}

fn has_podman() -> bool {
    ["/usr/bin/podman", "/usr/bin/crun"].iter().all(hafen_test_support::require_file)
}

impl<'l> Fixture<'l> {
    /// Creates a cluster of the first `hosts` lab hosts with a fence device, and installs the image on the first `machines`.
    fn new(lab: &'l Lab, place: &LabFolder, hosts: u32, machines: u32) -> Self {
        set_up(lab, hosts);
        let switch = place.layout().power_socket();
        let shared = switch.with_file_name("shared-with-containers");
        std::fs::create_dir_all(&shared).expect("made");
        for (name, text) in [("agent", AGENT), ("install", INSTALL)] {
            std::fs::write(shared.join(name), text).expect("written");
        }
        does(lab, "host1", &format!("hafen fence add fence_hafen_lab switch={} --force", switch.display()));
        for machine in 1..=machines {
            does(lab, &format!("host{machine}"), &format!("sh {0}/install {0}", shared.display()));
        }
        Self { lab, shared }
    }

    fn configure(&self, text: &str) {
        let file = self.shared.join("configuration");
        std::fs::write(&file, text.replace("SHARED", &self.shared.display().to_string())).expect("written");
        does(self.lab, "host1", &format!("hafen crm configure load update {}", file.display()));
    }

    /// Waits until `holds` accepts the output of a command.
    fn until(&self, at: &str, command: &str, holds: impl Fn(&str) -> bool) {
        until(command, || holds(&shell(self.lab, at, &format!("{{ {command}; }} 2>&1"))));
    }

    /// Waits until there have been `count` promotions, one replica is promoted and the other one runs. Returns the host of each
    /// promotion.
    fn promotions(&self, at: &str, count: usize) -> Vec<String> {
        let log = self.shared.join("promotions");
        self.until(at, &format!("wc -l <{}", log.display()), |lines| lines == count.to_string());
        self.until(
            at,
            "hafen crm_resource --wait -T 5s && crm_mon -1 --exclude=all --include=resources",
            |text| text.matches("Promoted").count() == 1 && text.matches("Unpromoted").count() == 1,
        );
        std::fs::read_to_string(log).expect("a log").lines().map(str::to_owned).collect()
    }

    fn containers(&self, host: &str) -> String {
        shell(self.lab, host, "podman ps -a --format '{{.Names}}'")
    }

    fn both_answer(&self, at: &str) {
        let fetch = "for last in 101 102; do busybox wget -q -O- http://10.77.0.$last/name; done";
        self.until(at, fetch, |names| names == "box-0\nbox-1");
    }
}

impl Drop for Fixture<'_> {
    fn drop(&mut self) {
        if std::thread::panicking()
            && let Some(host) =
                ["host1", "host2"].into_iter().find(|host| self.lab.power().is_on(host).unwrap_or(false))
        {
            eprintln!("{}", output_of(self.lab, host, "hafen status; hafen events | tail -60"));
        }
    }
}

#[test]
fn a_promotable_service_in_containers_outlives_its_process_its_container_and_its_host() {
    if !can_hold_a_lab() || !has_podman() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    let fixture = Fixture::new(&lab, &place, 3, 3);
    // With a secret in the configuration, the agent makes its changes on a masked copy.
    does(&lab, "host1", "hafen crm_attribute -t rsc_defaults -n password -v rowan");
    fixture.configure(BUNDLE);
    let first = fixture.promotions("host1", 1).remove(0);
    fixture.both_answer("host1");
    assert_eq!(shell(&lab, "host2", "crm_attribute -n db_REPL_INFO -G -q"), first);
    assert_eq!(shell(&lab, "host2", &format!("crm_attribute -l reboot -N {first} -n master-db -G -q")), "10");

    let missing_image =
        || output_of(&lab, "host1", "hafen check").contains("the image of box is missing on host3,");
    assert!(!missing_image());
    does(
        &lab,
        "host3",
        "podman tag localhost/small localhost/kept && podman untag localhost/kept localhost/small",
    );
    assert!(missing_image());
    does(&lab, "host3", "podman tag localhost/kept localhost/small");

    assert!(does(&lab, "host2", "hafen explain box").contains("db:0 runs"));
    assert!(does(&lab, "host2", "hafen budget box-1").contains("stop of box-podman-1"));
    assert!(!does(&lab, "host2", "hafen capacity").contains("box-0"));

    let size =
        does(&lab, &first, &format!("podman exec {} df -k /run/hafen-bundle", fixture.containers(&first)));
    assert!(size.contains(" 1024 "), "it cannot fill the host's /run: {size}");

    // The service dies, and only the container's init process can reap it.
    let container = fixture.containers(&first);
    does(
        &lab,
        &first,
        &format!("podman exec {container} sh -c 'touch /kept; kill -KILL $(cat /run/db.pid)'"),
    );
    let second = fixture.promotions("host1", 2).remove(1);
    does(&lab, &first, &format!("podman exec {container} ls /kept"));

    does(&lab, &second, &format!("podman kill {}", fixture.containers(&second)));
    let third = fixture.promotions("host1", 3).remove(2);
    fixture.both_answer("host1");
    assert!(!does(&lab, "host1", "hafen fence history").contains("succeeded"));

    let at = if third == "host1" { "host2" } else { "host1" };
    does(&lab, at, "crm_attribute -n stonith-action -v off; hafen crm_resource --cleanup");
    lab.power().off(&third).expect("off");
    assert_ne!(fixture.promotions(at, 4)[3], third);
    fixture.both_answer(at);

    // A bundle that is deleted while it runs leaves nothing behind.
    does(&lab, at, "hafen cibadmin -D --xml-text '<bundle id=\"box\"/>'");
    fixture
        .until(at, "hafen crm_resource --wait -T 5s; hafen status --json", |status| !status.contains("box"));
    for host in ["host1", "host2", "host3"].into_iter().filter(|host| *host != third) {
        assert_eq!(fixture.containers(host), "");
        assert!(!shell(&lab, host, "ip address").contains("10.77.0.10"));
    }
}

#[test]
fn an_image_is_pulled_wherever_its_bundle_may_run_and_a_start_that_lacked_it_is_repeated() {
    if !can_hold_a_lab() || !has_podman() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    let fixture = Fixture::new(&lab, &place, 3, 3);
    for host in ["host1", "host2", "host3"] {
        does(&lab, host, SLOW_REGISTRY);
    }
    let bundle = |id: &str| {
        let text = format!("bundle {id} podman image=localhost/{id} run-command=\"httpd -f\"\n");
        format!(
            "{text}location {id}-there {id} 100: host1\nlocation {id}-not {id} rule -inf: '#uname' eq host3\n"
        )
    };
    let runs_on_host1 =
        |id: &str| until(id, || fixture.containers("host1").contains(&format!("{id}-podman-0")));

    // Nothing starts on host2, which gets the image for a failover.
    does(&lab, "host1", "podman tag localhost/small localhost/spare");
    does(&lab, "host2", "touch /run/downloaded");
    fixture.configure(&bundle("spare"));
    runs_on_host1("spare");
    fixture.until("host2", "podman images --format '{{.Repository}}'", |all| all.contains("localhost/spare"));
    assert!(!does(&lab, "host1", "hafen status --json").contains("failed to pull image"));

    // No host has this image, so the container cannot start elsewhere in the meantime.
    does(&lab, "host2", "rm /run/downloaded");
    fixture.configure(&bundle("late"));
    fixture.until("host1", "hafen status --json", |status| status.contains("failed to pull image"));
    does(&lab, "host1", "touch /run/downloaded");
    runs_on_host1("late");
    assert_eq!(shell(&lab, "host3", "ls /run/pulling 2>/dev/null"), "");
}

#[test]
fn an_image_is_pulled_on_a_remote_node_once_its_bundle_may_run_there() {
    if !can_hold_a_lab() || !has_podman() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    let fixture = Fixture::new(&lab, &place, 2, 3);
    does(&lab, "host3", SLOW_REGISTRY);
    does(&lab, "host3", &join_line(&does(&lab, "host1", "hafen token --remote")));
    does(&lab, "host1", "hafen node online host3");
    does(&lab, "host1", "podman tag localhost/small localhost/banned");
    // The pulls follow the order of the bundles.
    fixture.configure(
        r#"bundle banned podman image=localhost/banned run-command="httpd -f"
location banned-there banned 100: host1
location banned-not banned -inf: host3
bundle late podman image=localhost/late run-command="httpd -f"
location late-only late rule -inf: '#uname' ne host3
"#,
    );
    fixture.until("host1", "hafen status --json", |status| status.contains("failed to pull image"));
    does(&lab, "host3", "touch /run/downloaded");
    until("it runs", || fixture.containers("host3").contains("late-podman-0"));
    assert!(!does(&lab, "host3", "podman images").contains("localhost/banned"));
}

#[test]
fn full_containers_run_on_a_remote_node_and_without_a_primitive() {
    if !can_hold_a_lab() || !has_podman() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    let fixture = Fixture::new(&lab, &place, 2, 3);
    does(&lab, "host3", &join_line(&does(&lab, "host1", "hafen token --remote")));
    does(&lab, "host1", "hafen node online host3");
    // A host without a container runtime runs no container, whatever the agent would report.
    does(&lab, "host2", "rm /usr/bin/podman");
    // This `run-command` is typical of a configuration written for Pacemaker.
    let own_command = BUNDLE.replace("replicas=2", "replicas=2 run-command=/usr/sbin/pacemaker_remoted");
    fixture.configure(&format!(
        "{own_command}location box-there box 100: host3\nlocation box-not box -inf: host2\n"
    ));
    fixture.promotions("host1", 1);
    fixture.both_answer("host2");
    assert!(fixture.containers("host3").starts_with("box-podman-"));
    assert!(!does(&lab, "host1", "hafen events").contains("stop box-podman"));
    // The Redis and Galera agents read the status this way.
    assert!(
        does(&lab, "host1", "bash -c 'CIB_file=<(hafen cibadmin -Q) hafen crm_mon -1'").contains("Promoted")
    );

    does(&lab, "host1", "hafen crm resource restart db");
    fixture.promotions("host1", 2);
    does(
        &lab,
        "host1",
        "hafen crm resource demote box && hafen crm_resource --wait && hafen crm resource promote box",
    );
    fixture.promotions("host1", 3);
    does(&lab, "host1", "hafen crm resource restart box");
    fixture.promotions("host1", 4);
    does(&lab, "host1", "hafen crm resource maintenance box");
    assert!(output_of(&lab, "host1", "hafen status").contains("box is in maintenance"));
    does(&lab, "host1", "hafen crm resource maintenance box off");
    refuses(
        &lab,
        "host1",
        "hafen crm configure primitive box-0 ocf:pacemaker:Dummy",
        &["a part of the bundle"],
    );
    refuses(&lab, "host1", "hafen crm resource param box set replicas 1", &["configure set box.replicas 1"]);
    does(&lab, "host1", "hafen crm configure set box.replicas 1");
    fixture
        .until("host1", "hafen crm_resource --wait -T 5s; hafen status", |status| !status.contains("box-1"));
    does(&lab, "host1", "hafen crm resource stop box");
    fixture.until("host3", "podman ps -aq", str::is_empty);
    does(&lab, "host2", "rm -f /usr/sbin/docker /usr/bin/docker /usr/local/bin/docker");
    fixture.configure("bundle plain docker image=localhost/small run-command=\"httpd -f\"\nlocation plain-there plain 100: host1\n");
    fixture.until(
        "host1",
        "hafen crm_resource --wait -T 5s && hafen crm_resource -r plain --locate",
        |place| place.ends_with("host1"),
    );
    assert_eq!(fixture.containers("host1"), "plain-docker-0");
    assert!(!does(&lab, "host1", "hafen status").contains("start of plain"));

    // If the image lacks the agent, the failure is reported and the container keeps running.
    fixture.configure("primitive other ocf:heartbeat:Dummy\nbundle bare podman image=localhost/small network control-port=3122 primitive other\nlocation bare-there bare inf: host1\n");
    fixture.until("host1", "hafen crm_resource --wait -T 5s && hafen status", |status| {
        status.contains("start of other on bare-0 failed")
    });
    assert!(!does(&lab, "host1", "hafen events").contains("stop bare-podman"));
}
