//! Tests of retrying Corosync's tools when they hang or Corosync is busy.

use super::*;

#[test]
fn a_question_that_hangs_is_asked_again() {
    let root = tempfile::tempdir().expect("a folder");
    let services = Services::find(&Paths::new(root.path())).expect("found").with_tools(root.path());
    let script =
        "#!/bin/sh\nmkdir $0.asked && exec sleep 600\necho 'runtime.members.3.status (str) = joined'\n";
    disk::write_whole(&root.path().join("corosync-cmapctl"), script.as_bytes(), 0o755).expect("written");
    assert_eq!(services.ring_members().expect("an answer"), [3]);
}

#[test]
fn a_reload_waits_for_a_busy_corosync_but_not_for_a_wrong_file() {
    for (error, succeeds) in [("CS_ERR_TRY_AGAIN", true), ("CS_ERR_INVALID_PARAM", false)] {
        let root = tempfile::tempdir().expect("a folder");
        let services = Services::find(&Paths::new(root.path())).expect("found").with_tools(root.path());
        let script = format!("#!/bin/sh\nmkdir $0.asked || exit 0\necho Error {error} >&2\nexit 1\n");
        disk::write_whole(&root.path().join("corosync-cfgtool"), script.as_bytes(), 0o755).expect("written");
        assert_eq!(services.reload_corosync().is_ok(), succeeds, "{error}");
    }
}
