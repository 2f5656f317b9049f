//! A bare socket with Noise: a connection for each caller, buffers that are reused, no header and no encoding. The
//! server has the whole request before it replies.

use std::str::FromStr;
use std::sync::mpsc;

use bytes::Bytes;
use compare_lines::callers::{self, Caller};
use compare_lines::served::{self, Served};
use compare_lines::{Failure, Line};
use snow::resolvers::{DefaultResolver, FallbackResolver, RingResolver};
use snow::{Builder, TransportState};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const TAG_BYTES: usize = 16;
const PLAIN_BYTES: usize = 63 * 1024;

/// Tabularaft's cipher, and those that decision 0004 has rejected.
#[derive(Clone, Copy)]
pub struct Cipher {
    name: &'static str,
    uses_ring: bool,
}

impl FromStr for Cipher {
    type Err = Failure;

    fn from_str(peer: &str) -> Result<Self, Failure> {
        match peer {
            "ping-pong" => Ok(Self { name: "AESGCM", uses_ring: true }),
            "ping-pong-chacha" => Ok(Self { name: "ChaChaPoly", uses_ring: true }),
            "ping-pong-rustcrypto" => Ok(Self { name: "ChaChaPoly", uses_ring: false }),
            _ => Err(format!("no such peer: {peer}").into()),
        }
    }
}

/// Serves calls, and makes them on command.
pub async fn run(cipher: Cipher) -> Result<(), Failure> {
    let listener = TcpListener::bind(crate::LISTEN).await?;
    let address = listener.local_addr()?.to_string();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(answer(stream, cipher));
        }
    });
    served::serve(Callers(cipher), &address).await
}

async fn answer(mut stream: TcpStream, cipher: Cipher) -> Result<(), Failure> {
    let (bytes, mut message) = (stream.read_u32().await? as usize, Vec::new());
    let mut socket = Socket::open(stream, cipher, false).await?;
    loop {
        let request = socket.receive(bytes, &mut message).await?;
        socket.send(request).await?;
    }
}

struct Callers(Cipher);

impl Served for Callers {
    async fn serve(&mut self, command: &Line) -> Result<Line, Failure> {
        let count = command.number::<usize>("callers")?;
        let (request, (opened, echoes)) = (crate::payload(command)?, mpsc::sync_channel(count));
        for _ in 0..count {
            let mut stream = TcpStream::connect(command.text("peer")?).await?;
            stream.write_u32(request.len().try_into()?).await?;
            let socket = Socket::open(stream, self.0, true).await?;
            opened.send(Echo { socket, request: request.clone(), reply: Vec::new() })?;
        }
        Ok(callers::run(command, |_| Ok(echoes.try_recv()?)).await?.to_line())
    }
}

struct Echo {
    socket: Socket,
    request: Bytes,
    reply: Vec<u8>,
}

impl Caller for Echo {
    async fn call(&mut self) -> Result<(), Failure> {
        self.socket.send(&self.request).await?;
        crate::check(&self.request, self.socket.receive(self.request.len(), &mut self.reply).await?)
    }
}

struct Socket {
    stream: TcpStream,
    noise: TransportState,
    record: Vec<u8>,
}

impl Socket {
    async fn open(mut stream: TcpStream, cipher: Cipher, dials: bool) -> Result<Self, Failure> {
        stream.set_nodelay(true)?;
        let pattern = format!("Noise_NNpsk0_25519_{}_BLAKE2s", cipher.name).parse()?;
        let ring = Box::new(FallbackResolver::new(Box::new(RingResolver), Box::new(DefaultResolver)));
        let builder =
            Builder::with_resolver(pattern, if cipher.uses_ring { ring } else { Box::new(DefaultResolver) });
        let builder = builder.psk(0, &[7; 32])?;
        let mut state = if dials { builder.build_initiator()? } else { builder.build_responder()? };
        let mut message = [0; 48];
        while !state.is_handshake_finished() {
            if state.is_my_turn() {
                state.write_message(&[], &mut message)?;
                stream.write_all(&message).await?;
            } else {
                stream.read_exact(&mut message).await?;
                state.read_message(&message, &mut [])?;
            }
        }
        Ok(Self { stream, noise: state.into_transport_mode()?, record: vec![0; PLAIN_BYTES + TAG_BYTES] })
    }

    async fn send(&mut self, message: &[u8]) -> Result<(), Failure> {
        for plain in message.chunks(PLAIN_BYTES) {
            let sealed = self.noise.write_message(plain, &mut self.record)?;
            self.stream.write_all(self.record.split_at(sealed).0).await?;
        }
        Ok(())
    }

    async fn receive<'a>(&mut self, bytes: usize, message: &'a mut Vec<u8>) -> Result<&'a [u8], Failure> {
        // Without room for the tag snow decrypts in a buffer of its own.
        message.resize(bytes + TAG_BYTES, 0);
        for at in (0..bytes).step_by(PLAIN_BYTES) {
            let (sealed, mut have) = (PLAIN_BYTES.min(bytes - at) + TAG_BYTES, 0);
            // After a read that fills its buffer, as with `read_exact`, tokio reads once more before it waits.
            while have < sealed {
                match self.stream.read(self.record.split_at_mut(have).1).await? {
                    0 => return Err("the connection has ended".into()),
                    count => have += count,
                }
            }
            self.noise.read_message(self.record.split_at(sealed).0, message.split_at_mut(at).1)?;
        }
        Ok(message.split_at(bytes).0)
    }
}
