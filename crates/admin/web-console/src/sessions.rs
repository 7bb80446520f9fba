//! Console sessions. One ends after 30 idle minutes, after 12 hours, when its account changes, and when the console restarts.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ring::rand::{SecureRandom, SystemRandom};

use crate::access::User;
use crate::guard::Verdict;
use crate::server::Console;

/// Idle timeout of a session. An open page counts as use.
pub(crate) const IDLE_MAXIMUM: Duration = Duration::from_secs(1_800);
/// Maximum lifetime of a session.
pub(crate) const AGE_MAXIMUM: Duration = Duration::from_secs(43_200);
/// Limit of sessions per user. A further one evicts the least recently used.
const OF_USER_MAXIMUM: usize = 100;
/// Interval for rechecking the accounts of logged-in users.
const ACCOUNT_CHECK_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Debug)]
struct Session {
    user: String,
    address: IpAddr,
    /// From [`Verdict::Welcome`].
    password_digest: String,
    began: Instant,
    used: Instant,
}

/// All sessions, by their tokens.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    all: HashMap<String, Session>,
}

impl Sessions {
    /// Begins a session and returns its token. `None` if the system provides no random numbers.
    pub(crate) fn begin(&mut self, user: &User, password_digest: String, now: Instant) -> Option<String> {
        let (user, address) = (user.name.as_str(), user.address);
        self.all.retain(|_, session| session.is_valid(now));
        let mut own: Vec<_> = self.all.iter().filter(|(_, session)| session.user == user).collect();
        own.sort_by_key(|(_, session)| std::cmp::Reverse(session.used));
        let surplus: Vec<String> =
            own.into_iter().skip(OF_USER_MAXIMUM - 1).map(|(token, _)| token.clone()).collect();
        surplus.iter().for_each(|token| drop(self.all.remove(token)));
        let mut bytes = [0; 32];
        SystemRandom::new().fill(&mut bytes).ok()?;
        let token: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        self.all.insert(
            token.clone(),
            Session { user: user.to_owned(), address, password_digest, began: now, used: now },
        );
        Some(token)
    }

    /// Returns the user of a valid session, and resets its idle time.
    pub(crate) fn user(&mut self, token: &str, now: Instant) -> Option<String> {
        let session = self.all.get_mut(token).filter(|session| session.is_valid(now))?;
        session.used = now;
        Some(session.user.clone())
    }

    pub(crate) fn end(&mut self, token: &str) {
        self.all.remove(token);
    }

    /// The users with a valid session, and their addresses.
    fn users(&self, now: Instant) -> BTreeSet<(String, IpAddr)> {
        self.all
            .values()
            .filter(|session| session.is_valid(now))
            .map(|session| (session.user.clone(), session.address))
            .collect()
    }

    /// Ends the sessions that a new verdict on a user no longer covers. Returns whether there were any.
    fn revoke(&mut self, user: &User, verdict: &Verdict) -> bool {
        let stays = |session: &Session| match verdict {
            Verdict::Welcome(digest) => *digest == session.password_digest,
            Verdict::Wrong | Verdict::NotInGroup => false,
            Verdict::Unknown(_) => true,
        };
        let before = self.all.len();
        self.all.retain(|_, session| {
            session.user != user.name || session.address != user.address || stays(session)
        });
        self.all.len() < before
    }
}

/// Ends the sessions of users who were locked, removed from the group, or given a new password.
pub(crate) async fn watch_accounts(console: Arc<Console>) {
    loop {
        tokio::time::sleep(ACCOUNT_CHECK_INTERVAL).await;
        let users = console.sessions().users(Instant::now());
        for (name, address) in users {
            let verdict = console.authenticator().ask(&name, None, &address.to_canonical().to_string()).await;
            let user = User { name, address };
            if console.sessions().revoke(&user, &verdict) {
                user.note("logged out: the account has changed");
            }
        }
    }
}

impl Session {
    fn is_valid(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.used) < IDLE_MAXIMUM
            && now.saturating_duration_since(self.began) < AGE_MAXIMUM
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn user(name: &str) -> User {
        User { name: name.to_owned(), address: IpAddr::from([192, 0, 2, 1]) }
    }

    #[test]
    fn a_session_stays_while_its_account_cannot_be_checked() {
        let (mut sessions, now) = (Sessions::default(), Instant::now());
        let token = sessions.begin(&user("ops1"), "old".to_owned(), now).expect("random numbers");
        assert!(!sessions.revoke(&user("ops1"), &Verdict::Unknown("no answer".to_owned())));
        assert!(sessions.user(&token, now).is_some());
        assert!(sessions.revoke(&user("ops1"), &Verdict::Welcome("new".to_owned())));
        assert!(sessions.user(&token, now).is_none());
    }

    #[test]
    fn a_session_ends() {
        let (mut sessions, start) = (Sessions::default(), Instant::now());
        let token = sessions.begin(&user("ops1"), String::new(), start).expect("random numbers");
        assert_eq!(token.len(), 64);
        let mut now = start;
        while now + IDLE_MAXIMUM / 2 < start + AGE_MAXIMUM {
            now += IDLE_MAXIMUM / 2;
            assert_eq!(sessions.user(&token, now).as_deref(), Some("ops1"));
        }
        assert_eq!(sessions.user(&token, start + AGE_MAXIMUM), None, "after half a day");
        let idle = sessions.begin(&user("ops1"), String::new(), start).expect("random numbers");
        assert_eq!(sessions.user(&idle, start + IDLE_MAXIMUM), None, "unused");
        let ended = sessions.begin(&user("ops1"), String::new(), start).expect("random numbers");
        sessions.end(&ended);
        assert_eq!(sessions.user(&ended, start), None);
        assert_eq!(sessions.user("", start), None);
    }

    #[test]
    fn a_user_has_only_so_many() {
        let (mut sessions, now) = (Sessions::default(), Instant::now());
        let first = sessions.begin(&user("ops1"), String::new(), now).expect("random numbers");
        let other = sessions.begin(&user("ops2"), String::new(), now).expect("random numbers");
        for _ in 0..OF_USER_MAXIMUM {
            sessions
                .begin(&user("ops1"), String::new(), now + Duration::from_secs(1))
                .expect("random numbers");
        }
        assert_eq!(sessions.user(&first, now), None);
        assert!(sessions.user(&other, now).is_some());
        assert_eq!(sessions.all.len(), OF_USER_MAXIMUM + 1);
    }
}
