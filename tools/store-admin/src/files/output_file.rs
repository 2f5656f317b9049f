//! Files that commands write. Each gets its name when it is complete, so that a partial file is never mistaken for
//! a complete one, and an existing file is replaced only on request.

use std::fs::File;
use std::io::{self, BufWriter, IsTerminal as _, Write};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use crate::failure::{Context, Failure, Outcome};
use crate::output::escaped;
use crate::system;

/// A dump writes a file in pieces of this size.
const FILE_BUFFER_BYTES: usize = 256 << 10;

/// The destination of a command's lines.
pub(crate) enum OutputFile {
    Stdout(BufWriter<io::Stdout>),
    /// Gets control characters as escapes.
    Terminal(Box<Self>),
    /// A pipe or device, which cannot be replaced.
    InPlace(BufWriter<File>, PathBuf),
    /// Dropping it before it is complete deletes the file.
    File {
        out: BufWriter<NamedTempFile>,
        path: PathBuf,
        overwrite: bool,
    },
}

/// Refuses a directory, and a file that exists unless it is to be overwritten.
pub(crate) fn check_free(path: &Path, overwrite: bool) -> Outcome {
    system::check_usable(path)?;

    let refuse = |why: &str| Err(Failure::new(format_args!("{} {why}", path.display())));
    match path.metadata() {
        Ok(metadata) if metadata.is_dir() => refuse("is a directory: name a file in it"),
        Ok(metadata) if metadata.is_file() && !overwrite => {
            refuse("exists and is not overwritten: name another file, or give --overwrite")
        }
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error).context(cannot_write(path)),
        _ => Ok(()),
    }
}

impl OutputFile {
    /// A new file, an existing pipe or device, or stdout if the path is `-`.
    pub(crate) fn open(path: &Path, overwrite: bool) -> Outcome<Self> {
        if path == Path::new("-") {
            return Ok(Self::Stdout(BufWriter::new(io::stdout())).escaping_if(io::stdout().is_terminal()));
        }
        check_free(path, overwrite)?;
        if path.metadata().is_ok_and(|metadata| !metadata.is_file()) {
            let file = File::options().write(true).open(path).context(cannot_write(path))?;
            let is_terminal = file.is_terminal();
            return Ok(Self::InPlace(BufWriter::new(file), path.into()).escaping_if(is_terminal));
        }
        let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
        // Only its owner may read it; the permissions stay when it gets its name.
        let file = tempfile::Builder::new().suffix(".part").tempfile_in(dir);
        let file = file.map_err(|error| cause(&error)).context(cannot_write(path))?;
        let out = BufWriter::with_capacity(FILE_BUFFER_BYTES, file);
        Ok(Self::File { out, path: path.into(), overwrite })
    }

    fn escaping_if(self, is_terminal: bool) -> Self {
        if is_terminal { Self::Terminal(Box::new(self)) } else { self }
    }

    pub(crate) fn write_line(&mut self, line: &str) -> Outcome {
        match self {
            // A row of CSV ends with a carriage return.
            Self::Terminal(out) => out.write_line(&escaped(line.strip_suffix('\r').unwrap_or(line))),
            Self::Stdout(out) => writeln!(out, "{line}").map_err(|error| Failure::on_stdout(&error)),
            Self::InPlace(out, path) => writeln!(out, "{line}").context(cannot_write(path)),
            Self::File { out, path, .. } => {
                writeln!(out, "{line}").map_err(|error| cause(&error)).context(cannot_write(path))
            }
        }
    }

    /// Gives the file its name.
    pub(crate) fn finish(self) -> Outcome {
        match self {
            Self::Terminal(out) => out.finish(),
            Self::Stdout(mut out) => out.flush().map_err(|error| Failure::on_stdout(&error)),
            Self::InPlace(mut out, path) => out.flush().context(cannot_write(&path)),
            Self::File { out, path, overwrite } => {
                let written = out.into_inner().map_err(io::IntoInnerError::into_error).and_then(|file| {
                    file.as_file().sync_all()?;
                    let named = if overwrite { file.persist(&path) } else { file.persist_noclobber(&path) };
                    named.map(drop).map_err(|failed| failed.error)
                });
                written.map_err(|error| cause(&error)).context(cannot_write(&path))
            }
        }
    }
}

fn cannot_write(path: &Path) -> String {
    format!("cannot write {}", path.display())
}

/// The error of the operating system, without the temporary name of the file.
fn cause(error: &io::Error) -> io::Error {
    error.raw_os_error().map_or_else(|| io::Error::other(error.to_string()), io::Error::from_raw_os_error)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    fn refusal<T>(outcome: Outcome<T>) -> String {
        outcome.err().expect("it is refused").message().to_owned()
    }

    #[test]
    fn a_file_has_its_name_only_when_it_is_complete_and_is_for_its_owner_alone() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("t.ndjson");
        for text in ["old\n", "new\n"] {
            let mut file = OutputFile::open(&path, true).unwrap();
            file.write_line(text.trim_end()).unwrap();
            assert_ne!(std::fs::read_to_string(&path).unwrap_or_default(), text);
            file.finish().unwrap();
            assert_eq!(std::fs::read_to_string(&path).unwrap(), text);
        }
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_file_that_was_given_up_leaves_nothing_behind() {
        let dir = tempfile::tempdir().unwrap();
        let mut file = OutputFile::open(&dir.path().join("t.ndjson"), false).unwrap();
        file.write_line("half").unwrap();
        drop(file);
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }

    #[test]
    fn what_is_there_is_not_overwritten_unasked_also_if_it_came_meanwhile() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("t.ndjson");
        let mut file = OutputFile::open(&path, false).unwrap();
        file.write_line("late").unwrap();
        std::fs::write(&path, "first").unwrap();
        assert!(refusal(file.finish()).contains("t.ndjson"));
        let why = refusal(OutputFile::open(&path, false));
        assert!(why.contains("t.ndjson exists") && why.contains("--overwrite"), "{why}");
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "first");
        assert!(refusal(OutputFile::open(dir.path(), true)).contains("is a directory"));
    }

    #[test]
    fn a_file_that_cannot_be_made_is_named() {
        let why = refusal(OutputFile::open(Path::new("/nonexistent/t.ndjson"), false));
        assert!(why.starts_with("cannot write /nonexistent/t.ndjson: No such file"), "{why}");
    }
}
