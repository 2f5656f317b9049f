//! Whichever way the planner chooses, a scan finds what a look at each record finds, and a deletion takes exactly that.

use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};
use serde_json::{Value, json};
use tabularaft_processes::NodeProcess;

const TABLES: [(&str, &str); 3] = [("set", "ram"), ("ordered-set", "disc-only"), ("bag", "disc")];
const FIELDS: [&str; 5] = ["a", "b", "year", "rank", "plain"];
const SIGNS: [&str; 6] = ["=", "!=", "<", "<=", ">", ">="];

fn holds(found: Option<i64>, sign: &str, value: i64) -> bool {
    let Some(found) = found else { return sign == "!=" };
    match sign {
        "=" => found == value,
        "!=" => found != value,
        "<" => found < value,
        "<=" => found <= value,
        ">" => found > value,
        _ => found >= value,
    }
}

/// In key order.
fn records(count: i64) -> Vec<Value> {
    let record = |n: i64| {
        let year = (n % 5 > 0).then_some(n * 7 % 11 - 5);
        json!({ "a": n / 8 - 4, "b": n % 8, "year": year, "rank": n * 5 % 7, "plain": n % 3 })
    };
    (0..count).map(record).collect()
}

fn node_with(tables: &[(&str, &str)], records: &[Value]) -> NodeProcess {
    let node = NodeProcess::launch("n1@localhost", &[]);
    std::fs::write(node.dir().join("records.json"), json!(records).to_string()).unwrap();
    for (number, (kind, copy)) in tables.iter().enumerate() {
        node.done(&format!(
            "table create t{number} --kind {kind} --copy {copy} --field a:i64 --field b:i64 --field year:i64? \
             --field rank:i64 --field plain:i64 --key a --key b --index year"
        ));
        node.done(&format!("index add t{number} both --on rank,year"));
        node.done(&format!("load t{number} records.json"));
    }
    node
}

fn found(node: &NodeProcess, line: &str) -> Vec<Value> {
    node.done(line).lines().map(|record| record.parse().unwrap()).collect()
}

#[test]
fn random_conditions_find_their_records_in_the_wanted_order() {
    let all = records(80);
    let node = node_with(&TABLES, &all);
    let condition = (prop::sample::select(&FIELDS[..]), prop::sample::select(&SIGNS[..]), -5..8_i64);
    let order = prop::collection::vec(prop::sample::select(&FIELDS[..]), 0..3);
    let scans = (0..TABLES.len(), prop::collection::vec(condition, 1..4), order, any::<bool>(), 1..100_usize);
    let mut runner = TestRunner::new(Config { cases: 200, failure_persistence: None, ..Config::default() });
    let outcome = runner.run(&scans, |(table, conditions, order, reverse, limit)| {
        let mut line = format!("scan t{table} --limit {limit}");
        let mut expected = all.clone();
        for (field, sign, value) in conditions {
            line += &format!(" --where {field}{sign}{value}");
            expected.retain(|record| holds(record[field].as_i64(), sign, value));
        }
        if !order.is_empty() {
            line += &format!(" --order-by {}", order.join(","));
            expected
                .sort_by_key(|record| order.iter().map(|field| record[field].as_i64()).collect::<Vec<_>>());
        }
        if reverse {
            line += " --reverse";
            expected.reverse();
        }
        expected.truncate(limit);
        prop_assert_eq!(found(&node, &line), expected, "{}", line);
        Ok(())
    });
    outcome.unwrap();
}

#[test]
fn a_range_of_an_index_continues_over_pages() {
    let mut expected = records(13_000);
    let node = node_with(&TABLES[..1], &expected);
    assert!(node.done("scan t0 --where rank>0 --explain").starts_with("index both"));
    expected.retain(|record| record["rank"] != 0);
    assert!(found(&node, "scan t0 --where rank>0") == expected);
}

#[test]
fn scans_that_end_at_their_limit_leave_no_view_open() {
    let node = node_with(&TABLES, &records(9));
    for scan in 0..70 * TABLES.len() {
        assert_eq!(found(&node, &format!("scan t{} --where b>0 --limit 1", scan % TABLES.len())).len(), 1);
        assert_eq!(node.done(&format!("scan t{} --where b>0 --limit 1 --count", scan % TABLES.len())), "1\n");
    }
}

