//! Sends a call to the first server that answers, and logs in when needed.

use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::config::{EtcdConfig, ServerUrl};
use crate::discovery::DiscoveryError;
use crate::http::{Response, Server, TlsFiles};
use crate::text_file::read_file;

/// Refusals which say that the call has nothing left to do: it may have reached another server before.
const ALREADY_DONE: [(&str, &str); 2] =
    [("lease/grant", "lease already exists"), ("lease/revoke", "lease not found")];
/// Refusals that a new login cures. Their status differs between versions of etcd.
const STALE_TOKEN: [&str; 3] = ["invalid auth token", "auth store is old", "revision in header is old"];

/// How long a server may take before the next one is asked as well.
const STAGGER: Duration = Duration::from_millis(500);

pub(super) struct Gateway {
    servers: Vec<Server>,
    /// The server to ask first: the one that has answered last, or the next one after those that are silent.
    preferred: AtomicUsize,
    login: Option<(String, PathBuf)>,
    /// The token of the last call that has succeeded, unless a call is using it.
    token: Mutex<Option<String>>,
}

impl Gateway {
    pub(super) fn new(config: &EtcdConfig) -> Result<Self, DiscoveryError> {
        let identity = config.cert_file.clone().zip(config.key_file.clone());
        let tls = config.ca_file.clone().map(|ca| TlsFiles { ca, identity });
        let servers = config.endpoints.iter().map(|url| {
            let url = ServerUrl::parse("etcd.endpoints", url)?;
            Ok(Server {
                kind: "etcd",
                url,
                tls: tls.clone(),
                timeout_ms: config.timeout_ms,
                last_answered: Mutex::default(),
            })
        });
        Ok(Self {
            servers: servers.collect::<Result<_, _>>()?,
            preferred: AtomicUsize::new(0),
            login: config.user.clone().zip(config.password_file.clone()),
            token: Mutex::default(),
        })
    }

    /// The call MUST be idempotent: a server that gave no answer may have applied it.
    pub(super) async fn call(&self, method: &str, body: Value) -> Result<Value, DiscoveryError> {
        let first = self.preferred.load(Ordering::Relaxed);
        let mut servers = self.servers.iter().enumerate().cycle().skip(first).take(self.servers.len());
        let (mut asked, mut problems, body) = (FuturesUnordered::new(), Vec::new(), &body);
        loop {
            if let Some((index, server)) = servers.next() {
                // A call that is dropped has still made progress.
                self.preferred.store(index, Ordering::Relaxed);
                asked.push(async move { (index, self.call_at(server, method, body).await) });
            }
            match tokio::time::timeout(STAGGER, asked.next()).await {
                Ok(Some((index, Ok(answer)))) => {
                    self.preferred.store(index, Ordering::Relaxed);
                    return Ok(answer);
                }
                Ok(Some((_, Err(error)))) => problems.push(error.0),
                Ok(None) => break,
                Err(_silent) => {}
            }
        }
        Err(DiscoveryError(format!("{}; check etcd and the settings in discovery.etcd", problems.join("; "))))
    }

    async fn call_at(&self, server: &Server, method: &str, body: &Value) -> Result<Value, DiscoveryError> {
        // A restored etcd never answers a request with a token from before. So the call takes the token out, and only its
        // success puts the token back: also a timeout and a dropped call lead to a new login.
        let known = self.token.lock().take();
        let mut token = if known.is_some() { known } else { self.log_in(server).await? };
        let mut response = post(server, method, body, token.as_deref()).await?;
        if response.status == 401 || STALE_TOKEN.iter().any(|text| response.problem().contains(text)) {
            token = self.log_in(server).await?;
            response = post(server, method, body, token.as_deref()).await?;
        }

        // A stream wraps its answer, and may report an error with status 200.
        let answer = response.body.get("result").unwrap_or(&response.body);
        if response.status == 200 && answer.get("header").is_some() {
            *self.token.lock() = token;
            return Ok(answer.clone());
        }
        let problem = response.problem();
        let done = ALREADY_DONE.iter().any(|(call, text)| *call == method && problem.contains(text));
        if done { Ok(Value::Null) } else { Err(server.error(&format!("{method}: {problem}"))) }
    }

    async fn log_in(&self, server: &Server) -> Result<Option<String>, DiscoveryError> {
        let Some((user, password_file)) = &self.login else { return Ok(None) };
        let password = read_file(password_file).await?;
        let body = json!({"name": user, "password": password.trim_end_matches('\n')});
        let response = post(server, "auth/authenticate", &body, None).await?;
        match response.body.get("token").and_then(Value::as_str) {
            Some(token) => Ok(Some(token.to_owned())),
            // Clients get their passwords before authentication is switched on.
            None if response.problem().contains("authentication is not enabled") => Ok(None),
            None => Err(server.error(&format!("login as `{user}`: {}", response.problem()))),
        }
    }
}

async fn post(
    server: &Server,
    method: &str,
    body: &Value,
    token: Option<&str>,
) -> Result<Response, DiscoveryError> {
    let response = server.send(&format!("/v3/{method}"), token, Some(body)).await?;
    // The gateway's own "not found" is a JSON object.
    if response.status == 404 && !response.body.is_object() {
        let problem = response.problem();
        return Err(server
            .error(&format!("{problem}: it has no JSON gateway; set `enable-grpc-gateway: true` in etcd")));
    }
    Ok(response)
}
