//! Finishes a decommission.

use super::error::{TaskError, failed};
use super::seeds::seeds;
use crate::launch::Launch;
use crate::primary::Primary;
use crate::volume::identity;
use crate::{election, endpoint};
use steps::database::mongodb::membership::{self, ReplicaSet};

pub(super) async fn run(launch: &Launch) -> Result<(), TaskError> {
    let member = launch.files.member().map_err(failed("inspect", &launch.files.root))?;
    let id = identity(member.ok_or_else(|| TaskError::Refused("the volume names no member".to_owned()))?);
    // It may have been elected since its hand-over.
    election::step_down(&launch.access, &endpoint(launch.address)).await?;
    let mut primary = Primary { launch, contacts: seeds(launch) };
    primary.add_listed().await;
    Ok(primary.follow(&|set: &ReplicaSet| membership::remove(set, &id)).await?.require_done()?)
}
