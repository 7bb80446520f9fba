//! The resources and constraints of a SAN.

use std::collections::BTreeSet;

use hafen_cib::Cib;
use hafen_cib::views::ResourceKind;

use super::GROUP;
use crate::Site;
use crate::files::checksum;
use crate::pools::{MARK, statements};

/// The parameters that are derived from the site file.
const PARAMETERS: [&str; 7] = ["drbd_resource", "iqn", "portals", "luns", "user", "password_file", "ip"];

/// The SAN's resources and constraints in the crm language.
fn text(site: &Site, cib: &Cib) -> String {
    let Some((_, san)) = site.own_san() else { return String::new() };
    let hosts = |operator: &str, joiner: &str| {
        site.san_hosts.iter().map(|host| format!("#uname {operator} {host}")).collect::<Vec<_>>().join(joiner)
    };
    let placement = |id: &str| {
        let allowed = (!cib.property_boolean("symmetric-cluster"))
            .then(|| format!("location san-may-{id} {id} rule 0: {}\n", hosts("eq", " or ")));
        format!(
            "location san-only-{id} {id} resource-discovery=never rule -inf: {}\n{}",
            hosts("ne", " and "),
            allowed.unwrap_or_default()
        )
    };
    let (mut text, mut luns, mut first) = (String::new(), Vec::new(), None);
    for (name, number, _) in site.served() {
        let (id, clone) = (format!("san-drbd-{name}"), format!("san-drbd-{name}-clone"));
        text += &format!(
            "primitive {id} ocf:linbit:drbd params drbd_resource={name} op start timeout=240s op promote timeout=120s op demote timeout=90s \
             op notify timeout=90s op stop timeout=100s op monitor interval=29s timeout=60s role=Promoted op monitor interval=31s timeout=60s role=Unpromoted\n\
             clone {clone} {id} meta promotable=true promoted-max=1 clone-max=2 notify=true\n\
             order san-after-{name} Mandatory: {clone}:promote {GROUP}:start\ncolocation san-with-{name} inf: {GROUP} {clone}:Promoted\n{}",
            placement(&clone)
        );
        if let Some(first) = &first {
            text += &format!("colocation san-together-{name} inf: {clone}:Promoted {first}:Promoted\n");
        }
        first.get_or_insert(clone);
        luns.push(format!("{number}=/dev/drbd{number}"));
    }
    let portals: Vec<String> = san.portals.iter().map(ToString::to_string).collect();
    let chap = san
        .chap
        .as_ref()
        .map(|(user, file)| format!(" user={user} password_file=\"{file}\""))
        .unwrap_or_default();
    let operations = "op start timeout=60s op stop timeout=60s op monitor interval=10s timeout=60s";
    text += &format!(
        "primitive san-target ocf:hafen:target params iqn=\"{}\" portals=\"{}\" luns=\"{}\"{chap} {operations}\n",
        san.target.as_deref().unwrap_or_default(),
        portals.join(" "),
        luns.join(" ")
    );
    // The addresses start last and stop first, so that no initiator finds a target without its LUNs.
    let mut members = "san-target".to_owned();
    for (number, address) in
        (1..).zip(san.portals.iter().map(|portal| portal.0.ip()).collect::<BTreeSet<_>>())
    {
        text += &format!(
            "primitive san-portal-{number} ocf:heartbeat:IPaddr2 params ip=\"{address}\" {operations}\n"
        );
        members += &format!(" san-portal-{number}");
    }
    text += &placement(GROUP);
    let digest = checksum(&text);
    text + &format!(
        "group {GROUP} {members} description=\"{MARK}, {}\" meta resource-stickiness=1000\n",
        &digest[..8]
    )
}

