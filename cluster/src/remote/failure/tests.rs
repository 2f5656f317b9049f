//! Each conversion between errors keeps the fate of the operation.

use std::fmt::Debug;

use tabularaft_engine::error::fate::Applied;
use tabularaft_engine::error::{FailedWrite, FlushError, TableError};

use super::*;
use crate::Error;
use crate::admin::{AdminError, AdminErrorKind};
use crate::data::table::BulkError;
use crate::data::table::changes::failed_change;
use crate::data::transaction::{TransactionError, TxError};
use crate::error::{BackupFailure, CallError, MembershipError};

fn text() -> String {
    "t".to_owned()
}

fn name() -> TableName {
    "t".parse().unwrap()
}

fn remote_errors() -> [RemoteError; 7] {
    use RemoteError::*;
    [
        Unavailable(text()),
        Refused(text()),
        OlderRelease(text()),
        OtherCluster,
        PositionLost,
        Invalid(text()),
        Forbidden(text()),
    ]
}

fn write_errors() -> Vec<WriteError> {
    let mut errors = vec![
        WriteError::Unknown { why: text() },
        Rejection::KeyExists { table: text(), version: 1 }.into(),
        Rejection::TableLoading { table: text() }.into(),
        WriteError::NoLeader,
        WriteError::Overloaded { waiting: 1 },
        WriteError::Stopped,
        WriteError::NoCluster { why: String::new() },
        WriteError::NoSuchTable(name()),
        WriteError::Definition { table: name(), differences: Vec::new() },
        WriteError::Store(text()),
    ];
    errors.extend(remote_errors().map(WriteError::from));
    errors
}

fn read_errors() -> Vec<ReadError> {
    let mut errors = vec![
        ReadError::Unknown { why: text() },
        ReadError::NoSuchTable(name()),
        ReadError::Loading(name()),
        ReadError::Query(text()),
        ReadError::NoLeader,
        ReadError::Behind { wanted: LogIndex(2), applied: LogIndex(1) },
        ReadError::Cursor,
        ReadError::Stopped,
        ReadError::NoCluster { why: String::new() },
        ReadError::Store(text()),
        ReadError::Refused(Rejection::KeyExists { table: text(), version: 1 }),
    ];
    errors.extend(remote_errors().map(ReadError::from));
    errors
}

#[track_caller]
fn assert_kept(before: &(impl Classified + Debug), after: impl Classified + Debug) {
    let answers = |fate: Fate| (fate.applied, fate.is_retryable());
    assert_eq!(answers(before.fate()), answers(after.fate()), "{before:?} became {after:?}");
}

#[test]
fn only_an_unknown_write_may_have_happened() {
    for error in write_errors() {
        let is_unknown = matches!(error, WriteError::Unknown { .. });
        assert_eq!(Error::from(error.clone()).may_have_happened(), is_unknown, "{error:?}");
        assert!(!(is_unknown && Failure::from(error).is_of_node()), "it must not be sent to another node");
    }
}

#[test]
fn each_conversion_of_a_write_error_keeps_its_fate() {
    let def = &<crate::internal::system_tables::ServiceRecord as crate::Record>::declaration().def;
    for error in write_errors() {
        let travelled = || Failure::from(error.clone());
        assert_kept(&error, travelled());
        assert_kept(&error, WriteError::from(travelled()));
        assert_kept(&error, write_error(ReadError::from(travelled())));
        assert_kept(&error, Error::from(SubscribeError::from(travelled())));
        assert_kept(&error, Error::from(TableError::from(error.clone())));
        assert_kept(&error, Error::from(TransactionError::from(error.clone())));
        assert_kept(&error, failed_change(def, error.clone().into()));
        assert_kept(&error, Error::from(BulkError { done: 0, cause: error.clone().into() }));
        assert_kept(&error, Error::from(AdminError::from(error.clone())));
        assert_kept(&error, AdminError::from(TableError::from(error.clone())));
        assert_kept(&error, Error::from(BackupFailure::from(AdminError::from(error.clone()))));
    }
}

#[test]
fn each_conversion_of_a_read_error_keeps_its_fate() {
    for error in read_errors() {
        assert_kept(&error, ReadError::from(Failure::from(error.clone())));
        assert_kept(&error, write_error(error.clone()));
        assert_kept(&error, Error::from(error.clone()));
        assert_kept(&error, Error::from(TxError::from(error.clone())));
        assert_kept(&error, Failure::from(SubscribeError::from(error.clone())));

        // `Internal` promises nothing, which is safe.
        let admin = AdminError::from(error.clone());
        if admin.kind != AdminErrorKind::Internal || error.is_retryable() {
            assert_kept(&error, admin);
        }
    }
}

#[test]
fn an_operation_with_completed_steps_may_have_happened_and_is_not_retryable() {
    for error in write_errors() {
        let cause = Box::new(BackupFailure::from(AdminError::from(error.clone())));
        let first = vec![FailedWrite { key: text(), error: error.clone() }];
        let expected = if error.fate().may_have_happened() { Applied::Unknown } else { Applied::Partly };
        for partial in [
            Error::from(BulkError { done: 1, cause: error.into() }),
            Error::from(FlushError { failed: 1, first }),
            Error::from(BackupFailure::PartlyMerged { cause, written: text() }),
        ] {
            assert_eq!(partial.fate(), Fate { applied: expected, retry: Retry::Nowhere }, "{partial:?}");
        }
    }
}

#[test]
fn a_call_or_a_membership_change_without_an_answer_may_have_happened() {
    assert!(Error::from(CallError::<String>::Deadline).may_have_happened());
    assert!(!Error::from(CallError::<String>::NotSent(text())).may_have_happened());
    assert!(Error::from(MembershipError::NotDone(text())).may_have_happened());
    assert!(Error::from(AdminError::from(MembershipError::NotDone(text()))).may_have_happened());
}
