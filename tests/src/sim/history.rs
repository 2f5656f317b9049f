//! Histories as JSON lines, for any checker: the requests of clients, and their outcomes.

use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::path::Path;

use serde_json::{Value, json};

use super::client_log::{Operation, Reply, What};

/// The requests of the clients of a run, with their outcomes.
#[derive(Debug)]
pub struct History {
    pub(crate) operations: Vec<Operation>,
}

impl History {
    /// Writes it to a file, in the order of time.
    ///
    /// # Errors
    ///
    /// When the file cannot be written.
    pub fn write(&self, file: &Path) -> io::Result<()> {
        let mut out = BufWriter::new(File::create(file)?);
        for line in self.lines() {
            writeln!(out, "{line}")?;
        }
        out.flush()
    }

    fn lines(&self) -> Vec<Value> {
        let mut lines: Vec<(u64, Value)> = Vec::new();
        for (id, operation) in self.operations.iter().enumerate() {
            let (f, asked) = asked(operation);
            let line = |at_us: u64, kind: &str, value: Value| {
                json!({
                    "time": at_us * 1_000, "process": operation.client, "id": id, "type": kind, "f": f,
                    "key": [operation.table, operation.key], "value": value,
                })
            };
            lines.push((operation.began_us, line(operation.began_us, "invoke", asked.clone())));
            if let Some(end) = &operation.end {
                let (kind, value) = event_of(&end.reply, asked);
                lines.push((end.at_us, line(end.at_us, kind, value)));
            }
        }
        lines.sort_by_key(|(at_us, _)| *at_us);
        lines.into_iter().map(|(_, line)| line).collect()
    }
}

/// A swap depends on the version that its client had read; here it is recorded as an unconditional write.
fn asked(operation: &Operation) -> (&'static str, Value) {
    match &operation.what {
        What::Write(value) | What::Swap { value, .. } => ("write", json!(value)),
        What::Read => ("read", Value::Null),
        What::Count => ("incr", json!(1)),
        What::Add(element) => ("add", json!(element)),
        What::Undo(element) => ("remove", json!(element)),
        What::Transfer { from, to, amount } => {
            ("transfer", json!({ "from": from.to_string(), "to": to.to_string(), "amount": amount }))
        }
    }
}

fn event_of(reply: &Reply, asked: Value) -> (&'static str, Value) {
    match reply {
        Reply::Version(_) | Reply::Done => ("ok", asked),
        Reply::Value { version: 0, .. } => ("ok", Value::Null),
        Reply::Value { value, .. } => ("ok", json!(value)),
        Reply::Sum(sum) => ("ok", json!(sum)),
        Reply::No(_) => ("fail", asked),
        Reply::Unknown => ("info", asked),
    }
}

#[cfg(test)]
mod tests {
    use super::super::client_log::End;
    use super::*;

    #[test]
    fn a_write_is_two_lines_in_the_order_of_time() {
        let operation = |began_us, end: Option<(u64, Reply)>| Operation {
            client: 4,
            caller: None,
            table: "disc_word",
            key: "k".to_owned(),
            what: What::Write(9),
            began_us,
            end: end.map(|(at_us, reply)| End { at_us, reply }),
        };
        let operations = vec![operation(5, Some((8, Reply::Version(1)))), operation(6, None)];
        let lines: Vec<String> = History { operations }.lines().iter().map(Value::to_string).collect();
        assert_eq!(
            lines[0],
            r#"{"time":5000,"process":4,"id":0,"type":"invoke","f":"write","key":["disc_word","k"],"value":9}"#
        );
        assert!(lines[1].contains(r#""id":1,"type":"invoke""#), "{}", lines[1]);
        assert!(lines[2].contains(r#""id":0,"type":"ok""#), "{}", lines[2]);
        assert_eq!(lines.len(), 3);
    }
}
