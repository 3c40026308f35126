//! The settings that Bitnami's scripts derive from variables.

use crate::profile::rules::matches;
use std::collections::BTreeMap;

/// The configuration file. If it is mounted, the scripts leave it as it is.
pub(super) const CONFIGURATION: &str = "/opt/bitnami/mongodb/conf/mongodb.conf";
/// The member's role at its first start. Without one, the server is not in a replica set.
pub(super) const MODE: &str = "MONGODB_REPLICA_SET_MODE";
/// The content of the key file.
pub(super) const KEY: &str = "MONGODB_REPLICA_SET_KEY";
/// A file with that content.
pub(super) const KEY_FILE: &str = "MONGODB_REPLICA_SET_KEY_FILE";
/// Further flags for `mongod`.
pub(super) const FLAGS: &str = "MONGODB_EXTRA_FLAGS";
/// The member's host in the replica set.
pub(super) const HOST: &str = "MONGODB_ADVERTISED_HOSTNAME";
/// The variables that take settings from files.
pub(super) const INDIRECT: &str = "MONGODB_MOUNTED_CONF_DIR|MONGODB_(EXTRA_FLAGS|PORT_NUMBER|REPLICA_SET_(NAME|MODE)|\
                                   ENABLE_DIRECTORY_PER_DB|DISABLE_JAVASCRIPT)_FILE";

/// Each variable that turns something on, with its setting and that setting's value.
const SWITCHES: [(&str, &str, &str); 3] = [
    ("MONGODB_DISABLE_JAVASCRIPT", "security.javascriptEnabled", "false"),
    ("MONGODB_DISABLE_SYSTEM_LOG", "systemLog.quiet", "true"),
    ("MONGODB_ENABLE_DIRECTORY_PER_DB", "storage.directoryPerDB", "true"),
];

/// The dotted names and values of what the scripts write into the configuration file.
pub(super) fn settings(variables: &BTreeMap<String, String>) -> Vec<(String, String)> {
    let get = |name: &str| variables.get(name).map(String::as_str).filter(|value| !value.is_empty());
    let mut all = vec![("storage.dbPath", "/bitnami/mongodb/data/db"), ("net.bindIpAll", "true")];
    all.extend(get("MONGODB_PORT_NUMBER").map(|port| ("net.port", port)));
    let verbosity = get("MONGODB_SYSTEM_LOG_VERBOSITY").filter(|level| *level != "0");
    all.extend(verbosity.map(|level| ("systemLog.verbosity", level)));
    if get(MODE).is_some() {
        all.push(("replication.replSetName", get("MONGODB_REPLICA_SET_NAME").unwrap_or("replicaset")));
    }
    if get(KEY).or(get(KEY_FILE)).is_some() {
        all.push(("security.keyFile", "/opt/bitnami/mongodb/conf/keyfile"));
    }
    for (variable, setting, on) in SWITCHES {
        match get(variable) {
            Some(value) if matches("(?i)1|yes|true", value) => all.push((setting, on)),
            Some(unknown) if unknown.contains('$') => all.push((setting, unknown)),
            Some(_) | None => {}
        }
    }
    all.into_iter().map(|(setting, value)| (setting.to_owned(), value.to_owned())).collect()
}
