//! The calls of one version's program, with its records as serde's JSON.

use std::marker::PhantomData;
use std::time::Duration;

use futures::future::LocalBoxFuture;
use serde_json::{Value as Json, json};
use tabularaft::admin::AdminClient;
use tabularaft::schema::{Filter, Value};
use tabularaft::{Node, Record, Table, TableName};

use super::types::{First, Migrated, Renamed, Second, Third};

pub(super) type Outcome<T = ()> = Result<T, Box<dyn std::error::Error>>;

pub(super) const PROGRAMS: [&dyn Program; 5] = [
    &PhantomData::<First>,
    &PhantomData::<Second>,
    &PhantomData::<Third>,
    &PhantomData::<Migrated>,
    &PhantomData::<Renamed>,
];

pub(super) fn table_name() -> TableName {
    "team".parse().expect("it is a name")
}

#[derive(Debug)]
pub(super) enum Call {
    Declare,
    Transform,
    Contract,
    Insert(Json),
    InsertInTransaction(Json),
    UpdateByQuery(u64, Json),
    /// What the program has read, and what it writes.
    Replace(Json, Json),
    Increment(u64),
}

#[derive(Debug)]
pub(super) enum Read {
    Where(Filter),
    IndexValue(&'static str, Value),
    IndexBelow(&'static str, Value),
}

pub(super) trait Program {
    fn call<'c>(&self, node: &'c Node, call: Call) -> LocalBoxFuture<'c, Outcome>;
    /// In the order of the keys.
    fn read(&self, node: &Node, read: &Read) -> Outcome<Vec<Json>>;
    /// The record after serde has read and written it, which sorts its sets.
    fn normal(&self, record: &Json) -> Json;
}

/// Only an operator contracts a table to a former version.
async fn abandon_for<R: Record>(node: &Node) -> Outcome {
    let admin =
        AdminClient::connect(&node.listen_address().to_string(), None, Duration::from_secs(600)).await?;
    Ok(admin.contract_table_to(&table_name(), R::table_def().shape.version, |_| {}).await?)
}

fn typed<R: Record>(record: &Json) -> R {
    R::deserialize(record).expect("the model has the fields of the type")
}

impl<R: Record<Key = u64>> Program for PhantomData<R> {
    fn call<'c>(&self, node: &'c Node, call: Call) -> LocalBoxFuture<'c, Outcome> {
        let table = || node.table_named::<R>(&table_name());
        Box::pin(async move {
            match call {
                Call::Declare => node.create_table_named::<R>(&table_name()).await?,
                Call::Transform => node.transform_named::<R>(&table_name()).await?,
                Call::Contract => match node.contract::<R>().await {
                    Err(error) if error.to_string().contains("to abandon") => abandon_for::<R>(node).await?,
                    outcome => outcome?,
                },
                Call::Insert(record) => drop(table()?.insert(&typed(&record)).await?),
                Call::InsertInTransaction(record) => {
                    let table = table()?;
                    node.transaction(|tx| tx.open(&table)?.insert(&typed(&record))).await?;
                }
                Call::UpdateByQuery(id, record) => {
                    let is_it = tabularaft::schema::field("id").eq(id);
                    table()?.query().filter(is_it).update(|stored| *stored = typed(&record)).await?;
                }
                Call::Replace(read, record) => drop(table()?.replace(&typed(&read), &typed(&record)).await?),
                Call::Increment(id) => drop(table()?.add(id, "amount", 1, None).await?),
            }
            Ok(())
        })
    }

    fn read(&self, node: &Node, read: &Read) -> Outcome<Vec<Json>> {
        let table: Table<R> = node.table_named(&table_name())?;
        let mut found = match read {
            Read::Where(filter) => table.query().filter(filter.clone()).records()?,
            Read::IndexValue(index, value) => table.index(index)?.get(value.clone())?,
            Read::IndexBelow(index, value) => table.index(index)?.scan().range(..value.clone()).records()?,
        };
        found.sort_by_key(Record::key);
        Ok(found.iter().map(|record| json!(record)).collect())
    }

    fn normal(&self, record: &Json) -> Json {
        json!(typed::<R>(record))
    }
}

/// The operand of a condition.
pub(super) fn value(json: &Json) -> Value {
    match json {
        Json::String(text) => text.as_str().into(),
        Json::Array(items) => Value::List(items.iter().map(value).collect()),
        Json::Object(members) => {
            Value::Map(members.iter().map(|(name, json)| (name.clone(), value(json))).collect())
        }
        other => other.as_u64().map_or(Value::Null, Value::U64),
    }
}
