//! iSCSI, multipath and pools.

use hafen_site_config::facts::{Content, Disk, Node};
use hafen_site_config::{ISCSI_RETRY_FILES, MULTIPATH_FILE, Portal, Space, Stage, describe, pools, troubles};

use super::*;

const TARGET: &str = "iqn.2026-01.org.example:san";
const SAN: &str = r#"[iscsi.san]
portals = ["10.0.2.1", "10.0.3.1:3260"]
user = "hafen"
password_file = "/etc/hafen/chap"
[lun.vms]
number = 1
[multipath.md3000i]
vendor = "DELL"
product = "MD3000i"
hardware_handler = "1 rdac"
[pool.san]
type = "lvm"
lun = "vms"
"#;

fn portals() -> [Portal; 2] {
    ["10.0.2.1", "10.0.3.1"].map(|text| text.parse().expect("a portal"))
}

/// Hosts that reach the SAN. Only the first has the password.
fn new_hosts() -> Vec<SiteFacts> {
    let mut hosts = plain_hosts();
    hosts[0].passwords.insert("/etc/hafen/chap".into(), "the secret".into());
    for facts in &mut hosts {
        facts.portals = portals().map(|portal| (portal, Ok(vec![TARGET.to_owned()]))).into();
        facts.initiator = Some(facts.host.clone());
        facts.files.insert(hafen_site_config::lvm::CONF.into(), "global {\n\t# use_lvmlockd = 0\n}\n".into());
    }
    hosts
}

fn logged_in(content: &Content) -> Vec<SiteFacts> {
    let mut hosts = new_hosts();
    for facts in &mut hosts {
        facts.passwords.insert("/etc/hafen/chap".into(), "the secret".into());
        facts.sessions = portals().map(|portal| (TARGET.to_owned(), portal, true)).into();
        let chap = || Some(("hafen".to_owned(), "the secret".to_owned()));
        facts.nodes = portals()
            .map(|portal| Node { target: TARGET.into(), portal, is_automatic: true, chap: chap() })
            .into();
        let paths = [("sda".to_owned(), true), ("sdb".to_owned(), true)].into();
        let (target, content) = (Some(TARGET.to_owned()), Some(content.clone()));
        facts
            .disks
            .insert("3600a".into(), Disk { mib: 2048, number: 1, target, paths, content, ..Disk::default() });
    }
    hosts
}

#[test]
fn a_remote_node_is_no_host_of_the_site_and_gets_only_its_nfs_mounts() {
    let site =
        site(&format!("{SAN}[pool.files]\ntype = \"directory\"\npath = \"/srv/f\"\nnfs = \"10.0.0.9:/f\"\n"));
    let hosts = logged_in(&Content::Empty);
    let before = plan(&site, &hosts).cib.to_xml();
    assert!(!before.contains("#kind"));
    let remote = before.replace("</nodes>", r#"<node id="far" uname="far" type="remote"/></nodes>"#).replace(
        "</resources>",
        r#"<primitive id="far" class="ocf" provider="pacemaker" type="remote"/></resources>"#,
    );
    let plan = hafen_site_config::plan(&site, &hosts, &Cib::parse(&remote).expect("a CIB"), &[]);
    assert!(!plan.findings.to_string().contains("far"), "{}", plan.findings);
    let is_banned = |id: &str| plan.cib.document().by_id(&format!("{id}-clone-on-hosts")).is_some();
    assert_eq!(["dlm", "lvmlockd", "pool-san", "pool-files"].map(is_banned), [true, true, true, false]);
    assert!(hafen_site_config::plan(&site, &hosts, &plan.cib, &[]).cib == plan.cib);
}

#[test]
fn a_lease_disk_is_one_line_and_is_erased_only_by_name() {
    let lease = site(&format!("{}[fencing]\ndisk = \"vms\"\n", SAN.split("[pool").next().expect("a part")));
    let empty = plan(&lease, &logged_in(&Content::Empty));
    assert!(!empty.findings.has_errors(), "{}", empty.findings);
    assert_eq!(empty.lease_disk.as_deref(), Some("/dev/mapper/vms"));
    let used = logged_in(&Content::Other("data".into()));
    has(plan(&lease, &used).findings, "the LUN vms is not empty");
    assert!(!hafen_site_config::plan(&lease, &used, &cib(), &["vms".to_owned()]).findings.has_errors());
    let mut done = cib();
    done.set_property("lease-disk", "/dev/mapper/vms");
    let again = hafen_site_config::plan(&lease, &used, &done, &[]);
    assert!(again.lease_disk.is_none() && !again.findings.has_errors(), "{}", again.findings);
    done.set_property("lease-disk", "/srv/lease");
    has(hafen_site_config::plan(&lease, &used, &done, &[]).findings, "lease disk is /srv/lease");
}

