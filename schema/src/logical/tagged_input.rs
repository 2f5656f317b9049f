//! Checks the tagged enums in JSON that no Rust type has written, so that the programs can read it.

use serde_json::Value as Json;

use super::logical_type::{LogicalType, Named};
use super::marks::Mark;
use crate::error::RecordError;
use crate::record::json::describe;

/// Checks the JSON, and gives it the names and the fields that the newest program needs. `is_inside` says that it is part of a
/// tagged enum; outside of one, the caller finds what is wrong.
pub(crate) fn complete(json: &mut Json, of: &LogicalType, is_inside: bool) -> Result<(), RecordError> {
    use LogicalType::{
        Array, Bool, Enum, F32, F64, Integer, List, Map, Optional, Set, Struct, Tagged, Tuple,
    };
    let is_inside = is_inside || matches!(of, Tagged(_));
    match (of, &mut *json) {
        (Optional(_), Json::Null) => Ok(()),
        (Optional(inner), _) => complete(json, inner, is_inside),
        (Struct(fields), Json::Object(object)) => fields.iter().try_for_each(|field| {
            complete_member(object, field, fields, is_inside).map_err(|error| error.within_name(&field.name))
        }),
        // An enum with a `Serialize` of its own.
        (Enum(_), Json::Number(_)) => Ok(()),
        (Enum(_) | Tagged(_), _) => {
            let Some((variant, mut data)) = of.open_variant(json) else {
                return if is_inside { check_unknown_variant(of, json) } else { Ok(()) };
            };
            let completed = complete(data.as_mut().unwrap_or(&mut Json::Null), &variant.of, is_inside);
            completed.map_err(|error| error.within_name(&variant.name))?;
            *json = of.close_variant(variant, data);
            Ok(())
        }
        (List(item) | Set(item) | Array(item, _), Json::Array(items)) => {
            items.iter_mut().try_for_each(|json| complete(json, item, is_inside))
        }
        (Tuple(types), Json::Array(items)) if types.len() == items.len() => {
            items.iter_mut().zip(types).try_for_each(|(json, of)| complete(json, of, is_inside))
        }
        (Map(_, item), Json::Object(object)) => {
            object.values_mut().try_for_each(|json| complete(json, item, is_inside))
        }
        _ if !is_inside || of.is_unit() => Ok(()),
        (Struct(_) | List(_) | Set(_) | Array(..) | Tuple(_) | Map(..), _) => {
            Err(of.mistyped(describe(json)))
        }
        (Bool | Integer(_) | F32 | F64 | LogicalType::String | LogicalType::Uuid, _) => {
            of.parse_json(json).map(drop)
        }
        _ => Ok(()),
    }
}

fn complete_member(
    object: &mut serde_json::Map<String, Json>,
    field: &Named,
    all: &[Named],
    is_inside: bool,
) -> Result<(), RecordError> {
    let is_it = |name: &str| Named::position(all, name).and_then(|at| all.get(at)) == Some(field);
    if !is_inside {
        let mut given = object.iter_mut().filter(|(name, _)| is_it(name));
        return given.try_for_each(|(_, json)| complete(json, &field.of, false));
    }
    let is_optional = matches!(field.of, LogicalType::Optional(_)) || field.is(Mark::Omitted);
    let mut json = match (field.member(all, object), &field.default) {
        (None, _) if is_optional && !field.is(Mark::Varies) => return Ok(()),
        (Some(json), _) | (None, Some(json)) => json.clone(),
        (None, None) => {
            return Err(RecordError::MissingField { field: String::new(), expected: field.of.to_string() });
        }
    };
    complete(&mut json, &field.of, true)?;
    object.retain(|name, _| !is_it(name));
    object.insert(field.name.clone(), json);
    Ok(())
}

fn check_unknown_variant(of: &LogicalType, json: &Json) -> Result<(), RecordError> {
    let variants = of.variants().unwrap_or_default();
    let (name, place) = match of {
        LogicalType::Tagged(tagged) => (json.get(&tagged.tag), format!(" in the member `{}`", tagged.tag)),
        _ => (Some(json), String::new()),
    };
    let found = match name.and_then(Json::as_str) {
        Some(_) if variants.iter().any(|variant| variant.is(Mark::Other)) => return Ok(()),
        Some(name) => format!("`{}`", crate::error::shortened(name)),
        None => "no variant".to_owned(),
    };
    let expected = format!("one of {}{place}", Named::names(variants));
    Err(RecordError::Mistyped { field: String::new(), expected, found })
}
