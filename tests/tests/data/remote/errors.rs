//! Each refusal of a client names its cause.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft::internal::system_tables::ServiceRecord;
use tabularaft::remote::Client;
use tabularaft::{Record, RemoteError, Secret, WriteError};
use tabularaft_tests::tables::RamWord;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpListener;

use super::records::{Player, builder, served};

#[derive(Record, Serialize, Deserialize)]
#[record(table = "remote_presence", copy = "ram", owned)]
struct Presence {
    #[key]
    id: u64,
}

#[track_caller]
pub(crate) fn says<T>(outcome: Result<T, impl ToString>, cause: &str) {
    let said = outcome.err().map(|error| error.to_string());
    assert!(said.as_ref().is_some_and(|said| said.contains(cause)), "{said:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_secret_or_seed_is_refused() {
    let secret = Secret::generate().unwrap();
    let node = builder("n1").secret(secret.clone()).start().await.unwrap();
    for wrong in [None, Secret::generate().ok()] {
        says(Client::connect([node.listen_address()], wrong).await, "secret");
    }
    says(Client::connect([""; 0], None).await, "at least one");
    says(Client::connect(["localhost"], None).await, "localhost");
    Client::connect([node.listen_address()], Some(secret)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_of_the_first_protocol_is_named_with_the_steps_of_the_upgrade() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        let mut open = Vec::new();
        while let Ok((mut stream, _)) = listener.accept().await {
            stream.write_all(b"TABRAFT\n\x01\0\0\0").await.unwrap();
            open.push(stream);
        }
    });

    let connected = Client::connect([&address], None).await;
    assert_eq!(connected.as_ref().err(), Some(&RemoteError::OlderRelease(address)));
    says(connected, "stop all nodes");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_client_cannot_do_is_refused_and_writes_nothing() {
    let (node, client) = served().await;
    says(client.table::<RamWord>().await, "no table ram_word");
    says(client.table_named::<RamWord>(&Player::table_def().name).await, "differs from its record type");
    node.create_table::<Presence>().await.unwrap();
    says(client.table().await.unwrap().insert(&Presence { id: 1 }).await, "only a member");
    node.remote_table().await.unwrap().insert(&Presence { id: 1 }).await.unwrap();
    let _offer = node.offer("name".into()).await.unwrap();
    client.table::<ServiceRecord>().await.unwrap().clear().await.unwrap_err();

    node.create_table::<RamWord>().await.unwrap();
    let words = client.table::<RamWord>().await.unwrap();
    says(words.insert(&RamWord::new("k", "x".repeat(2 << 20))).await, "record_bytes_max");
    says(words.insert(&RamWord::new("k", "x".repeat(21 << 20))).await, "split");
    let large =
        client.transaction(async |tx| tx.open(&words)?.insert(&RamWord::new("k", "x".repeat(5 << 20))).await);
    says(large.await, "transaction_bytes_max");
    let test = || RamWord::fields().word.eq("w");
    let deep = (0..100).fold(test(), |filter, _| filter.and(test()).or(test()));
    says(words.query().filter(deep).count().await, "too deeply");
    says(node.client().transaction(async |tx| tx.open(&words)).await, "another client");
    let escaped = client.transaction(async |tx| tx.open(&words)).await.unwrap();
    says(escaped.insert(&RamWord::new("k", 1)).await, "has ended");
    assert_eq!(words.count().await, Ok(0));

    node.shutdown().await;
    let impatient = words.with_timeout(Duration::from_millis(300));
    assert!(impatient.count().await.unwrap_err().is_retryable());
    assert!(matches!(impatient.delete("k").await, Err(WriteError::Remote(RemoteError::Unavailable(_)))));
}

#[test]
fn a_client_needs_no_tokio_runtime_of_its_own() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let (node, _) = runtime.block_on(served());
    let count = async {
        Client::connect([node.listen_address()], None).await?.table::<Player>().await?.count().await
    };
    assert_eq!(futures::executor::block_on(count), Ok(0));
}
