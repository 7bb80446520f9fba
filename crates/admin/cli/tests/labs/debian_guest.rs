//! Class `systemd` with a real systemd: a Debian VM runs `debian-guest/hafen-test`.

use std::fs;
use std::io::Read;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use crate::support::{EXECUTABLE, guest};

/// Timeout for the VM, which may be emulated on a busy machine.
const LIMIT: Duration = Duration::from_secs(900);
/// Limit of the output read from the guest.
const OUTPUT_BYTES_LIMIT: u64 = 4 << 20;
/// Minimum number of checks that the guest must run.
const CHECKS_MINIMUM: usize = 30;

/// A child process that is killed on drop.
struct KillOnDrop(Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn run(command: &mut Command) {
    let status = command.status().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    assert!(status.success(), "{command:?}: {status}");
}

/// Copies a file and makes it executable.
fn put(from: &Path, to: &Path) {
    fs::create_dir_all(to.parent().expect("a folder")).expect("made");
    fs::copy(from, to).unwrap_or_else(|error| panic!("{}: {error}", from.display()));
    fs::set_permissions(to, fs::Permissions::from_mode(0o755)).expect("executable");
}

/// Builds the guest's initrd: Debian, followed by an archive with hafen, the units and the test.
fn ram_disk(debian: &Path, folder: &Path) -> PathBuf {
    let root = folder.join("root");
    let given = Path::new(env!("CARGO_MANIFEST_DIR")).join("debian-guest");
    let units = root.join("etc/systemd/system");
    fs::create_dir_all(units.join("multi-user.target.wants")).expect("made");
    for unit in fs::read_dir(given.join("units")).expect("units") {
        let unit = unit.expect("a unit");
        fs::copy(unit.path(), units.join(unit.file_name())).expect("copied");
    }
    symlink("/dev/null", units.join("masked.service")).expect("masked");
    symlink("../hafen-test.service", units.join("multi-user.target.wants/hafen-test.service"))
        .expect("wanted");
    put(&given.join("hafen-test"), &root.join("usr/local/sbin/hafen-test"));
    fs::create_dir_all(root.join("usr/bin")).expect("made");
    run(Command::new("strip").arg("-o").arg(root.join("usr/bin/hafen")).arg(EXECUTABLE));
    let disk = folder.join("initrd");
    fs::copy(debian, &disk).expect("copied");
    let pack = "find . | cpio --quiet -o -H newc >>\"$0\"";
    run(Command::new("sh").args(["-euc", pack]).arg(&disk).current_dir(&root));
    disk
}

/// Boots the VM and returns its serial output until it powers off or `LIMIT` expires.
fn boot(kernel: &Path, disk: &Path, accel: &str) -> String {
    let child = Command::new("qemu-system-x86_64")
        .args(["-accel", accel, "-m", "1024", "-nodefaults", "-no-user-config", "-display", "none"])
        .args(["-no-reboot", "-serial", "stdio", "-kernel"])
        .arg(kernel)
        .arg("-initrd")
        .arg(disk)
        .args(["-append", "console=ttyS0 rdinit=/lib/systemd/systemd panic=-1 quiet systemd.show_status=0"])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()
        .expect("QEMU starts");
    let mut child = KillOnDrop(child);
    let output = child.0.stdout.take().expect("piped");
    let reader = std::thread::spawn(move || {
        let mut console_output = Vec::new();
        let _ = output.take(OUTPUT_BYTES_LIMIT).read_to_end(&mut console_output);
        String::from_utf8_lossy(&console_output).into_owned()
    });
    let deadline = Instant::now() + LIMIT;
    while child.0.try_wait().expect("it is a child").is_none() && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(100));
    }
    drop(child);
    reader.join().expect("it ends")
}

#[test]
fn full_units_of_a_real_systemd_are_resources() {
    let Some(guest) = guest() else { return };
    let debian = guest.join("debian.cpio");
    if !debian.exists() {
        return hafen_test_support::skip(format!("guest/debian.sh makes {}", debian.display()));
    }
    let folder = tempfile::tempdir_in("/var/tmp").expect("a folder");
    let kernel = guest.join("kernel");
    let works = hafen_resource_agents::accel::kvm_works("qemu-system-x86_64", Some(&kernel), folder.path());
    let disk = ram_disk(&debian, folder.path());
    let console_output = boot(&kernel, &disk, if works { "kvm" } else { "tcg" });
    let lines: Vec<&str> = console_output.lines().map(str::trim).collect();
    let count = |prefix: &str| lines.iter().filter(|line| line.starts_with(prefix)).count();
    let planned = lines.iter().find_map(|line| line.strip_prefix("1..")?.parse::<usize>().ok());
    assert_eq!((Some(count("ok ")), count("not ok ")), (planned, 0), "{console_output}");
    assert!(planned.is_some_and(|planned| planned >= CHECKS_MINIMUM), "{console_output}");
}
