//! The node and the runtimes of its application: those that end early, are blocked, or run code that panics.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tabularaft::calls::Client;
use tabularaft::discovery::{Discovery, DiscoveryFuture, Form, LocalNode};
use tabularaft::services::{Method, Service};
use tabularaft::{CallError, Node, NodeBuilder, ShutdownHook, ShutdownPhase, StopCause};
use tabularaft_tests::tables::DiscWord;
use tabularaft_tests::{PATIENCE, eventually};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Notify;

use crate::harness::{Ledger, SLEEP, config, ms};

const WORK: Method<(), ()> = Method::new("work");

fn builder(name: &str) -> NodeBuilder {
    Node::builder(format!("{name}@localhost")).diskless().listen("127.0.0.1:0")
}

/// Each write needs both nodes.
async fn join(first: &Node) -> Node {
    let second = builder("n2").join(first.listen_address().to_string()).start().await.unwrap();
    eventually("both vote", PATIENCE, || first.voters().len() == 2).await;
    second
}

fn one_worker() -> Runtime {
    Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap()
}

/// Runs `work` on a runtime that ends with it.
fn briefly<F: Future>(work: F) -> F::Output {
    Builder::new_current_thread().enable_all().build().unwrap().block_on(work)
}

async fn patiently<F: Future>(work: F) -> F::Output {
    tokio::time::timeout(PATIENCE, work).await.unwrap()
}

/// Blocks the thread of each task that calls `block`, until it is dropped.
struct Blockade(Arc<(Notify, AtomicBool)>);

impl Blockade {
    fn new() -> (Self, impl Fn() + Clone + Send + Sync + 'static) {
        let state = Arc::new((Notify::new(), AtomicBool::new(false)));
        let blockade = Self(Arc::clone(&state));
        (blockade, move || {
            state.0.notify_one();
            while !state.1.load(Ordering::Relaxed) {
                std::thread::park_timeout(ms(5));
            }
        })
    }

    async fn has_begun(&self) {
        patiently(self.0.0.notified()).await;
    }
}

impl Drop for Blockade {
    fn drop(&mut self) {
        self.0.1.store(true, Ordering::Relaxed);
    }
}

#[test]
fn nothing_that_is_first_used_on_a_short_lived_runtime_ends_with_it() {
    let (main, ledger) = (one_worker(), Ledger::default());
    let n1 = main.block_on(builder("n1").start()).unwrap();
    let n2 = main.block_on(join(&n1));
    main.block_on(n1.create_table::<DiscWord>()).unwrap();
    let (client, words) = (Client::new(None), n1.table::<DiscWord>().unwrap());
    let writes = briefly(async {
        n1.serve("work", ledger.service(0).build()).await.unwrap().keep();
        client.address_book().set("n1", n1.listen("127.0.0.1:0").await.unwrap()).unwrap();
        for proxy in [n2.proxy("work"), client.proxy("n1", "work")] {
            assert_eq!(proxy.timeout(PATIENCE).call(SLEEP, &0).await, Ok(0));
        }
        let _dropped_at_the_end = n2.lock("l").acquire(PATIENCE).await.unwrap();
        [&n1, &n2]
            .into_iter()
            .for_each(|node| node.proxy("work").timeout(PATIENCE).try_send(SLEEP, &1).unwrap());
        words.no_wait()
    });
    main.block_on(async {
        eventually("both messages are handled", PATIENCE, || ledger.all() == [0, 0, 1, 1]).await;
        for proxy in [n1.proxy("work"), n2.proxy("work"), client.proxy("n1", "work")] {
            assert_eq!(proxy.timeout(PATIENCE).call(SLEEP, &0).await, Ok(0));
        }
        for node in [&n1, &n2] {
            node.lock("l").acquire(PATIENCE).await.unwrap().release().await;
        }
        writes.insert(&DiscWord::new("a", "b")).unwrap();
        writes.flush().await.unwrap();
    });
}

#[test]
fn a_node_commits_and_grants_locks_while_a_handler_blocks_the_whole_runtime_of_its_application() {
    let (application, (blockade, block)) = (one_worker(), Blockade::new());
    let n1 = application.block_on(builder("n1").start()).unwrap();
    briefly(async move {
        let n2 = join(&n1).await;
        let service = Service::builder().on(WORK, move |(), _| {
            block();
            async { Ok(()) }
        });
        n1.serve("work", service.build()).await.unwrap().keep();
        n2.proxy("work").timeout(PATIENCE).send(WORK, &()).await.unwrap();
        blockade.has_begun().await;
        for node in [&n1, &n2] {
            node.lock("l").acquire(PATIENCE).await.unwrap().release().await;
        }
    });
}

