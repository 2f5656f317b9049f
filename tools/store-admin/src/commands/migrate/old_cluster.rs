//! What the directories of an old cluster hold, as text.
//!
//! The nodes cannot run as a cluster here, because the old build finds its peers only at their stored addresses. So
//! each copy is recovered as a cluster of its own. The replicated tables are those of the voter with the most
//! up-to-date log: among a majority of the voters, that log has every acknowledged write.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use tabularaft::schema::__private::LeanSort;
use tabularaft::{CopyMode, NodeName, TableName};

use super::old_directory::OldDirectory;
use super::old_program::{OldProgram, failed};
use crate::failure::{Failure, Outcome};

pub(super) struct OldCluster {
    /// The first one is the voter that `dump` is of.
    pub(super) members: Vec<OldMember>,
    /// Members whose directories were not given.
    pub(super) absent: BTreeSet<NodeName>,
    /// All definitions, and the records of the replicated tables.
    pub(super) dump: PathBuf,
}

pub(super) struct OldMember {
    pub(super) dir: OldDirectory,
    pub(super) votes: bool,
    /// How it holds each table that it knows of; `None`: it has no copy.
    pub(super) copies: BTreeMap<TableName, Option<CopyMode>>,
    /// The dumps of its tables with local content.
    pub(super) local: Vec<(TableName, PathBuf)>,
}

/// The parts of the old program's documents that are needed.
#[derive(Deserialize)]
struct Plan {
    lost: Vec<OtherMember>,
}

#[derive(Deserialize)]
struct OtherMember {
    name: NodeName,
    voter: bool,
}

#[derive(Deserialize)]
struct Listed {
    name: TableName,
}

#[derive(Deserialize)]
struct Info {
    def: tabularaft::TableDef,
    copies: Vec<Held>,
}

#[derive(Deserialize)]
struct Held {
    node: NodeName,
    mode: CopyMode,
}

impl OldCluster {
    pub(super) async fn read(program: &OldProgram, dirs: Vec<OldDirectory>, work: &Path) -> Outcome<Self> {
        check_one_cluster(&dirs)?;
        let mut ordered = Vec::new();
        for dir in dirs {
            ordered.push((dir.last_position()?, dir));
        }
        ordered.lean_sort_by_key(|(last, _)| *last);
        // Each node reports whether the others vote. What the more up-to-date ones report comes last, and counts.
        let mut votes = BTreeMap::new();
        for (_, dir) in &ordered {
            let others = recover(program, dir).await?;
            if let Some(others) = &others {
                votes.retain(|name, _| {
                    *name == dir.identity.node || others.iter().any(|other| other.name == *name)
                });
            }
            votes.extend(others.iter().flatten().map(|other| (other.name.clone(), other.voter)));
            votes.entry(dir.identity.node.clone()).or_insert(true);
        }
        let mut members = Vec::new();
        for (_, dir) in ordered.into_iter().rev() {
            let Some(votes) = votes.remove(&dir.identity.node) else {
                let path = dir.original.display();
                return Err(Failure::new(format_args!(
                    "{path} belongs to a former member of the cluster: leave it out"
                )));
            };
            members.push(OldMember { dir, votes, copies: BTreeMap::new(), local: Vec::new() });
        }
        members.lean_sort_by_key(|member| !member.votes);
        check_majority(&members, &votes)?;
        let dump = work.join("all.ndjson");
        for (number, member) in members.iter_mut().enumerate() {
            member.read(program, (number == 0).then_some(&dump)).await?;
        }
        Ok(Self { members, absent: votes.into_keys().collect(), dump })
    }
}

impl OldMember {
    pub(super) fn name(&self) -> &NodeName {
        &self.dir.identity.node
    }

    async fn read(&mut self, program: &OldProgram, dump: Option<&PathBuf>) -> Outcome {
        let node = program.start(self.name().as_str(), &self.dir.identity.cluster, &self.dir.path).await?;
        if let Some(dump) = dump {
            node.dump("--all", dump).await?;
        }
        for Listed { name } in node.json::<Vec<Listed>>(&["table", "list"]).await? {
            let Info { def, copies } = node.json(&["table", "info", name.as_str()]).await?;
            let mode = copies.iter().find(|held| held.node == *self.name()).map(|held| held.mode);
            if def.options.local_content && mode.is_some() {
                let file = self.dir.path.with_extension(format!("{}.ndjson", self.local.len()));
                node.dump(name.as_str(), &file).await?;
                self.local.push((name.clone(), file));
            }
            self.copies.insert(name, mode);
        }
        Ok(())
    }
}

/// Makes the copy a cluster of its own, and returns the other members. `None`: it is the only voter, and runs as it is.
async fn recover(program: &OldProgram, dir: &OldDirectory) -> Outcome<Option<Vec<OtherMember>>> {
    let words =
        ["recover", "--yes", "--json", "--keep", dir.identity.node.as_str(), "--data-dir"].map(OsStr::new);
    let output = program.output(&[&words[..], &[dir.path.as_ref()]].concat()).await?;
    match serde_json::from_slice::<Plan>(&output.stdout) {
        Ok(plan) if output.status.success() => Ok(Some(plan.lost)),
        _ if String::from_utf8_lossy(&output.stderr).contains("are a majority") => Ok(None),
        _ => Err(failed(&output.stderr)),
    }
}

fn check_one_cluster(dirs: &[OldDirectory]) -> Outcome {
    for (number, dir) in dirs.iter().enumerate() {
        for other in dirs.iter().take(number) {
            let why = match (&dir.identity, &other.identity) {
                (a, b) if a.cluster_id != b.cluster_id => {
                    "of different clusters: migrate each cluster by itself"
                }
                (a, b) if a.node == b.node => "of the same node: give only its newest data",
                _ => continue,
            };
            return Err(Failure::new(format_args!(
                "{} and {} are {why}",
                other.original.display(),
                dir.original.display()
            )));
        }
    }
    Ok(())
}

fn check_majority(given: &[OldMember], absent: &BTreeMap<NodeName, bool>) -> Outcome {
    let missing: Vec<&str> =
        absent.iter().filter(|(_, votes)| **votes).map(|(name, _)| name.as_str()).collect();
    let present = given.iter().filter(|member| member.votes).count();
    if present >= tabularaft::internal::majority_of(present + missing.len()) {
        return Ok(());
    }
    Err(Failure::new(format_args!(
        "the given directories may lack acknowledged writes, because they are not those of a majority of the voters: \
         also give those of {}. If they are lost, first run the old program's `recover --keep` on a copy",
        missing.join(", ")
    )))
}
