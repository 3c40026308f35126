//! Keeps the primary's name on the volume, so that a standby finds it again after a restart while that one's pilot is down.

use crate::Postgresql;
use crate::sql::{SqlError, literal};
use crate::volume::{Files, PRIMARY};
use driver_core::volume::{ORDINARY, if_found};
use election::VoterId;
use std::io;
use std::net::IpAddr;
use std::time::Duration;
use steps::database::postgresql::peer::KnownPrimary;
use steps::database::postgresql::voter::Input;
use tokio::time::sleep;

const EVERY: Duration = Duration::from_secs(1);
/// The note has a line of history for each timeline.
const MOST_BYTES: u64 = 1 << 20;

/// Never returns.
pub(super) async fn run(driver: &Postgresql) {
    let mut stored = None;
    loop {
        sleep(EVERY).await;
        let known = driver.live.read(|voter| if voter.is_linked() { voter.known_primary() } else { None });
        let Some(known) = known else {
            if let Some(known) = working_primary(driver).await {
                driver.live.give(Input::Recalled(Box::new(known)));
            }
            continue;
        };
        if stored.as_ref() == Some(&known) {
            continue;
        }
        let written = known.clone();
        match driver.on_volume(move |files| write(files, &written)).await {
            Ok(()) => stored = Some(known),
            Err(error) => tracing::debug!(%error, "cannot note the primary on the volume"),
        }
    }
}

fn write(files: &Files, known: &KnownPrimary) -> io::Result<()> {
    files.volume().replace(&files.root.join(PRIMARY), &serde_json::to_vec(known)?, ORDINARY)
}

fn read(files: &Files) -> io::Result<Option<KnownPrimary>> {
    let bytes = if_found(files.volume().read(&files.root.join(PRIMARY), MOST_BYTES))?;
    Ok(bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok()))
}

/// The noted primary, if the voter lacks it and its server still leads. Otherwise this member stays ready for an election.
async fn working_primary(driver: &Postgresql) -> Option<KnownPrimary> {
    let me = driver.live.read(|voter| if voter.lacks_primary() { Some(voter.memory().id) } else { None })?;
    let known = driver.on_volume(read).await.ok()??;
    let address = driver.live.read(|voter| if voter.can_recall(&known) { known.address.ip } else { None })?;
    match leads(driver, address, me, &known).await {
        Ok(true) => Some(known),
        Ok(false) => None,
        Err(error) => {
            tracing::debug!(%error, %address, "the last known primary does not answer");
            None
        }
    }
}

/// Only the primary's volume has this member's slot, whichever server has taken its address.
async fn leads(driver: &Postgresql, address: IpAddr, me: VoterId, known: &KnownPrimary) -> Result<bool, SqlError> {
    let query = format!(
        "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8) FROM pg_replication_slots \
         WHERE slot_name = {} AND NOT pg_is_in_recovery()",
        literal(&me.slot_name(known.source.primary))
    );
    let rows = driver.access.member(address).await?.rows(&query).await?;
    let timeline = format!("{:08X}", known.source.history.timeline.0);
    Ok(rows.first().is_some_and(|row| row.text(0) == timeline))
}
