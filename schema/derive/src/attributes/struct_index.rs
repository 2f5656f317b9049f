//! `#[record(index(…))]`: an index that belongs to no single field.

use syn::meta::ParseNestedMeta;
use syn::parse::{Parse, ParseStream};
use syn::punctuated::Punctuated;
use syn::{Ident, Result, Token, Type};

use crate::name;

/// The most fields for which an index has a typed handle.
const FIELDS_MAX: usize = 4;

pub(crate) struct StructIndex {
    pub(crate) name: String,
    /// Without a function the index is over `fields`.
    pub(crate) function: Option<String>,
    pub(crate) fields: Vec<IndexedField>,
    pub(crate) unique: bool,
    pub(crate) nulls_distinct: bool,
}

/// `room`, or `home.city: String`. The macro cannot see the fields of another struct, so it is given the type.
pub(crate) struct IndexedField {
    pub(crate) first: Ident,
    pub(crate) rest: Vec<Ident>,
    pub(crate) ty: Option<Type>,
}

impl Parse for IndexedField {
    fn parse(input: ParseStream<'_>) -> Result<Self> {
        let (first, mut rest): (Ident, _) = (input.parse()?, Vec::new());
        while input.parse::<Option<Token![.]>>()?.is_some() {
            rest.push(input.parse()?);
        }
        let ty = input.parse::<Option<Token![:]>>()?.map(|_| input.parse()).transpose()?;
        if ty.is_none() && !rest.is_empty() {
            return Err(syn::Error::new(
                first.span(),
                "write a nested field with its type, as in `home.city: String`",
            ));
        }
        Ok(Self { first, rest, ty })
    }
}

impl StructIndex {
    pub(crate) fn of(meta: &ParseNestedMeta<'_>) -> Result<Self> {
        let mut index = Self {
            name: String::new(),
            function: None,
            fields: Vec::new(),
            unique: false,
            nulls_distinct: false,
        };
        meta.parse_nested_meta(|meta| {
            if meta.path.is_ident("name") {
                index.name = name::index(&meta)?;
            } else if meta.path.is_ident("function") {
                index.function = Some(name::index(&meta)?);
            } else if meta.path.is_ident("fields") {
                let content;
                syn::parenthesized!(content in meta.input);
                index.fields.extend(Punctuated::<IndexedField, Token![,]>::parse_terminated(&content)?);
            } else if meta.path.is_ident("unique") {
                index.unique = true;
            } else if meta.path.is_ident("nulls_distinct") {
                index.nulls_distinct = true;
            } else {
                return Err(meta
                    .error("expected name = \"…\", function = \"…\", fields(…), unique or nulls_distinct"));
            }
            Ok(())
        })?;
        if index.name.is_empty()
            || index.function.is_some() != index.fields.is_empty()
            || index.fields.len() > FIELDS_MAX
        {
            return Err(meta.error(
                "an index of the struct is over a function or over up to four fields: index(name = \"…\", function = \"…\") \
                 or index(name = \"…\", fields(a, b)); write #[index] above a field for one over its value",
            ));
        }
        if index.nulls_distinct && !(index.unique && index.fields.len() > 1) {
            return Err(meta.error("nulls_distinct is for a unique index over several fields; one over a single field always admits any number of `None`"));
        }
        Ok(index)
    }
}
