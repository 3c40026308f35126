//! Preconditions of operations.

pub(crate) mod budget;
pub(crate) mod scale_in;

use crate::world::World;
use humantime::format_duration;
use std::time::Duration;

/// Why the next member may not join or leave yet, after the operation before; `None` where it may.
pub(crate) fn settling(settle: Duration, world: &World) -> Option<String> {
    (world.quiet_for < settle).then(|| {
        format!(
            "waiting until {} have passed since the last operation or change of coordinator",
            format_duration(settle)
        )
    })
}
