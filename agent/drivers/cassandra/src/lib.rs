//! Apache Cassandra.
//!
//! Facts come by CQL from this node alone: who it is, the ring as its gossip shows it, replication, transfers. While
//! clients are locked out (starting, joining, drained, left) only Java's management interface answers; `nodetool` is
//! run for it, beside the looks, and seldom ([`MODE_EVERY`]). Acts (drain, leave) go through `nodetool` too.

mod applied;
mod as_before;
mod backup;
mod base;
mod calls;
mod certificates;
mod commit_log;
mod commits;
mod connections;
mod cql;
mod crashes;
mod damage;
mod datacenters;
mod declared;
mod disk_failure;
mod durability;
mod entry;
mod error_text;
mod facts;
mod figures;
mod heap;
mod image;
mod java;
mod job;
mod layout;
mod leftovers;
mod lock;
mod maintenance;
mod modes;
mod mutex;
mod node;
mod notes;
mod password;
mod placement;
mod preflight;
mod probe;
mod quote;
mod racks;
mod removal;
mod renamed;
mod render;
mod replay;
mod replication;
mod roles;
mod rollback;
pub mod rows;
mod settings;
mod tls;
mod tools;
mod top;
mod transaction_logs;
mod underreplicated;
mod unfinished_join;
mod upgrade;
mod versions;
mod volume;
mod wire;
pub mod yaml;

pub use datacenters::Ring;
pub use entry::ENTRY;
pub use facts::{HEARTBEAT_MAY_REST, Heartbeats, Mode, SILENCE_ALLOWED, Seen, mode, see};
pub use modes::MODE_EVERY;
pub use settings::{Ports, Run, Settings, Timing};
pub use tls::{ClientTls, InternodeTls, PlainText, Tls};

use certificates::Certificates;
use datacenters::Datacenters;
use driver_core::accounts::{PasswordDriver, UsersDriver};
use driver_core::backup::BackupSettings;
use driver_core::health::HealthDriver;
use driver_core::protection::{Level, Protection};
use driver_core::volume::reading::VolumeReading;
use driver_core::{
    AdminDriver, BackupDriver, BoxFuture, Driver, Figure, JobDriver, Look, MovedAside, RenderError, RingDriver,
    RingError, StartContext, ToolError, ToolRunner, UpgradeDriver, UpgradeError, VolumeError,
};
use error_text::shown;
use facts::Door;
use job::full_repair::Timeouts;
use job::rebuild::state::Rebuilds;
use modes::Modes;
use node::Node;
use policies::database::DatabaseTraits;
use policies::database::cassandra::TRAITS;
use policies::world::version::VersionRules;
use protocol::database::{DatabasePhase, DatabaseState, Disk, Versions, VolumeState};
use protocol::datacenter::RingDetails;
use protocol::id::DatabaseIdentity;
use protocol::launcher::{DatabaseProgram, Program};
use protocol::maintenance::StorageMode;
use roles::Roles;
use rows::{Local, Peer};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::{Instant, timeout};
use wire::{CqlError, access};

/// The driver of one member's Cassandra.
pub struct Cassandra {
    settings: Settings,
    /// Where `settings` came from. It may have changed since.
    settings_file: Option<PathBuf>,
    backups: Option<backup::Backups>,
    /// Clock of this driver: only differences of it are used.
    began: Instant,
    memory: AsyncMutex<Memory>,
    figures: Arc<Mutex<Vec<Figure>>>,
    /// The image's or the user's `cassandra.yaml`, as it was read for the last start.
    base: Mutex<base::Base>,
    /// The storage mode of the next start, if an upgrade has pinned one.
    pinned_mode: Mutex<Option<StorageMode>>,
    repair_timeouts: Timeouts,
    rebuilds: Rebuilds,
    datacenters: Datacenters,
    declared: declared::Declared,
    /// This member's part in the removal of its datacenter, if one is under way.
    removal: Mutex<Option<protocol::removal::RemovalReport>>,
    damage: Mutex<damage::DamageCheck>,
    health: Mutex<commits::Health>,
    commits: AsyncMutex<Option<commits::Commits>>,
}

