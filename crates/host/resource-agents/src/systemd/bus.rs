//! Starts, stops and monitors units through systemd's D-Bus API.

use std::convert::Infallible;
use std::path::PathBuf;
use std::time::Duration;

use hafen_hypervisor::outcome::{AgentError, OcfCode};
use zbus::OwnedObjectPath;
use zbus::export::futures_core::Stream;
use zbus::proxy::CacheProperties;

use super::unit::{full_name, metadata, resource_name};
use super::{Answer, drop_in};

/// Polling interval for a unit in a transitional state, such as `activating`.
const LOOK_AGAIN: Duration = Duration::from_millis(250);
/// Interval at which a pending stop checks whether hafen.service is stopping.
const UNBLOCK_INTERVAL: Duration = Duration::from_secs(1);

const NO_SUCH_UNIT: &str = "org.freedesktop.systemd1.NoSuchUnit";
/// The D-Bus errors that mean that this host cannot start a unit of that name.
const UNKNOWN: [&str; 4] = [
    NO_SUCH_UNIT,
    "org.freedesktop.systemd1.LoadFailed",
    "org.freedesktop.DBus.Error.InvalidArgs",
    "org.freedesktop.DBus.Error.FileNotFound",
];
const ACCESS_DENIED: &str = "org.freedesktop.DBus.Error.AccessDenied";

/// An entry of the reply to `ListUnits`. The first field is the unit's name.
type Listed = (String, String, String, String, String, String, OwnedObjectPath, u32, String, OwnedObjectPath);

#[zbus::proxy(
    interface = "org.freedesktop.systemd1.Manager",
    default_service = "org.freedesktop.systemd1",
    default_path = "/org/freedesktop/systemd1"
)]
trait Manager {
    fn subscribe(&self) -> zbus::Result<()>;
    fn reload(&self) -> zbus::Result<()>;
    fn load_unit(&self, name: &str) -> zbus::Result<OwnedObjectPath>;
    fn start_unit(&self, name: &str, mode: &str) -> zbus::Result<OwnedObjectPath>;
    fn stop_unit(&self, name: &str, mode: &str) -> zbus::Result<OwnedObjectPath>;
    fn list_units(&self) -> zbus::Result<Vec<Listed>>;
    fn list_unit_files(&self) -> zbus::Result<Vec<(String, String)>>;

    #[zbus(signal)]
    fn job_removed(&self, id: u32, job: OwnedObjectPath, unit: String, result: String) -> zbus::Result<()>;
}

#[zbus::proxy(interface = "org.freedesktop.systemd1.Unit", default_service = "org.freedesktop.systemd1")]
trait Unit {
    #[zbus(property)]
    fn active_state(&self) -> zbus::Result<String>;
    #[zbus(property)]
    fn load_state(&self) -> zbus::Result<String>;
    #[zbus(property)]
    fn description(&self) -> zbus::Result<String>;
}

#[zbus::proxy(interface = "org.freedesktop.systemd1.Service", default_service = "org.freedesktop.systemd1")]
trait Service {
    #[zbus(property)]
    fn restart(&self) -> zbus::Result<String>;
}

/// The target state of a unit.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TargetState {
    Running,
    Stopped,
}

/// A connection to systemd on the system bus.
#[derive(Debug)]
pub(super) struct Systemd {
    manager: ManagerProxy<'static>,
    folder: PathBuf,
}

impl Systemd {
    /// Connects to the system bus (`DBUS_SYSTEM_BUS_ADDRESS`). `folder` is systemd's runtime unit folder, for the drop-ins.
    pub(super) async fn connect(folder: PathBuf) -> zbus::Result<Self> {
        let connection = zbus::Connection::system().await?;
        let manager =
            ManagerProxy::builder(&connection).cache_properties(CacheProperties::No).build().await?;
        Ok(Self { manager, folder })
    }

