//! The handshake: dialer and listener authenticate each other, or learn why they cannot talk.
//!
//! ```text
//! dialer                      listener
//!   | preamble  ------------->  |   plain: magic, version, was a secret given?
//!   |  <-------------  preamble |
//!   | step: key offer  ------>  |
//!   |  <------ step: key answer |   or: step: refusal
//!   | Hello frame  ---------->  |   in records from here on
//!   |  <--------  Accepted frame|   or: Refused frame
//! ```
//!
//! The dialer sends its second message without waiting for the listener's preamble, which saves a round trip.
//!
//! Between members, a recollection may follow the `Hello` and the `Accepted` in their frames (`witness.rs`). A further field of
//! those two messages has to travel behind the recollection.
//!
//! Persistent: a step is `tag u8 | length u16 LE | body`; tag 1 is a key message, tag 2 a refusal (postcard).

use std::io;
use std::time::Duration;

use tabularaft_schema::NodeName;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};

use super::hello::Accepted;
use super::noise;
use crate::base::runtime;
use crate::transport::error::HandshakeError;
use crate::transport::listen::newcomers::{Slot, Stage};
use crate::transport::net::socket::{self, Inbound, Stream};
use crate::transport::wire::frame::{Frame, FrameKind};
use crate::transport::wire::preamble::Preamble;
use crate::transport::wire::reader::FrameReader;
use crate::transport::wire::record::{Opener, Protection, Sealer};
use crate::transport::wire::writer::FrameWriter;
use crate::transport::{
    Admission, Closed, ConnectError, Hello, PeerIdentity, Refusal, Role, RolledBack, Seat, Secret,
    TransportConfig,
};

const STEP_KEY: u8 = 1;
const STEP_REFUSAL: u8 = 2;
const STEP_HEADER_BYTES: usize = 3;

/// How long, and for how many bytes, a refused dialer may continue sending before its socket is closed. Closing at
/// once would make the operating system discard the refusal that is on its way.
const LINGER: Duration = Duration::from_secs(1);
const LINGER_BYTES: u64 = 64 * 1024;

/// Both halves of a connection that is past its handshake.
pub(crate) struct Halves {
    pub(crate) reader: FrameReader,
    pub(crate) writer: FrameWriter,
}

impl Halves {
    fn new(stream: Stream, protection: Protection, stall_timeout: Duration) -> Self {
        let (read, write) = stream.into_inner();
        let opener = Opener::new(protection.clone());
        Self {
            reader: FrameReader::new(read, opener, stall_timeout),
            writer: FrameWriter::new(write, Sealer::new(protection)),
        }
    }

    /// From now on the current runtime polls the socket.
    pub(crate) fn on_this_runtime(mut self) -> io::Result<Self> {
        (self.reader.source, self.writer.sink) =
            socket::on_this_runtime(self.reader.source, self.writer.sink)?.into_inner();
        Ok(self)
    }
}

/// A dialer that was admitted.
pub(crate) struct Arrival {
    pub(crate) halves: Halves,
    pub(crate) hello: Hello,
    pub(crate) accepted: Accepted,
    /// The fingerprint of the secret that it has proven.
    pub(crate) proven: String,
    pub(crate) seat: Seat,
}

/// Does the dialer's part on a fresh socket.
pub(crate) async fn dial(
    addr: &str,
    mut stream: Stream,
    hello: &Hello,
    secret: &Secret,
    config: &TransportConfig,
) -> Result<(Halves, Accepted), ConnectError> {
    let at = Dialed(addr);
    let protection = at.secure(&mut stream, secret, preamble(config)).await?;
    let mut halves = Halves::new(stream, protection, config.stall_timeout);
    let greeting = with_recollection(hello, config, hello.role, (addr, None));
    // If this fails, the listener has closed the socket, and the refusal that it sent before says more.
    let _ = halves.writer.send(&Frame::control(FrameKind::Hello, greeting)).await;

    let answer = halves.reader.next().await.map_err(|why| at.broken(why))?;
    match answer.kind {
        FrameKind::Accepted => {
            let (accepted, recollection): (Accepted, _) =
                postcard::take_from_bytes(&answer.payload).map_err(|_| at.broken(UNDECODABLE))?;
            hear(config, hello.role, &accepted.identity, recollection)
                .map_err(|_| ConnectError::Cancelled { addr: addr.to_owned() })?;
            Ok((halves, accepted))
        }
        FrameKind::Refused => Err(at.refused(decode_refusal(&answer.payload))),
        _ => {
            Err(at
                .broken(Closed::Damaged { what: "the hello was not answered by an acceptance or a refusal" }))
        }
    }
}

const UNDECODABLE: Closed = Closed::Damaged { what: "the acceptance cannot be decoded" };

/// The dialed address, for errors.
struct Dialed<'a>(&'a str);

