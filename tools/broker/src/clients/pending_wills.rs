//! The wills of connections that have ended, until the store has taken them.
//!
//! Without a quorum that takes long, and under `serve-local` the client may be back before. Its will must not follow the
//! messages that it sends then.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::client::Client;
use crate::mqtt::reason::Reason;

#[derive(Default)]
pub(crate) struct PendingWills(Mutex<HashMap<Arc<str>, Pending>>);

struct Pending {
    connection: u64,
    /// A transaction may have been sent, and cannot be called back.
    is_being_taken: bool,
}

impl PendingWills {
    pub(crate) fn add(&self, client: &Client) {
        let pending = Pending { connection: client.connection, is_being_taken: false };
        self.0.lock().insert(Arc::clone(&client.id), pending);
    }

    /// For a connection that begins without a quorum. It cannot begin if it is too late for that.
    pub(crate) fn cancel(&self, id: &str) -> Result<(), Reason> {
        let mut all = self.0.lock();
        if all.get(id).is_some_and(|pending| pending.is_being_taken) {
            return Err(Reason::Unavailable);
        }
        all.remove(id);
        Ok(())
    }

    pub(crate) fn contains(&self, client: &Client) -> bool {
        self.0.lock().get(&client.id).is_some_and(|pending| pending.connection == client.connection)
    }

    /// False if the will was cancelled.
    pub(crate) fn begin_taking(&self, client: &Client) -> bool {
        let mut all = self.0.lock();
        let own = all.get_mut(&client.id).filter(|pending| pending.connection == client.connection);
        own.map(|pending| pending.is_being_taken = true).is_some()
    }

    pub(crate) fn remove(&self, client: &Client) {
        let mut all = self.0.lock();
        if all.get(&client.id).is_some_and(|pending| pending.connection == client.connection) {
            all.remove(&client.id);
        }
    }
}
