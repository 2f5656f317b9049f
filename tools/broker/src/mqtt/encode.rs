//! Packets for one client as bytes, within the limits that it has announced.

use std::collections::HashMap;

use mqtt_protocol_core::mqtt::packet::{self, MqttString, Property, Qos, VariableByteInteger, v3_1_1, v5_0};
use mqtt_protocol_core::mqtt::result_code::{
    ConnectReasonCode, ConnectReturnCode, DisconnectReasonCode, MqttError,
};

use super::message::Delivery;
use super::packet::{Accept, Ack, Outgoing, Version};
use crate::clock::ExpiryClock;
use crate::mqtt::reason::Reason;

/// The reason code that each answer of both versions allows.
const FAILURE: u8 = 0x80;
const PUBLISH: u8 = 0x30;

type Encoded = Result<Vec<u8>, MqttError>;

pub(crate) struct Encoder<'a> {
    pub(crate) clock: &'a ExpiryClock,
    pub(crate) version: Version,
    pub(crate) packet_bytes_max: usize,
    pub(crate) aliases_max: u16,
    /// The first topics that were sent keep their aliases.
    aliases: HashMap<String, u16>,
}

impl<'a> Encoder<'a> {
    pub(crate) fn new(version: Version, clock: &'a ExpiryClock) -> Self {
        Self { clock, version, packet_bytes_max: usize::MAX, aliases_max: 0, aliases: HashMap::new() }
    }

    /// Nothing, where MQTT 3.1.1 closes the connection without a packet.
    pub(crate) fn encode(&mut self, packet: &Outgoing<'_>) -> Result<Vec<u8>, Reason> {
        let mut encoded = match self.version {
            Version::V3 => v3(packet),
            Version::V5 => self.v5(packet, true),
        };
        if encoded.as_ref().is_ok_and(|bytes| bytes.len() > self.packet_bytes_max) {
            encoded = self.v5(packet, false);
        }
        match encoded {
            Ok(bytes) if bytes.len() <= self.packet_bytes_max => Ok(bytes),
            Ok(_) => Err(Reason::PacketTooLarge),
            Err(error) => {
                tracing::error!(?error, "a packet cannot be encoded");
                Err(Reason::Internal)
            }
        }
    }

    /// The extras are what a packet can do without: a reason string, the epoch, an alias.
    fn v5(&mut self, packet: &Outgoing<'_>, with_extras: bool) -> Encoded {
        Ok(match *packet {
            Outgoing::Accept(ref accept) => {
                let connack = v5_0::Connack::builder().session_present(accept.session_present);
                connack
                    .reason_code(ConnectReasonCode::Success)
                    .props(capabilities(accept, with_extras)?)
                    .build()?
                    .to_continuous_buffer()
            }
            Outgoing::Refuse { reason, server_reference } => {
                let code = code(reason.code()).unwrap_or(ConnectReasonCode::ServerUnavailable);
                let properties =
                    if with_extras { explanation(reason, server_reference)? } else { Vec::new() };
                v5_0::Connack::builder()
                    .session_present(false)
                    .reason_code(code)
                    .props(properties)
                    .build()?
                    .to_continuous_buffer()
            }
            Outgoing::Disconnect { reason, server_reference } => {
                let nearest = if reason == Reason::Banned {
                    DisconnectReasonCode::NotAuthorized
                } else {
                    DisconnectReasonCode::UseAnotherServer
                };
                let properties =
                    if with_extras { explanation(reason, server_reference)? } else { Vec::new() };
                v5_0::Disconnect::builder()
                    .reason_code(code(reason.code()).unwrap_or(nearest))
                    .props(properties)
                    .build()?
                    .to_continuous_buffer()
            }
            Outgoing::Publish { id, dup, delivery } => self.publish(id, dup, delivery, with_extras)?,
            Outgoing::Ack { code: 0, .. } | Outgoing::Pong => v3(packet)?,
            Outgoing::Ack { kind, id, code } => failed_ack(kind, id, code)?,
            Outgoing::SubAck { id, codes } => v5_0::Suback::builder()
                .packet_id(id)
                .reason_codes(all_codes(codes)?)
                .build()?
                .to_continuous_buffer(),
            Outgoing::UnsubAck { id, codes } => v5_0::Unsuback::builder()
                .packet_id(id)
                .reason_codes(all_codes(codes)?)
                .build()?
                .to_continuous_buffer(),
        })
    }

