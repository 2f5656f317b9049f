//! The hashes of passwords: argon2, which this broker writes, and the two kinds in the files of mosquitto.

use std::num::NonZeroU32;

use argon2::Argon2;
use argon2::password_hash::phc::PasswordHash;
use argon2::password_hash::{PasswordHasher, PasswordVerifier};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::{digest, pbkdf2};
use subtle::ConstantTimeEq;

pub(super) enum Hash {
    Argon2(Box<PasswordHash>),
    /// `$6$SALT$HASH`, from mosquitto 1: SHA-512 of the password and the salt.
    Sha512 {
        salt: Vec<u8>,
        hash: Vec<u8>,
    },
    /// `$7$ITERATIONS$SALT$HASH`, from mosquitto 2: PBKDF2 with HMAC-SHA-512.
    Pbkdf2 {
        iterations: NonZeroU32,
        salt: Vec<u8>,
        hash: Vec<u8>,
    },
}

impl Hash {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let bytes = |text: &str| STANDARD.decode(text).ok();
        let digest = |text: &str| bytes(text).filter(|hash| hash.len() == digest::SHA512_OUTPUT_LEN);
        match *text.split('$').collect::<Vec<_>>() {
            ["", "6", salt, hash] => Some(Self::Sha512 { salt: bytes(salt)?, hash: digest(hash)? }),
            ["", "7", iterations, salt, hash] => Some(Self::Pbkdf2 {
                iterations: iterations.parse().ok()?,
                salt: bytes(salt)?,
                hash: digest(hash)?,
            }),
            _ if text.starts_with("$argon2") => PasswordHash::new(text).ok().map(Box::new).map(Self::Argon2),
            _ => None,
        }
    }

    pub(super) fn is_of(&self, password: &[u8]) -> bool {
        match self {
            Self::Argon2(hash) => Argon2::default().verify_password(password, &**hash).is_ok(),
            Self::Sha512 { salt, hash } => {
                digest::digest(&digest::SHA512, &[password, salt].concat()).as_ref().ct_eq(hash).into()
            }
            Self::Pbkdf2 { iterations, salt, hash } => {
                pbkdf2::verify(pbkdf2::PBKDF2_HMAC_SHA512, *iterations, salt, password, hash).is_ok()
            }
        }
    }
}

pub(crate) fn hash(password: &[u8]) -> Result<String, String> {
    let hash = Argon2::default()
        .hash_password(password)
        .map_err(|error| format!("the password cannot be hashed: {error}"))?;
    Ok(hash.to_string())
}
