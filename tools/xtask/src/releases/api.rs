//! The public API of the published libraries, from rustdoc's JSON, and what today's lacks of a release's.
//!
//! An API is a list of facts by public path: an item's signature, a trait that a type implements, the complete list of
//! an exhaustive enum's variants, or of the fields of a struct that users can write out. Each fact of the release must
//! hold today. Rustdoc leaves out what is `#[doc(hidden)]`, and `test-hooks` is off.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::sync::OnceLock;

use serde_json::Value;

use super::api_list::ApiList;
use super::build::{Build, items, library_name, text};
use super::history::{self, Profile};
use super::list::Release;
use super::signature::render;
use crate::{files, step};

/// Only what `tabularaft` re-exports of these crates is public.
const INTERNAL: [&str; 2] = ["tabularaft_engine", "tabularaft_store"];
const HOOKS: &str = "test-hooks";
/// The automatic traits that programs rely on.
const AUTO_TRAITS: [&str; 3] = ["Send", "Sync", "Unpin"];

type Facts = BTreeMap<String, String>;

/// The documents of rustdoc, by the name of their crate.
struct Crates(BTreeMap<String, Value>);

/// An item of one of the crates.
#[derive(Clone, Copy)]
struct Item<'a> {
    document: &'a Value,
    json: &'a Value,
}

/// Compares with a build of the release, and stores the release's list if fixtures are to be written.
pub(super) fn check(release: &Release, old: &Build, today: &Build) -> Result<(), String> {
    let folder = history::folder(release);
    let (old_folder, finished) = (folder.join("api"), folder.join("api/finished"));
    if !finished.is_file() {
        // The crate for users' tests needs the hooks, which the release's programs were built without.
        let mut hooked = old.clone();
        // Up to 0.1.4 the engine is no crate.
        let packages = ["tabularaft-store", "tabularaft-engine", "tabularaft"].map(|name| old.package(name));
        for package in packages.into_iter().flatten() {
            hooked.check(package, &[HOOKS], &old_folder)?;
        }
        // They were also built without the optional dependencies, such as `jiff`.
        document(&hooked.completed_by(today), &old_folder)?;
        fs::write(&finished, "").map_err(|error| error.to_string())?;
    }

    let mut released = Crates::read(old, &old_folder)?.list();
    released.facts.extend(feature_facts(old));
    if std::env::var_os("TABULARAFT_WRITE_FIXTURES").is_some() && !release.api_list().is_file() {
        files::write(&release.api_list(), released.to_string())?;
    }
    compare(release, &released, &todays_crates(today)?, today)
}

/// Compares with the release's stored list.
pub(super) fn check_list(release: &Release, today: &Build) -> Result<(), String> {
    let file = release.api_list();
    let released =
        ApiList::parse(&files::read(&file)?).map_err(|why| format!("{}: {why}", file.display()))?;
    let crates = todays_crates(today)?;

    let compared = compare(release, &released, &crates, today);
    if compared.is_err() && released.rustdoc_format != crates.rustdoc_format() {
        eprintln!(
            "another rustdoc has written {}, so the release is built for the comparison",
            file.display()
        );
        return check(release, &history::build(release, Profile::Quick)?, today);
    }
    compared
}

fn todays_crates(today: &Build) -> Result<Crates, String> {
    // All releases are compared with the same documents.
    static DOCUMENTED: OnceLock<Result<(), String>> = OnceLock::new();
    let folder = step::target_folder().join("releases/api-today");
    DOCUMENTED.get_or_init(|| document(today, &folder)).clone()?;
    Crates::read(today, &folder)
}

fn compare(release: &Release, released: &ApiList, crates: &Crates, today: &Build) -> Result<(), String> {
    let mut facts = crates.facts_named_as(released);
    facts.extend(feature_facts(today));

    let broken = broken_facts(&released.facts, &facts);
    eprintln!("{} facts of the API of {} were compared", released.facts.len(), release.name());
    if broken.is_empty() { Ok(()) } else { Err(broken.join("\n")) }
}

