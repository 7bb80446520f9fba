//! The methods of the peer service.

use std::os::fd::OwnedFd;
use std::sync::{Arc, LazyLock};

use hafen_check::{host_facts, prerequisites};
use hafen_membership::{change, leave, measure, offer, renewal, running, switch_over_state, synced_files};
use hafen_peer::calls::{self, Configuration, HelloReply};
use hafen_peer::{Call, PeerAccess};
use hafen_storage::requests;
use hafen_system::{Host, HostError, clock, local_daemon};

use crate::alerts::Deliver;
use crate::{Source, xen};

/// The context of a call, besides its parameters.
pub(crate) struct Context {
    pub(crate) source: Arc<Source>,
    pub(crate) deliver: Deliver,
    /// The node ID in the caller's certificate.
    pub(crate) from: u32,
    /// The connection's socket, if the call turns it into a pipe.
    pub(crate) socket: Option<OwnedFd>,
}

type Methods = hafen_rpc::Methods<Context, HostError>;

pub(crate) static METHODS: LazyLock<Methods> = LazyLock::new(|| {
    let mut methods = Methods::default();
    add_checks(&mut methods);
    add_membership(&mut methods);
    add_setup(&mut methods);
    add(&mut methods, xen::inspect);
    methods.add_with_state(|context, _: calls::ReceiveXenDomain| {
        xen::receive(context.from, context.socket.take())
    });
    methods
});

/// Adds a method whose handler needs only this host.
fn add<C: Call + 'static>(methods: &mut Methods, handler: fn(&Host, C) -> Result<C::Reply, HostError>) {
    methods.add_with_state(move |context, call: C| handler(&context.source.host()?, call));
}

fn add_checks(methods: &mut Methods) {
    // An echo measures the link, so it reads no file.
    methods.add(|calls::Echo { number }| Ok(number));
    add(methods, |host, _: calls::Hello| {
        let version = env!("CARGO_PKG_VERSION").to_owned();
        Ok(HelloReply { name: host.name.clone(), version, wall_ms: clock::wall_ms() })
    });
    add(methods, |host, calls::MeasureLinks { targets, echoes }| {
        Ok(measure::measure(host, &host.credentials()?, &targets, echoes))
    });
    add(methods, |host, _: calls::GetHostFacts| Ok(Box::new(host_facts::gather(host))));
    add(methods, |host, _: calls::GetRunningConfig| Ok(running::gather(host)));
    add(methods, prerequisites::find_missing_images);
    add(methods, prerequisites::test_xen_routes);
    methods.add(|_: calls::ServesRemoteNodes| Ok(()));
    methods.add_with_state(|context, calls::DeliverAlert { target, message }| {
        let cib =
            local_daemon::cluster(&context.source.host()?)?.cib(false).map_err(|failure| failure.to_string());
        cib.and_then(|cib| (context.deliver)(&cib, &target, &message))
            .map_err(|why| HostError::state(why, ""))
    });
}

fn add_membership(methods: &mut Methods) {
    add(methods, |host, _: calls::ListFiles| synced_files::list(host));
    add(methods, |host, calls::FetchFile { path }| synced_files::fetch(host, &path));
    add(methods, |host, calls::PutFile { path, content, expected }| {
        synced_files::put(host, &path, content.as_ref(), expected.as_deref())
    });
    add(methods, |host, calls::AgreeOnFiles { digests }| synced_files::agree_here(host, &digests));
    add(methods, |host, _: calls::GetConfiguration| {
        Ok(Configuration {
            text: host.corosync_text()?.unwrap_or_default(),
            prepared: change::prepared_digest(host)?,
            corosync: Some(host.services.corosync_version().unwrap_or_default()),
        })
    });
    methods.add_with_state(|context, call: calls::OfferConfiguration| {
        offer::receive(&context.source.host()?, context.from, call.offer)
    });
    add(methods, |host, calls::PrepareChange { base, text }| change::prepare_here(host, &base, &text));
    add(methods, |host, calls::CommitChange { digest }| change::commit_here(host, &digest));
    add(methods, |host, calls::AbandonChange { digest }| change::abandon_here(host, &digest));
    methods.add_with_state(|context, call: calls::RemoveHost| {
        leave::remove_leaver(&context.source.host()?, context.from, &call.host)
    });
    add(methods, |host, calls::RenewCorosyncKey { step }| {
        let _lock = host.lock()?;
        renewal::corosync::step(host, &step)
    });
    add(methods, hafen_membership::link::states);
    add(methods, hafen_membership::link::dlm::facts);
    add(methods, hafen_membership::link::sctp::probe);
    add(methods, hafen_membership::link::udp::probe);
    add(methods, hafen_membership::quorum_device::step);
    add(methods, |host, _: calls::GetRenewal| renewal::state(host));
    add(methods, |host, calls::RenewCertificates { step }| {
        let _lock = host.lock()?;
        renewal::step(host, &step)
    });
    add(methods, |host, _: calls::GetPacemakerCib| switch_over_state::saved_cib(host));
}

fn add_setup(methods: &mut Methods) {
    add(methods, hafen_libvirt_setup::requests::set_up);
    add(methods, hafen_libvirt_setup::requests::refresh);
    add(methods, hafen_libvirt_setup::requests::facts);
    add(methods, hafen_libvirt_setup::requests::check_lock);
    add(methods, hafen_site_apply::requests::facts);
    add(methods, hafen_site_apply::cabling::gather);
    add(methods, hafen_site_apply::requests::work);
    add(methods, hafen_site_apply::requests::network_phase);
    add(methods, hafen_site_apply::requests::resume);
    add(methods, requests::share);
    add(methods, requests::release);
    add(methods, requests::unlock);
    add(methods, requests::change_replica);
    add(methods, hafen_storage::drbd::replica_size);
    add(methods, hafen_storage::growth::rescan);
}
