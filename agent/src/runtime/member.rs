//! The own member: looks at it, and carries out what the machine asks of it.

use crate::caught::caught;
use crate::driver::{Driver, LocalStep, Look, MovedAside, StartContext, StartKind, ToolError, ToolRunner};
use crate::effect::{JoinCleanup, LocalAct, StartAs};
use crate::event::Event;
use crate::http::{Board, Task};
use crate::launch_client::LauncherClient;
use crate::machine::Machine;
use crate::runtime::log_text;
use crate::runtime::volume::{Reader, Wanted};
use protocol::database::{DatabasePhase, DatabaseState};
use protocol::id::{ClusterId, DatabaseIdentity, Uid};
use protocol::launcher::{Ask, ProcessState, Program, Reply, StartPermission, ToolOutcome};
use protocol::time::Millis;
use std::collections::BTreeSet;
use std::future::Future;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

/// Between two looks at a running database.
const LOOK_EVERY: Duration = Duration::from_millis(1000);
/// The same while the cluster is idle.
const IDLE_LOOK_EVERY: Duration = Duration::from_secs(2);
/// Probes stay fast for this long after an operation, because the next one waits for the database to recover from it.
const FAST_AFTER_OPERATION: Duration = Duration::from_secs(5);
/// Every member reads the whole ring, so fast probes slow down as it grows.
const PROBE_PAUSE_PER_MEMBER: Duration = Duration::from_millis(10);
/// A look ends after so long with what was seen.
const LOOK_WITHIN: Duration = Duration::from_secs(8);
/// Between two looks at the volume of a database that does not run.
const VOLUME_EVERY: Duration = Duration::from_secs(2);

/// Runs tools through the launcher.
pub struct ThroughLauncher(pub LauncherClient);

impl ToolRunner for ThroughLauncher {
    fn run<'a>(
        &'a self,
        program: &'a Program,
        timeout: Duration,
    ) -> Pin<Box<dyn Future<Output = Result<ToolOutcome, ToolError>> + Send + 'a>> {
        Box::pin(async move {
            let name = program.argv.first().cloned().unwrap_or_default();
            let ask = Ask::Tool { program: program.clone(), timeout: Millis::from(timeout) };
            match self.0.ask(ask).await {
                Ok(Reply::Tool(outcome)) => Ok(outcome),
                Ok(Reply::Refused(reason)) => Err(ToolError::Refused { program: name, reason }),
                Ok(Reply::Unsupported) => Err(ToolError::Refused {
                    program: name,
                    reason: "the launcher is too old for this request".to_owned(),
                }),
                Ok(Reply::Status(_) | Reply::Accepted) => {
                    Err(ToolError::Refused { program: name, reason: "unexpected reply".to_owned() })
                }
                Err(error) => Err(ToolError::NoLauncher { program: name, reason: error.to_string() }),
            }
        })
    }
}

/// What the looking task must know.
#[derive(Debug, Clone, PartialEq)]
pub struct Watched {
    /// What the process does; none while the launcher is not connected.
    pub process: Option<ProcessState>,
    /// The identity remembered for the volume.
    pub identity: Option<DatabaseIdentity>,
    /// The life of the launcher: only another container brings another program.
    pub launcher: Option<u64>,
    /// Whether the coordinator is running an operation, which may be waiting for what this member sees.
    pub operation_is_open: bool,
    /// Whether the database serves and no pilot has had news for a while.
    pub is_idle: bool,
}

