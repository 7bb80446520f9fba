//! Tests which hosts the migration channel admits, and how `hafen check` reports on it.

use hafen_sys::Signal;

use crate::fixture::{Fixture, until};

/// Whether `virsh` can connect to host1's libvirtd. The client does not verify the server, so any refusal comes from host1.
fn gets_in(fixture: &Fixture, from: &str, options: &str) -> bool {
    fixture
        .try_run(from, &format!("virsh -c 'qemu+tls://10.77.0.1/system?no_verify=1{options}' list"))
        .ends_with("exit 0")
}

/// Returns the output of `hafen check` as one line.
pub(crate) fn check(fixture: &Fixture) -> String {
    fixture.try_run("host1", "hafen check --no-fencing").split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
pub(crate) fn has(text: &str, wanted: &str) {
    assert!(text.contains(wanted), "'{wanted}' is missing in: {text}");
}

pub(crate) fn join(fixture: &Fixture, host: &str) -> String {
    let text = fixture.run("host1", "hafen token");
    fixture.run(host, text.lines().find(|line| line.contains("| hafen join ")).expect("a line"))
}

/// Copies a host's client certificate. Returns the option that uses the copy.
fn keep_certificate(fixture: &Fixture, host: &str) -> &'static str {
    fixture.run(host, "mkdir /tmp/kept && cd /etc/pki && cp CA/cacert.pem libvirt/clientcert.pem libvirt/private/clientkey.pem /tmp/kept");
    "&pkipath=/tmp/kept"
}

pub(crate) fn admits_only_the_clusters_hosts() -> Option<()> {
    let fixture = Fixture::cluster(3)?;
    has(&check(&fixture), "the migration channel works on host1, host2 and host3");
    fixture.run("host2", "virsh -c qemu+tls://10.77.1.1/system list");
    fixture.run(
        "host2",
        "mkdir /tmp/qemu && cd /etc/pki/qemu/hafen && for name in ca-cert client-cert client-key; do \
         cp $name.pem /tmp/qemu/$(echo $name | tr -d -).pem; done",
    );
    assert!(!gets_in(&fixture, "host2", "&pkipath=/tmp/qemu"), "QEMU's key does not open libvirtd");

    let kept = keep_certificate(&fixture, "host3");
    assert!(gets_in(&fixture, "host3", kept));
    fixture.run("host3", "hafen leave --yes && ! grep -r Hafen /etc/libvirt /etc/pki");
    until("libvirtd of host3 is back", || fixture.try_run("host3", "virsh list").ends_with("exit 0"));
    assert!(!fixture.run("host3", "ss -ltn").contains(":16514"));
    until("host3 is refused", || !gets_in(&fixture, "host3", kept));
    until("host2 gets in", || gets_in(&fixture, "host2", ""));
    assert!(!gets_in(&fixture, "host3", kept));

    fixture.run("host3", "hafen init --name other --bind 10.77.0.0/24");
    assert!(!gets_in(&fixture, "host3", ""), "a host of another cluster");
    fixture.run("host3", "hafen leave --last --yes");
    join(&fixture, "host3");
    assert!(gets_in(&fixture, "host3", "") && !gets_in(&fixture, "host3", kept));
    Some(())
}

pub(crate) fn follows_a_removal_and_a_renewal() -> Option<()> {
    let fixture = Fixture::cluster(3)?;
    fixture.add(1, &fixture.define(1, |xml| xml), "");
    fixture.runs_on("host1", 1);
    let kept = keep_certificate(&fixture, "host2");
    fixture.run("host3", "for name in hafen corosync; do $(cat /etc/hafen/service-command) stop $name; done");
    until("host3 is removed", || {
        fixture.try_run("host1", "hafen remove host3 --keep-keys").ends_with("exit 0")
    });
    assert!(gets_in(&fixture, "host2", kept) && !gets_in(&fixture, "host3", ""));
    fixture.run("host1", "hafen pki renew");
    assert!(gets_in(&fixture, "host2", "") && !gets_in(&fixture, "host2", kept));
    fixture.run("host1", "hafen vm migrate vm1 host2");
    fixture.runs_on("host2", 1);
    Some(())
}

pub(crate) fn is_checked_and_repaired() -> Option<()> {
    let fixture = Fixture::with_guest("")?;
    let is_fine =
        |text: String| assert!(!text.contains("warning vms") && !text.contains("ERROR vms"), "{text}");
    is_fine(check(&fixture));
    assert!(!fixture.run("host2", "hafen vm setup").contains("restarted"));

    fixture.signal("host2", &["libvirtd"], Signal::STOP);
    has(&check(&fixture), "to host2 fails: libvirtd does not answer");
    fixture.signal("host2", &["libvirtd"], Signal::CONT);

    let (ours, other) = (fixture.lab.layout().shared().join("vm1.xml"), fixture.define(2, |xml| xml));
    // The daemon leaves a definition of which libvirt has snapshots. libvirt removes those when it defines a new domain.
    let snapshots = "/var/lib/libvirt/qemu/snapshot/vm1";
    let define =
        format!("virsh define {} && mkdir -p {snapshots} && touch {snapshots}/one.xml", ours.display());
    fixture.run("host2", &format!("{define} && virsh 'define {other}; autostart vm1; autostart vm2'"));
    fixture.run("host1", "rm -r /etc/pki/CA /etc/pki/libvirt /etc/pki/qemu");
    has(&check(&fixture), "not set up on host1");
    until("the daemon has turned autostart off", || {
        fixture.run("host2", "virsh list --all --autostart --name") == "vm2"
    });
    fixture.run("host1", &format!("{define} && virsh autostart vm1"));
    until("it is also turned off on a host without Hafen's certificates", || {
        fixture.run("host1", "virsh list --all --autostart --name").is_empty()
    });
    fixture.run("host1", "virsh autostart vm1 && hafen vm setup");
    assert_eq!(fixture.run("host1", "virsh list --all --autostart --name"), "");
    fixture.run("host1", "virsh undefine --keep-nvram --keep-tpm vm1");
    has(&check(&fixture), "on host2 can run a second copy of vm1");
    fixture.run("host2", &format!("rm -r {snapshots} && touch /etc/libvirt/qemu/vm1.xml"));
    until("the daemon has removed the definition", || {
        fixture.run("host2", "virsh list --all --name") == "vm2"
    });
    is_fine(check(&fixture));
    std::fs::write(ours, "").expect("emptied");
    has(&check(&fixture), "vm1 cannot start on host2");
    fixture.runs_on("host1", 1);
    Some(())
}

pub(crate) fn restarts_no_libvirtd_in_a_migration() -> Option<()> {
    let fixture = Fixture::with_guest("migration_speed=1")?;
    fixture.run("host1", "hafen vm migrate vm1 host2");
    until("memory is sent", || fixture.try_run("host1", "virsh domjobinfo vm1").contains("Memory processed"));
    let output = fixture.run("host1", "hafen pki renew");
    assert_eq!(output.matches("libvirtd is busy with vm1").count(), 2, "{output}");
    fixture.run("host1", "virsh migrate-setspeed vm1 1000");
    until("the new certificates count", || check(&fixture).contains("the migration channel works"));
    fixture.runs_on("host2", 1);
    Some(())
}
