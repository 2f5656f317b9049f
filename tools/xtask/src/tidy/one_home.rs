//! Some values have several meanings, or a name that several layers need. One file spells each such value, and gives the other
//! files a function or a constant.

use super::Finding;
use super::tokens::{product_code, tokens_of};
use super::tree::Tree;

struct Home {
    spellings: &'static [&'static str],
    /// The one file that may have these spellings.
    path: &'static str,
    advice: &'static str,
}

const HOMES: &[Home] = &[
    Home {
        spellings: &["starts_with(RESTORING_PREFIX)", "starts_with(TableName::RESTORING_PREFIX)"],
        path: "schema/src/name.rs",
        advice: "is `TableName::is_being_restored`",
    },
    Home {
        spellings: &[
            r#""shards.catalog""#,
            r#""shards.directory""#,
            r#""shards.holding""#,
            r#""shards.import""#,
            r#""shards.report""#,
        ],
        path: "schema/src/table/shard_tables.rs",
        advice: "is a constant of `shard_tables`",
    },
    Home {
        spellings: &["catalogs.compare_and_swap", "catalogs.insert", "catalogs.modify"],
        path: "cluster/shards/src/catalog_change.rs",
        advice: "changes the shards' catalog: use `Shards::change_catalog`",
    },
    Home {
        spellings: &["TcpStream::connect"],
        path: "cluster/discovery/src/dial.rs",
        advice: "waits for a host's silent address, and does not try the next: use `dial::connect`",
    },
];

pub(super) fn findings(tree: &Tree) -> Vec<Finding> {
    let spellings =
        HOMES.iter().flat_map(|home| home.spellings.iter().map(move |it| (home, it, tokens_of(it))));
    let spellings: Vec<_> = spellings.collect();

    let mut findings = Vec::new();
    for file in tree.rust() {
        let code = product_code(file);
        for (home, spelling, tokens) in spellings.iter().filter(|(home, ..)| file.path != home.path) {
            for found in code.windows(tokens.len()).filter(|found| found == tokens) {
                let line = found.first().map(|token| token.line);
                findings.push(Finding::new(&file.path, line, format!("`{spelling}` {}", home.advice)));
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(path: &str, code: &str) -> usize {
        findings(&Tree::of(&[(path, code)])).len()
    }

    #[test]
    fn a_value_outside_its_home_is_found() {
        for code in [
            "name\n.starts_with(RESTORING_PREFIX)",
            r#"schema.table("shards.holding")"#,
            "self.router.catalogs.modify(ONLY, edit)",
            "tokio::net::TcpStream::connect((host, port))",
        ] {
            assert_eq!(count("cluster/src/a.rs", code), 1, "{code}");
        }
    }

    #[test]
    fn the_home_and_a_declaration_are_fine() {
        assert_eq!(count("schema/src/name.rs", "name.starts_with(RESTORING_PREFIX)"), 0);
        assert_eq!(count("cluster/src/a.rs", r#"#[record(table = "shards.holding")] struct A;"#), 0);
    }
}
