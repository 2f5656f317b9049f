//! The steps of reading a value that do not depend on its Rust type, and are therefore compiled once.

use chrono::{Datelike as _, Timelike as _};

use super::logical_type::LogicalType;
use super::scalars;
use super::serializer_parts::Failed;
use crate::record::value::Value;
use crate::record::value_codec::Reader;

/// What serde's visitor is to be given: a whole scalar, or the beginning of a value with parts.
pub(super) enum ValueStart<'t, 'de> {
    Bool(bool),
    I64(i64),
    U64(u64),
    I128(i128),
    U128(u128),
    F64(f64),
    Bytes(&'de [u8]),
    Str(&'de str),
    String(String),
    None,
    /// A value of this type follows.
    Some(&'t LogicalType),
    SomeJson(&'de str),
    /// This many items of a list follow.
    Items(usize),
    /// This many entries of a map follow.
    Entries(usize),
    /// This many fields of a struct or a tuple follow, after their length in bytes.
    Fields(usize),
    /// The place of a variant follows.
    Enum,
}

impl<'t, 'de> ValueStart<'t, 'de> {
    pub(super) fn read(of: &'t LogicalType, reader: &mut Reader<'de>) -> Result<Self, Failed> {
        Ok(match of {
            LogicalType::Bool => Self::Bool(reader.bool()?),
            LogicalType::Integer(integer) if integer.bits == 128 => {
                let number = fitting(of, integer.number(&reader.bytes()?.into()))?;
                match integer.signed {
                    true => Self::I128(fitting(of, number.signed())?),
                    false => Self::U128(fitting(of, number.unsigned())?),
                }
            }
            LogicalType::Integer(integer) if integer.signed => Self::I64(reader.i64()?),
            LogicalType::Integer(_) => Self::U64(reader.u64()?),
            LogicalType::F32 | LogicalType::F64 => {
                let number = reader.f64()?;
                of.checked(Value::F64(number))?;
                Self::F64(number)
            }
            LogicalType::Bytes | LogicalType::ByteArray(_) | LogicalType::Uuid => {
                Self::Bytes(reader.bytes()?)
            }
            _ if of.is_scalar() => Self::String(fitting(of, of.scalar_text(reader.bytes()?))?),
            LogicalType::Optional(inner) => match (reader.is_some()?, &**inner) {
                (false, _) => Self::None,
                (true, LogicalType::Json | LogicalType::Tagged(_)) => Self::SomeJson(reader.string()?),
                (true, inner) => Self::Some(inner),
            },
            LogicalType::List(_) | LogicalType::Set(_) | LogicalType::Array(..) => {
                Self::Items(reader.items()? as usize)
            }
            LogicalType::Map(..) => Self::Entries(reader.items()? as usize),
            LogicalType::Tuple(items) => Self::Fields(items.len()),
            LogicalType::Struct(fields) => Self::Fields(fields.len()),
            LogicalType::Enum(_) => {
                if !of.is_unit_enum() {
                    // The length; the data of the variant ends with it.
                    reader.items()?;
                }
                Self::Enum
            }
            _ => Self::Str(reader.string()?),
        })
    }
}

/// The seconds and the nanoseconds.
pub(super) fn duration_numbers(bytes: &[u8]) -> Result<[u64; 2], Failed> {
    let duration = fitting(&LogicalType::Duration, scalars::duration(bytes))?;
    Ok([duration.as_secs(), duration.subsec_nanos().into()])
}

/// The two numbers of a `SystemTime`, or else the date, the time and the offset of a `time::OffsetDateTime`.
pub(super) fn time_numbers(of: &LogicalType, bytes: &[u8], count: Option<usize>) -> Result<Vec<i64>, Failed> {
    let time = fitting(of, scalars::time(bytes))?;
    if count == Some(2) {
        return Ok(vec![time.timestamp(), time.nanosecond().into()]);
    }

    let rest = [time.ordinal(), time.hour(), time.minute(), time.second(), time.nanosecond(), 0, 0, 0];
    Ok(std::iter::once(time.year().into()).chain(rest.map(i64::from)).collect())
}

fn fitting<T>(of: &LogicalType, read: Option<T>) -> Result<T, Failed> {
    read.ok_or_else(|| of.mistyped("other bytes").into())
}
