//! Items that no program can use. They exist so that the compiler's error for a natural mistake names the solution.
//!
//! The compiler prints the source line of an item, so the comments at the ends of lines are messages too.
//! `tests/tests/manual/mistakes.rs` checks what the compiler says.

use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use tabularaft_engine::error::{ReadError, StartError};

use crate::data::query::{Query, ReadQuery};
use crate::data::table::{NoWait, Table};
use crate::data::transaction::{TxError, TxTable};
use crate::node::handle::Node;
use crate::remote::{Client, RemoteQuery, RemoteScan, RemoteTable, RemoteTxTable};
use crate::server::builder::NodeBuilder;

/// The compiler ignores the `doc(alias)` of another crate's method, but shows the line of a private method. A private
/// method does not hide a method of the same name in an application's own trait.
macro_rules! point_to_method {
    (insert: $($handle:ty),+) => {$(
        #[expect(dead_code, reason = "only the compiler's error shows the method")]
        impl<R> $handle {
            fn put(&self) {} // There is no `put`: call `insert`, which also overwrites.
        }
    )+};
    (delete: $($handle:ty),+) => {$(
        #[expect(dead_code, reason = "only the compiler's error shows the method")]
        impl<R> $handle {
            fn remove(&self) {} // There is no `remove`: call `delete`.
        }
    )+};
}

point_to_method!(insert: Table<R>, NoWait<R>, TxTable<'_, R>, RemoteTable<R>, RemoteTxTable<R>);
point_to_method!(delete: Table<R>, NoWait<R>, TxTable<'_, R>, RemoteTable<R>, RemoteTxTable<R>);
point_to_method!(delete: Query<'_, R>, ReadQuery<'_, R>);

#[expect(dead_code, reason = "only the compiler's error shows the methods")]
impl<R> RemoteQuery<R> {
    fn delete(&self) {} // A remote query only reads: delete its records inside `Client::transaction`.
    fn update(&self) {} // A remote query only reads: change its records inside `Client::transaction`.
}

#[expect(dead_code, reason = "only the compiler's error shows the method")]
impl Client {
    fn linearize(&self) {} // Call `linearize` on any table of this client, which covers all its tables.
}

/// No type implements this trait. For `?` the compiler prints only the label.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not an error of the store",
    label = "convert this error with `.map_err(TxError::abort)`, or return your own error type from `Node::try_transaction`"
)]
pub trait StoreError {
    fn into_tx_error(self) -> TxError;
}

/// An application can still implement `From` for its own error, since that error does not implement the trait.
#[doc(hidden)]
impl<E: StoreError> From<E> for TxError {
    fn from(error: E) -> Self {
        error.into_tx_error()
    }
}

/// The subject of a bound that never holds. The lifetime defers the check of the bound to an `.await`. With the awaited type
/// as the subject, the compiler would print the message of `Future` instead.
#[derive(Debug)]
pub struct Incomplete<'a, T>(PhantomData<(&'a (), T)>);

/// No type implements this trait.
#[diagnostic::on_unimplemented(
    message = "a `NodeBuilder` only describes a node",
    label = "write `.start().await` to start the node"
)]
pub trait AfterStart {}

/// No type implements this trait.
#[diagnostic::on_unimplemented(
    message = "a remote query or scan only describes a read",
    label = "write `.records().await`, `.first().await` or `.count().await` to read"
)]
pub trait AfterRead {}

/// `$output` is that of the usual missing call, so that the rest of the program causes no further error.
macro_rules! point_to_call {
    ($missing:ident, $awaited:ident $(<$record:ident>)? => $output:ty) => {
        #[doc(hidden)]
        impl $(<$record>)? Future for $awaited $(<$record>)?
        where
            for<'a> Incomplete<'a, Self>: $missing,
        {
            type Output = $output;

            fn poll(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Self::Output> {
                unreachable!("the bound never holds")
            }
        }
    };
}

point_to_call!(AfterStart, NodeBuilder => Result<Node, StartError>);
point_to_call!(AfterRead, RemoteQuery<R> => Result<Vec<R>, ReadError>);
point_to_call!(AfterRead, RemoteScan<R> => Result<Vec<R>, ReadError>);
