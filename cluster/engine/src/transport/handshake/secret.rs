//! The secret that all nodes of a cluster share.

use std::fmt;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rand::TryRng;
use rand::rngs::SysRng;
use tabularaft_discovery::text_file;
use tabularaft_store::os::system::private_file;
use thiserror::Error;
use zeroize::{Zeroize, Zeroizing};

use super::default_secret;
use crate::base::text::hex;
use crate::base::{logging, simulation, system};

/// The size of a secret in bytes.
const SECRET_BYTES: usize = 32;

/// What a secret file starts with. Persistent: never change; another format gets another prefix.
const PREFIX: &str = "tabularaft-secret-v1:";

/// More than a secret file has, and little enough to read whatever is in its place.
const FILE_BYTES_MAX: u64 = 1024;

/// The secret of a cluster: a program that has it may read and write everything.
///
/// During a rotation it also holds the former secret, on a second line of its file. Both are accepted then, and both are
/// tried. The bytes are wiped from memory when the value is dropped, and never shown.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret {
    bytes: [u8; SECRET_BYTES],
    former: Option<Box<Secret>>,
}

/// The secret that one side of connections has at present: a given secret, or else the default secret of the user. Clones share it.
#[derive(Clone, Default)]
pub struct SharedSecret(Arc<ArcSwapOption<Secret>>);

impl SharedSecret {
    pub fn new(secret: Option<Secret>) -> Self {
        Self(Arc::new(ArcSwapOption::from_pointee(secret)))
    }

    /// The first use of the default secret blocks, because it reads or creates a file.
    pub fn get(&self) -> Arc<Secret> {
        self.0.load_full().unwrap_or_else(|| match simulation::is_running() {
            // A simulated run depends on no file of its machine.
            true => Arc::new(Secret { bytes: [1; SECRET_BYTES], former: None }),
            false => default_secret::of_this_user(),
        })
    }

    /// The default secret works on loopback only.
    pub fn is_default(&self) -> bool {
        self.0.load().is_none()
    }

    pub fn set(&self, secret: Secret) {
        self.0.store(Some(Arc::new(secret)));
    }

    /// See [`Secret::fingerprints`].
    pub fn fingerprints(&self) -> Vec<String> {
        self.get().fingerprints()
    }

    /// A keyed hash of `purpose` for each secret, the oldest first: all nodes have that one until a rotation ends.
    pub fn derived_keys(&self, purpose: &str) -> Vec<[u8; 32]> {
        self.get().each().rev().map(|one| derived_key(&one.bytes, purpose)).collect()
    }
}

/// Why a secret could not be read or written.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum SecretError {
    /// The file cannot be read.
    #[error("cannot read the secret file {path}: {error}")]
    Read {
        /// The file.
        path: PathBuf,
        /// What the operating system says.
        error: io::Error,
    },
    /// The file cannot be written.
    #[error("cannot write the secret file {path}: {error}")]
    Write {
        /// The file.
        path: PathBuf,
        /// What the operating system says.
        error: io::Error,
    },
    /// There is a file already, and other nodes may depend on what is in it.
    #[error("{path} exists already and is not overwritten; choose another path, or move it away")]
    Exists {
        /// The file.
        path: PathBuf,
    },
    /// Users outside the group of the file can read it, or others than its owner can write it.
    #[error("the secret file {path} is open to other users (mode {mode:03o}); run `chmod 600 {path}`")]
    Exposed {
        /// The file.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// The file holds something else.
    #[error("{path} is not a secret file: {what}; make one with `store-admin secret new`")]
    Format {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        what: String,
    },
    /// The operating system has no random numbers.
    #[error("cannot get random numbers from the operating system: {0}")]
    Random(String),
    /// The text is something else.
    #[error("this is not a secret: {0}; make one with `store-admin secret new`")]
    Text(String),
}

impl Secret {
    /// Makes a new secret from the operating system's random numbers.
    ///
    /// # Errors
    ///
    /// [`SecretError::Random`] when there are none.
    pub fn generate() -> Result<Self, SecretError> {
        let mut bytes = [0; SECRET_BYTES];
        SysRng.try_fill_bytes(&mut bytes).map_err(|error| SecretError::Random(error.to_string()))?;
        Ok(Self { bytes, former: None })
    }

    /// A new secret, with this one as its former secret. `None` if a rotation has begun already.
    ///
    /// # Errors
    ///
    /// As [`Secret::generate`].
    pub fn begin_rotation(&self) -> Result<Option<Self>, SecretError> {
        let mut next = Self::generate()?;
        next.former = Some(Box::new(self.clone()));
        Ok(self.former.is_none().then_some(next))
    }

    /// This secret without its former one. `None` if it has none.
    pub fn end_rotation(&self) -> Option<Self> {
        self.former.is_some().then(|| Self { bytes: self.bytes, former: None })
    }

    /// Twelve hexadecimal digits for this secret, and for its former one. They identify a secret, and reveal nothing of it.
    pub fn fingerprints(&self) -> Vec<String> {
        self.each().map(Self::fingerprint).collect()
    }

