//! Every verb takes every way to every kind of table with every option. Each call begins at a follower that lags, and is
//! repeated with equal bytes. The outcomes, the caller's next read, the versions, the owners and the events follow the model.

use std::time::Duration;

use futures::future::join_all;
use tabularaft::schema::TableOption;
use tabularaft::{NodeName, Record as _};
use tabularaft_tests::TestCluster;

use super::exchange::{Answer, Read, Reply, Request, Way};
use super::observed::Observer;
use super::operations::{Change, Outcome, Query, Row, Seen, Write};
use super::plain::{Model, Options};
use super::rules::Writer;
use super::versions::{
    Bag, Kind, LocalBag, LocalOrderedSet, LocalSet, OrderedSet, OwnedBag, OwnedOrderedSet, OwnedSet, Set,
    Version,
};
use super::ways::{Ways, life_of};

/// How long the follower stays behind after the calls have begun. No result depends on this time.
const LAG: Duration = Duration::from_millis(30);
const TTL_MS: u64 = 3_600_000;

/// What the key holds at the leader when the call begins. The follower still sees a free key as taken, and a taken key as free.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Start {
    Free,
    Equal,
    Different,
}

/// Makes the write for the record that the caller wants, given the state that its key has.
type Verb = fn(Row, Seen) -> Write;

const VERBS: [Verb; 15] = [
    |row, _| Write::Put(row),
    |row, _| Write::PutMany(row),
    |row, _| Write::PutNew(row),
    |row, _| Write::PutExisting(row),
    |row, seen| Write::Swap(seen, row),
    |row, _| Write::Swap(Seen::default(), row),
    |row, _| Write::Replace { expected: row.clone(), row },
    |row, _| Write::Delete(row.id),
    |row, seen| Write::DeleteSeen(seen, row.id),
    |row, _| Write::DeleteObject(row),
    |row, _| Write::Take(row.id),
    |row, _| Write::Patch(row.id, Change::Team(row.team)),
    |row, _| Write::AtLeast(row.id, row.score),
    |row, _| Write::DeleteWhere(row.id),
    |row, _| Write::UpdateWhere(row.id, Change::Team(row.team)),
];

/// One call, with a key of its own, so that the calls of one way can run together.
#[derive(Clone, Copy)]
struct Cell {
    id: u64,
    start: Start,
    verb: Verb,
}

impl Cell {
    fn wanted(&self) -> Row {
        Row { id: self.id, name: Some("ann".to_owned()), team: 1, score: 3, due: None }
    }

    fn different(&self) -> Row {
        Row { team: 2, score: 1, ..self.wanted() }
    }
}

struct Cells {
    cluster: TestCluster,
    leader: Ways,
    follower: Ways,
    model: Model,
    /// The record version of the table. Typed callers have version 1.
    version: u8,
    mismatches: Vec<String>,
}

impl Cells {
    async fn start(is_bag: bool) -> Self {
        let cluster =
            TestCluster::builder(3).diskless().config(|config| config.election_ms = 5_000).start().await;
        cluster.wait_ready().await;
        let leader = cluster.wait_leader().await;

        Self {
            leader: Ways::to(cluster[leader].node().clone()).await,
            follower: Ways::to(cluster[(leader + 1) % 3].node().clone()).await,
            cluster,
            model: Model { is_bag, ..Model::default() },
            version: 1,
            mismatches: Vec::new(),
        }
    }

    async fn try_options<K: Kind, Owned: Kind, Local: Kind>(&mut self) {
        self.cluster.create::<K::V1>().await;
        self.try_ways::<K, K::V1>(Options::Plain).await;

        let table = K::V1::TABLE.parse().unwrap();
        self.leader.node.set_table_option(&table, TableOption::TtlMs(Some(TTL_MS))).await.unwrap();
        self.try_ways::<K, K::V1>(Options::Ttl).await;

        self.cluster.create::<K::V2>().await;
        self.version = 2;
        self.try_ways::<K, K::V2>(Options::Ttl).await;

        self.version = 1;
        self.cluster.create::<Owned::V1>().await;
        self.try_ways::<Owned, Owned::V1>(Options::Owned).await;

        self.cluster.create::<Local::V1>().await;
        self.try_ways::<Local, Local::V1>(Options::LocalContent).await;
    }

    /// `Whole` has all fields of the table.
    async fn try_ways<K: Kind, Whole: Version>(&mut self, options: Options) {
        self.model.options = options;
        let starts = [Start::Free, Start::Equal, Start::Different];
        let pairs = VERBS.into_iter().flat_map(|verb| starts.map(|start| (verb, start)));
        let cells: Vec<_> = pairs.zip(0..).map(|((verb, start), id)| Cell { id, start, verb }).collect();
        let clearing = [Cell { id: 0, start: Start::Different, verb: |_, _| Write::Clear }];

        for way in Way::ALL {
            for cells in [cells.as_slice(), &clearing] {
                let is_offered = |cell: &&Cell| way.offers(&(cell.verb)(cell.wanted(), Seen::default()));
                let offered: Vec<_> = cells.iter().filter(is_offered).copied().collect();
                Box::pin(self.try_cells::<K, Whole>(way, &offered)).await;
            }
        }
    }

