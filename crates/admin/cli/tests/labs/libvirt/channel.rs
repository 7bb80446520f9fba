//! Tests which hosts the migration channel admits, and how `hafen check` reports on it.

use hafen_sys::Signal;

use crate::stand::{Stand, until};

/// Whether `virsh` can connect to host1's libvirtd. The client does not verify the server, so any refusal comes from host1.
fn gets_in(stand: &Stand, from: &str, options: &str) -> bool {
    stand
        .try_run(from, &format!("virsh -c 'qemu+tls://10.77.0.1/system?no_verify=1{options}' list"))
        .ends_with("exit 0")
}

/// Returns the output of `hafen check` as one line.
pub(crate) fn check(stand: &Stand) -> String {
    stand.try_run("host1", "hafen check --no-fencing").split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
pub(crate) fn has(text: &str, wanted: &str) {
    assert!(text.contains(wanted), "'{wanted}' is missing in: {text}");
}

pub(crate) fn join(stand: &Stand, host: &str) -> String {
    let text = stand.run("host1", "hafen token");
    stand.run(host, text.lines().find(|line| line.contains("| hafen join ")).expect("a line"))
}

/// Copies a host's client certificate. Returns the option that uses the copy.
fn keep_certificate(stand: &Stand, host: &str) -> &'static str {
    stand.run(host, "mkdir /tmp/kept && cd /etc/pki && cp CA/cacert.pem libvirt/clientcert.pem libvirt/private/clientkey.pem /tmp/kept");
    "&pkipath=/tmp/kept"
}

pub(crate) fn admits_only_the_clusters_hosts() -> Option<()> {
    let stand = Stand::cluster(3)?;
    has(&check(&stand), "the migration channel works on host1, host2 and host3");
    stand.run("host2", "virsh -c qemu+tls://10.77.1.1/system list");
    stand.run(
        "host2",
        "mkdir /tmp/qemu && cd /etc/pki/qemu/hafen && for name in ca-cert client-cert client-key; do \
         cp $name.pem /tmp/qemu/$(echo $name | tr -d -).pem; done",
    );
    assert!(!gets_in(&stand, "host2", "&pkipath=/tmp/qemu"), "QEMU's key does not open libvirtd");

    let kept = keep_certificate(&stand, "host3");
    assert!(gets_in(&stand, "host3", kept));
    stand.run("host3", "hafen leave --yes && ! grep -r Hafen /etc/libvirt /etc/pki");
    until("libvirtd of host3 is back", || stand.try_run("host3", "virsh list").ends_with("exit 0"));
    assert!(!stand.run("host3", "ss -ltn").contains(":16514"));
    until("host3 is refused", || !gets_in(&stand, "host3", kept));
    until("host2 gets in", || gets_in(&stand, "host2", ""));
    assert!(!gets_in(&stand, "host3", kept));

    stand.run("host3", "hafen init --name other --bind 10.77.0.0/24");
    assert!(!gets_in(&stand, "host3", ""), "a host of another cluster");
    stand.run("host3", "hafen leave --last --yes");
    join(&stand, "host3");
    assert!(gets_in(&stand, "host3", "") && !gets_in(&stand, "host3", kept));
    Some(())
}

pub(crate) fn follows_a_removal_and_a_renewal() -> Option<()> {
    let stand = Stand::cluster(3)?;
    stand.add(1, &stand.define(1, |xml| xml), "");
    stand.runs_on("host1", 1);
    let kept = keep_certificate(&stand, "host2");
    stand.run("host3", "for name in hafen corosync; do $(cat /etc/hafen/service-command) stop $name; done");
    until("host3 is removed", || stand.try_run("host1", "hafen remove host3 --keep-keys").ends_with("exit 0"));
    assert!(gets_in(&stand, "host2", kept) && !gets_in(&stand, "host3", ""));
    stand.run("host1", "hafen pki renew");
    assert!(gets_in(&stand, "host2", "") && !gets_in(&stand, "host2", kept));
    stand.run("host1", "hafen vm migrate vm1 host2");
    stand.runs_on("host2", 1);
    Some(())
}

pub(crate) fn is_checked_and_repaired() -> Option<()> {
    let stand = Stand::with_guest("")?;
    let is_fine =
        |text: String| assert!(!text.contains("warning vms") && !text.contains("ERROR vms"), "{text}");
    is_fine(check(&stand));
    assert!(!stand.run("host2", "hafen vm setup").contains("restarted"));

    stand.signal("host2", &["libvirtd"], Signal::STOP);
    has(&check(&stand), "to host2 fails: libvirtd does not answer");
    stand.signal("host2", &["libvirtd"], Signal::CONT);

    let (ours, other) = (stand.lab.layout().shared().join("vm1.xml"), stand.define(2, |xml| xml));
    stand.run(
        "host2",
        &format!("virsh 'define {}; define {other}; autostart vm1; autostart vm2'", ours.display()),
    );
    stand.run("host1", "rm -r /etc/pki/CA /etc/pki/libvirt /etc/pki/qemu");
    has(&check(&stand), "not set up on host1");
    until("the daemon has turned autostart off", || {
        stand.run("host2", "virsh list --all --autostart --name") == "vm2"
    });
    stand.run("host1", &format!("virsh 'define {}; autostart vm1'", ours.display()));
    until("it is also turned off on a host without Hafen's certificates", || {
        stand.run("host1", "virsh list --all --autostart --name").is_empty()
    });
    stand.run("host1", "virsh autostart vm1 && hafen vm setup");
    assert_eq!(stand.run("host1", "virsh list --all --autostart --name"), "");
    stand.run("host1", "virsh undefine --keep-nvram --keep-tpm vm1");
    has(&check(&stand), "on host2 can run a second copy of vm1");
    stand.run("host2", "virsh undefine --keep-nvram --keep-tpm vm1");
    is_fine(check(&stand));
    std::fs::write(ours, "").expect("emptied");
    has(&check(&stand), "vm1 cannot start on host2");
    stand.runs_on("host1", 1);
    Some(())
}

pub(crate) fn restarts_no_libvirtd_in_a_migration() -> Option<()> {
    let stand = Stand::with_guest("migration_speed=1")?;
    stand.run("host1", "hafen vm migrate vm1 host2");
    until("memory is sent", || stand.try_run("host1", "virsh domjobinfo vm1").contains("Memory processed"));
    let said = stand.run("host1", "hafen pki renew");
    assert_eq!(said.matches("libvirtd is busy with vm1").count(), 2, "{said}");
    stand.run("host1", "virsh migrate-setspeed vm1 1000");
    until("the new certificates count", || check(&stand).contains("the migration channel works"));
    stand.runs_on("host2", 1);
    Some(())
}
