//! The admin calls that the coordinator commands.

use super::LiveError;
use super::membership::Membership;
use super::read::Server;
use crate::sql::{SqlError, literal};
use crate::{Mysql, NAME};
use driver_core::{AdminDriver, AdminError, BoxFuture, JobContext};
use protocol::admin::{AdminReport, Goal};
use protocol::named_call::NamedCall;
use protocol::primary::Successor;
use protocol::regroup::Peer;
use protocol::reseed::Reseed;
use std::error::Error;
use std::net::IpAddr;
use std::time::Duration;
use steps::database::mysql::view::View;

/// The pilot cancels a hand-over after 30 seconds.
const HAND_OVER_WITHIN: Duration = Duration::from_secs(25);

fn failed(call: impl Into<String>, source: impl Into<Box<dyn Error + Send + Sync>>) -> AdminError {
    AdminError::Failed { call: call.into(), source: source.into() }
}

impl AdminDriver for Mysql {
    fn report(&self) -> Option<AdminReport> {
        Some(self.live.shared().report.clone())
    }

    fn set_peers(&self, peers: Vec<Peer>) {
        self.live.shared().pods = peers;
    }

    /// Members join and leave by themselves, so no goal is ever due.
    fn call(&self, goal: Goal, _address: IpAddr) -> BoxFuture<'_, Result<(), AdminError>> {
        Box::pin(async move { Err(AdminError::Unsupported { driver: NAME, goal }) })
    }

    fn hand_over<'a>(&'a self, successor: &'a Successor, _address: IpAddr) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            let result = self.appoint(successor.identity.as_str()).await;
            self.live.changed.notify_one();
            result.map_err(|error| failed(format!("make {} the primary", successor.name), error))
        })
    }

    fn call_named<'a>(
        &'a self,
        call: &'a NamedCall,
        _context: JobContext<'a>,
    ) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            let result = match call {
                // The group expels a member that is down.
                NamedCall::RemoveMember(_) => Ok(()),
                NamedCall::PrepareRegroup(generation) => {
                    let prepared = self.membership()?.prepare(*generation).await;
                    prepared.map_err(|error| failed("prepare for a new group", error))
                }
                NamedCall::StartGroup { group, digest } => {
                    let started = self.membership()?.start_group(*group, digest).await;
                    started.map_err(|error| failed("bootstrap the group", error))
                }
                NamedCall::Maintain(_) | NamedCall::StageRecovery(_) | _ => {
                    Err(AdminError::NoSuchCall(call.to_string()))
                }
            };
            self.live.changed.notify_one();
            result
        })
    }

    fn install_staged(&self, reseed: Reseed) -> Result<(), AdminError> {
        self.files.install(reseed.word()).map_err(|error| {
            failed("install the restored data", format!("{error}; if it is gone, restore into a new cluster"))
        })
    }
}

impl Mysql {
    fn membership(&self) -> Result<Membership, AdminError> {
        let process = self.live.shared().process.clone();
        let process = process.ok_or_else(|| AdminError::Unavailable("the server is not running".into()))?;
        Ok(Membership { mysql: self.clone(), process })
    }

    /// Makes the member with this `server_uuid` the primary.
    async fn appoint(&self, member: &str) -> Result<(), LiveError> {
        let is_primary = |view: &View| view.primary().is_some_and(|primary| primary.id.to_string() == member);
        let mut connection = self.access.local().await?;
        let view = Server::read_without_statistics(&mut connection).await?.peer.view;
        if is_primary(&view) {
            return Ok(());
        }
        if !view.successors().any(|successor| successor.id.to_string() == member) {
            let why = "it is not ONLINE, or runs a newer version than another member: choose another one";
            return Err(LiveError::Refused(why.to_owned()));
        }
        connection.set_deadline(HAND_OVER_WITHIN);
        // New transactions wait for as long as open ones may take, so those are rolled back at once.
        let appointed =
            connection.execute(&format!("SELECT group_replication_set_as_primary({}, 0)", literal(member))).await;
        connection.close().await;
        if matches!(appointed, Err(SqlError::Unreachable(_))) {
            let mut connection = self.access.local().await?;
            if is_primary(&Server::read_without_statistics(&mut connection).await?.peer.view) {
                return Ok(());
            }
        }
        Ok(appointed?)
    }
}