#[test]
fn a_lease_disk_must_not_depend_on_the_cluster() {
    let nfs = "[pool.nas]\ntype = \"directory\"\npath = \"/srv/nas\"\nnfs = \"10.0.0.5:/vms\"\n";
    for (disk, text) in
        [("vms", "holds the pool san"), ("/srv/nas/lease", "is in the pool nas"), ("lease", "no [lun.lease]")]
    {
        let file = format!("[hosts]\nhost1 = 1\n{SAN}{nfs}[fencing]\ndisk = \"{disk}\"\n");
        has(Site::read(file.as_bytes()).expect_err("refused"), text);
    }
    let mut own = site(SAN);
    own.luns.get_mut("vms").expect("a LUN").served = Some(Default::default());
    has(own.lease_obstacle("/dev/mapper/vms").expect("refused").0, "this cluster's own SAN");
}

#[test]
fn hosts_log_in_and_the_password_is_never_shown() {
    let plan = plan(&site(SAN), &new_hosts());
    assert!(!plan.findings.has_errors(), "{}", plan.findings);
    let (stage, _, work) = &plan.works[0];
    let shown = commands(&work.steps).join("\n")
        + &work.files().map(hafen_site_config::FileChange::diff).collect::<String>();
    assert!(
        *stage == Stage::Iscsi && !shown.contains("secret") && shown.matches("--login").count() == 2,
        "{shown}"
    );
    has(&shown, "-p 10.0.3.1:3260 -o update -n node.startup -v automatic");
    assert_eq!(work.files().next().and_then(|file| file.after.as_deref()), Some("the secret\n"));
    has(
        commands(&work.undo).join("\n"),
        "10.0.2.1:3260 --logout\niscsiadm -m node -T iqn.2026-01.org.example:san -p 10.0.2.1:3260 -o delete",
    );
}

#[test]
fn a_login_that_fails_at_boot_is_repeated() {
    let (san, mut hosts) = (site(SAN), logged_in(&Content::Empty));
    let changes = |site: &Site, hosts: &[SiteFacts]| {
        plan(site, hosts).works.iter().filter(|(stage, ..)| *stage == Stage::Iscsi).count()
    };
    has(hafen_site_config::check(&san, &hosts, &cib()), "a login that fails at boot is not repeated");
    hosts[0].level = 1;
    assert_eq!(changes(&san, &hosts), 1, "the previous release does not know the files");
    hosts[0].level = hosts[1].level;
    apply(&plan(&san, &hosts), &mut hosts);
    for (path, body) in ISCSI_RETRY_FILES {
        has(&hosts[0].files[path], body);
    }
    assert_eq!((changes(&san, &hosts), changes(&site(""), &hosts)), (0, 2));
}

#[test]
fn what_is_wrong_with_a_san_is_named() {
    let wrong = |change: fn(&mut Vec<SiteFacts>), expected: &str| {
        let mut hosts = logged_in(&Content::Empty);
        change(&mut hosts);
        has(plan(&site(SAN), &hosts).findings, expected);
    };
    wrong(
        |hosts| (hosts[1].nodes, hosts[1].portals[1].1) = (Vec::new(), Err("timed out".into())),
        "line 5, host2: the portal 10.0.3.1:3260 does not answer",
    );
    wrong(
        |hosts| hosts[1].initiator = Some("host1".into()),
        "host1, host2: the hosts have the same initiator name",
    );
    wrong(
        |hosts| hosts.iter_mut().for_each(|facts| facts.passwords.clear()),
        "line 7: no host has a password",
    );
    wrong(|hosts| hosts[1].disks.clear(), "line 8, host2: the LUN vms is not there");
    wrong(
        |hosts| hosts[1].disks = [("3600b".to_owned(), hosts[1].disks["3600a"].clone())].into(),
        "3600a on host1; 3600b on host2",
    );
    wrong(|hosts| hosts[1].groups = ["san".to_owned()].into(), "another disk has a volume group san");
    let mut unfenced = cib();
    unfenced.set_property("stonith-enabled", "false");
    has(hafen_site_config::plan(&site(SAN), &new_hosts(), &unfenced, &[]).findings, "needs fencing");
}

