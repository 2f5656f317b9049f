//! Restores of a part at a live shard, and parts that differ only in their history.

use std::path::Path;

use tabularaft::backup::{BackupOptions, RestoreOptions};
use tabularaft::error::BackupFailure;
use tabularaft::{Node, OnExisting, RestoreSettings};

use super::moving::{TwoShards, part, part_name};
use crate::records::support::record;
use crate::remote::errors::says;

const MEMOS: u64 = 20;

record!(Memo(table = "memo", kind = "ordered-set", copy = "disc") { #[key] id: u64, rank: u8 });

/// Shard `a` holds all slots.
async fn with_memos() -> TwoShards {
    let two = TwoShards::start().await;
    two.shards.create_table::<Memo>(&["id"]).await.unwrap();
    let memos = two.shards.table::<Memo>().await.unwrap();
    memos.bulk_insert((0..MEMOS).map(|id| Memo { id, rank: 0 })).await.unwrap();
    two
}

async fn move_all(two: &TwoShards, to: &str) {
    two.ask_for_all_slots(to).await.unwrap();
    two.finish_moves().await;
}

/// Returns the warnings.
async fn replace_part(shard: &Node, file: &Path) -> Result<String, BackupFailure> {
    let tables = vec![part_name::<Memo>()];
    let options = RestoreOptions { tables, on_existing: OnExisting::Replace, ..RestoreOptions::default() };
    Ok(shard.restore_with(file, &RestoreSettings::from(options)).await?.warnings.join("\n"))
}

#[tokio::test]
async fn a_part_is_not_replaced_by_a_backup_from_before_its_shard_got_slots() {
    let two = with_memos().await;
    let dir = tempfile::tempdir().unwrap();
    let [of_a, of_b, only_part] = ["a", "b", "part"].map(|name| dir.path().join(name));
    two.a.backup(&of_a, &BackupOptions::default()).await.unwrap();
    two.b.backup(&of_b, &BackupOptions::default()).await.unwrap();
    assert!(!replace_part(&two.a, &of_a).await.unwrap().contains("slots"));

    move_all(&two, "b").await;
    says(replace_part(&two.b, &of_b).await, "would lose their records");
    assert_eq!(part::<Memo>(&two.b).count(), Ok(20));

    let options = BackupOptions { tables: vec![part_name::<Memo>()], ..BackupOptions::default() };
    two.b.backup(&only_part, &options).await.unwrap();
    says(replace_part(&two.b, &only_part).await, "its slots are unknown");

    // The same slots, in a later epoch.
    move_all(&two, "a").await;
    says(replace_part(&two.a, &of_a).await, "would lose their records");
    assert!(replace_part(&two.b, &of_a).await.unwrap().contains("have moved away"));

    // An empty part, as a recovery leaves of a ram table.
    two.a.drop_table(&part_name::<Memo>()).await.unwrap();
    two.a.client().create_table_named::<Memo>(&part_name::<Memo>()).await.unwrap();
    assert!(replace_part(&two.a, &of_a).await.unwrap().contains("may lack the records"));
    assert_eq!(part::<Memo>(&two.a).count(), Ok(20));
}

#[tokio::test]
async fn parts_that_differ_only_in_their_oldest_record_version_pass_verify_and_move() {
    record!(Wider(table = "memo", kind = "ordered-set", copy = "disc", version = 2) { #[key] id: u64, rank: u16 });
    let two = with_memos().await;
    let name = part_name::<Memo>();

    // The part of a is expanded from version 1, and the part of b begins at version 2.
    two.a.client().create_table_named::<Wider>(&name).await.unwrap();
    two.b.drop_table(&name).await.unwrap();
    two.b.client().create_table_named::<Wider>(&name).await.unwrap();
    assert_eq!(two.shards.verify().await.unwrap(), [""; 0]);

    for (to, shard) in [("b", &two.b), ("a", &two.a)] {
        move_all(&two, to).await;
        assert_eq!(part::<Wider>(shard).count(), Ok(20));
    }
}
