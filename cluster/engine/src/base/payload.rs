//! The encoding of the application's arguments and replies, for services and registered functions: CBOR, which has the names of
//! fields and variants. So a changed type follows serde's rules or fails; see decision 0059.

mod probe;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// The reader needs room for the longest text or byte string that a type borrows.
const STACK_SCRATCH_BYTES: usize = 512;

/// Fails for a value that would not arrive as it is.
pub fn encode(value: &(impl Serialize + ?Sized)) -> Result<Vec<u8>, String> {
    probe::check(value)?;
    let mut bytes = Vec::with_capacity(128);
    ciborium::into_writer(value, &mut bytes).map_err(|error| error.to_string())?;
    Ok(bytes)
}

pub fn decode<T: DeserializeOwned>(mut bytes: &[u8]) -> Result<T, String> {
    let mut on_stack = [0; STACK_SCRATCH_BYTES];
    let mut on_heap;
    let scratch: &mut [u8] = if bytes.len() <= STACK_SCRATCH_BYTES {
        &mut on_stack
    } else {
        on_heap = vec![0; bytes.len()];
        &mut on_heap
    };
    let value = ciborium::de::from_reader_with_buffer(&mut bytes, scratch).map_err(unreadable)?;
    // A reader of a tuple stops after its own items.
    if bytes.is_empty() { Ok(value) } else { Err("it is of another type, with more items".to_owned()) }
}

fn unreadable(error: ciborium::de::Error<std::io::Error>) -> String {
    match error {
        ciborium::de::Error::Semantic(_, why) => format!("it is of another type ({why})"),
        _ => "it is of another type".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::fmt::Debug;

    use serde::Deserialize;

    use super::*;

    fn read_as<T: DeserializeOwned>(value: &impl Serialize) -> Result<T, String> {
        decode(&encode(value)?)
    }

    #[track_caller]
    fn arrives<T: Serialize + DeserializeOwned + Debug>(value: T) {
        assert_eq!(format!("{:?}", read_as::<T>(&value)), format!("{:?}", Ok::<_, String>(value)));
    }

    #[derive(Serialize, Deserialize, Debug, PartialEq)]
    enum Old {
        Granted,
        Denied { code: u8 },
    }

    #[derive(Serialize, Deserialize, Debug, PartialEq)]
    enum New {
        Pending,
        Denied {
            #[serde(default, skip_serializing_if = "Option::is_none")]
            hint: Option<u8>,
            code: u8,
        },
        Granted,
    }

    #[derive(Serialize, Deserialize, Debug)]
    enum Chain {
        End,
        Link { next: Box<Chain> },
    }

    #[test]
    fn values_arrive_as_they_were_sent() {
        arrives((f64::NAN, f32::NEG_INFINITY, -0.0_f64, 0.1_f32));
        arrives((u128::MAX, i128::MIN, i64::MIN, 'ü', ()));
        arrives(BTreeMap::from([((1, "a".to_owned()), Some(Some(2)))]));
        arrives((
            vec![0_u8, 255],
            bytes::Bytes::from(vec![7; 100_000]),
            std::net::IpAddr::from([1, 2, 3, 4]),
        ));
        arrives((std::path::PathBuf::from("a".repeat(10_000)), std::ffi::CString::from(c"a")));
        arrives(serde_json::json!({"a": [null, 1.5, {"b": -1}]}));
        arrives(vec![Ok(()), Err(New::Denied { hint: None, code: 1 })]);
    }

    #[test]
    fn what_would_not_arrive_fails_before_it_is_sent() {
        for why in
            [encode(&Some(None::<u8>)), encode(&vec![(1, Some(()))]), encode(&Some(serde_json::Value::Null))]
        {
            assert!(why.unwrap_err().contains("would arrive as `None`"));
        }

        let chain = |links| (0..links).fold(Chain::End, |next, _| Chain::Link { next: Box::new(next) });
        arrives(chain(120));
        for links in 120..300 {
            assert!(encode(&chain(links)).is_err() || read_as::<Chain>(&chain(links)).is_ok(), "{links}");
        }
    }

    #[test]
    fn a_changed_type_follows_the_names_or_fails() {
        assert_eq!(read_as(&New::Granted), Ok(Old::Granted));
        assert_eq!(read_as(&New::Denied { hint: Some(1), code: 2 }), Ok(Old::Denied { code: 2 }));
        assert_eq!(read_as(&Old::Denied { code: 2 }), Ok(New::Denied { hint: None, code: 2 }));
        assert!(read_as::<Old>(&New::Pending).unwrap_err().contains("Pending"));

        assert!(read_as::<Old>(&0_u8).is_err() && read_as::<u128>(&-1_i128).is_err());
        assert!(read_as::<(u8, u8)>(&(1, 2, 3)).is_err());
        assert!(read_as::<Vec<(u8, u8)>>(&vec![(1, 2, (3, 4)), (5, 6, (7, 8))]).is_err());
    }
}
