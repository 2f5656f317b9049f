//! The macro that makes an update function known to the leader.

/// Registers a `static` [`Function`](crate::Function) with every program that this crate is linked into. Write it
/// outside of functions; the notes on linking at [`register_module!`](crate::register_module) apply here too.
#[macro_export]
macro_rules! register_function {
    ($function:path $(,)?) => {
        const _: () = {
            $crate::schema::__private::inventory::submit! { $crate::internal::Registered::new(&$function) }
        };
    };
}
