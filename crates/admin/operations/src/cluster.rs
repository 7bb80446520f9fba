//! One interface for reading and changing a running cluster, a CIB file, or a draft in memory.

use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use hafen_analysis::{Preview, preview};
use hafen_api::{Edit, ErrorCode};
use hafen_cib::acl::User;
use hafen_cib::text::{Packing, plain};
use hafen_cib::{Cib, Patchset, acl};
use hafen_client::{Client, ClientError};

use crate::capacity::admit;
use crate::consent::{AlwaysConsent, Consent, Danger, fencings_after_maintenance, reconfigured};
use crate::pitfalls::maintenance_warning;
use crate::rights::refuse_beyond_role;
use crate::self_fencing::refuse_short_lease;
use crate::timing_limits::check_timings;
use crate::validity::{count, fault, stays_valid};
use crate::vms::{disk_warnings, refuse_old_chains};
use crate::{ChangeError, Failure, ResourceLookup, node_ids};

/// Limit of attempts when concurrent changes keep coming first.
const ATTEMPTS: u32 = 100;

/// A running cluster, a CIB file or a draft.
pub struct Cluster {
    place: Backend,
    /// The user and program that changes are recorded under.
    origin: String,
    consent: Box<dyn Consent>,
    /// The daemon's note on the last successful change.
    note: Option<String>,
    /// The tasks that this process has run itself, newest first.
    pub(crate) local_tasks: Vec<hafen_api::tasks::Task>,
}

/// The checks that a change of a running cluster must pass.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Checks {
    None,
    Unasked,
    All,
}

enum Backend {
    /// The cluster's daemon on a host.
    Daemon(Box<Client>),
    /// A file that no other process changes, and the user whose ACLs apply. `None` means root.
    File(PathBuf, Option<User>),
    /// A copy in memory, whose changes affect nothing else.
    Draft(Box<Cib>, Option<User>),
}

impl Cluster {
    fn new(place: Backend) -> Self {
        Self {
            place,
            origin: "hafen".to_owned(),
            consent: Box::new(AlwaysConsent),
            note: None,
            local_tasks: Vec::new(),
        }
    }

    /// Works on a running cluster through the daemon of one of its hosts.
    #[must_use]
    pub fn of_daemon(client: Client) -> Self {
        Self::new(Backend::Daemon(Box::new(client)))
    }

    /// Works on a CIB file, after validating it.
    pub fn of_file(path: PathBuf) -> Result<Self, Failure> {
        valid_cib(&path, &read(&path)?)?;
        Ok(Self::new(Backend::File(path, None)))
    }

    /// Works on a copy. If it includes a cluster's status, it can preview operations.
    #[must_use]
    pub fn of_draft(cib: Cib) -> Self {
        Self::new(Backend::Draft(Box::new(cib), None))
    }

    /// Sets the user and program that changes are recorded under.
    #[must_use]
    pub fn by(mut self, origin: impl Into<String>) -> Self {
        self.set_origin(origin);
        self
    }

    /// Sets the user and program that later changes are recorded under.
    pub fn set_origin(&mut self, origin: impl Into<String>) {
        self.origin = origin.into();
    }

    /// The user and program that changes are recorded under.
    #[must_use]
    pub fn origin(&self) -> &str {
        &self.origin
    }

    /// Sets the [`Consent`] that confirms changes of a running cluster.
    #[must_use]
    pub fn asking(mut self, consent: impl Consent + 'static) -> Self {
        self.consent = Box::new(consent);
        self
    }

    pub(crate) fn replace_consent(&mut self, consent: Box<dyn Consent>) -> Box<dyn Consent> {
        std::mem::replace(&mut self.consent, consent)
    }

    /// Continues with the permissions of another user.
    pub fn act_as(&mut self, user: User) {
        match &mut self.place {
            Backend::File(_, own) | Backend::Draft(_, own) => *own = Some(user),
            Backend::Daemon(client) => client.act_as(&user.name),
        }
    }

    /// The connection to the daemon. `None` for a file or a draft.
    pub fn client(&mut self) -> Option<&mut Client> {
        match &mut self.place {
            Backend::Daemon(client) => Some(client),
            Backend::File(..) | Backend::Draft(..) => None,
        }
    }

    /// Like [`Self::client`], but fails for a file or a draft.
    pub fn running(&mut self) -> Result<&mut Client, Failure> {
        self.client().ok_or(Failure::NeedsCluster)
    }

    /// Takes the daemon's note on the last successful change.
    pub fn take_note(&mut self) -> Option<String> {
        self.note.take()
    }

    /// Whether changes of a running cluster need confirmation.
    pub(crate) fn is_asked(&self) -> bool {
        self.consent.is_asked()
    }

