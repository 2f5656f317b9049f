//! `recover`

use std::net::SocketAddr;
use std::time::Duration;

use serde::Serialize;
use tabularaft::admin::AdminClient;
use tabularaft::error::StartError;
use tabularaft::internal::Draft;
use tabularaft::recover::{Consequences, DamagedNode, Plan, Survivor};
use tabularaft::{JoinError, LocalData, Node, NodeBuilder, NodeConfig, NodeName, TableName};

use super::live_majority::{MajorityCheck, MemberAnswers};
use crate::args::{GlobalArgs, RecoverArgs};
use crate::failure::{Failure, Outcome};
use crate::files::node_file;
use crate::output;
use crate::session::read_secret;

/// How long the tables of a rebuilt node may take to be loaded, once it has joined with all of them copied.
const LOAD_TIMEOUT: Duration = Duration::from_secs(600);

pub(super) async fn run(global: &GlobalArgs, args: RecoverArgs) -> Outcome {
    match args.from_cluster.clone() {
        Some(peer) => rebuild(global, &args, &peer).await,
        None => {
            let check = MajorityCheck::new(global);
            let done = tokio::task::spawn_blocking(move || keep(&args, &check));
            done.await.map_err(Failure::new)?
        }
    }
}

/// Recovers without the majority, or without `--yes` shows the consequences. A guard stops only the recovery.
fn keep(args: &RecoverArgs, check: &MajorityCheck) -> Outcome {
    let survivor = Survivor::open(&args.data_dir).map_err(|error| Failure::of(&error))?;
    let survivor = args.skip_ids.into_iter().fold(survivor, Survivor::skip_ids);
    let Draft { plan, refusal, .. } = survivor.draft(&args.keep).map_err(|error| Failure::of(&error))?;
    let expected = survivor.consequences().map_err(|error| Failure::of(&error))?;

    let answers = (!args.ignore_live_majority).then(|| check.run(&survivor, &plan.with));
    let refusal = refusal.map(|error| error.to_string()).or_else(|| answers.as_ref()?.refusal(&plan.with));
    let refusal = refusal.or_else(|| survivor.gap().err().map(|error| error.to_string()));
    let (refusal, members) = (refusal.as_deref(), answers.as_ref());

    if !args.yes {
        show(args, &RecoveryReport { plan: &plan, consequences: &expected, members, refusal })?;
        return Err(Failure::new(match refusal {
            Some(why) => format!("nothing was changed, and --yes would be refused: {why}"),
            None => "nothing was changed: give --yes to do it".to_owned(),
        }));
    }
    if let Some(why) = refusal {
        return Err(Failure::new(format_args!("nothing was changed: {why}")));
    }

    let (record, consequences) = survivor.recover_and_report(&plan).map_err(|error| Failure::of(&error))?;
    show(args, &RecoveryReport { plan: &plan, consequences: &consequences, members, refusal })?;
    if args.output.json {
        return Ok(());
    }
    output::print(&format!(
        "done: cluster {:032x} is {:032x} from log index {} on; start {} as before\n",
        record.former_id, record.cluster_id, record.at, record.by
    ))
}

/// The JSON document of `recover --keep`.
#[derive(Serialize)]
struct RecoveryReport<'a> {
    #[serde(flatten)]
    plan: &'a Plan,
    #[serde(flatten)]
    consequences: &'a Consequences,
    /// `None` with `--ignore-live-majority`.
    members: Option<&'a MemberAnswers>,
    /// Why `--yes` would be refused.
    refusal: Option<&'a str>,
}

fn show(args: &RecoverArgs, report: &RecoveryReport<'_>) -> Outcome {
    if args.output.json {
        return output::print_json(report);
    }

    let RecoveryReport { plan, consequences, members, refusal } = report;
    output::print(&format!("{plan}{consequences}"))?;
    if !args.yes && plan.last > plan.committed {
        output::print(&format!(
            "  - the entries after log index {} may add or revoke tokens: with --yes, the list is final\n",
            plan.committed
        ))?;
    }
    members.map_or(Ok(()), |members| output::print(&members.to_string()))?;
    refusal
        .map_or(Ok(()), |why| output::print(&format!("--yes would be refused: {}\n", output::escaped(why))))
}

