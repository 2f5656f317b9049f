//! Names of nodes that do not come from the membership.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::Deserialize;
use tabularaft_discovery::text_file;
use tabularaft_engine::transport::check_address;
use tokio::sync::watch;

use crate::coordination::registry::limits::check_name;

const FILE_BYTES_MAX: u64 = 1 << 20;
const ALIAS_DEPTH_MAX: usize = 16;

/// Names of nodes for calls, inside or outside the cluster. An entry comes before a member of the same name.
///
/// Each change is checked as a whole, takes effect at once or not at all, and wakes the calls that wait. Calls in
/// flight are answered from the address to which they were sent, and later ones do not wait for them.
///
/// As a file:
///
/// ```
/// # let book = tabularaft::calls::Client::new(None).address_book().clone();
/// book.load_str(r#"
///     wait = true               # false: calls fail at once where they would wait
///     [nodes]
///     db = "127.0.0.1:2528"
///     db2 = { alias = "db" }    # or the name of a member
///     db3 = false               # down
/// "#)?;
/// # Ok::<(), tabularaft::calls::BookError>(())
/// ```
#[derive(Debug, Clone)]
pub struct AddressBook(pub(super) watch::Sender<Book>);

/// What a name stands for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BookEntry {
    /// The node that listens at `host:port`.
    Address(String),
    /// The same as another entry or a member, through at most 16 aliases.
    Alias(String),
    /// Calls fail at once.
    Down,
}

/// Why an address book is unchanged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the address book is unchanged: {0}")]
pub struct BookError(String);

#[derive(Debug, Clone, Default)]
pub(super) struct Book {
    entries: BTreeMap<String, BookEntry>,
    pub(super) fails_fast: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BookFile {
    wait: Option<bool>,
    nodes: toml::Table,
}

impl AddressBook {
    /// Sets one address.
    ///
    /// # Errors
    ///
    /// As [`AddressBook::apply`].
    pub fn set(&self, name: &str, address: impl ToString) -> Result<(), BookError> {
        self.apply([(name, Some(BookEntry::Address(address.to_string())))])
    }

    /// Sets these names, or with `None` removes them. Other names stay.
    ///
    /// # Errors
    ///
    /// For a malformed name or address, a name that is given twice, and a cycle of aliases.
    pub fn apply<'a>(
        &self,
        changes: impl IntoIterator<Item = (&'a str, Option<BookEntry>)>,
    ) -> Result<(), BookError> {
        let (changes, mut outcome) = (changes.into_iter().collect(), Ok(()));
        self.0.send_modify(|book| outcome = book.clone().with(changes).map(|next| *book = next));
        outcome.map_err(BookError)
    }

    /// Replaces the whole book by a TOML file of at most 1 MiB. It blocks while it reads.
    ///
    /// # Errors
    ///
    /// As [`AddressBook::load_str`], and if the file cannot be read.
    pub fn load(&self, path: impl AsRef<Path>) -> Result<(), BookError> {
        let text = text_file::read_path(path.as_ref(), FILE_BYTES_MAX).map_err(|error| error.to_string());
        let loaded = text.and_then(|text| self.load_str(&text).map_err(|error| error.0));
        loaded.map_err(|why| BookError(format!("{}: {why}", path.as_ref().display())))
    }

