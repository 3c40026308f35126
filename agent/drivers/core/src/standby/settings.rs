//! The archive that a standby reads.

use crate::backup::{Destination, FollowSettings, StorageArgs};
use policies::job::backup::request::check_name;
use std::path::PathBuf;
use std::time::Duration;

/// The flags that locate and open it.
#[derive(Debug, Clone, Default, clap::Args)]
#[expect(clippy::struct_field_names, reason = "they are the flags' names")]
pub struct FollowArgs {
    /// Be a standby of this cluster. An existing cluster also needs `pilot follow start`.
    #[arg(long, env = "PILOT_FOLLOW_CLUSTER", value_name = "NAME[/CLUSTER-ID]", value_parser = parse_cluster)]
    #[arg(requires = "follow_destination", requires = "destination", conflicts_with = "restore_from")]
    follow_cluster: Option<String>,
    /// Keep the copy this far behind, such as `1h`.
    #[arg(long, env = "PILOT_FOLLOW_DELAY", value_name = "DURATION", value_parser = humantime::parse_duration)]
    follow_delay: Option<Duration>,
    /// That cluster's backup destination, which is only read.
    #[arg(long, env = "PILOT_FOLLOW_DESTINATION", value_name = "URL", requires = "follow_cluster")]
    follow_destination: Option<Destination>,
    /// As --backup-endpoint, for --follow-destination.
    #[arg(long, env = "PILOT_FOLLOW_ENDPOINT", value_name = "URL")]
    follow_endpoint: Option<http::Uri>,
    /// As --backup-region, for --follow-destination.
    #[arg(long, env = "PILOT_FOLLOW_REGION", value_name = "NAME")]
    follow_region: Option<String>,
    /// As --backup-credentials, for --follow-destination.
    #[arg(long, env = "PILOT_FOLLOW_CREDENTIALS", value_name = "DIR")]
    follow_credentials: Option<PathBuf>,
    /// As --backup-ambient-credentials, for --follow-destination.
    #[arg(long, env = "PILOT_FOLLOW_AMBIENT_CREDENTIALS")]
    follow_ambient_credentials: bool,
    /// As --backup-encryption-keys, for --follow-destination.
    #[arg(long, env = "PILOT_FOLLOW_ENCRYPTION_KEYS", value_name = "DIR")]
    follow_encryption_keys: Option<PathBuf>,
}

fn parse_cluster(text: &str) -> Result<String, String> {
    text.splitn(2, '/').try_for_each(check_name).map(|()| text.to_owned())
}

impl FollowArgs {
    /// The value of [`BackupSettings::follow`](crate::backup::BackupSettings::follow).
    pub fn into_settings(self) -> Option<FollowSettings> {
        let cluster = self.follow_cluster?;
        let storage = StorageArgs {
            destination: self.follow_destination,
            endpoint: self.follow_endpoint,
            region: self.follow_region,
            credentials: self.follow_credentials,
            ambient_credentials: self.follow_ambient_credentials,
            encryption_keys: self.follow_encryption_keys,
        };
        Some(FollowSettings { cluster, delay: self.follow_delay.unwrap_or_default(), storage })
    }
}
