//! SIGHUP: the certificates and the users file are read again. Connections stay.

use std::sync::Arc;

use tokio::signal::unix::Signal;

use crate::broker::Broker;
use crate::listener::Listener;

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
