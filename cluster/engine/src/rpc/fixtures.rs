//! Compares messages with their golden fixtures.
#![cfg_attr(
    not(test),
    expect(clippy::unwrap_used, clippy::indexing_slicing, reason = "only tests call this")
)]

use std::collections::BTreeSet;
use std::{env, fs};

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Checks the files of the folder whose names begin with `name`, and that each variant of `T` is in one of them.
///
/// Each line of a fixture is a message in JSON, a space, and its bytes in hexadecimal.
pub fn check_fixtures<T: Serialize + DeserializeOwned>(folder: &str, name: &str) {
    let files =
        fs::read_dir(format!("{}/../../tests/fixtures/{folder}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    let mut tags = BTreeSet::new();
    for file in files.map(Result::unwrap).filter(|file| file.file_name().to_string_lossy().starts_with(name))
    {
        let (fixture, mut encoded) = (fs::read_to_string(file.path()).unwrap(), String::new());
        for json in fixture.lines().map(|line| line.rsplit_once(' ').map_or(line, |(json, _)| json)) {
            let bytes = postcard::to_stdvec(&serde_json::from_str::<T>(json).expect(json)).unwrap();
            assert_eq!(serde_json::to_string(&postcard::from_bytes::<T>(&bytes).unwrap()).unwrap(), json);
            let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
            encoded += &format!("{json} {hex}\n");
            tags.insert(bytes[0]);
        }
        match env::var_os("TABULARAFT_WRITE_FIXTURES") {
            Some(_) => fs::write(file.path(), encoded).unwrap(),
            None => encoded.lines().zip(fixture.lines()).for_each(|(now, then)| assert_eq!(now, then)),
        }
    }
    for tag in (0..128).filter(|tag| !tags.contains(tag)) {
        let is_unknown = matches!(postcard::from_bytes::<T>(&[tag]), Err(postcard::Error::SerdeDeCustom));
        assert!(is_unknown, "variant {tag} has no line in the fixtures of {name}");
    }
}
