//! Where a watch resumes, as text: a position, the number of changes after it that were given, and the table. With the table's id
//! a client learns that a restore, or a drop, has put another table under the name meanwhile.

use tabularaft::admin::AdminError;
use tabularaft::admin::protocol::WatchCursor;
use tabularaft::schema::TableId;

pub(super) fn text(table: TableId, cursor: WatchCursor) -> String {
    format!("{}.{}.{}", cursor.position, cursor.given, table.0)
}

/// It also reads a plain position, such as that of the status.
pub(super) fn cursor(table: TableId, text: &str) -> Result<WatchCursor, AdminError> {
    let mut parts = text.splitn(3, '.');
    let (Some(Ok(position)), Ok(given)) =
        (parts.next().map(str::parse), parts.next().map_or(Ok(0), str::parse))
    else {
        return Err(AdminError::invalid(
            "a watch resumes from the id of an event, or from the `position` of a page of records",
        ));
    };
    match parts.next().is_none_or(|id| id.parse() == Ok(table.0)) {
        true => Ok(WatchCursor { position, given }),
        false => {
            Err(AdminError::refused("another table has had this name since that position; read it again"))
        }
    }
}
