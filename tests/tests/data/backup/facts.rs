//! Restores that follow what the cluster knows: copy modes, the `ttl` of a dropped table, and the keys that are present.

use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use tabularaft::CopyMode;

use super::*;
use crate::records::support::{Admin, def_of, node, says};

#[derive(Record, Serialize, Deserialize)]
#[record(table = "licence", copy = "disc", ttl = "1h")]
struct Licence {
    #[key]
    id: u64,
    #[expires]
    ends: SystemTime,
}

fn only_absent() -> RestoreOptions {
    RestoreOptions { on_existing: OnExisting::OnlyAbsent, ..defaults() }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dropped_table_returns_with_its_ttl_until_that_ttl_is_removed() {
    let node = node().await;
    let admin = Admin::of(&node);
    admin.line("table create code --kind set --copy disc --field id:u64 --key id");
    admin.line("table set code --ttl 1h --yes");
    let saved = Saved::of(&node).await;
    let restore = format!("restore {} --json", saved.file.display());

    for _ in 0..2 {
        admin.line("table drop code --yes");
        says(admin.line(&restore), &["the dropped table had the backup's ttl"]);
        assert_eq!(def_of(&node, "code").options.ttl_ms, Some(3_600_000));
    }

    admin.line("table set code --ttl none");
    admin.line("table rename code kept");
    admin.line(&restore);
    assert_eq!(def_of(&node, "code").options.ttl_ms, None);

    admin.line("table drop code --yes");
    admin.line(&restore);
    assert_eq!(def_of(&node, "code").options.ttl_ms, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_expiry_holds_against_a_running_program_and_is_refused_for_a_merge() {
    let node = node().await;
    node.create_table::<Licence>().await.unwrap();
    let ends = SystemTime::now() + Duration::from_secs(3_600);
    node.table::<Licence>().unwrap().insert(&Licence { id: 1, ends }).await.unwrap();
    let saved = Saved::of(&node).await;

    let mut settings = RestoreSettings::from(only_absent());
    settings.no_expiry = true;
    says(node.restore_with(&saved.file, &settings).await.unwrap_err(), &["has an expiry rule"]);

    for flags in ["--into licence=beside", "--replace"] {
        Admin::of(&node).line(&format!("restore {} --no-expiry {flags}", saved.file.display()));
    }
    node.create_table::<Licence>().await.unwrap();
    for copy in node.store_view().unwrap().tables() {
        assert_eq!((copy.len(), copy.def().options.ttl_ms, copy.layout().expires()), (1, None, None));
    }

    Admin::of(&node).line("table contract licence --yes");
    assert_eq!(
        node.store_view().unwrap().table_named(&name("licence")).unwrap().layout().expires(),
        Some("ends")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_table_loads_in_the_mode_of_each_node_and_a_new_ram_table_is_named() {
    let cluster = TestCluster::start(1).await;
    let node = cluster[0].node();
    node.create_table::<RamWord>().await.unwrap();
    node.table::<RamWord>().unwrap().insert(&RamWord::new("a", "word")).await.unwrap();
    node.copy_table(&name("ram_word"), node.name(), CopyMode::DiscOnly).await.unwrap();
    let saved = Saved::of(node).await;
    let admin = client(&cluster, 0).await;

    let beside = RestoreOptions { into: [(name("ram_word"), name("beside"))].into(), ..defaults() };
    for options in [replacing(), beside] {
        let mut modes = Vec::new();
        let outcome = admin
            .restore_with(&saved.file, &options.into(), |_| {
                let view = node.store_view().unwrap();
                modes.extend(
                    view.tables()
                        .filter(|copy| copy.def().name.contains("restoring"))
                        .map(|copy| copy.mode()),
                );
            })
            .await;
        modes.dedup();
        assert_eq!((modes, outcome.unwrap().warnings), (vec![CopyMode::DiscOnly], Vec::new()));
    }

    node.drop_table(&name("ram_word")).await.unwrap();
    let warnings = node.restore_with(&saved.file, &defaults().into()).await.unwrap().warnings.join("\n");
    says(warnings, &["on no disk", &format!("copy-table ram_word --to {} --copy disc`", node.name())]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_of_the_absent_records_overwrites_no_write_however_the_two_overlap() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    let words = cluster[0].node().table::<DiscWord>().unwrap();
    fill_words(cluster[0].node(), 3_000).await;
    let saved = Saved::of(cluster[0].node()).await;
    words.clear().await.unwrap();

    let options = only_absent();
    let writing = async {
        for n in (0..3_000).step_by(20) {
            words.insert(&DiscWord::new(format!("{n:06}"), "new")).await.unwrap();
        }
    };
    tokio::join!(cluster[1].node().restore(&saved.file, &options), writing).0.unwrap();

    words.delete("000001").await.unwrap();
    let report = cluster[2].node().restore(&saved.file, &options).await.unwrap();
    assert_eq!((report.tables[0].outcome, report.tables[0].records), (Restored::Completed, 1));
    words.linearize().await.unwrap();
    for n in 0..3_000 {
        let key = format!("{n:06}");
        let text = if n % 20 == 0 { "new".to_owned() } else { format!("word {n}") };
        assert_eq!(words.get(key.as_str()).unwrap(), Some(DiscWord::new(key, text)));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_taken_unique_value_keeps_only_its_own_record_absent() {
    let node = node().await;
    let admin = Admin::of(&node);
    admin.line("table create user --kind set --copy disc --field id:u64 --field mail:u64 --key id");
    admin.line("index add user mail --on mail --unique");
    (0..5).for_each(|id| drop(admin.line(&format!(r#"put user {{"id":{id},"mail":{id}}}"#))));
    let saved = Saved::of(&node).await;
    admin.line("table clear user --yes");
    admin.line(r#"put user {"id":9,"mail":2}"#);

    let outcome = node.restore_with(&saved.file, &only_absent().into()).await.unwrap();
    assert_eq!(outcome.report.tables[0].records, 4);
    says(outcome.warnings.join("\n"), &["1 of the absent records were NOT restored"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_that_another_restore_has_ended_leaves_the_table_of_that_restore() {
    let cluster = TestCluster::start(1).await;
    let node = cluster[0].node();
    cluster.create::<DiscWord>().await;
    fill_words(node, 10).await;
    let saved = Saved::of(node).await;
    let admin = client(&cluster, 0).await;
    let options = replacing();

    // Each restore is polled until it begins to load.
    let loads = [(); 2].map(|()| tokio::sync::Notify::new());
    let mut restores = Vec::new();
    for loads in &loads {
        let mut restore = Box::pin(admin.restore(&saved.file, &options, |_| loads.notify_one()));
        tokio::select! {
            biased;
            () = loads.notified() => restores.push(restore),
            ended = &mut restore => panic!("{ended:?}"),
        }
    }

    says(restores.remove(0).await.unwrap_err(), &["another restore"]);
    restores.remove(0).await.unwrap();
}
