//! All tables as text: converts a backup to lines, and such lines to a backup.
//!
//! Each line is a JSON object with one property:
//!
//! ```text
//! {"dump":{"format":4,"cluster":…,"node":…,"log_index":…,"created_unix_ms":…,"written_by":…}}   first, once
//! {"table":{…}}                  the definition of each table, as `table info --definition` prints it
//! {"record":["table",{…}]}       the records, table by table, in the order of the definitions
//! {"end":{"records":…}}          last, so that a file that was cut short is seen; the number is for people
//! ```
//!
//! In a file named `*.json`, the same lines are the items of one array.
//!
//! Format 2 differs in the property `layout` of a definition. Format 3 adds `details` and `history` to it.
//! Format 4 adds the property `stored_indexes` to a definition.
//! Dumps are written in the newest format. In any format, the first line has `epoch` if the cluster's epoch is above 0.
//!
//! Persistent: add, never change or reuse.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use tabularaft::backup::{BackupHeader, BackupTable};
use tabularaft::internal::store::os::system::private_file;
use tabularaft::schema::{Layout, TableId, TableKind, TableName, read_json};
use tabularaft::{BackupReader, BackupRecord, BackupWriter, LogIndex};
use tempfile::TempDir;

use crate::failure::{Context, Failure, Outcome};
use crate::files::json_values::{JsonValues, NoValue, RECORD_BYTES_MAX, text_bytes_max, without_line};
use crate::files::refusals::{Refusals, Stop};
use crate::files::repeated_keys::RepeatedKeys;
use crate::output;

const FORMAT: u32 = 4;
const NO_DUMP: &str = "not a line that `dump --all` writes";

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Line {
    Dump(Head),
    Table(Value),
    Record(TableName, Value),
    End(End),
}

#[derive(Serialize, Deserialize)]
struct Head {
    format: u32,
    cluster: String,
    node: String,
    log_index: u64,
    created_unix_ms: u64,
    written_by: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    epoch: Option<u16>,
}

#[derive(Serialize, Deserialize)]
struct End {
    records: u64,
}

/// A temporary folder, deleted on drop, and the path of a backup in it.
pub(crate) fn place_for_backup() -> Outcome<(TempDir, PathBuf)> {
    let dir = tempfile::tempdir().context("cannot make a temporary directory (TMPDIR sets its location)")?;
    let backup = dir.path().join("tables.backup");
    Ok((dir, backup))
}

/// Writes a backup as lines of text.
pub(crate) fn write(backup: &Path, as_array: bool, mut line: impl FnMut(&str) -> Outcome) -> Outcome {
    let mut emit = |next: &Line| {
        let text = serde_json::to_string(next).map_err(Failure::new)?;
        line(&match next {
            _ if !as_array => text,
            Line::Dump(_) => format!("[{text},"),
            Line::End(_) => text + "]",
            _ => text + ",",
        })
    };
    let mut reader = BackupReader::open(backup).map_err(|error| Failure::of(&error))?;
    emit(&Line::Dump(Head::of(reader.header())))?;
    for (table, layout) in reader.tables().iter().zip(reader.layouts()) {
        emit(&Line::Table(layout.with_definition(&table.def)))?;
    }
    let mut records = 0;
    while let Some(entry) = reader.next() {
        let entry = entry.map_err(|error| Failure::of(&error))?;
        let name = &entry.def.name;
        let record = reader.to_json(&entry).context(format_args!("a record of table {name}"))?;
        emit(&Line::Record(name.clone(), record))?;
        records += 1;
    }
    emit(&Line::End(End { records }))
}

/// Converts lines to a backup. An error names the invalid line; no node is contacted yet.
pub(crate) fn read(name: &str, input: impl Read, backup: &Path, keeps_last: bool) -> Outcome {
    let out = private_file().create(true).truncate(true).open(backup);
    let out = out.context(format_args!("cannot write {}", backup.display()))?;
    let warnings =
        make(input, std::io::BufWriter::new(out), keeps_last).map_err(|refusals| refusals.failure(name))?;

    warnings.iter().for_each(|warning| output::warn(&format!("{name} {warning}")));
    Ok(())
}