/// What one look leaves for the next.
struct Memory {
    /// The process that the rest is about.
    pid: Option<u32>,
    node: Option<(SocketAddr, Node)>,
    heartbeats: Heartbeats,
    answered: Option<Instant>,
    opened: bool,
    phase: DatabasePhase,
    modes: Modes,
    identity: Option<DatabaseIdentity>,
    version: Option<String>,
    /// Why the last session could not be had, as it was logged.
    complaint: Option<String>,
    certificates: Certificates,
    roles: Roles,
    system_keyspaces: datacenters::system_keyspaces::Watch,
    place_noted: bool,
    maintenance: maintenance::Watch,
    rollback: rollback::Watch,
    /// When it was asked for its figures last.
    counted: Option<Instant>,
    meter: Arc<Mutex<driver_core::traffic::Meter>>,
    disk: VolumeReading<Option<Disk>>,
    disk_failure: disk_failure::DiskFailure,
    underreplicated: underreplicated::Watch,
}

impl Memory {
    fn new() -> Self {
        Self {
            pid: None,
            node: None,
            heartbeats: Heartbeats::default(),
            answered: None,
            opened: false,
            phase: DatabasePhase::Unknown,
            modes: Modes::default(),
            identity: None,
            version: None,
            complaint: None,
            certificates: Certificates::default(),
            roles: Roles::default(),
            system_keyspaces: datacenters::system_keyspaces::Watch::default(),
            place_noted: false,
            maintenance: maintenance::Watch::default(),
            rollback: rollback::Watch::default(),
            underreplicated: underreplicated::Watch::default(),
            counted: None,
            meter: Arc::default(),
            disk: VolumeReading::default(),
            disk_failure: disk_failure::DiskFailure::default(),
        }
    }

    /// Nothing of one process is believed of the next.
    fn turn_to(&mut self, pid: Option<u32>) {
        if self.pid != pid {
            *self = Self {
                pid,
                // Who lives is told of others, and our own restart does not change it.
                heartbeats: std::mem::take(&mut self.heartbeats),
                certificates: self.certificates.of_the_next(),
                ..Self::new()
            };
        }
    }

    /// Says why no session can be had, once for each reason: a look comes every second or so.
    fn complain(&mut self, error: &CqlError) {
        let complaint = error.to_string();
        if self.complaint.as_ref() != Some(&complaint) {
            tracing::warn!(%error, "Cassandra accepts connections, but the pilot cannot open a CQL session");
            self.complaint = Some(complaint);
        }
    }

    /// What this error says of the door.
    fn closed_by(&mut self, error: &CqlError) -> Door {
        if matches!(error, CqlError::NotLetIn(_)) {
            self.roles.refused();
        }
        if error.is_no_silence() { Door::Locked } else { Door::Silent }
    }
}

impl Cassandra {
    /// A driver for one member.
    pub fn new(settings: Settings) -> Self {
        Self {
            rebuilds: Rebuilds::load(&settings.volume),
            settings,
            settings_file: None,
            backups: None,
            began: Instant::now(),
            memory: AsyncMutex::new(Memory::new()),
            figures: Arc::default(),
            base: Mutex::default(),
            pinned_mode: Mutex::default(),
            repair_timeouts: Timeouts::default(),
            datacenters: Datacenters::default(),
            declared: declared::Declared::default(),
            removal: Mutex::default(),
            damage: Mutex::default(),
            health: Mutex::default(),
            commits: AsyncMutex::default(),
        }
    }

    /// `nodetool` for this member, with these arguments.
    pub fn nodetool(&self, arguments: &[&str]) -> Program {
        tools::nodetool(&self.settings, arguments)
    }

    /// Adds backups, if there are settings for them.
    #[must_use]
    pub fn with_backups(self, settings: Option<BackupSettings>) -> Self {
        let backups = settings.map(|settings| backup::Backups {
            database: self.settings.clone(),
            settings,
            declared_users: Mutex::default(),
            declared_factors: Mutex::default(),
        });
        Self { backups, ..self }
    }

    fn damage(&self) -> MutexGuard<'_, damage::DamageCheck> {
        self.damage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// What another member knows of itself and of the others.
    async fn known_to(&self, member: IpAddr) -> Result<(Local, Vec<Peer>), String> {
        let at = SocketAddr::new(member, self.settings.ports.native);
        let asked = async { Node::open(at, access(&self.settings, false)).await?.members().await };
        match timeout(MEMBER_ANSWERS_WITHIN, asked).await {
            Ok(answer) => answer.map_err(|error| error.to_string()),
            Err(_) => Err("timed out".to_owned()),
        }
    }
}

/// So long another member is asked about the others.
const MEMBER_ANSWERS_WITHIN: Duration = Duration::from_secs(5);

