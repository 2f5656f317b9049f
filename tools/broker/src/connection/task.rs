//! A connection from its first byte to its end.

use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;

use super::attachment::Attachment;
use super::round::Connection;
use super::wire::Wire;
use crate::access::acl::Action;
use crate::broker::Broker;
use crate::bugs::Bug;
use crate::byte_stream::ByteStream;
use crate::clients::arrivals::ArrivalPlace;
use crate::clients::client::Client;
use crate::config::WhenUnavailable;
use crate::metrics::{Incident, Party};
use crate::mqtt::message::{Will, to_field};
use crate::mqtt::packet::{Accept, Connect, Incoming, Outgoing, Version};
use crate::mqtt::reason::Reason;
use crate::mqtt::{encode, topic};
use crate::runtime;
use crate::store::tables::Session;
use crate::trace::Tap;

/// A connection as a listener hands it over.
pub(crate) struct Arrival {
    pub(crate) stream: Box<dyn ByteStream>,
    pub(crate) address: SocketAddr,
    pub(crate) place: Box<ArrivalPlace>,
    /// The common name of a verified client certificate.
    pub(crate) certified_user: Option<String>,
    /// The limit of the listener that it exceeds.
    pub(crate) refusal: Option<Reason>,
}

/// The beginning and the end are boxed, so that an idle connection does not carry their state.
pub(crate) async fn serve(broker: &Broker, arrival: Arrival) {
    let Arrival { stream, address, mut place, certified_user, refusal } = arrival;
    let mut wire = Wire::new(stream, broker.config.limits.packet_bytes_max, &broker.counters, &broker.clock);
    let (mut attachment, mut is_accepted, mut asked_as) = (None, false, None);
    let connection = async {
        let mut connect = Box::pin(read_connect(broker, &mut wire)).await?;
        place.name(&connect.client);
        wire.tap = Tap::new(&broker.tracer, connect.client.as_str().into());
        wire.tap.connected(&connect, address);
        asked_as =
            Some(Box::new((connect.client.clone(), certified_user.clone().or_else(|| connect.user.clone()))));
        refusal.or_else(|| broker.refusal()).map_or(Ok(()), Err)?;
        let admitted =
            Box::pin(admit(broker, &mut connect, &mut wire, address, &place, certified_user)).await?;
        asked_as = None;
        // The broker may have assigned the client id.
        wire.tap = Tap::new(&broker.tracer, Arc::clone(&admitted.client.id));
        Box::pin(await_turn(&place, &mut wire)).await?;
        let mut connection = Box::pin(accept(attachment.insert(admitted), &mut wire, connect)).await?;
        // A connection whose socket has ended keeps its place until its messages are published.
        let _place = connection.has_ended().then_some(place);
        is_accepted = true;
        broker.counters.connects.add(1);
        connection.run().await
    };
    // After a panic the client id is released, and the will published, as after any other end.
    let Err(reason) = AssertUnwindSafe(connection).catch_unwind().await.unwrap_or(Err(Reason::Internal));
    let unadmitted = || Party {
        client: asked_as.as_ref().map(|asked_as| asked_as.0.as_str()),
        user: asked_as.as_ref().and_then(|asked_as| asked_as.1.as_deref()),
        address: Some(address),
        ..Party::default()
    };
    log_end(
        broker,
        &attachment.as_ref().map_or_else(unadmitted, |of| of.client.party()),
        reason,
        is_accepted,
    );
    Box::pin(finish(broker, wire, attachment, reason, is_accepted)).await;
}

fn log_end(broker: &Broker, party: &Party<'_>, reason: Reason, is_accepted: bool) {
    use Reason::{
        Abandoned, ConnectionLost, KeepAlive, Kicked, Moved, Normal, Restored, ShuttingDown, TakenOver,
    };
    let address = party.address.map(tracing::field::display);
    tracing::debug!(
        client = party.client,
        address,
        reason = reason.name(),
        is_accepted,
        "a connection has ended"
    );
    // Its client may get no CONNACK that names the reason.
    let is_turned_away = !is_accepted && reason == Moved;
    if is_turned_away
        || !matches!(
            reason,
            Normal
                | Abandoned
                | ConnectionLost
                | KeepAlive
                | TakenOver
                | Kicked
                | Moved
                | Restored
                | ShuttingDown
        )
    {
        let incident = if is_accepted { Incident::Disconnected } else { Incident::ConnectRefused };
        broker.incidents.log(incident, reason, party);
    }
}

