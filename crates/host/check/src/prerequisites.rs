//! Checks of what resources need on the hosts: the images of bundles, and a route for Xen's migration.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::thread;
use std::time::Duration;

use hafen_cib::Cib;
use hafen_cib::values::Score;
use hafen_cib::views::Constraint;
use hafen_peer::answers_of;
use hafen_peer::calls::{FindMissingImages, TestXenRoutes};
use hafen_peer::request::facts::{ContainerImage, ContainerRuntime};
use hafen_site_config::Site;
use hafen_sys::Deadline;
use hafen_system::corosync_conf::NodeEntry;
use hafen_system::{Host, HostError, ssh};
use hafen_vm_config::{VmAgent, virtual_machines};

use crate::{CheckResults, Topic, names};

/// Number of routes that a host tries at once. All hosts test together, and sshd refuses more than ten pending logins.
const ROUTES_AT_ONCE: usize = 4;
const LOGIN_TIMEOUT: Duration = Duration::from_secs(25);
/// Time after which a host begins no further test, so that its reply is in time.
const TESTING_TIME: Duration = Duration::from_secs(30);

/// The missing images and the failed routes, by host.
#[derive(Debug, Clone, Default)]
pub struct Prerequisites {
    missing_images: BTreeMap<String, BTreeSet<ContainerImage>>,
    /// The error of each failed route, by target. Hosts without Xen are left out.
    failed_routes: BTreeMap<String, BTreeMap<String, String>>,
}

/// Returns those of the images that this host would have to pull. A runtime that is not installed lacks none.
pub fn find_missing_images(
    host: &Host,
    call: FindMissingImages,
) -> Result<BTreeSet<ContainerImage>, HostError> {
    let deadline = Deadline::after(TESTING_TIME);
    let succeeds = |image: &ContainerImage, arguments: &[&str]| {
        host.services.tool(image.runtime.program(), arguments).ok().map(|output| output.status.success())
    };
    // The second command tells a missing image from a runtime that does not work.
    let is_missing = |image: &ContainerImage| {
        succeeds(image, &["image", "inspect", "--format={{.Id}}", "--", &image.name]) == Some(false)
            && succeeds(image, &["images", "--quiet"]) == Some(true)
    };
    Ok(call.images.into_iter().take_while(|_| !deadline.has_passed()).filter(is_missing).collect())
}

/// Connects to the other hosts as a migration with `xl` does, and returns the errors. `None` if this host has no Xen.
pub fn test_xen_routes(
    host: &Host,
    call: TestXenRoutes,
) -> Result<Option<BTreeMap<String, String>>, HostError> {
    if !host.services.tool("xl", &["info"]).is_ok_and(|output| output.status.success()) {
        return Ok(None);
    }
    let mut targets: Vec<_> = call.targets.into_iter().filter(|(name, _)| *name != host.name).collect();
    // Each host begins with its successor, which spreads the connections.
    targets.sort_by_key(|(name, _)| *name < host.name);
    let (deadline, mut errors) = (Deadline::after(TESTING_TIME), BTreeMap::new());
    for batch in targets.chunks(ROUTES_AT_ONCE).take_while(|_| !deadline.has_passed()) {
        thread::scope(|scope| {
            let test =
                |(name, address): &(String, _)| Some((name.clone(), test_route(host, name, *address).err()?));
            let threads: Vec<_> = batch.iter().map(|target| scope.spawn(move || test(target))).collect();
            errors.extend(threads.into_iter().filter_map(|thread| thread.join().ok()?));
        });
    }
    Ok(Some(errors))
}

fn test_route(host: &Host, name: &str, address: Option<IpAddr>) -> Result<(), String> {
    let Err(error) = hafen_peer::xen::connect(host, name, address.map(|one| one.to_string()).as_deref())
    else {
        return Ok(());
    };
    log_in(host, name, address).map_err(|why| format!("{error}. ssh fails, too: {why}"))
}

