//! The backup flags of `pilot inject`.

use bootstrap::backup::{Backup, RestoreFrom, WriteOptions};
use clap::Args;

/// Where the pilots store backups, and which one they restore.
#[derive(Debug, Args)]
pub(super) struct BackupFlags {
    /// Where backups are stored: `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX`, `az://CONTAINER/PREFIX` or `file:///PATH`.
    #[arg(long, value_name = "URL", conflicts_with = "remove")]
    backup_destination: Option<String>,
    /// The URL of the object store, if it is not the cloud's own.
    #[arg(long, value_name = "URL", requires = "backup_destination")]
    backup_endpoint: Option<String>,
    /// The bucket's region.
    #[arg(long, value_name = "NAME", requires = "backup_destination")]
    backup_region: Option<String>,
    /// The Secret with the object store's credentials. Not for search servers, which use their keystore.
    #[arg(long, value_name = "NAME", requires = "backup_destination")]
    backup_credentials_secret: Option<String>,
    /// The Secret with the keys that encrypt backups. Not for search servers.
    #[arg(long, value_name = "NAME", requires = "backup_destination")]
    backup_encryption_secret: Option<String>,
    /// Store backups without a key of the pilots'. A destination needs this, --backup-encryption-secret or --backup-kms-key.
    #[arg(long, value_name = "HOW", value_parser = ["none"], requires = "backup_destination")]
    #[arg(conflicts_with_all = ["backup_encryption_secret", "backup_kms_key"])]
    backup_encryption: Option<String>,
    /// Take credentials from the cloud's workload identity or metadata service.
    #[arg(long, requires = "backup_destination")]
    backup_ambient_credentials: bool,
    /// The KMS key with which S3 or Google Cloud Storage encrypts new objects. Not for search servers.
    #[arg(long, value_name = "KEY", requires = "backup_destination")]
    backup_kms_key: Option<String>,
    /// The storage class or access tier of new chunks. Archive classes are refused. Not for search servers.
    #[arg(long, value_name = "NAME", requires = "backup_destination")]
    backup_storage_class: Option<String>,
    /// The shared PVC to mount at the path of a `file://` destination.
    #[arg(long, value_name = "NAME", requires = "backup_destination")]
    backup_claim: Option<String>,
    /// Fill a new cluster from this cluster's backup. Default backup: `latest`. The log archive is replayed up to the
    /// time, or to its end with `@latest` or if you name no backup.
    #[arg(long, value_name = "CLUSTER[/BACKUP][@TIME]", requires = "backup_destination", conflicts_with = "adopt")]
    restore_from: Option<String>,
    /// The destination that --restore-from reads, and never writes. Default: --backup-destination.
    #[arg(long, value_name = "URL", requires = "restore_from")]
    restore_destination: Option<String>,
    /// As --backup-endpoint, for --restore-destination.
    #[arg(long, value_name = "URL", requires = "restore_destination")]
    restore_endpoint: Option<String>,
    /// As --backup-region, for --restore-destination.
    #[arg(long, value_name = "NAME", requires = "restore_destination")]
    restore_region: Option<String>,
    /// As --backup-credentials-secret, for --restore-destination.
    #[arg(long, value_name = "NAME", requires = "restore_destination")]
    restore_credentials_secret: Option<String>,
    /// As --backup-encryption-secret, for --restore-destination.
    #[arg(long, value_name = "NAME", requires = "restore_destination")]
    restore_encryption_secret: Option<String>,
    /// As --backup-ambient-credentials, for --restore-destination.
    #[arg(long, requires = "restore_destination")]
    restore_ambient_credentials: bool,
    /// As --backup-claim, for --restore-destination.
    #[arg(long, value_name = "NAME", requires = "restore_destination")]
    restore_claim: Option<String>,
    #[command(flatten)]
    pub(super) follow: super::standby::FollowFlags,
}

impl BackupFlags {
    pub(super) fn backup(&self) -> Option<Backup> {
        Some(Backup {
            destination: self.backup_destination.clone()?,
            endpoint: self.backup_endpoint.clone(),
            region: self.backup_region.clone(),
            credentials_secret: self.backup_credentials_secret.clone(),
            encryption_secret: self.backup_encryption_secret.clone(),
            ambient_credentials: Some(self.backup_ambient_credentials),
            claim: self.backup_claim.clone(),
        })
    }

    pub(super) fn allows_plain_backups(&self) -> bool {
        self.backup_encryption.is_some()
    }

    fn restore_source(&self) -> Option<Backup> {
        Some(Backup {
            destination: self.restore_destination.clone()?,
            endpoint: self.restore_endpoint.clone(),
            region: self.restore_region.clone(),
            credentials_secret: self.restore_credentials_secret.clone(),
            encryption_secret: self.restore_encryption_secret.clone(),
            ambient_credentials: Some(self.restore_ambient_credentials),
            claim: self.restore_claim.clone(),
        })
    }

    pub(super) fn options(&self) -> WriteOptions {
        WriteOptions { kms_key: self.backup_kms_key.clone(), storage_class: self.backup_storage_class.clone() }
    }

    pub(super) fn restore_from(&self) -> Option<RestoreFrom> {
        let text = self.restore_from.as_deref()?;
        let (names, time) = split(text, '@');
        let (cluster, backup) = split(names, '/');
        Some(RestoreFrom { cluster: cluster.to_owned(), backup, time, source: self.restore_source() })
    }
}

/// What precedes the first separator, and what follows it if there is one.
fn split(text: &str, separator: char) -> (&str, Option<String>) {
    text.split_once(separator).map_or((text, None), |(first, rest)| (first, Some(rest.to_owned())))
}
