//! Provides a domain's UEFI variables and TPM from the files or volumes in its pool.
//!
//! Neither QEMU nor swtpm can use a pool directly. QEMU needs a flash of an exact size, and never syncs it. swtpm does not sync a
//! folder, overwrites a single file in place, and cannot share either during a migration. So both get working copies in `/run`,
//! and a process for each domain, the keeper, saves them.
//!
//! A keeper saves only what the guest has changed on its own host. The copy that waits on the target of a migration therefore
//! writes nothing, and the source's keeper is killed before that copy resumes. A keeper that outlives its domain never replaces
//! what another has saved. Without these rules, an old state could replace a newer one.

mod flash;
mod keeper;
mod nvram;
mod store;
mod tpm;

use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::os::unix::net::UnixListener;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use hafen_sys::{Announcement, CommandHooks, Deadline, PidFd, ProcessIdentity, Signal, UserDatabase};
use hafen_vm_definition::{
    FirmwareState, StateKind, VmDefinition, firmware_folder, fitted_variables, tpm_socket, with_boot_entries,
    working_variables,
};
use serde::{Deserialize, Serialize};

use crate::libvirt::identity::{DomainIdentity, Uuid};
use crate::libvirt::qemu;

pub use flash::complete_arrival;
pub use keeper::run_keeper;
pub use nvram::{Flash, receive_variables};

/// The command of `hafen ocf` that runs a keeper. Its argument is the domain's folder.
pub const KEEPER_COMMAND: &str = "firmware-keeper";
/// libvirtd gives this folder to QEMU's user.
const QEMU_FOLDER: &str = "/var/lib/libvirt/qemu";
/// The user that libvirt runs swtpm as.
const TPM_USER: &str = "tss";
const PROGRAM_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

// The files in a domain's folder. A keeper outlives an upgrade, so the next release must still understand them.
const ORDER: &str = "order.json";
const LOG: &str = "log";
/// The records of the two processes.
const KEEPER: &str = "keeper";
const SWTPM: &str = "swtpm";
/// Asks the keeper to save the variables and end.
const FINISH: &str = "finish";
/// Each holds the error while its state cannot be saved.
const UNSAVED_VARIABLES: &str = "unsaved-variables";
const UNSAVED_TPM: &str = "unsaved-tpm";

/// The work of a keeper.
#[derive(Serialize, Deserialize)]
struct Order {
    domain: DomainIdentity,
    /// The file or volume of the variables.
    variables: Option<PathBuf>,
    tpm: Option<TpmOrder>,
}

#[derive(Clone, Serialize, Deserialize)]
struct TpmOrder {
    store: PathBuf,
    /// The user and group of swtpm.
    user: (u32, u32),
}

/// The folder of a domain's working copies.
struct Folder(PathBuf);

impl Folder {
    fn of(name: &str) -> Self {
        Self(firmware_folder(name).into())
    }

    /// Returns the folder of this domain, if it has one. That of another domain with the same name does not count.
    fn existing(domain: &DomainIdentity) -> Option<Self> {
        let folder = Some(Self::of(&domain.name)).filter(|folder| folder.0.exists())?;
        let owner = folder.order().ok().and_then(|order| order.domain.uuid);
        owner.zip(domain.uuid).is_none_or(|(owner, uuid)| owner == uuid).then_some(folder)
    }

    fn order(&self) -> io::Result<Order> {
        Ok(serde_json::from_slice(&fs::read(self.0.join(ORDER))?)?)
    }

    /// Makes a command's process record itself before it runs, so that it is found even if its parent dies at once.
    fn record(&self, name: &str, command: &mut Command) -> io::Result<()> {
        let file = Arc::new(OwnedFd::from(File::create(self.0.join(name))?));
        command.announce(file, Announcement { infix: b" ".into(), ..Announcement::default() });
        Ok(())
    }

    /// Returns a recorded process while any of its threads exists. One may still wait for a write.
    fn process(&self, name: &str) -> Option<PidFd> {
        let record = fs::read_to_string(self.0.join(name)).ok()?;
        let (pid, ticks) = record.split_once(' ')?;
        let recorded = ProcessIdentity { pid: pid.parse().ok()?, start_time_ticks: ticks.parse().ok()? };
        let process = PidFd::open(recorded.pid).ok()?;
        let has_ended = process.wait(Some(Duration::ZERO)).unwrap_or(false);
        (ProcessIdentity::of(recorded.pid).ok()? == recorded && !has_ended).then_some(process)
    }

    /// Starts the keeper. It gets the TPM's socket as its standard input.
    fn launch(&self, socket: Option<UnixListener>) -> io::Result<()> {
        let log = File::options().create(true).append(true).open(self.0.join(LOG))?;
        let mut command = Command::new("/proc/self/exe");
        command.arg0("hafen").args(["ocf", KEEPER_COMMAND]).arg(&self.0);
        command.env_clear().env("PATH", PROGRAM_PATH).current_dir("/").new_session();
        command.stdin(socket.map_or_else(Stdio::null, |socket| OwnedFd::from(socket).into()));
        self.record(KEEPER, command.stdout(Stdio::null()).stderr(log))?;
        command.spawn().map(drop)
    }
}

