//! Positions in the changes of a cluster, which programs can store and pass on.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tabularaft_schema::__private::LogicalType;
use tabularaft_schema::{FieldShape, FieldType, KeyField, MapKey};
use tabularaft_store::{LogIndex, Position, SystemState};

/// The Raft group to whose log positions belong. There is one so far.
const GROUP: u32 = tabularaft_engine::rpc::message::GROUP;

/// A position in the changes of one cluster: every change up to it has been returned. It means the same on every
/// node.
///
/// Positions are ordered by the cluster's [epoch](crate::Node::epoch), and then by log index. As text, and in JSON, a
/// position is a token that names its cluster too, so that it is refused in another one; tokens are ordered as their
/// positions are.
///
/// ```
/// use tabularaft::ClusterPosition;
///
/// let token = "0-0000-00000000000003e8-0000000000000007-0123456789abcdef0123456789abcdef";
/// let position: ClusterPosition = token.parse()?;
/// assert_eq!((position.index().0, position.to_string().as_str()), (1000, token));
/// assert!("1000".parse::<ClusterPosition>().is_err(), "a log index alone says nothing of its cluster");
/// # Ok::<(), tabularaft::InvalidPosition>(())
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct ClusterPosition {
    recoveries: u16,
    index: LogIndex,
    /// The term of the entry at `index`. After a power loss of all voters there may be another entry, of a later term.
    term: u64,
    cluster_id: u128,
}

/// The text is no position.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{text:?} is not a valid position. A position includes the cluster id, as in \"position\" of \
     `store-admin cluster status --json` and of each line of a watch. Without one, resync: take the \
     position of the status, read the table, and continue from that position"
)]
pub struct InvalidPosition {
    /// The text.
    pub text: String,
}

impl ClusterPosition {
    /// The position of an entry that a node of this cluster has applied; `None`: it has none.
    pub(crate) fn new(system: &SystemState, entry: Option<Position>) -> Self {
        let entry = entry.unwrap_or_default();
        Self {
            recoveries: system.epoch_at(entry.log_index()),
            index: entry.log_index(),
            term: entry.term,
            cluster_id: system.cluster.as_ref().map_or(0, |cluster| cluster.id),
        }
    }

    /// The compact form for messages.
    pub(crate) fn to_parts(self) -> (u16, Position, u128) {
        (self.recoveries, self.entry(), self.cluster_id)
    }

    pub(crate) fn from_parts((recoveries, entry, cluster_id): (u16, Position, u128)) -> Self {
        Self { recoveries, index: entry.log_index(), term: entry.term, cluster_id }
    }

    /// The log index up to which every change has been returned.
    pub fn index(&self) -> LogIndex {
        self.index
    }

    /// The [epoch](crate::Node::epoch) of the cluster at this position. Recoveries and restores raise it.
    pub fn recoveries(&self) -> u16 {
        self.recoveries
    }

    /// The id of the cluster.
    pub fn cluster_id(&self) -> u128 {
        self.cluster_id
    }

    pub(crate) fn entry(&self) -> Position {
        Position::new(self.term, self.index.0)
    }
}

impl FieldShape for ClusterPosition {
    const VERIFIED: bool = true;

    fn field_type() -> FieldType {
        FieldType::String
    }

    fn logical_type() -> LogicalType {
        LogicalType::Position
    }
}

impl MapKey for ClusterPosition {}

/// Tokens are ordered as their positions are.
impl KeyField for ClusterPosition {
    const KEY_VERIFIED: bool = true;

    fn append_to_key(&self, key: &mut Vec<u8>) {
        self.to_string().append_to_key(key);
    }
}

impl fmt::Display for ClusterPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { recoveries, index, term, cluster_id } = self;
        write!(f, "{GROUP}-{recoveries:04x}-{:016x}-{term:016x}-{cluster_id:032x}", index.0)
    }
}

impl FromStr for ClusterPosition {
    type Err = InvalidPosition;

    fn from_str(text: &str) -> Result<Self, InvalidPosition> {
        let read = || {
            let parts: Vec<&str> = text.split('-').collect();
            let [_group, recoveries, index, term, cluster_id] = parts.as_slice() else { return None };
            Some(Self {
                recoveries: u16::from_str_radix(recoveries, 16).ok()?,
                index: LogIndex(u64::from_str_radix(index, 16).ok()?),
                term: u64::from_str_radix(term, 16).ok()?,
                cluster_id: u128::from_str_radix(cluster_id, 16).ok()?,
            })
        };
        // Only the exact text of a position is accepted, which includes its group.
        let position = read().filter(|position| position.to_string() == text);
        position.ok_or_else(|| InvalidPosition { text: text.to_owned() })
    }
}

impl From<ClusterPosition> for String {
    fn from(position: ClusterPosition) -> Self {
        position.to_string()
    }
}

impl TryFrom<String> for ClusterPosition {
    type Error = InvalidPosition;

    fn try_from(text: String) -> Result<Self, InvalidPosition> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    prop_compose! {
        fn any_position()(recoveries: u16, index: u64, term: u64, cluster_id: u128) -> ClusterPosition {
            ClusterPosition { recoveries, index: LogIndex(index), term, cluster_id }
        }
    }

    proptest! {
        #[test]
        fn a_position_is_read_from_its_token_and_tokens_are_ordered_as_positions_are(
            a in any_position(), b in any_position(),
        ) {
            prop_assert_eq!(a.to_string().parse(), Ok(a));
            prop_assert_eq!(a.to_string().cmp(&b.to_string()), a.cmp(&b));
        }

        #[test]
        fn no_other_text_is_a_position(text in "[-+0-9a-fA-F]{0,80}") {
            if let Ok(position) = text.parse::<ClusterPosition>() {
                prop_assert_eq!(position.to_string(), text);
            }
        }
    }

    #[test]
    fn a_bare_number_and_another_group_are_refused_with_the_way_out() {
        let position = ClusterPosition { recoveries: 1, index: LogIndex(2), term: 3, cluster_id: 4 };
        let other_group = position.to_string().replacen('0', "1", 1);
        for text in ["", "17", "-1", &other_group] {
            let refused = text.parse::<ClusterPosition>().unwrap_err().to_string();
            assert!(refused.contains(text) && refused.contains("resync"), "{refused}");
        }
    }
}
