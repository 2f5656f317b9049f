//! A remote table without its record type: it keeps the table's shape up to date, and sends reads and writes.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::error::ReadError;
use tabularaft_engine::write::{Committed, Durability, Guard, Op, Rejection, Request, not_applicable};
use tabularaft_schema::__private::{Declaration, Fit};
use tabularaft_schema::{TableDef, TableId, TableKind, TableName};
use tabularaft_store::IndexBounds;

use super::attempt::Attempt;
use super::failure::Failure;
use super::link::Link;
use super::message::{Ask, Fence, Found, Opened, Outcome, Read, What};
use super::route::Route;
use super::seen::Seen;
use super::selection::Selection;
use super::shape::Shape;
use super::transaction::RemoteTx;
use crate::admin::protocol::PAGE_RECORDS_MAX;
use crate::data::ddl::record_types::InUse;
use crate::data::ddl::wanted::unmigrated_version;
use crate::data::table::changes::{Checker, checker};
use crate::data::table::requests::unversioned;
use crate::data::table::{Cursor, Page, Placed};
use crate::data::transaction::open;

/// The leader may know a new shape before the node that was asked does.
const STALE_PAUSE: Duration = Duration::from_millis(10);
/// A request with a read token may have 64 KiB.
const TOKEN_KEYS_BYTES_MAX: usize = 62 * 1024;
const KEY_LENGTH_BYTES: usize = 2;

#[derive(Clone)]
pub(super) struct Source {
    pub(super) link: Arc<Link>,
    pub(super) name: TableName,
    /// `None`: the records are used in the table's own shape.
    own: Option<InUse>,
    /// Whether it is a shard's part of a table, which is ordered also if the record type declares a set.
    is_shard: bool,
    /// Its reads join no transaction, because they only route other requests.
    pub(super) is_routing: bool,
    pub(super) fence: Option<Fence>,
    /// The partition key to which a transaction keeps.
    pub(super) within: Option<Bytes>,
    /// Clones share it.
    opened: Arc<Mutex<Arc<Opened>>>,
    pub(super) timeout: Duration,
    pub(super) durability: Durability,
    pub(super) step_records: Option<usize>,
    /// What each write requires.
    pub(super) guards: Vec<Guard>,
    /// The transaction that it is part of, and the shape that it keeps for that.
    pub(super) attempt: Option<(Arc<Attempt>, Arc<Opened>)>,
}

/// What a read has found, in which shape, and in which state.
pub(super) struct Fetched<T> {
    pub(super) found: T,
    pub(super) table: Arc<Opened>,
    pub(super) at: Seen,
}

/// A stored record and its version.
pub(super) type Row = Option<(Bytes, u64)>;

impl Source {
    pub(super) fn open<'a>(
        link: &'a Arc<Link>,
        name: &'a TableName,
        own: Option<&'static Declaration>,
        is_shard: bool,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Self, Failure>> {
        Box::pin(async move {
            let opened = open(link, name, own, is_shard, None, runtime::after(timeout)).await?;
            let own = own.map(|own| match link.member() {
                Some(node) => node.record_types.open(name, own),
                None => Arc::new(own),
            });
            Ok(Self {
                link: Arc::clone(link),
                name: name.clone(),
                own,
                is_shard,
                is_routing: false,
                fence: None,
                within: None,
                step_records: None,
                opened: Arc::new(Mutex::new(opened)),
                timeout,
                durability: Durability::default(),
                guards: Vec::new(),
                attempt: None,
            })
        })
    }

    pub(super) fn opened(&self) -> Arc<Opened> {
        self.attempt
            .as_ref()
            .map_or_else(|| Arc::clone(&self.opened.lock()), |(_, opened)| Arc::clone(opened))
    }

    pub(super) fn deadline(&self) -> Instant {
        self.attempt.as_ref().map_or_else(|| runtime::after(self.timeout), |(attempt, _)| attempt.deadline)
    }

    /// Follows the table into its new shape, or to the table that has its name now.
    pub(super) async fn reopen(&self, deadline: Instant) -> Result<(), Failure> {
        let before = self.opened();
        let opened = open(
            &self.link,
            &self.name,
            self.own.as_deref().copied(),
            self.is_shard,
            Some(&before),
            deadline,
        )
        .await?;
        if opened.known == before.known {
            runtime::sleep(STALE_PAUSE).await;
        }
        *self.opened.lock() = opened;
        Ok(())
    }

