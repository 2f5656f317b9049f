//! One case: deployments, writes, contractions and restores in a random order, and the checks after each.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};
use tabularaft::schema::{Filter, by_index, field};
use tabularaft::{BackupOptions, Node, NodeConfig, OnExisting, RestoreOptions};
use tempfile::TempDir;

use super::model::{RECORD, Truth, Version, Writer};
use super::program::{Call, Outcome, PROGRAMS, Program, Read, table_name, value};
use crate::sim::random::Random;

const STEPS: usize = 24;
const KEYS: u64 = 2;
const MIGRATED: Version = 3;
const RENAMED: Version = 4;

/// What the table ought to be.
#[derive(Clone, Default)]
struct State {
    records: BTreeMap<u64, Truth>,
    /// The versions that have been deployed since the last contraction.
    live: BTreeSet<Version>,
}

struct Case {
    node: Node,
    random: Random,
    numbers: u64,
    state: State,
    /// The version that has declared the table last.
    declared: Version,
    backup: Option<(TempDir, State)>,
    steps: Vec<String>,
}

pub(super) async fn run(seed: u64) -> Outcome {
    // Many cases share one thread, also on a loaded machine.
    let config = NodeConfig { write_timeout_ms: 600_000, ..NodeConfig::default() };
    let builder = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0");
    let node = builder.config(config).worker_threads(0).start().await?;
    let random = Random::new(seed, "chain");
    let mut case = Case {
        node,
        random,
        numbers: 0,
        state: State::default(),
        declared: 0,
        backup: None,
        steps: Vec::new(),
    };
    let outcome = case.all_steps().await;
    case.node.shutdown().await;
    outcome.map_err(|why| format!("{why}\n  after: {}", case.steps.join("; ")).into())
}

fn program(version: Version) -> &'static dyn Program {
    *PROGRAMS.get(version).expect("there is such a version")
}

impl Case {
    async fn all_steps(&mut self) -> Outcome {
        let fourth = self.random.between(MIGRATED as u64, RENAMED as u64) as Version;
        self.deploy(0).await?;
        for step in 0..STEPS {
            let version = self.any_live();
            let next = self.random.pick(&[0, 1, 1, 1, 2, 2, 2, fourth]).copied().unwrap_or(0);
            match self.random.below(40) {
                roll if roll < 5 || step == 2 => self.deploy(next).await?,
                5 if version != MIGRATED => self.contract(version).await?,
                6 | 7 => self.back_up_or_restore().await?,
                8 if self.random.once_in(10) => self.node.transformed(&table_name()).await?,
                _ => self.write(version).await?,
            }
            let reader = self.any_live();
            self.check(reader)?;
        }
        self.state.live.clone().into_iter().try_for_each(|reader| self.check(reader))
    }

    fn any_live(&mut self) -> Version {
        self.random.pick(&Vec::from_iter(self.state.live.clone())).copied().unwrap_or(0)
    }

    async fn call(&mut self, version: Version, call: Call) -> Outcome {
        let name = format!("{call:?}");
        self.steps.push(format!("{version} {}", name.split('(').next().unwrap_or_default()));
        program(version).call(&self.node, call).await
    }

    async fn deploy(&mut self, version: Version) -> Outcome {
        let live = self.state.live.clone();
        let migrates = version == MIGRATED && !live.contains(&MIGRATED);
        if migrates {
            // As a program does whose boot hook has declared the table.
            let _ = self.call(version, Call::Declare).await;
            self.call(version, Call::Transform).await?;
            self.keep_only(version);
            self.state.records.values_mut().for_each(|record| *record.number(1) *= 100);
        }
        let is_name_in_use =
            version == RENAMED && !live.contains(&RENAMED) && (live.contains(&0) || live.len() > 1);
        let is_too_old = live.first().is_some_and(|oldest| version < *oldest);
        match self.call(version, Call::Declare).await {
            Ok(()) if is_too_old => return Err("a contracted table accepts a former version".into()),
            Err(_) if is_too_old || is_name_in_use => return Ok(()),
            outcome => outcome?,
        }
        self.state.live.insert(version);
        self.declared = version;
        Ok(())
    }

    async fn contract(&mut self, version: Version) -> Outcome {
        self.deploy(version).await?;
        self.call(version, Call::Contract).await?;
        self.keep_only(version);
        Ok(())
    }

    fn keep_only(&mut self, version: Version) {
        self.state.live = [version].into();
        self.state.records.values_mut().for_each(|record| *record = RECORD.contracted(record, version));
    }

