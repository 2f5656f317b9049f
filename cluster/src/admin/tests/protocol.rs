use std::collections::BTreeSet;

use bytes::Bytes;
use proptest::prelude::*;
use tabularaft_engine::rpc::message::Call;
use tabularaft_engine::transport::wire::confirmed;
use tabularaft_schema::{CopyMode, FieldType, IndexDef, IndexOn, TableDef, TableId, TableKind, TableOption};

use crate::ClusterPosition;
use crate::admin::protocol::{
    ADMIN_VERSION, AdminReply, AdminRequest, ControlRequest, CoordinationRequest, Cursor, FieldFilter,
    LayoutRequest, OperationId, OperationStatus, Outcome, Page, ReadMode, RestoreRequest, ScanRequest,
    TableRef, TableSwap, TokenRequest, WatchCursor, WatchRecords, WatchRequest, WatchScope,
};
use crate::admin::{AdminError, AdminErrorKind, RecordFilter, TableVerdict, VerifyReport};
use crate::membership::changes::LocalData;

fn def() -> TableDef {
    let builder = TableDef::builder("route").unwrap().kind(TableKind::Set).copy(CopyMode::Ram);
    builder.field("topic", FieldType::String).field("size", FieldType::U64).key("topic").build().unwrap()
}

fn reference() -> TableRef {
    TableRef { name: "route".parse().unwrap(), id: TableId(7) }
}

fn requests() -> Vec<AdminRequest> {
    let table = || "route".parse().unwrap();
    let node = || "n2@h".parse().unwrap();
    let bytes = || Bytes::from_static(b"\x01a");
    vec![
        AdminRequest::Status,
        AdminRequest::Join { peer: "h:1".into(), on_local_data: LocalData::Export },
        AdminRequest::Leave,
        AdminRequest::Remove { name: node(), live: true, force: true },
        AdminRequest::MayVote { name: node(), may_vote: true },
        AdminRequest::TableList,
        AdminRequest::TableInfo { table: table() },
        AdminRequest::TableCreate { def: def() },
        AdminRequest::TableDrop { table: table() },
        AdminRequest::TableClear { table: table() },
        AdminRequest::DeleteCopy { table: table(), on: node() },
        AdminRequest::Get { table: reference(), key: bytes(), read: ReadMode::Linearizable },
        AdminRequest::Verify { content: true },
        AdminRequest::Progress { operation: OperationId(5) },
        AdminRequest::TableRename { table: table(), to: table() },
        AdminRequest::TableCopyMode { table: table(), mode: CopyMode::Disc },
        AdminRequest::BackupBegin { tables: vec![table()], read: ReadMode::Linearizable },
        AdminRequest::BackupRead { backup: 6, part: 7 },
        AdminRequest::BackupEnd { backup: 6 },
        AdminRequest::ContentDigest { table: reference() },
        AdminRequest::Watch(WatchRequest {
            scope: WatchScope::Table { table: reference(), records: WatchRecords::Key(bytes()) },
            after: Some(WatchCursor { position: position(), given: 6 }),
            wait_ms: 7,
        }),
        AdminRequest::FormerShapes { table: table() },
        AdminRequest::IndexAdd { table: table(), index: IndexDef::on_field("size").unique() },
        AdminRequest::IndexDrop { table: table(), index: "size".into() },
        AdminRequest::IndexList { table: table() },
        AdminRequest::Membership,
        AdminRequest::Reachability,
        AdminRequest::DiscoveryStatus,
        AdminRequest::Control(ControlRequest::Drain),
        AdminRequest::Coordination(CoordinationRequest::Lock("l".into())),
        AdminRequest::Layouts(LayoutRequest::Scan(scan(), Vec::new())),
        AdminRequest::Tokens(TokenRequest::List),
        AdminRequest::Events,
        AdminRequest::Reports,
        AdminRequest::Restore(RestoreRequest::Swap {
            swaps: vec![swap()],
            empty: vec![TableId(3)],
            checked: Vec::new(),
            expires: Vec::new(),
        }),
    ]
}

