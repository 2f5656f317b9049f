//! `--where`

use std::str::FromStr;

use tabularaft::admin::protocol::FieldFilter;
use tabularaft::internal::wire::{Comparison, Relation};
use tabularaft::schema::IndexOn;

/// Longer signs come before those with which they begin.
const COMPARISONS: [(&str, Relation); 5] = [
    ("!=", Relation::Unequal),
    ("<=", Relation::AtMost),
    (">=", Relation::AtLeast),
    ("<", Relation::Less),
    (">", Relation::Greater),
];

/// The quotes of SQL and of word processors. Only double quotes delimit a value.
const OTHER_QUOTES: [char; 9] = ['\'', '`', '‘', '’', '“', '”', '„', '«', '»'];

/// A field, a comparison and a value; the value may contain further signs.
#[derive(Clone, Debug)]
pub(crate) enum WhereArg {
    Equal(FieldFilter),
    Compared(Comparison),
}

impl WhereArg {
    /// What its writer may have meant, if the value looks like a part of another query language, or like an empty variable.
    pub(crate) fn hint(&self) -> Option<String> {
        let value = match self {
            Self::Equal(filter) => &filter.equals,
            Self::Compared(comparison) => &comparison.value,
        };
        let joins = |word| value.to_lowercase().contains(word);
        let is_less = matches!(self, Self::Compared(comparison) if comparison.relation == Relation::Less);

        let advice = if value.starts_with('"') {
            return None;
        } else if value.is_empty() {
            return Some("a --where has no value after its sign; write \"\" for the empty text".to_owned());
        } else if is_less && value.starts_with('>') {
            "write != instead of <>"
        } else if value.ends_with('"') || value.ends_with(OTHER_QUOTES) {
            "put double quotes on both sides of a value, or on neither"
        } else if value.starts_with('=') {
            "write a single = between the field and the value"
        } else if joins(" and ") || joins("&&") {
            "give each condition a --where of its own"
        } else if joins(" or ") || joins("||") {
            "a record must meet all conditions, so run the command once for each alternative"
        } else {
            return None;
        };
        Some(format!("--where has looked for the value {value}; {advice}"))
    }
}

impl FromStr for WhereArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let malformed = || {
            format!(
                "{text:?} is not FIELD=VALUE, or the same with !=, <, <=, > or >= in quotes for the shell"
            )
        };
        let (what, rest) = text.split_at(text.find(['=', '!', '<', '>']).ok_or_else(malformed)?);
        let what = what.trim();
        let on = match what.split_once(':') {
            _ if what.is_empty() || what.contains(char::is_whitespace) => return Err(malformed()),
            None => IndexOn::Field(what.into()),
            Some(("each", field)) => IndexOn::Each(field.into()),
            Some(("function", function)) => IndexOn::Function(function.into()),
            Some(_) => return Err(format!("{what} is neither FIELD nor each:FIELD nor function:NAME")),
        };
        if let Some(value) = rest.strip_prefix('=') {
            return Ok(Self::Equal(FieldFilter { on, equals: checked_value(value)?.into() }));
        }

        let comparison =
            COMPARISONS.iter().find_map(|(sign, relation)| Some((*relation, rest.strip_prefix(sign)?)));
        match (on, comparison.ok_or_else(malformed)?) {
            (IndexOn::Field(field), (relation, value)) => {
                Ok(Self::Compared(Comparison::new(field, relation, checked_value(value)?)))
            }
            _ => Err(format!("{what} can only be compared with =")),
        }
    }
}

/// The value without the blanks around it. The node removes double quotes, since it knows the field's type.
fn checked_value(text: &str) -> Result<&str, String> {
    let value = text.trim();
    let Some(inner) = value.strip_prefix(OTHER_QUOTES) else { return Ok(value) };
    let (bare, whole) = (inner.trim_end_matches(OTHER_QUOTES), serde_json::Value::from(value));
    Err(format!(
        "only double quotes delimit a value; write \"{bare}\", or {whole} if the quotes belong to the value"
    ))
}
