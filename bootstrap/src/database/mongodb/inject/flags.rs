//! The flags of `mongod`, and the settings of `mongod.conf` that mean the same.

/// The flags that take a value.
const VALUES: &[(&str, &str)] = &[
    ("bind_ip", "net.bindIp"),
    ("clusterAuthMode", "security.clusterAuthMode"),
    ("dbpath", "storage.dbPath"),
    ("filePermissions", "net.unixDomainSocket.filePermissions"),
    ("journalCommitInterval", "storage.journal.commitIntervalMs"),
    ("keyFile", "security.keyFile"),
    ("logRotate", "systemLog.logRotate"),
    ("logpath", "systemLog.path"),
    ("maxConns", "net.maxIncomingConnections"),
    ("networkMessageCompressors", "net.compression.compressors"),
    ("oplogMinRetentionHours", "storage.oplogMinRetentionHours"),
    ("oplogSize", "replication.oplogSizeMB"),
    ("pidfilepath", "processManagement.pidFilePath"),
    ("port", "net.port"),
    ("replSet", "replication.replSetName"),
    ("replSetName", "replication.replSetName"),
    ("slowOpSampleRate", "operationProfiling.slowOpSampleRate"),
    ("slowms", "operationProfiling.slowOpThresholdMs"),
    ("storageEngine", "storage.engine"),
    ("syncdelay", "storage.syncPeriodSecs"),
    ("timeStampFormat", "systemLog.timeStampFormat"),
    ("timeZoneInfo", "processManagement.timeZoneInfo"),
    ("tlsCAFile", "net.tls.CAFile"),
    ("tlsCRLFile", "net.tls.CRLFile"),
    ("tlsCertificateKeyFile", "net.tls.certificateKeyFile"),
    ("tlsCertificateKeyFilePassword", "net.tls.certificateKeyFilePassword"),
    ("tlsClusterFile", "net.tls.clusterFile"),
    ("tlsDisabledProtocols", "net.tls.disabledProtocols"),
    ("tlsMode", "net.tls.mode"),
    ("unixSocketPrefix", "net.unixDomainSocket.pathPrefix"),
    ("wiredTigerCacheSizeGB", "storage.wiredTiger.engineConfig.cacheSizeGB"),
    ("wiredTigerCacheSizePct", "storage.wiredTiger.engineConfig.cacheSizePct"),
    ("wiredTigerCollectionBlockCompressor", "storage.wiredTiger.collectionConfig.blockCompressor"),
    ("wiredTigerIndexPrefixCompression", "storage.wiredTiger.indexConfig.prefixCompression"),
    ("wiredTigerJournalCompressor", "storage.wiredTiger.engineConfig.journalCompressor"),
];

/// The flags without a value, each with the value that it gives its setting.
const SWITCHES: &[(&str, &str, &str)] = &[
    ("auth", "security.authorization", "enabled"),
    ("bind_ip_all", "net.bindIpAll", "true"),
    ("configsvr", "sharding.clusterRole", "configsvr"),
    ("directoryperdb", "storage.directoryPerDB", "true"),
    ("fork", "processManagement.fork", "true"),
    ("ipv6", "net.ipv6", "true"),
    ("logappend", "systemLog.logAppend", "true"),
    ("noauth", "security.authorization", "disabled"),
    ("noscripting", "security.javascriptEnabled", "false"),
    ("notablescan", "setParameter.notablescan", "true"),
    ("nounixsocket", "net.unixDomainSocket.enabled", "false"),
    ("quiet", "systemLog.quiet", "true"),
    ("shardsvr", "sharding.clusterRole", "shardsvr"),
    ("tlsAllowConnectionsWithoutCertificates", "net.tls.allowConnectionsWithoutCertificates", "true"),
    ("tlsAllowInvalidCertificates", "net.tls.allowInvalidCertificates", "true"),
    ("tlsAllowInvalidHostnames", "net.tls.allowInvalidHostnames", "true"),
    ("transitionToAuth", "security.transitionToAuth", "true"),
    ("v", "systemLog.verbosity", "1"),
    ("verbose", "systemLog.verbosity", "1"),
    ("vv", "systemLog.verbosity", "2"),
    ("wiredTigerDirectoryForIndexes", "storage.wiredTiger.engineConfig.directoryForIndexes", "true"),
];

/// A command line of `mongod`.
#[derive(Default)]
pub(super) struct Flags {
    /// The dotted name and the value of each setting.
    pub(super) settings: Vec<(String, String)>,
    /// The path of the configuration file.
    pub(super) file: Option<String>,
    /// The words that have no equivalent in that file, without their values.
    pub(super) untranslated: Vec<String>,
}

impl Flags {
    pub(super) fn read(words: &[String]) -> Self {
        let mut flags = Self::default();
        let mut words = words.iter().peekable();
        while let Some(word) = words.next() {
            let (flag, attached) = match word.split_once('=') {
                Some((flag, value)) => (flag, Some(value)),
                None => (word.as_str(), None),
            };
            let name = flag.trim_start_matches('-');
            let switch = SWITCHES.iter().find(|(own, _, _)| *own == name && attached.is_none());
            if let Some((_, setting, value)) = switch {
                flags.settings.push(((*setting).to_owned(), (*value).to_owned()));
                continue;
            }
            let value = attached.or_else(|| words.next_if(|next| !next.starts_with('-')).map(String::as_str));
            if value.and_then(|value| flags.set(name, value)).is_none() {
                flags.untranslated.push(flag.to_owned());
            }
        }
        flags
    }

    /// Records a flag with a value, unless it has no equivalent.
    fn set(&mut self, flag: &str, value: &str) -> Option<()> {
        let (setting, value) = match flag {
            "config" | "f" => {
                self.file = Some(value.to_owned());
                return Some(());
            }
            "setParameter" => {
                let (parameter, value) = value.split_once('=')?;
                (format!("setParameter.{parameter}"), value)
            }
            "profile" => {
                let mode = ["off", "slowOp", "all"].get(value.parse::<usize>().ok()?).copied()?;
                ("operationProfiling.mode".to_owned(), mode)
            }
            _ => (VALUES.iter().find(|(own, _)| *own == flag)?.1.to_owned(), value),
        };
        self.settings.push((setting, value.to_owned()));
        Some(())
    }
}
