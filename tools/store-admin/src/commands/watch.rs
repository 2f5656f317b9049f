//! `watch`: changes as NDJSON, as they happen.

use std::time::{Duration, Instant};

use serde_json::Value;
use tabularaft::admin::protocol::{
    WATCH_WAIT_MAX_MS, WatchCursor, WatchPage, WatchRecords, WatchRequest, WatchScope,
};
use tabularaft::admin::{AdminClient, AdminError, AdminErrorKind};
use tabularaft::internal::gateway::change_json;

use crate::args::{GlobalArgs, WatchArgs};
use crate::failure::{Failure, Outcome};
use crate::output;
use crate::session::{OpenTable, connect, is_url};
use crate::system::Signals;

/// How long to wait for one node before trying another one.
const NODE_PATIENCE: Duration = Duration::from_secs(3);
const RETRY_EVERY: Duration = Duration::from_millis(100);

/// Prints changes until a signal, until the table is dropped, or until stdout is closed.
pub(super) async fn run(global: &GlobalArgs, args: &WatchArgs) -> Outcome {
    let mut signals = Signals::new()?;
    let (client, scope) = tokio::select! {
        opened = open(global, args) => opened?,
        _ = signals.next() => return Ok(()),
    };
    let after = args.from.map(|position| WatchCursor { position, given: 0 });
    let addresses = vec![global.node.clone()];
    let mut watch = Watch { client, global, addresses, scope, after };
    watch.learn_addresses().await;
    loop {
        // A dropped request has no effect, and lines are never printed partially.
        let page = tokio::select! {
            page = watch.next() => page?,
            _ = signals.next() => return Ok(()),
        };
        output::print(&lines(&page)?)?;
        if page.ended {
            return Ok(());
        }
    }
}

async fn open(global: &GlobalArgs, args: &WatchArgs) -> Outcome<(AdminClient, WatchScope)> {
    let client =
        connect(&GlobalArgs { timeout: global.timeout.min(NODE_PATIENCE), ..global.clone() }).await?;
    let Some(name) = &args.table else { return Ok((client, WatchScope::Members)) };
    let table = OpenTable::on(client, name).await?;
    let records = match (&args.key, &args.prefix) {
        (Some(key), _) => WatchRecords::Key(table.key(key)?),
        (None, Some(prefix)) => WatchRecords::Prefix(table.key_prefix(prefix)?),
        (None, None) => WatchRecords::All,
    };
    Ok((table.client, WatchScope::Table { table: table.reference, records }))
}

struct Watch<'a> {
    client: AdminClient,
    global: &'a GlobalArgs,
    /// The addresses of the cluster's nodes, that of the client first: any of them can resume from any position.
    addresses: Vec<String>,
    scope: WatchScope,
    after: Option<WatchCursor>,
}

impl Watch<'_> {
    /// The next page. If the node is unreachable or not ready, other nodes are tried, from the same position, for
    /// `--timeout`.
    async fn next(&mut self) -> Outcome<WatchPage> {
        let (began, mut moved) = (Instant::now(), false);
        loop {
            let request =
                WatchRequest { scope: self.scope.clone(), after: self.after, wait_ms: WATCH_WAIT_MAX_MS };
            let error = match self.client.watch(&request).await {
                Ok(page) => {
                    self.after = Some(page.next);
                    return Ok(page);
                }
                Err(error) => error,
            };
            // A request that another node refuses may succeed at a third one.
            if !(moved || is_away(&error)) || began.elapsed() >= self.global.timeout {
                return Err(self.lost(&error));
            }
            tokio::time::sleep(RETRY_EVERY).await;
            moved |= self.move_on().await;
        }
    }

    /// Connects to the next node that accepts a connection; false if there is none.
    async fn move_on(&mut self) -> bool {
        for _ in 0..self.addresses.len() {
            self.addresses.rotate_left(1);
            let Some(node) = self.addresses.first().cloned() else { return false };
            let timeout = self.global.timeout.min(NODE_PATIENCE);
            if let Ok(client) = connect(&GlobalArgs { node, timeout, ..self.global.clone() }).await {
                self.client = client;
                self.learn_addresses().await;
                return true;
            }
        }
        false
    }

    /// Asks for the members of the cluster. If the node does not answer, the known addresses stay.
    async fn learn_addresses(&mut self) {
        // The status does not name the HTTP ports.
        if is_url(&self.global.node) {
            return;
        }
        let Ok(status) = self.client.status().await else { return };
        for node in status.nodes {
            if !self.addresses.contains(&node.address) && node.name != status.node {
                self.addresses.push(node.address);
            }
        }
    }

    fn lost(&self, error: &AdminError) -> Failure {
        match self.after {
            Some(place) if is_away(error) => Failure::new(format_args!(
                "{error}; every change up to here was printed: continue with --from {}",
                place.position
            )),
            _ => Failure::new(error),
        }
    }
}

fn is_away(error: &AdminError) -> bool {
    matches!(error.kind, AdminErrorKind::Unreachable | AdminErrorKind::NotReady)
}

fn lines(page: &WatchPage) -> Outcome<String> {
    let mut text = String::new();
    for change in &page.changes {
        text.push_str(&Value::Object(change_json(change)?).to_string());
        text.push('\n');
    }
    Ok(text)
}
