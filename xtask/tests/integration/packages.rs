//! The scripts of the packages, with stand-ins for the tools that they ask.

use std::fs;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

/// Whether apt may install this package while Pacemaker's `crm_mon` prints this.
fn may_install(package: &str, status: &str) -> bool {
    let folder = tempfile::tempdir().expect("a folder");
    for (tool, output) in [("dpkg-deb", package), ("dpkg-query", "installed"), ("crm_mon", status)] {
        fs::write(folder.path().join(tool), format!("#!/bin/sh\necho '{output}'\n")).expect("written");
        fs::set_permissions(folder.path().join(tool), fs::Permissions::from_mode(0o755)).expect("set");
    }
    let mut hook =
        Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../packaging/hafen/usr/lib/hafen/apt-hook"));
    let mut hook = hook
        .env("PATH", format!("{}:/usr/bin:/bin", folder.path().display()))
        .stdin(Stdio::piped())
        .spawn()
        .expect("it runs");
    writeln!(hook.stdin.take().expect("a pipe"), "/tmp/curl_1.deb\n/root/my files/{package}_1.deb")
        .expect("written");
    hook.wait().expect("it ends").success()
}

#[test]
fn pacemaker_is_not_removed_while_it_manages_resources() {
    let managed = r#"<resource id="vm1" active="true" managed="true">"#;
    assert!(!may_install("hafen-pacemaker", managed));
    assert!(may_install("hafen-pacemaker", &managed.replace(r#"managed="true""#, r#"managed="false""#)));
    assert!(may_install("hafen-pacemaker", "") && may_install("hafen", managed));
}
