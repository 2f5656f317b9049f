//! The first word of the command line.

use clap::Subcommand;

use super::{
    BackupArgs, BackupInfoArgs, BackupListArgs, ClusterCommand, ConfigCommand, CopyTableArgs, DelCopyArgs,
    DeleteArgs, DemoArgs, DiscoveryCommand, DumpArgs, GetArgs, ImportArgs, IndexCommand, ListingArgs,
    LoadArgs, LocksCommand, MigrateArgs, MoveCopyArgs, NodeCommand, PutArgs, RecoverArgs, RestoreArgs,
    ScanArgs, SecretCommand, ServicesCommand, ShardsCommand, SingletonsCommand, SupportCommand, TableCommand,
    TokenCommand, VerifyArgs, WatchArgs,
};

/// The commands, by noun.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Shows a cluster at work on this machine, with a failover.
    ///
    /// The demo starts three nodes in a temporary folder, creates tables, writes records and copies a table.
    /// It then kills the leader during writes, restarts the killed node, and verifies that no acknowledged
    /// write is lost and that all copies are equal. At the end the demo stops its nodes and deletes their
    /// data.
    Demo(DemoArgs),
    /// Runs a node, changes its labels, and prepares its stop.
    ///
    /// `node run` starts a node. Every other command of this group acts on the running node at --node.
    #[command(subcommand)]
    Node(NodeCommand),
    /// Checks and shows a settings file, without a running node
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Creates and rotates the cluster secret.
    ///
    /// The secret authenticates and encrypts the connections between nodes, and from `store-admin` to a node.
    /// Whoever has the secret has full access to the cluster. These commands change only a file on this
    /// machine.
    #[command(subcommand)]
    Secret(SecretCommand),
    /// Creates, lists and revokes access tokens for HTTP.
    ///
    /// An access token gives a program limited rights over HTTP, whereas the cluster secret gives full
    /// access.
    #[command(subcommand)]
    Token(TokenCommand),
    /// Shows the cluster's health and changes its membership.
    ///
    /// A member is a voter or a learner. Voters elect the leader, and a write needs a quorum, which is a
    /// majority of the voters. Learners receive the data but do not vote.
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Partitions tables over several clusters, and rebalances them.
    ///
    /// Each shard is an ordinary cluster. A home cluster keeps the list of the shards, and may be a shard
    /// too. The hash of a record's partition key chooses one of 1,024 slots, and each slot belongs to one
    /// shard.
    ///
    /// Give --node as HOST:PORT of a node of the home cluster; a URL does not work here. All the clusters
    /// must have the same secret.
    #[command(subcommand)]
    Shards(ShardsCommand),
    /// Shows and controls how a node finds its cluster
    #[command(subcommand)]
    Discovery(DiscoveryCommand),
    /// Lists, calls and watches the application's services.
    ///
    /// A service is a set of methods that the application has registered under a name, for remote procedure
    /// calls between nodes.
    #[command(subcommand)]
    Services(ServicesCommand),
    /// Shows the application's components and their dependencies.
    ///
    /// A component declares the names that it offers and the names that it needs. Use this command when the
    /// application waits at its start: the output shows each missing need with the reason, the start order,
    /// and any dependency cycle.
    Needs(ListingArgs),
    /// Shows and breaks distributed locks
    #[command(subcommand)]
    Locks(LocksCommand),
    /// Shows and moves singletons and periodic jobs.
    ///
    /// A singleton is a task of the application that runs on one node at a time. A job is a singleton that
    /// runs on a schedule.
    #[command(subcommand)]
    Singletons(SingletonsCommand),
    /// Creates, shows, changes and drops tables.
    ///
    /// At the home of shards, these commands also take a sharded table, and act on every shard. If an
    /// ordinary table has the same name, write the sharded table as `NAME.sharded`. `table drop` and `table clear`
    /// take a sharded table only by that name.
    #[command(subcommand)]
    Table(TableCommand),
    /// Adds, drops and lists secondary indexes.
    ///
    /// At the home of shards, these commands also take a sharded table, and act on every shard. A unique
    /// index of a sharded table must contain the partition key.
    #[command(subcommand)]
    Index(IndexCommand),
    /// Gives a node a copy of a table, or changes its copy mode.
    ///
    /// A copy is the replica of a table on one node. Every voter has a copy of every table. So use this
    /// command to give a learner a table that the learner lacks, or to change how one node stores a table,
    /// for example from disc to disc-only to save memory.
    ///
    /// The table stays readable and writable, and the target keeps serving. The command returns when the copy
    /// and its indexes can be used, and the copy's digest equals the digests of the other copies.
    ///
    /// Ctrl-C does not stop the copy. To cancel a new copy, use `del-copy`. To cancel a change of the copy mode,
    /// run `copy-table` with the former mode.
    ///
    /// A learner that runs with --hold-only drops the copy of an unlisted table at its next restart, unless
    /// the copy may be the only copy on a disk. To keep the copy, restart the learner with the table in its
    /// list.
    ///
    /// To change the copy mode on all nodes, use `table set --copy`. To duplicate a table under another name,
    /// use `backup` and `restore --into`.
    CopyTable(CopyTableArgs),
    /// Moves a learner's copy of a table to another node.
    ///
    /// The command creates the new copy, compares it with the other copies, and only then deletes the old
    /// copy. If the copying fails, the old copy stays. A voter holds every table, so a voter's copy cannot be
    /// moved.
    MoveCopy(MoveCopyArgs),
    /// Deletes a learner's copy of a table, or cancels the copying.
    ///
    /// The table and its copies on other nodes stay. A voter holds every table, so a voter's copy cannot be
    /// deleted. To delete the table on all nodes, use `table drop`.
    DelCopy(DelCopyArgs),
    /// Writes one record.
    ///
    /// The record replaces the whole record with the same key, if there is one. In a bag, the record is added
    /// beside the other records of that key. The command returns when the write is committed.
    ///
    /// A field that the JSON leaves out gets its default, not its former value. To change one field, edit the
    /// output of `get` and write that back.
    Put(PutArgs),
    /// Prints the record with a given key.
    ///
    /// The record is printed as one JSON object. A bag may have several records for a key, and each is
    /// printed on its own line. With --json, the output is always one JSON array.
    ///
    /// The exit code is 1 if no record has the key.
    Get(GetArgs),
    /// Deletes records by key, by range or by condition.
    ///
    /// Give either a key, or a range with --from, --to or --prefix, or conditions with --where. A range and
    /// conditions can be combined. In a bag, all records of a key are deleted, unless --where selects some. A
    /// key without a record is not an error. Try --dry-run first.
    ///
    /// A range or a condition needs --yes, or your answer on a terminal.
    ///
    /// The records are deleted in batches, not atomically: after a failure, the error says how many records
    /// were deleted, and how many more perhaps. A record that stops meeting the conditions meanwhile stays.
    #[command(override_usage = "store-admin delete [OPTIONS] <TABLE> <KEY>\n       \
        store-admin delete [OPTIONS] <TABLE> <--from <KEY>|--to <KEY>|--prefix <PREFIX>>\n       \
        store-admin delete [OPTIONS] <TABLE> --where <FIELD=VALUE>...")]
    Delete(DeleteArgs),
    /// Prints the records of a table, with optional filters.
    ///
    /// Records are printed as one JSON object per line, in key order unless you give --order-by. Without
    /// flags, the command prints the whole table. --from, --to and --prefix select a range of keys, and
    /// --where filters by other fields.
    ///
    /// All records come from one snapshot of the table. A sharded table is the exception: its shards are read
    /// at different moments.
    Scan(ScanArgs),
    /// Writes the records of a JSON or CSV file to a table.
    ///
    /// The table must exist. The file has JSON objects, one JSON array, or CSV with a header that names the
    /// fields. Each record replaces the record with the same key, as with `put`, and the table's other records
    /// stay.
    ///
    /// The command first checks the whole file. If anything is invalid or has two meanings, it writes nothing,
    /// and names the line and the flag that answers. `TMPDIR` needs room for the records of a large file.
    ///
    /// The records are then written in batches, not atomically. If the table refuses a record, the command
    /// stops, and the error names that line and says what was written.
    ///
    /// With --all, the command instead loads a file from `dump --all`, and creates the tables of that file.
    Load(LoadArgs),
    /// Exports a table, or all tables, as JSON or CSV.
    ///
    /// The command writes one snapshot of the table in key order, by default to stdout and as one JSON object
    /// per line. `load` reads the output back. For CSV, a warning says how many cells have got an apostrophe
    /// against formulas; --plain-text writes none.
    ///
    /// To protect a cluster against data loss, prefer `backup`: only a backup keeps the versions of the
    /// records.
    Dump(DumpArgs),
    /// Streams the changes of a table (change data capture).
    ///
    /// The command prints one JSON object for each change from now on, until Ctrl-C or until the table is
    /// dropped. Each line has the "key", the "old" and the "new" record, the log "index", and a "position"
    /// from which a later watch can resume. Records that already exist are not printed.
    ///
    /// If the node fails, the watch continues at another member without a gap. A watch through a URL has no
    /// such failover.
    Watch(WatchArgs),
    /// Compares the copies and stored indexes of every table.
    ///
    /// Each member computes a digest of its copies at the same log index, while reads and writes continue.
    /// Each member also compares its stored indexes with its records, and rebuilds an index that differs. Run
    /// the command regularly, because damage in a disc-only table can otherwise stay unnoticed for a long
    /// time.
    ///
    /// The exit code is 1 if copies differ, if a stored index differs from its table, or if a member's copies
    /// could not be compared, for example because the member is down. Tables with local content are not
    /// compared.
    Verify(VerifyArgs),
    /// Writes a consistent backup of the tables to a file.
    ///
    /// The backup is a snapshot of the tables and their definitions at one log index. Reads and writes
    /// continue meanwhile. The node at --node must hold every table of the backup, as each voter does.
    ///
    /// A backup is not encrypted. It has no locks and no access tokens, and only the definitions of tables
    /// with local content. For scheduled backups to a folder or to S3, see `node run --backup-to`.
    Backup(BackupArgs),
    /// Checks a backup and prints its contents, without a node.
    ///
    /// The command reads the whole backup and verifies its checksums. It prints the cluster, the epoch and
    /// the log index of the backup, and the number of records and the digest of each table.
    /// `verify --content` prints the same digests for a running cluster.
    BackupInfo(BackupInfoArgs),
    /// Lists the scheduled backups in a folder or an S3 bucket.
    ///
    /// Each line shows a backup's time, cluster, number of records and size, and whether the backup is
    /// verified. Pass a time from this list to `restore --at`. The command needs no node.
    BackupList(BackupListArgs),
    /// Restores tables from a backup into a running cluster.
    ///
    /// The command checks the whole backup first. It then fills hidden tables, which all take their names
    /// atomically when they are complete. Tables that are not in the backup stay as they are. The backup may
    /// come from any cluster.
    ///
    /// By default the command is refused if a table already has records or has another definition. Choose
    /// --only-absent, --merge, --replace or --into then, and try the command with --dry-run first.
    ///
    /// A dropped table returns with the time to live and the expiry field of the backup, if the table still had
    /// them at its drop. Such a rule can delete restored records at once; --no-expiry keeps those records. Any
    /// other expiry rule of the backup returns only if a running program declares the rule, or with
    /// --exact-definition.
    ///
    /// If all nodes have lost their data, use `cluster form --from` instead, so that no client sees empty
    /// tables.
    Restore(RestoreArgs),
    /// Copies a table from another running cluster.
    ///
    /// The command takes a snapshot of the table in the other cluster, and restores that snapshot into the
    /// cluster at --node. Later changes in the other cluster are not copied. If the table already has records
    /// here, choose --replace, --merge or --into.
    ///
    /// To read records from a file, use `load`.
    Import(ImportArgs),
    /// Recovers from a lost quorum, or rebuilds a damaged node.
    ///
    /// Both kinds of recovery work on the data directory of a stopped node.
    ///
    /// Use --from-cluster if one node's data is damaged and the other members have a quorum. The node copies
    /// all replicated tables again, so no acknowledged write to those tables is lost.
    ///
    /// Use --keep only if a majority of the voters is permanently lost. The surviving node continues as a new
    /// cluster, and acknowledged writes that it had not received are lost. Stopping a survivor empties its
    /// ram tables, so first save them with `backup FILE --read local`.
    Recover(RecoverArgs),
    /// Converts data that was written before release 0.1.0.
    ///
    /// The command converts the data directories or a backup of commit bfaa1c0, the last build before release
    /// 0.1.0. The originals are only read. Data of release 0.1.0 or later needs no migration.
    ///
    /// To change the fields of a table, see `table transform`.
    Migrate(MigrateArgs),
    /// Collects diagnostics for a bug report
    #[command(subcommand)]
    Support(SupportCommand),
    /// Prints a shell completion script.
    ///
    /// Load the script in your shell's startup file. For bash, add the line
    /// `source <(store-admin completion bash)`.
    Completion {
        /// The shell that will load the script
        shell: clap_complete::Shell,
    },
}
