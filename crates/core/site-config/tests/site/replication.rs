//! A SAN of two hosts, and pools with DRBD and OCFS2.

use hafen_analysis::preview;
use hafen_scheduler::resource_statuses;
use hafen_scheduler::simulation::carried_out;
use hafen_site_config::drbd::{self, DrbdState};
use hafen_site_config::facts::{Content, Disk};
use hafen_site_config::{Stage, pools, san, troubles};

use super::*;

const NOW: u64 = 1_800_000_000;
const SAN: &str = r#"[hosts]
host1 = { number = 11, role = "san" }
host2 = { number = 12, role = "san" }
[iscsi.san]
portals = "10.0.0.5"
[lun.vms]
number = 1
disk.default = "/dev/sdb"
disk.host2 = "/dev/sdc"
replication = "10.0.0.{n}"
"#;

fn read(text: &str) -> Result<Site, String> {
    Site::read(text.as_bytes()).map_err(|findings| findings.to_string())
}

fn with_disks(content: &Content) -> Vec<SiteFacts> {
    let mut hosts = plain_hosts();
    for (facts, path) in hosts.iter_mut().zip(["/dev/sdb", "/dev/sdc"]) {
        facts.backing.insert(path.into(), Disk { content: Some(content.clone()), ..Disk::default() });
    }
    hosts
}

fn steps(plan: &Plan, stage: Stage) -> String {
    let works = plan.works.iter().filter(|(of, ..)| *of == stage);
    works
        .flat_map(|(_, host, work)| {
            commands(&work.steps).into_iter().map(move |line| format!("{host}: {line}\n"))
        })
        .collect()
}

#[test]
fn a_disk_with_data_is_overwritten_only_when_its_lun_is_named() {
    let (site, hosts) = (read(SAN).expect("sound"), with_disks(&Content::Other("data (ext4)".into())));
    has(plan(&site, &hosts).findings, "host2: /dev/sdc holds data (ext4)");
    let erased = hafen_site_config::plan(&site, &hosts, &cib(), &["vms".to_owned()]);
    assert!(!erased.findings.has_errors(), "{}", erased.findings);
    has(steps(&erased, Stage::Replication), "host2: wipefs --all /dev/sdc");
    assert_eq!(
        steps(&plan(&site, &with_disks(&Content::Replica)), Stage::Replication),
        "",
        "a copy is taken as it is"
    );
}

#[test]
fn the_first_sync_begins_only_where_neither_copy_has_ever_had_data() {
    let site = read(SAN).expect("sound");
    let mut hosts = with_disks(&Content::Empty);
    apply(&plan(&site, &hosts), &mut hosts);
    let mut begins = |is_new, connection: &str, peer_disk: &str| {
        for facts in &mut hosts {
            let (disk, connection, peer_disk) = ("Inconsistent".into(), connection.into(), peer_disk.into());
            facts.replicas.insert(
                "vms".into(),
                DrbdState { is_new, disk, connection, peer_disk, ..DrbdState::default() },
            );
        }
        steps(&plan(&site, &hosts), Stage::Sync)
    };
    assert_eq!(
        begins(true, "Connected", "Inconsistent"),
        "host1: drbdadm primary --force vms\nhost1: drbdadm secondary vms\n"
    );
    for (is_new, connection, peer_disk) in [
        (true, "Connecting", "DUnknown"),
        (true, "Connected", "UpToDate"),
        (false, "Connected", "Inconsistent"),
    ] {
        assert_eq!(begins(is_new, connection, peer_disk), "", "{is_new} {connection} {peer_disk}");
    }
}

#[test]
fn a_new_copy_does_not_overwrite_an_incomplete_one_that_has_held_data() {
    let site = read(SAN).expect("sound");
    let mut hosts = with_disks(&Content::Empty);
    apply(&plan(&site, &hosts), &mut hosts);
    for (facts, is_new) in hosts.iter_mut().zip([true, false]) {
        let (disk, connection, peer_disk) =
            ("Inconsistent".into(), "Connected".into(), "Inconsistent".into());
        facts
            .replicas
            .insert("vms".into(), DrbdState { is_new, disk, connection, peer_disk, ..DrbdState::default() });
    }
    let plan = plan(&site, &hosts);
    assert!(plan.findings.has_errors());
    assert!(format!("{:?}", plan.findings).contains("this one has held data"));
}

