//! The implementation of `Record` for a struct.

use std::collections::BTreeSet;

use proc_macro2::TokenStream;
use quote::{ToTokens as _, quote, quote_spanned};
use syn::{DeriveInput, Error, Ident, Member, Result};

use crate::attributes::field::{self, Field};
use crate::attributes::serde_attributes::Serde;
use crate::attributes::struct_index::{IndexedField, StructIndex};
use crate::attributes::table::Table;
use crate::attributes::{misplaced, stored_field};

pub(crate) fn record(input: &DeriveInput) -> Result<TokenStream> {
    if !input.generics.params.is_empty() {
        let message = "a record has no type parameters: one table has one definition";
        return Err(Error::new_spanned(&input.generics, message));
    }
    let serde = Serde::of(&input.attrs)?;
    if let Some(span) =
        serde.reshaped.or((serde.transparent || serde.tag.is_some()).then(|| input.ident.span()))
    {
        return Err(Error::new(
            span,
            "serde would not write the record as its fields, which the table consists of",
        ));
    }
    let table = Table::of(input)?;
    let fields = field::all(input)?;

    let (ident, name, root) = (&input.ident, &table.name, &table.crate_path);
    let key_type = key_type(&fields);
    let ordered = fields.iter().map(|field| field.shape(root, quote!(ORDERED)));
    let (stored_indexes, drops) = (table.stored_indexes, &table.drops);
    let table_def = table_def(&table, &fields)?;
    let key = key(&table, &fields);
    let declaration = declaration(&table, &fields, &serde);
    let handles = handles(input, &table, &fields)?;
    let unlisted = unlisted_if_internal();
    let warnings = misplaced::index_option_warnings(input, &fields);
    Ok(quote! {
        #[automatically_derived]
        #unlisted
        impl #root::Record for #ident {
            type Key = #key_type;

            const TABLE: &'static str = #name;

            const ORDERED: bool = #(#ordered)&*;

            const STORED_INDEXES: bool = #stored_indexes;

            const DROPS: &'static [&'static str] = &[#(#drops),*];

            fn table_def() -> #root::TableDef {
                #table_def
            }

            fn key(&self) -> #root::Key {
                #key
            }

            #[inline]
            fn declaration() -> &'static #root::__private::Declaration {
                static DECLARATION: ::std::sync::OnceLock<#root::__private::Declaration> = ::std::sync::OnceLock::new();
                DECLARATION.get_or_init(|| #declaration)
            }
        }

        #handles
        #warnings
    })
}

