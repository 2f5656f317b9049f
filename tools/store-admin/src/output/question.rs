//! The question before a command deletes data, and the remarks beside its output.

use std::io::{self, IsTerminal as _, Write as _};

use super::escape::escaped;
use crate::args::Consent;
use crate::failure::{Context, Failure, Outcome};

/// Succeeds if the operator accepts the loss, which is one or more sentences. Only a person at a terminal is asked.
pub(crate) fn confirm(consent: Consent, loss: &str) -> Outcome {
    match consent {
        Consent::Given => return Ok(()),
        Consent::ToAsk if io::stdin().is_terminal() && io::stderr().is_terminal() => {}
        Consent::ToAsk | Consent::NotNeeded | Consent::ByOwnFlag => {
            return Err(Failure::new(format_args!("nothing was changed, because this needs --yes: {loss}")));
        }
    }
    let mut answer = String::new();
    let asked = write!(io::stderr(), "{} Continue? [y/N] ", escaped(loss));
    asked
        .and_then(|()| io::stdin().read_line(&mut answer))
        .context("cannot ask on the terminal; give --yes")?;
    match answer.trim().to_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(Failure::new("not confirmed; nothing was changed")),
    }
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