    /// Asks for confirmation of a previewed change.
    pub(crate) fn agrees(&mut self, before: &Cib, preview: &Preview) -> bool {
        self.consent.agrees(before, preview)
    }

    pub(crate) fn is_draft(&self) -> bool {
        matches!(self.place, Backend::Draft(..))
    }

    pub(crate) fn replace_draft(&mut self, cib: Cib) {
        if let Backend::Draft(own, _) = &mut self.place {
            **own = cib;
        }
    }

    /// Returns the current CIB. A daemon includes the status only if `status` is set.
    pub fn cib(&mut self, status: bool) -> Result<Cib, Failure> {
        let cib = self.whole(status)?;
        let Some(user) = self.restricted(&cib) else { return Ok(cib) };
        let view = acl::view(cib.document(), cib.document(), user);
        let mut view = view.ok_or(Failure::NotPermitted)?;
        if view.root().child("configuration").is_none() {
            let root = view.root().node();
            view.insert_element(root, 0, "configuration");
        }
        Cib::from_document(view).map_err(|_| Failure::NotPermitted)
    }

    /// Returns the user if ACLs restrict them. Always `None` for a daemon, which enforces ACLs itself.
    fn restricted(&self, cib: &Cib) -> Option<&User> {
        match &self.place {
            Backend::File(_, user) | Backend::Draft(_, user) => {
                user.as_ref().filter(|user| acl::applies(cib, user))
            }
            Backend::Daemon(_) => None,
        }
    }

    fn whole(&mut self, status: bool) -> Result<Cib, Failure> {
        let xml = match &mut self.place {
            Backend::Draft(cib, _) => return Ok((**cib).clone()),
            Backend::File(path, _) => read(path)?,
            Backend::Daemon(client) => client.cib(status)?,
        };
        Cib::parse(&xml).map_err(|error| Failure::Unreadable(error.to_string()))
    }

    /// Returns the CIB with its status, and the result of looking up `resource` in it.
    pub(crate) fn named(&mut self, resource: &str) -> Result<(Cib, ResourceLookup), Failure> {
        let mut cib = self.cib(true)?;
        hafen_cib::upgrade::upgrade(&mut cib);
        let named = ResourceLookup::find(&cib, now(), resource, false);
        Ok((cib, named))
    }

    /// Applies `act` to the CIB and stores the result. Starts over if a concurrent change came first. In a running cluster, only
    /// the configuration is stored, and only after any confirmation.
    pub fn change<T, E: ChangeError>(&mut self, act: impl FnMut(&mut Cib) -> Result<T, E>) -> Result<T, E> {
        self.make(Checks::All, act)
    }

    /// Like [`Self::change`], without confirmation: for changes that were already previewed, or that only clean up.
    pub fn change_unasked<T, E: ChangeError>(
        &mut self,
        act: impl FnMut(&mut Cib) -> Result<T, E>,
    ) -> Result<T, E> {
        self.make(Checks::Unasked, act)
    }

    /// Runs the checks and the confirmation of [`Self::change`], and stores nothing: for a change that a task makes.
    pub fn confirm(&mut self, act: impl FnOnce(&mut Cib) -> Result<(), Failure>) -> Result<(), Failure> {
        let before = self.whole(false)?;
        let mut after = before.clone();
        act(&mut after)?;
        stays_valid(&before, &after)?;
        let Backend::Daemon(client) = &mut self.place else { return Err(Failure::NeedsCluster) };
        check(client, self.consent.as_ref(), &before, &after)?;
        if agreed(client, self.consent.as_mut(), &after) { Ok(()) } else { Err(Failure::Declined) }
    }

    /// Whether the daemon's release has tasks. Otherwise [`Self::submit`] runs a task to its end in this process.
    pub fn runs_tasks(&mut self) -> Result<bool, Failure> {
        Ok(self.running()?.status()?.runs_tasks)
    }

    /// Like [`Self::change`], for facts that the cluster has detected. No policy may refuse them.
    pub(crate) fn record(&mut self, act: impl FnMut(&mut Cib) -> Result<(), Failure>) -> Result<(), Failure> {
        self.make(Checks::None, act)
    }

