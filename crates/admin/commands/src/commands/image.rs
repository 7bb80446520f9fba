//! `hafen image`: the ISOs and disk images that the cluster keeps.

use std::process::ExitCode;

use hafen_cib::text::printable;
use hafen_operations::hypervisor::Origin;
use hafen_operations::images::{self, Image, ImageKind, ImageSpec, proxies_of_environment};
use hafen_operations::tasks::{Task, Until};
use hafen_operations::{Cluster, Failure};
use hafen_vm_config::format_mib;
use serde_json::json;

use super::editing::{self, Confirm, confirm_data_loss, confirm_or_decline, guard_settings};
use super::table::fitted;
use super::task::follow;
use crate::arguments::{ConnectionOptions, ImageChange, ImageCommand, NewImage};
use crate::exit::WrongInput;
use crate::target;

pub(super) fn run(command: ImageCommand, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    let connect = |what: String| -> anyhow::Result<Cluster> {
        Ok(editing::cluster(target::connect(connection)?, guard_settings(false, &[]), &what))
    };
    match command {
        ImageCommand::Add(new) => {
            let (spec, mut cluster) = (spec(&new)?, connect(format!("image add {}", new.name))?);
            let prepared = cluster.prepare_image(&spec)?;
            carry_out(&mut cluster, &prepared.lines, &new.how, confirm_or_decline, |cluster| {
                cluster.submit_image(&prepared)
            })?;
        }
        ImageCommand::List { json } => list(&mut Cluster::of_daemon(target::connect(connection)?), json)?,
        ImageCommand::Remove { name, how } => {
            let mut cluster = connect(format!("image remove {name}"))?;
            let prepared = cluster.prepare_image_removal(&name)?;
            carry_out(&mut cluster, &prepared.lines, &how, confirm_data_loss, |cluster| {
                cluster.submit_image_removal(&prepared)
            })?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn absolute(path: &str) -> Result<String, WrongInput> {
    let path = std::path::absolute(path).map_err(|error| WrongInput(error.to_string()))?;
    path.into_os_string().into_string().map_err(|path| WrongInput(format!("{path:?} is not UTF-8")))
}

fn spec(new: &NewImage) -> Result<ImageSpec, WrongInput> {
    let origin = if new.source.contains("://") {
        Origin::Url { url: new.source.parse().map_err(WrongInput)?, proxies: proxies_of_environment() }
    } else {
        Origin::File(absolute(&new.source)?)
    };
    let checksum = new.sha256.clone().or_else(|| new.sha512.clone());
    let folder = new.folder.as_deref().map(absolute).transpose()?;
    Ok(ImageSpec { name: new.name.clone(), origin, pool: new.pool.clone(), folder, checksum })
}

/// Prints a preview, and submits and follows its task unless the user declines.
fn carry_out(
    cluster: &mut Cluster,
    lines: &[String],
    how: &ImageChange,
    confirm: Confirm,
    submit: impl FnOnce(&mut Cluster) -> Result<Task, Failure>,
) -> anyhow::Result<()> {
    lines.iter().for_each(|line| outln!("{}", printable(line)));
    if how.dry_run {
        outln!("Nothing was changed (--dry-run).");
        return Ok(());
    }
    confirm(how.assume_yes.yes, "Go on?")?;
    let task = submit(cluster)?;
    if follow(cluster, &[task.id], &how.follow, Until::Ended)?.iter().all(|task| task.state.is_ended()) {
        outln!("Done.");
    }
    Ok(())
}

fn list(cluster: &mut Cluster, as_json: bool) -> anyhow::Result<()> {
    let cib = cluster.cib(false)?;
    let (all, users) = (images::all(&cib), cluster.image_users(&cib));
    let users_of = |image: &Image| users.get(&image.path).cloned().unwrap_or_default();
    if as_json {
        let rows = all.iter().map(|image| {
            json!({
                "name": image.name,
                "kind": image.kind,
                "format": image.format,
                "pool": image.pool,
                "path": image.path,
                "bytes": image.bytes,
                "virtual_bytes": image.virtual_bytes,
                "checksum": image.checksum,
                "added_ms": image.added.saturating_mul(1000),
                "used_by": users_of(image),
            })
        });
        outln!("{}", serde_json::to_string_pretty(&Vec::from_iter(rows))?);
        return Ok(());
    }
    if all.is_empty() {
        outln!("There are no images. `hafen image add` copies or downloads one.");
        return Ok(());
    }
    let or_dash = |text: String| if text.is_empty() { "-".to_owned() } else { text };
    let mut rows = vec![["NAME", "KIND", "SIZE", "STORED", "POOL", "USED BY"].map(str::to_owned)];
    rows.extend(all.iter().map(|image| {
        let kind =
            if image.kind == ImageKind::Iso { "ISO".to_owned() } else { format!("{} disk", image.format) };
        let [size, stored] = [image.mib(), image.bytes.div_ceil(1 << 20)].map(format_mib);
        [
            image.name.clone(),
            kind,
            size,
            stored,
            or_dash(image.pool.clone().unwrap_or_default()),
            or_dash(users_of(image).join(", ")),
        ]
    }));
    fitted(&rows).iter().for_each(|line| outln!("{}", printable(line)));
    Ok(())
}
