//! The `health` section of a policy.

use super::setting::{Bounds, Field, Kind, Section, Setting, section};
use super::text::{Syntax, SyntaxError};
use std::time::Duration;

const HUNG_AFTER: Bounds<Duration> =
    Bounds { min: Duration::from_secs(5), default: Duration::from_secs(7), max: Duration::from_mins(10) };
const SLOW_FLUSH: Bounds<Duration> =
    Bounds { min: Duration::from_millis(50), default: Duration::from_millis(500), max: Duration::from_secs(5) };
const SLOW_FOR: Bounds<Duration> =
    Bounds { min: Duration::from_secs(10), default: Duration::from_secs(20), max: Duration::from_hours(1) };
const COOLDOWN: Bounds<Duration> =
    Bounds { min: Duration::from_secs(10), default: Duration::from_mins(10), max: Duration::from_hours(24) };
const BACKUP_PAUSE: Bounds<Duration> =
    Bounds { min: Duration::ZERO, default: Duration::from_secs(30), max: Duration::from_hours(1) };

section! {
    /// When a member's volume counts as unhealthy, and whether its pilot acts on that.
    HealthPolicy at "spec.health" in (p => p.health), with { accepted_risks: Vec<String> }

    /// With `automatic`, a pilot moves the primary role off its unhealthy volume, and stops its server if it must. With `manual`,
    /// it only reports. A primary that crashes or stops answering is replaced in either case.
    "failover" failover: Text[FailoverMode],

    /// How long a small write and flush may take before the volume counts as hung.
    ///
    /// Raising it lengthens the outage after a primary's volume hangs. Keep it above the longest freeze for a volume snapshot.
    ///
    /// Source: it tolerates a freeze of 5s, and leaves time for an election within 20s.
    "hungAfter" hung_after: Duration = HUNG_AFTER,

    /// A flush that takes at least this long is slow.
    ///
    /// Raising it keeps the primary on a slower volume.
    ///
    /// Source: at this latency a session commits twice a second at most.
    "slowFlush" slow_flush: Duration = SLOW_FLUSH,

    /// How long flushes must keep being slow before the volume counts as slow.
    ///
    /// Raising it rides out longer bursts, and keeps the primary on a slow volume for longer.
    ///
    /// Source: it leaves time for a failed switchover and an election within a minute.
    "slowFor" slow_for: Duration = SLOW_FOR,

    /// After the primary role has left an unhealthy volume, it does not leave a slow one for this long. It still leaves one that is
    /// hung, full, read-only or failing.
    ///
    /// Raising it may keep the primary on a slow volume. Lowering it moves the role more often if the load is what slows it.
    ///
    /// Source: at most six such switchovers an hour.
    "cooldown" cooldown: Duration = COOLDOWN,

    /// How long a backup may pause writes while a member is down. It applies only to a database whose member acknowledges no
    /// write during its copy. A backup that needs longer fails. With `0s`, the backup waits for the member instead.
    ///
    /// Raising it lets a degraded cluster back up more data, and makes its clients wait for longer.
    ///
    /// Source: the time for which common drivers wait for a server.
    "backupPause" backup_pause: Duration = BACKUP_PAUSE,
}

/// Whether a pilot acts on its sick volume.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum FailoverMode {
    /// It hands the primary role over, or stops its server.
    #[default]
    Automatic,
    /// It only reports.
    Manual,
}

impl Syntax for FailoverMode {
    const NAME: &str = "failover mode";
    const EXAMPLE: &str = "manual";

    fn read(text: &str) -> Result<Self, SyntaxError> {
        match text {
            "automatic" => Ok(Self::Automatic),
            "manual" => Ok(Self::Manual),
            _ => Err(SyntaxError::FailoverMode),
        }
    }

    fn write(&self) -> String {
        match self {
            Self::Automatic => "automatic".to_owned(),
            Self::Manual => "manual".to_owned(),
        }
    }
}
