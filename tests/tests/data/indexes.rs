//! Secondary indexes: added, read, enforced and dropped while a cluster works.

mod large_unique;
mod leaders;
mod readiness;
mod reading;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde::{Deserialize, Serialize};
use tabularaft::admin::AdminClient;
use tabularaft::admin::protocol::{FieldFilter, ReadMode, ScanRequest, TableRef};
use tabularaft::error::IndexReadError;
use tabularaft::schema::{IndexDef, IndexOn, Value, register_index_function};
use tabularaft::{Cursor, Node, ReadError, Record, Rejection, TableError, TableName, WriteError};
use tabularaft_tests::{PATIENCE, TestCluster, retry};

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "user", copy = "ram")]
struct User {
    #[key]
    id: u64,
    mail: String,
    city: Option<String>,
    #[index(each, name = "by_tag")]
    tags: Vec<String>,
}

impl User {
    fn new(id: u64, mail: &str) -> Self {
        Self { id, mail: mail.to_owned(), city: None, tags: Vec::new() }
    }
}

fn domain(user: &User) -> Option<String> {
    user.mail.split_once('@').map(|(_, domain)| domain.to_owned())
}

register_index_function!("mail_domain", domain: fn(&User) -> Option<String>);

/// The same on disk, with indexes that are declared.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "account", kind = "ordered-set", copy = "disc", index(name = "by_half", function = "half"))]
struct Account {
    #[key]
    id: u64,
    #[index(unique)]
    name: String,
    #[index]
    branch: u64,
}

fn half(account: &Account) -> [u64; 1] {
    [account.id / 2]
}

register_index_function!("half", half: fn(&Account) -> [u64; 1]);

fn account(id: u64, name: &str, branch: u64) -> Account {
    Account { id, name: name.to_owned(), branch }
}

fn name(table: &str) -> TableName {
    TableName::new(table).unwrap()
}

fn ids(users: Vec<User>) -> Vec<u64> {
    users.into_iter().map(|user| user.id).collect()
}

fn rejection(error: impl Into<tabularaft::Error>) -> Rejection {
    match error.into() {
        tabularaft::Error::Write(WriteError::Rejected(rejection))
        | tabularaft::Error::Table(TableError::Write(WriteError::Rejected(rejection))) => rejection,
        other => panic!("not rejected: {other}"),
    }
}

