//! How the operator runs commands, and the audit by which the operator compares the shards with the ledger.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use tabularaft::Node;
use tabularaft_shards::{SLOTS, ShardError, Shards};

use super::archive::Archive;
use super::callers::{Caller, open};
use super::inspection::rules_of;
use super::ledger::{OWNERS, Place, Table};
use super::ownership::Name;
use super::records::{DECLARED_RULES, Item, Mark, declare, read_all};
use super::site::{OUTSIDE, Site, machines_of};
use crate::sim::driver::Simulation as _;
use crate::sim::random::Random;
use crate::sim::restores::history::{Found, Rules, Stamp};

/// How long a command waits for a shard.
pub(super) const TIMEOUT: Duration = Duration::from_millis(600);
/// How often a command is repeated while its error says that a repetition may succeed.
const REPETITIONS_MAX: usize = 10;
const INTERRUPTED_WITHIN_MS: u64 = 150;
/// The first owner's marks fill several of the mover's pages.
const MARKS_OF_FIRST_OWNER: usize = 64;
const CALLERS_PAUSES_MS: [u64; 3] = [50, 50, 600];

pub(super) struct Operator {
    /// `None` until the shards are created.
    handle: Option<Shards>,
    pub(super) site: Site,
    /// The shards that the operator has created or added.
    pub(super) shards: Vec<Name>,
    /// The version of the structs that the operator has deployed.
    pub(super) version: u32,
    pub(super) session_rules: Rules,
    pub(super) archive: Archive,
}

impl Operator {
    pub(super) fn new(site: Site) -> Self {
        let archive = Archive::new();
        Self {
            handle: None,
            site,
            shards: vec!["a", "b"],
            version: 1,
            session_rules: DECLARED_RULES,
            archive,
        }
    }

    /// Founds the clusters, of which `trio` has three voters, creates the shards, and starts the callers.
    pub(super) fn begin(&mut self, trio: Option<Name>) -> Result<(), String> {
        let mut first_hosts = vec![OUTSIDE];
        self.site.start(OUTSIDE, None);
        for name in self.cluster_names() {
            let first = machines_of(name).start;
            self.site.start(first, None);
            self.site.enlist(name, vec![first], None);
            first_hosts.push(first);
        }
        self.site.await_ready(&first_hosts, 1)?;
        if let Some(name) = trio {
            self.grow(name)?;
        }

        let home_seeds = self.site.seeds(self.site.home);
        let shards: Vec<_> = self.shards.iter().map(|name| (*name, self.site.seeds(name))).collect();
        self.insist_outside("create the shards", move |node| {
            let (home_seeds, shards) = (home_seeds.clone(), shards.clone());
            async move { Shards::create(&node.client().beside(&home_seeds, None)?, shards).await.map(drop) }
        })?;
        self.open_home()?;
        self.insist("create the tables", |shards| declare(shards, 1))?;
        self.insert_marks()?;
        self.write_to_each_owner()?;
        self.start_callers();
        Ok(())
    }

    fn grow(&mut self, name: Name) -> Result<(), String> {
        let machines = machines_of(name);
        for host in machines.clone().skip(1) {
            self.site.start(host, Some(machines.start));
            self.site.wait("a node joins", |site| site.view_at(host).is_some())?;
        }
        let hosts = Vec::from_iter(machines);
        self.site.await_ready(&hosts, hosts.len())?;
        self.site.enlist(name, hosts, None);
        Ok(())
    }

    fn start_callers(&mut self) {
        for pause_ms_max in CALLERS_PAUSES_MS {
            let caller = Caller {
                outside: Arc::clone(&self.site.outside),
                clock: self.site.world.clock(),
                random: Random::new(self.site.random.below(u64::MAX), "caller"),
                pause_ms_max,
            };
            drop(self.site.world.machine(OUTSIDE).spawn(|node| caller.run(node)));
        }
    }

    /// The shards and the home.
    pub(super) fn cluster_names(&self) -> Vec<Name> {
        let mut names = self.shards.clone();
        if !names.contains(&self.site.home) {
            names.push(self.site.home);
        }
        names
    }

    pub(super) fn any_shard(&mut self) -> Name {
        self.site.random.pick(&self.shards).expect("there are shards")
    }

    pub(super) fn count(&self, what: &'static str) {
        self.site.outside.lock().count(what, 1);
    }

