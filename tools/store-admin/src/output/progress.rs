//! Progress on stderr: a bar on a terminal, lines with `--progress` elsewhere, else nothing.

use std::io::{IsTerminal, Write};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use tabularaft::table::Progress;

use super::{bytes, count, duration};

/// Without a terminal a line is written this often, and when the work ends.
const LINE_INTERVAL: Duration = Duration::from_secs(1);

/// The progress of one operation.
pub(crate) struct Bar {
    view: View,
    started: Instant,
    phase: String,
    amount: Progress,
    /// What was done when this command began to follow the work. It does not count for the rate.
    before: Progress,
}

enum View {
    Terminal(ProgressBar),
    Lines { last: Option<Instant> },
    Nothing,
}

impl Bar {
    /// Progress of the operation called `title`; `asked` is `--progress`.
    pub(crate) fn new(title: &str, asked: bool) -> Self {
        let view = match (std::io::stderr().is_terminal(), asked) {
            (true, _) => View::Terminal(terminal_bar()),
            (false, true) => View::Lines { last: None },
            (false, false) => View::Nothing,
        };
        Self {
            view,
            started: Instant::now(),
            phase: title.into(),
            amount: Progress::default(),
            before: Progress::default(),
        }
    }

    /// Shows the state of an operation that a node runs. Its phase may have begun long ago, or may begin again.
    pub(crate) fn follow(&mut self, phase: &str, amount: Progress) {
        if self.phase != phase || amount.records < self.amount.records {
            self.phase(phase);
            self.started = Instant::now();
            self.before = amount;
        }
        self.show(amount);
    }

    /// Begins the phase with this name; rates are measured from here.
    pub(crate) fn phase(&mut self, phase: &str) {
        if self.phase != phase {
            (self.phase, self.started, self.amount) = (phase.into(), Instant::now(), Progress::default());
        }
    }

    /// Shows how much is done.
    pub(crate) fn show(&mut self, amount: Progress) {
        self.amount = amount;
        let line = describe(&self.phase, &amount, &self.before, self.started.elapsed());
        match &mut self.view {
            View::Terminal(bar) => {
                let (done, total) = fraction(&amount).unwrap_or((0, 1));
                bar.set_length(total.max(1));
                bar.set_position(done);
                bar.set_message(line);
            }
            View::Lines { last } if last.is_none_or(|last| last.elapsed() >= LINE_INTERVAL) => {
                *last = Some(Instant::now());
                write_line(&line);
            }
            View::Lines { .. } | View::Nothing => {}
        }
    }

    /// Ends the progress: a bar leaves its last state on the screen.
    pub(crate) fn finish(self) {
        match &self.view {
            View::Terminal(bar) => bar.abandon(),
            View::Lines { .. } => {
                write_line(&describe(&self.phase, &self.amount, &self.before, self.started.elapsed()))
            }
            View::Nothing => {}
        }
    }
}

fn terminal_bar() -> ProgressBar {
    let bar = ProgressBar::with_draw_target(Some(1), ProgressDrawTarget::stderr_with_hz(10));
    // The text has lines of its own, so that a narrow terminal cuts off no number.
    let style =
        ProgressStyle::with_template("{msg}\n[{wide_bar}]").unwrap_or_else(|_| ProgressStyle::default_bar());
    bar.set_style(style.progress_chars("=> "));
    bar
}

/// A closed stderr is no reason to stop the operation.
fn write_line(line: &str) {
    let _ = writeln!(std::io::stderr().lock(), "{line}");
}

/// `copy route: 1,200 of 4,000 records, 30 %, 1.2 MiB, 3.4 MiB/s, 2.1 s left`
fn describe(phase: &str, amount: &Progress, before: &Progress, elapsed: Duration) -> String {
    let mut parts = Vec::new();
    match amount.records_total {
        0 if amount.records == 0 => {}
        0 => parts.push(format!("{} records", count(amount.records))),
        total => parts.push(format!("{} of {} records", count(amount.records), count(total))),
    }
    if let Some((done, total)) = fraction(amount) {
        parts.push(format!("{} %", done.saturating_mul(100) / total.max(1)));
    }
    if amount.bytes > 0 {
        parts.push(bytes(amount.bytes));
    }

    let followed = Progress {
        records: amount.records.saturating_sub(before.records),
        records_total: amount.records_total.saturating_sub(before.records),
        bytes: amount.bytes.saturating_sub(before.bytes),
        bytes_total: amount.bytes_total.saturating_sub(before.bytes),
    };
    parts.extend(rate_text(&followed, elapsed));
    if let Some(left) = fraction(&followed).and_then(|(done, total)| time_left(done, total, elapsed)) {
        parts.push(format!("{} left", duration(left)));
    }
    if parts.is_empty() { phase.into() } else { format!("{phase}: {}", parts.join(", ")) }
}

fn rate_text(amount: &Progress, elapsed: Duration) -> Option<String> {
    let seconds = Some(elapsed.as_secs_f64()).filter(|seconds| *seconds >= 0.1)?;
    match *amount {
        Progress { bytes: 0, records: 0, .. } => None,
        Progress { bytes: 0, records, .. } => {
            Some(format!("{} records/s", count((records as f64 / seconds) as u64)))
        }
        Progress { bytes: done, .. } => Some(format!("{}/s", bytes((done as f64 / seconds) as u64))),
    }
}

/// By bytes when their total is known, else by records; never more than the whole.
fn fraction(amount: &Progress) -> Option<(u64, u64)> {
    let of = |done: u64, total: u64| (total > 0).then_some((done.min(total), total));
    of(amount.bytes, amount.bytes_total).or(of(amount.records, amount.records_total))
}

fn time_left(done: u64, total: u64, elapsed: Duration) -> Option<Duration> {
    if done == 0 || done >= total || elapsed < Duration::from_millis(300) {
        return None;
    }
    Duration::try_from_secs_f64(elapsed.as_secs_f64() * (total - done) as f64 / done as f64).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const AMOUNT: Progress =
        Progress { records: 1200, records_total: 4000, bytes: 3 << 20, bytes_total: 12 << 20 };

    #[test]
    fn progress_says_records_bytes_rate_and_time_left() {
        let line = describe("copy route", &AMOUNT, &Progress::default(), Duration::from_secs(2));
        assert_eq!(line, "copy route: 1,200 of 4,000 records, 25 %, 3.0 MiB, 1.5 MiB/s, 6.0 s left");
    }

    #[test]
    fn progress_without_totals_says_what_it_knows() {
        assert_eq!(
            describe("wait", &Progress::default(), &Progress::default(), Duration::from_secs(2)),
            "wait"
        );
        let amount = Progress { records: 7, ..Progress::default() };
        assert_eq!(describe("load", &amount, &Progress::default(), Duration::ZERO), "load: 7 records");
    }

    #[test]
    fn the_rate_leaves_out_what_was_done_before_the_command() {
        let before = Progress { records: 800, bytes: 2 << 20, ..AMOUNT };
        assert!(
            describe("copy", &AMOUNT, &before, Duration::from_secs(1)).ends_with("1.0 MiB/s, 9.0 s left")
        );
    }

    #[test]
    fn progress_never_exceeds_the_whole() {
        let amount = Progress { records: 9, records_total: 4, ..Progress::default() };
        assert_eq!(
            describe("load", &amount, &Progress::default(), Duration::from_secs(1)),
            "load: 9 of 4 records, 100 %, 9 records/s"
        );
    }
}
