//! Which slots to move so that the shards hold equally many, and in which steps. Pure functions.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::records::Move;

/// Moves as few slots as possible. At least one shard must not drain.
pub(crate) fn balanced(held: BTreeMap<String, Vec<u16>>, drains: impl Fn(&str) -> bool) -> Vec<Move> {
    let total: usize = held.values().map(Vec::len).sum();
    let staying = held.keys().filter(|name| !drains(name)).count();
    let mut shards = Vec::from_iter(held);
    // The fullest ones keep the remainder.
    shards.sort_by_key(|(name, slots)| (drains(name), Reverse(slots.len())));
    let mut surplus = Vec::new();
    let mut lacking = Vec::new();
    for (rank, (name, mut slots)) in shards.into_iter().enumerate() {
        let share = if rank < staying { total / staying + usize::from(rank < total % staying) } else { 0 };
        if slots.len() > share {
            surplus.push((name, slots.split_off(share)));
        } else {
            lacking.push((name, share - slots.len()));
        }
    }
    let mut moves = Vec::new();
    for (to, mut wanted) in lacking {
        for (from, spare) in &mut surplus {
            let slots = spare.split_off(spare.len().saturating_sub(wanted));
            wanted -= slots.len();
            if !slots.is_empty() {
                moves.push(Move { from: from.clone(), to: to.clone(), slots });
            }
        }
    }
    moves
}

/// Slots are spread over all keys, so each step scans all records of both shards. It has to move at least this fraction of
/// them, and so the scans stay a small part of a move's time.
const SCANNED_PER_MOVED: u64 = 4;

/// What decides the steps of a move. The sizes have any one unit.
pub(crate) struct StepSizes {
    /// All records of the source, and the slots that it holds.
    pub(crate) source: u64,
    pub(crate) source_slots: usize,
    /// All records of the target.
    pub(crate) target: u64,
    pub(crate) step_min: u64,
}

/// Divides a move into one to four steps with about equally many slots.
pub(crate) fn in_steps(whole: &Move, sizes: &StepSizes) -> Vec<Move> {
    let moved = sizes.source.saturating_mul(whole.slots.len() as u64) / sizes.source_slots.max(1) as u64;
    let step = ((sizes.source + sizes.target) / SCANNED_PER_MOVED).max(sizes.step_min).max(1);
    let count = (moved / step).clamp(1, SCANNED_PER_MOVED) as usize;

    let steps = whole.slots.chunks(whole.slots.len().div_ceil(count).max(1));
    steps
        .map(|slots| Move { from: whole.from.clone(), to: whole.to.clone(), slots: slots.to_vec() })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_has_as_many_steps_as_its_scans_and_its_size_allow() {
        // The moved slots of 1,024, the sizes of the source and the target, and the slots of each step.
        let cases: [(u16, u64, u64, &[usize]); 7] = [
            (1_024, 4_000, 0, &[256; 4]),
            (512, 4_000, 0, &[256; 2]),
            (1_023, 4_000, 0, &[341; 3]),
            (1_024, 4_000, 4_000, &[512; 2]),
            (256, 4_000, 0, &[256]),
            (1_024, 199, 0, &[1_024]),
            (1, 0, 0, &[1]),
        ];
        for (slots, source, target, expected) in cases {
            let whole = Move { from: "a".to_owned(), to: "b".to_owned(), slots: (0..slots).collect() };
            let steps = in_steps(&whole, &StepSizes { source, source_slots: 1_024, target, step_min: 100 });

            assert_eq!(steps.iter().map(|step| step.slots.len()).collect::<Vec<_>>(), expected);
            assert_eq!(steps.into_iter().flat_map(|step| step.slots).collect::<Vec<_>>(), whole.slots);
        }
    }

    #[test]
    fn every_plan_evens_the_shards_out_and_none_both_gives_and_takes() {
        let names = ["a", "b", "c", "d"];
        for (case, drained) in (0..4_usize.pow(6)).zip(["", "a", "d"].into_iter().cycle()) {
            let mut owners: Vec<_> = (0..6).map(|slot| names[case >> (2 * slot) & 3]).collect();
            let of = |owners: &[&str], name| {
                (0..6).filter(|slot| owners[*slot as usize] == name).collect::<Vec<u16>>()
            };
            let moves = balanced(names.map(|name| (name.to_owned(), of(&owners, name))).into(), |name| {
                name == drained
            });
            for Move { from, to, slots } in &moves {
                assert!(moves.iter().all(|other| other.to != *from));
                for slot in slots {
                    assert_eq!(std::mem::replace(&mut owners[*slot as usize], to), from);
                }
            }
            assert!(
                names
                    .iter()
                    .all(|name| if *name == drained { 0..=0 } else { 1..=2 }
                        .contains(&of(&owners, name).len())),
                "{owners:?}"
            );
        }
    }
}