    /// The library's builder would need the properties parsed again for each subscriber, and there may be 200,000.
    fn publish(&mut self, id: u16, dup: bool, delivery: &Delivery, with_alias: bool) -> Encoded {
        let Delivery { message, terms, .. } = delivery;
        let known = self.aliases.get(&message.topic).copied().filter(|_| with_alias);
        let has_room = with_alias && self.aliases.len() < usize::from(self.aliases_max);
        let new = (known.is_none() && has_room).then(|| self.aliases.len() as u16 + 1);
        let mut properties = publish_properties(delivery, self.clock)?;
        if let Some(alias) = known.or(new) {
            properties.extend(packet::TopicAlias::new(alias)?.to_continuous_buffer());
        }
        let topic = MqttString::new(if known.is_some() { "" } else { &message.topic })?;
        let (id, properties_length) = (id.to_be_bytes(), length_of(&[&properties])?);
        let id = if terms.qos == 0 { &[][..] } else { &id };
        let body = [topic.as_bytes(), id, properties_length.as_bytes(), &properties, &message.payload];
        let mut bytes = Vec::with_capacity(message.bytes());
        bytes.push(PUBLISH | u8::from(dup) << 3 | terms.qos << 1 | u8::from(terms.retain));
        bytes.extend_from_slice(length_of(&body)?.as_bytes());
        body.iter().for_each(|part| bytes.extend_from_slice(part));
        if let Some(alias) = new.filter(|_| bytes.len() <= self.packet_bytes_max) {
            self.aliases.insert(message.topic.clone(), alias);
        }
        Ok(bytes)
    }
}

fn v3(packet: &Outgoing<'_>) -> Encoded {
    let connack = |session_present, code| -> Encoded {
        Ok(v3_1_1::Connack::builder()
            .session_present(session_present)
            .return_code(code)
            .build()?
            .to_continuous_buffer())
    };
    Ok(match *packet {
        Outgoing::Accept(ref accept) => connack(accept.session_present, ConnectReturnCode::Accepted)?,
        Outgoing::Refuse { reason, .. } => {
            return_code(reason).map_or(Ok(Vec::new()), |code| connack(false, code))?
        }
        Outgoing::Publish { id, dup, delivery: Delivery { message, terms, .. } } => {
            v3_1_1::Publish::builder()
                .topic_name(message.topic.as_str())?
                .qos(code::<Qos>(terms.qos)?)
                .retain(terms.retain)
                .dup(dup)
                .packet_id((id != 0).then_some(id))
                .payload(&*message.payload)
                .build()?
                .to_continuous_buffer()
        }
        Outgoing::Ack { kind, id, .. } => match kind {
            Ack::Puback => v3_1_1::Puback::builder().packet_id(id).build()?.to_continuous_buffer(),
            Ack::Pubrec => v3_1_1::Pubrec::builder().packet_id(id).build()?.to_continuous_buffer(),
            Ack::Pubrel => v3_1_1::Pubrel::builder().packet_id(id).build()?.to_continuous_buffer(),
            Ack::Pubcomp => v3_1_1::Pubcomp::builder().packet_id(id).build()?.to_continuous_buffer(),
        },
        Outgoing::SubAck { id, codes } => v3_1_1::Suback::builder()
            .packet_id(id)
            .return_codes(all_codes(codes)?)
            .build()?
            .to_continuous_buffer(),
        Outgoing::UnsubAck { id, .. } => {
            v3_1_1::Unsuback::builder().packet_id(id).build()?.to_continuous_buffer()
        }
        Outgoing::Pong => v3_1_1::Pingresp::new().to_continuous_buffer(),
        Outgoing::Disconnect { .. } => Vec::new(),
    })
}

/// Whether MQTT 3.1.1 has only "server unavailable" for this refusal.
pub(crate) fn is_unavailable(reason: Reason) -> bool {
    return_code(reason) == Some(ConnectReturnCode::ServerUnavailable)
}

