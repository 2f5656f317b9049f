//! Callers that overwrite records in the background while the cluster has faults, so they count their failures.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use compare_lines::content::{key, value};
use compare_lines::{Failure, Line};
use hdrhistogram::Histogram;
use parking_lot::Mutex;
use rand::RngExt;
use tabularaft::{Node, Record, Table, WriteError};
use tokio::task::JoinSet;

use crate::orders::Order;
use crate::records::Item;

/// Latencies are recorded with a precision of 1 %, up to a minute.
const DIGITS: u8 = 2;
const LONGEST_MICROS: u64 = 60_000_000;
/// A histogram is some 20 KiB, which would be most of the memory of a node with many callers.
const CALLERS_PER_HISTOGRAM: usize = 64;

pub(super) struct Writers {
    stop: Arc<AtomicBool>,
    gap: Arc<Gap>,
    seen: Vec<Arc<Mutex<Seen>>>,
    count_from: Instant,
    tasks: JoinSet<()>,
}

/// The longest time between two acknowledgements to any callers.
struct Gap(Mutex<(Instant, Duration)>);

impl Gap {
    fn new() -> Self {
        Self(Mutex::new((Instant::now(), Duration::ZERO)))
    }

    /// Records an acknowledgement, or the end; returns the longest time so far.
    fn note(&self) -> Duration {
        let mut guard = self.0.lock();
        let (last, longest) = &mut *guard;
        let now = Instant::now();
        *longest = (*longest).max(now.duration_since(*last));
        *last = now;
        *longest
    }
}

/// The figures of some callers, or of all.
struct Seen {
    micros: Histogram<u64>,
    failed: u64,
    overloaded: u64,
}

impl Seen {
    fn nothing() -> Result<Self, Failure> {
        let micros = Histogram::new_with_bounds(1, LONGEST_MICROS, DIGITS)?;
        Ok(Self { micros, failed: 0, overloaded: 0 })
    }

    fn note(&mut self, took: Duration, written: Result<u64, WriteError>) {
        match written {
            Ok(_) => self.micros.saturating_record(took.as_micros() as u64),
            Err(error) => {
                self.failed += 1;
                self.overloaded += u64::from(matches!(error, WriteError::Overloaded { .. }));
            }
        }
    }
}

impl Writers {
    pub(super) fn begin(node: &Node, command: &Line) -> Result<Self, Failure> {
        match command.text("table")? {
            "order" => Self::begin_on(&node.table()?, command, Order::new),
            _ => Self::begin_on(&node.table()?, command, |number, stamp| Item {
                key: key(number),
                value: value(number, stamp),
            }),
        }
    }

    fn begin_on<R: Record>(
        table: &Table<R>,
        command: &Line,
        make: fn(u64, u64) -> R,
    ) -> Result<Self, Failure> {
        let callers: usize = command.number("callers")?;
        let stop = Arc::new(AtomicBool::new(false));
        let count_from = Instant::now() + Duration::from_secs_f64(command.number("warm-up")?);
        let gap = Arc::new(Gap::new());
        let mut tasks = JoinSet::new();
        let mut all_seen = Vec::new();
        for caller in 0..callers {
            if caller % CALLERS_PER_HISTOGRAM == 0 {
                all_seen.push(Arc::new(Mutex::new(Seen::nothing()?)));
            }
            let writer = Writer {
                table: table.clone(),
                make,
                records: command.number("records")?,
                pause: Duration::from_millis(command.number_or("pause-ms", 0)?),
                count_from,
                gap: Arc::clone(&gap),
                seen: all_seen.last().map(Arc::clone).ok_or("no histogram")?,
            };
            tasks.spawn(writer.write_until(Arc::clone(&stop)));
        }
        Ok(Self { stop, gap, seen: all_seen, count_from, tasks })
    }

    pub(super) async fn end(mut self) -> Result<Line, Failure> {
        self.stop.store(true, Ordering::Relaxed);
        let seconds = self.count_from.elapsed().as_secs_f64();
        let longest_gap_micros = self.gap.note().as_micros() as u64;
        while let Some(ended) = self.tasks.join_next().await {
            ended?;
        }
        let mut all = Seen::nothing()?;
        for seen in &self.seen {
            let seen = seen.lock();
            all.micros.add(&seen.micros)?;
            all.failed += seen.failed;
            all.overloaded += seen.overloaded;
        }
        Ok(Line::new("writes")
            .with("rate", all.micros.len() as f64 / seconds)
            .with("p99", all.micros.value_at_quantile(0.99))
            .with("longest", all.micros.max())
            .with("gap", longest_gap_micros)
            .with("failed", all.failed)
            .with("overloaded", all.overloaded))
    }
}

/// One caller.
struct Writer<R: Record> {
    table: Table<R>,
    /// The record of a number, with a stamp that differs from write to write.
    make: fn(u64, u64) -> R,
    records: u64,
    /// After each write.
    pause: Duration,
    count_from: Instant,
    gap: Arc<Gap>,
    seen: Arc<Mutex<Seen>>,
}

impl<R: Record> Writer<R> {
    async fn write_until(self, stop: Arc<AtomicBool>) {
        let mut stamp = 0;
        while !stop.load(Ordering::Relaxed) {
            stamp += 1;
            let number = rand::rng().random_range(0..self.records);
            let record = (self.make)(number, stamp);
            let began = Instant::now();
            let written = self.table.insert(&record).await;
            if written.is_ok() {
                self.gap.note();
            }
            if began >= self.count_from {
                self.seen.lock().note(began.elapsed(), written);
            }

            if !self.pause.is_zero() {
                tokio::time::sleep(self.pause).await;
            }
        }
    }
}
