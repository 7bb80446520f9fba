//! `hafen backup target` and `hafen backup schedule`.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use anyhow::Context;
use hafen_cib::text::printable;
use hafen_operations::Cluster;
use hafen_operations::backups::{BackupChange, BackupSchedule, BackupTarget, named_schedule, named_target};
use hafen_terminal::guard::at_terminal;

use super::{confirmed, listings};
use crate::arguments::backup::{
    Confirmation, ScheduleCommand, ScheduleOptions, TargetCommand, TargetOptions,
};
use crate::commands::secret;
use crate::exit::WrongInput;

const PASSWORD_BYTES: usize = 20;

pub(super) fn target(command: TargetCommand, cluster: &mut Cluster) -> anyhow::Result<()> {
    match command {
        TargetCommand::Add { name, repository, new_password_file, options } => {
            let mut target = with_options(BackupTarget::new(&name, &repository, ""), &options)?;
            if target.password.is_empty() {
                target.is_password_saved = new_password_file.is_none();
                target.password =
                    if target.is_password_saved { asked_password()? } else { random_password()? };
            }
            let password = target.password.clone();
            let save = || {
                new_password_file
                    .map(|file| save_password(&file, &password, &name).map(|()| file))
                    .transpose()
            };
            change(cluster, BackupChange::AddTarget(target), &options.confirmation, save)
        }
        TargetCommand::Set { name, repository, options } => {
            let mut target = with_options(named_target(&cluster.cib(false)?, Some(&name))?, &options)?;
            target.repository = repository.unwrap_or(target.repository);
            change(cluster, BackupChange::SetTarget(target), &options.confirmation, || Ok(None))
        }
        TargetCommand::List { json } => listings::targets(&cluster.cib(false)?, json),
        TargetCommand::Remove { name, confirmation } => {
            change(cluster, BackupChange::RemoveTarget(name), &confirmation, || Ok(None))
        }
    }
}

pub(super) fn schedule(command: ScheduleCommand, cluster: &mut Cluster) -> anyhow::Result<()> {
    let cib = cluster.cib(false)?;
    let (wanted, confirmation) = match command {
        ScheduleCommand::Add(options) => {
            let new =
                BackupSchedule::new(&options.name, &named_target(&cib, options.target.name.as_deref())?.name);
            (BackupChange::AddSchedule(edited(new, &options)), options.confirmation)
        }
        ScheduleCommand::Set(options) => (
            BackupChange::SetSchedule(edited(named_schedule(&cib, &options.name)?, &options)),
            options.confirmation,
        ),
        ScheduleCommand::List { json } => return listings::schedules(&cib, json),
        ScheduleCommand::Remove { name, confirmation } => (BackupChange::RemoveSchedule(name), confirmation),
    };
    change(cluster, wanted, &confirmation, || Ok(None))
}

/// Previews a change, and makes it. `first` runs once it is confirmed, and returns the password file that it has made.
fn change(
    cluster: &mut Cluster,
    wanted: BackupChange,
    confirmation: &Confirmation,
    first: impl FnOnce() -> anyhow::Result<Option<PathBuf>>,
) -> anyhow::Result<()> {
    let prepared = cluster.prepare_backup_change(wanted)?;
    prepared.lines.iter().for_each(|line| outln!("{}", printable(line)));
    if confirmed(confirmation, true)? {
        let (password_file, mut has_created) = (first()?, false);
        let applied = cluster.apply_backup_change_noting(&prepared, &mut has_created);
        if let Some(file) = password_file.filter(|_| applied.is_err() && !has_created)
            && std::fs::remove_file(&file).is_ok()
        {
            outln!("{} was removed again, because no repository has its password.", file.display());
        }
        applied?;
        outln!("Done.");
    }
    Ok(())
}

