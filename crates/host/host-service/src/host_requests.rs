//! Handles requests about the host itself, for clients that are not root on it.

use std::path::PathBuf;
use std::process::Command;

use hafen_api::{Event, Reply, Request};
use hafen_check::{RunCheck, detection};
use hafen_client::{Client, SOCKET_PATH, SOCKET_VARIABLE};
use hafen_operations as call;
use hafen_site_apply::{GetSiteOverview, background_apply};
use hafen_system::{Host, Paths};

use crate::LIMIT;
use crate::methods::Methods;

fn to_reply<T>(answer: Result<T, impl ToString>) -> Result<T, String> {
    answer.map_err(|error| error.to_string())
}

pub(crate) fn daemon() -> Result<Client, String> {
    let socket = std::env::var_os(SOCKET_VARIABLE).map_or_else(|| SOCKET_PATH.into(), PathBuf::from);
    Client::connect(&socket, LIMIT).map_err(|error| error.to_string())
}

/// Returns this host's setup, or an error if the files in `/etc` describe another host or cluster than the daemon's. Changing them
/// would then harm that other cluster.
pub(crate) fn own_host() -> Result<Host, String> {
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

pub(crate) fn events(_: call::ListEvents) -> Result<Vec<Event>, String> {
    to_reply(daemon()?.events(None, false).and_then(Iterator::collect::<Result<Vec<Event>, _>>))
}

pub(crate) fn detection_times(_: call::GetDetectionTimes) -> Result<call::DetectionTimes, String> {
    to_reply(detection::of(&own_host()?))
}

pub(crate) fn add_to(methods: &mut Methods) {
    methods.add(|_: call::HasOwnSetup| Ok(own_host().is_ok()));
    methods.add(|_: call::ListAccounts| Ok(hafen_system::accounts::clients()));
    methods.add(|call::GetTransitionInput { number }| to_reply(daemon()?.transition_input(number)));
    methods
        .add(|_: RunCheck| Ok(hafen_check::judge(&hafen_check::collect(&own_host()?, false, &mut |_| {}))));
    methods.add(|call::CreateJoinToken { lifetime_seconds }| {
        let (token, command) = to_reply(hafen_membership::init::token(&own_host()?, lifetime_seconds))?;
        Ok(call::JoinCommand { command, expires: token.expires })
    });
    methods.add(|call::CollectReport { arguments }| {
        let mut command = Command::new("/proc/self/exe");
        command.args(["crm_report", "--collect", "-S"]).args(arguments);
        hafen_hypervisor::program::run(&mut command, crate::deadline())
    });
    methods.add(|_: GetSiteOverview| to_reply(hafen_site_apply::overview(&own_host()?)));
    methods.add(|_: call::InitSite| own_host().and_then(|_| to_reply(background_apply::init())));
    methods.add(|call::PlanSite { site }| own_host().and_then(|_| to_reply(background_apply::plan(&site))));
    methods.add(|call::BeginSiteApply { site }| to_reply(background_apply::begin(&own_host()?, site)));
    methods.add(|order: call::ControlWorker| to_reply(background_apply::control(&own_host()?, order)));
    methods.add(|_: call::GetSiteApplyOutput| to_reply(background_apply::progress(&own_host()?)));
    methods
        .add(|call::PlanHostFix { fix }| own_host().and_then(|_| to_reply(background_apply::plan_fix(&fix))));
    methods.add(|call::ApplyHostFix { fix }| {
        own_host().and_then(|_| to_reply(background_apply::apply_fix(&fix)))
    });
}