fn position() -> ClusterPosition {
    format!("0-0000-{:016x}-{:016x}-{:032x}", 5, 3, 7).parse().unwrap()
}

fn scan() -> ScanRequest {
    let bytes = || Bytes::from_static(b"\x01a");
    ScanRequest {
        as_stored: false,
        table: reference(),
        from: Some(bytes()),
        to: None,
        prefix: None,
        filters: vec![FieldFilter { on: IndexOn::Field("size".into()), equals: "1".into() }],
        reverse: true,
        limit: 3,
        after: Some(Cursor(bytes())),
        read: ReadMode::Local,
    }
}

fn swap() -> TableSwap {
    TableSwap {
        table: reference(),
        takes: "route".parse().unwrap(),
        replaces: Some(TableId(3)),
        options: vec![TableOption::ReadOnly(true)],
    }
}

/// Where the content begins: after the version and the name.
fn content(bytes: &[u8]) -> &[u8] {
    &bytes[2 + usize::from(bytes[1])..]
}

#[test]
fn every_request_is_read_as_it_was_written_and_keeps_its_tag() {
    let mut names = BTreeSet::new();
    for (tag, request) in (0_u8..).zip(requests()) {
        let bytes = request.encode();
        assert_eq!((bytes[0], content(&bytes)[0]), (ADMIN_VERSION, tag), "{request:?}");
        assert_eq!(AdminRequest::decode(&bytes).unwrap(), request);
        assert!(names.insert(request.name()), "{} is the name of another request", request.name());
    }
}

#[test]
fn the_orders_of_copies_keep_their_bytes() {
    use crate::admin::protocol::CopyOrder;

    let copy = CopyOrder::Copy {
        table: "t".parse().unwrap(),
        to: "a@h".parse().unwrap(),
        from: None,
        mode: CopyMode::Disc,
    };
    let moved = CopyOrder::Move {
        table: "t".parse().unwrap(),
        from: "a@h".parse().unwrap(),
        to: "b@h".parse().unwrap(),
    };
    assert!(content(&AdminRequest::PlanCopy(copy).encode()).starts_with(b"\x23\x00\x01t\x03a@h\x00\x01"));
    assert!(content(&AdminRequest::MakeCopy(moved).encode()).starts_with(b"\x24\x01\x01t\x03a@h\x03b@h"));
}

#[test]
fn a_damaged_request_is_none() {
    for request in requests() {
        let bytes = request.encode().to_vec();
        for bit in 0..bytes.len() * 8 {
            let mut damaged = bytes.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(AdminRequest::decode(&damaged).is_err(), "{request:?} with bit {bit} flipped");
        }
        assert!(AdminRequest::decode(&bytes[..bytes.len() - 1]).is_err());
        assert!(AdminRequest::decode(content(&bytes)).is_err(), "without version and name");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(20_000))]
    #[test]
    fn random_bytes_are_no_request_to_a_node_also_if_they_begin_like_one(
        request in 0..requests().len(), kept in 0_usize..24, random: Vec<u8>,
    ) {
        let admin = requests()[request].encode();
        let call = Call::Admin(admin.clone()).encode().unwrap();
        for whole in [&admin, &call] {
            let mut bytes = whole[..kept.min(whole.len() - 1)].to_vec();
            bytes.extend(&random);
            prop_assume!(bytes != whole[..]);
            prop_assert!(AdminRequest::decode(&bytes).is_err());
            prop_assert!(Call::decode(&bytes).is_err());
        }
    }
}

