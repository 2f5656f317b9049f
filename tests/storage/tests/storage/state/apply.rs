use bytes::Bytes;
use tabularaft_schema::{CopyMode, TableKind};
use tabularaft_store::{
    Applied, Batch, Decided, Effect, Incarnation, Link, LogIndex, MemberChange, OpResult, Position,
    RequestId, Seen, StoreError,
};

use super::harness::*;

#[test]
fn nothing_staged_is_visible_before_it_is_published() {
    let store = diskless();
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::Ram);
    log.feed(&store);
    let put = log.put(id, "a", "1");

    let mut writer = store.writer();
    writer.apply(put, &log.entries[1].1).unwrap();
    assert_eq!(value(&store, id, "a"), None);
    drop(writer);
    assert_eq!(value(&store, id, "a"), None, "letting go of the writer publishes nothing");
    store.writer().publish();
    assert_eq!(value(&store, id, "a").as_deref(), Some("1"));
    assert_eq!(store.view().applied(), Some(put));
}

#[test]
fn two_stores_that_apply_the_same_entries_hold_the_same_records() {
    let dir = tempfile::tempdir().unwrap();
    let (one, other) = (diskless(), on_disk(dir.path()));
    let mut log = Log::new();
    for (name, kind, mode) in [
        ("set", TableKind::Set, CopyMode::Ram),
        ("ordered", TableKind::OrderedSet, CopyMode::Disc),
        ("bag", TableKind::Bag, CopyMode::DiscOnly),
    ] {
        let id = log.create(name, kind, mode);
        log.fill(id, 200);
        log.delete(id, "k00007");
        log.put(id, "k00008", "changed");
    }
    log.feed(&one);
    log.feed(&other);
    assert_eq!(digests(&one).len(), 3);
    assert_eq!(digests(&one), digests(&other));
    assert!(digests(&one).iter().all(|(_, digest)| digest.records == 199));
}

#[test]
fn a_batch_decided_under_another_term_is_dropped_whole_and_the_log_continues() {
    let store = diskless();
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::Ram);
    log.feed(&store);
    let effect = log.put_effect(id, "a", "1");
    let payload =
        Batch { term: TERM - 1, decided: Vec::new(), effects: vec![effect], based_on: None }.encode(false);

    let mut writer = store.writer();
    let applied = writer.apply(Position::new(TERM, 1), &payload).unwrap();
    assert_eq!(applied, Applied::Fenced { decided_in: TERM - 1, log_term: TERM });
    writer.publish();
    drop(writer);
    assert_eq!(value(&store, id, "a"), None);
    assert_eq!(store.view().applied_index(), LogIndex(1));
    assert_eq!(store.view().last_version(), 0, "its versions may be given again");
}

#[test]
fn a_batch_that_was_decided_on_one_that_was_refused_is_dropped_whole_and_the_log_continues() {
    let store = diskless();
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::Ram);
    log.feed(&store);
    let (first, second) = (log.put_effect(id, "a", "1"), log.put_effect(id, "b", "2"));
    let batch = |effects, number, after| {
        let based_on = Some(Link { number, after });
        Batch { term: TERM, decided: Vec::new(), effects, based_on }.encode(false)
    };
    let accepted = Applied::Accepted { decided: Vec::new() };

    let mut writer = store.writer();
    let dropped = writer.apply(Position::new(TERM, 1), &batch(vec![second.clone()], 2, 1)).unwrap();
    assert_eq!(dropped, Applied::StaleBase { after: 1, last: 0 });
    assert_eq!(writer.apply(Position::new(TERM, 2), &batch(vec![first], 3, 0)).unwrap(), accepted);
    let dropped = writer.apply(Position::new(TERM, 3), &batch(vec![second.clone()], 4, 2)).unwrap();
    assert_eq!(dropped, Applied::StaleBase { after: 2, last: 3 }, "number 2 was refused");
    assert_eq!(writer.apply(Position::new(TERM, 4), &batch(vec![second], 5, 3)).unwrap(), accepted);
    writer.publish();
    drop(writer);
    assert_eq!(value(&store, id, "b").as_deref(), Some("2"));
    assert_eq!((store.view().last_batch(TERM), store.view().last_batch(TERM + 1)), (5, 0));
}

#[test]
fn a_batch_that_took_no_version_is_missed_by_the_next_one_all_the_same() {
    let store = diskless();
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::Ram);
    log.put(id, "a", "1");
    log.feed(&store);
    let last = store.view().applied().unwrap();
    let dependent = Batch {
        term: TERM,
        decided: Vec::new(),
        effects: vec![Effect::Delete { table: id, key: Bytes::from_static(b"a"), version: 2 }],
        // Its predecessor only rewrote a record in the present shape, and was dropped: the record has the same
        // version as before.
        based_on: Some(Link { number: 2, after: 1 }),
    };
    let mut writer = store.writer();
    let applied = writer.apply(Position::new(TERM, last.index + 1), &dependent.encode(false)).unwrap();
    assert_eq!(applied, Applied::StaleBase { after: 1, last: 0 });
    writer.publish();
    drop(writer);
    assert_eq!(value(&store, id, "a").as_deref(), Some("1"));
}

