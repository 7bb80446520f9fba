//! Tests how the cluster tracks the state of VMs, and which hosts can run them.

use crate::fixture::{Fixture, until};

impl Fixture {
    #[track_caller]
    pub(super) fn wait_for_output(&self, command: &str, words: &str, does: bool) {
        until(&format!("`{command}` says '{words}': {does}"), || {
            self.try_run("host1", command).contains(words) == does
        });
    }
}

pub(crate) fn a_pause_is_shown_and_stops_fit_a_battery() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let [first, second] = fixture.tiny("vm1", "--disk 1M");
    fixture.refuses(first, "hafen config undo", 65, &["would be shut down"]);
    fixture.run(first, "virsh suspend vm1");
    fixture.wait_for_output("hafen vm list", "paused", true);
    fixture.run(first, "virsh resume vm1");
    fixture.wait_for_output("hafen vm list", "paused", false);
    let first = &super::power::commands_cause_no_failure(&fixture, first, second);
    // The VM ignores the power button, and its stop timeout is three minutes.
    fixture.expect_output(
        first,
        "timeout 100 hafen shutdown --all --yes --keep-on --within 10s",
        "Each guest gets 5 s",
    );
    assert!(fixture.processes(first, &["guest=vm1,"]).is_empty());
    Some(())
}

pub(crate) fn a_shutdown_on_battery_stops_vms_in_maintenance() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let [first, second] = fixture.tiny("vm1", "--disk 1M");
    fixture.run(first, "hafen crm configure property maintenance-mode=true && hafen crm_resource --wait");
    // The VM ignores the power button, so it is powered off.
    fixture.expect_output(
        second,
        "timeout 100 hafen shutdown --all --yes --keep-on --within 10s",
        "Unmanaged VMs go first",
    );
    fixture.hosts().for_each(|host| assert!(fixture.processes(host, &["guest=vm1,"]).is_empty()));
    Some(())
}

pub(crate) fn a_stop_ends_with_the_boot_of_all_hosts() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    fixture.tiny("vm1", "--disk 1M");
    fixture.run(
        "host1",
        "hafen crm resource param vm1 set shutdown_timeout 1 && hafen vm stop vm1 --until-boot",
    );
    fixture.reboot(&["host2"]);
    assert_eq!(fixture.host_of("host1", "vm1"), "");
    fixture.reboot(&["host1", "host2"]);
    until("it runs again", || !fixture.host_of("host1", "vm1").is_empty());
    Some(())
}

pub(crate) fn a_host_that_loses_a_bridge_is_banned_until_it_has_it() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    fixture.hosts().for_each(|host| drop(fixture.run(host, "ip link add br1 up type bridge")));
    let [_, second] = fixture.tiny("vm1", "--disk 1M --bridge br1");
    fixture.reboot(&[second]);
    fixture.wait_for_output("hafen config show", &format!("lacks-on-{second}"), true);
    fixture.run(second, "ip link add br1 up type bridge");
    fixture.wait_for_output("hafen config show", "lacks-on", false);
    Some(())
}

pub(crate) fn a_cordon_keeps_vms_off() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let [first, second] = fixture.tiny("vm1", "--disk 1M");
    let after = |command: &str| {
        fixture.run(first, command);
        fixture.host_of(first, "vm1")
    };
    assert_eq!(after(&format!("hafen node cordon {second}")), first);
    assert_eq!(after(&format!("hafen crm configure location likes vm1 50000: {second}")), first);
    fixture.expect_output(first, "hafen explain vm1", "the host is cordoned");
    assert!(fixture.try_run(first, "hafen check").contains(&format!("hafen node uncordon {second}")));
    assert_eq!(after(&format!("hafen vm migrate vm1 {second} --once --wait")), second);
    assert_eq!(after(&format!("hafen node drain {second} && hafen node online {second}")), first);
    assert_eq!(after(&format!("hafen node drain {first} && hafen node online {first}")), second);
    assert_eq!(after(&format!("hafen node drain {second} && hafen node online {second}")), first);
    assert_eq!(after(&format!("hafen node uncordon {second} --yes")), second);
    Some(())
}

