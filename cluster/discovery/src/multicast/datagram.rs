//! The bytes of a question and of an answer. Persistent: add, never change or reuse.
//!
//! `TRD`, the version, the kind, a nonce of 16 bytes, the sender's address padded with zeros, a MAC of 32 bytes. All
//! datagrams have one size, so a forged source address amplifies nothing. An answer repeats the question's nonce.

use blake2::Blake2sMac256;
use blake2::digest::{KeyInit as _, Mac as _};

use crate::address::port_of;
use crate::discovery::LocalNode;

pub(super) const DATAGRAM_BYTES: usize = 320;
const SIGNED_BYTES: usize = DATAGRAM_BYTES - 32;
const HEADER: &[u8] = b"TRD\x01";

pub(super) type Nonce = [u8; 16];

#[derive(Clone, Copy)]
pub(super) enum Kind {
    Question = 1,
    Answer = 2,
}

pub(super) fn encode(kind: Kind, nonce: &Nonce, node: &LocalNode) -> Vec<u8> {
    let mut bytes = [HEADER, &[kind as u8], nonce, node.address.as_bytes()].concat();
    bytes.resize(SIGNED_BYTES, 0);
    bytes.extend(mac(&bytes, node).finalize().into_bytes());
    bytes
}

/// The nonce and the sender's address, if the datagram is of this kind and from the cluster of `node`.
pub(super) fn decode<'a>(kind: Kind, bytes: &'a [u8], node: &LocalNode) -> Option<(Nonce, &'a str)> {
    let (signed, tag) = bytes.split_at_checked(SIGNED_BYTES)?;
    let (nonce, address) = signed.strip_prefix(HEADER)?.strip_prefix(&[kind as u8])?.split_first_chunk()?;
    mac(signed, node).verify_slice(tag).ok()?;
    let address = str::from_utf8(address).ok()?.trim_end_matches('\0');
    port_of(address).map(|_| (*nonce, address))
}

/// It covers the cluster's name, because two clusters may share a secret.
fn mac(signed: &[u8], node: &LocalNode) -> Blake2sMac256 {
    Blake2sMac256::new(&node.key.into()).chain_update(signed).chain_update(&node.cluster_name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(address: &str) -> LocalNode {
        LocalNode { cluster_name: "c".into(), name: "n".into(), address: address.into(), key: [1; 32] }
    }

    #[test]
    fn the_format_of_version_one_is_kept() {
        let bytes = encode(Kind::Answer, &[2; 16], &node("h:1"));
        let tag: String = bytes[SIGNED_BYTES..].iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(tag, "476863b1c82c0f63cc58614bb83848282b632aabccc799677a4afa88e4564e57");
    }

    #[test]
    fn the_longest_address_fits_and_every_damage_is_refused() {
        let node = node(&format!("{}:65535", "h".repeat(254)));
        let bytes = encode(Kind::Answer, &[2; 16], &node);
        assert_eq!(decode(Kind::Answer, &bytes, &node), Some(([2; 16], node.address.as_str())));
        assert_eq!(decode(Kind::Question, &bytes, &node), None);
        for at in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[at] ^= 1;
            assert_eq!(decode(Kind::Answer, &damaged, &node), None);
            assert_eq!(decode(Kind::Answer, &bytes[..at], &node), None);
        }
    }
}