#[test]
fn an_entry_that_was_applied_is_skipped_and_a_gap_is_refused() {
    let store = diskless();
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::Ram);
    let put = log.put(id, "a", "1");
    log.feed(&store);
    let payload = log.entries[1].1.clone();
    let mut writer = store.writer();
    assert_eq!(writer.apply(put, &payload).unwrap(), Applied::Skipped);
    let gap = writer.apply(Position::new(TERM, 5), &payload).unwrap_err();
    assert!(matches!(gap, StoreError::Gap { expected: 2, found: 5 }), "{gap}");
}

#[test]
fn the_outcome_of_a_request_is_known_once_its_entry_is_published() {
    let store = diskless();
    let mut log = Log::new();
    let request = RequestId { incarnation: Incarnation { node: 1, start: 1 }, sequence: 9 };
    let results = vec![OpResult::Version(4), OpResult::HadEffect(true)];
    let decided = Decided { request, completed_below: 3, results: results.clone() };
    let at = log.append_decided(vec![decided.clone()], Vec::new());

    let mut writer = store.writer();
    let applied = writer.apply(at, &log.entries[0].1).unwrap();
    assert_eq!(applied, Applied::Accepted { decided: vec![decided] });
    assert_eq!(store.outcome(&request), Seen::No);
    writer.publish();
    assert_eq!(store.outcome(&request), Seen::Done { index: at.log_index(), results });
    assert_eq!(store.outcome(&RequestId { sequence: 2, ..request }), Seen::Forgotten);
}

#[test]
fn members_come_and_go_through_the_log_and_a_removed_id_never_comes_back() {
    let store = diskless();
    let mut log = Log::new();
    let admit = |node, name: &str| {
        let (name, address) = (self::node(name), "host:1".into());
        Effect::Member(MemberChange::Admit { node, name, address, may_vote: true })
    };
    log.append(vec![Effect::Member(MemberChange::Bootstrap {
        cluster_id: 7,
        cluster_name: "c".into(),
        formed_at_unix_ms: 5,
    })]);
    log.append(vec![admit(1, "a@x"), admit(2, "b@x")]);
    log.append(vec![Effect::Member(MemberChange::Started {
        node: 2,
        start: 1,
        address: "host:2".into(),
        labels: Box::default(),
    })]);
    log.append(vec![Effect::Member(MemberChange::Remove {
        node: 2,
        reason: tabularaft_store::RemovalReason::Left,
    })]);
    log.append(vec![admit(2, "b@x"), admit(3, "b@x")]);
    log.feed(&store);

    let view = store.view();
    let system = view.system();
    assert_eq!(system.cluster.as_ref().map(|cluster| cluster.id), Some(7));
    assert_eq!(system.members.keys().collect::<Vec<_>>(), [&1, &3]);
    assert_eq!(system.removed[&2].last_start, 1);
    assert_eq!(system.removed[&2].at, LogIndex(3));
    assert_eq!(system.free_node_id(), 4);
    assert_eq!(system.member_named(&node("b@x")).map(|(id, _)| id), Some(3));
}

#[test]
fn effects_on_tables_that_this_node_does_not_hold_change_nothing_but_the_version() {
    let store = diskless();
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::Ram);
    log.delete_copy("t");
    log.put(id, "a", "1");
    log.feed(&store);
    assert!(store.view().table(id).is_none());
    assert_eq!(store.view().last_version(), 1);
}

#[test]
fn a_membership_and_a_blank_entry_take_their_places_in_the_log() {
    let store = diskless();
    let mut writer = store.writer();
    writer.apply_blank(Position::new(1, 0)).unwrap();
    writer.apply_membership(Position::new(1, 1), Bytes::from_static(b"members")).unwrap();
    writer.publish();
    assert_eq!(store.view().membership().map(|bytes| &bytes[..]), Some(&b"members"[..]));
    assert_eq!(store.view().applied(), Some(Position::new(1, 1)));
}

#[test]
fn a_purge_is_recorded_for_the_incarnation_that_it_concerns() {
    let started =
        |start| MemberChange::Started { node: 1, start, address: "host:1".into(), labels: Box::default() };
    let changes = [
        MemberChange::Bootstrap { cluster_id: 7, cluster_name: "c".into(), formed_at_unix_ms: 5 },
        MemberChange::Admit { node: 1, name: node("a@x"), address: "host:1".into(), may_vote: true },
        started(1 << 32),
        MemberChange::Purged { node: 1, start: 1 << 32 },
        started(2 << 32),
    ];
    let mut system = tabularaft_store::SystemState::default();
    let purges = changes.iter().zip(1..).map(|(change, index)| {
        system = system.apply(change, LogIndex(index)).unwrap();
        system.members.get(&1).and_then(|member| member.purged_at)
    });
    assert_eq!(purges.collect::<Vec<_>>(), [None, None, None, Some(LogIndex(4)), None]);
}
