//! Modules: parts of an application that bring their own tables.

use std::collections::BTreeMap;

use crate::error::{Error, MissingModules, ModuleError, Result};
use crate::lean::sort::LeanSort;
use crate::module::boot_hook::Boot;
use crate::module::copy_hook::CopyModes;
use crate::name::TableName;
use crate::panics::unless_it_panics;
use crate::table::copy_mode::CopyMode;
use crate::table::definition::TableDef;

/// A part of an application that brings its own tables. Linking it is enough: [`register_module!`](crate::register_module)
/// makes every node of the program know it.
///
/// ```
/// use serde::{Deserialize, Serialize};
/// use tabularaft_schema::{Boot, CopyModes, CopyMode, Module, Record, Result, register_module};
///
/// #[derive(Record, Serialize, Deserialize)]
/// #[record(table = "route", kind = "bag", copy = "ram", crate = "tabularaft_schema")]
/// struct Route {
///     #[key]
///     topic: String,
/// }
///
/// struct Router;
///
/// impl Module for Router {
///     fn name(&self) -> &'static str {
///         "router"
///     }
///
///     fn boot(&self, boot: &mut Boot) -> Result<()> {
///         boot.create_table::<Route>()
///     }
///
///     fn copy(&self, copy: &mut CopyModes) -> Result<()> {
///         copy.copy_table::<Route>(CopyMode::Ram)
///     }
/// }
///
/// register_module!(Router);
///
/// # fn main() -> Result<()> {
/// assert_eq!(tabularaft_schema::boot_modules()?.len(), 1);
/// # Ok(())
/// # }
/// ```
///
/// Hooks MUST be pure declarations: they may run more than once, and must then declare the same. Nodes may have
/// different modules, but a node cannot join a cluster whose table contradicts its declaration.
pub trait Module: Sync {
    /// The module's name, unique in the program. [`require_modules`] looks for it.
    fn name(&self) -> &'static str;

    /// Declares the tables the module needs. They are created when the node boots, if they do not exist.
    ///
    /// # Errors
    /// Whatever keeps the module from working; the node does not start then.
    fn boot(&self, boot: &mut Boot) -> Result<()>;

    /// Declares how a joining node holds the module's tables. Other tables are held as their definitions say.
    ///
    /// # Errors
    /// Whatever keeps the node from joining.
    fn copy(&self, copy: &mut CopyModes) -> Result<()> {
        let _ = copy;
        Ok(())
    }
}

/// An entry in the program's list of modules; made by [`register_module!`](crate::register_module).
pub struct Registration(pub &'static dyn Module);

inventory::collect!(Registration);

/// Registers a value as a [`Module`] of every program this crate is linked into. The value must be a constant
/// expression, most often a unit struct; write the macro outside of functions.
///
/// ```
/// # use tabularaft_schema::{Boot, Module, Result, register_module};
/// struct Retainer;
/// # impl Module for Retainer {
/// #     fn name(&self) -> &'static str { "retainer" }
/// #     fn boot(&self, _: &mut Boot) -> Result<()> { Ok(()) }
/// # }
/// register_module!(Retainer);
/// # fn main() {
/// assert!(tabularaft_schema::require_modules(&["retainer"]).is_ok());
/// # }
/// ```
///
/// # Linking
///
/// The module's crate must be part of the program, and a crate that nothing refers to is not, even if `Cargo.toml`
/// names it. Any use of it is enough; if there is none, write `use the_crate as _;`. To detect a missing module,
/// list the expected ones with [`require_modules`].
#[macro_export]
macro_rules! register_module {
    ($module:expr $(,)?) => {
        const _: () = {
            static MODULE: &'static dyn $crate::Module = &$module;
            $crate::__private::inventory::submit! { $crate::__private::Registration(MODULE) }
        };
    };
}

/// The modules linked into this program, sorted by name.
#[must_use]
pub fn registered_modules() -> Vec<&'static dyn Module> {
    let mut modules: Vec<_> =
        inventory::iter::<Registration>.into_iter().map(|registration| registration.0).collect();
    modules.lean_sort_by_key(|module| module.name());
    modules
}

/// Checks that the named modules are linked into this program.
///
/// # Errors
/// [`MissingModules`] names those that are not, and says how to link them.
pub fn require_modules(names: &[&str]) -> Result<(), MissingModules> {
    let linked: Vec<_> = registered_modules().iter().map(|module| module.name().to_owned()).collect();
    let missing: Vec<_> = names.iter().filter(|name| !linked.iter().any(|linked| linked == *name)).collect();
    if missing.is_empty() {
        return Ok(());
    }
    Err(MissingModules { missing: missing.into_iter().map(|name| (*name).to_owned()).collect(), linked })
}

/// Runs the boot hooks of all linked modules, in the order of their names, and returns the tables they ask for,
/// sorted by name.
///
/// # Errors
/// [`Error::Module`](crate::error::Error::Module) if two modules contradict each other or a hook fails.
pub fn boot_modules() -> Result<Vec<TableDef>> {
    Ok(boot_all()?.tables.into_values().collect())
}

