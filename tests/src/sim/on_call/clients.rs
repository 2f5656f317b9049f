//! Clients that keep writing at any node, and the ledger of what was acknowledged to them.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use tabularaft::{Node, Record, TableName};

use super::site::Site;
use crate::sim::driver::Simulation;
use crate::sim::network::Host;
use crate::sim::random::Random;
use crate::sim::world::World;
use crate::tables::{DiscWord, RamWord};

const WRITE_EVERY_MS: u64 = 100;

/// The table and the key of each write.
type Writes = BTreeSet<(&'static str, String)>;

pub(super) struct Clients {
    pub(super) are_writing: bool,
    acknowledged: Arc<Mutex<Writes>>,
    random: Random,
}

impl Clients {
    pub(super) fn new(seed: u64) -> Self {
        Self { are_writing: false, acknowledged: Arc::default(), random: Random::new(seed, "clients") }
    }

    pub(super) fn tick(&mut self, world: &World) {
        if !self.are_writing || !world.now_ms().is_multiple_of(WRITE_EVERY_MS) {
            return;
        }

        let table = if self.random.once_in(2) { DiscWord::TABLE } else { RamWord::TABLE };
        let key = format!("{} ms", world.now_ms());
        let acknowledged = Arc::clone(&self.acknowledged);
        self.random.pick(world.machines()).expect("there are machines").spawn(|node| async move {
            if write(&node, table, &key).await.is_ok() {
                acknowledged.lock().insert((table, key));
            }
        });
    }
}

impl Site {
    /// Limit: a recovery loses the writes that no survivor has (failures.md, "A majority of the voters is lost").
    pub(super) fn accept_risk(&mut self, warned: &[TableName]) {
        let surviving: Writes = self.world.nodes().flat_map(|(_, node)| held_by(node)).collect();
        self.clients.acknowledged.lock().retain(|write| {
            surviving.contains(write) || !warned.iter().any(|table| table.as_str() == write.0)
        });
    }

    /// Returns the key if the record was there, which shows that the table has not restarted empty.
    pub(super) fn delete_oldest_ram_record(&mut self, host: Host) -> Result<Option<String>, String> {
        let mut acknowledged = self.clients.acknowledged.lock();
        let in_ram = acknowledged.iter().filter(|(table, _)| *table == RamWord::TABLE);
        // Limit: a restore takes an empty table for a table that has restarted (restore-rules.md, "Restore only what has restarted").
        let leaves_records = in_ram.clone().nth(1).is_some();
        let Some(oldest) = in_ram.min_by_key(|(_, key)| (key.len(), key)).filter(|_| leaves_records).cloned()
        else {
            return Ok(None);
        };
        acknowledged.remove(&oldest);
        drop(acknowledged);

        let key = oldest.1.clone();
        let deleted = self.run(host, "a deletion", |node| async move {
            Ok::<_, tabularaft::Error>(node.table::<RamWord>()?.delete(key.as_str()).await?)
        })?;
        Ok(matches!(deleted, Ok(1)).then_some(oldest.1))
    }

    pub(super) fn check_stays_deleted(&mut self, host: Host, key: &str) -> Result<(), String> {
        self.count("restores beside a table that has survived");
        let held = self.world.machine(host).with_node(held_by).unwrap_or_default();
        match held.contains(&(RamWord::TABLE, key.to_owned())) {
            true => Err(format!("the advised restore has brought back the deleted record {key}")),
            false => Ok(()),
        }
    }

    pub(super) fn check_writes_succeed(&mut self) -> Result<(), String> {
        let host = self.world.leader().ok_or("there is no leader")?;
        self.must(host, "a write to a disc table", |node| async move {
            write(&node, DiscWord::TABLE, "probe").await
        })
    }

    /// Each member takes writes, and has all that was acknowledged.
    pub(super) fn audit(&mut self) -> Result<(), String> {
        if !self.clients.are_writing {
            return Err("the advice has left the clients stopped".to_owned());
        }
        self.wait("all members are ready", Self::are_all_ready)?;

        for host in self.members.clone() {
            let acknowledged = self.clients.acknowledged.lock().clone();
            let held = self.must(host, "the audit", |node| async move {
                write(&node, DiscWord::TABLE, "audit").await.map(|()| held_by(&node))
            })?;
            if let Some((table, key)) = acknowledged.difference(&held).next() {
                return Err(format!("machine {host} lacks the acknowledged write to {table} at {key}"));
            }
        }
        Ok(())
    }
}

async fn write(node: &Node, table: &str, key: &str) -> Result<(), tabularaft::Error> {
    match table {
        DiscWord::TABLE => node.table()?.insert(&DiscWord::new(key, 0)).await?,
        _ => node.table()?.insert(&RamWord::new(key, 0)).await?,
    };
    Ok(())
}

fn held_by(node: &Node) -> Writes {
    let on_disk = records::<DiscWord>(node).into_iter().map(|word| (DiscWord::TABLE, word.key));
    on_disk.chain(records::<RamWord>(node).into_iter().map(|word| (RamWord::TABLE, word.key))).collect()
}

/// None if the node has not loaded the table.
fn records<R: Record>(node: &Node) -> Vec<R> {
    node.table::<R>().and_then(|table| table.iter()?.collect()).unwrap_or_default()
}
