//! Converts a guest with virt-v2v, in a process that outlives the daemon.
//!
//! virt-v2v runs as root, and would follow any path in a foreign file. So it never sees the source: it gets raw copies, which the
//! writer of new disks has made and checked, and a description that is written here. At most one process runs for a token. All its
//! files are in two folders that are named by the token, so they can be removed after a kill or a power cut.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use hafen_cib::Document;
use hafen_operations::hypervisor::{
    COPY_TIMEOUT, Conversion, ConversionProgress, ConvertGuest, DiscardConversion, NewFile,
};
use hafen_sys::{Capture, CommandHooks, Deadline, Runner, Signal};
use hafen_system::{Paths, disk};
use hafen_vm_definition::DiskFormat;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::files::{Files, Transfer};
use crate::methods::Methods;

/// Makes `hafen hypervisor` the worker of the conversion with this token.
pub(crate) const WORKER_VARIABLE: &str = "HAFEN_CONVERSION";
const PROGRAM: &str = "virt-v2v";
/// The programs of a conversion, with their packages. Debian 12's virt-v2v does not depend on the other two.
const PROGRAMS: [(&str, &str); 3] = [(PROGRAM, "virt-v2v"), ("nbdkit", "nbdkit"), ("nbdcopy", "libnbd-bin")];
const WINDOWS_DRIVERS: &str = "/usr/share/virtio-win";
const WINDOWS_SERVICE: &str = "/usr/share/virt-tools/rhsrvany.exe";
/// How long a call waits for the worker to end.
const REPLY_WAIT: Duration = Duration::from_millis(700);
const REPORT_INTERVAL: Duration = Duration::from_millis(200);
/// How long virt-v2v gets to remove its sockets after a cancel.
const TERM_WAIT: Duration = Duration::from_secs(10);
/// Limit of workers for one conversion. Another is started only after one was killed.
const ATTEMPTS_MAXIMUM: u32 = 3;

/// Holds the conversion and the number of the attempt.
const ORDER: &str = "order.json";
const PROGRESS: &str = "progress.json";
/// Holds `Result<(), error>`.
const RESULT: &str = "result.json";
/// Exists once the conversion is discarded. It also stops a call that arrives late.
const DISCARDED: &str = "discarded";

pub(super) fn add_to(methods: &mut Methods) {
    methods
        .add(|ConvertGuest { conversion }| Record::on_host(&conversion.token)?.convert(&conversion, launch));
    methods.add(|DiscardConversion { conversion }| Record::on_host(&conversion.token)?.discard(&conversion));
}

/// Runs a conversion that a session has ordered. Standard input holds its lock.
pub(crate) fn work(token: &str) -> Result<(), String> {
    Record::on_host(token)?.work(PROGRAM.as_ref())
}

/// Names what this host lacks for a conversion.
pub(super) fn lacks(is_windows: bool) -> Vec<String> {
    let folders = std::env::var_os("PATH").unwrap_or_default();
    let is_missing =
        |program: &str| !std::env::split_paths(&folders).any(|folder| folder.join(program).is_file());
    let packages = PROGRAMS.iter().filter(|(program, _)| is_missing(program));
    let mut all: Vec<String> = packages.map(|(_, package)| format!("the package {package}")).collect();
    if is_windows && !Path::new(WINDOWS_DRIVERS).exists() {
        all.push(format!("the virtio-win drivers as {WINDOWS_DRIVERS}/virtio-win.iso"));
    }
    if is_windows && !Path::new(WINDOWS_SERVICE).exists() {
        all.push("the package rhsrvany of Debian 13".to_owned());
    }
    all
}

fn text(error: impl ToString) -> String {
    error.to_string()
}

fn launch(conversion: &Conversion, lock: File) -> io::Result<()> {
    crate::worker::detach(crate::worker::command().env(WORKER_VARIABLE, &conversion.token), lock)
}

/// The raw copies that virt-v2v reads.
fn inputs(conversion: &Conversion) -> Vec<String> {
    conversion.outputs().into_iter().map(|output| format!("{output}.original")).collect()
}

fn allocated_bytes(paths: &[String]) -> u64 {
    paths.iter().filter_map(|path| fs::metadata(path).ok()).map(|found| found.blocks() * 512).sum()
}

