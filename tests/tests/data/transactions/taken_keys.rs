//! Inserts that need a free key, in local and in remote transactions.

use std::fmt::Debug;

use tabularaft::{Rejection, Table};

use super::*;

/// The rejection that has failed a transaction's closure, as the error of a single write.
#[track_caller]
pub(crate) fn refusal<T: Debug>(outcome: Result<T, TransactionError>) -> WriteError {
    match outcome {
        Err(TransactionError::Closure(TxError::Refused(rejection))) => WriteError::Rejected(rejection),
        other => panic!("the closure was not refused: {other:?}"),
    }
}

async fn table_with<R: Record>(node: &Node, record: &R) -> Table<R> {
    node.create_table::<R>().await.unwrap();
    let table = node.table::<R>().unwrap();
    table.insert(record).await.unwrap();
    table
}

fn all<R: Record>(table: &Table<R>) -> Vec<R> {
    table.iter().unwrap().map(Result::unwrap).collect()
}

/// `rival` has the key of `stored`, and `free` has another key.
async fn check_insert_new<R: Record + Debug + PartialEq>(node: &Node, [stored, rival, free]: [R; 3]) {
    let table = table_with(node, &stored).await;
    let expected = table.insert_new(&rival).await.unwrap_err();

    let local = node.transaction(|tx| {
        let table = tx.open(&table)?;
        // There is no `bool` that a caller could take for the answer.
        let () = table.insert_new(&free)?;
        table.insert_new(&rival)
    });
    assert_eq!(refusal(local.await), expected);
    let local = node.transaction(|tx| tx.open(&table)?.insert_or_fail(&rival));
    assert_eq!(refusal(local.await), expected);

    let client = node.client();
    let remote_table = client.table::<R>().await.unwrap();
    let remote = client.transaction(async |tx| {
        let table = tx.open(&remote_table)?;
        let () = table.insert_new(&free).await?;
        table.insert_new(&rival).await
    });
    assert_eq!(refusal(remote.await), expected);
    let remote = client.transaction(async |tx| tx.open(&remote_table)?.insert_or_fail(&rival).await);
    assert_eq!(refusal(remote.await), expected);
    assert_eq!(all(&table), [stored]);
}

#[tokio::test(flavor = "multi_thread")]
async fn insert_new_gives_the_rejection_of_a_single_write_and_nothing_commits() {
    let cluster = TestCluster::start(1).await;
    let node = cluster[0].node();
    let records = [("a", 1), ("a", 2), ("b", 3)];
    check_insert_new(node, records.map(|(key, word)| RamWord::new(key, word))).await;
    check_insert_new(node, records.map(|(key, word)| DiscOnlyWord::new(key, word))).await;
    check_insert_new(node, records.map(|(key, number)| event(key, number))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn insert_new_sees_the_transactions_own_writes() {
    let (_cluster, node) = one_node().await;
    let counts = table_with(&node, &count("a", 1)).await;
    let replaced = node.transaction(|tx| {
        let counts = tx.open(&counts)?;
        counts.delete("a")?;
        counts.insert_new(&count("a", 2))
    });
    replaced.await.unwrap();

    let twice = node.transaction(|tx| {
        let counts = tx.open(&counts)?;
        counts.insert_new(&count("b", 1))?;
        counts.insert_new(&count("b", 2))
    });
    let expected = Rejection::KeyExists { table: "disc_count".to_owned(), version: 0 };
    assert_eq!(refusal(twice.await), WriteError::Rejected(expected));
    assert_eq!(all(&counts), [count("a", 2)]);
}

/// Runs `insert_new`, and awaits `interference` between the closure's first run and its check by the leader.
async fn insert_new_beside(
    node: &Node,
    record: &DiscCount,
    interference: impl Future,
) -> Result<(), TransactionError> {
    let mut interference = Some(interference);
    let transaction = node.transaction(|tx| {
        let outcome = tx.table::<DiscCount>()?.insert_new(record);
        if let Some(interference) = interference.take() {
            tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(interference));
        }
        outcome
    });
    transaction.await
}

#[tokio::test(flavor = "multi_thread")]
async fn insert_new_succeeds_if_the_key_was_taken_only_in_a_stale_view() {
    let (_cluster, node) = one_node().await;
    let counts = table_with(&node, &count("a", 1)).await;
    insert_new_beside(&node, &count("a", 2), counts.delete("a")).await.unwrap();
    assert_eq!(all(&counts), [count("a", 2)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn insert_new_fails_if_another_writer_takes_the_key_before_the_commit() {
    let (_cluster, node) = one_node().await;
    let counts = table_with(&node, &count("a", 1)).await;
    let outcome = insert_new_beside(&node, &count("b", 2), counts.insert(&count("b", 1))).await;
    assert!(matches!(refusal(outcome), WriteError::Rejected(Rejection::KeyExists { .. })));
    assert_eq!(all(&counts), [count("a", 1), count("b", 1)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn insert_if_absent_skips_a_taken_key_and_the_rest_commits() {
    let (_cluster, node) = one_node().await;
    let counts = table_with(&node, &count("a", 1)).await;
    let local = node.transaction(|tx| {
        let counts = tx.open(&counts)?;
        Ok([counts.insert_if_absent(&count("a", 2))?, counts.insert_if_absent(&count("b", 1))?])
    });
    assert_eq!(local.await.unwrap(), [false, true]);

    let client = node.client();
    let remote_counts = client.table::<DiscCount>().await.unwrap();
    let remote = client.transaction(async |tx| {
        let counts = tx.open(&remote_counts)?;
        Ok([counts.insert_if_absent(&count("a", 2)).await?, counts.insert_if_absent(&count("c", 1)).await?])
    });
    assert_eq!(remote.await.unwrap(), [false, true]);
    assert_eq!(all(&counts), ["a", "b", "c"].map(|key| count(key, 1)));
}
