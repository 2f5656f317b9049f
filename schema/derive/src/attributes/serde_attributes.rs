//! What serde's attributes say about a type, a variant or a field. The table follows them, so that names, aliases and
//! defaults mean the same to both.

use proc_macro2::Span;
use syn::meta::ParseNestedMeta;
use syn::spanned::Spanned as _;
use syn::{Attribute, Error, Expr, ExprPath, LitStr, Result, Token, parse_quote, token};

/// The attributes of one item.
#[derive(Default)]
pub(crate) struct Serde {
    pub(crate) rename: Option<LitStr>,
    pub(crate) rename_all: Option<LitStr>,
    pub(crate) rename_all_fields: Option<LitStr>,
    pub(crate) aliases: Vec<String>,
    /// The function that makes the default.
    pub(crate) default: Option<ExprPath>,
    /// The function that writes the field in place of its type.
    pub(crate) serialize_with: Option<ExprPath>,
    pub(crate) skip: bool,
    /// Serde may leave the field out.
    pub(crate) skips_sometimes: bool,
    pub(crate) transparent: bool,
    pub(crate) other: bool,
    pub(crate) untagged: bool,
    pub(crate) tag: Option<LitStr>,
    pub(crate) content: Option<LitStr>,
    /// An attribute with which serde writes something else than the type's own structure. `tag` is not counted.
    pub(crate) reshaped: Option<Span>,
    /// An attribute that has no meaning in a table, whose records are written and read with the same fields.
    pub(crate) refused: Option<Span>,
}

impl Serde {
    pub(crate) fn of(attributes: &[Attribute]) -> Result<Self> {
        let mut read = Self::default();
        let (mut skips_writing, mut skips_reading) = (None, None);
        for attribute in attributes.iter().filter(|attribute| attribute.path().is_ident("serde")) {
            attribute.parse_nested_meta(|meta| {
                match meta.path.get_ident().map(ToString::to_string).unwrap_or_default().as_str() {
                    "skip_serializing" => skips_writing = Some(meta.path.span()),
                    "skip_deserializing" => skips_reading = Some(meta.path.span()),
                    property => read.read(property, &meta)?,
                }
                Ok(())
            })?;
        }
        read.skip |= skips_writing.and(skips_reading).is_some();
        read.refused = read.refused.or(skips_writing.xor(skips_reading));
        Ok(read)
    }

