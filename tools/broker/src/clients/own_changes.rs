//! What this broker has lately done under each client id.
//!
//! A CONNECT that has waited is outdated by what its client has changed at another broker. The records do not say who has changed
//! them, so without this memory each durable one-shot would outdate those that wait behind it.

use std::collections::HashMap;

use parking_lot::Mutex;
use xxhash_rust::xxh3::xxh3_64;

use crate::store::sessions::Sessions;
use crate::store::tables::Session;

/// A map of this length has just filled its table. Far fewer sessions change between two connections that wait in one line.
const GENERATION_IDS_MAX: usize = 14_336;

#[derive(Default)]
pub(crate) struct OwnChanges {
    writes: Mutex<RecentVersions>,
    evictions: Mutex<RecentVersions>,
}

/// By the hash of the client id.
#[derive(Default)]
struct RecentVersions {
    recent: HashMap<u64, u64>,
    /// It is forgotten when `recent` is full.
    former: HashMap<u64, u64>,
}

impl OwnChanges {
    /// To be called after the commit. If another broker has changed the session already, nothing is noted.
    pub(crate) fn note_written(&self, sessions: &Sessions, written: &Session) {
        if written.expiry_s > 0
            && let Ok(Some(stored)) = sessions.stored.get_versioned(&written.client)
            && stored.record == *written
        {
            self.writes.lock().insert(&written.client, stored.version);
        }
    }

    /// `epoch` is the version of the claim that has followed the evicted connection's release.
    pub(crate) fn note_eviction(&self, client: &str, epoch: u64) {
        self.evictions.lock().insert(client, epoch);
    }

    /// The version of the durable session as this broker has last written it, or 0.
    pub(crate) fn last_write(&self, client: &str) -> u64 {
        self.writes.lock().get(client)
    }

    pub(crate) fn last_eviction(&self, client: &str) -> u64 {
        self.evictions.lock().get(client)
    }

    /// Another cluster has other versions.
    pub(crate) fn clear(&self) {
        *self.writes.lock() = RecentVersions::default();
        *self.evictions.lock() = RecentVersions::default();
    }
}

impl RecentVersions {
    fn insert(&mut self, client: &str, version: u64) {
        if self.recent.len() >= GENERATION_IDS_MAX {
            self.former = std::mem::take(&mut self.recent);
        }
        self.recent.insert(xxh3_64(client.as_bytes()), version);
    }

    fn get(&self, client: &str) -> u64 {
        let key = xxh3_64(client.as_bytes());
        self.recent.get(&key).or_else(|| self.former.get(&key)).copied().unwrap_or(0)
    }
}