    async fn try_cells<K: Kind, Whole: Version>(&mut self, way: Way, cells: &[Cell]) {
        self.leave_follower_behind::<K>(cells).await;
        let mut observer = Observer::<Whole>::begin(self.home(), &self.model).await;
        let requests: Vec<_> = cells.iter().map(|cell| self.request(way, cell, &observer)).collect();

        for round in ["first", "repeated"] {
            let calls = join_all(requests.iter().map(|request| self.follower.ask::<K>(request)));
            let (replies, ()) = tokio::join!(calls, self.let_follower_catch_up());

            let mut found = Vec::new();
            for ((cell, request), reply) in cells.iter().zip(&requests).zip(replies) {
                found.extend(self.check_reply(request, reply).map(|difference| (cell.id, difference)));
            }
            found.extend(observer.differences(self.home(), &self.model).await);

            for (id, difference) in found {
                let call = cells.iter().zip(&requests).find(|(cell, _)| cell.id == id);
                let call = call.map(|(cell, request)| (cell.start, &request.writes));
                let (table, options, version) = (Whole::TABLE, self.model.options, self.version);
                self.mismatches
                    .push(format!("{table} {options:?} v{version} {way:?} {round} {call:?}: {difference}"));
            }
            observer = Observer::begin(self.home(), &self.model).await;
        }
    }

    /// The node that writes the first records, and has them without delay.
    fn home(&self) -> &Ways {
        if self.model.options == Options::LocalContent { &self.follower } else { &self.leader }
    }

    fn link(&self) -> (&NodeName, &NodeName) {
        (self.leader.node.name(), self.follower.node.name())
    }

    async fn leave_follower_behind<K: Kind>(&mut self, cells: &[Cell]) {
        let free = cells.iter().filter(|cell| cell.start == Start::Free);
        let outdated = free.map(|cell| Write::Put(cell.different().in_version(self.version)));
        self.write_at_home::<K>([Write::Clear].into_iter().chain(outdated).collect()).await;
        self.follower.node.linearize().await.unwrap();

        let (leader, follower) = self.link();
        self.cluster.links().block(leader, follower);
        let missed = cells.iter().map(|cell| match cell.start {
            Start::Free => Write::Delete(cell.id),
            Start::Equal => Write::Put(cell.wanted().in_version(self.version)),
            Start::Different => Write::Put(cell.different().in_version(self.version)),
        });
        self.write_at_home::<K>(missed.collect()).await;
    }

    async fn let_follower_catch_up(&self) {
        tokio::time::sleep(LAG).await;
        let (leader, follower) = self.link();
        self.cluster.links().heal(leader, follower);
    }

    async fn write_at_home<K: Kind>(&mut self, writes: Vec<Write>) {
        let writer = Writer { way: Way::Local, version: self.version, life: life_of(&self.home().node) };
        let request = Request {
            way: writer.way,
            version: writer.version,
            writes,
            query: Query::ALL,
            read: Read::Count,
        };
        let (outcomes, _) = self.home().ask::<K>(&request).await;

        assert!(
            outcomes.iter().all(|outcome| matches!(outcome, Outcome::Accepted | Outcome::Number(_))),
            "{outcomes:?}"
        );
        request.writes.iter().for_each(|write| drop(self.model.apply(write, writer)));
    }

    fn request<Whole: Version>(&self, way: Way, cell: &Cell, observer: &Observer<Whole>) -> Request {
        let version = if way.writes_json() { self.version } else { 1 };
        let stamp = self.model.stored(cell.id).map_or(0, |(stamp, _)| stamp);
        let seen = Seen { stamp, version: observer.version_of(cell.id) };

        let writes = vec![(cell.verb)(cell.wanted().in_version(version), seen)];
        Request { way, version, writes, query: Query::of_key(cell.id), read: Read::Records { limit: 10 } }
    }

    /// Applies the request to the model, and returns how the reply differs.
    fn check_reply(&mut self, request: &Request, (outcomes, answer): Reply) -> Option<String> {
        let writer =
            Writer { way: request.way, version: request.version, life: life_of(&self.follower.node) };
        let expected = self.model.apply(&request.writes[0], writer);
        // A client whose stale read leads to a write is refused for that write, whatever the leader's record is.
        let is_forbidden = self.model.options == Options::Owned && request.way.is_client();
        if is_forbidden && outcomes[0] == Outcome::Unsupported {
            return None;
        }
        if !outcomes[0].meets(&expected) {
            return Some(format!("the outcome is {:?}, not {expected:?}", outcomes[0]));
        }

        let mut rows = match answer {
            // No leader is asked about a write that the table never takes.
            Answer::Rows(rows, _) if expected != Outcome::Unsupported => rows,
            _ => return None,
        };
        let mut expected: Vec<_> = self.model.shown(request).into_values().collect();
        rows.sort();
        expected.sort();
        (rows != expected).then(|| format!("the next read finds {rows:?}, not {expected:?}"))
    }
}

async fn cells_follow_the_model<K: Kind, Owned: Kind, Local: Kind>(is_bag: bool) {
    let mut cells = Cells::start(is_bag).await;
    Box::pin(cells.try_options::<K, Owned, Local>()).await;
    assert!(
        cells.mismatches.is_empty(),
        "{} mismatches:\n{}",
        cells.mismatches.len(),
        cells.mismatches.join("\n")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn each_write_to_a_set_follows_the_model() {
    cells_follow_the_model::<Set, OwnedSet, LocalSet>(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_write_to_an_ordered_set_follows_the_model() {
    cells_follow_the_model::<OrderedSet, OwnedOrderedSet, LocalOrderedSet>(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_write_to_a_bag_follows_the_model() {
    cells_follow_the_model::<Bag, OwnedBag, LocalBag>(true).await;
}
