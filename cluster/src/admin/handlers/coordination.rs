//! Answers the requests about services, needs, locks and singletons.

use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::text::duration_text;
use tabularaft_engine::system::records::{LockRecord, ServiceRecord, SingletonRecord, singleton_lock};
use tabularaft_schema::{NodeName, Record, read_json};
use tabularaft_store::View;

use super::listings::{self, list};
use super::response::{replica, start_operation};
use crate::admin::protocol::coordination_request::{
    CoordinationReply, CoordinationRequest, JsonCall, ProviderStatus,
};
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{AdminReply, AdminResult, Outcome};
use crate::coordination::calls::route::Target;
use crate::coordination::error::CallError;
use crate::coordination::locks::info::LockInfo;
use crate::coordination::registry::access::{create_system_table, store_view};
use crate::coordination::registry::limits::check_name;
use crate::coordination::services::provider::providers;
use crate::coordination::singletons::placement::SingletonInfo;
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

const HAND_OVER_POLL: Duration = Duration::from_millis(20);

pub(crate) async fn answer(shared: &Arc<NodeShared>, request: CoordinationRequest) -> AdminResult {
    use CoordinationReply as Reply;
    use CoordinationRequest as Ask;
    check(&request).map_err(AdminError::invalid)?;
    replica(shared)?;
    let node = Node { inner: Arc::clone(shared) };
    Ok(AdminReply::Coordination(match request {
        Ask::Services(filter) => {
            Reply::Services(list(shared, filter, |row: ServiceRecord| row.name, providers).await?)
        }
        Ask::Service(name, timeout) => Reply::Service(describe(&node, &name, timeout).await?),
        Ask::Call(request, timeout) => Reply::Call(call(&node, request, timeout).await?),
        Ask::PrepareWatch(_) => {
            create_system_table(shared, ServiceRecord::table_def()).await?;
            Reply::PrepareWatch
        }
        Ask::Needs(filter) => Reply::Needs(listings::needs(shared, filter).await?),
        Ask::Locks(filter) => {
            let lock = |_: &_, view: &View, name: &str| LockInfo::named(view, name).map(Vec::from_iter);
            Reply::Locks(list(shared, filter, |row: LockRecord| row.name, lock).await?)
        }
        Ask::Lock(name) => Reply::Lock(node.lock(&name).info()?),
        Ask::BreakLock(name, token) => Reply::BreakLock(node.lock(&name).revoke(token).await?),
        Ask::Singletons(filter) => {
            let info = |_: &_, view: &View, name: &str| Ok(vec![SingletonInfo::of(view, name)?]);
            Reply::Singletons(list(shared, filter, |row: SingletonRecord| row.name, info).await?)
        }
        Ask::Singleton(name) => Reply::Singleton(singleton(&node, &name)?),
        Ask::ResetJob(name) if node.reset_job(&name).await? => Reply::ResetJob,
        Ask::ResetJob(name) => {
            return Err(AdminError::not_found(format!(
                "no run of a job {name} is recorded; `store-admin singletons list` lists the jobs"
            )));
        }
        Ask::MoveSingleton(name, to) => {
            return start_operation(shared, "handing over", |_, _| move_singleton(node, name, to));
        }
    }))
}

fn check(request: &CoordinationRequest) -> Result<(), String> {
    use CoordinationRequest as Ask;
    match request {
        Ask::Service(name, _) | Ask::PrepareWatch(Some(name)) => check_name("service", name),
        Ask::Lock(name) | Ask::BreakLock(name, _) => {
            check_name("lock", name.strip_prefix(&singleton_lock("")).unwrap_or(name))
        }
        Ask::Singleton(name) | Ask::MoveSingleton(name, _) | Ask::ResetJob(name) => {
            check_name("singleton", name)
        }
        _ => Ok(()),
    }
}

async fn describe(node: &Node, name: &str, timeout: Duration) -> Result<Vec<ProviderStatus>, AdminError> {
    let providers = node.providers(name)?;
    if providers.is_empty() {
        return Err(AdminError::not_found(format!(
            "there is no service {name}; `store-admin services list` lists them"
        )));
    }
    let asked = providers.into_iter().map(|provider| async move {
        let mut status = ProviderStatus { provider, service: None, error: None };
        if status.provider.callable {
            match node.proxy(&status.provider).fail_fast().timeout(timeout).describe().await {
                Ok(service) => status.service = Some(service),
                Err(error) => status.error = Some(error.to_string()),
            }
        }
        status
    });
    Ok(join_all(asked).await)
}

async fn call(node: &Node, call: JsonCall, timeout: Duration) -> Result<Result<String, String>, AdminError> {
    let JsonCall { service, on, method, version, request, waits } = call;
    let request =
        runtime::blocking(move || read_json(request.as_bytes())).await.map_err(AdminError::internal)?;
    let request = request.map_err(|error| {
        AdminError::invalid(format!(
            r#"the request is not JSON: {error}; in a shell, write a string as '"text"'"#
        ))
    })?;
    let target = on.map_or_else(|| service.as_str().into(), |on| Target::at(&on, &service));
    let proxy = node.proxy(target).timeout(timeout);
    let proxy = if waits { proxy } else { proxy.fail_fast() };
    match proxy.call_json(&method, version, &request).await {
        Ok(reply) => Ok(Ok(reply.to_string())),
        Err(CallError::Remote(error)) => Ok(Err(error.to_string())),
        Err(error) => Err(unanswered(&error)),
    }
}

fn unanswered(error: &CallError<Value>) -> AdminError {
    match error {
        _ if error.may_have_run() => AdminError::unknown(error),
        CallError::UnknownNode(_)
        | CallError::Absent(_)
        | CallError::NoSuchService { .. }
        | CallError::NoSuchMethod(_)
        | CallError::WrongVersion { .. } => AdminError::not_found(error),
        CallError::BadRequest(_) | CallError::TooLarge { .. } => AdminError::invalid(error),
        _ => AdminError::not_ready(error),
    }
}

fn singleton(node: &Node, name: &str) -> Result<SingletonInfo, AdminError> {
    Ok(SingletonInfo::of(&*store_view(&node.inner)?, name)?)
}

async fn move_singleton(node: Node, name: String, to: Option<NodeName>) -> Result<Outcome, AdminError> {
    let before = singleton(&node, &name)?;
    if before.eligible.is_empty() && before.excluded.is_empty() && before.pinned.is_none() {
        return Err(AdminError::not_found(format!(
            "there is no singleton {name}; `store-admin singletons list` lists them"
        )));
    }
    node.move_singleton(&name, to.as_ref()).await?;
    // The old instance has one lease to stop. If its node dies then, its lock lasts for another one.
    let patience = runtime::ms(2 * node.inner.config.lease_ms()) + node.inner.config.write_timeout();
    let handed_over = async {
        while !singleton(&node, &name).is_ok_and(|info| has_arrived(&info, to.as_ref())) {
            runtime::sleep(HAND_OVER_POLL).await;
        }
        Outcome::Done
    };
    runtime::within(patience, handed_over).await.ok_or_else(|| {
        AdminError::unknown(format!(
            "the pin of singleton {name} has changed, but it has not moved within {}; see `store-admin singletons list`",
            duration_text(patience)
        ))
    })
}

/// Without a pin a singleton goes to its preferred node, if it has one.
fn has_arrived(info: &SingletonInfo, to: Option<&NodeName>) -> bool {
    let runs_on = |node: &NodeName| info.running.as_ref().is_some_and(|lock| lock.holder == *node);
    info.on_leader || to.or(info.eligible.first()).is_none_or(runs_on)
}
