//! A fixture of a release never changes and is never deleted: it proves that the bytes which that release wrote can
//! still be read. `releases.toml` lists the releases, and the archives of their data that were added after them.

use std::path::Path;

use super::Finding;
use crate::releases::list::{self, Release};
use crate::step::git;

const FOLDER: &str = "tests/fixtures/";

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
        changed.extend(names.split_terminator('\0').map(str::to_owned));
    }
    Ok(changed)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn fixtures_of_a_release_may_only_be_added() {
        let root = tempfile::tempdir().unwrap();
        let run =
            |line: &str| git(root.path(), &line.split(' ').collect::<Vec<_>>()).unwrap().trim().to_owned();
        let paths =
            || findings(root.path()).unwrap().into_iter().map(|finding| finding.path).collect::<Vec<_>>();
        let folder = root.path().join(FOLDER);
        fs::create_dir_all(&folder).unwrap();
        for name in ["changed", "deleted", "kept", "../other"] {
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
        fs::remove_file(folder.join("deleted")).unwrap();
        assert_eq!(paths(), ["archive", "changed", "deleted"].map(|name| format!("{FOLDER}{name}")));
    }
}
