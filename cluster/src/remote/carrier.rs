//! Sends one request to one node, and says of each failure whether the request may have arrived.

use std::future::poll_fn;
use std::pin::pin;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use tabularaft_engine::base::encoding::encode_message;
use tabularaft_engine::base::host::Host;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::RemoteError;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::transport::listen::metered::ADMIN_REQUEST_BYTES_MAX;
use tabularaft_engine::transport::{ConnectError, Lane, NoSeat, Pool, Refusal};
use tabularaft_schema::NodeName;

use super::failure::{Failure, full_text};
use super::message::{Ask, Head, Reply};
use super::seen::Seen;
use super::tunnel;
use crate::admin::client::replies::FromReply as _;
use crate::admin::handlers::response::with_sources;
use crate::admin::protocol::{AdminReply, AdminRequest};
use crate::admin::{AdminError, AdminErrorKind, ClusterStatus};
use crate::node::shared::NodeShared;

/// How long a node may take to accept a connection, or at first to answer a read or a greeting.
pub(super) const ATTEMPT: Duration = Duration::from_secs(2);
/// The first greeting may have to dial, and any other may meet a busy moment.
const GREETINGS_PER_MEASUREMENT: usize = 3;

/// The route `POST /api/v1/admin` at one URL, behind which there may be several nodes.
pub trait Tunnel: Send + Sync + 'static {
    /// The body of the answer. It is polled within a tokio runtime that has timers and sockets.
    ///
    /// The request MUST be sent at most once. If it `changes` something and may have been run, the error MUST be of the kind
    /// `Unknown`. `NotReady` and `Unreachable` say that a later attempt may succeed.
    fn post(&self, body: Bytes, changes: bool, timeout: Duration)
    -> BoxFuture<'_, Result<Bytes, AdminError>>;

    /// As [`post`](Self::post), for the poll of a subscription. The timeout ends when the answer begins to arrive.
    fn poll(&self, body: Bytes, timeout: Duration) -> BoxFuture<'_, Result<Bytes, AdminError>> {
        self.post(body, false, timeout)
    }

    /// Closes the idle connections, so that a load balancer may choose another node.
    fn disconnect(&self);

    /// Later requests carry this token.
    fn set_token(&self, token: &str) -> Result<(), AdminError>;
}

