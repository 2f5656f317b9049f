//! `store-admin` on services, needs, locks, singletons and their tables; and the examples that use these.

mod locks;
mod needs;
mod operator;
mod services;
mod singletons;
mod system_tables;

// Each example ends in its test. As modules they need no test programs of their own.
#[path = "../../../../cluster/examples/address_book.rs"]
mod address_book;
#[path = "../../../../cluster/examples/offers_and_needs.rs"]
#[expect(dead_code, reason = "its `main` reads the command line")]
mod offers_and_needs;
#[path = "../../../../cluster/examples/scheduler.rs"]
mod scheduler;

#[test]
fn the_guide_shows_the_scheduler_as_it_is() {
    let (_, example) = include_str!("../../../../cluster/examples/scheduler.rs").split_once("\n\n").unwrap();
    let (program, _) = example.split_once("\n#[test]").unwrap();
    assert!(include_str!("../../../../docs/guide/singletons.md").contains(program));
}