#[test]
fn the_resources_follow_the_site_file_and_keep_what_was_set_by_hand() {
    let (site, mut cib) = (read(SAN).expect("sound"), cib());
    let shown = |cib: &Cib| hafen_crm_language::show(cib, &hafen_crm_language::Filter::default());
    san::configure(&site, &mut cib).expect("added");
    has(shown(&cib), "group san san-target san-portal-1");
    assert_eq!(hafen_cib::checks::errors(&cib), []);
    let group = cib.document().by_id("san").expect("there").node();
    cib.set_pair(group, "meta_attributes", "san-meta", "target-role", "Stopped");
    let portal = cib.document().by_id("san-portal-1").expect("there").node();
    cib.set_pair(portal, "instance_attributes", "by-hand", "nic", "eth3");
    let before = cib.clone();
    san::configure(&site, &mut cib).expect("as it was");
    assert!(cib == before);
    san::configure(&read(&SAN.replace("\"10.0.0.5\"", "\"10.0.0.5 10.0.0.6\"")).expect("sound"), &mut cib)
        .expect("changed");
    for part in [
        "group san san-target san-portal-1 san-portal-2",
        "target-role=Stopped",
        "nic=eth3",
        "10.0.0.5:3260 10.0.0.6:3260",
    ] {
        has(shown(&cib), part);
    }
    assert_eq!(hafen_cib::checks::errors(&cib), []);
    san::configure(&site, &mut cib).expect("changed back");
    assert!(!shown(&cib).contains("san-portal-2"));
    san::configure(&super::site(""), &mut cib).expect("removed");
    assert!(!shown(&cib).contains("san"), "{}", shown(&cib));
}

