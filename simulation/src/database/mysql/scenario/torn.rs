//! The files that a power cut leaves, made without the privileges that a real one needs.

use super::MySql;
use crate::database::mysql::servers::DATA;
use crate::scenario::sandbox::voters::{Inspector, faults, writer};
use crate::scenario::sandbox::{Stage, StoryError, failed};
use crate::scenario::steps::check_same_members;
use std::path::Path;
use std::{fs, io};

/// All members start with a torn relay log and an empty key, and regroup without an approval.
pub(super) async fn group_restarts(stage: &mut Stage) -> Result<(), StoryError> {
    let written = writer::write_some(stage).await?;
    let before = MySql::await_clean(stage).await?;
    let pods = [0, 1, 2].map(|ordinal| stage.pod_name(ordinal));
    faults::take_down(stage, &pods).await?;
    for (pod, lost) in pods.iter().zip([5, 40, u64::MAX]) {
        tear(&stage.sandbox.data_directory(pod).join(DATA), lost).map_err(failed)?;
    }
    faults::release(stage);
    check_same_members(&before, &MySql::await_clean(stage).await?)?;
    written.check(stage).await?;
    writer::write(stage).await
}

fn tear(data: &Path, lost_bytes: u64) -> io::Result<()> {
    let index = fs::read_to_string(data.join("relay-group_replication_applier.index"))?;
    let log = fs::File::options().write(true).open(data.join(index.lines().last().unwrap_or_default()))?;
    log.set_len(log.metadata()?.len().saturating_sub(lost_bytes))?;
    fs::write(data.join("server-key.pem"), "")
}
