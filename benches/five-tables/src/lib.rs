//! A user's program with five tables, and a write, a transaction and a read on each table.
//!
//! `cargo xtask instances` counts the code of its build, and `RESULTS.md` has the time of that build.

use serde::{Deserialize, Serialize};
use tabularaft::{Node, Record, TxError};

/// Declares a record type, and a function that uses its table.
macro_rules! table {
    ($record:ident, $table:tt, $function:ident) => {
        #[derive(Record, Serialize, Deserialize, Debug)]
        #[record(table = $table, copy = "ram")]
        struct $record {
            #[key]
            name: String,
            cents: u64,
            note: String,
        }

        async fn $function(node: &Node) -> Result<(), tabularaft::Error> {
            node.create_table::<$record>().await?;
            let table = node.table::<$record>()?;
            table.insert(&$record { name: "ann".into(), cents: 1, note: "new".into() }).await?;

            node.transaction(|tx| {
                let table = tx.table::<$record>()?;
                let mut record = table.get("ann")?.ok_or_else(|| TxError::abort("the record is missing"))?;
                record.cents += 1;
                table.insert(&record)
            })
            .await?;

            println!("{:?}", table.get("ann")?);
            Ok(())
        }
    };
}

table!(Account, "account", use_accounts);
table!(Order, "order", use_orders);
table!(Invoice, "invoice", use_invoices);
table!(Refund, "refund", use_refunds);
table!(Voucher, "voucher", use_vouchers);

/// The whole program. It is in a library, because rustc counts nothing of a program that is not linked.
#[tokio::main]
pub async fn run() -> Result<(), tabularaft::Error> {
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;

    use_accounts(&node).await?;
    use_orders(&node).await?;
    use_invoices(&node).await?;
    use_refunds(&node).await?;
    use_vouchers(&node).await?;

    node.shutdown().await;
    Ok(())
}
