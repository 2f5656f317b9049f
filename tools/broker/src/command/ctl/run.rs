//! From the command line to calls.

use std::ffi::OsString;
use std::io::{IsTerminal, Write};
use std::process::ExitCode;
use std::time::Duration;

use clap::Subcommand;
use serde_json::json;
use store_admin::toolkit::{
    self, ClusterCommand, Failure, GlobalArgs, Outcome, RemoveArgs, YesFlag, print, print_json,
};
use tabularaft::discovery::DiscoveryPhase;

use super::args::{Bans, Clients, Cluster, Command, CtlArgs, ListArgs, Noun, Retained, Sessions, Verb};
use super::remote::Remote;
use super::{output, show, status, trace, users};
use crate::control::listing::{Kind, Query};
use crate::control::protocol::{Change, Control};
use crate::mqtt::message::Message;

const ROWS_BY_DEFAULT: u16 = 100;

pub(crate) async fn run(CtlArgs { json, global, command }: CtlArgs) -> ExitCode {
    let remote = &match Remote::new(global, json) {
        Ok(remote) => remote,
        Err(failure) => return toolkit::exit_code(Err(failure)),
    };
    let nothing = async |_: &Remote, never: std::convert::Infallible| match never {};
    toolkit::exit_code(match command {
        Command::Status => status::status(remote).await,
        Command::Broker => status::figures(remote).await,
        Command::Cluster(command) => cluster(&remote.global, command).await,
        Command::Store { arguments } => return store(remote, arguments).await,
        Command::Clients(noun) => list_or(remote, Kind::Clients, noun, clients).await,
        Command::Sessions(noun) => list_or(remote, Kind::Sessions, noun, sessions).await,
        Command::Subscriptions(noun) => list_or(remote, Kind::Subscriptions, noun, nothing).await,
        Command::Routes(noun) => list_or(remote, Kind::Routes, noun, nothing).await,
        Command::Topics(noun) => list_or(remote, Kind::Topics, noun, nothing).await,
        Command::Retained(noun) => list_or(remote, Kind::Retained, noun, retained).await,
        Command::Listeners(noun) => list_or(remote, Kind::Listeners, noun, nothing).await,
        Command::Users(noun) => list_or(remote, Kind::Users, noun, users::run).await,
        Command::Kick { client } => kick(remote, client).await,
        Command::Ban(noun) => list_or(remote, Kind::Bans, noun, ban).await,
        Command::Trace { of, limit } => trace::run(remote, of, limit.unwrap_or(usize::MAX)).await,
    })
}

async fn list_or<C: Subcommand>(
    remote: &Remote,
    kind: Kind,
    noun: Noun<C>,
    other: impl AsyncFnOnce(&Remote, C) -> Outcome,
) -> Outcome {
    match noun.verb() {
        Verb::Other(command) => other(remote, command).await,
        Verb::List(ListArgs { topic: Some(_), .. }) if !kind.columns().starts_with(&["topic"]) => {
            Err(Failure::usage("--topic is for subscriptions, routes, topics and retained; use --filter"))
        }
        Verb::List(ListArgs { limit, filter, topic }) => {
            let limit = limit.unwrap_or(ROWS_BY_DEFAULT);
            let listing =
                remote.call(Control::LIST, &Query { kind, limit, filter, topic, client: None }).await?;
            output::listing(kind.columns(), &listing, remote.json)
        }
    }
}

async fn cluster(global: &GlobalArgs, command: Cluster) -> Outcome {
    let command = match command {
        Cluster::Store(ClusterCommand::Leave(confirmed)) => return leave(global, confirmed).await,
        Cluster::Store(command) => command,
        Cluster::ForceLeave { name, confirmed } => {
            ClusterCommand::Remove(RemoveArgs { name, live: true, force: false, confirmed })
        }
        Cluster::Discovery(command) => return toolkit::discovery(global, command).await,
    };
    toolkit::cluster(global, command).await
}

