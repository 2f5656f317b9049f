//! `Debug` for handles, so that the application's structs which hold them can derive it.

/// Shows the name of the type and at most one field: the rest is the node's state, and may hold records or secrets.
#[macro_export]
macro_rules! impl_debug {
    ($type:ident $(<$($generic:tt),+>)? $(, $($field:ident).+)?) => {
        impl $(<$($generic),+>)? std::fmt::Debug for $type $(<$($generic),+>)? {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.debug_tuple(stringify!($type))$(.field(&self.$($field).+))?.finish_non_exhaustive()
            }
        }
    };
}

pub use impl_debug;