    /// Reads the secret from a file made by [`Self::save_new`].
    ///
    /// # Errors
    ///
    /// The file cannot be read, is open to other users, or holds something else.
    pub fn load(path: impl AsRef<Path>) -> Result<Self, SecretError> {
        let path = path.as_ref();
        let file = File::open(path).map_err(|error| SecretError::Read { path: path.to_owned(), error })?;
        check_private(path, &file)?;
        Self::read(path, file)
    }

    pub(super) fn read(path: &Path, file: File) -> Result<Self, SecretError> {
        let unreadable = |error| SecretError::Read { path: path.to_owned(), error };
        let mut bytes = Zeroizing::new(Vec::with_capacity(2 * FILE_BYTES_MAX as usize));
        file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(unreadable)?;
        let text = text_file::read(bytes.as_slice(), FILE_BYTES_MAX).map_err(|error| error.to_string());
        let secret = text.and_then(|text| Self::parse(&Zeroizing::new(text)));
        secret.map_err(|what| SecretError::Format { path: path.to_owned(), what })
    }

    /// Writes the secret to a new file that only its owner may read.
    ///
    /// # Durability
    ///
    /// The file's content is on the disk when this returns.
    ///
    /// # Errors
    ///
    /// The file exists already or cannot be written.
    pub fn save_new(&self, path: impl AsRef<Path>) -> Result<(), SecretError> {
        let path = path.as_ref();
        let written = private_file().create_new(true).open(path).and_then(|mut file| {
            for one in self.each() {
                let line =
                    Zeroizing::new(format!("{PREFIX}{}\n", *Zeroizing::new(STANDARD.encode(one.bytes))));
                file.write_all(line.as_bytes())?;
            }
            file.sync_all()
        });
        written.map_err(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => SecretError::Exists { path: path.to_owned() },
            _ => SecretError::Write { path: path.to_owned(), error },
        })
    }

    fn parse(text: &str) -> Result<Self, String> {
        let mut lines = text.split_whitespace();
        let mut secret = Self::parse_line(lines.next().unwrap_or_default())?;
        let former = lines.next().map(Self::parse_line).transpose();
        secret.former =
            former.map_err(|what| format!("in the text after the first secret, {what}"))?.map(Box::new);
        match lines.next() {
            None => Ok(secret),
            Some(_) => Err("it has text after a second secret".to_owned()),
        }
    }

    fn parse_line(line: &str) -> Result<Self, String> {
        let encoded =
            line.strip_prefix(PREFIX).ok_or_else(|| format!("it does not start with `{PREFIX}`"))?;
        let decoded = Zeroizing::new(
            STANDARD.decode(encoded).map_err(|_| "what follows the prefix is not base64".to_owned())?,
        );
        let bytes = <[u8; SECRET_BYTES]>::try_from(decoded.as_slice())
            .map_err(|_| format!("it holds {} bytes, a secret has {SECRET_BYTES}", decoded.len()))?;
        Ok(Self { bytes, former: None })
    }

    /// This secret, and then its former one.
    pub(crate) fn each(&self) -> impl DoubleEndedIterator<Item = &Self> {
        std::iter::once(self).chain(self.former.as_deref())
    }

    pub(super) fn fingerprint(&self) -> String {
        hex(&derived_key(&self.bytes, "fingerprint")[..6])
    }

    /// The bytes, for the handshake.
    #[doc(hidden)]
    pub fn bytes(&self) -> &[u8; SECRET_BYTES] {
        &self.bytes
    }
}

/// Reads the content of a secret file, for a secret that comes from the environment or a vault.
impl std::str::FromStr for Secret {
    type Err = SecretError;

    fn from_str(text: &str) -> Result<Self, SecretError> {
        Self::parse(text).map_err(SecretError::Text)
    }
}

/// A keyed hash of `purpose`, which reveals nothing of the key.
fn derived_key(key: &[u8; SECRET_BYTES], purpose: &str) -> [u8; 32] {
    use blake2::digest::{KeyInit as _, Mac as _};
    blake2::Blake2sMac256::new(key.into()).chain_update(purpose).finalize().into_bytes().into()
}

impl Drop for Secret {
    fn drop(&mut self) {
        self.bytes.zeroize();
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(hidden)")
    }
}

/// Checks the opened file, not the path, so that the file cannot be replaced in between.
fn check_private(path: &Path, file: &File) -> Result<(), SecretError> {
    let metadata = file.metadata().map_err(|error| SecretError::Read { path: path.to_owned(), error })?;
    let Some(mode) = system::mode_of(&metadata) else {
        logging::warn!(file = %path.display(), "on this system nothing checks who may read the secret");
        return Ok(());
    };
    // Kubernetes lets a pod that is not root read a Secret through the group of the file.
    if mode & 0o027 == 0 { Ok(()) } else { Err(SecretError::Exposed { path: path.to_owned(), mode }) }
}
