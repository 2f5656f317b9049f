//! Records whose `#[expires]` time has come, while the leader deletes none of them in the background.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};
use tabularaft::internal::simulation;
use tabularaft::{Node, Record, Rejection, Table, TransactionOptions};

use super::basics::form_of;
use super::dropped_calls::{in_time, node};
use crate::sim::world::World;

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "code", kind = "ordered-set", copy = "ram", records_max = 3_000)]
struct Code {
    #[key]
    id: u64,
    #[index(unique)]
    text: u64,
    #[expires]
    ends: Option<SystemTime>,
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "try", kind = "bag", copy = "ram")]
struct Try {
    #[key]
    user: u64,
    #[expires]
    ends: SystemTime,
}

const LASTING: u64 = 50;

fn lasting(id: u64) -> Code {
    Code { id, text: id, ends: None }
}

/// The codes below `count` are due, except for [`LASTING`]. The user 1 has two tries that are due, and a later one.
fn with_due_codes(count: u64) -> World {
    let mut world = form_of(1, 3, 3);
    simulation::keep_due_records(true);
    let end = UNIX_EPOCH + Duration::from_millis(world.unix_ms() + 3_000);
    in_time(&mut world, 1, move |node| async move {
        node.create_table::<Code>().await.unwrap();
        node.create_table::<Try>().await.unwrap();
        let codes = (0..count).map(|id| Code { ends: (id != LASTING).then_some(end), ..lasting(id) });
        node.table::<Code>().unwrap().insert_many(codes).await.unwrap();
        let ends = [end, end - Duration::from_nanos(1), end + Duration::from_secs(600)];
        node.table::<Try>().unwrap().insert_many(ends.map(|ends| Try { user: 1, ends })).await.unwrap();
    });
    world.wait(3_000, |_| false);
    world
}

fn codes(node: &Node) -> Table<Code> {
    node.table().unwrap()
}

fn stored(node: &Node) -> usize {
    codes(node).subscribe().unwrap().0.count()
}

fn assert_only_the_lasting_code_is_read(node: &Node) {
    let (codes, view) = (codes(node), node.view().unwrap());
    let of_view = view.table::<Code>().unwrap();
    let by_text = || codes.by(Code::indexes().text);
    let found = [
        codes.get_many(0..100).unwrap().into_iter().flatten().collect(),
        (0..100).flat_map(|id| codes.get_all(id).unwrap()).collect(),
        (0..100).filter(|id| codes.contains(*id).unwrap()).map(lasting).collect(),
        codes.iter().unwrap().map(Result::unwrap).collect(),
        codes.range(1..).unwrap().rev().map(Result::unwrap).collect(),
        codes.iter().unwrap().collect_with(1, |code| Ok(code.to_record()?)).unwrap(),
        codes.page(None, 1).unwrap().records,
        Vec::from_iter(codes.first().unwrap()),
        Vec::from_iter(codes.prev(99).unwrap()),
        by_text().scan().limit(1).records().unwrap(),
        by_text().scan().limit(1).page(None).unwrap().records,
        codes.query().order_by(Code::fields().text).limit(1).records().unwrap(),
        codes.query().filter(Code::fields().id.is_in([1, LASTING])).page(None, 1).unwrap().records,
        codes
            .query()
            .par_fold(2, Vec::new, |all, code| [all, vec![code]].concat(), |a, b| [a, b].concat())
            .unwrap(),
        of_view.all().unwrap(),
        (0..100).filter_map(|id| of_view.get(id).unwrap()).collect(),
    ];
    for (way, found) in found.iter().enumerate() {
        assert_eq!(*found, [lasting(LASTING)], "way {way}");
    }
    let counts = [codes.count(), of_view.count(), codes.query().count(), by_text().scan().count()];
    assert_eq!(counts.map(Result::unwrap), [1; 4]);

    let tries = node.table::<Try>().unwrap();
    assert_eq!(tries.get_all(1).unwrap(), Vec::from_iter(tries.get(1).unwrap()));
}

