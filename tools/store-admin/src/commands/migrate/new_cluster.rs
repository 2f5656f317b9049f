//! The new nodes, which run in this process until they hold what the old ones held.

use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tabularaft::admin::AdminClient;
use tabularaft::internal::store::{DataDir, Identity, KnownPeer};
use tabularaft::schema::TableOption;
use tabularaft::{Node, NodeConfig, RestoreOptions, TableName};

use super::RECORD_BYTES_MAX;
use super::old_cluster::{OldCluster, OldMember};
use crate::args::GlobalArgs;
use crate::commands::load;
use crate::failure::{Context, Failure, Outcome};
use crate::files::records::ReadOptions;
use crate::files::text_dump;
use crate::session::{connect, read_secret};

/// How long one step may take.
const TIMEOUT: Duration = Duration::from_secs(600);

/// One node for each old member, in the same order.
pub(super) struct NewCluster {
    nodes: Vec<Node>,
    secret_file: PathBuf,
}

impl NewCluster {
    /// Makes the data directory of each member at its target.
    pub(super) async fn make(old: &OldCluster, targets: &[PathBuf], secret_file: PathBuf) -> Outcome {
        let mut cluster = Self { nodes: Vec::new(), secret_file };
        let filled = cluster.fill(old, targets).await;
        let mut peers = Vec::new();
        for (node, member) in cluster.nodes.iter().zip(&old.members) {
            let node_id = node.incarnation().map_or(0, |incarnation| incarnation.node);
            let addresses = member.dir.identity.advertise.iter().cloned().collect();
            peers.push(KnownPeer { node_id, name: member.name().clone(), addresses });
        }
        for node in cluster.nodes.iter().rev() {
            node.shutdown().await;
        }
        filled?;
        targets.iter().try_for_each(|target| note_addresses(target, &peers))
    }

    async fn fill(&mut self, old: &OldCluster, targets: &[PathBuf]) -> Outcome {
        let voters = old.members.iter().filter(|member| member.votes).count();
        for (member, target) in old.members.iter().zip(targets) {
            let node = self.start(member, target, voters).await?;
            self.nodes.push(node.clone());
            if self.nodes.len() == 1 {
                let backup = old.dump.with_extension("backup");
                backup_of(&old.dump, &backup).await?;
                node.restore(&backup, &RestoreOptions::default())
                    .await
                    .map_err(|error| Failure::of(&error))?;
            }
            node.wait_for_tables(&[], TIMEOUT).await.map_err(|error| Failure::of(&error))?;
            self.hold_as_before(&node, member).await?;
        }
        let first = self.nodes.first().ok_or("there is no node").context("the migration")?;
        let client = connect(&self.flags_for(first)).await?;
        let report = client.verify(|_| {}).await?;
        if let Some(differs) = report.tables.iter().find(|table| !table.equal) {
            return Err(Failure::new(format_args!("the new copies of table {} differ", differs.table)));
        }
        first.prepare_shutdown().await.map_err(|error| Failure::of(&error))
    }

    async fn start(&self, member: &OldMember, target: &Path, voters: usize) -> Outcome<Node> {
        let defaults = NodeConfig::default();
        let config = NodeConfig {
            cluster_name: member.dir.identity.cluster.clone(),
            record_bytes_max: RECORD_BYTES_MAX,
            voter: member.votes,
            voters_max: defaults.voters_max.max(voters as u32),
            ..defaults
        };
        let mut builder =
            Node::builder(member.name().as_str()).listen("127.0.0.1:0").data_dir(target).config(config);
        if let Some(secret) = read_secret(&self.flags(String::new()))? {
            builder = builder.secret(secret);
        }
        if let Some(first) = self.nodes.first() {
            builder = builder.join(first.listen_address().to_string());
        }
        builder.start().await.map_err(|error| Failure::of(&error))
    }

    /// Gives the node the copy modes and the local records of the old member.
    async fn hold_as_before(&self, node: &Node, member: &OldMember) -> Outcome {
        let flags = self.flags_for(node);
        let client = connect(&flags).await?;
        // The member may have been behind, and know of tables that no longer exist.
        for table in client.tables().await? {
            match member.copies.get(&table.name) {
                Some(Some(mode)) if *mode != table.copy => {
                    client.copy_table(&table.name, node.name(), None, *mode, |_| {}).await?;
                }
                Some(None) if !member.votes => client.delete_copy(&table.name, node.name(), |_| {}).await?,
                _ => {}
            }
            if let Some((name, file)) = member.local.iter().find(|(name, _)| *name == table.name) {
                load_local(&client, &flags, name, file).await?;
            }
        }
        Ok(())
    }

    fn flags_for(&self, node: &Node) -> GlobalArgs {
        self.flags(node.listen_address().to_string())
    }

    fn flags(&self, node: String) -> GlobalArgs {
        GlobalArgs {
            node,
            secret_file: Some(self.secret_file.clone()),
            token_file: None,
            timeout: TIMEOUT,
            progress: false,
            encoding: None,
        }
    }
}

async fn load_local(client: &AdminClient, flags: &GlobalArgs, table: &TableName, file: &Path) -> Outcome {
    let is_read_only = client.table(table).await?.def.options.read_only;
    if is_read_only {
        client.set_table_options(table, vec![TableOption::ReadOnly(false)]).await?;
    }
    load::one(flags, table, file, ReadOptions::default()).await?;
    if is_read_only {
        client.set_table_options(table, vec![TableOption::ReadOnly(true)]).await?;
    }
    Ok(())
}

/// Converts a dump of all tables to a backup, which is on disk when this returns.
pub(super) async fn backup_of(dump: &Path, backup: &Path) -> Outcome {
    let (lines, backup) = (BufReader::new(File::open(dump).context(dump.display())?), backup.to_owned());
    let converted = tokio::task::spawn_blocking(move || {
        text_dump::read("the dump of the old data", lines, &backup, false)?;
        File::open(&backup).and_then(|file| file.sync_all()).context(backup.display())
    });
    converted.await.map_err(Failure::new)?
}

/// The new log has the addresses at which the nodes ran here. The identity file gets their former addresses, at
/// which they look for each other when they start.
fn note_addresses(target: &Path, peers: &[KnownPeer]) -> Outcome {
    let dir = DataDir::open(target).map_err(|error| Failure::of(&error))?;
    let identity = Identity::load_held(&dir).map_err(|error| Failure::of(&error))?;
    let mut identity = identity.ok_or("it has no identity").context(target.display())?;
    let (own, others): (Vec<_>, Vec<_>) = peers.iter().cloned().partition(|peer| peer.name == identity.node);
    identity.advertise = own.into_iter().flat_map(|peer| peer.addresses).next();
    identity.peers = others;
    identity.save(&dir).map_err(|error| Failure::of(&error))
}
