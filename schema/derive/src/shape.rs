//! The implementation of `FieldShape` for a struct or an enum, with `KeyField` where it has a natural order.

use proc_macro2::TokenStream;
use quote::{ToTokens as _, quote};
use syn::{Data, DataEnum, DeriveInput, Error, Fields, LitStr, Path, Result, parse_quote};

use crate::attributes::serde_attributes::Serde;
use crate::attributes::stored_field::{self, StoredField};
use crate::{tagged, types};

/// What the derive has found out about a type.
#[derive(Default)]
struct Shape {
    /// An expression of type `LogicalType`.
    of: TokenStream,
    /// All fields inside, of all variants.
    fields: Vec<StoredField>,
    /// Serde writes something else than the type's structure, so it is stored as JSON.
    is_json: bool,
}

pub(crate) fn field_shape(input: &DeriveInput) -> Result<TokenStream> {
    let (root, serde) = (&crate_path(input)?, Serde::of(&input.attrs)?);
    let mut shape = Shape {
        is_json: serde.reshaped.or(serde.refused).is_some() || serde.tag.is_some(),
        ..Shape::default()
    };
    shape.of = match &input.data {
        Data::Struct(data) => shape.of_fields(&data.fields, &serde, serde.rename_all.as_ref(), root)?,
        Data::Enum(data) => shape.of_enum(data, &serde, root)?,
        Data::Union(_) => return Err(Error::new(input.ident.span(), "a union cannot be stored")),
    };
    if shape.is_json {
        let of = tagged::logical_type(input, &serde, root)?;
        shape = Shape { of, fields: Vec::new(), is_json: true };
    }
    let Shape { of, fields, is_json } = &shape;
    let mut generics = input.generics.clone();
    for parameter in input.generics.type_params().map(|parameter| &parameter.ident).filter(|_| !is_json) {
        let bounds = quote!(#root::__private::Stored + #root::__private::serde::Serialize);
        generics.make_where_clause().predicates.push(parse_quote!(#parameter: #bounds));
    }
    for StoredField { ty, .. } in fields.iter().filter(|field| !field.is_json) {
        if types::contains(ty, &input.ident) {
            let message =
                "a type that contains itself needs #[record(serde)] on this field, which stores it as JSON";
            return Err(Error::new_spanned(ty, message));
        }
        // `T: Stored` does not imply `Vec<T>: Stored`, since a list of `u8` has an implementation of its own.
        if input
            .generics
            .type_params()
            .any(|parameter| types::mentions(ty.to_token_stream(), &parameter.ident))
        {
            generics.make_where_clause().predicates.push(parse_quote!(#ty: #root::__private::Stored));
        }
    }
    let (ident, (parameters, arguments, bounds)) = (&input.ident, generics.split_for_impl());
    let ordered = fields.iter().map(|field| field.shape(root, quote!(ORDERED)));
    let verified = fields.iter().map(|field| field.verified(root));
    let more = if *is_json || !input.generics.params.is_empty() {
        quote!()
    } else {
        more(input, &serde, fields, root)
    };
    Ok(quote! {
        #[automatically_derived]
        impl #parameters #root::FieldShape for #ident #arguments #bounds {
            const ORDERED: bool = true #(& #ordered)*;
            const VERIFIED: bool = !#is_json #(& #verified)*;
            const DERIVED: bool = true;

            fn field_type() -> #root::FieldType {
                <Self as #root::FieldShape>::logical_type().stored()
            }

            fn logical_type() -> #root::__private::LogicalType {
                #[allow(unused_imports)]
                use #root::__private::Lacks as _;
                #of
            }
        }

        #[automatically_derived]
        impl #parameters #root::MapKey for #ident #arguments #bounds {}

        #more
    })
}

fn crate_path(input: &DeriveInput) -> Result<Path> {
    let mut root = parse_quote!(::tabularaft::schema);
    for attribute in input.attrs.iter().filter(|attribute| attribute.path().is_ident("record")) {
        // A type that is a record too has further properties, which the other derive checks.
        attribute.parse_nested_meta(|meta| {
            match meta.path.is_ident("crate") {
                true => root = meta.value()?.parse::<LitStr>()?.parse_with(Path::parse_mod_style)?,
                false => crate::attributes::serde_attributes::skip_value(&meta)?,
            }
            Ok(())
        })?;
    }
    Ok(root)
}

/// Whether serde writes the struct or the variant as its one field.
fn is_newtype(fields: &Fields, serde: &Serde) -> bool {
    serde.transparent || matches!(fields, Fields::Unnamed(fields) if fields.unnamed.len() == 1)
}

impl Shape {
    fn of_fields(
        &mut self,
        fields: &Fields,
        serde: &Serde,
        rule: Option<&LitStr>,
        root: &Path,
    ) -> Result<TokenStream> {
        let stored: Vec<_> = StoredField::all(fields, rule)?.into_iter().map(|(field, _)| field).collect();
        let is_named = matches!(fields, Fields::Named(_));
        // Serde does not tell when it leaves out a field without a name.
        let is_irregular =
            |field: &StoredField| field.serde.refused.is_some() || (field.serde.skips_sometimes && !is_named);
        self.is_json |= stored.iter().any(is_irregular);
        let of = match stored.as_slice() {
            [only] if is_newtype(fields, serde) => only.shape(root, quote!(logical_type())),
            all if is_named => {
                let all = all.iter().map(|field| {
                    TokenStream::from_iter([field.named(root, serde.default.as_ref()), field.key_mark(root)])
                });
                quote!(#root::__private::LogicalType::Struct(::std::vec![#(#all),*]))
            }
            all => {
                let all = all.iter().map(|field| field.shape(root, quote!(logical_type())));
                quote!(#root::__private::LogicalType::Tuple(::std::vec![#(#all),*]))
            }
        };
        self.fields.extend(stored);
        Ok(of)
    }

    fn of_enum(&mut self, data: &DataEnum, of_enum: &Serde, root: &Path) -> Result<TokenStream> {
        let mut variants = Vec::new();
        let has_data = data.variants.iter().any(|variant| !variant.fields.is_empty());
        for (variant, place) in data.variants.iter().zip(0_u64..) {
            let serde = Serde::of(&variant.attrs)?;
            // Serde numbers the variants differently for writing and for reading if one is skipped.
            self.is_json |= serde.skip || serde.reshaped.or(serde.refused).is_some();

            let rule = serde.rename_all.as_ref().or(of_enum.rename_all_fields.as_ref());
            let of = self.of_fields(&variant.fields, &serde, rule, root)?;
            let named = tagged::named_variant(variant, &serde, of_enum, &of, root);
            let ident = &variant.ident;
            let probe = tagged::probe(&quote!(Self), root);
            let is_numbered = quote!(#probe.json(&Self::#ident {}).is_some_and(|json| json == #place));
            let mark = (!has_data).then(|| quote!(.marked(#root::__private::Mark::Numbered, #is_numbered)));
            variants.push(quote!(#named #mark));
        }
        Ok(quote!(#root::__private::LogicalType::Enum(::std::vec![#(#variants),*])))
    }
}

/// `KeyField` for a newtype or an enum without data, and the handles on the fields of a struct.
fn more(input: &DeriveInput, serde: &Serde, fields: &[StoredField], root: &Path) -> TokenStream {
    let (ident, visibility) = (&input.ident, &input.vis);
    let key_field = |bounds: TokenStream, verified: TokenStream, value: TokenStream| {
        quote! {
            #[automatically_derived]
            impl #root::KeyField for #ident #bounds {
                const KEY_VERIFIED: bool = #verified;

                fn append_to_key(&self, key: &mut ::std::vec::Vec<u8>) {
                    #root::__private::StoredKey::append_stored(&#value, key);
                }
            }
        }
    };
    match (&input.data, fields) {
        (Data::Enum(data), _) if data.variants.iter().all(|variant| variant.fields.is_empty()) => {
            let places = data.variants.iter().zip(0_u64..).map(|(variant, place)| {
                let variant = &variant.ident;
                quote!(Self::#variant { .. } => #place)
            });
            key_field(quote!(), quote!(true), quote!(match *self { #(#places),* }))
        }
        (Data::Struct(data), [StoredField { member, ty, is_json: false, .. }])
            if is_newtype(&data.fields, serde) =>
        {
            // The lifetime makes the compiler check the bound where the type is used as a key, and not here.
            let bounds = quote!(where for<'key> #ty: #root::__private::StoredKey);
            key_field(
                bounds,
                quote!(<#ty as #root::__private::StoredKey>::KEY_VERIFIED),
                quote!(self.#member),
            )
        }
        (Data::Struct(data), [_, ..]) if matches!(data.fields, Fields::Named(_)) && !serde.transparent => {
            let (members, values) = stored_field::handles(fields.iter(), root, &quote!(__R));
            let allowed = stored_field::allowed();
            quote! {
                #allowed
                const _: () = {
                    #visibility struct __Fields<__R> { #members }

                    impl #root::__private::Nested for #ident {
                        type Fields<__R> = __Fields<__R>;

                        fn fields<__R>(path: #root::__private::Names) -> __Fields<__R> {
                            __Fields { #values }
                        }
                    }
                };
            }
        }
        _ => quote!(),
    }
}
