//! What the spelling of a type says about it.

use proc_macro2::{TokenStream, TokenTree};
use syn::{GenericArgument, Ident, PathArguments, Type};

/// The types that store their parameters. Another one, such as `Id<T>`, may only name them.
const CONTAINERS: [&str; 9] =
    ["Box", "Arc", "Option", "Vec", "VecDeque", "BTreeSet", "HashSet", "BTreeMap", "HashMap"];

/// The last name of a type's path, and its parameters.
pub(crate) fn split(ty: &Type) -> Option<(String, Vec<&Type>)> {
    let last = match ty {
        Type::Group(group) => return split(&group.elem),
        Type::Path(path) => path.path.segments.last()?,
        _ => return None,
    };
    let PathArguments::AngleBracketed(arguments) = &last.arguments else { return None };
    let types = arguments.args.iter().filter_map(|argument| match argument {
        GenericArgument::Type(ty) => Some(ty),
        _ => None,
    });
    Some((last.ident.to_string(), types.collect()))
}

/// Whether a value of this type holds one of the type that is being derived.
pub(crate) fn contains(ty: &Type, own: &Ident) -> bool {
    let inner = match ty {
        Type::Path(path) if path.path.is_ident(own) || path.path.is_ident("Self") => return true,
        Type::Tuple(tuple) => tuple.elems.iter().collect(),
        Type::Array(array) => vec![&*array.elem],
        _ => split(ty).filter(|(name, _)| CONTAINERS.contains(&name.as_str())).unwrap_or_default().1,
    };
    inner.into_iter().any(|inner| contains(inner, own))
}

pub(crate) fn mentions(tokens: TokenStream, name: &Ident) -> bool {
    tokens.into_iter().any(|token| match token {
        TokenTree::Ident(ident) => ident == *name,
        TokenTree::Group(group) => mentions(group.stream(), name),
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use syn::parse_quote;

    use crate::shape::field_shape;

    #[test]
    fn a_type_that_contains_itself_is_refused_with_the_way_out() {
        let derive = |field: proc_macro2::TokenStream| field_shape(&parse_quote!(struct Tree { #field }));
        let refused = derive(parse_quote!(next: Vec<(u8, Option<Box<Tree>>)>)).unwrap_err();
        assert!(refused.to_string().contains("#[record(serde)]"));
        derive(parse_quote!(#[record(serde)] next: Vec<Tree>)).unwrap();
        derive(parse_quote!(parent: Id<Tree>, foreign: other::Tree)).unwrap();
    }
}
