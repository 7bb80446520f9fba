//! What is worked on: a running cluster, a file, or a draft in memory. Each is read and changed in the same way.

use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use hafen_cib::acl::{self, User};
use hafen_cib::text::{Packing, plain};
use hafen_cib::{Cib, Patchset};
use hafen_client::{Client, ClientError};
use hafen_protocol::client::Edit;
use hafen_scheduler::{Preview, preview};

use crate::capacity::admit;
use crate::consent::{Consent, Unasked, fencings_after_maintenance, reconfigured};
use crate::rights::refuse_beyond_role;
use crate::validity::{count, fault, stays_valid};
use crate::{Failure, Named, Refusal};

/// How often a change is made anew because another came first.
const ATTEMPTS: u32 = 100;

/// A cluster to read and to change.
pub struct Cluster {
    place: Place,
    /// Who works on it, and with what, for the record of changes.
    origin: String,
    consent: Box<dyn Consent>,
    /// What the daemon had to say beside that the last change is made.
    note: Option<String>,
}

/// The checks that a change of a running cluster must pass.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Checks {
    None,
    Unasked,
    All,
}

enum Place {
    /// The cluster's daemon on a host.
    Daemon(Box<Client>),
    /// A file, which nobody else works on; and with whose rights, where they are not root's.
    File(PathBuf, Option<User>),
    /// A copy, whose changes count for nobody else.
    Draft(Box<Cib>, Option<User>),
}

impl Cluster {
    fn new(place: Place) -> Self {
        Self { place, origin: "hafen".to_owned(), consent: Box::new(Unasked), note: None }
    }

    /// A running cluster, by the daemon of one of its hosts.
    #[must_use]
    pub fn of_daemon(client: Client) -> Self {
        Self::new(Place::Daemon(Box::new(client)))
    }

    /// A file that holds a CIB.
    pub fn of_file(path: PathBuf) -> Result<Self, Failure> {
        valid_cib(&path, &read(&path)?)?;
        Ok(Self::new(Place::File(path, None)))
    }

    /// A copy. With the status of a cluster it tells what operations would lead to.
    #[must_use]
    pub fn of_draft(cib: Cib) -> Self {
        Self::new(Place::Draft(Box::new(cib), None))
    }

    /// Has changes recorded as that person's and program's.
    #[must_use]
    pub fn by(mut self, origin: impl Into<String>) -> Self {
        self.set_origin(origin);
        self
    }

    /// The same for those from here on.
    pub fn set_origin(&mut self, origin: impl Into<String>) {
        self.origin = origin.into();
    }

    /// Whose changes are recorded.
    #[must_use]
    pub fn origin(&self) -> &str {
        &self.origin
    }

    /// Has somebody asked before a change of a running cluster counts.
    #[must_use]
    pub fn asking(mut self, consent: impl Consent + 'static) -> Self {
        self.consent = Box::new(consent);
        self
    }

    /// Goes on with the rights of another user.
    pub fn act_as(&mut self, user: User) {
        match &mut self.place {
            Place::File(_, own) | Place::Draft(_, own) => *own = Some(user),
            Place::Daemon(client) => client.act_as(&user.name),
        }
    }

    /// The connection to the daemon of a running cluster, to ask it things.
    pub fn client(&mut self) -> Option<&mut Client> {
        match &mut self.place {
            Place::Daemon(client) => Some(client),
            Place::File(..) | Place::Draft(..) => None,
        }
    }

    /// The same, for what only a running cluster does.
    pub fn running(&mut self) -> Result<&mut Client, Failure> {
        self.client().ok_or(Failure::NeedsCluster)
    }

    /// What the daemon had to say beside that the last change is made.
    pub fn take_note(&mut self) -> Option<String> {
        self.note.take()
    }

    /// Whether anybody is asked before a change of a running cluster counts.
    pub(crate) fn is_asked(&self) -> bool {
        self.consent.is_asked()
    }

    /// Whether whoever is asked agrees to what a change leads to.
    pub(crate) fn agrees(&mut self, before: &Cib, preview: &Preview) -> bool {
        self.consent.agrees(before, preview)
    }