/// Creates a folder that other users can enter, whatever the umask.
fn open_folder(folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    fs::set_permissions(folder, Permissions::from_mode(0o755))
}

fn give_to_qemu(path: &Path) -> io::Result<()> {
    let owner = fs::metadata(QEMU_FOLDER)?;
    fs::set_permissions(path, Permissions::from_mode(0o600))?;
    chown(path, Some(owner.uid()), Some(owner.gid()))
}

/// Returns the state in a file or volume, or `None` if it has none yet.
fn load(kind: StateKind, path: &Path) -> io::Result<Option<Vec<u8>>> {
    let named = |why: String| io::Error::other(format!("{} {why}", path.display()));
    let bytes = store::load(path).map_err(|error| named(format!("cannot be read ({error})")))?;
    Ok(kind.extract(&bytes).map_err(|why| named(why.to_owned()))?.map(<[u8]>::to_vec))
}

fn provide_variables(name: &str, store: &Path, state: &FirmwareState) -> io::Result<()> {
    let read = |path: &String| fs::read(path).map_err(|error| io::Error::other(format!("{path}: {error}")));
    let template = state.template.as_ref().map(read).transpose()?;
    let variables = match (load(StateKind::Variables, store)?, template) {
        (Some(variables), Some(template)) => fitted_variables(&variables, &template),
        (None, Some(template)) if state.finds_loaders => with_boot_entries(&template).or(Some(template)),
        (variables, template) => variables.or(template),
    };
    let unfit = || io::Error::other(format!("{} has none that fit the firmware", store.display()));
    let copy = PathBuf::from(working_variables(name));
    hafen_sys::write_private(&copy, &variables.ok_or_else(unfit)?)?;
    // By this time, the keeper knows a copy that QEMU has not written.
    File::open(&copy)?.set_modified(UNIX_EPOCH)?;
    give_to_qemu(&copy)
}

fn provide_tpm(
    folder: &Folder,
    vm: &VmDefinition,
    store: &Path,
    creation: Option<Deadline>,
) -> io::Result<(TpmOrder, UnixListener)> {
    let no_user =
        || io::Error::other(format!("there is no user {TPM_USER}. Install the package swtpm-tools"));
    let user = UserDatabase::default().user(TPM_USER).ok_or_else(no_user)?;
    let order = TpmOrder { store: store.to_owned(), user: (user.uid, user.gid) };
    let state = match (load(StateKind::Tpm, store)?, creation) {
        (Some(state), _) => state,
        (None, Some(deadline)) => {
            let state = tpm::manufacture(folder, order.user, vm, deadline)?;
            store::Writer::new(store.to_owned()).save(&state, || false)?;
            state
        }
        (None, None) => return Err(io::Error::other(format!("{} is empty on this host", store.display()))),
    };
    tpm::write_working_copy(folder, order.user, &state)?;
    let path = PathBuf::from(tpm_socket(&vm.name));
    path.parent().map_or(Ok(()), open_folder)?;
    let socket = UnixListener::bind(&path)?;
    give_to_qemu(&path)?;
    Ok((order, socket))
}

/// Writes the working copies and starts the keeper, in place of those of an earlier attempt.
fn prepare(vm: &VmDefinition, may_create_tpm: bool, deadline: Deadline) -> Result<(), String> {
    let domain = DomainIdentity { name: vm.name.clone(), uuid: vm.uuid.as_deref().and_then(Uuid::parse) };
    if !qemu::processes(&domain).is_ok_and(|all| all.is_empty()) {
        return Err(format!("{} may be on this host already", vm.name));
    }
    // No domain of this name runs here, so the folder may also be that of a deleted VM.
    clean_up(&DomainIdentity { name: vm.name.clone(), uuid: None }, deadline)?;
    let (folder, state) = (Folder::of(&vm.name), &vm.firmware_state);
    let failed = |what: &'static str| move |error: io::Error| format!("cannot prepare its {what}: {error}");
    let create = |()| fs::create_dir(&folder.0).and_then(|()| open_folder(&folder.0));
    folder.0.parent().map_or(Ok(()), open_folder).and_then(create).map_err(failed("firmware"))?;
    let variables = state.variables.as_ref().map(PathBuf::from);
    if let Some(store) = &variables {
        provide_variables(&vm.name, store, state).map_err(failed("UEFI variables"))?;
    }
    let creation = may_create_tpm.then_some(deadline);
    let tpm = state.tpm.as_ref().map(|store| provide_tpm(&folder, vm, Path::new(store), creation));
    let (tpm, socket) = tpm.transpose().map_err(failed("TPM"))?.unzip();
    let order = serde_json::to_vec(&Order { domain, variables, tpm }).map_err(|error| error.to_string())?;
    fs::write(folder.0.join(ORDER), order).and_then(|()| folder.launch(socket)).map_err(failed("firmware"))
}

