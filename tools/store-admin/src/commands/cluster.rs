//! `cluster …`

use tabularaft::admin::AdminClient;
use tabularaft::admin::protocol::ControlRequest;
use tabularaft::backup::FoundingOptions;
use tabularaft::internal::gateway::CopyReview;
use tabularaft::{RemoveOptions, RestoreOptions};

use super::copy_table::{warn_of, warn_of_few_disks};
use super::node::control;
use super::{status_watch, with_bar};
use crate::args::{
    ClusterCommand, Consent, FormArgs, GlobalArgs, JoinArgs, MemberArgs, RemoveArgs, StatusArgs,
};
use crate::failure::{Failure, Outcome};
use crate::output;
use crate::session::connect;

/// Runs a `cluster` command.
///
/// # Cancel safety
/// A change that was sent to a node continues there.
pub(crate) async fn run(global: &GlobalArgs, command: ClusterCommand, consent: Consent) -> Outcome {
    match command {
        ClusterCommand::Status(args) => status(global, &args).await,
        ClusterCommand::Join(args) => join(global, &args).await,
        ClusterCommand::Leave(_) => leave(global, consent).await,
        ClusterCommand::Remove(args) => remove(global, &args, consent).await,
        ClusterCommand::Promote(args) => let_vote(global, &args, true).await,
        ClusterCommand::Demote(args) => let_vote(global, &args, false).await,
        ClusterCommand::Members { json } => {
            let members = connect(global).await?.membership().await?;
            if json { output::print_json(&members) } else { output::print(&output::members_text(&members)) }
        }
        ClusterCommand::Events { json } => {
            output::show(json, connect(global).await?.events().await?.as_slice(), output::events_text)
        }
        ClusterCommand::Reachability { json } => {
            let matrix = connect(global).await?.reachability().await?;
            if json {
                output::print_json(&matrix)
            } else {
                output::print(&output::reachability_text(&matrix))
            }
        }
        ClusterCommand::Form(args) => form(global, args).await,
        ClusterCommand::TransferLeader { name } => {
            let client = connect(global).await?;
            client.control(ControlRequest::TransferLeader(name)).await?;
            let leader = client.status().await?.leader;
            output::print(&format!(
                "{} leads\n",
                leader.as_ref().map_or("another node", |name| name.as_str())
            ))
        }
        ClusterCommand::Upgrade => upgrade(global).await,
        ClusterCommand::PrepareShutdown => {
            control(global, ControlRequest::PrepareShutdown, "and all other members may stop, in any order")
                .await
        }
    }
}

async fn status(global: &GlobalArgs, args: &StatusArgs) -> Outcome {
    if let Some(interval) = args.watch {
        return status_watch::run(global, interval, args.json).await;
    }
    let client = connect(global).await?;
    let status = client.status().await?;
    match args.json {
        true => output::print_json(&status)?,
        false => output::print(&output::status_text(&status))?,
    }
    match output::reason_not_ready(&status) {
        Some(reason) if args.require_ready => {
            Err(Failure::new(format_args!("the node at {} is not ready: {reason}", global.node)))
        }
        _ => Ok(()),
    }
}

async fn form(global: &GlobalArgs, args: FormArgs) -> Outcome {
    let numbers = args.numbers.settings(RestoreOptions::default());
    let Some(from) = args.from else {
        if args.numbers.skip_ids.is_some()
            || numbers.epoch.is_some()
            || args.s3.instance_credentials
            || args.expiry.no_expiry
            || args.output.json
        {
            return Err(Failure::usage("these flags concern a restore; name the backup with --from"));
        }
        return control(global, ControlRequest::FormCluster, "has formed a cluster").await;
    };

    // The node has another working directory.
    let absolute = std::path::absolute(&from).ok().filter(|_| !from.contains(':') && !from.starts_with('~'));
    let mut options = FoundingOptions::new(absolute.map_or(from, |path| path.display().to_string()));
    options.cluster = args.cluster;
    options.until_unix_ms = args.at;
    options.instance_credentials = args.s3.instance_credentials;
    options.skip_ids = numbers.skip_ids;
    options.epoch = numbers.epoch;
    options.no_expiry = args.expiry.no_expiry;

    let client = connect(global).await?;
    let outcome = with_bar("form", global, async |_| client.form_cluster_from(options).await).await?;
    super::restore::tell(&outcome, args.output.json)?;
    if args.output.json {
        return Ok(());
    }
    output::print(&format!("the node at {} has formed a cluster\n", global.node))
}