/// Updates the SAN's objects to match `text`, and changes only what the site file determines. `before` is the text from which
/// they were generated.
fn merge(cib: &mut Cib, text: &str, before: &str) -> Result<(), String> {
    let mut wanted = cib.clone();
    statements(&mut wanted, text)?;
    let sets =
        cib.document().by_id(GROUP).into_iter().flat_map(|group| group.children_named("meta_attributes"));
    let pairs = sets.flat_map(|set| set.children_named("nvpair"));
    let of_group: Vec<(String, String)> = pairs
        .filter_map(|pair| Some((pair.attribute("name")?.to_owned(), pair.attribute("value")?.to_owned())))
        .collect();
    let mut changed = String::new();
    for line in text.lines() {
        let (kind, id) =
            (line.split(' ').next().unwrap_or_default(), line.split(' ').nth(1).unwrap_or_default());
        match cib.document().by_id(id).map(|one| one.node()) {
            Some(own) if kind == "primitive" => {
                for name in PARAMETERS {
                    match wanted.resource(id).and_then(|one| one.instance_attribute(name)) {
                        Some(value) => cib.set_pair(
                            own,
                            "instance_attributes",
                            &format!("{id}-instance_attributes"),
                            name,
                            value,
                        ),
                        None => cib.remove_pair(own, "instance_attributes", name),
                    }
                }
            }
            Some(_) if kind == "clone" || before.lines().any(|old| old == line) => {}
            _ => changed += &format!("{line}\n"),
        }
    }
    statements(cib, &changed)?;
    if let Some(group) = cib.document().by_id(GROUP).map(|one| one.node()) {
        of_group.iter().for_each(|(name, value)| {
            cib.set_pair(group, "meta_attributes", "san-meta_attributes", name, value)
        });
    }
    Ok(())
}

/// Updates the SAN's resources to match the site file. Manual settings on them are kept.
pub fn configure(site: &Site, cib: &mut Cib) -> Result<(), String> {
    let (text, existing) = (text(site, cib), cib.document().by_id(GROUP));
    let description = existing.map(|one| one.attribute("description").unwrap_or_default().to_owned());
    match &description {
        Some(own) if own.starts_with(MARK) => {}
        Some(_) if !text.is_empty() => {
            return Err(format!("the configuration has something else named {GROUP}"));
        }
        _ if text.is_empty() => return Ok(()),
        _ => {}
    }
    let wanted: BTreeSet<&str> = text.lines().filter_map(|line| line.split(' ').nth(1)).collect();
    let is_whole = wanted.iter().all(|id| cib.document().by_id(id).is_some());
    let is_current =
        |text: &String| description.as_ref().is_some_and(|own| text.contains(&format!("\"{own}\"")));
    if is_whole && is_current(&text) {
        return Ok(());
    }
    let before = Site::stored(cib).ok().flatten().map(|stored| self::text(&stored, cib)).filter(is_current);
    merge(cib, &text, &before.unwrap_or_default())?;
    let is_ours = |id: &str| {
        id == GROUP
            || id == "san-target"
            || ["drbd", "portal", "only", "may", "after", "with", "together"]
                .iter()
                .any(|kind| id.starts_with(&format!("san-{kind}-")))
    };
    let gone: Vec<String> = hafen_crm_language::objects(cib)
        .into_iter()
        .map(|one| one.id)
        .filter(|id| is_ours(id) && !wanted.contains(id.as_str()))
        .collect();
    hafen_crm_language::delete(cib, &gone).map(drop).map_err(|error| error.to_string())
}

/// Bans the clones of the pools from the SAN's hosts.
pub(crate) fn keep_off(site: &Site, cib: &mut Cib) -> Result<(), String> {
    let clones = cib.primitives().filter_map(|one| one.parent()).filter(|one| {
        one.kind() == ResourceKind::Clone && one.element().attribute("description") == Some(MARK)
    });
    let bans = clones.flat_map(|clone| {
        site.san_hosts
            .iter()
            .map(move |host| (format!("san-off-{host}-{}", clone.id()), clone.id().to_owned(), host))
    });
    let bans: Vec<_> = bans.collect();
    let all = cib.constraints().into_iter().flat_map(|all| all.children()).filter_map(|one| one.id());
    let gone: Vec<String> = all
        .filter(|id| id.starts_with("san-off-") && bans.iter().all(|(ban, ..)| ban != id))
        .map(str::to_owned)
        .collect();
    for id in gone {
        cib.delete_id(&id);
    }
    let missing = bans.iter().filter(|(id, ..)| cib.document().by_id(id).is_none());
    let text: String = missing
        .map(|(id, clone, host)| format!("location {id} {clone} resource-discovery=never -inf: {host}\n"))
        .collect();
    statements(cib, &text)
}
