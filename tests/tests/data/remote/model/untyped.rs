//! A request through HTTP and through the protocol of the command line, where records are JSON and every read is a page.

use std::sync::Arc;

use bytes::Bytes;
use serde_json::{Value, json};
use tabularaft::admin::protocol::{FieldFilter, PAGE_RECORDS_MAX, ReadMode, ScanRequest, TableRef};
use tabularaft::admin::{AdminClient, AdminError};
use tabularaft::internal::wire::{Comparison, Relation};
use tabularaft::schema::IndexOn;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::exchange::{Answer, Answered, Next, Read, Request};
use super::operations::{Change, Outcome, Query, Row, Write};

pub(super) struct Http {
    pub(super) address: String,
    pub(super) token: String,
}

impl Http {
    pub(super) async fn ask(&self, table: &str, request: &Request) -> Answered {
        let mut outcomes = Vec::new();
        for write in &request.writes {
            outcomes.push(outcome(write, self.write(table, write).await));
        }

        let Query { scans_index, ids, teams, dues, order, reverse, .. } = &request.query;
        let mut path = format!("tables/{table}/records?reverse={reverse}&limit={}", page_size(&request.read));
        path.extend(scans_index.then(|| format!("&index={}", order[0].name())));
        path.extend(ids.as_ref().map(|ids| format!("&from={}&to={}", ids.start, ids.end)));
        path.extend(teams.as_ref().map(|teams| format!("&from={}&to={}", teams.start, teams.end)));
        path.extend(dues.and_then(|dues| dues.from).map(|from| format!("&from={from}")));
        path.extend(dues.and_then(|dues| dues.to).map(|to| format!("&to={to}")));
        if let Read::Page { after: Some(Next::Http(cursor)), .. } = &request.read {
            path.extend(["&cursor=", cursor]);
        }

        match self.send("GET", &path, "", None).await {
            (200, page) => {
                let records = page["records"].as_array().unwrap().iter().map(|item| item["record"].clone());
                let next = page["next"].as_str().map(|next| Next::Http(next.to_owned()));
                Ok((outcomes, answer(request, records, next)))
            }
            (400, refusal) if refusal.to_string().contains("without a cursor") => {
                Ok((outcomes, Answer::CursorRefused))
            }
            (_, refusal) => Err(refusal.to_string().into()),
        }
    }

    /// All records of the node's copy, with their versions.
    pub(super) async fn versioned_rows(&self, table: &str) -> Vec<(Row, u64)> {
        let (_, page) = self.send("GET", &format!("tables/{table}/records?limit=1000"), "", None).await;
        let items = page["records"].as_array().unwrap_or_else(|| panic!("{page}"));
        items
            .iter()
            .map(|item| (row(&item["record"]), item["version"].as_str().unwrap().parse().unwrap()))
            .collect()
    }

    async fn write(&self, table: &str, write: &Write) -> (u16, Value) {
        let (method, id, header, body) = match write {
            Write::Put(row) => ("PUT", row.id, "", Some(record(row))),
            Write::PutNew(row) => ("PUT", row.id, "if-none-match: *\r\n", Some(record(row))),
            Write::PutExisting(row) => ("PUT", row.id, "if-match: *\r\n", Some(record(row))),
            Write::Delete(id) => ("DELETE", *id, "", None),
            Write::Patch(id, Change::Team(team)) => ("PATCH", *id, "", Some(json!({ "team": team }))),
            Write::Patch(id, Change::Name(name)) => ("PATCH", *id, "", Some(json!({ "name": name }))),
            other => {
                let batch = json!({ "operations": [batch_operation(table, other)] });
                return self.send("POST", "batch", "", Some(batch)).await;
            }
        };
        self.send(method, &format!("tables/{table}/records?key={id}"), header, body).await
    }

