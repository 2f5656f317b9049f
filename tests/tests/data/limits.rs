//! The largest records, keys, requests and answers, and their log entries.

use std::time::Duration;

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tabularaft::admin::AdminClient;
use tabularaft::{
    BackupOptions, Node, NodeConfig, OnExisting, Record, Rejection, RestoreOptions, Table, TransactionError,
    TransactionOptions, WriteError,
};
use tabularaft_tests::tables::DiscWord;
use tabularaft_tests::{PATIENCE, TestCluster, eventually};

const MIB: usize = 1024 * 1024;
/// The size at which an entry is closed, and the most that one more change may add if no record is larger than this.
const ENTRY_BYTES: usize = MIB;

/// A large record that changes in small steps.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "book", kind = "set", copy = "disc")]
struct Book {
    #[key]
    title: String,
    text: String,
    notes: Vec<String>,
}

/// Large records under one key.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, PartialOrd)]
#[record(table = "page", kind = "bag", copy = "disc", owned)]
struct Page {
    #[key]
    book: String,
    text: String,
}

fn book(title: &str, bytes: usize) -> Book {
    Book { title: title.to_owned(), text: "x".repeat(bytes), notes: Vec::new() }
}

fn page(book: &str, number: usize, bytes: usize) -> Page {
    Page { book: book.to_owned(), text: format!("{number:04}{}", "y".repeat(bytes)) }
}

async fn append(books: &Table<Book>, number: usize) -> Result<u64, WriteError> {
    books.append("a", "notes", &number.to_string(), None).await
}

fn patient<R: Record>(node: &Node) -> Table<R> {
    node.table::<R>().unwrap().with_timeout(PATIENCE)
}

/// Settings of a cluster that moves megabytes at a time on a busy machine.
fn calm(config: &mut NodeConfig) {
    (config.heartbeat_ms, config.election_ms) = (1_000, 6_000);
    // For transactions, which do not go through a `patient` handle.
    config.write_timeout_ms = PATIENCE.as_millis() as u64;
}

/// The sizes of the log entries after an index.
fn entry_bytes(node: &Node, after: u64) -> Vec<usize> {
    node.log_entries(after + 1..node.applied().0 + 1).iter().map(|entry| entry.bytes).collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn many_small_changes_of_a_large_record_make_no_large_entry_and_none_is_refused() {
    let cluster = TestCluster::builder(3).config(calm).start().await;
    cluster.create::<Book>().await;
    let leader = cluster.wait_leader().await;
    let node = cluster[(leader + 1) % 3].node().clone();
    let books = patient::<Book>(&node);
    books.insert(&book("a", 200_000)).await.unwrap();
    let before = cluster[leader].node().applied().0;
    let appended = join_all((0..120).map(|n| append(&books, n))).await;
    assert!(appended.iter().all(Result::is_ok), "{:?}", appended.iter().find(|outcome| outcome.is_err()));
    assert_eq!(books.get("a").unwrap().unwrap().notes.len(), 120);
    let sizes = entry_bytes(cluster[leader].node(), before);
    assert!(sizes.iter().sum::<usize>() > 120 * 200_000, "{sizes:?}");
    assert!(sizes.iter().all(|bytes| *bytes < ENTRY_BYTES + 250_000), "{sizes:?}");
    cluster.wait_equal_copies().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn deletions_name_large_records_and_do_not_hold_them() {
    let mut cluster = TestCluster::builder(3).config(calm).start().await;
    cluster.create::<Page>().await;
    let leader = cluster.wait_leader().await;
    let (owner, node) = ((leader + 1) % 3, cluster[leader].node().clone());
    for at in [leader, owner] {
        let pages = patient::<Page>(cluster[at].node());
        let title = format!("of {at}");
        for number in 0..20 {
            pages.insert(&page(&title, number, 1_000_000)).await.unwrap();
        }
    }
    let pages = patient::<Page>(&node);
    pages.linearize().await.unwrap();
    let before = node.applied().0;
    assert_eq!(pages.delete(format!("of {leader}")).await.unwrap(), 20);
    // The records that a process owned are deleted after its end, by entries that are as small.
    cluster.kill(owner).await;
    cluster.restart(owner).await;
    eventually("the records of the ended incarnation are gone", PATIENCE, || pages.count().unwrap() == 0)
        .await;
    let sizes = entry_bytes(&node, before);
    assert!(sizes.iter().all(|bytes| *bytes < 10_000), "{sizes:?}");
    cluster.wait_equal_copies().await;
}

/// All at once: the settings allow records and transactions of 8 MiB.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn whatever_is_just_within_a_limit_is_written_copied_and_read() {
    let largest = 8 * MIB;
    let mut cluster = TestCluster::builder(2)
        .config(move |config| {
            calm(config);
            (config.record_bytes_max, config.transaction_bytes_max) = (largest as u32, largest as u32);
        })
        .start()
        .await;
    cluster.create::<Book>().await;
    cluster.create::<Page>().await;
    let leader = cluster.wait_leader().await;
    let (node, other) = (cluster[leader].node().clone(), cluster[1 - leader].node().clone());
    for node in [&node, &other] {
        let books = patient::<Book>(node);
        // The lengths of the fields take some bytes, and the key counts beside the record.
        let full = book("full", largest - 24);
        books.insert(&full).await.unwrap();
        let too_large = books.insert(&book("full", largest)).await.unwrap_err();
        assert!(matches!(too_large, WriteError::Rejected(Rejection::RecordTooLarge { .. })), "{too_large}");
        let next = Book { notes: vec!["new".to_owned()], text: "z".repeat(largest - 40), ..full.clone() };
        books.replace(&full, &next).await.unwrap();
        assert!(books.delete_object(&next).await.unwrap());
        key_at_its_limit(&books).await;
    }
    transactions_at_their_limit(&other).await;
    let pages = patient::<Page>(&other);
    for number in 0..3 {
        pages.insert(&page("thick", number, largest - 100)).await.unwrap();
    }
    let newcomer = cluster.add("n3@localhost");
    cluster.start_joining(newcomer, leader).await.unwrap();
    cluster.wait_ready().await;
    cluster.wait_equal_copies().await;
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("all.backup");
    node.backup(&file, &BackupOptions::default()).await.unwrap();
    let replacing = RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() };
    node.restore(&file, &replacing).await.unwrap();
    cluster.wait_equal_copies().await;
    let copied = patient::<Page>(cluster[newcomer].node());
    assert_eq!(copied.get_all("thick").unwrap().len(), 3);
    assert_eq!(copied.delete("thick").await.unwrap(), 3);
    cluster.wait_equal_copies().await;
}