    /// Replaces the whole book by this TOML text.
    ///
    /// # Errors
    ///
    /// As [`AddressBook::apply`], for unknown keys, and without a `[nodes]` table, as in a file that is still empty.
    pub fn load_str(&self, text: &str) -> Result<(), BookError> {
        let file: BookFile = toml::from_str(text).map_err(|error| BookError(error.to_string()))?;
        let entries = file.nodes.iter().map(|(name, value)| {
            let entry = match (value, value.get("alias")) {
                (toml::Value::String(address), _) => BookEntry::Address(address.clone()),
                (toml::Value::Boolean(false), _) => BookEntry::Down,
                (toml::Value::Table(keys), Some(toml::Value::String(other))) if keys.len() == 1 => {
                    BookEntry::Alias(other.clone())
                }
                _ => {
                    return Err(format!(r#"node {name} must be "HOST:PORT", {{ alias = "NAME" }} or false"#));
                }
            };
            Ok((name.as_str(), Some(entry)))
        });
        let empty = Book { entries: BTreeMap::new(), fails_fast: file.wait == Some(false) };
        self.0.send_replace(
            entries.collect::<Result<_, _>>().and_then(|entries| empty.with(entries)).map_err(BookError)?,
        );
        Ok(())
    }

    /// False makes all proxies [fail fast](super::Proxy::fail_fast), also the calls that wait now. Default true.
    pub fn set_wait(&self, wait: bool) {
        self.0.send_modify(|book| book.fails_fast = !wait);
    }

    /// All entries.
    pub fn entries(&self) -> BTreeMap<String, BookEntry> {
        self.0.borrow().entries.clone()
    }
}

impl Book {
    /// The name at the end of the aliases, with its entry.
    pub(super) fn follow<'a>(&'a self, mut name: &'a str) -> (&'a str, Option<&'a BookEntry>) {
        for _ in 0..ALIAS_DEPTH_MAX {
            let Some(BookEntry::Alias(next)) = self.entries.get(name) else { break };
            name = next;
        }
        (name, self.entries.get(name))
    }

    fn with(mut self, changes: Vec<(&str, Option<BookEntry>)>) -> Result<Self, String> {
        let mut seen = BTreeSet::new();
        for (name, entry) in changes {
            check_name("node", name)?;
            match &entry {
                _ if !seen.insert(name) => return Err(format!("node {name} is given twice; keep one")),
                Some(BookEntry::Address(address)) => {
                    check_address(address).map_err(|why| format!("node {name}: {why}"))?
                }
                Some(BookEntry::Alias(other)) => check_name("node", other)?,
                Some(BookEntry::Down) | None => {}
            }
            match entry {
                Some(entry) => self.entries.insert(name.to_owned(), entry),
                None => self.entries.remove(name),
            };
        }
        match self.entries.keys().find(|name| matches!(self.follow(name).1, Some(BookEntry::Alias(_)))) {
            Some(name) => Err(format!(
                "the aliases from {name} form a cycle, or are more than {ALIAS_DEPTH_MAX}; give one of them an address"
            )),
            None => Ok(self),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// SK-1
    #[test]
    fn a_change_merges_a_file_replaces_and_a_bad_one_changes_nothing() {
        let book = AddressBook(watch::Sender::default());
        book.set("old", "h:1").unwrap();
        book.load_str("[nodes]\na = 'h:2'\nb = false").unwrap();
        book.apply([("b", None), ("c", Some(BookEntry::Down))]).unwrap();
        for (rest, expected) in [
            ("[other]", "unknown field `other`"),
            ("a = 'h:4'", "duplicate"),
            ("b = true", "node b must be"),
            ("b = { alias = 'a', port = 1 }", "node b must be"),
            ("b = 'h'", "node b: h has no port"),
            ("'' = false", "0 bytes"),
            ("b.alias = 'c'\nc.alias = 'b'", "cycle"),
        ] {
            let why = book.load_str(&format!("[nodes]\na = 'h:3'\n{rest}")).unwrap_err().to_string();
            assert!(why.contains(expected), "{why}");
        }
        assert!(book.load_str("").is_err() && book.apply([("a", None), ("a", None)]).is_err());
        assert_eq!(
            book.entries(),
            BTreeMap::from([("a".into(), BookEntry::Address("h:2".into())), ("c".into(), BookEntry::Down)])
        );
    }

    #[test]
    fn files_and_aliases_are_taken_up_to_their_limits() {
        let (book, file) = (AddressBook(watch::Sender::default()), tempfile::NamedTempFile::new().unwrap());
        for over in [0, 1] {
            std::fs::write(&file, "[nodes]".to_owned() + &" ".repeat(FILE_BYTES_MAX as usize - 7 + over))
                .unwrap();
            assert_eq!(book.load(&file).is_ok(), over == 0);
            let aliases = tabularaft_engine::base::text::joined(
                (0..ALIAS_DEPTH_MAX + over).map(|n| format!("n{n}.alias = 'n{}'", n + 1)),
                "\n",
            );
            assert_eq!(book.load_str(&format!("[nodes]\n{aliases}")).is_ok(), over == 0);
        }
    }
}
