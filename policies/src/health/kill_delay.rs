//! How long a server keeps running after its pilot has decided to kill it.

use crate::world::traits::DatabaseTraits;
use protocol::health::VolumeCondition;
use std::time::Duration;

/// The time for an election, and for the secondaries to turn to its winner.
const SUCCESSION: Duration = Duration::from_secs(10);

/// The time from [`Response::Stop`](super::Response::Stop) to the kill.
///
/// On a hung volume, a killed process falls silent but keeps its connections open, so its peers would wait for their timeouts.
pub fn kill_delay(traits: &DatabaseTraits, volume: VolumeCondition, is_primary: bool) -> Duration {
    let is_hung_primary = is_primary && volume == VolumeCondition::Hung;
    if is_hung_primary && traits.rules.elects_beside_hung_primary() { SUCCESSION } else { Duration::ZERO }
}
