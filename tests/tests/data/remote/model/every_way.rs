//! The same random writes, queries and pages take every way to the records, while the struct and the indexes change.
//! `PROPTEST_CASES=100` runs 100 seeds.

use std::ops::RangeInclusive;

use rand::rngs::StdRng;
use rand::seq::IteratorRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use tabularaft::internal::simulation::{self, Mutation};
use tabularaft::schema::{IndexDef, IndexOn};
use tabularaft::{Node, Record as _, TableName};
use tabularaft_tests::{PATIENCE, retry};

use super::exchange::{Answer, Read, Request, Way};
use super::operations::{Change, Query, Row, Write};
use super::paged::PagedRead;
use super::plain::{Model, is_within, place};
use super::rules::Writer;
use super::trimming::Trim;
use super::versions::{Bag, Kind, OrderedSet, Set};
use super::ways::{Ways, life_of};
use crate::remote::records::builder;

const SEEDS_BY_DEFAULT: u64 = 1;
/// For each state of the struct.
const QUERIES: usize = 8;
const TRIMS: usize = 20;
const PAGED_READS: usize = 2;
/// Far more than the records need.
const PAGES_MAX: usize = 1_000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum StructChange {
    Expand,
    Contract,
}

struct Run {
    ways: Ways,
    model: Model,
    random: StdRng,
    /// The record versions that can use the table.
    versions: RangeInclusive<u8>,
}

impl Run {
    async fn through_all_versions<K: Kind>(&mut self) {
        self.ways.node.create_table::<K::V1>().await.unwrap();
        for _ in 0..TRIMS {
            Trim::any(&mut self.random).check::<K::V1>(&self.ways.node, &mut self.model).await.unwrap();
        }
        self.use_table::<K>().await;

        self.read_in_pages::<K>(Some(StructChange::Expand)).await;
        self.use_table::<K>().await;

        self.read_in_pages::<K>(Some(StructChange::Contract)).await;
        self.use_table::<K>().await;

        self.ways.node.transform::<K::V3>().await.unwrap();
        for index in ["team", "due"] {
            self.ways.node.wait_for_index(&K::V3::TABLE.parse().unwrap(), index, PATIENCE).await.unwrap();
        }
        self.model.migrate();
        self.versions = 3..=3;
        self.read_in_pages::<K>(None).await;
        self.use_table::<K>().await;
    }

    async fn use_table<K: Kind>(&mut self) {
        for _ in 0..QUERIES {
            let mut query = Query::any(&mut self.random);
            let read = match self.random.random_range(0..5) {
                0 => Read::First,
                1 => Read::Count,
                2 => Read::Records { limit: 1_000 },
                _ => Read::Records { limit: self.random.random_range(1..6) },
            };
            if !matches!(read, Read::Records { .. }) {
                query.offset = 0;
            }

            self.ask_every_way::<K>(&query, &read).await;
            if !query.scans_index {
                self.ask_with_other_indexes::<K>(&query, &read).await;
            }
        }
        for _ in 0..PAGED_READS {
            self.read_in_pages::<K>(None).await;
        }
    }

    async fn ask_every_way<K: Kind>(&mut self, query: &Query, read: &Read) {
        for way in Way::ALL {
            self.write_and_read::<K>(way, way.narrowed(query), read.clone()).await;
        }
    }

    /// Asks without some of the declared indexes and with some further indexes, and then restores the declared indexes.
    async fn ask_with_other_indexes<K: Kind>(&mut self, query: &Query, read: &Read) {
        let node = self.ways.node.clone();
        let table = K::V1::TABLE.parse().unwrap();
        let mut dropped = vec![IndexDef::on_field("team"), IndexDef::on_field("due")];
        let mut added = vec![
            IndexDef::on_field("score"),
            compound_index(&["team", "score"]),
            compound_index(&["team", "due", "score"]),
        ];
        dropped.retain(|_| self.random.random());
        added.retain(|_| self.random.random());

        exchange_indexes(&node, &table, &dropped, &added).await;
        self.ask_every_way::<K>(query, read).await;
        exchange_indexes(&node, &table, &added, &dropped).await;
    }

    async fn write_and_read<K: Kind>(&mut self, way: Way, query: Query, read: Read) {
        let version = self.random.random_range(self.versions.clone());
        let writes = (0..self.random.random_range(1..3)).map(|_| self.any_write(way, version)).collect();
        let request = Request { way, version, writes, query, read };
        let (outcomes, answer) = self.ways.ask::<K>(&request).await;

        let version = if way.writes_json() { *self.versions.end() } else { version };
        let writer = Writer { way, version, life: life_of(&self.ways.node) };
        for (write, outcome) in request.writes.iter().zip(outcomes) {
            let expected = self.model.apply(write, writer);
            assert!(outcome.meets(&expected), "{write:?} gave {outcome:?}, not {expected:?}: {request:?}");
        }
        check(&request, &answer, &self.model);
    }

