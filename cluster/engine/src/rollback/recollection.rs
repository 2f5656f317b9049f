//! What a node knows of the member at the other end of a new connection, and whether that proves a rollback of the member.

use serde::{Deserialize, Serialize};
use tabularaft_schema::NodeName;
use tabularaft_store::log::LogBounds;
use tabularaft_store::{Incarnation, Position, View};

use super::exchanges::{Exchanges, is_unsent};
use super::proof::Proof;

/// As many as the cluster remembers of one member.
const STARTS_MAX: usize = 17;

/// Travels behind the messages of the handshake.
///
/// Persistent: fields are only ever added at the end; never change or reuse a field.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Recollection {
    pub(crate) cluster_id: u128,
    /// The sender's incarnation and term, and the index of its last applied entry.
    pub(crate) sender: Incarnation,
    pub(crate) term: u64,
    pub(crate) applied_index: u64,
    /// Another node may run at the member's address by now.
    member: NodeName,
    /// The last starts of the member's name in the sender's log, oldest first. The last start was at the member's address.
    starts: Vec<Incarnation>,
    /// The sender's newest acknowledgement that the last of the `starts` has confirmed.
    confirmed: Option<Position>,
    /// The sender's last entry, unless the sender has only copied the state at that entry.
    last_entry: Option<Position>,
}

/// What the receiver of a recollection knows of itself.
pub(crate) struct OwnKnowledge<'a> {
    pub(crate) name: &'a NodeName,
    pub(crate) incarnation: Incarnation,
    pub(crate) exchanges: &'a Exchanges,
    /// The term that this node leads now.
    pub(crate) led_term: Option<u64>,
    pub(crate) is_sole_voter: bool,
}

/// The node that sends a recollection.
pub(crate) struct Sender<'a> {
    pub(crate) incarnation: Incarnation,
    pub(crate) term: u64,
    pub(crate) view: &'a View,
    pub(crate) log: LogBounds,
    pub(crate) exchanges: &'a Exchanges,
}

impl Recollection {
    /// `None` if the sender's log has no member at the address, or no member of this name.
    pub(crate) fn of_member_at(address: &str, name: Option<&NodeName>, sender: &Sender<'_>) -> Option<Self> {
        let system = sender.view.system();
        let (id, member) = system
            .members
            .iter()
            .rfind(|(_, member)| member.address == address && name.is_none_or(|name| member.name == *name))?;

        let former_ids = system.removed.iter().filter(|(_, former)| former.name == member.name);
        let mut starts = Vec::new();
        for node in former_ids.map(|(node, _)| *node).chain([*id]) {
            starts.extend(system.starts_of(node).into_iter().map(|start| Incarnation { node, start }));
        }
        starts.drain(..starts.len().saturating_sub(STARTS_MAX));

        Some(Self {
            cluster_id: system.cluster.as_ref()?.id,
            sender: sender.incarnation,
            member: member.name.clone(),
            term: sender.term,
            applied_index: sender.view.applied_index().0,
            confirmed: sender.exchanges.confirmed_by(*starts.last()?),
            starts,
            last_entry: sender.log.last.filter(|last| Some(*last) != sender.log.purged),
        })
    }

