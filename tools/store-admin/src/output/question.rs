//! The question before a command deletes data, and the remarks beside its output.

use std::io::{self, IsTerminal as _, Write as _};

use super::escape::escaped;
use crate::args::YesFlag;
use crate::failure::{Context, Failure, Outcome};

/// Asks if a person is at the terminal. A command whose input or output is redirected belongs to a script, and continues.
pub(crate) fn confirm(confirmed: YesFlag, question: &str) -> Outcome {
    if confirmed.yes || !can_ask() {
        return Ok(());
    }
    let mut answer = String::new();
    let asked = write!(io::stderr(), "{} [y/N] ", escaped(question));
    asked
        .and_then(|()| io::stdin().read_line(&mut answer))
        .context("cannot ask on the terminal; give --yes")?;
    match answer.trim().to_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(Failure::new("not confirmed; nothing was changed")),
    }
}

/// Whether a person is at the terminal.
pub(crate) fn can_ask() -> bool {
    io::stdin().is_terminal() && io::stdout().is_terminal() && io::stderr().is_terminal()
}

/// Prints a note to stderr.
pub(crate) fn note(text: &str) {
    // Without stderr there is nobody to tell.
    let _ = writeln!(io::stderr(), "note: {}", escaped(text));
}

/// Prints a warning to stderr.
pub(crate) fn warn(text: &str) {
    // Without stderr there is nobody to warn.
    let _ = writeln!(io::stderr(), "warning: {}", escaped(text));
}
