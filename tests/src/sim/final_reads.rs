//! Reads of all tables on every node, at the end of a run.

use std::time::Duration;

use futures::FutureExt as _;
use tabularaft::{Node, Record};

use super::client_log::{ClientLog, Reply, What};
use super::execute::{self, Account, Ticket, Word};
use super::fleet_state::FleetState;
use super::large::Tome;
use super::oracle::Holdings;
use crate::clients::workload::{Count, Event};
use crate::tables::{DiscCount, DiscEvent, DiscOnlyWord, DiscWord, RamCount, RamEvent, RamWord};

/// How long all nodes may take to read.
const READING_MS: u64 = 30_000;
/// The first number of the clients that read at the end; no other client has such numbers.
const FIRST_READER: u64 = 1 << 40;

/// Reads all tables on all nodes; they must hold the same.
///
/// # Errors
///
/// What could not be read, or differs.
pub(super) fn read_all(stage: &mut FleetState) -> Result<Holdings, String> {
    let mut readings = Vec::new();
    for host in 0..stage.world.machines().len() {
        let ledger = stage.ledger.clone();
        let reader = FIRST_READER + host as u64;
        let reading = stage.world.machine(host).spawn(|node| read(node, ledger, reader));
        readings.push((host, reading.ok_or_else(|| format!("machine {host} does not run"))?));
    }
    let all_read = |readings: &[(usize, tokio::task::JoinHandle<_>)]| {
        readings.iter().all(|(_, reading)| reading.is_finished())
    };
    if !stage.world.wait(READING_MS, |_| all_read(&readings)) {
        return Err(format!("the final reads do not end: {}", stage.world.diagnosis()));
    }
    let mut first: Option<Holdings> = None;
    for (host, reading) in readings {
        let read = reading.now_or_never().ok_or("the final reads have not ended")?;
        let holdings = read
            .map_err(|error| error.to_string())?
            .map_err(|why| format!("machine {host} cannot read: {why}"))?;
        let expected = first.get_or_insert_with(|| holdings.clone());
        if *expected != holdings {
            return Err(format!("machine {host} holds {holdings:?}, the first one {expected:?}"));
        }
    }
    first.ok_or_else(|| "there is no machine".to_owned())
}

async fn read(node: Node, ledger: ClientLog, reader: u64) -> Result<Holdings, String> {
    node.wait_for_tables(&[], Duration::from_secs(20)).await.map_err(|error| error.to_string())?;
    let accounts = node.table::<Account>().map_err(|error| error.to_string())?;
    accounts.linearize().await.map_err(|error| error.to_string())?;
    words::<RamWord>(&node, &ledger, reader, "ram_word")?;
    words::<DiscWord>(&node, &ledger, reader, "disc_word")?;
    words::<DiscOnlyWord>(&node, &ledger, reader, "disc_only_word")?;
    let mut holdings = Holdings::default();
    counters::<RamCount>(&node, "ram_count", &mut holdings)?;
    counters::<DiscCount>(&node, "disc_count", &mut holdings)?;
    for tome in all::<Tome>(&node)? {
        holdings.counters.insert(("disc_tome_count", tome.key), tome.value);
    }
    elements::<RamEvent>(&node, "ram_event", &mut holdings)?;
    elements::<DiscEvent>(&node, "disc_event", &mut holdings)?;
    holdings.sets.insert("disc_ticket", tickets(&node)?);
    holdings.versions.extend(versions::<RamEvent>(&node, Event::number)?);
    holdings.versions.extend(versions::<DiscEvent>(&node, Event::number)?);
    holdings.versions.extend(versions::<Ticket>(&node, |ticket| ticket.holder)?);
    for account in all::<Account>(&node)? {
        holdings.balances.insert(account.number, account.balance);
    }
    Ok(holdings)
}

/// The holders of all tickets, whose numbers must have no gap: each was taken after reading the last one.
fn tickets(node: &Node) -> Result<Vec<u64>, String> {
    let tickets = all::<Ticket>(node)?;
    match tickets.iter().zip(1..).find(|(ticket, number)| ticket.number != *number) {
        Some((found, number)) => Err(format!("ticket {} comes where {number} should", found.number)),
        None => Ok(tickets.into_iter().map(|ticket| ticket.holder).collect()),
    }
}

/// Each element with its version. No typed read returns the versions of a bag.
fn versions<R: Record>(node: &Node, element: fn(&R) -> u64) -> Result<Vec<(u64, u64)>, String> {
    let view = node.store_view().ok_or("the node restarts")?;
    let copy = view.table_named(&R::declaration().def.name).ok_or("a table is gone")?;

    let mut versions = Vec::new();
    for stored in copy.rows() {
        let stored = stored.map_err(|error| error.to_string())?;
        let record = R::decode(stored.row().value()).map_err(|error| error.to_string())?;
        versions.push((element(&record), stored.row().version()));
    }
    Ok(versions)
}

fn all<R: Record>(node: &Node) -> Result<Vec<R>, String> {
    let records = node.table::<R>().and_then(|table| table.iter()).map_err(|error| error.to_string())?;
    records.collect::<Result<_, _>>().map_err(|error| error.to_string())
}

/// These reads are checked like any other; this node has applied everything that was acknowledged.
fn words<W: Word>(node: &Node, ledger: &ClientLog, reader: u64, name: &'static str) -> Result<(), String> {
    let table = node.table::<W>().map_err(|error| error.to_string())?;
    for key in 0..super::clients::KEYS {
        let key = format!("k{key}");
        let operation = ledger.begin(reader, name, &key, What::Read);
        let reply = execute::read(&table, &key);
        if let Reply::No(why) = &reply {
            return Err(why.clone());
        }
        ledger.end(operation, reply);
    }
    Ok(())
}

fn counters<C: Count>(node: &Node, name: &'static str, holdings: &mut Holdings) -> Result<(), String> {
    let table = node.table::<C>().map_err(|error| error.to_string())?;
    for key in 0..super::clients::KEYS {
        let key = format!("k{key}");
        let value = table.get(&key).map_err(|error| error.to_string())?.map_or(0, |count| count.value());
        holdings.counters.insert((name, key), value);
    }
    Ok(())
}

fn elements<E: Event>(node: &Node, name: &'static str, holdings: &mut Holdings) -> Result<(), String> {
    let mut elements: Vec<u64> = all::<E>(node)?.iter().map(Event::number).collect();
    elements.sort_unstable();
    holdings.sets.insert(name, elements);
    Ok(())
}
