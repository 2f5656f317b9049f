//! The limits of names and metadata.

use tabularaft_engine::system::records::Metadata;
use tabularaft_schema::TableName;

const NAME_BYTES_MAX: usize = 255;
const METADATA_BYTES_MAX: usize = 4_096;

/// Checks the name of a service, a method, a lock or the like.
pub(crate) fn check_name(what: &str, name: &str) -> Result<(), String> {
    if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
        return Err(format!(
            "the name of the {what} has {} bytes, it must have 1 to {NAME_BYTES_MAX}",
            name.len()
        ));
    }
    if name.contains(char::is_control) || name.starts_with(TableName::RESERVED_PREFIX) {
        return Err(format!(
            "the name of the {what} {name:?} must have no control characters, and not begin with {}",
            TableName::RESERVED_PREFIX
        ));
    }
    Ok(())
}

pub(crate) fn check_metadata(of: &str, metadata: &Metadata) -> Result<(), String> {
    match metadata.iter().map(|(key, value)| key.len() + value.len()).sum() {
        ..=METADATA_BYTES_MAX => Ok(()),
        bytes => Err(format!("the metadata of {of} has {bytes} bytes, the limit is {METADATA_BYTES_MAX}")),
    }
}
