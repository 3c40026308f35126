//! The admin calls that the coordinator commands.

use crate::launch::Launch;
use crate::primary::{Primary, Progress};
use crate::probe::{Prober, binary_version, compatibility};
use crate::view::View;
use crate::wire::{Endpoint, WireError, within};
use crate::{Mongo, NAME, election, endpoint, users};
use bson::doc;
use driver_core::{AdminDriver, AdminError, BoxFuture, JobContext};
use protocol::admin::{AdminReport, Goal};
use protocol::id::OperationId;
use protocol::named_call::NamedCall;
use protocol::primary::Successor;
use protocol::reseed::Reseed;
use std::net::IpAddr;
use std::time::Duration;
use steps::database::mongodb::maintenance::Task;
use steps::database::mongodb::membership::{self, Next, ReplicaSet};
use steps::database::mongodb::observe::Observation;
use steps::database::mongodb::upgrade::{Line, may_finalize};

/// The limit for a login and a read.
const READ_WITHIN: Duration = Duration::from_secs(5);
/// The limit for a few majority writes.
const WRITE_WITHIN: Duration = Duration::from_secs(30);
/// The limit for setting the feature compatibility version, which may rewrite the catalog.
const FINALIZE_WITHIN: Duration = Duration::from_secs(600);

impl AdminDriver for Mongo {
    fn report(&self) -> Option<AdminReport> {
        Some(self.shared().report.clone())
    }

    fn call(&self, goal: Goal, address: IpAddr) -> BoxFuture<'_, Result<(), AdminError>> {
        Box::pin(async move {
            if goal != Goal::Admit {
                return Err(AdminError::Unsupported { driver: NAME, goal });
            }
            let result = self.admit(address).await;
            self.called.notify_one();
            result
        })
    }

    fn hand_over<'a>(&'a self, successor: &'a Successor, address: IpAddr) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            let target = endpoint(successor.address);
            let result = election::hand_over(&self.access, &endpoint(address), &successor.identity, &target).await;
            self.called.notify_one();
            result.map_err(|error| AdminError::failed(format!("make {} the primary", successor.name), error))
        })
    }

    fn call_named<'a>(&'a self, call: &'a NamedCall, context: JobContext<'a>) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            let result = match call {
                NamedCall::RemoveMember(id) => {
                    let remove = |set: &ReplicaSet| membership::remove(set, id);
                    let removed = self.follow(context.address, &remove).await.and_then(Progress::require_done);
                    removed.map_err(|error| AdminError::failed(format!("remove the member {id}"), error))
                }
                NamedCall::Maintain(name) => self.maintain(name, context.address).await,
                NamedCall::StageRecovery(recovery) => self.stage_recovery(recovery, context).await,
                NamedCall::PrepareRegroup(_)
                | NamedCall::StartGroup { .. }
                | NamedCall::ClaimTopology(_)
                | NamedCall::ReleaseTopology(_)
                | NamedCall::Removal(_) => Err(AdminError::NoSuchCall(call.to_string())),
            };
            self.called.notify_one();
            result
        })
    }

    fn install_staged(&self, reseed: Reseed) -> Result<(), AdminError> {
        self.files.install(reseed.word()).map_err(|error| {
            let why = format!("{error}; if the volume has lost it, restore a backup into a new cluster");
            AdminError::failed("install the staged data", why)
        })
    }
}

impl Mongo {
    /// A probe on a connection of its own.
    pub(crate) async fn probe_now(&self, address: IpAddr) -> Result<Observation, AdminError> {
        Prober::new(address).probe(self).await.map_err(|error| AdminError::Unavailable(error.into()))
    }

    fn running(&self, address: IpAddr) -> Result<Launch, WireError> {
        self.launch(address).map_err(|error| WireError::Unsafe(error.to_string()))
    }