    pub(crate) fn is_draft(&self) -> bool {
        matches!(self.place, Place::Draft(..))
    }

    pub(crate) fn replace_draft(&mut self, cib: Cib) {
        if let Place::Draft(own, _) = &mut self.place {
            **own = cib;
        }
    }

    /// The CIB as it is now; a daemon's without its status unless that is asked for.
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

    /// Whose rights the access lists restrict. Those of a daemon's, the daemon knows.
    fn restricted(&self, cib: &Cib) -> Option<&User> {
        match &self.place {
            Place::File(_, user) | Place::Draft(_, user) => {
                user.as_ref().filter(|user| acl::applies(cib, user))
            }
            Place::Daemon(_) => None,
        }
    }

    fn whole(&mut self, status: bool) -> Result<Cib, Failure> {
        let xml = match &mut self.place {
            Place::Draft(cib, _) => return Ok((**cib).clone()),
            Place::File(path, _) => read(path)?,
            Place::Daemon(client) => client.cib(status)?,
        };
        Cib::parse(&xml).map_err(|error| Failure::Unreadable(error.to_string()))
    }

    /// The CIB with its status, and a resource in it as it was named.
    pub(crate) fn named(&mut self, resource: &str) -> Result<(Cib, Named), Failure> {
        let mut cib = self.cib(true)?;
        hafen_cib::upgrade::upgrade(&mut cib);
        let named = Named::find(&cib, now(), resource, false);
        Ok((cib, named))
    }

    /// Has `act` change the CIB and keeps what comes of it, once more from the start where another change came first. Of a running
    /// cluster the configuration alone is kept, after whoever is asked has agreed.
    pub fn change<T, E: Refusal>(&mut self, act: impl FnMut(&mut Cib) -> Result<T, E>) -> Result<T, E> {
        self.make(Checks::All, act)
    }

    /// The same without a question: what the change leads to was shown before, or it only tidies up.
    pub fn change_unasked<T, E: Refusal>(
        &mut self,
        act: impl FnMut(&mut Cib) -> Result<T, E>,
    ) -> Result<T, E> {
        self.make(Checks::Unasked, act)
    }

    /// The same for facts that the cluster has found out. No policy may refuse them.
    pub(crate) fn record(&mut self, act: impl FnMut(&mut Cib) -> Result<(), Failure>) -> Result<(), Failure> {
        self.make(Checks::None, act)
    }

    fn make<T, E: Refusal>(
        &mut self,
        checks: Checks,
        mut act: impl FnMut(&mut Cib) -> Result<T, E>,
    ) -> Result<T, E> {
        self.note = None;
        let mut is_asked = checks == Checks::All;
        for _ in 0..ATTEMPTS {
            let mut before = self.whole(false)?;
            // The copy takes the hashes along: what is compared later is what was changed.
            before.refresh_digest();
            let mut after = before.clone();
            let outcome = act(&mut after);
            // What is not permitted is refused as such, also where it would lead to something that is not valid.
            let is_made = outcome.as_ref().map_or_else(E::is_of_the_result, |_| true);
            if let (Some(user), true) = (self.restricted(&before), is_made) {
                acl::allowed(&before, &after, user).map_err(|_| Failure::NotPermitted)?;
            }
            let value = outcome?;
            stays_valid(&before, &after)?;
            match &mut self.place {
                Place::File(path, _) => {
                    count(&before, &mut after);
                    write(path, &after)?;
                    return Ok(value);
                }
                Place::Draft(cib, _) => {
                    count(&before, &mut after);
                    **cib = after;
                    return Ok(value);
                }
                Place::Daemon(client) => {
                    after.refresh_digest();
                    let patchset = Patchset::diff(&before, &after);
                    if patchset.changes().next().is_none() {
                        return Ok(value);
                    }
                    if checks != Checks::None {
                        check(client, self.consent.as_ref(), &before, &after)?;
                    }
                    // Once is enough where other changes come first.
                    if std::mem::take(&mut is_asked) && !agreed(client, self.consent.as_mut(), &after) {
                        return Err(Failure::Declined.into());
                    }
                    let xml = patchset.to_xml_compact();
                    match client.change(vec![Edit::Patch { xml }], false, &self.origin) {
                        Ok(note) => {
                            self.note = note;
                            return Ok(value);
                        }
                        Err(error) if error.kind() == "changed" => {}
                        Err(error) => return Err(Failure::from(error).into()),
                    }
                }
            }
        }
        Err(Failure::Overtaken.into())
    }

