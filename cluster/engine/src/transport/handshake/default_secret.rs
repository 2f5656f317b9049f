//! The secret of a node or a client that was given none. The programs of one user share it, as they share Erlang's cookie.

use std::fs::{self, File, Metadata};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};

use tabularaft_store::os::system::create_private_dir;

use super::secret::Secret;
use crate::base::{logging, system};

/// Persistent: the name of the file in the home directory, or in the user's folder below the temporary directory.
const FILE_NAME: &str = ".tabularaft.secret";

/// Blocks at the first call, which may create the file.
pub(super) fn of_this_user() -> Arc<Secret> {
    static SECRET: LazyLock<Arc<Secret>> =
        LazyLock::new(|| Arc::new(find(std::env::home_dir().as_deref(), &std::env::temp_dir())));
    Arc::clone(&SECRET)
}

fn find(home: Option<&Path>, temporary: &Path) -> Secret {
    let fresh = Secret::generate().expect("the operating system has random numbers");
    let at_home =
        home.ok_or_else(|| io::Error::other("there is none")).and_then(|home| shared_in(home, &fresh));
    let shared = at_home.or_else(|at_home| {
        let elsewhere = private_folder(temporary).and_then(|folder| shared_in(&folder, &fresh));
        elsewhere.inspect_err(|elsewhere| {
            logging::warn!(%at_home, %elsewhere, "there is no place for the default secret, so only this process can connect");
        })
    });
    shared.unwrap_or(fresh)
}

/// The secret in this folder, which gets the `fresh` secret if it has none.
fn shared_in(folder: &Path, fresh: &Secret) -> io::Result<Secret> {
    let path = folder.join(FILE_NAME);
    if !path.try_exists()? {
        // Under `sudo`, the home may be that of another user.
        require(system::is_own(&fs::metadata(folder)?), folder)?;
        create(&path, fresh)?;
    }

    let file = File::open(&path)?;
    require(is_private(&file.metadata()?), &path)?;
    Secret::read(&path, file).map_err(io::Error::other)
}

/// Of several first starts, one link succeeds, and no start reads a file that is half written.
fn create(path: &Path, fresh: &Secret) -> io::Result<()> {
    let unfinished = path.with_extension(fresh.fingerprint());
    let linked =
        fresh.save_new(&unfinished).map_err(io::Error::other).and_then(|()| fs::hard_link(&unfinished, path));
    // Without a file there is nothing to remove.
    let _ = fs::remove_file(&unfinished);
    if path.try_exists()? { Ok(()) } else { linked }
}

/// Another user may have made the folder first, or a link of its name.
fn private_folder(temporary: &Path) -> io::Result<PathBuf> {
    let folder = temporary.join(format!("tabularaft-{}", system::user_id()));
    create_private_dir(&folder)?;
    let found = fs::symlink_metadata(&folder)?;
    require(found.is_dir() && is_private(&found), &folder)?;
    Ok(folder)
}

fn is_private(metadata: &Metadata) -> bool {
    system::is_own(metadata) && system::mode_of(metadata).is_none_or(|mode| mode & 0o077 == 0)
}

fn require(is_private: bool, path: &Path) -> io::Result<()> {
    is_private
        .then_some(())
        .ok_or_else(|| io::Error::other(format!("{} is not private to this user", path.display())))
}

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn simultaneous_first_starts_get_one_secret_and_leave_one_private_file() {
        let (home, temporary) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());

        let found: Vec<_> = std::thread::scope(|scope| {
            let starts: Vec<_> =
                (0..20).map(|_| scope.spawn(|| find(Some(home.path()), temporary.path()))).collect();
            starts.into_iter().map(|start| start.join().unwrap()).collect()
        });

        assert!(found.iter().all(|secret| *secret == Secret::load(home.path().join(FILE_NAME)).unwrap()));
        assert_eq!(fs::read_dir(home.path()).unwrap().count(), 1);
        assert_eq!(fs::read_dir(temporary.path()).unwrap().count(), 0);
    }

    #[test]
    fn a_file_or_a_folder_that_others_can_read_is_not_used() {
        let (home, temporary) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let again = || find(Some(home.path()), temporary.path());
        let expose = |path: &Path| fs::set_permissions(path, fs::Permissions::from_mode(0o750)).unwrap();
        let at_home = again();

        expose(&home.path().join(FILE_NAME));
        let elsewhere = again();
        assert!(elsewhere != at_home && elsewhere == again() && elsewhere == find(None, temporary.path()));

        expose(&private_folder(temporary.path()).unwrap());
        assert!(again() != elsewhere && again() != again());
    }
}
