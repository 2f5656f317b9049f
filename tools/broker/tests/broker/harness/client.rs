//! A client of MQTT 5 on the codec of rumqttc. It does nothing in the background.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;

use bytes::BytesMut;
use rumqttc::v5::mqttbytes::Error;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::packets::{
    ConnAck, ConnectReturnCode, Disconnect, Filter, Packet, PingReq, PubAck, PubAckReason, PubComp, PubRec,
    PubRecReason, PubRel, Publish, Subscribe, SubscribeReasonCode, Unsubscribe,
};
use super::{Options, PATIENCE, QoS};

pub(crate) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

/// Dropping it closes the connection without a DISCONNECT.
pub(crate) struct Client {
    pub(crate) stream: Box<dyn Stream>,
    input: BytesMut,
    /// Packets that came while the client waited for an answer.
    skipped: VecDeque<Packet>,
    last_packet_id: u16,
    connack: Option<ConnAck>,
    disconnect: Option<Disconnect>,
}

pub(crate) fn message(topic: &str, qos: QoS, payload: &str) -> Publish {
    Publish::new(topic, qos, payload.to_owned(), None)
}

/// A retained message of QoS 1.
pub(crate) fn retained(topic: &str, payload: &str) -> Publish {
    Publish { retain: true, ..message(topic, QoS::AtLeastOnce, payload) }
}

pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn unexpected(packet: impl std::fmt::Debug) -> io::Error {
    io::Error::other(format!("the broker has sent {packet:?}"))
}

/// Single packets.
impl Client {
    pub(crate) fn over(stream: impl Stream + 'static) -> Self {
        let (input, skipped) = Default::default();
        Self { stream: Box::new(stream), input, skipped, last_packet_id: 0, connack: None, disconnect: None }
    }

    /// A connection that has sent nothing yet.
    pub(crate) async fn open(address: SocketAddr) -> Self {
        Self::try_open(address).await.unwrap()
    }

    pub(crate) async fn try_open(address: SocketAddr) -> io::Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Self::over(stream))
    }

    /// A broken connection shows in the next read, after the packets that say why.
    pub(crate) async fn send_bytes(&mut self, bytes: &[u8]) {
        let write = async { self.stream.write_all(bytes).await.and(self.stream.flush().await) };
        let _ = tokio::time::timeout(PATIENCE, write).await.expect("the broker reads");
    }

    pub(crate) async fn send(&mut self, packet: Packet) {
        let mut bytes = BytesMut::new();
        packet.write(&mut bytes, None).unwrap();
        self.send_bytes(&bytes).await;
    }

    pub(crate) fn packet_id(&mut self) -> u16 {
        self.last_packet_id = self.last_packet_id % u16::MAX + 1;
        self.last_packet_id
    }

    pub(crate) async fn next(&mut self) -> Packet {
        self.try_next().await.expect("a packet comes")
    }

    /// It is cancel-safe.
    pub(crate) async fn try_next(&mut self) -> io::Result<Packet> {
        match self.skipped.pop_front() {
            Some(packet) => Ok(packet),
            None => self.read().await,
        }
    }

    async fn read(&mut self) -> io::Result<Packet> {
        loop {
            match Packet::read(&mut self.input, None) {
                Err(Error::InsufficientBytes(missing)) => self.input.reserve(missing.max(1_024)),
                packet => return Ok(packet.expect("the broker sends valid packets")),
            }
            if tokio::time::timeout(PATIENCE, self.stream.read_buf(&mut self.input)).await?? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }

    /// The next packet that is not part of a delivery. Deliveries are kept for later.
    pub(crate) async fn try_answer(&mut self) -> io::Result<Packet> {
        loop {
            match self.read().await? {
                packet @ (Packet::Publish(_) | Packet::PubRel(_)) => self.skipped.push_back(packet),
                packet => return Ok(packet),
            }
        }
    }

    pub(crate) async fn try_request(&mut self, packet: Packet) -> io::Result<Packet> {
        self.send(packet).await;
        self.try_answer().await
    }
}

/// Whole exchanges.
impl Client {
    pub(crate) async fn try_connect(address: SocketAddr, options: &Options) -> io::Result<Self> {
        let mut client = Self::try_open(address).await?;
        match client.try_handshake(options).await? {
            ConnAck { code: ConnectReturnCode::Success, .. } => Ok(client),
            refusal => Err(unexpected(refusal)),
        }
    }

    /// The CONNACK may be a refusal.
    pub(crate) async fn try_handshake(&mut self, options: &Options) -> io::Result<ConnAck> {
        self.send(options.packet()).await;
        match self.read().await? {
            Packet::ConnAck(connack) => Ok(self.connack.insert(connack).clone()),
            other => Err(unexpected(other)),
        }
    }

    pub(crate) fn connack(&self) -> &ConnAck {
        self.connack.as_ref().expect("the client has connected")
    }

    /// The log index at which this connection has claimed its client id.
    pub(crate) fn epoch(&self) -> u64 {
        let properties = &self.connack().properties.as_ref().unwrap().user_properties;
        properties.iter().find(|(name, _)| name == "epoch").expect("it has an epoch").1.parse().unwrap()
    }

    pub(crate) async fn subscribe(&mut self, filter: &str, qos: QoS) {
        self.try_subscribe(filter, qos).await.unwrap_or_else(|why| panic!("SUBSCRIBE {filter}: {why}"));
    }

