//! The shape of a serde type in one line, for an operator who writes a request as JSON.

use serde::de::DeserializeOwned;
use serde_reflection::{ContainerFormat, Format, Named, Registry, Tracer, TracerConfig, VariantFormat};
use tabularaft_engine::base::text::joined;

const PASSES_MAX: usize = 1_024;

/// `None` if the type checks its values, or needs a format that describes itself.
pub(super) fn shape_of<T: DeserializeOwned>() -> Option<String> {
    // Each pass finds one more variant of the nested enums whose names are known.
    let trace = |known: &Registry| {
        let mut tracer = Tracer::new(TracerConfig::default().is_human_readable(true));
        for _ in 0..PASSES_MAX {
            let (format, _) = tracer.trace_simple_type::<T>().ok()?;
            if known.keys().filter_map(|name| tracer.check_incomplete_enum(name)).count() == 0 {
                return Some((format, tracer.registry_unchecked()));
            }
        }
        None
    };
    let (format, types) = trace(&trace(&Registry::new())?.1)?;
    Some(Printer { types: &types, within: Vec::new() }.format(&format))
}

struct Printer<'r> {
    types: &'r Registry,
    /// The types that are being printed, outermost first.
    within: Vec<&'r str>,
}

impl<'r> Printer<'r> {
    fn format(&self, format: &Format) -> String {
        match format {
            Format::TypeName(name) => self.container(name).unwrap_or_else(|| name.clone()),
            Format::Variable(variable) => {
                variable.borrow().as_ref().map_or_else(|| "…".to_owned(), |format| self.format(format))
            }
            Format::Unit => "null".to_owned(),
            Format::Str => "string".to_owned(),
            Format::Bytes => "[u8, …]".to_owned(),
            Format::Option(inner) => format!("{}?", self.format(inner)),
            Format::Seq(item) => format!("[{}, …]", self.format(item)),
            Format::Map { key, value } => format!("{{{}: {}, …}}", self.format(key), self.format(value)),
            Format::Tuple(items) => self.tuple(items),
            Format::TupleArray { content, size } => format!("[{}; {size}]", self.format(content)),
            scalar => format!("{scalar:?}").to_lowercase(),
        }
    }

    /// `None` for a type inside of itself.
    fn container(&self, name: &str) -> Option<String> {
        let (name, container) = self.types.get_key_value(name).filter(|_| !self.within.contains(&name))?;
        let inner = Self { types: self.types, within: [&self.within[..], &[name]].concat() };
        Some(match container {
            ContainerFormat::UnitStruct => "null".to_owned(),
            ContainerFormat::NewTypeStruct(format) => inner.format(format),
            ContainerFormat::TupleStruct(items) => inner.tuple(items),
            ContainerFormat::Struct(fields) => inner.fields(fields),
            ContainerFormat::Enum(variants) => {
                // An enum that was not traced to its end has provisional numbers.
                let rest = if variants.keys().any(|number| *number as usize >= variants.len()) {
                    " | …"
                } else {
                    ""
                };
                joined(variants.values().map(|Named { name, value }| inner.variant(name, value)), " | ")
                    + rest
            }
        })
    }

    fn variant(&self, name: &str, format: &VariantFormat) -> String {
        match format {
            VariantFormat::Variable(variable) => variable
                .borrow()
                .as_ref()
                .map_or_else(|| format!("{name} …"), |format| self.variant(name, format)),
            VariantFormat::Unit => format!("{name:?}"),
            VariantFormat::NewType(format) => format!("{{{name}: {}}}", self.format(format)),
            VariantFormat::Tuple(items) => format!("{{{name}: {}}}", self.tuple(items)),
            VariantFormat::Struct(fields) => format!("{{{name}: {}}}", self.fields(fields)),
        }
    }

    fn tuple(&self, items: &[Format]) -> String {
        format!("[{}]", joined(items.iter().map(|item| self.format(item)), ", "))
    }

    fn fields(&self, fields: &[Named<Format>]) -> String {
        format!(
            "{{{}}}",
            joined(fields.iter().map(|field| format!("{}: {}", field.name, self.format(&field.value))), ", ")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(serde::Serialize, serde::Deserialize)]
    struct Tree {
        label: Option<(String, u64)>,
        children: Vec<Tree>,
        color: Color,
    }

    #[derive(serde::Serialize, serde::Deserialize)]
    enum Color {
        None,
        Gray(u8),
    }

    #[test]
    fn a_shape_reads_like_the_json_of_its_type() {
        assert_eq!(shape_of::<Color>().unwrap(), r#""None" | {Gray: u8}"#);
        assert_eq!(
            shape_of::<Tree>().unwrap(),
            r#"{label: [string, u64]?, children: [Tree, …], color: "None" | {Gray: u8}}"#
        );
        assert_eq!(shape_of::<serde_json::Value>(), None);
    }
}
