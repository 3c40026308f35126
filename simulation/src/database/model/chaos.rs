//! The model database's workload for `sandbox chaos`. It has no compare-and-set and no repair.

use crate::chaos::{CallError, CasPromise, Client, Promises, REQUEST_TIMEOUT, Replacement, Workload};
use crate::model_database::Table;
use async_trait::async_trait;
use std::net::SocketAddr;

/// The only server setting. Without it, acknowledged rows do not survive a power cut.
pub(super) const FSYNC: &str = "fsync: true";

pub(super) struct ModelWorkload;

#[async_trait]
impl Workload for ModelWorkload {
    fn promises(&self) -> Promises {
        Promises {
            usage: "Rows are written and read at a quorum of their replicas.",
            current_reads: true,
            compare_and_set: CasPromise::Unsupported,
            replacement: Replacement::Unprotected,
        }
    }

    fn peer_port(&self) -> Option<u16> {
        None
    }

    fn server_settings(&self) -> Option<&'static str> {
        Some(FSYNC)
    }

    fn has_backups(&self) -> bool {
        false
    }

    async fn prepare(&self, _members: &[SocketAddr]) -> Result<(), CallError> {
        Ok(())
    }

    async fn connect(&self, member: SocketAddr) -> Result<Box<dyn Client>, CallError> {
        let members = [member];
        let rows = Table::connect(&members, "chaos", 1, REQUEST_TIMEOUT).await.map_err(CallError::Failed)?;
        let tombstones = Table::connect(&members, "chaos", 0, REQUEST_TIMEOUT).await.map_err(CallError::Failed)?;
        Ok(Box::new(ModelClient { rows, tombstones }))
    }
}

/// The model database cannot delete, so a row is overwritten with an empty value, which `rows` reads as absent.
struct ModelClient {
    rows: Table,
    tombstones: Table,
}

#[async_trait]
impl Client for ModelClient {
    async fn write(&self, key: u64) -> Result<(), CallError> {
        self.rows.write(key).await.map_err(CallError::Unknown)
    }

    async fn delete(&self, key: u64) -> Result<(), CallError> {
        self.tombstones.write(key).await.map_err(CallError::Unknown)
    }

    async fn read(&self, key: u64) -> Result<bool, CallError> {
        self.rows.read(key).await.map_err(CallError::Failed)
    }
}
