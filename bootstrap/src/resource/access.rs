//! The fields for generated Secrets and declared users. The comments on the fields are the reference that people read.

use super::features::Service;
use super::follow::{self, FollowSection};
use super::reader::{Found, Reader};
use crate::access::declared::{DeclaredDatabase, DeclaredUser, MOST_ENTRIES};
use crate::access::follow::Follow;
use crate::backup::{Backup, SourceArchive};
use crate::constraint::Check;
use crate::manifest::node::NodeExt;
use crate::profile::rules::matches;
use crate::profile::security::Declarations;
use policies::policy::file::Written;
use schemars::JsonSchema;
use serde::Deserialize;

/// The fields of a database that has a primary.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ClientFields {
    /// Up to 64 databases to create, without a restart (docs/tasks/users.md). Removing an entry drops nothing.
    #[schemars(length(max = MOST_ENTRIES))]
    #[schemars(extend("x-check" = Check::Entries))]
    pub(crate) databases: Option<Vec<DeclaredDatabase>>,
    /// Up to 64 users, each with a Secret for an application (docs/tasks/users.md). Removing an entry locks the user,
    /// and drops nothing. Default with `secure`, unless `authentication.application` is set: `app`, which owns the database `app`.
    #[schemars(length(max = MOST_ENTRIES))]
    #[schemars(extend("x-check" = Check::Entries))]
    pub(crate) users: Option<Vec<DeclaredUser>>,
    /// The Service `NAME-read`.
    pub(crate) read_service: Option<Service>,
    /// Where the data comes from: either `server` for an import, or `archive` for a standby.
    pub(crate) follow: Option<FollowSection>,
}

impl ClientFields {
    pub(crate) fn archive(&self) -> Option<&SourceArchive> {
        self.follow.as_ref()?.archive.as_ref()
    }

    pub(super) fn import(&self) -> Option<Follow> {
        Some(Follow { server: self.follow.as_ref()?.server.clone()? })
    }
}

/// The rules for `certificates`, and for those of these fields that the database has. `backup` is its destination.
pub(super) fn validate(reader: &mut Reader, spec: &Found<'_>, backup: Option<&Backup>) {
    if let Some(found) = spec.get("certificates")
        && spec.get("secure").is_none_or(|secure| secure.node.value != Written::Flag(true))
    {
        reader.beyond(&found, "come with a generated certificate", "remove this field, or `secure: false`");
    }
    let security = reader.profile.security;
    let users = spec.get("users").map(|users| users.items()).unwrap_or_default();
    if !users.is_empty() && (security.has_users || security.declarations.is_some()) {
        reader.needed(spec, "authentication", "users need passwords: remove `secure: false`");
    }
    if let Some(declarations) = security.declarations {
        users.iter().for_each(|user| validate_user(reader, user, declarations));
    }
    if !security.has_users {
        return;
    }
    follow::validate(reader, spec, backup);
    for database in spec.get("databases").iter().flat_map(Found::items) {
        let extensions = database.node.entries().iter().find(|entry| entry.name() == "extensions");
        if let Some(entry) = extensions.filter(|_| !security.has_extensions) {
            reader.unknown(&database, entry, &["name"]);
        }
    }
}

/// A user of a database without a primary.
fn validate_user(reader: &mut Reader, user: &Found<'_>, declarations: Declarations) {
    for (field, names) in [("name", declarations.user_names), ("database", Some(declarations.database_names))] {
        if let (Some(found), Some(names)) = (user.get(field), names) {
            reader.require(&found, |text| matches(names.pattern, text), names.rule, "choose another name");
        }
    }
    if let Some(found) = user.get("access") {
        let remedy = "choose one, or manage this user in the database itself";
        reader.require(&found, |text| text != "keep", "be owner, readWrite or readOnly for this database", remedy);
    }
}
