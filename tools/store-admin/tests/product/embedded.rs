//! A program that embeds three nodes, from their first start to a restored backup.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tabularaft::backup::{BackupOptions, OnExisting, RestoreOptions};
use tabularaft::lifecycle::Reason;
use tabularaft::{
    Boot, CopyMode, CopyModes, Module, Node, NodeBuilder, NodeConfig, ReadError, Record, TxError,
    register_module, schema,
};
use tabularaft_processes::{NodeProcess, PATIENCE, assert_says, on_loopback};

#[derive(Record, Serialize, Deserialize)]
#[record(table = "session", kind = "bag", copy = "ram")]
struct Session {
    #[key]
    user: String,
    device: u8,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "account", copy = "disc")]
struct Account {
    #[key]
    user: String,
    #[index]
    cents: u64,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "payment", kind = "ordered-set", copy = "disc-only")]
struct Payment {
    #[key]
    id: u64,
}

static SKIPS_PAYMENTS: AtomicBool = AtomicBool::new(false);

struct Bank;

impl Module for Bank {
    fn name(&self) -> &'static str {
        "bank"
    }

    fn boot(&self, boot: &mut Boot) -> schema::Result<()> {
        boot.create_table::<Session>()?;
        boot.create_table::<Account>()?;
        boot.create_table::<Payment>()
    }

    fn copy(&self, copy: &mut CopyModes) -> schema::Result<()> {
        if SKIPS_PAYMENTS.load(Ordering::Relaxed) {
            copy.skip_table::<Payment>()?;
        }
        copy.copy_table::<Session>(CopyMode::Ram)?;
        copy.copy_table::<Account>(CopyMode::DiscOnly)
    }
}

register_module!(Bank);

/// A node in this process, at the address and on the data of a node process that does not run.
fn builder(place: &NodeProcess) -> NodeBuilder {
    Node::builder(&place.name).data_dir(&place.data_dir).listen(&place.address).expect_modules(&["bank"])
}

/// Takes 100 cents from Ann's account, if it has them.
async fn pay(node: &Node, id: u64) -> bool {
    let paid = node.transaction(|tx| {
        tx.table::<Payment>()?.insert(&Payment { id })?;
        let accounts = tx.table::<Account>()?;
        let account = accounts.get_for_update("ann")?.ok_or_else(|| TxError::abort("no account"))?;
        let cents = account.cents.checked_sub(100).ok_or_else(|| TxError::abort("no money"))?;
        accounts.insert(&Account { cents, ..account })
    });
    paid.await.inspect_err(|error| assert_says(&error.to_string(), &["no money"])).is_ok()
}

/// Ann's sessions and cents, and the payments.
async fn assert_all_hold(nodes: &[Node], expected: (usize, u64, u64)) {
    for node in nodes {
        node.wait_for_tables(&[], PATIENCE).await.unwrap();
        let accounts = node.table::<Account>().unwrap();
        accounts.linearize().await.unwrap();
        let sessions = node.table::<Session>().unwrap().get_all("ann").unwrap().len();
        let cents = accounts.get("ann").unwrap().unwrap().cents;
        let payments = node.table::<Payment>().unwrap().count().unwrap();
        assert_eq!((sessions, cents, payments), expected, "{}", node.name());
    }
}

fn modes_of_accounts(place: &NodeProcess) -> Vec<CopyMode> {
    let info: tabularaft::admin::TableInfo = place.json("table info account");
    info.copies.iter().map(|copy| copy.mode).collect()
}

async fn join_with_hooks(place: &NodeProcess, peer: &str) -> Node {
    let ran = Arc::new(Mutex::new(Vec::new()));
    let before = Arc::clone(&ran);
    let after = Arc::clone(&ran);
    let hooked = builder(place)
        .prepare("listener", move |reason| {
            before.lock().push(("prepare", reason));
            Box::pin(async { Ok(()) })
        })
        .rebooted("listener", move |reason| {
            after.lock().push(("rebooted", reason));
            Box::pin(async {})
        });
    let node = hooked.start().await.unwrap();
    node.join(peer).await.unwrap();
    assert_eq!(*ran.lock(), [("prepare", Reason::Join), ("rebooted", Reason::Join)]);
    node
}

