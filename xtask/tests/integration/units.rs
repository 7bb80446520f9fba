//! The order of the packages' systemd units.

/// These stop what VMs need, whoever has started it. At shutdown they must stop after the drain.
#[test]
fn storage_stops_after_the_drain() {
    for unit in [
        include_str!("../../../packaging/units/hafen.service"),
        include_str!("../../../packaging/units/hafen-remote.service"),
    ] {
        let after: Vec<&str> = unit
            .lines()
            .filter_map(|line| line.strip_prefix("After="))
            .flat_map(str::split_whitespace)
            .collect();
        for name in
            ["remote-fs.target", "open-iscsi.service", "multipathd.service", "ocfs2.service", "o2cb.service"]
        {
            assert!(after.contains(&name), "{name} is not in {after:?}");
        }
    }
}