async fn leave(global: &GlobalArgs, confirmed: YesFlag) -> Outcome {
    let admin = toolkit::leave(global, confirmed).await?;
    print(&format!("the broker at {} left its cluster, and takes no clients\n", global.node))?;
    match admin.discovery_status().await?.phase {
        DiscoveryPhase::Off => Ok(()),
        _ => print("its discovery is paused; `broker ctl cluster discovery enable` lets it join again\n"),
    }
}

async fn store(Remote { global, json, .. }: &Remote, arguments: Vec<OsString>) -> ExitCode {
    // A node in this program would have the tables of a broker, and no broker.
    if arguments.starts_with(&["demo".into()]) || arguments.starts_with(&["node".into(), "run".into()]) {
        return toolkit::exit_code(Err(Failure::usage(
            "ctl starts no nodes; use `broker run` or `broker demo`",
        )));
    }
    let timeout = global.timeout.as_secs_f64().to_string();
    let mut line =
        Vec::from(["broker ctl store", "--node", &global.node, "--timeout", &timeout].map(OsString::from));
    line.extend(global.secret_file.iter().flat_map(|file| ["--secret-file".into(), file.into()]));
    line.extend(global.progress.then(|| "--progress".into()));
    line.extend(arguments);
    line.extend(json.then(|| "--json".into()));
    store_admin::run(line).await
}

async fn clients(remote: &Remote, Clients::Show { client }: Clients) -> Outcome {
    show::run(remote, Kind::Clients, client).await
}

async fn sessions(remote: &Remote, command: Sessions) -> Outcome {
    match command {
        Sessions::Show { client } => show::run(remote, Kind::Sessions, client).await,
        Sessions::Discard { client } => {
            remote.change(&format!("discarded the session of {client}"), Change::DiscardSession(client)).await
        }
    }
}

async fn retained(remote: &Remote, command: Retained) -> Outcome {
    let Message { topic, payload, qos, publisher, expires_at_ms, .. } = match command {
        Retained::Show { topic } => remote.call(Control::RETAINED, &topic).await?,
        Retained::Delete { topic } => {
            return remote
                .change(&format!("deleted the retained message of {topic}"), Change::DeleteRetained(topic))
                .await;
        }
    };
    let (text, mut stdout) = (str::from_utf8(&payload).ok(), std::io::stdout());
    if remote.json {
        let hex = text.is_none().then(|| format!("{payload:x}"));
        print_json(&json!({
            "topic": topic, "qos": qos, "publisher": publisher, "expires_at_ms": expires_at_ms,
            "payload": text, "payload_hex": hex,
        }))
    } else if stdout.is_terminal() {
        print(&(text.map_or_else(|| payload.escape_ascii().to_string(), output::printable) + "\n"))
    } else {
        stdout.write_all(&payload).and_then(|()| stdout.flush()).map_err(|error| Failure::on_stdout(&error))
    }
}

async fn kick(remote: &Remote, client: String) -> Outcome {
    let answers = remote.call(Control::KICK, &client).await?;
    let nodes: Vec<_> =
        answers.brokers.into_iter().filter_map(|(node, was_there)| was_there.then_some(node)).collect();
    if !nodes.is_empty() {
        return remote.confirm(&format!("kicked {client} from {}", nodes.join(", ")), &answers.unanswered);
    }
    Err(Failure::new(match answers.unanswered.into_keys().collect::<Vec<_>>().join(", ").as_str() {
        "" => format!("the client {client:?} is not connected; `broker ctl clients` lists those that are"),
        silent => format!("the client {client:?} was not found, but {silent} did not answer"),
    }))
}

async fn ban(remote: &Remote, command: Bans) -> Outcome {
    match command {
        Bans::Add { subject, seconds } => {
            let subject = subject.key()?;
            let term = seconds
                .map(|seconds| format!(" for {}", toolkit::duration(Duration::from_secs(seconds.into()))));
            remote
                .change(
                    &format!("banned {subject}{}", term.unwrap_or_default()),
                    Change::Ban { subject, seconds },
                )
                .await
        }
        Bans::Delete(subject) => {
            let subject = subject.key()?;
            remote.change(&format!("{subject} is no longer banned"), Change::Unban(subject)).await
        }
    }
}
