//! Random operations of two versions of a struct, compared with a model by every path.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::prelude::*;
use serde_json::json;
use tabularaft::table::Layout;
use tabularaft::{BackupOptions, Function, Node, Record, RestoreOptions, Update, register_function};

use crate::records::support::{Admin, node, record, shapes};

shapes! {
    enum State { Idle, Busy { since: Duration, load: f32 } }
}

record!(Old(table = "worker", kind = "ordered-set", copy = "ram") {
    #[key] id: u8, #[index] count: i8, ports: BTreeSet<u16>, state: State,
});

record!(New(table = "worker", kind = "ordered-set", copy = "ram", version = 2) {
    #[key] id: u8, note: Option<char>, state: State, #[index] count: i16, #[serde(alias = "ports")] open: BTreeSet<u16>,
});

static NEGATE: Function<Old, (), ()> = Function::new("negate", |worker, ()| {
    let worker = worker.ok_or("none")?;
    Ok(Update::put(Old { count: worker.count.checked_neg().ok_or("too low")?, ..worker }, ()))
});
register_function!(NEGATE);

#[derive(Debug, Clone)]
enum Operation {
    InsertOld(i8, Option<u32>),
    InsertNew(i16, Option<char>),
    Json(i32),
    AddOld(i16),
    AddNew(i16),
    Append(i32),
    Call,
    Transaction(i8),
    InsertOrFail,
    InsertIfAbsent,
    Delete,
    Expand,
}

fn operation() -> impl Strategy<Value = Operation> {
    prop_oneof![
        3 => any::<(i8, Option<u32>)>().prop_map(|(count, busy)| Operation::InsertOld(count, busy)),
        2 => (-200..200_i16, any::<Option<char>>()).prop_map(|(count, note)| Operation::InsertNew(count, note)),
        1 => prop_oneof![-200..200, -40_000..40_000].prop_map(Operation::Json),
        2 => (-200..200_i16).prop_map(Operation::AddOld),
        1 => prop_oneof![-200..200_i16, any::<i16>()].prop_map(Operation::AddNew),
        2 => prop_oneof![-1..3, 65_534..65_538].prop_map(Operation::Append),
        1 => Just(Operation::Call),
        1 => any::<i8>().prop_map(Operation::Transaction),
        1 => Just(Operation::InsertOrFail),
        1 => Just(Operation::InsertIfAbsent),
        1 => Just(Operation::Delete),
        1 => Just(Operation::Expand),
    ]
}

fn as_old(new: &New) -> Option<Old> {
    Some(Old {
        id: new.id,
        count: new.count.try_into().ok()?,
        ports: new.open.clone(),
        state: new.state.clone(),
    })
}

/// Whether an operation was accepted, and the record that the model expects if it is to be.
type Performed = (bool, Option<Option<New>>);

async fn insert_or_fail(node: &Node, record: New, before: Option<New>) -> Performed {
    let old = as_old(&record).unwrap();
    let outcome = node.transaction(|tx| tx.table::<Old>()?.insert_or_fail(&old)).await;
    (outcome.is_ok(), before.is_none().then_some(Some(record)))
}

async fn insert_if_absent(node: &Node, record: New, before: Option<New>) -> Performed {
    let old = as_old(&record).unwrap();
    let inserted = node.transaction(|tx| tx.table::<Old>()?.insert_if_absent(&old)).await.unwrap();
    assert_eq!(inserted, before.is_none());
    (true, Some(before.or(Some(record))))
}

