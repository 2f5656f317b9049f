//! Everything that can happen to the model: writes, commands, kills, power losses, lost disks and restarts.

use tabularaft_engine::copy_safety::{CopyCommand, CopyRisk};
use tabularaft_engine::rpc::member_outcome::RemoveOptions;

use super::model::{Cluster, Machine, Process, Records, mode};
use super::{Outcomes, explore, last_resorts, operator};
use crate::membership::rules::starting::{JoinFlag, StartAction, StartFacts, StoredRole, start_action};

pub(super) fn check(nodes_max: usize) -> usize {
    let founders = [false, true].map(|has_disk| Machine {
        votes: true,
        records: Records::Current,
        ..Machine::joiner(has_disk)
    });
    explore(founders.map(|founder| Cluster(vec![founder])).to_vec(), |cluster| outcomes(cluster, nodes_max))
}

fn outcomes(cluster: &Cluster, nodes_max: usize) -> Outcomes<Cluster> {
    let mut outcomes: Outcomes<Cluster> = [operator::follow_advice(cluster), last_resorts::check(cluster)]
        .into_iter()
        .filter_map(Result::err)
        .map(Err)
        .collect();

    for (index, machine) in cluster.0.iter().enumerate() {
        match machine.process {
            Process::Running => {
                outcomes.push(after(cluster, |next| next.0[index].stop()));
                outcomes.push(after(cluster, |next| {
                    next.0[index].has_lost_power = true;
                    next.0[index].stop();
                }));
            }
            Process::Stopped => {
                outcomes.push(after(cluster, |next| next.0[index].lose()));
                outcomes.push(restart(cluster, index));
            }
            Process::Lost => {}
        }
    }
    if cluster.leader().is_none() {
        return outcomes;
    }

    outcomes.extend(commands(cluster).into_iter().filter_map(|command| run(cluster, command)));
    outcomes.push(after(cluster, |next| next.change_votes(true)));
    if cluster.takes_writes() {
        outcomes.push(after(cluster, |next| next.commit(Records::Current)));
    }
    if cluster.0.len() < nodes_max {
        outcomes.extend(
            [false, true].map(|has_disk| after(cluster, |next| next.0.push(Machine::joiner(has_disk)))),
        );
    }
    outcomes
}

/// The state after an event, and after what the cluster then does by itself.
fn after(cluster: &Cluster, event: impl FnOnce(&mut Cluster)) -> Result<Cluster, &'static str> {
    let mut next = cluster.clone();
    event(&mut next);

    let was_on_disk = is_current_on_disk(&next);
    next.settle();
    if was_on_disk && !is_current_on_disk(&next) {
        return Err("an automatic step has destroyed the last current copy on a disk");
    }

    // The application goes on with a table that has started empty.
    if next.takes_writes() && next.loadable() != Records::Current {
        next.commit(Records::Current);
    }
    // Sorting merges symmetric states.
    next.0.sort();
    Ok(next)
}

fn is_current_on_disk(cluster: &Cluster) -> bool {
    cluster.0.iter().any(|machine| machine.writes_to_disk() && machine.records == Records::Current)
}

/// A restart with the `--join` of the member's first start, whoever answers there by now.
fn restart(cluster: &Cluster, member: usize) -> Result<Cluster, &'static str> {
    let roles = match cluster.0.len() {
        1 => vec![StoredRole::LastMember, StoredRole::Recovered],
        _ => vec![StoredRole::WithOtherMembers],
    };
    // A stranger at a reused address, met at the first start after an upgrade, is left to the discarded files.
    let flags = [(JoinFlag::Unchanged, false), (JoinFlag::Unchanged, true), (JoinFlag::Unnoted, false)];

    for role in roles {
        for (flag, is_peer_stranger) in flags {
            for gives_up_records in [false, true] {
                let action = start_action(StartFacts { role, flag, is_peer_stranger, gives_up_records });
                if matches!(action, StartAction::Join | StartAction::Refuse) {
                    return Err("a member with unchanged flags does not resume");
                }
            }
        }
    }
    after(cluster, |next| next.0[member].process = Process::Running)
}

