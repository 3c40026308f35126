//! Measures the member's volume and commits for the state machine.
//!
//! Measurements carry their own time and wait in a queue until the next event, so they do not wake an idle pilot.

mod backup_keys;
mod clients;
mod commits;
mod device;
mod flush;
mod memory;
mod old_data;
mod own_pod;
mod signs;
mod transactions;

pub(super) use own_pod::OwnPod;

use super::member::Watched;
use crate::http::Board;
use crate::machine::SharedClock;
use backup_keys::KeyWatch;
use device::Device;
use driver_core::Driver;
use old_data::OldDataKeeper;
use policies::health::FailoverMode;
use protocol::health::HealthReports;
use protocol::time::{Millis, Timestamp};
use std::net::IpAddr;
use std::path::Path;
use std::sync::{Arc, mpsc};
use steps::pilot::state::StateDocument;
use steps::pilot::{Measurement, Pilot};
use tokio::runtime::Handle;
use tokio::sync::watch;

/// The receiving end of the probes. They stop when it is dropped.
pub(super) struct Vitals {
    queue: mpsc::Receiver<(Timestamp, Measurement)>,
    recorder: Recorder,
    device: Option<Device>,
    old_data: Option<OldDataKeeper>,
    backup_keys: Option<KeyWatch>,
    login_interval: watch::Sender<Option<std::time::Duration>>,
    is_about_to_stop: watch::Sender<bool>,
    memory_limits: watch::Sender<Option<memory::Limits>>,
    demotion: Option<tokio::task::JoinHandle<()>>,
    /// What the driver was given last.
    told_driver: HealthReports,
    failover_mode: Option<FailoverMode>,
    backup_pause: Option<std::time::Duration>,
    transaction_timeout: Option<std::time::Duration>,
}

/// A probe's end of the queue.
#[derive(Clone)]
pub(super) struct Recorder {
    queue: mpsc::Sender<(Timestamp, Measurement)>,
    clock: SharedClock,
}

impl Recorder {
    /// Returns false once the pilot has stopped.
    pub(super) fn record(&self, measurement: Measurement) -> bool {
        let now = Timestamp::from_millis(Millis::from(self.clock.boot()).0);
        self.queue.send((now, measurement)).is_ok()
    }
}

impl Vitals {
    pub(super) fn new(clock: SharedClock) -> Self {
        let (sender, queue) = mpsc::channel();
        Self {
            queue,
            recorder: Recorder { queue: sender, clock },
            device: None,
            old_data: None,
            backup_keys: None,
            login_interval: watch::Sender::default(),
            is_about_to_stop: watch::Sender::default(),
            memory_limits: watch::Sender::default(),
            demotion: None,
            told_driver: HealthReports::new(),
            failover_mode: None,
            backup_pause: None,
            transaction_timeout: None,
        }
    }

    /// For a task that reports through the member's health.
    pub(super) fn recorder(&self) -> Recorder {
        self.recorder.clone()
    }

    /// Starts measuring the volume that holds the pilot's state directory.
    pub(super) fn watch_volume(&mut self, state_dir: &Path) {
        self.device = Device::of(state_dir);
        if let Err(error) = flush::spawn(state_dir, self.recorder.clone()) {
            tracing::error!(%error, "cannot start the volume probe, so an unhealthy volume will go unnoticed");
        }
    }

    /// Starts sampling the vital signs. `launcher` is the launcher's socket.
    pub(super) fn watch_signs(&self, driver: &Arc<dyn Driver>, board: Board, launcher: &Path, pod: OwnPod) {
        let limits = self.memory_limits.clone();
        let sampler = signs::Sampler { board, driver: Arc::clone(driver), launcher: launcher.to_owned(), pod, limits };
        tokio::spawn(signs::sample(sampler, self.recorder.clone()));
    }

    /// Starts measuring the data that this driver moves aside.
    pub(super) fn watch_old_data(&mut self, driver: &dyn Driver) {
        let Some(directory) = driver.health().and_then(|driver| driver.old_data_directory()) else { return };
        match OldDataKeeper::spawn(directory, self.recorder.clone()) {
            Ok(keeper) => self.old_data = Some(keeper),
            Err(error) => tracing::error!(%error, "cannot start measuring the old data on the volume"),
        }
    }

