//! Switches QEMU to a snapshot's overlay without libvirt. A libvirtd that dies in the snapshot leaves the same state.

use serde_json::{Value, json};

use super::{Fault, Operation, Run, start};
use crate::fixture::until;

#[test]
fn full_an_overlay_that_libvirt_has_forgotten_keeps_its_writes() {
    let Some(writer) = start(Operation::Create) else { return };
    let (run, relay) = Run::start(&writer, Operation::Create);
    let relay = run.until_held(relay, |point| point != "before snapshot 1").expect("held");
    let monitor = |command: Value| -> Value {
        let reply = writer.run(run.host, &format!("virsh qemu-monitor-command vm1 '{command}'"));
        serde_json::from_str(&reply).expect("JSON")
    };
    let xml = writer.hafen("vm show vm1");
    let mut paths = xml.split(['\'', '"']);
    let overlay = paths.find(|word| word.starts_with('/') && word.contains("-layer-")).expect("an overlay");
    let node = monitor(json!({"execute": "query-block"}))["return"][0]["inserted"]["node-name"].clone();
    writer.run(run.host, &format!("chmod 666 {overlay}"));
    let reply = monitor(json!({"execute": "blockdev-snapshot-sync", "arguments": {"node-name": node,
        "snapshot-file": overlay, "snapshot-node-name": "forgotten", "format": "qcow2", "mode": "existing"}}));
    assert!(reply["error"].is_null(), "{reply}");
    run.inject(Fault::Helper, relay);

    until("the task names the cause", || {
        writer.hafen(&format!("task show {}", run.task)).contains("libvirt has not recorded")
    });
    writer.check();

    writer.hafen(&format!("crm_resource --move --resource vm1 --node {}", run.other));
    until("the migration is refused", || writer.hafen("events").contains("Stop the VM, and start it again"));
    writer.check();
    assert_eq!(writer.host(), run.host);

    writer.hafen("crm resource stop vm1");
    writer.await_end(run.other, run.task);
    writer.hafen("vm start vm1");
    writer.check();
    assert_eq!(writer.snapshots().len(), 1);
}