    /// In HTTP/1.0, so that the answer ends with the connection.
    async fn send(&self, method: &str, path: &str, header: &str, body: Option<Value>) -> (u16, Value) {
        let Self { address, token } = self;
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        let request = format!(
            "{method} /api/v1/{path} HTTP/1.0\r\nhost: {address}\r\nauthorization: Bearer {token}\r\n\
             {header}content-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        );
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();

        let mut reply = String::new();
        stream.read_to_string(&mut reply).await.unwrap();
        let (head, body) = reply.split_once("\r\n\r\n").unwrap();
        (head.split(' ').nth(1).unwrap().parse().unwrap(), body.parse().unwrap())
    }
}

fn batch_operation(table: &str, write: &Write) -> Value {
    match write {
        Write::Swap(seen, row) => {
            json!({ "op": "put", "table": table, "record": record(row), "if_version": seen.version.to_string() })
        }
        Write::DeleteSeen(seen, id) => {
            json!({ "op": "delete", "table": table, "key": id, "if_version": seen.version.to_string() })
        }
        Write::DeleteObject(row) => json!({ "op": "delete", "table": table, "record": record(row) }),
        other => panic!("HTTP has no {other:?}"),
    }
}

fn outcome(write: &Write, (status, body): (u16, Value)) -> Outcome {
    match (status, write) {
        (200, Write::Patch(..)) => Outcome::Number(1),
        (200, _) => body["deleted"].as_u64().map_or(Outcome::Accepted, Outcome::Number),
        (404, Write::Patch(..)) if body["error"]["missing"] == "record" => Outcome::Number(0),
        (412, Write::PutNew(_)) => Outcome::KeyExists,
        (412, Write::PutExisting(_)) => Outcome::NoSuchRecord,
        (412, _) => Outcome::VersionDiffers,
        (400 | 409, _) => Outcome::Unsupported,
        _ => Outcome::Failed(body.to_string()),
    }
}

pub(super) async fn command_line(admin: &AdminClient, table: &str, request: &Request) -> Answered {
    let info = admin.table(&table.parse()?).await?;
    let layout = admin.layout(&info).await?;
    let table = TableRef { name: info.def.name.clone(), id: info.id };
    let key = |id: u64| Bytes::from(layout.parse_key(&info.def, &id.to_string()).unwrap().into_bytes());
    let mut outcomes = Vec::new();
    for write in &request.writes {
        let written = match write {
            Write::Put(row) => {
                let records = vec![layout.from_json(&record(row))?.into()];
                admin.put_records(&info, records).await.map(|_| Outcome::Accepted)
            }
            Write::Delete(id) => {
                admin.delete(&table, key(*id)).await.map(|done| Outcome::Number(done.records))
            }
            Write::DeleteObject(row) => {
                let records = vec![layout.from_json(&record(row))?.into()];
                admin.delete_records(&info, records).await.map(Outcome::Number)
            }
            other => panic!("the command line has no {other:?}"),
        };
        outcomes.push(written.unwrap_or_else(Outcome::of_error));
    }

    let (after, first_layout) = match &request.read {
        Read::Page { after: Some(Next::CommandLine(cursor, layout)), .. } => (Some(cursor.clone()), layout),
        _ => (None, &layout),
    };
    let (filters, comparisons) = conditions(&request.query);
    let scan = ScanRequest {
        as_stored: false,
        table,
        from: request.query.ids.as_ref().map(|ids| key(ids.start)),
        to: request.query.ids.as_ref().map(|ids| key(ids.end)),
        prefix: None,
        filters,
        reverse: request.query.reverse,
        limit: page_size(&request.read),
        after,
        read: ReadMode::Local,
    };
    if matches!(request.read, Read::Count) {
        return Ok((outcomes, Answer::Count(count(admin, scan, &comparisons).await?)));
    }

    let page = admin.scan_where(&scan, &comparisons).await?;
    let records = page.records.iter().map(|record| first_layout.to_json(record).unwrap());
    let next = page.next.map(|cursor| Next::CommandLine(cursor, Arc::clone(first_layout)));
    Ok((outcomes, answer(request, records, next)))
}

/// Counts a few records at a time: by the parts of a count, or in reverse by the slices of a deletion.
async fn count(
    admin: &AdminClient,
    scan: ScanRequest,
    comparisons: &[Comparison],
) -> Result<u64, AdminError> {
    let mut scan = ScanRequest { limit: 3, ..scan };
    let mut count = 0;
    loop {
        if scan.reverse {
            let slice = admin.next_slice(&scan, comparisons).await?;
            if slice.is_interrupted {
                (count, scan.after) = (0, None);
                continue;
            }
            count += slice.records.len() as u64;
            scan.after = slice.next;
        } else {
            let part = admin.next_count(&scan, comparisons).await?;
            count += part.records;
            scan.after = part.next;
        }
        if scan.after.is_none() {
            return Ok(count);
        }
    }
}

fn conditions(query: &Query) -> (Vec<FieldFilter>, Vec<Comparison>) {
    let mut filters = Vec::new();
    let mut comparisons = Vec::new();
    match &query.teams {
        Some(teams) if teams.len() == 1 => {
            filters
                .push(FieldFilter { on: IndexOn::Field("team".to_owned()), equals: teams.start.to_string() });
        }
        Some(teams) => comparisons.extend([
            Comparison::new("team", Relation::AtLeast, teams.start.to_string()),
            Comparison::new("team", Relation::Less, teams.end.to_string()),
        ]),
        None => {}
    }
    if let Some(dues) = query.dues {
        comparisons.extend(dues.from.map(|from| Comparison::new("due", Relation::AtLeast, from.to_string())));
        comparisons.extend(dues.to.map(|to| Comparison::new("due", Relation::Less, to.to_string())));
    }
    comparisons.extend(
        query.unwanted_score.map(|score| Comparison::new("score", Relation::Unequal, score.to_string())),
    );
    (filters, comparisons)
}

fn page_size(read: &Read) -> u32 {
    match read {
        Read::Records { limit: size } | Read::Page { size, .. } => *size as u32,
        Read::First => 1,
        Read::Count => PAGE_RECORDS_MAX,
    }
}

fn record(row: &Row) -> Value {
    let mut record = json!({ "id": row.id, "team": row.team, "score": row.score, "due": row.due });
    if let Some(name) = &row.name {
        record["name"] = json!(name);
    }
    record
}

fn row(record: &Value) -> Row {
    Row {
        id: record["id"].as_u64().unwrap(),
        name: record["name"].as_str().map(str::to_owned),
        team: record["team"].as_u64().unwrap() as u8,
        score: record["score"].as_u64().unwrap() as u32,
        due: record["due"].as_u64().map(|due| due as u8),
    }
}

fn answer(request: &Request, records: impl Iterator<Item = Value>, next: Option<Next>) -> Answer {
    let rows = records.map(|record| row(&record));
    match request.read {
        Read::Count => Answer::Count(rows.count() as u64),
        _ => Answer::Rows(rows.map(|row| row.in_version(request.version)).collect(), next),
    }
}