    /// Makes edits of named objects, all or none. Others may have changed the same meanwhile: the edits count. `without_quorum` makes
    /// them in a part of the cluster that has none.
    pub fn edit(&mut self, edits: Vec<Edit>, without_quorum: bool) -> Result<(), Failure> {
        let edited = |cib: &Cib| {
            let edited = hafen_protocol::client::edited(cib, &edits);
            edited.map_err(|failure| Failure::Daemon(ClientError::Refused(failure)))
        };
        let Place::Daemon(client) = &mut self.place else {
            return self.change(|cib| {
                *cib = edited(cib)?;
                Ok(())
            });
        };
        let may_need_capacity = |edit: &Edit| {
            !matches!(edit, Edit::Property { .. } | Edit::NodeAttribute { .. } | Edit::Delete { .. })
        };
        if self.consent.is_asked() || !self.consent.may_fence() || edits.iter().any(may_need_capacity) {
            let before = client.cib(false).ok().and_then(|xml| Cib::parse(&xml).ok());
            // What cannot be made, the daemon refuses with the reason.
            let after: Option<Cib> = before.as_ref().and_then(|before| edited(before).ok());
            if let Some((before, after)) = before.as_ref().zip(after.as_ref()) {
                check(client, self.consent.as_ref(), before, after)?;
            }
            if after.is_some_and(|after| !agreed(client, self.consent.as_mut(), &after)) {
                return Err(Failure::Declined);
            }
        }
        self.note = client.change(edits, without_quorum, &self.origin)?;
        Ok(())
    }

    /// What operations would lead to, and what they answer; nothing is changed.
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

/// The refusals of a change to a running cluster. They come before any preview or question.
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
    admit(client, before, after)
}

/// The cluster with its status, and what a changed configuration leads to. `None` if the user may not read that.
fn live_preview(client: &mut Client, after: &Cib) -> Option<(Cib, Preview)> {
    let before = Cib::parse(&client.cib(true).ok()?).ok()?;
    let preview = preview(&before, &reconfigured(&before, after), now());
    Some((before, preview))
}

/// Whether whoever is asked agrees to a changed configuration of a running cluster.
fn agreed(client: &mut Client, consent: &mut dyn Consent, after: &Cib) -> bool {
    if !consent.is_asked() {
        return true;
    }
    // Who may not read all of it may still be permitted to change it: that is for the daemon to judge.
    live_preview(client, after).is_none_or(|(before, preview)| consent.agrees(&before, &preview))
}

/// Seconds since the Unix epoch.
pub(crate) fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

/// The CIB that a file holds, or what came instead of one.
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

/// The content of a CIB or of crm text, unpacked and in UTF-8 as far as its encoding is known.
pub fn read_plain(source: impl std::io::Read) -> std::io::Result<Vec<u8>> {
    plain(read_within(source, hafen_cib::xml::Limits::DEFAULT.size_bytes)?).map_err(std::io::Error::other)
}

/// The text of a file that holds a CIB, unpacked and in UTF-8.
pub fn read_text(path: &Path) -> std::io::Result<String> {
    String::from_utf8(read_plain(std::fs::File::open(path)?)?).map_err(std::io::Error::other)
}

fn read(path: &Path) -> Result<String, Failure> {
    read_text(path).map_err(|reason| Failure::File { path: path.to_owned(), reason })
}

/// Writes a CIB into its file, compressed if that was.
fn write(path: &Path, cib: &Cib) -> Result<(), Failure> {
    let packing = std::fs::File::open(path).map_or(Ok(Packing::None), Packing::of);
    let bytes = packing.and_then(|packing| packing.pack(cib.root().to_xml() + "\n"));
    let written = bytes.and_then(|bytes| hafen_sys::write_private(path, &bytes));
    written.map_err(|reason| Failure::File { path: path.to_owned(), reason })
}
