//! Methods that no program can call. The compiler's error shows the line of a private method, with its comment.

use crate::table::ShardedTable;

#[expect(dead_code, reason = "only the compiler's error shows the methods")]
impl<R> ShardedTable<R> {
    fn put(&self) {} // There is no `put`: call `insert`, which also overwrites.
    fn remove(&self) {} // There is no `remove`: call `delete`.
}