fn feature_facts(build: &Build) -> Facts {
    let mut facts = Facts::new();
    for package in build.published() {
        for feature in features(package) {
            facts.insert(format!("feature {feature} of {}", text(package, "/name")), String::new());
        }
    }
    facts
}

fn features(package: &Value) -> Vec<&str> {
    let features = package.get("features").and_then(Value::as_object).into_iter().flatten();
    features.map(|(name, _)| name.as_str()).filter(|name| *name != HOOKS).collect()
}

fn document(build: &Build, folder: &Path) -> Result<(), String> {
    build.published().try_for_each(|package| {
        step::run(as_json(&mut build.on_library("rustdoc", package, &features(package)), folder))
    })
}

fn as_json<'a>(rustdoc: &'a mut std::process::Command, folder: &Path) -> &'a mut std::process::Command {
    rustdoc
        .env("RUSTC_BOOTSTRAP", "1")
        .args(["-Zunstable-options", "--output-format=json", "--out-dir"])
        .arg(folder)
}

/// A line for each old fact that no longer holds.
fn broken_facts(old_facts: &Facts, new_facts: &Facts) -> Vec<String> {
    let broken = old_facts.iter().filter_map(|(what, then)| match new_facts.get(what) {
        None => Some(format!("removed: {what}")),
        // Of a re-export that the release's documents do not resolve, only the name is known.
        Some(now) if now.trim_end() != then.trim_end() && then.trim_end() != "use" => {
            Some(format!("changed: {what}\n    was: {then}\n    is:  {now}"))
        }
        Some(_) => None,
    });
    broken.collect()
}

/// The first name of each item, by where it is defined.
fn names<'a>(named: impl Iterator<Item = (Item<'a>, &'a String)>) -> BTreeMap<String, String> {
    let mut names = BTreeMap::new();
    for (item, name) in named {
        if let Some(definition) = item.json.get("id").and_then(|id| item.definition(id)) {
            names.entry(definition).or_insert_with(|| name.clone());
        }
    }
    names
}

fn facts(crates: &Crates, items: &BTreeMap<String, Item<'_>>, names: &BTreeMap<String, String>) -> Facts {
    let mut facts = Facts::new();
    for (path, item) in items {
        let name = |id: &Value| {
            let definition = item.definition(id).unwrap_or_default();
            // Types of other projects may move within their crate. Our own types without a public path may move anywhere,
            // and rustdoc does not even name the crate of a type in a hidden module.
            let short = || {
                let origin = definition.split("::").next().filter(|origin| !crates.0.contains_key(*origin));
                format!(
                    "{}::{}",
                    origin.unwrap_or_default(),
                    definition.rsplit("::").next().unwrap_or_default()
                )
            };
            names.get(&definition).cloned().unwrap_or_else(short)
        };
        item.describe(path, &|value| render(value, &name), &mut facts);
    }
    facts
}

impl Crates {
    fn read(build: &Build, folder: &Path) -> Result<Self, String> {
        let read = |name: String| {
            let file = folder.join(format!("{name}.json"));
            let json = fs::read(&file).map_err(|error| format!("{}: {error}", file.display()))?;
            Ok((name, serde_json::from_slice(&json).map_err(|error| format!("{}: {error}", file.display()))?))
        };
        build.published().map(library_name).map(read).collect::<Result<_, String>>().map(Self)
    }

    fn rustdoc_format(&self) -> String {
        self.0
            .values()
            .find_map(|document| document.get("format_version"))
            .map(Value::to_string)
            .unwrap_or_default()
    }

    fn list(&self) -> ApiList {
        let items = self.public_items();
        let names = names(items.iter().map(|(path, item)| (*item, path)));
        let first_paths = items.iter().filter_map(|(path, item)| {
            Some((path.clone(), names.get(&item.definition(item.json.get("id")?)?)?.clone()))
        });
        ApiList {
            rustdoc_format: self.rustdoc_format(),
            first_paths: first_paths.collect(),
            facts: facts(self, &items, &names),
        }
    }