#[test]
fn a_deletion_takes_exactly_the_records_that_meet_its_conditions() {
    let mut all = records(80);
    let twins: Vec<_> = all
        .iter()
        .map(|it| json!({ "a": it["a"], "b": it["b"], "year": 9, "rank": 9, "plain": 9 }))
        .collect();
    let node = node_with(&TABLES, &all);
    std::fs::write(node.dir().join("twins.json"), json!(twins).to_string()).unwrap();
    node.done("load t2 twins.json");

    for (field, sign, value) in [("year", "<", 0), ("plain", "=", 1), ("rank", "=", 2), ("rank", "=", 2)] {
        let before = all.len();
        all.retain(|record| !holds(record[field].as_i64(), sign, value));

        for table in 0..TABLES.len() {
            let line = format!("delete t{table} --where {field}{sign}{value}");
            assert!(node.refused(&line).contains("needs --yes"));
            assert!(
                node.done(&format!("{line} --dry-run"))
                    .starts_with(&format!("would delete {} ", before - all.len()))
            );
            assert!(
                node.done(&format!("{line} --yes")).starts_with(&format!("deleted {} ", before - all.len()))
            );
            assert_eq!(found(&node, &format!("scan t{table} --where plain<9")), all);
        }
    }
    assert_eq!(found(&node, "scan t2 --where plain=9"), twins, "the other records of a key of a bag stay");
}

#[test]
fn a_table_has_the_defaults_of_the_derive_and_a_slip_in_a_condition_gets_a_hint() {
    let node = NodeProcess::launch("n1@localhost", &[]);
    node.done("table create user --field name:string --key name --ttl 90m");
    let info = node.done("table info user");
    assert!(["set", "disc", "5400000 ms"].iter().all(|word| info.contains(word)), "{info}");

    for (condition, hint) in
        [("name==Ada", "a single ="), ("name=Ada\"", "quotes"), ("name=Ada and a=3", "of its own")]
    {
        let output = node.admin(&["scan", "user", "--where", condition]);
        assert!(
            output.status.success() && String::from_utf8_lossy(&output.stderr).contains(hint),
            "{output:?}"
        );
    }
    assert!(node.refused("scan user --order-by nme").contains("nme"));
}

#[test]
fn a_deletion_refuses_a_slip_that_would_match_every_record() {
    let node = NodeProcess::launch("n1@localhost", &[]);
    node.done("table create user --field role:string --field id:u64 --key role --key id");
    for role in ["admin", "guest", "war and peace"] {
        node.done(&["put", "user", &json!({ "role": role, "id": 1 }).to_string()]);
    }

    for slip in ["role!=admin\"", "role!==admin", "role!=", "role<>admin", "role!=admin and id=1"] {
        assert!(node.refused(&["delete", "user", "--yes", "--where", slip]).contains("nothing was deleted"));
    }
    assert_eq!(node.done("scan user --count --prefix []"), "3\n");
    let unquoted = node.admin("delete user --yes --prefix [admin]");
    assert!(String::from_utf8_lossy(&unquoted.stderr).contains("quote a JSON array"), "{unquoted:?}");
    assert_eq!(
        node.done(&["delete", "user", "--yes", "--where", "role!=war and peace"]),
        "deleted 2 records\n"
    );
}

#[test]
fn counts_dumps_and_deletions_continue_over_pages_and_slices() {
    let all = records(23_000);
    let node = node_with(&TABLES, &all);
    let kept: Vec<_> = all.iter().filter(|record| record["plain"] == 0).cloned().collect();

    for table in 0..TABLES.len() {
        let dumped = found(&node, &format!("dump t{table} -"));
        assert!(dumped == all, "t{table}");
        let reversed = found(&node, &format!("scan t{table} --reverse --where plain>0"));
        assert!(reversed.iter().eq(all.iter().rev().filter(|record| record["plain"] != 0)), "t{table}");

        let matching = all.len() - kept.len();
        assert_eq!(node.done(&format!("scan t{table} --count --where plain>0")), format!("{matching}\n"));
        assert_eq!(node.done(&format!("scan t{table} --count --where plain>0 --limit 7")), "7\n");
        let deleted = node.done(&format!("delete t{table} --where plain>0 --yes"));
        assert_eq!(deleted.replace(',', ""), format!("deleted {matching} records\n"));
        assert!(found(&node, &format!("scan t{table}")) == kept, "t{table}");
    }
}