/// The connections over which a request travels.
#[derive(Clone, Copy)]
pub(super) enum Carrier<'a> {
    Member(&'a NodeShared),
    Pool(&'a Pool),
    Tunnel(&'a dyn Tunnel),
}

impl Head {
    /// For a sender that waits `until` then.
    pub(super) fn new(after: Option<Seen>, wants_voters: bool, until: Instant) -> Self {
        // The node's own error should arrive in time.
        let wait_ms = until.saturating_duration_since(runtime::now()).as_millis() * 9 / 10;
        Self { after, wait_ms: u32::try_from(wait_ms).unwrap_or(u32::MAX), wants_voters, stamp: None }
    }
}

impl Carrier<'_> {
    /// The node's reply. Only after [`Failure::Unknown`] may a change have happened.
    pub(super) async fn exchange(
        self,
        address: &str,
        head: Head,
        ask: &Ask,
        until: Instant,
    ) -> Result<Reply, Failure> {
        let changes = ask.changes();
        let request = Bytes::from(encode_message(&(head, ask)).map_err(Failure::invalid)?);
        let answer = if let Self::Tunnel(route) = self {
            let body = post(route, tunnel::encode_request(request), Some(ask), until).await?;
            match tunnel::answer_in(&body) {
                Some(answer) => body.slice_ref(answer),
                None if tunnel::is_of_older_node(&body) => return Err(older_release(address)),
                // A proxy may have put a page of its own in place of the node's answer.
                None => return Err(lost(changes, format!("{address} does not answer as a node does"))),
            }
        } else {
            self.call(address, Call::Remote(request), Some(ask), until).await?
        };

        let reply = match postcard::from_bytes(&answer) {
            Ok(Answer::Remote(reply)) => postcard::from_bytes(&reply).ok(),
            Ok(Answer::NotUnderstood(why)) => {
                return Err(Failure::Remote(RemoteError::Refused(format!("{address}: {why}"))));
            }
            Ok(Answer::Failed(why)) => return Err(Failure::unavailable(format!("{address}: {why}"))),
            _ => None,
        };
        reply.ok_or_else(|| {
            lost(changes, format!("the answer of {address} cannot be read; upgrade this program"))
        })
    }

    /// The time of the quickest of a few greetings. `None` if the node does not serve.
    pub(super) async fn round_trip(self, address: &str) -> Option<Duration> {
        let mut quickest = Duration::MAX;
        for _ in 0..GREETINGS_PER_MEASUREMENT {
            let sent_at = runtime::now();
            let until = sent_at + ATTEMPT;
            let reply = self.exchange(address, Head::new(None, false, until), &Ask::Greet, until).await;
            reply.ok().filter(|reply| reply.is_fit)?;
            quickest = quickest.min(runtime::now() - sent_at);
        }
        Some(quickest)
    }

    /// Lets the next request open a new connection.
    pub(super) fn disconnect(self, address: &str) {
        match self {
            Self::Member(_) => {}
            Self::Pool(pool) => pool.forget_connections(address),
            Self::Tunnel(route) => route.disconnect(),
        }
    }

    /// What `store-admin cluster status` shows.
    pub(super) async fn status(self, address: &str, until: Instant) -> Result<ClusterStatus, Failure> {
        let request = AdminRequest::Status.encode();
        let reply = if let Self::Tunnel(route) = self {
            post(route, request, None, until).await?
        } else {
            match postcard::from_bytes(&self.call(address, Call::Admin(request), None, until).await?) {
                Ok(Answer::Admin(reply)) => reply,
                _ => return Err(Failure::unexpected()),
            }
        };

        let reply = AdminReply::decode(&reply).map_err(|error| failure_of(error, false))?;
        ClusterStatus::from_reply(reply).map_err(|_| Failure::unexpected())
    }

    /// A call on the node's own port. Without `ask` it is an administrative read.
    async fn call(
        self,
        address: &str,
        call: Call,
        ask: Option<&Ask>,
        until: Instant,
    ) -> Result<Bytes, Failure> {
        let call = call.encode().map_err(Failure::invalid)?;
        check_size(&call)?;

        // Pinned, since a timeout would copy this large future several times.
        let connecting = pin!(async {
            match self {
                Self::Pool(pool) => pool.get(address, Lane::Calls, None).await.map_err(not_connected),
                Self::Member(node) => {
                    let replica =
                        node.replica().ok_or_else(|| Failure::unavailable(node.why_no_replica()))?;
                    replica.peers.connect(address, Lane::Calls, None).await.map_err(not_connected)
                }
                Self::Tunnel(_) => Err(Failure::unexpected()),
            }
        });
        let connected = runtime::until(until.min(runtime::after(ATTEMPT)), connecting).await;
        let connection = connected.ok_or_else(|| silent(address))??;

        let answer = match ask {
            Some(ask) if ask.is_poll() => connection.poll(call, until).await,
            // On a slow link a greeting waits behind the page of a subscription, and the node is not hung.
            Some(Ask::Greet) => connection.call_while_active(call, until).await,
            _ => connection.call(call, until).await,
        };
        let changes = ask.is_some_and(Ask::changes);
        answer.map_err(|error| lost(changes && error.may_have_arrived(), error.to_string()))
    }
}

async fn post(route: &dyn Tunnel, body: Bytes, ask: Option<&Ask>, until: Instant) -> Result<Bytes, Failure> {
    check_size(&body)?;

    // The caller's executor may have neither timers nor sockets.
    let host = Host::for_timers();
    let changes = ask.is_some_and(Ask::changes);
    let timeout = until.saturating_duration_since(runtime::now());
    let mut posting = if ask.is_some_and(Ask::is_poll) {
        route.poll(body, timeout)
    } else {
        route.post(body, changes, timeout)
    };
    let answer = poll_fn(|context| host.enter(|| posting.as_mut().poll(context))).await;
    answer.map_err(|error| failure_of(error, changes))
}

fn check_size(request: &[u8]) -> Result<(), Failure> {
    if request.len() > ADMIN_REQUEST_BYTES_MAX {
        return Err(Failure::invalid(format!(
            "the request has more than {ADMIN_REQUEST_BYTES_MAX} bytes; split it into smaller ones"
        )));
    }
    Ok(())
}

pub(super) fn silent(address: &str) -> Failure {
    Failure::unavailable(format!("{address} does not answer"))
}

fn older_release(address: &str) -> Failure {
    Failure::Remote(RemoteError::OlderRelease(address.to_owned()))
}

fn lost(may_have_happened: bool, why: String) -> Failure {
    if may_have_happened { Failure::Unknown(why) } else { Failure::unavailable(why) }
}

fn not_connected(error: ConnectError) -> Failure {
    let error = if let ConnectError::BackingOff { last, .. } = error { *last } else { error };
    if let ConnectError::Refused { addr, refusal: Refusal::ProtocolVersion { acceptor, dialer } } = &error
        && acceptor < dialer
    {
        return older_release(addr);
    }

    let mut why = with_sources(&error);
    if matches!(error, ConnectError::NotOurProtocol { .. }) {
        why +=
            "; a seed is a node's own port, such as 7100, and the HTTP port takes `tabularaft_http::connect`";
    }
    if error.is_retryable() { Failure::unavailable(why) } else { Failure::Remote(RemoteError::Refused(why)) }
}

fn failure_of(AdminError { kind, message }: AdminError, changes: bool) -> Failure {
    match kind {
        AdminErrorKind::NotReady | AdminErrorKind::Unreachable => Failure::unavailable(message),
        AdminErrorKind::Forbidden => Failure::Remote(RemoteError::Forbidden(message)),
        AdminErrorKind::Refused | AdminErrorKind::NotFound => Failure::Remote(RemoteError::Refused(message)),
        AdminErrorKind::Invalid => Failure::invalid(message),
        AdminErrorKind::Unknown | AdminErrorKind::Internal => lost(changes, message),
    }
}

/// What a node has answered says more than that another one is away.
pub(super) fn most_telling(failures: Vec<Failure>) -> Failure {
    let mut reasons = Vec::new();
    let mut full = Vec::new();
    let mut answers = Vec::new();
    for failure in failures {
        match failure {
            Failure::Remote(RemoteError::Unavailable(why)) if reasons.contains(&why) => {}
            Failure::Remote(RemoteError::Unavailable(why)) => reasons.push(why),
            Failure::Full { node, why } if full.contains(&(node.clone(), why)) => {}
            Failure::Full { node, why } => full.push((node, why)),
            other => answers.push(other),
        }
    }
    reasons.splice(..0, sentences_of_full(full));

    let best = answers
        .into_iter()
        .max_by_key(|failure| (matches!(failure, Failure::Compacted { .. }), failure.may_pass()));
    best.unwrap_or_else(|| {
        Failure::unavailable(if reasons.is_empty() {
            "the timeout has passed".to_owned()
        } else {
            reasons.join("; ")
        })
    })
}

/// Nodes that are full for the same cause share one sentence.
fn sentences_of_full(mut full: Vec<(NodeName, NoSeat)>) -> Vec<String> {
    let mut sentences = Vec::new();
    while !full.is_empty() {
        let (first, why) = full.remove(0);
        let others = full.extract_if(.., |(_, other)| *other == why);
        let others: Vec<_> = others.map(|(node, _)| format!("node {node}")).collect();
        sentences.push(full_text(&first, why));
        if !others.is_empty() {
            sentences.push(format!("the same holds for {}", others.join(", ")));
        }
    }
    sentences
}

#[cfg(test)]
mod tests {
    use tabularaft_engine::error::ReadError;

    use super::*;

    #[test]
    fn nodes_that_are_full_for_the_same_cause_share_one_sentence() {
        let (clients, files) = (NoSeat::Clients(1), NoSeat::OpenFiles(64));
        let full = |node: &str, why| Failure::Full { node: node.parse().unwrap(), why };
        let failures = vec![
            full("a@h", clients),
            Failure::unavailable("d is away"),
            full("e@h", files),
            full("b@h", clients),
            full("a@h", clients),
            full("c@h", clients),
        ];
        let expected = format!(
            "node a@h takes no more clients: {clients}; the same holds for node b@h, node c@h; node e@h takes no more \
             clients: {files}; d is away"
        );
        assert_eq!(ReadError::from(most_telling(failures)), RemoteError::Unavailable(expected).into());
    }

    /// Answers every request with this body.
    struct Answering(&'static [u8]);

    impl Tunnel for Answering {
        fn post(&self, _: Bytes, _: bool, _: Duration) -> BoxFuture<'_, Result<Bytes, AdminError>> {
            Box::pin(async { Ok(Bytes::from_static(self.0)) })
        }

        fn disconnect(&self) {}

        fn set_token(&self, _: &str) -> Result<(), AdminError> {
            Ok(())
        }
    }

    #[tokio::test]
    async fn the_error_of_a_node_with_the_first_protocol_is_told_from_the_page_of_a_proxy() {
        let greet = async |body| {
            let until = runtime::after(ATTEMPT);
            let head = Head::new(None, false, until);
            Carrier::Tunnel(&Answering(body)).exchange("url", head, &Ask::Greet, until).await.unwrap_err()
        };
        let older = greet(b"\x01\x01").await;
        assert!(
            matches!(&older, Failure::Remote(RemoteError::OlderRelease(url)) if url == "url"),
            "{older:?}"
        );
        assert!(!older.may_pass() && greet(b"<html>").await.may_pass());
    }
}