impl Driver for Cassandra {
    fn name(&self) -> &'static str {
        "cassandra"
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &TRAITS
    }

    fn program(&self, context: &StartContext) -> Result<DatabaseProgram, RenderError> {
        let mut settings = self.settings_for_start();
        if let Some(option) = self.schema_check_option() {
            settings.jvm_options.insert(0, option);
        }
        for option in self.isolation_options() {
            settings.jvm_options.insert(0, option.to_owned());
        }
        let mut program = render::program(&settings, &self.base(), context)?;
        program.run = replay::serial_if_repeated(&settings, program.run);
        program.run = transaction_logs::with_recorded_times(&settings, program.run);
        program.run = transaction_logs::without_unfinished_sstables(&settings, program.run);
        program.run = commit_log::without_blank_files(&settings, program.run);
        if self.skips_paxos_repair() {
            program.run = tools::noting_skipped_paxos_repair(&settings, program.run);
        }
        Ok(program)
    }

    fn protection(&self) -> Option<Protection> {
        let passwords = self.settings.credentials.as_deref().is_some_and(Path::exists);
        let tls = &self.settings.tls;
        Some(Protection {
            passwords: Level::required_if(passwords),
            client_tls: tls.client_level(),
            member_tls: tls.member_level(),
        })
    }

    fn note_isolated_approval(&self, approved: bool) {
        self.set_isolated_approval(approved);
    }

    fn prepare<'a>(
        &'a self,
        context: StartContext,
        tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<StartContext, String>> {
        Box::pin(async move {
            self.load_base(&context, tools.as_ref()).await.map_err(shown)?;
            if let Some(backups) = &self.backups {
                let tokens = backups.initial_tokens(&context).await;
                self.base().tokens = tokens;
            }
            self.make_ready(&context).await?;
            let context = self.placed(context).await?;
            self.prepare_rebuild(&context).await.map_err(|error| error.to_string())?;
            self.in_ring(context, tools).await.map_err(shown)
        })
    }

    fn volume(&self, known: Option<&DatabaseIdentity>) -> VolumeState {
        volume::look(&self.settings.volume, known)
    }

    fn move_aside(&self, label: &str) -> Result<MovedAside, VolumeError> {
        *self.damage() = damage::DamageCheck::default();
        volume::move_aside(&self.settings.volume, label)
    }

    fn fastest_probe_interval(&self) -> Option<Duration> {
        Some(Duration::from_millis(250))
    }

    fn probe<'a>(&'a self, look: Look<'a>) -> BoxFuture<'a, DatabaseState> {
        Box::pin(self.look(look))
    }

    fn figures(&self) -> Vec<Figure> {
        self.figures.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn stopped(&self) -> DatabaseState {
        self.set_view(None);
        self.follow_departure();
        self.damage().advance(&self.settings);
        DatabaseState::bare(DatabasePhase::Stopped)
    }

    fn ring_details(&self) -> Option<RingDetails> {
        self.details()
    }

    fn users(&self) -> Option<&dyn UsersDriver> {
        Some(self)
    }

    fn passwords(&self) -> Option<&dyn PasswordDriver> {
        Some(self)
    }

    fn health(&self) -> Option<&dyn HealthDriver> {
        Some(self)
    }

    fn admin(&self) -> Option<&dyn AdminDriver> {
        Some(self)
    }

    fn reload_seeds(&self, context: &StartContext) -> Result<Program, RenderError> {
        let context = &self.with_foreign_seeds(context);
        if self.settings.run == Run::EntryPoint {
            return as_before::reload_seeds(&self.settings, context);
        }
        Ok(image::reload_seeds(&self.settings, &yaml::seed_provider(&self.settings, context)?))
    }

    fn ring(&self) -> Option<&dyn RingDriver> {
        Some(self)
    }

    fn upgrades(&self) -> Option<&dyn UpgradeDriver> {
        Some(self)
    }

    fn jobs(&self) -> Option<&dyn JobDriver> {
        Some(self)
    }

    fn backups(&self) -> Option<&dyn BackupDriver> {
        Some(self.backups.as_ref()?)
    }
}

impl RingDriver for Cassandra {
    fn find_address<'a>(
        &'a self,
        identity: &'a DatabaseIdentity,
        members: &'a [IpAddr],
    ) -> BoxFuture<'a, Result<Option<IpAddr>, RingError>> {
        Box::pin(async move {
            let mut failures = Vec::new();
            for member in members {
                match self.known_to(*member).await {
                    Ok((_, peers)) => {
                        let lost = peers.into_iter().find(|peer| peer.host_id.as_deref() == Some(identity.as_str()));
                        if let Some(lost) = lost {
                            return Ok(Some(lost.address));
                        }
                    }
                    Err(error) => failures.push(format!("{member}: {error}")),
                }
            }
            if failures.is_empty() && !members.is_empty() {
                return Ok(None);
            }
            Err(RingError::AddressUnknown { identity: identity.clone(), failures })
        })
    }

    fn has_partial_data(&self) -> bool {
        unfinished_join::is_on(&self.settings)
    }

    fn discard_partial_data(&self) -> Result<bool, VolumeError> {
        unfinished_join::discard(&self.settings)
    }
}

