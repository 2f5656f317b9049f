//! A seed repeats its run only in programs that link the same modules.
//!
//! A node sends the names of its modules when it joins, and on a slow link each byte takes time. So the tests of this crate
//! register an empty module for the module of the program `trial`.

use tabularaft::schema::registered_modules;

const MODULE_OF_TRIAL: &str = "billing";

pub(super) fn assert_same_in_all_programs() {
    let linked: Vec<&str> = registered_modules().into_iter().map(|module| module.name()).collect();
    assert_eq!(linked, [MODULE_OF_TRIAL], "a seed would run differently in `trial` and in a test");
}

#[cfg(test)]
mod tests {
    use tabularaft::{Boot, Module, register_module, schema};

    struct EmptyModule;

    impl Module for EmptyModule {
        fn name(&self) -> &'static str {
            super::MODULE_OF_TRIAL
        }

        fn boot(&self, _: &mut Boot) -> schema::Result<()> {
            Ok(())
        }
    }

    register_module!(EmptyModule);

    #[test]
    fn the_tests_link_no_further_module() {
        super::assert_same_in_all_programs();
    }
}
