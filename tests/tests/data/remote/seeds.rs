//! Which cluster a client chooses among its seeds.

use std::iter::repeat;
use std::time::Duration;

use tabularaft::recover::Survivor;
use tabularaft::remote::Client;
use tabularaft::{Node, NodeConfig, RemoteError};
use tabularaft_tests::tables::DiscWord;
use tabularaft_tests::{NodeDir, PATIENCE, TestCluster, retry};

use super::errors::says;
use super::records::builder;
use super::relay::{Relay, balance};

async fn assert_writes_to(client: &Client, node: &Node, key: &str) {
    let client = client.with_timeout(PATIENCE);
    client.create_table::<DiscWord>().await.unwrap();
    client.table::<DiscWord>().await.unwrap().insert(&DiscWord::new(key, 1)).await.unwrap();

    let words = node.table::<DiscWord>().unwrap();
    words.linearize().await.unwrap();
    assert_eq!(words.contains(key), Ok(true));
}

fn id_of(node: &Node) -> String {
    format!("{:032x}", node.store_view().unwrap().system().cluster.as_ref().unwrap().id)
}

async fn founder(cluster: &str) -> Node {
    let config = NodeConfig { cluster_name: cluster.to_owned(), ..NodeConfig::default() };
    builder("n1").config(config).start().await.unwrap()
}

/// A node that has left, and the other member.
async fn departed_and_member() -> (Node, Node) {
    let member = builder("n1").start().await.unwrap();
    let departed = builder("n2").join(member.listen_address().to_string()).start().await.unwrap();
    departed.leave().await.unwrap();
    (departed, member)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silent_seed_is_ignored() {
    let node = builder("n1").start().await.unwrap();
    let silent = Relay::bind().await;
    let client = Client::connect([silent.address.clone(), node.listen_address().to_string()], None).await;
    assert_writes_to(&client.unwrap(), &node, "k").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_seed_that_has_left_is_ignored_also_if_it_answers_long_before_the_others() {
    let (departed, member) = departed_and_member().await;
    let slow = Relay::bind().await;
    let seeds = [departed.listen_address().to_string(), slow.address.clone()];
    let mut connecting = Box::pin(Client::connect(seeds, None));
    let early = tokio::time::timeout(Duration::from_secs(1), &mut connecting).await;
    assert!(early.is_err(), "{early:?}");

    slow.lead_to(member.listen_address());
    assert_writes_to(&connecting.await.unwrap(), &member, "k").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_load_balancer_that_first_leads_to_a_node_that_has_left_is_dialed_again() {
    let (departed, member) = departed_and_member().await;
    for expected in [None, Some("tabularaft".to_owned()), Some(id_of(&member))] {
        let first = departed.listen_address();
        let balancer = balance([first, first].into_iter().chain(repeat(member.listen_address()))).await;
        let client = match expected {
            Some(cluster) => Client::connect_to_cluster(&cluster, [&balancer], None).await,
            None => Client::connect([&balancer], None).await,
        };
        assert_writes_to(&client.unwrap(), &member, &balancer).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_left_serves_a_client_that_names_no_other_seed() {
    let (departed, _member) = departed_and_member().await;
    assert_writes_to(&Client::connect([departed.listen_address()], None).await.unwrap(), &departed, "k")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn seeds_of_different_clusters_are_listed_unless_the_caller_states_the_cluster() {
    let shop = founder("shop").await;
    let mail = founder("mail").await;
    let seeds = [shop.listen_address(), mail.listen_address()];

    // On a busy machine, a seed may count as silent.
    let mut connected = Client::connect(seeds, None).await;
    for _ in 0..5 {
        if connected.is_ok() {
            connected = Client::connect(seeds, None).await;
        }
    }
    let Err(RemoteError::Refused(list)) = connected else { panic!("{connected:?}") };
    for (node, name) in [(&shop, "shop"), (&mail, "mail")] {
        let entry =
            format!("{} is in the cluster {name:?} with the id {}", node.listen_address(), id_of(node));
        assert!(list.contains(&entry), "{list}");
    }

    assert_writes_to(&Client::connect_to_cluster("mail", seeds, None).await.unwrap(), &mail, "name").await;
    assert_writes_to(&Client::connect_to_cluster(&id_of(&shop), seeds, None).await.unwrap(), &shop, "id")
        .await;
    says(Client::connect_to_cluster("chat", seeds, None).await, "is in the cluster \"chat\"");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_seed_whose_cluster_another_seed_has_recovered_from_is_ignored() {
    let mut cluster = TestCluster::start(3).await;
    cluster.wait_equal_copies().await;
    let former_id = id_of(cluster[0].node());
    cluster.stop(2).await;
    cluster.kill(1).await;
    // So the first node never learns of the recovery.
    cluster.isolate(2);
    let NodeDir::Disk(dir) = cluster[2].node_dir() else { panic!("it has a disk") };
    let survivor = Survivor::open(dir.path()).unwrap();
    let plan = survivor.plan(std::slice::from_ref(cluster[2].name())).unwrap();
    survivor.recover(&plan).unwrap();
    cluster.restart(2).await;
    cluster[2].node().wait_for_tables(&[], PATIENCE).await.unwrap();

    let seeds = [0, 1, 2].map(|at| cluster[at].address());
    assert_writes_to(&Client::connect(&seeds, None).await.unwrap(), cluster[2].node(), "any").await;
    let client = Client::connect_to_cluster(&former_id, &seeds, None).await.unwrap();
    assert_writes_to(&client, cluster[2].node(), "former").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_left_is_not_in_the_cluster_of_its_former_name() {
    let (departed, _member) = departed_and_member().await;
    let balancer = balance(repeat(departed.listen_address())).await;
    for seed in [departed.listen_address().to_string(), balancer] {
        says(Client::connect_to_cluster("tabularaft", [&seed], None).await, "has left the cluster");
        let client = Client::connect_to_cluster(&id_of(&departed), [&seed], None).await.unwrap();
        assert_writes_to(&client, &departed, &seed).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_seed_with_a_node_name_or_several_addresses_is_told_the_right_form() {
    says(Client::connect(["n1@127.0.0.1:1"], None).await, "such as 127.0.0.1:1");
    says(Client::connect(["127.0.0.1:1,127.0.0.1:2"], None).await, "pass a list");
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_failed_dial_the_client_waits_for_a_member_behind_the_load_balancer() {
    let (departed, member) = departed_and_member().await;
    let dead = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let first = [departed.listen_address(), dead.local_addr().unwrap()];
    tokio::spawn(async move { while dead.accept().await.is_ok() {} });

    // More connections than a client redials.
    let nodes = first.into_iter().chain(std::iter::repeat_n(departed.listen_address(), 18));
    let balancer = balance(nodes.chain(repeat(member.listen_address()))).await;
    assert_writes_to(&Client::connect([&balancer], None).await.unwrap(), &member, "k").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_load_balancer_that_first_leads_to_a_removed_node_is_dialed_again() {
    let member = builder("n1").start().await.unwrap();
    let removed = builder("n2").join(member.listen_address().to_string()).start().await.unwrap();
    let options = tabularaft::RemoveOptions { live: true, force: false };
    member.remove(&"n2@localhost".parse().unwrap(), options).await.unwrap();
    retry("the node learns of its removal", PATIENCE, || async {
        match removed.wait_for_tables(&[], Duration::from_millis(100)).await {
            Err(error) if error.to_string().contains("removed") => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await;

    let balancer =
        balance([removed.listen_address()].into_iter().chain(repeat(member.listen_address()))).await;
    assert_writes_to(&Client::connect([&balancer], None).await.unwrap(), &member, "k").await;
}
