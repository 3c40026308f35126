//! The agent's side of a call.

use super::{
    AWAITED, Import, LARGEST_FILE, NONCE, Outcome, PRIVATE, PROGRESS, Progress, REPLY, REQUEST, Reply, Request, Source,
    Step, TURN, directory, transient,
};
use crate::accounts::AccountCall;
use crate::backup::staging::lock_file;
use crate::task_failure::last_error;
use crate::volume::{Volume, if_found};
use crate::{RenderError, ToolRunner};
use protocol::launcher::Program;
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

/// For the calls that read all data.
const LONG_CALL: Duration = Duration::from_hours(14 * 24);
const SHORT_CALL: Duration = Duration::from_mins(3);
/// A check creates the whole schema.
const CHECK: Duration = Duration::from_mins(30);

/// A database that can import from another server.
pub trait ImportDriver: Send + Sync {
    /// The configuration directory.
    fn shared_directory(&self) -> &Path;

    /// The task that calls [`super::container::serve`].
    fn import_program(&self, address: IpAddr) -> Result<Program, RenderError>;

    /// The databases of the local server, without unopened copies.
    fn open_databases(&self, address: IpAddr) -> AccountCall<'_, BTreeSet<String>>;
}

/// Makes the call of the import's step. Dropping the future ends the task.
pub async fn call(
    driver: &dyn ImportDriver,
    tools: &dyn ToolRunner,
    address: IpAddr,
    import: Import,
    source: Source,
) -> Outcome<Reply> {
    let is_long = matches!(import.step, Step::Copy | Step::Compare | Step::Prepare | Step::Finish);
    let short = if import.only_checks() { CHECK } else { SHORT_CALL };
    let request = Request { nonce: hex::encode(rand::random::<[u8; 8]>()), import, source };
    let mut program = driver.import_program(address).map_err(transient)?;
    program.env.insert(NONCE.to_owned(), request.nonce.clone());
    let _awaited = hand_over(driver.shared_directory(), &request).await.map_err(transient)?;
    let ended = tools.run_task(&program, if is_long { LONG_CALL } else { short }).await.map_err(transient)?;
    if let Some(result) = read(driver, REPLY) {
        return result;
    }
    if ended.timed_out {
        return Err(transient("the source or this cluster did not answer in time"));
    }
    Err(transient(last_error(&ended).as_deref().unwrap_or("the import's task was killed")))
}

/// How far the current call is.
pub fn progress(driver: &dyn ImportDriver) -> Option<Progress> {
    read(driver, PROGRESS)
}

fn read<T: DeserializeOwned>(driver: &dyn ImportDriver, name: &str) -> Option<T> {
    let config = driver.shared_directory();
    serde_json::from_slice(&Volume::new(config).read(&directory(config).join(name), LARGEST_FILE).ok()?).ok()
}

/// Waits until an earlier task has ended, and writes the request.
async fn hand_over(config: &Path, request: &Request) -> io::Result<File> {
    let volume = Volume::new(config);
    let directory = directory(config);
    volume.create_directories(&directory)?;
    let _turn = lock_file(volume, &directory.join(TURN)).await?;
    for name in [REPLY, PROGRESS] {
        if_found(volume.remove_file(&directory.join(name)))?;
    }
    volume.replace(&directory.join(REQUEST), &serde_json::to_vec(request)?, PRIVATE)?;
    lock_file(volume, &directory.join(AWAITED)).await
}