impl UpgradeDriver for Cassandra {
    fn rules(&self) -> VersionRules {
        versions::RULES
    }

    fn installed_version<'a>(
        &'a self,
        tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<Option<String>, ToolError>> {
        Box::pin(async move {
            let outcome = tools.run(&versions::find(&self.settings), tools::LOOK_TIMEOUT).await?;
            Ok(versions::found(&outcome.stdout))
        })
    }

    fn volume_versions(&self) -> Versions {
        versions::of_data(&self.settings.volume)
    }

    fn record_version(&self, version: &str) -> Result<(), VolumeError> {
        notes::write(&self.settings.volume, notes::VERSION, version)?;
        upgrade::forget_snapshot(&self.settings.volume)
    }

    fn before_start<'a>(
        &'a self,
        mode: Option<StorageMode>,
        tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<(), UpgradeError>> {
        Box::pin(async move {
            let prepared = upgrade::prepare(self, mode, tools).await;
            prepared.map_err(|error| UpgradeError::NotPrepared(shown(error)))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::launcher::{ProcessState, ToolOutcome};
    use protocol::time::Millis;

    /// A database that says it is drained.
    struct Drained;

    impl ToolRunner for Drained {
        fn run<'a>(&'a self, _: &'a Program, _: Duration) -> BoxFuture<'a, Result<ToolOutcome, ToolError>> {
            let outcome = ToolOutcome {
                code: Some(0),
                stdout: "Mode: DRAINED\n".into(),
                stderr: String::new(),
                timed_out: false,
            };
            Box::pin(async { Ok(outcome) })
        }
    }

    #[tokio::test]
    async fn a_new_process_is_not_taken_for_the_one_before_it() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut settings = Settings::new(Run::EntryPoint, folder.path().into(), folder.path().into());
        // Nobody listens there.
        settings.ports.native = 1;
        let cassandra = Cassandra::new(settings);
        let tools: Arc<dyn ToolRunner> = Arc::new(Drained);
        let look = async |pid| {
            let process = ProcessState::Running { pid, since: Millis(0) };
            let address = IpAddr::from([127, 0, 0, 1]);
            let look = Look { process: &process, address, tools: &tools, deadline: Duration::from_secs(5) };
            cassandra.probe(look).await.phase
        };
        assert_eq!(look(1).await, DatabasePhase::Starting);
        tokio::time::pause();
        tokio::time::advance(modes::MODE_RETRY).await;
        tokio::time::resume();
        while look(1).await != DatabasePhase::Draining {
            tokio::task::yield_now().await;
        }
        assert_eq!(look(2).await, DatabasePhase::Starting);
    }

    #[test]
    fn what_is_not_mounted_in_this_pod_yet_is_not_asked_with() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut settings = Settings::new(Run::EntryPoint, folder.path().into(), folder.path().into());
        settings.credentials = Some(folder.path().join("credentials"));
        assert!(access(&settings, true).credentials.is_none() && access(&settings, false).credentials.is_some());
        std::fs::create_dir(folder.path().join("credentials")).expect("mounted");
        assert!(access(&settings, true).credentials.is_some());
    }

    #[test]
    fn seed_reload_puts_no_setting_into_process_arguments() {
        let (java, lib, jamm) = ("java".into(), "/lib".into(), "/lib/jamm.jar".into());
        let jars = Run::Jars { java, lib, jamm, tool_archive: None, server_archive: None };
        for run in [jars, Run::Image { conf: "/c".into() }] {
            let mut settings = Settings::new(run, "/v".into(), "/r".into());
            settings.overrides = Some("jmx_encryption_options: {keystore_password: hunter2}".to_owned());
            let context = StartContext::example(driver_core::StartKind::Return, &["10.0.0.7"]);
            let arguments = Cassandra::new(settings).reload_seeds(&context).expect("a program").argv.concat();
            assert!(arguments.contains("10.0.0.7") && !arguments.contains("hunter2"), "{arguments}");
        }
    }
}
