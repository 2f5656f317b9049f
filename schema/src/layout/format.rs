//! The serialised form of a layout.

use serde::de::Error as _;
use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::history::History;
use super::table_layout::Layout;
use crate::logical::logical_type::Named;

// Persistent, as JSON: add fields, never change one.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Form {
    version: u32,
    oldest: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    record: Option<String>,
    /// As feature level 2 knows them, since scripts read them.
    fields: Vec<Named>,
    /// Since feature level 3, as the next one: the fields with their marks and tagged enums, if they have any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    details: Option<Vec<Named>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    history: Option<History>,
}

fn without_details(fields: &[Named]) -> Vec<Named> {
    let bare = |field: &Named| Named { of: field.of.without_details(), marks: [].into(), ..field.clone() };
    fields.iter().map(bare).collect()
}

/// Binary formats hold the JSON as text, whose reader bounds the nesting.
impl Serialize for Layout {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match serializer.is_human_readable() {
            true => self.form().serialize(serializer),
            false => serializer.serialize_str(&self.to_text().map_err(S::Error::custom)?),
        }
    }
}

impl<'de> Deserialize<'de> for Layout {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let layout = match deserializer.is_human_readable() {
            true => Self::of_json(serde_json::Value::deserialize(deserializer)?),
            false => Self::of_text(&String::deserialize(deserializer)?),
        };
        layout.map_err(D::Error::custom)
    }
}

// These steps are not generic, so that no other crate compiles the code of `Form` again.
impl Layout {
    fn form(&self) -> Form {
        let fields = without_details(self.fields());
        Form {
            version: self.version,
            oldest: self.oldest,
            record: self.record.clone(),
            details: (fields != self.fields()).then(|| self.fields().to_vec()),
            fields,
            history: (self.history != History::default()).then(|| self.encoded_history()),
        }
    }

    fn to_text(&self) -> serde_json::Result<String> {
        serde_json::to_string(&self.form())
    }

    fn of_text(text: &str) -> serde_json::Result<Self> {
        Self::of_form(serde_json::from_str(text)?)
    }

    fn of_json(json: serde_json::Value) -> serde_json::Result<Self> {
        Self::of_form(serde_json::from_value(json)?)
    }

    fn of_form(form: Form) -> serde_json::Result<Self> {
        let Form { version, oldest, record, fields, details, history } = form;
        if details.as_ref().is_some_and(|details| without_details(details) != fields) {
            return Err(serde::de::Error::custom(
                "`details` and `fields` differ; change both, or remove `details`",
            ));
        }

        let layout = Self::from_parts(version, oldest, record, details.unwrap_or(fields), true);
        layout.validate().map_err(serde::de::Error::custom)?;
        Ok(layout.with_encoded_history(history.unwrap_or_default()))
    }
}
