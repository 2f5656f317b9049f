//! What builds before release 0.1.0 offered and that release lacked. New programs do not use it.

use crate::error::RecordError;
use crate::key::encoded::Key;
use crate::record::value::Value;
use crate::table::copy_mode::CopyMode;
use crate::table::definition::TableDef;

impl CopyMode {
    #[doc(hidden)]
    #[deprecated(since = "0.1.0", note = "use `is_on_disk`")]
    #[must_use]
    pub const fn is_on_disc(self) -> bool {
        self.is_on_disk()
    }
}

impl TableDef {
    #[doc(hidden)]
    #[deprecated(since = "0.1.0", note = "use `key_of_record` or `key_of_parts`")]
    pub fn key_of_values(&self, values: &[Value]) -> Result<Key, RecordError> {
        self.key_of_record(&self.shape.encode(values)?)
    }
}

impl Key {
    #[doc(hidden)]
    #[deprecated(since = "0.1.0", note = "use `TableDef::key_of_parts`")]
    #[must_use]
    pub fn joined(self, rest: &[u8]) -> Self {
        Self::from_bytes([self.as_bytes(), rest].concat())
    }
}
