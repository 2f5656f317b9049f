//! In a transaction's closure, a read through a captured handle is a read through `tx`.

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tabularaft::{Node, ReadError, Record, Table};

use crate::records::support::{node, peer_of, says};

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "account", kind = "ordered-set", copy = "ram")]
struct Account {
    #[key]
    id: u64,
    #[index]
    owner: String,
    balance: u64,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "note", copy = "ram", local_content)]
struct Note {
    #[key]
    id: u64,
}

fn account(id: u64, balance: u64) -> Account {
    Account { id, owner: "ann".into(), balance }
}

async fn accounts_of(node: &Node) -> Table<Account> {
    node.create_table::<Account>().await.unwrap();
    let accounts = node.table::<Account>().unwrap();
    accounts.insert(&account(1, 0)).await.unwrap();
    accounts
}

type Way = fn(&Table<Account>) -> Result<Option<Account>, ReadError>;

/// Each finds the account 1 while the table has no other.
const WAYS: [(&str, Way); 16] = [
    ("get", |table| table.get(1)),
    ("get_many", |table| Ok(table.get_many([1])?.remove(0))),
    ("get_all", |table| Ok(table.get_all(1)?.pop())),
    ("get_with", |table| table.get_with(1, |record| Ok(record.to_record()?))),
    ("first", Table::first),
    ("last", Table::last),
    ("next", |table| table.next(0)),
    ("iter", |table| table.iter()?.next().transpose()),
    ("range", |table| table.range(..=1)?.next_back().transpose()),
    ("page", |table| Ok(table.page(None, 5)?.records.pop())),
    ("collect_with", |table| Ok(table.iter()?.collect_with(1, |record| Ok(record.to_record()?))?.pop())),
    ("index", |table| table.by(Account::indexes().owner).first_of("ann")),
    ("index page", |table| Ok(table.index("owner")?.scan().limit(3).page(None)?.records.pop())),
    ("query", |table| table.query().filter(Account::fields().balance.ge(0)).first()),
    ("query page", |table| Ok(table.query().page(None, 3)?.records.pop())),
    ("par_fold", |table| table.query().par_fold(2, || None, |_, record| Some(record), Option::or)),
];

#[tokio::test]
async fn each_way_to_read_is_checked_at_the_commit() {
    let node = node().await;
    let accounts = accounts_of(&node).await;
    for (name, read) in WAYS {
        accounts.insert(&account(1, 0)).await.unwrap();
        let deposit = || {
            node.transaction(|tx| {
                let balance = read(&accounts)?.unwrap().balance;
                tx.open(&accounts)?.insert(&account(1, balance + 1))
            })
        };
        let committed = join_all((0..8).map(|_| deposit())).await.into_iter().flatten().count();
        assert!(committed > 1, "{name}");
        assert_eq!(accounts.get(1).unwrap().unwrap().balance, committed as u64, "{name}");
    }
}

#[tokio::test]
async fn each_way_to_read_sees_the_own_writes() {
    let node = node().await;
    let accounts = accounts_of(&node).await;
    let peer = peer_of(&node).await;
    let of_peer = peer.table::<Account>().unwrap();
    let checked = node.transaction(|tx| {
        tx.open(&accounts)?.insert(&account(1, 7))?;
        for (name, read) in WAYS {
            assert_eq!(read(&accounts)?, Some(account(1, 7)), "{name}");
            assert_eq!(read(&of_peer)?, Some(account(1, 7)), "{name}");
        }
        assert!(accounts.get_versioned(1).is_err(), "the record gets its version at the commit");

        tx.open(&accounts)?.delete(1)?;
        assert_eq!((accounts.count()?, accounts.bytes()?, accounts.contains(1)?), (0, 0, false));
        Ok(())
    });
    checked.await.unwrap();
}