    async fn back_up_or_restore(&mut self) -> Outcome {
        let Some((dir, state)) = self.backup.take() else {
            self.steps.push("backup".to_owned());
            let dir = TempDir::new()?;
            self.node.backup(dir.path().join("backup"), &BackupOptions::default()).await?;
            self.backup = Some((dir, self.state.clone()));
            return Ok(());
        };
        self.steps.push("restore".to_owned());
        let options = RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() };
        self.node.restore(dir.path().join("backup"), &options).await?;
        self.state = state;
        self.deploy(self.declared).await
    }

    async fn write(&mut self, version: Version) -> Outcome {
        let id = self.random.below(KEYS);
        let way = self.random.below(6);
        let before = self.state.records.get(&id);
        let mut writer =
            Writer { version, random: &mut self.random, numbers: &mut self.numbers, is_in_doubt: false };
        let mut after = before.cloned().unwrap_or_else(|| writer.make(&RECORD));
        *after.number(0) = id;
        match (before, way) {
            (None, _) => {}
            (_, 0) => *after.number(1) += 1,
            _ => writer.edit(&RECORD, &mut after),
        }
        let is_in_doubt = writer.is_in_doubt;
        let written = RECORD.view(&after, version);
        let call = match (before, way) {
            (Some(_), 0) => Call::Increment(id),
            (Some(_), 1) => Call::UpdateByQuery(id, written),
            (Some(before), 2) => Call::Replace(RECORD.view(before, version), written),
            (_, 3) => Call::InsertInTransaction(written),
            _ => Call::Insert(written),
        };
        match self.call(version, call).await {
            Err(error) if is_in_doubt && error.to_string().contains("#[key]") => return Ok(()),
            outcome => outcome?,
        }
        self.state.records.insert(id, after);
        Ok(())
    }

    /// Reads all records, and those that one random condition or index finds.
    fn check(&mut self, version: Version) -> Outcome {
        let program = program(version);
        let expected: Vec<Json> =
            self.state.records.values().map(|record| program.normal(&RECORD.view(record, version))).collect();
        let found = program.read(&self.node, &Read::Where(Filter::All(Vec::new())))?;
        if found != expected {
            return Err(format!("version {version} reads {}", difference(&found, &expected)).into());
        }
        let Some(sample) = self.random.pick(&expected) else { return Ok(()) };
        let (read, name, holds) = condition(&mut self.random, version, sample);
        let wanted: Vec<&Json> =
            expected.iter().filter(|record| record.get(name).is_some_and(&holds)).collect();
        let found = program.read(&self.node, &read)?;
        if !found.iter().eq(wanted.iter().copied()) {
            return Err(format!(
                "version {version} finds {} of {} records by {name}: {read:?}",
                found.len(),
                wanted.len()
            )
            .into());
        }
        Ok(())
    }
}

fn difference(found: &[Json], expected: &[Json]) -> String {
    let fields =
        |records: &[Json]| Vec::from_iter(records.iter().filter_map(Json::as_object).flat_map(Clone::clone));
    match fields(found).into_iter().zip(fields(expected)).find(|(found, expected)| found != expected) {
        Some(((name, found), (_, expected))) => format!("{name} as {found}, and not as {expected}"),
        None => format!("{} of {} records", found.len(), expected.len()),
    }
}

type Test<'t> = Box<dyn Fn(&Json) -> bool + 't>;

/// A read with a value of the sample, the field that it tests, and what it asks of that field.
fn condition<'s>(random: &mut Random, version: Version, sample: &'s Json) -> (Read, &'s str, Test<'s>) {
    let of = |name: &str| sample.get(name).unwrap_or(&Json::Null);
    let indexed = ["name", "login"].get(version).copied().unwrap_or("note");
    let plans = if version == 0 { ["Free", "Paid", "Gold"] } else { ["Gold", "Free", "Paid"] };
    let rank = move |plan: &Json| plans.iter().position(|name| *plan == json!(name));
    let equal = |name: &'s str| -> Test<'s> { Box::new(move |json| json == of(name)) };
    let lower: Test<'s> = Box::new(move |plan| rank(plan) < rank(of("plan")));
    let names: Vec<&str> = sample.as_object().into_iter().flatten().map(|(name, _)| name.as_str()).collect();
    let name = random.pick(&names).copied().unwrap_or_default();
    match (random.below(10), of(name).get(0)) {
        (0, _) => (Read::IndexValue("who", value(of(indexed))), indexed, equal(indexed)),
        (1, _) => (Read::Where(by_index("who").eq(value(of(indexed)))), indexed, equal(indexed)),
        (2, _) => (Read::IndexBelow("plan", value(of("plan"))), "plan", lower),
        (3, _) => (Read::Where(field("plan").lt(value(of("plan")))), "plan", lower),
        (4..7, Some(item)) => {
            let holds = Box::new(|list: &Json| list.as_array().is_some_and(|items| items.contains(item)));
            (Read::Where(field(name).contains(value(item))), name, holds)
        }
        (7, _) => {
            (Read::Where(field(name).ne(value(of(name)))), name, Box::new(move |json| json != of(name)))
        }
        _ => (Read::Where(field(name).eq(value(of(name)))), name, equal(name)),
    }
}
