//! Where backups are stored.

use bootstrap::backup::WriteOptions;
use derive_more::Display;
use policies::job::backup::request::check_name;
use policies::job::backup::time;
use protocol::backup::{BackupTask, LATEST};
use protocol::restore::{RestoreFrom, RestoreTarget, Source};
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

/// The flags that locate and open a backup destination.
#[derive(Debug, Clone, Default, PartialEq, Eq, clap::Args)]
pub struct StorageArgs {
    /// Where backups are stored: `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX`, `az://CONTAINER/PREFIX` or `file:///DIR`.
    #[arg(long = "backup-destination", env = "PILOT_BACKUP_DESTINATION", value_name = "URL")]
    pub destination: Option<Destination>,
    /// The URL of an S3-compatible or private storage server.
    #[arg(long = "backup-endpoint", env = "PILOT_BACKUP_ENDPOINT", value_name = "URL")]
    pub endpoint: Option<http::Uri>,
    /// The region of the S3 bucket.
    #[arg(long = "backup-region", env = "PILOT_BACKUP_REGION", value_name = "NAME")]
    pub region: Option<String>,
    /// A directory with the storage credentials, one file each, such as `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`.
    #[arg(long = "backup-credentials", env = "PILOT_BACKUP_CREDENTIALS", value_name = "DIR")]
    pub credentials: Option<PathBuf>,
    /// Take the storage credentials from the environment, workload identity or the cloud's metadata service.
    #[arg(long = "backup-ambient-credentials", env = "PILOT_BACKUP_AMBIENT_CREDENTIALS")]
    pub ambient_credentials: bool,
    /// A directory with encryption keys, one file each. New backups use the file whose name sorts last.
    #[arg(long = "backup-encryption-keys", env = "PILOT_BACKUP_ENCRYPTION_KEYS", value_name = "DIR")]
    pub encryption_keys: Option<PathBuf>,
}

/// The flags that choose how the object store keeps new objects. Reading them needs neither.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct WriteArgs {
    /// The KMS key with which S3 or Google Cloud Storage encrypts new objects. Default: the bucket's setting.
    #[arg(long = "backup-kms-key", env = "PILOT_BACKUP_KMS_KEY", value_name = "KEY", requires = "destination")]
    pub kms_key: Option<String>,
    /// The storage class or access tier of new chunks. Archive classes are refused. Default: the bucket's setting.
    #[arg(
        long = "backup-storage-class",
        env = "PILOT_BACKUP_STORAGE_CLASS",
        value_name = "NAME",
        requires = "destination"
    )]
    pub storage_class: Option<String>,
}

/// The flags that locate and open the destination that `restoreFrom` reads, if that is not the cluster's own.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct SourceArgs {
    /// The destination that --restore-from reads, and never writes. Default: --backup-destination.
    #[arg(long, env = "PILOT_RESTORE_DESTINATION", value_name = "URL", requires = "restore_from")]
    restore_destination: Option<Destination>,
    /// As --backup-endpoint, for --restore-destination.
    #[arg(long, env = "PILOT_RESTORE_ENDPOINT", value_name = "URL", requires = "restore_destination")]
    restore_endpoint: Option<http::Uri>,
    /// As --backup-region, for --restore-destination.
    #[arg(long, env = "PILOT_RESTORE_REGION", value_name = "NAME", requires = "restore_destination")]
    restore_region: Option<String>,
    /// As --backup-credentials, for --restore-destination.
    #[arg(long, env = "PILOT_RESTORE_CREDENTIALS", value_name = "DIR", requires = "restore_destination")]
    restore_credentials: Option<PathBuf>,
    /// As --backup-ambient-credentials, for --restore-destination.
    #[arg(long, env = "PILOT_RESTORE_AMBIENT_CREDENTIALS")]
    restore_ambient_credentials: bool,
    /// As --backup-encryption-keys, for --restore-destination.
    #[arg(long, env = "PILOT_RESTORE_ENCRYPTION_KEYS", value_name = "DIR", requires = "restore_destination")]
    restore_encryption_keys: Option<PathBuf>,
}

impl SourceArgs {
    /// The value of [`BackupSettings::restore_storage`].
    pub fn into_storage(self) -> Option<StorageArgs> {
        Some(StorageArgs {
            destination: Some(self.restore_destination?),
            endpoint: self.restore_endpoint,
            region: self.restore_region,
            credentials: self.restore_credentials,
            ambient_credentials: self.restore_ambient_credentials,
            encryption_keys: self.restore_encryption_keys,
        })
    }
}