async fn hooks_apply_to_tables_that_the_cluster_lacks() {
    let without_modules = NodeProcess::launch("a@localhost", &[]);
    let place = NodeProcess::new(0);
    let node = builder(&place).join(&without_modules.address).start().await.unwrap();
    assert_eq!(modes_of_accounts(&place), [CopyMode::Disc, CopyMode::DiscOnly]);
    node.shutdown().await;
}

async fn a_table_that_a_hook_asks_for_counts_as_listed(voter: &Node, peer: &str) {
    let place = NodeProcess::new(4);
    let learner = builder(&place).hold_only([]).join(peer).start().await.unwrap();

    // A rename applies the list at once.
    let session = Session::table_def().name.clone();
    let other = "other".parse().unwrap();
    voter.rename_table(&session, &other).await.unwrap();
    voter.rename_table(&other, &session).await.unwrap();
    learner.table::<Account>().unwrap().linearize().await.unwrap();
    learner.wait_for_tables(&["session"], PATIENCE).await.unwrap();

    assert_eq!(learner.table::<Session>().unwrap().count(), Ok(2));
    assert!(matches!(learner.table::<Payment>().unwrap().count(), Err(ReadError::NoCopy(_))));
    learner.shutdown().await;
}

async fn only_a_learner_skips_a_table(peer: &str) {
    SKIPS_PAYMENTS.store(true, Ordering::Relaxed);
    let place = NodeProcess::new(3);
    let refused = builder(&place).join(peer).start().await.err().unwrap();
    assert_says(&refused.to_string(), &["skips payment", "voter = false"]);
    let config = NodeConfig { voter: false, ..NodeConfig::default() };
    let learner = builder(&place).config(config).join(peer).start().await.unwrap();
    assert_eq!(learner.table::<Account>().unwrap().count().unwrap(), 1);
    assert!(matches!(learner.table::<Payment>().unwrap().count(), Err(ReadError::NoCopy(_))));
    learner.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn typed_tables_go_through_joins_copies_a_restart_and_a_restore() {
    let places = on_loopback(3);
    let first = &places[0];
    let mut nodes = vec![builder(first).start().await.unwrap()];
    for device in [1, 2] {
        nodes[0].table().unwrap().insert(&Session { user: "ann".into(), device }).await.unwrap();
    }
    nodes[0].table().unwrap().insert(&Account { user: "ann".into(), cents: 350 }).await.unwrap();
    assert!(pay(&nodes[0], 0).await);

    nodes.push(builder(&places[1]).join(&first.address).start().await.unwrap());
    nodes.push(join_with_hooks(&places[2], &first.address).await);
    assert_all_hold(&nodes, (2, 250, 1)).await;
    assert_eq!(modes_of_accounts(first), [CopyMode::Disc, CopyMode::DiscOnly, CopyMode::DiscOnly]);
    first.done(&["copy-table", "account", "--to", &places[2].name, "--copy", "ram"]);
    assert_eq!(modes_of_accounts(first), [CopyMode::Disc, CopyMode::DiscOnly, CopyMode::Ram]);
    let backup = first.dir().join("backup");
    nodes[1].backup(&backup, &BackupOptions::default()).await.unwrap();

    let paid = futures::future::join_all(nodes.iter().zip(1..).map(|(node, id)| pay(node, id))).await;
    assert_eq!(paid.iter().filter(|paid| **paid).count(), 2, "the money is spent once");
    assert_all_hold(&nodes, (2, 50, 3)).await;

    futures::future::join_all(nodes.iter().map(Node::shutdown)).await;
    let nodes =
        futures::future::try_join_all(places.iter().map(|place| builder(place).start())).await.unwrap();
    assert_all_hold(&nodes, (0, 50, 3)).await;

    let replace = RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() };
    nodes[2].restore(&backup, &replace).await.unwrap();
    assert_all_hold(&nodes, (2, 250, 1)).await;
    first.done("verify");

    // In this test, and in this order, because all nodes of the process have the same copy hook.
    hooks_apply_to_tables_that_the_cluster_lacks().await;
    a_table_that_a_hook_asks_for_counts_as_listed(&nodes[0], &first.address).await;
    only_a_learner_skips_a_table(&first.address).await;
    futures::future::join_all(nodes.iter().map(Node::shutdown)).await;
}

#[tokio::test]
async fn a_start_names_an_expected_module_that_is_not_linked() {
    let place = NodeProcess::new(0);
    let refused = builder(&place).expect_modules(&["audit"]).start().await.err().unwrap();
    assert_says(&refused.to_string(), &["audit"]);
}
