//! Helpers shared by the lab tests.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};

use hafen_lab::scenario::{Scenario, play};
use hafen_lab::{Lab, LabSpec, Layout, Lease};

/// The executable that the lab runs.
pub(crate) const EXECUTABLE: &str = env!("CARGO_BIN_EXE_hafen");
/// The second program, which must be beside any copy of [`EXECUTABLE`] that addresses a lab.
pub(crate) const LAB_PROGRAM: &str = env!("CARGO_BIN_EXE_hafen-lab");

/// Serializes labs under `cargo test`, which has no separate limit for them. Under nextest, each test is its own process.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// Whether a lab can run here. Skips the test if not.
pub(crate) fn can_hold_a_lab() -> bool {
    hafen_test_support::require_root()
}

/// Returns the folder with the guest kernel, which `./dev test` passes in `HAFEN_GUEST`. Skips the test if there is none.
pub(crate) fn guest() -> Option<PathBuf> {
    let folder = PathBuf::from(std::env::var_os("HAFEN_GUEST").unwrap_or_default());
    let reason = "HAFEN_GUEST names no guest's kernel: ./dev test makes one";
    hafen_test_support::require(folder.join("kernel").exists(), reason).then_some(folder)
}

/// A temporary folder for a lab, and the lock that serializes labs. The folder is not below `/tmp`, so that the lab's disks are
/// on real storage.
pub(crate) struct LabFolder {
    _turn: MutexGuard<'static, ()>,
    folder: tempfile::TempDir,
}

impl LabFolder {
    pub(crate) fn new() -> Self {
        let turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
        let folder =
            tempfile::Builder::new().prefix("hafen-lab-test-").tempdir_in("/var/tmp").expect("a folder");
        Self { _turn: turn, folder }
    }

    pub(crate) fn layout(&self) -> Layout {
        Layout::new(self.folder.path().join("lab"))
    }
}

/// The executable of labs and consoles. `HAFEN_PROGRAM` selects another one than the test build, such as a release build.
pub(crate) fn program() -> String {
    std::env::var("HAFEN_PROGRAM").unwrap_or_else(|_| EXECUTABLE.to_owned())
}

/// Starts a lab.
pub(crate) fn up(place: &LabFolder, spec: LabSpec) -> (Lab, Lease) {
    // Probe KVM with one trial boot for all labs. They copy the result along with the guest folder.
    if let Some(guest) = spec.guest_dir.as_ref().filter(|_| spec.vms > 0) {
        hafen_resource_agents::accel::kvm_works("qemu-system-x86_64", Some(&guest.join("kernel")), guest);
    }
    hafen_lab::up_leased(&place.layout(), spec, Path::new(&program())).expect("the lab comes up")
}

pub(crate) fn hosts(count: u32) -> LabSpec {
    LabSpec::with_hosts(count).expect("a spec")
}

/// Runs a shell command on a host, and returns its stdout.
pub(crate) fn shell(lab: &Lab, host: &str, script: &str) -> String {
    let mut command = Command::new("sh");
    command.args(["-c", script]).stdout(Stdio::piped()).stderr(Stdio::piped());
    let child = lab.spawn_in(host, command).expect("the command starts");
    let output = child.wait_with_output().expect("the command ends");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

pub(crate) fn wall_ms() -> u64 {
    std::time::UNIX_EPOCH.elapsed().expect("after 1970").as_millis().try_into().expect("it fits")
}

/// A host's events since a time.
pub(crate) fn events(lab: &Lab, host: &str, since_ms: u64) -> Vec<hafen_api::Event> {
    let client = lab.client(host, std::time::Duration::from_secs(60)).expect("a daemon");
    let all = client.events(Some(0), false).expect("events").map(|event| event.expect("an event"));
    all.filter(|event| event.wall_ms >= since_ms).collect()
}

/// Runs a scenario in its own lab.
pub(crate) fn scenario(name: &str, spec: LabSpec) {
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, spec);
    let scenario = Scenario::load(name).expect("the scenario is built in");
    let report = play(&lab, &scenario, &mut |step| println!("{step}"));
    for line in report.findings.iter().chain(&report.events).chain(&report.consoles) {
        println!("{line}");
    }
    println!("{:.1} s", report.took.as_secs_f32());
    assert_eq!(report.failure, None);
    report.skipped.iter().for_each(hafen_test_support::skip);
}
