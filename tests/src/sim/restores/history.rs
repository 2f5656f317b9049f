//! Which records and rules the table may have in one line of history. Every missing or returning record needs a cause.

use std::collections::{BTreeMap, BTreeSet};

/// The number of the write that gave a record its value. No two writes have the same stamp.
pub(in crate::sim) type Stamp = u64;

/// The rules by which a table deletes, refuses or forgets records.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::sim) struct Rules {
    pub(in crate::sim) ttl_ms: Option<u64>,
    /// Whether a record is deleted at the time in its field `ends`.
    pub(in crate::sim) by_field: bool,
    pub(in crate::sim) records_max: Option<u64>,
    /// Whether the records end with the last process that holds them.
    pub(in crate::sim) is_ram: bool,
}

impl Rules {
    pub(in crate::sim) const NONE: Self =
        Self { ttl_ms: None, by_field: false, records_max: None, is_ram: false };
}

/// A write, a deletion or a restore of one key.
#[derive(Debug, Clone, Copy)]
struct Change {
    /// Tells the changes of one request from those of others.
    request: u64,
    /// `None` removes the record.
    stamp: Option<Stamp>,
    sent_ms: u64,
    /// `None`: the change may or may not have happened.
    acknowledged_ms: Option<u64>,
}

/// What the last audit has found, and what was requested since.
#[derive(Debug, Clone, Default)]
pub(in crate::sim) struct History {
    changes: BTreeMap<u64, Vec<Change>>,
    /// The replacements of the whole table. Each removes the keys for which it has no change of its own.
    replacements: Vec<Change>,
    /// When the last audit ended. What the audit has found counts as acknowledged then.
    audited_ms: u64,
    pub(in crate::sim) rules: Rules,
    /// Since when `rules` are certainly replaced.
    rules_ended_ms: Option<u64>,
    /// The rules that the operator or a running program has asked for.
    authorized: Vec<Rules>,
    /// Whether a process has ended while no other node was ready. That may empty a ram table.
    pub(in crate::sim) has_lost_memory: bool,
    /// The ids that must not come again.
    pub(in crate::sim) ids: BTreeSet<u64>,
    audited_ids: BTreeSet<u64>,
}

/// What an audit has read.
#[derive(Debug, Clone, Default)]
pub(in crate::sim) struct Found {
    pub(in crate::sim) stamps: BTreeMap<u64, Stamp>,
    pub(in crate::sim) rules: Rules,
    /// The keys that were ever given an end which has passed.
    pub(in crate::sim) ended: BTreeSet<u64>,
    pub(in crate::sim) now_ms: u64,
}

impl History {
    pub(in crate::sim) fn send(&mut self, request: u64, key: u64, stamp: Option<Stamp>, now_ms: u64) {
        let change = Change { request, stamp, sent_ms: now_ms, acknowledged_ms: None };
        self.changes.entry(key).or_default().push(change);
    }

    pub(in crate::sim) fn send_replacement(&mut self, request: u64, now_ms: u64) {
        self.replacements.push(Change { request, stamp: None, sent_ms: now_ms, acknowledged_ms: None });
    }

    pub(in crate::sim) fn acknowledge(&mut self, request: u64, now_ms: u64) {
        let all = self.changes.values_mut().flatten().chain(&mut self.replacements);
        for change in all.filter(|change| change.request == request) {
            change.acknowledged_ms = Some(now_ms);
        }
    }

    pub(in crate::sim) fn reject(&mut self, request: u64) {
        for changes in self.changes.values_mut() {
            changes.retain(|change| change.request != request);
        }
    }

    pub(in crate::sim) fn authorize(&mut self, rules: Rules) {
        self.authorized.push(rules);
    }

    pub(in crate::sim) fn end_rules(&mut self, now_ms: u64) {
        self.rules_ended_ms = Some(now_ms);
    }

    /// The changes that were acknowledged from this time on may be missing.
    pub(in crate::sim) fn doubt_since(&mut self, since_ms: u64) {
        for change in self.changes.values_mut().flatten() {
            change.acknowledged_ms.take_if(|done_ms| *done_ms >= since_ms);
        }
    }

    /// A survivor may lack everything that happened after the last audit (failures.md, "Repair what the survivor has missed").
    pub(super) fn doubt_since_audit(&mut self) {
        self.doubt_since(0);
        self.ids.clone_from(&self.audited_ids);
    }