pub(crate) fn no_guest_migrates_to_a_lesser_cpu() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let config = fixture.define(1, |xml| xml.replace("<os>", "<cpu mode='maximum'/><os>"));
    fixture.run(
        "host2",
        "sed 's/ sse2 / /' /proc/cpuinfo >/run/cpuinfo && mount --bind /run/cpuinfo /proc/cpuinfo",
    );
    fixture.add(1, &config, "");
    fixture.runs_on("host1", 1);
    until("the obstacle is known", || {
        fixture.status("host1").hosts[0].attributes.values().any(|value| value.contains("sse2"))
    });
    // The agent also compares the CPUs, because the cluster's last check can be outdated.
    let call = format!(
        "OCF_RESOURCE_INSTANCE=vm1 OCF_RESKEY_config={config} OCF_RESKEY_CRM_meta_migrate_target=host2"
    );
    fixture.refuses(
        "host1",
        &format!("{call} /usr/lib/ocf/resource.d/hafen/libvirt migrate_to"),
        1,
        &["host2 lacks sse2"],
    );
    fixture.expect_output("host1", "hafen node standby host1 --yes", "sse2");
    fixture.runs_on("host2", 2);
    fixture
        .run("host1", "hafen node online host1 && hafen crm_resource --wait && hafen vm migrate vm1 host1");
    fixture.runs_on("host1", 2);
    Some(())
}

pub(crate) fn no_guest_migrates_to_another_vendor() -> Option<()> {
    let fixture = Fixture::cluster(3)?;
    let config = fixture.define(1, |xml| xml.replace("<os>", "<cpu><model>Westmere</model></cpu><os>"));
    fixture.run(
        "host2",
        "sed 's/^vendor_id.*/vendor_id : Other/' /proc/cpuinfo >/run/cpuinfo && mount --bind /run/cpuinfo /proc/cpuinfo",
    );
    let cause = "on host2, the CPU is from Other";
    let is_known_on = |name: &str| {
        let hosts = fixture.status("host1").hosts;
        hosts
            .iter()
            .any(|host| host.name == name && host.attributes.values().any(|value| value.contains(cause)))
    };
    fixture.add(1, &config, "");
    fixture.runs_on("host1", 1);
    until("the obstacle is known on host1", || is_known_on("host1"));
    let call = format!(
        "OCF_RESOURCE_INSTANCE=vm1 OCF_RESKEY_config={config} OCF_RESKEY_CRM_meta_migrate_target=host2"
    );
    let migration = format!("{call} /usr/lib/ocf/resource.d/hafen/libvirt migrate_to");
    fixture.refuses("host1", &migration, 1, &["that of host2 from Other"]);

    fixture.run("host1", "hafen node standby host1 --yes");
    fixture.runs_on("host3", 1);
    until("the obstacle is known on host3", || is_known_on("host3"));
    fixture.expect_output("host1", "hafen node standby host3 --yes", "the CPU is from Other");
    fixture.runs_on("host2", 2);
    Some(())
}

/// The CD does not boot, so the firmware itself asks for a key, and then opens its menu.
pub(crate) fn a_key_is_pressed_for_the_cd_of_windows() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let (shared, log) = (fixture.shared(), fixture.lab.layout().guest_serial("win"));
    let screen = || String::from_utf8_lossy(&std::fs::read(&log).unwrap_or_default()).into_owned();
    fixture.run("host1", &format!("truncate -s 2M {shared}/setup.iso"));
    let drives = format!("--disk 2M --folder {shared} --iso {shared}/setup.iso --serial {}", log.display());
    fixture.run("host1", &format!("hafen vm create win --os windows --memory 256 --cpus 1 {drives} --wait"));
    assert!(screen().contains("UiApp"), "{}", screen());

    fixture.run("host1", "hafen crm resource param win set shutdown_timeout 1 && hafen vm stop win --wait");
    let before = screen().len();
    fixture.run(
        "host1",
        &format!("echo data | dd of={shared}/win-disk1.img conv=notrunc && hafen vm start win --wait"),
    );
    until("the firmware asks for a key", || screen()[before..].contains("Press any key"));
    assert!(!screen()[before..].contains("UiApp"), "{}", screen());
    Some(())
}