/// What a driver needs for backups.
#[derive(Debug, Clone)]
pub struct BackupSettings {
    /// The storage.
    pub storage: StorageArgs,
    /// The cluster's namespace.
    pub namespace: String,
    /// The cluster's name.
    pub cluster: String,
    /// The pod's name.
    pub pod: String,
    /// The backup that a new cluster is restored from.
    pub restore_from: Option<RestoreFrom>,
    /// The storage of that backup, if it is not the cluster's own. Only restores open it.
    pub restore_storage: Option<StorageArgs>,
    /// The archive that a standby reads.
    pub follow: Option<FollowSettings>,
    /// A directory on the data volume for downloads and the progress of a task.
    pub workspace: PathBuf,
}

impl BackupSettings {
    /// The storage that `restoreFrom` reads.
    pub fn source_storage(&self) -> &StorageArgs {
        self.restore_storage.as_ref().unwrap_or(&self.storage)
    }

    /// The storage of a task: that of `restoreFrom` for a restore that names the same cluster, and otherwise the cluster's own.
    pub fn storage_for(&self, task: &BackupTask) -> &StorageArgs {
        let is_source = self.restore_from.as_ref().is_some_and(|from| from.source.cluster == task.source().cluster);
        if task.restores() && is_source { self.source_storage() } else { &self.storage }
    }
}

/// The source of a standby.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FollowSettings {
    /// `NAME` or `NAME/CLUSTER-ID`.
    pub(crate) cluster: String,
    pub(crate) delay: Duration,
    pub(crate) storage: StorageArgs,
}

impl FollowSettings {
    /// Whether they may mean the cluster with this home.
    pub(crate) fn names(&self, home: &str) -> bool {
        home == self.cluster
            || home.split_once('/').is_some_and(|(name, id)| name == self.cluster && check_name(id).is_ok())
    }
}

/// Parses the flag `--restore-from`: `CLUSTER` or `CLUSTER/BACKUP`, which may end with `@TIME` or `@latest`.
///
/// # Errors
/// If a name or the time is invalid.
pub fn parse_source(text: &str) -> Result<RestoreFrom, String> {
    let (names, target) = match text.split_once('@') {
        Some((names, target)) => (names, Some(target)),
        None => (text, None),
    };
    let (cluster, backup) = names.split_once('/').unwrap_or((names, LATEST));
    check_name(cluster).and(check_name(backup))?;
    let target = match target {
        None => None,
        Some(LATEST) => Some(RestoreTarget::Latest),
        Some(target) => Some(RestoreTarget::time(time::parse(target)?)),
    };
    let source = Source { cluster: Some(cluster.to_owned()), id: None, target };
    Ok(RestoreFrom { source, backup: backup.to_owned() })
}

/// Makes a source that names neither a backup nor a time mean the end of the log archive.
pub fn with_whole_log(mut from: RestoreFrom) -> RestoreFrom {
    if from.backup == LATEST {
        from.source.target.get_or_insert(RestoreTarget::Latest);
    }
    from
}

/// A kind of storage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Provider {
    /// Amazon S3, or a compatible server.
    S3,
    /// Google Cloud Storage.
    Gcs,
    /// Azure Blob Storage.
    Azure,
    /// A mounted directory.
    Folder,
}

/// A parsed destination URL.
#[derive(Debug, Clone, PartialEq, Eq, Display)]
#[display("{url}")]
pub struct Destination {
    /// The kind of storage.
    pub provider: Provider,
    /// The bucket or container. Empty for a directory.
    pub bucket: String,
    /// The prefix or directory, without slashes at its ends.
    pub path: String,
    url: String,
    pub(super) options: WriteOptions,
}

impl Destination {
    /// The same destination, written with a KMS key or a storage class.
    ///
    /// # Errors
    /// If this kind of storage lacks the option, or backups could not be read back.
    pub fn with_options(self, args: WriteArgs) -> Result<Self, String> {
        let options = WriteOptions { kms_key: args.kms_key, storage_class: args.storage_class };
        options.check(&self.url)?;
        Ok(Self { options, ..self })
    }

    /// Whether a KMS key or a storage class is set.
    pub fn has_options(&self) -> bool {
        self.options != WriteOptions::default()
    }
}

impl FromStr for Destination {
    type Err = String;

    fn from_str(url: &str) -> Result<Self, String> {
        let invalid = || "use s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///DIR".to_owned();
        let (scheme, rest) = url.split_once("://").ok_or_else(invalid)?;
        let (bucket, path) = rest.split_once('/').unwrap_or((rest, ""));
        let is_bucket = check_name(bucket).is_ok();
        let provider = match scheme {
            "s3" if is_bucket => Provider::S3,
            "gs" if is_bucket => Provider::Gcs,
            "az" if is_bucket => Provider::Azure,
            "file" if bucket.is_empty() && !path.is_empty() => Provider::Folder,
            _ => return Err(invalid()),
        };
        let (bucket, path) = (bucket.to_owned(), path.trim_matches('/').to_owned());
        Ok(Self { provider, bucket, path, url: url.to_owned(), options: WriteOptions::default() })
    }
}
