//! What the driver makes of each probe: the reports, the notes on the volume, and the renewal of the certificate.

use crate::backup::lock;
use crate::certificate::Bundle;
use crate::details::Details;
use crate::probe::{ProbeError, Prober};
use crate::sizes::Scanner;
use crate::volume::{COMPATIBILITY, KNOWN_AS};
use crate::waits::{LONG_STATEMENTS, WAIT_SECONDS};
use crate::wire::WireError;
use crate::{Mongo, election, tolerance};
use driver_core::health::waits::WaitClock;
use driver_core::volume::reading::VolumeReading;
use driver_core::{Driver, Look};
use protocol::admin::AdminReport;
use protocol::database::{DatabasePhase, DatabaseState, Disk};
use protocol::launcher::ProcessState;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use steps::database::mongodb::observe::Observation;
use steps::database::mongodb::upgrade::Line;
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

/// Between two probes while the coordinator is likely to be waiting for this member.
const BUSY_PROBE_EVERY: Duration = Duration::from_millis(100);
/// For how long after its start a member that does not serve is probed that often.
const BUSY_FOR: Duration = Duration::from_secs(30);
/// Between two reads of the details, and of the certificate's Secret.
const DETAILS_EVERY: Duration = Duration::from_secs(5);
/// Between two attempts to write the notes on the volume.
const RETRY_NOTES_EVERY: Duration = Duration::from_secs(30);
/// For how long the port is watched after the launcher has gone. A large process takes a moment to end.
const CLOSES_WITHIN: Duration = Duration::from_millis(1500);
const CONNECT_EVERY: Duration = Duration::from_millis(100);

/// The process that is being probed.
pub(crate) struct Watched {
    pid: u32,
    since: Instant,
    prober: Prober,
    has_served: bool,
    details: Details,
    details_due: Instant,
    waits: WaitClock,
    sizes: Option<Scanner>,
    /// The feature compatibility version that was last written to the volume.
    noted: Option<Line>,
    notes_due: Instant,
    reload: Option<JoinHandle<()>>,
    unlocking: Option<JoinHandle<()>>,
    steering: Option<JoinHandle<()>>,
    /// The volume's usage, and whether it has the note of a backup's lock.
    volume: VolumeReading<(Option<Disk>, bool)>,
}

impl Watched {
    fn new(pid: u32, address: IpAddr) -> Self {
        Self {
            pid,
            since: Instant::now(),
            prober: Prober::new(address),
            has_served: false,
            details: Details::default(),
            details_due: Instant::now(),
            waits: WaitClock::default(),
            sizes: None,
            noted: None,
            notes_due: Instant::now(),
            reload: None,
            unlocking: None,
            steering: None,
            volume: VolumeReading::default(),
        }
    }
}

impl Mongo {
    pub(crate) async fn look(&self, look: Look<'_>) -> DatabaseState {
        let (ProcessState::Running { pid, .. } | ProcessState::Draining { pid } | ProcessState::Stopping { pid }) =
            *look.process
        else {
            return self.stopped();
        };
        let mut watched = self.watched.lock().await;
        if watched.take_if(|watched| watched.pid != pid).is_some() {
            self.process_has_ended();
        }
        let watched = watched.get_or_insert_with(|| Watched::new(pid, look.address));
        let files = self.files.clone();
        let (disk, may_be_locked) = watched.volume.refresh(move || (files.disk(), lock::is_noted(&files))).await;
        if may_be_locked && watched.unlocking.as_ref().is_none_or(JoinHandle::is_finished) {
            watched.unlocking = Some(tokio::spawn(lock::release_abandoned(self.clone(), look.address)));
        }
        if self.shared().steering.is_needed() && watched.steering.as_ref().is_none_or(JoinHandle::is_finished) {
            watched.steering = Some(tokio::spawn(self.clone().steer(look.address)));
        }
        let probed = timeout(look.deadline, self.observe(watched, look)).await;
        let mut state = match probed.unwrap_or(Err(ProbeError::Wire(WireError::TimedOut))) {
            Ok(seen) => self.publish(seen, watched),
            Err(error) => {
                tracing::debug!(%error, "cannot probe MongoDB");
                self.forget_probe();
                let phase = if watched.has_served { DatabasePhase::Unresponsive } else { DatabasePhase::Starting };
                DatabaseState::bare(phase)
            }
        };
        state.disk = disk;
        watched.has_served |= state.phase == DatabasePhase::Serving;
        let is_awaited = state.phase != DatabasePhase::Serving && watched.since.elapsed() < BUSY_FOR;
        self.shared().early_probe = is_awaited.then(|| Instant::now() + BUSY_PROBE_EVERY);
        state
    }

    /// The others would take ten seconds to notice that a primary has died, so the pilot requests an election.
    pub(crate) fn process_has_ended(&self) {
        self.forget_probe();
        let Some(seen) = self.shared().last_seen.take() else { return };
        if let Ok(runtime) = Handle::try_current() {
            runtime.spawn(election::fail_over(self.access.clone(), seen.id, seen.members));
        }
    }

    /// A kill for lack of memory ends the launcher too. An election would depose a live primary, so the port must prove the end.
    pub(crate) fn check_for_end(&self, port: SocketAddr) {
        let Ok(runtime) = Handle::try_current() else { return };
        if self.shared().last_seen.is_none() {
            return;
        }
        let mongo = self.clone();
        runtime.spawn(async move {
            if closes_within(port, CLOSES_WITHIN).await {
                mongo.stopped();
            }
        });
    }