async fn read_connect(broker: &Broker, wire: &mut Wire<'_>) -> Result<Box<Connect>, Reason> {
    let first = async {
        loop {
            match wire.receive()? {
                Some(Incoming::Connect(connect)) => return Ok(connect),
                Some(_) => return Err(Reason::ProtocolError),
                None => wire.exchange(true).await?,
            }
        }
    };
    let connect =
        tokio::time::timeout(connect_timeout(broker), first).await.map_err(|_| Reason::Timeout)??;
    wire.encoder.packet_bytes_max = connect.packet_bytes_max.map_or(usize::MAX, |bytes| bytes as usize);
    wire.encoder.aliases_max = connect.topic_aliases_max.min(broker.config.limits.topic_aliases_max);
    Ok(connect)
}

/// Checks who the client is. Until it has passed, it ends no other connection.
async fn admit<'a>(
    broker: &'a Broker,
    connect: &mut Connect,
    wire: &mut Wire<'_>,
    address: SocketAddr,
    place: &ArrivalPlace,
    certified_user: Option<String>,
) -> Result<Attachment<'a>, Reason> {
    let (limits, connection) = (&broker.config.limits, runtime::random());
    if connect.client.len() > limits.client_id_bytes_max.into() {
        return Err(Reason::ClientIdInvalid);
    }
    let id =
        if connect.client.is_empty() { format!("auto{connection:016x}") } else { connect.client.clone() };
    let mut client = Client::new(&id, connection, address, wire.encoder.version, place.number);
    client.user = certified_user.clone().or_else(|| connect.user.clone());
    // This comes first, so that a banned client costs no hash.
    if broker.is_banned(&client)? {
        return Err(Reason::Banned);
    }
    if certified_user.is_none() {
        client.user = authenticate(broker, connect, wire).await?;
    }
    // A bridge of mosquitto has such a will by default, and works without it.
    connect.will.take_if(|Will { message, .. }| {
        topic::is_bridge_state(&message.topic, &id)
            && !broker.allows(&client, Action::Publish, &message.topic)
    });
    if let Some(will) = &mut connect.will {
        will.message.publisher = Arc::clone(&client.id);
        if !topic::is_within_limits(&will.message.topic, limits.topic_bytes_max.into()) {
            return Err(Reason::TopicInvalid);
        }
        if !broker.allows(&client, Action::Publish, &will.message.topic) {
            return Err(Reason::NotAuthorized);
        }
    }
    let session = Session {
        client: id,
        id: connection,
        user: client.user.clone(),
        expiry_s: connect.session_expiry_s.min(limits.session_expiry_s_max),
        will: connect.will.as_ref().map(to_field),
        offline_since_ms: None,
    };
    Ok(Attachment::new(broker, Arc::new(client), session, place.earliest, connect))
}

/// Nobody checks the password of a client that has given up.
async fn authenticate(
    broker: &Broker,
    connect: &Connect,
    wire: &mut Wire<'_>,
) -> Result<Option<String>, Reason> {
    tokio::select! {
        biased;
        user = broker.passwords.authenticate(&broker.node, connect, connect_timeout(broker)) => user,
        reason = wire.abandoned() => Err(reason),
    }
}

/// Waits for the earlier connections of the client id at this broker.
async fn await_turn(place: &ArrivalPlace, wire: &mut Wire<'_>) -> Result<(), Reason> {
    if Bug::LineSkipped.is_back() && !wire.has_packet() {
        return Ok(());
    }

    // Both arms only wait.
    tokio::select! {
        biased;
        () = place.until_first() => Ok(()),
        _ = wire.abandoned() => Err(Reason::Abandoned),
    }
}