    /// Checks an audit, and continues from what the audit has found. Returns the number of records that have expired.
    pub(in crate::sim) fn audit(&mut self, found: &Found) -> Result<u64, String> {
        self.check_rules(found.rules)?;

        let keys: BTreeSet<u64> = self.changes.keys().chain(found.stamps.keys()).copied().collect();
        let mut next = Self { audited_ms: found.now_ms, rules: found.rules, ..Self::default() };
        let mut expired = 0;
        for key in keys {
            let stamp = found.stamps.get(&key).copied();
            let possible = self.last_changes(key);
            let causes = possible.iter().filter(|change| change.stamp == stamp);
            match causes.map(|change| change.sent_ms).min() {
                Some(sent_ms) if stamp.is_some() => {
                    let change = Change { request: AUDITED, stamp, sent_ms, acknowledged_ms: None };
                    next.changes.insert(key, vec![change]);
                }
                Some(_) => {}
                None if stamp.is_none() && self.may_have_expired(key, &possible, found) => expired += 1,
                None if stamp.is_none() && self.may_have_been_emptied() => {}
                None => return Err(self.describe(key, &possible, found)),
            }
        }

        next.audited_ids.clone_from(&self.ids);
        next.ids = std::mem::take(&mut self.ids);
        *self = next;
        Ok(expired)
    }

    fn check_rules(&self, found: Rules) -> Result<(), String> {
        let is_shorter = found.ttl_ms.unwrap_or(u64::MAX) < self.rules.ttl_ms.unwrap_or(u64::MAX);
        let has_unasked_ttl = is_shorter && self.authorized.iter().all(|rules| rules.ttl_ms != found.ttl_ms);
        let has_unasked_field =
            found.by_field && !self.rules.by_field && self.authorized.iter().all(|rules| !rules.by_field);
        let is_smaller = found.records_max.unwrap_or(u64::MAX) < self.rules.records_max.unwrap_or(u64::MAX);
        let has_unasked_limit =
            is_smaller && self.authorized.iter().all(|rules| rules.records_max != found.records_max);
        let has_unasked_ram = found.is_ram && !self.may_be_ram();

        if has_unasked_ttl || has_unasked_field || has_unasked_limit || has_unasked_ram {
            return Err(format!(
                "a rule is in force that neither the operator nor a running program has asked for: the \
                 table went from {:?} to {found:?}, and only {:?} were asked for",
                self.rules, self.authorized
            ));
        }
        Ok(())
    }

    fn may_be_ram(&self) -> bool {
        self.rules.is_ram || self.authorized.iter().any(|rules| rules.is_ram)
    }

    fn may_have_been_emptied(&self) -> bool {
        self.has_lost_memory && self.may_be_ram()
    }

    /// The changes of a key that no acknowledged change has certainly followed.
    ///
    /// A key has several callers, so an unknown change may be the last (errors.md, "The order of a caller's writes").
    fn last_changes(&self, key: u64) -> Vec<Change> {
        let mut all = self.changes.get(&key).cloned().unwrap_or_default();
        let requests: BTreeSet<u64> = all.iter().map(|change| change.request).collect();
        all.extend(self.replacements.iter().filter(|change| !requests.contains(&change.request)));

        let requested = all.iter().filter(|change| change.request != AUDITED);
        let last_sent_ms =
            requested.filter(|change| change.acknowledged_ms.is_some()).map(|change| change.sent_ms).max();
        if !requests.contains(&AUDITED) {
            all.push(Change {
                request: AUDITED,
                stamp: None,
                sent_ms: self.audited_ms,
                acknowledged_ms: None,
            });
        }

        all.retain(|change| match last_sent_ms {
            None => true,
            Some(_) if change.request == AUDITED => false,
            Some(sent_ms) => change.acknowledged_ms.is_none_or(|done_ms| done_ms >= sent_ms),
        });
        all
    }