    pub(crate) async fn try_subscribe(&mut self, filter: &str, qos: QoS) -> io::Result<()> {
        let subscribe =
            Subscribe { pkid: self.packet_id(), ..Subscribe::new(Filter::new(filter, qos), None) };
        match self.try_request(Packet::Subscribe(subscribe)).await? {
            Packet::SubAck(ack) if ack.return_codes == [SubscribeReasonCode::Success(qos)] => Ok(()),
            other => Err(unexpected(other)),
        }
    }

    pub(crate) async fn unsubscribe(&mut self, filter: &str) {
        let unsubscribe = Unsubscribe { pkid: self.packet_id(), ..Unsubscribe::new(filter, None) };
        let answer = self.try_request(Packet::Unsubscribe(unsubscribe)).await;
        assert!(matches!(answer, Ok(Packet::UnsubAck(_))), "UNSUBSCRIBE {filter}: {answer:?}");
    }

    /// Returns after the last acknowledgement that the QoS asks for.
    pub(crate) async fn publish(&mut self, message: Publish) {
        let topic = text(&message.topic);
        self.try_publish(message).await.unwrap_or_else(|why| panic!("PUBLISH {topic}: {why}"));
    }

    pub(crate) async fn try_publish(&mut self, message: Publish) -> io::Result<()> {
        let (pkid, qos) = (self.packet_id(), message.qos);
        self.try_hand_over(Publish { pkid: if qos == QoS::AtMostOnce { 0 } else { pkid }, ..message })
            .await?;
        if qos == QoS::ExactlyOnce { self.try_release(pkid).await } else { Ok(()) }
    }

    /// Sends a message under the packet id that it has, and waits for a PUBACK or PUBREC that accepts it.
    pub(crate) async fn try_hand_over(&mut self, message: Publish) -> io::Result<()> {
        let sent = (message.qos, message.pkid);
        self.send(Packet::Publish(message)).await;
        if sent.0 == QoS::AtMostOnce {
            return Ok(());
        }
        match self.try_answer().await? {
            Packet::PubAck(PubAck {
                pkid,
                reason: PubAckReason::Success | PubAckReason::NoMatchingSubscribers,
                ..
            }) if sent == (QoS::AtLeastOnce, pkid) => Ok(()),
            Packet::PubRec(PubRec {
                pkid,
                reason: PubRecReason::Success | PubRecReason::NoMatchingSubscribers,
                ..
            }) if sent == (QoS::ExactlyOnce, pkid) => Ok(()),
            other => Err(unexpected(other)),
        }
    }

    pub(crate) async fn try_release(&mut self, pkid: u16) -> io::Result<()> {
        match self.try_request(Packet::PubRel(PubRel::new(pkid, None))).await? {
            Packet::PubComp(complete) if complete.pkid == pkid => Ok(()),
            other => Err(unexpected(other)),
        }
    }

    /// The next message, acknowledged.
    pub(crate) async fn receive(&mut self) -> Publish {
        let message = self.receive_unacknowledged().await;
        self.acknowledge(&message).await;
        message
    }

    /// The next message. Each PUBREL before it is answered.
    pub(crate) async fn receive_unacknowledged(&mut self) -> Publish {
        loop {
            match self.next().await {
                Packet::Publish(message) => return message,
                Packet::PubRel(release) => self.send(Packet::PubComp(PubComp::new(release.pkid, None))).await,
                other => panic!("{other:?} came in place of a message"),
            }
        }
    }

    pub(crate) async fn acknowledge(&mut self, message: &Publish) {
        match message.qos {
            QoS::AtMostOnce => {}
            QoS::AtLeastOnce => self.send(Packet::PubAck(PubAck::new(message.pkid, None))).await,
            QoS::ExactlyOnce => self.send(Packet::PubRec(PubRec::new(message.pkid, None))).await,
        }
    }

    /// The payloads before `last`. A message that is sent last shows, without a pause, that no other one comes.
    pub(crate) async fn payloads_until(&mut self, last: &str) -> Vec<String> {
        let mut payloads = Vec::new();
        loop {
            match text(&self.receive().await.payload) {
                payload if payload == last => return payloads,
                payload => payloads.push(payload),
            }
        }
    }

    pub(crate) async fn ping(&mut self) {
        let answer = self.try_request(Packet::PingReq(PingReq)).await;
        assert!(matches!(answer, Ok(Packet::PingResp(_))), "PINGREQ: {answer:?}");
    }

    /// Sends DISCONNECT and waits until the broker has closed the connection.
    pub(crate) async fn disconnect(mut self) {
        self.send_bytes(&[0xE0, 0]).await;
        self.closed().await;
    }

    /// Reads to the end of the connection. Returns the broker's DISCONNECT. It is cancel-safe.
    pub(crate) async fn closed(&mut self) -> Option<Disconnect> {
        loop {
            match self.try_next().await {
                Ok(Packet::Disconnect(packet)) => self.disconnect = Some(packet),
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::TimedOut => panic!("the connection stays open"),
                Err(_) => return self.disconnect.take(),
            }
        }
    }

    /// The reason code with which the broker ends the connection.
    pub(crate) async fn disconnect_code(&mut self) -> u8 {
        self.closed().await.expect("a DISCONNECT comes").reason_code as u8
    }
}
