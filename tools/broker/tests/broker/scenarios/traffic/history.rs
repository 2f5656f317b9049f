//! What the clients have seen, and its checker. Each publisher numbers its messages from 0.

use std::collections::BTreeMap;

use super::ledger::Ledger;

pub(super) const PUBLISHERS: usize = 6;
pub(super) const SUBSCRIBERS: usize = 3;

/// The others publish with QoS 1.
pub(super) fn has_qos_2(publisher: usize) -> bool {
    publisher % 2 == 1
}

#[derive(Default)]
pub(crate) struct History {
    /// How many messages of each publisher.
    pub(super) acknowledged: [u64; PUBLISHERS],
    /// The numbers that each subscriber has got from each publisher.
    pub(super) delivered: [[Vec<u64>; PUBLISHERS]; SUBSCRIBERS],
    /// Epoch and "session present" of the connections of each durable client.
    pub(super) connections: BTreeMap<String, Vec<(u64, bool)>>,
    /// The number that was acknowledged for a topic before a client subscribed, and the retained one that it got.
    pub(super) retained_reads: Vec<(u64, Option<u64>)>,
    pub(super) ledger: Ledger,
    /// Why clients have lost their connections, or got none.
    pub(crate) interruptions: Vec<String>,
}

impl History {
    /// No message may be in flight.
    pub(super) fn check(&self) -> Result<(), String> {
        for (subscriber, streams) in self.delivered.iter().enumerate() {
            for (publisher, numbers) in streams.iter().enumerate() {
                check_stream(numbers, self.acknowledged[publisher], has_qos_2(publisher))
                    .map_err(|what| format!("from {publisher} to {subscriber}: {what}"))?;
            }
        }
        for (client, connections) in &self.connections {
            for (&(before, _), &(epoch, is_present)) in connections.iter().zip(&connections[1..]) {
                if epoch <= before {
                    return Err(format!("{client}: epoch {epoch} came after {before}"));
                } else if !is_present {
                    return Err(format!("{client}: the session was gone at epoch {epoch}"));
                }
            }
        }
        match self.retained_reads.iter().find(|(acknowledged, read)| *read < Some(*acknowledged)) {
            Some((acknowledged, read)) => Err(format!("{read:?} was retained after {acknowledged}")),
            None => self.ledger.check(self.acknowledged),
        }
    }

    pub(super) fn summary(&self) -> String {
        let acknowledged: u64 = self.acknowledged.iter().sum();
        let delivered = self.delivered.iter().flatten().flatten().count() as u64;
        let again = delivered - acknowledged * SUBSCRIBERS as u64;
        let (connections, reads) = (self.connections.values().flatten().count(), self.retained_reads.len());
        format!(
            "{acknowledged} messages acknowledged, {delivered} delivered ({again} of QoS 1 again), \
             {connections} durable connections, {reads} retained reads, {}",
            self.ledger.summary()
        )
    }
}

fn check_stream(numbers: &[u64], acknowledged: u64, is_exactly_once: bool) -> Result<(), String> {
    let mut next = 0;
    for &number in numbers {
        if number > next {
            return Err(format!("{number} came in place of {next}"));
        } else if number < next && is_exactly_once {
            return Err(format!("{number} came twice"));
        }
        next = next.max(number + 1);
    }
    if next == acknowledged { Ok(()) } else { Err(format!("{next} of {acknowledged} came")) }
}

#[test]
fn the_checker_allows_repeats_of_qos_1_and_finds_each_violation() {
    let verdict = |damage: fn(&mut History)| {
        let mut history = History { acknowledged: [3; PUBLISHERS], ..History::default() };
        history.delivered.as_flattened_mut().fill(vec![0, 1, 2]);
        history.connections.insert("a".to_owned(), vec![(1, false), (2, true)]);
        history.retained_reads = vec![(1, Some(1)), (1, Some(2))];
        damage(&mut history);
        history.check().err().unwrap_or_default()
    };
    assert_eq!(verdict(|it| it.delivered[2][0].push(1)), "");
    assert_eq!(verdict(|it| it.delivered[2][1].push(1)), "from 1 to 2: 1 came twice");
    assert_eq!(verdict(|it| it.delivered[2][0].swap(1, 2)), "from 0 to 2: 2 came in place of 1");
    assert_eq!(verdict(|it| it.delivered[2][0].truncate(2)), "from 0 to 2: 2 of 3 came");
    assert_eq!(verdict(|it| it.connections.get_mut("a").unwrap().push((2, true))), "a: epoch 2 came after 2");
    assert_eq!(
        verdict(|it| it.connections.get_mut("a").unwrap()[1].1 = false),
        "a: the session was gone at epoch 2"
    );
    assert_eq!(verdict(|it| it.retained_reads.push((2, Some(1)))), "Some(1) was retained after 2");
    assert_eq!(verdict(|it| it.retained_reads.push((0, None))), "None was retained after 0");
}
