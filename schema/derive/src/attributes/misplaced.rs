//! What to write instead of an attribute that is in the wrong place.

use proc_macro2::TokenStream;
use quote::quote_spanned;
use syn::meta::ParseNestedMeta;
use syn::{Data, DeriveInput, Error};

use crate::attributes::field::Field;
use crate::attributes::table::PROPERTIES;

/// The error for a property of `#[record(…)]` above a field.
pub(crate) fn above_field(meta: &ParseNestedMeta<'_>) -> Error {
    let property = property_name(meta);
    meta.error(match field_attribute(&property) {
        Some(attribute) => format!("write {attribute} above the field, without `record`"),
        None if PROPERTIES.contains(&property.as_str()) => {
            "this property of #[record(…)] belongs to the struct; a field may have #[record(serde)]"
                .to_owned()
        }
        None => "unknown property: a field may have #[key], #[index], #[expires], #[record(serde)], and \
                 #[serde(…)] for its name and its default"
            .to_owned(),
    })
}

/// The error for an unknown property of `#[record(…)]` above the struct.
pub(crate) fn above_struct(meta: &ParseNestedMeta<'_>) -> Error {
    meta.error(match field_attribute(&property_name(meta)) {
        Some(attribute) => format!("this property belongs to a field: write {attribute} above the field"),
        None => format!("unknown property: expected one of {}", PROPERTIES.join(", ")),
    })
}

/// A warning for each `#[unique]` or `#[each]` above a field without that option, to go with the compiler's "cannot find
/// attribute". An error would break a struct on which another derive owns the attribute.
pub(crate) fn index_option_warnings(input: &DeriveInput, fields: &[Field]) -> TokenStream {
    let Data::Struct(data) = &input.data else { return TokenStream::new() };

    let mut warnings = TokenStream::new();
    for (declared, member) in data.fields.iter().zip(data.fields.members()) {
        let index = fields.iter().find(|field| field.member == member).and_then(|field| field.index.as_ref());
        let lacks = |option: &&syn::Ident| match option.to_string().as_str() {
            "unique" => index.is_none_or(|index| !index.unique),
            "each" => index.is_none_or(|index| !index.each),
            _ => false,
        };

        for option in declared.attrs.iter().filter_map(|attribute| attribute.path().get_ident()).filter(lacks)
        {
            let note = format!("a record ignores #[{option}]; write #[index({option})]");
            // A derive can cause a warning only through a deprecated item.
            warnings.extend(quote_spanned! {option.span()=>
                const _: () = {
                    #[deprecated(note = #note)]
                    const fn #option() {}
                    #option()
                };
            });
        }
    }
    warnings
}

fn property_name(meta: &ParseNestedMeta<'_>) -> String {
    meta.path.get_ident().map(ToString::to_string).unwrap_or_default()
}

/// How a field gets this property.
fn field_attribute(property: &str) -> Option<&'static str> {
    match property {
        "key" => Some("#[key]"),
        "index" => Some("#[index]"),
        "unique" => Some("#[index(unique)]"),
        "each" => Some("#[index(each)]"),
        "expires" => Some("#[expires]"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use crate::expand;

    fn derived(of_struct: &str, of_field: &str) -> String {
        let source =
            format!("#[record(table = \"t\", {of_struct})] struct T {{ #[key] id: u64, {of_field} a: u64 }}");
        expand::record(&syn::parse_str(&source).unwrap())
            .map_or_else(|error| error.to_string(), |code| code.to_string())
    }

    #[test]
    fn a_misplaced_property_is_told_its_place() {
        for (of_struct, of_field, said) in [
            ("", "#[record(key)]", "write #[key] above the field"),
            ("", "#[record(index(unique))]", "write #[index] above the field"),
            ("", "#[record(unique)]", "write #[index(unique)] above the field"),
            ("", "#[record(each)]", "write #[index(each)] above the field"),
            ("", "#[record(expires)]", "write #[expires] above the field"),
            ("", "#[record(ttl = \"5s\")]", "belongs to the struct"),
            ("", "#[record(primary_key)]", "unknown property: a field may have #[key]"),
            ("key = \"a\"", "", "belongs to a field: write #[key]"),
            ("expires = \"a\"", "", "belongs to a field: write #[expires]"),
        ] {
            let message = derived(of_struct, of_field);
            assert!(message.contains(said), "{of_struct}{of_field}: {message}");
        }
    }

    #[test]
    fn every_listed_property_is_one_of_the_struct() {
        for property in super::PROPERTIES {
            let message = derived(property, "");
            assert!(!message.contains("unknown property") && !message.contains("belongs to"), "{message}");
        }
    }

    #[test]
    fn a_bare_option_of_an_index_causes_a_warning_unless_the_index_has_the_option() {
        assert!(derived("", "#[unique]").contains("write #[index(unique)]"));
        assert!(derived("", "#[index] #[each]").contains("write #[index(each)]"));
        assert!(!derived("", "#[unique] #[index(unique)]").contains("deprecated"));
    }
}
