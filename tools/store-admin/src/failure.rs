//! How a command reports a failure: one message on stderr and exit code 1, or 2 for wrong usage.

use std::error::Error;
use std::fmt::Display;
use std::io;
use std::process::ExitCode;

use tabularaft::admin::AdminError;
use tabularaft_shards::ShardError;

use crate::log_output::end_log;
use crate::output::escaped;

/// What the command prints after `error: `.
#[derive(Debug)]
pub enum Failure {
    /// A message.
    Said(String),
    /// The command line contradicts itself: exit code 2.
    Usage(String),
    /// The reader closed our stdout. That is not a failure.
    BrokenPipe,
}

/// What a command returns.
pub type Outcome<T = ()> = Result<T, Failure>;

impl Failure {
    /// A failure with this message; line breaks in it become spaces, and other control characters are escaped.
    pub fn new(message: impl Display) -> Self {
        Self::Said(one_line(&message.to_string()))
    }

    /// As [`Failure::new`], with an indented line for each item.
    pub(crate) fn with_items(message: impl Display, items: &[String]) -> Self {
        let items = items.iter().map(|item| format!("\n  {}", one_line(item)));
        Self::Said(items.fold(one_line(&message.to_string()), |text, item| text + &item))
    }

    /// Wrong usage that only the whole command line reveals.
    pub fn usage(message: impl Display) -> Self {
        Self::Usage(one_line(&message.to_string()))
    }

    /// A failure for this error and its causes.
    pub(crate) fn of(error: &dyn Error) -> Self {
        let mut message = error.to_string();
        let mut cause = error.source();
        while let Some(error) = cause {
            let text = error.to_string();
            // Some errors include their cause in the message.
            if !message.contains(&text) {
                message.push_str(": ");
                message.push_str(&text);
            }
            cause = error.source();
        }
        Self::new(message)
    }

    /// The message.
    pub fn message(&self) -> &str {
        match self {
            Self::Said(message) | Self::Usage(message) => message,
            Self::BrokenPipe => "the reader of the output has closed it",
        }
    }

    /// A failure to write the output to stdout.
    pub fn on_stdout(error: &io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Self::BrokenPipe,
            _ => Self::new(format_args!("cannot write to stdout: {error}")),
        }
    }
}

impl From<AdminError> for Failure {
    fn from(error: AdminError) -> Self {
        Self::new(error)
    }
}

/// Prints the `error:` line of a failure, and returns the exit code.
pub fn exit_code(outcome: Outcome) -> ExitCode {
    let failure = match outcome {
        Ok(()) | Err(Failure::BrokenPipe) => {
            end_log("");
            return ExitCode::SUCCESS;
        }
        Err(failure) => failure,
    };
    end_log(&format!("error: {}\n", failure.message()));
    match failure {
        Failure::Usage(_) => ExitCode::from(2),
        _ => ExitCode::FAILURE,
    }
}

/// Prefixes an error with `what`.
pub trait Context<T> {
    /// `what: error`
    fn context(self, what: impl Display) -> Outcome<T>;
}

impl<T, E: Display> Context<T> for Result<T, E> {
    fn context(self, what: impl Display) -> Outcome<T> {
        self.map_err(|error| Failure::new(format_args!("{what}: {error}")))
    }
}

fn one_line(text: &str) -> String {
    escaped(&text.lines().map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join(" "))
}

impl From<ShardError> for Failure {
    fn from(error: ShardError) -> Self {
        Self::new(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_one_line() {
        let Failure::Said(message) = Failure::new("first\n  second\n\nthird\n") else { panic!("said") };
        assert_eq!(message, "first second third");
    }

    #[derive(Debug)]
    struct Caused {
        message: &'static str,
        cause: io::Error,
    }

    impl std::fmt::Display for Caused {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str(self.message)
        }
    }

    impl Error for Caused {
        fn source(&self) -> Option<&(dyn Error + 'static)> {
            Some(&self.cause)
        }
    }

    #[test]
    fn a_cause_is_shown_once() {
        for message in ["cannot open", "cannot open: no disc"] {
            let error = Caused { message, cause: io::Error::other("no disc") };
            let Failure::Said(said) = Failure::of(&error) else { panic!("said") };
            assert_eq!(said, "cannot open: no disc");
        }
    }

    #[test]
    fn a_reader_that_went_away_is_no_failure() {
        let error = io::Error::from(io::ErrorKind::BrokenPipe);
        assert!(matches!(Failure::on_stdout(&error), Failure::BrokenPipe));
    }
}
