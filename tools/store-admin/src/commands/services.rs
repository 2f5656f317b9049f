//! `services list|info|call|watch`, `needs`

use serde_json::{Value, json};
use tabularaft::Record;
use tabularaft::admin::protocol::JsonCall;
use tabularaft::admin::{AdminError, AdminErrorKind};
use tabularaft::internal::system_tables::ServiceRecord;

use crate::args::{CallArgs, GlobalArgs, ListingArgs, ServicesCommand, WatchArgs};
use crate::failure::{Failure, Outcome};
use crate::files::text_file;
use crate::output;
use crate::session::connect;

/// No service takes a larger request.
const REQUEST_BYTES_MAX: usize = 128 << 20;

pub(super) async fn run(global: &GlobalArgs, command: ServicesCommand) -> Outcome {
    match command {
        ServicesCommand::List(args) => {
            let services = connect(global).await?.services(args.filter()).await?;
            output::show(args.output.json, &services, output::services_text)
        }
        ServicesCommand::Info { name, output: flag } => {
            let providers = connect(global).await?.service(&name).await?;
            output::show(flag.json, providers.as_slice(), output::providers_text)
        }
        ServicesCommand::Call(args) => report(args.json, call(global, args).await),
        ServicesCommand::Watch { name, prefix, from } => {
            connect(global).await?.prepare_service_watch(name.as_deref()).await?;
            // A JSON array selects the keys whose first field is exactly this name.
            let prefix = name.map(|name| json!([name]).to_string()).or(prefix);
            let table = Some(ServiceRecord::table_def().name);
            super::watch::run(global, &WatchArgs { table, members: false, from, key: None, prefix }).await
        }
    }
}

pub(super) async fn needs(global: &GlobalArgs, args: &ListingArgs) -> Outcome {
    let needs = connect(global).await?.needs(args.filter()).await?;
    output::show(args.output.json, &needs, output::needs_text)
}

async fn call(global: &GlobalArgs, args: CallArgs) -> Result<Result<Value, Value>, AdminError> {
    let CallArgs { name: service, method, request, on, method_version: version, wait: waits, .. } = args;
    let request = if request == "-" { read_stdin(global)? } else { request };
    let client = connect(global).await.map_err(|failure| AdminError::unreachable(failure.message()))?;
    client.call(JsonCall { service, on, method, version, request, waits }).await
}

fn read_stdin(global: &GlobalArgs) -> Result<String, AdminError> {
    let read = text_file::read_up_to("-".as_ref(), global.encoding, REQUEST_BYTES_MAX as u64);
    read.map_err(|failure| AdminError::invalid(failure.message()))
}

fn report(json: bool, result: Result<Result<Value, Value>, AdminError>) -> Outcome {
    let (document, line) = match result {
        Ok(Ok(reply)) if json => return output::print_json(&json!({ "outcome": "reply", "value": reply })),
        Ok(Ok(reply)) => return output::print(&format!("{reply}\n")),
        Ok(Err(error)) => (
            json!({ "outcome": "error", "value": error }),
            format!("the service has answered with an error: {error}"),
        ),
        Err(AdminError { kind, message }) => {
            let (outcome, words) = match kind {
                AdminErrorKind::Unknown | AdminErrorKind::Internal => ("unknown", "outcome unknown"),
                _ => ("not-run", "not run"),
            };
            (json!({ "outcome": outcome, "kind": kind, "message": message }), format!("{words}: {message}"))
        }
    };
    if json {
        // A closed stdout must not hide that the call has failed.
        let _ = output::print_json(&document);
    }
    Err(Failure::new(line))
}
