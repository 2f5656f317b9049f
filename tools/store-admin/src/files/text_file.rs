//! Small handwritten files: settings and definitions.

use std::path::Path;

use tabularaft::internal::text_file;

use crate::failure::{Context, Outcome};

const BYTES_MAX: u64 = 16 << 20;

/// Reads a file, or stdin if it is `-`.
pub(crate) fn read(path: &Path) -> Outcome<String> {
    let read = match path == Path::new("-") {
        true => text_file::read(std::io::stdin(), BYTES_MAX),
        false => text_file::read_path(path, BYTES_MAX),
    };
    read.context(format_args!("cannot read {}", path.display()))
}
