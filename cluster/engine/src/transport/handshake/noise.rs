//! The key agreement: Noise `NNpsk0`, in which the cluster's secret is the pre-shared key.
//!
//! Each side proves that it has the secret by the first message it sends, and both get keys that only this connection
//! has: a secret that leaks later does not open recorded connections.

use std::sync::{Arc, RwLock};

use snow::params::NoiseParams;
use snow::resolvers::{DefaultResolver, FallbackResolver, RingResolver};
use snow::{Builder, HandshakeState};

use crate::base::simulation;
use crate::transport::Secret;
use crate::transport::wire::record::Protection;

/// Persistent: belongs to the protocol version.
const PATTERN: &str = "Noise_NNpsk0_25519_AESGCM_BLAKE2s";

/// The size of both messages: an ephemeral key and an authentication tag.
pub(crate) const MESSAGE_BYTES: usize = 48;

/// A message of the key agreement.
pub(crate) type Message = [u8; MESSAGE_BYTES];

/// The dialer's half of a key agreement that waits for its answer.
pub(crate) struct Initiator(HandshakeState);

/// Starts a key agreement as the dialer. `prologue` is what both sides have said before; a changed bit of it makes
/// the agreement fail.
pub(crate) fn offer(secret: &Secret, prologue: &[u8]) -> Result<(Initiator, Message), snow::Error> {
    let mut state = builder(secret, prologue)?.build_initiator()?;
    let mut message = [0; MESSAGE_BYTES];
    state.write_message(&[], &mut message)?;
    Ok((Initiator(state), message))
}

impl Initiator {
    /// Ends the agreement with the listener's answer; fails when the listener has another secret.
    pub(crate) fn conclude(mut self, answer: &Message) -> Result<Protection, snow::Error> {
        self.0.read_message(answer, &mut [])?;
        protection(self.0)
    }
}

/// Answers a key agreement as the listener; fails when the dialer has another secret.
pub(crate) fn answer(
    secret: &Secret,
    prologue: &[u8],
    offer: &Message,
) -> Result<(Message, Protection), snow::Error> {
    let mut state = builder(secret, prologue)?.build_responder()?;
    state.read_message(offer, &mut [])?;
    let mut message = [0; MESSAGE_BYTES];
    state.write_message(&[], &mut message)?;
    Ok((message, protection(state)?))
}

fn builder<'a>(secret: &'a Secret, prologue: &'a [u8]) -> Result<Builder<'a>, snow::Error> {
    let params: NoiseParams = PATTERN.parse()?;
    let resolver = FallbackResolver::new(Box::new(RingResolver), Box::new(DefaultResolver));
    let builder =
        Builder::with_resolver(params, Box::new(resolver)).psk(0, secret.bytes())?.prologue(prologue)?;
    // A simulated run must send the same bytes each time, and has no real socket.
    Ok(if simulation::is_running() {
        builder.fixed_ephemeral_key_for_testing_only(secret.bytes())
    } else {
        builder
    })
}

fn protection(state: HandshakeState) -> Result<Protection, snow::Error> {
    Ok(Protection(Arc::new(RwLock::new(state.into_stateless_transport_mode()?))))
}

/// The keys of both ends of a new connection: the dialer's, and the listener's.
#[cfg(any(test, feature = "test-hooks"))]
pub(crate) fn key_pair() -> (Protection, Protection) {
    let secret = Secret::generate().expect("the system has random numbers");
    let (dialer, message) = offer(&secret, b"").expect("the pattern is valid");
    let (message, listener) = answer(&secret, b"", &message).expect("the secret is the same");
    (dialer.conclude(&message).expect("the answer is genuine"), listener)
}