async fn perform(node: &Node, id: u8, operation: Operation, before: Option<New>) -> Performed {
    let (olds, news) = (node.table::<Old>().unwrap(), node.table::<New>().ok());
    let blank = New { id, note: None, state: State::Idle, count: 0, open: BTreeSet::new() };

    let counted = |from: &Option<New>, count: &dyn Fn(i16) -> Option<i16>| {
        from.clone().and_then(|from| Some(Some(New { count: count(from.count)?, ..from })))
    };
    let narrow = |count: i16| i8::try_from(count).ok().map(i16::from);
    match (operation, news) {
        (Operation::InsertOld(count, busy), _) => {
            let state = busy.map_or(State::Idle, |busy| State::Busy {
                since: Duration::from_nanos(busy.into()),
                load: busy as f32 / 3.0,
            });
            let after =
                New { note: before.and_then(|before| before.note), state, count: count.into(), ..blank };
            (olds.insert(&as_old(&after).unwrap()).await.is_ok(), Some(Some(after)))
        }
        (Operation::InsertNew(count, note), Some(news)) => {
            let after = New { count, note, ..blank };
            (news.insert(&after).await.is_ok(), narrow(count).map(|_| Some(after)))
        }
        (Operation::Json(count), _) => {
            let json = json!({"id": id, "count": count, "ports": [], "state": "Idle"}).to_string();
            let count = i16::try_from(count).ok().and_then(narrow);
            (
                Admin::of(node).run(&["put", "worker", &json]).status.success(),
                count.map(|count| Some(New { count, ..blank })),
            )
        }
        (Operation::AddOld(step), _) => {
            let added = olds.update(id, Old::fields().count.plus(step.into()), None).await;
            (added.is_ok(), counted(&before, &|count| narrow(count + step)))
        }
        (Operation::AddNew(step), Some(news)) => (
            news.add(id, "count", i64::from(step), None).await.is_ok(),
            counted(&before, &|count| count.checked_add(step).and_then(narrow)),
        ),
        (Operation::Append(port), _) => {
            let after = before.zip(u16::try_from(port).ok()).map(|(mut after, port)| {
                after.open.insert(port);
                Some(after)
            });
            (olds.append(id, "ports", &port, None).await.is_ok(), after)
        }
        (Operation::Call, _) => {
            (olds.call(&NEGATE, id, &()).await.is_ok(), counted(&before, &|count| narrow(-count)))
        }
        (Operation::Transaction(count), _) if before.is_some() => {
            let changed = node.transaction(|tx| {
                let olds = tx.open(&olds)?;
                olds.insert(&Old { count, ..olds.get(id)?.unwrap() })
            });
            (changed.await.is_ok(), counted(&before, &|_| Some(count.into())))
        }
        (Operation::InsertOrFail, _) => insert_or_fail(node, blank, before).await,
        (Operation::InsertIfAbsent, _) => insert_if_absent(node, blank, before).await,
        (Operation::Delete, _) => (olds.delete(id).await.is_ok(), Some(None)),
        (Operation::Expand, _) => (node.create_table::<New>().await.is_ok(), Some(before)),
        _ => (false, None),
    }
}

async fn check(operations: Vec<(u8, Operation)>) {
    let (node, mut model) = (node().await, BTreeMap::new());
    node.create_table::<Old>().await.unwrap();
    let (_, mut feed) = node.subscribe().unwrap();
    for (id, operation) in operations.into_iter().chain([(0, Operation::Expand)]) {
        let (is_accepted, expected) = perform(&node, id, operation.clone(), model.get(&id).cloned()).await;
        assert_eq!(is_accepted, expected.is_some(), "{operation:?} on {:?}", model.get(&id));
        match expected {
            Some(Some(after)) => drop(model.insert(id, after)),
            Some(None) => drop(model.remove(&id)),
            None => {}
        }
        assert_eq!(
            node.table::<Old>().unwrap().get(id).ok(),
            model.get(&id).map_or(Some(None), |new| as_old(new).map(Some))
        );
    }
    let mut fed = BTreeMap::new();
    while let Some(change) = feed.try_next().unwrap() {
        let read = |record: tabularaft::events::AnyRecord| {
            let json = record.to_json().unwrap();
            New::decode(&Layout::of::<New>().from_json(&json).unwrap()).unwrap()
        };
        change.old.map(read).map(|old| fed.remove(&old.id));
        change.new.map(read).map(|new| fed.insert(new.id, new));
    }
    assert_eq!(fed, model, "feed");
    for stage in ["expanded", "restored"] {
        let news = node.table::<New>().unwrap();
        assert!(news.iter().unwrap().map(Result::unwrap).eq(model.values().cloned()), "{stage}: scan");
        for record in model.values() {
            assert_eq!(news.get(record.id).unwrap().as_ref(), Some(record), "{stage}: get");
            assert!(
                news.by(New::indexes().count).get(record.count).unwrap().contains(record),
                "{stage}: index"
            );
            let filter = New::fields().state.eq(&record.state).and(New::fields().note.eq(record.note));
            assert!(news.query().filter(filter).records().unwrap().contains(record), "{stage}: query");
        }
        let dir = tempfile::tempdir().unwrap();
        node.backup(dir.path().join("backup"), &BackupOptions::default()).await.unwrap();
        node.drop_table(news.name()).await.unwrap();
        node.restore(dir.path().join("backup"), &RestoreOptions::default()).await.unwrap();
        node.wait_for_index(news.name(), "count", tabularaft_tests::PATIENCE).await.unwrap();
    }
    node.shutdown().await;
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, max_shrink_iters: 100, failure_persistence: None, ..ProptestConfig::default() })]
    #[test]
    fn what_two_versions_of_a_struct_write_reads_back_equal_by_every_path(operations in prop::collection::vec((0..3_u8, operation()), 10..50)) {
        tokio::runtime::Runtime::new().unwrap().block_on(check(operations));
    }
}
