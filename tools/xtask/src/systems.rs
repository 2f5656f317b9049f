//! `cargo xtask systems`: the crates compile for macOS and Windows. It needs the standard library of each target, but no
//! linker and no SDK.

use crate::step;

/// The packages depend on all others that are promised for their system.
const TARGETS: [(&str, &[&str]); 2] = [
    ("aarch64-apple-darwin", &["--package=store-admin", "--package=tabularaft-broker"]),
    ("x86_64-pc-windows-msvc", &["--package=store-admin", "--package=tabularaft-discovery"]),
];

/// The `links` keys of the crates with C code. A setting for such a key replaces the crate's build script.
const C_LIBRARIES: [&str; 2] = ["ring_core_0_17_14_", "mimalloc"];

pub(crate) fn run() -> Result<(), String> {
    for (target, packages) in TARGETS {
        let mut check =
            step::cargo(&["check", "--locked", "--profile=demo", "--all-features", "--target", target]);
        check.args(packages).arg("--package=tabularaft-testing");
        check
            .args(C_LIBRARIES.map(|library| format!("--config=target.{target}.{library}.rustc-link-lib=[]")));
        step::run(&mut check)
            .map_err(|why| format!("{why}; if `core` is missing: `rustup target add {target}`"))?;
    }
    Ok(())
}