/// Checks on every node that the index finds exactly the records with the requested values.
async fn check_cities(cluster: &TestCluster) {
    for node in cluster.handles() {
        node.wait_for_index(&name("user"), "city", PATIENCE).await.unwrap();
        let users = node.table::<User>().unwrap();
        users.linearize().await.unwrap();
        let mut expected: Vec<_> = users.iter().unwrap().map(|user| user.unwrap()).collect();
        expected.sort_by(|a, b| (&a.city, a.id).cmp(&(&b.city, b.id)));
        let found = users.index("city").unwrap().scan().records().unwrap();
        assert_eq!(found.len(), expected.len(), "{}", node.name());
        assert!(found == expected, "{} finds other records", node.name());
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn an_index_is_added_while_four_writers_write_and_no_write_fails() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<User>().await;
    let nodes = cluster.handles();
    let (stop, mut writers) = (Arc::new(AtomicBool::new(false)), Vec::new());
    for writer in 0..4u64 {
        let (users, stop) = (nodes[writer as usize % 3].table::<User>().unwrap(), Arc::clone(&stop));
        writers.push(tokio::spawn(async move {
            let mut number = 0;
            while number < 800 || !stop.load(Ordering::Relaxed) {
                let id = writer + 4 * (number % 600);
                let city = (!number.is_multiple_of(3)).then(|| format!("city {}", number % 7));
                users.insert(&User { city, ..User::new(id, "m@x") }).await.unwrap();
                if number.is_multiple_of(5) {
                    users.delete(id).await.unwrap();
                }
                number += 1;
            }
        }));
    }
    let users = nodes[0].table::<User>().unwrap();
    // Each step has its own deadline, so that the test needs progress and no rate.
    for records in (100..=1_200).step_by(100) {
        retry("there is something to index", PATIENCE, || async {
            if users.count().unwrap() >= records { Ok(()) } else { Err("few records") }
        })
        .await;
    }
    nodes[1].add_index(&name("user"), IndexDef::on_field("city")).await.unwrap();
    stop.store(true, Ordering::Relaxed);
    for writer in writers {
        writer.await.unwrap();
    }
    check_cities(&cluster).await;
    assert!(nodes[2].indexes(&name("user")).unwrap().iter().all(|index| index.active));
    cluster.wait_equal_copies().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn of_three_nodes_that_want_one_value_exactly_one_gets_it() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<Account>().await;
    let nodes = cluster.handles();
    for round in 0..20u64 {
        let wanted = format!("name {round}");
        let attempts = nodes.iter().zip(0..).map(|(node, at)| {
            let (accounts, wanted) = (node.table::<Account>().unwrap(), wanted.clone());
            tokio::spawn(async move { accounts.insert(&account(round * 3 + at, &wanted, 0)).await })
        });
        let mut won = 0;
        for attempt in attempts.collect::<Vec<_>>() {
            match attempt.await.unwrap() {
                Ok(_) => won += 1,
                Err(error) => {
                    let rejected = rejection(error);
                    assert!(matches!(rejected, Rejection::UniqueViolation { .. }), "{rejected}");
                }
            }
        }
        assert_eq!(won, 1, "round {round}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_is_free_again_when_its_record_is_deleted_or_changed() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<Account>().await;
    let node = &cluster.handles()[0];
    let accounts = node.table::<Account>().unwrap();
    accounts.insert(&account(1, "a", 0)).await.unwrap();
    accounts.insert(&account(1, "a", 1)).await.unwrap();
    let taken = rejection(accounts.insert(&account(2, "a", 0)).await.unwrap_err());
    let message =
        r#"table account: the value "a" of the unique index name is taken by the record with key 1"#;
    assert_eq!(taken.to_string(), message);
    accounts.insert(&account(1, "b", 0)).await.unwrap();
    accounts.insert(&account(2, "a", 0)).await.unwrap();
    accounts.delete(1).await.unwrap();
    accounts.insert(&account(3, "b", 0)).await.unwrap();

    // Within one transaction two records may exchange their values.
    node.transaction(|tx| {
        let accounts = tx.table::<Account>()?;
        accounts.insert(&account(2, "b", 0))?;
        accounts.insert(&account(3, "a", 0))?;
        Ok(())
    })
    .await
    .unwrap();
    assert_eq!(accounts.index("name").unwrap().first_of("a").unwrap().unwrap().id, 3);
    let twice = node.transaction(|tx| {
        let accounts = tx.table::<Account>()?;
        accounts.insert(&account(4, "c", 0))?;
        accounts.insert(&account(5, "c", 0))?;
        Ok(())
    });
    assert!(twice.await.unwrap_err().to_string().contains("unique index name"));
    assert_eq!(accounts.count().unwrap(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn duplicates_are_listed_with_their_keys_and_the_index_is_dropped_again() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<User>().await;
    let node = &cluster.handles()[1];
    let users = node.table::<User>().unwrap();
    for id in 0..30 {
        users.insert(&User::new(id, &format!("m{}@x", id % 15))).await.unwrap();
    }
    let unique = IndexDef::on_field("mail").unique();
    let refused = rejection(node.add_index(&name("user"), unique.clone()).await.unwrap_err());
    let Rejection::Duplicates { values, first, .. } = &refused else { panic!("{refused}") };
    assert_eq!((*values, first.len()), (15, 10));
    assert_eq!((first[0].value.as_str(), &first[0].keys[..]), (r#""m0@x""#, &["0".into(), "15".into()][..]));
    assert!(refused.to_string().contains(r#""m0@x" (keys 0, 15); "#), "{refused}");
    assert!(node.indexes(&name("user")).unwrap().iter().all(|index| index.def.name != "mail"));

    for id in 15..30 {
        users.delete(id).await.unwrap();
    }
    node.add_index(&name("user"), unique).await.unwrap();
    let taken = rejection(users.insert(&User::new(99, "m3@x")).await.unwrap_err());
    assert!(matches!(taken, Rejection::UniqueViolation { .. }), "{taken}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_that_cannot_be_is_refused_with_the_reason() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<User>().await;
    let node = &cluster.handles()[0];
    let refused = async |index: IndexDef| {
        let error = node.add_index(&name("user"), index).await.unwrap_err();
        error.to_string()
    };
    let missing = refused(IndexDef::on_field("shoe")).await;
    assert!(missing.contains("the field `shoe`, which does not exist; fields are id, mail, city, tags"));
    let list = refused(IndexDef::on_field("tags")).await;
    assert!(list.contains("lists and maps cannot be keys"), "{list}");
    let function = refused(IndexDef::new("i", IndexOn::Function("nowhere".into()))).await;
    assert!(function.contains("`nowhere`, which is not linked into this program"), "{function}");
    let other = refused(IndexDef::new("by_tag", IndexOn::Field("mail".into()))).await;
    assert!(other.contains("drop it"), "{other}");
    let no_table = node.add_index(&name("nothing"), IndexDef::on_field("id")).await.unwrap_err();
    assert!(no_table.to_string().starts_with("there is no table nothing;"), "{no_table}");
    let users = node.table::<User>().unwrap();
    let absent = users.index("city").err().unwrap();
    assert_eq!(absent.to_string(), "table user has no secondary index city; it has by_tag");
    let mistyped = users.index("by_tag").unwrap().get(7).unwrap_err();
    assert!(matches!(mistyped, ReadError::Index(IndexReadError::Value { .. })), "{mistyped}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dropped_index_is_gone_on_every_node_and_a_program_that_does_not_know_an_index_still_works() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<User>().await;
    let nodes = cluster.handles();
    nodes[0].table::<User>().unwrap().insert(&User::new(1, "a@b")).await.unwrap();
    nodes[0].add_index(&name("user"), IndexDef::on_field("city")).await.unwrap();
    nodes[0].create_table::<User>().await.unwrap();
    assert_eq!(nodes[2].table::<User>().unwrap().count().unwrap(), 1);
    let at = nodes[1].drop_index(&name("user"), "city").await.unwrap();
    cluster.wait_applied(at.0, PATIENCE).await;
    for node in &nodes {
        let absent = node.table::<User>().unwrap().index("city").err().unwrap();
        assert!(matches!(absent, ReadError::Index(IndexReadError::NoSuchIndex { .. })));
    }
    assert!(nodes[0].drop_index(&name("user"), "city").await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn a_node_that_restarts_or_joins_builds_its_indexes_before_it_reads_through_them() {
    let mut cluster = TestCluster::start(3).await;
    cluster.create::<User>().await;
    cluster.create::<Account>().await;
    let node = cluster.handles()[0].clone();
    for id in 0..1_500 {
        let city = Some(format!("city {}", id % 9));
        node.table::<User>().unwrap().insert(&User { city, ..User::new(id, "m@x") }).await.unwrap();
        node.table::<Account>().unwrap().insert(&account(id, &id.to_string(), id % 10)).await.unwrap();
    }
    node.add_index(&name("user"), IndexDef::on_field("city")).await.unwrap();
    cluster.kill(2).await;
    node.table::<Account>().unwrap().insert(&account(9_000, "late", 3)).await.unwrap();
    cluster.restart(2).await;
    let late = cluster.add("n4@localhost");
    cluster.start_joining(late, 0).await.unwrap();
    cluster.wait_ready().await;
    check_cities(&cluster).await;
    for node in cluster.handles() {
        for index in ["name", "branch", "by_half"] {
            node.wait_for_index(&name("account"), index, PATIENCE).await.unwrap();
        }
        let accounts = node.table::<Account>().unwrap();
        accounts.linearize().await.unwrap();
        assert_eq!(accounts.index("branch").unwrap().count(3).unwrap(), 151, "{}", node.name());
        assert_eq!(accounts.index("name").unwrap().first_of("late").unwrap().unwrap().id, 9_000);
        let halved = accounts.index("by_half").unwrap().get(600).unwrap();
        assert_eq!(halved.iter().map(|account| account.id).collect::<Vec<_>>(), [1_200, 1_201]);
    }
}
