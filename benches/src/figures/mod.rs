//! The figures. The top of each file explains the names that it prints.

mod clients;
mod copy;
mod copy_table;
mod distance;
mod expiry;
mod failover;
mod growth;
mod idle;
mod large;
mod learners;
pub mod overload;
mod schema_changes;
mod shards;
mod transactions;
mod whole_tables;

use std::path::PathBuf;
use std::time::Duration;

use crate::Failure;
use crate::operated::Programs;

/// The size of a workload on node processes.
#[derive(Debug, clap::Args)]
pub struct Scale {
    /// Records of the table [default: 1,000,000 for a copy, else 100,000]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    records: Option<u64>,
    /// How long a fault lasts, or idle nodes are watched [default: failover 4, overload 60, idle 20]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: Option<u64>,
    /// Of how many runs the figures of a copy or a failover are the median
    #[arg(long, default_value_t = 5)]
    runs: usize,
    /// Where the nodes keep their data; it should be on a real disk
    #[arg(long, default_value_os_t = std::env::temp_dir())]
    dir: PathBuf,
}

/// Measures Tabularaft, and prints one line for each figure.
#[derive(Debug, clap::Parser)]
pub enum Figure {
    /// A table is copied to a fourth node while the others write
    Copy(Scale),
    /// What `copy-table` takes, and what it costs the nodes
    CopyTable(Programs),
    /// How long nobody can write when a node is killed, paused or cut off
    Failover(Scale),
    /// 10,000 waiting writers, and a paused follower
    Overload(Scale),
    /// How often idle nodes are woken, against a budget
    Idle(Scale),
    /// What 30 learners cost the leader, and faults beside 100.
    Learners(Programs),
    /// What 5,000 clients with idle subscriptions cost the nodes.
    Clients(clients::Crowd),
    /// Copies over a round trip of 40 ms.
    Distance(Programs),
    /// Moves of slots, and what sharding costs.
    Shards(Programs),
    /// What writers notice of schema changes
    SchemaChanges {
        /// Records of the table
        #[arg(long, default_value_t = 1_000_000)]
        records: u64,
    },
    /// Transactions, from no contention to one hot record
    Transactions,
    /// The CPU time for records that expire, in a small and in a large table
    Expiry,
    /// The CPU time and the memory of large tables
    Growth {
        /// Only this part
        #[arg(value_parser = ["cpu", "view"])]
        part: Option<String>,
    },
    /// A disc-only table that is much larger than the memory of its node
    Large(large::Large),
    /// Work on a whole table, beside SQLite and Mnesia; prints tables
    WholeTables(whole_tables::Plan),
    /// A node process, which the measuring process starts
    #[command(hide = true)]
    Node(bench_node::NodeArgs),
}

impl Figure {
    /// Takes the figure and prints it.
    pub async fn take(self) -> Result<(), Failure> {
        match self {
            Self::Copy(scale) => copy::take(&scale).await,
            Self::CopyTable(programs) => copy_table::take(&programs).await,
            Self::Failover(scale) => failover::take(&scale).await,
            Self::Overload(scale) => overload::take(&scale).await,
            Self::Idle(scale) => idle::take(&scale).await,
            Self::SchemaChanges { records } => schema_changes::take(records).await,
            Self::Learners(programs) => learners::take(&programs).await,
            Self::Clients(crowd) => clients::take(&crowd).await,
            Self::Distance(programs) => distance::take(&programs),
            Self::Shards(programs) => shards::take(&programs).await,
            Self::Transactions => transactions::take().await,
            Self::Expiry => expiry::take().await,
            Self::Growth { part } => growth::take(part.as_deref()).await,
            Self::Large(large) => large::take(&large).await,
            Self::WholeTables(plan) => whole_tables::take(&plan).await,
            Self::Node(node) => bench_node::run(node).await,
        }
    }
}

async fn pause(seconds: f64) {
    tokio::time::sleep(Duration::from_secs_f64(seconds)).await;
}
