//! The examples at the end of `--help`.

/// Each is shown with the command that it begins with, and with that command's parents.
const EXAMPLES: &[&str] = &[
    "node run --name n1@localhost --listen 127.0.0.1:7100 --data-dir n1 --http",
    "node run --name n2@localhost --listen 127.0.0.1:7101 --data-dir n2 --join 127.0.0.1:7100",
    "node drain --node 10.0.0.2:7100",
    "cluster status --watch",
    "cluster status --node https://n1.example.org:7180 --token-file reader.token",
    "cluster remove n3@10.0.0.3",
    "table create user --kind set --copy disc --field id:u64 --field name:string --key id",
    "copy-table user --to n2@localhost --copy disc-only",
    r#"put user '{"id":7,"name":"Ada"}'"#,
    "shards create a=10.0.1.1:7100,10.0.1.2:7100 b=10.0.2.1:7100,10.0.2.2:7100",
    "shards rebalance --dry-run",
    "get user 7",
    "scan user --from 1 --limit 10",
    "load user users.csv",
    "watch user",
    "backup monday.backup",
    "restore monday.backup",
    "config check node.toml",
    "config show node.toml --discovery static:a:7100,b:7100",
    "secret new cluster.secret",
    "secret begin-rotation cluster.secret",
    "token create prometheus --role metrics",
    "token revoke prometheus",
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
    let own = EXAMPLES.iter().filter(|example| example.starts_with(&path));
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