    /// A type may have several paths. These facts name the type by the first path that it had in the release.
    fn facts_named_as(&self, released: &ApiList) -> Facts {
        let items = self.public_items();
        let kept = items.iter().filter_map(|(path, item)| Some((*item, released.first_paths.get(path)?)));
        facts(self, &items, &names(kept))
    }

    /// The items of modules, by each of their public paths. A macro's path ends in `!`.
    fn public_items(&self) -> BTreeMap<String, Item<'_>> {
        let mut public = BTreeMap::new();
        for (name, document) in self.0.iter().filter(|(name, _)| !INTERNAL.contains(&name.as_str())) {
            if let Some(root) = document.get("root").and_then(|root| self.resolve(document, root)) {
                self.gather(root, name, &mut public);
            }
        }
        public
    }

    fn gather<'a>(&'a self, module: Item<'a>, path: &str, public: &mut BTreeMap<String, Item<'a>>) {
        for member in module.children("/inner/module/items") {
            let (name, item) = match member.json.pointer("/inner/use/id") {
                Some(id) => (text(member.json, "/inner/use/name"), self.resolve(member.document, id)),
                None => (text(member.json, "/name"), Some(member)),
            };
            // What is re-exported from another project has only its name compared.
            let item = item.unwrap_or(member);
            let own = format!(
                "{path}::{name}{}",
                if matches!(item.kind(), "macro" | "proc_macro") { "!" } else { "" }
            );
            if member.json.pointer("/inner/use/is_glob") == Some(&Value::Bool(true)) {
                self.gather(item, path, public);
            } else if item.kind() == "use" {
                // A derive macro of another crate has the name of its trait, and must not take that one's place.
                public.entry(own).or_insert(item);
            } else if public.insert(own.clone(), item).is_none() {
                self.gather(item, &own, public);
            }
        }
    }

    /// The item with this id, which another of the crates may define.
    fn resolve<'a>(&'a self, document: &'a Value, id: &Value) -> Option<Item<'a>> {
        let in_index =
            |document: &'a Value, id: &str| Some(Item { document, json: document.get("index")?.get(id)? });
        in_index(document, &id.to_string()).or_else(|| {
            let summary = document.get("paths")?.get(id.to_string())?;
            let other = self.0.get(text(summary, "/path/0"))?;
            let is_same =
                |theirs: &Value| ["path", "kind"].iter().all(|key| theirs.get(key) == summary.get(key));
            in_index(other, other.get("paths")?.as_object()?.iter().find(|(_, theirs)| is_same(theirs))?.0)
        })
    }
}

