//! What the operator knows, and the audit by which the operator compares a cluster with the ledger.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::path::PathBuf;

use tabularaft::schema::CopyMode;
use tabularaft::{Node, ReadError, SubscribeError};
use tempfile::TempDir;

use super::builds::{Build, CENTS, FIRST, LAST_IN_EUROS, NEWEST, VERSION_WITH_ENDS};
use super::clients::Activity;
use super::history::{Found, History, Rules, Stamp};
use super::program::{Cache, Reading, Write, WriteKind, table_name};
use super::site::Site;
use crate::sim::disk::DiskCopy;
use crate::sim::driver::Simulation as _;
use crate::sim::network::Host;

/// How often a read is tried, 50 ms apart, before its build counts as unable to use the table.
const READS_MAX: usize = 8;

/// The index that the operator adds and drops.
pub(super) const STAMP_INDEX: &str = "stamp";

/// What the last audit has seen.
#[derive(Debug, Clone, Default)]
pub(super) struct Seen {
    pub(super) stamps: BTreeMap<u64, Stamp>,
    pub(super) rules: Rules,
    pub(super) record_version: u32,
    pub(super) has_stamp_index: bool,
    /// Whether the table is expanded to the version of the migration by a build without the migration.
    pub(super) lacks_migration: bool,
    pub(super) epoch: u16,
}

#[derive(Clone)]
pub(super) struct Backup {
    pub(super) number: usize,
    pub(super) file: PathBuf,
    pub(super) seen: Seen,
    pub(super) ids: BTreeSet<u64>,
}

/// The disk of a node that a recovery did not use.
pub(super) struct SpareSurvivor {
    pub(super) host: Host,
    pub(super) disk: DiskCopy,
    pub(super) history: History,
    pub(super) seen: Seen,
}

pub(super) struct Operator {
    pub(super) site: Site,
    pub(super) seen: Seen,
    pub(super) highest_epoch: u16,
    pub(super) backups: Vec<Backup>,
    /// Every backup that has succeeded, with the audits before and after the backup.
    pub(super) drilled: Vec<(PathBuf, [Seen; 2])>,
    pub(super) backup_dir: TempDir,
    pub(super) spare: Option<SpareSurvivor>,
    /// Whether a build with the migration was ever started.
    pub(super) has_tried_cents: bool,
    subscriber: Option<Cache>,
}

impl Operator {
    pub(super) fn new(site: Site) -> Self {
        Self {
            site,
            seen: Seen::default(),
            highest_epoch: 0,
            backups: Vec::new(),
            drilled: Vec::new(),
            backup_dir: TempDir::new().expect("a temporary folder can be made"),
            spare: None,
            has_tried_cents: false,
            subscriber: None,
        }
    }

    pub(super) fn count(&self, what: &'static str) {
        self.site.outside.lock().count(what, 1);
    }

    /// Traces a command, and counts it as `kind` if it has succeeded. `None`: its process has died.
    pub(super) fn note_outcome<E: Display>(
        &mut self,
        kind: &'static str,
        what: String,
        outcome: Option<Result<(), E>>,
    ) {
        match outcome {
            Some(Ok(())) => {
                self.count(kind);
                self.site.note(format!("{what}: done"));
            }
            Some(Err(error)) => self.site.note(format!("{what}: {error}")),
            None => self.site.note(format!("{what}: no answer")),
        }
    }

    pub(super) fn set_writing(&self, is_writing: bool) {
        self.site.outside.lock().is_writing = is_writing;
    }

    /// Lets an hour pass, and prepares the ledger for a history that does not continue the present one.
    ///
    /// Two histories of one epoch are ordered by their clocks, and each election of the earlier one costs 17 seconds.
    pub(super) fn leave_history(&mut self) {
        self.site.world.jump(3_600_000);
        let mut outside = self.site.outside.lock();
        outside.is_writing = false;
        // A survivor may not know that these tokens have successors.
        outside.recent_tokens.clear();
    }

    pub(super) fn authorize(&self, rules: Rules) {
        self.site.outside.lock().ledger.history.authorize(rules);
    }

    /// A start loses nothing, unless it migrates the table or adds the field `ends` to a table of this version.
    pub(super) fn authorize_start(&self, build: Build, record_version: u32) {
        let ttl_ms = build.rules.ttl_ms.filter(|_| build.has_cents);
        let by_field = build.rules.by_field && record_version < VERSION_WITH_ENDS;
        self.authorize(Rules { ttl_ms, by_field, ..Rules::NONE });
    }

    /// Restarts a machine with a build, and returns whether the build has started.
    pub(super) fn deploy_on(&mut self, host: Host, build: Build) -> Result<bool, String> {
        self.site.note(format!("machine {host} restarts with {build:?}"));
        self.has_tried_cents |= build.has_cents;
        self.authorize_start(build, self.seen.record_version);
        self.site.restart_with(host, build);
        self.site.await_cluster()?;
        self.has_started(host)
    }

    fn has_started(&mut self, host: Host) -> Result<bool, String> {
        self.site.wait("the application has started", |site| site.activity(host) != Activity::Starting)?;
        let Activity::Refused(why) = self.site.activity(host) else { return Ok(true) };
        self.site.note(format!("machine {host} is refused: {why}"));
        self.count("starts that were refused");
        Ok(false)
    }

