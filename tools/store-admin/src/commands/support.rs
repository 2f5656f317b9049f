//! `support gather`

use std::path::Path;
use std::time::SystemTime;

use futures::{StreamExt as _, stream};
use serde::Serialize;
use serde_json::{Value, json};
use tabularaft::admin::protocol::{LISTING_ITEMS_MAX, NameFilter};
use tabularaft::admin::{AdminClient, AdminError};

use crate::args::{GlobalArgs, VERSION};
use crate::failure::Outcome;
use crate::files::output_file::OutputFile;
use crate::output;
use crate::session::connect;

/// With a member that does not answer, each definition takes a second, so this many are asked for at once.
const DEFINITIONS_AT_ONCE: usize = 64;

/// A part that fails is its error, since the cluster may be in any state.
pub(super) async fn gather(global: &GlobalArgs, path: &Path, overwrite: bool) -> Outcome {
    let mut file = OutputFile::open(path, overwrite)?;
    let client = connect(global).await?;
    let status = client.status().await?;
    let all = || NameFilter { prefix: String::new(), after: None, limit: LISTING_ITEMS_MAX };
    let document = json!({
        "gathered_at": humantime::format_rfc3339_seconds(SystemTime::now()).to_string(),
        "store_admin": VERSION,
        "status": status,
        "members": part(client.membership().await),
        "reachability": part(client.reachability().await),
        "discovery": part(client.discovery_status().await),
        "nodes": part(client.reports().await),
        "tables": part(definitions(&client).await),
        "needs": part(client.needs(all()).await),
        "locks": part(client.locks(all()).await),
        "singletons": part(client.singletons(all()).await),
    });
    format!("{document:#}").lines().try_for_each(|line| file.write_line(line))?;
    file.finish()?;
    if path == Path::new("-") {
        return Ok(());
    }
    output::print(&format!(
        "wrote {}; it has names and addresses, but no record, secret or token\n",
        path.display()
    ))
}

async fn definitions(client: &AdminClient) -> Result<Vec<Value>, AdminError> {
    let tables = client.tables().await?;
    let asked = stream::iter(&tables).map(|table| client.table(&table.name)).buffered(DEFINITIONS_AT_ONCE);
    Ok(asked.map(part).collect().await)
}

fn part(answer: Result<impl Serialize, AdminError>) -> Value {
    answer.map_or_else(|error| json!({ "error": error.message }), |document| json!(document))
}
