//! `--database model-primary`: the model database with a primary, on which hand-overs and routing are tested.

use crate::Model;
use crate::wire::{read_frame, write_frame};
use driver_core::{
    AdminDriver, AdminError, BoxFuture, BuildError, Driver, DriverArgs, DriverEntry, Look, MovedAside, RenderError,
    RingDriver, StartContext, VolumeError,
};
use policies::database::{BackupBy, DatabaseTraits, Quorum, Replacement};
use protocol::admin::{AdminReport, Column, Goal, Lag, MemberRole};
use protocol::database::{DatabasePhase, DatabaseState, VolumeState};
use protocol::id::DatabaseIdentity;
use protocol::launcher::{DatabaseProgram, Program};
use protocol::primary::Successor;
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;

/// The entry in the registry of drivers.
pub const ENTRY: &dyn DriverEntry = &Entry;

/// The status column that counts the changes of the primary that were no hand-overs.
pub const ELECTIONS: &str = "ELECTIONS";

const NAME: &str = "model-primary";
/// A secondary that has not heard from the primary for more rounds than this has fallen behind.
const MOST_MISSED_ROUNDS: u64 = 5;
/// How long a probe waits for the role.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// Members join and leave as in a ring.
static TRAITS: DatabaseTraits = {
    let mut traits = DatabaseTraits::neutral(NAME);
    traits.has_primary = true;
    traits.takes_admin_calls = false;
    traits.quorum = Quorum::Replicas;
    traits.replacement = Replacement::TakeOver;
    traits.backup = BackupBy::EveryMember;
    traits
};

/// What the driver asks the process about the primary.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PrimaryRequest {
    /// The member's role.
    Status,
    /// Make this member the primary.
    HandOver(DatabaseIdentity),
}

/// The process's answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PrimaryReply {
    /// The member's role.
    Status(PrimaryStatus),
    /// The successor is the primary.
    Done,
    /// Why the member has no role, or did not hand over.
    Refused(String),
}

/// A member's role.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PrimaryStatus {
    /// Whether it accepts writes.
    pub is_primary: bool,
    /// The highest term that it knows.
    pub term: u64,
    /// How many terms began with an election instead of a hand-over.
    pub elections: u64,
    /// The gossip rounds since the primary last answered.
    pub missed_rounds: u64,
}

/// Tells these messages apart from the others on the same port.
#[derive(Serialize, Deserialize)]
struct Frame<T> {
    primary: T,
}

struct Entry;

impl DriverEntry for Entry {
    fn name(&self) -> &'static str {
        NAME
    }

    fn title(&self) -> &'static str {
        "the model database with a primary"
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &TRAITS
    }

    fn build(&self, args: DriverArgs) -> Result<Arc<dyn Driver>, BuildError> {
        match args.read_settings()? {
            Some(settings) => Ok(Arc::new(WithPrimary { model: Model::new(settings), report: Mutex::default() })),
            None => Err(BuildError::Missing { driver: NAME, setting: "program" }),
        }
    }
}

struct WithPrimary {
    model: Model,
    /// The report of the last probe.
    report: Mutex<AdminReport>,
}

impl WithPrimary {
    async fn ask(&self, address: IpAddr, request: PrimaryRequest) -> io::Result<PrimaryReply> {
        let mut stream = TcpStream::connect(SocketAddr::new(address, self.model.settings.port)).await?;
        write_frame(&mut stream, &Frame { primary: request }).await?;
        let frame: Option<Frame<PrimaryReply>> = read_frame(&mut stream).await?;
        match frame {
            Some(frame) => Ok(frame.primary),
            None => Err(ErrorKind::UnexpectedEof.into()),
        }
    }

    async fn read_role(&self, address: IpAddr, within: Duration) -> AdminReport {
        let mut report = AdminReport::default();
        let Ok(Ok(PrimaryReply::Status(status))) = timeout(within, self.ask(address, PrimaryRequest::Status)).await
        else {
            return report;
        };
        report.term = Some(status.term);
        report.voter = true;
        // A member has a role only while it reaches a majority.
        report.available = Some(true);
        report.columns.push(Column::new(ELECTIONS, status.elections.to_string()));
        if status.is_primary {
            report.role = Some(MemberRole::Primary);
        } else {
            report.role = Some(MemberRole::Secondary);
            report.lag = Some(Lag::new(status.missed_rounds, status.missed_rounds <= MOST_MISSED_ROUNDS));
        }
        report
    }
}

impl Driver for WithPrimary {
    fn name(&self) -> &'static str {
        NAME
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &TRAITS
    }

    fn program(&self, context: &StartContext) -> Result<DatabaseProgram, RenderError> {
        let mut program = self.model.program(context)?;
        program.run.argv.push("--primary".to_owned());
        Ok(program)
    }

    fn volume(&self, known: Option<&DatabaseIdentity>) -> VolumeState {
        self.model.volume(known)
    }

    fn move_aside(&self, label: &str) -> Result<MovedAside, VolumeError> {
        self.model.move_aside(label)
    }

    fn probe<'a>(&'a self, look: Look<'a>) -> BoxFuture<'a, DatabaseState> {
        Box::pin(async move {
            let within = STATUS_TIMEOUT.min(look.deadline);
            let (state, mut report) = tokio::join!(self.model.probe(look), self.read_role(look.address, within));
            if !matches!(state.phase, DatabasePhase::Serving | DatabasePhase::Leaving) {
                report = AdminReport::default();
            }
            *self.report.lock().unwrap_or_else(PoisonError::into_inner) = report;
            state
        })
    }

    fn reload_seeds(&self, context: &StartContext) -> Result<Program, RenderError> {
        self.model.reload_seeds(context)
    }

    fn fastest_probe_interval(&self) -> Option<Duration> {
        self.model.fastest_probe_interval()
    }

    fn ring(&self) -> Option<&dyn RingDriver> {
        self.model.ring()
    }

    fn admin(&self) -> Option<&dyn AdminDriver> {
        Some(self)
    }
}

impl AdminDriver for WithPrimary {
    fn report(&self) -> Option<AdminReport> {
        Some(self.report.lock().unwrap_or_else(PoisonError::into_inner).clone())
    }

    fn call(&self, goal: Goal, _address: IpAddr) -> BoxFuture<'_, Result<(), AdminError>> {
        Box::pin(async move { Err(AdminError::Unsupported { driver: NAME, goal }) })
    }

    fn hand_over<'a>(&'a self, successor: &'a Successor, address: IpAddr) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            let refusal = match self.ask(address, PrimaryRequest::HandOver(successor.identity.clone())).await {
                Ok(PrimaryReply::Done) => return Ok(()),
                Ok(PrimaryReply::Refused(why)) => why,
                Ok(PrimaryReply::Status(_)) => "the database answered another question".to_owned(),
                Err(error) => return Err(AdminError::Unavailable(Box::new(error))),
            };
            Err(AdminError::Failed { call: format!("make {} the primary", successor.name), source: refusal.into() })
        })
    }
}