pub(crate) fn a_migration_takes_its_own_network() -> Option<()> {
    let fixture = Fixture::with_guest("migration_streams=2")?;
    let files = |n| {
        format!(
            "printf 'auto eth0 eth1\\niface eth0 inet static\\n address 10.77.0.{n}/24\\niface eth1 inet static\\n address 10.77.1.{n}/24\\n' >/etc/network/interfaces"
        )
    };
    fixture.hosts().zip(1..).for_each(|(host, n)| drop(fixture.run(host, &files(n))));
    let site =
        r#"[hosts]\nhost1 = 1\nhost2 = 2\n[card.eth1]\naddress = "10.77.1.{n}/24"\nmigration = true\n"#;
    fixture
        .run("host1", &format!("printf '{site}' >/tmp/site.toml && hafen site apply --yes /tmp/site.toml"));
    fixture.run("host1", "hafen crm -F resource move vm1 host2");
    fixture.runs_on("host2", 1);
    let [first, second] = ["eth0", "eth1"].map(|card| {
        let line = fixture.run("host2", &format!("sed -n 's/^ *{card}: *//p' /proc/net/dev"));
        line.split(' ').next().and_then(|bytes| bytes.parse::<u64>().ok()).expect("a number")
    });
    assert!(second > 4 * first, "received on eth0: {first}, on eth1: {second}");
    Some(())
}

pub(crate) fn a_drain_of_25_guests_over_a_slow_link_restarts_none() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let define = "for n in $(seq 25); do echo \"<domain type='qemu'><name>vm$n</name><memory unit='MiB'>16</memory><os><type>hvm</type></os></domain>\" \
                  >/tmp/vm.xml && virsh create /tmp/vm.xml || exit; done";
    fixture.run("host1", &format!("{define}; hafen vm import --all && hafen crm_resource --wait"));
    fixture.run("host1", "tc qdisc add dev eth0 root tbf rate 4mbit burst 32k latency 200ms");
    // Use the action limit of a host with 16 threads.
    fixture
        .run("host1", "hafen crm configure property node-action-limit=32 && hafen node standby host1 --yes");
    let count = || fixture.run("host2", "virsh list --name --state-running").lines().count();
    for arrived in (5..=25).step_by(5) {
        until("more guests arrive", || count() >= arrived);
    }
    fixture.run("host2", "hafen crm_resource --wait");
    let reasons =
        fixture.run("host2", "for n in $(seq 25); do LC_ALL=C virsh -q domstate --reason vm$n; done");
    assert!(!reasons.contains("booted"), "{reasons}");
    assert_eq!(fixture.run("host2", "grep -l -e -incoming /var/log/libvirt/qemu/vm*.log | wc -l"), "25");
    assert_eq!(fixture.run("host2", "cat /var/log/libvirt/qemu/vm*.log | grep -c 'starting up'"), "25");
    assert_eq!(fixture.status("host2").failures, Vec::<String>::new());
    Some(())
}