impl Dialed<'_> {
    fn refused(&self, refusal: Refusal) -> ConnectError {
        ConnectError::Refused { addr: self.0.to_owned(), refusal }
    }

    fn broken(&self, why: Closed) -> ConnectError {
        ConnectError::Broken { addr: self.0.to_owned(), why }
    }

    fn socket(&self, error: io::Error) -> ConnectError {
        self.broken(closed_by(error))
    }

    async fn check_preamble(
        &self,
        source: &mut (impl AsyncRead + Unpin),
        ours: Preamble,
    ) -> Result<(), ConnectError> {
        let theirs = Preamble::read(source).await.map_err(|error| self.socket(error))?;
        let theirs = theirs.ok_or_else(|| ConnectError::NotOurProtocol { addr: self.0.to_owned() })?;
        mismatch(ours, theirs).map_or(Ok(()), |refusal| Err(self.refused(refusal)))
    }

    async fn secure(
        &self,
        stream: &mut Stream,
        secret: &Secret,
        ours: Preamble,
    ) -> Result<Protection, ConnectError> {
        let _ = stream.write_all(&ours.encode()).await;

        let noise_failed = |_| self.broken(Closed::Damaged { what: "the key agreement cannot be started" });
        let (offer, message) = noise::offer(secret, &prologue()).map_err(noise_failed)?;
        let _ = stream.write_all(&step(STEP_KEY, &message)).await;

        self.check_preamble(stream, ours).await?;
        let (tag, body) = read_step(stream).await.map_err(|error| self.socket(error))?;
        match (tag, noise::Message::try_from(body.as_slice())) {
            (STEP_KEY, Ok(answer)) => offer.conclude(&answer).map_err(|_| self.refused(Refusal::WrongSecret)),
            (STEP_REFUSAL, _) => Err(self.refused(decode_refusal(&body))),
            _ => Err(self.broken(Closed::Damaged { what: "an unknown step of the handshake" })),
        }
    }
}

/// Does the listener's part on a fresh socket. A refusal has been sent to the dialer when this returns it.
pub(crate) async fn accept(
    mut stream: Stream,
    config: &TransportConfig,
    admission: &dyn Admission,
    inbound: Inbound,
    slot: &Slot,
) -> Result<Arrival, HandshakeError> {
    let (protection, proven) = match secure(&mut stream, config, slot).await {
        Ok(secured) => secured,
        Err(HandshakeError::Refused(refusal)) => {
            let _ = stream.write_all(&step(STEP_REFUSAL, &encode(&refusal))).await;
            let _ = stream.shutdown().await;
            linger(&mut stream).await;
            return Err(HandshakeError::Refused(refusal));
        }
        Err(error) => return Err(error),
    };
    let mut halves = Halves::new(stream, protection, config.stall_timeout);
    let first = halves.reader.next().await.map_err(HandshakeError::Broken)?;
    match decide(&first, config, admission, inbound) {
        Ok((hello, accepted, seat)) => {
            let answer = Frame::control(
                FrameKind::Accepted,
                with_recollection(
                    &accepted,
                    config,
                    hello.role,
                    (&hello.from.advertise, hello.from.name.as_ref()),
                ),
            );
            halves.writer.send(&answer).await.map_err(broken)?;
            Ok(Arrival { halves, hello, accepted, proven, seat })
        }
        Err(refusal) => {
            let _ = halves.writer.send(&Frame::control(FrameKind::Refused, encode(&refusal))).await;
            let _ = halves.writer.shutdown().await;
            linger(&mut halves.reader.into_source()).await;
            Err(HandshakeError::Refused(refusal))
        }
    }
}

/// The listener's part up to the key agreement. Unauthenticated peers get this far, so each step times out soon.
async fn secure(
    stream: &mut Stream,
    config: &TransportConfig,
    slot: &Slot,
) -> Result<(Protection, String), HandshakeError> {
    let secret = config.secret.get();
    let after = config.proof_timeout;
    let ours = preamble(config);
    let first = runtime::within(after, Preamble::read(stream)).await;
    let theirs = first.ok_or(HandshakeError::TimedOut { after })?.map_err(broken)?;
    // Sent even to a peer of another protocol. A node of another version needs it to report both versions.
    stream.write_all(&ours.encode()).await.map_err(broken)?;
    let theirs = theirs.ok_or(HandshakeError::Refused(Refusal::NotOurProtocol))?;
    if let Some(refusal) = mismatch(theirs, ours) {
        return Err(HandshakeError::Refused(refusal));
    }
    slot.has_reached(Stage::Speaking);

    let step_taken = runtime::within(after, read_step(stream)).await;
    let (tag, body) = step_taken.ok_or(HandshakeError::TimedOut { after })?.map_err(broken)?;
    let offer = noise::Message::try_from(body.as_slice())
        .ok()
        .filter(|_| tag == STEP_KEY)
        .ok_or(HandshakeError::Refused(Refusal::NotOurProtocol))?;
    let answer = |one: &Secret| Some((noise::answer(one, &prologue(), &offer).ok()?, one.fingerprint()));
    let ((message, protection), proven) = secret
        .each()
        .find_map(answer)
        .ok_or_else(|| HandshakeError::Refused(why_secrets_differ(theirs, ours)))?;
    slot.has_reached(Stage::Proven);
    stream.write_all(&step(STEP_KEY, &message)).await.map_err(broken)?;
    Ok((protection, proven))
}

