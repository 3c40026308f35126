//! A cluster with passwords is never open.

use super::{Inspector, admin, contacts};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::python::PythonError;
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use crate::scenario::steps as shared;
use std::cell::Cell;
use std::net::SocketAddr;
use std::time::Duration;

const PROBE_EVERY: Duration = Duration::from_millis(200);

/// A client without a user tries to read all the time while the cluster forms. `refused` is the error code that it must get.
pub(crate) async fn form_closed<D: Inspector>(
    stage: &mut Stage,
    read: impl AsyncFn(SocketAddr, WriterSettings) -> Result<(), PythonError>,
    refused: i64,
) -> Result<(), StoryError> {
    let refusals = Cell::new(0);
    let change = tokio::select! {
        formed = shared::form(&*stage, 3) => formed?,
        error = watch_for_open_member(stage, read, refused, &refusals) => return Err(error),
    };
    must(refusals.get() > 0, "the anonymous client never reached a member")?;
    let seen = format!("all {} anonymous reads were refused", refusals.get());
    stage.evidence.step("form 3 members", change.took, Some(change.in_database), seen);
    D::await_clean(stage).await.map(drop)
}

/// Returns only if an anonymous read succeeds.
async fn watch_for_open_member(
    stage: &Stage,
    read: impl AsyncFn(SocketAddr, WriterSettings) -> Result<(), PythonError>,
    refused: i64,
    refusals: &Cell<u32>,
) -> StoryError {
    loop {
        tokio::time::sleep(PROBE_EVERY).await;
        // The certificates are created with the first pod.
        let Ok(admin) = admin(stage) else { continue };
        let anonymous = WriterSettings { role: None, ..admin };
        for member in contacts(stage) {
            match read(member, anonymous.clone()).await {
                Ok(()) => return failed(format!("{member} answered a client without a user")),
                Err(error) => refusals.set(refusals.get() + u32::from(error.has_code(refused))),
            }
        }
    }
}
