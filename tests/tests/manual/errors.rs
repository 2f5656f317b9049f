//! `docs/reference/errors.md` has a section for each public error enum, and names each of its variants once.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::json;
use tabularaft::error::{
    CallError, Error, JoinError, LockError, MembershipError, ReadError, RegisterError, Rejection,
    TransactionError, TxError, WriteError,
};

/// Users meet these only inside another error, whose row covers them.
const NESTED: &[&str] = &["ConnectError", "TransportError"];

/// The engine shows these to `tabularaft`, which does not re-export them.
const INTERNAL: &[&str] =
    &["CopyError", "HandshakeError", "LeaderError", "PeerError", "RaftError", "RequestError"];

/// These have a section too, but are structs.
const STRUCTS: &[&str] = &["BulkError"];

/// The name of an enum, and its variants in alphabetical order.
type Variants = (String, Vec<String>);

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn identifier(text: &str) -> String {
    text.chars().take_while(char::is_ascii_alphanumeric).collect()
}

/// The public enums of a file. It relies on rustfmt, which indents a variant by four spaces.
fn enums_of(source: &str) -> Vec<Variants> {
    let parse = |definition: &str| {
        let body = definition.lines().take_while(|line| *line != "}");
        let mut variants: Vec<String> = body
            .filter_map(|line| line.strip_prefix("    "))
            .filter(|line| line.starts_with(|c: char| c.is_ascii_uppercase()))
            .map(identifier)
            .collect();
        variants.sort();
        (identifier(definition), variants)
    };
    source.split("\npub enum ").skip(1).map(parse).collect()
}

fn enums_below(folder: &Path) -> Vec<Variants> {
    let mut enums = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            enums.extend(enums_below(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            enums.extend(enums_of(&fs::read_to_string(&path).unwrap()));
        }
    }
    enums
}

/// The public enums of the library and of the crate for shards.
fn public_enums() -> Vec<Variants> {
    ["cluster/src", "cluster/engine/src", "cluster/shards/src"]
        .iter()
        .flat_map(|src| enums_below(&root().join(src)))
        .collect()
}

/// A section has an enum's name as its heading, and the first cell of each row names variants.
fn documented() -> Vec<Variants> {
    let page = fs::read_to_string(root().join("docs/reference/errors.md")).unwrap();
    let parse = |section: &str| {
        let mut variants: Vec<String> = section
            .lines()
            .filter_map(|line| line.strip_prefix("| ")?.split('|').next())
            .flat_map(|cell| cell.split('`').skip(1).step_by(2))
            .map(str::to_owned)
            .collect();
        variants.sort();
        (identifier(section), variants)
    };
    page.split("\n## `").skip(1).map(parse).filter(|(name, _)| !STRUCTS.contains(&name.as_str())).collect()
}

#[test]
fn each_section_has_the_variants_of_its_enum() {
    let enums = public_enums();
    for (name, listed) in documented() {
        let definitions: Vec<&Variants> = enums.iter().filter(|(other, _)| *other == name).collect();
        assert_eq!(definitions.len(), 1, "the number of public enums named {name}");
        assert_eq!(listed, definitions[0].1, "the variants of {name}, on the page and in the code");
    }
}

#[test]
fn each_public_error_enum_has_a_section() {
    let documented = documented();
    assert!(documented.len() > 10, "the page has only {} sections", documented.len());
    for (name, _) in public_enums() {
        if name.ends_with("Error") && !NESTED.contains(&name.as_str()) && !INTERNAL.contains(&name.as_str()) {
            assert!(documented.iter().any(|(other, _)| *other == name), "the page lacks {name}");
        }
    }
}

/// The variants of a section whose column "retry" is exactly `yes`.
fn retried_on_page(name: &str) -> BTreeSet<String> {
    let page = fs::read_to_string(root().join("docs/reference/errors.md")).unwrap();
    let section = page.split("\n## `").find(|section| identifier(section) == name).unwrap();
    let rows = section.lines().filter(|row| row.rsplit(" | ").nth(1) == Some("yes"));
    rows.flat_map(|row| row.split(" | ").next().unwrap().split('`').skip(1).step_by(2))
        .map(str::to_owned)
        .collect()
}

/// The variants of those samples that are retryable.
fn retried<E: Debug>(samples: &[E], is_retryable: fn(&E) -> bool) -> BTreeSet<String> {
    samples
        .iter()
        .filter(|error| is_retryable(error))
        .map(|error| identifier(&format!("{error:?}")))
        .collect()
}

