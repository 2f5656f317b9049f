//! Decides who holds each slot. A pure function of the records of the shards that answer.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use tabularaft::internal::raw::SLOTS;

use crate::records::Holding;

/// What becomes of the slots that one shard claims. It keeps serving the others. Each list is sorted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Verdict {
    /// Another shard holds them in a higher epoch.
    pub(super) lost: Vec<u16>,
    /// They were sealed, and no other shard can hold them in a higher epoch.
    pub(super) won: Vec<u16>,
    /// They stay sealed.
    pub(super) withheld: Vec<u16>,
}

/// `is_in_doubt` says whether a shard that does not answer may hold the slot.
///
/// A shard that serves a slot has never begun to give it away, so it needs no answer of the others. That is untrue of a shard
/// that has gone back in time, which therefore MUST have sealed all its slots.
pub(super) fn decide(
    holdings: &BTreeMap<String, Holding>,
    is_in_doubt: impl Fn(u16) -> bool,
) -> BTreeMap<String, Verdict> {
    let mut verdicts: BTreeMap<_, _> =
        holdings.keys().map(|name| (name.clone(), Verdict::default())).collect();
    for slot in 0..SLOTS {
        let claims = || holdings.iter().filter(move |(_, holding)| holding.epoch(slot) > 0);
        let best = claims().max_by_key(|(name, it)| (it.epoch(slot), !it.is_sealed(slot), Reverse(*name)));
        let Some((winner, _)) = best else { continue };

        for (name, holding) in claims() {
            let verdict = verdicts.entry(name.clone()).or_default();
            match (name == winner, holding.is_sealed(slot)) {
                (false, _) => verdict.lost.push(slot),
                (true, false) => {}
                (true, true) if is_in_doubt(slot) => verdict.withheld.push(slot),
                (true, true) => verdict.won.push(slot),
            }
        }
    }
    verdicts
}

impl Verdict {
    /// The first step. Every shard MUST have taken it before any takes the second, or two could serve a slot.
    pub(super) fn give_up_lost(&self, holding: &mut Holding) {
        holding.set(&self.lost, 0);
        holding.sealed.retain(|slot| self.lost.binary_search(slot).is_err());
    }

    /// The second step. A new epoch beats the claims of every backup and of every shard that was given up.
    pub(super) fn serve_won(&self, holding: &mut Holding, new_epoch: Option<u64>) {
        if let Some(epoch) = new_epoch {
            holding.set(&self.won, epoch);
        }
        holding.sealed.clone_from(&self.withheld);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::ONLY;

    const NAMES: [&str; 4] = ["a", "b", "c", "d"];
    const NEW_EPOCH: u64 = 9;
    /// A shard has no claim to a slot, or one of three epochs, sealed or not.
    const CLAIMS: usize = 7;

    /// Each slot has another combination of claims, beginning with the combination `first`.
    fn holdings(first: usize) -> BTreeMap<String, Holding> {
        let mut holdings = BTreeMap::new();
        for (place, name) in NAMES.into_iter().enumerate() {
            let claim = |slot: u16| (first + usize::from(slot)) / CLAIMS.pow(place as u32) % CLAIMS;
            let holding = Holding {
                key: ONLY,
                home: String::new(),
                name: name.to_owned(),
                epochs: (0..SLOTS).map(|slot| claim(slot).div_ceil(2) as u64).collect(),
                sealed: (0..SLOTS).filter(|slot| claim(*slot) % 2 == 1).collect(),
                is_importing: false,
                decided: NEW_EPOCH,
            };
            holdings.insert(name.to_owned(), holding);
        }
        holdings
    }

    /// The holdings after so many of the eight writes of a reconciliation.
    fn after(
        writes: usize,
        before: &BTreeMap<String, Holding>,
        is_in_doubt: bool,
    ) -> BTreeMap<String, Holding> {
        let verdicts = decide(before, |_| is_in_doubt);
        let mut holdings = before.clone();
        for (number, name) in NAMES.into_iter().cycle().take(writes).enumerate() {
            let holding = holdings.get_mut(name).unwrap();
            match number < NAMES.len() {
                true => verdicts[name].give_up_lost(holding),
                false => verdicts[name].serve_won(holding, Some(NEW_EPOCH)),
            }
        }
        holdings
    }

    fn claims(holdings: &BTreeMap<String, Holding>, slot: u16) -> Vec<&Holding> {
        holdings.values().filter(|holding| holding.epoch(slot) > 0).collect()
    }

    fn servers(holdings: &BTreeMap<String, Holding>, slot: u16) -> usize {
        claims(holdings, slot).iter().filter(|holding| !holding.is_sealed(slot)).count()
    }

    fn every_case() -> impl Iterator<Item = (BTreeMap<String, Holding>, bool)> {
        let firsts = (0..CLAIMS.pow(NAMES.len() as u32)).step_by(SLOTS.into());
        firsts.flat_map(|first| [false, true].map(|is_in_doubt| (holdings(first), is_in_doubt)))
    }

    #[test]
    fn of_any_claims_the_highest_stays_and_is_served_unless_it_is_sealed_and_in_doubt() {
        for (before, is_in_doubt) in every_case() {
            let settled = after(8, &before, is_in_doubt);
            for slot in 0..SLOTS {
                let highest = claims(&before, slot).iter().map(|holding| holding.epoch(slot)).max();
                let kept: Vec<_> = claims(&settled, slot).iter().map(|it| &before[&it.name]).collect();
                assert_eq!(Vec::from_iter(kept.iter().map(|it| it.epoch(slot))), Vec::from_iter(highest));
                let Some(winner) = kept.first() else { continue };

                let was_served =
                    before.values().any(|it| Some(it.epoch(slot)) == highest && !it.is_sealed(slot));
                assert_eq!(servers(&settled, slot), usize::from(was_served || !is_in_doubt));
                let epoch = if was_served || is_in_doubt { winner.epoch(slot) } else { NEW_EPOCH };
                assert_eq!(settled[&winner.name].epoch(slot), epoch);
            }
        }
    }

    #[test]
    fn an_interruption_after_any_write_adds_no_second_server_and_a_repetition_ends_alike() {
        for (before, is_in_doubt) in every_case() {
            let settled = after(8, &before, is_in_doubt);
            for writes in 0..=8 {
                let interrupted = after(writes, &before, is_in_doubt);
                assert!((0..SLOTS).all(|slot| servers(&interrupted, slot) <= servers(&before, slot).max(1)));
                assert!(after(8, &interrupted, is_in_doubt) == settled, "after {writes} writes");
            }
        }
    }

    #[test]
    fn withholding_first_and_deciding_when_the_silent_shard_answers_ends_as_deciding_at_once() {
        for (before, _) in every_case() {
            let mut answering = before.clone();
            let silent = answering.remove("d").unwrap();
            let verdicts = decide(&answering, |slot| silent.epoch(slot) > 0);
            for (name, holding) in &mut answering {
                verdicts[name].give_up_lost(holding);
                verdicts[name].serve_won(holding, Some(NEW_EPOCH));
            }

            answering.insert("d".to_owned(), silent);
            assert!(after(8, &answering, false) == after(8, &before, false));
        }
    }
}
