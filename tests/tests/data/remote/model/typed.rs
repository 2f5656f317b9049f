//! A request through the typed handles. They have the same methods but no common trait, and differ in what is awaited.

use std::ops::Bound;

use tabularaft::query::{Filter, field};
use tabularaft::remote::Client;
use tabularaft::{Node, Page, ReadError, Sum};

use super::exchange::{Answer, Answered, Next, Read, Request};
use super::operations::{Change, OpenRange, Outcome, Query, Write};
use super::versions::Version;

/// `$end` follows each call: a plain handle goes on after a refusal, and a transaction ends. `$bulk` makes the writes of a query.
macro_rules! write_all {
    ($table:ident, $request:ident, [$($wait:tt)*], [$($end:tt)*], $insert_new:ident, $sum:expr, |$other:ident| $bulk:expr) => {{
        let mut outcomes = Vec::new();
        for write in &$request.writes {
            outcomes.push(match write {
                Write::Put(row) => $table.insert(&R::of(row))$($wait)*.map(accepted)$($end)*,
                Write::PutMany(row) => $table.insert_many([R::of(row)])$($wait)*.map(Outcome::from)$($end)*,
                Write::PutNew(row) => $table.$insert_new(&R::of(row))$($wait)*.map(accepted)$($end)*,
                Write::PutExisting(row) => $table.insert_existing(&R::of(row))$($wait)*.map(accepted)$($end)*,
                Write::Swap(seen, row) => {
                    $table.compare_and_swap(seen.version, &R::of(row))$($wait)*.map(accepted)$($end)*
                }
                Write::Replace { expected, row } => {
                    $table.replace(&R::of(expected), &R::of(row))$($wait)*.map(accepted)$($end)*
                }
                Write::Delete(id) => $table.delete(*id)$($wait)*.map(Outcome::from)$($end)*,
                Write::DeleteSeen(seen, id) => {
                    $table.compare_and_delete(seen.version, *id)$($wait)*.map(Outcome::from)$($end)*
                }
                Write::DeleteObject(row) => $table.delete_object(&R::of(row))$($wait)*.map(Outcome::from)$($end)*,
                Write::Take(id) => $table.take(*id)$($wait)*.map(|taken| Outcome::Taken(taken.map(R::row)))$($end)*,
                Write::Patch(id, change) => {
                    let changed = $table.modify(*id, |record| edit(record, change))$($wait)*;
                    changed.map(|changed| Outcome::from(changed.is_some()))$($end)*
                }
                Write::AtLeast(id, score) => {
                    $table.update(*id, R::score_at_least(*score), None)$($wait)*.map($sum)$($end)*
                }
                Write::Clear => $table.clear()$($wait)*.map(Outcome::from)$($end)*,
                $other @ (Write::DeleteWhere(_) | Write::UpdateWhere(..)) => $bulk,
            });
        }
        outcomes
    }};
}

macro_rules! write_by_query {
    ($table:ident, $write:ident, [$($wait:tt)*]) => {
        match $write {
            Write::DeleteWhere(id) => $table.query().filter(field("id").eq(*id)).delete()$($wait)*,
            Write::UpdateWhere(id, change) => {
                $table.query().filter(field("id").eq(*id)).update(|record| edit(record, change))$($wait)*
            }
            other => panic!("a query has no {other:?}"),
        }
        .map(Outcome::from)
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
        match &$request.query {
            Query { scans_index: true, teams: Some(teams), .. } => {
                let $scan = $table.by(R::team_index()).range(teams.clone());
                read_scan!($scan, $request, $read, |$after, $size| $index_page)
            }
            Query { scans_index: true, dues: Some(dues), without_none, .. } => {
                let $scan = $table.by(R::due_index()).range::<u8>(bounds(*dues));
                let $scan = if *without_none { $scan.without_none() } else { $scan };
                read_scan!($scan, $request, $read, |$after, $size| $index_page)
            }
            wanted => {
                let mut query =
                    filters(wanted).into_iter().fold($table.query(), |query, filter| query.filter(filter));
                if let Some(ids) = wanted.ids.as_ref().filter(|ids| ids.end > ids.start + 1) {
                    query = query.range(ids.clone());
                }
                query = match wanted.order.split_first() {
                    Some((first, further)) => further
                        .iter()
                        .fold(query.order_by(first.name()), |query, field| query.then_by(field.name())),
                    None => query.in_key_order(),
                };
                if wanted.offset > 0 {
                    query = query.offset(wanted.offset);
                }
                read_scan!(query, $request, $read, |after, size| query.page(after, size))
            }
        }
    };
}

