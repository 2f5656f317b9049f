//! Which requests are served, and for whom.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::{ConnectInfo, Request, State};
use axum::http::uri::Authority;
use axum::http::{HeaderName, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use tabularaft::Node;
use tabularaft::admin::{AdminError, AdminErrorKind};
use tabularaft::internal::gateway::Session;

use crate::problem::{Answer, Problem};
use crate::shared::Access;

const URI_BYTES_MAX: usize = 16 << 10;
/// An address may send this many wrong tokens in a period. Its valid tokens keep working: many callers may share a proxy.
const WRONG_TOKENS_MAX: u32 = 10;
/// The field `limit` of the refusal beyond that number, by which a client tells it from a refusal for load.
pub(crate) const WRONG_TOKENS: &str = "wrong-tokens";
const PERIOD: Duration = Duration::from_secs(60);
/// Further addresses of a period are counted together.
const ADDRESSES_MAX: usize = 1_024;
const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

type WrongTokens = (Instant, HashMap<Option<IpAddr>, u32>);

#[derive(Clone)]
pub(crate) struct Gate {
    node: Node,
    access: Access,
    /// The start of the period, and the counts since.
    wrong: Arc<Mutex<WrongTokens>>,
}

/// What a request has shown. A stream checks it again while it runs.
#[derive(Clone)]
pub(crate) struct Credentials {
    token: Option<String>,
    from: String,
}

impl Credentials {
    pub(crate) fn session(&self, node: &Node) -> Answer<Session> {
        self.find(node)?.ok_or_else(wrong_token)
    }

    fn find(&self, node: &Node) -> Result<Option<Session>, AdminError> {
        match &self.token {
            Some(token) => Session::of_token(node, token, self.from.clone()),
            None => Ok(Some(Session::anonymous(node, self.from.clone()))),
        }
    }
}

impl Gate {
    pub(crate) fn new(node: &Node, access: Access) -> Self {
        Self { node: node.clone(), access, wrong: Arc::new(Mutex::new((Instant::now(), HashMap::new()))) }
    }

    /// The same gate for routes that always need a token.
    pub(crate) fn closed(&self) -> Self {
        Self { access: Access::Tokens, ..self.clone() }
    }

    fn refuse_token(&self, address: Option<IpAddr>, from: &str) -> Problem {
        let (since, counts) = &mut *self.wrong.lock();
        if since.elapsed() >= PERIOD {
            (*since, *counts) = (Instant::now(), HashMap::new());
        }
        let address = address.filter(|_| counts.len() < ADDRESSES_MAX || counts.contains_key(&address));
        let count = counts.entry(address).and_modify(|count| *count = count.saturating_add(1)).or_insert(1);
        if *count == 1 {
            tracing::warn!(from, "a request with a wrong token was refused");
        }
        match *count > WRONG_TOKENS_MAX {
            true => Problem::too_many("too many wrong tokens from this address; send a valid one")
                .with("limit", WRONG_TOKENS),
            false => wrong_token(),
        }
    }
}

fn unauthorized(message: &str) -> Problem {
    Problem::new(StatusCode::UNAUTHORIZED, "unauthorized", message)
}

fn wrong_token() -> Problem {
    unauthorized(
        "the token is not valid: it is mistyped, revoked, expired, or of another cluster; `store-admin token create` makes one",
    )
}

fn text<'a>(request: &'a Request, name: &HeaderName) -> Option<&'a str> {
    request.headers().get(name).map(|value| value.to_str().unwrap_or_default())
}

fn host(request: &Request) -> &str {
    text(request, &header::HOST).or(request.uri().authority().map(Authority::as_str)).unwrap_or_default()
}

fn forbidden(message: &str) -> Answer<Response> {
    Err(AdminError::new(AdminErrorKind::Forbidden, message).into())
}

/// Refuses what a page of another site has made a browser send.
pub(crate) async fn check_origin(request: Request, next: Next) -> Answer<Response> {
    let is_own = |origin: &str| {
        origin.split_once("://").is_some_and(|(_, origin)| origin.eq_ignore_ascii_case(host(&request)))
    };
    // A proxy may have replaced the host, but no script can set this header.
    if text(&request, &FETCH_SITE) != Some("same-origin")
        && !text(&request, &header::ORIGIN).is_none_or(is_own)
    {
        return forbidden(
            "pages of another origin may not use this API; call it from your server, or let your proxy pass on the header Host",
        );
    }
    Ok(next.run(request).await)
}

/// Checks the URL.
pub(crate) async fn check_request(request: Request, next: Next) -> Answer<Response> {
    if request.uri().path_and_query().is_some_and(|uri| uri.as_str().len() > URI_BYTES_MAX) {
        let message = format!("the path and the query have more than {URI_BYTES_MAX} bytes");
        return Err(Problem::new(StatusCode::URI_TOO_LONG, "too-large", message));
    }
    // The reader of the query would replace such bytes, and so address another key.
    if request.uri().query().is_some_and(|query| percent_decode_str(query).decode_utf8().is_err()) {
        return Err(AdminError::invalid("the query is not percent-encoded UTF-8").into());
    }

    Ok(next.run(request).await)
}

fn names_loopback(host: &str) -> bool {
    host.parse::<Authority>().is_ok_and(|authority| {
        let host = authority.host().trim_matches(['[', ']']);
        host.eq_ignore_ascii_case("localhost")
            || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
    })
}

/// Adds the caller's [`Session`] and [`Credentials`] to the request.
pub(crate) async fn authenticate(
    State(gate): State<Gate>,
    mut request: Request,
    next: Next,
) -> Answer<Response> {
    let peer = request.extensions().get::<ConnectInfo<SocketAddr>>().map(|info| info.0);
    let forwarded = text(&request, &FORWARDED_FOR).or(text(&request, &header::FORWARDED));
    let mut from = peer.map_or_else(|| "an unknown address".to_owned(), |peer| peer.to_string());
    from.extend(forwarded.map(|origin| format!(" for {origin:.100}")));
    let token = text(&request, &header::AUTHORIZATION).map(|value| match value.split_once(' ') {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer") => Ok(token.trim().to_owned()),
        _ => Err(unauthorized("send the token as `Authorization: Bearer TOKEN`")),
    });
    let is_local = forwarded.is_none() && peer.is_some_and(|peer| peer.ip().to_canonical().is_loopback());
    // A site can point its own name at 127.0.0.1.
    if token.is_none()
        && !(is_local && gate.access == Access::LoopbackReads && names_loopback(host(&request)))
    {
        return Err(unauthorized(
            "this needs a token, as `Authorization: Bearer TOKEN`; `store-admin token create NAME --role read` makes one",
        ));
    }
    let credentials = Credentials { token: token.transpose()?, from };
    let session = credentials.find(&gate.node)?;
    let session = session.ok_or_else(|| gate.refuse_token(peer.map(|peer| peer.ip()), &credentials.from))?;
    request.extensions_mut().insert(session);
    request.extensions_mut().insert(credentials);
    Ok(next.run(request).await)
}