/// Keeps the store's own records out of the compiler's error for a type without the derive. An application does not get the
/// attribute, which would fail to compile beside a module with the name `diagnostic`.
fn unlisted_if_internal() -> Option<TokenStream> {
    let compiled = std::env::var("CARGO_CRATE_NAME").unwrap_or_default();
    let is_internal = ["tabularaft", "tabularaft_engine", "tabularaft_shards"].contains(&compiled.as_str());
    is_internal.then(|| quote!(#[diagnostic::do_not_recommend]))
}

fn keys(fields: &[Field]) -> impl Iterator<Item = &Field> {
    fields.iter().filter(|field| field.is_key)
}

fn key_type(fields: &[Field]) -> TokenStream {
    let types: Vec<_> = keys(fields).map(|field| &field.ty).collect();
    match types.as_slice() {
        [only] => quote!(#only),
        types => quote!((#(#types),*)),
    }
}

fn table_def(table: &Table, fields: &[Field]) -> Result<TokenStream> {
    let (root, builder, options) = (&table.crate_path, table.builder(), table.options());
    let add_fields = fields.iter().map(|field| {
        let (name, field_type) = (&field.name, field.shape(root, quote!(field_type())));
        quote!(let table = table.field(#name, #field_type);)
    });
    let add_keys = keys(fields).map(|field| {
        let name = &field.name;
        quote!(let table = table.key(#name);)
    });
    let add_indexes = fields.iter().filter_map(|field| {
        let (ty, name, index) = (field.shape_type(root), &field.name, field.index.as_ref()?);
        let (index_name, unique) = (index.name.as_ref().unwrap_or(name), index.unique);
        let add = if index.each { quote!(each_index) } else { quote!(index) };
        Some(quote_spanned! {field.type_span()=>
            let table = #root::__private::#add::<#ty>(table, #index_name, #name, #unique);
        })
    });
    let add_struct_index = |index: &StructIndex| {
        let StructIndex { name, unique, nulls_distinct, .. } = index;
        if let Some(function) = &index.function {
            return Ok(
                quote!(let table = #root::__private::function_index(table, #name, #function, #unique);),
            );
        }
        let path = |indexed @ IndexedField { first, rest, .. }: &IndexedField| {
            let (ty, all) = (indexed_type(indexed, fields)?, quote!(<Self as #root::Record>::fields()));
            Ok(quote!(#root::__private::indexed_path::<Self, #ty>(#all.#first #(.fields().#rest)*)))
        };
        let paths = index.fields.iter().map(path).collect::<Result<Vec<_>>>()?;
        Ok(
            quote!(let table = #root::__private::fields_index(table, #name, ::std::vec![#(#paths),*], #unique, #nulls_distinct);),
        )
    };
    let add_struct_indexes = table.indexes.iter().map(add_struct_index).collect::<Result<Vec<_>>>()?;
    Ok(quote! {
        let table = #builder;
        let table = table.options(#options);
        #(#add_fields)*
        #(#add_keys)*
        #(#add_indexes)*
        #(#add_struct_indexes)*
        #root::__private::finish(table)
    })
}

fn indexed_type(indexed: &IndexedField, fields: &[Field]) -> Result<TokenStream> {
    let field = fields.iter().find(|field| field.member == Member::Named(indexed.first.clone()));
    let field = field.ok_or_else(|| Error::new(indexed.first.span(), "the record has no such field"))?;
    Ok(indexed.ty.as_ref().unwrap_or(&field.ty).to_token_stream())
}

fn key(table: &Table, fields: &[Field]) -> TokenStream {
    let root = &table.crate_path;
    let append = keys(fields).map(|field| {
        let (ty, member) = (&field.ty, &field.member);
        quote_spanned!(field.type_span()=> <#ty as #root::__private::StoredKey>::append_stored(&self.#member, &mut key);)
    });
    quote! {
        let mut key = ::std::vec::Vec::new();
        #(#append)*
        #root::Key::from_bytes(key)
    }
}

fn declaration(table: &Table, fields: &[Field], serde: &Serde) -> TokenStream {
    let root = &table.crate_path;
    let named = fields.iter().map(|field| {
        let named = field.named(root, serde.default.as_ref());
        let expires = field.expires;
        quote!(#named.marked(#root::__private::Mark::Expires, #expires))
    });
    let by_hand = fields.iter().map(|field| {
        let (ty, verified) = (&field.ty, field.verified(root));
        let of_key = field.is_key.then(
            || quote_spanned!(field.type_span()=> & <#ty as #root::__private::StoredKey>::KEY_VERIFIED),
        );
        quote!(!(#verified #of_key))
    });
    let skips = fields.iter().any(|field| field.serde.skips_sometimes);
    let derived = fields.iter().map(|field| field.shape(root, quote!(DERIVED)));
    let code = quote!(#root::__private::SerdeCode { skips: #skips, has_derived: #(#derived)|* });
    quote!(#root::__private::declare::<Self>(::std::vec![#(#named),*], &[#(#by_hand),*], #code))
}

fn handles(input: &DeriveInput, table: &Table, fields: &[Field]) -> Result<TokenStream> {
    let (ident, visibility, root) = (&input.ident, &input.vis, &table.crate_path);
    let (members, values) = stored_field::handles(fields.iter().map(|field| &**field), root, &quote!(#ident));
    let mut taken = BTreeSet::new();
    let indexes = indexes(table, fields)?.into_iter().filter_map(|(handle, name, ty)| {
        let handle = handle.replace(['.', '-'], "_");
        let handle: Ident = syn::parse_str(&format!("r#{handle}")).ok().filter(|_| taken.insert(handle))?;
        Some((
            quote!(pub #handle: #root::IndexHandle<#ident, #ty>,),
            quote!(#handle: #root::IndexHandle::new(#name),),
        ))
    });
    let (index_members, index_values): (TokenStream, TokenStream) = indexes.unzip();
    let allowed = stored_field::allowed();
    Ok(quote! {
        #allowed
        const _: () = {
            #visibility struct __Fields { #members }
            #visibility struct __Indexes { #index_members }

            impl #root::__private::Handles for #ident {
                type Fields = __Fields;
                type Indexes = __Indexes;

                #[inline]
                fn handles() -> (__Fields, __Indexes) {
                    let path = <#root::__private::Names as ::core::default::Default>::default();
                    (__Fields { #values }, __Indexes { #index_values })
                }
            }
        };
    })
}

/// Of each index the name of its handle, its own name, and the type of its values.
fn indexes(table: &Table, fields: &[Field]) -> Result<Vec<(String, String, TokenStream)>> {
    let (root, mut all) = (&table.crate_path, Vec::new());
    for (field, index) in fields.iter().filter_map(|field| Some((field, field.index.as_ref()?))) {
        let own = field.member.to_token_stream().to_string().replace("r#", "");
        let ty = field.shape_type(root);
        let ty = if index.each { quote!(<#ty as #root::__private::ListOfKeys>::Item) } else { ty };
        all.push((index.name.clone().unwrap_or(own), index.name.as_ref().unwrap_or(&field.name).clone(), ty));
    }
    for index in &table.indexes {
        let types =
            index.fields.iter().map(|indexed| indexed_type(indexed, fields)).collect::<Result<Vec<_>>>()?;
        let ty = match types.as_slice() {
            [] => quote!(#root::Untyped),
            [only] => only.clone(),
            several => quote!(#root::Compound<(#(#several),*)>),
        };
        all.push((index.name.clone(), index.name.clone(), ty));
    }
    Ok(all)
}