/// As [`read`]; returns the warnings.
pub(crate) fn make(input: impl Read, out: impl Write, keeps_last: bool) -> Result<Vec<String>, Refusals> {
    let (mut making, mut refusals) = (Making::new(out), Refusals::new());
    let values = JsonValues::new(input, text_bytes_max(RECORD_BYTES_MAX), false);
    refusals.stop = match values.each(|line, text| making.line(line, text)) {
        Ok(_) if making.has_ended => None,
        Ok(last) => {
            Some(Stop::At(last, "the file ends here, without its last line: it was cut short".into()))
        }
        Err(NoValue::Stop(stop)) => Some(stop),
        Err(NoValue::Malformed(line, why, _)) => Some(Stop::At(line, format!("{NO_DUMP}: {why}"))),
    };

    match making.keys.find() {
        Ok(Some(repeats)) if !keeps_last => repeats.refuse(&mut refusals),
        Ok(_) => {}
        Err(error) => refusals.stop = Some(Stop::Spool(error)),
    }
    if refusals.is_empty() { Ok(making.warnings.into_values().collect()) } else { Err(refusals) }
}

/// A backup that is being built from lines.
struct Making<W> {
    out: Option<W>,
    head: Option<Head>,
    tables: Vec<BackupTable>,
    layouts: Vec<Arc<Layout>>,
    /// The same for the records, whose tagged enums are loaded as they were stored.
    readers: Vec<Layout>,
    positions: BTreeMap<TableName, usize>,
    writer: Option<BackupWriter<W>>,
    /// The table whose records are being read.
    at: usize,
    /// At most one for each table, by its position.
    warnings: BTreeMap<usize, String>,
    keys: RepeatedKeys,
    has_ended: bool,
}

impl<W: Write> Making<W> {
    fn new(out: W) -> Self {
        Self {
            out: Some(out),
            head: None,
            tables: Vec::new(),
            layouts: Vec::new(),
            readers: Vec::new(),
            positions: BTreeMap::new(),
            writer: None,
            at: 0,
            warnings: BTreeMap::new(),
            keys: RepeatedKeys::new(),
            has_ended: false,
        }
    }

    fn line(&mut self, number: u64, text: &str) -> Result<(), Stop> {
        let refuse = |why: String| Stop::At(number, why);
        let line = read_json(text.as_bytes()).and_then(serde_json::from_value);
        let line = line.map_err(|error| refuse(format!("{NO_DUMP}: {}", without_line(&error))))?;

        let taken = match (line, &self.head) {
            _ if self.has_ended => Err("the dump ended in the lines before".into()),
            (Line::Dump(head), None) if head.format <= FORMAT => {
                self.head = Some(head);
                Ok(())
            }
            (Line::Dump(Head { format, .. }), None) => {
                Err(format!("it is of format {format}, this build reads up to {FORMAT}: use a newer one"))
            }
            (Line::Dump(_), Some(_)) => Err("a second dump begins here: load each dump separately".into()),
            (_, None) => Err("the first line is not the header that `dump --all` writes".into()),
            (Line::Table(def), Some(_)) => self.table(def),
            (Line::Record(table, json), Some(_)) => {
                let record = self.record(&table, &json).map_err(refuse)?;
                self.check_dates(&table, &json, number);
                return self.note_key(&record, number).map_err(Stop::Spool);
            }
            (Line::End(_), Some(_)) => self.end(),
        };
        taken.map_err(refuse)
    }

    fn note_key(&mut self, record: &[u8], line: u64) -> std::io::Result<()> {
        let def = self.tables.get(self.at).map(|table| &table.def).filter(|def| def.kind != TableKind::Bag);
        let Some(key) = def.and_then(|def| def.key_of_record(record).ok()) else { return Ok(()) };
        self.keys.note(self.at as u64, key.as_bytes(), record, line)
    }

    fn table(&mut self, definition: Value) -> Result<(), String> {
        let (def, layout) =
            Layout::read_definition(definition).map_err(|error| format!("{NO_DUMP}: {error}"))?;
        self.readers.push(layout.without_details().for_json(&def));
        if self.writer.is_some() {
            return Err(format!("the definition of {} comes after the first record", def.name));
        }
        if self.positions.insert(def.name.clone(), self.tables.len()).is_some() {
            return Err(format!("a second definition of {}", def.name));
        }
        let has_records = !def.options.local_content;
        self.tables.push(BackupTable { id: TableId(0), def: Arc::new(def), has_records });
        self.layouts.push(Arc::new(layout));
        Ok(())
    }

    fn record(&mut self, name: &TableName, record: &Value) -> Result<Vec<u8>, String> {
        let place = self.positions.get(name).copied();
        let place = place.ok_or_else(|| format!("table {name} is not defined in the lines before"))?;
        if place < self.at {
            return Err(format!(
                "this record of {name} is out of order: records must be grouped by table, in the order of \
                 the definitions"
            ));
        }
        self.at = place;
        let has_records = self.tables.get(place).is_some_and(|table| table.has_records);
        let layout = self
            .readers
            .get(place)
            .filter(|_| has_records)
            .ok_or_else(|| format!("table {name} has local content: its records are each node's own"))?;
        let record = layout.from_json(record).map_err(|error| format!("table {name}: {error}"))?;
        let record = BackupRecord { version: 0, owner: None, record };
        self.writer()?.push(place, &record).map_err(said)?;
        Ok(record.record)
    }

