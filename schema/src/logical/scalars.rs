//! Times, durations, addresses and UUIDs: their stored bytes, which sort as the values do, and their text.
//!
//! Persistent: add, never change or reuse.

use core::net::{IpAddr, SocketAddr, SocketAddrV6};
use std::time::Duration;

use chrono::{DateTime, NaiveDate, SecondsFormat, Utc};

use super::logical_type::LogicalType;

/// The last second of the year 9999, and the first of the year 0: RFC 3339 has no others.
const SECONDS_MAX: i64 = 253_402_300_799;
const SECONDS_MIN: i64 = -62_167_219_200;
const NANOS_PER_SECOND: u32 = 1_000_000_000;
/// Times that a condition may name, and no record can hold. As text they sort before and after each date too.
pub(crate) const BEFORE_ALL_TIMES: &str = "-infinity";
pub(crate) const AFTER_ALL_TIMES: &str = "infinity";

/// Seconds in eight bytes and nanoseconds in four, big-endian.
pub(crate) fn duration_bytes(seconds: u64, nanos: u32) -> Vec<u8> {
    [&seconds.to_be_bytes()[..], &nanos.to_be_bytes()].concat()
}

/// As a duration since 1970, with the sign bit of the seconds flipped.
pub(crate) fn time_bytes(seconds: i64, nanos: u32) -> Vec<u8> {
    duration_bytes((seconds ^ i64::MIN).cast_unsigned(), nanos)
}

pub(crate) fn duration(bytes: &[u8]) -> Option<Duration> {
    let (seconds, nanos) = bytes.split_first_chunk()?;
    let nanos = u32::from_be_bytes(nanos.try_into().ok()?);
    (nanos < NANOS_PER_SECOND).then(|| Duration::new(u64::from_be_bytes(*seconds), nanos))
}

pub(crate) fn time(bytes: &[u8]) -> Option<DateTime<Utc>> {
    let stored = duration(bytes)?;
    let seconds = stored.as_secs().cast_signed() ^ i64::MIN;
    DateTime::from_timestamp(seconds, stored.subsec_nanos())
        .filter(|_| (SECONDS_MIN..=SECONDS_MAX).contains(&seconds))
}

/// Whether it is the one text of a day. Other years have a sign, and would not sort as text.
pub(crate) fn is_date(text: &str) -> bool {
    text.len() == "2026-03-01".len() && text.parse::<NaiveDate>().is_ok_and(|date| date.to_string() == text)
}

/// The byte 4 or 6, and the octets.
pub(crate) fn ip_bytes(ip: IpAddr) -> Vec<u8> {
    match ip {
        IpAddr::V4(ip) => [&[4][..], &ip.octets()].concat(),
        IpAddr::V6(ip) => [&[6][..], &ip.octets()].concat(),
    }
}

/// The address, the port, and the scope of an IPv6 address.
pub(crate) fn socket_bytes(address: SocketAddr) -> Vec<u8> {
    let mut bytes = ip_bytes(address.ip());
    bytes.extend(address.port().to_be_bytes());
    if let SocketAddr::V6(address) = address {
        bytes.extend(address.scope_id().to_be_bytes());
    }
    bytes
}

/// The address at the start of the bytes, and what follows it.
fn ip(bytes: &[u8]) -> Option<(IpAddr, &[u8])> {
    match bytes.split_first()? {
        (4, rest) => rest.split_first_chunk::<4>().map(|(octets, rest)| ((*octets).into(), rest)),
        (6, rest) => rest.split_first_chunk::<16>().map(|(octets, rest)| ((*octets).into(), rest)),
        _ => None,
    }
}

fn socket(bytes: &[u8]) -> Option<SocketAddr> {
    let (ip, rest) = ip(bytes)?;
    let (port, scope) = rest.split_first_chunk()?;
    let port = u16::from_be_bytes(*port);
    match ip {
        IpAddr::V4(_) => scope.is_empty().then(|| SocketAddr::new(ip, port)),
        IpAddr::V6(ip) => {
            Some(SocketAddrV6::new(ip, port, 0, u32::from_be_bytes(scope.try_into().ok()?)).into())
        }
    }
}

