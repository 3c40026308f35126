//! The admin calls that the coordinator commands.

use super::{Live, recovery, unlogged};
use crate::{NAME, Postgresql};
use driver_core::{AdminDriver, AdminError, BoxFuture, JobContext};
use election::{Term, VoterId};
use protocol::admin::{AdminReport, Goal};
use protocol::id::DatabaseIdentity;
use protocol::named_call::NamedCall;
use protocol::primary::Successor;
use protocol::reseed::Reseed;
use std::net::IpAddr;
use std::time::Duration;
use steps::database::postgresql::identity;
use steps::database::postgresql::voter::{Input, Refusal, Request, Voter};
use tokio::time::{Instant, sleep};

/// The pilot cancels a hand-over after 30 seconds, and the voter forgets other requests then.
const DONE_WITHIN: Duration = Duration::from_secs(25);
const READ_EVERY: Duration = Duration::from_millis(10);

/// Why a request to the voter was not fulfilled.
#[derive(Debug, thiserror::Error)]
pub(super) enum RequestError {
    #[error("the member's server is not running, or the member cannot vote: see the logs of its pod")]
    NoVoter,
    #[error("`{0}` is not the ID of a PostgreSQL member")]
    NoSuchMember(DatabaseIdentity),
    #[error("{0}")]
    Refused(Refusal),
    #[error("{0} was elected instead, because the target did not answer in time or had less WAL")]
    OtherWinner(String),
    #[error("a majority has not confirmed it within {} seconds: check the other members", DONE_WITHIN.as_secs())]
    TimedOut,
    #[error(
        "it has not ended within {} seconds, and goes on: the primary's checkpoint may take two minutes",
        DONE_WITHIN.as_secs()
    )]
    SlowHandOver,
}

impl Live {
    /// Gives the voter a request, and waits for its result. Safe to repeat.
    pub(super) async fn request(&self, request: Request) -> Result<(), RequestError> {
        let began = Instant::now();
        if self.ask(|voter| voter.is_done(&request))? {
            return Ok(());
        }
        self.ask(|voter| voter.check(&request))?.map_err(RequestError::Refused)?;
        let term = self.ask(|voter| voter.memory().promised)?;
        self.give(Input::Request(request));
        while !self.ask(|voter| has_succeeded(voter, request, term))?? {
            if began.elapsed() >= DONE_WITHIN {
                let is_resigning = matches!(request, Request::HandOver(_)) && self.opened_term() == Some(term);
                return Err(if is_resigning { RequestError::SlowHandOver } else { RequestError::TimedOut });
            }
            sleep(READ_EVERY).await;
        }
        tracing::info!(?request, took = ?began.elapsed(), "the request is fulfilled");
        Ok(())
    }

    fn ask<T>(&self, question: impl FnOnce(&Voter) -> T) -> Result<T, RequestError> {
        self.read(|voter| Some(question(voter))).ok_or(RequestError::NoVoter)
    }

    async fn request_for(
        &self,
        member: &DatabaseIdentity,
        request: fn(VoterId) -> Request,
    ) -> Result<(), RequestError> {
        let voter = identity::voter(member).ok_or_else(|| RequestError::NoSuchMember(member.clone()))?;
        self.request(request(voter)).await
    }
}

/// Whether a request that was given in `term` is done. A hand-over has failed once a later term has another primary.
fn has_succeeded(voter: &Voter, request: Request, term: Term) -> Result<bool, RequestError> {
    if voter.is_done(&request) {
        return Ok(true);
    }
    let is_decided = matches!(request, Request::HandOver(_)) && voter.memory().promised > term;
    match voter.primary() {
        Some(winner) if is_decided => Err(RequestError::OtherWinner(voter.name_of(winner))),
        Some(_) | None => Ok(false),
    }
}

impl AdminDriver for Postgresql {
    fn report(&self) -> Option<AdminReport> {
        Some(self.live.shared().report.clone())
    }

    fn call(&self, goal: Goal, _address: IpAddr) -> BoxFuture<'_, Result<(), AdminError>> {
        Box::pin(async move {
            if goal != Goal::Admit {
                return Err(AdminError::Unsupported { driver: NAME, goal });
            }
            self.live
                .request(Request::Admit)
                .await
                .map_err(|error| AdminError::failed("give this member a vote", error))
        })
    }

    fn hand_over<'a>(&'a self, successor: &'a Successor, _address: IpAddr) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            let result = self.live.request_for(&successor.identity, Request::HandOver).await;
            result.map_err(|error| AdminError::failed(format!("make {} the primary", successor.name), error))
        })
    }

    fn unreplicated_tables(&self) -> BoxFuture<'_, Result<Vec<String>, AdminError>> {
        Box::pin(async move {
            unlogged::scan(self).await.map_err(|error| AdminError::failed("look for unlogged tables", error))
        })
    }

    fn call_named<'a>(&'a self, call: &'a NamedCall, context: JobContext<'a>) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            let result = match call {
                NamedCall::RemoveMember(member) => {
                    let name = self.live.read(|voter| Some(voter.name_of(identity::voter(member)?)));
                    let name = name.unwrap_or_else(|| member.to_string());
                    let removed = self.live.request_for(member, Request::Remove).await;
                    removed.map_err(|error| AdminError::failed(format!("remove the voter {name}"), error))
                }
                NamedCall::StageRecovery(operation) => recovery::stage(self, operation, context).await,
                // The supervisor keeps the upgrade's state, and the reports show its progress.
                NamedCall::Maintain(name) => {
                    self.live.give(Input::Maintain(name.to_owned()));
                    Ok(())
                }
                NamedCall::PrepareRegroup(_)
                | NamedCall::StartGroup { .. }
                | NamedCall::ClaimTopology(_)
                | NamedCall::ReleaseTopology(_)
                | NamedCall::Removal(_) => Err(AdminError::NoSuchCall(call.to_string())),
            };
            self.live.changed.notify_one();
            result
        })
    }

    fn install_staged(&self, reseed: Reseed) -> Result<(), AdminError> {
        self.install_reseed(reseed)
    }
}
