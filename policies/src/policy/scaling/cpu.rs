//! The section `scale.cpu`, and quantities of CPU.

use crate::policy::setting::{Bounds, Field, Kind, Section, Setting, section};
use crate::policy::text::{Syntax, SyntaxError};
use std::fmt;
use std::time::Duration;

const USED_PERCENT: Bounds<u32> = Bounds { min: 10, default: 80, max: 1_000 };
const ADD_AFTER: Bounds<Duration> = Bounds { default: Duration::from_mins(1), ..super::ADD_AFTER };
const REMOVE_AFTER: Bounds<Duration> = super::REMOVE_AFTER;
/// More than any node has.
const MOST_MILLICORES: u64 = 10_000_000;

section! {
    /// Automatic changes of the members' CPU, without a restart. All members get the same request, and the limit keeps its ratio to it. The pilots must be [allowed to resize pods](resizing.md#permission).
    Cpu at "spec.scale.cpu" in (p => p.scale.cpu), with {}

    /// The request up to which CPU is added. If empty, only rules change it.
    "max" max: Text[Option<Millicores>],
    /// The request down to which CPU is removed. If empty, that is `resources.requests.cpu`.
    "min" min: Text[Option<Millicores>],

    /// The request grows by half when the busiest member uses more than this percentage of it. It shrinks by a quarter if that member would then stay under 90% of this.
    ///
    /// Raising it saves CPU, and leaves less room for a spike.
    ///
    /// Source: a choice, not a measurement. With a limit that equals the request, a member cannot exceed 100.
    "usedPercent" used_percent: Count = USED_PERCENT,

    /// How long a member must stay above that before CPU is added.
    ///
    /// Raising it rides out longer spikes, and adds CPU later.
    ///
    /// Source: a choice, not a measurement. A resize takes seconds, and disturbs no client.
    "addAfter" add_after: Duration = ADD_AFTER,

    /// How long less CPU must have been enough before some is removed.
    ///
    /// Raising it keeps the CPU through longer lulls.
    ///
    /// Source: a choice, not a measurement. Other pods may take the room on the node.
    "removeAfter" remove_after: Duration = REMOVE_AFTER,
}

/// An amount of CPU.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Millicores(pub(crate) u64);

impl Millicores {
    pub(crate) const REMEDY: &str = "write cores or millicores as text, for example \"4\" or 500m";

    /// Parses `500m`, `2` or `1.5`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let millicores: u64 = match text.strip_suffix('m') {
            Some(number) => number.parse().ok()?,
            None => {
                let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
                if fraction.len() > 3 {
                    return None;
                }
                format!("{whole}{fraction:0<3}").parse().ok()?
            }
        };
        (1..=MOST_MILLICORES).contains(&millicores).then_some(Self(millicores))
    }
}

impl fmt::Display for Millicores {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_multiple_of(1000) { write!(f, "{}", self.0 / 1000) } else { write!(f, "{}m", self.0) }
    }
}

impl Syntax for Millicores {
    const NAME: &str = "CPU quantity";
    const EXAMPLE: &str = "2500m";

    fn read(text: &str) -> Result<Self, SyntaxError> {
        Self::parse(text).ok_or(SyntaxError::Cpu)
    }

    fn write(&self) -> String {
        self.to_string()
    }
}