fn commands(cluster: &Cluster) -> Vec<CopyCommand> {
    let mut commands = Vec::new();
    for (node, machine) in (0..).zip(&cluster.0) {
        commands.extend([CopyCommand::Depart(node), CopyCommand::ForceOut(node)]);
        for mode in [false, true].map(mode) {
            commands.extend([
                CopyCommand::SetNamedMode(node, Some(mode)),
                CopyCommand::SetDefaultMode(node, mode),
            ]);
        }

        if !machine.votes {
            commands.push(CopyCommand::SetNamedMode(node, None));
        }
        if !machine.votes && machine.runs() && machine.records == Records::Current {
            let targets = cluster.ids(Machine::runs).into_iter().filter(|to| *to != node);
            commands.extend(targets.map(|to| CopyCommand::Move { from: node, to }));
        }
    }
    commands
}

/// `None`: the command is refused, or changes nothing.
fn run(cluster: &Cluster, command: CopyCommand) -> Option<Result<Cluster, &'static str>> {
    let risk = command.risk(&cluster.copies());
    let next = carried_out(cluster, command, risk).filter(|next| next != cluster)?;

    let is_forced = matches!(command, CopyCommand::ForceOut(_));
    if next.newest() < cluster.newest() && !(is_forced && risk == CopyRisk::LastCopy) {
        return Some(Err("a command has given up the newest copy without force, or without saying so"));
    }
    if is_current_on_disk(cluster) && !is_current_on_disk(&next) {
        if matches!(command, CopyCommand::SetDefaultMode(..) | CopyCommand::Move { .. }) {
            return Some(Err("a command has overwritten the last disk copy unasked"));
        }
        if risk < CopyRisk::OnNoDisk {
            return Some(Err("a command has given up the last disk copy without a warning"));
        }
    }
    if next.leader().is_none() {
        return Some(Err("a command has cost the cluster its quorum"));
    }
    if !is_forced && has_voting_disk(cluster) && !next.0.iter().any(|it| it.votes && it.has_disk) {
        return Some(Err("a command has taken the vote of the last disk without force"));
    }
    Some(after(&next, |_| ()))
}

fn has_voting_disk(cluster: &Cluster) -> bool {
    cluster.0.iter().any(|machine| machine.votes && machine.writes_to_disk())
}

fn carried_out(cluster: &Cluster, command: CopyCommand, risk: CopyRisk) -> Option<Cluster> {
    let mut next = cluster.clone();
    match command {
        CopyCommand::Depart(node) | CopyCommand::ForceOut(node) => {
            let options = RemoveOptions { live: true, force: command == CopyCommand::ForceOut(node) };
            return next.remove(node as usize, options).then_some(next);
        }
        _ if command.is_refused_at(risk) => return None,
        // No mode changes while the table waits.
        _ if !cluster.takes_writes() => return None,
        CopyCommand::SetNamedMode(node, mode) => {
            set_mode(&mut next, node, mode.map(|mode| mode.is_on_disk()))
        }
        CopyCommand::SetDefaultMode(node, mode) => set_mode(&mut next, node, Some(mode.is_on_disk())),
        CopyCommand::Move { from, to } => {
            set_mode(&mut next, to, cluster.0[from as usize].has_disc_mode);
            set_mode(&mut next, from, None);
        }
    }
    Some(next)
}

fn set_mode(cluster: &mut Cluster, node: u64, has_disc_mode: Option<bool>) {
    let machine = &mut cluster.0[node as usize];
    // Both modes are the same to a diskless node.
    machine.has_disc_mode = has_disc_mode.map(|is_disc| is_disc && machine.has_disk);

    if machine.runs() && has_disc_mode.is_some() {
        machine.records = Records::Current;
    } else if !machine.writes_to_disk() {
        machine.records = Records::Absent;
    }
}
