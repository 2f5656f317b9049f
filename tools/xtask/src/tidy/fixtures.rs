//! A fixture of a release never changes: it proves that the bytes which that release wrote can still be read.
//! Fixtures of stored data stay for ever. Those of the wire go with their protocol version, as a whole folder.
//!
//! `releases.toml` lists the releases, and the archives and lists that were added after them.

use std::path::Path;

use super::Finding;
use crate::releases::list::{self, Release};
use crate::step::git;

const FOLDER: &str = "tests/fixtures/";
/// How the folders with the messages of a protocol begin.
const WIRE: [&str; 5] = ["admin-v", "raft-v", "remote-v", "rpc-v", "texts-v"];

pub(super) fn findings(root: &Path) -> Result<Vec<Finding>, String> {
    let mut findings = Vec::new();
    for release in list::read(root)? {
        let message =
            format!("is a fixture of release {}: restore it, and add one for the new format", release.name());
        findings.extend(changed(root, &release)?.iter().map(|path| Finding::new(path, None, &message)));
    }
    Ok(findings)
}

fn changed(root: &Path, release: &Release) -> Result<Vec<String>, String> {
    let is_changed = |(path, hash): &&(String, String)| {
        git(root, &["hash-object", path]).ok().as_deref().map(str::trim) != Some(hash)
    };
    let mut changed: Vec<String> =
        release.stored.iter().filter(is_changed).map(|(path, _)| path.clone()).collect();
    // The layout of a release that needs a migration is not read by the libraries, so they keep no fixtures of it.
    if !release.needs_migration {
        let diff =
            ["diff", "-z", "--name-only", "--no-renames", "--diff-filter=DMT", &release.commit, "--", FOLDER];
        let names = git(root, &diff)
            .map_err(|why| format!("{why}; a shallow clone needs `git fetch --unshallow`"))?;
        changed.extend(names.split_terminator('\0').filter(|path| must_stay(root, path)).map(str::to_owned));
    }
    Ok(changed)
}

fn must_stay(root: &Path, path: &str) -> bool {
    let folder = path.trim_start_matches(FOLDER).split('/').next().unwrap_or_default();
    if folder == "releases" {
        // The other files are programs, and lists that only the next release is compared with.
        return path.ends_with(".tar.gz");
    }
    !WIRE.iter().any(|wire| folder.starts_with(wire)) || root.join(FOLDER).join(folder).is_dir()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn fixtures_of_a_release_may_only_be_added_or_go_with_their_protocol() {
        let root = tempfile::tempdir().unwrap();
        let run =
            |line: &str| git(root.path(), &line.split(' ').collect::<Vec<_>>()).unwrap().trim().to_owned();
        let paths =
            || findings(root.path()).unwrap().into_iter().map(|finding| finding.path).collect::<Vec<_>>();
        let folder = root.path().join(FOLDER);
        let in_folders =
            ["log-v1/a", "raft-v1/a", "raft-v1/b", "releases/a.tar.gz", "releases/a.txt", "rpc-v1/a"];
        for name in ["changed", "deleted", "kept", "../other"].into_iter().chain(in_folders) {
            fs::create_dir_all(folder.join(name).parent().unwrap()).unwrap();
            fs::write(folder.join(name), b"\0old").unwrap();
        }
        run("init");
        run("add --all");
        run("-c user.name=test -c user.email=test@example.org commit --no-gpg-sign -m first");
        fs::write(folder.join("archive"), b"\0old").unwrap();
        let (commit, hash) = (run("rev-parse HEAD"), run("hash-object tests/fixtures/archive"));
        let release = format!(
            "[[release]]\ncommit = '{commit}'\nversion = '1'\nstored.'tests/fixtures/archive' = '{hash}'"
        );
        fs::write(root.path().join(list::FILE), release).unwrap();
        assert_eq!(paths(), [""; 0]);

        for name in ["archive", "changed", "added", "../other"] {
            fs::write(folder.join(name), b"\0new").unwrap();
        }
        for name in ["deleted", "raft-v1/a"] {
            fs::remove_file(folder.join(name)).unwrap();
        }
        for name in ["log-v1", "releases", "rpc-v1"] {
            fs::remove_dir_all(folder.join(name)).unwrap();
        }
        let refused = ["archive", "changed", "deleted", "log-v1/a", "raft-v1/a", "releases/a.tar.gz"];
        assert_eq!(paths(), refused.map(|name| format!("{FOLDER}{name}")));
    }
}
