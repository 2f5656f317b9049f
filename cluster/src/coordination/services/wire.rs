//! The messages of the services lane. Wire format: add, never change or reuse.
//!
//! ```text
//! body | header | length of the header (4 bytes, little-endian)
//! ```
//!
//! The header comes last, so that an encoded body needs no copy.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tabularaft_engine::base::payload;
use tabularaft_engine::transport::wire::confirmed;
use tabularaft_store::Incarnation;

use crate::coordination::error::CallError;
use crate::coordination::registry::limits::check_name;

const VERSION: u8 = 1;
const NAME: &str = "service";
const TRACE_BYTES_MAX: usize = 1_024;
/// The largest body that a service may allow.
pub(crate) const BODY_BYTES_MAX: usize = 128 << 20;

/// An error whose remote value is still encoded.
pub(crate) type RawError = CallError<Bytes>;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct RequestHeader {
    pub(crate) service: Arc<str>,
    pub(crate) subject: RequestSubject,
    pub(crate) instance: Option<Instance>,
    /// What is left of the caller's time.
    pub(crate) timeout: Duration,
    pub(crate) trace: Option<Arc<str>>,
    /// The same on all connections that one process makes to one address, one after the other.
    pub(crate) link: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum RequestSubject {
    /// Without a version it is the newest one.
    Method {
        name: Cow<'static, str>,
        version: Option<u32>,
        encoding: Encoding,
        wants_reply: bool,
    },
    /// Whether the service is there.
    Ping,
    Describe,
}

/// One registration in one incarnation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Instance {
    pub(crate) incarnation: Incarnation,
    pub(crate) registration: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ReplyHeader {
    pub(crate) error: Option<RawError>,
    /// The time at the service, which the caller subtracts to get the round trip.
    pub(crate) took: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Encoding {
    Cbor,
    Json,
}

impl Encoding {
    pub(crate) fn encode(self, value: &(impl Serialize + ?Sized)) -> Result<Vec<u8>, String> {
        match self {
            Self::Cbor => payload::encode(value),
            Self::Json => serde_json::to_vec(value).map_err(|error| error.to_string()),
        }
    }

    pub(crate) fn decode<T: DeserializeOwned>(self, bytes: &[u8]) -> Result<T, String> {
        match self {
            Self::Cbor => payload::decode(bytes),
            Self::Json => serde_json::from_slice(bytes).map_err(|error| error.to_string()),
        }
    }
}

/// Both sides check the texts of a header: a mailbox counts only bodies.
pub(crate) fn check(service: &str, subject: &RequestSubject, trace: Option<&str>) -> Result<(), String> {
    check_name("service", service)?;
    if let RequestSubject::Method { name, .. } = subject {
        check_name("method", name)?;
    }
    tabularaft_engine::base::text::in_range(
        "the length of the trace context",
        trace.map_or(0, str::len),
        0,
        TRACE_BYTES_MAX,
    )
}

/// A message, in the buffer of its body.
pub(crate) fn join(mut body: Vec<u8>, header: &impl Serialize) -> Bytes {
    let header =
        confirmed::encode(VERSION, NAME, header).expect("a header has no sequence of unknown length");
    let length = (header.len() as u32).to_le_bytes();
    body.reserve_exact(header.len() + length.len());
    body.extend(header);
    body.extend(length);
    body.into()
}

/// The header and the body of a message.
pub(crate) fn split<H: DeserializeOwned>(message: &Bytes) -> Result<(H, Bytes), String> {
    let parts = message.split_last_chunk().and_then(|(rest, length)| {
        rest.split_at_checked(rest.len().checked_sub(u32::from_le_bytes(*length) as usize)?)
    });
    let (body, header) = parts.ok_or("it has no header")?;
    let header = confirmed::decode(VERSION, |_| NAME, header).map_err(|error| error.to_string())?;
    Ok((header, message.slice(..body.len())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_has_its_bytes_and_one_that_is_cut_is_refused() {
        let subject = RequestSubject::Method {
            name: "get".into(),
            version: Some(2),
            encoding: Encoding::Json,
            wants_reply: true,
        };
        let instance = Some(Instance { incarnation: Incarnation { node: 3, start: 4 }, registration: 5 });
        let header = RequestHeader {
            service: "db".into(),
            subject,
            instance,
            timeout: Duration::from_secs(6),
            trace: None,
            link: 7,
        };
        let message = join(b"body".to_vec(), &header);
        assert_eq!(
            message[..message.len() - 8],
            b"body\x01\x07service\x02db\0\x03get\x01\x02\x01\x01\x01\x03\x04\x05\x06\0\0\x07"[..]
        );
        assert_eq!(split::<RequestHeader>(&message).unwrap().1, "body");
        assert!((0..message.len()).all(|end| split::<RequestHeader>(&message.slice(..end)).is_err()));
    }
}
