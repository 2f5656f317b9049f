//! Records: how plain bytes are sent, encrypted and authenticated.
//!
//! Persistent: the layout belongs to the protocol version.
//!
//! ```text
//! body length u16 LE | body: Noise ciphertext and tag
//! ```
//!
//! Records and frames have separate boundaries: a record may hold many small frames, and a frame may continue in
//! the next record. The length is not authenticated, but a changed one makes the tag of the record fail. Records
//! are numbered (the Noise nonce), so none can be left out, repeated or moved unnoticed.

use std::sync::{Arc, RwLock};

use bytes::{Buf, BytesMut};
use snow::StatelessTransportState;

use crate::transport::Closed;

/// The limit of the Noise protocol for one message.
const BODY_BYTES_MAX: usize = 65_535;
const LENGTH_BYTES: usize = 2;
const NOISE_TAG_BYTES: usize = 16;

/// After this many records a direction gets its next key, by Noise's `Rekey`. That is at most 256 MiB; TLS allows an
/// AES-GCM key about 360 GiB (RFC 8446, 5.5).
const RECORDS_PER_KEY: u64 = 4_096;
const NOT_POISONED: &str = "replacing a key does not panic";

/// The keys that only this connection has. One sealer and one opener share them, and each replaces the key of its own direction.
#[derive(Clone)]
pub(crate) struct Protection(pub(crate) Arc<RwLock<StatelessTransportState>>);

/// Turns plain bytes into records.
pub(crate) struct Sealer {
    protection: Protection,
    /// The number of the next record; each is used once.
    number: u64,
}

impl Sealer {
    pub(crate) fn new(protection: Protection) -> Self {
        Self { protection, number: 0 }
    }

    /// How many plain bytes fit into one record.
    pub(crate) fn capacity(&self) -> usize {
        BODY_BYTES_MAX - NOISE_TAG_BYTES
    }

    /// Appends one record with `plain` (at most [`Self::capacity`] bytes) to `out`.
    pub(crate) fn seal(&mut self, plain: &[u8], out: &mut Vec<u8>) {
        let body_bytes = plain.len() + NOISE_TAG_BYTES;
        let length = u16::try_from(body_bytes).expect("callers seal at most `capacity` bytes");
        out.extend_from_slice(&length.to_le_bytes());
        let noise = &self.protection.0;
        let start = out.len();
        out.resize(start + body_bytes, 0);
        let (_, body) = out.split_at_mut(start);
        noise
            .read()
            .expect(NOT_POISONED)
            .write_message(self.number, plain, body)
            .expect("the record has its size, and u64 numbers suffice");
        if is_last_of_key(self.number) {
            noise.write().expect(NOT_POISONED).rekey_outgoing();
        }

        self.number += 1;
    }
}

/// Turns records back into plain bytes.
pub(crate) struct Opener {
    protection: Protection,
    number: u64,
}

impl Opener {
    pub(crate) fn new(protection: Protection) -> Self {
        Self { protection, number: 0 }
    }

    /// Moves all whole records out of `sealed` and appends what they hold to `plain`.
    ///
    /// # Errors
    ///
    /// [`Closed::Damaged`] when a record was changed on the way; the connection cannot continue.
    pub(crate) fn open(&mut self, sealed: &mut BytesMut, plain: &mut BytesMut) -> Result<(), Closed> {
        while let Some(length) = sealed.first_chunk::<LENGTH_BYTES>() {
            let body_bytes = usize::from(u16::from_le_bytes(*length));
            let Some(body) = sealed.get(LENGTH_BYTES..LENGTH_BYTES + body_bytes) else {
                break;
            };
            self.open_one(body, plain)?;
            sealed.advance(LENGTH_BYTES + body_bytes);
        }
        Ok(())
    }

    fn open_one(&mut self, body: &[u8], plain: &mut BytesMut) -> Result<(), Closed> {
        let plain_bytes = body
            .len()
            .checked_sub(NOISE_TAG_BYTES)
            .ok_or(Closed::Damaged { what: "a record is shorter than its own tag" })?;
        let noise = &self.protection.0;
        let start = plain.len();
        // Without room for the tag snow allocates a buffer, and copies once more.
        plain.resize(start + body.len(), 0);
        let (_, into) = plain.split_at_mut(start);
        noise
            .read()
            .expect(NOT_POISONED)
            .read_message(self.number, body, into)
            .map_err(|_| Closed::Damaged { what: "a record does not decrypt" })?;
        plain.truncate(start + plain_bytes);
        if is_last_of_key(self.number) {
            noise.write().expect(NOT_POISONED).rekey_incoming();
        }

        self.number += 1;
        Ok(())
    }
}

fn is_last_of_key(number: u64) -> bool {
    number % RECORDS_PER_KEY == RECORDS_PER_KEY - 1
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::Secret;
    use crate::transport::handshake::noise;

    #[test]
    fn each_direction_replaces_its_key_after_4096_records() {
        let secret = Secret::generate().unwrap();
        let (initiator, offer) = noise::offer(&secret, b"").unwrap();
        let (answer, listener) = noise::answer(&secret, b"", &offer).unwrap();
        let dialer = initiator.conclude(&answer).unwrap();
        for (from, to) in [(&dialer, &listener), (&listener, &dialer)] {
            let (mut sealer, mut opener) = (Sealer::new(from.clone()), Opener::new(to.clone()));
            let mut changes = Vec::new();
            for number in 0..9_000 {
                let (mut record, mut plain) = (Vec::new(), BytesMut::new());
                sealer.seal(b"text", &mut record);
                opener.open(&mut record.as_slice().into(), &mut plain).unwrap();
                assert_eq!(plain, "text");
                // It opens a second time unless its key is gone.
                let mut again = Opener { protection: to.clone(), number };
                changes
                    .extend(again.open(&mut record.as_slice().into(), &mut plain).is_err().then_some(number));
            }
            assert_eq!(changes, [4_095, 8_191]);
        }
    }
}