    /// A table may have got such text from an earlier dump. Its own dump must stay loadable, so nothing is refused.
    fn check_dates(&mut self, table: &TableName, record: &Value, line: u64) {
        let fields = self.layouts.get(self.at).into_iter().flat_map(|layout| layout.fields());
        let mut dated = fields.filter(|field| field.of.has_date());
        let invalid = dated.find_map(|field| {
            let error = field.of.parse_json(record.get(&field.name)?).err()?;
            Some(error.within(&field.name))
        });

        if let Some(why) = invalid {
            self.warnings.entry(self.at).or_insert_with(|| {
                format!(
                    "line {line}: table {table}: {why}; such text is loaded as it is, and a program cannot read it as a \
                     date; correct the dump, and load it again with --replace"
                )
            });
        }
    }

    /// The backup, which is started by the first record or the end line.
    fn writer(&mut self) -> Result<&mut BackupWriter<W>, String> {
        if let (Some(out), Some(head)) = (self.out.take(), &self.head) {
            let writer = BackupWriter::with_layouts(
                "the backup",
                out,
                &head.header(),
                self.tables.clone(),
                &self.layouts,
            );
            self.writer = Some(writer.map_err(said)?);
        }
        self.writer.as_mut().ok_or_else(|| "the backup was not begun".into())
    }

    fn end(&mut self) -> Result<(), String> {
        self.writer()?;
        self.has_ended = true;
        self.writer.take().map_or(Ok(()), |writer| writer.finish().map(drop).map_err(said))
    }
}

fn said(error: impl Display) -> String {
    error.to_string()
}

impl Head {
    fn of(header: &BackupHeader) -> Self {
        Self {
            format: FORMAT,
            cluster: header.cluster_name.clone(),
            node: header.node.clone(),
            log_index: header.log_index.0,
            created_unix_ms: header.created_unix_ms,
            written_by: header.written_by.clone(),
            epoch: Some(header.recoveries).filter(|epoch| *epoch > 0),
        }
    }

