//! The description of an enum with `#[serde(tag)]`. Its fields need no trait: what cannot be described is plain JSON.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::ext::IdentExt as _;
use syn::{Data, DeriveInput, Fields, LitStr, Path, Result, Type, Variant};

use crate::attributes::serde_attributes::{Serde, variant_name};
use crate::attributes::stored_field::StoredField;
use crate::types;

/// An expression for the `LogicalType` of a type that is stored as JSON.
pub(crate) fn logical_type(input: &DeriveInput, of_enum: &Serde, root: &Path) -> Result<TokenStream> {
    let plain = quote!(#root::__private::LogicalType::Json);
    let (Data::Enum(data), Some(tag), None) =
        (&input.data, &of_enum.tag, of_enum.reshaped.or(of_enum.refused))
    else {
        return Ok(plain);
    };
    let describer = Describer { root, of_enum, is_generic: !input.generics.params.is_empty() };
    let mut variants = Vec::new();
    for variant in &data.variants {
        let serde = Serde::of(&variant.attrs)?;
        if serde.untagged || serde.refused.is_some() {
            return Ok(plain);
        }
        if !serde.skip {
            let of = describer.data(&variant.fields, &serde)?.unwrap_or_else(|| plain.clone());
            variants.push(named_variant(variant, &serde, of_enum, &of, root));
        }
    }
    let content = of_enum.content.as_ref().map_or(quote!(None), |content| quote!(Some(#content)));
    let variants = quote!(#root::__private::LogicalType::Enum(::std::vec![#(#variants),*]));
    Ok(quote!(#root::__private::tagged::<Self>(#tag, ::core::option::Option::#content, || #variants)))
}

/// An expression of type `Named` for a variant whose data has the type `of`.
pub(crate) fn named_variant(
    variant: &Variant,
    serde: &Serde,
    of_enum: &Serde,
    of: &TokenStream,
    root: &Path,
) -> TokenStream {
    let Serde { aliases, other, .. } = serde;
    let own = variant_name(of_enum.rename_all.as_ref(), &variant.ident.unraw().to_string());
    let name = serde.rename.as_ref().map_or(own, LitStr::value);
    quote!(#root::__private::named(#name, #of, &[#(#aliases),*], false).marked(#root::__private::Mark::Other, #other))
}

/// An expression of type `Probe`.
pub(crate) fn probe(ty: &impl ToTokens, root: &Path) -> TokenStream {
    quote!(#root::__private::Probe::<#ty>(::core::marker::PhantomData))
}

struct Describer<'a> {
    root: &'a Path,
    of_enum: &'a Serde,
    is_generic: bool,
}

impl Describer<'_> {
    /// The type of a variant's data; `None` if serde does not write it as its fields.
    fn data(&self, fields: &Fields, serde: &Serde) -> Result<Option<TokenStream>> {
        let root = self.root;
        let rule = serde.rename_all.as_ref().or(self.of_enum.rename_all_fields.as_ref());
        let stored: Vec<StoredField> =
            StoredField::all(fields, rule)?.into_iter().map(|(field, _)| field).collect();
        if serde.reshaped.is_some() || stored.iter().any(|field| field.serde.refused.is_some()) {
            return Ok(None);
        }
        let mut types = stored.iter().map(|field| self.described(&field.ty, field.is_json));
        Ok(match fields {
            Fields::Unnamed(_)
                if stored.len() < fields.len() || stored.iter().any(|field| field.serde.skips_sometimes) =>
            {
                None
            }
            Fields::Unnamed(_) if fields.len() == 1 => types.next(),
            Fields::Unnamed(_) | Fields::Unit if self.of_enum.content.is_some() => {
                Some(quote!(#root::__private::LogicalType::Tuple(::std::vec![#(#types),*])))
            }
            // Beside a tag, a variant without data looks like one without fields, and may get some.
            _ => {
                let named = stored.iter().zip(types).map(|(field, of)| self.named(field, &of));
                Some(quote!(#root::__private::LogicalType::Struct(::std::vec![#(#named),*])))
            }
        })
    }

    fn described(&self, ty: &Type, is_json: bool) -> TokenStream {
        let root = self.root;
        let plain = quote!(#root::__private::LogicalType::Json);
        let unknown = match types::split(ty).unwrap_or_default().0.as_str() {
            "Option" => quote!(#root::__private::LogicalType::Optional(#plain.into())),
            "Vec" if !is_json => quote!(#root::__private::LogicalType::List(#plain.into())),
            _ => plain,
        };
        let probe = probe(ty, root);
        if is_json { unknown } else { quote!(#probe.described().unwrap_or_else(|| #unknown)) }
    }

    fn named(&self, field: &StoredField, of: &TokenStream) -> TokenStream {
        let root = self.root;
        let StoredField { name, ty, serde, .. } = field;
        let Serde { aliases, skips_sometimes, .. } = serde;
        let probe = probe(ty, root);
        let as_json = field.as_json(root, quote!(#probe.json(value)));
        let default = serde.default.as_ref().map(|make| match self.is_generic {
            // The default may need bounds that only serde's derive adds.
            true => quote!(.omitted(true)),
            false => quote!(.with_default(&|_| { let value: &#ty = &#make(); #as_json })),
        });
        let key = field.key_mark(root);
        quote!(#root::__private::named(#name, #of, &[#(#aliases),*], false).omitted(#skips_sometimes) #default #key)
    }
}