#[test]
fn the_other_hosts_wait_for_the_san_and_are_not_restarted_when_it_moves() {
    let site = read(&SAN.replace("[iscsi.san]", "host3 = 13\n[iscsi.san]")).expect("sound");
    let each = |make: fn(u8) -> String| (1..=3).map(make).collect::<String>();
    let xml = format!(
        r#"<cib validate-with="pacemaker-3.9" have-quorum="1"><configuration><crm_config/><nodes>{}</nodes>
           <resources><primitive id="pdu" class="stonith" type="fence_apc_snmp"/></resources><constraints/></configuration><status>{}</status></cib>"#,
        each(|n| format!(r#"<node id="{n}" uname="host{n}"/>"#)),
        each(|n| format!(
            r#"<node_state id="{n}" uname="host{n}" in_ccm="true" crmd="online" join="member" expected="member"/>"#
        )),
    );
    let mut cib = Cib::parse(&xml).expect("a CIB");
    san::configure(&site, &mut cib).and_then(|()| pools::configure(&site, &mut cib)).expect("added");
    let with = |cib: &Cib, host: &str, name: &str, value: &str| {
        let (mut cib, node) = (cib.clone(), cib.configured_node(host).expect("there").element().node());
        cib.set_pair(node, "instance_attributes", host, name, value);
        cib
    };
    let is_logged_in = |cib: &Cib| {
        resource_statuses(cib, NOW).iter().any(|one| one.id.starts_with("initiator") && !one.hosts.is_empty())
    };
    let unpromoted = carried_out(&cib, NOW, 9);
    assert!(!is_logged_in(&unpromoted));
    let scored =
        with(&with(&unpromoted, "host1", "master-san-drbd-vms", "20"), "host2", "master-san-drbd-vms", "10");
    let running = carried_out(&scored, NOW, 9);
    assert!(is_logged_in(&running));
    let moved =
        format!("{:?}", preview(&running, &with(&running, "host1", "standby", "on"), NOW).consequences);
    assert!(moved.contains("san-target") && !moved.contains("initiator"), "{moved}");
}

#[test]
fn nothing_is_stopped_while_an_nfs_server_is_away() {
    assert_timeouts_stop_nothing(
        "[pool.images]\ntype = \"directory\"\npath = \"/srv/images\"\nnfs = \"10.0.0.13:/export\"\n",
    );
}

#[test]
fn nothing_is_stopped_while_ocfs2_hangs() {
    assert_timeouts_stop_nothing(
        "[lun.images]\nwwid = \"36\"\n[pool.images]\ntype = \"ocfs2\"\nlun = \"images\"\npath = \"/srv/images\"\n",
    );
}

/// Lets the monitor of the pool `images` time out on both hosts, also in a configuration of the previous release.
fn assert_timeouts_stop_nothing(text: &str) {
    let site = site(text);
    let online = r#"<status><node_state id="1" uname="host1" in_ccm="true" crmd="online" join="member" expected="member"/>
        <node_state id="2" uname="host2" in_ccm="true" crmd="online" join="member" expected="member"/></status>"#;
    let xml = cib().to_xml().replace("<status/>", online).replace("<cib ", r#"<cib have-quorum="1" "#);
    let mut cib = Cib::parse(&xml).expect("a CIB");
    pools::configure(&site, &mut cib).expect("added");
    let stops_after_timeouts = |cib: &Cib| {
        let mut cib = carried_out(cib, NOW, 9);
        let all = cib.document().root().descendants();
        let monitors = all.filter(|one| one.attribute("operation_key") == Some("pool-images_monitor_30000"));
        let monitors: Vec<_> = monitors.map(|one| one.node()).collect();
        assert_eq!(monitors.len(), 2);
        for monitor in monitors {
            cib.document_mut().set_attribute(monitor, "rc-code", "1");
            cib.document_mut().set_attribute(monitor, "op-status", "2");
        }
        hafen_scheduler::schedule(&cib, NOW).actions.iter().any(|action| action.task().as_str() == "stop")
    };
    assert!(!stops_after_timeouts(&cib));
    let mut released = Cib::parse(&cib.to_xml().replace(r#" on-fail="ignore""#, "")).expect("a CIB");
    assert!(stops_after_timeouts(&released));
    pools::configure(&site, &mut released).expect("updated");
    assert!(!stops_after_timeouts(&released));
}

#[test]
fn mistakes_of_a_san_are_named() {
    for (old, new, expected) in [
        ("12, role = \"san\"", "12", "a SAN has two hosts, not 1"),
        ("11, role = \"san\"", "11, role = \"nas\"", "no role 'nas'"),
        (", role = \"san\"", "", "'disk' is for a LUN of two hosts with the role san"),
        ("10.0.0.{n}", "127.0.0.{n}", "not an address that the other host can reach"),
        ("{n}", "9", "cannot replicate between 10.0.0.9 and 10.0.0.9"),
        ("replication = \"10.0.0.{n}\"", "", "lacks 'replication'"),
        ("number = 1\n", "number = 100\n", "a number below 100"),
        ("number = 1\n", "number = 1\nwwid = \"36\"\n", "found by its number"),
        ("disk.default", "disk", "as KEY.default"),
        ("/dev/sdc", "/srv/file", "/srv/file is not a device"),
        ("[lun.vms]", "[lun.other]\nnumber = 2\n[lun.vms]", "provide all LUNs of [iscsi.san]"),
    ] {
        has(read(&SAN.replace(old, new)).expect_err(expected), expected);
    }
    for (old, new, expected) in [
        ("10.0.0.5", "10.9.0.5", "no interface is in the network of the portal 10.9.0.5"),
        ("10.0.0.5", "10.0.0.12", "host2: the portal 10.0.0.12 is the host's own address"),
        ("/dev/sdc", "/dev/drbd0", "host2: /dev/drbd0 is a device of DRBD"),
    ] {
        let site = read(&SAN.replace(old, new)).expect("sound");
        has(plan(&site, &with_disks(&Content::Empty)).findings, expected);
    }
}

#[test]
fn pools_with_drbd_and_ocfs2_get_their_resources_once() {
    let site = site(
        "[lun.images]\nwwid = \"36\"\n[pool.images]\ntype = \"ocfs2\"\nlun = \"images\"\npath = \"/srv/images\"\n\
         [pool.local]\ntype = \"drbd\"\nvolume_group = \"vg0\"\nreplication = \"10.0.0.{n}\"\n",
    );
    let mut cib = cib();
    pools::configure(&site, &mut cib).expect("added");
    let ids: Vec<&str> = cib.primitives().map(|one| one.id()).collect();
    assert_eq!(ids, ["pdu", "dlm", "o2cb", "pool-images", "pool-local"]);
    let before = cib.clone();
    pools::configure(&site, &mut cib).expect("as it was");
    assert!(cib == before);
    has(plan(&site, &plain_hosts()).findings, "there is no volume group vg0");
}

#[test]
fn the_services_of_drbd_and_ocfs2_are_masked() {
    let ocfs2 = site(
        "[lun.images]\nwwid = \"36\"\n[pool.images]\ntype = \"ocfs2\"\nlun = \"images\"\npath = \"/srv/images\"\n",
    );
    for (site, units) in [(ocfs2, "ocfs2 o2cb"), (read(SAN).expect("sound"), "drbd")] {
        let mut host = with_disks(&Content::Empty).remove(1);
        host.unmasked = ["drbd", "o2cb", "ocfs2"].map(str::to_owned).into();
        let [.., work] = hafen_site_config::work(
            &site,
            &host,
            &hafen_site_config::Secrets::default(),
            &mut Default::default(),
        );
        assert_eq!(commands(&work.steps), [format!("systemctl mask --no-reload {units}")]);
    }
}

#[test]
fn the_state_of_a_copy_is_reported_with_its_fix() {
    let site = read(SAN).expect("sound");
    let mut facts = plain_hosts().remove(1);
    facts.replicas = drbd::replicas(include_str!("sync-target.txt"));
    let mut messages = |change: fn(&mut DrbdState)| {
        facts.replicas.values_mut().for_each(change);
        troubles(&site, &facts).into_iter().map(|(what, fix)| format!("{what}: {fix}")).collect::<String>()
    };
    has(messages(|one| one.rate_kib = 1024), "vms is being synchronized, and has one good copy until then: ");
    has(messages(|_| ()), "of 127 MiB done at 1.0 MiB/s, about");
    assert_eq!(messages(|one| (one.disk, one.replication) = ("UpToDate".into(), "Established".into())), "");
    has(
        messages(|one| one.connection = "Connecting".into()),
        "vms does not reach host1, and is not replicated",
    );
    has(messages(|one| one.disk = "Consistent".into()), "`hafen storage resolve vms --keep host2`");
    has(messages(|one| one.disk = "Diskless".into()), "the disk under vms has failed");
    has(messages(|one| one.connection = "StandAlone".into()), "the disk under vms is not attached");
    has(messages(|one| one.is_split = true), "split brain");
}

#[test]
fn a_vm_migrates_away_from_a_failed_disk_and_never_to_one() {
    for (connection, source, target, is_allowed) in [
        ("Connected", "UpToDate", "UpToDate", true),
        ("Connected", "Diskless", "UpToDate", true),
        ("Connected", "UpToDate", "Diskless", false),
        ("Connected", "UpToDate", "Inconsistent", false),
        ("Connected", "Inconsistent", "UpToDate", false),
        ("Connecting", "UpToDate", "UpToDate", false),
    ] {
        for (is_source, disk, peer_disk) in [(true, source, target), (false, target, source)] {
            let (connection, disk, peer_disk) = (connection.into(), disk.into(), peer_disk.into());
            let replica = DrbdState { connection, disk, peer_disk, ..DrbdState::default() };
            assert_eq!(replica.allows_migration(is_source), is_allowed, "{is_source} {replica:?}");
        }
    }
}

#[test]
fn drbd_9_has_its_fencing_in_the_section_net() {
    let [old, new] = [8, 9].map(|version| {
        drbd::resource(
            "r",
            1,
            &drbd::Mirror::default(),
            &|_| String::new(),
            drbd::FencePeerHandler::Hafen,
            version,
            None,
        )
    });
    has(old, "disk {\n        fencing resource-and-stonith;");
    has(&new, "protocol C;\n        fencing resource-and-stonith;\n    }");
    assert_eq!(new.matches("fencing").count(), 1);
}

#[test]
fn only_a_new_san_gets_a_password_and_keeps_it() {
    let protected = |text: &str, stored: &Site| {
        let mut site = read(text).expect("sound");
        site.protect_san(stored, "made".to_owned()).then_some(site)
    };
    let first = protected(SAN, &Site::default()).expect("a new SAN");
    let mut hosts = with_disks(&Content::Empty);
    apply(&plan(&first, &hosts), &mut hosts);
    assert_eq!(hosts[1].files[san::PASSWORD_FILE], "made\n");
    let stored = read(&first.text).expect("sound");
    let again = protected(SAN, &stored).expect("the user's file still lacks the lines");
    hosts[1].passwords.insert(san::PASSWORD_FILE.into(), "older".into());
    assert_eq!(
        (&again.text, plan(&again, &hosts).secrets[san::PASSWORD_FILE].as_str()),
        (&stored.text, "older")
    );
    assert!(protected(SAN, &read(SAN).expect("sound")).is_none(), "initiators use it as it is");
    assert!(protected(&SAN.replace("[lun", "chap = false\n[lun"), &Site::default()).is_none());
}

#[test]
fn lvm_is_kept_off_the_disks_of_vms() {
    let (site, mut hosts) = (read(SAN).expect("sound"), with_disks(&Content::Empty));
    hosts[0].stable_names.insert("/dev/disk/by-id/wwn-1".into());
    hosts[0].files.insert(
        hafen_site_config::lvm::CONF.into(),
        "devices {\n\t# global_filter = [ \"a|.*|\" ]\n}\n".into(),
    );
    hosts[1].files.insert(
        hafen_site_config::lvm::CONF.into(),
        "devices {\n\tglobal_filter = [ \"a|.*|\" ]\n}\n".into(),
    );
    let first = plan(&site, &hosts);
    has(warnings(&first), "host2: the global_filter");
    apply(&first, &mut hosts);
    has(
        &hosts[0].files[hafen_site_config::lvm::CONF],
        r#"global_filter = [ "r|^/dev/drbd1$|", "r|^/dev/disk/by-id/wwn-1$|" ]"#,
    );
    assert!(plan(&site, &hosts).works.iter().all(|(stage, ..)| *stage != Stage::Pools));
}

#[test]
fn only_a_new_lun_gets_a_drbd_secret_and_keeps_it() {
    let applied = |hosts: &mut Vec<SiteFacts>, secret: Option<&str>| {
        let mut site = read(SAN).expect("sound");
        site.new_drbd_secret = secret.map(str::to_owned);
        apply(&plan(&site, hosts), hosts);
        Vec::from_iter(
            hosts
                .iter()
                .filter_map(|facts| drbd::secret_in(&facts.files[&drbd::path("vms")]).map(str::to_owned)),
        )
    };
    let mut hosts = with_disks(&Content::Empty);
    assert_eq!(applied(&mut hosts, Some("rowan")), ["rowan"; 2]);
    let after = hosts[1].files.remove(&drbd::path("vms"));
    assert_eq!(applied(&mut hosts, Some("sloe")), ["rowan"; 2], "a replaced host gets that of its peer");
    let change = hafen_site_config::FileChange {
        path: String::new(),
        before: None,
        after,
        is_secret: false,
        overwrites: false,
    };
    assert!(change.is_private() && change.diff().contains("shared-secret \"******\""));
    let mut older = with_disks(&Content::Empty);
    assert!(applied(&mut older, None).is_empty() && applied(&mut older, Some("sloe")).is_empty());
}

#[test]
fn a_finding_quotes_no_control_character() {
    has(read(&format!("{SAN}\"a\\u001b[2J\" = 1")).expect_err("an unknown key"), "a\\u{1b}[2J");
}
