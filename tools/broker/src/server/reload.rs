//! The certificates and the users file are read again at SIGHUP, and the certificates also periodically. Connections stay.

use std::sync::Arc;

use tabularaft_http::toolkit::RENEWAL_INTERVAL;
use tokio::signal::unix::Signal;

use crate::broker::Broker;
use crate::listener::Listener;
use crate::runtime;

#[expect(clippy::disallowed_methods, reason = "no simulation sends signals")]
pub(super) async fn run(mut hangups: Signal, broker: Arc<Broker>, listeners: Vec<Arc<Listener>>) {
    while hangups.recv().await.is_some() {
        let errors: Vec<_> = tokio::task::block_in_place(|| {
            let certificates = listeners.iter().map(|listener| listener.reload());
            certificates.chain([broker.passwords.reload()]).filter_map(Result::err).collect()
        });
        for error in &errors {
            tracing::error!(%error, "a file cannot be reloaded, so its last version stays in use; correct it and send SIGHUP again");
        }
        tracing::info!(failed = errors.len(), "certificates and the users file are reloaded");
    }
}

pub(super) async fn renew_certificates(listeners: Vec<Arc<Listener>>) {
    let mut logged = Vec::new();
    loop {
        tokio::time::sleep(RENEWAL_INTERVAL).await;
        let listeners = listeners.clone();
        let reload = move || listeners.iter().filter_map(|listener| listener.reload().err()).collect();
        let errors: Vec<String> = runtime::blocking(reload).await.unwrap_or_default();
        for error in errors.iter().filter(|error| !logged.contains(*error)) {
            tracing::warn!(%error, "a certificate cannot be read again, so its last version stays in use");
        }
        logged = errors;
    }
}
