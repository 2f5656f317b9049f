//! The stdout and stderr of a process that runs a node. Their reader may stall, and the node must not.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex, MutexGuard};

/// Lines beyond this many waiting bytes are dropped.
const WAITING_BYTES_MAX: usize = 1 << 20;
/// A reader that takes no line for this long has stalled.
const STALL: Duration = Duration::from_millis(20);

/// Writes lines in a thread of its own. While the reader keeps up a caller waits for its line, so that a process that is
/// killed has lost none.
#[derive(Default)]
pub(crate) struct LossyLines {
    queue: Mutex<Queue>,
    changed: Condvar,
}

#[derive(Default)]
struct Queue {
    /// The first one is being written.
    lines: VecDeque<Arc<[u8]>>,
    bytes: usize,
    dropped: u64,
    is_stalled: bool,
}

impl LossyLines {
    pub(crate) fn start(mut out: impl Write + Send + 'static) -> Arc<Self> {
        let lines = Arc::new(Self::default());
        let own = Arc::clone(&lines);
        std::thread::spawn(move || {
            loop {
                // The reader may have closed its end.
                let _ = out.write_all(&own.first()).and_then(|()| out.flush());
                own.remove_first();
            }
        });
        lines
    }

    pub(crate) fn send(&self, line: &[u8]) {
        let mut queue = self.lock();
        if queue.dropped > 0 || (queue.bytes + line.len() > WAITING_BYTES_MAX && queue.bytes > 0) {
            queue.dropped += 1;
            return;
        }
        queue.push(line);
        self.changed.notify_all();
        if !queue.is_stalled {
            self.wait(queue, STALL);
        }
    }

    /// Waits until all lines are written, at most for `patience`.
    pub(crate) fn flush_within(&self, patience: Duration) {
        self.wait(self.lock(), patience);
    }

    fn wait(&self, mut queue: MutexGuard<'_, Queue>, patience: Duration) {
        self.changed.wait_while_for(&mut queue, |queue| !queue.lines.is_empty(), patience);
        queue.is_stalled = !queue.lines.is_empty();
    }

    fn first(&self) -> Arc<[u8]> {
        let mut queue = self.lock();
        self.changed.wait_while(&mut queue, |queue| queue.lines.is_empty());
        queue.lines.front().cloned().unwrap_or_default()
    }

    fn remove_first(&self) {
        let mut queue = self.lock();
        queue.bytes -= queue.lines.pop_front().map_or(0, |line| line.len());
        if queue.lines.is_empty() {
            match std::mem::take(&mut queue.dropped) {
                0 => queue.is_stalled = false,
                dropped => queue
                    .push(format!("{dropped} lines were dropped, because they were not read\n").as_bytes()),
            }
            self.changed.notify_all();
        }
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock()
    }
}

impl Queue {
    fn push(&mut self, line: &[u8]) {
        self.bytes += line.len();
        self.lines.push_back(line.into());
    }
}

/// Each call writes whole lines.
impl Write for &LossyLines {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.send(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};

    use super::*;

    #[test]
    fn a_stalled_reader_blocks_no_caller_and_learns_how_many_lines_it_has_missed() {
        let (reader, writer) = io::pipe().unwrap();
        let (lines, line) = (LossyLines::start(writer), "x".repeat(999) + "\n");
        (0..3_000).for_each(|_| lines.send(line.as_bytes()));
        let mut read = BufReader::new(reader).lines().map(Result::unwrap).enumerate();
        let (arrived, notice) = read.find(|(_, line)| !line.starts_with('x')).unwrap();
        assert_eq!(notice, format!("{} lines were dropped, because they were not read", 3_000 - arrived));
        lines.send(b"next\n");
        assert_eq!(read.next().unwrap().1, "next");
    }
}
