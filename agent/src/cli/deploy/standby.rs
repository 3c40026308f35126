//! The flags of `pilot inject` that make a standby.

use bootstrap::backup::{Backup, SourceArchive};
use clap::Args;

#[derive(Debug, Args)]
#[expect(clippy::struct_field_names, reason = "they are the flags' names")]
pub(super) struct FollowFlags {
    /// Be a standby of this cluster. An existing cluster also needs `pilot follow start`.
    #[arg(long, value_name = "NAME[/CLUSTER-ID]", conflicts_with = "restore_from")]
    #[arg(requires = "backup_destination", requires = "follow_destination")]
    follow_cluster: Option<String>,
    /// Keep the copy this far behind, such as `90m`.
    #[arg(long, value_name = "DURATION", requires = "follow_cluster")]
    follow_delay: Option<String>,
    /// That cluster's backup destination, which is only read.
    #[arg(long, value_name = "URL", requires = "follow_cluster")]
    follow_destination: Option<String>,
    /// As --backup-endpoint, for --follow-destination.
    #[arg(long, value_name = "URL", requires = "follow_cluster")]
    follow_endpoint: Option<String>,
    /// As --backup-region, for --follow-destination.
    #[arg(long, value_name = "NAME", requires = "follow_cluster")]
    follow_region: Option<String>,
    /// As --backup-credentials-secret, for --follow-destination.
    #[arg(long, value_name = "NAME", requires = "follow_cluster")]
    follow_credentials_secret: Option<String>,
    /// As --backup-encryption-secret, for --follow-destination.
    #[arg(long, value_name = "NAME", requires = "follow_cluster")]
    follow_encryption_secret: Option<String>,
    /// As --backup-ambient-credentials, for --follow-destination.
    #[arg(long, requires = "follow_cluster")]
    follow_ambient_credentials: bool,
    /// As --backup-claim, for --follow-destination.
    #[arg(long, value_name = "NAME", requires = "follow_cluster")]
    follow_claim: Option<String>,
}

impl FollowFlags {
    pub(super) fn archive(&self) -> Option<SourceArchive> {
        let storage = Backup {
            destination: self.follow_destination.clone()?,
            endpoint: self.follow_endpoint.clone(),
            region: self.follow_region.clone(),
            credentials_secret: self.follow_credentials_secret.clone(),
            encryption_secret: self.follow_encryption_secret.clone(),
            ambient_credentials: Some(self.follow_ambient_credentials),
            claim: self.follow_claim.clone(),
        };
        Some(SourceArchive { cluster: self.follow_cluster.clone()?, delay: self.follow_delay.clone(), storage })
    }
}
