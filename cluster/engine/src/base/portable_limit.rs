//! The sent form of a limit that is a `usize` in memory, for `#[serde(with = "portable_limit")]`.
//!
//! Wire format: a `u64`, in which `u64::MAX` means "no limit" on every machine. A machine reads a limit beyond its own
//! width as `usize::MAX`. Lengths and counts need no such form, because serde sends each `usize` as a `u64`.

use serde::{Deserialize, Deserializer, Serializer};

/// The limit as it is sent, and as it applies to a count of records.
pub fn widen(limit: usize) -> u64 {
    if limit == usize::MAX { u64::MAX } else { limit as u64 }
}

fn narrow(limit: u64) -> usize {
    usize::try_from(limit).unwrap_or(usize::MAX)
}

pub fn serialize<S: Serializer>(limit: &usize, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_u64(widen(*limit))
}

pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<usize, D::Error> {
    u64::deserialize(deserializer).map(narrow)
}

#[cfg(test)]
mod tests {
    use serde::{Deserialize, Serialize};

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct SentLimit(#[serde(with = "super")] usize);

    #[test]
    fn each_machine_sends_and_reads_the_bytes_of_a_64_bit_machine() {
        for (limit, wide) in [(0, 0), (300, 300), (usize::MAX, u64::MAX)] {
            let sent = SentLimit(limit);
            let bytes = postcard::to_stdvec(&wide).unwrap();

            assert_eq!(postcard::to_stdvec(&sent).unwrap(), bytes);
            assert_eq!(postcard::from_bytes(&bytes), Ok(sent));
        }
    }

    #[test]
    fn a_limit_beyond_32_bits_is_neither_refused_nor_cut_to_its_low_bits() {
        let bytes = postcard::to_stdvec(&(1_u64 << 32)).unwrap();
        let SentLimit(limit) = postcard::from_bytes(&bytes).unwrap();
        assert!(limit >= 0xffff_ffff);
    }
}
