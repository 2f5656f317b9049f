//! Callers that are no member of the cluster.

use std::time::Instant;

use compare_lines::callers::{self, Caller};
use compare_lines::content::{key, value};
use compare_lines::served::{Served, done, unknown};
use compare_lines::{Failure, Line};
use rand::RngExt as _;
use serde::{Deserialize, Serialize};
use tabularaft::Record;
use tabularaft::remote::{Client, RemoteTable};

#[derive(Record, Serialize, Deserialize)]
#[record(table = "item", kind = "set", copy = "disc")]
struct Item {
    #[key]
    key: String,
    #[serde(with = "serde_bytes")]
    value: Vec<u8>,
}

pub(super) struct ClientCallers(pub(super) Client);

impl Served for ClientCallers {
    async fn serve(&mut self, command: &Line) -> Result<Line, Failure> {
        let began = Instant::now();
        match command.verb.as_str() {
            "status" => Ok(Line::new("status").with("leader", true)),
            "create" => {
                self.0.create_table::<Item>().await?;
                Ok(done(began))
            }
            "fill" => {
                let items = (0..command.number("records")?)
                    .map(|number| Item { key: key(number), value: value(number, 0) });
                self.0.table::<Item>().await?.insert_many(items).await?;
                Ok(done(began))
            }
            "wait" | "stop" => Ok(done(began)),
            "read" | "write" => {
                let table = self.0.table::<Item>().await?;
                let records = command.number("records")?;
                let writes = command.verb == "write";
                Ok(callers::run(command, |_| Ok(Remote { table: table.clone(), records, writes }))
                    .await?
                    .to_line())
            }
            _ => Err(unknown(command)),
        }
    }
}

struct Remote {
    table: RemoteTable<Item>,
    records: u64,
    writes: bool,
}

impl Caller for Remote {
    async fn call(&mut self) -> Result<(), Failure> {
        let number = rand::rng().random_range(0..self.records);
        if self.writes {
            self.table.insert(&Item { key: key(number), value: value(number, 1) }).await?;
        } else {
            self.table.get(key(number)).await?.ok_or("a record is missing")?;
        }
        Ok(())
    }
}