    pub(super) fn read(&self, what: What) -> BoxFuture<'_, Result<Fetched<Found>, Failure>> {
        Box::pin(async move {
            if let Some(joined) = self.joined(&what).map_err(Failure::from)? {
                return joined.read(what).await;
            }
            let deadline = self.deadline();
            let attempt = self.attempt.as_ref().map(|(attempt, _)| attempt);
            loop {
                let table = self.opened();
                let written = attempt.map(|attempt| attempt.written(table.known.id, &what));
                let read = Ask::Read(Box::new(Read {
                    table: table.known,
                    what: what.clone(),
                    written,
                    fence: self.fence.clone(),
                }));
                match self.link.ask(&read, deadline).await {
                    Ok((Outcome::Read(found, guards), at)) => {
                        if let Some(attempt) = attempt {
                            attempt.note_reads(guards);
                        }
                        return Ok(Fetched { found: found?, table, at });
                    }
                    Ok(_) => return Err(Failure::unexpected()),
                    // A transaction finds the same at its end, and runs again.
                    Err(Failure::Stale) if attempt.is_none() && runtime::now() < deadline => {
                        self.reopen(deadline).await?
                    }
                    Err(failure) => return Err(failure),
                }
            }
        })
    }

    /// The guards of each write.
    pub(super) fn required(&self) -> Vec<Guard> {
        let fence = self.fence.clone().filter(|_| !simulation::has(Mutation::WritesUnfenced));
        fence
            .map(|Fence { table, key, version }| Guard::Version { table, key, version })
            .into_iter()
            .chain(self.guards.iter().cloned())
            .collect()
    }

    pub(super) fn check_within(&self, key: &[u8]) -> Result<(), Rejection> {
        match self.within.as_ref().is_none_or(|partition| key.starts_with(partition)) {
            true => Ok(()),
            false => Err(not_applicable(
                &self.opened().shape.def,
                "a transaction covers one partition key, and this record has another",
            )),
        }
    }

    pub(super) async fn page(&self, what: What) -> Result<Fetched<Page<Placed>>, Failure> {
        match self.read(what).await? {
            Fetched { found: Found::Page(found), table, at } => Ok(Fetched { found, table, at }),
            _ => Err(Failure::unexpected()),
        }
    }

    /// A page of the records between the bounds.
    pub(super) async fn page_of(
        &self,
        keys: &IndexBounds,
        after: Option<Cursor>,
    ) -> Result<Fetched<Page<Placed>>, Failure> {
        let selection = Selection { keys: keys.clone(), ..Selection::of_stored(self.opened().shape.clone()) };
        self.page(What::Page(selection, after)).await
    }

    pub(super) async fn count(&self, selection: Selection) -> Result<u64, Failure> {
        match self.read(What::Count(selection)).await?.found {
            Found::Count(count) => Ok(count),
            _ => Err(Failure::unexpected()),
        }
    }

    /// The records of the first keys, at least of one.
    pub(super) async fn rows(&self, keys: &[Bytes]) -> Result<Fetched<Vec<Row>>, Failure> {
        keys.iter().try_for_each(|key| self.check_within(key)).map_err(Failure::Rejected)?;
        match self.read(What::Keys(self.first_keys(keys))).await? {
            Fetched { found: Found::Keys(found), table, at } if !found.is_empty() => {
                Ok(Fetched { found, table, at })
            }
            _ => Err(Failure::unexpected()),
        }
    }

    /// The keys of one request: at least one key.
    fn first_keys(&self, keys: &[Bytes]) -> Vec<Bytes> {
        let has_token = matches!(self.link.route, Route::Url { .. });
        let mut first = Vec::new();
        let mut bytes = 0;
        for key in keys.iter().take(PAGE_RECORDS_MAX as usize) {
            bytes += key.len() + KEY_LENGTH_BYTES;
            if has_token && bytes > TOKEN_KEYS_BYTES_MAX && !first.is_empty() {
                break;
            }
            first.push(key.clone());
        }
        first
    }

    /// Sends a request whose records are encoded as the record type encodes them.
    pub(super) fn write<'a>(
        &'a self,
        own: Option<&'a Declaration>,
        request: &'a (dyn Fn(TableId) -> Request + Sync),
    ) -> BoxFuture<'a, Result<Committed, Failure>> {
        Box::pin(async move {
            let deadline = self.deadline();
            loop {
                let table = self.opened();
                open::check_outside_write(&table.shape.def).map_err(Failure::Rejected)?;
                let request = self.complete(own, request(table.known.id), &table);
                match self.link.ask(&Ask::Write { tables: vec![table.known], request }, deadline).await {
                    Ok((Outcome::Written(committed), _)) => return Ok(committed),
                    Ok(_) => return Err(Failure::Unknown("the node's answer does not match it".to_owned())),
                    Err(failure) if failure.is_stale(&[table.known]) && runtime::now() < deadline => {
                        self.reopen(deadline).await?
                    }
                    Err(failure) => return Err(self.in_own_terms(failure)),
                }
            }
        })
    }

    /// With the layout of the record type the leader converts the records, and keeps the fields that the type does not know.
    fn complete(&self, own: Option<&Declaration>, request: Request, table: &Opened) -> Request {
        let layout = &table.shape.layout;
        let mut request =
            request.with_durability(self.durability).with_record_version(table.known.id, table.known.version);
        request.guards.splice(..0, self.required());
        let Some(own) = own else { return request };
        let needs_check = |op: &Op| matches!(op, Op::Update { change, .. } if checker(own, layout, change) != Checker::Table);
        if !layout.encodes_as(&own.layout) || request.ops.iter().any(needs_check) {
            request
                .guards
                .insert(0, Guard::Writes { table: table.known.id, layout: Arc::clone(&own.layout) });
        }
        request
    }
}

