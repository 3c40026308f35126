//! The client that writes numbered keys.

use super::eventually;
use crate::Outcome;
use crate::site::Site;
use simulation::sandbox::client::RowWriter;
use simulation::scenario::{ScenarioError, must, rows};

const PER_SECOND: u32 = 10;
/// More than the answers that can be under way when a fault begins.
const ENOUGH: u64 = 50;

/// Starts a client that writes in this keyspace.
pub(crate) async fn start(site: &mut Site, prefix: &str) -> Outcome {
    prefix.clone_into(&mut site.client.keyspace);
    site.client.rows_per_second = PER_SECOND;
    site.start_client().await
}

pub(crate) fn writer(site: &Site) -> Result<&RowWriter, String> {
    site.writer.as_ref().ok_or_else(|| "no client is running".to_owned())
}

/// Waits until further keys are acknowledged.
pub(crate) async fn await_more(site: &Site) -> Outcome {
    let writer = writer(site)?;
    let wanted = writer.acknowledged() + ENOUGH;
    eventually(|| must(writer.acknowledged() >= wanted, "the client's writes are not acknowledged")).await
}

/// Stops the client, checks that all its acknowledged keys are there, and returns it.
pub(crate) async fn take(site: &mut Site) -> Result<RowWriter, ScenarioError> {
    let mut writer = site.writer.take().ok_or_else(|| "no client is running".to_owned())?;
    writer.stop().await;
    let is_complete = rows::read_back(&writer, "keys", &mut site.evidence).await?;
    must(is_complete, "acknowledged keys are missing")?;
    Ok(writer)
}

pub(crate) async fn stop(site: &mut Site) -> Outcome {
    take(site).await.map(drop)
}