fn log_in(host: &Host, name: &str, address: Option<IpAddr>) -> Result<(), String> {
    let options = ssh::options(name, address);
    let arguments: Vec<&str> = options.iter().map(String::as_str).chain(["--", name, "true"]).collect();
    let output = host.services.slow_tool("ssh", &arguments, LOGIN_TIMEOUT);
    let output = output.map_err(|_| "ssh is not installed, or hangs".to_owned())?;
    match (output.status.success(), output.standard_output().is_empty()) {
        (true, true) => Ok(()),
        (true, false) => Err("root's login scripts print text".to_owned()),
        (false, _) => Err(output.text.lines().last().unwrap_or("ssh failed").trim().to_owned()),
    }
}

/// Returns the ID and the image of each bundle.
pub fn bundles(cib: &Cib) -> impl Iterator<Item = (&str, ContainerImage)> {
    cib.top_resources().filter_map(|bundle| {
        let (runtime, container) = [ContainerRuntime::Podman, ContainerRuntime::Docker]
            .into_iter()
            .find_map(|runtime| Some((runtime, bundle.element().child(runtime.program())?)))?;
        Some((bundle.id(), ContainerImage { runtime, name: container.attribute("image")?.to_owned() }))
    })
}

/// Whether a VM migrates by `xl` to the name of a host, and not to the address in a node attribute.
fn migrates_with_xl(cib: &Cib) -> bool {
    let uses_name =
        |id: &str| cib.resource(id).is_some_and(|one| one.instance_attribute("node_ip_attribute").is_none());
    virtual_machines(cib)
        .iter()
        .any(|vm| vm.agent == VmAgent::HafenXen && vm.allow_migrate && uses_name(&vm.id))
}

pub(crate) fn collect(host: &Host, nodes: &[NodeEntry], cib: &Cib) -> Prerequisites {
    let mut found = Prerequisites::default();
    let images: BTreeSet<_> = bundles(cib).map(|(_, image)| image).collect();
    if !images.is_empty() {
        found.missing_images = answers_of(host, nodes, FindMissingImages { images }, find_missing_images);
    }
    if migrates_with_xl(cib) {
        let addresses =
            Site::stored(cib).ok().flatten().map(|site| site.migration_addresses).unwrap_or_default();
        let targets =
            nodes.iter().map(|node| (node.name.clone(), addresses.get(&node.name).copied())).collect();
        let answers = answers_of(host, nodes, TestXenRoutes { targets }, test_xen_routes);
        found.failed_routes =
            answers.into_iter().filter_map(|(name, errors)| Some((name, errors?))).collect();
    }
    found
}

fn is_banned(cib: &Cib, resource: &str, host: &str) -> bool {
    cib.configured_constraints().any(|constraint| {
        matches!(constraint, Constraint::Location(one) if one.role().is_none()
            && (one.resource(), one.node(), one.score()) == (Some(resource), Some(host), Some(Score::MINUS_INFINITY)))
    })
}

