//! Handles requests about the host itself, for clients that are not root on it.

use std::path::PathBuf;

use hafen_api::{Event, Reply, Request};
use hafen_client::{Client, SOCKET_PATH, SOCKET_VARIABLE};
use hafen_operations::Inquiry;
use hafen_setup::site::{self, errand};
use hafen_setup::{Host, Paths, check, detection};
use serde::Serialize;
use serde_json::Value;

use crate::{LIMIT, json};

fn told<T: Serialize>(answer: Result<T, impl ToString>) -> Result<Value, String> {
    json(answer.map_err(|error| error.to_string()))
}

fn daemon() -> Result<Client, String> {
    let socket = std::env::var_os(SOCKET_VARIABLE).map_or_else(|| SOCKET_PATH.into(), PathBuf::from);
    Client::connect(&socket, LIMIT).map_err(|error| error.to_string())
}

/// Returns this host's setup, or an error if the files in `/etc` describe another host or cluster than the daemon's. Changing them
/// would then harm that other cluster.
fn own_host() -> Result<Host, String> {
    let host = Host::this(Paths::default()).map_err(|error| error.to_string())?;
    let conf = host.corosync_conf().ok().filter(|_| host.paths.daemon_json().exists());
    match daemon()?.request(Request::WhoAmI).map_err(|error| error.to_string())? {
        Reply::Host { name, cluster, .. }
            if name == host.name
                && conf.is_some_and(|conf| {
                    conf.value("totem", "cluster_name").is_none_or(|own| own == cluster)
                }) =>
        {
            Ok(host)
        }
        _ => Err("its daemon has no files and networks of its own".to_owned()),
    }
}

pub(crate) fn answer(inquiry: Inquiry) -> Result<Value, String> {
    match inquiry {
        Inquiry::Accounts => json(Ok(hafen_setup::accounts::clients())),
        Inquiry::Events => {
            told(daemon()?.events(None, false).and_then(Iterator::collect::<Result<Vec<Event>, _>>))
        }
        Inquiry::Input(number) => told(daemon()?.transition_input(number)),
        Inquiry::Check => json(Ok(check::judge(&check::collect(&own_host()?, false, &mut |_| {})))),
        Inquiry::Detection => told(detection::of(&own_host()?)),
        Inquiry::Site => told(site::overview(&own_host()?)),
        Inquiry::SiteInit => own_host().and_then(|_| told(errand::init())),
        Inquiry::SitePlan(order) => own_host().and_then(|_| told(errand::plan(&order))),
        Inquiry::SiteApply(order) => told(errand::begin(&own_host()?, order)),
        Inquiry::MendPlan(mend) => own_host().and_then(|_| told(errand::plan_mend(&mend))),
        Inquiry::Mend(mend) => own_host().and_then(|_| told(errand::mend(&mend))),
        Inquiry::SiteProgress => told(errand::progress(&own_host()?)),
    }
}
