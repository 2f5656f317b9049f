//! Bytes from a client as packets, with the checks that the parsers of mqtt-protocol-core leave out.

use bytes::Bytes;
use mqtt_protocol_core::mqtt::packet::{
    DecodeResult, Property, RetainHandling, SubEntry, VariableByteInteger, v3_1_1, v5_0,
};
use mqtt_protocol_core::mqtt::result_code::MqttError;

use super::message::{Message, Options, Will};
use super::packet::{Ack, Connect, Incoming, NEVER, Password, SendRetained, SubscribeRequest, Version};
use super::topic;
use crate::clock::ExpiryClock;
use crate::mqtt::reason::Reason::{self, MalformedPacket, ProtocolError};

const CONNECT: u8 = 0x10;
const TOPIC_ALIAS: u8 = 0x23;
/// The protocol level of MQTT 3.1.1 with the highest bit set, by which a bridge of mosquitto makes itself known.
const BRIDGE_LEVEL: u8 = 0x84;

/// A complete packet that is not parsed yet.
pub(crate) struct Frame<'a> {
    first_byte: u8,
    body: &'a [u8],
    /// With the fixed header.
    pub(crate) bytes: usize,
}

impl<'a> Frame<'a> {
    /// The frame at the start of `input`, if it is complete. One that is too large is refused by its header.
    pub(crate) fn first(input: &'a [u8], bytes_max: u32) -> Result<Option<Self>, Reason> {
        let Some((&first_byte, rest)) = input.split_first() else { return Ok(None) };
        let (length, header) = match VariableByteInteger::decode_stream(rest) {
            DecodeResult::Ok(length, used) if length.size() == used => (length.to_u32() as usize, 1 + used),
            DecodeResult::Incomplete => return Ok(None),
            _ => return Err(MalformedPacket),
        };
        let bytes = header + length;
        require(bytes <= bytes_max as usize, Reason::PacketTooLarge)?;
        Ok(input.get(header..bytes).map(|body| Self { first_byte, body, bytes }))
    }

    /// The version that the first packet of a connection asks for, as soon as its first bytes tell.
    pub(crate) fn version(input: &[u8]) -> Result<Option<Version>, Reason> {
        let Some((&first_byte, rest)) = input.split_first() else { return Ok(None) };
        require(first_byte == CONNECT, ProtocolError)?;
        let DecodeResult::Ok(length, used) = VariableByteInteger::decode_stream(rest) else {
            return Ok(None);
        };
        require(length.to_u32() >= 7, MalformedPacket)?;
        match rest.get(used..used + 7) {
            None => Ok(None),
            Some([0, 4, b'M', b'Q', b'T', b'T', 4 | BRIDGE_LEVEL]) => Ok(Some(Version::V3)),
            Some(b"\0\x04MQTT\x05") => Ok(Some(Version::V5)),
            // MQIsdp is the name of MQTT 3.1.
            Some([0, 4, b'M', b'Q', b'T', b'T', _] | b"\0\x06MQIsd") => Err(Reason::UnsupportedVersion),
            Some(_) => Err(MalformedPacket),
        }
    }

    pub(crate) fn is_connect(&self) -> bool {
        self.first_byte == CONNECT
    }

    pub(crate) fn decode(&self, version: Version, clock: &ExpiryClock) -> Result<Incoming, Reason> {
        match self.first_byte {
            CONNECT => self.connect(version).map(Box::new).map(Incoming::Connect),
            0x30..=0x3F => self.publish(version, clock),
            0x40 => self.ack(version, Ack::Puback),
            0x50 => self.ack(version, Ack::Pubrec),
            0x62 => self.ack(version, Ack::Pubrel),
            0x70 => self.ack(version, Ack::Pubcomp),
            0x82 => self.subscribe(version),
            0xA2 => self.unsubscribe(version),
            0xC0 if self.body.is_empty() => Ok(Incoming::Ping),
            0xE0 if version == Version::V5 || self.body.is_empty() => self.disconnect(),
            // The packets of a server, and AUTH without an authentication method.
            0x20 | 0x90 | 0xB0 | 0xD0 | 0xF0 => Err(ProtocolError),
            _ => Err(MalformedPacket),
        }
    }