    /// The receiver's knowledge must be read after the recollection has arrived.
    pub(crate) fn proof_against(&self, own: &OwnKnowledge<'_>) -> Option<Proof> {
        // A node also dials itself, and its own log has entries that have never left the node.
        if self.member != *own.name || self.sender.node == own.incarnation.node {
            return None;
        }

        let (newest, former) = self.starts.split_last()?;
        let confirmed = own.exchanges.confirmed_to(self.sender.node);

        if *newest != own.incarnation {
            // A peer that has never known this incarnation only shows old files, which `standing/history/` handles.
            let has_known = confirmed.is_some() || former.contains(&own.incarnation);
            // Beside other voters, an outdated incarnation gets no majority, and asks the members for the reason.
            return (own.is_sole_voter && has_known && *newest > own.incarnation)
                .then_some(Proof::LaterStart);
        }

        if self.confirmed > confirmed {
            return Some(Proof::ConfirmedAcknowledgement);
        }

        let last_sent = own.exchanges.last_sent().max(own.led_term.map(|term| Position::new(term, 0)));
        self.last_entry.filter(|entry| is_unsent(*entry, last_sent)).map(|_| Proof::EntryOfOwnTerm)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: Incarnation = Incarnation { node: 1, start: 5 };
    const LATER: Incarnation = Incarnation { node: 1, start: 6 };

    fn name(text: &str) -> NodeName {
        text.parse().unwrap()
    }

    /// From node 2, which has the entries of term 3 up to `last`.
    fn recollection(starts: &[Incarnation], confirmed: u64, last: u64) -> Recollection {
        Recollection {
            cluster_id: 7,
            sender: Incarnation { node: 2, start: 4 },
            member: name("a@b"),
            term: 3,
            applied_index: 8,
            starts: starts.to_vec(),
            confirmed: Some(Position::new(3, confirmed)),
            last_entry: Some(Position::new(3, last)),
        }
    }

    #[test]
    fn only_a_fact_of_this_very_incarnation_proves_a_rollback() {
        let exchanges = Exchanges::default();
        let own_name = name("a@b");
        exchanges.note_sent(2, 3, Some(Position::new(3, 10)), Some(Position::new(3, 8)));
        exchanges.note_sent(3, 3, None, Some(Position::new(3, 10)));

        for (case, is_sole_voter, theirs, expected) in [
            ("all is known", true, recollection(&[OWN], 8, 10), None),
            (
                "a later confirmation",
                false,
                recollection(&[OWN], 9, 10),
                Some(Proof::ConfirmedAcknowledgement),
            ),
            ("an unsent entry", false, recollection(&[OWN], 8, 11), Some(Proof::EntryOfOwnTerm)),
            ("a later start", true, recollection(&[OWN, LATER], 0, 0), Some(Proof::LaterStart)),
            ("the same beside other voters", false, recollection(&[OWN, LATER], 0, 0), None),
            (
                "a later start, at a former follower",
                true,
                recollection(&[LATER], 0, 0),
                Some(Proof::LaterStart),
            ),
            ("the node itself", true, Recollection { sender: OWN, ..recollection(&[OWN], 9, 11) }, None),
            (
                "the address's former member",
                true,
                Recollection { member: name("c@d"), ..recollection(&[LATER], 0, 0) },
                None,
            ),
            ("a former start", true, recollection(&[Incarnation { start: 4, ..OWN }], 99, 99), None),
            (
                "another history",
                true,
                Recollection { sender: Incarnation { node: 9, start: 1 }, ..recollection(&[LATER], 99, 99) },
                None,
            ),
        ] {
            let own = OwnKnowledge {
                name: &own_name,
                incarnation: OWN,
                exchanges: &exchanges,
                led_term: Some(3),
                is_sole_voter,
            };
            assert_eq!(theirs.proof_against(&own), expected, "{case}");
        }
    }

    #[test]
    fn a_leader_that_has_sent_nothing_yet_has_no_follower_with_entries_of_its_term() {
        let exchanges = Exchanges::default();
        let own_name = name("a@b");
        let theirs = Recollection { confirmed: None, ..recollection(&[OWN], 0, 4) };
        let own = |led_term| OwnKnowledge {
            name: &own_name,
            incarnation: OWN,
            exchanges: &exchanges,
            led_term,
            is_sole_voter: true,
        };

        assert_eq!(theirs.proof_against(&own(Some(3))), Some(Proof::EntryOfOwnTerm));
        assert_eq!(theirs.proof_against(&own(Some(4))), None);
        assert_eq!(theirs.proof_against(&own(None)), None);
    }

    #[test]
    fn the_bytes_of_a_recollection_stay_and_later_fields_are_ignored() {
        let bytes = [7, 2, 4, 3, 8, 3, b'a', b'@', b'b', 1, 1, 5, 1, 3, 9, 1, 3, 10];
        assert_eq!(postcard::to_stdvec(&recollection(&[OWN], 9, 10)).unwrap(), bytes);

        let longer = [&bytes[..], &[1, 2]].concat();
        assert_eq!(postcard::from_bytes::<Recollection>(&longer).unwrap(), recollection(&[OWN], 9, 10));
    }
}
