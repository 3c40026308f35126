//! The supported databases: one [`Profile`] each, and one folder with the database's own part of the spec.
//!
//! No other module of this crate names a database. To add one, write its folder and add it to `register!`.

pub mod cassandra;
pub mod etcd;
pub(crate) mod input;
pub(crate) mod misplaced;
pub mod mongodb;
pub mod mysql;
pub mod postgresql;
pub mod search;

pub use crate::profile::{Port, Profile, Protection, Versions};

use crate::injection::Injection;
use crate::pod::{DATABASE_FLAG, PILOT};
use crate::profile::Registry;
use crate::resource::Resource;
use serde_json::Value;

/// Defines both lists from one, because a static cannot be built with an iterator.
macro_rules! register {
    ($($database:path),+ $(,)?) => {
        static DATABASES: &[&Database] = &[$(&$database),+];

        /// Every supported database.
        pub static ALL: &[&Profile] = &[$($database.profile),+];
    };
}

// Messages and generated files list the databases in this order.
register![
    cassandra::DATABASE,
    search::OPENSEARCH_DATABASE,
    search::ELASTICSEARCH_DATABASE,
    etcd::DATABASE,
    mongodb::DATABASE,
    mysql::DATABASE,
    postgresql::DATABASE,
];

/// A database's profile and the code that goes with it.
pub(crate) struct Database {
    pub(crate) profile: &'static Profile,
    pub(crate) resource: &'static dyn Resource,
    pub(crate) injection: &'static dyn Injection,
}

/// The database of a command, chart release or StatefulSet that names none.
pub static DEFAULT: &Profile = &cassandra::PROFILE;

/// The value of every profile's `registry`.
pub(crate) static REGISTRY: Registry = Registry { all: ALL, default: DEFAULT };

/// The code that goes with a profile.
pub(crate) fn of(profile: &Profile) -> &'static Database {
    let found = DATABASES.iter().find(|database| database.profile == profile);
    found.expect("only this crate can build a profile, and it registers each")
}

/// The profile with this [`Profile::name`].
pub fn named(name: &str) -> Option<&'static Profile> {
    ALL.iter().copied().find(|profile| profile.name == name)
}

/// The profile with this [`Profile::kind`].
pub fn of_kind(kind: &str) -> Option<&'static Profile> {
    ALL.iter().copied().find(|profile| profile.kind == kind)
}

/// The database that the pilots of a StatefulSet run, according to their arguments.
pub fn of_stateful_set(set: &Value) -> &'static Profile {
    fn items(list: &Value) -> impl Iterator<Item = &Value> {
        list.as_array().into_iter().flatten()
    }
    let pod = &set["spec"]["template"]["spec"];
    items(&pod["initContainers"])
        .chain(items(&pod["containers"]))
        .filter(|container| container["name"] == PILOT)
        .flat_map(|pilot| items(&pilot["args"]))
        .find_map(|argument| named(argument.as_str()?.strip_prefix(DATABASE_FLAG)?.strip_prefix('=')?))
        .unwrap_or(DEFAULT)
}
