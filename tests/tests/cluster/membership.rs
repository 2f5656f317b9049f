//! Nodes that join, leave and are removed while others write.

use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use tabularaft::{CopyMode, JoinError, Lifecycle, LocalData, NodeConfig, RemoveOptions};
use tabularaft_tests::clients::workload::{Writers, check_all};
use tabularaft_tests::tables::{DiscWord, RamCount, RamEvent, RamWord};
use tabularaft_tests::{PATIENCE, TestCluster, eventually, retry};

#[tokio::test(flavor = "multi_thread")]
async fn members_join_and_leave_the_leader_among_them_while_others_write() {
    let mut cluster = TestCluster::start(3).await;
    cluster.create::<RamEvent>().await;
    cluster.create::<RamCount>().await;
    let leader = cluster.wait_leader().await;
    let stays = (leader + 1) % 3;
    let writers = Writers::start::<RamEvent, RamCount>(&cluster, &[stays, stays]);
    writers.wait_for_more(200).await;
    let fourth = cluster.add("n4@localhost");
    cluster.start_joining(fourth, stays).await.unwrap();
    writers.wait_for_more(50).await;
    assert_eq!(cluster[stays].node().members().len(), 4);
    cluster[leader].run(|node| async move { node.leave().await }).await.unwrap();
    writers.wait_for_more(50).await;
    let left = cluster[leader].node();
    assert_eq!(left.members().len(), 1, "it is alone now");
    left.create_table::<RamWord>().await.unwrap();
    left.table::<RamWord>().unwrap().insert(&RamWord::new("alone", "yes")).await.unwrap();
    let again = cluster[stays].address();
    let joined =
        cluster[leader].run(|node| async move { node.join_with(&again, LocalData::Discard).await }).await;
    joined.unwrap();
    writers.wait_for_more(50).await;
    let tallies = writers.stop().await;
    cluster.wait_ready().await;
    eventually("all are members", PATIENCE, || {
        cluster.handles().iter().all(|node| node.members().len() == 4)
    })
    .await;
    check_all::<RamEvent, RamCount>(&cluster, &tallies).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_node_that_starts_again_is_notified_and_forms_no_cluster_of_its_own() {
    let mut cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    cluster[0].node().table::<DiscWord>().unwrap().insert(&DiscWord::new("a", "b")).await.unwrap();
    cluster.wait_equal_copies().await;
    cluster.stop(2).await;
    let removed = cluster[2].name().clone();
    cluster[0]
        .run(|node| async move { node.remove(&removed, RemoveOptions::default()).await })
        .await
        .unwrap();
    assert_eq!(cluster[0].node().members().len(), 2);
    for _ in 0..2 {
        cluster.restart(2).await;
        let node = cluster[2].node();
        retry("the node learns that it was removed", PATIENCE, || async {
            match node.wait_for_tables(&[], Duration::from_millis(100)).await {
                Err(error) if error.to_string().contains("removed") => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
        .await;
        // It is notified while it participates in Raft, and then begins an incarnation in which it does not.
        let (words, kept) = retry("it can be read", PATIENCE, || async {
            let words = node.table::<DiscWord>()?.with_timeout(Duration::from_millis(500));
            words.contains("a").map(|kept| (words, kept))
        })
        .await;
        assert!(kept, "it keeps what it has");
        assert!(words.insert(&DiscWord::new("own", "x")).await.is_err(), "it accepts nothing");
        assert!(!node.is_leader());
        cluster.kill(2).await;
    }
    cluster.restart(2).await;
    let peer = cluster[0].address();
    let joined = cluster[2].run(|node| async move { node.join_with(&peer, LocalData::Discard).await }).await;
    joined.unwrap();
    cluster.wait_ready().await;
    assert_eq!(cluster.wait_equal_copies().await.records("disc_word"), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_node_joins_again_at_once_although_it_has_not_been_notified() {
    let mut cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    cluster.wait_equal_copies().await;
    cluster.stop(2).await;
    let removed = cluster[2].name().clone();
    let options = RemoveOptions::default();
    cluster[0].run(|node| async move { node.remove(&removed, options).await }).await.unwrap();
    cluster.restart(2).await;
    let peer = cluster[0].address();
    // The notice of its removal is also a change of its membership, and only one is made at a time.
    retry("the removed node joins again", PATIENCE, async || {
        let peer = peer.clone();
        let joined =
            cluster[2].run(|node| async move { node.join_with(&peer, LocalData::Discard).await }).await;
        match joined {
            Ok(_) => Ok(()),
            Err(JoinError::Busy) => Err("another change is under way".to_owned()),
            Err(error) => panic!("refused: {error}"),
        }
    })
    .await;
    assert_eq!(cluster[0].node().members().len(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_joiner_that_dies_in_the_middle_has_what_it_had_when_it_starts_again() {
    for victim in ["joiner", "seed"] {
        let mut cluster = TestCluster::start(1).await;
        cluster.create::<DiscWord>().await;
        cluster[0].node().table::<DiscWord>().unwrap().insert(&DiscWord::new("theirs", "x")).await.unwrap();
        let joiner = cluster.add("joiner@localhost");
        cluster.start_alone(joiner).await.unwrap();
        let own = cluster[joiner].node();
        own.create_table::<RamWord>().await.unwrap();
        own.create_table::<DiscWord>().await.unwrap();
        own.table::<DiscWord>().unwrap().insert(&DiscWord::new("mine", "x")).await.unwrap();
        let mut events = own.lifecycle();
        let peer = cluster[0].address();
        let joining =
            cluster[joiner].begin(|node| async move { node.join_with(&peer, LocalData::Discard).await });
        while !matches!(events.recv().await.unwrap(), Lifecycle::Admitted { .. }) {}
        cluster.links().block(cluster[0].name(), cluster[joiner].name());
        if victim == "joiner" {
            cluster.kill(joiner).await;
            cluster.heal();
            drop(joining);
            cluster.restart(joiner).await;
        } else {
            cluster.kill(0).await;
            cluster.heal();
            let outcome = joining.await.unwrap();
            assert!(outcome.is_err(), "{outcome:?}");
        }
        let words = cluster[joiner].node().table::<DiscWord>().unwrap();
        let node = cluster[joiner].node();
        node.wait_for_tables(&["disc_word"], PATIENCE).await.unwrap();
        assert!(words.contains("mine").unwrap(), "{victim} died");
        assert!(!words.contains("theirs").unwrap(), "{victim} died");
        words.insert(&DiscWord::new("next", "x")).await.unwrap();
        assert_eq!(node.members().len(), 1);
        if victim == "seed" {
            cluster.restart(0).await;
            cluster[0].node().wait_for_tables(&["disc_word"], PATIENCE).await.unwrap();
        }
        // The incomplete member entry of the first attempt does not prevent the next join.
        let peer = cluster[0].address();
        let again =
            cluster[joiner].run(|node| async move { node.join_with(&peer, LocalData::Discard).await }).await;
        again.unwrap_or_else(|error| panic!("{victim} died, and the next join failed: {error}"));
        assert_eq!(cluster[0].node().members().len(), 2);
        cluster.wait_equal_copies().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_has_just_died_can_be_removed_at_once() {
    let mut cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    let leader = cluster.wait_leader().await;
    let (dead, survivor) = (cluster[leader].name().clone(), (leader + 1) % 3);
    cluster.kill(leader).await;
    // The survivor still considers the dead node the leader, and must not keep sending its request there.
    let removed = cluster[survivor]
        .run(move |node| async move { node.remove(&dead, RemoveOptions::default()).await })
        .await;
    removed.unwrap();
    assert_eq!(cluster[survivor].node().members().len(), 2);
    let words = cluster[survivor].node().table::<DiscWord>().unwrap();
    words.insert(&DiscWord::new("next", "x")).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leave_that_would_leave_no_majority_is_refused_and_nothing_stops() {
    let mut cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    let leader = cluster.wait_leader().await;
    let (dead, leaver) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.kill(dead).await;
    for leaver in [leaver, leader] {
        let left = cluster[leaver].run(|node| async move { node.leave().await }).await;
        let said = left.unwrap_err().to_string();
        assert!(said.contains(cluster[dead].name().as_str()), "who is missing is named: {said}");
        assert!(!said.contains("LogId"), "{said}");
    }
    let words = cluster[leaver].node().table::<DiscWord>().unwrap();
    words.insert(&DiscWord::new("next", "x")).await.unwrap();
    cluster.restart(dead).await;
    cluster.wait_ready().await;
    cluster[leaver].run(|node| async move { node.leave().await }).await.unwrap();
    assert_eq!(cluster[leader].node().members().len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn learners_take_the_place_of_voters_that_leave_and_the_last_old_voter_can_leave() {
    let mut cluster = TestCluster::builder(6).config(|config| config.voters_max = 3).start().await;
    cluster.create::<DiscWord>().await;
    let voters = |cluster: &TestCluster| cluster[5].node().voters().len();
    eventually("three of six vote", PATIENCE, || voters(&cluster) == 3).await;
    for leaver in [2, 1, 0] {
        cluster[leaver].run(|node| async move { node.leave().await }).await.unwrap();
        eventually("three vote", PATIENCE, || voters(&cluster) == 3).await;
    }
    assert_eq!(cluster[5].node().members().len(), 3);
    cluster.kill(3).await;
    let words = cluster[5].node().table::<DiscWord>().unwrap();
    words.insert(&DiscWord::new("next", "x")).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_number_of_voters_stays_odd_and_operators_say_who_may_vote() {
    let mut cluster = TestCluster::start(4).await;
    let id = |cluster: &TestCluster, at: usize| cluster[at].node().incarnation().unwrap().node;
    let voters = |cluster: &TestCluster| cluster[0].node().voters();
    let all =
        |cluster: &TestCluster, hosts: &[usize]| hosts.iter().map(|at| id(cluster, *at)).collect::<Vec<_>>();
    eventually("three of four vote", PATIENCE, || voters(&cluster) == all(&cluster, &[0, 1, 2])).await;
    let second = cluster[1].name().clone();
    cluster[3].run(|node| async move { node.demote(&second).await }).await.unwrap();
    eventually("the fourth votes instead", PATIENCE, || voters(&cluster) == all(&cluster, &[0, 2, 3])).await;
    let second = cluster[1].name().clone();
    cluster[3].run(|node| async move { node.promote(&second).await }).await.unwrap();
    assert_eq!(voters(&cluster), all(&cluster, &[0, 2, 3]), "four would be even");
    let fifth = cluster.add("n5@localhost");
    cluster.start_joining(fifth, 0).await.unwrap();
    eventually("all five vote", PATIENCE, || voters(&cluster).len() == 5).await;
    let leader = cluster[0].name().clone();
    cluster[0].run(|node| async move { node.demote(&leader).await }).await.unwrap();
    eventually("the leader has handed over", PATIENCE, || {
        cluster[1].node().voters().len() == 3 && !cluster[1].node().voters().contains(&id(&cluster, 0))
    })
    .await;
}

/// EK-63
#[tokio::test(flavor = "multi_thread")]
async fn a_joiner_at_an_address_that_nobody_reaches_is_refused_and_nothing_has_changed() {
    let mut cluster = TestCluster::start(1).await;
    cluster.create::<DiscWord>().await;
    let joiner = cluster.add("n2@localhost");
    let (peer, nowhere) = (cluster[0].address(), "127.0.0.1:1".to_owned());
    let other = cluster[0].address();
    for advertised in [nowhere, other] {
        let peer = peer.clone();
        let refused = cluster.start_with(joiner, |builder| builder.advertise(advertised).join(peer)).await;
        let said = format!("{:?}", refused.unwrap_err());
        assert!(said.contains("Unreachable"), "{said}");
        assert_eq!(cluster[0].node().members().len(), 1);
    }
    for advertised in ["0.0.0.0:7100", "localhost"] {
        let refused = cluster.start_with(joiner, |builder| builder.advertise(advertised)).await;
        let said = refused.unwrap_err().to_string();
        assert!(said.contains("HOST:PORT"), "{said}");
    }
    let words = cluster[0].node().table::<DiscWord>().unwrap();
    words.insert(&DiscWord::new("next", "x")).await.unwrap();
    cluster.start_joining(joiner, 0).await.unwrap();
    eventually("the joiner votes", PATIENCE, || cluster[0].node().voters().len() == 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_a_disk_that_is_stopped_and_started_again_takes_no_vote_with_it() {
    let mut cluster = TestCluster::builder(1).diskless().start().await;
    cluster.create::<DiscWord>().await;
    let guest = cluster.add("n2@localhost");
    let peer = cluster[0].address();
    for _ in 0..2 {
        let peer = peer.clone();
        cluster.start_with(guest, |builder| builder.without_disk().join(peer)).await.unwrap();
        eventually("the guest votes", PATIENCE, || cluster[0].node().voters().len() == 2).await;
        cluster.stop(guest).await;
        let words = cluster[0].node().table::<DiscWord>().unwrap();
        words.insert(&DiscWord::new("next", "x")).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_a_disk_that_is_removed_keeps_its_records_and_says_that_it_is_no_member() {
    let mut cluster = TestCluster::start(1).await;
    cluster.create::<DiscWord>().await;
    cluster[0].node().table::<DiscWord>().unwrap().insert(&DiscWord::new("a", "b")).await.unwrap();
    let guest = cluster.add("n2@localhost");
    let peer = cluster[0].address();
    cluster.start_with(guest, |builder| builder.without_disk().join(peer)).await.unwrap();
    let name = cluster[guest].name().clone();
    cluster[0].node().remove(&name, RemoveOptions { live: true, force: false }).await.unwrap();
    let node = cluster[guest].node();
    retry("the node learns that it was removed", PATIENCE, || async {
        match node.wait_for_tables(&[], Duration::from_millis(100)).await {
            Err(error) if error.to_string().contains("removed") => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await;
    let words = node.table::<DiscWord>().unwrap().with_timeout(Duration::from_millis(500));
    assert!(words.contains("a").unwrap(), "it keeps what it has");
    assert!(words.insert(&DiscWord::new("own", "x")).await.is_err(), "it accepts nothing");
}

/// EK-14
#[tokio::test(flavor = "multi_thread")]
async fn what_an_operator_has_set_for_a_node_without_a_disk_outlives_its_process() {
    let mut cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    let guest = cluster.add("n4@localhost");
    let (name, table) = (cluster[guest].name().clone(), "disc_word".parse().unwrap());
    let peer = cluster[0].address();
    cluster.start_with(guest, |builder| builder.without_disk().join(peer)).await.unwrap();
    cluster[0].node().demote(&name).await.unwrap();
    cluster[0].node().copy_table(&table, &name, CopyMode::Ram).await.unwrap();
    let ends: [fn(&mut TestCluster, usize) -> BoxFuture<'_, ()>; 2] =
        [|cluster, at| cluster.stop(at).boxed(), |cluster, at| cluster.kill(at).boxed()];
    for end in ends {
        end(&mut cluster, guest).await;
        let peer = cluster[0].address();
        cluster.start_with(guest, |builder| builder.without_disk().join(peer)).await.unwrap();
        let view = cluster[0].node().store_view().unwrap();
        assert_eq!(view.schema().mode_on("disc_word", &name), Some(CopyMode::Ram));
        let member = view.system().member_named(&name).map(|(_, member)| member.may_vote);
        assert_eq!(member, Some(false), "an operator has taken its vote");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_does_not_start_with_a_setting_that_forbids_its_vote() {
    let mut cluster = TestCluster::start(2).await;
    cluster.stop(1).await;
    let forbidden = NodeConfig { voter: false, ..cluster.config().clone() };
    let refused = cluster.start_with(1, |builder| builder.config(forbidden)).await;
    let said = refused.unwrap_err().to_string();
    assert!(said.contains("cluster demote"), "{said}");
    cluster.restart(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_with_a_name_is_joined_only_if_it_has_that_name() {
    let mut cluster = TestCluster::start(1).await;
    let joiner = cluster.add("n2@localhost");
    let address = cluster[0].address();
    let wrong = format!("n7@{address}");
    let refused = cluster.start_with(joiner, |builder| builder.join(wrong)).await.unwrap_err().to_string();
    assert!(refused.contains(&format!("the node at {address} is n1@localhost, and not n7")), "{refused}");
    assert_eq!(cluster[0].node().members().len(), 1);

    cluster.start_with(joiner, |builder| builder.join(format!("n1@{address}"))).await.unwrap();
    assert_eq!(cluster[joiner].node().members().len(), 2);
}
