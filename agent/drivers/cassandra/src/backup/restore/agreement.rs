//! Waits until all nodes have the same schema.

use crate::backup::session::Session;
use crate::backup::task::Task;
use driver_core::backup::Result;
use protocol::backup::Failure;
use std::time::Duration;

pub(super) async fn await_agreement(task: &Task<'_>, session: &mut Session) -> Result<()> {
    const PEERS: &str = "SELECT CAST(host_id AS text), CAST(schema_version AS text) FROM system.peers_v2";
    task.rank()?;
    let mut lagging = None;
    for _ in 0..300 {
        let own = Some(session.member("").await?.schema_version);
        let peers: Vec<(Option<String>, Option<String>)> = session.rows(PEERS).await?;
        let mut others = task.run.ring.iter().filter(|host| **host != task.run.host);
        // Another datacenter must not miss a step of a restore's schema changes either.
        lagging =
            session.foreign_gossip().await?.into_iter().find(|node| node.schema != own).map(|node| node.datacenter);
        if others.all(|host| peers.contains(&(Some(host.to_string()), own.clone()))) && lagging.is_none() {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    if let Some(datacenter) = lagging {
        return Err(Failure::transient(format!(
            "a node of datacenter {datacenter} is down or has another schema: check `nodetool describecluster`"
        )));
    }
    Err(Failure::transient("the members do not agree on the schema: check `nodetool describecluster`"))
}
