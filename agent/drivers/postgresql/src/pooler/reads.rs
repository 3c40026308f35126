//! Runs the PgBouncer that serves reads. It connects through the read Service, so the coordinator chooses the replicas.
//!
//! A member has left that Service before it closes sessions. It then asks the poolers to give up theirs.

use super::bouncer::{Bouncer, Side};
use super::{ACTIVE, CONFIGURE_EVERY, PAUSED, POLL_EVERY, Pause, Pooler, announce, wanted_pause};
use crate::container::TaskError;
use crate::sql::SqlError;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::SocketAddr;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::sleep;

impl Pooler {
    pub(super) async fn serve_reads(&self, bouncer: &mut Bouncer) -> Result<Infallible, TaskError> {
        let Some(replicas) = &self.replicas else { return std::future::pending().await };
        let mut tasks = JoinSet::new();
        let mut watched: BTreeMap<SocketAddr, AbortHandle> = BTreeMap::new();
        loop {
            match bouncer.configure(self, replicas, &self.read_logins()).await {
                Err(TaskError::Sql(error)) => tracing::warn!(%error, "cannot reload the settings for reads"),
                configured => configured?,
            }
            sleep(CONFIGURE_EVERY).await;
            while tasks.try_join_next().is_some() {}
            watched.retain(|_, task| !task.is_finished());
            // Without readers, the pooler takes no connection from the replicas.
            if !Side::Reads.has_servers().await {
                tasks.abort_all();
                continue;
            }
            for address in self.member_addresses().await.unwrap_or_default() {
                watched.entry(address).or_insert_with(|| tasks.spawn(watch(self.clone(), address)));
            }
        }
    }
}

async fn watch(pooler: Pooler, member: SocketAddr) {
    let Err(error) = leave_on_request(&pooler, member).await;
    tracing::debug!(%member, %error, "cannot watch a member");
}

async fn leave_on_request(pooler: &Pooler, member: SocketAddr) -> Result<Infallible, SqlError> {
    let session = pooler.log_in(member, &pooler.read_logins()).await?;
    let mut announced = "";
    loop {
        let state = if wanted_pause(&session).await? == Pause::Requested { PAUSED } else { ACTIVE };
        if state != announced {
            // No reads go to a primary.
            if state == PAUSED && session.row("SELECT pg_is_in_recovery()").await?.flag(0) {
                Side::Reads.reconnect().await?;
            }
            announce(&session, state).await?;
            announced = state;
        }
        sleep(POLL_EVERY).await;
    }
}
