//! Measures the absence of sessions whose stamps lie in the future, as after a clock was set back.
//!
//! The stamp stays, because it may be right: the broker may have booted in 1970. The monotonic clock is right in both cases.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::time::Instant;

use crate::clock::ExpiryTime;
use crate::connection::session_rules;
use crate::mqtt::message::Message;
use crate::store::tables::Session;

/// A stamp that is less far ahead needs no memory.
const AHEAD_MS_MIN: u64 = 1_000;

/// When the sweeper has first seen each such stamp, by the session's id and the stamp.
#[derive(Default)]
pub(super) struct SeenAbsences(HashMap<(u64, u64), Instant>);

impl SeenAbsences {
    /// `former` are the absences of the scan before.
    pub(super) fn note(&mut self, session: &Session, now: ExpiryTime, former: &Self) {
        let Some(stamp_ms) = session.offline_since_ms else { return };
        let key = (session.id, stamp_ms);
        let is_ahead = stamp_ms.saturating_sub(now.earliest_ms) >= AHEAD_MS_MIN;
        if let Some(seen_at) = former.0.get(&key).copied().or_else(|| is_ahead.then(Instant::now)) {
            self.0.insert(key, seen_at);
        }
    }

    /// As [`session_rules::advance`], but at least the measured time has passed.
    pub(super) fn advance(&self, slot: &mut Option<Session>, now: ExpiryTime) -> Option<Arc<Message>> {
        let seen_at = slot.as_ref().and_then(|session| self.0.get(&(session.id, session.offline_since_ms?)));
        session_rules::advance_by(slot, now, seen_at.map_or(0, |at| at.elapsed().as_millis() as u64))
    }
}
