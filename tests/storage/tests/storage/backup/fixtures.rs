//! A backup of format 1, as its release has written it, is read by every build.

use std::path::{Path, PathBuf};

use tabularaft_store::BackupReader;

use super::support::{header, read, tables};

fn path() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures/backup-v1/words.backup")
}

#[test]
fn a_backup_of_version_1_is_read_for_ever() {
    let path = path();
    let (found, found_tables, records) = read(&std::fs::read(&path).unwrap()).unwrap();
    assert_eq!((found, found_tables), (header(), tables()));
    let texts: Vec<_> =
        records.iter().map(|record| tables()[0].def.shape.to_json(&record.record).unwrap()).collect();
    assert_eq!(texts[4], serde_json::json!({"id": 4, "text": "word 4"}));
    assert_eq!(records[1].owner.unwrap().node, 2);
    assert_eq!(BackupReader::open(&path).unwrap().verify().unwrap().records, 5);
}
