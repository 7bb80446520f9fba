//! Adds an image, as a task: a host writes it like a new disk, and the catalogue gets its entry last.

use std::collections::BTreeSet;

use hafen_cib::Cib;
use hafen_fix::Objection;
use hafen_procedures::lifecycle::change::{Effect, Outline, State};
use hafen_vm_config::format_mib;
use serde::{Deserialize, Serialize};

use super::{
    DescribeImage, FILE_PREFIX, IMAGES_MAXIMUM, Image, StoredImage, VOLUME_SUFFIX, find, records, store,
    subject,
};
use crate::hypervisor::{
    Checksum, Content, DiskPath, ForeignImage, IdentifyDisk, ImageInfo, NewFile, Origin, Url, identities,
};
use crate::pools::{pool_spaces, pools};
use crate::problems::names;
use crate::tasks::{Flow, OnConflict, Procedure, Subject, Task, TaskContext, TaskKind};
use crate::vms::{Hosts, NewDisks};
use crate::{Cluster, Failure};

/// The environment variables by which curl finds a proxy.
pub const PROXY_VARIABLES: [&str; 4] = ["http_proxy", "https_proxy", "all_proxy", "no_proxy"];
const NAME_BYTES_MAXIMUM: usize = 64;
const OUTLINE: Outline = Outline { disks: 1, has_follow_ups: false, awaits_start: false };

/// Returns the proxies that this process's environment names, in either letter case.
#[must_use]
pub fn proxies_of_environment() -> Vec<(String, Url)> {
    let value = |name: &str| std::env::var(name).or_else(|_| std::env::var(name.to_uppercase())).ok();
    PROXY_VARIABLES.into_iter().filter_map(|name| Some((name.to_owned(), Url(value(name)?)))).collect()
}

/// The spec of a new image.
#[derive(Debug, Clone)]
pub struct ImageSpec {
    pub name: String,
    /// A file is one of the host that the client is connected to.
    pub origin: Origin,
    /// By default `vm-folder`, or else the only pool.
    pub pool: Option<String>,
    /// A shared folder instead of a pool. It becomes `vm-folder` if the cluster has none.
    pub folder: Option<String>,
    pub checksum: Option<Checksum>,
}

