//! Derive macros of the Tabularaft table store. They are documented, and meant to be used, where they are
//! re-exported: beside the traits they implement.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

mod attributes;
mod book_page;
mod expand;
mod name;
mod shape;
mod tagged;
mod types;

use proc_macro::TokenStream;
use syn::punctuated::Punctuated;
use syn::{DeriveInput, LitStr, Token, parse_macro_input};

/// Makes a struct with named fields the record of a table. See the trait of the same name for the attributes.
///
/// The struct must also derive serde's `Serialize` and `Deserialize`.
#[proc_macro_derive(Record, attributes(record, key, index, expires))]
pub fn derive_record(input: TokenStream) -> TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    expand::record(&input).unwrap_or_else(syn::Error::into_compile_error).into()
}

/// Makes a struct, an enum or a newtype a field of records. A newtype around a key type, and an enum without data, can
/// be keys too. A type that serde writes with `tag`, `untagged`, `flatten` or `into` is stored as its JSON.
///
/// `#[key]` marks the fields that identify a struct or a variant among the items of a list or a set. A program that lacks
/// some of its fields can then change an item, which keeps them.
///
/// The type must also derive serde's `Serialize` and `Deserialize`. A type that contains itself needs
/// `#[record(serde)]` on the field through which it does.
#[proc_macro_derive(FieldShape, attributes(record, key))]
pub fn derive_field_shape(input: TokenStream) -> TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    shape::field_shape(&input).unwrap_or_else(syn::Error::into_compile_error).into()
}

/// The text of a page of the book, for the API pages of `tabularaft`. Takes the folder and the file. Not public API.
#[doc(hidden)]
#[proc_macro]
pub fn book_page(input: TokenStream) -> TokenStream {
    let parts = parse_macro_input!(input with Punctuated::<LitStr, Token![,]>::parse_terminated);
    let path: Vec<String> = parts.iter().map(LitStr::value).collect();
    match book_page::read(&path.join("/")) {
        Ok(text) => quote::quote!(#text).into(),
        Err(why) => syn::Error::new_spanned(parts, why).into_compile_error().into(),
    }
}
