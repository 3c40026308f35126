//! The [`Driver`] trait, and the types in its signatures.

use crate::error::{RenderError, VolumeError};
use crate::future::BoxFuture;
use crate::mesh::MeshDriver;
use crate::protection::{Level, Protection};
use crate::tools::ToolRunner;
use crate::{AdminDriver, BackupDriver, Figure, JobDriver, RingDriver, UpgradeDriver};
use policies::database::DatabaseTraits;
use protocol::database::{DatabasePhase, DatabaseState, VolumeState};
use protocol::datacenter::RingDetails;
use protocol::id::DatabaseIdentity;
use protocol::launcher::{DatabaseProgram, ProcessState, Program};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// The IO of one database member: it renders the server's commands, inspects the volume and probes the server.
///
/// A driver makes no decisions. It reports what it sees in the terms of [`protocol::database`], and reports `Unknown` or `None`
/// for what it cannot tell. A [`DriverEntry`](crate::DriverEntry) creates it.
///
/// Six methods are required: [`name`](Self::name), [`traits`](Self::traits), [`program`](Self::program), [`volume`](Self::volume),
/// [`move_aside`](Self::move_aside) and [`probe`](Self::probe). The rest is optional, and mostly comes in parts:
///
/// | Accessor | Part | For a database that |
/// | --- | --- | --- |
/// | [`admin`](Self::admin) | [`AdminDriver`] | changes its membership through an API |
/// | [`ring`](Self::ring) | [`RingDriver`] | is a token ring |
/// | [`upgrades`](Self::upgrades) | [`UpgradeDriver`] | restricts which version may open its data |
/// | [`jobs`](Self::jobs) | [`JobDriver`] | needs long maintenance work |
/// | [`backups`](Self::backups) | [`BackupDriver`] | has backups |
/// | [`mesh`](Self::mesh) | [`MeshDriver`] | has its primary elected by the pilots |
///
/// A method that "may block" is called on a thread of its own. No other method may block.
pub trait Driver: Send + Sync {
    /// The database's name in flags, reports and metrics, in lower case.
    fn name(&self) -> &'static str;

    /// The files and commands that start, drain and decommission the server.
    ///
    /// Equal contexts must give equal programs, because the pilot compares them to tell whether a restart would change anything.
    /// Programs are stored on disk, so they must not contain secrets.
    ///
    /// # Errors
    /// If the context breaks a rule of the database, or the user's settings cannot be read.
    fn program(&self, context: &StartContext) -> Result<DatabaseProgram, RenderError>;

    /// What the data volume holds. Only meaningful while the server is stopped. May block.
    ///
    /// `known` is the identity that the pilot has recorded for this volume. If there is data but the driver cannot read an
    /// identity from it, it reports `known`, or [`VolumeState::HoldsUnknown`] if that is `None`.
    fn volume(&self, known: Option<&DatabaseIdentity>) -> VolumeState;

    /// Moves the data of a retired identity into a directory named `label` on the same volume. May block.
    ///
    /// It deletes and overwrites nothing. After an interruption, another call with the same label finishes the move. Once the
    /// move is finished, a call with that label does nothing. Called only while the server is stopped.
    /// [`Layout`](crate::layout::Layout) implements all of this.
    ///
    /// # Errors
    /// If the file system fails. What was moved stays moved, and the volume must not be reported as empty.
    fn move_aside(&self, label: &str) -> Result<MovedAside, VolumeError>;

    /// Probes the server. Must return within `look.deadline`, even if the server does not answer.
    ///
    /// It cannot fail: what it could not find out is unknown. Probes never overlap, so one may compare itself with the last.
    fn probe<'a>(&'a self, look: Look<'a>) -> BoxFuture<'a, DatabaseState>;

    /// The description of the database's family, from its folder in `policies::database`.
    fn traits(&self) -> &'static DatabaseTraits;

    /// Runs before every start. It provides what a program must not contain, such as keys, checks the start against the other
    /// members, and may complete the context. What it reads in the database's container, such as the image's configuration,
    /// applies to every [`Self::program`] until the next call.
    ///
    /// # Errors
    /// If the server must not start yet. The message names the remedy, and the call is repeated.
    fn prepare<'a>(
        &'a self,
        context: StartContext,
        _tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<StartContext, String>> {
        Box::pin(async { Ok(context) })
    }

    /// What the server would ask of clients and members with these settings and the mounted Secrets. The pilot starts it with no less
    /// than it last served with. `None` if [`Self::prepare`] makes that check itself.
    fn protection(&self) -> Option<Protection> {
        None
    }

    /// Whether these settings make clients log in, for `pilot doctor`. `None` if the database always does.
    fn requires_login(&self) -> Option<bool> {
        self.protection().map(|protection| protection.passwords == Level::Required)
    }

    /// The command that gives the running server the members' current addresses, which are `context.seeds`.
    ///
    /// # Errors
    /// By default [`RenderError::NoSuchStep`], which means that the server needs no such command.
    fn reload_seeds(&self, _context: &StartContext) -> Result<Program, RenderError> {
        Err(RenderError::NoSuchStep { driver: self.name(), step: "reload-seeds" })
    }

