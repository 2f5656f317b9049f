//! Checks passwords against the hashes in the users table and in a file.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use tabularaft::Node;
use tabularaft::internal::text_file;
use tokio::sync::oneshot;

use super::hashes::{Hash, hash};
use crate::config::Auth;
use crate::mqtt::packet::{Connect, Password};
use crate::mqtt::reason::Reason;
use crate::{runtime, store};

/// Enough for a million users.
const USERS_BYTES_MAX: u64 = 128 << 20;

pub(crate) struct Passwords {
    allow_anonymous: bool,
    file: Option<PathBuf>,
    of_file: RwLock<Arc<BTreeMap<String, String>>>,
    checks: Arc<Mutex<Checks>>,
}

/// The newest check comes first. Under overload the oldest is about to be given up, and all work would be in vain.
struct Checks {
    waiting: Vec<Check>,
    /// At this length those that nobody waits for are removed.
    tidy_at: usize,
    /// A check takes a core and 19 MiB. Half of the cores stay free for the clients that are connected.
    idle_cores: usize,
}

struct Check {
    known: Option<Hash>,
    password: Password,
    answer: oneshot::Sender<bool>,
}

impl Passwords {
    pub(crate) fn new(auth: &Auth) -> Result<Self, String> {
        let idle_cores = std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2));
        let passwords = Self {
            allow_anonymous: auth.allow_anonymous,
            file: auth.users_file.clone(),
            of_file: RwLock::default(),
            checks: Arc::new(Mutex::new(Checks { waiting: Vec::new(), tidy_at: 0, idle_cores })),
        };
        passwords.reload().map(|()| passwords)
    }

    /// After an error the users stay as they were.
    pub(crate) fn reload(&self) -> Result<(), String> {
        let users = self.file.as_deref().map(read_users).transpose()?.unwrap_or_default();
        *self.of_file.write() = Arc::new(users);
        Ok(())
    }

    /// The hashes by user.
    pub(crate) fn of_file(&self) -> Arc<BTreeMap<String, String>> {
        Arc::clone(&self.of_file.read())
    }

    /// The user; `None` for an anonymous client. Dropping the future withdraws the check.
    pub(crate) async fn authenticate(
        &self,
        node: &Node,
        connect: &Connect,
        patience: std::time::Duration,
    ) -> Result<Option<String>, Reason> {
        let Some(user) = &connect.user else {
            return if self.allow_anonymous { Ok(None) } else { Err(Reason::NotAuthorized) };
        };
        let known = store::access::password_hash(node, user)?.or_else(|| self.of_file().get(user).cloned());
        if known.is_none() && self.allow_anonymous {
            return Ok(None);
        }
        let (answer, verdict) = oneshot::channel();
        self.submit(Check {
            known: known.as_deref().and_then(Hash::parse),
            password: connect.password.clone(),
            answer,
        });
        let is_right = tokio::time::timeout(patience, verdict).await.map_err(|_| Reason::Busy)?;
        if is_right == Ok(true) { Ok(Some(user.clone())) } else { Err(Reason::BadCredentials) }
    }

    fn submit(&self, check: Check) {
        let mut checks = self.checks.lock();
        checks.waiting.push(check);
        if checks.waiting.len() >= checks.tidy_at {
            checks.waiting.retain(|check| !check.answer.is_closed());
            checks.tidy_at = 2 * checks.waiting.len();
        }
        if checks.idle_cores > 0 {
            checks.idle_cores -= 1;
            let shared = Arc::clone(&self.checks);
            runtime::blocking(move || std::iter::from_fn(|| shared.lock().next()).for_each(Check::run));
        }
    }
}

impl Checks {
    /// After `None` the caller's core counts as idle.
    fn next(&mut self) -> Option<Check> {
        let next = std::iter::from_fn(|| self.waiting.pop()).find(|check| !check.answer.is_closed());
        self.idle_cores += usize::from(next.is_none());
        next
    }
}

impl Check {
    fn run(self) {
        let Self { known, password: Password(password), answer } = self;
        let is_right = known.as_ref().is_some_and(|known| known.is_of(&password));
        if !is_right && !matches!(known, Some(Hash::Argon2(_))) {
            // Each refusal takes the same time, so none shows that a user exists.
            drop(std::hint::black_box(hash(&password)));
        }
        let _ = answer.send(is_right);
    }
}

/// Reads lines of `NAME:HASH`. Empty lines and those that start with `#` are skipped.
pub(crate) fn read_users(path: &Path) -> Result<BTreeMap<String, String>, String> {
    let text = text_file::read_path(path, USERS_BYTES_MAX)
        .map_err(|error| format!("{}: {error}", path.display()))?;
    let lines =
        text.lines().map(str::trim).zip(1..).filter(|(line, _)| !line.is_empty() && !line.starts_with('#'));
    let user = |(line, number): (&str, u64)| match line
        .rsplit_once(':')
        .map(|(name, hash)| (name.trim_end(), hash.trim_start()))
    {
        Some((name, hash)) if Hash::parse(hash).is_some() => Ok((name.to_owned(), hash.to_owned())),
        _ => Err(format!(
            "{} line {number} is not NAME:HASH with a hash of argon2, or of mosquitto ($6$ or $7$); \
             `broker ctl users hash NAME` prints such a line",
            path.display()
        )),
    };
    lines.map(user).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_line_ends_and_spaces_do_not_change_the_names_of_users() {
        let (file, hash) = (tempfile::NamedTempFile::new().unwrap(), hash(b"word").unwrap());
        std::fs::write(&file, format!("\u{feff}anna:{hash}\r bert : {hash} \r\n")).unwrap();
        assert_eq!(Vec::from_iter(read_users(file.path()).unwrap().into_keys()), ["anna", "bert"]);
    }
}