    /// Connects to the cluster that is the home now, and tells the callers its addresses.
    pub(super) fn open_home(&mut self) -> Result<(), String> {
        let seeds = self.site.seeds(self.site.home);
        self.handle = Some(self.open(seeds.clone())?);

        let mut outside = self.site.outside.lock();
        outside.home_seeds = seeds;
        outside.homes += 1;
        Ok(())
    }

    pub(super) fn open(&mut self, seeds: Vec<String>) -> Result<Shards, String> {
        self.insist_outside("connect to a home", move |node| open(node, seeds.clone(), TIMEOUT))
    }

    pub(super) fn outside_node(&mut self) -> Result<Node, String> {
        self.site.world.machine(OUTSIDE).node().cloned().ok_or_else(|| "the operator has no node".to_owned())
    }

    pub(super) fn handle(&self) -> Shards {
        self.handle.clone().expect("the shards have been created")
    }

    /// Runs a command that may be refused, and returns whether the command has succeeded.
    pub(super) fn attempt<T: Send + 'static>(
        &mut self,
        what: &str,
        command: impl Future<Output = Result<T, ShardError>> + Send + 'static,
    ) -> Result<bool, String> {
        let outcome = self.site.run(OUTSIDE, what, |_| command.boxed())?;
        self.note_outcome(what, outcome.as_ref().err());
        Ok(outcome.is_ok())
    }

    /// Runs a command at the home that must succeed.
    pub(super) fn insist<T, F>(&mut self, what: &str, command: impl Fn(Shards) -> F) -> Result<T, String>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, ShardError>> + Send + 'static,
    {
        let shards = self.handle();
        self.insist_outside(what, move |_| command(shards.clone()))
    }

    /// As [`insist`](Self::insist), but a first call is often interrupted.
    pub(super) fn interrupt_and_insist<T, F>(
        &mut self,
        what: &str,
        command: impl Fn(Shards) -> F,
    ) -> Result<T, String>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, ShardError>> + Send + 'static,
    {
        self.maybe_interrupt(what, command(self.handle()).map(drop).boxed())?;
        self.insist(what, command)
    }

    /// Sometimes begins a command, and at any of its steps drops the command, or lets a link or a disk fail.
    pub(super) fn maybe_interrupt(
        &mut self,
        what: &str,
        command: BoxFuture<'static, ()>,
    ) -> Result<(), String> {
        if !self.site.random.once_in(3) {
            return self.maybe_run_disturbed(what, command);
        }
        let limit = Duration::from_millis(self.site.random.between(1, INTERRUPTED_WITHIN_MS));
        let ended = self.site.run(OUTSIDE, what, |_| tokio::time::timeout(limit, command))?;
        self.site.note(format!("{what}: a first call has ended: {}", ended.is_ok()));
        self.site.outside.lock().count("interrupted commands", u64::from(ended.is_err()));
        Ok(())
    }

    fn maybe_run_disturbed(&mut self, what: &str, command: BoxFuture<'static, ()>) -> Result<(), String> {
        if !self.site.maybe_disturb(INTERRUPTED_WITHIN_MS) {
            return Ok(());
        }

        self.site.run(OUTSIDE, what, |_| command)?;
        self.site.note(format!("{what}: a disturbed call has ended"));
        self.site.await_calm()
    }

    pub(super) fn insist_outside<T, F>(
        &mut self,
        what: &str,
        command: impl Fn(Node) -> F,
    ) -> Result<T, String>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, ShardError>> + Send + 'static,
    {
        let mut repetitions = 0;
        loop {
            let outcome = self.site.run(OUTSIDE, what, |node| command(node).boxed())?;
            self.note_outcome(what, outcome.as_ref().err());
            match outcome {
                Err(error) if error.is_retryable() && repetitions < REPETITIONS_MAX => repetitions += 1,
                outcome => return outcome.map_err(|error| format!("{what}: {error}")),
            }
            self.site.pass(100)?;
        }
    }

    fn note_outcome(&mut self, what: &str, error: Option<&ShardError>) {
        self.site.note(format!("{what}: {}", error.map_or("done".to_owned(), ShardError::to_string)));
    }

    fn insert_marks(&mut self) -> Result<(), String> {
        let owners = std::iter::repeat_n(0, MARKS_OF_FIRST_OWNER).chain((1..OWNERS).flat_map(|it| [it, it]));
        self.insert(Table::Mark, owners.collect())
    }

    /// Shows that every shard takes writes.
    pub(super) fn write_to_each_owner(&mut self) -> Result<(), String> {
        self.insert(Table::Item, (0..OWNERS).collect())
    }

    fn insert(&mut self, table: Table, owners: Vec<u64>) -> Result<(), String> {
        let now_ms = self.site.world.now_ms();
        let announce = |owner| self.site.outside.lock().announce_insert(table, owner, 0, now_ms);
        let writes: Vec<_> = owners.into_iter().map(announce).collect();
        self.insist("write to each owner", |shards| insert(shards, table, writes.clone()))?;

        let now_ms = self.site.world.now_ms();
        writes.iter().for_each(|(stamp, _)| self.site.outside.lock().ledger.acknowledge(*stamp, now_ms));
        Ok(())
    }

    pub(super) fn await_moves(&mut self) -> Result<(), String> {
        let Err(why) = self.site.wait("the moves end", |site| site.catalog.is_idle()) else { return Ok(()) };
        if self.site.ownership.served().is_err() {
            return Err(why);
        }
        let status = self.insist("status", |shards| async move { shards.status().await })?;
        Err(format!("{why}: the mover is {:?}, and reports {:?}", status.step, status.problem))
    }

    /// Requires that the shards are sound, by the oracle and by their own account.
    pub(super) fn audit(&mut self) -> Result<(), String> {
        self.audit_records()?;
        let served = self.site.ownership.served()?.len();
        if served != usize::from(SLOTS) {
            return Err(format!("only {served} slots are served"));
        }

        let faults = self.insist("verify", |shards| async move {
            let (verified, status) = futures::join!(shards.verify(), shards.status());
            Ok([verified?, status?.faults].concat())
        })?;
        if faults.is_empty() { Ok(()) } else { Err(format!("the way out has left faults: {faults:?}")) }
    }

    /// Lets the moves end, stops the callers, and checks all records.
    pub(super) fn audit_records(&mut self) -> Result<(), String> {
        self.await_moves()?;
        self.site.outside.lock().is_writing = false;
        self.site.wait("the writes end", |site| !site.outside.lock().ledger.has_pending_writes())?;

        let has_sessions = self.site.outside.lock().has_sessions;
        let mut records = BTreeMap::new();
        for (place, stamp) in self.insist("read all", |shards| read_all(shards, has_sessions))? {
            if records.insert(place, stamp).is_some() {
                return Err(format!("a scan has returned {place:?} twice"));
            }
        }
        for owner in 0..OWNERS {
            Table::ALL.into_iter().try_for_each(|table| self.check(owner, table, &records))?;
        }

        self.site.clusters.values_mut().for_each(|cluster| cluster.origin = None);
        let mut outside = self.site.outside.lock();
        outside.count("records that were checked", records.len() as u64);
        outside.is_writing = true;
        Ok(())
    }

    fn check(&self, owner: u64, table: Table, records: &BTreeMap<Place, Stamp>) -> Result<(), String> {
        let server = self.site.ownership.server(owner).ok_or(format!("no shard serves owner {owner}"))?;
        let view = self.site.view(server.name).ok_or(format!("shard {} does not run", server.name))?;
        let own = records.iter().filter(|(place, _)| (place.owner, place.table) == (owner, table));

        let mut outside = self.site.outside.lock();
        let found = Found {
            stamps: own.map(|(place, stamp)| (place.number, *stamp)).collect(),
            rules: rules_of(&view, table).unwrap_or_default(),
            ended: outside.ledger.ended(owner, table, self.site.world.unix_ms()),
            now_ms: self.site.world.now_ms(),
        };
        let expired = outside.ledger.audit(owner, table, &found)?;
        outside.count("records that expired", expired);
        Ok(())
    }
}

async fn insert(shards: Shards, table: Table, writes: Vec<(Stamp, Place)>) -> Result<u64, ShardError> {
    let writes = writes.into_iter();
    if table == Table::Mark {
        let marks: Vec<_> = writes.map(|(_, Place { owner, number, .. })| Mark { owner, number }).collect();
        return Ok(shards.table::<Mark>().await?.insert_many(marks).await?);
    }
    let items: Vec<_> =
        writes.map(|(stamp, Place { owner, number, .. })| Item { owner, number, stamp }).collect();
    Ok(shards.table::<Item>().await?.insert_many(items).await?)
}