impl<'a> Item<'a> {
    fn kind(self) -> &'a str {
        self.json
            .get("inner")
            .and_then(Value::as_object)
            .and_then(|inner| inner.keys().next())
            .map_or("", String::as_str)
    }

    fn inner(self) -> &'a Value {
        self.json.get("inner").and_then(|inner| inner.get(self.kind())).unwrap_or(&Value::Null)
    }

    /// The items whose ids are listed at this JSON pointer.
    fn children(self, pointer: &str) -> impl Iterator<Item = Item<'a>> + use<'a> {
        let child =
            move |id: &Value| Some(Item { json: self.document.get("index")?.get(id.to_string())?, ..self });
        items(self.json, pointer).filter_map(child)
    }

    /// The path at which the item with this id is defined, through private modules too.
    fn definition(self, id: &Value) -> Option<String> {
        let summary = self.document.get("paths")?.get(id.to_string())?;
        let path: Vec<&str> = items(summary, "/path").filter_map(Value::as_str).collect();
        Some(path.join("::") + if text(summary, "/kind").starts_with("proc_") { "!" } else { "" })
    }

    fn is_exhaustive(self) -> bool {
        !items(self.json, "/attrs").any(|attribute| attribute.to_string().contains("non_exhaustive"))
    }

    fn describe(self, path: &str, render: &dyn Fn(&Value) -> String, facts: &mut Facts) {
        let (kind, inner) = (self.kind(), self.inner());
        let part = |key: &str| inner.get(key).map(render).unwrap_or_default();
        let signature = match kind {
            "struct" | "enum" => part("generics"),
            "module" | "variant" | "macro" | "use" => String::new(),
            "proc_macro" => part("kind"),
            _ => render(inner),
        };
        facts.insert(path.to_owned(), format!("{kind} {signature}"));
        if inner.pointer("/header/is_const") == Some(&Value::Bool(true)) {
            facts.insert(format!("{path} as a const fn"), String::new());
        }
        let members = |pointer: &str| self.children(&format!("/inner/{kind}/{pointer}"));
        let name = |member: Item<'a>| text(member.json, "/name");
        let lists = ["variants", "items", "kind/plain/fields", "kind/struct/fields", "kind/tuple"];
        let all: Vec<Item<'a>> = lists.into_iter().filter(|_| kind != "module").flat_map(members).collect();
        for member in &all {
            member.describe(&format!("{path}::{}", name(*member)), render, facts);
        }
        let shape = inner.get("kind").map(Value::to_string).unwrap_or_default();
        let has_private =
            shape.contains("null") || inner.to_string().contains(r#""has_stripped_fields":true"#);
        let complete = |which: &dyn Fn(&&Item<'a>) -> bool| {
            all.iter()
                .filter(which)
                .map(|member| name(*member))
                .collect::<BTreeSet<_>>()
                .into_iter()
                .collect::<Vec<_>>()
                .join(", ")
        };
        let is_required = |member: &&Item<'a>| match member.kind() {
            "function" => member.inner().get("has_body") == Some(&Value::Bool(false)),
            kind => member
                .inner()
                .get(if kind == "assoc_type" { "type" } else { "value" })
                .is_none_or(Value::is_null),
        };
        let closed = match kind {
            "trait" => Some(("the required items", complete(&is_required))),
            "enum" if self.is_exhaustive() => {
                Some(("all variants", complete(&|_| true) + &part("has_stripped_variants")))
            }
            "struct" | "variant" if self.is_exhaustive() && !has_private => {
                Some(("all fields", complete(&|_| true)))
            }
            _ => None,
        };
        facts.extend(closed.map(|(what, names)| (format!("{what} of {path}"), names)));
        for implementation in members("impls").chain(members("implementations")) {
            implementation.describe_impl(path, render, facts);
        }
    }

    fn describe_impl(self, path: &str, render: &dyn Fn(&Value) -> String, facts: &mut Facts) {
        let inner = self.inner();
        let part = |key: &str| inner.get(key).map(render).unwrap_or_default();
        let (of_trait, on, generics) = (part("trait"), part("for"), part("generics"));
        let is_relied_on =
            part("is_synthetic").is_empty() || AUTO_TRAITS.contains(&text(inner, "/trait/path"));
        if !is_relied_on || !part("blanket_impl").is_empty() || !part("is_negative").is_empty() {
            return;
        }
        let mut members = self.children("/inner/impl/items");
        if of_trait.is_empty() {
            for member in members {
                let path = format!("{path}::{}", text(member.json, "/name"));
                member.describe(&path, render, facts);
                facts.insert(format!("the impl of {path}"), format!("{generics} {on}"));
            }
        } else {
            let types = members.by_ref().filter(|member| member.kind() == "assoc_type");
            let types: BTreeSet<String> =
                types.map(|member| text(member.json, "/name").to_owned() + &render(member.inner())).collect();
            facts.insert(
                format!("impl {of_trait} for {on}"),
                format!("{generics} {}", Vec::from_iter(types).join(", ")),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RELEASED: &str = "
        mod inner { #[derive(Clone)] pub struct Config { pub size: u32 } }
        pub use inner::Config;
        pub struct Node { _id: u8 }
        impl Node { pub fn join(&self, peer: &str, _: Config) {} }
        pub enum Mode { Ram, Disc { synced: bool } }
        #[non_exhaustive] pub enum Error { Lost }
        pub trait Hook { fn run(&self); }";

    fn api(source: &str) -> Crates {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("sample.rs"), source).unwrap();
        let mut rustdoc = std::process::Command::new("rustdoc");
        rustdoc.arg(folder.path().join("sample.rs")).args(["--edition=2024", "--cap-lints=allow"]);
        step::run(as_json(&mut rustdoc, folder.path())).unwrap();
        let document = serde_json::from_slice(&fs::read(folder.path().join("sample.json")).unwrap()).unwrap();
        Crates(BTreeMap::from([("sample".to_owned(), document)]))
    }

    fn differences(old: &Crates, new: &Crates) -> Vec<String> {
        let released = ApiList::parse(&old.list().to_string()).unwrap();
        broken_facts(&released.facts, &new.facts_named_as(&released))
    }

    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn each_kind_of_break_is_found() {
        let released = api(RELEASED);
        for (then, now, expected) in [
            ("fn join", "fn enter", "removed: sample::Node::join"),
            ("peer: &str", "peer: String", "changed: sample::Node::join"),
            ("Ram,", "Ram, Tape,", "changed: all variants of sample::Mode"),
            ("synced: bool", "synced: bool, more: u8", "changed: all fields of sample::Mode::Disc"),
            ("size: u32", "size: u32, pub more: u8", "changed: all fields of sample::Config"),
            ("size: u32", "size: u32, more: u8", "removed: all fields of sample::Config"),
            ("size: u32", "size: u64", "changed: sample::Config::size"),
            ("pub enum Mode", "#[non_exhaustive] pub enum Mode", "removed: all variants of sample::Mode"),
            ("#[derive(Clone)]", "", "removed: impl core::Clone for sample::Config"),
            ("_id: u8", "_id: std::rc::Rc<u8>", "removed: impl core::Send for sample::Node"),
            (
                "fn run(&self);",
                "fn run(&self); fn stop(&self);",
                "changed: the required items of sample::Hook",
            ),
        ] {
            let broken = differences(&released, &api(&RELEASED.replace(then, now)));
            assert!(broken.iter().any(|line| line.starts_with(expected)), "{now}: {broken:#?}");
        }
    }

    #[test]
    fn a_type_may_leave_a_hidden_module_but_not_become_another_type() {
        let hidden = "#[doc(hidden)] pub mod a { pub mod b { pub struct X; pub struct Y; } }
            #[doc(inline)] pub use a::b; pub fn get() -> b::X { todo!() }";
        let shown = "pub mod b { pub struct X; pub struct Y; } pub fn get() -> b::X { todo!() }";
        assert_eq!(differences(&api(hidden), &api(shown)), [""; 0]);
        assert_eq!(differences(&api(hidden), &api(&shown.replace("-> b::X", "-> b::Y"))).len(), 1);
    }

    #[test]
    fn additions_and_moved_files_are_no_break() {
        let changes = [
            ("inner", "elsewhere"),
            ("peer:", "address:"),
            ("_id: u8", "_id: u8, _more: u8"),
            ("Lost", "Lost, Late"),
            ("fn run(&self);", "fn run(&self); fn stop(&self) {}"),
            ("pub struct Node", "pub mod a { pub use super::Config; } pub struct Node"),
            ("impl Node {", "impl Node { pub fn leave(&self) {}"),
        ];
        let later = changes.iter().fold(RELEASED.to_owned(), |source, (then, now)| source.replace(then, now));
        assert_eq!(differences(&api(RELEASED), &api(&later)), [""; 0]);
    }
}