pub(crate) fn judge(found: &Prerequisites, cib: &Cib, lines: &mut CheckResults) {
    for (id, image) in bundles(cib) {
        let lacking = found
            .missing_images
            .iter()
            .filter(|(host, all)| all.contains(&image) && !is_banned(cib, id, host));
        let hosts: Vec<String> = lacking.map(|(host, _)| host.clone()).collect();
        if !hosts.is_empty() {
            lines.warning(
                Topic::Hosts,
                format!(
                    "the image of {id} is missing on {}, where a start has to pull it and can time out",
                    names(&hosts)
                ),
                format!(
                    "Hafen tries to pull it. If this stays, run `{} pull {}` there to see why",
                    image.runtime.program(),
                    image.name
                ),
            );
        }
    }
    let mut sources: BTreeMap<(&String, &String), Vec<String>> = BTreeMap::new();
    for (from, errors) in &found.failed_routes {
        for error in errors.iter().filter(|(to, _)| found.failed_routes.contains_key(*to)) {
            sources.entry(error).or_default().push(from.clone());
        }
    }
    for ((to, why), from) in sources {
        lines.error(
            Topic::Vms,
            format!("Xen cannot migrate from {} to {to}: {why}", names(&from)),
            format!("Let them reach Hafen's port on {to}, at its name or its address for migrations"),
        );
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use hafen_peer::PeerAccess;

    use super::*;

    const CIB: &str = r#"<cib><configuration><resources><bundle id="web"><podman image="nginx"/></bundle></resources>
        <constraints><rsc_location id="l" rsc="web" node="c" score="-INFINITY"/></constraints></configuration></cib>"#;
    const SSH: &str = r#"case "$*" in
        *" locked true") echo Banner >&2; echo "Permission denied (publickey)." >&2; exit 255 ;;
        *" chatty true") echo Welcome ;;
        *"-oHostName=10.0.2.4 -oHostKeyAlias=good -- good true") echo Banner >&2 ;;
        *) exit 255 ;;
        esac"#;

    /// Returns a host `own` whose tools are these scripts.
    fn host_with(folder: &tempfile::TempDir, tools: &[(&str, &str)]) -> Host {
        for (name, script) in tools {
            let path = folder.path().join(name);
            fs::write(&path, format!("#!/bin/sh\n{script}\n")).expect("written");
            fs::set_permissions(path, fs::Permissions::from_mode(0o755)).expect("set");
        }
        let paths = hafen_system::Paths::new(folder.path());
        let services =
            hafen_system::services::Services::find(&paths).expect("services").with_tools(folder.path());
        Host { paths, name: "own".into(), addresses: Vec::new(), services, peer_port: 0 }
    }

    fn findings(found: &Prerequisites) -> Vec<String> {
        let mut lines = CheckResults::default();
        judge(found, &Cib::parse(CIB).expect("a CIB"), &mut lines);
        lines.0.into_iter().map(|line| line.what).collect()
    }

    #[test]
    fn a_missing_image_is_reported_where_the_bundle_may_run() {
        let images: BTreeSet<_> = bundles(&Cib::parse(CIB).expect("a CIB")).map(|(_, image)| image).collect();
        let lacks = r#"[ "$1" = images ]"#;
        let hosts = [("a", "true"), ("b", lacks), ("c", lacks), ("broken", "false")].map(|(name, podman)| {
            let folder = tempfile::tempdir().expect("a folder");
            let call = FindMissingImages { images: images.clone() };
            (
                name.to_owned(),
                find_missing_images(&host_with(&folder, &[("podman", podman)]), call).expect("a reply"),
            )
        });
        assert_eq!(
            findings(&Prerequisites { missing_images: hosts.into(), ..Prerequisites::default() }),
            ["the image of web is missing on b, where a start has to pull it and can time out"]
        );
    }

    #[test]
    fn a_login_that_would_break_a_migration_is_reported_between_hosts_with_xen() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut targets =
            BTreeMap::from(["own", "locked", "chatty", "kvm"].map(|name| (name.to_owned(), None)));
        targets.insert("good".to_owned(), Some([10, 0, 2, 4].into()));
        let test = |xl| {
            let host = host_with(&folder, &[("ssh", SSH), ("xl", xl)]);
            test_xen_routes(&host, TestXenRoutes { targets: targets.clone() }).expect("a reply")
        };
        assert_eq!(test("false"), None);
        let mut failed_routes =
            BTreeMap::from(["locked", "chatty", "good"].map(|name| (name.to_owned(), BTreeMap::new())));
        failed_routes.insert("own".to_owned(), test("true").expect("it has Xen"));
        let no_key = host_with(&folder, &[]).credentials().expect_err("it is in no cluster");
        assert_eq!(
            findings(&Prerequisites { failed_routes, ..Prerequisites::default() }),
            [("chatty", "root's login scripts print text"), ("locked", "Permission denied (publickey).")]
                .map(|(to, why)| format!(
                    "Xen cannot migrate from own to {to}: {no_key}. ssh fails, too: {why}"
                ))
        );
    }
}