pub(super) async fn local<R: Version>(node: &Node, request: &Request) -> Answered {
    let table = node.table::<R>()?;
    let outcomes = write_all!(
        table, request, [.await], [.unwrap_or_else(Outcome::of_error)], insert_new, number,
        |write| write_by_query!(table, write, [.await]).unwrap_or_else(Outcome::of_error)
    );
    Ok((outcomes, read!(table, request, [], |scan, after, size| scan.limit(size).page(after))))
}

pub(super) async fn local_transaction<R: Version>(node: &Node, request: &Request) -> Answered {
    let transaction = node.transaction(|tx| {
        let table = tx.table::<R>()?;
        let outcomes =
            write_all!(table, request, [], [?], insert_or_fail, accepted, |write| write_by_query!(table, write, [])?);
        Ok((outcomes, read!(table, request, [], |scan, after, size| scan.limit(size).page(after))))
    });
    Ok(transaction.await?)
}

pub(super) async fn remote<R: Version>(client: &Client, request: &Request) -> Answered {
    let table = client.table::<R>().await?;
    let outcomes = write_all!(
        table, request, [.await], [.unwrap_or_else(Outcome::of_error)], insert_new, number,
        |write| panic!("a client has no {write:?}")
    );
    Ok((outcomes, read!(table, request, [.await], |scan, after, size| scan.page(after, size))))
}

pub(super) async fn remote_transaction<R: Version>(client: &Client, request: &Request) -> Answered {
    let handle = &client.table::<R>().await?;
    let transaction = client.transaction(|tx| async move {
        let table = tx.open(handle)?;
        let outcomes = write_all!(
            table, request, [.await], [?], insert_or_fail, accepted,
            |write| panic!("a client has no {write:?}")
        );
        Ok((outcomes, read!(table, request, [.await], |scan, after, size| scan.page(after, size))))
    });
    Ok(transaction.await?)
}

fn accepted<T>(_: T) -> Outcome {
    Outcome::Accepted
}

fn number(sum: Sum) -> Outcome {
    Outcome::Number(sum.try_into().unwrap())
}

fn edit<R: Version>(record: &mut R, change: &Change) {
    *record = R::of(&change.made_to(record.clone().row()));
}

fn bounds(range: OpenRange) -> (Bound<u8>, Bound<u8>) {
    (range.from.map_or(Bound::Unbounded, Bound::Included), range.to.map_or(Bound::Unbounded, Bound::Excluded))
}

pub(super) fn filters(query: &Query) -> Vec<Filter> {
    let key = query.ids.as_ref().filter(|ids| ids.end == ids.start + 1).map(|ids| field("id").eq(ids.start));
    let teams = query.teams.as_ref().map(|teams| match teams.len() {
        1 => field("team").eq(u64::from(teams.start)),
        _ => field("team").ge(u64::from(teams.start)).and(field("team").lt(u64::from(teams.end))),
    });
    let first_due = query.dues.and_then(|dues| dues.from).map(|from| field("due").ge(u64::from(from)));
    let last_due = query.dues.and_then(|dues| dues.to).map(|to| field("due").lt(u64::from(to)));
    let score = query.unwanted_score.map(|score| field("score").ne(u64::from(score)));
    [key, teams, first_due, last_due, score].into_iter().flatten().collect()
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
