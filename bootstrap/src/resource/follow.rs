//! Reads the `follow` section. The comments on the fields are the reference that people read.

use super::features::DESTINATION_FIELDS;
use super::reader::{Found, Reader, Section};
use crate::access::declared::{MOST_ENTRIES, NAME};
use crate::access::follow::SourceServer;
use crate::backup::archive::{CLUSTER, DELAY, SourceArchive};
use crate::backup::{Backup, source};
use crate::profile::rules::matches;
use schemars::JsonSchema;

/// Where the data comes from.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
#[schemars(rename = "Follow")]
pub(crate) struct FollowSection {
    /// A running server, whose databases are imported (docs/tasks/import.md).
    pub(crate) server: Option<SourceServer>,
    /// Another cluster's backup destination, which this cluster follows as a standby (docs/tasks/standby.md). It is only
    /// read. It requires `backup`, and inherits nothing from it. A change starts a rolling restart.
    pub(crate) archive: Option<SourceArchive>,
}

impl Reader {
    /// `own` is the cluster's backup destination.
    pub(super) fn follow(&mut self, spec: &Section<'_>, own: Option<&Backup>) -> Option<FollowSection> {
        let found = spec.get("follow")?;
        let follow = self.section(&found, &["server", "archive"])?;
        if follow.get("server").is_some() == follow.get("archive").is_some() {
            self.beyond(&found, "have either `server` or `archive`", "set exactly one of them");
        }
        Some(FollowSection {
            server: follow.get("server").and_then(|found| self.source_server(spec, &found)),
            archive: follow.get("archive").and_then(|found| self.source_archive(spec, &found, own)),
        })
    }

    fn source_server(&mut self, spec: &Section<'_>, server: &Found<'_>) -> Option<SourceServer> {
        self.needed(spec, "authentication", "an import needs passwords: remove `secure: false`");
        let section = self.section(server, &["secret", "databases", "offline", "rename"])?;
        let secret = self.secret_of(&section);
        let listed = self.needed(&section, "databases", "list those to import")?;
        let databases =
            self.texts_like(&listed, |text| matches(NAME, text), "have at most 64 characters", "correct it")?;
        if !(1..=MOST_ENTRIES).contains(&databases.len()) {
            self.beyond(&listed, &format!("have 1 to {MOST_ENTRIES} entries"), "import further databases afterwards");
        }
        let names: Vec<&str> = databases.iter().map(String::as_str).collect();
        let rename = section.get("rename").and_then(|found| self.section(&found, &names)).map(|renamed| {
            let entry = |name: &String| Some((name.clone(), self.text(&renamed.get(name)?)?));
            databases.iter().filter_map(entry).collect()
        });
        let offline = section.get("offline").and_then(|found| self.flag(&found));
        Some(SourceServer { secret: secret?, databases, offline, rename })
    }

    fn source_archive(
        &mut self,
        spec: &Section<'_>,
        archive: &Found<'_>,
        own: Option<&Backup>,
    ) -> Option<SourceArchive> {
        self.needed(spec, "backup", "a standby needs a destination of its own, for the time after its promotion");
        if spec.get("restoreFrom").is_some() {
            self.beyond(archive, "not be combined with restoreFrom", "remove restoreFrom");
        }
        let fields = [DESTINATION_FIELDS, &["cluster", "delay"]].concat();
        let section = self.section(archive, &fields)?;
        let cluster = self.needed(&section, "cluster", "name the cluster to follow").and_then(|found| {
            self.text_like(&found, |text| matches(CLUSTER, text), "be NAME or NAME/CLUSTER-ID", "for example, orders")
        });
        let delay = section.get("delay").and_then(|found| {
            let rule = "be up to 9999 whole seconds, minutes, hours or days";
            self.text_like(&found, |text| matches(DELAY, text), rule, "for example, 90m")
        });
        let storage = self.destination(&section)?;
        self.report(archive, &section, source::problems(&storage, own?, self.profile, self.profile.data_dir));
        Some(SourceArchive { cluster: cluster?, delay, storage })
    }
}
