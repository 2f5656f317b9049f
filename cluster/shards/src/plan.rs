//! Which slots to move so that the shards hold equally many, and in which steps. Pure functions.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use tabularaft::schema::__private::LeanSort;

use crate::records::Move;

/// Moves as few slots as possible. At least one shard must not drain.
pub(crate) fn balanced(held: BTreeMap<String, Vec<u16>>, drains: impl Fn(&str) -> bool) -> Vec<Move> {
    let total: usize = held.values().map(Vec::len).sum();
    let staying = held.keys().filter(|name| !drains(name)).count();
    let mut shards = Vec::from_iter(held);
    // The fullest ones keep the remainder.
    shards.lean_sort_by_key(|(name, slots)| (drains(name), Reverse(slots.len())));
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

/// Slots are spread over all keys, so each step scans all slots of both shards. A step moves at least one of this many, and so
/// the scans stay a small part of a move's time.
const SCANNED_PER_MOVED: usize = 4;

/// What decides the steps of a move.
pub(crate) struct StepSizes {
    /// The slots that each shard holds. No step changes their sum, so a step is not divided again.
    pub(crate) source_slots: usize,
    pub(crate) target_slots: usize,
    /// The size of all records of the source, and the least size of a step, in any one unit.
    pub(crate) source: u64,
    pub(crate) step_min: u64,
}

/// Divides a move into one to four steps with about equally many slots.
pub(crate) fn in_steps(whole: &Move, sizes: &StepSizes) -> Vec<Move> {
    let slots = whole.slots.len();
    let moved = sizes.source.saturating_mul(slots as u64) / sizes.source_slots.max(1) as u64;
    let by_size = moved / sizes.step_min.max(1);
    let by_scans = slots * SCANNED_PER_MOVED / (sizes.source_slots + sizes.target_slots).max(1);
    let count = by_size.min(by_scans as u64).max(1) as usize;

    let steps = whole.slots.chunks(slots.div_ceil(count).max(1));
    steps
        .map(|slots| Move { from: whole.from.clone(), to: whole.to.clone(), slots: slots.to_vec() })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_has_as_many_steps_as_its_scans_and_its_size_allow() {
        // The slots of the move, the source and the target, the size of the source, and the slots of each step.
        let cases: [(u16, usize, usize, u64, &[usize]); 8] = [
            (1_024, 1_024, 0, 4_000, &[256; 4]),
            (512, 1_024, 0, 4_000, &[256; 2]),
            (1_023, 1_024, 0, 4_000, &[341; 3]),
            (512, 512, 512, 4_000, &[256; 2]),
            (256, 1_024, 0, 4_000, &[256]),
            // The last of four steps, if its slots have all the records.
            (256, 256, 768, 4_000, &[256]),
            (1_024, 1_024, 0, 199, &[1_024]),
            (1, 1, 0, 0, &[1]),
        ];
        for (slots, source_slots, target_slots, source, expected) in cases {
            let whole = Move { from: "a".to_owned(), to: "b".to_owned(), slots: (0..slots).collect() };
            let steps = in_steps(&whole, &StepSizes { source_slots, target_slots, source, step_min: 100 });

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