/// A duration as `humantime` reads it, such as `500ms`, `0.25s` or `1h30m`.
#[must_use]
pub fn parse_duration(text: &str) -> Option<Duration> {
    let term = |term: &[u8]| {
        let term = std::str::from_utf8(term).ok()?;
        // `humantime` refuses more milliseconds than 64 bits of nanoseconds hold.
        let ms = term.strip_suffix("ms").and_then(|number| number.parse().ok());
        ms.map(Duration::from_millis).or_else(|| humantime::parse_duration(term).ok())
    };
    // The terms are added here, because `humantime` panics at a sum of exactly 2^64 seconds.
    let continues = |left: &u8, right: &u8| !right.is_ascii_digit() || matches!(left, b'0'..=b'9' | b'.');
    let mut terms = text.trim().as_bytes().chunk_by(continues).map(term);
    let first = terms.next()??;
    terms.try_fold(first, |sum, term| sum.checked_add(term?))
}

impl LogicalType {
    /// Whether the values are stored as bytes of this module, and written as text.
    pub(crate) const fn is_scalar(&self) -> bool {
        matches!(self, Self::Uuid | Self::Timestamp | Self::SystemTime | Self::Duration) || self.is_address()
    }

    pub(crate) fn is_time(&self) -> bool {
        matches!(self.required(), Self::Timestamp | Self::SystemTime)
    }

    pub(crate) const fn is_address(&self) -> bool {
        matches!(self, Self::Ip | Self::Ipv4 | Self::Ipv6 | Self::SocketAddr)
    }

    /// Whether the bytes are a value of this type.
    pub(crate) fn holds_scalar(&self, bytes: &[u8]) -> bool {
        match (self, ip(bytes)) {
            (Self::Uuid, _) => bytes.len() == 16,
            (Self::Timestamp, _) => time(bytes).is_some(),
            (Self::SystemTime, _) => time(bytes).is_some_and(|time| time.timestamp() >= 0),
            (Self::Duration, _) => duration(bytes).is_some(),
            (Self::SocketAddr, _) => socket(bytes).is_some(),
            (Self::Ip, Some((_, []))) => true,
            (Self::Ipv4, Some((IpAddr::V4(_), []))) | (Self::Ipv6, Some((IpAddr::V6(_), []))) => true,
            _ => false,
        }
    }

    pub(crate) fn scalar_text(&self, bytes: &[u8]) -> Option<String> {
        Some(match self {
            Self::Uuid => uuid::Uuid::from_slice(bytes).ok()?.to_string(),
            Self::Timestamp | Self::SystemTime => time(bytes)?.to_rfc3339_opts(SecondsFormat::AutoSi, true),
            Self::Duration => {
                let duration = duration(bytes)?;
                let seconds = format!("{}.{:09}", duration.as_secs(), duration.subsec_nanos());
                format!("{}s", seconds.trim_end_matches('0').trim_end_matches('.'))
            }
            Self::SocketAddr => socket(bytes)?.to_string(),
            _ => ip(bytes)?.0.to_string(),
        })
    }

    pub(crate) fn parse_scalar(&self, text: &str) -> Option<Vec<u8>> {
        let bytes = match self {
            Self::Uuid => uuid::Uuid::try_parse(text).ok()?.as_bytes().to_vec(),
            Self::Timestamp | Self::SystemTime => {
                let time = DateTime::parse_from_rfc3339(text).ok()?;
                time_bytes(time.timestamp(), time.timestamp_subsec_nanos())
            }
            Self::Duration => {
                let duration = parse_duration(text)?;
                duration_bytes(duration.as_secs(), duration.subsec_nanos())
            }
            Self::SocketAddr => socket_bytes(text.parse().ok()?),
            _ => ip_bytes(text.parse().ok()?),
        };
        self.holds_scalar(&bytes).then_some(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_sums_of_terms_and_one_that_overflows_is_refused() {
        for (text, ms) in [("500ms", 500), ("0.25s", 250), ("1h30m", 5_400_000), ("7d 1s", 604_801_000)] {
            assert_eq!(parse_duration(text), Some(Duration::from_millis(ms)), "{text}");
        }
        assert_eq!(parse_duration("18446744073709551615ms"), Some(Duration::from_millis(u64::MAX)));
        assert_eq!(parse_duration("18446744073709551615.999999999s"), Some(Duration::MAX));
        for wrong in ["", "30", "s", "-1s", "1 2s", "5x", "18446744073709551615s 1000ms"] {
            assert_eq!(parse_duration(wrong), None, "{wrong}");
        }
    }
}
