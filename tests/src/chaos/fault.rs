//! Each fault: which nodes it hits, how it begins and how it ends.

use std::time::Duration;
use std::{fmt, io};

use super::fleet::Fleet;
use crate::network::namespaces::Machines;

/// A fault that is injected into nodes and undone later.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Fault {
    pub(super) kind: Kind,
    pub(super) one: usize,
    /// Only some kinds hit two.
    pub(super) other: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// SIGKILL; undone by a start.
    Kill,
    /// SIGKILL of two at once, so that there may be no majority for a while.
    KillOfTwo,
    /// SIGSTOP; undone by SIGCONT.
    Pause,
    PauseOfTheLeader,
    /// Cut off from all others.
    Isolation,
    /// What the first sends to the second is lost.
    OneWayCut,
    /// Two nodes do not reach each other; others reach both.
    PartialCut,
    /// Links are left only from one voter to all other nodes.
    StarShapedCut,
    /// The same around a learner: no voter reaches another one, so there is no majority.
    StarAroundLearner,
    /// What is sent to it goes over a link of 10 Mbit/s.
    NarrowLink,
    /// Shut down cleanly and started again.
    Restart,
    /// Killed, and started at another port.
    Move,
    /// Leaves the cluster; undone by a join.
    Leave,
    /// Leaves, or is rejected, while another voter is dead.
    LeaveWithOneDead,
    /// Killed and removed from the cluster; undone by a start, and for a core node by a join.
    Removal,
    /// Leaves, joins, and is killed at some moment around its promotion.
    KillOfAJoiner,
    /// Killed, and started on an outdated copy of its data directory.
    RestoredDirectory,
    /// The guest joins, or leaves if it is a member.
    ComeOrGo,
    /// The guest opens silent connections to all core nodes, while one node is killed and has to restart.
    SilentConnections,
}

/// More than a listener has slots for.
const SILENT_CONNECTIONS: usize = 1_500;

impl Kind {
    /// The kinds that are drawn. [`Kind::StarAroundLearner`] follows from the node that is hit.
    pub(super) const ALL: [Self; 18] = [
        Self::Kill,
        Self::KillOfTwo,
        Self::Pause,
        Self::PauseOfTheLeader,
        Self::Isolation,
        Self::OneWayCut,
        Self::PartialCut,
        Self::StarShapedCut,
        Self::NarrowLink,
        Self::Restart,
        Self::Move,
        Self::Leave,
        Self::LeaveWithOneDead,
        Self::Removal,
        Self::KillOfAJoiner,
        Self::RestoredDirectory,
        Self::ComeOrGo,
        Self::SilentConnections,
    ];

    /// The name in the report.
    pub(super) fn name(self) -> &'static str {
        self.names().0
    }

    /// Whether this is one of the words of its name.
    pub(super) fn has_word(self, word: &str) -> bool {
        self.name().split([' ', '-']).any(|own| own == word)
    }

    /// The name of the period after the fault.
    pub(super) fn name_after(self) -> &'static str {
        self.names().1
    }

    fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Kill => ("kill", "after kill"),
            Self::KillOfTwo => ("kill of two", "after kill of two"),
            Self::Pause => ("pause", "after pause"),
            Self::PauseOfTheLeader => ("pause of the leader", "after pause of the leader"),
            Self::Isolation => ("isolation", "after isolation"),
            Self::OneWayCut => ("one-way cut", "after one-way cut"),
            Self::PartialCut => ("partial cut", "after partial cut"),
            Self::StarShapedCut => ("star-shaped cut", "after star-shaped cut"),
            Self::StarAroundLearner => ("star around a learner", "after star around a learner"),
            Self::NarrowLink => ("narrow link", "after narrow link"),
            Self::Restart => ("restart", "after restart"),
            Self::Move => ("move to another port", "after move to another port"),
            Self::Leave => ("leave", "after leave"),
            Self::LeaveWithOneDead => ("leave with one dead", "after leave with one dead"),
            Self::Removal => ("removal", "after removal"),
            Self::KillOfAJoiner => ("kill of a joiner", "after kill of a joiner"),
            Self::RestoredDirectory => ("restored data directory", "after restored data directory"),
            Self::ComeOrGo => ("guest joins or leaves", "after guest joined or left"),
            Self::SilentConnections => ("silent connections", "after silent connections"),
        }
    }

    /// Whether it affects links, which needs a network namespace for each node.
    pub(super) fn is_cut(self) -> bool {
        matches!(
            self,
            Self::Isolation
                | Self::OneWayCut
                | Self::PartialCut
                | Self::StarShapedCut
                | Self::StarAroundLearner
                | Self::NarrowLink
        )
    }

    /// Whether a second fault at the same time could lose the majority for good, or prove nothing.
    pub(super) fn is_alone(self) -> bool {
        matches!(
            self,
            Self::KillOfTwo
                | Self::StarShapedCut
                | Self::StarAroundLearner
                | Self::Leave
                | Self::LeaveWithOneDead
                | Self::Removal
                | Self::KillOfAJoiner
                | Self::RestoredDirectory
                | Self::ComeOrGo
                | Self::SilentConnections
        )
    }

    /// Whether the node loses its ram tables.
    pub(super) fn ends_processes(self) -> bool {
        !self.is_cut() && !matches!(self, Self::Pause | Self::PauseOfTheLeader | Self::ComeOrGo)
    }

    /// Whether a failed attempt may have had a partial effect.
    pub(super) fn is_half_done(self) -> bool {
        self.ends_processes()
    }
}

