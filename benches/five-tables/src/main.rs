//! Links the library of this package, so that a measured build includes the linker.

fn main() -> Result<(), tabularaft::Error> {
    five_tables::run()
}
