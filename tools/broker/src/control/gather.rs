//! One question to all brokers.

use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tabularaft::calls::Recipients;
use tabularaft::services::Method;
use tabularaft::{CallError, Node};

use super::protocol::Answers;

/// The operator gets the text of the error.
pub(super) type Reply<T> = Result<T, Box<dyn Error + Send + Sync>>;

/// It asks the members and not the group, since a dead node leaves the group and would not be missed. This node's `own`
/// answer needs no call, so it is there in any partition.
pub(super) async fn gather<Q: Serialize, R: DeserializeOwned>(
    node: &Node,
    (service, method): (&str, Method<Q, R>),
    request: &Q,
    own: impl Future<Output = Reply<R>>,
    timeout: Duration,
) -> Reply<Answers<R>> {
    let (name, members) = (node.name().to_string(), node.membership()?.members);
    let others: Vec<_> =
        members.iter().map(|member| member.name.as_str()).filter(|other| *other != name).collect();
    let (own, replies) =
        tokio::join!(own, node.call_many(Recipients::Nodes(&others), service, method, request, timeout));
    let (mut brokers, mut unanswered) = (BTreeMap::from([(name.clone(), own?)]), BTreeMap::new());
    for (other, reply) in replies? {
        match reply {
            Ok(answer) => drop(brokers.insert(other, answer)),
            Err(error) => drop(unanswered.insert(other, why(error))),
        }
    }
    Ok(Answers { node: name, brokers, unanswered })
}

fn why(error: CallError<String>) -> String {
    match error {
        CallError::NoSuchService { .. } => "it runs no broker, or is still starting".into(),
        CallError::NodeDown(_) | CallError::NotSent(_) => "it is down or unreachable".into(),
        CallError::Remote(why) => why,
        error => error.to_string(),
    }
}
