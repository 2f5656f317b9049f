//! Queries return what they name. The oracle is Rust's own comparison of the fields.

use std::ops::{Bound, RangeBounds};

use serde::{Deserialize, Serialize};
use tabularaft::{Node, Record, Table};

use crate::records::support::{node, says};

#[expect(clippy::duplicated_attributes, reason = "two indexes have the field `queue`")]
#[derive(Record, Serialize, Deserialize, Debug, Clone)]
#[record(
    table = "job",
    copy = "ram",
    index(name = "by_queue", fields(queue, due)),
    index(name = "by_load", fields(load, queue))
)]
struct Job {
    #[key]
    id: u64,
    queue: u8,
    #[index]
    due: Option<u64>,
    #[index]
    load: f64,
    plain: f64,
}

const LOADS: [f64; 4] = [-1.0, -0.0, 0.0, 1.0];

fn all() -> Vec<Job> {
    let fields = (0..3)
        .flat_map(|queue| [None, Some(1), Some(5)].map(|due| LOADS.map(|load| (queue, due, load))))
        .flatten();
    fields.zip(0..).map(|((queue, due, load), id)| Job { id, queue, due, load, plain: load }).collect()
}

async fn jobs(node: &Node) -> Table<Job> {
    node.create_table::<Job>().await.unwrap();
    let jobs = node.table::<Job>().unwrap();
    jobs.insert_many(all()).await.unwrap();
    jobs
}

fn ids(jobs: impl IntoIterator<Item = Job>) -> Vec<u64> {
    let mut ids: Vec<u64> = jobs.into_iter().map(|job| job.id).collect();
    ids.sort_unstable();
    ids
}

fn expected(wanted: impl Fn(&Job) -> bool) -> Vec<u64> {
    ids(all().into_iter().filter(wanted))
}

/// Each range with at least one of these bounds.
fn ranges<T: Copy>(values: &[T]) -> Vec<(Bound<T>, Bound<T>)> {
    let bounds = || values.iter().flat_map(|value| [Bound::Included(*value), Bound::Excluded(*value)]);
    let with_low = bounds().flat_map(|low| bounds().chain([Bound::Unbounded]).map(move |high| (low, high)));
    with_low.chain(bounds().map(|high| (Bound::Unbounded, high))).collect()
}

#[tokio::test]
async fn a_bounded_range_of_an_index_has_no_none() {
    let node = node().await;
    let (jobs, index) = (jobs(&node).await, Job::indexes());
    let remote = node.client().table::<Job>().await.unwrap();

    for range in ranges(&[1_u64, 3, 5]) {
        let wanted = expected(|job| job.due.is_some_and(|due| range.contains(&due)));
        assert_eq!(ids(jobs.by(index.due).range::<u64>(range).records().unwrap()), wanted, "{range:?}");
        assert_eq!(
            ids(remote.by(index.due).range::<u64>(range).records().await.unwrap()),
            wanted,
            "{range:?}"
        );
    }
    for range in ranges(&[(0_u8, 5_u64), (1, 1), (1, 5), (2, 3)]) {
        let wanted = expected(|job| job.due.is_some_and(|due| range.contains(&(job.queue, due))));
        let scan = || jobs.by(index.by_queue).range::<(u8, u64)>(range);
        assert_eq!(ids(scan().records().unwrap()), wanted, "{range:?}");
        assert_eq!(ids(scan().reverse().limit(99).page(None).unwrap().records), wanted, "{range:?}");
    }

    assert_eq!(ids(jobs.by(index.due).get(None::<u64>).unwrap()), expected(|job| job.due.is_none()));
    assert_eq!(
        ids(jobs.by(index.by_queue).range((1,)..(2,)).records().unwrap()),
        expected(|job| job.queue == 1)
    );
    assert_eq!(jobs.by(index.due).scan().count().unwrap(), 36);
}

#[tokio::test]
async fn both_zeros_are_equal_on_each_access_path() {
    let node = node().await;
    let (jobs, index) = (jobs(&node).await, Job::indexes());

    for range in ranges(&LOADS) {
        let found = jobs.by(index.load).range::<f64>(range).records().unwrap();
        assert_eq!(ids(found), expected(|job| range.contains(&job.load)), "{range:?}");
    }
    for range in ranges(&[(-0.0, 1_u8), (0.0, 1), (1.0, 0)]) {
        let found = jobs.by(index.by_load).range::<(f64, u8)>(range).records().unwrap();
        assert_eq!(ids(found), expected(|job| range.contains(&(job.load, job.queue))), "{range:?}");
    }

    for (field, zero) in
        [Job::fields().load, Job::fields().plain].into_iter().flat_map(|field| [(field, 0.0), (field, -0.0)])
    {
        for (filter, wanted) in [
            (field.eq(zero), expected(|job| job.load == 0.0)),
            (field.is_in([zero]), expected(|job| job.load == 0.0)),
            (field.lt(zero), expected(|job| job.load < 0.0)),
            (field.le(zero), expected(|job| job.load <= 0.0)),
            (field.gt(zero), expected(|job| job.load > 0.0)),
            (field.ge(zero), expected(|job| job.load >= 0.0)),
            (
                field.eq(zero).and(Job::fields().queue.eq(1)),
                expected(|job| job.load == 0.0 && job.queue == 1),
            ),
        ] {
            let query = || jobs.query().filter(filter.clone());
            assert_eq!(ids(query().records().unwrap()), wanted, "{filter}");

            let (ordered, mut paged, mut cursor) =
                (query().order_by(field).then_by(Job::fields().queue), Vec::new(), None);
            loop {
                let page = ordered.page(cursor.as_ref(), 4).unwrap();
                paged.extend(page.records);
                let Some(next) = page.next else { break };
                cursor = Some(next);
            }
            assert_eq!(ids(paged), wanted, "{filter}");
        }
    }
}

#[tokio::test]
async fn the_pages_of_a_query_end_at_its_limit() {
    let node = node().await;
    let jobs = jobs(&node).await;
    let remote = node.client().table::<Job>().await.unwrap();

    for (limit, size) in [(0, 5), (1, 10), (7, 3), (6, 3), (99, 10)] {
        let wanted: Vec<u64> = (2..36).take(limit).collect();
        let (mut found, mut cursor) = (Vec::new(), None);
        loop {
            let page = jobs.query().offset(2).limit(limit).page(cursor.as_ref(), size).unwrap();
            let same = remote.query().offset(2).limit(limit).page(cursor.as_ref(), size).await.unwrap();
            assert_eq!((ids(same.records), &same.next), (ids(page.records.clone()), &page.next));
            found.extend(page.records);
            let Some(next) = page.next else { break };
            cursor = Some(next.to_string().parse().unwrap());
        }
        assert_eq!(ids(found), wanted, "{limit} in pages of {size}");
    }
    says(jobs.query().limit(1).par_fold(2, || 0, |sum, _| sum + 1, |a, b| a + b).unwrap_err(), &["no limit"]);
}