    fn make<T, E: ChangeError>(
        &mut self,
        checks: Checks,
        mut act: impl FnMut(&mut Cib) -> Result<T, E>,
    ) -> Result<T, E> {
        self.note = None;
        let mut is_asked = checks == Checks::All;
        for _ in 0..ATTEMPTS {
            let mut before = self.whole(false)?;
            // The clone inherits the cached hashes, so the later diff compares only what changed.
            before.refresh_digest();
            let mut after = before.clone();
            let outcome = act(&mut after);
            // A permission error takes precedence over a validation error.
            let is_made = outcome.as_ref().map_or_else(E::is_of_the_result, |_| true);
            if let (Some(user), true) = (self.restricted(&before), is_made) {
                acl::allowed(&before, &after, user).map_err(|_| Failure::NotPermitted)?;
            }
            let value = outcome?;
            stays_valid(&before, &after)?;
            match &mut self.place {
                Backend::File(path, _) => {
                    count(&before, &mut after);
                    write(path, &after)?;
                    return Ok(value);
                }
                Backend::Draft(cib, _) => {
                    count(&before, &mut after);
                    **cib = after;
                    return Ok(value);
                }
                Backend::Daemon(client) => {
                    node_ids::correct_change(client, self.consent.as_ref(), &before, &mut after)?;
                    if acl::tokens::keep(&before, &mut after) {
                        self.consent.warn("API tokens stay as they are. Only `hafen api-token` changes them");
                    }
                    if checks != Checks::None && crate::images::keep(&before, &mut after) {
                        self.consent.warn(crate::images::THEY_STAY);
                    }
                    crate::backups::replace_foreign_owners(&before, &mut after);
                    after.refresh_digest();
                    let patchset = Patchset::diff(&before, &after);
                    if patchset.changes().next().is_none() {
                        return Ok(value);
                    }
                    if checks != Checks::None {
                        check(client, self.consent.as_ref(), &before, &after)?;
                    }
                    if is_asked {
                        refuse_old_chains(&before, &after)?;
                        disk_warnings(&before, &after).iter().for_each(|text| self.consent.warn(text));
                    }
                    // Ask only once, even if the change is retried.
                    if std::mem::take(&mut is_asked) && !agreed(client, self.consent.as_mut(), &after) {
                        return Err(Failure::Declined.into());
                    }
                    let xml = patchset.to_xml_compact();
                    match client.change(vec![Edit::Patch { xml }], false, &self.origin) {
                        Ok(note) => {
                            self.note = note;
                            return Ok(value);
                        }
                        Err(error) if error.kind() == ErrorCode::Changed => {}
                        Err(error) => return Err(Failure::from(error).into()),
                    }
                }
            }
        }
        Err(Failure::Overtaken.into())
    }

    /// Applies edits of named objects, all or none. They override concurrent changes of the same objects. `without_quorum` allows
    /// them in a partition without quorum.
    pub fn edit(&mut self, mut edits: Vec<Edit>, without_quorum: bool) -> Result<(), Failure> {
        if let Backend::Daemon(client) = &mut self.place {
            node_ids::correct_edits(client, self.consent.as_ref(), &mut edits)?;
        }
        self.check_loaded_disks(&edits)?;
        let edited = |cib: &Cib| {
            let edited = hafen_api::edited(cib, &edits);
            edited.map_err(|failure| Failure::Daemon(ClientError::Refused(failure)))
        };
        let Backend::Daemon(client) = &mut self.place else {
            return self.change(|cib| {
                *cib = edited(cib)?;
                Ok(())
            });
        };
        let may_be_refused = |edit: &Edit| !matches!(edit, Edit::NodeAttribute { .. } | Edit::Delete { .. });
        if self.consent.is_asked() || !self.consent.may_fence() || edits.iter().any(may_be_refused) {
            let before = client.cib(false).ok().and_then(|xml| Cib::parse(&xml).ok());
            // If the edits do not apply, the daemon refuses them with the reason.
            let mut after: Option<Cib> = before.as_ref().and_then(|before| edited(before).ok());
            let owners = before
                .as_ref()
                .zip(after.as_mut())
                .map(|(before, after)| crate::backups::replace_foreign_owners(before, after));
            if let Some((before, after)) = before.as_ref().zip(after.as_ref()) {
                check(client, self.consent.as_ref(), before, after)?;
                disk_warnings(before, after).iter().for_each(|text| self.consent.warn(text));
            }
            let images = before
                .as_ref()
                .zip(after.as_ref())
                .and_then(|(before, after)| crate::images::keeping_edit(before, after));
            if after.is_some_and(|after| !agreed(client, self.consent.as_mut(), &after)) {
                return Err(Failure::Declined);
            }
            if let Some(images) = images {
                self.consent.warn(crate::images::THEY_STAY);
                edits.push(images);
            }
            edits.extend(owners.into_iter().flatten());
        }
        self.note = client.change(edits, without_quorum, &self.origin)?;
        Ok(())
    }

