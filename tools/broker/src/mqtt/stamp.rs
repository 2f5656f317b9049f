//! What orders a message. Persistent, as the message is.

use serde::{Deserialize, Serialize};
use tabularaft::LogIndex;

/// The place of a message in the log, which orders the messages of different brokers.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Stamp {
    /// The log index at which the broker has accepted the message. For a retained message or a will, that of the commit.
    pub(crate) index: u64,
    /// Whether the publisher had its client id at that index. Only then does the index order the publisher's messages.
    pub(crate) has_claim: bool,
    /// The logical time of the view in which the message was routed. Messages are merged by this time, and `index` checks the result.
    pub(crate) routed_at: u64,
}

impl Stamp {
    /// For a message that is not routed yet.
    pub(crate) fn at(index: LogIndex, has_claim: bool) -> Self {
        Self { index: index.0, has_claim, routed_at: 0 }
    }
}

/// A queued message's place in the log, by which its subscriber's connection finds that a newer message has passed it.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) struct QueuedStamp {
    /// The low bits of the cluster's id. Log indexes begin again in a cluster that is restored or recovered.
    pub(crate) cluster: u32,
    pub(crate) index: u64,
    pub(crate) has_claim: bool,
    /// The message was queued in its own commit, so `index` is only a lower bound.
    pub(crate) is_estimate: bool,
}

impl QueuedStamp {
    pub(crate) fn new(Stamp { index, has_claim, .. }: Stamp, cluster_id: u128) -> Self {
        Self { cluster: cluster_id as u32, index, has_claim, is_estimate: false }
    }

    /// The index of the will's commit is not known yet. `applied` has all messages of the will's connection.
    pub(crate) fn of_will(applied: LogIndex, cluster_id: u128) -> Self {
        Self { cluster: cluster_id as u32, index: applied.0 + 1, has_claim: true, is_estimate: true }
    }

    /// `None` if the message has come from a backup of another cluster. `queued_at` is the logical time in the message's key.
    pub(crate) fn within(self, cluster_id: u128, queued_at: u64) -> Option<Stamp> {
        // A later letter is routed in a view that has the queued message, and so has a greater time.
        let routed_at = queued_at.saturating_add(1);
        (self.cluster == cluster_id as u32).then_some(Stamp {
            index: self.index,
            has_claim: self.has_claim,
            routed_at,
        })
    }
}