    /// Every way reads a page, then the table changes, and so on.
    async fn read_in_pages<K: Kind>(&mut self, mut change: Option<StructChange>) {
        let query = if change.is_some() { Query::ALL } else { Query::any(&mut self.random) };
        let mut reads = Vec::new();
        for way in Way::ALL {
            let outlasts_contraction = change == Some(StructChange::Contract);
            let version =
                if outlasts_contraction { 2 } else { self.random.random_range(self.versions.clone()) };
            let size = self.random.random_range(1..4) + self.model.rows.len() / 10;
            reads.push(PagedRead::new(way, version, way.narrowed(&query), size));
        }

        for _ in 0..PAGES_MAX {
            for mut read in std::mem::take(&mut reads) {
                let (failure, answer) = self.ways.ask::<K>(&read.request()).await;
                assert_eq!(failure, [], "{read:?}");
                if read.take(answer, &self.model) {
                    reads.push(read);
                }
            }
            if let Some(change) = change.take() {
                self.change_struct::<K>(change).await;
                reads.iter_mut().for_each(|read| read.has_new_struct = true);
            }
            if reads.is_empty() {
                return;
            }
            let way = Way::ALL[self.random.random_range(0..Way::ALL.len())];
            self.write_and_read::<K>(way, Query::ALL, Read::Records { limit: 1_000 }).await;
        }
        panic!("the pages do not end: {reads:?}");
    }

    async fn change_struct<K: Kind>(&mut self, change: StructChange) {
        let node = &self.ways.node;
        self.versions = match change {
            StructChange::Expand => {
                node.create_table::<K::V2>().await.unwrap();
                1..=2
            }
            StructChange::Contract => {
                retry("version 1 is no longer in use", PATIENCE, || node.contract::<K::V2>()).await;
                2..=2
            }
        };
    }

    fn any_write(&mut self, way: Way, version: u8) -> Write {
        let row = Row::any(&mut self.random).in_version(version);
        let stored = self.model.rows.values().choose(&mut self.random).unwrap_or(&row).in_version(version);
        let can_patch = !self.model.is_bag && way != Way::CommandLine;
        match self.random.random_range(0..10) {
            0 => Write::Delete(row.id),
            1 => Write::DeleteObject(stored),
            2 | 3 if can_patch => Write::Patch(row.id, Change::Team(row.team)),
            4 if can_patch && version > 1 => Write::Patch(row.id, Change::Name(row.name)),
            7 if way.offers(&Write::DeleteWhere(row.id)) => {
                Write::UpdateWhere(row.id, Change::Team(row.team))
            }
            // In a bag that gives records which version 1 cannot tell apart.
            5 | 6 => Write::Put(Row { name: row.name, ..stored }),
            _ => Write::Put(row),
        }
    }
}

fn compound_index(fields: &[&str]) -> IndexDef {
    IndexDef::new(fields.join("_"), IndexOn::Fields(fields.iter().map(ToString::to_string).collect()))
}

async fn exchange_indexes(node: &Node, table: &TableName, old: &[IndexDef], new: &[IndexDef]) {
    for index in old {
        node.drop_index(table, &index.name).await.unwrap();
    }
    for index in new {
        node.add_index(table, index.clone()).await.unwrap();
    }
}

fn check(request: &Request, answer: &Answer, model: &Model) {
    let matching = model.shown(request);
    let (rows, limit) = match (answer, &request.read) {
        (Answer::Rows(rows, _), Read::Records { limit }) => (rows, *limit),
        (Answer::Rows(rows, _), Read::First) => (rows, 1),
        (Answer::Count(count), Read::Count) if *count == matching.len() as u64 => return,
        _ => panic!("{request:?} gave {answer:?} of {matching:?}"),
    };

    let place = |row: &Row| place(&request.query, row);
    let mut places: Vec<_> = matching.values().map(place).collect();
    places.sort_unstable();
    let places = places.into_iter().skip(request.query.offset).take(limit);
    assert!(
        rows.iter().map(place).eq(places) && is_within(rows, matching.values()),
        "{request:?} gave {rows:?} of {matching:?}"
    );
}

async fn follows_the_model<K: Kind>(is_bag: bool) {
    let seeds = std::env::var("PROPTEST_CASES").map_or(SEEDS_BY_DEFAULT, |cases| cases.parse().unwrap());
    for seed in 0..seeds {
        println!("seed {seed}");
        let mut run = Run {
            ways: Ways::to(builder("n1").start().await.unwrap()).await,
            model: Model { is_bag, ..Model::default() },
            random: StdRng::seed_from_u64(seed),
            versions: 1..=1,
        };
        Box::pin(run.through_all_versions::<K>()).await;
        run.ways.node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_set_follows_the_model() {
    follows_the_model::<Set>(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ordered_set_follows_the_model() {
    follows_the_model::<OrderedSet>(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bag_follows_the_model() {
    follows_the_model::<Bag>(true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_model_finds_a_step_that_ignores_the_sort_fields() {
    let node = builder("n1").start().await.unwrap();
    node.create_table::<<Set as Kind>::V1>().await.unwrap();
    let mut random = StdRng::seed_from_u64(0);

    // Only for this thread, in which the steps run.
    simulation::begin(0);
    simulation::mutate(Mutation::SortFieldsUnchecked);
    let mut is_found = false;
    for _ in 0..TRIMS {
        is_found |=
            Trim::any(&mut random).check::<<Set as Kind>::V1>(&node, &mut Model::default()).await.is_err();
    }
    simulation::end();

    node.shutdown().await;
    assert!(is_found);
}
