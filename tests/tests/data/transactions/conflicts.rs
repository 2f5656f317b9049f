//! Transactions that read what another write changes.

use super::*;

/// Runs `interfere` between the closure's reads and its end, at each of its first `times` runs.
async fn with_interference<T>(
    node: &Node,
    options: TransactionOptions,
    times: u32,
    body: impl Fn(&TxTable<'_, DiscCount>) -> Result<T, TxError>,
    interfere: impl AsyncFn(u32),
) -> (Result<T, TransactionError>, u32) {
    let runs = AtomicU32::new(0);
    let outcome = node
        .transaction_with(options, |tx| {
            let run = runs.fetch_add(1, Ordering::SeqCst) + 1;
            let value = body(&tx.table::<DiscCount>()?)?;
            if run <= times {
                tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(interfere(run)));
            }
            Ok(value)
        })
        .await;
    (outcome.map(|transacted| transacted.value), runs.load(Ordering::SeqCst))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_runs_again_when_a_record_it_read_has_changed_or_come_or_gone() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<DiscCount>().await;
    let other = cluster[1].node().table::<DiscCount>().unwrap();
    let node = cluster[2].node();
    node.table::<DiscCount>().unwrap().insert(&count("a", 1)).await.unwrap();
    let (outcome, runs) = with_interference(
        node,
        TransactionOptions::default(),
        3,
        |counts| {
            let (a, b) = (counts.get("a")?, counts.get("b")?);
            let sum = a.map_or(0, |a| a.value) + b.map_or(0, |b| b.value);
            counts.insert(&count("sum", sum))?;
            Ok(sum)
        },
        async |run| match run {
            1 => drop(other.insert(&count("a", 5)).await.unwrap()),
            2 => drop(other.insert(&count("b", 7)).await.unwrap()),
            _ => drop(other.delete("a").await.unwrap()),
        },
    )
    .await;
    assert_eq!((outcome.unwrap(), runs), (7, 4));
    let counts = node.table::<DiscCount>().unwrap();
    assert_eq!(counts.get("sum").unwrap().unwrap().value, 7);
    cluster.wait_equal_copies().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_that_comes_into_a_range_that_was_read_is_a_conflict_and_one_outside_is_none() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<DiscCount>().await;
    let other = cluster[1].node().table::<DiscCount>().unwrap();
    for writer in ["b", "d", "f", "h"] {
        other.insert(&count(writer, 1)).await.unwrap();
    }
    let node = cluster[0].node();
    node.table::<DiscCount>().unwrap().linearize().await.unwrap();
    let runs_when = async |writer: &str, read: fn(&TxTable<'_, DiscCount>) -> Result<usize, ReadError>| {
        let body = |counts: &TxTable<'_, DiscCount>| {
            let read = read(counts)?;
            counts.insert(&count("z", read as u64))?;
            Ok(read)
        };
        let interfere = async |_| {
            if other.insert_new(&count(writer, 1)).await.is_err() {
                other.delete(writer).await.unwrap();
            }
        };
        let (outcome, runs) =
            with_interference(node, TransactionOptions::default(), 1, body, interfere).await;
        outcome.unwrap();
        runs
    };
    assert_eq!(runs_when("c", |counts| Ok(counts.range("b".."f")?.len())).await, 2, "a phantom");
    assert_eq!(runs_when("d", |counts| Ok(counts.range("b".."f")?.len())).await, 2, "a record that is gone");
    assert_eq!(runs_when("f", |counts| Ok(counts.range("b".."f")?.len())).await, 1, "outside");
    assert_eq!(
        runs_when("g", |counts| Ok(counts.scan().limit(2).records()?.len())).await,
        1,
        "not looked at"
    );
    assert_eq!(runs_when("a", |counts| Ok(counts.scan().limit(2).records()?.len())).await, 2);
    assert_eq!(
        runs_when("a", |counts| Ok(counts.scan().range("b".."y").reverse().limit(1).records()?.len())).await,
        1
    );
    assert_eq!(runs_when("bb", |counts| Ok(counts.prefix("b")?.len())).await, 2);
    assert_eq!(runs_when("e", |counts| Ok(usize::from(counts.next("d")?.is_some()))).await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cleared_table_is_a_conflict_for_a_transaction_that_has_read_a_range_of_it() {
    let (cluster, node) = one_node().await;
    cluster.create::<DiscCount>().await;
    let counts = node.table::<DiscCount>().unwrap();
    counts.insert(&count("a", 1)).await.unwrap();
    let body = |counts: &TxTable<'_, DiscCount>| Ok(counts.count()?);
    let (outcome, runs) = with_interference(&node, TransactionOptions::default(), 1, body, async |_| {
        counts.clear().await.unwrap();
    })
    .await;
    assert_eq!((outcome.unwrap(), runs), (0, 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_that_only_reads_or_gives_up_has_read_what_the_cluster_holds() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<DiscCount>().await;
    let other = cluster[1].node().table::<DiscCount>().unwrap();
    let node = cluster[0].node();
    let read = |counts: &TxTable<'_, DiscCount>| Ok(counts.get("a")?);
    let (outcome, runs) = with_interference(node, TransactionOptions::default(), 1, read, async |_| {
        other.insert(&count("a", 1)).await.unwrap();
    })
    .await;
    assert_eq!((outcome.unwrap(), runs), (Some(count("a", 1)), 2));
    // The cluster writes entries of its own now and then: one transaction without any beside it is enough.
    retry("a transaction that only reads leaves nothing in the log", PATIENCE, async || {
        let before = node.applied().0;
        with_interference(node, TransactionOptions::default(), 0, read, async |_| ()).await.0.unwrap();
        match node.applied().0 - before {
            0 => Ok(()),
            entries => Err(format!("{entries} entries came with it")),
        }
    })
    .await;
    let gives_up = |counts: &TxTable<'_, DiscCount>| match counts.get("a")? {
        Some(found) => Err::<(), _>(TxError::abort(found.value.to_string())),
        None => Ok(()),
    };
    let (outcome, _) =
        with_interference(node, TransactionOptions::default(), 0, gives_up, async |_| ()).await;
    assert_eq!(outcome.unwrap_err().to_string(), "aborted: 1");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_that_loops_on_conflicts_ends_and_names_table_and_key() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<DiscCount>().await;
    let other = cluster[1].node().table::<DiscCount>().unwrap();
    let options = TransactionOptions { attempts_max: Some(4), timeout: None };
    let body = |counts: &TxTable<'_, DiscCount>| {
        counts.get("hot")?;
        counts.insert(&count("sum", 1))
    };
    let (outcome, runs) = with_interference(cluster[2].node(), options, 100, body, async |run| {
        other.insert(&count("hot", u64::from(run))).await.unwrap();
    })
    .await;
    match outcome.unwrap_err() {
        TransactionError::Conflict { table, key, attempts: 4 } => {
            assert_eq!((table.as_str(), key.as_str(), runs), ("disc_count", "\"hot\"", 4));
        }
        error => panic!("{error}"),
    }
    assert!(!other.contains("sum").unwrap());
}
