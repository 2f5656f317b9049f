//! A leader whose sequencer is busy for long keeps leading; one whose sequencer hangs gives way.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tabularaft::{Function, TransactionOptions, Update, register_function};
use tabularaft_tests::tables::DiscWord;
use tabularaft_tests::{TestCluster, eventually};

/// Longer than a leader may be stalled.
const LONG: Duration = Duration::from_secs(60);

static HANGS: AtomicBool = AtomicBool::new(true);
static HAS_HUNG: AtomicBool = AtomicBool::new(false);

/// Its first call, which the first leader makes, returns only when the test has ended.
static HANG_ONCE: Function<DiscWord, (), ()> = Function::new("hang_once", |_, ()| {
    let is_first = !HAS_HUNG.swap(true, Ordering::SeqCst);
    while is_first && HANGS.load(Ordering::SeqCst) {
        std::thread::sleep(Duration::from_millis(10));
    }
    Ok(Update::keep(()))
});
register_function!(HANG_ONCE);

static DAWDLE: Function<DiscWord, (), ()> = Function::new("dawdle", |_, ()| {
    std::thread::sleep(Duration::from_millis(100));
    Ok(Update::keep(()))
});
register_function!(DAWDLE);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn a_leader_whose_function_hangs_gives_way_and_is_not_ready() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    let leader = cluster.wait_leader().await;
    let follower = cluster[(leader + 1) % 3].node();

    let words = follower.table::<DiscWord>().unwrap().with_timeout(LONG);
    let called = words.call(&HANG_ONCE, "key", &()).await;
    let was_ready = cluster[leader].node().is_ready();
    HANGS.store(false, Ordering::SeqCst);

    called.unwrap();
    assert!(!was_ready);
    assert_ne!(follower.leader().as_ref(), Some(cluster[leader].name()));
    eventually("the former leader is ready again", LONG, || cluster[leader].node().is_ready()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn a_leader_stays_during_one_long_decision_that_makes_progress() {
    let cluster = TestCluster::builder(3).config(|config| config.election_ms = 2_500).start().await;
    cluster.create::<DiscWord>().await;
    let leader = cluster[cluster.wait_leader().await].node();
    let term = leader.standing().unwrap().term;

    let options = TransactionOptions { attempts_max: None, timeout: Some(LONG) };
    let decided = leader.transaction_with(options, |tx| {
        let words = tx.table::<DiscWord>()?;
        (0..130).try_for_each(|key| words.call(&DAWDLE, key.to_string(), &()))
    });
    decided.await.unwrap();

    assert_eq!(leader.standing().unwrap().term, term);
}