#[test]
fn a_handler_that_blocks_one_worker_leaves_the_others_to_other_services() {
    let (application, (blockade, block)) =
        (Builder::new_multi_thread().worker_threads(4).enable_all().build().unwrap(), Blockade::new());
    let node = application.block_on(builder("n1").start()).unwrap();
    briefly(async move {
        let service = Service::builder().on(WORK, move |(), _| {
            block();
            async { Ok(()) }
        });
        node.serve("work", service.build()).await.unwrap().keep();
        node.serve("other", Ledger::default().service(0).build()).await.unwrap().keep();
        let client = Client::new(None);
        client.address_book().set("n1", node.listen_address()).unwrap();
        client.proxy("n1", "work").timeout(PATIENCE).send(WORK, &()).await.unwrap();
        blockade.has_begun().await;
        assert_eq!(client.proxy("n1", "other").timeout(PATIENCE).call(SLEEP, &1).await, Ok(0));
    });
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_shutdown_ends_while_a_singleton_blocks_the_whole_runtime_of_the_application() {
    let (application, (blockade, block)) = (one_worker(), Blockade::new());
    let hook = ShutdownHook::new("late", ShutdownPhase::Flush, async |_| Ok(())).timeout(ms(100));
    let node = application.block_on(builder("n1").config(config()).shutdown_hook(hook).start()).unwrap();
    node.singleton("s", move |_| {
        block();
        async { Ok(()) }
    })
    .unwrap()
    .keep();
    briefly(async move {
        blockade.has_begun().await;
        tokio::time::timeout(2 * PATIENCE, node.shutdown()).await.unwrap();
        assert_eq!(node.when_stopped().await, StopCause::Shutdown);
    });
}

#[tokio::test]
async fn a_handler_that_yields_by_the_budget_of_tokio_is_dropped_at_its_deadline() {
    let (node, began) = (builder("n1").start().await.unwrap(), std::time::Instant::now());
    let service = Service::builder().timeout_max(ms(50)).on(WORK, move |(), _| async move {
        while began.elapsed() < PATIENCE {
            tokio::task::coop::consume_budget().await;
        }
        Ok(())
    });
    node.serve("work", service.build()).await.unwrap().keep();
    assert_eq!(node.proxy("work").timeout(2 * PATIENCE).call(WORK, &()).await, Err(CallError::Deadline));
}

#[tokio::test]
async fn a_node_runs_without_a_handle_on_its_own_threads_and_on_those_of_the_application() {
    for threads in [0, 1] {
        let n1 = builder("n1").worker_threads(threads).start().await.unwrap();
        let n2 = join(&n1).await;
        drop(n1);
        n2.lock("l").acquire(PATIENCE).await.unwrap().release().await;
    }
    let refused = builder("n1").worker_threads(257).start().await.err().unwrap().to_string();
    assert!(refused.contains("worker_threads"), "{refused}");
}

/// It finds the address at its second attempt. All else panics, or is not implemented.
struct Panicking(String, AtomicBool);

impl Discovery for Panicking {
    fn discover<'a>(&'a self, _: &'a LocalNode) -> DiscoveryFuture<'a, Vec<String>> {
        assert!(self.1.swap(true, Ordering::Relaxed), "on purpose");
        Box::pin(async { Ok(vec![self.0.clone()]) })
    }

    fn unlock<'a>(&'a self, _: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        panic!("on purpose")
    }

    fn unregister<'a>(&'a self, _: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        Box::pin(async { panic!("on purpose") })
    }
}

#[tokio::test]
async fn a_node_joins_and_stops_although_its_discovery_panics() {
    let n1 = builder("n1").start().await.unwrap();
    let discovery = Panicking(n1.listen_address().to_string(), AtomicBool::new(false));
    let n2 = builder("n2").discovery(discovery).form(Form::Never).start().await.unwrap();
    patiently(n2.when_up()).await.unwrap();
    n2.shutdown().await;
    assert_eq!(patiently(n2.when_stopped()).await, StopCause::Shutdown);
    assert!(!n2.is_ready());
}
