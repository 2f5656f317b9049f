//! Which slots to move so that the shards hold equally many. A pure function.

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

#[cfg(test)]
mod tests {
    use super::*;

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
