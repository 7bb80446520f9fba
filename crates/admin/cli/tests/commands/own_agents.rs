//! Hafen's own agents with invalid parameters: a typo must not get a host fenced.

use std::process::Command;

/// The exit status of an action.
fn exit_status(agent: &str, action: &str, parameters: &[(&str, &str)]) -> i32 {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = Command::new(env!("CARGO_BIN_EXE_hafen"));
    command.args(["ocf", agent, action]).env("HA_RSCTMP", folder.path());
    command.env("HAFEN_SOCKET", folder.path().join("none")).env("OCF_RESOURCE_INSTANCE", "vm1");
    if agent == "qemu" {
        command.env("OCF_RESKEY_state_dir", folder.path());
    }
    command.envs(parameters.iter().map(|(name, value)| (format!("OCF_RESKEY_{name}"), value)));
    command.output().expect("it runs").status.code().unwrap_or(-1)
}

/// The statuses are `OCF_SUCCESS` (0), `OCF_NOT_RUNNING` (7) and `OCF_ERR_CONFIGURED` (6).
#[test]
fn what_never_ran_is_stopped_whatever_its_parameters_say() {
    let wrong: [(&str, &[(&str, &str)]); 4] = [
        ("qemu", &[("name", "vm1"), ("memory", "much")]),
        ("qemu", &[("name", "a/b")]),
        ("ping", &[("host_list", "localhost"), ("attempts", "some")]),
        ("ping", &[]),
    ];
    for (agent, parameters) in wrong {
        let status = |action| exit_status(agent, action, parameters);
        assert_eq!((status("stop"), status("monitor")), (0, 7), "{agent} {parameters:?}");
        assert_eq!((status("start"), status("validate-all")), (6, 6), "{agent} {parameters:?}");
    }
}
