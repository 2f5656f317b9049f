//! Integer types with their ranges.

use std::fmt;

use crate::record::field_type::FieldType;
use crate::record::value::Value;

/// An integer type of Rust.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Integer {
    pub(crate) signed: bool,
    /// 8, 16, 32, 64 or 128.
    pub(crate) bits: u32,
    pub(crate) nonzero: bool,
}

/// A number of any integer type. Zero is not negative.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Whole {
    negative: bool,
    size: u128,
}

impl Integer {
    /// One byte.
    pub const U8: Self = Self { bits: 8, ..Self::U64 };
    pub(crate) const U64: Self = Self { signed: false, bits: 64, nonzero: false };
    pub(crate) const I64: Self = Self { signed: true, ..Self::U64 };

    /// The type of a name such as `u32` or `nonzero-i8`.
    pub(crate) fn named(name: &str) -> Option<Self> {
        let (nonzero, name) = name.strip_prefix("nonzero-").map_or((false, name), |rest| (true, rest));
        let (sign, bits) = name.split_at_checked(1)?;
        let is_known = matches!((sign, bits), ("u" | "i", "8" | "16" | "32" | "64" | "128"));
        Some(Self { signed: sign == "i", bits: bits.parse().ok().filter(|_| is_known)?, nonzero })
    }

    pub(crate) const fn stored(self) -> FieldType {
        match self {
            Self { bits: 128, .. } => FieldType::Bytes,
            Self { signed: true, .. } => FieldType::I64,
            Self { signed: false, .. } => FieldType::U64,
        }
    }

    pub(crate) fn widest(self) -> Self {
        Self { bits: self.bits.max(64), nonzero: false, ..self }
    }

    fn least(self) -> Whole {
        Whole { negative: self.signed, size: if self.signed { self.most().size + 1 } else { 0 } }
    }

    fn most(self) -> Whole {
        Whole::from(u128::MAX >> (128 - self.bits + u32::from(self.signed)))
    }

    pub(crate) fn holds(self, number: Whole) -> bool {
        let limit = if number.negative { self.least() } else { self.most() };
        number.size <= limit.size && (number.size > 0 || !self.nonzero)
    }

    /// Whether this type holds every number of the other.
    pub(crate) fn covers(self, other: Self) -> bool {
        let with_zero = Self { nonzero: false, ..self };
        with_zero.holds(other.least()) && with_zero.holds(other.most()) && (other.nonzero || !self.nonzero)
    }

    /// The stored form of a number, if it is in the range. Those of 128 bits are bytes that sort as the numbers do.
    pub(crate) fn value(self, number: Whole) -> Option<Value> {
        let bits = if number.negative { number.size.wrapping_neg() } else { number.size };
        self.holds(number).then(|| match self.stored() {
            FieldType::U64 => Value::U64(bits as u64),
            FieldType::I64 => Value::I64(bits as i64),
            _ => Value::Bytes((bits ^ self.sign_bit()).to_be_bytes().to_vec()),
        })
    }

    /// The number of a stored value, whatever its range.
    pub(crate) fn number(self, value: &Value) -> Option<Whole> {
        match value {
            Value::U64(number) => Some(Whole::from(u128::from(*number))),
            Value::I64(number) => Some(Whole::from(i128::from(*number))),
            Value::Bytes(bytes) if self.bits == 128 => {
                let bits = u128::from_be_bytes(bytes.as_slice().try_into().ok()?) ^ self.sign_bit();
                Some(if self.signed { Whole::from(bits.cast_signed()) } else { Whole::from(bits) })
            }
            _ => None,
        }
    }

    fn sign_bit(self) -> u128 {
        u128::from(self.signed) << 127
    }

    /// The range in words.
    pub(crate) fn range(self) -> String {
        let but = if self.nonzero { ", not 0" } else { "" };
        format!("an integer from {} to {}{but}", self.least(), self.most())
    }
}

impl Whole {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        text.parse::<u128>().map(Self::from).or_else(|_| text.parse::<i128>().map(Self::from)).ok()
    }

    pub(crate) fn unsigned(self) -> Option<u128> {
        (!self.negative).then_some(self.size)
    }

    pub(crate) fn signed(self) -> Option<i128> {
        match self.negative {
            true => 0_i128.checked_sub_unsigned(self.size),
            false => self.size.try_into().ok(),
        }
    }
}

impl From<u128> for Whole {
    fn from(size: u128) -> Self {
        Self { negative: false, size }
    }
}

impl From<i128> for Whole {
    fn from(number: i128) -> Self {
        Self { negative: number < 0, size: number.unsigned_abs() }
    }
}

impl fmt::Display for Whole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.negative { "-" } else { "" }, self.size)
    }
}

impl fmt::Display for Integer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (nonzero, sign) =
            (if self.nonzero { "nonzero-" } else { "" }, if self.signed { 'i' } else { 'u' });
        write!(f, "{nonzero}{sign}{}", self.bits)
    }
}
