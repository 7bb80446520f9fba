//! Kills the helper between a pivot and the guest's resume, and keeps the task from repeating that call.

use super::{Fault, Operation, Run, start};
use crate::fixture::until;

#[test]
fn full_a_guest_resumes_without_its_task_after_an_interrupted_pivot() {
    let Some(writer) = start(Operation::Move) else { return };
    let (run, mut relay) = Run::start(&writer, Operation::Move);
    let put_back = |socket: &str| writer.run(run.host, &format!("mv {socket}.real {socket}"));
    until("the disk is switched", || match relay.held_at().as_deref() {
        Some("after job end 1") => true,
        Some(_) => {
            relay.release();
            false
        }
        None => false,
    });
    assert!(writer.state(run.host).starts_with("paused"));

    // The relay would also hold the host's own calls to libvirt.
    put_back("/run/libvirt/libvirt-sock");
    relay.kill_caller_and_hold();
    until("the guest resumes", || writer.state(run.host).starts_with("running"));
    assert_eq!(writer.pool_of_disk(), run.pool, "the guest writes only what the stored definition names");
    writer.check();
    assert!(!run.has_ended(), "the task is still held");

    put_back("/run/hafen/daemon.sock");
    drop(relay);
    println!("{}", run.verify(Some(Fault::Helper)));
    assert_eq!(writer.pool_of_disk(), run.pool);
}
