use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::transport::{
    Admission, Hello, Listener, Peer, PeerIdentity, Refusal, Reply, Role, Session, SessionFactory,
    TransportConfig,
};
use tabularaft_schema::TableId;
use tabularaft_store::Incarnation;

use crate::admin::client::member_answer::MemberAnswer;
use crate::admin::protocol::{AdminReply, AdminRequest, OperationId, OperationStatus, Outcome, TableRef};
use crate::admin::{AdminClient, AdminError, AdminErrorKind};
use crate::membership::recover::former_member::FormerMember;

const TIMEOUT: Duration = Duration::from_secs(20);

type Script = dyn Fn(AdminRequest) -> Reaction + Send + Sync;

/// What the node answers to a request; `None`: it never answers.
type Reaction = Option<Result<AdminReply, AdminError>>;

/// Admits all clients.
struct Anybody {
    node_id: u64,
}

impl Admission for Anybody {
    fn identity(&self) -> PeerIdentity {
        PeerIdentity {
            name: Some("n1@h".parse().unwrap()),
            node_id: self.node_id,
            incarnation: Incarnation { node: self.node_id, start: 1 },
            advertise: "h:1".into(),
        }
    }

    fn feature_level(&self) -> u32 {
        1
    }

    fn admit(&self, hello: &Hello) -> Result<(), Refusal> {
        assert_eq!(hello.role, Role::Client);
        Ok(())
    }
}

/// Answers requests by its script.
#[derive(Clone)]
struct Desk {
    script: Arc<Script>,
    silent: Arc<Mutex<Vec<Reply>>>,
}

impl SessionFactory for Desk {
    fn open(&self, _peer: Peer) -> Box<dyn Session> {
        Box::new(self.clone())
    }
}

impl Session for Desk {
    fn request(&mut self, payload: Bytes, reply: Reply) {
        let Call::Admin(request) = Call::decode(&payload).unwrap() else { panic!("an administrative call") };
        match (self.script)(AdminRequest::decode(&request).unwrap()) {
            Some(answer) => {
                let answer = Answer::Admin(AdminReply::encode(&answer));
                reply.send(postcard::to_stdvec(&answer).unwrap().into());
            }
            None => self.silent.lock().unwrap().push(reply),
        }
    }
}

async fn node(script: impl Fn(AdminRequest) -> Reaction + Send + Sync + 'static) -> Listener {
    node_with_id(1, script).await
}

async fn node_with_id(
    node_id: u64,
    script: impl Fn(AdminRequest) -> Reaction + Send + Sync + 'static,
) -> Listener {
    let desk = Desk { script: Arc::new(script), silent: Arc::default() };
    Listener::bind("127.0.0.1:0", TransportConfig::default(), Arc::new(Anybody { node_id }), Arc::new(desk))
        .await
        .unwrap()
}

async fn client(node: &Listener, timeout: Duration) -> AdminClient {
    AdminClient::connect(&node.local_addr().to_string(), None, timeout).await.unwrap()
}

/// Asks a node that never answers, and breaks the connection once the request has arrived. Returns the error, and
/// how often the node was asked.
async fn interrupted<T: std::fmt::Debug>(
    timeout: Duration,
    ask: impl AsyncFnOnce(&AdminClient) -> Result<T, AdminError>,
) -> (AdminError, usize) {
    let (count, mut asked) = tokio::sync::watch::channel(0);
    let node = node(move |_| {
        count.send_modify(|count| *count += 1);
        None
    })
    .await;
    let client = client(&node, timeout).await;
    let interrupt = async {
        tokio::time::timeout(TIMEOUT, asked.changed()).await.expect("the request arrives").unwrap();
        node.disconnect_all();
    };
    let (result, ()) = tokio::join!(ask(&client), interrupt);
    (result.unwrap_err(), *asked.borrow())
}

fn progress(records_done: u64, finished: Option<Result<Outcome, AdminError>>) -> Reaction {
    let progress = OperationStatus {
        phase: "copy".into(),
        progress: tabularaft_engine::base::progress::Progress::of_records(records_done, 3),
        finished,
    };
    Some(Ok(AdminReply::Progress(progress)))
}

fn table() -> TableRef {
    TableRef { name: "route".parse().unwrap(), id: TableId(1) }
}

#[tokio::test]
async fn an_operation_is_followed_until_it_has_ended() {
    let asked = AtomicUsize::new(0);
    let node = node(move |request| match request {
        AdminRequest::Leave => Some(Ok(AdminReply::Started(OperationId(4)))),
        AdminRequest::Progress { operation: OperationId(4) } => match asked.fetch_add(1, Ordering::Relaxed) {
            2 => progress(3, Some(Ok(Outcome::Done))),
            asked => progress(asked as u64, None),
        },
        _ => None,
    })
    .await;
    let mut seen = Vec::new();
    client(&node, TIMEOUT).await.leave(|status| seen.push(status.progress.records)).await.unwrap();
    assert_eq!(seen, [0, 1, 3]);
}