/// Whether the dialer that sent `first` is admitted.
fn decide(
    first: &Frame,
    config: &TransportConfig,
    admission: &dyn Admission,
    inbound: Inbound,
) -> Result<(Hello, Accepted, Seat), Refusal> {
    if first.kind != FrameKind::Hello {
        return Err(Refusal::NotOurProtocol);
    }
    let (hello, recollection): (Hello, _) = postcard::take_from_bytes(&first.payload).map_err(|error| {
        Refusal::Other(format!("the hello of the dialing side cannot be decoded: {error}"))
    })?;
    // First: a dialer that expects a later id of this node is refused below.
    hear(config, hello.role, &hello.from, recollection)
        .map_err(|why| Refusal::NotReady { why: why.to_string() })?;

    let accepted = Accepted { identity: admission.identity(), feature_level: admission.feature_level() };
    if let Some(wanted) = hello.wants.filter(|wanted| *wanted != accepted.identity.node_id) {
        admission.note_misdirected(&hello);
        return Err(match admission.why_not_started_as(wanted) {
            Some(why) => Refusal::NotReady { why },
            None => Refusal::WrongNode { wanted, actual: accepted.identity.node_id },
        });
    }
    admission.admit(&hello)?;
    let seat =
        Seat::take(&config.seats, &config.known_addresses, &hello, inbound.remote.ip(), inbound.files)?;
    Ok((hello, accepted, seat))
}

/// The message, followed by what this node knows of the member at the address.
fn with_recollection(
    message: &impl serde::Serialize,
    config: &TransportConfig,
    role: Role,
    (address, name): (&str, Option<&NodeName>),
) -> Vec<u8> {
    let mut bytes = encode(message);
    bytes.extend(
        config.witness.for_role(role).map(|witness| witness.recollect(address, name)).unwrap_or_default(),
    );
    bytes
}

fn hear(
    config: &TransportConfig,
    role: Role,
    peer: &PeerIdentity,
    recollection: &[u8],
) -> Result<(), RolledBack> {
    config.witness.for_role(role).map_or(Ok(()), |witness| witness.hear(peer, recollection))
}

/// Why two sides with these preambles cannot talk; `None` if they can.
fn mismatch(dialer: Preamble, acceptor: Preamble) -> Option<Refusal> {
    (dialer.version != acceptor.version)
        .then_some(Refusal::ProtocolVersion { acceptor: acceptor.version, dialer: dialer.version })
}

fn why_secrets_differ(dialer: Preamble, acceptor: Preamble) -> Refusal {
    match (dialer.has_secret, acceptor.has_secret) {
        (true, true) => Refusal::WrongSecret,
        (true, false) => Refusal::NoSecretHere,
        (false, true) => Refusal::SecretRequired,
        (false, false) => Refusal::OtherUser,
    }
}

fn preamble(config: &TransportConfig) -> Preamble {
    Preamble::ours(!config.secret.is_default())
}

/// Binds the keys to the protocol version. The flag only chooses the words of a refusal, so a side may be given the other's default secret.
pub(crate) fn prologue() -> Vec<u8> {
    Preamble::ours(true).encode().repeat(2)
}

fn broken(error: io::Error) -> HandshakeError {
    HandshakeError::Broken(closed_by(error))
}

fn closed_by(error: io::Error) -> Closed {
    if error.kind() == io::ErrorKind::UnexpectedEof { Closed::Vanished } else { error.into() }
}

fn step(tag: u8, body: &[u8]) -> Vec<u8> {
    let length = u16::try_from(body.len()).expect("steps are keys and short refusals");
    let mut bytes = Vec::with_capacity(STEP_HEADER_BYTES + body.len());
    bytes.push(tag);
    bytes.extend_from_slice(&length.to_le_bytes());
    bytes.extend_from_slice(body);
    bytes
}

async fn read_step(stream: &mut Stream) -> io::Result<(u8, Vec<u8>)> {
    let tag = stream.read_u8().await?;
    let length = stream.read_u16_le().await?;
    let mut body = vec![0; usize::from(length)];
    stream.read_exact(&mut body).await?;
    Ok((tag, body))
}

fn encode(message: &impl serde::Serialize) -> Vec<u8> {
    postcard::to_stdvec(message).expect("messages of the handshake consist of plain values")
}

/// A node of a newer version may send a refusal that this version does not know.
fn decode_refusal(bytes: &[u8]) -> Refusal {
    postcard::from_bytes(bytes)
        .unwrap_or_else(|_| Refusal::Other("for a reason that this version does not know".to_owned()))
}

async fn linger(source: &mut (impl AsyncRead + Unpin)) {
    let rest = async {
        let _ = tokio::io::copy(&mut source.take(LINGER_BYTES), &mut tokio::io::sink()).await;
    };
    let _ = runtime::within(LINGER, rest).await;
}