    /// Runs `act` on a draft, and returns its result and a preview of the effects. Changes nothing.
    pub fn forecast<T>(
        &mut self,
        act: impl FnOnce(&mut Self) -> Result<T, Failure>,
    ) -> Result<(T, Preview), Failure> {
        let mut before = self.cib(true)?;
        hafen_cib::upgrade::upgrade(&mut before);
        let mut draft = Self::of_draft(before.clone());
        let answer = act(&mut draft)?;
        let after = draft.cib(true)?;
        Ok((answer, preview(&before, &after, now())))
    }
}

/// Runs the checks that can refuse a change of a running cluster. They come before any preview or confirmation.
fn check(client: &mut Client, consent: &dyn Consent, before: &Cib, after: &Cib) -> Result<(), Failure> {
    if consent.is_asked() {
        refuse_beyond_role(before, after, consent)?;
    }
    if !consent.may_fence() {
        let preview = || live_preview(client, after).map(|(_, preview)| preview);
        if let Some(fencing) = fencings_after_maintenance(before, after, preview).into_iter().next() {
            return Err(Failure::WouldFence(fencing));
        }
    }
    let mut warnings = check_timings(before, after)?;
    warnings.extend(maintenance_warning(before, after));
    refuse_short_lease(client, before, after)?;
    admit(client, before, after)?;
    warnings.iter().for_each(|text| consent.warn(text));
    Ok(())
}

/// Returns the live CIB with its status, and the preview of a changed configuration. `None` if the user may not read the CIB.
fn live_preview(client: &mut Client, after: &Cib) -> Option<(Cib, Preview)> {
    let before = Cib::parse(&client.cib(true).ok()?).ok()?;
    let preview = preview(&before, &reconfigured(&before, after), now());
    Some((before, preview))
}

/// Asks for confirmation of a changed configuration of a running cluster, if the caller wants that.
fn agreed(client: &mut Client, consent: &mut dyn Consent, after: &Cib) -> bool {
    if !consent.is_asked() {
        return true;
    }
    // A user who may not read the whole CIB may still be allowed to change it. The daemon decides.
    live_preview(client, after).is_none_or(|(before, preview)| {
        let removed = crate::backups::removal_warnings(&before, after);
        for text in &removed {
            consent.warn(text);
        }
        consent.agrees(&before, &preview) && (removed.is_empty() || consent.accepts(Danger::StopsBackups))
    })
}

/// Seconds since the Unix epoch.
pub(crate) fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

/// Parses and validates the text of the CIB file at `path`.
///
/// # Errors
/// [`Failure::NoCib`]
pub fn valid_cib(path: &Path, text: &str) -> Result<Cib, Failure> {
    let no_cib = |why: String| Failure::NoCib { path: path.to_owned(), why };
    if text.trim().is_empty() {
        return Err(no_cib("the file is empty. `hafen cibadmin --empty` prints a new CIB".to_owned()));
    }
    let cib = Cib::parse(text).map_err(|error| no_cib(error.to_string()))?;
    fault(&cib).map_or(Ok(cib), |why| Err(no_cib(why)))
}

/// Reads a source to its end. One with more than `limit` bytes is refused without being read whole.
pub fn read_within(source: impl std::io::Read, limit: usize) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    std::io::Read::read_to_end(&mut source.take(limit as u64 + 1), &mut bytes)?;
    if bytes.len() > limit {
        let text = format!("the file is larger than {} MiB", limit >> 20);
        return Err(std::io::Error::new(std::io::ErrorKind::FileTooLarge, text));
    }
    Ok(bytes)
}

/// Reads a CIB or crm text, decompresses it, and converts it to UTF-8 if its encoding is known.
pub fn read_plain(source: impl std::io::Read) -> std::io::Result<Vec<u8>> {
    plain(read_within(source, hafen_cib::xml::Limits::DEFAULT.size_bytes)?).map_err(std::io::Error::other)
}

/// Reads a CIB file, decompressed and as UTF-8.
pub fn read_text(path: &Path) -> std::io::Result<String> {
    String::from_utf8(read_plain(std::fs::File::open(path)?)?).map_err(std::io::Error::other)
}

fn read(path: &Path) -> Result<String, Failure> {
    read_text(path).map_err(|reason| Failure::File { path: path.to_owned(), reason })
}

/// Writes a CIB to its file, with the compression that the file had.
fn write(path: &Path, cib: &Cib) -> Result<(), Failure> {
    let packing = std::fs::File::open(path).map_or(Ok(Packing::None), Packing::of);
    let bytes = packing.and_then(|packing| packing.pack(cib.root().to_xml() + "\n"));
    let written = bytes.and_then(|bytes| hafen_sys::write_private(path, &bytes));
    written.map_err(|reason| Failure::File { path: path.to_owned(), reason })
}
