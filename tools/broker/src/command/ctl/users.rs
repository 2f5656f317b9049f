//! `users …`. A password is never an argument, since other users of the machine can read those.

use std::io::{BufRead, IsTerminal, Read};
use std::path::Path;

use store_admin::toolkit::{Context, Failure, Outcome, print};

use super::args::{UserName, Users};
use super::remote::Remote;
use crate::access::{hashes, passwords};
use crate::chunks::chunks;
use crate::control::protocol::{Change, Control, Unanswered};

/// What a CONNECT can hold.
const PASSWORD_BYTES_MAX: usize = u16::MAX as usize;

pub(super) async fn run(remote: &Remote, command: Users) -> Outcome {
    let (done, change) = match command {
        Users::Add(UserName { name }) => {
            (format!("added the user {name}"), Change::AddUser { name, hash: read_hash()? })
        }
        Users::Set(UserName { name }) => {
            (format!("{name} has a new password"), Change::SetPassword { name, hash: read_hash()? })
        }
        Users::Delete { name } => {
            (format!("deleted the user {name}; its connections stay"), Change::DeleteUser(name))
        }
        Users::Import { file } => return import(remote, &file).await,
        Users::Hash(UserName { name }) => return print(&format!("{name}:{}\n", read_hash()?)),
    };
    remote.change(&done, change).await
}

/// The whole file is checked before anything is written.
async fn import(remote: &Remote, file: &Path) -> Outcome {
    let users: Vec<_> = passwords::read_users(file).map_err(Failure::new)?.into_iter().collect();
    let mut unanswered = Unanswered::new();
    for chunk in chunks(&users, |(name, hash)| 2 * name.len() + hash.len()) {
        unanswered = remote.call(Control::CHANGE, &Change::ImportUsers(chunk.to_vec())).await?;
    }
    remote.confirm(
        &format!("imported {} user{}", users.len(), if users.len() == 1 { "" } else { "s" }),
        &unanswered,
    )
}

fn read_hash() -> Outcome<String> {
    let line = read_line().context("cannot read the password")?;
    let password = line.strip_suffix(b"\r\n").or(line.strip_suffix(b"\n")).unwrap_or(&line);
    if !(1..=PASSWORD_BYTES_MAX).contains(&password.len()) {
        return Err(Failure::new(format!(
            "the first line of stdin must be a password of 1 to {PASSWORD_BYTES_MAX} bytes"
        )));
    }
    hashes::hash(password).map_err(Failure::new)
}

fn read_line() -> std::io::Result<Vec<u8>> {
    let (stdin, mut line) = (std::io::stdin(), Vec::new());
    if stdin.is_terminal() {
        let terminal = console::Term::stderr();
        terminal.write_str("password: ")?;
        return terminal.read_secure_line().map(String::into_bytes);
    }
    stdin.lock().take(PASSWORD_BYTES_MAX as u64 + 2).read_until(b'\n', &mut line)?;
    Ok(line)
}
