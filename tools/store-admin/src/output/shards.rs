//! The shards and their moves as text.

use tabularaft_shards::{Move, ShardStatus, Status};

use super::columns::Columns;

pub(crate) fn plan(moves: &[Move]) -> String {
    if moves.is_empty() {
        return "no slot has to move\n".to_owned();
    }
    moves.iter().map(|it| one_move(it) + "\n").collect()
}

pub(crate) fn one_move(Move { from, to, slots, .. }: &Move) -> String {
    match slots.as_slice() {
        [slot] => format!("move slot {slot} from {from} to {to}"),
        _ => format!("move {} slots from {from} to {to}", slots.len()),
    }
}

pub(crate) fn status(status: &Status) -> String {
    let mut columns = Columns::new(["SHARD", "SLOTS", "RECORDS", "SEEDS", "NOTE"]).right(&[1, 2]);
    for shard in &status.shards {
        let known = |number: Option<String>| number.unwrap_or_else(|| "-".to_owned());
        columns.row([
            shard.name.clone(),
            known(shard.slots.map(|it| it.to_string())),
            known(shard.problem.is_none().then(|| shard.records.to_string())),
            shard.seeds.join(","),
            note(shard),
        ]);
    }
    let tables: Vec<_> = status.tables.keys().map(String::as_str).collect();
    let mut lines = vec![
        columns.text(),
        format!("tables: {}", if tables.is_empty() { "none".to_owned() } else { tables.join(", ") }),
    ];
    lines.extend(status.moves.first().map(|first| {
        format!(
            "now: {}: {}; {} copied",
            one_move(first),
            step(status),
            super::records(status.records_copied)
        )
    }));
    lines.extend(status.moves.iter().skip(1).map(|later| format!("then: {}", one_move(later))));
    lines.extend(status.faults.iter().map(|fault| format!("problem: {}", super::escaped(fault))));
    lines.join("\n") + "\n"
}

pub(crate) fn step(status: &Status) -> &str {
    status.step.as_deref().unwrap_or("waiting for a mover on a home node")
}

fn note(shard: &ShardStatus) -> String {
    match &shard.problem {
        Some(why) => why.clone(),
        None if shard.sealed > 0 => format!("{} slots are sealed", shard.sealed),
        None if shard.draining && shard.slots == Some(0) => "drained".to_owned(),
        None if shard.draining => "draining".to_owned(),
        None => String::new(),
    }
}
