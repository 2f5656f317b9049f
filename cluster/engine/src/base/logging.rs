//! tracing's macros, with the targets that users' log filters name.
//!
//! The targets do not show that the engine is a crate. For example, the module `raft` logs as `tabularaft::engine::raft`, and
//! `transport` logs as `tabularaft::transport`.

const TARGET_BYTES_MAX: usize = 96;

/// The target of a module, computed at compile time.
pub(crate) struct LogTarget {
    bytes: [u8; TARGET_BYTES_MAX],
    length: usize,
}

impl LogTarget {
    pub(crate) const fn of(module_path: &str) -> Self {
        let (_, module) = module_path.as_bytes().split_at("tabularaft_engine::".len());
        let prefix: &[u8] = match starts_with(module, b"base") || starts_with(module, b"transport") {
            true => b"tabularaft::",
            false => b"tabularaft::engine::",
        };
        Self { bytes: [0; TARGET_BYTES_MAX], length: 0 }.followed_by(prefix).followed_by(module)
    }

    const fn followed_by(mut self, text: &[u8]) -> Self {
        let (_, free) = self.bytes.split_at_mut(self.length);
        free.split_at_mut(text.len()).0.copy_from_slice(text);
        self.length += text.len();
        self
    }

    pub(crate) const fn as_str(&self) -> &str {
        match str::from_utf8(self.bytes.split_at(self.length).0) {
            Ok(target) => target,
            Err(_) => panic!("the target consists of whole strings"),
        }
    }
}

const fn starts_with(text: &[u8], prefix: &[u8]) -> bool {
    match (text, prefix) {
        ([first, text @ ..], [wanted, prefix @ ..]) => *first == *wanted && starts_with(text, prefix),
        _ => prefix.is_empty(),
    }
}

macro_rules! target {
    () => {{
        const TARGET: &$crate::base::logging::LogTarget =
            &$crate::base::logging::LogTarget::of(module_path!());
        const { TARGET.as_str() }
    }};
}

macro_rules! debug {
    ($($fields:tt)+) => { tracing::debug!(target: $crate::base::logging::target!(), $($fields)+) };
}

macro_rules! info {
    ($($fields:tt)+) => { tracing::info!(target: $crate::base::logging::target!(), $($fields)+) };
}

macro_rules! warning {
    ($($fields:tt)+) => { tracing::warn!(target: $crate::base::logging::target!(), $($fields)+) };
}

macro_rules! error {
    ($($fields:tt)+) => { tracing::error!(target: $crate::base::logging::target!(), $($fields)+) };
}

/// The engine's spans belong to tasks that outlive their caller. So they have no parent, which they would keep open.
macro_rules! debug_span {
    ($($fields:tt)+) => { tracing::debug_span!(target: $crate::base::logging::target!(), parent: None, $($fields)+) };
}

/// As `debug_span`.
macro_rules! info_span {
    ($($fields:tt)+) => { tracing::info_span!(target: $crate::base::logging::target!(), parent: None, $($fields)+) };
}

// A macro that is defined as `warn` cannot be told from the attribute of that name.
pub(crate) use debug;
pub(crate) use debug_span;
pub(crate) use error;
pub(crate) use info;
pub(crate) use info_span;
pub(crate) use target;
pub(crate) use warning as warn;

#[cfg(test)]
mod tests {
    use super::LogTarget;

    #[test]
    fn each_layer_has_the_target_of_its_releases() {
        assert_eq!(target!(), "tabularaft::base::logging::tests");
        assert_eq!(
            LogTarget::of("tabularaft_engine::transport::dial").as_str(),
            "tabularaft::transport::dial"
        );
        assert_eq!(LogTarget::of("tabularaft_engine::transfer").as_str(), "tabularaft::engine::transfer");
    }
}
