//! The sequence of faults: one after the other, sometimes two at once, each with its end.

use std::time::Duration;

use super::fault::{Fault, Kind};
use super::fleet::Fleet;
use super::gaps::GAP_MAX;
use crate::sim::random::Random;

/// Chooses faults at random and injects them.
pub(super) struct Faults {
    random: Random,
    kinds: Vec<Kind>,
    /// The kinds that are still to come before any kind is repeated.
    deck: Vec<Kind>,
}

impl Faults {
    /// Faults of the kinds whose names contain one of the words of `only`; of all kinds if it is empty.
    pub(super) fn new(seed: u64, only: &[String]) -> Self {
        let is_chosen = |kind: &Kind| only.is_empty() || only.iter().any(|word| kind.has_word(word));
        let kinds = Kind::ALL.into_iter().filter(is_chosen).collect();
        Self { random: Random::new(seed, "faults"), kinds, deck: Vec::new() }
    }

    /// Injects a fault, perhaps a second one while it lasts, and ends both.
    pub(super) async fn happen(&mut self, fleet: &mut Fleet) -> Result<(), String> {
        let mut lasting = Vec::new();
        let first = self.choose(fleet, None).await;
        self.begin(fleet, first, &mut lasting).await?;
        let second = match self.random.once_in(3) {
            true => self.choose(fleet, lasting.first().copied()).await,
            false => None,
        };
        self.last(200, 5_000).await;
        if first.is_some_and(|fault| fault.kind == Kind::StarShapedCut) {
            // Writes must return while the cut lasts, not because it ends.
            tokio::time::sleep(GAP_MAX).await;
        }
        if second.is_some() {
            self.begin(fleet, second, &mut lasting).await?;
            self.last(200, 3_000).await;
        }
        while let Some(fault) = lasting.pop() {
            fault.end(fleet).await?;
            fleet.period(fault.kind.name_after(), &lasting);
            self.last(0, 1_000).await;
        }
        self.last(200, 3_000).await;
        Ok(())
    }

    async fn last(&mut self, least_ms: u64, most_ms: u64) {
        tokio::time::sleep(Duration::from_millis(self.random.between(least_ms, most_ms))).await;
    }

    /// A fault from which the cluster can recover by itself, in addition to the one that is active already.
    async fn choose(&mut self, fleet: &Fleet, besides: Option<Fault>) -> Option<Fault> {
        if besides.is_some_and(|fault| fault.kind.is_alone()) {
            return None;
        }
        let leader = fleet.leader().await;
        let free: Vec<usize> = fleet
            .working()
            .into_iter()
            .filter(|number| !besides.is_some_and(|fault| fault.hits(*number)))
            .collect();
        let any = *self.random.pick(&free)?;
        // Leaders are hit as often as all others together.
        let one = leader.filter(|leader| free.contains(leader) && self.random.once_in(2)).unwrap_or(any);
        let others: Vec<usize> = free.iter().copied().filter(|number| *number != one).collect();
        let other = *self.random.pick(&others)?;
        let kind = match self.draw() {
            kind if kind.is_cut() && fleet.machines.is_none() => Kind::Pause,
            // A node that leaves or is removed while others are away could take the last majority with it.
            kind if kind.is_alone() && besides.is_some() => Kind::Restart,
            Kind::StarShapedCut if !fleet.standing(one).await?.votes => Kind::StarAroundLearner,
            kind => kind,
        };
        let one = match kind {
            Kind::ComeOrGo => fleet.guest(),
            Kind::SilentConnections if one == fleet.guest() => other,
            Kind::PauseOfTheLeader => leader.filter(|leader| free.contains(leader)).unwrap_or(one),
            _ => one,
        };
        Some(Fault { kind, one, other })
    }

    /// Draws every kind once before any is repeated.
    fn draw(&mut self) -> Kind {
        if self.deck.is_empty() {
            self.deck = self.kinds.clone();
        }
        let at = self.random.below(self.deck.len() as u64) as usize;
        self.deck.swap_remove(at)
    }

    /// Begins the fault, unless the cluster cannot spare the nodes that it hits. A failure is only noted.
    async fn begin(
        &mut self,
        fleet: &mut Fleet,
        fault: Option<Fault>,
        lasting: &mut Vec<Fault>,
    ) -> Result<(), String> {
        let Some(fault) = fault else { return Ok(()) };
        if fault.kind.ends_processes() && !fleet.can_spare(&fault.hit()).await {
            return Ok(());
        }
        fleet.faults += 1;
        fleet.note(&fault.to_string());
        lasting.push(fault);
        fleet.period(fault.kind.name(), lasting);
        let after = Duration::from_millis(self.random.between(5, 400));
        if let Err(why) = fault.begin(fleet, after).await {
            fleet.note(&format!("{fault} failed: {why}"));
            if !fault.kind.is_half_done() {
                lasting.pop();
                fleet.period(fault.kind.name_after(), lasting);
            }
        }
        Ok(())
    }
}
