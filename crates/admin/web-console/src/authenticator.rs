//! Authenticates users for the server, through the guard or against a lab's accounts file.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::net::unix::OwnedWriteHalf;
use tokio::sync::{Semaphore, oneshot};

use crate::guard::{AuthReply, AuthRequest, Handover, Verdict};
use crate::locked;

/// Limit of concurrent password checks.
const CHECKS_MAXIMUM: usize = 4;
/// Timeout for the guard's reply. It is longer than the guard's own timeout for PAM.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(40);

type PendingRequests = Arc<Mutex<HashMap<u64, oneshot::Sender<Verdict>>>>;

/// The authentication backend.
pub(crate) enum Authenticator {
    /// The guard, at the other end of a socket.
    Guard {
        questions: tokio::sync::Mutex<OwnedWriteHalf>,
        waiting: PendingRequests,
        number: AtomicU64,
        places: Semaphore,
    },
    /// A file with a user name and a password on each line.
    Accounts(PathBuf),
}

impl Authenticator {
    /// Connects to the guard over `stream`, and reads its [`Handover`].
    pub(crate) async fn guarded(stream: UnixStream) -> std::io::Result<(Self, Handover)> {
        let (reader, writer) = stream.into_split();
        let mut lines = BufReader::new(reader).lines();
        let first = lines.next_line().await?.unwrap_or_default();
        let handover = serde_json::from_str(&first)?;
        let waiting = PendingRequests::default();
        let known = Arc::clone(&waiting);
        tokio::spawn(async move {
            while let Ok(Some(line)) = lines.next_line().await {
                let Ok(answer) = serde_json::from_str::<AuthReply>(&line) else { continue };
                let asked = locked(&known).remove(&answer.number);
                // The caller may have stopped waiting.
                let _ = asked.map(|asked| asked.send(answer.verdict));
            }
            // No user can log in without the guard. Exit, so that the console is restarted.
            tracing::error!("the console's guard has ended");
            std::process::exit(1);
        });
        let places = Semaphore::new(CHECKS_MAXIMUM);
        let authenticator = Self::Guard {
            questions: tokio::sync::Mutex::new(writer),
            waiting,
            number: AtomicU64::new(0),
            places,
        };
        Ok((authenticator, handover))
    }

    /// Checks a log-in. Without a password, checks whether a logged-in user's account is still valid.
    pub(crate) async fn ask(&self, user: &str, password: Option<&str>, address: &str) -> Verdict {
        let Self::Guard { questions, waiting, number, places } = self else {
            return self.look_up(user, password);
        };
        let Ok(_place) = places.acquire().await else { return Verdict::Unknown("the console ends".into()) };
        let number = number.fetch_add(1, Ordering::Relaxed);
        let (user, password, address) = (user.to_owned(), password.map(str::to_owned), address.to_owned());
        let (sender, answer) = oneshot::channel();
        locked(waiting).insert(number, sender);
        let line =
            serde_json::to_string(&AuthRequest { number, user, password, address }).map(|line| line + "\n");
        let asked = match line {
            Ok(line) => questions.lock().await.write_all(line.as_bytes()).await,
            Err(error) => Err(error.into()),
        };
        let verdict = match asked {
            Err(error) => Err(error.to_string()),
            Ok(()) => match tokio::time::timeout(ANSWER_TIMEOUT, answer).await {
                Ok(Ok(verdict)) => Ok(verdict),
                _ => Err("the console's guard does not answer".to_owned()),
            },
        };
        locked(waiting).remove(&number);
        verdict.unwrap_or_else(Verdict::Unknown)
    }

    fn look_up(&self, user: &str, password: Option<&str>) -> Verdict {
        let Self::Accounts(path) = self else { return Verdict::Wrong };
        let text = match std::fs::read_to_string(path) {
            Ok(text) => text,
            Err(error) => return Verdict::Unknown(format!("{}: {error}", path.display())),
        };
        let mut accounts = text.lines().filter_map(|line| line.split_once(' '));
        let own = accounts.find(|(name, _)| *name == user).map(|(_, own)| own.trim());
        let is_right = |own: &&str| {
            !own.is_empty() && password.is_none_or(|given| is_same(own.as_bytes(), given.as_bytes()))
        };
        own.filter(is_right).map_or(Verdict::Wrong, Verdict::welcome)
    }
}

/// Compares in a time that does not depend on where the inputs differ.
fn is_same(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len() && one.iter().zip(other).fold(0, |found, (a, b)| found | (a ^ b)) == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lab_has_a_list_of_its_own() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(file.path(), "demo right one\nempty \n").expect("written");
        let authenticator = Authenticator::Accounts(file.path().to_owned());
        assert_eq!(authenticator.look_up("demo", Some("right one")), Verdict::welcome("right one"));
        for (user, password) in
            [("demo", "right"), ("demo", ""), ("empty", ""), ("", ""), ("other", "right one")]
        {
            assert_eq!(authenticator.look_up(user, Some(password)), Verdict::Wrong, "{user} {password}");
        }
    }
}