    /// Measures the old data at once. A join needs the room of what it has moved aside before its start.
    pub(super) fn measure_old_data(&self) {
        if let Some(keeper) = &self.old_data {
            keeper.wake();
        }
    }

    /// Starts the removal of old data that the coordinator has permitted.
    pub(super) fn remove_old_data(&mut self, pilot: &Pilot) {
        if let Some(keeper) = &mut self.old_data {
            keeper.permit(pilot.old_data_to_remove());
        }
    }

    /// Prepares to check the encryption keys of this driver's backups, unless its log archiver does that or it has none.
    pub(super) fn watch_backup_keys(&mut self, driver: &dyn Driver, address: IpAddr) {
        let backs_up_itself = bootstrap::database::named(driver.name()).is_none_or(|profile| profile.backs_up_itself);
        let backups = driver.backups().filter(|backups| !backs_up_itself && backups.log_source(address).is_none());
        self.backup_keys = backups.map(|backups| KeyWatch::new(backups.settings().clone(), self.recorder.clone()));
    }

    /// Checks those keys while this pilot is the coordinator.
    pub(super) fn follow_backups(&mut self, state: &StateDocument) {
        if let Some(watch) = &mut self.backup_keys {
            watch.follow(state);
        }
    }

    /// Starts following the memory limit, and checking for commits, logins and running transactions if the driver can.
    pub(super) fn watch_commits(
        &self,
        driver: &Arc<dyn Driver>,
        runtime: &Handle,
        address: IpAddr,
        member: watch::Receiver<Watched>,
    ) {
        runtime.spawn(memory::follow(driver.clone(), address, self.memory_limits.subscribe(), self.recorder.clone()));
        if driver.health().is_some() {
            tokio::spawn(commits::run(driver.clone(), runtime.clone(), address, member, self.recorder.clone()));
            let interval = self.login_interval.subscribe();
            runtime.spawn(clients::try_logins(driver.clone(), address, interval, self.recorder.clone()));
            let is_about_to_stop = self.is_about_to_stop.subscribe();
            runtime.spawn(transactions::count(driver.clone(), address, is_about_to_stop, self.recorder.clone()));
        }
    }

    /// Paces the logins and the count of transactions, and starts this member's part in a move off an unready primary.
    pub(super) fn follow_clients(&mut self, pilot: &Pilot, driver: &Arc<dyn Driver>, runtime: &Handle) {
        let interval = pilot.login_interval();
        self.login_interval.send_if_modified(|known| std::mem::replace(known, interval) != interval);
        let is_due = pilot.is_about_to_stop();
        self.is_about_to_stop.send_if_modified(|known| std::mem::replace(known, is_due) != is_due);
        if self.demotion.as_ref().is_none_or(|running| running.is_finished()) {
            self.demotion = pilot.demotion().map(|due| runtime.spawn(clients::demote(driver.clone(), due)));
        }
    }

    /// Gives the pilot all that was measured since the last call.
    pub(super) fn deliver(&mut self, pilot: &mut Pilot, now: Timestamp) {
        for (at, measurement) in self.queue.try_iter() {
            pilot.measure(at, measurement);
        }
        if let Some(counters) = self.device.as_mut().and_then(|device| device.read_if_due(now)) {
            pilot.measure(now, Measurement::Device(counters));
        }
    }

    /// Gives the driver the failover mode and the members' health, if they have changed.
    pub(super) fn update_driver(&mut self, driver: &dyn Driver, pilot: &Pilot, now: Timestamp) {
        let Some(driver) = driver.health() else { return };
        let mode = pilot.failover_mode();
        if self.failover_mode.replace(mode) != Some(mode) {
            driver.set_failover_mode(mode);
        }
        let timeout = pilot.transaction_timeout();
        if self.transaction_timeout.replace(timeout) != Some(timeout) {
            driver.set_transaction_timeout(timeout);
        }
        driver.set_routing_pending(pilot.awaits_routing());
        let pause = pilot.backup_pause();
        if self.backup_pause.replace(pause) != Some(pause) {
            driver.set_backup_pause(pause);
        }
        let Some(own) = pilot.published_health() else { return };
        let name = &pilot.id().name;
        let mut reports = pilot.health_reports(now);
        reports.insert(name.clone(), own.clone());
        if reports != self.told_driver {
            self.told_driver.clone_from(&reports);
            reports.remove(name);
            driver.set_health(own, &reports);
        }
    }
}