async fn accept<'c, 'a>(
    attachment: &'c mut Attachment<'a>,
    wire: &'c mut Wire<'a>,
    connect: Box<Connect>,
) -> Result<Connection<'c, 'a>, Reason> {
    let limits = &attachment.broker.config.limits;
    let is_exceeded =
        |most: &u16| wire.encoder.version == Version::V5 && !(1..=*most).contains(&connect.keep_alive_s);
    let keep_alive_s = limits.keep_alive_s_max.filter(is_exceeded);

    let session_present = attachment.open(connect.clean_start, wire).await?;
    wire.send(&Outgoing::Accept(Accept {
        session_present,
        assigned_client: attachment.has_assigned_id.then_some(&attachment.client.id),
        keep_alive_s,
        session_expiry_s: Some(attachment.session.expiry_s)
            .filter(|granted| *granted != connect.session_expiry_s),
        receive_maximum: limits.receive_maximum,
        packet_bytes_max: limits.packet_bytes_max,
        topic_aliases_max: limits.topic_aliases_max,
        epoch: attachment.epoch,
    }))?;
    let window = limits.in_flight_max.min(connect.receive_maximum.unwrap_or(u16::MAX));
    Connection::restore(attachment, wire, window, keep_alive_s.unwrap_or(connect.keep_alive_s))
}

async fn finish(
    broker: &Broker,
    mut wire: Wire<'_>,
    mut attachment: Option<Attachment<'_>>,
    reason: Reason,
    is_accepted: bool,
) {
    let reference = broker.server_reference(reason);
    let server_reference = reference.as_deref();
    let (counter, last) = match is_accepted {
        true => (&broker.counters.disconnects, Outgoing::Disconnect { reason, server_reference }),
        false => (&broker.counters.connects_refused, Outgoing::Refuse { reason, server_reference }),
    };
    counter.add(reason, 1);
    if matches!(
        reason,
        Reason::Abandoned
            | Reason::TakenOver
            | Reason::Unavailable
            | Reason::CutOff
            | Reason::Moved
            | Reason::ShuttingDown
    ) {
        report_unread(broker, attachment.as_ref(), &mut wire, reason);
    }

    let is_silent = matches!(reason, Reason::Normal | Reason::ConnectionLost | Reason::Abandoned)
        || match is_accepted {
            true => closes_without_disconnect(broker, reason),
            false => closes_unanswered(broker, reason, wire.encoder.version),
        };
    let last = (!is_silent).then_some(last);
    let release = futures::future::OptionFuture::from(attachment.as_mut().map(Attachment::close));
    let tap = wire.tap.clone();
    futures::future::join(wire.close(last).map(|()| tap.ended(reason)), release).await;
}

/// Some clients never try again after a CONNACK that refuses them, but all do after a closed socket.
fn closes_unanswered(broker: &Broker, reason: Reason, version: Version) -> bool {
    encode::is_unavailable(reason)
        && match broker.config.connect.when_unavailable {
            WhenUnavailable::ByVersion => version == Version::V3 && !Bug::UnavailableAnswered.is_back(),
            WhenUnavailable::Close | WhenUnavailable::CloseAlways => true,
            WhenUnavailable::Connack => false,
        }
}

/// Some clients also give up after a DISCONNECT, whatever its code.
fn closes_without_disconnect(broker: &Broker, reason: Reason) -> bool {
    broker.config.connect.when_unavailable == WhenUnavailable::CloseAlways && reason.invites_return()
}

/// Counts the messages that a connection leaves in its socket. Those of an abandoned CONNECT are logged, since no client learns of them.
fn report_unread(broker: &Broker, of: Option<&Attachment<'_>>, wire: &mut Wire<'_>, reason: Reason) {
    wire.read_ahead();
    for _ in wire.peek_messages() {
        broker.counters.messages_dropped.add(reason, 1);
        if let Some(of) = of.filter(|_| reason == Reason::Abandoned) {
            broker.incidents.log(Incident::PublishRefused, reason, &of.client.party());
        }
    }
}

fn connect_timeout(broker: &Broker) -> Duration {
    Duration::from_millis(broker.config.limits.connect_timeout_ms.into())
}
