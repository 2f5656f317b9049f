//! The listening side of one connection.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use tracing::Instrument;

use crate::base::handover::chained;
use crate::base::{logging, runtime};
use crate::transport::handshake::hello::Lane;
use crate::transport::handshake::steps::{Arrival, Halves};
use crate::transport::listen::metered::Metered;
use crate::transport::net::links::Gate;
use crate::transport::wire::frame::{Frame, FrameKind};
use crate::transport::wire::outbox::{Order, Outbox};
use crate::transport::wire::parts::Incoming;
use crate::transport::wire::reader::FrameReader;
use crate::transport::wire::writer::Side;
use crate::transport::{Closed, Peer, Reply, Role, Session, SessionFactory, TransportConfig};

/// Serves an admitted dialer until it disconnects, loses its seat, or `ordered_to_end` is ready.
pub(crate) async fn serve(
    arrival: Arrival,
    remote: SocketAddr,
    service: &dyn SessionFactory,
    config: &TransportConfig,
    ordered_to_end: impl Future<Output = ()>,
) {
    let Arrival { halves: Halves { mut reader, writer }, hello, accepted, seat, .. } = arrival;
    let seat = Arc::new(seat);
    let config = &if hello.lane == Lane::Services { config.for_services() } else { config.clone() };
    let gate = Gate::new(config, &hello.from, &accepted.identity, false);
    reader.open_up(gate);
    let outbox = Arc::new(Outbox::new(config, None));
    let writing = writer.run(Arc::clone(&outbox), Side::Server, config.close_timeout);
    let writer = config.runtimes.own.spawn_owned(chained(writing.in_current_span()));
    let is_administrative = hello.role == Role::Client && hello.lane == Lane::Calls;
    let metered = is_administrative.then(|| Metered::new(&config.budget));
    let mut session = service.open(Peer {
        identity: hello.from,
        cluster_id: hello.cluster_id,
        role: hello.role,
        lane: hello.lane,
        remote,
        seat: Arc::clone(&seat),
    });
    // The connection is over when any arm is ready, so it does not matter where the others are dropped.
    let why = tokio::select! {
        biased;
        why = take_requests(&mut reader, session.as_mut(), &outbox, config, metered) => outbox.close(why),
        why = outbox.closed() => why,
        _ = runtime::unless(seat.lost(), ordered_to_end) => {
            outbox.finish();
            Closed::Here
        }
    };
    logging::debug!(%why, "connection ended");
    session.closed(&why);
    let _ = writer.await;
}

/// Hands requests to the session in the order in which they come, as long as not too many are unanswered.
async fn take_requests(
    reader: &mut FrameReader,
    session: &mut dyn Session,
    outbox: &Arc<Outbox>,
    config: &TransportConfig,
    mut metered: Option<Metered>,
) -> Closed {
    let mut incoming = Incoming::new(config.message_bytes_max);
    loop {
        outbox.room(Order::Any).await;
        let frame = match &mut metered {
            Some(metered) => metered.next(reader, session).await,
            None => reader.next().await,
        };
        let taken = match frame {
            Ok(frame) if matches!(frame.kind, FrameKind::Request | FrameKind::Part) => {
                if frame.kind == FrameKind::Part {
                    let arrived = Frame { kind: FrameKind::Arrived, id: frame.id, payload: Bytes::new() };
                    // An ended connection ends this loop, too.
                    let _ = outbox.push(arrived, Order::Any);
                }
                incoming.take(frame)
            }
            Ok(_) => Err(Closed::Damaged { what: "a frame that a dialer does not send" }),
            Err(why) => Err(why),
        };
        match taken {
            Ok(Some(request)) => {
                let bytes = if config.counts_requests { request.payload.len() } else { 0 };
                let mut reply = Reply::new(Arc::clone(outbox), request.id, bytes, config.message_bytes_max);
                if let Some(metered) = &mut metered {
                    reply.share = Some(metered.share_of(&request).await);
                }
                session.request(request.payload, reply);
            }
            Ok(None) => {}
            Err(why) => return why,
        }
    }
}
