//! Answers the task that decommissions the member. It runs in the database's container, whereas the vote is the pilot's.

use crate::Postgresql;
use crate::leave::{self, Answer, Call};
use crate::link::{self, Reader};
use driver_core::socket::SocketPath;
use driver_core::volume::if_found;
use std::io;
use std::path::Path;
use std::time::Duration;
use steps::database::postgresql::voter::Request;
use tokio::net::{UnixListener, UnixStream};
use tokio::time::{sleep, timeout};

const LISTEN_AGAIN_AFTER: Duration = Duration::from_secs(2);
const CALL_WITHIN: Duration = Duration::from_secs(5);

/// Never returns.
pub(super) async fn serve(driver: &Postgresql) {
    let path = leave::socket(&driver.settings.config);
    let mut has_warned = false;
    loop {
        if let Err(error) = listen(driver, &path).await
            && !has_warned
        {
            tracing::warn!(%error, path = %path.display(), "cannot listen for a decommission: trying again");
            has_warned = true;
        }
        sleep(LISTEN_AGAIN_AFTER).await;
    }
}

async fn listen(driver: &Postgresql, path: &Path) -> io::Result<()> {
    std::fs::create_dir_all(&driver.settings.config)?;
    // An earlier pilot of this pod leaves its socket behind.
    if_found(std::fs::remove_file(path))?;
    let listener = UnixListener::bind(SocketPath::new(path)?.text())?;
    loop {
        let (stream, _) = listener.accept().await?;
        if let Err(error) = answer(driver, stream).await {
            tracing::debug!(%error, "the decommission task went away");
        }
    }
}

async fn answer(driver: &Postgresql, stream: UnixStream) -> io::Result<()> {
    let (reading, mut writing) = stream.into_split();
    let mut reader = Reader::new(reading);
    let Some(Call::Leave) = timeout(CALL_WITHIN, reader.next::<Call>()).await?? else { return Ok(()) };
    tracing::info!("giving up this member's vote");
    let answer = match driver.live.request(Request::Leave).await {
        Ok(()) => Answer::Left,
        Err(error) => {
            tracing::warn!(%error, "cannot remove this member from the voters");
            Answer::Failed(error.to_string())
        }
    };
    link::send(&mut writing, &answer).await
}
