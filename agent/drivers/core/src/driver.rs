//! The [`Driver`] trait, and the types in its signatures.

use crate::mesh::MeshDriver;
use crate::protection::{Level, Protection};
use crate::{AdminDriver, AdminError, BackupDriver, Figure, JobDriver, RingDriver, UpgradeDriver};
use policies::database::DatabaseTraits;
use policies::world::Capabilities;
use policies::world::version::VersionRules;
use protocol::admin::Goal;
use protocol::database::{DatabasePhase, DatabaseState, Versions, VolumeState};
use protocol::datacenter::RingDetails;
use protocol::id::DatabaseIdentity;
use protocol::launcher::{DatabaseProgram, ProcessState, Program, ToolOutcome};
use protocol::maintenance::StorageMode;
use std::collections::BTreeSet;
use std::future::Future;
use std::net::IpAddr;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

/// A future that a trait object returns.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The IO of one database member: it renders the server's commands, inspects the volume and probes the server.
///
/// A driver makes no decisions. It reports what it sees in the terms of [`protocol::database`], and reports `Unknown` or `None`
/// for what it cannot tell. A [`DriverEntry`](crate::DriverEntry) creates it.
///
/// Five methods are required: [`name`](Self::name), [`program`](Self::program), [`volume`](Self::volume),
/// [`move_aside`](Self::move_aside) and [`probe`](Self::probe). Every database but a token ring also overrides
/// [`capabilities`](Self::capabilities) and [`traits`](Self::traits). The rest is optional, and mostly comes in parts:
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
/// The methods whose description starts with "Calls" forward to a part. The pilot uses them, so overriding one still works, but
/// a new driver implements the part instead.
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

    /// What the database does by itself. The default is a token ring, which does nothing by itself.
    fn capabilities(&self) -> Capabilities {
        Capabilities::default()
    }

    /// The description of the database's family, from its folder in `policies::database`.
    ///
    /// The default only knows the families that [`Self::capabilities`] can tell apart, so a new family must override it.
    fn traits(&self) -> &'static DatabaseTraits {
        DatabaseTraits::of(self.capabilities())
    }

    /// Runs before every start. It provides what a program must not contain, such as keys, checks the start against the other
    /// members, and may complete the context.
    ///
    /// # Errors
    /// If the server must not start yet. The message names the remedy, and the call is repeated.
    fn prepare(&self, context: StartContext) -> BoxFuture<'_, Result<StartContext, String>> {
        Box::pin(async { Ok(context) })
    }

    /// [`Self::prepare`] for a driver that also reads files in the database's container, such as the image's configuration. What
    /// it reads applies to every [`Self::program`] until the next call.
    ///
    /// # Errors
    /// As [`Self::prepare`].
    fn prepare_start<'a>(
        &'a self,
        context: StartContext,
        _tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<StartContext, String>> {
        self.prepare(context)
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

    /// Calls [`AdminDriver::call`].
    ///
    /// # Errors
    /// If that fails, or the driver has no admin part.
    fn administer(&self, goal: Goal, address: IpAddr) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let result = match self.admin() {
                Some(admin) => admin.call(goal, address).await,
                None => Err(AdminError::Unsupported { driver: self.name(), goal }),
            };
            result.map_err(|error| error.to_string())
        })
    }

    /// Calls [`RingDriver::find_address`]. Without a ring the result is `None`, so a replacement joins like any new member.
    ///
    /// # Errors
    /// If that fails.
    fn last_address<'a>(
        &'a self,
        identity: &'a DatabaseIdentity,
        members: &'a [IpAddr],
    ) -> BoxFuture<'a, Result<Option<IpAddr>, String>> {
        Box::pin(async move {
            let Some(ring) = self.ring() else { return Ok(None) };
            ring.find_address(identity, members).await.map_err(|error| error.to_string())
        })
    }

    /// Calls [`RingDriver::has_partial_data`]. May block.
    fn holds_unfinished_join(&self) -> bool {
        self.ring().is_some_and(RingDriver::has_partial_data)
    }

    /// Calls [`RingDriver::discard_partial_data`]. May block.
    ///
    /// # Errors
    /// If that fails.
    fn discard_unfinished_join(&self) -> Result<bool, VolumeError> {
        match self.ring() {
            Some(ring) => ring.discard_partial_data(),
            None => Ok(false),
        }
    }

    /// Calls [`Self::reload_seeds`], or the method of [`RingDriver`] that renders this step's command.
    ///
    /// # Errors
    /// If the database has no such step, or the context breaks one of its rules.
    fn step(&self, step: &LocalStep) -> Result<Program, RenderError> {
        let ring = self.ring();
        let (name, command) = match step {
            LocalStep::ReloadSeeds(context) => return self.reload_seeds(context),
            LocalStep::LimitStreaming { mebibytes_per_second } => {
                ("limit-streaming", ring.map(|ring| ring.limit_streaming_command(*mebibytes_per_second)))
            }
            LocalStep::Repair => ("repair", ring.and_then(RingDriver::repair_command)),
            LocalStep::Status => ("status", ring.map(RingDriver::status_command)),
        };
        command.ok_or(RenderError::NoSuchStep { driver: self.name(), step: name })
    }

    /// Calls [`UpgradeDriver::rules`].
    fn version_rules(&self) -> Option<VersionRules> {
        self.upgrades().map(UpgradeDriver::rules)
    }

    /// Calls [`UpgradeDriver::installed_version`].
    ///
    /// # Errors
    /// If that fails.
    fn program_version<'a>(
        &'a self,
        tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<Option<String>, ToolError>> {
        match self.upgrades() {
            Some(upgrades) => upgrades.installed_version(tools),
            None => Box::pin(async { Ok(None) }),
        }
    }

    /// Calls [`UpgradeDriver::before_start`].
    ///
    /// # Errors
    /// If that fails.
    fn prepare_upgrade<'a>(
        &'a self,
        mode: Option<StorageMode>,
        tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let Some(upgrades) = self.upgrades() else { return Ok(()) };
            upgrades.before_start(mode, tools).await.map_err(|error| error.to_string())
        })
    }

    /// Calls [`UpgradeDriver::volume_versions`]. May block.
    fn data_versions(&self) -> Versions {
        self.upgrades().map(UpgradeDriver::volume_versions).unwrap_or_default()
    }

    /// Calls [`UpgradeDriver::record_version`]. May block.
    ///
    /// # Errors
    /// If that fails.
    fn note_version(&self, version: &str) -> Result<(), VolumeError> {
        match self.upgrades() {
            Some(upgrades) => upgrades.record_version(version),
            None => Ok(()),
        }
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

/// A small step that concerns only this member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LocalStep {
    /// Takes note of the members' present addresses without a restart. The context is that of the running process
    /// with new `seeds`.
    ReloadSeeds(StartContext),
    /// Bounds the data this member sends to others when the ring changes; `None` lifts the bound.
    LimitStreaming {
        /// Mebibytes a second.
        mebibytes_per_second: Option<u32>,
    },
    /// Makes this member and the others that hold copies of its data agree about all of it; those that are down are left out.
    ///
    /// The pilot no longer runs this step. It repairs through [`Driver::jobs`].
    Repair,
    /// Prints the ring as this member sees it, for a person.
    Status,
}

