//! A request through HTTP and through the protocol of the command line, where records are JSON and every read is a page.

use std::sync::Arc;

use bytes::Bytes;
use serde_json::{Value, json};
use tabularaft::admin::AdminClient;
use tabularaft::admin::protocol::{
    Comparison, FieldFilter, PAGE_RECORDS_MAX, ReadMode, Relation, ScanRequest, TableRef,
};
use tabularaft::schema::IndexOn;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::exchange::{Answer, Answered, Next, Read, Request};
use super::operations::{Change, Query, Row, Write};

pub(super) struct Http {
    pub(super) address: String,
    pub(super) token: String,
}

impl Http {
    pub(super) async fn ask(&self, table: &str, request: &Request) -> Answered {
        for write in &request.writes {
            let (status, body) = self.write(table, write).await;
            let is_absent = matches!(write, Write::Patch(..)) && body["error"]["missing"] == "record";
            if status != 200 && !is_absent {
                return Err(body.to_string().into());
            }
        }

        let Query { scans_index, ids, teams, reverse, .. } = &request.query;
        let mut path = format!("tables/{table}/records?reverse={reverse}&limit={}", page_size(&request.read));
        path.extend(scans_index.then_some("&index=team"));
        path.extend(ids.as_ref().map(|ids| format!("&from={}&to={}", ids.start, ids.end)));
        path.extend(teams.as_ref().map(|teams| format!("&from={}&to={}", teams.start, teams.end)));
        if let Read::Page { after: Some(Next::Http(cursor)), .. } = &request.read {
            path.extend(["&cursor=", cursor]);
        }

        match self.send("GET", &path, None).await {
            (200, page) => {
                let records = page["records"].as_array().unwrap().iter().map(|item| item["record"].clone());
                Ok(answer(request, records, page["next"].as_str().map(|next| Next::Http(next.to_owned()))))
            }
            (400, refusal) if refusal.to_string().contains("without a cursor") => Ok(Answer::CursorRefused),
            (_, refusal) => Err(refusal.to_string().into()),
        }
    }

    async fn write(&self, table: &str, write: &Write) -> (u16, Value) {
        let (method, id, body) = match write {
            Write::Put(row) => ("PUT", row.id, Some(record(row))),
            Write::Delete(id) => ("DELETE", *id, None),
            Write::Patch(id, Change::Team(team)) => ("PATCH", *id, Some(json!({ "team": team }))),
            Write::Patch(id, Change::Name(name)) => ("PATCH", *id, Some(json!({ "name": name }))),
            Write::DeleteObject(row) => {
                let batch =
                    json!({ "operations": [{ "op": "delete", "table": table, "record": record(row) }] });
                return self.send("POST", "batch", Some(batch)).await;
            }
        };
        self.send(method, &format!("tables/{table}/records?key={id}"), body).await
    }

    /// In HTTP/1.0, so that the answer ends with the connection.
    async fn send(&self, method: &str, path: &str, body: Option<Value>) -> (u16, Value) {
        let Self { address, token } = self;
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        let request = format!(
            "{method} /api/v1/{path} HTTP/1.0\r\nhost: {address}\r\nauthorization: Bearer {token}\r\n\
             content-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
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

pub(super) async fn command_line(admin: &AdminClient, table: &str, request: &Request) -> Answered {
    let info = admin.table(&table.parse()?).await?;
    let layout = admin.layout(&info).await?;
    let table = TableRef { name: info.def.name.clone(), id: info.id };
    let key = |id: u64| Bytes::from(layout.parse_key(&info.def, &id.to_string()).unwrap().into_bytes());
    for write in &request.writes {
        match write {
            Write::Put(row) => admin.put_records(&info, vec![layout.from_json(&record(row))?.into()]).await?,
            Write::Delete(id) => admin.delete(&table, key(*id)).await?,
            Write::DeleteObject(_) | Write::Patch(..) => panic!("the command line has no {write:?}"),
        };
    }

    let (after, first_layout) = match &request.read {
        Read::Page { after: Some(Next::CommandLine(cursor, layout)), .. } => (Some(cursor.clone()), layout),
        _ => (None, &layout),
    };
    let (filters, comparisons) = conditions(&request.query);
    let scan = ScanRequest {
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
    let page = admin.scan_where(&scan, &comparisons).await?;
    let records = page.records.iter().map(|record| first_layout.to_json(record).unwrap());
    Ok(answer(request, records, page.next.map(|cursor| Next::CommandLine(cursor, Arc::clone(first_layout)))))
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
    let mut record = json!({ "id": row.id, "team": row.team, "score": row.score });
    if let Some(name) = &row.name {
        record["name"] = json!(name);
    }
    record
}

fn answer(request: &Request, records: impl Iterator<Item = Value>, next: Option<Next>) -> Answer {
    let rows = records.map(|record| Row {
        id: record["id"].as_u64().unwrap(),
        name: record["name"].as_str().map(str::to_owned),
        team: record["team"].as_u64().unwrap() as u8,
        score: record["score"].as_u64().unwrap() as u32,
    });
    match request.read {
        Read::Count => Answer::Count(rows.count() as u64),
        _ => Answer::Rows(rows.map(|row| row.in_version(request.version)).collect(), next),
    }
}
