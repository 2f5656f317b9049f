//! Backups from before a deployment, and from after its contraction.

use tabularaft::Record;

use crate::records::support::{Admin, def_of, node, record, says};

record!(Old(table = "note") { #[key] id: u8, text: u8, fax: u8 });
record!(New(table = "note", version = 2, drops = "fax") { #[key] id: u8, #[index(unique)] text: u8, #[index] colour: Option<u8> });

#[tokio::test(flavor = "multi_thread")]
async fn the_running_program_keeps_writing_with_its_indexes_after_the_restore_of_an_older_backup() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup").display().to_string();
    let node = node().await;
    let admin = Admin::of(&node);
    node.create_table::<Old>().await.unwrap();
    node.table().unwrap().insert(&Old { id: 1, text: 1, fax: 1 }).await.unwrap();
    admin.done(&["backup", &file]);
    node.create_table::<New>().await.unwrap();
    let notes = node.table::<New>().unwrap();
    notes.clear().await.unwrap();
    admin.done(&["restore", &file, "--merge"]);
    assert_eq!(notes.get(1).unwrap(), Some(New { id: 1, text: 1, colour: None }));

    node.contract::<New>().await.unwrap();
    let warned = admin.run(&["restore", &file, "--replace", "--dry-run"]).stderr;
    says(String::from_utf8(warned).unwrap(), &["the backup has record version 1", "to version 2"]);
    admin.done(&["restore", &file, "--replace"]);
    assert_eq!(def_of(&node, "note").indexes.len(), 2, "the indexes are there at the swap");
    says(notes.insert(&New { id: 2, text: 1, colour: None }).await.unwrap_err(), &["is taken"]);
    notes.insert(&New { id: 2, text: 2, colour: Some(3) }).await.unwrap();
    assert_eq!(notes.by(New::indexes().colour).get(3).unwrap().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backup_of_a_contracted_table_fits_a_table_that_the_same_type_has_created() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup").display().to_string();
    let source = node().await;
    source.create_table::<Old>().await.unwrap();
    source.table().unwrap().insert(&Old { id: 1, text: 1, fax: 1 }).await.unwrap();
    source.create_table::<New>().await.unwrap();
    source.contract::<New>().await.unwrap();
    Admin::of(&source).done(&["backup", &file]);
    for command in [&["restore", &file][..], &["restore", &file, "--merge"]] {
        let node = node().await;
        node.create_table::<New>().await.unwrap();
        Admin::of(&node).done(command);
        assert_eq!(node.table().unwrap().get(1).unwrap(), Some(New { id: 1, text: 1, colour: None }));
    }
}
