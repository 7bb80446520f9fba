//! The guard against old chains of layers, and the other commands on a VM with snapshots.

use super::writer::Writer;

#[test]
fn no_command_brings_an_old_chain_back_or_breaks_a_snapshot() {
    let Some(w) = Writer::start("--disk 20M") else { return };
    let save = |name: &str| w.run("host1", &format!("hafen config show >/root/{name}.xml"));
    let refuses = |command: &str, text: &str| w.refuses("host1", command, 65, &[text]);
    let refuses_load =
        |name: &str| refuses(&format!("hafen config load --force --yes /root/{name}.xml"), "latest writes");
    save("plain");
    w.hafen("vm snapshot create vm1 a --yes --wait");
    save("layered");
    refuses_load("plain");
    refuses("hafen vm disk remove vm1 vda --yes", "has snapshots");
    refuses("hafen vm resize vm1 --disk 30M --yes", "has snapshots");
    w.hafen("vm resize vm1 --cpus 2 --yes");
    w.hafen("vm snapshot delete vm1 a --yes --wait");
    refuses_load("layered");
    refuses_load("plain");
    w.check();

    w.hafen("vm snapshot create vm1 b --yes --wait");
    w.hafen("vm delete vm1 --delete-disks --yes");
    assert_eq!(w.shell(&format!("ls {} | grep vm1- || true", w.pool(0))).trim(), "");
    refuses_load("plain");
}
