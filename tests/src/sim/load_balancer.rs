//! A load balancer without health checks, for clients with a token. It hands each request to any process, also to a paused one.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tabularaft::Node;
use tabularaft::admin::{AdminError, AdminErrorKind};
use tabularaft::internal::Tunnel;
use tabularaft::internal::gateway::{Body, Part, Session};
use tabularaft::internal::tunnel::TunnelRequest;
use tokio::sync::oneshot;

use super::random::Random;
use super::world::World;

/// One request in this many is held up on its way, often for longer than its client waits.
const HELD_UP_ONE_IN: u64 = 60;
const HELD_UP_MS_MAX: u64 = 6_000;

struct Posted {
    body: Bytes,
    answer: oneshot::Sender<Result<Bytes, AdminError>>,
}

/// The clients' end.
#[derive(Clone, Default)]
pub(super) struct BalancerUrl(Arc<Mutex<Vec<Posted>>>);

pub(super) struct LoadBalancer {
    pub(super) url: BalancerUrl,
    token: String,
    /// Each with the time at which it reaches a machine.
    on_their_way: Vec<(u64, Posted)>,
    random: Random,
}

impl LoadBalancer {
    pub(super) fn new(token: String, random: Random) -> Self {
        Self { url: BalancerUrl::default(), token, on_their_way: Vec::new(), random }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.on_their_way.is_empty()
    }

    /// To be called each millisecond.
    pub(super) fn forward(&mut self, world: &World) {
        for posted in self.url.0.lock().drain(..) {
            let delay_ms_max = if self.random.once_in(HELD_UP_ONE_IN) { HELD_UP_MS_MAX } else { 3 };
            self.on_their_way.push((world.now_ms() + self.random.below(delay_ms_max), posted));
        }

        for (_, Posted { body, answer }) in
            self.on_their_way.extract_if(.., |(due_ms, _)| *due_ms <= world.now_ms())
        {
            let token = self.token.clone();
            match self.random.pick(world.machines()).filter(|machine| machine.any_node().is_some()) {
                Some(machine) => {
                    drop(machine.spawn(|node| async move { answer.send(serve(&node, &token, body).await) }))
                }
                None => drop(answer.send(Err(error(AdminErrorKind::Unreachable, "no process listens")))),
            }
        }
    }
}

impl Tunnel for BalancerUrl {
    fn post(
        &self,
        body: Bytes,
        _changes: bool,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Bytes, AdminError>> {
        Box::pin(async move {
            let (answer, answered) = oneshot::channel();
            self.0.lock().push(Posted { body, answer });

            let answered = tokio::time::timeout(timeout, answered).await;
            answered
                .ok()
                .and_then(Result::ok)
                .unwrap_or_else(|| Err(error(AdminErrorKind::Unknown, "no answer came")))
        })
    }

    fn disconnect(&self) {}

    fn set_token(&self, _token: &str) -> Result<(), AdminError> {
        Err(error(AdminErrorKind::Refused, "all clients of the simulation have one token"))
    }
}

/// As the route `POST /api/v1/admin` does.
async fn serve(node: &Node, token: &str, bytes: Bytes) -> Result<Bytes, AdminError> {
    let session = Session::of_token(node, token, "load balancer".to_owned())?;
    let session = session.ok_or_else(|| error(AdminErrorKind::Forbidden, "the token is not valid"))?;

    let body = Body { bytes, share: session.share(Part::Bodies) };
    Ok(TunnelRequest::decode(&session, body).await.answer().await.0)
}

fn error(kind: AdminErrorKind, message: &str) -> AdminError {
    AdminError { kind, message: message.to_owned() }
}
