//! What a backup records about its server, and whether another server can take it.

use super::catalog::Catalog;
use driver_core::backup::format::{Manifest, Marker, SchemaObject};
use driver_core::backup::single::only_member;
use driver_core::backup::{Backup, Repository, Result};
use policies::world::version::Version;
use protocol::backup::Failure;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use steps::database::mysql::group::GroupName;
use steps::database::mysql::gtid::GtidSet;

/// The member's `schemaVersion`, which marks a backup as MySQL's.
pub(super) const FORMAT: &str = "mysql-clone";
/// The format has no field for a [`Description`], so it is the JSON text of the schema's one object, which has this kind.
const KIND: &str = "mysql-description";
/// The settings that are fixed when data is initialized.
pub(super) const FIXED_SETTINGS: [&str; 2] = ["lower_case_table_names", "innodb_page_size"];

/// What decides whether a server can open another's files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Server {
    pub(super) version: String,
    /// The values of [`FIXED_SETTINGS`].
    pub(super) settings: BTreeMap<String, String>,
    /// Whether a tablespace or the redo log is encrypted.
    pub(super) is_encrypted: bool,
    pub(super) has_keyring: bool,
}

/// Released backups must stay readable: add fields only with a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Description {
    pub(super) server: Server,
    /// The copy has these transactions, and those that were committed while it was made.
    pub(super) executed: GtidSet,
    /// It has no transaction after this time, in Unix milliseconds.
    pub(super) until: u64,
    /// The primary's, just after the copy. Only the primary knows which events run.
    pub(super) catalog: Catalog,
    /// The objects that only the primary or only the copied member had. The catalog has them as that member does.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) unlogged: Vec<String>,
    /// The group in which it was taken.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) group: Option<GroupName>,
    /// The format stores only files, but the server does not start without its empty directories.
    pub(super) directories: Vec<String>,
}

pub(super) fn require_own(marker: &Marker) -> Result<()> {
    if only_member(marker)?.1.member.schema_version == FORMAT {
        return Ok(());
    }
    Err(Failure::permanent(format!("backup {} is not of MySQL: name another", marker.name)))
}

/// The manifest of a backup's one member without its files, and the description in it.
pub(super) async fn read(repository: &Repository, backup: &Backup) -> Result<(Manifest, Description)> {
    require_own(&backup.marker)?;
    let mut manifest = repository.catalog(backup).await?;
    let objects = std::mem::take(&mut manifest.schema.objects);
    let Some(description) = Description::parse(&objects) else {
        let name = &backup.marker.name;
        return Err(Failure::permanent(format!(
            "cannot read the description of backup {name}: upgrade the pilot image"
        )));
    };
    Ok((manifest, description))
}

impl Description {
    pub(super) fn to_object(&self) -> Result<SchemaObject> {
        let cql = serde_json::to_string(self).map_err(Failure::permanent)?;
        Ok(SchemaObject { kind: KIND.to_owned(), cql, ..SchemaObject::default() })
    }

    fn parse(objects: &[SchemaObject]) -> Option<Self> {
        let object = objects.iter().find(|object| object.kind == KIND)?;
        let description: Self = serde_json::from_str(&object.cql).ok()?;
        let is_relative = |path: &String| path.split('/').all(|part| !["", ".", ".."].contains(&part));
        if !description.directories.iter().all(is_relative) {
            return None;
        }
        Some(description)
    }
}

impl Server {
    /// Refuses what `live` cannot open. Staging proves the rest, such as the upgrade from an earlier release.
    pub(super) fn require_readable_by(&self, live: &Self) -> Result<()> {
        if Version::parse(&self.version) > Version::parse(&live.version) {
            return Err(Failure::permanent(format!(
                "the backup is of MySQL {0}, but this cluster runs {1}: restore it into a cluster of {0} or later",
                self.version, live.version
            )));
        }
        for (name, saved) in &self.settings {
            if let Some(running) = live.settings.get(name).filter(|running| *running != saved) {
                return Err(Failure::permanent(format!(
                    "the backup has {name}={saved}, but this cluster has {running}, and existing data cannot change it: \
                     restore into a new cluster that sets {name}={saved}"
                )));
            }
        }
        if self.is_encrypted && !live.has_keyring {
            return Err(Failure::permanent(
                "the backup has data that InnoDB encrypted, but this cluster has no keyring: restore it into a cluster with \
                 the keyring of the original",
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(version: &str, folding: &str) -> Server {
        let settings = [("lower_case_table_names".to_owned(), folding.to_owned())].into();
        Server { version: version.to_owned(), settings, ..Server::default() }
    }

    #[test]
    fn data_of_a_later_version_is_refused() {
        for (saved, live) in [("8.4.2", "8.4.2"), ("8.4.2", "8.4.10"), ("8.4.10", "9.6.0")] {
            assert_eq!(server(saved, "0").require_readable_by(&server(live, "0")), Ok(()));
            assert_eq!(server(live, "0").require_readable_by(&server(saved, "0")).is_err(), saved != live);
        }
    }

    #[test]
    fn other_fixed_setting_or_missing_keyring_is_refused() {
        let live = server("8.4.2", "0");
        let refusal = server("8.4.2", "1").require_readable_by(&live).unwrap_err();
        assert!(refusal.permanent && refusal.message.ends_with("sets lower_case_table_names=1"), "{refusal}");
        let encrypted = Server { is_encrypted: true, ..live.clone() };
        assert!(encrypted.require_readable_by(&live).is_err());
        assert_eq!(encrypted.require_readable_by(&Server { has_keyring: true, ..live }), Ok(()));
    }

    #[test]
    fn stored_form_stays_readable_and_inside_the_data_directory() {
        let stored = r#"{"server":{"version":"8.4.2","isEncrypted":true},"executed":"","until":7,"directories":["mysql"],
            "catalog":{"items":[{"at":{"database":"shop","name":"old"},"kind":"table","otherEngine":"CSV"}]}}"#;
        let object = |cql: String| SchemaObject { kind: "mysql-description".to_owned(), cql, ..Default::default() };
        let description = Description::parse(&[object(stored.to_owned())]).unwrap();
        assert!(description.server.is_encrypted && description.until == 7);
        assert_eq!(description.catalog.items[0].other_engine.as_deref(), Some("CSV"));
        assert_eq!(Description::parse(&[description.to_object().unwrap()]), Some(description));
        assert_eq!(Description::parse(&[object(stored.replace("[\"mysql\"]", "[\"../x\"]"))]), None);
    }
}
