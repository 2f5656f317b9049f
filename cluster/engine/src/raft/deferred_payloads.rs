//! Keeps committed entries out of memory while they wait to be applied.
//!
//! openraft reads at least 1,024 entries ahead of the state machine, and an entry may have a megabyte. So openraft gets
//! the entries without their payloads, and the state machine reads each payload from the log when it is due. A stored
//! payload is never empty.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;

use tabularaft_store::log::{LogEntry, RaftLog};

use super::codec;
use super::types::{Entry, EntryPayload, position};

const READ_BYTES_MAX: usize = 1 << 20;
/// The first entries of a range keep this much, which spares a lone write the second read.
const KEPT_BYTES_MAX: usize = 4 << 10;

/// The entries of the range, most of them without their payloads.
pub(super) fn read_ahead(log: &RaftLog, mut range: Range<u64>) -> io::Result<Vec<Entry>> {
    let mut entries = Vec::new();
    let mut bytes = 0;

    while !range.is_empty() {
        let read = log.read(range.clone(), READ_BYTES_MAX).map_err(io::Error::other)?;
        range.start = read.last().map_or(range.end, |last| last.position.index + 1);

        for stored in read {
            bytes += stored.payload.len();
            let mut entry = codec::from_log(stored)?;
            if let EntryPayload::Normal(payload) = &mut entry.payload
                && bytes > KEPT_BYTES_MAX
            {
                payload.0 = bytes::Bytes::new();
            }
            entries.push(entry);
        }
    }
    Ok(entries)
}

/// Gives the entries of one run their payloads back, in the order of the log.
pub(super) struct PayloadReader<'a> {
    log: &'a RaftLog,
    /// The index behind the run.
    end: u64,
    buffered: VecDeque<LogEntry>,
}

impl<'a> PayloadReader<'a> {
    pub(super) fn new(log: &'a RaftLog, end: u64) -> Self {
        Self { log, end, buffered: VecDeque::new() }
    }

    /// Must be called for every entry of the run.
    pub(super) fn complete(&mut self, entry: &mut Entry) -> io::Result<()> {
        let at = position(&entry.log_id);
        let mut stored = self.buffered.pop_front();
        let EntryPayload::Normal(payload) = &mut entry.payload else { return Ok(()) };
        if !payload.0.is_empty() {
            return Ok(());
        }

        if stored.is_none() {
            self.buffered =
                self.log.read(at.index..self.end, READ_BYTES_MAX).map_err(io::Error::other)?.into();
            stored = self.buffered.pop_front();
        }
        let stored = stored.filter(|stored| stored.position == at);
        payload.0 =
            stored.ok_or_else(|| io::Error::other(format!("the committed log entry {at} is gone")))?.payload;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tabularaft_store::Position;
    use tabularaft_store::log::{Durability, LogOptions};

    use super::*;

    fn payload_of(entry: &Entry) -> &[u8] {
        let EntryPayload::Normal(payload) = &entry.payload else { panic!("{entry:?} has no payload") };
        &payload.0
    }

    #[test]
    fn waiting_entries_take_little_memory_and_get_their_own_payloads_back() {
        let log = RaftLog::in_memory(LogOptions::default());
        let payloads: Vec<_> = (0..30).map(|index| vec![index as u8; 1 + index % 3 * 300_000]).collect();
        let stored = (0..).zip(&payloads).map(|(index, payload)| {
            (
                LogEntry { position: Position::new(1, index), payload: payload.clone().into() },
                Durability::Written,
            )
        });
        log.append(stored.collect::<Vec<_>>(), Box::new(drop)).unwrap();

        let mut entries = read_ahead(&log, 0..30).unwrap();
        assert!(entries.iter().map(|entry| payload_of(entry).len()).sum::<usize>() <= KEPT_BYTES_MAX);

        let mut reader = PayloadReader::new(&log, 30);
        entries.iter_mut().for_each(|entry| reader.complete(entry).unwrap());
        assert!(entries.iter().map(payload_of).eq(&payloads));
    }
}
