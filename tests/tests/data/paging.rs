//! Pages through each handle: exact during a rewrite, bounded in what they examine, and no wider than their limit.

use std::sync::atomic::{AtomicU32, Ordering};

use serde::{Deserialize, Serialize};
use tabularaft::admin::protocol::ReadMode;
use tabularaft::admin::{AdminClient, TokenRole};
use tabularaft::internal::gateway::{Integers, KeyRange, RecordQuery, Session};
use tabularaft::remote::{Client, RemoteQuery};
use tabularaft::{Cursor, Node, Page, Record};
use tabularaft_tests::{PATIENCE, TestCluster, eventually};

const ITEMS: u64 = 3_000;
const PAGE_RECORDS: usize = 700;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "tagged", kind = "bag", copy = "ram")]
struct TaggedV1 {
    #[key]
    tag: u64,
    #[index]
    half: u64,
    item: u64,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "tagged", kind = "bag", copy = "ram", version = 2)]
struct Tagged {
    #[key]
    tag: u64,
    #[index]
    half: u64,
    item: u64,
    rank: Option<u8>,
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "job", kind = "ordered-set", copy = "ram")]
#[record(index(name = "queue", fields(state, due)))]
struct Job {
    #[key]
    id: u64,
    #[index]
    state: u64,
    #[index]
    due: u64,
    note: u64,
}

#[derive(Debug, Clone, Copy)]
enum Handle {
    Table,
    Records,
    Query,
    OrderedQuery,
    Index,
    Remote,
    Http,
}

/// One paged read of all records.
struct PagedRead {
    handle: Handle,
    reverse: bool,
    cursor: Option<Cursor>,
    http_cursor: Option<Vec<u8>>,
    items: Vec<u64>,
}

impl PagedRead {
    /// Returns whether another page follows.
    async fn read_page(&mut self, node: &Node) -> bool {
        let page = match self.handle {
            Handle::Http => return self.read_http_page(node).await,
            Handle::Remote => {
                let query = node.remote_table::<Tagged>().await.unwrap().query();
                let query = if self.reverse { query.reverse() } else { query };
                query.page(self.cursor.as_ref(), PAGE_RECORDS).await.unwrap()
            }
            _ => self.local_page(node),
        };
        self.items.extend(page.records.iter().map(|record| record.item));
        self.cursor = page.next;
        self.cursor.is_some()
    }

    fn local_page(&self, node: &Node) -> Page<Tagged> {
        let table = node.table::<Tagged>().unwrap();
        let cursor = self.cursor.as_ref();
        let query = if self.reverse { table.query().reverse() } else { table.query() };
        match (self.handle, cursor) {
            (Handle::Query, _) => {
                query.filter(Tagged::fields().half.is_in([0, 1])).page(cursor, PAGE_RECORDS)
            }
            (Handle::OrderedQuery, _) => query.order_by("half").page(cursor, PAGE_RECORDS),
            (Handle::Index, _) => {
                let scan = table.by(Tagged::indexes().half).scan().limit(PAGE_RECORDS);
                if self.reverse { scan.reverse().page(cursor) } else { scan.page(cursor) }
            }
            (Handle::Records, Some(cursor)) => {
                let records = table.iter().unwrap().after(cursor).unwrap().collect::<Result<_, _>>();
                records.map(|records| Page { records, next: None })
            }
            (_, None) if self.reverse => table.iter().unwrap().reverse().page(PAGE_RECORDS),
            _ => table.page(cursor, PAGE_RECORDS),
        }
        .unwrap()
    }

    async fn read_http_page(&mut self, node: &Node) -> bool {
        let query = RecordQuery {
            index: None,
            keys: KeyRange::default(),
            reverse: self.reverse,
            limit: PAGE_RECORDS as u32,
            after: self.http_cursor.take(),
            read: ReadMode::Local,
            integers: Integers::default(),
        };
        let client = AdminClient::connect(&node.listen_address().to_string(), None, PATIENCE).await.unwrap();
        let token = client
            .create_token(&format!("reader-{}", TOKENS.fetch_add(1, Ordering::Relaxed)), TokenRole::Read)
            .await
            .unwrap();
        let session = Session::of_token(node, &token, "a test".to_owned()).unwrap().unwrap();
        let (page, _) = session.read(&"tagged".parse().unwrap(), query).await.unwrap();
        let records: Vec<serde_json::Value> = serde_json::from_str(&format!("[{}]", page.records)).unwrap();
        self.items.extend(records.iter().map(|it| it["record"]["item"].as_u64().unwrap()));
        self.http_cursor = page.next;
        self.http_cursor.is_some()
    }
}

/// Numbers the tokens of the readers.
static TOKENS: AtomicU32 = AtomicU32::new(0);

