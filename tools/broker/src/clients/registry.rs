//! The clients of this node, by client id and by durable session.

use std::sync::Arc;

use parking_lot::RwLock;

use super::client::Client;
use crate::mqtt::reason::Reason;
use crate::runtime::IteratedMap;

#[derive(Default)]
pub(crate) struct Registry {
    by_id: RwLock<IteratedMap<Arc<str>, Arc<Client>>>,
    by_session: RwLock<IteratedMap<u64, Arc<Client>>>,
}

impl Registry {
    /// Closes the connection that has the same client id here, and waits for its end. So however many connections ask
    /// for an id, only one for each node competes in the store.
    ///
    /// That connection keeps its entry until its end, so that an eviction from another broker finds it and waits too.
    pub(crate) async fn insert(&self, client: &Arc<Client>) {
        loop {
            let present = Arc::clone(
                self.by_id.write().entry(Arc::clone(&client.id)).or_insert_with(|| Arc::clone(client)),
            );
            if Arc::ptr_eq(&present, client) {
                return;
            }
            close(&[present], Reason::TakenOver).await;
        }
    }

    pub(crate) fn attach(&self, session: u64, client: &Arc<Client>) {
        self.by_session.write().insert(session, Arc::clone(client));
    }

    pub(crate) fn remove(&self, client: &Client, session: Option<u64>) {
        if let Some(session) = session {
            self.by_session.write().remove(&session);
        }
        let mut by_id = self.by_id.write();
        if by_id.get(&client.id).is_some_and(|current| current.connection == client.connection) {
            by_id.remove(&client.id);
        }
        let _ = client.ended.set(());
    }

    pub(crate) fn get(&self, id: &str) -> Option<Arc<Client>> {
        self.by_id.read().get(id).cloned()
    }

    pub(crate) fn of_session(&self, session: u64) -> Option<Arc<Client>> {
        self.by_session.read().get(&session).cloned()
    }

    pub(crate) fn all(&self) -> Vec<Arc<Client>> {
        self.by_id.read().values().cloned().collect()
    }

    /// Makes each durable session look at its queue.
    pub(crate) fn wake_sessions(&self) {
        for client in self.by_session.read().values() {
            client.mailbox.signal(|signals| signals.has_queued = true);
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.by_id.read().len()
    }
}

/// Closes connections, and waits until they have released their client ids.
pub(crate) async fn close(clients: &[Arc<Client>], reason: Reason) {
    clients.iter().for_each(|client| client.mailbox.close(reason));
    for client in clients {
        client.ended.wait().await;
    }
}
