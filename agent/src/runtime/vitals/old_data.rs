//! Measures and removes the member's old data, on a thread that may block.

use super::Recorder;
use driver_core::volume::old_data::OldCopies;
use protocol::restore::old_data::OldDataReport;
use std::io;
use std::path::PathBuf;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::Duration;
use steps::pilot::Measurement;

const LIST_EVERY: Duration = Duration::from_secs(10);

/// The thread, which ends when this is dropped.
pub(super) struct OldDataKeeper {
    removals: Sender<Option<String>>,
    /// What the thread was given last.
    removal: Option<String>,
}

impl OldDataKeeper {
    pub(super) fn spawn(directory: PathBuf, recorder: Recorder) -> io::Result<Self> {
        let (removals, receiver) = mpsc::channel();
        let work = move || run(OldCopies::new(directory), &receiver, &recorder);
        std::thread::Builder::new().name("old-data".to_owned()).spawn(work)?;
        Ok(Self { removals, removal: None })
    }

    /// Names the copy that may be removed now, if any.
    pub(super) fn permit(&mut self, id: Option<&str>) {
        if self.removal.as_deref() == id {
            return;
        }
        self.removal = id.map(str::to_owned);
        self.wake();
    }

    /// Has the thread list the copies now.
    pub(super) fn wake(&self) {
        if self.removals.send(self.removal.clone()).is_err() {
            tracing::error!("the thread that removes old data has stopped: restart the pilot");
        }
    }
}

fn run(mut copies: OldCopies, removals: &Receiver<Option<String>>, recorder: &Recorder) {
    let mut removal: Option<String> = None;
    let mut error = None;
    let mut is_unreadable = false;
    loop {
        if let Some(id) = &removal {
            error = copies.remove(id).err().map(|error| error.to_string());
        }
        let report = copies.report();
        if let (Err(error), false) = (&report, is_unreadable) {
            tracing::warn!(%error, "cannot measure the old data on the volume");
        }
        is_unreadable = report.is_err();
        if let Ok(report) = report {
            error.take_if(|_| report.is_none());
            recorder
                .record(Measurement::OldData(report.map(|report| OldDataReport { error: error.clone(), ..report })));
        }
        match removals.recv_timeout(LIST_EVERY) {
            Ok(next) => removal = removals.try_iter().last().unwrap_or(next),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}
