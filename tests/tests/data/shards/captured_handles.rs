//! A sharded handle that a transaction's closure captures reads as the transaction does.

use super::{Room, start};
use crate::records::support::says;

#[tokio::test(flavor = "multi_thread")]
async fn no_increment_is_lost_and_another_partition_is_refused() {
    let (_nodes, shards) = start().await;
    let rooms = shards.table::<Room>().await.unwrap();
    rooms.insert(&Room { id: 1, swaps: 0 }).await.unwrap();
    let first = rooms.partition_of(1);

    let increments = (0..8).map(|_| {
        rooms.transaction(&first, async |tx| {
            let swaps = rooms.get(1).await?.unwrap().swaps + 1;
            tx.open(&rooms).await?.insert(&Room { id: 1, swaps }).await?;
            assert_eq!(rooms.get(1).await?.unwrap().swaps, swaps, "it sees the transaction's own write");
            Ok(())
        })
    });
    futures::future::try_join_all(increments).await.unwrap();
    assert_eq!(rooms.get(1).await.unwrap().unwrap().swaps, 8);

    let elsewhere = rooms.transaction(&first, async |_| Ok(rooms.contains(2).await?));
    says(elsewhere.await.unwrap_err(), &["outside the transaction's partition"]);
}