    /// Completes if the next probe should run early. By default it never does. Must be cancel-safe.
    fn probe_due(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::pending())
    }

    /// The shortest interval between probes during an operation. By default they keep their usual interval.
    fn fastest_probe_interval(&self) -> Option<Duration> {
        None
    }

    /// The state to report while the server is stopped.
    fn stopped(&self) -> DatabaseState {
        DatabaseState::bare(DatabasePhase::Stopped)
    }

    /// Called repeatedly instead of a probe while the launcher is not connected. The server at `address` may have died with its
    /// container, or may still run. It must not block.
    fn launcher_is_unreachable(&self, _address: IpAddr) {}

    /// The database's own metrics as of a recent probe, for `/metrics`. Empty if it has none or does not answer.
    fn figures(&self) -> Vec<Figure> {
        Vec::new()
    }

    /// The cluster name, datacenters and keyspaces as of a recent probe, for `/ring`. `None` if the database has no datacenters or
    /// does not answer.
    fn ring_details(&self) -> Option<RingDetails> {
        None
    }

    /// Notes whether the next start is a replacement whose approval accepts doing without an unreachable datacenter.
    fn note_isolated_approval(&self, _approved: bool) {}

    /// Admin calls, and the report of role and lag.
    fn admin(&self) -> Option<&dyn AdminDriver> {
        None
    }

    /// Membership in a token ring.
    fn ring(&self) -> Option<&dyn RingDriver> {
        None
    }

    /// Version checks. Without them, any version starts on any data.
    fn upgrades(&self) -> Option<&dyn UpgradeDriver> {
        None
    }

    /// The jobs that this database needs, such as a cleanup after each join.
    ///
    /// Without a repair job, a replacement that needs a repair waits for the user to run it, and says so.
    fn jobs(&self) -> Option<&dyn JobDriver> {
        None
    }

    /// Backups and restores, if a destination is configured.
    fn backups(&self) -> Option<&dyn BackupDriver> {
        None
    }

    /// Messages between the drivers of all pods.
    fn mesh(&self) -> Option<&dyn MeshDriver> {
        None
    }

    /// Imports from another server.
    fn imports(&self) -> Option<&dyn crate::import::agent::ImportDriver> {
        None
    }

    /// Declared users and databases.
    fn users(&self) -> Option<&dyn crate::accounts::UsersDriver> {
        None
    }

    /// The administrator's password, unless the driver follows that Secret by itself.
    fn passwords(&self) -> Option<&dyn crate::accounts::PasswordDriver> {
        None
    }

    /// The check for commits.
    fn health(&self) -> Option<&dyn crate::health::HealthDriver> {
        None
    }
}

/// How a start comes about. It decides through whom the process finds its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StartKind {
    /// The first member of a new cluster.
    Found,
    /// A new member of a cluster that is there. Also a join that was cut off and goes on.
    Join,
    /// A member that has been one before comes back on its data.
    Return,
    /// The same, of a cluster that ran before there were pilots: through whom it found the others then, it does now.
    Adopt,
}

/// What must be known to render a start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StartContext {
    /// How it comes about.
    pub kind: StartKind,
    /// The database cluster's own name; never changed once it is formed.
    pub cluster_name: String,
    /// Where this process is reached by the other members and by clients.
    pub address: IpAddr,
    /// Where the current members are. Whether this process may be among them is the driver's business.
    pub seeds: Vec<IpAddr>,
    /// The data centre of this member.
    pub data_center: String,
    /// The rack (failure domain) of this member.
    pub rack: String,
    /// The racks that the other members are in; empty where nobody has told.
    pub racks: BTreeSet<String>,
    /// Where the member was whose part a joiner takes over, because that one's data is lost.
    pub replaces: Option<IpAddr>,
}

/// One look at a database: what the driver may use for it.
#[derive(Clone, Copy)]
pub struct Look<'a> {
    /// What the launcher says the process does.
    pub process: &'a ProcessState,
    /// Where the process listens.
    pub address: IpAddr,
    /// Runs tools beside the process; a look may leave one running and read its answer in a later look.
    pub tools: &'a Arc<dyn ToolRunner>,
    /// The look ends after so long with what was seen until then.
    pub deadline: Duration,
}

/// What [`Driver::move_aside`] did.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MovedAside {
    /// There was no data.
    Nothing,
    /// It lies there now.
    Moved(PathBuf),
    /// An earlier call with the same label had moved it there; nothing was touched.
    Already(PathBuf),
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A driver with only the required methods.
    struct Minimal;

    impl Driver for Minimal {
        fn name(&self) -> &'static str {
            "minimal"
        }

        fn traits(&self) -> &'static DatabaseTraits {
            &policies::database::cassandra::TRAITS
        }

        fn program(&self, context: &StartContext) -> Result<DatabaseProgram, RenderError> {
            Err(RenderError::NobodyToJoin { address: context.address })
        }

        fn volume(&self, _: Option<&DatabaseIdentity>) -> VolumeState {
            VolumeState::Empty
        }

        fn move_aside(&self, _: &str) -> Result<MovedAside, VolumeError> {
            Ok(MovedAside::Nothing)
        }

        fn probe<'a>(&'a self, _: Look<'a>) -> BoxFuture<'a, DatabaseState> {
            Box::pin(async { self.stopped() })
        }
    }

    #[test]
    fn driver_with_only_the_required_methods_has_no_parts() {
        let reloaded = Minimal.reload_seeds(&StartContext::example(StartKind::Return, &[]));
        assert_eq!(reloaded, Err(RenderError::NoSuchStep { driver: "minimal", step: "reload-seeds" }));
        assert!(Minimal.admin().is_none() && Minimal.ring().is_none() && Minimal.upgrades().is_none());
    }
}
