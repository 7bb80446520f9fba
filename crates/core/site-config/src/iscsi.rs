//! Plans a host's logins to the site's iSCSI targets.

use std::collections::BTreeSet;

use crate::facts::SiteFacts;
use crate::finding::listed;
use crate::plan::{Secrets, needs_package, needs_units};
use crate::{FileChange, Iscsi, Portal, Site, SiteFindings, Work, WorkCommand, WorkStep};

/// The paths and contents of the unit that repeats the logins of a boot, and of the drop-in that starts it.
///
/// open-iscsi gives up its first login after two minutes. It must not try for longer, because Hafen starts after it, and one dead
/// portal would keep the host out of the cluster. Each record has its own loop, since `iscsiadm` returns only its first error.
pub const RETRY_FILES: [(&str, &str); 2] = [
    ("/etc/systemd/system/hafen-iscsi-login.service", RETRY_UNIT),
    ("/etc/systemd/system/open-iscsi.service.d/hafen.conf", "[Unit]\nWants=hafen-iscsi-login.service\n"),
];

const RETRY_UNIT: &str = r#"[Unit]
Description=Repeat the iSCSI logins that failed at boot
After=iscsid.service open-iscsi.service

[Service]
Type=exec
# The status is 15 if the session exists, and 21 if the record is gone.
ExecStart=/bin/sh -c 'log_in() { \
    while iscsiadm "$$@" | grep -q "startup = automatic"; do \
        iscsiadm "$$@" -l; case $$? in 0|15|21) break;; esac; sleep 10; \
    done; }; \
    iscsiadm -m node | { while IFS=", " read -r portal group target; do log_in -m node -T "$$target" -p "$$portal" & done; wait; }'
"#;

/// Plans [`RETRY_FILES`], which a host needs if it logs in to a SAN at boot. They take effect at the next boot.
pub(crate) fn retry_at_boot(site: &Site, facts: &SiteFacts, work: &mut Work) {
    if facts.level < 2 {
        return;
    }
    let is_needed = site.iscsi.keys().any(|name| site.own_san().is_none_or(|(own, _)| own != name));
    for (path, body) in RETRY_FILES {
        if let Some(file) = FileChange::of_own(&facts.files, path, is_needed.then_some(body)) {
            work.reasons.push(match file.before {
                None => format!("{path} is missing, so a login that fails at boot is not repeated"),
                Some(_) => format!("{path} differs from the site file"),
            });
            work.write(file);
        }
    }
}

/// Returns a SAN's configured target, or else the targets that the host has discovered or is logged in to at its portals.
pub(crate) fn targets(san: &Iscsi, facts: &SiteFacts) -> BTreeSet<String> {
    if let Some(target) = &san.target {
        return [target.clone()].into();
    }
    let offered = facts
        .portals
        .iter()
        .filter(|(portal, _)| san.portals.contains(portal))
        .flat_map(|(_, answer)| answer.iter().flatten());
    let in_use = facts
        .sessions
        .iter()
        .filter(|(_, portal, _)| san.portals.contains(portal))
        .map(|(target, ..)| target);
    offered.chain(in_use).cloned().collect()
}

/// Returns a SAN's CHAP user and password. Adds a step that writes the password file if it is missing or differs on the host.
pub(crate) fn password(
    site: &Site,
    name: &str,
    facts: &SiteFacts,
    secrets: &Secrets,
    work: &mut Work,
    findings: &mut SiteFindings,
) -> Option<(String, String)> {
    let (user, path) = site.iscsi[name].chap.as_ref()?;
    let Some(password) = secrets.get(path) else {
        let line = site.line("iscsi", name, "password_file");
        findings.error(
            line,
            "",
            format!("no host has a password in {path}"),
            "Write it there on this host. Hafen copies it to the others",
        );
        return None;
    };
    if facts.passwords.get(path) != Some(password) && work.files().all(|file| file.path != *path) {
        work.reasons.push(format!("{path} lacks the password for {name}"));
        let [before, after] =
            [facts.passwords.get(path), Some(password)].map(|text| text.map(|text| format!("{text}\n")));
        work.write(FileChange {
            path: path.clone(),
            overwrites: before.is_some(),
            before,
            after,
            is_secret: true,
        });
    }
    Some((user.clone(), password.clone()))
}

