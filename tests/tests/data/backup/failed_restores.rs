//! Restores that are refused or interrupted.

use tabularaft::schema::{IndexDef, TableOption};

use super::*;
use crate::records::support::{node, says};

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_foreign_newer_or_short_file_is_refused_and_nothing_changes() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<DiscWord>().await;
    let node = cluster[0].node();
    fill_words(node, 200).await;
    let dir = tempfile::tempdir().unwrap();
    let good = dir.path().join("good.backup");
    node.backup(&good, &all()).await.unwrap();
    let bytes = std::fs::read(&good).unwrap();
    let mut flipped = bytes.clone();
    let middle = flipped.len() / 2;
    flipped[middle] ^= 4;
    let mut newer = bytes.clone();
    newer[8] = 7;
    let crc = crc32c::crc32c(&newer[..12]).to_le_bytes();
    newer[12..16].copy_from_slice(&crc);
    let cases = [
        ("damaged", flipped, "is damaged at byte"),
        ("short", bytes[..bytes.len() - 5].to_vec(), "was cut short"),
        ("newer", newer, "format version 7"),
        ("foreign", b"{\"key\":\"a\",\"word\":\"b\"}\n".to_vec(), "no tabularaft backup"),
        ("empty", Vec::new(), "no tabularaft backup"),
    ];
    let before = node.store_view().unwrap();
    for (what, bytes, expected) in cases {
        let file = dir.path().join(what);
        std::fs::write(&file, bytes).unwrap();
        let refused = node.restore(&file, &replacing()).await.unwrap_err();
        let said = refused.to_string();
        assert!(said.contains(expected) && said.contains(what), "{what}: {said}");
        assert!(matches!(refused, BackupFailure::File(_)), "{refused:?}");
    }
    let missing = node.restore(dir.path().join("missing"), &defaults()).await.unwrap_err();
    assert!(missing.to_string().contains("missing"), "{missing}");
    let after = node.store_view().unwrap();
    assert_eq!(after.schema(), before.schema());
    assert_eq!(contents(&after), contents(&before));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn an_interrupted_restore_shows_nothing_of_its_table_and_the_next_one_clears_up() {
    let backed_up = BackedUp::words(20_000).await;
    let cluster = elsewhere(3).await;
    let restoring = backed_up.begin_restore(client(&cluster, 1).await).await;
    restoring.abort();
    assert!(restoring.await.unwrap_err().is_cancelled());
    let node = cluster[0].node();
    wait_for("the hidden table is there", PATIENCE, || {
        let view = node.store_view().unwrap();
        let hidden = view.table_named(&name("tabularaft_restoring.disc_word")).map(|copy| copy.len());
        hidden.ok_or_else(|| "it is not".to_owned())
    })
    .await;
    assert!(node.table::<DiscWord>().is_err(), "nothing of the table is visible");
    let backup = node.backup(backed_up.dir.path().join("meanwhile.backup"), &all()).await.unwrap();
    assert!(backup.tables.is_empty(), "what is being restored is in no backup");

    node.restore(&backed_up.file, &defaults()).await.unwrap();
    backed_up.is_held_by(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_continues_under_another_leader() {
    let backed_up = BackedUp::words(20_000).await;
    let mut cluster = elsewhere(3).await;
    let leader = cluster.wait_leader().await;
    let asked = (leader + 1) % 3;
    let restoring = backed_up.begin_restore(client(&cluster, asked).await).await;
    cluster.kill(leader).await;
    restoring.await.unwrap().unwrap();
    cluster.restart(leader).await;
    cluster.wait_ready().await;
    backed_up.is_held_by(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merge_that_stops_says_how_many_records_it_has_written() {
    let backed_up = BackedUp::words(3_000).await;
    let node = node().await;
    node.create_table::<DiscWord>().await.unwrap();
    node.add_index(&name("disc_word"), IndexDef::on_field("word").unique()).await.unwrap();
    let words = node.table::<DiscWord>().unwrap();
    words.insert(&DiscWord::new("other", "word 1500")).await.unwrap();

    let merging = RestoreOptions { on_existing: OnExisting::Merge, ..defaults() };
    node.set_table_option(&name("disc_word"), TableOption::RecordsMax(Some(9_000))).await.unwrap();
    let mut dry_run = RestoreSettings::from(merging.clone());
    dry_run.dry_run = true;
    let warnings = node.restore_with(&backed_up.file, &dry_run).await.unwrap().warnings;
    says(warnings.join("\n"), &["does not check", "the unique index word or the limit of 9000 records"]);

    let stopped = node.restore(&backed_up.file, &merging).await.unwrap_err();
    assert!(matches!(stopped, BackupFailure::PartlyMerged { .. }), "{stopped}");
    let written = format!("has written {} records to table disc_word", words.count().unwrap() - 1);
    says(stopped, &["is taken", &written, "--into"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_that_any_member_marks_are_replaced_only_together_and_never_merged() {
    let cluster = TestCluster::start(2).await;
    cluster.create::<DiscWord>().await;
    cluster.create::<DiscCount>().await;
    cluster.create::<RamWord>().await;
    cluster[1].node().restore_only_together(&[name("disc_word"), name(DiscCount::TABLE)]);
    let node = cluster[0].node();
    let saved = Saved::of(node).await;

    let merging = RestoreOptions { on_existing: OnExisting::Merge, ..defaults() };
    says(node.restore(&saved.file, &merging).await.unwrap_err(), &["a merge into", "only together"]);
    let one = RestoreOptions { tables: vec![name("disc_word")], ..replacing() };
    says(node.restore(&saved.file, &one).await.unwrap_err(), &["leaves out table", DiscCount::TABLE]);

    let beside = RestoreOptions { into: BTreeMap::from([(name("disc_word"), name("beside"))]), ..one };
    let unmarked = RestoreOptions { tables: vec![name(RamWord::TABLE)], ..merging };
    for allowed in [beside, unmarked, replacing()] {
        node.restore(&saved.file, &allowed).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_quorum_the_status_and_a_refused_backup_name_the_backup_that_saves_ram_tables() {
    let mut cluster = TestCluster::start(3).await;
    cluster.create::<RamWord>().await;
    cluster[0].node().table::<RamWord>().unwrap().insert(&RamWord::new("a", "b")).await.unwrap();
    let all_vote = || cluster.handles().iter().all(|node| node.voters().len() == 3);
    eventually("all vote", PATIENCE, all_vote).await;
    cluster.kill(1).await;
    cluster.kill(2).await;

    let node = cluster[0].node();

    says(node.backup_to(Vec::new(), &all()).await.unwrap_err(), &["a local read is still possible"]);
    let client = tabularaft::admin::AdminClient::connect(&node.listen_address().to_string(), None, PATIENCE)
        .await
        .unwrap();
    let last_resort = client.status().await.unwrap().next_step.unwrap().last_resort;
    let codes: Vec<_> = last_resort.iter().map(|action| action.code.as_str()).collect();
    assert_eq!(codes, ["back-up", "stop", "recover", "start", "restore"]);
    let local = BackupOptions { read: tabularaft::admin::protocol::ReadMode::Local, ..all() };
    assert_eq!(node.backup_to(Vec::new(), &local).await.unwrap().1.records, 1);
}