/// Prepares this host for one attempt to start a domain. Returns the XML to start.
pub fn prepare_start(vm: &VmDefinition, deadline: Deadline) -> Result<String, String> {
    let vm = vm.with_firmware_state(&vm.firmware_state)?;
    prepare(&vm, true, deadline).map(|()| vm.text)
}

/// Prepares this host for a migration of a running domain. The migration then replaces the working copies.
pub fn prepare_arrival(running: &VmDefinition, deadline: Deadline) -> Result<(), String> {
    prepare(running, false, deadline)
}

/// A fault of a running domain's firmware.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trouble {
    /// swtpm or the keeper is gone. QEMU cannot connect to another, and exits when the guest reboots.
    TpmEnded,
    /// With the error.
    TpmUnsaved(String),
    /// With the error.
    VariablesUnsaved(String),
    NoKeeper,
}

impl Trouble {
    /// Whether QEMU could not finish a migration. It sends the variables from its memory, so the target saves those.
    pub fn prevents_migration(&self) -> bool {
        matches!(self, Self::TpmEnded | Self::TpmUnsaved(_))
    }

    /// Describes it for the VM with this resource id.
    pub fn describe(&self, resource: &str) -> String {
        match self {
            Self::TpmEnded => {
                format!(
                    "its TPM has ended. Its state is safe, and `hafen vm restart {resource}` brings it back"
                )
            }
            Self::TpmUnsaved(why) => format!("its TPM waits until its state can be saved ({why})"),
            Self::VariablesUnsaved(why) => format!("its UEFI variables cannot be saved ({why})"),
            Self::NoKeeper => "nothing saves its UEFI variables".to_owned(),
        }
    }
}

/// Returns what is wrong with a running domain's firmware, and changes nothing. It does not touch the pool.
pub fn trouble(domain: &DomainIdentity) -> Option<Trouble> {
    let folder = Folder::existing(domain)?;
    let unsaved = |file: &str| fs::read_to_string(folder.0.join(file)).ok();
    if folder.order().is_ok_and(|order| order.tpm.is_some()) && folder.process(SWTPM).is_none() {
        return Some(Trouble::TpmEnded);
    }
    unsaved(UNSAVED_TPM)
        .map(Trouble::TpmUnsaved)
        .or_else(|| unsaved(UNSAVED_VARIABLES).map(Trouble::VariablesUnsaved))
        .or_else(|| folder.process(KEEPER).is_none().then_some(Trouble::NoKeeper))
}

/// Replaces a keeper that has died, so that the variables are saved again. QEMU cannot connect to a new TPM. The domain must be
/// running on this host.
pub fn revive(domain: &DomainIdentity) {
    let Some(folder) = Folder::existing(domain).filter(|folder| folder.process(KEEPER).is_none()) else {
        return;
    };
    // The new keeper reports its own errors.
    let _ = fs::remove_file(folder.0.join(UNSAVED_VARIABLES));
    if let Err(error) = folder.launch(None) {
        eprintln!("WARNING: cannot start the keeper of the UEFI variables: {error}");
    }
}

/// Lets the keeper save the variables of a domain that has ended here. It tries once, and slow storage has until the deadline.
pub fn await_last_save(domain: &DomainIdentity, deadline: Deadline) {
    let Some(folder) = Folder::existing(domain) else { return };
    let has_ended = folder.process(KEEPER).is_none_or(|keeper| {
        fs::write(folder.0.join(FINISH), "")
            .and_then(|()| keeper.wait(Some(deadline.left())))
            .unwrap_or(false)
    });
    if !has_ended || folder.0.join(UNSAVED_VARIABLES).exists() {
        eprintln!("WARNING: the last change of the UEFI variables of {} may not be saved", domain.name);
    }
}

/// Ends the keeper of a domain that is gone from this host, and removes the working copies.
///
/// # Errors
/// If the keeper does not end by the deadline. It is killed all the same, so at most one write is under way, which the store
/// tolerates. Its volume stays locked until then, and the working copies stay until the next call.
pub fn clean_up(domain: &DomainIdentity, deadline: Deadline) -> Result<(), String> {
    // It exists only if the domain has arrived, and was never resumed.
    let _ = fs::remove_file(nvram::inbox(&domain.name));
    let Some(folder) = Folder::existing(domain) else { return Ok(()) };
    if let Some(keeper) = folder.process(KEEPER) {
        // It may have ended by itself. swtpm dies with it.
        let _ = keeper.signal(Signal::KILL);
        if !keeper.wait(Some(deadline.left())).unwrap_or(false) {
            return Err(format!(
                "the storage of the UEFI variables or TPM of {} does not answer",
                domain.name
            ));
        }
    }
    // The socket exists only until QEMU connects.
    let _ = fs::remove_file(tpm_socket(&domain.name));
    if let Err(error) = fs::remove_dir_all(&folder.0) {
        eprintln!("WARNING: cannot remove {}: {error}", folder.0.display());
    }
    Ok(())
}
