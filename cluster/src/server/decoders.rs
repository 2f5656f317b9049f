//! Entry points for the fuzzer: everything that this crate decodes from foreign bytes and that is not public
//! itself. Each accepts any bytes; a value that it decodes must be encoded as the same value again.

use serde::Serialize;
use serde::de::DeserializeOwned;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::transfer::{BulkAnswer, BulkCall};
use tabularaft_engine::{raft, transport};

use crate::admin::protocol::{AdminReply, AdminRequest};
use crate::coordination::services::wire::{ReplyHeader, RequestHeader};

/// What arrives on a connection after the handshake: records, and frames in them.
pub fn connection(bytes: &[u8]) {
    transport::decode_connection(bytes);
}

/// The messages of two nodes before they are authenticated: preamble, hello, acceptance, refusals.
pub fn handshake(bytes: &[u8]) {
    transport::decode_handshake(bytes);
}

/// A request on the calls lane: its content, since no fuzzer finds the checksum that must follow it.
pub fn call(bytes: &[u8]) {
    assert!(Call::decode(bytes).is_err(), "bytes that no node has made are no request");
    again::<Call>(bytes);
    crate::remote::message::decode_any(bytes);
}

/// A request of a typed client with a token: its decoding, and the validation of its layouts, keys and records.
pub fn client_request(bytes: &[u8]) {
    crate::remote::tunnel::fuzz(bytes);
}

/// The answer to a request on the calls lane.
pub fn answer(bytes: &[u8]) {
    again::<Answer>(bytes);
}

/// A request or a reply on the services lane.
pub fn service_message(bytes: &[u8]) {
    let _ = crate::coordination::services::wire::split::<RequestHeader>(&bytes.to_vec().into());
    again::<RequestHeader>(bytes);
    again::<ReplyHeader>(bytes);
}

/// A request on the bulk lane.
pub fn bulk_call(bytes: &[u8]) {
    again::<BulkCall>(bytes);
}

/// The answer to one.
pub fn bulk_answer(bytes: &[u8]) {
    again::<BulkAnswer>(bytes);
}

/// Administrative requests and replies. Of a request, the content after the first byte, for the same reason as in
/// [`call`].
pub fn admin(bytes: &[u8]) {
    let request = AdminRequest::decode(bytes);
    assert!(request.is_err(), "bytes that no administrator has sent are a request: {request:?}");
    let content = bytes.get(1..).unwrap_or_default();
    if let Ok(request) = postcard::from_bytes::<AdminRequest>(content) {
        assert_eq!(AdminRequest::decode(&request.encode()), Ok(request), "a request says the same again");
    }
    let answer = AdminReply::decode(bytes);
    if answer.is_ok() {
        assert_eq!(AdminReply::decode(&AdminReply::encode(&answer)), answer, "a reply says the same again");
    }
}

/// A message of Raft, or the answer to one.
pub fn raft_message(bytes: &[u8]) {
    raft::decode_message(bytes);
}

/// A log entry as Raft reads it back.
pub fn raft_entry(bytes: &[u8]) {
    raft::decode_entry(bytes);
}

/// Decodes, and if that works encodes, decodes and encodes again: the two encodings must be equal.
fn again<T: Serialize + DeserializeOwned>(bytes: &[u8]) {
    let Ok(value) = postcard::from_bytes::<T>(bytes) else { return };
    let written = postcard::to_stdvec(&value).expect("what was decoded can be encoded");
    let reread: T = postcard::from_bytes(&written).expect("what was just encoded can be decoded");
    assert_eq!(
        postcard::to_stdvec(&reread).ok(),
        Some(written),
        "a message says the same once it is written again"
    );
}
