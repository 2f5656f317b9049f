//! What is wrong with the shards, in words that name the way out.

use std::collections::BTreeMap;

use crate::checkup::Checkup;
use crate::error::ShardError;
use crate::records::Move;
use crate::survey::Survey;

/// Keeps a fault on one line, however scattered its slots are.
const RANGES_SHOWN_MAX: usize = 6;

impl Checkup {
    /// One sentence for each fault. Causes stand before their consequences.
    pub(crate) fn faults(&self) -> Vec<String> {
        if !self.is_home_reconciled {
            return vec![
                "the home cluster was restored or recovered, and uses no shard until you run `store-admin shards reconcile`"
                    .to_owned(),
            ];
        }

        let mut faults = Vec::new();
        faults.extend(self.survey.silent.iter().map(|(name, error)| silent(name, error)));
        faults.extend(self.catalog.unreconciled.iter().map(|name| {
            format!(
                "shard {name} is not reconciled; run `store-admin shards reconcile` when all shards answer"
            )
        }));
        faults.extend(self.stuck_move());
        faults.extend(self.sealed().map(|(name, slots)| self.sealed_slots(name, slots)));
        faults.extend(wrong_holders(&self.survey, &self.unheld, &self.doubled));
        faults.extend(self.missing_parts.iter().cloned());
        faults
    }

    fn stuck_move(&self) -> Option<String> {
        let Move { from, to, .. } = self.moves.first()?;
        let why = self.stuck.as_ref()?;
        Some(format!(
            "the move from {from} to {to} is stuck: {why}; it continues when the cause is gone, and \
             `store-admin shards cancel` drops it"
        ))
    }

    fn sealed_slots(&self, name: &str, slots: &[u16]) -> String {
        let way_out = match &self.catalog.attempt {
            Some(Move { from, to, .. }) if from == name => format!(
                "they are served again when a mover reaches {from} and {to}; if {to} is lost for good, run \
                 `store-admin shards remove {to} --force`"
            ),
            _ => "another shard may hold them; run `store-admin shards reconcile` when all shards answer"
                .to_owned(),
        };
        format!("{} slots ({}) are sealed in shard {name}: {way_out}", slots.len(), ranges(slots))
    }
}

fn silent(name: &str, error: &ShardError) -> String {
    // A shard that has answered with a refusal is not lost, and the refusal has its own advice.
    if matches!(error, ShardError::Refused(_)) {
        return format!("shard {name} cannot be used: {error}");
    }
    format!(
        "shard {name} is unreachable; start its nodes, or run `store-admin shards reconcile` if it was restored or \
         recovered, or `store-admin shards remove {name} --force` if it is lost for good"
    )
}

/// The faults of slots that have no holder, or several.
pub(crate) fn wrong_holders(survey: &Survey, unheld: &[u16], doubled: &[u16]) -> Vec<String> {
    let mut faults = Vec::new();
    if !unheld.is_empty() {
        faults.push(format!(
            "{} slots are held by no shard ({}); fill them from a backup with `store-admin shards refill`, or let them \
             begin empty with `store-admin shards assign`",
            unheld.len(),
            ranges(unheld)
        ));
    }

    let mut by_holders = BTreeMap::<String, Vec<u16>>::new();
    for slot in doubled {
        by_holders.entry(survey.holders(*slot).join(" and ")).or_default().push(*slot);
    }
    faults.extend(by_holders.iter().map(|(holders, slots)| {
        format!(
            "{} slots are held by {holders} ({}); `store-admin shards reconcile` leaves each slot to its newest holder",
            slots.len(),
            ranges(slots)
        )
    }));
    faults
}

/// Sorted slots as the commands take them: `0-99,512`.
pub(crate) fn ranges(slots: &[u16]) -> String {
    let runs = slots.chunk_by(|slot, next| slot + 1 == *next);
    let mut ranges: Vec<_> = runs
        .map(|run| match run {
            [first, .., last] => format!("{first}-{last}"),
            _ => run.iter().map(u16::to_string).collect(),
        })
        .collect();
    if ranges.len() > RANGES_SHOWN_MAX {
        ranges.truncate(RANGES_SHOWN_MAX);
        ranges.push("…".to_owned());
    }
    ranges.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_are_shown_as_a_few_ranges() {
        assert_eq!(ranges(&[0, 1, 2, 7, 1022, 1023]), "0-2,7,1022-1023");
        assert_eq!(ranges(&[0, 2, 4, 6, 8, 10, 12]), "0,2,4,6,8,10,…");
    }
}
