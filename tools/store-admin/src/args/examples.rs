//! The examples at the end of `--help`.

/// Each is shown with the command that it begins with, and with that command's parents.
const EXAMPLES: &[&str] = &[
    "demo",
    "demo --nodes 5 --keep",
    "node run --name n1@localhost --listen 127.0.0.1:7100 --data-dir n1 --http",
    "node run --name n2@localhost --listen 127.0.0.1:7101 --data-dir n2 --join 127.0.0.1:7100",
    "node set-role rooms lobby --node 10.0.0.2:7100",
    "node set-zone west --node 10.0.0.2:7100",
    "node set-address n2.example.org:7100 --node 10.0.0.2:7100",
    "node compact --node 10.0.0.2:7100",
    "node drain --node 10.0.0.2:7100",
    "node undrain --node 10.0.0.2:7100",
    "node await-safe-to-stop --node 10.0.0.2:7100 --timeout 60",
    "node prepare-stop --serve-for 10",
    "config check node.toml",
    "config show node.toml --discovery static:a:7100,b:7100",
    "secret new cluster.secret",
    "secret begin-rotation cluster.secret",
    "secret end-rotation cluster.secret",
    "token create prometheus --role metrics",
    "token create shop --role write --table order --expires 30days",
    "token list",
    "token revoke prometheus",
    "cluster status",
    "cluster status --watch",
    "cluster status --node https://n1.example.org:7180 --token-file reader.token",
    "cluster join 10.0.0.1:7100 --node 10.0.0.2:7100",
    "cluster leave --node 10.0.0.3:7100",
    "cluster remove n3@10.0.0.3",
    "cluster promote n3@10.0.0.3",
    "cluster demote n3@10.0.0.3",
    "cluster members",
    "cluster events",
    "cluster reachability",
    "cluster form",
    "cluster form --from s3://backups/shop --skip-ids 100000",
    "cluster transfer-leader n2@10.0.0.2",
    "cluster prepare-shutdown",
    "cluster upgrade",
    "shards create a=10.0.1.1:7100,10.0.1.2:7100 b=10.0.2.1:7100,10.0.2.2:7100",
    "shards add c=10.0.3.1:7100,10.0.3.2:7100",
    "shards set-seeds c=10.0.4.1:7100,10.0.4.2:7100",
    "shards create-table user --partition-key id",
    "shards drop-table user",
    "shards status",
    "shards rebalance --dry-run",
    "shards drain c",
    "shards move 0-99,512 --to b",
    "shards wait",
    "shards cancel",
    "shards remove c",
    "shards remove c --force",
    "shards reconcile",
    "shards reconcile b=10.0.5.1:7100 c=10.0.6.1:7100 --export-to exports",
    "shards rebuild a=10.0.1.1:7100",
    "shards assign --to a",
    "shards verify",
    "shards backup monday",
    "shards restore monday",
    "shards restore s3://backups/shop --at 2026-03-01 --table user --merge",
    "shards refill s3://backups/shop --to c",
    "discovery status",
    "discovery pause --node 10.0.0.3:7100",
    "discovery resume --node 10.0.0.3:7100",
    "services list",
    "services info prices",
    r#"services call prices cents '"tea"'"#,
    "services watch prices",
    "needs",
    "locks list",
    "locks info export",
    "locks break export --token 42 --yes",
    "singletons list",
    "singletons move planner --to n2@10.0.0.2",
    "singletons reset invoices",
    "table list",
    "table info user",
    "table create user --field id:u64 --field name:string --key id",
    "table create code --ttl 5m --field code:string --key code",
    "table create --from-json user.json",
    "table drop user",
    "table clear user",
    "table rename user customer",
    "table set session --ttl 12h --yes",
    "table set user --copy ram --dry-run",
    "table transform user --add 'email:string?'",
    "table contract user --dry-run",
    "index add user email --unique",
    "index add book edition --on year,title",
    "index drop user email",
    "index list user",
    "copy-table user --to n2@localhost --copy disc-only",
    "copy-table user --to n4@10.0.0.4 --copy ram --dry-run",
    "move-copy user --from n4@10.0.0.4 --to n5@10.0.0.5",
    "del-copy user --on n4@10.0.0.4",
    r#"put user '{"id":7,"name":"Ada"}'"#,
    "get user 7",
    "get user 7 --read linearizable",
    "delete user 7",
    "delete user --from 100 --to 200",
    "delete user --where name=Ada --dry-run",
    "scan user --from 1 --limit 10",
    "scan user --where name=Ada --fields id",
    "scan user --where 'id>=100' --count",
    "scan player --order-by score --reverse --limit 10",
    "load user users.csv",
    "load --all tables.ndjson",
    "dump user users.csv --format csv",
    "dump --all tables.ndjson",
    "watch user",
    "watch --members",
    "verify",
    "backup monday.backup",
    "backup users.backup --table user",
    "backup-info monday.backup",
    "backup-list s3://backups/shop",
    "backup-list s3://backups/shop --shards",
    "restore monday.backup",
    "restore monday.backup --table user --replace --dry-run",
    "restore monday.backup --table user --into user=user_before",
    "restore s3://backups/shop --at 2026-03-01T12:00:00Z --merge",
    "import user --from 10.0.1.1:7100 --from-secret-file other.secret",
    "recover --data-dir n3 --from-cluster 10.0.0.1:7100",
    "recover --data-dir n1 --keep n1@10.0.0.1",
    "migrate n1 n2 n3 --old-program old/bin/store-admin --into migrated",
    "support gather report.json",
    "completion bash",
];
/// The first help shows only the first example of each of these.
const FIRST_STEPS: [&str; 5] = ["node run", "cluster status", "table create", "put", "copy-table"];

pub(super) fn added_to(command: clap::Command) -> clap::Command {
    let first =
        FIRST_STEPS.iter().filter_map(|step| EXAMPLES.iter().find(|example| example.starts_with(step)));
    with_examples(command, first).mut_subcommands(|command| added_below(command, ""))
}

fn added_below(command: clap::Command, parents: &str) -> clap::Command {
    let path = format!("{parents}{} ", command.get_name());
    let own = EXAMPLES.iter().filter(|example| format!("{example} ").starts_with(&path));
    with_examples(command, own).mut_subcommands(|command| added_below(command, &path))
}

fn with_examples(
    command: clap::Command,
    examples: impl Iterator<Item = &'static &'static str>,
) -> clap::Command {
    let lines: String = examples.map(|example| format!("\n  store-admin {example}")).collect();
    if lines.is_empty() { command } else { command.after_help(format!("Examples:{lines}")) }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    #[test]
    fn every_example_is_a_valid_command_line() {
        for example in super::EXAMPLES {
            let words = example.split(' ').map(|word| word.trim_matches('\''));
            if let Err(error) = crate::args::Cli::try_parse_from(["store-admin"].into_iter().chain(words)) {
                panic!("{example}: {error}");
            }
        }
    }
}