/// Looks for life: a look that panics is one that saw nothing, and the next one may do better.
pub async fn keep_looking(
    machine: impl Machine,
    driver: Arc<dyn Driver>,
    address: IpAddr,
    launcher: LauncherClient,
    watched: watch::Receiver<Watched>,
    events: mpsc::Sender<Event>,
    board: Board,
) {
    loop {
        let watched = watched.clone();
        let looking =
            look(machine.clone(), driver.clone(), address, launcher.clone(), watched, events.clone(), board.clone());
        let Err(panicked) = caught(looking).await else { return };
        tracing::error!(%panicked, "the database probe panicked and will be restarted");
        board.count_restart(Task::Database);
        let unknown = DatabaseState::bare(DatabasePhase::Unknown);
        if events.send(Event::Database(Box::new(unknown))).await.is_err() {
            return;
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Looks again and again, and tells what it saw.
pub async fn look(
    machine: impl Machine,
    driver: Arc<dyn Driver>,
    address: IpAddr,
    launcher: LauncherClient,
    mut watched: watch::Receiver<Watched>,
    events: mpsc::Sender<Event>,
    board: Board,
) {
    let tools: Arc<dyn ToolRunner> = Arc::new(ThroughLauncher(launcher));
    let mut volume = Reader::new(machine, driver.clone(), tools.clone());
    let mut fast_until = Instant::now();
    loop {
        let now = watched.borrow_and_update().clone();
        if now.operation_is_open {
            fast_until = Instant::now() + FAST_AFTER_OPERATION;
        }
        let pause = match &now.process {
            Some(
                process
                @ (ProcessState::Running { .. } | ProcessState::Draining { .. } | ProcessState::Stopping { .. }),
            ) => {
                let look = Look { process, address, tools: &tools, deadline: LOOK_WITHIN };
                let begun = Instant::now();
                let state = driver.probe(look).await;
                let fastest = driver.fastest_probe_interval().filter(|_| begun < fast_until);
                let members = state.ring.as_ref().map_or(0, |ring| ring.len());
                let pause = if now.is_idle { IDLE_LOOK_EVERY } else { probe_pause(fastest, begun.elapsed(), members) };
                board.set_figures(driver.figures());
                let version = state.version.clone();
                if events.send(Event::Database(Box::new(state))).await.is_err() {
                    return;
                }
                volume.want(Wanted::Running(version));
                pause
            }
            Some(process @ (ProcessState::Held | ProcessState::Stopped | ProcessState::Backoff { .. })) => {
                board.set_figures(Vec::new());
                if events.send(Event::Database(Box::new(driver.stopped()))).await.is_err() {
                    return;
                }
                if !matches!(process, ProcessState::Backoff { .. }) {
                    volume.want(Wanted::Held { identity: now.identity.clone(), launcher: now.launcher });
                }
                VOLUME_EVERY
            }
            None => {
                board.set_figures(Vec::new());
                VOLUME_EVERY
            }
        };
        let mut next = Instant::now() + pause;
        loop {
            tokio::select! {
                () = tokio::time::sleep_until(next) => break,
                () = driver.probe_due(), if now.process.is_some() => break,
                changed = watched.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    break;
                }
                found = volume.found() => {
                    let told = [found.versions.map(Event::Versions), found.volume.map(Event::Volume)];
                    for event in told.into_iter().flatten() {
                        if events.send(event).await.is_err() {
                            return;
                        }
                    }
                    if found.again {
                        next = Instant::now() + LOOK_EVERY;
                    }
                }
            }
        }
    }
}

/// The pause after a probe that took `took`. Faster probing takes at most a fifth of the time, however large the cluster is.
fn probe_pause(fastest: Option<Duration>, took: Duration, members: usize) -> Duration {
    let affordable = took.saturating_mul(4).max(PROBE_PAUSE_PER_MEMBER.mul_f64(members as f64));
    fastest.map_or(LOOK_EVERY, |fastest| fastest.max(affordable).min(LOOK_EVERY))
}

/// Where the members are, for a start.
#[derive(Debug, Clone)]
pub struct Place {
    /// What people call the database cluster; its name is this and part of the cluster's id.
    pub cluster_name: String,
    /// The own address.
    pub address: IpAddr,
    /// The data centre.
    pub data_center: String,
    /// The rack.
    pub rack: String,
    /// The own pod.
    pub pod: Uid,
}

impl Place {
    /// All that a start of this member needs, or a word to it while it runs.
    fn context(
        &self,
        kind: StartKind,
        cluster_name: String,
        seeds: Vec<IpAddr>,
        replaces: Option<IpAddr>,
    ) -> StartContext {
        StartContext {
            kind,
            replaces,
            cluster_name,
            address: self.address,
            seeds,
            data_center: self.data_center.clone(),
            rack: self.rack.clone(),
            racks: BTreeSet::new(),
        }
    }
}

/// The name that members of one database cluster know each other by.
///
/// A database takes whoever answers at a member's old address for that member, as long as the cluster's name is the same.
/// Pods' addresses are used again, also by another cluster of the same set name in another namespace: two such clusters
/// once became one ring. So the name carries the cluster's own id; ten digits keep it within what databases take.
fn database_cluster_name(called: &str, cluster: &ClusterId) -> String {
    let id: String = cluster.as_str().chars().take(10).collect();
    format!("{called}-{id}")
}

/// Carries out one act.
///
/// # Errors
/// When it was not done; what the launcher or the volume said.
pub async fn act(
    machine: &impl Machine,
    act: LocalAct,
    place: &Place,
    seeds: Vec<IpAddr>,
    driver: Arc<dyn Driver>,
    launcher: &LauncherClient,
) -> Result<(), String> {
    let ask = match act {
        LocalAct::Start { role, identity, begun_under, cluster, replaces, storage_mode } => {
            let kind = match role {
                StartAs::Founder => StartKind::Found,
                StartAs::Joiner => StartKind::Join,
                StartAs::Returner => StartKind::Return,
                StartAs::Adoptee => StartKind::Adopt,
            };
            let cluster_name = match (&cluster, role) {
                (Some(cluster), _) => database_cluster_name(&place.cluster_name, cluster),
                // It has its name from before.
                (None, StartAs::Adoptee) => place.cluster_name.clone(),
                (None, StartAs::Founder | StartAs::Joiner | StartAs::Returner) => {
                    return Err("cannot start the database yet: this member's cluster ID is not known".to_owned());
                }
            };
            let replaces = match replaces {
                Some(lost) => driver.last_address(&lost, &seeds).await?,
                None => None,
            };
            let tools: Arc<dyn ToolRunner> = Arc::new(ThroughLauncher(launcher.clone()));
            driver.prepare_upgrade(storage_mode, &tools).await?;
            let context = driver.prepare_start(place.context(kind, cluster_name, seeds, replaces), &tools).await?;
            let program = driver.program(&context).map_err(|e| e.to_string())?;
            Ask::Start { program, permission: StartPermission { pod: place.pod.clone(), identity, begun_under } }
        }
        LocalAct::Leave { operation } => Ask::Leave { operation },
        LocalAct::EndAfterLeave { operation } => Ask::EndAfterLeave { operation },
        LocalAct::DrainAndStop => Ask::DrainAndStop,
        LocalAct::Stop | LocalAct::CleanUpJoin(JoinCleanup::Stop) => Ask::Stop,
        LocalAct::CleanUpJoin(JoinCleanup::Check) => {
            let found = machine.beside(move || driver.holds_unfinished_join()).await?;
            return if found { Ok(()) } else { Err("found none that is safe to delete".to_owned()) };
        }
        LocalAct::CleanUpJoin(JoinCleanup::Discard) => {
            if machine.beside(move || driver.discard_unfinished_join()).await?.map_err(|error| error.to_string())? {
                tracing::info!("deleted the data of an unfinished bootstrap");
            }
            return Ok(());
        }
        LocalAct::Restart => Ask::Restart,
        LocalAct::Deadline(left) => Ask::Deadline { left },
        LocalAct::Administer(goal) => return driver.administer(goal, place.address).await,
        LocalAct::TellSeeds { cluster } => {
            let cluster_name = database_cluster_name(&place.cluster_name, &cluster);
            // Not prepared: what would block the next start must not keep the seeds from the running process.
            let context = place.context(StartKind::Return, cluster_name, seeds, None);
            let program = driver.step(&LocalStep::ReloadSeeds(context)).map_err(|error| error.to_string())?;
            return run(launcher.clone(), &program, TOLD_WITHIN).await;
        }
        LocalAct::MoveAside { data, operation } => {
            let label = format!("{operation}-{data}");
            let label: String = label.chars().take(100).collect();
            return match machine.beside(move || driver.move_aside(&label)).await {
                Ok(Ok(moved)) => {
                    match moved {
                        MovedAside::Moved(to) | MovedAside::Already(to) => {
                            tracing::info!(moved = %to.display(), "moved old data aside");
                        }
                        MovedAside::Nothing => tracing::info!("found no old data to move aside"),
                    }
                    Ok(())
                }
                Ok(Err(error)) => Err(error.to_string()),
                Err(error) => Err(error),
            };
        }
    };
    match launcher.ask(ask).await {
        Ok(Reply::Accepted | Reply::Status(_) | Reply::Tool(_)) => Ok(()),
        Ok(Reply::Refused(why)) => Err(why),
        Ok(Reply::Unsupported) => {
            Err("the launcher is too old for this request: it is upgraded when the pod is recreated".to_owned())
        }
        Err(error) => Err(error.to_string()),
    }
}

/// A word to the database takes about a second on an idle machine.
const TOLD_WITHIN: Duration = Duration::from_secs(60);
/// A repair that takes longer would never end.
const REPAIR_WITHIN: Duration = Duration::from_secs(7 * 24 * 3_600);

/// Has the database and all that hold copies of its data agree about them.
///
/// # Errors
/// When it has no such step, or it is not certain that it was done.
pub async fn repair(driver: &Arc<dyn Driver>, launcher: LauncherClient) -> Result<(), String> {
    let program = driver.step(&LocalStep::Repair).map_err(|error| error.to_string())?;
    run(launcher, &program, REPAIR_WITHIN).await
}

/// Runs a tool beside the database.
///
/// # Errors
/// When it did not end well, or nobody knows.
async fn run(launcher: LauncherClient, program: &Program, within: Duration) -> Result<(), String> {
    let outcome = ThroughLauncher(launcher).run(program, within).await.map_err(|error| error.to_string())?;
    if outcome.code == Some(0) {
        return Ok(());
    }
    let said = if outcome.stderr.trim().is_empty() { &outcome.stdout } else { &outcome.stderr };
    let last = said.trim().lines().last().unwrap_or("no output");
    Err(format!("the command {}: {last}", log_text::exit(&outcome)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::driver::{BoxFuture, Figure, FigureKind, RenderError, VolumeError};
    use crate::machine::Host;
    use protocol::database::{Versions, VolumeState};
    use protocol::launcher::DatabaseProgram;
    use std::sync::Mutex;

    #[test]
    fn two_clusters_of_one_set_name_never_have_one_name_for_their_databases() {
        let of = |id: &str| database_cluster_name("cassandra", &ClusterId::new(id));
        assert_ne!(of("a24d82afb3fc969e"), of("809b4deec6948a98"));
        assert_eq!(of("a24d82afb3fc969e"), of("a24d82afb3fc969e"));
    }

    #[test]
    fn slow_probes_are_not_repeated_quickly() {
        let ms = Duration::from_millis;
        assert_eq!([1, 100, 5_000].map(|took| probe_pause(Some(ms(100)), ms(took), 3)), [ms(100), ms(400), LOOK_EVERY]);
        assert_eq!([50, 200].map(|members| probe_pause(Some(ms(100)), ms(1), members)), [ms(500), LOOK_EVERY]);
        assert_eq!(probe_pause(None, ms(1), 3), LOOK_EVERY);
    }

    /// A database that always has one figure. Its volume may hang: that tells when it is read, and answers when the other is gone.
    #[derive(Default)]
    struct Counts {
        hangs: Option<(mpsc::UnboundedSender<()>, Mutex<std::sync::mpsc::Receiver<()>>)>,
    }

    impl Driver for Counts {
        fn name(&self) -> &'static str {
            "counts"
        }

        fn program(&self, _: &StartContext) -> Result<DatabaseProgram, RenderError> {
            Err(RenderError::NoSuchStep { driver: "counts", step: "start" })
        }

        fn volume(&self, _: Option<&DatabaseIdentity>) -> VolumeState {
            VolumeState::Empty
        }

        fn move_aside(&self, _: &str) -> Result<MovedAside, VolumeError> {
            Ok(MovedAside::Nothing)
        }

        fn probe<'a>(&'a self, _: Look<'a>) -> BoxFuture<'a, DatabaseState> {
            let version = Some("5.0.0".to_owned());
            Box::pin(async { DatabaseState { version, ..DatabaseState::bare(DatabasePhase::Serving) } })
        }

        fn data_versions(&self) -> Versions {
            if let Some((read, until)) = &self.hangs {
                read.send(()).expect("somebody counts");
                assert!(until.lock().expect("no panic").recv().is_err());
            }
            Versions::default()
        }

        fn figures(&self) -> Vec<Figure> {
            let (name, help) = ("counts_clients", "Clients.");
            vec![Figure { name, unit: "", kind: FigureKind::Gauge, help, label: "", parts: vec![("", 1.0)] }]
        }

        fn last_address<'a>(
            &'a self,
            _: &'a DatabaseIdentity,
            _: &'a [IpAddr],
        ) -> BoxFuture<'a, Result<Option<IpAddr>, String>> {
            Box::pin(async { Ok(None) })
        }

        fn step(&self, _: &LocalStep) -> Result<Program, RenderError> {
            Err(RenderError::NoSuchStep { driver: "counts", step: "any" })
        }
    }

    #[tokio::test]
    async fn a_volume_that_hangs_hides_no_state_of_the_database_and_is_read_by_one_thread() {
        let folder = tempfile::tempdir().expect("folder");
        let (launcher, _nobody) = LauncherClient::connect(folder.path().join("none"));
        let (events, mut heard) = mpsc::channel(16);
        let of = |process| Watched {
            process: Some(process),
            identity: None,
            launcher: None,
            operation_is_open: false,
            is_idle: false,
        };
        let running = |pid| of(ProcessState::Running { pid, since: Millis(0) });
        let (tell, watched) = watch::channel(running(1));
        let (end, hangs) = std::sync::mpsc::channel::<()>();
        let (read, mut reads) = mpsc::unbounded_channel();
        let driver = Arc::new(Counts { hangs: Some((read, Mutex::new(hangs))) });
        let address = IpAddr::from([127, 0, 0, 1]);
        let looking = look(Host, driver, address, launcher, watched, events, Board::new());
        let changes = async {
            reads.recv().await.expect("it is read");
            for (then, phase) in [
                (running(2), DatabasePhase::Serving),
                (of(ProcessState::Stopped), DatabasePhase::Serving),
                (running(3), DatabasePhase::Stopped),
                (running(4), DatabasePhase::Serving),
            ] {
                while !matches!(heard.recv().await.expect("looks"), Event::Database(state) if state.phase == phase) {}
                tell.send_replace(then);
            }
            assert!(reads.try_recv().is_err(), "it is read once more while it hangs");
            drop(end);
            while !matches!(heard.recv().await.expect("looks"), Event::Versions(found) if found.program.is_some()) {}
        };
        tokio::select! {
            () = looking => panic!("it looks again and again"),
            () = changes => {}
            () = tokio::time::sleep(Duration::from_secs(20)) => panic!("it waits for the volume"),
        }
    }

    #[tokio::test]
    async fn a_database_that_has_ended_has_no_figures_any_more() {
        let folder = tempfile::tempdir().expect("folder");
        let (launcher, _nobody) = LauncherClient::connect(folder.path().join("none"));
        let board = Board::new();
        let (events, mut heard) = mpsc::channel(16);
        let of = |process| Watched {
            process: Some(process),
            identity: None,
            launcher: None,
            operation_is_open: false,
            is_idle: false,
        };
        let (tell, watched) = watch::channel(of(ProcessState::Running { pid: 1, since: Millis(0) }));
        let address = IpAddr::from([127, 0, 0, 1]);
        let looking = look(Host, Arc::new(Counts::default()), address, launcher, watched, events, board.clone());
        let changes = async {
            for (process, phase, figures) in [
                (None, DatabasePhase::Serving, 1),
                (Some(ProcessState::Stopped), DatabasePhase::Stopped, 0),
                (Some(ProcessState::Running { pid: 2, since: Millis(0) }), DatabasePhase::Serving, 1),
            ] {
                if let Some(process) = process {
                    tell.send_replace(of(process));
                }
                while !matches!(heard.recv().await.expect("looks"), Event::Database(state) if state.phase == phase) {}
                assert_eq!(board.figures().len(), figures, "{phase:?}");
            }
        };
        tokio::select! {
            () = looking => panic!("it looks again and again"),
            () = changes => {}
        }
    }
}