impl Source {
    /// This handle in the transaction whose closure has captured the handle. `None` for each other read.
    fn joined(&self, what: &What) -> Result<Option<Self>, ReadError> {
        if self.attempt.is_some() || self.is_routing {
            return Ok(None);
        }
        let opened = self.opened();
        let def = &opened.shape.def;
        let Some(tx) = open::joined_by::<RemoteTx>(def)? else { return Ok(None) };
        // Another partition may lie on the same shard today, and on another one tomorrow.
        if self.is_shard && !tx.partition().is_some_and(|partition| what.is_under(partition)) {
            return Err(open::refuse(def, "a sharded table, outside the transaction's partition"));
        }
        tx.enter(self.clone())
            .map(Some)
            .map_err(|_| open::refuse(def, "the handle of another client or node"))
    }

    /// Refuses the version of a record that the transaction has written.
    pub(super) fn check_unwritten(&self, key: &Bytes) -> Result<(), ReadError> {
        let what = What::Keys(vec![key.clone()]);
        let joined = self.joined(&what)?;
        match &joined.as_ref().unwrap_or(self).attempt {
            Some((attempt, table)) if !attempt.written(table.known.id, &what).is_empty() => {
                Err(ReadError::Refused(unversioned(&table.shape.def)))
            }
            _ => Ok(()),
        }
    }

    /// A unique violation, with the name that the handle's record type gives the index.
    pub(super) fn in_own_terms(&self, failure: Failure) -> Failure {
        let (Failure::Rejected(rejection), Some(own)) = (&failure, &self.own) else { return failure };
        let Shape { def, layout } = &self.opened().shape;
        Failure::Rejected(rejection.clone().in_terms_of(own, def, layout))
    }
}

impl Opened {
    /// Whether the node that decides a change can check its outcome.
    pub(super) fn can_check(&self, checker: Checker) -> bool {
        checker != Checker::Type || self.shape.def.options.local_content
    }
}

async fn open(
    link: &Link,
    name: &TableName,
    own: Option<&Declaration>,
    is_shard: bool,
    before: Option<&Opened>,
    deadline: Instant,
) -> Result<Arc<Opened>, Failure> {
    let ask = Ask::Open { name: name.clone(), known: before.map(|before| before.known) };
    let attempt = || async {
        let (Outcome::Opened(opened), _) = link.ask(&ask, deadline).await? else {
            return Err(Failure::unexpected());
        };
        let Shape { def, layout } = &opened.shape;
        let Some(own) = own else { return Ok(Arc::new(opened)) };
        if let Some(difference) = unmigrated_version(&def.name, layout, &own.layout) {
            return Err(Failure::Definition(def.name.clone(), vec![difference]));
        }
        let kind =
            if is_shard && own.def.kind == TableKind::Set { TableKind::OrderedSet } else { own.def.kind };
        let declared = TableDef { kind, ..own.def.clone() };
        match layout.fit_table(def, &own.layout, &declared) {
            Ok(Fit::Exact | Fit::Converted) => Ok(Arc::new(opened)),
            _ => Err(Failure::Definition(def.name.clone(), layout.differences(def, &own.layout, &declared))),
        }
    };
    match attempt().await {
        // Another program may just have created or expanded it.
        Err(Failure::NoSuchTable(_) | Failure::Definition(..)) => {
            link.ask(&Ask::Linearize, deadline).await?;
            attempt().await
        }
        opened => opened,
    }
}