#[test]
fn a_lun_is_overwritten_only_by_its_name() {
    let mut hosts = logged_in(&Content::Other("data (ext4)".into()));
    has(plan(&site(SAN), &hosts).findings, "line 16, host1, host2: the LUN vms holds data (ext4)");
    let erasing =
        |hosts: &[SiteFacts]| hafen_site_config::plan(&site(SAN), hosts, &cib(), &["vms".to_owned()]);
    assert!(!erasing(&hosts).findings.has_errors());
    assert_eq!(commands(&erasing(&hosts).groups[0].work.steps)[0], "wipefs --all /dev/mapper/vms");
    hosts[1].disks.values_mut().for_each(|disk| disk.is_open = true);
    has(erasing(&hosts).findings, "host2: the LUN vms is in use");
    assert_eq!(
        erasing(&logged_in(&Content::Group("san".into(), true))).groups,
        [],
        "a pool is never recreated"
    );
    has(
        plan(&site(SAN), &logged_in(&Content::Group("san".into(), false))).findings,
        "is not locked by the DLM",
    );
}

#[test]
fn a_pool_is_made_once_and_taken_over() {
    let (site, mut hosts) = (site(SAN), logged_in(&Content::Empty));
    let first = plan(&site, &hosts);
    apply(&first, &mut hosts);
    has(&hosts[1].files[MULTIPATH_FILE], "hardware_handler \"1 rdac\"");
    has(
        &hosts[1].files[MULTIPATH_FILE],
        "wwid \"3600a\"\n        alias \"vms\"\n        no_path_retry \"queue\"",
    );
    assert_eq!(hosts[1].files[hafen_site_config::lvm::CONF], "global {\n\tuse_lvmlockd = 1\n}\n");
    let shown = hafen_crm_language::show(&first.cib, &hafen_crm_language::Filter::default());
    has(&shown, "Mandatory: dlm-clone lvmlockd-clone");
    has(&shown, "inf: pool-san-clone lvmlockd-clone");
    for disk in hosts.iter_mut().flat_map(|facts| facts.disks.values_mut()) {
        (disk.map, disk.queues, disk.content) =
            (Some("vms".into()), true, Some(Content::Group("san".into(), true)));
    }
    assert_eq!(hafen_site_config::check(&site, &hosts, &first.cib).0, []);
    let found = describe(&hosts, &first.cib);
    let again = Site::read(found.text.as_bytes()).expect("read");
    assert!(
        again.pools == site.pools && !found.text.contains("secret") && found.secrets.len() == 1,
        "{}",
        found.text
    );

    hosts[0]
        .disks
        .values_mut()
        .for_each(|disk| (disk.queues, disk.paths) = (false, [("sda".to_owned(), true)].into()));
    has(
        hafen_site_config::check(&site, &hosts, &first.cib),
        "host1: I/O on the LUN vms fails when all paths are lost",
    );
    assert_eq!(troubles(&site, &hosts[0])[0].0, "on host1, the LUN vms has 1 of 2 paths");

    let mut cib = first.cib;
    pools::configure(&super::site(""), &mut cib).expect("removed");
    assert!(cib.resource("pool-san").is_none() && cib.resource("dlm").is_some());
}

#[test]
fn a_pool_warns_before_it_is_full() {
    let pool = &site(SAN).pools["san"];
    let warns = |free_mib| Space { size_mib: 1000, free_mib }.warning("san", pool).is_some();
    assert!(!warns(101) && warns(100));
}

#[test]
fn lock_services_are_masked_and_io_waits_for_multipathd() {
    let mut hosts = logged_in(&Content::Empty);
    hosts[1].unmasked = ["dlm", "lvmlockd", "drbd", "o2cb"].map(str::to_owned).into();
    let first = plan(&site(SAN), &hosts);
    let all: Vec<String> = first.works.iter().flat_map(|(.., work)| commands(&work.steps)).collect();
    assert_eq!(
        Vec::from_iter(all.iter().filter(|line| line.contains("mask"))),
        ["systemctl mask --no-reload lvmlockd dlm"]
    );
    apply(&first, &mut hosts);
    has(&hosts[0].files[MULTIPATH_FILE], "defaults {\n    queue_without_daemon \"yes\"");
    has(plan(&site("[lun.vms]\nwwid = \"eui.0025\"\n"), &hosts).findings, "NVMe");
}

#[test]
fn nfs_3_with_locks_is_warned_of() {
    let site = site("[pool.images]\ntype = \"directory\"\npath = \"/srv/images\"\nnfs = \"nas:/export\"\n");
    let warns =
        ["rw,vers=3,local_lock=none", "rw,vers=3,nolock,local_lock=all", "rw,vers=4.2,local_lock=none"].map(
            |options| {
                let mut hosts = plain_hosts();
                hosts[0]
                    .mounts
                    .insert("/srv/images".into(), ("nfs".into(), "nas:/export".into(), options.into()));
                warnings(&plan(&site, &hosts)).contains("nolock")
            },
        );
    assert_eq!(warns, [true, false, false]);
}
