//! `delete --where` beside a writer, and beside a fault.

use tabularaft::admin::AdminClient;
use tabularaft::admin::protocol::{FieldFilter, ReadMode, ScanRequest, TableRef};
use tabularaft::schema::IndexOn;
use tabularaft_tests::{PATIENCE, TestCluster};

use crate::records::support::{Admin, node, says};

#[tokio::test(flavor = "multi_thread")]
async fn the_slices_of_a_deletion_do_not_follow_a_writer_that_appends() {
    let node = node().await;
    let admin = Admin::of(&node);
    let client = AdminClient::connect(&admin.0, None, PATIENCE).await.unwrap();

    for (name, options) in [
        ("scanned", "--kind ordered-set"),
        ("indexed", "--kind ordered-set --index state"),
        ("bag", "--kind bag"),
    ] {
        admin.line(&format!("table create {name} {options} --field id:u64 --field state:string --key id"));
        let put = |id: usize| admin.line(&format!(r#"put {name} {{"id":{id},"state":"done"}}"#));
        (0..4).map(put).for_each(drop);

        let info = client.table(&name.parse().unwrap()).await.unwrap();
        let mut scan = ScanRequest {
            as_stored: false,
            table: TableRef { name: info.def.name.clone(), id: info.id },
            from: None,
            to: None,
            prefix: None,
            filters: vec![FieldFilter { on: IndexOn::Field("state".to_owned()), equals: "done".to_owned() }],
            reverse: false,
            limit: 1,
            after: None,
            read: ReadMode::Linearizable,
        };
        let mut found = 0;
        for appended in 4..12 {
            let slice = client.next_slice(&scan, &[]).await.unwrap();
            found += slice.records.len();
            scan.after = slice.next;
            if scan.after.is_none() {
                break;
            }
            put(appended);
        }
        assert_eq!((found, scan.after), (4, None), "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_deletion_counts_the_records_whose_outcome_is_unknown() {
    let cluster = TestCluster::start(1).await;
    let admin = Admin(cluster[0].address());
    admin.line("table create job --copy disc --field id:u64 --key id");
    for id in 0..3 {
        admin.line(&format!(r#"put job {{"id":{id}}}"#));
    }

    let held = cluster[0].disk().hold_syncs();
    let refusal = admin.refused(&["delete", "job", "--where", "id>0", "--yes", "--timeout", "3"]);
    drop(held);
    says(refusal, &["deleted before: 0 records", "perhaps deleted: up to 2 records more"]);
}