/// The description that virt-v2v gets. Only its disks matter.
fn domain(conversion: &Conversion) -> String {
    let mut document = Document::new("domain");
    let root = document.root().node();
    document.set_attribute(root, "type", "kvm");
    let os = document.append_element(root, "os");
    for (parent, name, value) in [
        (root, "name", Conversion::GUEST),
        (root, "memory", "1048576"),
        (root, "vcpu", "1"),
        (os, "type", "hvm"),
    ] {
        let node = document.append_element(parent, name);
        document.set_text(node, value);
    }
    let mut add = |parent, name: &str, attributes: &[(&str, &str)]| {
        let node = document.append_element(parent, name);
        attributes.iter().for_each(|(key, value)| document.set_attribute(node, key, value));
        node
    };
    let devices = add(root, "devices", &[]);
    for (letter, path) in ('a'..='z').zip(inputs(conversion)) {
        let disk = add(devices, "disk", &[("type", "file"), ("device", "disk")]);
        add(disk, "driver", &[("name", "qemu"), ("type", "raw")]);
        add(disk, "source", &[("file", path.as_str())]);
        add(disk, "target", &[("dev", format!("sd{letter}").as_str()), ("bus", "scsi")]);
    }
    document.to_xml()
}

/// Fails unless virt-v2v has given each disk the bus virtio, as the preview has promised. It falls back to IDE without drivers.
fn check_result(conversion: &Conversion) -> Result<(), String> {
    let path = format!("{}/{}.xml", conversion.folder(), Conversion::GUEST);
    let document = Document::parse_bytes(&disk::read(path.as_ref()).map_err(text)?)
        .map_err(|error| format!("{path}: {error}"))?;
    let disks = document
        .root()
        .descendants()
        .filter(|one| one.name() == "disk" && one.attribute("device") == Some("disk"));
    let on_virtio = disks
        .filter(|disk| disk.child("target").and_then(|target| target.attribute("bus")) == Some("virtio"));
    if on_virtio.count() != conversion.disks.len() {
        return Err(
            "virt-v2v has found no virtio drivers for this guest. Import it without a conversion".to_owned()
        );
    }
    let synced = |path: &String| {
        File::open(path).and_then(|file| file.sync_all()).map_err(|error| format!("{path}: {error}"))
    };
    conversion.outputs().iter().chain([&conversion.folder(), &conversion.parent]).try_for_each(synced)
}

/// The state of one conversion on this host.
pub(super) struct Record {
    /// The folder with its lock and result. It need not outlast a reboot, after which the conversion begins again.
    pub(super) folder: PathBuf,
    /// A local folder for the appliance and the overlays of virt-v2v.
    pub(super) scratch: PathBuf,
}

