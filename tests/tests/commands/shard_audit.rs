//! The audit events of `store-admin shards`.

use tabularaft_processes::{NodeProcess, create_table};

#[test]
fn each_change_of_the_shards_has_an_audit_event() {
    let [home, shard] = [(); 2].map(|()| NodeProcess::launch("n@localhost", &[]));
    create_table(&home);
    home.done(&format!("shards create a={}", home.address));
    home.done("shards create-table item --partition-key id");
    for (command, in_home, in_shard) in [
        (
            format!("shards add b={}", shard.address),
            "shards change shards.catalog",
            "shards change shards.holding",
        ),
        ("shards drain a".to_owned(), " moves=[{", "table create item.part"),
        ("shards remove a".to_owned(), "shards delete shards.holding", " is_importing=true"),
        ("shards drop-table item --yes".to_owned(), r#" dropped={"item":1}"#, "table drop item.part"),
    ] {
        let before = home.done("cluster events").matches(in_home).count();
        home.done(&command);
        let events = home.done("cluster events");
        assert!(events.matches(in_home).count() > before, "{command}: {events}");
        let events = shard.done("cluster events");
        assert!(events.contains(in_shard), "{command}: {events}");
    }
}
