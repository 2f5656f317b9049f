//! The list of Mnesia's functions is complete.

use std::fs;
use std::path::{Path, PathBuf};

/// What `mnesia` exports for users, OTP 25: a name is found on the page as `name/`, followed by its arities.
const EXPORTED: &[&str] = &[
    "abort",
    "activate_checkpoint",
    "activity",
    "add_table_copy",
    "add_table_index",
    "all_keys",
    "async_dirty",
    "backup",
    "backup_checkpoint",
    "change_config",
    "change_table_access_mode",
    "change_table_copy_type",
    "change_table_frag",
    "change_table_load_order",
    "change_table_majority",
    "clear_table",
    "create_schema",
    "create_table",
    "deactivate_checkpoint",
    "del_table_copy",
    "del_table_index",
    "delete",
    "delete_object",
    "delete_schema",
    "delete_table",
    "delete_table_property",
    "dirty_all_keys",
    "dirty_delete",
    "dirty_delete_object",
    "dirty_first",
    "dirty_index_match_object",
    "dirty_index_read",
    "dirty_last",
    "dirty_match_object",
    "dirty_next",
    "dirty_prev",
    "dirty_read",
    "dirty_select",
    "dirty_slot",
    "dirty_update_counter",
    "dirty_write",
    "dump_log",
    "dump_tables",
    "dump_to_textfile",
    "error_description",
    "ets",
    "first",
    "foldl",
    "foldr",
    "force_load_table",
    "index_match_object",
    "index_read",
    "info",
    "install_fallback",
    "is_transaction",
    "kill",
    "last",
    "lkill",
    "load_textfile",
    "lock",
    "match_object",
    "move_table_copy",
    "next",
    "prev",
    "read",
    "read_lock_table",
    "read_table_property",
    "report_event",
    "restore",
    "s_delete",
    "s_delete_object",
    "s_write",
    "schema",
    "select",
    "set_debug_level",
    "set_master_nodes",
    "snmp_close_table",
    "snmp_get_mnesia_key",
    "snmp_get_next_index",
    "snmp_get_row",
    "snmp_open_table",
    "start",
    "stop",
    "subscribe",
    "sync_dirty",
    "sync_log",
    "sync_transaction",
    "system_info",
    "table",
    "table_info",
    "transaction",
    "transform_table",
    "traverse_backup",
    "uninstall_fallback",
    "unsubscribe",
    "wait_for_tables",
    "wread",
    "write",
    "write_lock_table",
    "write_table_property",
];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// The cells of each row of each table, without headings.
fn rows() -> Vec<Vec<String>> {
    let page = fs::read_to_string(root().join("docs/reference/mnesia-functions.md")).unwrap();
    let lines = page.lines().filter(|line| line.starts_with("| ") && !line.starts_with("| Mnesia |"));
    lines
        .map(|line| line.trim_matches('|').split(" | ").map(|cell| cell.trim().to_owned()).collect())
        .collect()
}

/// The texts between backticks.
fn quoted(cell: &str) -> Vec<&str> {
    cell.split('`').skip(1).step_by(2).collect()
}

#[test]
fn every_exported_function_of_mnesia_has_a_row() {
    let rows = rows();
    let named: Vec<&str> = rows.iter().flat_map(|row| quoted(&row[0])).collect();
    for function in EXPORTED {
        let found = named.iter().any(|name| name.split('/').next() == Some(function) && name.contains('/'));
        assert!(found, "mnesia:{function} has no row in docs/reference/mnesia-functions.md");
    }
}
