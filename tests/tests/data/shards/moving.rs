//! A home and two shards whose moves a test makes itself, one attempt at a time.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;

use tabularaft::{Node, Record, Table, TableName};
use tabularaft_shards::{SLOTS, ShardError, Shards};
use tabularaft_tests::{PATIENCE, retry};

use crate::records::support::record;

record!(Holding(table = "shards.holding", copy = "disc") {
    #[key] key: u8, home: String, name: String, epochs: Vec<u64>, sealed: Vec<u16>, is_importing: bool, decided: u64
});

/// Shard `a` holds all slots, and shard `b` none. No mover runs.
pub(super) struct TwoShards {
    pub(super) home: Node,
    pub(super) a: Node,
    pub(super) b: Node,
    pub(super) shards: Shards,
}

type RunningAttempt<'a> = Pin<Box<dyn Future<Output = Result<(), ShardError>> + 'a>>;

impl TwoShards {
    pub(super) async fn start() -> Self {
        Self::of(diskless().await, diskless().await).await
    }

    pub(super) async fn of(a: Node, b: Node) -> Self {
        // The connections to the shards then run on the test's thread; see `attempt_until`.
        let home = Node::builder("home@localhost").diskless().worker_threads(0).listen("127.0.0.1:0");
        let home = home.start().await.unwrap();
        let client = home.client().with_timeout(PATIENCE);
        let shards = Shards::create(&client, [("a", vec![a.listen_address().to_string()])]).await.unwrap();
        shards.add("b", vec![b.listen_address().to_string()]).await.unwrap();
        Self { home, a, b, shards }
    }

    pub(super) async fn ask_for_all_slots(&self, to: &str) -> Result<(), ShardError> {
        self.shards.move_slots(&Vec::from_iter(0..SLOTS), to).await.map(drop)
    }

    /// Makes attempts until no move is left.
    pub(super) async fn finish_moves(&self) {
        retry("the moves end", PATIENCE, || async {
            self.shards.interfere().await.map_err(|error| error.to_string())?;
            let moves = self.shards.status().await.map_err(|error| error.to_string())?.moves;
            if moves.is_empty() { Ok(()) } else { Err(format!("{} moves are left", moves.len())) }
        })
        .await;
    }

    /// Runs an attempt until the condition holds. The attempt then stands still until the caller awaits it.
    ///
    /// The test's runtime must have one thread. So no answer arrives during a poll, and the condition is checked after each answer.
    pub(super) async fn attempt_until(&self, condition: impl Fn() -> bool) -> RunningAttempt<'_> {
        let mut attempt: RunningAttempt<'_> = Box::pin(self.shards.interfere());
        poll_fn(|context| match condition() {
            true => Poll::Ready(()),
            false => attempt.as_mut().poll(context).map(|end| panic!("the attempt has ended early: {end:?}")),
        })
        .await;
        attempt
    }

    pub(super) fn has_a_sealed(&self) -> bool {
        !self.a.table::<Holding>().unwrap().get(0).unwrap().unwrap().sealed.is_empty()
    }

    /// Lets `b` claim a slot, as a shard does that was restored from an old backup.
    pub(super) async fn let_b_claim(&self, slot: usize) {
        let claim = |holding: &mut Holding| holding.epochs[slot] = 1;
        self.b.table::<Holding>().unwrap().modify(0, claim).await.unwrap();
    }

    /// How many slots `a` and `b` hold.
    pub(super) async fn slots(&self) -> Vec<usize> {
        retry("both shards answer", PATIENCE, || async {
            let status = self.shards.status().await.map_err(|error| error.to_string())?;
            let slots: Option<Vec<_>> = status.shards.iter().map(|shard| shard.slots).collect();
            slots.ok_or_else(|| format!("{status:?}"))
        })
        .await
    }
}

pub(super) async fn diskless() -> Node {
    Node::builder("n@localhost").diskless().listen("127.0.0.1:0").start().await.unwrap()
}

pub(super) fn part_name<R: Record>() -> TableName {
    format!("{}.part", R::TABLE).parse().unwrap()
}

/// A shard's part of a table, past its fence.
pub(super) fn part<R: Record>(shard: &Node) -> Table<R> {
    shard.table_named(&part_name::<R>()).unwrap()
}
