//! Records as Rust programs have them: their types, the checks of their values, and changes of their structs.

mod bulk;
mod commands;
mod declarations;
mod deletions;
mod deployed_indexes;
mod in_doubt;
mod index_build_space;
mod index_option;
mod lent;
mod losses;
mod mnesia;
mod new_ends;
mod random_definitions;
mod random_operations;
mod reference;
mod restored;
mod rolling;
mod skipped_migrations;
mod stored;
pub(crate) mod support;
mod tagged;
mod tagged_samples;
mod versions;
mod wrong_data;
