//! The databases that this binary can drive. Shared code reaches a database only through its entry here.

use driver_core::backup::drops::Scanner;
use driver_core::backup::format::Marker;
use driver_core::backup::offline::OfflineBackups;
use driver_core::health::signs::DeclaredLimit;
use driver_core::{DriverEntry, DriverFlag};

/// Every database, in the order of the help text. Add a new one before the model database.
pub(crate) static ALL: &[&dyn DriverEntry] = &[
    driver_cassandra::ENTRY,
    driver_search::OPENSEARCH,
    driver_search::ELASTICSEARCH,
    driver_etcd::ETCD,
    driver_mongodb::MONGODB,
    driver_mysql::MYSQL,
    driver_postgresql::POSTGRESQL,
    // For tests. The help text describes the last two entries as such.
    driver_model::ENTRY,
    driver_model::primary::ENTRY,
];

/// The limits that drivers declare. They are in one list, because `/state` does not name the database.
pub(crate) static LIMITS: &[DeclaredLimit] = &[driver_search::load::SHARD_LIMIT];

/// No driver has this name.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("--database is `{0}` but must be {names}", names = list(quoted_names(), " or "))]
pub(crate) struct UnknownDatabase(String);

/// The entry for a value of `--database`.
pub(crate) fn named(name: &str) -> Result<&'static dyn DriverEntry, UnknownDatabase> {
    match ALL.iter().find(|entry| entry.name() == name) {
        Some(entry) => Ok(*entry),
        None => Err(UnknownDatabase(name.to_owned())),
    }
}

/// The reader of the database that wrote a backup.
pub(crate) fn backup_reader(marker: &Marker) -> Option<&'static dyn OfflineBackups> {
    ALL.iter().filter_map(|entry| entry.offline_backups()).find(|reader| reader.recognizes(marker))
}

/// What finds drops in the log that belongs to this backup.
pub(crate) fn drop_scanner(marker: &Marker) -> Option<Box<dyn Scanner>> {
    backup_reader(marker)?.drop_scanner(marker)
}

/// Whether this is a subcommand of `pilot` that a driver runs in the database's container.
pub(crate) fn is_container_command(word: &str) -> bool {
    ALL.iter().filter_map(|entry| entry.container_command()).any(|command| command.definition().get_name() == word)
}

/// The help text of `--database`.
pub(crate) fn help() -> String {
    format!("The database: {}. The last two are a small built-in store for testing", list(quoted_names(), " or "))
}

/// The databases that read a flag, as a phrase.
pub(crate) fn users_of(flag: DriverFlag) -> String {
    let users = ALL.iter().filter(|entry| entry.flags().contains(&flag));
    list(users.map(|entry| entry.title().to_owned()).collect(), " and ")
}

fn quoted_names() -> Vec<String> {
    ALL.iter().map(|entry| format!("`{}`", entry.name())).collect()
}

fn list(mut items: Vec<String>, before_last: &str) -> String {
    let last = items.pop().unwrap_or_default();
    if items.is_empty() { last } else { format!("{}{before_last}{last}", items.join(", ")) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::DriverArgs;
    use driver_core::backup::format::{Member, MemberSummary, VERSION};
    use std::collections::{BTreeMap, BTreeSet};

    #[test]
    fn names_are_unique_and_unknown_ones_are_refused() {
        let names: BTreeSet<&str> = ALL.iter().map(|entry| entry.name()).collect();
        assert_eq!(names.len(), ALL.len());
        assert_eq!(named("other").err(), Some(UnknownDatabase("other".to_owned())));
    }

    #[test]
    fn every_profile_has_an_entry_that_agrees_with_its_driver() {
        for profile in bootstrap::database::ALL {
            let entry = named(profile.name).unwrap();
            let driver = entry.build(DriverArgs::default()).unwrap();
            assert_eq!(driver.name(), entry.name());
            assert!(entry.traits().has_primary || !profile.has_primary, "{}", profile.name);
            assert_eq!(driver.traits(), entry.traits());
            assert_eq!(driver.upgrades().map(|upgrades| upgrades.rules()), entry.version_rules(), "{}", profile.name);
        }
    }

    /// Otherwise a change to one driver would rebuild another.
    #[test]
    fn no_driver_crate_depends_on_a_family() {
        let crates = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/drivers")).unwrap();
        for folder in crates {
            let path = folder.unwrap().path().join("Cargo.toml");
            for line in std::fs::read_to_string(&path).unwrap().lines() {
                let names_a_family = line.starts_with("driver-") && !line.starts_with("driver-core");
                assert!(!names_a_family, "{} has `{line}`: move what they share to driver-core", path.display());
            }
        }
    }

    #[test]
    fn backup_of_an_unknown_database_has_no_reader() {
        let marker = |member| Marker {
            format: VERSION,
            name: "first".to_owned(),
            namespace: "shop".to_owned(),
            created: 0,
            generation: 1,
            key_id: None,
            members: BTreeMap::from([("host".to_owned(), MemberSummary { member, bytes: 0, added_bytes: 0 })]),
        };
        let ring_member = Member { partitioner: "Murmur3Partitioner".to_owned(), ..Member::default() };
        assert!(backup_reader(&marker(ring_member)).is_some());
        assert!(backup_reader(&marker(Member::default())).is_none());
    }
}
