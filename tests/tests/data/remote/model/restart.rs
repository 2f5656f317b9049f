//! A node restarts, and writes its owned records again as early as it can. Its new life inherits nothing, and loses nothing.

use tabularaft::Node;
use tabularaft_tests::{PATIENCE, TestCluster, eventually};

use super::exchange::{Read, Request, Way};
use super::operations::{Query, Row, Write};
use super::plain::{Model, Options};
use super::rules::Writer;
use super::typed;
use super::versions::{OwnedBag, OwnedOrderedSet, OwnedSet, Version};
use super::ways::life_of;

const RESTARTS: u64 = 3;
const WRITTEN_AT_ONCE: u64 = 0;
const CLAIMED_WHEN_READY: u64 = 1;
/// Each life also writes a key that no other life writes.
const FIRST_OWN_KEY: u64 = 2;

fn row(id: u64) -> Row {
    Row { id, name: None, team: 1, score: 1, due: None }
}

/// Returns how the outcome differs from the model's.
async fn write<R: Version>(node: &Node, model: &mut Model, write: Write) -> Option<String> {
    let writer = Writer { way: Way::Local, version: 1, life: life_of(node) };
    let expected = model.apply(&write, writer);

    let request =
        Request { way: Way::Local, version: 1, writes: vec![write], query: Query::ALL, read: Read::Count };
    let (outcomes, _) = typed::local::<R>(node, &request).await.unwrap();
    (!outcomes[0].meets(&expected))
        .then(|| format!("{:?} gave {outcomes:?}, not {expected:?}", request.writes))
}

async fn a_new_life_follows_the_model<R: Version>(is_bag: bool) {
    let mut cluster = TestCluster::start(3).await;
    cluster.create::<R>().await;
    let mut model = Model { is_bag, options: Options::Owned, ..Model::default() };
    let mut mismatches = Vec::new();

    for life in 0..=RESTARTS {
        let node = cluster[2].node().clone();
        node.table::<R>().unwrap().insert(&R::of(&row(WRITTEN_AT_ONCE))).await.unwrap();
        model.apply(
            &Write::Put(row(WRITTEN_AT_ONCE)),
            Writer { way: Way::Local, version: 1, life: life_of(&node) },
        );

        node.wait_for_tables(&[], PATIENCE).await.unwrap();
        mismatches.extend(write::<R>(&node, &mut model, Write::PutNew(row(CLAIMED_WHEN_READY))).await);
        mismatches.extend(write::<R>(&node, &mut model, Write::Put(row(FIRST_OWN_KEY + life))).await);

        let table = node.table::<R>().unwrap();
        let has_former_record = || life > 0 && table.contains(FIRST_OWN_KEY + life - 1).unwrap();
        eventually("the records of the former life are deleted", PATIENCE, || !has_former_record()).await;

        let mut stored: Vec<_> = table.iter().unwrap().map(|record| record.unwrap().row()).collect();
        stored.sort();
        if !stored.iter().eq(model.rows.values()) {
            mismatches.push(format!("life {life} has {stored:?}, not {:?}", model.rows));
        }

        model.end_life(life_of(&node));
        drop((table, node));
        cluster.kill(2).await;
        cluster.restart(2).await;
    }
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_life_in_a_set_follows_the_model() {
    a_new_life_follows_the_model::<OwnedSet>(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_life_in_an_ordered_set_follows_the_model() {
    a_new_life_follows_the_model::<OwnedOrderedSet>(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_life_in_a_bag_follows_the_model() {
    a_new_life_follows_the_model::<OwnedBag>(true).await;
}
