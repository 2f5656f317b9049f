//! The command line: one file per noun, nothing but flags and their help.

mod backup;
mod cluster;
mod command;
mod condition;
mod config;
mod consent;
mod copies;
mod demo;
mod discovery;
mod examples;
mod help;
mod hints;
mod index;
mod listing;
mod locks;
mod migrate;
mod node;
mod pod;
mod records;
mod recover;
mod secret;
mod services;
mod shards;
mod shards_backup;
mod singletons;
mod support;
mod table;
mod token;
mod values;
mod watch;
mod wrong_usage;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, CommandFactory, FromArgMatches, Parser};
use tabularaft::internal::text_file::Encoding;

pub(crate) use backup::{
    BackupArgs, BackupInfoArgs, BackupListArgs, ExtentFlag, ImportArgs, RestoreArgs, SourceArgs,
};
pub use cluster::{ClusterCommand, RemoveArgs};
pub(crate) use cluster::{FormArgs, JoinArgs, LocalDataChoice, MemberArgs, StatusArgs};
pub(crate) use command::Command;
pub(crate) use condition::WhereArg;
pub(crate) use config::{ConfigCommand, SettingsArgs};
pub(crate) use consent::Consent;
pub use consent::YesFlag;
pub(crate) use copies::{CopyFlags, CopyTableArgs, DelCopyArgs, MoveCopyArgs, VerifyArgs};
pub(crate) use demo::DemoArgs;
pub use discovery::DiscoveryCommand;
pub use help::wrap_long_help;
pub(crate) use hints::add_tip;
pub(crate) use index::{AddIndexArgs, IndexCommand, over_path};
pub(crate) use listing::ListingArgs;
pub(crate) use locks::{BreakArgs, LocksCommand};
pub(crate) use migrate::MigrateArgs;
pub(crate) use node::{HttpArgs, NodeCommand, RunArgs};
pub use pod::PodArgs;
pub(crate) use records::{DeleteArgs, DumpArgs, GetArgs, KeyRange, LoadArgs, PutArgs, ScanArgs};
pub(crate) use recover::RecoverArgs;
pub(crate) use secret::SecretCommand;
pub(crate) use services::{CallArgs, ServicesCommand};
pub(crate) use shards::{OneShard, PlanArgs, ReconcileArgs, ShardArg, ShardsCommand};
pub(crate) use shards_backup::{RefillArgs, ShardsRestoreArgs, ShardsSourceArgs};
pub(crate) use singletons::SingletonsCommand;
pub(crate) use support::SupportCommand;
pub(crate) use table::{
    ContractArgs, CreateArgs, Definition, DestroyArgs, FieldArg, SetArgs, TableCommand, TransformArgs,
};
pub(crate) use token::TokenCommand;
pub(crate) use watch::WatchArgs;
pub(crate) use wrong_usage::WrongUsage;

/// The release, and the commit from which this program was built.
pub const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), " (", env!("BUILT_FROM"), ")");

const GLOBAL: &str = "Global options";

/// Runs and administers the nodes of Tabularaft, a replicated table store.
///
/// `node run` starts a node. Most other commands connect to one running node, chosen with --node, and work on
/// that node's whole cluster. `store-admin demo` shows a cluster at work on this machine.
///
/// `store-admin COMMAND --help` explains a command, with examples; -h prints only a summary.
///
/// The exit code is 0 on success. It is 1 if the command was refused or failed, and one `error:` line on
/// stderr then gives the reason. It is 2 if the command line is wrong.
#[derive(Debug, Parser)]
#[command(name = "store-admin", version = VERSION, propagate_version = true)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: GlobalArgs,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// Flags that every command takes, before or after its name.
#[derive(Clone, Debug, Args)]
pub struct GlobalArgs {
    /// The node to connect to.
    ///
    /// Give the node's --listen address, or the URL of its HTTP port together with a token.
    #[arg(
        long,
        value_name = "HOST:PORT",
        env = "STORE_NODE",
        default_value = "127.0.0.1:7100",
        value_parser = values::address_or_url,
        global = true,
        help_heading = GLOBAL
    )]
    pub node: String,
    /// The file with the cluster secret.
    ///
    /// Without a file, the secret is read from `STORE_SECRET`. Without both, your nodes and commands on this
    /// machine share a private default secret.
    #[arg(long, value_name = "FILE", env = "STORE_SECRET_FILE", global = true, help_heading = GLOBAL)]
    pub secret_file: Option<PathBuf>,
    /// The file with an access token, if --node is a URL.
    ///
    /// Without a file, the token is read from `STORE_TOKEN`.
    #[arg(long, value_name = "FILE", env = "STORE_TOKEN_FILE", global = true, help_heading = GLOBAL)]
    pub token_file: Option<PathBuf>,
    /// How long to wait for each answer of the node.
    ///
    /// A long operation, such as a restore, may take longer while the node keeps answering.
    // More than the 10 s after which a node abandons a write, so that the node's error arrives.
    #[arg(long, value_name = "SECONDS", env = "STORE_TIMEOUT", default_value = "15", value_parser = values::seconds)]
    #[arg(global = true, help_heading = GLOBAL)]
    pub timeout: Duration,
    /// The encoding of the files to read, such as `windows-1252`.
    ///
    /// UTF-8 needs no flag, and neither does UTF-16 with a byte-order mark. The labels are those of the web's
    /// Encoding Standard.
    #[arg(long, value_name = "LABEL", value_parser = values::encoding, global = true, help_heading = GLOBAL)]
    pub encoding: Option<&'static Encoding>,
    /// Show progress on stderr even if stderr is not a terminal
    #[arg(long, global = true, help_heading = GLOBAL)]
    pub progress: bool,
}

