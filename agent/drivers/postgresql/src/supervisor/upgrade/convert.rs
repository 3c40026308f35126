//! Stops the only voter, converts its data and installs the result.

use crate::container::TaskError;
use crate::container::major::{self, Conversion};
use crate::supervisor::server::Server;
use crate::supervisor::session::Session;
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::sleep;

const CHECKPOINT_WITHIN: Duration = Duration::from_secs(600);
/// The shutdown waits for the consumers of logical slots. If it is cut short, `pg_upgrade` refuses the data.
const STOP_WITHIN: Duration = Duration::from_secs(120);
const PROGRESS_EVERY: Duration = Duration::from_secs(1);

/// The old data stays in place unless this succeeds.
pub(super) async fn run(server: &Server) -> Result<(), TaskError> {
    let launch = &server.launch;
    let conversion = Conversion::prepare(launch).await?;
    Session::with_deadline(&launch.access, CHECKPOINT_WITHIN).rows("CHECKPOINT").await?;
    server.stop(STOP_WITHIN).await;
    let size = conversion.size;
    tokio::select! {
        result = conversion.run(launch) => result?,
        never = show_progress(server, size) => match never {},
    }
    server.on_volume(major::install).await
}

/// The copy is all that grows on the volume.
async fn show_progress(server: &Server, size: u64) -> Infallible {
    let used = || server.launch.files.disk().map_or(0, |disk| disk.used);
    let before = used();
    loop {
        server.progress(used().saturating_sub(before).min(size), Some(size));
        sleep(PROGRESS_EVERY).await;
    }
}
