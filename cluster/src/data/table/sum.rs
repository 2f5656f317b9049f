//! The result of a change that the leader has computed.

use std::cmp::Ordering;
use std::fmt;

use tabularaft_store::OpResult;

/// The new value of a numeric field.
pub(crate) fn sum(result: Option<OpResult>) -> Sum {
    match result {
        Some(OpResult::Unsigned(value) | OpResult::Count(value)) => Sum::Unsigned(value),
        Some(OpResult::Integer(value)) => Sum::Integer(value),
        Some(OpResult::Float(value)) => Sum::Float(value),
        _ => Sum::Unsigned(0),
    }
}

/// The new value of a numeric field.
///
/// It can be printed, compared with a number as in `sum > 100`, and converted as in `u32::try_from(sum)`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Sum {
    /// Of an unsigned field.
    Unsigned(u64),
    /// Of a signed field.
    Integer(i64),
    /// Of a floating-point field.
    Float(f64),
}

impl Sum {
    fn compare(self, number: i128) -> Option<Ordering> {
        match self {
            Self::Unsigned(sum) => i128::from(sum).partial_cmp(&number),
            Self::Integer(sum) => i128::from(sum).partial_cmp(&number),
            Self::Float(sum) => sum.partial_cmp(&(number as f64)),
        }
    }

    fn compare_float(self, number: f64) -> Option<Ordering> {
        match self {
            Self::Unsigned(sum) => (sum as f64).partial_cmp(&number),
            Self::Integer(sum) => (sum as f64).partial_cmp(&number),
            Self::Float(sum) => sum.partial_cmp(&number),
        }
    }
}

macro_rules! impl_comparisons {
    ($compare:ident: $($number:ty),+) => {$(
        impl PartialEq<$number> for Sum {
            fn eq(&self, number: &$number) -> bool {
                self.partial_cmp(number) == Some(Ordering::Equal)
            }
        }

        impl PartialOrd<$number> for Sum {
            fn partial_cmp(&self, number: &$number) -> Option<Ordering> {
                self.$compare(*number as _)
            }
        }
    )+};
}

impl_comparisons!(compare: u8, u16, u32, u64, usize, i8, i16, i32, i64);
impl_comparisons!(compare_float: f32, f64);

/// A [`Sum`] is no value of the type to which it was to be converted.
#[derive(Debug, Clone, Copy, PartialEq, thiserror::Error)]
#[error("the sum {sum} is no value of the type {wanted}; convert the sum to the type of its field")]
#[non_exhaustive]
pub struct SumOutOfRange {
    sum: Sum,
    wanted: &'static str,
}

macro_rules! impl_integer_conversions {
    ($($number:ty),+) => {$(
        impl TryFrom<Sum> for $number {
            type Error = SumOutOfRange;

            fn try_from(sum: Sum) -> Result<Self, SumOutOfRange> {
                let converted = match sum {
                    Sum::Unsigned(number) => Self::try_from(i128::from(number)).ok(),
                    Sum::Integer(number) => Self::try_from(i128::from(number)).ok(),
                    Sum::Float(_) => None,
                };
                converted.ok_or(SumOutOfRange { sum, wanted: stringify!($number) })
            }
        }
    )+};
}

macro_rules! impl_float_conversions {
    ($($number:ty),+) => {$(
        impl TryFrom<Sum> for $number {
            type Error = SumOutOfRange;

            fn try_from(sum: Sum) -> Result<Self, SumOutOfRange> {
                match sum {
                    Sum::Float(number) if sum == number as Self => Ok(number as Self),
                    _ => Err(SumOutOfRange { sum, wanted: stringify!($number) }),
                }
            }
        }
    )+};
}

impl_integer_conversions!(u8, u16, u32, u64, usize, i8, i16, i32, i64);
impl_float_conversions!(f32, f64);

impl fmt::Display for Sum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unsigned(sum) => sum.fmt(f),
            Self::Integer(sum) => sum.fmt(f),
            Self::Float(sum) => sum.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sum_is_converted_only_if_nothing_is_lost() {
        assert_eq!(u32::try_from(Sum::Unsigned(7)), Ok(7));
        assert_eq!(u8::try_from(Sum::Integer(255)), Ok(255));
        assert_eq!(f32::try_from(Sum::Float(0.5)), Ok(0.5));
        assert!(u8::try_from(Sum::Unsigned(256)).is_err() && u64::try_from(Sum::Integer(-1)).is_err());
        assert!(f32::try_from(Sum::Float(0.1)).is_err() && i64::try_from(Sum::Float(1.0)).is_err());
    }

    #[test]
    fn a_sum_is_compared_by_its_value_whatever_the_types() {
        assert!(Sum::Unsigned(101) > 100 && Sum::Unsigned(u64::MAX) > u64::MAX - 1 && Sum::Unsigned(0) > -1);
        assert!(Sum::Integer(-1) < 0_u64 && Sum::Integer(2) == 2.0 && Sum::Float(0.5) < 1);
    }
}
