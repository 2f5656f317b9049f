//! A unique index on a table that is too large for the leader to check between two writes.

use tabularaft::Rejection;
use tabularaft::schema::IndexDef;
use tabularaft_tests::TestCluster;

use super::{User, name, rejection};

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_adds_a_unique_index_learns_what_the_leader_finds_in_the_background() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<User>().await;
    let node = cluster[(cluster.wait_leader().await + 1) % 3].node();
    let users = node.table::<User>().unwrap();
    let all: Vec<User> = (0..3_000).map(|id| User::new(id, &format!("{id:04}@x"))).collect();
    for some in all.chunks(500) {
        futures::future::try_join_all(some.iter().map(|user| users.insert(user))).await.unwrap();
    }

    let twin = User::new(9_000, "2999@x");
    users.insert(&twin).await.unwrap();
    let unique = || IndexDef::on_field("mail").unique();
    let refused = rejection(node.add_index(&name("user"), unique()).await.unwrap_err());
    let Rejection::Duplicates { values: 1, first, .. } = &refused else { panic!("{refused}") };
    assert_eq!(first[0].keys, ["2999", "9000"]);

    users.delete(twin.id).await.unwrap();
    node.add_index(&name("user"), unique()).await.unwrap();
    let taken = rejection(users.insert(&twin).await.unwrap_err());
    assert!(matches!(taken, Rejection::UniqueViolation { .. }), "{taken}");
}
