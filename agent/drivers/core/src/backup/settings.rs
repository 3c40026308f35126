//! Where backups are stored.

use crate::backup::sources::Carried;
use bootstrap::backup::WriteOptions;
use policies::job::backup::request::check_name;
use policies::job::backup::time;
use protocol::archive::{AT, with_target_time};
use protocol::backup::LATEST;
use protocol::restore::target::to_latest;
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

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
    /// The `CLUSTER/BACKUP` that a new cluster is restored from.
    pub restore_from: Option<String>,
    /// A directory on the data volume for downloads and the progress of a task.
    pub workspace: PathBuf,
}

/// Validates `CLUSTER` or `CLUSTER/BACKUP`, and returns the second form.
///
/// Either may end with `@TIME` or `@latest`. The result then has the time after the cluster, as a task has it.
///
/// # Errors
/// If a name or the time is invalid.
pub fn parse_source(text: &str) -> Result<String, String> {
    let (names, target) = match text.split_once(AT) {
        Some((names, target)) => (names, Some(target)),
        None => (text, None),
    };
    let (cluster, backup) = names.split_once('/').unwrap_or((names, LATEST));
    check_name(cluster).and(check_name(backup))?;
    let from = match target {
        None => cluster.to_owned(),
        Some(LATEST) => to_latest(Some(cluster)),
        Some(target) => with_target_time(Some(cluster), time::parse(target)?),
    };
    Ok(format!("{from}/{backup}"))
}

/// Makes a result of [`parse_source`] that names neither a backup nor a time mean the end of the log archive.
pub fn with_whole_log(source: String) -> String {
    match source.split_once('/') {
        Some((cluster, LATEST)) if !cluster.contains(AT) => format!("{}/{LATEST}", to_latest(Some(cluster))),
        Some(_) | None => source,
    }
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
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Destination {
    /// The kind of storage.
    pub provider: Provider,
    /// The bucket or container. Empty for a directory.
    pub bucket: String,
    /// The prefix or directory, without slashes at its ends.
    pub path: String,
    url: String,
    pub(super) options: WriteOptions,
    pub(crate) carried: Carried,
}

impl Destination {
    /// The same destination, written with a KMS key or a storage class.
    ///
    /// # Errors
    /// If this kind of storage lacks the option, or backups could not be read back.
    pub fn with_options(self, args: WriteArgs) -> Result<Self, String> {
        let options = WriteOptions::new(args.kms_key, args.storage_class);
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
        Ok(Self {
            provider,
            bucket,
            path,
            url: url.to_owned(),
            options: WriteOptions::default(),
            carried: Carried::default(),
        })
    }
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.url)
    }
}
