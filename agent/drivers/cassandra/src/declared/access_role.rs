//! The roles that hold the permissions of declared users. Pure.
//!
//! A Cassandra role has no comment in which the pilots could record an entry. So a declared user is a member of a role without a
//! login, whose name gives the access, the keyspace and the datacenter that declares it. Backups include that membership.

use crate::quote::name as quoted;
use bootstrap::access::declared::AccessLevel;

pub(super) const PREFIX: &str = "pilotmesh-access:";
const LEVELS: [AccessLevel; 3] = [AccessLevel::Owner, AccessLevel::ReadWrite, AccessLevel::ReadOnly];

/// One level of access to one keyspace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct AccessRole<'a> {
    pub(crate) access: AccessLevel,
    pub(crate) keyspace: &'a str,
    pub(crate) datacenter: &'a str,
}

fn word(access: AccessLevel) -> &'static str {
    match access {
        AccessLevel::Owner => "owner",
        AccessLevel::ReadWrite => "readWrite",
        AccessLevel::ReadOnly => "readOnly",
    }
}

impl<'a> AccessRole<'a> {
    pub(crate) fn parse(name: &'a str) -> Option<Self> {
        let (level, rest) = name.strip_prefix(PREFIX)?.split_once(':')?;
        let (keyspace, datacenter) = rest.split_once(':')?;
        let access = LEVELS.into_iter().find(|access| word(*access) == level)?;
        Some(Self { access, keyspace, datacenter })
    }

    pub(crate) fn name(self) -> String {
        format!("{PREFIX}{}:{}:{}", word(self.access), self.keyspace, self.datacenter)
    }

    /// Whether both give the same permissions, whichever datacenter declares them.
    pub(crate) fn is_like(self, other: AccessRole<'_>) -> bool {
        self.access == other.access && self.keyspace == other.keyspace
    }

    /// Each resource as `system_auth` names it, with the statement that grants the role's permissions on it.
    pub(super) fn grants(self) -> [(String, String); 2] {
        let (on_data, on_functions) = match self.access {
            AccessLevel::Owner => ("ALL PERMISSIONS", "ALL PERMISSIONS"),
            AccessLevel::ReadWrite => ("SELECT, MODIFY", "EXECUTE"),
            AccessLevel::ReadOnly => ("SELECT", "EXECUTE"),
        };
        let target = format!("KEYSPACE {} TO {}", quoted(self.keyspace), quoted(&self.name()));
        [
            (format!("data/{}", self.keyspace), format!("GRANT {on_data} ON {target}")),
            (format!("functions/{}", self.keyspace), format!("GRANT {on_functions} ON ALL FUNCTIONS IN {target}")),
        ]
    }

    /// Whether a resource is the keyspace, or one of its tables or functions.
    pub(crate) fn covers(self, resource: &str) -> bool {
        let mut parts = resource.split('/');
        matches!(parts.next(), Some("data" | "functions")) && parts.next() == Some(self.keyspace)
    }
}