    /// Runs an action on a unit. `name` is the resource's type, which may lack the suffix.
    pub(super) async fn act(&self, action: &str, name: &str) -> Answer {
        let unit = &full_name(name);
        let done = match action {
            "start" => self.lead(unit, TargetState::Running).await,
            "stop" => self.lead(unit, TargetState::Stopped).await,
            "monitor" | "status" => self.probe(unit).await,
            "meta-data" => self.describe(name, unit).await,
            _ => {
                let text = format!("units of systemd have no {action}");
                return Err(AgentError::new(OcfCode::Unimplemented, text));
            }
        };
        done.unwrap_or_else(|error| Err(failed(action, unit, &error)))
    }

    /// Starts or stops the unit, and waits until systemd's job has ended.
    async fn lead(&self, unit: &str, aim: TargetState) -> zbus::Result<Answer> {
        if aim == TargetState::Running {
            self.take(unit).await?;
            if let Some(refusal) = self.restarted_by_systemd(unit).await? {
                self.release(unit).await?;
                return Ok(Err(refusal));
            }
        }
        self.manager.subscribe().await?;
        // Listen before the job begins, so that its end is not missed.
        let mut ended = self.manager.receive_job_removed().await?;
        let begun = match aim {
            TargetState::Running => self.manager.start_unit(unit, "replace").await,
            TargetState::Stopped => self.manager.stop_unit(unit, "replace").await,
        };
        let result = match begun {
            Ok(job) => tokio::select! {
                result = job_end(&mut ended, &job) => result?,
                never = self.unblock_during_drain(unit), if aim == TargetState::Stopped => match never {},
            },
            // A unit that is not loaded does not run. After any other error its state is unknown.
            Err(error) if aim == TargetState::Stopped && is_any(&error, &[NO_SUCH_UNIT]) => "done".to_owned(),
            Err(error) => {
                self.release(unit).await?;
                return Err(error);
            }
        };
        if aim == TargetState::Stopped && result == "done" {
            self.release(unit).await?;
            return Ok(Ok(String::new()));
        }
        if result != "done" {
            let text = format!("systemd's job for {unit} ended as '{result}': see `systemctl status {unit}`");
            return Ok(Err(AgentError::generic(text)));
        }
        // systemd counts a service that exits at once as started, so check its state.
        match self.state(unit).await? {
            Err(AgentError { code: OcfCode::NotRunning, .. }) => {
                let text = format!("{unit} started and ended at once: see `systemctl status {unit}`");
                Ok(Err(AgentError::generic(text)))
            }
            answer => Ok(answer),
        }
    }

    /// Keeps a stop from blocking while hafen.service stops. systemd then holds back the stop of every unit that is ordered
    /// before that service. The daemon waits for this very stop, and its timeout would get the host fenced. A second job merges
    /// with the first and lifts its ordering.
    async fn unblock_during_drain(&self, unit: &str) -> Infallible {
        loop {
            tokio::time::sleep(UNBLOCK_INTERVAL).await;
            let Ok(own) = self.unit("hafen.service").await else { continue };
            if own.active_state().await.is_ok_and(|state| state == "deactivating") {
                let _ = self.manager.stop_unit(unit, "ignore-dependencies").await;
            }
        }
    }

    /// Puts the unit under the cluster's control by installing the drop-in.
    async fn take(&self, unit: &str) -> zbus::Result<()> {
        drop_in::write(&self.folder, unit)?;
        self.manager.reload().await
    }

    /// Returns an error if the service has `Restart=` despite the drop-in. After a crash systemd would restart it here, while the
    /// cluster starts it elsewhere.
    async fn restarted_by_systemd(&self, unit: &str) -> zbus::Result<Option<AgentError>> {
        if !unit.ends_with(".service") {
            return Ok(None);
        }
        let path = self.manager.load_unit(unit).await?;
        let service = ServiceProxy::builder(self.manager.inner().connection()).path(path);
        let service = service.cache_properties(CacheProperties::No).build().await?;
        let restart = service.restart().await?;
        let text = format!(
            "{unit} is not started: systemd would restart it by itself (Restart={restart}), while the cluster starts it elsewhere. \
             A drop-in whose name sorts after {} sets that: remove Restart= there (`systemctl cat {unit}` shows it)",
            drop_in::NAME
        );
        Ok((restart != "no").then(|| AgentError::generic(text)))
    }

