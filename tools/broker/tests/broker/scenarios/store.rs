//! What an operator sees of the brokers' store.

use serde::de::DeserializeOwned;
use tabularaft::NodeId;
use tabularaft::admin::protocol::{ReadMode, ScanRequest, TableRef};
use tabularaft_tests::retry;

use crate::harness::{Broker, PATIENCE};

/// The position of the leader.
pub(super) async fn leader(brokers: &[Broker]) -> usize {
    let admin = brokers[0].admin().await;
    let name =
        retry("a leader", PATIENCE, || async { admin.status().await.unwrap().leader.ok_or("none") }).await;
    brokers.iter().position(|broker| broker.name == name.as_str()).unwrap()
}

/// Filter and node of each route in this broker's copies, sorted.
pub(super) async fn routes(broker: &Broker) -> Vec<(String, String)> {
    let rows = [rows::<(String, NodeId)>(broker, "route").await, rows(broker, "route_filter").await].concat();
    let members = broker.admin().await.status().await.unwrap().nodes;
    let name = |id| members.iter().find(|member| member.id == id).map(|member| member.name.to_string());
    let mut routes: Vec<_> =
        rows.into_iter().map(|(filter, id)| (filter, name(id).unwrap_or_default())).collect();
    routes.sort();
    routes
}

/// Client id and node of each claim in this broker's copy.
pub(super) async fn claims(broker: &Broker) -> Vec<(String, String)> {
    rows(broker, "channel").await
}

pub(super) fn route(filter: &str, broker: &Broker) -> (String, String) {
    (filter.to_owned(), broker.name.clone())
}

/// The first fields of each record.
async fn rows<T: DeserializeOwned>(broker: &Broker, table: &str) -> Vec<T> {
    let (admin, name) = (broker.admin().await, table.parse().unwrap());
    let table = TableRef { id: admin.table(&name).await.unwrap().id, name };
    let request = ScanRequest { prefix: None, ..ScanRequest::of_key(table, "".into(), ReadMode::Local) };
    let page = admin.scan(&request, None).await.unwrap();
    assert_eq!(page.next, None, "one page holds the table");
    page.records.iter().map(|record| postcard::from_bytes(record).unwrap()).collect()
}

pub(super) async fn until_routes(brokers: &[Broker], mut wanted: Vec<(String, String)>) {
    wanted.sort();
    wanted.dedup();
    for broker in brokers {
        broker.until(&format!("the routes are {wanted:?}"), async || routes(broker).await == wanted).await;
    }
}

/// Waits until no broker has a row of any client.
pub(super) async fn until_no_clients(brokers: &[Broker]) {
    for broker in brokers {
        for table in ["connections", "routes", "sessions", "subscriptions", "queued", "in_flight"] {
            broker.until_metric(&format!("cluster_{table}"), 0).await;
        }
    }
}

pub(super) async fn assert_equal_copies(brokers: &[Broker]) {
    let admin = brokers[0].admin().await;
    let of_all = || async {
        let report = admin.verify(|_| {}).await.map_err(|error| error.to_string())?;
        if report.unreachable.is_empty() { Ok(report) } else { Err(format!("{:?}", report.unreachable)) }
    };
    for table in retry("all nodes answer", PATIENCE, of_all).await.tables {
        assert!(table.equal && table.copies.len() == brokers.len(), "{table:?}");
    }
}
