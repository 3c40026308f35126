//! Where backups are stored.

use policies::job::backup::request::check_name;
use protocol::backup::LATEST;
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

/// The flags that locate and open a backup destination.
#[derive(Debug, Clone, Default, clap::Args)]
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
/// # Errors
/// If a name is invalid.
pub fn parse_source(text: &str) -> Result<String, String> {
    let (cluster, backup) = text.split_once('/').unwrap_or((text, LATEST));
    check_name(cluster).and(check_name(backup)).map(|()| format!("{cluster}/{backup}"))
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
        Ok(Self { provider, bucket: bucket.to_owned(), path: path.trim_matches('/').to_owned(), url: url.to_owned() })
    }
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.url)
    }
}
