//! A node that has lost its owned record can still write, unless each write checks that record.
#![allow(dead_code, reason = "the documentation tests run the program's `main`")]

include!("programs/owned_claim.rs");

use tabularaft::NodeConfig;
use tabularaft_testing::Cluster;

const PARTITION: u32 = 7;
const OWNER_GRACE_MS: u64 = 3_000;

async fn claim_and_save(node: Node, next: u64) -> u64 {
    node.create_table::<Claim>().await.unwrap();
    node.create_table::<Offset>().await.unwrap();

    let version = node.table::<Claim>().unwrap().insert_new(&Claim { partition: PARTITION }).await.unwrap();
    save(&node, version, &Offset { partition: PARTITION, next }).await.unwrap();
    version
}

async fn stored_offset(node: Node) -> u64 {
    node.linearize().await.unwrap();
    node.table::<Offset>().unwrap().get(PARTITION).unwrap().unwrap().next
}

#[test]
fn a_former_owner_overwrites_its_successor_unless_it_checks_its_claim() {
    let faults: [fn(&mut Cluster); 2] = [|cluster| cluster.pause(2), |cluster| cluster.partition(&[2])];
    let repairs: [fn(&mut Cluster); 2] = [|cluster| cluster.resume(2), Cluster::heal];

    for (fault, repair) in faults.into_iter().zip(repairs) {
        let config = NodeConfig { owner_grace_ms: OWNER_GRACE_MS, ..NodeConfig::default() };
        let mut cluster = Cluster::with_config(3, 0, config);
        let lost_version = cluster.run(2, |node| claim_and_save(node, 100));

        fault(&mut cluster);
        let is_free = |node: &Node| node.table::<Claim>().unwrap().get(PARTITION).unwrap().is_none();
        cluster.wait_until("the claim is deleted", |cluster| cluster.with_node(0, is_free));
        cluster.run(0, |node| claim_and_save(node, 500));
        repair(&mut cluster);

        let late = || Offset { partition: PARTITION, next: 101 };
        let checked = cluster.run(2, |node| async move { save(&node, lost_version, &late()).await });
        assert!(matches!(checked, Err(TransactionError::Aborted(_))), "{checked:?}");
        assert_eq!(cluster.run(0, stored_offset), 500);

        cluster.run(2, |node| async move { node.table::<Offset>().unwrap().insert(&late()).await }).unwrap();
        assert_eq!(cluster.run(0, stored_offset), 101);
    }
}