async fn upgrade(global: &GlobalArgs) -> Outcome {
    let client = connect(global).await?;
    let status = client.status().await?;
    let understood = status.node(&status.node).and_then(|node| node.feature_level_max);
    if let Some(level) = status.feature_level.filter(|level| Some(*level) >= understood) {
        let (node, version) = (&status.node, &status.version);
        return output::print(&format!(
            "the cluster is at feature level {level}, the newest that {node} understands (version {version})\n"
        ));
    }
    client.control(ControlRequest::UpgradeCluster).await?;
    output::print(&format!("raised the cluster to feature level {}\n", understood.unwrap_or_default()))
}

async fn join(global: &GlobalArgs, args: &JoinArgs) -> Outcome {
    let client = connect(global).await?;
    let title = format!("join {}", args.peer);
    let (changed, exported) = with_bar(&title, global, async |progress| {
        client.join(&args.peer, args.on_local_data.into(), progress).await
    })
    .await?;
    warn_of_few_disks(&client, None).await;
    for path in &exported {
        output::print(&format!("exported {path}\n"))?;
    }
    if changed {
        output::print(&format!("the node at {} joined the cluster of {}\n", global.node, args.peer))
    } else {
        output::print(&format!("ignored: {} is the node itself\n", args.peer))
    }
}

/// Lets the node leave, if the operator accepts what that loses. Returns the connection to the node.
pub(crate) async fn make_leave(global: &GlobalArgs, consent: Consent) -> Outcome<AdminClient> {
    let client = connect(global).await?;
    let status = client.status().await?;
    let (node, has_peers) = (status.node.clone(), status.nodes.len() > 1);
    let review = CopyReview::new(status);

    let mut losses = review.losses_by_departure(&node);
    for table in client.tables().await? {
        if let Some(records @ 1..) = table.records.filter(|_| table.local_content) {
            losses.push(format!(
                "The local content of table {} is deleted, at present {}.",
                table.name,
                output::records(records)
            ));
        }
    }
    // A node without peers refuses to leave.
    if has_peers && !losses.is_empty() {
        output::confirm(consent, &losses.join(" "))?;
    }

    with_bar("leave", global, async |progress| client.leave(progress).await).await?;
    warn_of(&review.leave());
    Ok(client)
}

async fn leave(global: &GlobalArgs, consent: Consent) -> Outcome {
    let client = make_leave(global, consent).await?;
    output::print(&format!(
        "the node at {} left its cluster; it fails /readyz until `cluster join` or `cluster form`\n",
        global.node
    ))?;
    if client.discovery_status().await?.phase == tabularaft::discovery::DiscoveryPhase::Off {
        return Ok(());
    }
    output::print("its discovery is paused; `store-admin discovery resume` lets it join again\n")
}

async fn remove(global: &GlobalArgs, args: &RemoveArgs, consent: Consent) -> Outcome {
    let client = connect(global).await?;
    let title = format!("remove {}", args.name);
    let options = RemoveOptions { live: args.live, force: args.force };
    let status = client.status().await?;
    // A node ignores its own removal.
    let is_other = status.node != args.name;
    let losses = CopyReview::new(status).losses_by_departure(&args.name);
    if is_other && !losses.is_empty() {
        output::confirm(consent, &losses.join(" "))?;
    }
    let removed =
        with_bar(&title, global, async |progress| client.remove(&args.name, options, progress).await).await?;
    if removed && args.force {
        warn_of(&losses);
    }
    warn_of_few_disks(&client, None).await;
    match removed {
        true => output::print(&format!("removed {}\n", args.name)),
        false => output::print(&format!(
            "ignored: {} is the node itself; `store-admin cluster leave` takes it out\n",
            args.name
        )),
    }
}

async fn let_vote(global: &GlobalArgs, args: &MemberArgs, may_vote: bool) -> Outcome {
    let client = connect(global).await?;
    let title = format!("{} {}", if may_vote { "promote" } else { "demote" }, args.name);
    with_bar(&title, global, async |progress| client.let_vote(&args.name, may_vote, progress).await).await?;
    warn_of_few_disks(&client, None).await;
    let status = client.status().await?;
    let member = status.nodes.iter().find(|node| node.name == args.name);
    let role = member.map_or_else(|| "no member".to_owned(), |member| output::word(&member.role));
    match member.and_then(|member| member.note.as_ref()) {
        Some(note) => output::print(&format!("{} is a {role}: {note}\n", args.name)),
        None => output::print(&format!("{} is a {role}\n", args.name)),
    }
}
