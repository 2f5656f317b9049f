//! A user's program with the structs that the export has printed. `rust_program.py` adds the included files.

use std::{env, fs};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tabularaft::Record;
use tabularaft::remote::Client;

type Outcome<T> = Result<T, Box<dyn std::error::Error>>;

include!("structs.rs");
include!("lookup.rs");

#[tokio::main]
async fn main() -> Outcome<()> {
    let [_, address, texts_file] = &env::args().collect::<Vec<_>>()[..] else {
        return Err("usage: program ADDRESS CANONICAL_TEXTS".into());
    };

    for text in serde_json::from_slice::<Vec<String>>(&fs::read(texts_file)?)? {
        assert_eq!(canonical_text(serde_json::from_str(&text)?), text, "a program cannot write this key");
    }

    let client = Client::connect([address.as_str()], None).await?;
    let counts = include!("counts.rs");
    println!("{}", json!({"counts": counts.as_slice(), "found": look_up(&client).await?}));
    Ok(())
}

/// Decodes all records, so the struct must fit the table.
async fn count<R: Record>(client: &Client) -> Outcome<(&'static str, usize)> {
    Ok((R::TABLE, client.table::<R>().await?.query().records().await?.len()))
}

/// As "Keys as text" in docs/reference/mnesia-export.md shows it.
fn canonical_text(mut key: Value) -> String {
    key.sort_all_objects();
    key.to_string()
}
