//! A field as serde writes it, of a record or of a type inside one.

use proc_macro2::{Span, TokenStream};
use quote::{quote, quote_spanned};
use syn::ext::IdentExt as _;
use syn::spanned::Spanned as _;
use syn::{ExprPath, Fields, LitStr, Member, Path, Result, Type, Visibility};

use crate::attributes::misplaced;
use crate::attributes::serde_attributes::{Serde, field_name};

pub(crate) struct StoredField {
    pub(crate) member: Member,
    pub(crate) visibility: Visibility,
    /// Its name in the table.
    pub(crate) name: String,
    pub(crate) ty: Type,
    pub(crate) serde: Serde,
    /// Whether it is stored as JSON, whatever its type.
    pub(crate) is_json: bool,
    /// Whether it has `#[key]`.
    pub(crate) has_key: bool,
}

impl StoredField {
    /// The fields that serde does not skip, each with its declaration. `rule` is that of `rename_all`.
    pub(crate) fn all<'f>(fields: &'f Fields, rule: Option<&LitStr>) -> Result<Vec<(Self, &'f syn::Field)>> {
        let mut all = Vec::new();
        for (field, member) in fields.iter().zip(fields.members()) {
            let serde = Serde::of(&field.attrs)?;
            let own = field.ident.as_ref().map(|ident| field_name(rule, &ident.unraw().to_string()));
            let name = serde.rename.as_ref().map(LitStr::value).or(own).unwrap_or_default();
            let mut is_json = serde.reshaped.is_some();
            for attribute in field.attrs.iter().filter(|attribute| attribute.path().is_ident("record")) {
                attribute.parse_nested_meta(|meta| {
                    is_json = true;
                    if meta.path.is_ident("serde") { Ok(()) } else { Err(misplaced::above_field(&meta)) }
                })?;
            }
            if !serde.skip {
                let (visibility, ty) = (field.vis.clone(), field.ty.clone());
                let has_key = field.attrs.iter().any(|attribute| attribute.path().is_ident("key"));
                all.push((Self { member, visibility, name, ty, serde, is_json, has_key }, field));
            }
        }
        Ok(all)
    }

    /// Errors about the field's type are shown where the type is written. Names resolve as at the derive, also when a
    /// `macro_rules!` has supplied the type.
    pub(crate) fn type_span(&self) -> Span {
        Span::call_site().located_at(self.ty.span())
    }

    /// The type whose `FieldShape` describes the field.
    pub(crate) fn shape_type(&self, root: &Path) -> TokenStream {
        let ty = &self.ty;
        if self.is_json { quote!(#root::__private::serde_json::Value) } else { quote!(#ty) }
    }

    /// An item of the field's `FieldShape`. It is always named alike, so that the compiler reports a type without the
    /// trait only once.
    pub(crate) fn shape(&self, root: &Path, item: TokenStream) -> TokenStream {
        let ty = self.shape_type(root);
        quote_spanned!(self.type_span()=> <#ty as #root::__private::Stored>::#item)
    }

    /// Whether the field's bytes need no check at a write. A type that is stored as JSON may not read what it writes.
    pub(crate) fn verified(&self, root: &Path) -> TokenStream {
        if self.is_json { quote!(false) } else { self.shape(root, quote!(VERIFIED)) }
    }

    /// An expression of type `Named`. `of_struct` makes the default of the whole struct, if that has one.
    pub(crate) fn named(&self, root: &Path, of_struct: Option<&ExprPath>) -> TokenStream {
        let Self { member, name, ty, serde, .. } = self;
        let Serde { aliases, skips_sometimes, .. } = serde;
        let of = self.shape(root, quote!(logical_type()));
        let verified = self.verified(root);
        let as_json = self.as_json(root, quote!(#root::__private::default_of(_of, value)));
        let default = match (&serde.default, of_struct) {
            (Some(make), _) => Some(quote!({ let value: &#ty = &#make(); #as_json })),
            (None, Some(make)) => {
                Some(quote!({ let all: Self = #make(); let value = &all.#member; #as_json }))
            }
            _ => (self.is_json && serde.reshaped.is_none())
                .then(|| quote!(#root::__private::null_if_read::<#ty>())),
        };
        let default = default.map(|default| quote!(.with_default(&|_of| #default)));
        quote!(#root::__private::named(#name, #of, &[#(#aliases),*], #verified).omitted(#skips_sometimes) #default)
    }

    /// An expression for the JSON of `value`: what the field's own function writes, or else `usual`.
    pub(crate) fn as_json(&self, root: &Path, usual: TokenStream) -> TokenStream {
        let own = |write| quote!(#write(value, #root::__private::serde_json::value::Serializer).ok());
        self.serde.serialize_with.as_ref().map_or(usual, own)
    }

    /// The call that marks a `Named` inside a record as the key of its item.
    pub(crate) fn key_mark(&self, root: &Path) -> TokenStream {
        let has_key = self.has_key;
        quote!(.marked(#root::__private::Mark::Key, #has_key))
    }
}

/// The members of a struct of handles for records of type `record`, and the expression that fills them from `path`.
pub(crate) fn handles<'f>(
    fields: impl Iterator<Item = &'f StoredField>,
    root: &Path,
    record: &TokenStream,
) -> (TokenStream, TokenStream) {
    let handle = |field: &StoredField| {
        let (StoredField { member, visibility, name, .. }, ty) = (field, field.shape_type(root));
        (quote!(#visibility #member: #root::Field<#record, #ty>,), quote!(#member: path.field(#name),))
    };
    fields.map(handle).unzip()
}

/// Lints that a struct of handles would set off in the program that derives it.
pub(crate) fn allowed() -> TokenStream {
    quote!(#[allow(dead_code, missing_docs, missing_debug_implementations, non_snake_case, private_interfaces, unreachable_pub)])
}
