//! A change wakes only those whom it concerns. The measure is how often the simulated node polls a task.

use tabularaft::Node;
use tabularaft::needs::Component;

use crate::harness::{MINUTE, SLEEP, cluster, ms};

/// How many polls of tasks `work` takes, beside this many `bystanders`.
fn polls<F: Future<Output = ()> + Send + 'static>(
    bystanders: usize,
    add_bystander: fn(Node, usize),
    work: impl FnOnce(Node) -> F + Send + 'static,
) -> u64 {
    cluster(1).run(0, async move |node| {
        node.offer("first".into()).await.unwrap().keep();
        (0..bystanders).for_each(|number| add_bystander(node.clone(), number));
        tokio::time::sleep(ms(2_030)).await;
        let polls = || tokio::runtime::Handle::current().metrics().worker_poll_count(0);
        let before = polls();
        work(node).await;
        polls() - before
    })
}

#[track_caller]
fn assert_no_bystander_is_woken<F: Future<Output = ()> + Send + 'static>(
    add_bystander: fn(Node, usize),
    work: impl FnOnce(Node) -> F + Copy + Send + 'static,
) {
    let [few, many] = [10, 210].map(|bystanders| polls(bystanders, add_bystander, work));
    assert!(few > 0 && many < few + 100, "{few} polls beside 10, {many} beside 210");
}

fn add_singleton(node: Node, number: usize) {
    let singleton = node.singleton(&*format!("s{number}"), async |context| {
        context.stopping().await;
        Ok(())
    });
    singleton.unwrap().keep();
}

#[test]
fn a_hand_over_of_a_lock_wakes_only_the_next_holder() {
    let wait = |node: Node, _| {
        tokio::spawn(async move {
            let guard = node.lock("l").acquire(MINUTE).await.unwrap();
            guard.lost().await;
        });
    };
    assert_no_bystander_is_woken(wait, |node| async move {
        let lock = node.lock("l");
        assert_eq!(lock.revoke(lock.info().unwrap().unwrap().token).await, Ok(true));
        tokio::time::sleep(ms(50)).await;
    });
}

#[test]
fn a_new_singleton_wakes_no_other() {
    assert_no_bystander_is_woken(add_singleton, |node| async move {
        add_singleton(node, 1_000);
        tokio::time::sleep(ms(50)).await;
    });
}

#[test]
fn a_new_name_wakes_no_need_and_no_call_that_waits_for_another() {
    let wait = |node: Node, number| {
        let (declaration, proxy) = (
            node.declare(Component::new(format!("c{number}")).needs("absent")).unwrap(),
            node.proxy("absent"),
        );
        tokio::spawn(async move { tokio::join!(declaration.await_needs(MINUTE), proxy.call(SLEEP, &0)) });
    };
    // Between two of the regular looks of the calls.
    assert_no_bystander_is_woken(wait, |node| async move {
        node.offer("other".into()).await.unwrap().keep();
        tokio::time::sleep(ms(5)).await;
    });
}