    async fn follow(
        &self,
        address: IpAddr,
        procedure: &(dyn Fn(&ReplicaSet) -> Next + Sync),
    ) -> Result<Progress, WireError> {
        let launch = self.running(address)?;
        Primary { launch: &launch, contacts: vec![endpoint(address)] }.follow(procedure).await
    }

    /// Succeeds without a call if the member has not caught up, because the command is then repeated.
    async fn admit(&self, address: IpAddr) -> Result<(), AdminError> {
        // The primary's view is seconds old. This probe also records that the initial sync is over, which a voter needs to start.
        let seen = self.probe_now(address).await?;
        if !seen.own_state.is_readable() {
            return Ok(());
        }
        let admit = |set: &ReplicaSet| membership::admit(set, &seen.id);
        self.follow(address, &admit).await.map(drop).map_err(|error| AdminError::failed("admit this member", error))
    }

    async fn maintain(&self, name: &str, address: IpAddr) -> Result<(), AdminError> {
        let task = Task::parse(name).ok_or_else(|| AdminError::NoSuchCall(name.to_owned()))?;
        let seen = self.probe_now(address).await?;
        if let Some(why) = &seen.denied {
            return Err(AdminError::failed("log in", why.clone()));
        }
        if !seen.tasks().contains(&task) {
            return Ok(());
        }
        let result = match &task {
            Task::GiveVote(id) => {
                let admit = |set: &ReplicaSet| membership::admit(set, id);
                self.follow(address, &admit).await.map(drop)
            }
            Task::RemoveAbandoned(id) => {
                let remove = |set: &ReplicaSet| membership::remove_abandoned(set, id);
                self.follow(address, &remove).await.map(drop)
            }
            Task::SetUpUsers => {
                within(
                    WRITE_WITHIN,
                    users::repair(&self.access, self.settings.superuser.as_deref(), &endpoint(address)),
                )
                .await
            }
            Task::Finalize(line) => within(FINALIZE_WITHIN, self.finalize(*line, address)).await,
        };
        result.map_err(|error| AdminError::failed(name.replace('-', " "), error))
    }

    async fn finalize(&self, line: Line, address: IpAddr) -> Result<(), WireError> {
        let launch = self.running(address)?;
        let finder = Primary { launch: &launch, contacts: vec![endpoint(address)] };
        let mut primary = finder.connect().await?;
        let mut members = View::read(&mut primary).await?.members()?;
        for member in &mut members {
            member.version = within(READ_WITHIN, self.version_at(&member.host)).await.ok();
        }
        may_finalize(&members, line).map_err(|why| WireError::Unsafe(why.to_string()))?;
        if compatibility(&mut primary).await?.is_behind(line) {
            let command = doc! {
                "setFeatureCompatibilityVersion": line.to_string(),
                "confirm": true,
                "writeConcern": { "w": "majority" },
            };
            primary.admin(command).await?;
        }
        Ok(())
    }

    async fn version_at(&self, host: &str) -> Result<String, WireError> {
        let mut client = self.access.connect_as_either(&Endpoint::Host(host.to_owned())).await?;
        binary_version(&mut client).await
    }

    async fn stage_recovery(&self, recovery: &OperationId, context: JobContext<'_>) -> Result<(), AdminError> {
        const CALL: &str = "stage the recovery";
        // The coordinator may have seen that copy, and be retiring the members.
        if self.shared().staged.as_ref().is_some_and(|(staged, _)| staged == recovery) {
            return Ok(());
        }
        self.shared().staged = None;
        let Some(position) = self.probe_now(context.address).await?.report().position else {
            return Err(AdminError::failed(CALL, "the member has a primary, or its data is not consistent yet"));
        };
        let launch = self.launch(context.address).map_err(|error| AdminError::failed(CALL, error))?;
        let program = self.command(&["stage-recovery"], &launch).map_err(|error| AdminError::failed(CALL, error))?;
        driver_core::task::run(context.tools, &program).await.map_err(|error| AdminError::failed(CALL, error))?;
        self.shared().staged = Some((recovery.clone(), position));
        Ok(())
    }
}