async fn key_at_its_limit(books: &Table<Book>) {
    let longest = 256 * 1024;
    let title = "k".repeat(longest - book("", 1).key().as_bytes().len());
    books.insert(&book(&title, 1)).await.unwrap();
    assert!(books.contains(title.as_str()).unwrap());
    assert_eq!(books.delete(title.as_str()).await.unwrap(), 1);
    let refused = books.insert(&book(&"k".repeat(longest), 1)).await.unwrap_err();
    assert!(matches!(refused, WriteError::Rejected(Rejection::KeyTooLarge { .. })), "{refused}");
}

/// Transactions of many records, and of small operations whose effects exceed one entry: each is applied
/// completely or not at all.
async fn transactions_at_their_limit(node: &Node) {
    let (books, bytes) = (patient::<Book>(node), 900_000);
    let written = node.transaction(|tx| {
        let books = tx.table::<Book>()?;
        (0..9).try_for_each(|number| books.insert(&book(&number.to_string(), bytes)))
    });
    written.await.unwrap();
    for number in 9..40 {
        books.insert(&book(&number.to_string(), bytes)).await.unwrap();
    }
    let note = async |count: usize| {
        let noted = node.transaction(move |tx| {
            let books = tx.table::<Book>()?;
            (0..count).try_for_each(|number| books.append(number.to_string(), "notes", &"n", None))
        });
        noted.await.map(drop)
    };
    note(30).await.unwrap();
    match note(40).await.unwrap_err() {
        TransactionError::Write(WriteError::Rejected(Rejection::RequestTooLarge { bytes, limit })) => {
            assert!(bytes > limit && limit == 32 * MIB as u64);
        }
        other => panic!("{other}"),
    }
    books.linearize().await.unwrap();
    let noted = books.iter().unwrap().filter(|book| !book.as_ref().unwrap().notes.is_empty()).count();
    assert_eq!(noted, 30, "of the refused one nothing has happened");
    let deleted = node.transaction(|tx| {
        let books = tx.table::<Book>()?;
        (0..40).try_for_each(|number: usize| books.delete(number.to_string()).map(drop))
    });
    deleted.await.unwrap();
    assert_eq!(books.count().unwrap(), 0);
    patient::<Book>(node).linearize().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_continue_beside_a_request_that_is_too_large() {
    let cluster = TestCluster::builder(1).diskless().start().await;
    cluster.create::<Book>().await;
    cluster.create::<DiscWord>().await;
    let node = cluster[0].node();
    let books = patient::<Book>(node);
    for number in 0..40 {
        books.insert(&book(&number.to_string(), 900_000)).await.unwrap();
    }
    let large = node.transaction(|tx| {
        let books = tx.table::<Book>()?;
        (0..40).try_for_each(|number: usize| books.append(number.to_string(), "notes", &"n", None))
    });
    let words = patient::<DiscWord>(node);
    let (refused, written) = tokio::join!(
        large,
        join_all((0..50).map(|n| {
            let (words, word) = (words.clone(), DiscWord::new(n, "w"));
            async move { words.insert(&word).await }
        }))
    );
    assert!(refused.unwrap_err().to_string().contains("split it into several"));
    assert!(written.iter().all(Result::is_ok));
    assert!(tokio::time::timeout(Duration::from_secs(20), words.linearize()).await.unwrap().is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_longest_duration_is_a_valid_timeout() {
    let cluster = TestCluster::builder(1).start().await;
    cluster.create::<Book>().await;
    let (node, timeout) = (cluster[0].node(), Duration::MAX);
    node.wait_for_tables(&["book"], timeout).await.unwrap();
    node.wait_applied(node.applied(), timeout).await.unwrap();
    node.wait_for_index(&"book".parse().unwrap(), "none", timeout).await.unwrap_err();

    let books = node.table::<Book>().unwrap().with_timeout(timeout);
    books.insert(&book("waited for", 1)).await.unwrap();
    books.linearize().await.unwrap();
    let no_wait = books.no_wait();
    no_wait.insert_when_free(&book("not waited for", 1)).await.unwrap();
    no_wait.flush().await.unwrap();
    let options = TransactionOptions { timeout: Some(timeout), attempts_max: None };
    node.transaction_with(options, |tx| tx.open(&books)?.insert(&book("in a transaction", 1))).await.unwrap();
    assert_eq!(books.count().unwrap(), 3);

    let admin = AdminClient::connect(&node.listen_address().to_string(), None, timeout).await.unwrap();
    admin.status().await.unwrap();
}
