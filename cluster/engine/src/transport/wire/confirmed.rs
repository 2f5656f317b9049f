//! Requests that carry their version, their name and a confirmation.
//!
//! The secret authenticates the sender, but does not prove that a request is intended: without these fields, four
//! random bytes are the removal of a member.
//!
//! ```text
//! version (1 byte) | length of the name (1 byte) | name | postcard | CRC-32C of all before (4 bytes, little-endian)
//! ```

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::base::encoding::USUAL_MESSAGE_BYTES;

const CONFIRMATION_BYTES: usize = 4;

/// Why bytes are not a valid request. No part of them is carried out.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unconfirmed {
    #[error("it is empty")]
    Empty,
    #[error("it has version {found}, but this side speaks version {known}")]
    Version { found: u8, known: u8 },
    #[error("its confirmation does not match its content")]
    Confirmation,
    #[error("this side does not understand it ({0})")]
    Content(String),
}

pub fn encode(version: u8, name: &str, request: &impl Serialize) -> Result<Vec<u8>, postcard::Error> {
    let mut bytes = Vec::with_capacity(USUAL_MESSAGE_BYTES);
    bytes.extend([version, u8::try_from(name.len()).unwrap_or(u8::MAX)]);
    bytes.extend(name.bytes().take(usize::from(u8::MAX)));
    let mut bytes = postcard::to_io(request, bytes)?;
    bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
    Ok(bytes)
}

/// Reads a request, of which `name` gives the name that it must carry.
pub fn decode<T: DeserializeOwned>(
    version: u8,
    name: impl FnOnce(&T) -> &str,
    bytes: &[u8],
) -> Result<T, Unconfirmed> {
    let found = *bytes.first().ok_or(Unconfirmed::Empty)?;
    if found != version {
        return Err(Unconfirmed::Version { found, known: version });
    }
    let (confirmed, confirmation) =
        bytes.split_last_chunk::<CONFIRMATION_BYTES>().ok_or(Unconfirmed::Confirmation)?;
    if crc32c::crc32c(confirmed) != u32::from_le_bytes(*confirmation) {
        return Err(Unconfirmed::Confirmation);
    }
    let content = |why: &dyn std::fmt::Display| Unconfirmed::Content(why.to_string());
    let named = confirmed.get(1..).and_then(|rest| rest.split_first());
    let named = named.and_then(|(length, rest)| rest.split_at_checked(usize::from(*length)));
    let (carried, body) = named.ok_or_else(|| content(&"it has no name"))?;
    let (request, rest) = postcard::take_from_bytes::<T>(body).map_err(|error| content(&error))?;
    if !rest.is_empty() {
        return Err(content(&format_args!("{} bytes too many", rest.len())));
    }
    match name(&request).as_bytes() == carried {
        true => Ok(request),
        false => Err(content(&format_args!("it is called {}", String::from_utf8_lossy(carried)))),
    }
}
