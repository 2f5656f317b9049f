//! One use of each asynchronous method that may write or is linearizable. No use changes the record that was given up.

use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tabularaft::remote::{Client, RemoteTable};
use tabularaft::schema::{IndexDef, TableOption};
use tabularaft::{CopyMode, Error, Function, Node, Record, Table, TableName, Update};
use tabularaft_shards::{ShardedTable, Version};

#[derive(Record, Serialize, Deserialize, Clone)]
#[record(table = "login", copy = "ram")]
pub(super) struct Login {
    #[key]
    id: u64,
    visits: u64,
    devices: Vec<u64>,
}

pub(super) fn login(id: u64) -> Login {
    Login { id, visits: 0, devices: Vec::new() }
}

/// No leader has this function.
static KEEP: Function<Login, (), ()> = Function::new("keep", |_, ()| Ok(Update::keep(())));
/// The key of a record that no call expects.
const OTHER: u64 = 0;
const NO_RECORDS: [Login; 0] = [];

/// The method as `Type::name`, and a use of that method.
pub(super) type Call<H> = (&'static str, fn(H) -> BoxFuture<'static, Result<(), Error>>);

macro_rules! calls {
    ($owner:literal, |$handle:ident: $kind:ty| { $($name:ident: $call:expr,)* }) => {{
        let calls: Vec<Call<$kind>> = vec![$((concat!($owner, "::", stringify!($name)), |$handle: $kind| {
            async move { $call.await.map(drop).map_err(Error::from) }.boxed()
        })),*];
        calls
    }};
}

/// The methods that the three kinds of tables share, and the further ones.
macro_rules! table_calls {
    ($owner:literal, $version:expr, |$table:ident: $kind:ty| { $($further:tt)* }) => {
        calls!($owner, |$table: $kind| {
            insert: $table.insert(&login(OTHER)),
            insert_new: $table.insert_new(&login(OTHER)),
            insert_existing: $table.insert_existing(&login(OTHER)),
            replace: $table.replace(&login(OTHER), &login(OTHER + 1)),
            compare_and_swap: $table.compare_and_swap($version, &login(OTHER)),
            compare_and_delete: $table.compare_and_delete($version, OTHER),
            delete: $table.delete(OTHER),
            delete_object: $table.delete_object(&login(OTHER)),
            clear: $table.clear(),
            update: $table.update(OTHER, Login::fields().visits.plus(1), None),
            call: $table.call(&KEEP, OTHER, &()),
            modify: $table.modify(OTHER, |login| login.visits += 1),
            take: $table.take(OTHER),
            $($further)*
        })
    };
}

pub(super) fn of_table() -> Vec<Call<Table<Login>>> {
    let mut calls = table_calls!("Table", 1, |table: Table<Login>| {
        insert_many: table.insert_many(NO_RECORDS),
        insert_all: table.insert_all(NO_RECORDS),
        linearize: table.linearize(),
        add: table.add(OTHER, "no such field", 1, None),
        min: table.min(OTHER, "visits", 1, None),
        max: table.max(OTHER, "visits", 1, None),
        append: table.append(OTHER, "devices", &1_u64, None),
    });
    let of_query = calls!("Query", |table: Table<Login>| {
        delete: table.query().filter_fn(|_| false).delete(),
        update: table.query().filter_fn(|_| false).update(|_| ()),
    });
    calls.extend(of_query);
    calls
}

pub(super) fn of_node() -> Vec<Call<Node>> {
    fn absent() -> TableName {
        "absent".parse().unwrap()
    }

    calls!("Node", |node: Node| {
        linearize: node.linearize(),
        transaction: node.transaction(|_| Ok(())),
        transaction_with: node.transaction_with(tabularaft::TransactionOptions::default(), |tx| tx.abort::<()>("no")),
        try_transaction: node.try_transaction(|_| Ok::<_, Error>(())),
        create: node.create(Login::table_def()),
        create_table: node.create_table::<Login>(),
        create_table_named: node.create_table_named::<Login>(&Login::table_def().name),
        sequence: node.sequence("ids"),
        drop_table: node.drop_table(&absent()),
        rename_table: node.rename_table(&absent(), &absent()),
        set_table_option: node.set_table_option(&absent(), TableOption::ReadOnly(true)),
        set_copy_mode: node.set_copy_mode(&absent(), CopyMode::Ram),
        copy_table: node.copy_table(&absent(), node.name(), CopyMode::Ram),
        move_copy: node.move_copy(&absent(), node.name(), node.name()),
        delete_copy: node.delete_copy(&absent(), node.name()),
        transform: node.transform::<Login>(),
        transform_named: node.transform_named::<Login>(&absent()),
        transform_table: node.transform_table(&absent(), Login::table_def().shape),
        contract: node.contract::<Login>(),
        contract_table: node.contract_table(&absent()),
        add_index: node.add_index(&absent(), index()),
        add_index_with: node.add_index_with(&absent(), index(), &|_| ()),
        drop_index: node.drop_index(&absent(), "visits"),
    })
}

/// These calls do not settle, but must yield like the others.
pub(super) fn that_change_no_table() -> Vec<Call<Node>> {
    calls!("Node", |node: Node| {
        wait_for_tables: node.wait_for_tables(&[], Duration::ZERO),
        wait_applied: node.wait_applied(node.applied(), Duration::ZERO),
        watch_service: node.watch_service("prices"),
        majority_time: node.majority_time(),
        await_safe_to_stop: node.await_safe_to_stop(Duration::ZERO),
        prepare_stop: node.prepare_stop(Duration::ZERO, Duration::ZERO),
        reset_job: node.reset_job("nightly"),
        lock: node.lock("one").acquire(Duration::ZERO),
        remote_table: node.remote_table::<Login>(),
    })
}

fn index() -> IndexDef {
    IndexDef::on_field("visits")
}

pub(super) fn of_remote_table() -> Vec<Call<RemoteTable<Login>>> {
    table_calls!("RemoteTable", 1, |table: RemoteTable<Login>| {
        insert_many: table.insert_many(NO_RECORDS),
        insert_all: table.insert_all(NO_RECORDS),
        linearize: table.linearize(),
    })
}

pub(super) fn of_client() -> Vec<Call<Client>> {
    calls!("Client", |client: Client| {
        transaction: client.transaction(|_| async { Ok(()) }),
    })
}

/// A call settles the writes to the shards that it uses, so each call here names a key.
pub(super) fn of_sharded_table() -> Vec<Call<ShardedTable<Login>>> {
    table_calls!("ShardedTable", Version::ABSENT, |table: ShardedTable<Login>| {
        insert_many: table.insert_many([login(OTHER)]),
        insert_all: table.insert_all([login(OTHER)]),
        bulk_insert: table.bulk_insert([login(OTHER)]),
        linearizable: table.linearizable().get(OTHER),
        transaction: table.transaction(&table.partition_of(OTHER), |_| async { Ok(()) }),
    })
}