/// Runs a tool where the database runs. Behind it is the launcher, or, in tests, the machine itself.
pub trait ToolRunner: Send + Sync {
    /// Runs it to its end, at most for `timeout`.
    ///
    /// # Errors
    /// When it is not known what the tool did.
    fn run<'a>(&'a self, program: &'a Program, timeout: Duration) -> BoxFuture<'a, Result<ToolOutcome, ToolError>>;
}

/// A tool's outcome is not known.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ToolError {
    /// There is nobody to run it.
    #[error("`{program}` was not run: the launcher cannot be reached ({reason})")]
    NoLauncher {
        /// The program.
        program: String,
        /// What the connection said.
        reason: String,
    },
    /// The launcher refused.
    #[error("`{program}` was not run: the launcher refused it ({reason})")]
    Refused {
        /// The program.
        program: String,
        /// Its reason.
        reason: String,
    },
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

/// Why nothing can be rendered. The found value, the rule, the remedy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RenderError {
    /// A join without anybody to join.
    #[error("{address} cannot join yet: no other serving member is known to use as a seed")]
    NobodyToJoin {
        /// Who wanted to join.
        address: IpAddr,
    },
    /// A replacement at the very address of whom it replaces.
    #[error(
        "{address} is also the address of the member being replaced, so the database would take over its retired \
         host ID: delete this pod so that it gets a new address"
    )]
    SameAddress {
        /// Both.
        address: IpAddr,
    },
    /// An empty name, or one that the database cannot carry.
    #[error("{what} is `{found}` but must be 1 to 64 letters, digits, spaces, `-`, `_` or `.`: choose another name")]
    Name {
        /// Which name.
        what: &'static str,
        /// Its value.
        found: String,
    },
    /// A database whose configuration is the pilot's cannot be started as it was without one.
    #[error(
        "the pilot generates the {driver} configuration here, so it cannot start the database with its configuration \
         from before adoption: remove --adopt, or the driver's settings"
    )]
    NotAsBefore {
        /// The driver.
        driver: &'static str,
    },
    /// The user's own settings file is no mapping.
    #[error("cannot read the custom database settings ({reason}): provide a YAML mapping of setting names to values")]
    Overrides {
        /// What is wrong with it.
        reason: String,
    },
    /// The database has no such step.
    #[error("the {driver} driver does not support `{step}`")]
    NoSuchStep {
        /// The driver.
        driver: &'static str,
        /// The step.
        step: &'static str,
    },
}

/// The file system refused.
#[derive(Debug, thiserror::Error)]
pub enum VolumeError {
    /// The label cannot be a folder's name.
    #[error(
        "`{found}` is not a valid directory name for retired data: use 1 to 100 letters, digits, `-`, `_` or `.`, \
         not beginning with `.`"
    )]
    Label {
        /// The label.
        found: String,
    },
    /// Reading, making or moving failed.
    #[error("cannot {doing} {path}: {source}; fix the file system and the step resumes where it stopped", path = path.display())]
    Io {
        /// What was being attempted.
        doing: &'static str,
        /// On what.
        path: PathBuf,
        /// What the system said.
        source: std::io::Error,
    },
    /// Both the live folder and the retired one hold the same part.
    #[error("cannot move old data to {path}, which already exists: inspect both copies and keep one", path = path.display())]
    Occupied {
        /// The target.
        path: PathBuf,
    },
}

#[cfg(test)]
mod tests;
