//! Certificates from mounted Secrets, and the pilot's own TLS connections to its database.

pub(super) mod connect;
pub(super) mod key;
pub(super) mod mounted;
