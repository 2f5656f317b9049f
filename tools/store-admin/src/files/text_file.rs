//! Small handwritten files: settings and definitions.

use std::io::Read;
use std::path::Path;

use crate::failure::{Context, Failure, Outcome};

/// Reads a file, or stdin if it is `-`. A byte-order mark is skipped, and another encoding is named in the error.
pub(crate) fn read(path: &Path) -> Outcome<String> {
    let mut bytes = Vec::new();
    let read = match path == Path::new("-") {
        true => std::io::stdin().read_to_end(&mut bytes),
        false => std::fs::File::open(path).and_then(|mut file| file.read_to_end(&mut bytes)),
    };
    read.context(format_args!("cannot read {}", path.display()))?;
    text(bytes).map_err(|why| Failure::new(format_args!("{} {why}", path.display())))
}

fn text(bytes: Vec<u8>) -> Result<String, &'static str> {
    if matches!(bytes.as_slice(), [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0, ..] | [_, 0, ..]) {
        return Err("is in UTF-16: save it as UTF-8");
    }
    let text = String::from_utf8(bytes).map_err(|_| "is not in UTF-8: save it as UTF-8")?;
    Ok(text.strip_prefix('\u{feff}').map(str::to_owned).unwrap_or(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_is_passed_over_and_another_encoding_is_named() {
        assert_eq!(text(b"\xef\xbb\xbfa = 1\r\n".to_vec()).unwrap(), "a = 1\r\n");
        for (bytes, why) in
            [(&b"\xff\xfea\0"[..], "UTF-16"), (b"a\0", "UTF-16"), (b"caf\xe9", "not in UTF-8")]
        {
            assert!(text(bytes.to_vec()).unwrap_err().contains(why), "{bytes:?}");
        }
    }
}