    /// Runs a parser, which must use the whole body.
    fn parse<P>(&self, parser: impl FnOnce(&[u8]) -> Result<(P, usize), MqttError>) -> Result<P, Reason> {
        match parser(self.body) {
            Ok((packet, used)) if used == self.body.len() => Ok(packet),
            Err(MqttError::ProtocolError) => Err(ProtocolError),
            _ => Err(MalformedPacket),
        }
    }

    fn connect(&self, version: Version) -> Result<Connect, Reason> {
        let flags = self.body.get(7).ok_or(MalformedPacket)?;
        let (reserved, has_will, will_qos, will_retain) =
            (flags & 1, flags & 4 != 0, flags >> 3 & 3, flags & 32 != 0);
        require(
            reserved == 0 && will_qos < 3 && (has_will || (will_qos == 0 && !will_retain)),
            MalformedPacket,
        )?;
        // The packets of the two versions have the same methods, and no trait in common.
        macro_rules! fields {
            ($packet:ident, $will_properties:expr) => {{
                let message = $packet.will_topic().zip($packet.will_payload());
                let will = |(topic, payload)| will(topic, payload, will_qos, will_retain, $will_properties);
                Connect {
                    client: text($packet.client_id())?.to_owned(),
                    clean_start: $packet.clean_start(),
                    keep_alive_s: $packet.keep_alive(),
                    user: $packet.user_name().map(text).transpose()?.map(str::to_owned),
                    password: Password($packet.password().unwrap_or_default().to_vec()),
                    will: message.map(will).transpose()?,
                    ..Connect::default()
                }
            }};
        }
        if version == Version::V3 {
            // The parser knows only the plain level.
            let mut body = self.body.to_vec();
            let is_bridge =
                body.get_mut(6).filter(|level| **level == BRIDGE_LEVEL).map(|level| *level = 4).is_some();
            let packet = self.parse(|_| v3_1_1::Connect::parse(&body))?;
            require(packet.clean_start() || !packet.client_id().is_empty(), Reason::ClientIdInvalid)?;
            let session_expiry_s = if packet.clean_start() { 0 } else { NEVER };
            return Ok(Connect { session_expiry_s, is_bridge, ..fields!(packet, &[]) });
        }
        let packet = self.parse(v5_0::Connect::parse)?;
        with_properties(fields!(packet, packet.will_props()), packet.props())
    }

    fn publish(&self, version: Version, clock: &ExpiryClock) -> Result<Incoming, Reason> {
        let flags = self.first_byte & 0x0F;
        let (dup, qos, retain) = (flags & 8 != 0, flags >> 1 & 3, flags & 1 != 0);
        require(!dup || qos > 0, MalformedPacket)?;
        let incoming = |id: Option<u16>, topic: &str, payload: &[u8], properties: &[Property]| {
            let (mut message, mut alias) = (message(topic, payload, qos, retain, properties)?, None);
            for property in properties {
                match property {
                    Property::TopicAlias(number) => alias = Some(number.val()),
                    Property::MessageExpiryInterval(seconds) => {
                        message.expires_at_ms = Some(clock.now().deadline_in(seconds.val()));
                    }
                    _ => {}
                }
            }
            require(alias.is_some() || !topic.is_empty(), ProtocolError)?;
            Ok(Incoming::Publish { id: id.map_or(Ok(0), packet_id)?, alias, message })
        };
        if version == Version::V3 {
            let packet = self.parse(|body| v3_1_1::Publish::parse(flags, body.into()))?;
            return incoming(packet.packet_id(), packet.topic_name(), packet.payload().as_slice(), &[]);
        }
        let packet =
            self.parse(|body| v5_0::Publish::parse(flags, body.into())).map_err(|reason| {
                match self.first_bad_property(qos) {
                    Some([TOPIC_ALIAS, 0, 0, ..]) => Reason::TopicAliasInvalid,
                    _ => reason,
                }
            })?;
        // The parser accepts a packet without the length of its properties.
        require(packet.size() == self.bytes, MalformedPacket)?;
        incoming(packet.packet_id(), packet.topic_name(), packet.payload().as_slice(), packet.props())
    }

