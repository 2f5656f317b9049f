//! Sequences and record versions only rise, whichever way the records come back.

use tabularaft::schema::TableOption;

use super::*;
use crate::records::support::{Admin, node, says};

/// A node with one record, whose sequence has handed out the ids up to 10.
async fn shop() -> Node {
    let node = node().await;
    node.create_table::<DiscWord>().await.unwrap();
    fill_words(&node, 1).await;
    node.sequence("order").await.unwrap().reserve(10).await.unwrap();
    node
}

async fn next_id(node: &Node) -> u64 {
    node.sequence("order").await.unwrap().next().await.unwrap()
}

fn version(node: &Node) -> u64 {
    node.table::<DiscWord>().unwrap().get_versioned("000000").unwrap().unwrap().version
}

#[tokio::test(flavor = "multi_thread")]
async fn no_restore_into_the_same_cluster_rewinds_a_sequence_or_raises_the_epoch() {
    let node = shop().await;
    let saved = Saved::of(&node).await;
    assert_eq!(next_id(&node).await, 11);
    for (on_existing, id) in [(OnExisting::Merge, 12), (OnExisting::Replace, 13)] {
        let report = node.restore(&saved.file, &RestoreOptions { on_existing, ..defaults() }).await.unwrap();
        assert_eq!(report.tables[1].outcome, Restored::Raised);
        assert_eq!(next_id(&node).await, id);
    }
    assert_eq!(node.epoch().unwrap(), 0);

    node.set_table_option(&name("tabularaft.sequence"), TableOption::ReadOnly(true)).await.unwrap();
    node.restore(&saved.file, &replacing()).await.unwrap();

    let into = BTreeMap::from([(name("disc_word"), name("tabularaft.sequence"))]);
    let over_counters = RestoreOptions { tables: vec![name("disc_word")], into, ..replacing() };
    says(node.restore(&saved.file, &over_counters).await.unwrap_err(), &["only raises"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn one_table_of_another_cluster_raises_sequences_and_versions_by_every_command() {
    let source = shop().await;
    let saved = Saved::of(&source).await;
    let file = saved.file.display();
    Admin::of(&source).line(&format!("dump --all {file}.ndjson"));

    for (command, id, epoch) in [
        (format!("restore {file} --table disc_word --skip-ids 0"), 11, 1),
        (format!("restore {file} --skip-ids 100 --epoch 7"), 111, 7),
        (format!("load --all {file}.ndjson --skip-ids 5 --epoch 2"), 16, 2),
        (format!("import disc_word --from {}", source.listen_address()), 11, 1),
    ] {
        let node = node().await;
        assert_eq!(next_id(&node).await, 1);
        fill_words(&source, 1).await;

        Admin::of(&node).line(&format!("{command} --dry-run"));
        assert_eq!((next_id(&node).await, node.epoch().unwrap()), (2, 0), "{command} --dry-run");

        Admin::of(&node).line(&command);
        assert_eq!((next_id(&node).await, node.epoch().unwrap()), (id, epoch), "{command}");
        assert!(version(&node) > version(&source), "{command}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_epoch_rises_above_that_of_later_backups_of_the_lost_cluster() {
    let saved = Saved::of(&shop().await).await;
    let node = node().await;
    let mut settings = RestoreSettings::default();
    settings.highest_backup_epoch = 4;
    says(node.restore_with(&saved.file, &settings).await.unwrap_err(), &["--skip-ids"]);
    settings.skip_ids = 0;
    node.restore_with(&saved.file, &settings).await.unwrap();
    assert_eq!(node.epoch().unwrap(), 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_text_dump_carries_the_epoch() {
    let saved = Saved::of(&shop().await).await;
    let file = saved.file.display();
    let source = node().await;
    Admin::of(&source).line(&format!("restore {file} --epoch 3 --skip-ids 0"));
    Admin::of(&source).line(&format!("dump --all {file}.ndjson"));

    let node = node().await;
    Admin::of(&node).line(&format!("load --all {file}.ndjson --skip-ids 0"));
    assert_eq!(node.epoch().unwrap(), 3);
    assert!(version(&node) > version(&source));
}