pub(crate) fn huge_pages_and_tpms_are_checked() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let import = |name: &str, more: &str, devices: &str| {
        format!(
            "echo \"<domain type='qemu'><name>{name}</name><memory unit='MiB'>64</memory>{more}<os><type>hvm</type></os>\
             <devices>{devices}</devices></domain>\" | hafen vm import -"
        )
    };
    let reserve = |host: &str, pages: u32| {
        let folder = "/sys/kernel/mm/hugepages";
        let fake = format!("mount -t tmpfs pages {folder} && mkdir {folder}/hugepages-2048kB");
        fixture.run(host, &format!("{fake} && echo {pages} >{folder}/hugepages-2048kB/nr_hugepages"));
    };
    reserve("host1", 32);
    reserve("host2", 8);
    let huge =
        import("huge", "<memoryBacking><hugepages><page size='2' unit='M'/></hugepages></memoryBacking>", "");
    fixture.refuses(
        "host1",
        &huge,
        65,
        &["On host2, the pool of huge pages of 2048 KiB has 16 MiB, and the VM needs 64 MiB"],
    );

    let state = format!(
        "mkdir -p {0}/tpm /var/lib/libvirt/swtpm && mount --bind {0}/tpm /var/lib/libvirt/swtpm",
        fixture.shared()
    );
    fixture.hosts().for_each(|host| drop(fixture.run(host, &state)));
    let sealed = import("sealed", "", "<tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm>");
    fixture.expect_output(
        "host1",
        &format!("{sealed} --dry-run"),
        "swtpm before 0.8 cannot hand over its TPM",
    );
    Some(())
}

pub(crate) fn what_a_definition_needs_is_checked_on_each_host() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let shared = fixture.shared();
    let import = |more: &str, devices: &str| {
        format!(
            "echo \"<domain type='qemu'><name>web</name><memory unit='MiB'>32</memory>{more}<os><type>hvm</type></os>\
             <devices>{devices}</devices></domain>\" | hafen vm import -"
        )
    };
    let disk = |kind: &str, source: &str| {
        format!("<disk type='{kind}'><driver type='qcow2'/><source {source}/><target dev='vda'/></disk>")
    };
    fixture.hosts().for_each(|host| drop(fixture.run(host, "head -c 1M /dev/urandom >/root/base")));
    fixture.run("host1", &format!("mkdir {shared}/export && cp /root/base {shared}/raw.img && qemu-img create -f qcow2 -b /root/base -F raw {shared}/over.qcow2"));
    for (more, devices, words) in [
        (
            "",
            disk("file", &format!("file='{shared}/over.qcow2'")),
            "includes /root/base, which is not the one",
        ),
        ("", disk("file", &format!("file='{shared}/raw.img'")), "is qcow2, and it is not"),
        ("", disk("file", &format!("file='{shared}/export'")), "is a folder"),
        ("", disk("file", "file='web.qcow2'"), "Give its absolute path"),
        ("", "<graphics type='vnc' listen='10.77.0.1'/>".to_owned(), "10.77.0.1 is missing"),
        (
            "<cputune><vcpupin vcpu='0' cpuset='4000'/></cputune>",
            String::new(),
            "CPU 4000, which the VM is pinned to, is missing",
        ),
        ("<numatune><memory nodeset='900'/></numatune>", String::new(), "900 is missing"),
    ] {
        fixture.refuses("host1", &import(more, &devices), 65, &["web", words]);
    }

    // The `Filesystem` agent requires these two programs, but uses neither for a bind mount.
    let tools = "mkdir /var/lib/vms; for tool in modprobe fuser; do command -v $tool || ln -s /bin/true /usr/local/sbin/$tool; done";
    fixture.hosts().for_each(|host| drop(fixture.run(host, tools)));
    let mount = format!(
        "ocf:heartbeat:Filesystem params device={shared}/export directory=/var/lib/vms fstype=none options=bind"
    );
    fixture.run(
        "host1",
        &format!(
            "printf 'primitive images {mount}\\nclone mounts images' | hafen crm -F configure load update -"
        ),
    );
    fixture.run("host1", "hafen crm_resource --wait && qemu-img create -f qcow2 /var/lib/vms/web.qcow2 1M");
    fixture
        .hosts()
        .for_each(|host| drop(fixture.run(host, "virsh pool-create-as vms dir --target /var/lib/vms")));
    fixture.run("host1", &import("", &disk("volume", "pool='vms' volume='web.qcow2'")));
    fixture.expect_output(
        "host1",
        "hafen cibadmin -Q -o constraints | grep rsc_order | grep 'then=.web'",
        "mounts",
    );
    Some(())
}
