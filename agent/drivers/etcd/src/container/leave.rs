//! Finishes a decommission.

use super::error::{TaskError, failed};
use crate::http::{Connection, within};
use crate::launch::Launch;
use crate::{join, members};
use std::time::Duration;

pub(super) async fn run(launch: &Launch) -> Result<(), TaskError> {
    let own = launch.files.owner().map_err(failed("read the log in", &launch.files.data_dir))?;
    let own =
        own.ok_or_else(|| TaskError::Refused("the data directory has no log, so its member is unknown".to_owned()))?;
    let mut peer_port = Connection::new(launch.peer_port, launch.peer_tls.clone());
    let entries = within(Duration::from_secs(5), members::local_list(&mut peer_port)).await?;
    Ok(join::leave(&entries, &own, &launch.access).await?)
}