#[test]
fn every_read_finds_a_due_record_absent_also_without_a_quorum() {
    let mut world = with_due_codes(100);
    in_time(&mut world, 1, |node| async move {
        let remote = node.client().table::<Code>().await.unwrap();
        assert_eq!((remote.get(1).await.unwrap(), remote.count().await.unwrap()), (None, 1));
        assert_eq!(remote.query().first().await.unwrap(), Some(lasting(LASTING)));
        assert_eq!(remote.subscribe().await.unwrap().0.len(), 100);
    });

    world.machine(0).kill();
    world.machine(2).kill();
    in_time(&mut world, 1, |node| async move {
        assert_only_the_lasting_code_is_read(&node);
        assert_eq!(stored(&node), 100);
    });
}

#[test]
fn a_node_whose_clock_is_wrong_reads_by_the_clocks_of_the_voters() {
    for skew_ms in [86_400_000, -86_400_000] {
        let mut world = with_due_codes(100);
        world.skews_ms.insert(1, skew_ms);
        world.wait(2_000, |_| false);
        in_time(&mut world, 1, |node| async move { assert_only_the_lasting_code_is_read(&node) });
    }
}

#[test]
fn every_write_finds_a_due_record_absent() {
    in_time(&mut with_due_codes(100), 1, |node| async move {
        let codes = codes(&node);
        let is_missing =
            |error: tabularaft::WriteError| matches!(error.rejection(), Some(Rejection::NoSuchRecord { .. }));

        codes.insert_new(&lasting(0)).await.unwrap();
        codes.compare_and_swap(0, &lasting(1)).await.unwrap();
        codes.insert(&Code { text: 2, ..lasting(200) }).await.expect("the unique value is free");
        assert_eq!(codes.take(3).await.unwrap(), None);
        assert_eq!(codes.modify(4, |code| code.ends = None).await.unwrap(), None);
        assert_eq!(codes.delete(5).await.unwrap(), 0);
        assert!(is_missing(codes.update(6, Code::fields().text.plus(1_000), None).await.unwrap_err()));
        assert!(is_missing(codes.insert_existing(&lasting(7)).await.unwrap_err()));
        let by_index = node.transaction(|_| Ok(codes.by(Code::indexes().text).first_of(8)?));
        assert_eq!(by_index.await.unwrap(), None);
        assert_eq!(stored(&node), 100 - 9 + 3, "each deletion stands, also before a refusal");

        assert_eq!(node.table::<Try>().unwrap().delete(1).await.unwrap(), 1);
        assert_eq!(codes.query().range(..20).delete().await.unwrap(), 2);
        assert_eq!(codes.clear().await.unwrap(), 2);
    });
}

#[test]
fn a_full_table_and_a_scan_find_the_due_records_gone() {
    in_time(&mut with_due_codes(1_000), 1, |node| async move {
        let codes = codes(&node);
        let all =
            node.transaction(|tx| (5_000..7_500).try_for_each(|id| tx.open(&codes)?.insert(&lasting(id))));
        all.await.unwrap();
        assert_eq!(stored(&node), 2_501);
    });
    in_time(&mut with_due_codes(1_000), 1, |node| async move {
        assert_eq!(node.transaction(|tx| Ok(tx.table::<Code>()?.count()?)).await.unwrap(), 1);
    });
}

#[test]
fn only_a_scan_of_many_records_waits_for_a_backlog() {
    let mut world = with_due_codes(2_900);
    in_time(&mut world, 1, |node| async move {
        let codes = codes(&node);
        codes.insert_new(&lasting(0)).await.unwrap();
        assert_eq!(node.transaction(|_| Ok(codes.range(40..60)?.count())).await.unwrap(), 1);
        assert!(stored(&node) > 2_800);

        let options =
            TransactionOptions { timeout: Some(Duration::from_secs(1)), ..TransactionOptions::default() };
        let error = node.transaction_with(options, |_| Ok(codes.count()?)).await.unwrap_err();
        assert!(
            matches!(error.rejection(), Some(Rejection::ExpiryPending { .. })) && error.is_retryable(),
            "{error}"
        );
    });

    simulation::keep_due_records(false);
    let count = in_time(&mut world, 1, |node| async move {
        node.transaction(|tx| Ok(tx.table::<Code>()?.count()?)).await
    });
    assert_eq!((count.unwrap(), stored(node(&world, 1).unwrap())), (2, 2));
}
