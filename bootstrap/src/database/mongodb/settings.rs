//! The names of the settings in `mongod.conf`, with dots between their sections.

/// The settings that the pilot sets or forbids. A final `*` stands for any ending.
pub(super) const OWNED: &[&str] = &[
    "net.bindIp",
    "net.bindIpAll",
    "net.ipv6",
    "net.port",
    "net.ssl.*",
    "net.tls.CAFile",
    "net.tls.allowInvalid*",
    "net.tls.certificate*",
    "net.tls.cluster*",
    "net.tls.mode",
    "net.tls.tlsOnNormalPorts",
    "net.unixDomainSocket.*",
    "processManagement.fork",
    "processManagement.pidFilePath",
    "replication.replSet",
    "replication.replSetName",
    "security.authorization",
    "security.clusterAuthMode",
    "security.keyFile",
    "security.transitionToAuth",
    "setParameter.clusterAuthMode",
    "setParameter.enableLocalhostAuthBypass",
    "setParameter.recoverFromOplogAsStandalone",
    "setParameter.sslMode",
    "setParameter.takeUnstableCheckpointOnShutdown",
    "setParameter.tlsMode",
    "sharding.*",
    "storage.dbPath",
    "storage.engine",
    "systemLog.destination",
    "systemLog.logAppend",
    "systemLog.logRotate",
    "systemLog.path",
];

/// The section whose keys are the names of server parameters, which may contain dots.
pub(super) const PARAMETERS: &str = "setParameter.";

/// Whether the pilot sets or forbids the setting with this dotted name, such as `net.port`.
///
/// The name of a section that contains such a setting is owned too, because a value in its place would replace it.
pub fn is_owned(name: &str) -> bool {
    let section = format!("{name}.");
    let covers = |owned: &&str| match owned.strip_suffix('*') {
        Some(prefix) => name.starts_with(prefix),
        None => name == *owned,
    };
    OWNED.iter().any(|owned| covers(owned) || owned.starts_with(&section))
}
