//! The task that probes the member's database and inspects its volume.

use crate::caught::caught;
use crate::http::{Board, Task};
use crate::launch_client::LauncherClient;
use crate::machine::Machine;
use crate::runtime::volume::{Reader, Wanted};
use driver_core::{Driver, Look, ToolRunner};
use protocol::database::{DatabasePhase, DatabaseState, Progress};
use protocol::id::DatabaseIdentity;
use protocol::launcher::ProcessState;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use steps::event::Event;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

/// The interval between probes of a running database.
const PROBE_EVERY: Duration = Duration::from_millis(1000);
/// The same while the cluster is idle.
const IDLE_PROBE_EVERY: Duration = Duration::from_secs(2);
/// Probes stay fast for this long after an operation, because the next one waits for the database to recover from it.
const FAST_AFTER_OPERATION: Duration = Duration::from_secs(5);
/// Every member reads the whole ring, so fast probes slow down as it grows.
const PROBE_PAUSE_PER_MEMBER: Duration = Duration::from_millis(10);
/// The deadline of one probe.
const PROBE_WITHIN: Duration = Duration::from_secs(8);
/// The interval between inspections of the volume while the database is stopped.
const VOLUME_EVERY: Duration = Duration::from_secs(2);

/// What the probing task needs to know about the member.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Watched {
    /// The state of the process. `None` while the launcher is not connected.
    pub(crate) process: Option<ProcessState>,
    /// The identity recorded for the volume.
    pub(crate) identity: Option<DatabaseIdentity>,
    /// The launcher's generation. The installed version can only change with it.
    pub(crate) launcher: Option<u64>,
    /// Whether the coordinator is running an operation, which may be waiting for what this member sees.
    pub(crate) operation_is_open: bool,
    /// Whether the database serves and no pilot has had news for a while.
    pub(crate) is_idle: bool,
    /// How far a running preload is.
    pub(crate) preload: Option<Progress>,
}

/// Runs [`look`], and restarts it after a panic. The database's phase is unknown until the next probe.
pub(crate) async fn keep_looking(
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
        let probing =
            look(machine.clone(), driver.clone(), address, launcher.clone(), watched, events.clone(), board.clone());
        let Err(panicked) = caught(probing).await else { return };
        tracing::error!(%panicked, "the database probe panicked and will be restarted");
        board.count_restart(Task::Database);
        let unknown = DatabaseState::bare(DatabasePhase::Unknown);
        if events.send(Event::Database { state: Box::new(unknown), admin: None }).await.is_err() {
            return;
        }
        tokio::time::sleep(PROBE_EVERY).await;
    }
}

/// Probes the database repeatedly and sends the results as events, until a channel closes.
async fn look(
    machine: impl Machine,
    driver: Arc<dyn Driver>,
    address: IpAddr,
    launcher: LauncherClient,
    mut watched: watch::Receiver<Watched>,
    events: mpsc::Sender<Event>,
    board: Board,
) {
    let tools: Arc<dyn ToolRunner> = Arc::new(launcher);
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
                let look = Look { process, address, tools: &tools, deadline: PROBE_WITHIN };
                let begun = Instant::now();
                let state = driver.probe(look).await;
                let fastest = if begun < fast_until { driver.fastest_probe_interval() } else { None };
                let members = state.ring.as_ref().map_or(0, |ring| ring.len());
                let pause = if now.is_idle { IDLE_PROBE_EVERY } else { probe_pause(fastest, begun.elapsed(), members) };
                board.set_figures(driver.figures());
                board.set_ring_details(driver.ring_details());
                let version = state.version.clone();
                if events.send(Event::Database { state: Box::new(state), admin: None }).await.is_err() {
                    return;
                }
                volume.want(Wanted::Running(version));
                pause
            }
            Some(process @ (ProcessState::Held | ProcessState::Stopped | ProcessState::Backoff { .. })) => {
                board.set_figures(Vec::new());
                let stopped = DatabaseState { streaming: now.preload, ..driver.stopped() };
                // They say why a start is refused.
                board.set_ring_details(driver.ring_details());
                if events.send(Event::Database { state: Box::new(stopped), admin: None }).await.is_err() {
                    return;
                }
                // These families refuse to start a member without its data, so that may be why it crashes.
                let may_be_wiped = driver.traits().reseeds && now.identity.is_some();
                if may_be_wiped || !matches!(process, ProcessState::Backoff { .. }) {
                    volume.want(Wanted::Held { identity: now.identity.clone(), launcher: now.launcher });
                }
                VOLUME_EVERY
            }
            None => {
                board.set_figures(Vec::new());
                board.set_ring_details(None);
                driver.launcher_is_unreachable(address);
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
                    let news = [found.versions.map(Event::Versions), found.volume.map(Event::Volume)];
                    for event in news.into_iter().flatten() {
                        if events.send(event).await.is_err() {
                            return;
                        }
                    }
                    if found.again {
                        next = Instant::now() + PROBE_EVERY;
                    }
                }
            }
        }
    }
}

