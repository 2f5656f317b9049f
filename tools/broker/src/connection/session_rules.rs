//! What a connect and the passing of time do to a stored session. These run inside transactions, so the one that takes a
//! will out of a session is the only one that publishes it.

use std::sync::Arc;

use crate::clock::ExpiryTime;
use crate::mqtt::message::{Message, Will, from_field};
use crate::mqtt::packet::NEVER;
use crate::store::tables::Session;

/// For a session without a connection: starts its clock, takes its will when that is due, and ends it when it has expired.
pub(crate) fn advance(slot: &mut Option<Session>, now: ExpiryTime) -> Option<Arc<Message>> {
    advance_by(slot, now, 0)
}

/// As [`advance`], for a session that is known to have been offline for `offline_ms_min`.
pub(crate) fn advance_by(
    slot: &mut Option<Session>,
    now: ExpiryTime,
    offline_ms_min: u64,
) -> Option<Arc<Message>> {
    let session = slot.as_mut()?;
    session.offline_since_ms.take_if(|since_ms| now.is_void(*since_ms));
    let since_ms = *session.offline_since_ms.get_or_insert(now.latest_ms);
    let offline_ms = now.earliest_ms.saturating_sub(since_ms).max(offline_ms_min);

    let has_passed = |seconds| seconds != NEVER && u64::from(seconds) * 1_000 <= offline_ms;
    let has_expired = has_passed(session.expiry_s);
    let will = session
        .will
        .as_deref()
        .and_then(from_field::<Will>)
        .filter(|will| has_expired || has_passed(will.delay_s));
    session.will.take_if(|_| will.is_some());
    slot.take_if(|_| has_expired);
    will.map(|will| will.into_message(now))
}

/// A session that is resumed keeps its id. Returns the will of the connection before if that is due.
/// Another user does not resume a session: that would give it the first one's messages.
pub(super) fn open(
    slot: &mut Option<Session>,
    new: &Session,
    clean_start: bool,
    now: ExpiryTime,
) -> Option<Arc<Message>> {
    if let Some(old) = slot.as_mut().filter(|old| clean_start || old.user != new.user) {
        old.expiry_s = 0;
    }
    let will = advance(slot, now);
    let resumed = slot.as_ref().map(|old| old.id);
    *slot = (resumed.is_some() || needs_record(new))
        .then(|| Session { id: resumed.unwrap_or(new.id), ..new.clone() });
    will
}

/// Whether a connection with the `new` session must leave the `old` one alone. It would end that session, with the
/// messages that were acknowledged for it.
pub(super) fn is_of_another_user(old: &Session, new: &Session) -> bool {
    old.expiry_s > 0 && old.user.is_some() && old.user != new.user
}

pub(super) fn needs_record(session: &Session) -> bool {
    session.expiry_s > 0 || session.will.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mqtt::message::to_field;

    fn offline(expiry_s: u32, delay_s: u32) -> Option<Session> {
        let will = Some(to_field(&Will { message: Message::default(), delay_s, expiry_s: None }));
        Some(Session { id: 1, expiry_s, will, offline_since_ms: Some(0), ..Session::default() })
    }

    #[test]
    fn a_will_is_due_once_after_its_delay_or_at_the_end_of_its_session() {
        for (expiry_s, delay_s) in [(5, 2), (2, 5), (NEVER, 2)] {
            let mut slot = offline(expiry_s, delay_s);
            assert_eq!(
                [1_999, 2_000, 2_001].map(|now| advance(&mut slot, ExpiryTime::exactly(now)).is_some()),
                [false, true, false]
            );
            assert_eq!(slot.is_some(), expiry_s > 2);
        }
    }

    #[test]
    fn only_the_same_user_resumes_a_session_and_only_that_cancels_its_will() {
        let open = |user: Option<&str>, clean_start, now_ms| {
            let new = Session { id: 2, user: user.map(str::to_owned), ..Session::default() };
            let mut slot = offline(5, 2);
            let will = open(&mut slot, &new, clean_start, ExpiryTime::exactly(now_ms));
            (slot.map(|session| session.id), will.is_some())
        };
        assert_eq!(open(None, false, 1_999), (Some(1), false));
        assert_eq!(open(None, false, 4_999), (Some(1), true));
        assert_eq!(
            [open(None, false, 5_000), open(None, true, 0), open(Some("eve"), false, 0)],
            [(None, true); 3]
        );
    }
}
