//! Passwords, as argon2 hashes from the users table or from a file.

use std::collections::BTreeMap;
use std::path::Path;

use argon2::Argon2;
use argon2::password_hash::phc::PasswordHash;
use argon2::password_hash::{PasswordHasher, PasswordVerifier};
use tabularaft::{Node, text_file};
use tokio::sync::Semaphore;

use crate::config::Auth;
use crate::mqtt::packet::Connect;
use crate::mqtt::reason::Reason;
use crate::store;

/// Enough for a million users.
const USERS_BYTES_MAX: u64 = 128 << 20;

pub(crate) struct Passwords {
    allow_anonymous: bool,
    of_file: BTreeMap<String, String>,
    /// A check takes a core and 19 MiB. Half of the cores stay free for the clients that are connected.
    cores: Semaphore,
}

impl Passwords {
    pub(crate) fn new(auth: &Auth) -> Result<Self, String> {
        let of_file = auth.users_file.as_deref().map(read_users).transpose()?.unwrap_or_default();
        let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2));
        Ok(Self { allow_anonymous: auth.allow_anonymous, of_file, cores: Semaphore::new(cores) })
    }

    pub(crate) fn users_of_file(&self) -> impl Iterator<Item = &String> {
        self.of_file.keys()
    }

    /// The user; `None` for an anonymous client.
    pub(crate) async fn authenticate(
        &self,
        node: &Node,
        connect: &Connect,
        patience: std::time::Duration,
    ) -> Result<Option<String>, Reason> {
        let Some(user) = &connect.user else {
            return if self.allow_anonymous { Ok(None) } else { Err(Reason::NotAuthorized) };
        };
        let known = store::access::password_hash(node, user)?.or_else(|| self.of_file.get(user).cloned());
        if known.is_none() && self.allow_anonymous {
            return Ok(None);
        }
        let _core = tokio::time::timeout(patience, self.cores.acquire()).await.map_err(|_| Reason::Busy)?;
        let password = connect.password.0.clone();
        let check = tokio::task::spawn_blocking(move || {
            let Some(known) = known.and_then(|hash| PasswordHash::new(&hash).ok()) else {
                // An unknown user takes as long as a wrong password.
                drop(std::hint::black_box(hash(&password)));
                return false;
            };
            Argon2::default().verify_password(&password, &known).is_ok()
        });
        if check.await.unwrap_or(false) { Ok(Some(user.clone())) } else { Err(Reason::BadCredentials) }
    }
}

pub(crate) fn hash(password: &[u8]) -> Result<String, String> {
    let hash = Argon2::default()
        .hash_password(password)
        .map_err(|error| format!("the password cannot be hashed: {error}"))?;
    Ok(hash.to_string())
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
        Some((name, hash)) if hash.starts_with("$argon2") && PasswordHash::new(hash).is_ok() => {
            Ok((name.to_owned(), hash.to_owned()))
        }
        _ => Err(format!(
            "{} line {number} is not NAME:HASH; `broker ctl users hash NAME` prints such a line",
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