/// The flag of commands that print a document.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct JsonFlag {
    /// Print the result as one JSON document, for scripts
    #[arg(long)]
    pub(crate) json: bool,
}

impl Cli {
    /// Reads the command line.
    pub(crate) fn read(arguments: &[std::ffi::OsString]) -> Result<Self, Box<WrongUsage>> {
        let mut command = negatives_are_values(wrap_long_help(examples::added_to(Self::command())));
        let read =
            command.try_get_matches_from_mut(arguments).and_then(|matches| Self::from_arg_matches(&matches));
        read.map_err(|error| Box::new(WrongUsage::new(error, &command, arguments)))
    }
}

/// No flag looks like a number, so `-1` is always parsed as a value, and an error is about the value.
fn negatives_are_values(command: clap::Command) -> clap::Command {
    let command = command.mut_args(|arg| {
        let takes_value = arg.get_action().takes_values();
        arg.allow_negative_numbers(takes_value)
    });
    command.mut_subcommands(negatives_are_values)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Cli, clap::Error> {
        let words = std::iter::once("store-admin").chain(line.split_whitespace());
        Cli::from_arg_matches(&negatives_are_values(Cli::command()).try_get_matches_from(words)?)
    }

    #[test]
    fn the_command_line_is_well_formed() {
        negatives_are_values(Cli::command()).debug_assert();
    }

    const MANUAL: &[&str] = &[
        "demo",
        "demo --nodes 5 --keep",
        "node run --name n1@h --listen 127.0.0.1:0 --data-dir d",
        "node run --name n1@h --listen 127.0.0.1:0 --diskless --join h:1 --on-local-data export",
        "node run --name n1@h --listen 127.0.0.1:0 --data-dir d --config c.toml --advertise h:2",
        "secret new s",
        "cluster status --json",
        "cluster join h:7100 --on-local-data discard",
        "cluster leave",
        "cluster remove n3@h --force",
        "table list --json",
        "table info t",
        "table drop t",
        "table clear t",
        "table create t --kind bag --copy ram --field a:string --field b:list<u64>? --key a --index b",
        "table create t --kind set --copy disc --field a:u64 --key a --owned --local-content",
        "table create t --kind set --copy disc --field a:u64 --field b:list<u64> --key a --index each:b --unique-index a",
        "index add t a --unique",
        "index add t by_b --each b --progress",
        "index add t i --function f",
        "index drop t a",
        "index list t --json",
        "scan t --where a=1 --explain --json",
        "copy-table t --to n2@h --from n1@h --copy disc-only",
        "del-copy t --on n2@h",
        "move-copy t --from n1@h --to n2@h",
        "table rename t u",
        "table transform t --add note:string? --drop size --record-version 7 --now",
        "table transform t --field id:u64 --field note:string?",
        "table set t --read-only on --ttl 30s --records-max 10 --bytes-max none --load-order -2",
        "table set t --record-bytes-max 100 --copy disc-only --ttl none --stored-indexes on",
        "put t {}",
        "get t k --read linearizable",
        "delete t k",
        "delete t --from a --to b --yes",
        "delete t --prefix a --where b=1 --where c>2 --dry-run",
        "scan t --order-by a,b.c --reverse",
        "scan t --where a>=1 --where b.c!=x --count",
        "scan t --fields a,b.c --format csv",
        "table contract t --yes",
        "index add t i --on a,b.c",
        "scan t --from a --to b --where x=1 --where y=a=b --limit 3 --reverse --json",
        "scan t --prefix p --read local",
        "scan t --where each:tags=x --where function:initial=m",
        "node run --name n1@h --listen localhost:7100 --diskless --advertise h:2",
        "backup f --overwrite",
        "dump t f --overwrite",
        "table set t --ttl 5s --yes",
        "table set t --ttl 18446744073709551615ms",
        "table set t --ttl 1h30m",
        "load t -",
        "load t f.ndjson --progress",
        "dump t",
        "dump t out.ndjson",
        "dump --all",
        "dump --all all.ndjson --read linearizable",
        "load --all all.ndjson",
        "load --all - --replace --into a=b --json",
        "table create --from-json t.json",
        "table info t --definition",
        "watch t",
        "watch t --from 0-0000-0000000000000011-0000000000000001-00000000000000000000000000000007 --key k",
        "watch t --prefix p",
        "watch --members --from 0-0000-0000000000000011-0000000000000001-00000000000000000000000000000007",
        "recover --data-dir d --keep n1@h n2@h",
        "recover --data-dir d --keep n1@h --keep n2@h --yes --json",
        "recover --data-dir d --from-cluster h:1 --name n1@h --listen 127.0.0.1:0",
        "verify --json --node h:1 --secret-file s --timeout 2.5",
        "verify --content",
        "backup f",
        "backup f --table a --table b --read local --json --progress",
        "backup-info f --json",
        "migrate d1 d2 --old-program old/store-admin --into new",
        "cluster upgrade",
        "restore f",
        "restore f --table a --into a=b --into c=d --replace --json",
        "restore f --merge --dry-run",
        "import t --from h:7100 --from-secret-file s --into u --replace",
    ];

    #[test]
    fn every_command_of_the_manual_is_understood() {
        for line in MANUAL {
            let parsed = parse(line);
            assert!(parsed.is_ok(), "{line}: {}", parsed.unwrap_err());
        }
    }

    #[test]
    fn wrong_usage_is_refused() {
        for line in [
            "",
            "table create t --kind heap --field a:string --key a",
            "table create t --kind set --field a:float --key a",
            "table create t --kind set --field a --key a",
            "table create t --kind set --key a",
            "copy-table t --to n2 --copy ram",
            "index add t i --on a --each b",
            "table create t --kind set --copy ram --field a:u64 --key a --index every:a",
            "table set t",
            "table transform t",
            "table transform t --field a:u64 --drop b",
            "table set t --read-only yes",
            "table set t --ttl 30",
            "table set t --ttl 99999999999999999999d",
            "table set t --records-max many",
            "copy-table t --to n2@h --copy tape",
            "node run --name n1@h --listen 127.0.0.1:0 --data-dir d --diskless",
            "node run --name n1 --listen 127.0.0.1:0 --diskless",
            "node run --name n1@h --listen nowhere --diskless",
            "node run --name n1@h --listen 127.0.0.1:0 --diskless --on-local-data keep",
            "get t k --read stale",
            "scan t --where x",
            "scan t --where x!1",
            "scan t --where each:x>1",
            "delete t",
            "delete t k --prefix k",
            "dump --all f --format csv",
            "scan t --prefix p --from a",
            "recover --data-dir d",
            "recover --keep n1@h",
            "recover --data-dir d --keep n1@h --from-cluster h:1",
            "demo --nodes 2",
            "load t",
            "load t f --merge",
            "load t --all f",
            "load --all",
            "dump",
            "dump t --all",
            "table create t --from-json t.json",
            "table create --from-json t.json --kind set",
            "table info t --definition --json",
            "restore f --into a",
            "restore f --into a=1b",
            "restore f --replace --merge",
            "import t",
            "watch",
            "watch t --members",
            "watch t --key k --prefix p",
            "watch --members --key k",
            "watch t --from first",
            "watch t --from 17",
            "verify --timeout 0",
            "verify --timeout soon",
        ] {
            let refused = parse(line).expect_err(line);
            assert_eq!(refused.exit_code(), 2, "{line}");
        }
    }

    #[test]
    fn a_global_flag_may_stand_before_or_after_the_command() {
        let before = parse("--node h:1 table list").unwrap();
        let after = parse("table list --node h:1").unwrap();
        assert_eq!((before.global.node, after.global.node), ("h:1".into(), "h:1".into()));
    }

    #[test]
    fn a_negative_key_is_a_value_and_not_a_flag() {
        assert!(parse("get t -7").is_ok());
        assert!(parse("delete t -7").is_ok());
        assert!(parse("scan t --from -7 --to -2").is_ok());
    }
}
