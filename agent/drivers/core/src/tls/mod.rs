//! Certificates from mounted Secrets, and the pilot's own TLS connections to its database.

pub mod connect;
pub mod key;
pub mod mounted;
pub mod name;
pub mod preflight;
