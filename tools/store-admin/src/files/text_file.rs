//! Opens each file that a user has saved, as text.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

pub(crate) use tabularaft::internal::text_file::Encoding;
use tabularaft::internal::text_file::{self, NotText};

use crate::failure::{Context, Failure, Outcome};

pub(crate) const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The limit of settings and definitions.
const BYTES_MAX: u64 = 16 << 20;
const BUFFER_BYTES: usize = 256 << 10;

/// A file, or stdin, in UTF-8. Its reader finds the bytes that are no text.
pub(crate) struct TextInput {
    pub(crate) text: Box<dyn BufRead + Send>,
    /// Of the file as it is saved; 0 if its length is not known.
    pub(crate) bytes_total: u64,
    pub(crate) bytes_read: Arc<AtomicU64>,
}

impl TextInput {
    /// Opens a file, or stdin if it is `-`.
    pub(crate) fn open(path: &Path, encoding: Option<&'static Encoding>) -> Outcome<Self> {
        if path == Path::new("-") {
            return Ok(Self::of(io::stdin(), encoding));
        }
        let file = File::open(path).context(format_args!("cannot read {}", path.display()))?;
        let metadata = file.metadata().context(format_args!("cannot read {}", path.display()))?;
        if metadata.is_dir() {
            return Err(Failure::new(format_args!("{} is a directory: name a file in it", path.display())));
        }
        Ok(Self { bytes_total: metadata.len(), ..Self::of(file, encoding) })
    }

    pub(crate) fn of(saved: impl Read + Send + 'static, encoding: Option<&'static Encoding>) -> Self {
        let (bytes_read, decoded_from) = (Arc::<AtomicU64>::default(), Arc::new(OnceLock::new()));
        let (counter, saved_as) = (Arc::clone(&bytes_read), Arc::clone(&decoded_from));
        let counted = Inspected(saved, move |bytes: &[u8]| {
            counter.fetch_add(bytes.len() as u64, Ordering::Relaxed);
            let of_mark =
                || Encoding::for_bom(bytes).filter(|(_, length)| *length == 2).map(|(utf_16, _)| utf_16);
            saved_as.get_or_init(|| of_mark().or(encoding));
            Ok(())
        });

        // Where the library decodes, it puts U+FFFD in place of damaged bytes.
        let text =
            Inspected(text_file::decoded(counted, encoding), move |text: &[u8]| match decoded_from.get() {
                Some(Some(encoding)) if text.windows(3).any(|letter| letter == "\u{fffd}".as_bytes()) => {
                    let name = encoding.name();
                    Err(io::Error::other(format!(
                        "it has bytes that are no text in {name}; check its encoding, or save it as UTF-8"
                    )))
                }
                _ => Ok(()),
            });
        Self { text: Box::new(BufReader::with_capacity(BUFFER_BYTES, text)), bytes_total: 0, bytes_read }
    }
}

/// Shows what it reads to a function, which may refuse it.
struct Inspected<R, F>(R, F);

impl<R: Read, F: FnMut(&[u8]) -> io::Result<()>> Read for Inspected<R, F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(buffer)?;
        self.1(buffer.get(..length).unwrap_or_default()).map(|()| length)
    }
}

/// The one message for bytes that are no text.
pub(crate) fn not_text(line: u64) -> String {
    format!("{}; or name its encoding, as in --encoding windows-1252", NotText(line))
}

/// Reads a small file, or stdin if it is `-`.
pub(crate) fn read(path: &Path, encoding: Option<&'static Encoding>) -> Outcome<String> {
    read_up_to(path, encoding, BYTES_MAX)
}

pub(crate) fn read_up_to(
    path: &Path,
    encoding: Option<&'static Encoding>,
    bytes_max: u64,
) -> Outcome<String> {
    let text = text_file::read(TextInput::open(path, encoding)?.text, bytes_max).map_err(|error| {
        error.downcast().map_or_else(|other| other.to_string(), |NotText(line)| not_text(line))
    });
    text.context(format_args!("cannot read {}", shown_name(path)))
}

/// What a message calls the file.
pub(crate) fn shown_name(path: &Path) -> String {
    if path == Path::new("-") { "stdin".to_owned() } else { path.display().to_string() }
}