    fn may_have_expired(&self, key: u64, possible: &[Change], found: &Found) -> bool {
        let former = (self.rules, self.rules_ended_ms.unwrap_or(found.now_ms));
        let present = self.authorized.iter().chain([&found.rules]).map(|rules| (*rules, found.now_ms));
        let written_ms = possible.iter().map(|change| change.sent_ms).min().unwrap_or(found.now_ms);
        present.chain([former]).any(|(rules, until_ms)| {
            rules.ttl_ms.is_some_and(|ttl_ms| written_ms + ttl_ms <= until_ms)
                || (rules.by_field && found.ended.contains(&key))
        })
    }

    fn describe(&self, key: u64, possible: &[Change], found: &Found) -> String {
        let what = match found.stamps.get(&key) {
            Some(stamp) => format!("has the stamp {stamp}, which was overwritten, deleted or never written"),
            None => "is missing, and no deletion or rule explains that".to_owned(),
        };
        format!(
            "record {key} {what}; its last changes are {possible:?}; the rules were {:?} (ended at {:?} ms) and \
             are {:?}",
            self.rules, self.rules_ended_ms, found.rules
        )
    }
}

/// The request number of what an audit has found. Every other change follows it.
const AUDITED: u64 = 0;

#[cfg(test)]
mod tests {
    use super::*;

    const BRIEF: Rules = Rules { ttl_ms: Some(500), ..Rules::NONE };
    const LIMITED: Rules = Rules { records_max: Some(5), ..Rules::NONE };
    const IN_RAM: Rules = Rules { is_ram: true, ..Rules::NONE };

    fn found(stamps: &[(u64, Stamp)], rules: Rules, now_ms: u64) -> Found {
        Found { stamps: stamps.iter().copied().collect(), rules, ended: BTreeSet::new(), now_ms }
    }

    /// Record 7 was written at 100 ms with the stamp 1, and audited at 200 ms.
    fn with_one_record(rules: Rules) -> History {
        let mut history = History { rules, ..History::default() };
        history.send(1, 7, Some(1), 100);
        history.acknowledge(1, 110);
        history.audit(&found(&[(7, 1)], rules, 200)).unwrap();
        history
    }

    #[test]
    fn a_ttl_excuses_only_a_record_that_was_old_enough_while_the_rule_was_in_force() {
        let mut history = with_one_record(BRIEF);
        assert!(history.clone().audit(&found(&[], BRIEF, 599)).is_err());
        assert_eq!(history.clone().audit(&found(&[], BRIEF, 600)), Ok(1));

        history.end_rules(300);
        assert!(history.audit(&found(&[], Rules::default(), 9_000)).is_err());
    }

    #[test]
    fn a_stricter_rule_needs_somebody_who_asked_for_it() {
        for rules in [BRIEF, LIMITED, IN_RAM] {
            let mut history = with_one_record(Rules::default());
            assert!(history.clone().audit(&found(&[(7, 1)], rules, 300)).is_err());

            history.authorize(rules);
            assert_eq!(history.audit(&found(&[(7, 1)], rules, 300)), Ok(0));
        }
    }

    #[test]
    fn only_a_ram_table_loses_records_with_its_last_process() {
        for (rules, has_lost_memory) in [(IN_RAM, true), (IN_RAM, false), (LIMITED, true)] {
            let mut history = History { has_lost_memory, ..with_one_record(rules) };
            let is_excused = history.audit(&found(&[], rules, 300)).is_ok();
            assert_eq!(is_excused, rules.is_ram && has_lost_memory);
        }
    }

    #[test]
    fn a_deleted_record_returns_only_by_a_restore_or_from_a_survivor() {
        let returned = found(&[(7, 1)], Rules::default(), 500);
        let mut history = with_one_record(Rules::default());
        history.send(2, 7, None, 300);
        history.acknowledge(2, 310);
        assert!(history.clone().audit(&returned).is_err());

        let mut recovered = history.clone();
        recovered.doubt_since_audit();
        assert!(recovered.audit(&returned).is_ok());

        history.send(3, 7, Some(1), 400);
        assert!(history.audit(&returned).is_ok());
    }

    #[test]
    fn a_replacement_removes_the_records_that_its_backup_lacks() {
        let mut history = with_one_record(Rules::default());
        history.send_replacement(2, 300);
        history.acknowledge(2, 310);
        assert!(history.clone().audit(&found(&[(7, 1)], Rules::default(), 500)).is_err());
        assert!(history.audit(&found(&[], Rules::default(), 500)).is_ok());
    }
}