fn return_code(reason: Reason) -> Option<ConnectReturnCode> {
    Some(match reason {
        Reason::MalformedPacket
        | Reason::ProtocolError
        | Reason::PacketTooLarge
        | Reason::TopicInvalid
        | Reason::Timeout
        | Reason::ConnectionLost => return None,
        Reason::UnsupportedVersion => ConnectReturnCode::UnacceptableProtocolVersion,
        Reason::ClientIdInvalid => ConnectReturnCode::IdentifierRejected,
        Reason::BadCredentials => ConnectReturnCode::BadUserNameOrPassword,
        Reason::NotAuthorized | Reason::Banned => ConnectReturnCode::NotAuthorized,
        _ => ConnectReturnCode::ServerUnavailable,
    })
}

fn failed_ack(kind: Ack, id: u16, number: u8) -> Encoded {
    Ok(match kind {
        Ack::Puback => v5_0::Puback::builder()
            .packet_id(id)
            .reason_code(code_or_failure(number)?)
            .build()?
            .to_continuous_buffer(),
        Ack::Pubrec => v5_0::Pubrec::builder()
            .packet_id(id)
            .reason_code(code_or_failure(number)?)
            .build()?
            .to_continuous_buffer(),
        Ack::Pubrel => {
            v5_0::Pubrel::builder().packet_id(id).reason_code(code(number)?).build()?.to_continuous_buffer()
        }
        Ack::Pubcomp => {
            v5_0::Pubcomp::builder().packet_id(id).reason_code(code(number)?).build()?.to_continuous_buffer()
        }
    })
}

fn capabilities(accept: &Accept<'_>, with_epoch: bool) -> Result<Vec<Property>, MqttError> {
    let epoch = accept.epoch.filter(|_| with_epoch);
    let properties = [
        Some(packet::ReceiveMaximum::new(accept.receive_maximum).map(Property::from)),
        Some(packet::MaximumPacketSize::new(accept.packet_bytes_max).map(Property::from)),
        Some(packet::TopicAliasMaximum::new(accept.topic_aliases_max).map(Property::from)),
        accept
            .assigned_client
            .map(|client| packet::AssignedClientIdentifier::new(client).map(Property::from)),
        accept.keep_alive_s.map(|seconds| packet::ServerKeepAlive::new(seconds).map(Property::from)),
        accept
            .session_expiry_s
            .map(|seconds| packet::SessionExpiryInterval::new(seconds).map(Property::from)),
        epoch.map(|epoch| packet::UserProperty::new("epoch", epoch.to_string().as_str()).map(Property::from)),
    ];
    properties.into_iter().flatten().collect()
}

fn explanation(reason: Reason, server_reference: Option<&str>) -> Result<Vec<Property>, MqttError> {
    let mut properties = vec![packet::ReasonString::new(reason.text())?.into()];
    properties.extend(server_reference.map(packet::ServerReference::new).transpose()?.map(Property::from));
    Ok(properties)
}

fn length_of(parts: &[&[u8]]) -> Result<VariableByteInteger, MqttError> {
    let bytes: usize = parts.iter().map(|part| part.len()).sum();
    bytes.try_into().ok().and_then(VariableByteInteger::from_u32).ok_or(MqttError::PacketTooLarge)
}

fn publish_properties(Delivery { message, terms, .. }: &Delivery, clock: &ExpiryClock) -> Encoded {
    let mut properties = message.properties.to_vec();
    if let Some(at_ms) = message.expires_at_ms {
        let seconds = clock.now().left_until(at_ms).div_ceil(1_000).try_into().unwrap_or(u32::MAX);
        properties.extend(packet::MessageExpiryInterval::new(seconds)?.to_continuous_buffer());
    }
    for identifier in &terms.identifiers {
        properties.extend(packet::SubscriptionIdentifier::new(*identifier)?.to_continuous_buffer());
    }
    Ok(properties)
}

fn code<C: TryFrom<u8>>(number: u8) -> Result<C, MqttError> {
    C::try_from(number).map_err(|_| MqttError::ProtocolError)
}

fn code_or_failure<C: TryFrom<u8>>(number: u8) -> Result<C, MqttError> {
    code(number).or_else(|_| code(FAILURE))
}

fn all_codes<C: TryFrom<u8>>(numbers: &[u8]) -> Result<Vec<C>, MqttError> {
    numbers.iter().copied().map(code_or_failure).collect()
}