fn with_options(mut target: BackupTarget, options: &TargetOptions) -> anyhow::Result<BackupTarget> {
    if let Some(file) = &options.password_file {
        // restic trims a password file too, so the same file works without Hafen.
        (target.password, target.is_password_saved) = (secret::read(file)?.trim().to_owned(), true);
    }
    if let Some(file) = &options.env_file {
        target.environment = variables(&secret::read(file)?)
            .map_err(|line| WrongInput(format!("{file}: line {line} is not NAME=VALUE")))?;
    }
    target.is_append_only = options.append_only.unwrap_or(target.is_append_only);
    target.needs_mount &= !options.no_mount_check;
    target.parallel = options.parallel.unwrap_or(target.parallel);
    Ok(target)
}

/// Parses lines such as `export NAME="value"`. The error is a line's number, since its text may be a secret.
fn variables(text: &str) -> Result<BTreeMap<String, String>, usize> {
    let lines =
        (1..).zip(text.lines().map(str::trim)).filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    let pair = |(number, line): (usize, &str)| {
        let (name, value) = line.strip_prefix("export ").unwrap_or(line).split_once('=').ok_or(number)?;
        let unquoted =
            ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote));
        Ok((name.trim().to_owned(), unquoted.unwrap_or(value).to_owned()))
    };
    lines.map(pair).collect()
}

/// Asks twice, because a new repository would be created with a typing error.
fn asked_password() -> anyhow::Result<String> {
    if !at_terminal() {
        return Err(WrongInput(
            "the repository needs a password. Give --password-file or --new-password-file".to_owned(),
        )
        .into());
    }
    let password = secret::entered("the repository's password")?;
    if secret::entered("the same again")? != password {
        return Err(WrongInput("the passwords differ".to_owned()).into());
    }
    Ok(password)
}

fn random_password() -> anyhow::Result<String> {
    let mut bytes = [0_u8; PASSWORD_BYTES];
    File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(bytes.map(|byte| format!("{byte:02x}")).concat())
}

/// Writes a generated password before any repository has it.
fn save_password(path: &Path, password: &str, target: &str) -> anyhow::Result<()> {
    let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path);
    let written = file.and_then(|mut file| writeln!(file, "{password}").and_then(|()| file.sync_all()));
    let path = path.display();
    written
        .with_context(|| format!("cannot create {path}. To use a file that exists, give --password-file"))?;
    outln!("The password is in {path}. Store it outside the cluster, and enter that copy with");
    outln!("`hafen backup target set {target} --password-file -`. Until then, `hafen check` warns.");
    Ok(())
}

fn edited(mut schedule: BackupSchedule, options: &ScheduleOptions) -> BackupSchedule {
    let ScheduleOptions { vms, tags, all, exclude, .. } = options;
    let has_selection = *all || !vms.is_empty() || !tags.is_empty();
    if has_selection {
        (schedule.vms, schedule.tags, schedule.all) = (vms.clone(), tags.clone(), *all);
    }
    if has_selection || !exclude.is_empty() {
        schedule.exclude.clone_from(exclude);
    }
    let unless_zero = |new: Option<u64>, old: Option<u64>| new.or(old).filter(|number| *number > 0);
    BackupSchedule {
        target: options.target.name.clone().unwrap_or(schedule.target),
        times: options.at.clone().unwrap_or(schedule.times),
        time_zone: options.time_zone.clone().unwrap_or(schedule.time_zone),
        keep: options.keep.unwrap_or(schedule.keep),
        limit_bytes_per_second: unless_zero(options.limit, schedule.limit_bytes_per_second),
        verify_every_s: unless_zero(options.verify_every, schedule.verify_every_s),
        test_restore_every_s: unless_zero(options.test_restore_every, schedule.test_restore_every_s),
        is_enabled: options.enable || schedule.is_enabled && !options.disable,
        ..schedule
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_of_variables_may_be_written_for_a_shell() {
        let found = variables("# keys\nexport A=\"x=1\"\n\nB='y'\nC=z").expect("valid");
        assert_eq!(Vec::from_iter(found.into_values()), ["x=1", "y", "z"]);
        assert_eq!(variables("A=1\nsecret"), Err(2));
    }
}