#[tokio::test]
async fn a_loop_does_not_meet_what_it_writes_and_its_iterator_stays_in_the_closure() {
    let node = node().await;
    let accounts = accounts_of(&node).await;
    accounts.insert_many((2..=40).map(|id| account(id, 0))).await.unwrap();

    let copied = node.transaction(|tx| {
        for found in accounts.iter()? {
            tx.open(&accounts)?.insert(&account(found?.id + 100, 0))?;
        }
        Ok(accounts.iter()?)
    });
    let mut escaped = copied.await.unwrap();
    assert_eq!(accounts.count().unwrap(), 80);
    says(escaped.next().unwrap().unwrap_err(), &["collect the records in the closure"]);
}

#[tokio::test]
async fn a_read_that_cannot_join_fails_the_transaction_even_if_its_error_is_dropped() {
    let (node, other_cluster) = (node().await, node().await);
    let (accounts, foreign) = (accounts_of(&node).await, accounts_of(&other_cluster).await);
    let view = node.view().unwrap();
    let opened = view.table::<Account>().unwrap();
    let early = std::cell::RefCell::new(accounts.iter().unwrap());
    let reads: [&dyn Fn(); 4] = [
        &|| drop(foreign.get(1)),
        &|| drop(opened.get(1)),
        &|| drop(node.view().unwrap().table::<Account>().unwrap().count()),
        &|| drop(early.borrow_mut().next()),
    ];
    for read in reads {
        let outcome = node.transaction(|tx| {
            read();
            tx.open(&accounts)?.delete(1)
        });
        says(outcome.await.unwrap_err(), &["table account", "read the table through `tx`"]);
    }
    assert!(accounts.contains(1).unwrap());
}

#[tokio::test]
async fn local_content_can_be_read_in_a_closure() {
    let node = node().await;
    node.create_table::<Note>().await.unwrap();
    let notes = node.table::<Note>().unwrap();
    notes.insert(&Note { id: 1 }).await.unwrap();
    let both = node.transaction(|_| Ok(notes.contains(1)? && node.view()?.table::<Note>()?.contains(1)?));
    assert!(both.await.unwrap());
}

#[tokio::test]
async fn a_captured_remote_table_joins_its_clients_transaction_and_a_local_table_fails_it() {
    let node = node().await;
    let local = accounts_of(&node).await;
    let client = node.client();
    let remote = client.table::<Account>().await.unwrap();

    let deposit = || {
        client.transaction(async |tx| {
            let balance = remote.get(1).await?.unwrap().balance + 1;
            tx.open(&remote)?.insert(&account(1, balance)).await?;
            assert_eq!(remote.query().records().await?, [account(1, balance)]);
            Ok(())
        })
    };
    let committed = join_all((0..8).map(|_| deposit())).await.into_iter().flatten().count();
    assert!(committed > 1);
    assert_eq!(local.get(1).unwrap().unwrap().balance, committed as u64);

    let mixed = client.transaction(async |tx| {
        drop(local.get(1));
        tx.open(&remote)?.delete(1).await
    });
    says(mixed.await.unwrap_err(), &["read the table through `tx`"]);
    assert!(local.contains(1).unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_through_a_handle_that_the_closure_has_read_fails_the_transaction_and_does_not_happen() {
    let node = node().await;
    let local = accounts_of(&node).await;
    let client = node.client();
    let remote = client.table::<Account>().await.unwrap();

    for is_edit in [false, true] {
        let escaped = client.transaction(async |_| {
            let balance = remote.get(1).await?.unwrap().balance + 1;
            _ = match is_edit {
                true => remote.modify(1, |account| account.balance = balance).await.is_ok(),
                false => remote.insert(&account(1, balance)).await.is_ok(),
            };
            Ok(())
        });
        says(escaped.await.unwrap_err(), &["write the table through `tx`"]);
    }

    let queue = local.no_wait();
    let escaped = node.transaction(|_| {
        _ = queue.insert(&account(1, local.get(1)?.unwrap().balance + 1));
        Ok(())
    });
    says(escaped.await.unwrap_err(), &["write the table through `tx`"]);
    queue.flush().await.unwrap();
    assert_eq!(local.get(1).unwrap(), Some(account(1, 0)));
}