/// Plans the iSCSI stage. With `network_changes`, a portal may become reachable only after the network stage.
pub(crate) fn work(
    site: &Site,
    facts: &SiteFacts,
    secrets: &Secrets,
    network_changes: bool,
    findings: &mut SiteFindings,
) -> Work {
    let (mut work, host) = (Work::default(), &facts.host);
    for (name, san) in &site.iscsi {
        if !needs_package(facts, "open-iscsi", site.line("iscsi", name, ""), findings) {
            return work;
        }
        let chap = password(site, name, facts, secrets, &mut work, findings);
        if chap.is_none() && san.chap.is_some() {
            continue;
        }
        // The cluster itself logs in to its own SAN. A login at boot would delay the daemons that have to start that SAN.
        let is_own = site.own_san().is_some_and(|(own, _)| own == name);
        for portal in &san.portals {
            let offered = match offered(site, name, *portal, facts, network_changes) {
                Ok(offered) => offered,
                Err(_) if is_own && facts.nodes.iter().all(|node| node.portal != *portal) => {
                    work.reasons.push(format!("{portal} is asked once the SAN runs"));
                    work.waits = true;
                    continue;
                }
                Err((what, fix)) => {
                    let line = site.line("iscsi", name, "portals");
                    // A configured path that is down is only a warning, so that it does not block other changes.
                    match facts
                        .nodes
                        .iter()
                        .any(|node| node.portal == *portal && (node.is_automatic || is_own))
                    {
                        true => findings.warning(line, host, what, fix),
                        false => findings.error(line, host, what, fix),
                    }
                    continue;
                }
            };
            match offered {
                Some(targets) => targets
                    .iter()
                    .for_each(|target| log_in(target, *portal, chap.as_ref(), !is_own, facts, &mut work)),
                None => work.reasons.push(format!("{portal} is asked once the network is changed")),
            }
        }
    }
    if !site.iscsi.is_empty() {
        needs_units(facts, &["iscsid"], true, &mut work);
        needs_units(facts, &["open-iscsi"], false, &mut work);
    }
    work
}

/// Returns the targets to log in to at a portal, or `None` if they are known only after the network change. An error holds the
/// problem and a hint.
fn offered(
    site: &Site,
    name: &str,
    portal: Portal,
    facts: &SiteFacts,
    network_changes: bool,
) -> Result<Option<Vec<String>>, (String, String)> {
    let is_near = |address: &crate::Cidr| address.contains(portal.0.ip());
    let is_new_network = !facts
        .links
        .values()
        .any(|link| link.is_up && link.addresses.iter().chain(&link.leased).any(is_near))
        && site
            .hosts
            .get(&facts.host)
            .is_some_and(|all| all.values().any(|one| one.addresses.iter().any(is_near)));
    match (
        facts.portals.iter().find(|(one, _)| *one == portal).map(|(_, answer)| answer),
        &site.iscsi[name].target,
    ) {
        (Some(Err(_)) | None, _) if network_changes && is_new_network => Ok(None),
        (Some(Err(why)), _) => Err((
            format!("the portal {portal} does not answer: {why}"),
            "Check the address, the cable and the SAN".to_owned(),
        )),
        (Some(Ok(all)), Some(target)) if !all.is_empty() && !all.contains(target) => Err((
            format!("{portal} has no target {target}, only {}", listed(all)),
            "Correct 'target'".to_owned(),
        )),
        (_, Some(target)) => Ok(Some(vec![target.clone()])),
        (Some(Ok(all)), None) if !all.is_empty() => Ok(Some(all.clone())),
        _ => Err((
            format!("discovery at {portal} finds no target"),
            format!(
                "Let the SAN admit {}. If discovery needs a password, name the 'target'",
                facts.initiator.as_deref().unwrap_or("this host")
            ),
        )),
    }
}

fn log_in(
    target: &str,
    portal: Portal,
    chap: Option<&(String, String)>,
    at_boot: bool,
    facts: &SiteFacts,
    work: &mut Work,
) {
    let record = format!("iscsiadm -m node -T {target} -p {portal}");
    let set = |key: &str, value: &str| {
        let words = format!("{record} -o update -n node.{key} -v");
        let words = words.split(' ').chain([value]).map(str::to_owned).collect();
        let is_secret = key.ends_with("password");
        let node_record = is_secret.then(|| (target.to_owned(), portal));
        WorkStep::Run(WorkCommand { words, may_fail: false, is_secret, node_record })
    };
    let credentials = |chap: Option<&(String, String)>| match chap {
        Some((user, password)) => vec![
            set("session.auth.authmethod", "CHAP"),
            set("session.auth.username", user),
            set("session.auth.password", password),
        ],
        None => vec![set("session.auth.authmethod", "None")],
    };
    let node = facts.nodes.iter().find(|node| node.target == target && node.portal == portal);
    let is_in = facts.sessions.iter().any(|(one, at, _)| one == target && *at == portal);
    if !is_in {
        work.reasons.push(format!("it is not logged in to {target} at {portal}"));
    }
    if node.is_none() {
        work.steps.push(WorkStep::run(format!("{record} -o new")));
        work.undo.insert(0, WorkStep::attempt(format!("{record} -o delete")));
    }
    if node.is_none_or(|node| node.is_automatic != at_boot) {
        work.reasons.extend(is_in.then(|| {
            format!("it {} at {portal} at boot", if at_boot { "does not log in" } else { "logs in" })
        }));
        work.steps.push(set("startup", if at_boot { "automatic" } else { "manual" }));
    }
    if node.and_then(|node| node.chap.as_ref()) != chap {
        work.reasons.extend(is_in.then(|| format!("it has other CHAP credentials for {portal}")));
        work.steps.extend(credentials(chap));
        work.undo.extend(node.map(|node| credentials(node.chap.as_ref())).unwrap_or_default());
    }
    if !is_in {
        work.steps.push(WorkStep::run(format!("{record} --login")));
        work.undo.insert(0, WorkStep::attempt(format!("{record} --logout")));
    }
}
