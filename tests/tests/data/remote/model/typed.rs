//! A request through the typed handles. They have the same methods but no common trait, and differ in what is awaited.

use tabularaft::query::{Filter, field};
use tabularaft::remote::Client;
use tabularaft::{Node, Page, ReadError};

use super::exchange::{Answer, Answered, Next, Read, Request};
use super::operations::{Order, Query, Write};
use super::versions::Version;

macro_rules! write_all {
    ($table:ident, $request:ident, reads: [$($read:tt)*], writes: [$($written:tt)*]) => {
        for write in &$request.writes {
            match write {
                Write::Put(row) => _ = $table.insert(&R::of(row))$($written)*?,
                Write::Delete(id) => _ = $table.delete(*id)$($written)*?,
                Write::DeleteObject(row) => _ = $table.delete_object(&R::of(row))$($written)*?,
                Write::Patch(id, change) => {
                    if let Some(old) = $table.get(*id)$($read)*? {
                        $table.insert(&R::of(&change.made_to(old.row())))$($written)*?;
                    }
                }
            }
        }
    };
}

/// `$page` reads one page of `$scan`.
macro_rules! read_scan {
    ($scan:ident, $request:ident, [$($read:tt)*], |$after:ident, $size:ident| $page:expr) => {{
        let $scan = if $request.query.reverse { $scan.reverse() } else { $scan };
        match &$request.read {
            Read::Records { limit } => rows($scan.limit(*limit).records()$($read)*?, None),
            Read::First => rows(Vec::from_iter($scan.first()$($read)*?), None),
            Read::Count => Answer::Count($scan.count()$($read)*?),
            Read::Page { size, after } => {
                let $size = *size;
                let $after = if let Some(Next::Typed(cursor)) = after { Some(cursor) } else { None };
                page($page$($read)*)?
            }
        }
    }};
}

macro_rules! read {
    ($table:ident, $request:ident, $read:tt, |$scan:ident, $after:ident, $size:ident| $index_page:expr) => {
        if let Query { scans_index: true, teams: Some(teams), .. } = &$request.query {
            let $scan = $table.by(R::team_index()).range(teams.clone());
            read_scan!($scan, $request, $read, |$after, $size| $index_page)
        } else {
            let mut query = $table.query();
            for filter in filters(&$request.query) {
                query = query.filter(filter);
            }
            if let Some(ids) = &$request.query.ids {
                query = query.range(ids.clone());
            }
            let query = match $request.query.order {
                Order::Key => query,
                Order::Score => query.order_by("score"),
                Order::Team => query.order_by("team"),
            };
            read_scan!(query, $request, $read, |after, size| query.page(after, size))
        }
    };
}

pub(super) async fn local<R: Version>(node: &Node, request: &Request) -> Answered {
    let table = node.table::<R>()?;
    write_all!(table, request, reads: [], writes: [.await]);
    Ok(read!(table, request, [], |scan, after, size| scan.limit(size).page(after)))
}

pub(super) async fn local_transaction<R: Version>(node: &Node, request: &Request) -> Answered {
    let transaction = node.transaction(|tx| {
        let table = tx.table::<R>()?;
        write_all!(table, request, reads: [], writes: []);
        Ok(read!(table, request, [], |scan, after, size| scan.limit(size).page(after)))
    });
    Ok(transaction.await?)
}

pub(super) async fn remote<R: Version>(client: &Client, request: &Request) -> Answered {
    let table = client.table::<R>().await?;
    write_all!(table, request, reads: [.await], writes: [.await]);
    Ok(read!(table, request, [.await], |scan, after, size| scan.page(after, size)))
}

pub(super) async fn remote_transaction<R: Version>(client: &Client, request: &Request) -> Answered {
    let handle = &client.table::<R>().await?;
    let transaction = client.transaction(|tx| async move {
        let table = tx.open(handle)?;
        write_all!(table, request, reads: [.await], writes: [.await]);
        Ok(read!(table, request, [.await], |scan, after, size| scan.page(after, size)))
    });
    Ok(transaction.await?)
}

fn filters(query: &Query) -> impl Iterator<Item = Filter> {
    let teams = query.teams.as_ref().map(|teams| match teams.len() {
        1 => field("team").eq(u64::from(teams.start)),
        _ => field("team").ge(u64::from(teams.start)).and(field("team").lt(u64::from(teams.end))),
    });
    teams.into_iter().chain(query.unwanted_score.map(|score| field("score").ne(u64::from(score))))
}

fn rows<R: Version>(records: Vec<R>, next: Option<Next>) -> Answer {
    Answer::Rows(records.into_iter().map(R::row).collect(), next)
}

fn page<R: Version>(read: Result<Page<R>, ReadError>) -> Result<Answer, ReadError> {
    match read {
        Ok(page) => Ok(rows(page.records, page.next.map(Next::Typed))),
        Err(ReadError::Cursor) => Ok(Answer::CursorRefused),
        Err(error) => Err(error),
    }
}
