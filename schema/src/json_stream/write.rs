//! From the bytes of a record to JSON text.

use serde::Serialize;
use serde::de::IgnoredAny;

use super::integers::{Integers, write_marked};
use crate::error::{KeyError, RecordError};
use crate::layout::table_layout::Layout;
use crate::logical::logical_type::{LogicalType, Named};
use crate::record::value_codec::{self, Reader};
use crate::table::definition::TableDef;

type Written = Result<(), RecordError>;

#[doc(hidden)]
impl Layout {
    /// The text of [`to_json`](Self::to_json).
    pub fn to_json_text(&self, record: &[u8], integers: Integers) -> Result<String, RecordError> {
        let mut writer = Writer { out: Vec::with_capacity(2 * record.len()), integers };
        whole(record, |reader| writer.fields(self.fields(), reader)).map_err(RecordError::at_top)?;
        Ok(String::from_utf8(writer.out).expect("only text was written"))
    }

    /// The text of [`key_to_json`](Self::key_to_json).
    pub fn key_to_json_text(
        &self,
        def: &TableDef,
        key: &[u8],
        integers: Integers,
    ) -> Result<String, KeyError> {
        let mut json = self.key_to_json(def, key)?;
        let parts = match &mut json {
            serde_json::Value::Array(parts) => parts.as_mut_slice(),
            only => std::slice::from_mut(only),
        };
        for (field, part) in self.key_fields(def).zip(parts) {
            if part.is_number() && is_quoted(field.of.required(), integers) {
                *part = part.to_string().into();
            }
        }
        Ok(json.to_string())
    }
}

fn is_quoted(of: &LogicalType, integers: Integers) -> bool {
    integers == Integers::String && matches!(of, LogicalType::Integer(integer) if integer.bits == 64)
}

/// `write` must read all of the bytes.
fn whole(bytes: &[u8], write: impl FnOnce(&mut Reader<'_>) -> Written) -> Written {
    let mut reader = Reader::of_unordered_maps(bytes);
    write(&mut reader)?;
    reader.finish()
}

struct Writer {
    out: Vec<u8>,
    integers: Integers,
}

impl Writer {
    fn value(&mut self, of: &LogicalType, reader: &mut Reader<'_>) -> Written {
        use LogicalType::{Array, Enum, Json, List, Map, Optional, Set, Struct, Tagged, Tuple};
        match of {
            Optional(inner) if reader.is_some()? => return self.value(inner, reader),
            Optional(_) => self.plain(&()),
            List(item) | Set(item) | Array(item, _) => {
                self.enclosed(b"[]", 0..reader.items()?, |writer, place| {
                    writer.value(item, reader).map_err(|error| error.within_item(place))
                })?;
            }
            Tuple(_) => self.tuple(of, reader)?,
            Struct(fields) => whole(reader.bytes()?, |reader| self.fields(fields, reader))?,
            Enum(_) if !of.is_unit_enum() => whole(reader.bytes()?, |reader| self.variant(of, reader))?,
            Map(key, item) => self.map(of, key, item, reader)?,
            Json | Tagged(_) => {
                let text = reader.string()?;
                serde_json::from_str::<IgnoredAny>(text).map_err(|_| of.mistyped("another string"))?;
                match self.integers {
                    Integers::Number => self.out.extend_from_slice(text.as_bytes()),
                    Integers::String => write_marked(text, &mut self.out),
                }
            }
            _ => match of.to_json(&value_codec::decode(reader, &of.stored())?)? {
                number if is_quoted(of, self.integers) => self.plain(&number.to_string()),
                json => self.plain(&json),
            },
        }
        Ok(())
    }

    fn fields(&mut self, fields: &[Named], reader: &mut Reader<'_>) -> Written {
        self.enclosed(b"{}", fields, |writer, field| writer.member(&field.name, &field.of, reader))
    }

    fn member(&mut self, name: &str, of: &LogicalType, reader: &mut Reader<'_>) -> Written {
        self.plain(&name);
        self.out.push(b':');
        self.value(of, reader).map_err(|error| error.within_name(name))
    }

    fn tuple(&mut self, of: &LogicalType, reader: &mut Reader<'_>) -> Written {
        whole(reader.bytes()?, |reader| {
            self.enclosed(b"[]", of.children(), |writer, of| writer.value(of, reader))
        })
    }

    fn variant(&mut self, of: &LogicalType, reader: &mut Reader<'_>) -> Written {
        let variant = of.variant_at(reader.u64()?)?;
        if variant.of.is_unit() {
            self.plain(&variant.name);
            return Ok(());
        }
        self.fields(std::slice::from_ref(variant), reader)
    }

    fn map(
        &mut self,
        of: &LogicalType,
        key: &LogicalType,
        item: &LogicalType,
        reader: &mut Reader<'_>,
    ) -> Written {
        let is_object = key.is_one_word();
        let entry = |writer: &mut Self, reader: &mut Reader<'_>| {
            if is_object {
                let name = key.to_text(&value_codec::decode(reader, &key.stored())?)?;
                return writer.member(&name, item, reader);
            }
            writer.enclosed(b"[]", of.children(), |writer, of| writer.value(of, reader))
        };
        self.enclosed(if is_object { b"{}" } else { b"[]" }, 0..reader.items()?, |writer, _| {
            match key.is_stored_as_text() {
                true => entry(writer, reader),
                false => whole(reader.bytes()?, |reader| entry(writer, reader)),
            }
        })
    }

    fn enclosed<T>(
        &mut self,
        [open, close]: &[u8; 2],
        items: impl IntoIterator<Item = T>,
        mut write: impl FnMut(&mut Self, T) -> Written,
    ) -> Written {
        self.out.push(*open);
        for (place, item) in items.into_iter().enumerate() {
            if place > 0 {
                self.out.push(b',');
            }
            write(self, item)?;
        }
        self.out.push(*close);
        Ok(())
    }

    fn plain(&mut self, value: &impl Serialize) {
        serde_json::to_writer(&mut self.out, value).expect("a vector takes all bytes");
    }
}