impl Record {
    fn on_host(token: &str) -> Result<Self, String> {
        if !(1..=64).contains(&token.len()) || !token.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(format!("{token:?} is not a token"));
        }
        let (paths, name) = (Paths::default(), format!("conversion-{token}"));
        let record = Self { folder: paths.run_dir().join(&name), scratch: paths.store_dir().join(&name) };
        hafen_sys::closed_folder(&record.folder)
            .map_err(|error| format!("{}: {error}", record.folder.display()))?;
        Ok(record)
    }

    /// Returns `None` if the worker still holds the lock after a moment.
    fn lock(&self) -> Result<Option<File>, String> {
        let file = hafen_sys::lock_file(&self.folder.join("lock")).map_err(text)?;
        Ok(Deadline::after(REPLY_WAIT).poll(|| file.try_lock().ok()).map(|()| file))
    }

    fn is_discarded(&self) -> bool {
        self.folder.join(DISCARDED).exists()
    }

    fn load<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        serde_json::from_slice(&fs::read(self.folder.join(name)).ok()?).ok()
    }

    fn save(&self, name: &str, value: &impl Serialize) -> Result<(), String> {
        disk::write_whole(&self.folder.join(name), &serde_json::to_vec(value).map_err(text)?, 0o600)
            .map_err(text)
    }

    pub(super) fn convert(
        &self,
        conversion: &Conversion,
        launch: impl Fn(&Conversion, File) -> io::Result<()>,
    ) -> Result<ConversionProgress, String> {
        while let Some(lock) = self.lock()? {
            if self.is_discarded() {
                return Err("the conversion is discarded already".to_owned());
            }
            if let Some(result) = self.load::<Result<(), String>>(RESULT) {
                return result.map(|()| ConversionProgress::Converted);
            }
            let attempt = self.load::<(Conversion, u32)>(ORDER).map_or(1, |(_, earlier)| earlier + 1);
            if attempt > ATTEMPTS_MAXIMUM {
                return Err(format!(
                    "the process that converts the guest was killed {ATTEMPTS_MAXIMUM} times"
                ));
            }
            self.save(ORDER, &(conversion, attempt))?;
            launch(conversion, lock).map_err(|error| format!("cannot start the conversion: {error}"))?;
        }
        Ok(self.load(PROGRESS).unwrap_or(ConversionProgress::Reading(0, 0)))
    }

    pub(super) fn discard(&self, conversion: &Conversion) -> Result<bool, String> {
        self.save(DISCARDED, &true)?;
        let Some(_lock) = self.lock()? else { return Ok(false) };
        self.clear(conversion).map(|()| true)
    }

    fn clear(&self, conversion: &Conversion) -> Result<(), String> {
        disk::remove_folder(conversion.folder().as_ref())
            .and_then(|()| disk::remove_folder(&self.scratch))
            .map_err(text)
    }

    /// Converts the guest with this program, and records the result. The caller holds the lock.
    pub(super) fn work(&self, program: &Path) -> Result<(), String> {
        let (conversion, _) = self.load::<(Conversion, u32)>(ORDER).ok_or("there is nothing to convert")?;
        let (transfer, is_read) = (Transfer::default(), OnceLock::new());
        let (finish, finished) = mpsc::channel::<()>();
        let result = thread::scope(|scope| {
            let (transfer, conversion, is_read) = (&transfer, &conversion, &is_read);
            scope.spawn(move || {
                while finished.recv_timeout(REPORT_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                    self.watch(conversion, transfer, is_read.get().is_some());
                }
            });
            let result = self.copy(conversion, transfer).and_then(|()| {
                is_read.get_or_init(|| ());
                self.run(program, conversion)
            });
            drop(finish);
            result
        });
        self.save(RESULT, &result)
    }

    /// Reports the progress, and passes a cancel on to the copy.
    fn watch(&self, conversion: &Conversion, transfer: &Transfer, is_read: bool) {
        if self.is_discarded() {
            transfer.cancel();
        }
        let progress = if is_read {
            let total = allocated_bytes(&inputs(conversion));
            ConversionProgress::Converting(allocated_bytes(&conversion.outputs()).min(total), total)
        } else {
            let (done, total) = transfer.bytes();
            ConversionProgress::Reading(done, total)
        };
        let _ = self.save(PROGRESS, &progress);
    }

    fn copy(&self, conversion: &Conversion, transfer: &Transfer) -> Result<(), String> {
        self.clear(conversion)?;
        if !Path::new(&conversion.parent).is_dir() {
            return Err(format!("the folder {} for the conversion does not exist", conversion.parent));
        }
        for folder in [Path::new(&conversion.folder()), self.scratch.as_path()] {
            disk::create_folder(folder, 0o700).map_err(text)?;
        }
        let mut files = Files::default();
        for (source, path) in conversion.disks.iter().zip(inputs(conversion)) {
            files.write(&NewFile::converted(path, source.clone(), DiskFormat::Raw, None, true), transfer)?;
        }
        files.keep();
        Ok(())
    }

    fn run(&self, program: &Path, conversion: &Conversion) -> Result<(), String> {
        let (description, pid_file) = (self.scratch.join("original.xml"), self.scratch.join("pid"));
        fs::write(&description, domain(conversion))
            .map_err(|error| format!("{}: {error}", description.display()))?;
        // The shell records the process ID, which virt-v2v then takes over.
        let mut command = Command::new("sh");
        command
            .args(["-c", "echo $$ >\"$0\" && exec \"$@\""])
            .arg(&pid_file)
            .arg(program)
            .args(["-i", "libvirtxml"])
            .arg(&description);
        command
            .args(["--root", "first", "-o", "local", "-of", "raw", "-oa", "sparse", "-os"])
            .arg(conversion.folder());
        command.envs(["TMPDIR", "LIBGUESTFS_CACHEDIR", "VIRT_V2V_TMPDIR"].map(|name| (name, &self.scratch)));
        command
            .env("LIBGUESTFS_BACKEND", "direct")
            .env("LC_ALL", "C.UTF-8")
            .stdin(Stdio::null())
            .stdout(Stdio::null());
        command.die_with_parent(Signal::TERM);
        let kill_at = OnceLock::new();
        let terminate = || {
            let pid = fs::read_to_string(&pid_file).ok().and_then(|pid| pid.trim().parse::<u32>().ok());
            let _ = pid.map(|group| hafen_sys::kill_group(group, Signal::TERM));
            Deadline::after(TERM_WAIT)
        };
        let must_be_killed = || self.is_discarded() && kill_at.get_or_init(terminate).has_passed();
        let runner = Runner {
            timeout: Some(COPY_TIMEOUT),
            stderr: Capture::Pipe(64 << 10),
            has_own_group: true,
            ..Runner::default()
        };
        let finished = runner
            .run_until(&mut command, &must_be_killed)
            .map_err(|error| format!("cannot start {PROGRAM}: {error}"))?;
        let finished = finished.ok_or_else(|| format!("{PROGRAM} has not ended"))?;
        if !finished.status.success() {
            let words: Vec<&str> = finished.stderr.text.split_whitespace().collect();
            let why = hafen_cib::text::printable(&words[words.len().saturating_sub(120)..].join(" "));
            return Err(format!("{PROGRAM} has failed ({}): {why}", finished.status));
        }
        check_result(conversion)?;
        // The copy into the pool needs the room.
        inputs(conversion).iter().try_for_each(|path| disk::remove(path.as_ref())).map_err(text)
    }
}
