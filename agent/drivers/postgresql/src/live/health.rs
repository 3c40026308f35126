//! Whether clients can commit, from the heartbeat of the primary's supervisor.

use crate::Postgresql;
use crate::supervisor::resignation;
use driver_core::health::HealthDriver;
use driver_core::health::crashes::CrashSigns;
use driver_core::{AdminError, BoxFuture};
use protocol::health::{CommitProbe, Demotion, HealthReports, LoginProbe, MemberHealth};
use protocol::id::ClusterId;
use protocol::tolerance::Tolerance;
use std::net::IpAddr;
use std::path::PathBuf;
use steps::database::postgresql::voter::{Input, Voter};

impl HealthDriver for Postgresql {
    fn crash_signs(&self) -> &'static CrashSigns {
        &crate::crashes::SIGNS
    }

    fn top(&self) -> Option<&dyn driver_core::top::TopDriver> {
        Some(self)
    }

    fn vital_signs(&self) -> driver_core::health::signs::Sources {
        super::figures::SIGNS
    }

    fn own_threads(&self) -> Option<driver_core::health::threads::OwnThreads> {
        self.live.shared().statistics.own_threads.clone()
    }

    fn tolerance(&self) -> Option<Tolerance> {
        self.live.shared().statistics.tolerance.clone()
    }

    fn old_data_directory(&self) -> Option<PathBuf> {
        Some(driver_core::volume::old_data::directory(&self.files.root))
    }

    fn probe_login(&self, address: IpAddr) -> BoxFuture<'_, LoginProbe> {
        Box::pin(super::login::probe(self, self.address(address)))
    }

    fn demote_primary<'a>(&'a self, demotion: &'a Demotion) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            if let Some(voter) = &mut self.live.shared().voter {
                voter.abandon_term(demotion.term);
            }
            let primary = self.live.read(|voter| voter.known_primary()?.address.ip);
            if demotion.successor.is_none() {
                return Ok(());
            }
            let Some(primary) = primary else { return Ok(()) };
            let result = resignation::request(&self.access, primary, demotion.term).await;
            result.map_err(|error| AdminError::Failed {
                call: "take over the primary role".to_owned(),
                source: error.into(),
            })
        })
    }

    fn set_accepted_copy(&self, cluster: Option<&ClusterId>) {
        self.live.shared().approved_word = cluster.map(ToString::to_string);
    }

    fn server_crashes(&self) -> Option<u32> {
        self.live.read(|voter| voter.observation().map(|seen| seen.exits))
    }

    fn probe_commit(&self, _address: IpAddr) -> BoxFuture<'_, CommitProbe> {
        Box::pin(async move {
            let commit = self.live.read(Voter::recent_commit);
            let previous = std::mem::replace(&mut self.live.shared().probed_commit, commit);
            if commit.is_some() && commit != previous {
                CommitProbe::Committed
            } else if self.live.opened_term().is_some() {
                CommitProbe::Failed("the primary's heartbeat has not been flushed on a majority".to_owned())
            } else {
                CommitProbe::Unknown
            }
        })
    }

    fn set_transaction_timeout(&self, timeout: std::time::Duration) {
        self.live.shared().transaction_timeout = Some(timeout);
    }

    fn set_routing_pending(&self, is_pending: bool) {
        self.live.shared().is_routing_pending = is_pending;
    }

    /// The peers' health arrives with their election messages.
    fn set_health(&self, own: &MemberHealth, _peers: &HealthReports) {
        let is_sick = own.volume.is_sick();
        self.live.shared().is_sick = is_sick;
        self.live.give(Input::SickVolume(is_sick));
    }
}
