//! The `replace` section of a policy.

use super::setting::{Bounds, Field, Kind, Section, Setting, section};
use super::text::{Syntax, SyntaxError};
use std::time::Duration;

const SPARES: Bounds<u32> = Bounds { min: 1, default: 1, max: 9 };
const SHORTEST_DELAY: Duration = Duration::from_secs(30);

section! {
    /// When a member that stays down is replaced by a spare.
    ReplacePolicy at "spec.replace" in (p => p.replace), with {}

    /// How long a member must be down before the pilots add a spare for it: `30s` or more. Choose more than a node's reboot
    /// takes. If empty, no spare is added.
    "after" after: Text[Option<Delay>],

    /// How many spares the cluster may have at a time.
    ///
    /// Raising it needs room for that many more pods and volumes.
    ///
    /// Source: one spare restores the redundancy that one dead node has taken.
    "spares" spares: Count = SPARES,
}

impl ReplacePolicy {
    /// `None` if replacement is off.
    pub fn delay(&self) -> Option<Duration> {
        self.after.map(|delay| delay.0)
    }
}

/// The value of `replace.after`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Delay(Duration);

impl Syntax for Delay {
    const NAME: &str = "duration";
    const EXAMPLE: &str = "10m";

    fn read(text: &str) -> Result<Self, SyntaxError> {
        let duration = humantime::parse_duration(text).ok().filter(|duration| *duration >= SHORTEST_DELAY);
        duration.map(Self).ok_or(SyntaxError::Delay)
    }

    fn write(&self) -> String {
        self.0.write()
    }
}
