//! What `secure`, declared users and `pilot connect` need to know about a database.

use crate::access::client::{ClientProgram, Session, Target, UnsupportedSession, Urls};
use serde::Serialize;

/// A part of the profile.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Security {
    /// The default memory limit.
    pub(crate) memory: &'static str,
    /// Whether the spec has `users` and `databases`, which a primary applies, and `secure` adds a default user.
    pub(crate) has_users: bool,
    /// What the spec of a database without a primary can declare instead.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) declarations: Option<Declarations>,
    /// Whether a declared database can have extensions.
    pub(crate) has_extensions: bool,
    /// Whether the spec has `tls.internode`. Otherwise it has `tls.mode`.
    pub(crate) has_internode_tls: bool,
    /// Whether members authenticate each other with a shared key.
    pub has_key_file: bool,
    /// Whether the pilots can apply new passwords to existing data without knowing the old ones.
    #[serde(skip)]
    pub resets_passwords: bool,
    /// Whether a running server loads a changed `ca.crt`.
    #[serde(skip)]
    pub reloads_ca: bool,
    /// The connection strings of a declared user.
    #[serde(skip)]
    pub urls: Option<fn(&Target<'_>) -> Urls>,
    /// The database's own client.
    #[serde(skip)]
    pub client: fn(&Session<'_>) -> Result<ClientProgram, UnsupportedSession>,
}

/// The declared entries of a database without a primary.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Declarations {
    /// The spec's lists of named entries.
    pub(crate) fields: &'static [&'static str],
    /// What a user's `name` must be, if not any text.
    pub(crate) user_names: Option<NameRule>,
    /// What its `database` must be.
    pub(crate) database_names: NameRule,
    /// The default of `dataCenter`, if the spec has that.
    pub(crate) default_datacenter: Option<&'static str>,
}

/// The names that a server takes literally.
#[derive(Clone, Copy, Serialize)]
pub(crate) struct NameRule {
    pub(crate) pattern: &'static str,
    /// The same in words, after "must".
    pub(crate) rule: &'static str,
}