impl Fault {
    /// The nodes that it hits.
    pub(super) fn hit(self) -> Vec<usize> {
        match self.kind {
            Kind::KillOfTwo | Kind::OneWayCut | Kind::PartialCut | Kind::LeaveWithOneDead => {
                vec![self.one, self.other]
            }
            _ => vec![self.one],
        }
    }

    pub(super) fn hits(self, number: usize) -> bool {
        self.hit().contains(&number)
    }

    /// Whether the node is one of those without which all others reach each other.
    pub(super) fn takes_away(self, number: usize) -> bool {
        match self.kind {
            Kind::KillOfTwo => self.hits(number),
            Kind::LeaveWithOneDead => number == self.other,
            // A leader in the center reaches all nodes.
            Kind::StarShapedCut | Kind::Leave | Kind::ComeOrGo => false,
            Kind::StarAroundLearner => number != self.one,
            _ => number == self.one,
        }
    }

    /// Begins the fault. If it has two steps, the pause between them depends on `after`.
    pub(super) async fn begin(self, fleet: &mut Fleet, after: Duration) -> Result<(), String> {
        let Self { kind, one, other } = self;
        match kind {
            Kind::Kill => fleet.kill(one).await,
            Kind::KillOfTwo => {
                fleet.kill(one).await?;
                fleet.kill(other).await
            }
            Kind::Pause | Kind::PauseOfTheLeader => fleet.pause(one),
            Kind::Isolation => on_machines(fleet, |machines| machines.isolate(one as u8)),
            Kind::OneWayCut => on_machines(fleet, |machines| machines.cut(one as u8, other as u8)),
            Kind::PartialCut => on_machines(fleet, |machines| machines.part(one as u8, other as u8)),
            Kind::StarShapedCut | Kind::StarAroundLearner => {
                on_machines(fleet, |machines| cut_to_star(machines, one as u8))
            }
            Kind::NarrowLink => on_machines(fleet, |machines| machines.narrow(one as u8, true)),
            Kind::Restart => fleet.restart(one).await,
            Kind::Move => {
                fleet.kill(one).await?;
                fleet.move_away(one)
            }
            Kind::Leave => fleet.leave(one).await,
            Kind::LeaveWithOneDead => {
                fleet.kill(other).await?;
                fleet.leave(one).await
            }
            Kind::Removal => {
                fleet.kill(one).await?;
                fleet.remove(one).await
            }
            Kind::KillOfAJoiner => {
                fleet.leave(one).await?;
                fleet.begin_to_join(one)?;
                tokio::time::sleep(after).await;
                fleet.kill(one).await
            }
            Kind::RestoredDirectory => {
                fleet.kill(one).await?;
                fleet.copy_data(one)?;
                fleet.launch(one).await?;
                tokio::time::sleep(after * 5).await;
                fleet.kill(one).await?;
                fleet.put_copy_back(one)
            }
            Kind::ComeOrGo if fleet.members().contains(&one) => fleet.leave(one).await,
            Kind::ComeOrGo => fleet.join(one).await,
            Kind::SilentConnections => {
                fleet.be_silent(SILENT_CONNECTIONS).await?;
                fleet.kill(one).await?;
                fleet.launch(one).await
            }
        }
    }

    /// Ends the fault.
    pub(super) async fn end(self, fleet: &mut Fleet) -> Result<(), String> {
        match self.kind {
            Kind::Pause | Kind::PauseOfTheLeader => fleet.resume(self.one)?,
            kind if kind.is_cut() => on_machines(fleet, Machines::restore_links)?,
            Kind::SilentConnections => {
                fleet.ready().await?;
                fleet.be_silent(0).await?;
            }
            Kind::ComeOrGo => return Ok(()),
            _ => {}
        }
        for one in self.hit() {
            if fleet.link(one).is_err() {
                fleet.launch(one).await?;
            }
            if one < fleet.core && !fleet.has_joined(one).await {
                // The join may fail under other faults; `Fleet::heal` retries it.
                if let Err(why) = fleet.join(one).await {
                    fleet.note(&format!("node {one} does not join yet: {why}"));
                }
            }
        }
        fleet.note(&format!("{self} is over"));
        Ok(())
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, node", self.kind.name())?;
        self.hit().iter().try_for_each(|number| write!(f, " {number}"))
    }
}

fn cut_to_star(machines: &Machines, center: u8) -> io::Result<()> {
    let others = || (0..machines.count()).filter(|number| *number != center);
    others()
        .flat_map(|one| others().filter(move |other| *other > one).map(move |other| (one, other)))
        .try_for_each(|(one, other)| machines.part(one, other))
}

fn on_machines(fleet: &Fleet, act: impl FnOnce(&Machines) -> io::Result<()>) -> Result<(), String> {
    let machines = fleet.machines.as_ref().ok_or("there are no machines")?;
    act(machines).map_err(|error| error.to_string())
}
