//! Handles requests about the host itself, for clients that are not root on it.

use std::path::PathBuf;

use hafen_api::{Event, Reply, Request};
use hafen_check::detection;
use hafen_client::{Client, SOCKET_PATH, SOCKET_VARIABLE};
use hafen_operations::HostRequest;
use hafen_site_apply::background_apply;
use hafen_system::{Host, Paths};
use serde::Serialize;
use serde_json::Value;

use crate::{LIMIT, json};

fn to_reply<T: Serialize>(answer: Result<T, impl ToString>) -> Result<Value, String> {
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

pub(crate) fn answer(request: HostRequest) -> Result<Value, String> {
    match request {
        HostRequest::Accounts => json(Ok(hafen_system::accounts::clients())),
        HostRequest::Events => {
            to_reply(daemon()?.events(None, false).and_then(Iterator::collect::<Result<Vec<Event>, _>>))
        }
        HostRequest::Input(number) => to_reply(daemon()?.transition_input(number)),
        HostRequest::Check => {
            json(Ok(hafen_check::judge(&hafen_check::collect(&own_host()?, false, &mut |_| {}))))
        }
        HostRequest::Detection => to_reply(detection::of(&own_host()?)),
        HostRequest::Site => to_reply(hafen_site_apply::overview(&own_host()?)),
        HostRequest::SiteInit => own_host().and_then(|_| to_reply(background_apply::init())),
        HostRequest::SitePlan(order) => own_host().and_then(|_| to_reply(background_apply::plan(&order))),
        HostRequest::SiteApply(order) => to_reply(background_apply::begin(&own_host()?, order)),
        HostRequest::PlanFix(host_fix) => {
            own_host().and_then(|_| to_reply(background_apply::plan_fix(&host_fix)))
        }
        HostRequest::ApplyFix(host_fix) => {
            own_host().and_then(|_| to_reply(background_apply::apply_fix(&host_fix)))
        }
        HostRequest::SiteProgress => to_reply(background_apply::progress(&own_host()?)),
    }
}