/// One of each variant.
fn rejections() -> Vec<Rejection> {
    let fields = json!({
        "table": "t", "index": "i", "why": "", "function": "f", "lock": "l", "name": "n", "holder": "n@h", "value": "",
        "version": 0, "expected": 0, "found": 0, "bytes": 0, "limit": 0, "now": 0, "values": 0, "written": 0,
        "present": 0, "token": 0, "since_unix_ms": 0, "by_key": true,
        "record": 0, "has_none": false, "is_disk_full": false, "of": "Bytes", "first": [],
    });
    let mut with_key = fields.clone();
    with_key["key"] = json!("k");
    let contents = [fields, with_key, json!(""), json!(0), json!(null)];
    let (_, variants) = documented().into_iter().find(|(name, _)| name == "Rejection").unwrap();
    let sample = |variant: &String| {
        contents.iter().find_map(|content| serde_json::from_value(json!({ variant: content })).ok())
    };
    variants
        .iter()
        .map(|variant| sample(variant).unwrap_or_else(|| panic!("no sample of {variant}")))
        .collect()
}

#[test]
fn the_retry_column_agrees_with_is_retryable() {
    assert_eq!(retried(&rejections(), Rejection::is_retryable), retried_on_page("Rejection"));
    assert!(!rejections().iter().any(Rejection::is_disk_full));
    let table = || "t".parse().unwrap();
    let reads = [
        ReadError::Loading(table()),
        ReadError::NoLeader,
        ReadError::Behind { wanted: Default::default(), applied: Default::default() },
        ReadError::Stopped,
        ReadError::NoCluster { why: String::new() },
        ReadError::NoCopy(table()),
        ReadError::NoSuchTable(table()),
        ReadError::Query(String::new()),
    ];
    assert_eq!(retried(&reads, ReadError::is_retryable), retried_on_page("ReadError"));
    let writes = [
        WriteError::NoLeader,
        WriteError::Overloaded { waiting: 0 },
        WriteError::Stopped,
        WriteError::NoCluster { why: String::new() },
        WriteError::Unknown { why: String::new() },
        WriteError::Store(String::new()),
    ];
    assert_eq!(retried(&writes, WriteError::is_retryable), retried_on_page("WriteError"));
    let joins = [JoinError::Busy, JoinError::NotReady(String::new()), JoinError::Stopped];
    assert_eq!(retried(&joins, JoinError::is_retryable), retried_on_page("JoinError"));

    let reads = reads.into_iter().map(|error| (error.is_retryable(), TxError::Read(error)));
    let refusals = rejections().into_iter().map(|error| (error.is_retryable(), TxError::Refused(error)));
    for (is_retryable, inner) in reads.chain(refusals) {
        let error = TransactionError::from(inner);
        assert_eq!(error.is_retryable(), is_retryable, "{error:?}");
        assert_eq!(Error::from(error).is_retryable(), is_retryable);
    }
}

/// The variants of those samples that are retryable once they are wrapped.
fn retried_as_any<E: Debug + Into<Error>>(samples: impl IntoIterator<Item = E>) -> BTreeSet<String> {
    let named = samples.into_iter().map(|error| (identifier(&format!("{error:?}")), error.into()));
    named.filter(|(_, error): &(String, Error)| error.is_retryable()).map(|(name, _)| name).collect()
}

#[test]
fn the_retry_column_agrees_with_the_wrapping_error() {
    let text = String::new;
    assert_eq!(retried_as_any(rejections()), retried_on_page("Rejection"));
    let changes = [
        MembershipError::NotDone(text()),
        MembershipError::Busy,
        MembershipError::NotSafeToStop(text()),
        MembershipError::Refused(text()),
    ];
    assert_eq!(retried_as_any(changes), retried_on_page("MembershipError"));
    assert_eq!(
        retried_as_any([RegisterError::NoQuorum, RegisterError::Stopped]),
        retried_on_page("RegisterError")
    );
    assert!(
        Error::from(LockError::NoQuorum).is_retryable() && !Error::from(LockError::Stopped).is_retryable()
    );
    assert!(Error::Call(CallError::Overloaded(text())).is_retryable());
    assert!(!Error::from(WriteError::Unknown { why: text() }).is_retryable());
}