    /// Stops the clients, gives each machine a build that can use the table, and checks what each machine reads.
    pub(super) fn audit(&mut self) -> Result<(), String> {
        self.set_writing(false);
        self.site.await_cluster()?;
        self.site.wait("the writes end", |site| {
            site.hosts().all(|host| site.activity(host) != Activity::Writing)
        })?;

        // A migration on one machine may break the builds of the machines before it.
        for _ in self.site.hosts() {
            let mut is_unchanged = true;
            for host in self.site.hosts() {
                is_unchanged &= self.make_usable(host)?;
            }
            if is_unchanged {
                break;
            }
        }

        // The subscriber resumes at the first of them.
        let first = self.site.any_host();
        for host in (first..self.site.hosts().end).chain(0..first) {
            self.audit_at(host)?;
        }
        Ok(())
    }

    /// Returns whether the machine's build could use the table as it was.
    fn make_usable(&mut self, host: Host) -> Result<bool, String> {
        if self.can_use_table(host)? {
            return Ok(true);
        }
        // Each table holds either euros or cents.
        for build in [LAST_IN_EUROS, NEWEST, LAST_IN_EUROS, NEWEST, CENTS, FIRST] {
            if self.deploy_on(host, build)? && self.can_use_table(host)? {
                return Ok(false);
            }
        }
        Err(format!("no build can use the table on machine {host}"))
    }

    pub(super) fn can_use_table(&mut self, host: Host) -> Result<bool, String> {
        Ok(self.has_started(host)? && self.read(host, None)?.is_some())
    }

    /// Reads the table after all earlier writes of this machine. `None` if the build's type does not fit the table.
    fn read(&mut self, host: Host, cache: Option<Cache>) -> Result<Option<(Reading, Seen)>, String> {
        let build = self.site.build(host);
        let mut last_error = None;
        for _ in 0..READS_MAX {
            match self.site.try_run(host, |node| read_all(node, build, cache.clone()))? {
                Some(Ok(read)) => return Ok(Some(read)),
                Some(Err(error)) => last_error = Some(error),
                None => {}
            }
            self.site.pass(50)?;
            self.site.await_cluster()?;
        }

        let why = format!("{build:?} on machine {host} cannot read: {last_error:?}");
        if !matches!(last_error, Some(SubscribeError::Read(ReadError::Definition { .. }))) {
            return Err(why);
        }
        self.site.note(why);
        Ok(None)
    }

    pub(super) fn audit_at(&mut self, host: Host) -> Result<(), String> {
        let build = self.site.build(host);
        let cache = self.subscriber.take();
        let (reading, mut seen) =
            self.read(host, cache)?.ok_or_else(|| format!("machine {host} can no longer read the table"))?;
        if let Some(row) = reading.rows.iter().find(|row| row.amount != build.amount_of(row.stamp)) {
            let wanted = build.amount_of(row.stamp);
            return Err(format!(
                "a migration was skipped or repeated: {build:?} reads {row:?}, and not {wanted}"
            ));
        }
        if let Some(resumed) = reading.resumed.as_ref().filter(|resumed| resumed.stamps != seen.stamps) {
            return Err(format!(
                "a subscriber resumed without an error at {resumed:?}; the table is {seen:?}"
            ));
        }
        self.check_with_ledger(&reading, &seen).map_err(|why| format!("machine {host}: {why}"))?;

        seen.lacks_migration = seen.record_version > LAST_IN_EUROS.version && !build.has_cents;
        self.highest_epoch = self.highest_epoch.max(seen.epoch);
        self.seen = seen;
        self.subscriber = Some(reading.fresh);
        Ok(())
    }

    fn check_with_ledger(&self, reading: &Reading, seen: &Seen) -> Result<(), String> {
        let mut outside = self.site.outside.lock();
        let found = Found {
            stamps: seen.stamps.clone(),
            rules: seen.rules,
            ended: outside.ledger.ended_keys(self.site.world.unix_ms()),
            now_ms: self.site.world.now_ms(),
        };
        let expired = outside.ledger.history.audit(&found)?;
        for row in &reading.rows {
            outside.ledger.note_version(row.key, row.version, row.stamp);
        }

        let present = reading.rows.iter().map(|row| (row.key, row.version)).collect();
        outside.stale_versions = outside.ledger.versions_besides(&present);
        outside.retire_tokens();
        outside.count("records that were checked", reading.rows.len() as u64);
        outside.count("records that expired", expired);
        outside.count("subscribers that resumed", u64::from(reading.resumed.is_some()));
        outside.ledger.violation.take().map_or(Ok(()), Err)
    }
}

async fn read_all(node: Node, build: Build, cache: Option<Cache>) -> Result<(Reading, Seen), SubscribeError> {
    // No record has this key. The write follows all that this node has sent, also those whose outcome is unknown.
    let barrier = Write { kind: WriteKind::Delete, key: 0, stamp: 0, amount: 0, end: None };
    drop(build.program.write(&node, barrier).await);

    let reading = build.program.read(&node, cache).await?;
    let view = node.store_view().ok_or(ReadError::Stopped)?;
    let table = view.schema().table(table_name().as_str()).ok_or(ReadError::NoSuchTable(table_name()))?;
    let layout = view.schema().layout(table);
    let seen = Seen {
        stamps: reading.fresh.stamps.clone(),
        rules: Rules {
            ttl_ms: table.def.options.ttl_ms,
            by_field: layout.expires().is_some(),
            records_max: table.def.options.records_max,
            is_ram: table.def.copy == CopyMode::Ram,
        },
        record_version: layout.version(),
        has_stamp_index: table.def.index(STAMP_INDEX).is_some(),
        lacks_migration: false,
        epoch: reading.fresh.position.recoveries(),
    };
    Ok((reading, seen))
}
