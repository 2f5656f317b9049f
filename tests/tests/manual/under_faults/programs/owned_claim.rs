use serde::{Deserialize, Serialize};
use tabularaft::{Node, Record, TransactionError};

#[derive(Record, Serialize, Deserialize)]
#[record(table = "claim", copy = "ram", owned)]
struct Claim { #[key] partition: u32 }

#[derive(Record, Serialize, Deserialize)]
#[record(table = "offset", copy = "disc")]
struct Offset { #[key] partition: u32, next: u64 }

async fn save(node: &Node, claim_version: u64, offset: &Offset) -> Result<(), TransactionError> {
    node.transaction(|tx| match tx.table::<Claim>()?.get_versioned(offset.partition)? {
        Some(claim) if claim.version == claim_version => tx.table::<Offset>()?.insert(offset),
        _ => tx.abort("the claim is lost"),
    })
    .await
}

#[tokio::main]
async fn main() -> Result<(), tabularaft::Error> {
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    node.create_table::<Claim>().await?;
    node.create_table::<Offset>().await?;

    let claim_version = node.table::<Claim>()?.insert_new(&Claim { partition: 7 }).await?;
    save(&node, claim_version, &Offset { partition: 7, next: 100 }).await?;
    node.shutdown().await;
    Ok(())
}
