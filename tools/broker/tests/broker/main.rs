//! The broker as processes, with real clients.
