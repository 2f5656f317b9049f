//! Backup and restore reports as text.

use tabularaft::backup::{BackupReport, RestoreReport, StoredBackup};

use super::access::moment;
use super::status::word;
use super::{Columns, bytes, count};

/// The origin of a backup, and its tables.
pub(crate) fn backup_text(report: &BackupReport, epoch: u16) -> String {
    let mut head = Columns::new(["cluster", &report.cluster]);
    head.row(["node".into(), report.node.clone()]);
    head.row(["epoch".into(), epoch.to_string()]);
    head.row(["log index".into(), report.log_index.to_string()]);
    head.row(["written by".into(), report.written_by.clone()]);
    head.row(["records".into(), count(report.records)]);
    head.row(["file".into(), bytes(report.bytes)]);
    let mut tables = Columns::new(["TABLE", "RECORDS", "BYTES", "CONTENT"]).right(&[1, 2]);
    for table in &report.tables {
        tables.row([
            table.table.to_string(),
            table.records.map_or_else(|| "-".into(), count),
            bytes(table.bytes),
            table.content.clone().unwrap_or_else(|| "definition only".into()),
        ]);
    }
    format!("{}\n{}", head.text(), tables.text())
}

/// The backups in a location.
pub(crate) fn stored_text(all: &[StoredBackup]) -> String {
    if all.is_empty() {
        return "no scheduled backups\n".to_owned();
    }
    let mut lines =
        Columns::new(["TIME", "CLUSTER", "ID", "RECORDS", "SIZE", "VERIFIED", "KEPT BY"]).right(&[3, 4]);
    for it in all {
        lines.row([
            moment(it.created_unix_ms),
            it.cluster.clone(),
            it.cluster_id.clone(),
            count(it.records),
            bytes(it.bytes),
            if it.verified { "yes" } else { "not yet" }.to_owned(),
            if it.kept_by.is_empty() { "-".to_owned() } else { it.kept_by.join(", ") },
        ]);
    }
    lines.text()
}

/// The result for each table.
pub(crate) fn restore_text(report: &RestoreReport) -> String {
    let mut tables = Columns::new(["TABLE", "INTO", "OUTCOME", "RECORDS", "CONTENT"]).right(&[3]);
    for table in &report.tables {
        tables.row([
            table.table.to_string(),
            table.into.to_string(),
            word(&table.outcome),
            count(table.records),
            table.content.clone().unwrap_or_else(|| "-".into()),
        ]);
    }
    let what =
        if report.dry_run { "\nnothing was done; this is what would be restored, from" } else { "\nfrom" };
    format!("{}{what} cluster {} at log index {}\n", tables.text(), report.cluster, report.log_index)
}

#[cfg(test)]
mod tests {
    use tabularaft::backup::BackupTableReport;

    use super::*;

    #[test]
    fn a_backup_is_shown_with_its_origin_and_its_tables() {
        let table = |name: &str, records| BackupTableReport {
            table: name.parse().unwrap(),
            records,
            bytes: 2048,
            content: records.map(|_| "ab".repeat(16)),
        };
        let report = BackupReport {
            cluster: "demo".into(),
            node: "n1@h".into(),
            log_index: 42,
            created_unix_ms: 0,
            written_by: "tabularaft 0.1.0".into(),
            records: 1200,
            bytes: 4096,
            tables: vec![table("word", Some(1200)), table("private", None)],
        };
        let wanted = "\
cluster     demo
node        n1@h
epoch       2
log index   42
written by  tabularaft 0.1.0
records     1,200
file        4.0 KiB

TABLE    RECORDS    BYTES  CONTENT
word       1,200  2.0 KiB  abababababababababababababababab
private        -  2.0 KiB  definition only
";
        assert_eq!(backup_text(&report, 2), wanted);
    }
}
