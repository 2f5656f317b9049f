//! Changes of the catalog that overlap. The calls of a `join!` read one version, so all but one of the calls have to try again.

use futures::future::join_all;
use tabularaft_shards::{ShardError, Shards};
use tabularaft_tests::PATIENCE;

use super::moving::{TwoShards, diskless};
use super::{Room, Seat, seeds};

async fn shard_names(shards: &Shards) -> Vec<String> {
    shards.status().await.unwrap().shards.into_iter().map(|shard| shard.name).collect()
}

#[tokio::test]
async fn changes_that_overlap_all_take_effect() {
    let (home, a) = (diskless().await, diskless().await);
    let client = home.client().with_timeout(PATIENCE);
    let created = join_all((0..2).map(|_| Shards::create(&client, [("a", seeds(&a))]))).await;
    let shards = created.into_iter().map(Result::unwrap).collect::<Vec<_>>().remove(0);

    let added = [("b", diskless().await), ("c", diskless().await), ("d", diskless().await)];
    let additions = join_all(added.iter().map(|(name, node)| shards.add(name, seeds(node))));
    let by_name = vec![format!("localhost:{}", a.listen_address().port())];
    let (additions, seeded, room) =
        tokio::join!(additions, shards.set_seeds("a", by_name), shards.create_table::<Room>(&["id"]));
    additions.into_iter().chain([seeded, room]).for_each(Result::unwrap);
    assert_eq!(shard_names(&shards).await, ["a", "b", "c", "d"]);

    let (b, c, seat) =
        tokio::join!(shards.remove("b"), shards.remove("c"), shards.create_table::<Seat>(&["room"]));
    [b, c, seat].into_iter().for_each(Result::unwrap);
    assert_eq!(shard_names(&shards).await, ["a", "d"]);
    assert_eq!(
        Vec::from_iter(shards.status().await.unwrap().tables.into_keys()),
        ["shard_room", "shard_seat"]
    );
}

#[tokio::test]
async fn a_change_that_has_lost_is_checked_again_against_the_change_that_has_won() {
    let two = TwoShards::start().await;
    let (first, second) = (diskless().await, diskless().await);

    // One name for two clusters.
    let added = join_all([&first, &second].map(|node| two.shards.add("c", seeds(node)))).await;
    let refusals: Vec<_> = added.into_iter().filter_map(Result::err).map(|error| error.to_string()).collect();
    assert!(
        matches!(refusals.as_slice(), [why] if why.contains("there is a shard c already")),
        "{refusals:?}"
    );

    // A shard is either removed, or gets slots.
    let (removed, moved) = tokio::join!(two.shards.remove("b"), two.ask_for_all_slots("b"));
    let status = two.shards.status().await.unwrap();
    let is_listed = status.shards.iter().any(|shard| shard.name == "b");
    match (&removed, &moved) {
        (Ok(()), Err(_)) => assert!(!is_listed && status.moves.is_empty(), "{status:?}"),
        (Err(ShardError::Busy(_)), Ok(())) => assert!(is_listed && !status.moves.is_empty(), "{status:?}"),
        other => panic!("{other:?}"),
    }
}
