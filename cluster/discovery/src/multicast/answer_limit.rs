//! Which authentic questions get an answer.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::datagram::Nonce;

const ANSWERS_PER_SECOND: usize = 256;
const REMEMBERED_NONCES: usize = 4096;

/// A question has no time stamp, because the clocks of new machines may differ. So the replay of a question that
/// is not remembered gets one answer, within the rate. No node accepts that answer: its nonce is old.
#[derive(Default)]
pub(super) struct AnswerLimit {
    /// The newest first.
    answered: VecDeque<(Nonce, Instant)>,
}

impl AnswerLimit {
    pub(super) fn admits(&mut self, nonce: Nonce, now: Instant) -> bool {
        let busy = self
            .answered
            .get(ANSWERS_PER_SECOND - 1)
            .is_some_and(|(_, at)| now - *at < Duration::from_secs(1));
        if busy || self.answered.iter().any(|(known, _)| *known == nonce) {
            return false;
        }
        self.answered.truncate(REMEMBERED_NONCES - 1);
        self.answered.push_front((nonce, now));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_per_second_and_remembered_nonces_are_bounded() {
        let (mut limit, start) = (AnswerLimit::default(), Instant::now());
        let mut admits =
            |nonce: u64, ms| limit.admits(u128::from(nonce).to_le_bytes(), start + Duration::from_millis(ms));
        assert!((0..256).all(|nonce| admits(nonce, 0)));
        assert!(!admits(256, 999));
        assert!((256..4096).all(|nonce| admits(nonce, nonce / 256 * 1000)));
        assert!(!admits(0, 20_000));
        assert!(admits(4096, 20_000) && admits(0, 20_000));
    }
}
