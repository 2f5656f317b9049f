//! Bulk deletions with an order, an offset and a limit, while another writer changes the chosen records.

use std::sync::Once;

use rand::RngExt as _;
use rand::rngs::StdRng;
use tabularaft::Node;

use super::exchange::Way;
use super::operations::{Query, Row, Write};
use super::plain::{Model, place};
use super::rules::Writer;
use super::typed::filters;
use super::versions::Version;
use super::ways::life_of;

const IDS: u64 = 10;

#[derive(Debug)]
pub(super) struct Trim {
    query: Query,
    limit: Option<usize>,
    /// One record for each key, so that the order is total in a bag too.
    before: Vec<Row>,
    /// Written after the first step.
    concurrent: Vec<Row>,
}

impl Trim {
    pub(super) fn any(random: &mut StdRng) -> Self {
        let mut rows = || Vec::from_iter((0..IDS).map(|id| Row { id, ..Row::any(random) }.in_version(1)));
        let before = rows();
        let mut concurrent = rows();
        concurrent.retain(|_| random.random());

        let query = Query { scans_index: false, ids: None, dues: None, ..Query::any(random) };
        let limit = random.random_bool(0.6).then(|| random.random_range(2..8));
        Self { query, limit, before, concurrent }
    }

    /// Runs on a table of version 1 and on its model, and returns a difference.
    pub(super) async fn check<R: Version>(&self, node: &Node, model: &mut Model) -> Result<(), String> {
        let expected = self.apply_to(model, Writer { way: Way::ALL[0], version: 1, life: life_of(node) });
        let deleted = self.run::<R>(node).await;

        let mut left =
            Vec::from_iter(node.table::<R>().unwrap().iter().unwrap().map(|record| record.unwrap().row()));
        let mut modelled = Vec::from_iter(model.rows.values().cloned());
        left.sort();
        modelled.sort();
        if (deleted, &left) == (expected, &modelled) {
            return Ok(());
        }
        Err(format!("{self:?} deleted {deleted} and left {left:?}, not {expected} and {modelled:?}"))
    }

    async fn run<R: Version>(&self, node: &Node) -> u64 {
        let table = node.table::<R>().unwrap();
        table.clear().await.unwrap();
        table.insert_many(self.before.iter().map(R::of)).await.unwrap();

        let stepwise = table.with_step(1);
        let mut query =
            filters(&self.query).into_iter().fold(stepwise.query(), |query, filter| query.filter(filter));
        query = match self.query.order.split_first() {
            Some((first, further)) => {
                further.iter().fold(query.order_by(first.name()), |query, field| query.then_by(field.name()))
            }
            None => query.in_key_order(),
        };
        query = if self.query.reverse { query.reverse() } else { query };
        query =
            self.limit.into_iter().fold(query.offset(self.query.offset), |query, limit| query.limit(limit));

        let first_step = Once::new();
        let query = query.on_progress(move |_| {
            first_step.call_once(|| {
                let writing = table.insert_many(self.concurrent.iter().map(R::of));
                tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(writing)).unwrap();
            });
        });
        query.delete().await.unwrap()
    }

    /// Returns how many records are deleted.
    fn apply_to(&self, model: &mut Model, writer: Writer) -> u64 {
        model.rows.clear();
        for row in &self.before {
            model.apply(&Write::Put(row.clone()), writer);
        }

        let mut found = Vec::from_iter(model.matching(&self.query, 1).into_values());
        found.sort_by_key(|row| place(&self.query, row));
        let depends_on_places = self.query.offset > 0 || self.limit.is_some();

        let mut deleted = 0;
        for (step, chosen) in
            found.iter().skip(self.query.offset).take(self.limit.unwrap_or(usize::MAX)).enumerate()
        {
            for (stamp, row) in model.matching(&self.query, 1) {
                let is_same = if model.is_bag { row == *chosen } else { row.id == chosen.id };
                if is_same && (!depends_on_places || place(&self.query, &row) == place(&self.query, chosen)) {
                    model.rows.remove(&stamp);
                    deleted += 1;
                }
            }
            for row in self.concurrent.iter().filter(|_| step == 0) {
                model.apply(&Write::Put(row.clone()), writer);
            }
        }
        deleted
    }
}
