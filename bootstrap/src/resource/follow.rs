//! The `follow` section. The comments on the fields are the reference that people read.

use super::features::validate_source;
use super::reader::{Found, Reader};
use crate::access::declared::MOST_ENTRIES;
use crate::access::follow::SourceServer;
use crate::backup::{Backup, SourceArchive};
use policies::policy::file::Written;
use schemars::JsonSchema;
use serde::Deserialize;

/// Where the data comes from.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[schemars(rename = "Follow")]
pub(crate) struct FollowSection {
    /// A running server, whose databases are imported (docs/tasks/import.md).
    pub(crate) server: Option<SourceServer>,
    /// Another cluster's backup destination, which this cluster follows as a standby (docs/tasks/standby.md). It is only
    /// read. It requires `backup`, and inherits nothing from it. A change starts a rolling restart.
    pub(crate) archive: Option<SourceArchive>,
}

/// `own` is the cluster's backup destination.
pub(super) fn validate(reader: &mut Reader, spec: &Found<'_>, own: Option<&Backup>) {
    let Some(follow) = spec.get("follow").filter(|found| matches!(found.node.value, Written::Map(_))) else { return };
    if follow.get("server").is_some() == follow.get("archive").is_some() {
        reader.beyond(&follow, "have either `server` or `archive`", "set exactly one of them");
    }
    if let Some(server) = follow.get("server") {
        reader.needed(spec, "authentication", "an import needs passwords: remove `secure: false`");
        validate_databases(reader, &server);
    }
    if let Some(archive) = follow.get("archive") {
        reader.needed(spec, "backup", "a standby needs a destination of its own, for the time after its promotion");
        if spec.get("restoreFrom").is_some() {
            reader.beyond(&archive, "not be combined with restoreFrom", "remove restoreFrom");
        }
        validate_source(reader, &archive, own);
    }
}

fn validate_databases(reader: &mut Reader, server: &Found<'_>) {
    let Some(listed) = server.get("databases").filter(|listed| reader.accepts(listed)) else { return };
    let items = listed.items();
    if !(1..=MOST_ENTRIES).contains(&items.len()) {
        reader.beyond(&listed, &format!("have 1 to {MOST_ENTRIES} entries"), "import further databases afterwards");
    }
    let Some(rename) = server.get("rename") else { return };
    let names: Vec<&str> = items.iter().filter_map(Found::text).collect();
    reader.section(&rename, &names);
    for new_name in names.iter().filter_map(|name| rename.get(name)) {
        reader.line(&new_name);
    }
}