#[test]
fn answers_are_read_as_they_were_written() {
    let report = VerifyReport {
        log_index: 7,
        tables: vec![TableVerdict { table: "route".parse().unwrap(), equal: true, copies: Vec::new() }],
        unreachable: vec!["n3@h".parse().unwrap()],
    };
    let progress = |finished| OperationStatus {
        phase: "compare".into(),
        progress: tabularaft_engine::base::progress::Progress {
            records: 1,
            records_total: 2,
            bytes: 3,
            bytes_total: 0,
        },
        finished,
    };
    for answer in [
        Ok(AdminReply::TableCreated { id: TableId(7), new: true }),
        Ok(AdminReply::Page(Page { records: vec![Bytes::from_static(b"r")], next: None, log_index: 9 })),
        Ok(AdminReply::Progress(progress(None))),
        Ok(AdminReply::Progress(progress(Some(Ok(Outcome::Verified(report)))))),
        Ok(AdminReply::Progress(progress(Some(Err(AdminError::refused("no")))))),
        Ok(AdminReply::BackupBegun { backup: 1, records_total: 2 }),
        Ok(AdminReply::BackupPart { bytes: Bytes::from_static(b"part"), records: 3, last: true }),
        Ok(AdminReply::Done),
        Ok(AdminReply::ContentDigest(tabularaft_store::ContentDigest { records: 1, sum: 1 << 100 })),
        Err(AdminError::not_found("no table")),
    ] {
        assert_eq!(AdminReply::decode(&AdminReply::encode(&answer)), answer);
    }
}

#[test]
fn garbage_is_an_error_and_no_panic() {
    let long = confirmed::encode(ADMIN_VERSION, "verify", &(12_u8, false, 0_u8)).unwrap();
    let unknown = confirmed::encode(ADMIN_VERSION, "verify", &200_u8).unwrap();
    let misnamed = confirmed::encode(ADMIN_VERSION, "status", &2_u8).unwrap();
    let other_version = [ADMIN_VERSION + 1, 0];
    for (bytes, why) in [
        (&[][..], "empty"),
        (&other_version[..], "version 3"),
        (&[ADMIN_VERSION][..], "confirmation"),
        (&unknown[..], "does not understand"),
        (&misnamed[..], "it is called status"),
        (&long[..], "1 bytes too many"),
    ] {
        let error = AdminRequest::decode(bytes).unwrap_err();
        assert_eq!(error.kind, AdminErrorKind::Invalid);
        assert!(error.message.contains(why), "{}", error.message);
    }
    for length in 0..40 {
        // The bytes may decode or not, but decoding must not panic.
        let _ = AdminRequest::decode(&vec![0xff; length]);
        let _ = AdminReply::decode(&vec![ADMIN_VERSION; length]);
    }
}

#[test]
fn a_filter_passes_the_records_whose_fields_are_equal() {
    let def = def();
    let record = |topic: &str, size: u64| {
        def.shape.from_json(&serde_json::json!({ "topic": topic, "size": size })).unwrap()
    };
    let filter =
        |field: &str, equals: &str| FieldFilter { on: IndexOn::Field(field.into()), equals: equals.into() };
    let layout = std::sync::Arc::new(tabularaft_schema::Layout::of_shape(&def.shape));
    let both = RecordFilter::new(&def, &layout, &[filter("topic", "a"), filter("size", "1")], &[]).unwrap();
    assert!(both.passes(&def, &record("a", 1)));
    assert!(!both.passes(&def, &record("a", 2)) && !both.passes(&def, &record("b", 1)));
    assert!(!both.passes(&def, b"\xff"), "what is no record passes no filter");
    assert!(RecordFilter::new(&def, &layout, &[], &[]).unwrap().passes(&def, &record("a", 1)));
    for (bad, named) in
        [(filter("colour", "1"), "colour"), (filter("size", "a"), "size"), (filter("size", "{"), "size")]
    {
        let error = RecordFilter::new(&def, &layout, &[bad], &[]).unwrap_err();
        assert!(error.kind == AdminErrorKind::Invalid && error.message.contains(named), "{error}");
    }
}
