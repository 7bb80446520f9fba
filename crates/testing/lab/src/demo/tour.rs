//! The route `/api/demo`, with which the tour in the demo's console causes failures. The product's console does not have it.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use serde::{Deserialize, Serialize};

use crate::power::Request;
use crate::{Lab, LabError};

const POWER_TIMEOUT: Duration = Duration::from_secs(45);

struct Demo {
    lab: Arc<Lab>,
    page: Option<String>,
}

/// The true state of the lab, which the cluster may not know yet.
#[derive(Serialize)]
struct LabView {
    /// The URL of the page that web serves.
    page: Option<String>,
    hosts: Vec<HostView>,
}

#[derive(Serialize)]
struct HostView {
    name: String,
    is_on: bool,
    is_unplugged: bool,
}

#[derive(Deserialize)]
#[serde(tag = "action", rename_all = "kebab-case")]
enum LabAction {
    CutPower {
        host: String,
    },
    Unplug {
        host: String,
    },
    /// Plugs all cables in, and switches all hosts on.
    Heal,
}

type Reply = Result<Json<LabView>, (StatusCode, String)>;

pub(crate) fn routes(lab: Arc<Lab>, page: Option<String>) -> Router {
    Router::new().route("/api/demo", get(show).post(change)).with_state(Arc::new(Demo { lab, page }))
}

async fn show(State(demo): State<Arc<Demo>>) -> Reply {
    reply(demo, None).await
}

async fn change(State(demo): State<Arc<Demo>>, Json(action): Json<LabAction>) -> Reply {
    reply(demo, Some(action)).await
}

async fn reply(demo: Arc<Demo>, action: Option<LabAction>) -> Reply {
    let work = tokio::task::spawn_blocking(move || {
        action.map_or(Ok(()), |action| demo.perform(&action))?;
        demo.view()
    });
    let done = work.await.map_err(|error| (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?;
    done.map(Json).map_err(|error| (StatusCode::CONFLICT, error.to_string()))
}

impl Demo {
    fn view(&self) -> Result<LabView, LabError> {
        let mut hosts = Vec::new();
        for power in self.lab.power().list()? {
            let is_unplugged = self.lab.is_cut_off(&power.host)?;
            hosts.push(HostView { name: power.host, is_on: power.on, is_unplugged });
        }
        Ok(LabView { page: self.page.clone(), hosts })
    }

    fn perform(&self, action: &LabAction) -> Result<(), LabError> {
        match action {
            LabAction::CutPower { host } => self.switch("off", host),
            LabAction::Unplug { host } => self.lab.cut(host, None),
            LabAction::Heal => {
                self.lab.heal(None)?;
                self.lab.spec().hosts.iter().try_for_each(|host| self.switch("on", &host.name))
            }
        }
    }

    /// Changes a host's power at once, without the delay of the fence device.
    fn switch(&self, change: &str, host: &str) -> Result<(), LabError> {
        let request = Request { delay_ms: Some(0), ..Request::about(change, host) };
        self.lab.power().ask(&request, POWER_TIMEOUT).map(drop)
    }
}