    /// The parser does not say at which property of a PUBLISH it has failed.
    fn first_bad_property(&self, qos: u8) -> Option<&[u8]> {
        let (topic_bytes, rest) = self.body.split_first_chunk()?;
        let rest = rest.get(usize::from(u16::from_be_bytes(*topic_bytes)) + if qos > 0 { 2 } else { 0 }..)?;
        let DecodeResult::Ok(length, used) = VariableByteInteger::decode_stream(rest) else { return None };
        let mut properties = rest.get(used..used + length.to_u32() as usize)?;
        while let Ok((_, used)) = Property::parse(properties) {
            properties = properties.get(used..)?;
        }
        Some(properties)
    }

    fn ack(&self, version: Version, kind: Ack) -> Result<Incoming, Reason> {
        let (id, rest) = self.body.split_first_chunk().ok_or(MalformedPacket)?;
        let properties = match (version, kind) {
            _ if rest.is_empty() => None,
            (Version::V3, _) => return Err(MalformedPacket),
            // Each pair has the same form and the same reason codes.
            (_, Ack::Puback | Ack::Pubrec) => self.parse(v5_0::Puback::parse)?.props,
            (_, Ack::Pubrel | Ack::Pubcomp) => self.parse(v5_0::Pubrel::parse)?.props,
        };
        checked(&properties.unwrap_or_default())?;
        let is_failure = rest.first().is_some_and(|code| *code >= 0x80);
        Ok(Incoming::Ack { kind, id: packet_id(u16::from_be_bytes(*id))?, is_failure })
    }

    fn subscribe(&self, version: Version) -> Result<Incoming, Reason> {
        let incoming = |id, entries: &[SubEntry], identifier| {
            let requests = entries.iter().map(|entry| subscribe_request(entry, identifier));
            Ok(Incoming::Subscribe { id: packet_id(id)?, requests: requests.collect::<Result<_, _>>()? })
        };
        if version == Version::V3 {
            let packet = self.parse(v3_1_1::Subscribe::parse)?;
            require(
                packet.entries().iter().all(|entry| entry.sub_opts().to_buffer() < &[3]),
                MalformedPacket,
            )?;
            return incoming(packet.packet_id(), packet.entries(), None);
        }
        let packet = self.parse(v5_0::Subscribe::parse)?;
        let mut identifiers = checked(packet.props())?.iter().filter_map(|property| match property {
            Property::SubscriptionIdentifier(identifier) => Some(identifier.val()),
            _ => None,
        });
        let identifier = identifiers.next();
        require(identifiers.next().is_none(), ProtocolError)?;
        incoming(packet.packet_id(), packet.entries(), identifier)
    }

    fn unsubscribe(&self, version: Version) -> Result<Incoming, Reason> {
        let (id, entries) = match version {
            Version::V3 => self
                .parse(v3_1_1::Unsubscribe::parse)
                .map(|packet| (packet.packet_id(), packet.entries().clone())),
            Version::V5 => self.parse(v5_0::Unsubscribe::parse).and_then(|packet| {
                checked(packet.props()).map(|_| (packet.packet_id(), packet.entries().clone()))
            }),
        }?;
        let filters = entries.iter().map(|entry| filter(entry.as_str()).map(str::to_owned));
        Ok(Incoming::Unsubscribe { id: packet_id(id)?, filters: filters.collect::<Result<_, _>>()? })
    }

    fn disconnect(&self) -> Result<Incoming, Reason> {
        let properties = self.parse(v5_0::Disconnect::parse)?.props.unwrap_or_default();
        let session_expiry_s = checked(&properties)?.iter().find_map(|property| match property {
            Property::SessionExpiryInterval(seconds) => Some(seconds.val()),
            _ => None,
        });
        Ok(Incoming::Disconnect {
            with_will: self.body.first().is_some_and(|code| *code != 0),
            session_expiry_s,
        })
    }
}

fn with_properties(mut connect: Connect, properties: &[Property]) -> Result<Connect, Reason> {
    let mut has_authentication_data = false;
    for property in checked(properties)? {
        match property {
            Property::SessionExpiryInterval(seconds) => connect.session_expiry_s = seconds.val(),
            Property::ReceiveMaximum(count) => connect.receive_maximum = Some(count.val()),
            Property::MaximumPacketSize(bytes) => connect.packet_bytes_max = Some(bytes.val()),
            Property::TopicAliasMaximum(count) => connect.topic_aliases_max = count.val(),
            Property::AuthenticationMethod(_) => return Err(Reason::AuthenticationMethod),
            Property::AuthenticationData(_) => has_authentication_data = true,
            _ => {}
        }
    }
    require(!has_authentication_data, ProtocolError).map(|()| connect)
}