/// As [`boot_modules`], with the record types.
pub fn boot_all() -> Result<Boot> {
    boot(&registered_modules())
}

/// Runs the boot hooks of these modules and returns the tables they need.
pub(crate) fn boot(modules: &[&'static dyn Module]) -> Result<Boot> {
    check_names(modules)?;
    let mut boot = Boot::default();
    for module in modules {
        run_hook(module.name(), "boot", || module.boot(&mut boot))?;
    }
    Ok(boot)
}

/// Runs the copy hooks of all linked modules, in the order of their names, and returns how a joining node is to hold
/// tables; `None` means no copy, and tables that are absent are held as their definitions say.
///
/// # Errors
/// [`Error::Module`](crate::error::Error::Module) if two modules contradict each other or a hook fails.
pub fn copy_modules() -> Result<BTreeMap<TableName, Option<CopyMode>>> {
    Ok(copy(&registered_modules())?.0)
}

/// Runs the copy hooks of these modules and returns what they ask for.
pub(crate) fn copy(modules: &[&'static dyn Module]) -> Result<CopyModes> {
    check_names(modules)?;
    let mut copy = CopyModes::default();
    for module in modules {
        run_hook(module.name(), "copy", || module.copy(&mut copy))?;
    }
    Ok(copy)
}

/// Expects the modules sorted by name.
fn check_names(modules: &[&'static dyn Module]) -> Result<(), ModuleError> {
    let twice = modules.iter().zip(modules.iter().skip(1)).find(|(a, b)| a.name() == b.name());
    twice.map_or(Ok(()), |(module, _)| Err(ModuleError::DuplicateName { name: module.name() }))
}

fn run_hook(
    module: &'static str,
    hook: &'static str,
    run: impl FnOnce() -> Result<(), Error>,
) -> Result<(), ModuleError> {
    let returned = unless_it_panics(run).ok_or(ModuleError::Panicked { module, hook })?;
    returned.map_err(|error| ModuleError::Hook { module, hook, error: Box::new(error) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::field_type::FieldType;

    #[test]
    fn the_panic_of_a_hook_is_its_error() {
        let error = run_hook("router", "boot", || panic!("on purpose")).unwrap_err();
        assert_eq!(error.to_string(), "the boot hook of module `router` panicked");
    }

    struct Example {
        name: &'static str,
        mode: CopyMode,
    }

    impl Module for Example {
        fn name(&self) -> &'static str {
            self.name
        }

        fn boot(&self, boot: &mut Boot) -> Result<()> {
            let def =
                TableDef::builder("shared")?.field("id", FieldType::U64).key("id").copy(self.mode).build()?;
            boot.create(def)
        }

        fn copy(&self, copy: &mut CopyModes) -> Result<()> {
            copy.set(TableName::new("shared")?, Some(self.mode))
        }
    }

    struct Refusing;

    impl Module for Refusing {
        fn name(&self) -> &'static str {
            "refusing"
        }

        fn boot(&self, _: &mut Boot) -> Result<()> {
            Err(ModuleError::other("no licence").into())
        }
    }

    const ONE: &dyn Module = &Example { name: "one", mode: CopyMode::Ram };
    const TWO: &dyn Module = &Example { name: "two", mode: CopyMode::Ram };
    const TWO_ON_DISC: &dyn Module = &Example { name: "two", mode: CopyMode::Disc };

    crate::register_module!(Example { name: "registered", mode: CopyMode::Ram });

    #[test]
    fn a_registered_module_is_found_and_a_missing_one_is_named() {
        assert_eq!(registered_modules().len(), 1);
        assert!(require_modules(&["registered"]).is_ok());
        let error = require_modules(&["registered", "router"]).unwrap_err();
        assert_eq!(error.missing, ["router"]);
        assert!(
            error.to_string().contains("not linked into this program: router; linked are: registered."),
            "{error}"
        );
    }

    #[test]
    fn modules_may_share_a_table_if_they_agree_on_it() {
        assert_eq!(boot(&[ONE, TWO]).unwrap().tables().count(), 1);
        assert_eq!(copy(&[ONE, TWO]).unwrap().copies().count(), 1);
        assert_eq!(
            boot(&[ONE, TWO_ON_DISC]).unwrap_err().to_string(),
            "the boot hook of module `two` failed: the linked modules define table `shared` in two ways: \
             copy is disc here and ram there"
        );
        assert_eq!(
            copy(&[ONE, TWO_ON_DISC]).unwrap_err().to_string(),
            "the copy hook of module `two` failed: the linked modules ask for different copies of table `shared`: \
             disc and ram"
        );
    }

    #[test]
    fn two_modules_of_one_name_are_refused() {
        let error = boot(&[TWO, TWO_ON_DISC]).unwrap_err();
        assert_eq!(error.to_string(), "two linked modules are named `two`; rename one of them");
    }

    #[test]
    fn a_failing_hook_is_named() {
        let error = boot(&[&Refusing]).unwrap_err();
        assert_eq!(error.to_string(), "the boot hook of module `refusing` failed: no licence");
    }
}