/// The record version of the bag, and whether the node may have records of an earlier version.
fn shape_state(node: &Node) -> (u32, bool) {
    let view = node.store_view().unwrap();
    let table = view.schema().table("tagged").unwrap();
    (table.def.shape.version, !table.former.is_empty())
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_of_each_handle_and_node_have_each_record_once_across_the_rewrite_of_a_bag() {
    use Handle::{Http, Index, OrderedQuery, Query, Records, Remote, Table};
    let cluster = TestCluster::start(2).await;
    cluster.create::<TaggedV1>().await;
    let nodes = [cluster[0].node(), cluster[1].node()];
    let records = (0..ITEMS).map(|item| TaggedV1 { tag: 1, half: item % 2, item });
    nodes[0].table::<TaggedV1>().unwrap().insert_many(records).await.unwrap();

    // The first pages race with the rewrite, and the others come after it.
    nodes[0].create_table::<Tagged>().await.unwrap();
    let mut reads = Vec::new();
    for reverse in [false, true] {
        for handle in [Table, Http, Remote, Query, OrderedQuery, Index, Records] {
            let mut read = PagedRead { handle, reverse, cursor: None, http_cursor: None, items: Vec::new() };
            assert!(read.read_page(nodes[0]).await);
            reads.push(read);
        }
    }
    let is_rewritten = || nodes.iter().all(|node| shape_state(node) == (2, false));
    eventually("the bag is rewritten", PATIENCE, is_rewritten).await;

    for mut read in reads {
        let mut number = 1;
        while read.read_page(nodes[number % 2]).await {
            number += 1;
        }
        read.items.sort_unstable();
        assert!(read.items.iter().copied().eq(0..ITEMS), "{:?}, reverse: {}", read.handle, read.reverse);
    }
}

async fn served_jobs(jobs: u64) -> (Node, Client) {
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await.unwrap();
    node.create_table::<Job>().await.unwrap();
    let records = (0..jobs).map(|id| Job { id, state: u64::from(id < 10), due: id / 20, note: 0 });
    node.table::<Job>().unwrap().insert_many(records).await.unwrap();
    let client = Client::connect([node.listen_address()], None).await.unwrap().with_timeout(PATIENCE);
    (node, client)
}

type Narrow = fn(RemoteQuery<Job>) -> RemoteQuery<Job>;

/// How often a transaction runs that takes the first job of a query, if another writer changes a job meanwhile.
async fn attempts(node: &Node, client: &Client, narrow: Narrow, first: u64, changed: u64) -> u32 {
    let jobs = client.table::<Job>().await.unwrap();
    let local = node.table::<Job>().unwrap();
    let attempts = AtomicU32::new(0);
    let taken = client.transaction(async |tx| {
        let jobs = tx.open(&jobs)?;
        let job = narrow(jobs.query()).first().await?.unwrap();
        assert_eq!(job.id, first);
        if attempts.fetch_add(1, Ordering::SeqCst) == 0 {
            local.add(changed, "note", 1, None).await.unwrap();
        }
        jobs.insert(&Job { note: job.note + 1, ..job }).await
    });
    taken.await.unwrap();
    attempts.load(Ordering::SeqCst)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_remote_first_conflicts_with_its_record_and_not_with_the_next() {
    let (node, client) = served_jobs(100).await;
    let cases: [(Narrow, u64, u64); 6] = [
        (|all| all, 0, 1),
        (|all| all.filter(Job::fields().state.eq(0)), 10, 11),
        (|all| all.filter(Job::fields().state.eq(0)).reverse(), 99, 98),
        (|all| all.filter(Job::fields().due.is_in([2, 3])), 40, 41),
        (|all| all.filter(Job::fields().due.ge(1)).order_by("due"), 20, 21),
        (|all| all.filter(Job::fields().state.eq(0)).filter(Job::fields().due.ge(1)).order_by("due"), 20, 21),
    ];
    for (number, (narrow, first, next)) in cases.into_iter().enumerate() {
        // The leader tracks an index from its first guard on, so that guard fails whatever has changed.
        attempts(&node, &client, narrow, first, next).await;

        assert_eq!(attempts(&node, &client, narrow, first, next).await, 1, "case {number}");
        assert_eq!(attempts(&node, &client, narrow, first, first).await, 2, "case {number}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_finds_a_record_behind_more_records_than_one_request_examines() {
    #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
    #[record(table = "straw", kind = "ordered-set", copy = "ram")]
    struct Straw {
        #[key]
        id: u64,
        is_needle: bool,
    }

    let (node, client) = served_jobs(0).await;
    node.create_table::<Straw>().await.unwrap();
    let straws = (0..=200_010).map(|id| Straw { id, is_needle: id == 0 || id == 200_010 });
    node.table::<Straw>().unwrap().insert_many(straws).await.unwrap();
    let straws = client.table::<Straw>().await.unwrap();
    let needles = || straws.query().filter(Straw::fields().is_needle.eq(true));

    let page = needles().page(None, 10).await.unwrap();
    assert_eq!((page.records.len(), page.next.is_some()), (1, true), "the page ends early");
    assert_eq!(needles().range(1..).first().await, Ok(Some(Straw { id: 200_010, is_needle: true })));
}