/// Moves the node's data away and lets it join its cluster as a new node of the same name.
async fn rebuild(global: &GlobalArgs, args: &RecoverArgs, peer: &str) -> Outcome {
    let damaged =
        DamagedNode::open(&args.data_dir, args.name.clone()).map_err(|error| Failure::of(&error))?;
    let name = damaged.name().clone();
    let tables = held_tables(global, args, peer, &name).await;
    let attempt = |advertise| -> Outcome<NodeBuilder> {
        let builder = builder(global, args, &damaged, advertise)?.join(peer).for_rebuild();
        Ok(match tables.clone() {
            Some(tables) => builder.hold_only(tables),
            None => builder,
        })
    };

    // An identity file may not say whether the address was explicit, so the former address is tried first in any case.
    let explicit = args.advertise.clone().or_else(|| damaged.explicit_advertise());
    let former = damaged.advertise().map(str::to_owned);
    let may_move = explicit.is_none() && former.is_some() && args.listen.is_some() && args.listen != former;
    let first = attempt(explicit.or(former))?;
    let at_listen_address = may_move.then(|| attempt(None)).transpose()?;

    let retired = damaged.retire().map_err(|error| Failure::of(&error))?;
    let kept = retired.path().display().to_string();
    let node = match start(first, at_listen_address).await {
        Ok(node) => node,
        Err(error) => {
            let back = match retired.restore() {
                Ok(()) => "the data is back as it was".to_owned(),
                Err(error) => format!("and the data is still in {kept}: {error}"),
            };
            return Err(Failure::new(format_args!("{}; {back}", Failure::of(&error).message())));
        }
    };
    let ready = node.wait_for_tables(&[], LOAD_TIMEOUT).await;
    node.shutdown().await;
    ready.map_err(|error| Failure::of(&error))?;
    output::print(&format!(
        "rebuilt {name} from {peer}; start it as before, and delete {kept} when you no longer need it\n"
    ))
}

/// Takes the second way only if the members do not reach this process at the address of the first.
async fn start(first: NodeBuilder, second: Option<NodeBuilder>) -> Result<Node, StartError> {
    match (first.start().await, second) {
        (Err(StartError::Join { source, .. }), Some(second))
            if matches!(*source, JoinError::Unreachable { .. }) =>
        {
            second.start().await
        }
        (started, _) => started,
    }
}

/// The flag, or else the member's list in the cluster. If the peer does not answer, the join says why.
async fn held_tables(
    global: &GlobalArgs,
    args: &RecoverArgs,
    peer: &str,
    name: &NodeName,
) -> Option<Vec<TableName>> {
    if args.hold_only.is_some() {
        return args.hold_only.clone();
    }

    let client = AdminClient::connect(peer, read_secret(global).ok()?, global.timeout).await.ok()?;
    client.status().await.ok()?.node(name)?.held_tables.clone()
}

fn builder(
    global: &GlobalArgs,
    args: &RecoverArgs,
    damaged: &DamagedNode,
    advertise: Option<String>,
) -> Outcome<NodeBuilder> {
    // A node that advertises a host name may listen at another address.
    let known = damaged.advertise().filter(|address| address.parse::<SocketAddr>().is_ok());
    let listen = args.listen.clone().or_else(|| known.map(str::to_owned)).ok_or_else(|| {
        Failure::new("the listen address of this node is unknown: give --listen, and --advertise if needed")
    })?;
    let mut config = match &args.config {
        Some(path) => node_file::read(path, global.encoding)?.config,
        None => NodeConfig::default(),
    };
    if let (None, Some(cluster)) = (&args.config, damaged.cluster()) {
        cluster.clone_into(&mut config.cluster_name);
    }
    let mut builder = Node::builder(damaged.name().as_str())
        .listen(listen)
        .config(config)
        .data_dir(&args.data_dir)
        // Only the settings of the node itself say when its discarded records expire.
        .keep_discarded_days(u32::MAX)
        .on_local_data(LocalData::Discard);
    if let Some(address) = advertise {
        builder = builder.advertise(address);
    }
    if let Some(secret) = read_secret(global)? {
        builder = builder.secret(secret);
    }
    Ok(builder)
}
