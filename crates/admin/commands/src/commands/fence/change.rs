//! `hafen fence change` and `hafen fence remove`.

use std::collections::BTreeMap;

use hafen_api::Edit;
use hafen_cib::views::{Constraint, FencingDevice};
use hafen_cib::{Cib, Patchset};
use hafen_operations::self_fencing::LeaseRemoval;

use super::super::secret;
use super::super::vm::change as make;
use super::parameters;
use super::self_fencing::{self, DISK, WATCHDOG};
use crate::arguments::{ConnectionOptions, FenceChange};
use crate::exit::WrongInput;
use crate::target;

/// Finds a fence device by ID. The error lists the existing devices.
fn device<'a>(cib: &'a Cib, id: &str) -> anyhow::Result<FencingDevice<'a>> {
    if let Some(device) = cib.fencing_devices().find(|device| device.id() == id) {
        return Ok(device);
    }
    let mut ids: Vec<&str> = cib.fencing_devices().map(FencingDevice::id).collect();
    ids.extend(cib.lease_disk().map(|_| DISK));
    ids.extend((cib.property_timeout_ms("stonith-watchdog-timeout") > 0).then_some(WATCHDOG));
    let next = match ids.is_empty() {
        true => "Add one with `hafen fence add`".to_owned(),
        false => format!("The cluster has: {}", ids.join(", ")),
    };
    Err(WrongInput(format!("there is no fence device '{id}'. {next}")).into())
}

pub(super) fn change(options: &FenceChange, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let given = secret::completed(&options.parameters, &options.from_file)?;
    let mut changes: BTreeMap<&str, Option<&str>> = BTreeMap::new();
    for pair in &given {
        let wrong = || WrongInput(format!("'{pair}' is not name=value"));
        let (name, value) = pair.split_once('=').filter(|(name, _)| !name.is_empty()).ok_or_else(wrong)?;
        changes.insert(name, Some(value));
    }
    changes.extend(options.unset.iter().map(|name| (name.as_str(), None)));
    if changes.is_empty() {
        return Err(WrongInput("name what is to change: name=value, or --unset NAME".to_owned()).into());
    }
    let mut client = target::connect(connection)?;
    let before = Cib::parse(&client.cib(false)?)?;
    if [DISK, WATCHDOG].contains(&options.device.as_str()) && device(&before, &options.device).is_err() {
        let mut cluster = super::cluster_of(client, &format!("fence change {}", options.device));
        return self_fencing::change(&mut cluster, &before, options);
    }
    let after = changed(&before, &options.device, &changes)?;
    let device = device(&after, &options.device)?;
    if let Some((problem, hint)) = device.fixed_outlet().and_then(|outlet| outlet.fault(device.id())) {
        return Err(WrongInput(format!("{problem}. Nothing was changed: {hint}")).into());
    }
    let all = device.resource().instance_attributes().into_iter();
    let all: BTreeMap<String, String> =
        all.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    parameters::check(device.agent(), &all, options.force)?;
    parameters::check_switch(&after, device.id(), device.agent(), &all, options.force)?;
    let here =
        after.configured_node(&client.status()?.host).filter(|here| !after.is_kept_off(device.id(), *here));
    if here.is_none() || connection.daemons.is_some() {
        outln!("{} was not tried: this host does not use it, the others do.", device.id());
    } else {
        parameters::test_device(device.id(), device.agent(), &all, options.force)?;
    }
    let edits = vec![Edit::Patch { xml: Patchset::diff(&before, &after).to_xml() }];
    make(client, edits, &format!("fence change {}", options.device))?;
    outln!("{} is changed. Test it with `hafen fence drill`.", options.device);
    Ok(())
}

/// Returns a copy of the CIB with the device's parameters changed. A value of `None` removes the parameter.
fn changed(before: &Cib, id: &str, changes: &BTreeMap<&str, Option<&str>>) -> anyhow::Result<Cib> {
    let owner = device(before, id)?.resource().element().node();
    let mut after = before.clone();
    for (&name, value) in changes {
        let element = after.document().element(owner);
        let pairs =
            element.children_named("instance_attributes").flat_map(|set| set.children_named("nvpair"));
        let known: Vec<_> =
            pairs.filter(|pair| pair.attribute("name") == Some(name)).map(|pair| pair.node()).collect();
        match value {
            Some(value) => {
                after.set_pair(
                    owner,
                    "instance_attributes",
                    &format!("{id}-instance_attributes"),
                    name,
                    value,
                );
            }
            None if known.is_empty() => {
                return Err(WrongInput(format!("{id} has no parameter '{name}' that could go")).into());
            }
            None => known.into_iter().for_each(|pair| after.document_mut().remove(pair)),
        }
    }
    after.bump_epoch();
    Ok(after)
}