fn message(
    topic: &str,
    payload: &[u8],
    qos: u8,
    retain: bool,
    properties: &[Property],
) -> Result<Message, Reason> {
    require(!topic::has_wildcard(text(topic)?), Reason::TopicInvalid)?;
    let mut passed_on = Vec::new();
    for property in checked(properties)? {
        match property {
            Property::TopicAlias(_) | Property::MessageExpiryInterval(_) | Property::WillDelayInterval(_) => {
                continue;
            }
            Property::SubscriptionIdentifier(_) => return Err(ProtocolError),
            Property::ResponseTopic(topic) => {
                require(!topic.val().is_empty() && !topic::has_wildcard(text(topic.val())?), ProtocolError)?
            }
            Property::PayloadFormatIndicator(format) if format.val() == 1 => {
                require(str::from_utf8(payload).is_ok(), Reason::PayloadFormat)?;
            }
            _ => {}
        }
        passed_on.append(&mut property.to_continuous_buffer());
    }
    let (payload, properties) = (Bytes::copy_from_slice(payload), passed_on.into());
    Ok(Message { topic: topic.to_owned(), payload, qos, retain, properties, ..Message::default() })
}

fn will(topic: &str, payload: &[u8], qos: u8, retain: bool, properties: &[Property]) -> Result<Will, Reason> {
    let mut will =
        Will { message: message(topic, payload, qos, retain, properties)?, delay_s: 0, expiry_s: None };
    for property in properties {
        match property {
            Property::WillDelayInterval(seconds) => will.delay_s = seconds.val(),
            Property::MessageExpiryInterval(seconds) => will.expiry_s = Some(seconds.val()),
            _ => {}
        }
    }
    Ok(will)
}

fn subscribe_request(entry: &SubEntry, identifier: Option<u32>) -> Result<SubscribeRequest, Reason> {
    let (filter, asked) = (filter(entry.topic_filter())?, entry.sub_opts());
    require(!(asked.nl() && filter.starts_with(topic::SHARE)), ProtocolError)?;
    let options = Options {
        qos: asked.qos() as u8,
        no_local: asked.nl(),
        retain_as_published: asked.rap(),
        identifier,
    };
    let send_retained = match asked.rh() {
        RetainHandling::SendRetained => SendRetained::Always,
        RetainHandling::SendRetainedIfNotExists => SendRetained::IfNew,
        RetainHandling::DoNotSendRetained => SendRetained::Never,
    };
    Ok(SubscribeRequest { filter: filter.to_owned(), options, send_retained })
}

fn checked(properties: &[Property]) -> Result<&[Property], Reason> {
    for property in properties {
        match property {
            Property::UserProperty(pair) => text(pair.key()).and(text(pair.val()))?,
            Property::ContentType(name) => text(name.val())?,
            Property::ReasonString(why) => text(why.val())?,
            Property::ServerReference(server) => text(server.val())?,
            _ => continue,
        };
    }
    Ok(properties)
}

/// A receiver may close its connection at a control character or a noncharacter. So none is let in: a publisher could
/// disconnect the subscribers of its topic with it.
fn text(text: &str) -> Result<&str, Reason> {
    let is_disallowed =
        |c: char| c.is_control() || matches!(c, '\u{FDD0}'..='\u{FDEF}') || u32::from(c) & 0xFFFE == 0xFFFE;
    require(!text.contains(is_disallowed), MalformedPacket).map(|()| text)
}

/// A misplaced wildcard breaks the protocol. A filter that is only too long is refused in the SUBACK.
fn filter(filter: &str) -> Result<&str, Reason> {
    topic::Filter::parse(text(filter)?).and(Some(filter)).ok_or(Reason::FilterInvalid)
}

fn packet_id(id: u16) -> Result<u16, Reason> {
    require(id != 0, ProtocolError).map(|()| id)
}

fn require(holds: bool, otherwise: Reason) -> Result<(), Reason> {
    if holds { Ok(()) } else { Err(otherwise) }
}
