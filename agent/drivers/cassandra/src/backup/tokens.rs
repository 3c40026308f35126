//! Gives the members of a cluster with `restoreFrom` the backup's tokens, so that each needs only one saved member's files.
//!
//! This only saves time. A restore is complete with any tokens.

use super::Backups;
use super::session::Session;
use crate::wire::access;
use driver_core::backup::format::Member;
use driver_core::backup::{Repository, Result};
use driver_core::{StartContext, StartKind};
use protocol::backup::Failure;
use protocol::restore::RestoreFrom;
use std::net::SocketAddr;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);

impl Backups {
    /// The tokens for a new member, or none to let Cassandra choose.
    pub(crate) async fn initial_tokens(&self, context: &StartContext) -> Vec<String> {
        let is_new = matches!(context.kind, StartKind::Found | StartKind::Join) && context.replaces.is_none();
        let Some(RestoreFrom { source, backup }) = &self.settings.restore_from else { return Vec::new() };
        let Some(cluster) = source.cluster.as_deref().filter(|_| is_new) else { return Vec::new() };
        let tokens = tokio::time::timeout(TIMEOUT, self.saved_tokens(cluster, backup, context)).await;
        tokens.map_err(Failure::transient).flatten().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the tokens of the backup in `restoreFrom`, so Cassandra chooses new ones");
            Vec::new()
        })
    }

    async fn saved_tokens(&self, cluster: &str, backup: &str, context: &StartContext) -> Result<Vec<String>> {
        let repository = Repository::open(self.settings.source_storage())?;
        let marker = repository.find(&repository.homes(cluster).await?, backup).await?.marker;
        let mut unused: Vec<Member> = marker.members.into_values().map(|summary| summary.member).collect();
        if context.kind == StartKind::Join {
            let Some(seed) = context.seeds.iter().find(|seed| **seed != context.address) else { return Ok(Vec::new()) };
            let address = SocketAddr::new(*seed, self.database.ports.native);
            for (_, _, tokens) in Session::open(address, access(&self.database, false)).await?.ring().await? {
                // Saved tokens could collide with those that Cassandra has allocated.
                let Some(used) = unused.iter().position(|member| member.tokens == tokens) else {
                    return Ok(Vec::new());
                };
                unused.swap_remove(used);
            }
        }
        let place = self.settings.pod.strip_prefix(&self.settings.cluster);
        let same_place = unused.into_iter().find(|member| member.pod.strip_prefix(cluster) == place);
        Ok(same_place.map(|member| member.tokens).unwrap_or_default())
    }
}