    fn forget_probe(&self) {
        let mut shared = self.shared();
        shared.report = AdminReport::default();
        shared.tolerance = None;
        shared.figures.clear();
        shared.own_threads = None;
        shared.early_probe = None;
    }

    async fn observe(&self, watched: &mut Watched, look: Look<'_>) -> Result<Observation, ProbeError> {
        let mut seen = watched.prober.probe(self).await?;
        if seen.own_state.is_readable() && Instant::now() >= watched.details_due {
            watched.details_due = Instant::now() + DETAILS_EVERY;
            watched.sizes.get_or_insert_with(|| Scanner::start(self.clone(), look.address));
            if let Some(mut details) = watched.prober.details().await {
                // A slow answer must not lift the hold on a restart.
                details.oplog = details.oplog.or(watched.details.oplog);
                details.concerns = details.concerns.or(watched.details.concerns);
                details.own_threads = details.own_threads.or(watched.details.own_threads.take());
                if let Some(sample) = details.sample {
                    watched.waits.add(sample);
                }
                watched.details = details;
            }
        }
        self.reload_if_renewed(watched, look);
        watched.details.add_to(&mut seen);
        self.write_notes(&seen, watched, look.address).await;
        Ok(seen)
    }

    fn publish(&self, seen: Observation, watched: &Watched) -> DatabaseState {
        let mut state = seen.state();
        let sizes = watched.sizes.as_ref().and_then(Scanner::latest);
        state.load = sizes.as_ref().and_then(|sizes| sizes.total);
        let mut report = seen.report();
        let own = seen.members.iter().find(|member| member.id == seen.id);
        let applied = own.and_then(|own| own.applied).map(|applied| applied.position());
        let mut shared = self.shared();
        // A copy is of no use once the member has applied more.
        shared.staged.take_if(|(_, position)| applied.is_some_and(|applied| applied != *position));
        report.staged = shared.staged.as_ref().map(|(recovery, _)| recovery.clone());
        shared.report = report;
        shared.tolerance = tolerance::of(&seen, watched.details.concerns);
        shared.figures = watched.details.figures(&seen);
        shared.own_threads.clone_from(&watched.details.own_threads);
        if watched.details.sample.is_some() {
            shared.figures.extend(watched.waits.figures(WAIT_SECONDS, LONG_STATEMENTS));
        }
        shared.figures.extend(sizes.map(|sizes| sizes.by_database));
        shared.joins_as = None;
        shared.last_seen = Some(seen);
        state
    }

    /// Records what the next start must know before it may open the data.
    async fn write_notes(&self, seen: &Observation, watched: &mut Watched, address: IpAddr) {
        let Some(fcv) = seen.compatibility else { return };
        let line = fcv.highest();
        if watched.noted == Some(line) || !seen.has_quorum() || Instant::now() < watched.notes_due {
            return;
        }
        let Ok(launch) = self.launch(address) else { return };
        let written = self.on_volume(move |files| {
            if files.note(KNOWN_AS)?.is_none_or(|noted| noted != launch.known_as() && launch.fits(&noted)) {
                files.write_note(KNOWN_AS, &launch.known_as())?;
            }
            files.write_note(COMPATIBILITY, &line.to_string())
        });
        match written.await {
            Ok(()) => watched.noted = Some(line),
            Err(error) => {
                tracing::warn!(%error, "cannot write a note on the volume");
                watched.notes_due = Instant::now() + RETRY_NOTES_EVERY;
            }
        }
    }

    fn reload_if_renewed(&self, watched: &mut Watched, look: Look<'_>) {
        let Some(secret) = self.access.tls.clone() else { return };
        if watched.reload.as_ref().is_some_and(|reload| !reload.is_finished()) {
            return;
        }
        let program = self.launch(look.address).and_then(|launch| self.command(&["reload-certificate"], &launch));
        let Ok(program) = program else { return };
        let config = self.settings.config.clone();
        let tools = look.tools.clone();
        watched.reload = Some(tokio::spawn(async move {
            if Bundle::read(&secret).is_ok_and(|bundle| !bundle.is_loaded(&config)) {
                match driver_core::task::run(&*tools, &program).await {
                    Ok(_) => tracing::info!("the server has loaded the renewed certificate"),
                    Err(error) => tracing::warn!(%error, "the server still uses the last certificate"),
                }
            }
            sleep(DETAILS_EVERY).await;
        }));
    }
}

/// Whether the port refuses a connection within this time.
async fn closes_within(port: SocketAddr, limit: Duration) -> bool {
    let closed = async {
        while !TcpStream::connect(port).await.is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused) {
            sleep(CONNECT_EVERY).await;
        }
    };
    timeout(limit, closed).await.is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::{Overrides, Settings};
    use driver_core::DriverArgs;
    use std::net::{Ipv4Addr, TcpListener};

    #[tokio::test]
    async fn only_a_closed_port_proves_the_end() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = listener.local_addr().unwrap();
        assert!(!closes_within(port, CONNECT_EVERY * 2).await);
        drop(listener);
        assert!(closes_within(port, Duration::from_secs(30)).await);
    }

    #[tokio::test]
    async fn nothing_is_kept_of_a_process_that_has_ended() {
        let mongo = Mongo::new(&DriverArgs::default(), Settings::default(), Overrides::new());
        *mongo.watched.lock().await = Some(Watched::new(7, Ipv4Addr::LOCALHOST.into()));
        mongo.stopped();
        assert!(mongo.watched.lock().await.is_none());
    }
}