    /// Monitors the unit. First installs the current drop-in if an earlier release or Pacemaker has started the unit.
    async fn probe(&self, unit: &str) -> zbus::Result<Answer> {
        if drop_in::is_old(&self.folder, unit) {
            self.take(unit).await?;
        }
        self.state(unit).await
    }

    /// Returns the unit to systemd's control by removing the drop-in.
    async fn release(&self, unit: &str) -> zbus::Result<()> {
        if drop_in::remove(&self.folder, unit) { self.manager.reload().await } else { Ok(()) }
    }

    /// Waits until the unit has left any transitional state, and reports whether it runs.
    async fn state(&self, unit: &str) -> zbus::Result<Answer> {
        loop {
            let state = self.unit(unit).await?.active_state().await?;
            match state.as_str() {
                "active" | "reloading" | "refreshing" => return Ok(Ok(String::new())),
                "activating" | "deactivating" | "maintenance" => tokio::time::sleep(LOOK_AGAIN).await,
                _ => return Ok(Err(AgentError::new(OcfCode::NotRunning, format!("{unit} is {state}")))),
            }
        }
    }

    async fn describe(&self, name: &str, unit: &str) -> zbus::Result<Answer> {
        let description = self.unit(unit).await?.description().await?;
        Ok(Ok(metadata(name, &description)))
    }

    /// Whether systemd finds a unit of that name.
    pub(super) async fn has(&self, name: &str) -> zbus::Result<bool> {
        match self.unit(&full_name(name)).await {
            Ok(unit) => Ok(unit.load_state().await? != "not-found"),
            Err(error) if is_any(&error, &UNKNOWN) => Ok(false),
            Err(error) => Err(error),
        }
    }

    async fn unit(&self, unit: &str) -> zbus::Result<UnitProxy<'static>> {
        let path = self.manager.load_unit(unit).await?;
        let unit = UnitProxy::builder(self.manager.inner().connection()).path(path);
        unit.cache_properties(CacheProperties::No).build().await
    }

    /// Returns the sorted names of all units that can be a resource, without `.service`.
    pub(super) async fn list(&self) -> zbus::Result<Vec<String>> {
        let loaded = self.manager.list_units().await?.into_iter().map(|unit| unit.0);
        let files = self.manager.list_unit_files().await?.into_iter().map(|(path, _)| path);
        let mut names: Vec<String> = loaded
            .chain(files)
            .filter_map(|unit| resource_name(unit.rsplit('/').next().unwrap_or(&unit)).map(str::to_owned))
            .collect();
        names.sort();
        names.dedup();
        Ok(names)
    }
}

/// Waits for the end of a job, and returns its result, such as `done`.
async fn job_end(ended: &mut JobRemovedStream, job: &OwnedObjectPath) -> zbus::Result<String> {
    loop {
        let next = std::future::poll_fn(|context| std::pin::Pin::new(&mut *ended).poll_next(context)).await;
        let Some(signal) = next else {
            return Err(zbus::Error::Failure("the bus went away before systemd's job had ended".to_owned()));
        };
        let signal = signal.args()?;
        if signal.job() == job {
            return Ok(signal.result().clone());
        }
    }
}

/// Whether systemd or the bus answered with one of these errors.
fn is_any(error: &zbus::Error, names: &[&str]) -> bool {
    matches!(error, zbus::Error::MethodError(name, _, _) if names.contains(&name.as_str()))
}

fn failed(action: &str, unit: &str, error: &zbus::Error) -> AgentError {
    let code = match error {
        _ if is_any(error, &UNKNOWN) => OcfCode::NotInstalled,
        _ if is_any(error, &[ACCESS_DENIED]) => OcfCode::NoPermission,
        _ => OcfCode::Error,
    };
    AgentError::new(code, format!("cannot {action} {unit}: {error}"))
}
