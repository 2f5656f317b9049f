//! Functions that the leader runs on single records, registered by name in every program of the cluster.

use std::collections::HashMap;
use std::sync::OnceLock;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tabularaft_schema::__private::{Fit, unless_it_panics};
use tabularaft_schema::{Layout, Record, RecordError, TableDef};

use crate::base::debug::impl_debug;
use crate::base::payload;

/// A function of one record and an argument, which the leader runs, so that callers never conflict. The log
/// contains its outcome: the other nodes do not run it.
///
/// Declare it as a `static`, and register it with [`register_function!`](../macro.register_function.html). Every program that
/// may lead needs it: a leader that does not know it rejects the call, naming it.
///
/// A function MUST NOT block, and should take microseconds: while it runs, the cluster decides nothing else.
///
/// ```
/// # tokio::runtime::Runtime::new().unwrap().block_on(async {
/// use serde::{Deserialize, Serialize};
/// use tabularaft::{Function, Node, Record, Update, register_function};
///
/// #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
/// #[record(table = "account", kind = "set", copy = "disc", crate = "tabularaft::schema")]
/// struct Account { #[key] name: String, balance: u64 }
///
/// /// Takes an amount, and returns what is left.
/// fn withdraw(account: Option<Account>, amount: u64) -> Result<Update<Account, u64>, String> {
///     let mut account = account.ok_or("there is no such account")?;
///     account.balance = account.balance.checked_sub(amount).ok_or("the account has too little")?;
///     let left = account.balance;
///     Ok(Update::put(account, left))
/// }
///
/// static WITHDRAW: Function<Account, u64, u64> = Function::new("withdraw", withdraw);
/// register_function!(WITHDRAW);
///
/// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// node.create_table::<Account>().await?;
/// let accounts = node.table::<Account>()?;
/// accounts.insert(&Account { name: "ann".into(), balance: 10 }).await?;
/// assert_eq!(accounts.call(&WITHDRAW, "ann", &3).await?, 7);
/// let refused = accounts.call(&WITHDRAW, "ann", &8).await.unwrap_err();
/// assert_eq!(refused.to_string(), "function withdraw: the account has too little");
/// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
/// ```
pub struct Function<R, A, V> {
    name: &'static str,
    body: Body<R, A, V>,
}

impl_debug!(Function<R, A, V>, name);

/// The body of a function: it receives the record, if there is one, and the argument.
type Body<R, A, V> = fn(Option<R>, A) -> Result<Update<R, V>, String>;

/// What a function does to a record, and the value that it returns to its caller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Update<R, V> {
    left: Left<R>,
    value: V,
}

/// What a function leaves under its key. Not public API.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Left<R> {
    AsItWas,
    Record(R),
    Nothing,
}

impl<R, V> Update<R, V> {
    /// Stores this record, which must have the key of the call.
    pub fn put(record: R, value: V) -> Self {
        Self { left: Left::Record(record), value }
    }

    /// Deletes the record.
    pub fn delete(value: V) -> Self {
        Self { left: Left::Nothing, value }
    }

    /// Leaves the record as it is. Nothing is written, so the record also keeps its age.
    pub fn keep(value: V) -> Self {
        Self { left: Left::AsItWas, value }
    }
}

impl<R: Record, A, V> Function<R, A, V> {
    /// A function of this name, which must be the same in all programs of a cluster.
    pub const fn new(name: &'static str, body: Body<R, A, V>) -> Self {
        Self { name, body }
    }

    /// The name by which the leader knows it.
    pub fn name(&self) -> &'static str {
        self.name
    }
}

/// What is left of the record, and the value for the caller, both as bytes.
type Called = (Left<Vec<u8>>, Vec<u8>);

/// A registered function without its types. Not public API.
#[doc(hidden)]
pub trait AnyFunction: Sync {
    /// Its name.
    fn name(&self) -> &'static str;
    /// The table whose records it takes.
    fn table(&self) -> &'static str;
    /// Runs it on a record of this table and an argument, both as bytes.
    ///
    /// # Errors
    ///
    /// Why the function refuses.
    fn call(
        &self,
        def: &TableDef,
        layout: &Layout,
        record: Option<&[u8]>,
        argument: &[u8],
    ) -> Result<Called, String>;
}

impl<R: Record, A: DeserializeOwned, V: Serialize> AnyFunction for Function<R, A, V> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn table(&self) -> &'static str {
        R::TABLE
    }

    fn call(
        &self,
        def: &TableDef,
        layout: &Layout,
        record: Option<&[u8]>,
        argument: &[u8],
    ) -> Result<Called, String> {
        // Not only the body is the application's code: so are the serde, key and drop code of all three types.
        unless_it_panics(|| self.run(def, layout, record, argument))
            .unwrap_or_else(|| Err("it panicked".to_owned()))
    }
}

impl<R: Record, A: DeserializeOwned, V: Serialize> Function<R, A, V> {
    fn run(
        &self,
        def: &TableDef,
        layout: &Layout,
        record: Option<&[u8]>,
        argument: &[u8],
    ) -> Result<Called, String> {
        let own = R::declaration();
        let text = |error: RecordError| error.to_string();
        let fit = own.fit(layout).ok().filter(|fit| *fit != Fit::Unexpanded).ok_or_else(|| {
            format!(
                "it takes records of version {}, the table has version {}",
                own.layout.version(),
                layout.version()
            )
        })?;
        let before = record.map(|record| layout.decode::<R>(def, record)).transpose().map_err(text)?;
        let key = before.as_ref().map(Record::key);
        let argument =
            payload::decode(argument).map_err(|error| format!("its argument cannot be read: {error}"))?;
        let update = (self.body)(before, argument)?;
        let value =
            payload::encode(&update.value).map_err(|why| format!("its result cannot be sent: {why}"))?;
        let left = match update.left {
            Left::AsItWas => Left::AsItWas,
            Left::Nothing => Left::Nothing,
            Left::Record(after) if key.is_some_and(|key| key != after.key()) => {
                return Err("it changed the record's key".to_owned());
            }
            Left::Record(after) if fit == Fit::Exact => Left::Record(after.encode().map_err(text)?),
            Left::Record(after) => Left::Record(
                layout.written(&after.encode().map_err(text)?, &own.layout, record).map_err(text)?,
            ),
        };
        Ok((left, value))
    }
}

/// An entry in the program's list of functions; made by `register_function!`.
#[doc(hidden)]
pub struct Registered(&'static dyn AnyFunction);

impl_debug!(Registered);

impl Registered {
    /// Wraps a function for the list.
    #[must_use]
    pub const fn new(function: &'static dyn AnyFunction) -> Self {
        Self(function)
    }
}

tabularaft_schema::__private::inventory::collect!(Registered);

/// The function of this name, if this program has it.
pub(crate) fn find(name: &str) -> Option<&'static dyn AnyFunction> {
    static ALL: OnceLock<HashMap<&'static str, &'static dyn AnyFunction>> = OnceLock::new();
    let all = ALL.get_or_init(|| registered().map(|function| (function.name(), function)).collect());
    all.get(name).copied()
}

/// A name under which two functions are registered.
pub fn ambiguous() -> Option<&'static str> {
    let mut seen = std::collections::BTreeSet::new();
    registered().map(|function| function.name()).find(|name| !seen.insert(*name))
}

/// All functions of this program.
pub fn registered() -> impl Iterator<Item = &'static dyn AnyFunction> {
    tabularaft_schema::__private::inventory::iter::<Registered>.into_iter().map(|registered| registered.0)
}
