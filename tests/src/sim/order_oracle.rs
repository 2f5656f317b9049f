//! Checks that a caller's writes keep their order. The versions of all tables ascend together, so they show the order of the log.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::client_log::{End, Operation, Reply, What};

/// No write with an unknown outcome takes effect after an acknowledged write that its caller began after that outcome.
///
/// `of_elements` has the version of each element that the sets hold at the end.
pub(super) fn check(operations: &[Operation], of_elements: &BTreeMap<u64, u64>) -> Result<(), String> {
    let mut versions = of_elements.clone();
    versions.extend(operations.iter().filter_map(shown_version));
    let applied = operations.iter().filter(|operation| operation.caller.is_some());
    let applied: Vec<(&Operation, u64)> =
        applied.filter_map(|write| Some((write, *versions.get(&written(write)?)?))).collect();

    for (unknown, version) in &applied {
        let Some(End { at_us, reply: Reply::Unknown }) = unknown.end else { continue };
        let overtaking = applied.iter().find(|(later, its_version)| {
            later.caller == unknown.caller
                && later.began_us > at_us
                && later.is_done()
                && its_version < version
        });
        if let Some((later, _)) = overtaking {
            return Err(format!(
                "a write took effect after its caller's later write: {unknown:?} after {later:?}"
            ));
        }
    }
    Ok(())
}

/// No element is left whose addition had been given up before an acknowledged clean-up began. `operations` are of one set.
pub(super) fn check_undone(operations: &[&Operation], left: &BTreeSet<u64>) -> Result<(), String> {
    for undoing in operations.iter().filter(|operation| operation.is_done()) {
        let What::Undo(element) = undoing.what else { continue };
        let was_given_up = |addition: &&&Operation| {
            addition.what == What::Add(element)
                && addition.end.as_ref().is_some_and(|end| end.at_us <= undoing.began_us)
        };
        if let Some(addition) = operations.iter().find(was_given_up).filter(|_| left.contains(&element)) {
            return Err(format!(
                "a write has outlived its caller's clean-up: {addition:?} after {undoing:?}"
            ));
        }
    }
    Ok(())
}

/// Lets each unknown write that a restore may have written again end with that restore, whose version its record has.
///
/// Limit: a restore is a write of its own (errors.md, "The order of a caller's writes").
pub(super) fn extend_to_restores(operations: &mut [Operation], restored_us: &BTreeMap<String, Range<u64>>) {
    for operation in operations {
        if let Some(restore_us) = restored_us.get(operation.table)
            && operation.began_us <= restore_us.start
            && let Some(End { at_us, reply: Reply::Unknown }) = &mut operation.end
        {
            *at_us = restore_us.end.max(*at_us);
        }
    }
}

/// The value or element, which no other write has.
fn written(operation: &Operation) -> Option<u64> {
    match operation.what {
        What::Write(value) | What::Swap { value, .. } | What::Add(value) => Some(value),
        What::Read | What::Count | What::Undo(_) | What::Transfer { .. } => None,
    }
}

/// A value with its version, from the answer to a write or a read.
fn shown_version(operation: &Operation) -> Option<(u64, u64)> {
    match operation.end.as_ref()?.reply {
        Reply::Version(version) => Some((written(operation)?, version)),
        Reply::Value { version, value } => Some((value, version)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::super::client_log::Caller;
    use super::*;

    fn add(caller: u64, element: u64, began_us: u64, reply: Reply) -> Operation {
        let end = Some(End { at_us: began_us + 5, reply });
        let caller = Some(Caller::Outside(caller));
        Operation {
            client: element,
            caller,
            table: "disc_event",
            key: String::new(),
            what: What::Add(element),
            began_us,
            end,
        }
    }

    #[test]
    fn only_a_later_acknowledged_write_of_the_same_caller_must_come_last() {
        let reversed = BTreeMap::from([(1, 20), (2, 10)]);
        let after_unknown = |second| check(&[add(1, 1, 0, Reply::Unknown), second], &reversed);

        assert!(after_unknown(add(1, 2, 6, Reply::Done)).is_err());
        assert!(after_unknown(add(1, 2, 4, Reply::Done)).is_ok());
        assert!(after_unknown(add(2, 2, 6, Reply::Done)).is_ok());
        assert!(after_unknown(add(1, 2, 6, Reply::Unknown)).is_ok());
    }

    #[test]
    fn an_element_must_not_outlive_an_acknowledged_clean_up() {
        let left_after = |reply, left: &[u64]| {
            let undoing = Operation { what: What::Undo(1), ..add(1, 2, 6, reply) };
            check_undone(&[&add(1, 1, 0, Reply::Unknown), &undoing], &left.iter().copied().collect())
        };

        assert!(left_after(Reply::Done, &[1]).is_err());
        assert!(left_after(Reply::Done, &[2]).is_ok());
        assert!(left_after(Reply::Unknown, &[1]).is_ok());
    }

    #[test]
    fn a_restore_excuses_only_an_earlier_write_of_its_table_and_only_until_its_end() {
        let reversed = BTreeMap::from([(1, 20), (2, 10)]);
        let after_restore = |table: &str, restore_us| {
            let mut operations = [add(1, 1, 10, Reply::Unknown), add(1, 2, 20, Reply::Done)];
            extend_to_restores(&mut operations, &BTreeMap::from([(table.to_owned(), restore_us)]));
            check(&operations, &reversed)
        };

        assert!(after_restore("disc_event", 30..40).is_ok());
        assert!(after_restore("disc_event", 16..19).is_err());
        assert!(after_restore("disc_event", 9..40).is_err());
        assert!(after_restore("ram_event", 30..40).is_err());
    }
}
