//! A signal goes to the whole process, so this test has one of its own.

use rustix::process::{Signal, getpid, kill_process};
use tabularaft::{Node, StopCause};

#[tokio::test]
async fn sigterm_shuts_a_node_down_that_waits_for_it() {
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await.unwrap();
    let mut running = std::pin::pin!(node.run_until_signal());
    assert!(futures::poll!(&mut running).is_pending());
    kill_process(getpid(), Signal::TERM).unwrap();
    assert_eq!(running.await.unwrap(), StopCause::Shutdown);
    assert!(node.incarnation().is_none());
}