/// An addition that has been checked on the hosts.
pub struct PreparedImage {
    /// A description for the user.
    pub lines: Vec<String>,
    pub(super) request: AddImage,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AddImage {
    name: String,
    pub(super) disks: NewDisks,
    /// In seconds since the Unix epoch. A repeated step recognizes its entry by it.
    added: u64,
    /// The folder that becomes `vm-folder`.
    #[serde(default)]
    folder: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddState {
    disk: State,
    /// It is recorded before the image gets its real name, which ends the writer's record.
    stored: Option<StoredImage>,
}

fn must_be_free(cib: &Cib, name: &str) -> Result<(), Failure> {
    let is_name = name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.len() <= NAME_BYTES_MAXIMUM
        && name.chars().all(|sign| sign.is_ascii_alphanumeric() || "-_.".contains(sign));
    let taken = records(cib);
    Err(Failure::Machine(if !is_name {
        format!(
            "{name:?} is not a valid name. Use up to {NAME_BYTES_MAXIMUM} letters (a-z, A-Z), digits, '-', '_' and '.', and begin with a letter or digit"
        )
    } else if taken.contains_key(name) {
        format!("the image {name} exists already. Choose another name, or remove that image")
    } else if taken.len() >= IMAGES_MAXIMUM {
        format!("the cluster has {IMAGES_MAXIMUM} images, which is the limit. Remove one")
    } else {
        return Ok(());
    }))
}

/// Returns the pool of a new image, its folder, and whether it has volumes.
pub(super) fn place(cib: &Cib, wanted: Option<&str>) -> Result<(Option<String>, String, bool), Failure> {
    let mut all = pools(cib);
    let known = Vec::from_iter(all.keys().cloned());
    let name = match (wanted, cib.property("vm-folder"), &known[..]) {
        (Some(name), ..) => name,
        (None, Some(folder), _) => return Ok((None, folder.trim_end_matches('/').to_owned(), false)),
        (None, None, [only]) => only.as_str(),
        (None, None, []) => {
            let problem = "images need a pool, or a folder that all hosts share";
            let command = ". Add --folder PATH, or define a pool in the site file";
            return Err(Objection::new(problem, command, ". Define a pool on the page Site").into());
        }
        (None, None, _) => {
            let choices = format!(". There are {}", names(&known));
            return Err(Objection::new(
                "name the pool of the image",
                &format!(" with --pool{choices}"),
                &choices,
            )
            .into());
        }
    };
    let missing = || Objection::new(&format!("there is no pool '{name}'"), ". See `hafen storage list`", "");
    let pool = all.remove(name).ok_or_else(missing)?;
    Ok((Some(name.to_owned()), pool.folder().trim_end_matches('/').to_owned(), pool.has_volumes()))
}

fn describe(info: &ImageInfo) -> String {
    let size = format_mib(info.mib().unwrap_or_default());
    match info.format {
        None => "  It is compressed, and is stored unpacked.".to_owned(),
        Some(_) if info.is_iso => format!("  It is an ISO of {size}."),
        Some(format) => format!("  It is a disk of {size} ({format})."),
    }
}

/// Returns the length of a new image, or 0 if that is not known, and whether holes may make it much smaller.
fn stored_size(origin: &Origin, info: Option<&ImageInfo>) -> (u64, bool) {
    match (origin, info) {
        (Origin::Upload(bytes), _) => (*bytes, false),
        (_, Some(info)) => (info.file_bytes, info.format.is_some() && !info.is_iso),
        _ => (0, true),
    }
}

impl Cluster {
    /// Checks a new image, and changes nothing. A URL is not requested yet.
    pub fn prepare_image(&mut self, spec: &ImageSpec) -> Result<PreparedImage, Failure> {
        self.prepare_image_from(spec, None)
    }

    /// Like [`Self::prepare_image`], for a file that may be on another host.
    pub fn prepare_image_from(
        &mut self,
        spec: &ImageSpec,
        host: Option<&str>,
    ) -> Result<PreparedImage, Failure> {
        let (cib, status, name) = (self.cib(false)?, self.running()?.status()?, &spec.name);
        let holder = self.source_host(host)?;
        must_be_free(&cib, name)?;
        let (pool, folder, is_volume) = match &spec.folder {
            Some(folder) => (None, folder.trim_end_matches('/').to_owned(), false),
            None => place(&cib, spec.pool.as_deref())?,
        };
        let mut hosts = Hosts::survey(self, &cib)?;
        let info = match &spec.origin {
            Origin::File(path) => Some(self.inspect_image(&mut ForeignImage::file(path, Some(&holder)))?),
            Origin::Upload(0) => return Err(Failure::Machine("the upload is empty".to_owned())),
            _ => None,
        };
        if is_volume {
            // An older agent would activate the volume exclusively, and keep it from the VMs of all other hosts.
            hosts.all_must_copy()?;
        }
        let (host, sharers) = hosts.writer_in(&folder, info.is_some().then_some(holder.as_str()))?;
        // The suffix is only for people and for AppArmor's profile of libvirt.
        let is_iso = info.as_ref().is_some_and(|info| info.is_iso)
            || spec.origin.to_string().to_lowercase().contains(".iso");
        let path = match is_volume {
            true => format!("{folder}/{name}{VOLUME_SUFFIX}"),
            false => format!("{folder}/{FILE_PREFIX}{name}.{}", if is_iso { "iso" } else { "img" }),
        };
        if self.call(&host, &IdentifyDisk { disk: DiskPath { path: path.clone(), is_volume } })?.is_some() {
            return Err(Failure::Machine(format!(
                "{path} exists already. Delete it, or choose another name"
            )));
        }
        let content = Content::Image { origin: spec.origin.clone(), checksum: spec.checksum.clone() };
        let file = NewFile { path, is_thin: true, content, ..NewFile::default() };
        let mut lines =
            vec![format!("Add the image {name}, through {host}."), format!("  {}", file.describe())];
        lines.extend(info.as_ref().map(describe));
        match (&spec.checksum, &spec.origin) {
            (Some(checksum), _) => lines.push(format!("  Check its {} checksum.", checksum.kind)),
            (None, Origin::Url { .. }) => {
                lines.push("  No checksum is given, so a wrong or altered download may pass.".to_owned())
            }
            _ => {}
        }
        if let Some((pool, space)) = pool.and_then(|pool| pool_spaces(&status).remove_entry(&pool)) {
            lines.push(format!("  The pool {pool} has {} free.", format_mib(space.free_mib)));
        }
        let remembered = spec.folder.clone().filter(|_| cib.property("vm-folder").is_none());
        lines.extend(
            remembered.as_ref().map(|_| format!("  {folder} becomes the folder for new disks and images.")),
        );
        let (bytes, is_thin) = stored_size(&spec.origin, info.as_ref());
        let (files, sizes) = ([NewFile { is_thin, ..file.clone() }], [(file.path.clone(), bytes)].into());
        lines.extend(hosts.check_space(&cib, &host, &files, &sizes)?);
        // Only the writer can tell whether a replicated volume is the task's.
        let sharers = if folder.starts_with("/dev/hafen/") { Vec::new() } else { sharers };
        let nonce = format!("{:016x}", identities().0 >> 64);
        let disks = NewDisks { host, sharers, files: vec![(file, is_volume)], nonce, ..NewDisks::default() };
        let added = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        Ok(PreparedImage {
            lines,
            request: AddImage { name: name.clone(), disks, added, folder: remembered },
        })
    }

    /// Submits a prepared file or URL. An upload begins with [`Self::begin_upload`] instead.
    pub fn submit_image(&mut self, prepared: &PreparedImage) -> Result<Task, Failure> {
        self.submit(&prepared.request, OnConflict::Refuse)
    }
}

impl PreparedImage {
    /// The host that writes the image, and its path. Unlike the lines, these do not change with the pool's free space.
    #[must_use]
    pub fn target(&self) -> (&str, &str) {
        (&self.request.disks.host, self.request.path())
    }
}

impl AddImage {
    fn path(&self) -> &str {
        self.disks.files.first().map_or("", |(file, _)| &file.path)
    }

    fn is_stored(&self, cib: &Cib) -> bool {
        find(cib, &self.name).is_some_and(|image| image.added == self.added && image.path == self.path())
    }

    fn commit(&self, stored: StoredImage, context: &mut TaskContext) -> Result<(), Failure> {
        let StoredImage { kind, format, bytes, virtual_bytes, checksum } = stored;
        let (name, path, added) = (self.name.clone(), self.path().to_owned(), self.added);
        let image = Image { name, path, pool: None, kind, format, bytes, virtual_bytes, checksum, added };
        context.cluster().record(|cib| {
            must_be_free(cib, &image.name)?;
            if let Some(folder) = self.folder.as_ref().filter(|_| cib.property("vm-folder").is_none()) {
                cib.set_property("vm-folder", folder);
            }
            store(cib, &image.name, Some(&image.value()));
            Ok(())
        })
    }

    fn try_step(&self, state: &mut AddState, context: &mut TaskContext) -> Result<Flow, Failure> {
        let cib = context.cluster().cib(false)?;
        match (state.disk.next(OUTLINE, self.is_stored(&cib)), state.stored.clone()) {
            (Effect::Write(index), _) => return self.disks.write(index, &mut state.disk, context),
            (Effect::Commit, None) => {
                let call = DescribeImage { token: self.disks.token(context.id(), 0) };
                let lost = || {
                    Failure::Machine(format!("{} has lost its record of {}", self.disks.host, self.path()))
                };
                state.stored = Some(context.cluster().call(&self.disks.host, &call)?.ok_or_else(lost)?);
                return Ok(Flow::Continue);
            }
            (Effect::Commit, Some(stored)) => {
                self.disks.publish(&state.disk, context)?;
                self.commit(stored, context)?;
            }
            (Effect::Abandon, _) => {
                return Err(Failure::Machine("its file was removed after an earlier failure".to_owned()));
            }
            _ => {}
        }
        state.disk.note_committed();
        context.mark_committed();
        Ok(Flow::Done(format!("Added the image {}", self.name)))
    }
}

impl Procedure for AddImage {
    const KIND: TaskKind = TaskKind::AddImage;
    type State = AddState;

    fn title(&self) -> String {
        format!("Add the image {}", self.name)
    }

    fn subjects(&self) -> BTreeSet<Subject> {
        [Subject::Resource(subject(&self.name))].into()
    }

    fn step(&self, state: &mut AddState, context: &mut TaskContext) -> Result<Flow, Failure> {
        self.try_step(state, context).or_else(|failure| self.disks.outlast(failure, &mut state.disk, context))
    }

    fn undo(&self, state: &mut AddState, context: &mut TaskContext) -> Result<Flow, Failure> {
        let cib = context.cluster().cib(false)?;
        let (recorded, is_stored) = (state.disk.clone(), self.is_stored(&cib));
        match recorded.next_discard(OUTLINE, is_stored) {
            Some(discard) => self.disks.discard(discard, &mut state.disk, &cib, context),
            None if is_stored => Ok(Flow::Done(format!("The image {} is complete, and stays", self.name))),
            None => Ok(Flow::Done(String::new())),
        }
    }

    fn can_cancel(&self, state: &AddState) -> bool {
        !state.disk.is_stuck
    }
}
