//! Whether this broker takes clients. The store is asked each time, so the answer is right after a restart too.

use tabularaft::{NodeName, ReadError};

use crate::broker::Broker;
use crate::mqtt::reason::Reason;
use crate::status::Quorum;
use crate::store::tables;

/// Why a broker can serve nobody, whatever its partition policy is. Unlike a partition, it may never end by itself.
#[derive(Debug, PartialEq)]
pub(crate) enum Obstacle {
    /// The node has left or was removed. Clients would find no current session here, and reach nobody.
    OutsideCluster,
    /// The error names the table.
    TableMissing(ReadError),
    /// The messages of this other broker do not arrive, so subscribers would be deaf.
    BrokenLink(NodeName),
}

impl Obstacle {
    pub(crate) fn reason(&self) -> Reason {
        match self {
            Self::OutsideCluster => Reason::Moved,
            Self::TableMissing(_) => Reason::TableMissing,
            Self::BrokenLink(_) => Reason::CutOff,
        }
    }

    /// For the operator.
    pub(crate) fn text(&self) -> String {
        match self {
            Self::OutsideCluster => {
                "this broker has left its cluster or was removed; `broker ctl cluster join` makes it a member again"
                    .to_owned()
            }
            Self::TableMissing(error) => error.to_string(),
            Self::BrokenLink(sender) => format!(
                "the messages that {sender} keeps for this broker do not arrive; repair the network between the two brokers, \
                 or stop one of them"
            ),
        }
    }
}

impl Broker {
    pub(crate) fn obstacle(&self) -> Option<Obstacle> {
        if self.node.is_outside_cluster() {
            return Some(Obstacle::OutsideCluster);
        }
        // A join replaces the tables.
        if self.status.suspension().is_some() {
            return None;
        }
        self.missing_table().or_else(|| self.broken_link())
    }

    /// Without a quorum, the partition policy decides instead.
    fn broken_link(&self) -> Option<Obstacle> {
        self.incoming_links
            .broken()
            .filter(|_| self.status.quorum() != Quorum::Lost)
            .map(Obstacle::BrokenLink)
    }

    fn missing_table(&self) -> Option<Obstacle> {
        match self.node.view().and_then(|view| tables::check_readable(&view)).err()? {
            error @ (ReadError::NoSuchTable(_) | ReadError::NoCopy(_)) => Some(Obstacle::TableMissing(error)),
            // Clients wait for a copy as long as for an election.
            error @ ReadError::Loading(_) if self.status.quorum() == Quorum::Lost => {
                Some(Obstacle::TableMissing(error))
            }
            _ => None,
        }
    }

    /// Why a CONNECT is refused under both partition policies.
    pub(crate) fn refusal(&self) -> Option<Reason> {
        self.status.suspension().or_else(|| Some(self.obstacle()?.reason()))
    }

    /// Why new clients should go to another node.
    pub(crate) fn why_not_ready(&self) -> Option<Reason> {
        self.refusal().or((self.status.quorum() != Quorum::Present).then_some(Reason::Unavailable))
    }

    /// As [`Broker::why_not_ready`], in the store's words if the store has a problem.
    pub(crate) fn explain_not_ready(&self) -> Option<String> {
        // Before a planned stop, load balancers must learn of the drain while the broker still takes clients.
        let Some(reason) = self.why_not_ready() else {
            return self.node.health().checks.into_iter().find(|check| check.name == "serving")?.problem;
        };
        let of_store = || self.node.health().checks.into_iter().find_map(|check| check.problem);
        Some(
            self.obstacle().map(|it| it.text()).or_else(of_store).unwrap_or_else(|| reason.text().to_owned()),
        )
    }
}