/// The pause after a probe that took `took`. Faster probing takes at most a fifth of the time, however large the cluster is.
fn probe_pause(fastest: Option<Duration>, took: Duration, members: usize) -> Duration {
    let affordable = took.saturating_mul(4).max(PROBE_PAUSE_PER_MEMBER.mul_f64(members as f64));
    fastest.map_or(PROBE_EVERY, |fastest| fastest.max(affordable).min(PROBE_EVERY))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::Host;
    use driver_core::{BoxFuture, Figure, FigureKind, MovedAside, RenderError, StartContext, VolumeError};
    use driver_core::{ToolError, UpgradeDriver};
    use policies::database::DatabaseTraits;
    use policies::world::version::VersionRules;
    use protocol::database::{Versions, VolumeState};
    use protocol::launcher::DatabaseProgram;
    use protocol::time::Millis;
    use std::sync::Mutex;

    #[test]
    fn slow_probes_are_not_repeated_quickly() {
        let ms = Duration::from_millis;
        assert_eq!(
            [1, 100, 5_000].map(|took| probe_pause(Some(ms(100)), ms(took), 3)),
            [ms(100), ms(400), PROBE_EVERY]
        );
        assert_eq!([50, 200].map(|members| probe_pause(Some(ms(100)), ms(1), members)), [ms(500), PROBE_EVERY]);
        assert_eq!(probe_pause(None, ms(1), 3), PROBE_EVERY);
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

        fn traits(&self) -> &'static DatabaseTraits {
            &policies::database::cassandra::TRAITS
        }

        fn upgrades(&self) -> Option<&dyn UpgradeDriver> {
            Some(self)
        }

        fn figures(&self) -> Vec<Figure> {
            let (name, help) = ("counts_clients", "Clients.");
            vec![Figure { name, unit: "", kind: FigureKind::Gauge, help, label: "", parts: vec![("", 1.0)] }]
        }
    }

    impl UpgradeDriver for Counts {
        fn rules(&self) -> VersionRules {
            unreachable!("a probe does not ask for them")
        }

        fn installed_version<'a>(
            &'a self,
            _: &'a Arc<dyn ToolRunner>,
        ) -> BoxFuture<'a, Result<Option<String>, ToolError>> {
            Box::pin(async { Ok(None) })
        }

        fn volume_versions(&self) -> Versions {
            if let Some((read, until)) = &self.hangs {
                read.send(()).expect("somebody counts");
                assert!(until.lock().expect("no panic").recv().is_err());
            }
            Versions::default()
        }
    }

    #[tokio::test]
    async fn a_volume_that_hangs_hides_no_state_of_the_database_and_is_read_by_one_thread() {
        let folder = tempfile::tempdir().expect("folder");
        let (launcher, _nobody) = LauncherClient::connect(Host, folder.path().join("none"));
        let (events, mut heard) = mpsc::channel(16);
        let of = |process| Watched {
            process: Some(process),
            identity: None,
            launcher: None,
            operation_is_open: false,
            is_idle: false,
            preload: None,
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
                while !matches!(heard.recv().await.expect("looks"), Event::Database { state, .. } if state.phase == phase)
                {
                }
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
        let (launcher, _nobody) = LauncherClient::connect(Host, folder.path().join("none"));
        let board = Board::new();
        let (events, mut heard) = mpsc::channel(16);
        let of = |process| Watched {
            process: Some(process),
            identity: None,
            launcher: None,
            operation_is_open: false,
            is_idle: false,
            preload: None,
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
                while !matches!(heard.recv().await.expect("looks"), Event::Database { state, .. } if state.phase == phase)
                {
                }
                assert_eq!(board.figures().len(), figures, "{phase:?}");
            }
        };
        tokio::select! {
            () = looking => panic!("it looks again and again"),
            () = changes => {}
        }
    }
}