    fn header(&self) -> BackupHeader {
        BackupHeader {
            cluster_name: self.cluster.clone(),
            node: self.node.clone(),
            log_index: LogIndex(self.log_index),
            created_unix_ms: self.created_unix_ms,
            written_by: self.written_by.clone(),
            recoveries: self.epoch.unwrap_or(0),
            ..BackupHeader::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::sink;

    use super::*;

    const TEXT: &str = concat!(
        r#"{"dump":{"format":1,"cluster":"c","node":"n1@h","log_index":42,"created_unix_ms":7,"written_by":"t"}}"#,
        "\n",
        r#"{"table":{"name":"word","kind":"set","copy":"ram","shape":{"version":3,"fields":[{"name":"text","type":"string"}]},"key":["text"],"indexes":[],"options":{"owned":false,"local_content":false,"load_order":0,"record_bytes_max":null,"read_only":false,"ttl_ms":null,"records_max":null,"bytes_max":null}}}"#,
        "\n",
        r#"{"table":{"name":"private","kind":"bag","copy":"disc","shape":{"version":1,"fields":[{"name":"id","type":"u64"}]},"key":["id"],"indexes":[],"options":{"owned":false,"local_content":true,"load_order":0,"record_bytes_max":null,"read_only":false,"ttl_ms":null,"records_max":null,"bytes_max":null}}}"#,
        "\n",
        r#"{"record":["word",{"text":"b"}]}"#,
        "\n",
        r#"{"record":["word",{"text":"a"}]}"#,
        "\n",
        r#"{"end":{"records":2}}"#,
        "\n",
    );

    fn refused(text: &str) -> (u64, String) {
        let message = make(text.as_bytes(), sink(), false).unwrap_err().messages().remove(0);
        (message.split([' ', ':']).nth(1).unwrap().parse().unwrap(), message)
    }

    #[test]
    fn a_dump_that_is_loaded_and_dumped_again_is_the_same_in_the_newest_format() {
        let (_dir, backup) = place_for_backup().unwrap();
        read("t", TEXT.as_bytes(), &backup, false).unwrap();
        let mut again = String::new();
        write(&backup, false, |line| {
            again.extend([line, "\n"]);
            Ok(())
        })
        .unwrap();
        assert_eq!(again, TEXT.replace(r#""format":1"#, r#""format":4"#));
    }

    #[test]
    fn text_that_is_no_date_gets_one_warning_for_its_table() {
        let layout = r#""layout":{"version":3,"oldest":3,"fields":[{"name":"text","type":"string"}],"details":[{"name":"text","type":"date"}]}"#;
        let dated = TEXT.replacen(r#""key":["text"]"#, &format!(r#"{layout},"key":["text"]"#), 1);

        let warnings = make(dated.as_bytes(), sink(), false).ok().unwrap();
        assert!(warnings.len() == 1 && warnings[0].starts_with("line 4: table word"), "{warnings:?}");

        let valid = dated.replace(r#""b"}"#, r#""2026-03-01"}"#).replace(r#""a"}"#, r#""2026-03-02"}"#);
        assert_eq!(make(valid.as_bytes(), sink(), false).ok(), Some(Vec::new()));
    }

    #[test]
    fn a_dump_that_was_cut_short_is_refused_wherever_it_ends() {
        for (at, _) in TEXT.char_indices().filter(|(at, _)| at + 1 < TEXT.len()) {
            refused(&TEXT[..at]);
        }
        assert!(refused(TEXT.trim_end().rsplit_once('\n').unwrap().0).1.contains("cut short"));
    }

    #[test]
    fn a_line_that_does_not_fit_is_named_with_its_reason() {
        for (from, to, line, reason) in [
            (r#""format":1"#, r#""format":5"#, 1, "format 5"),
            (r#"{"dump""#, r#"{"pump""#, 1, "pump"),
            (r#""type":"string""#, r#""type":"text""#, 2, "text"),
            (r#"{"text":"a"}"#, r#"{"text":1}"#, 5, "table word"),
            (r#"["word",{"text":"b"}]"#, r#"["ward",{"text":"b"}]"#, 4, "table ward is not defined"),
            (r#"["word",{"text":"b"}]"#, r#"["private",{"id":1}]"#, 4, "local content"),
            (r#""name":"private""#, r#""name":"word""#, 3, "second definition of word"),
            (r#"{"record":["word",{"text":"a"}]}"#, "{}", 5, "not a line"),
        ] {
            let (at, why) = refused(&TEXT.replacen(from, to, 1));
            assert!(at == line && why.contains(reason), "{to}: line {at}: {why}");
        }
        let (at, why) = refused(&format!("{TEXT}{TEXT}"));
        assert!(at == 7 && why.contains("ended"), "line {at}: {why}");
        let headless = TEXT.split_once('\n').unwrap().1;
        assert_eq!(refused(headless).0, 1);
        let mut lines: Vec<&str> = TEXT.lines().collect();
        lines.swap(2, 4);
        assert!(refused(&lines.join("\n")).1.contains("definition of private comes after"));
    }

    #[test]
    fn an_array_loads_as_its_lines_do() {
        let (_dir, backup) = place_for_backup().unwrap();
        read("t", TEXT.as_bytes(), &backup, false).unwrap();
        let mut array = String::new();
        let append = |line: &str| {
            array.push_str(line);
            Ok(())
        };
        write(&backup, true, append).unwrap();

        let items: Vec<Value> = serde_json::from_str(&array).unwrap();
        assert_eq!(items.len(), TEXT.lines().count());
        let [mut of_array, mut of_lines] = [Vec::new(), Vec::new()];
        assert!(
            make(array.as_bytes(), &mut of_array, false).is_ok()
                && make(TEXT.as_bytes(), &mut of_lines, false).is_ok()
        );
        assert_eq!(of_array, of_lines);
    }

    #[test]
    fn different_records_of_one_key_are_refused_unless_the_last_is_to_stay() {
        let text = TEXT
            .replacen(r#""type":"string"}"#, r#""type":"string"},{"name":"n","type":"u64"}"#, 1)
            .replace(r#"{"text":"b"}"#, r#"{"text":"a","n":1}"#)
            .replace(r#"{"text":"a"}"#, r#"{"text":"a","n":2}"#);
        let (line, why) = refused(&text);
        assert!(line == 5 && why.contains("line 4 has the same key"), "{why}");
        assert!(make(text.as_bytes(), sink(), true).is_ok());
    }

    #[test]
    fn records_come_table_by_table() {
        let public = TEXT.replace(r#""local_content":true"#, r#""local_content":false"#);
        let mixed =
            public.replace(r#"{"record":["word",{"text":"b"}]}"#, r#"{"record":["private",{"id":1}]}"#);
        let (line, why) = refused(&mixed);
        assert!(line == 5 && why.contains("is out of order"), "line {line}: {why}");
    }
}