    fn read(&mut self, property: &str, meta: &ParseNestedMeta<'_>) -> Result<()> {
        let (has_value, span) = (meta.input.peek(Token![=]), Some(meta.path.span()));
        let text = || meta.value()?.parse::<LitStr>();
        match property {
            "rename" if has_value => self.rename = Some(text()?),
            "rename_all" if has_value => self.rename_all = Some(text()?),
            "rename_all_fields" if has_value => self.rename_all_fields = Some(text()?),
            "alias" => self.aliases.push(text()?.value()),
            "default" if has_value => self.default = Some(text()?.parse()?),
            "default" => self.default = Some(parse_quote!(::core::default::Default::default)),
            "skip" => self.skip = true,
            "transparent" => self.transparent = true,
            "other" => self.other = true,
            "untagged" => {
                self.untagged = true;
                self.reshaped = span;
            }
            "tag" => self.tag = Some(text()?),
            "content" => self.content = Some(text()?),
            "with" | "serialize_with" => {
                let (path, text) = text().and_then(|text| Ok((text.parse::<ExprPath>()?, text)))?;
                // serde_bytes writes bytes as the table does anyway, only faster.
                if text.value() != "serde_bytes" {
                    self.reshaped = span;
                    self.serialize_with =
                        Some(if property == "with" { parse_quote!(#path::serialize) } else { path });
                }
            }
            _ => {
                match property {
                    "bound" | "crate" | "expecting" | "deny_unknown_fields" | "borrow" => {}
                    "skip_serializing_if" => self.skips_sometimes = true,
                    "rename" | "rename_all" | "rename_all_fields" | "flatten" => self.refused = span,
                    _ => self.reshaped = span,
                }
                skip_value(meta)?;
            }
        }
        Ok(())
    }

    /// Fails for a field that a table cannot have.
    pub(crate) fn check_field(&self) -> Result<()> {
        let message = "a table writes and reads the same fields under the same names; for `flatten` use a nested struct, \
                       for a skip in one direction #[serde(skip)], and give `rename` one name";
        self.refused.map_or(Ok(()), |span| Err(Error::new(span, message)))
    }
}

pub(crate) fn skip_value(meta: &ParseNestedMeta<'_>) -> Result<()> {
    if meta.input.peek(Token![=]) {
        meta.value()?.parse::<Expr>()?;
    } else if meta.input.peek(token::Paren) {
        let content;
        syn::parenthesized!(content in meta.input);
        content.parse::<proc_macro2::TokenStream>()?;
    }
    Ok(())
}

/// The name that a rule of `rename_all` gives a field, whose own name is in snake case.
pub(crate) fn field_name(rule: Option<&LitStr>, name: &str) -> String {
    let pascal =
        || name.split('_').map(|word| with_first(word, char::to_ascii_uppercase)).collect::<String>();
    match rule.map(LitStr::value).as_deref() {
        Some("UPPERCASE" | "SCREAMING_SNAKE_CASE") => name.to_ascii_uppercase(),
        Some("PascalCase") => pascal(),
        Some("camelCase") => with_first(&pascal(), char::to_ascii_lowercase),
        Some("kebab-case") => name.replace('_', "-"),
        Some("SCREAMING-KEBAB-CASE") => name.to_ascii_uppercase().replace('_', "-"),
        _ => name.to_owned(),
    }
}

/// The name that a rule of `rename_all` gives a variant, whose own name is in Pascal case.
pub(crate) fn variant_name(rule: Option<&LitStr>, name: &str) -> String {
    let snake = |(at, letter): (usize, char)| {
        (at > 0 && letter.is_uppercase()).then_some('_').into_iter().chain([letter.to_ascii_lowercase()])
    };
    match rule.map(LitStr::value).as_deref() {
        None | Some("PascalCase") => name.to_owned(),
        Some("lowercase") => name.to_ascii_lowercase(),
        Some("UPPERCASE") => name.to_ascii_uppercase(),
        Some("camelCase") => with_first(name, char::to_ascii_lowercase),
        Some(_) => field_name(rule, &name.char_indices().flat_map(snake).collect::<String>()),
    }
}

fn with_first(word: &str, change: fn(&char) -> char) -> String {
    let mut letters = word.chars();
    letters.next().iter().map(change).chain(letters).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_that_a_table_cannot_follow_are_refused() {
        for attribute in [
            parse_quote!(#[serde(flatten)]),
            parse_quote!(#[serde(skip_serializing)]),
            parse_quote!(#[serde(rename(serialize = "a", deserialize = "b"))]),
        ] {
            assert!(Serde::of(&[attribute]).unwrap().check_field().is_err());
        }
        for attribute in [
            parse_quote!(#[serde(untagged)]),
            parse_quote!(#[serde(into = "X")]),
            parse_quote!(#[serde(with = "hex")]),
        ] {
            assert!(Serde::of(&[attribute]).unwrap().reshaped.is_some());
        }
    }

    #[test]
    fn names_aliases_and_defaults_are_read() {
        let read = Serde::of(&[parse_quote!(#[serde(alias = "b", default = "f", rename = "a")])]).unwrap();
        assert_eq!((read.rename.unwrap().value(), read.aliases), ("a".to_owned(), vec!["b".to_owned()]));
        assert!(read.default.unwrap().path.is_ident("f"));
        let harmless = parse_quote!(#[serde(with = "serde_bytes", bound(serialize = "T: X"), crate = "s")]);
        assert!(Serde::of(&[harmless]).unwrap().reshaped.is_none());
        assert!(Serde::of(&[parse_quote!(#[serde(skip_serializing, skip_deserializing)])]).unwrap().skip);
    }

    #[test]
    fn each_rule_renames_as_serde_does() {
        for (rule, field, variant) in [
            ("lowercase", "very_tasty", "verytasty"),
            ("UPPERCASE", "VERY_TASTY", "VERYTASTY"),
            ("PascalCase", "VeryTasty", "VeryTasty"),
            ("camelCase", "veryTasty", "veryTasty"),
            ("snake_case", "very_tasty", "very_tasty"),
            ("SCREAMING_SNAKE_CASE", "VERY_TASTY", "VERY_TASTY"),
            ("kebab-case", "very-tasty", "very-tasty"),
            ("SCREAMING-KEBAB-CASE", "VERY-TASTY", "VERY-TASTY"),
        ] {
            let rule = LitStr::new(rule, Span::call_site());
            assert_eq!(field_name(Some(&rule), "very_tasty"), field);
            assert_eq!(variant_name(Some(&rule), "VeryTasty"), variant);
        }
    }
}
