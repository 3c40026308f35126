//! The admin calls that the coordinator commands.

use super::hand_over;
use super::membership::Membership;
use crate::{Mysql, NAME};
use driver_core::{AdminDriver, AdminError, BoxFuture, JobContext};
use protocol::admin::{AdminReport, Goal};
use protocol::named_call::NamedCall;
use protocol::primary::Successor;
use protocol::regroup::Peer;
use protocol::reseed::Reseed;
use std::net::IpAddr;

impl AdminDriver for Mysql {
    fn report(&self) -> Option<AdminReport> {
        let shared = self.live.shared();
        let next_primary = shared.next_primary.as_ref().and_then(super::held_logins::NextPrimary::current);
        Some(AdminReport { next_primary, ..shared.report.clone() })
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
            let result = hand_over::run(self, successor).await;
            self.live.changed.notify_one();
            result.map_err(|error| AdminError::failed(format!("make {} the primary", successor.name), error))
        })
    }

    fn unreplicated_tables(&self) -> BoxFuture<'_, Result<Vec<String>, AdminError>> {
        Box::pin(async move {
            let found = super::other_engines::refresh(self).await;
            found.map_err(|error| AdminError::failed("look for rows outside InnoDB", error))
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
                    prepared.map_err(|error| AdminError::failed("prepare for a new group", error))
                }
                NamedCall::StartGroup { group, digest } => {
                    let started = self.membership()?.start_group(*group, digest).await;
                    started.map_err(|error| AdminError::failed("bootstrap the group", error))
                }
                NamedCall::Maintain(_)
                | NamedCall::StageRecovery(_)
                | NamedCall::ClaimTopology(_)
                | NamedCall::ReleaseTopology(_)
                | NamedCall::Removal(_) => Err(AdminError::NoSuchCall(call.to_string())),
            };
            self.live.changed.notify_one();
            result
        })
    }

    fn install_staged(&self, reseed: Reseed) -> Result<(), AdminError> {
        self.files.install(reseed.word()).map_err(|error| {
            AdminError::failed(
                "install the restored data",
                format!("{error}; if it is gone, restore into a new cluster"),
            )
        })
    }
}

impl Mysql {
    fn membership(&self) -> Result<Membership, AdminError> {
        let process = self.live.shared().process.clone();
        let process = process.ok_or_else(|| AdminError::Unavailable("the server is not running".into()))?;
        Ok(Membership { mysql: self.clone(), process })
    }
}