pub(super) fn remove(id: &str, options: LeaseRemoval, connection: &ConnectionOptions) -> anyhow::Result<()> {
    if options.is_disk_gone && id != DISK {
        return Err(WrongInput("--disk-is-gone is only for `hafen fence remove disk`".to_owned()).into());
    }
    let mut client = target::connect(connection)?;
    let cib = Cib::parse(&client.cib(false)?)?;
    if [DISK, WATCHDOG].contains(&id) && device(&cib, id).is_err() {
        return self_fencing::remove(
            &mut super::cluster_of(client, &format!("fence remove {id}")),
            id,
            options,
        );
    }
    let edits = removal(&cib, id, options.force)?;
    make(client, edits, &format!("fence remove {id}"))?;
    outln!("The device {id} is out of the cluster.");
    Ok(())
}

/// Returns the edits that delete a device, its location constraints and the fencing levels that use only this device.
fn removal(cib: &Cib, id: &str, force: bool) -> anyhow::Result<Vec<Edit>> {
    let device = device(cib, id)?;
    let others = || cib.fencing_devices().filter(|other| other.id() != id && other.is_enabled());
    let members = cib.host_names();
    let bare: Vec<&str> = members
        .filter(|host| device.may_target(host) && !others().any(|other| other.may_target(host)))
        .collect();
    if !bare.is_empty() && cib.property_boolean("stonith-enabled") && !cib.counts_on_lease() && !force {
        return Err(WrongInput(format!(
            "nothing else fences {}: what is lost with it would stay down. Add another device first (`hafen fence add`), or \
             say --force",
            bare.join(", ")
        ))
        .into());
    }
    let mut ids = Vec::new();
    for level in cib.fencing_levels().filter(|level| level.devices().any(|device| device == id)) {
        let level_id = level.element().id().unwrap_or_default();
        if level.devices().count() > 1 {
            return Err(WrongInput(format!(
                "the fencing level {level_id} needs {id} together with other devices, as a host with two power supplies does: \
                 change that level first (`hafen shell configure edit {level_id}`)"
            ))
            .into());
        }
        ids.push(level_id.to_owned());
    }
    let its = cib.configured_constraints().filter_map(|constraint| match constraint {
        Constraint::Location(location) if location.resource() == Some(id) => location.0.id(),
        _ => None,
    });
    ids.extend(its.map(str::to_owned));
    ids.push(id.to_owned());
    Ok(ids.into_iter().map(|id| Edit::Delete { id, missing_ok: false }).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cib(levels: &str) -> Cib {
        let device = |id: &str, host: &str| {
            format!(
                "<primitive id=\"{id}\" class=\"stonith\" type=\"fence_x\"><instance_attributes id=\"{id}-i\"><nvpair \
                 id=\"{id}-ip\" name=\"ip\" value=\"10.0.0.1\"/><nvpair id=\"{id}-l\" name=\"pcmk_host_list\" \
                 value=\"{host}\"/></instance_attributes></primitive>"
            )
        };
        Cib::parse(&format!(
            "<cib epoch=\"1\" num_updates=\"0\" admin_epoch=\"0\"><configuration><crm_config/><nodes><node id=\"1\" \
             uname=\"h1\"/><node id=\"2\" uname=\"h2\"/></nodes><resources>{}{}{}</resources><constraints><rsc_location \
             id=\"l-a\" rsc=\"a\" node=\"h1\" score=\"-INFINITY\"/></constraints><fencing-topology>{levels}\
             </fencing-topology></configuration><status/></cib>",
            device("a", "h1"),
            device("b", "h1"),
            device("c", "h2"),
        ))
        .expect("a CIB")
    }

    #[test]
    fn a_parameter_is_changed_in_its_place() {
        let before = cib("");
        let after =
            changed(&before, "a", &BTreeMap::from([("ip", Some("10.0.0.2")), ("pcmk_host_list", None)]));
        let after = after.expect("changed");
        let device = device(&after, "a").expect("there");
        assert_eq!((device.parameter("ip"), device.parameter("pcmk_host_list")), (Some("10.0.0.2"), None));
        assert!(after.version() > before.version());
        assert!(changed(&before, "a", &BTreeMap::from([("nothing", None)])).is_err());
        assert!(changed(&before, "z", &BTreeMap::new()).is_err());
    }

    #[test]
    fn a_device_goes_with_its_rules_unless_a_host_would_be_left_without() {
        let gone = |levels: &str, id: &str, force: bool| -> Result<Vec<String>, String> {
            let edits = removal(&cib(levels), id, force).map_err(|error| error.to_string())?;
            let id = |edit: Edit| if let Edit::Delete { id, .. } = edit { id } else { String::new() };
            Ok(edits.into_iter().map(id).collect())
        };
        assert_eq!(gone("", "a", false), Ok(vec!["l-a".into(), "a".into()]));
        assert!(gone("", "c", false).expect_err("the last one").contains("nothing else fences h2"));
        assert_eq!(gone("", "c", true), Ok(vec!["c".into()]));
        let level = "<fencing-level id=\"f\" target=\"h1\" index=\"1\" devices=\"a\"/>";
        assert_eq!(gone(level, "a", false), Ok(vec!["f".into(), "l-a".into(), "a".into()]));
        let both = level.replace("devices=\"a\"", "devices=\"a,b\"");
        assert!(
            gone(&both, "a", true).expect_err("one of two supplies").contains("together with other devices")
        );
    }
}