#[tokio::test]
async fn what_an_operation_says_in_the_end_is_the_callers_error() {
    let node = node(|request| match request {
        AdminRequest::Leave => Some(Ok(AdminReply::Started(OperationId(4)))),
        _ => progress(0, Some(Err(AdminError::refused("it is alone")))),
    })
    .await;
    let error = client(&node, TIMEOUT).await.leave(|_| {}).await.unwrap_err();
    assert_eq!(error, AdminError::refused("it is alone"));
}

#[tokio::test]
async fn a_node_that_forgot_an_operation_leaves_its_outcome_open() {
    let node = node(|request| match request {
        AdminRequest::Leave => Some(Ok(AdminReply::Started(OperationId(4)))),
        _ => Some(Err(AdminError::not_found("no operation 4"))),
    })
    .await;
    let error = client(&node, TIMEOUT).await.leave(|_| {}).await.unwrap_err();
    assert_eq!(error.kind, AdminErrorKind::Unknown);
}

#[tokio::test]
async fn an_operation_outlives_a_broken_connection() {
    let node = Arc::new(
        node(|request| match request {
            AdminRequest::Leave => Some(Ok(AdminReply::Started(OperationId(4)))),
            AdminRequest::Progress { .. } => progress(0, None),
            AdminRequest::Verify { .. } => None,
            _ => Some(Ok(AdminReply::Tables(Vec::new()))),
        })
        .await,
    );
    let client = client(&node, TIMEOUT).await;
    let polls = AtomicUsize::new(0);
    let leave = client.leave(|_| {
        if polls.fetch_add(1, Ordering::Relaxed) == 1 {
            node.disconnect_all();
        }
    });
    tokio::pin!(leave);
    let followed = tokio::time::timeout(TIMEOUT, async {
        while polls.load(Ordering::Relaxed) < 4 {
            tokio::select! {
                result = &mut leave => panic!("it has not ended: {result:?}"),
                () = tokio::time::sleep(Duration::from_millis(5)) => {}
            }
        }
    });
    followed.await.expect("the operation is asked for over a new connection");
}

#[tokio::test]
async fn a_write_without_an_answer_is_unknown_and_a_read_is_not() {
    let node = node(|_| None).await;
    let client = client(&node, Duration::from_millis(100)).await;
    let error = client.put_many(&table(), vec![Bytes::from_static(b"r")]).await.unwrap_err();
    assert_eq!(error.kind, AdminErrorKind::Unknown);
    let error = client.tables().await.unwrap_err();
    assert_eq!(error.kind, AdminErrorKind::Unreachable);
    assert!(error.message.contains("--timeout"), "{error}");
}

#[tokio::test]
async fn a_timeout_is_said_as_it_was_given_however_many_tries_shared_it() {
    let (error, _) = interrupted(Duration::from_millis(1_500), async |client| client.tables().await).await;
    assert!(error.message.contains("within 1.5 s"), "{error}");
}

#[tokio::test]
async fn a_write_that_was_under_way_is_not_repeated_on_a_new_connection() {
    let write = async |client: &AdminClient| client.put_many(&table(), vec![Bytes::from_static(b"r")]).await;
    let (error, writes) = interrupted(TIMEOUT, write).await;
    assert_eq!((error.kind, writes), (AdminErrorKind::Unknown, 1));
}

#[tokio::test]
async fn an_answer_to_another_question_is_an_error() {
    let node = node(|_| Some(Ok(AdminReply::Tables(Vec::new())))).await;
    let error = client(&node, TIMEOUT).await.status().await.unwrap_err();
    assert_eq!(error.kind, AdminErrorKind::Internal);
}

#[tokio::test]
async fn a_node_that_is_not_there_is_named() {
    let node = node(|_| None).await;
    let address = node.local_addr().to_string();
    node.shutdown().await;
    let error = AdminClient::connect(&address, None, TIMEOUT).await.unwrap_err();
    assert_eq!(error.kind, AdminErrorKind::Unreachable);
    assert!(error.message.contains(&address) && error.message.contains("--node"), "{error}");
}

/// What `recover` learns at the address of the member `name`, where a node `n1@h` runs that gives no status.
async fn answer_without_status(name: &str, node_id: u64) -> MemberAnswer {
    let node = node_with_id(node_id, |_| Some(Err(AdminError::unreachable("the node is stopping")))).await;
    let address = node.local_addr().to_string();

    FormerMember { name: name.parse().unwrap(), address, cluster_id: Some(7) }.ask(None, TIMEOUT).await
}

#[tokio::test]
async fn a_member_that_gives_no_status_may_be_in_a_working_majority() {
    let answer = answer_without_status("n1@h", 1).await;
    assert!(matches!(answer, MemberAnswer::Refusal(_)), "{answer:?}");
}

#[tokio::test]
async fn a_node_that_waits_to_join_or_has_another_name_does_not_hold_up_a_recovery() {
    for (name, node_id) in [("n1@h", 0), ("n2@h", 1)] {
        let answer = answer_without_status(name, node_id).await;
        assert!(matches!(answer, MemberAnswer::Silence(_)), "{name} with id {node_id}: {answer:?}");
    }
}
