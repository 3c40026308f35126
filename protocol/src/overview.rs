//! What a pilot gossips for status displays only. No decision reads it, and it is the first thing left out of a full report.

use crate::id::{OperationId, PilotName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The type of the condition, and the reason of the Event, for a wait that has lasted too long.
pub const STALLED: &str = "Stalled";

/// Facts for status displays. All but `rack` come from the coordinator only.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct StatusOverview {
    /// The rack or pool that this pilot is configured with.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rack: Option<String>,
    /// The requested number of members.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub desired: Option<u32>,
    /// The ready pods with the label `primary`. Absent in a standby, and if the database has no primary.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub write_endpoints: Option<Vec<PilotName>>,
    /// The current conditions, refusals and waits, in that order. Gossip may shorten the messages and the list.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notices: Vec<Notice>,
    /// The progress of the running operation and job, if it can be measured.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub progress: Vec<Estimate>,
}

/// A condition that holds, or something that the coordinator refuses or waits for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Notice {
    /// The condition's type, if it is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub condition: Option<String>,
    /// The pod or other object concerned, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// The rule's name in PascalCase.
    pub rule: String,
    /// A message for people.
    pub message: String,
    /// True for a refusal, false for a wait.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub refused: bool,
    /// How long this coordinator has been waiting or refusing, rounded down.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seconds: Option<u64>,
    /// The operation that `pilot approve` takes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub approval: Option<OperationId>,
    /// True once that approval has been given.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub approved: bool,
}

/// The progress of an operation or job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Estimate {
    /// The name of the operation or job.
    pub name: OperationId,
    /// The share of bytes, shards or pieces that is finished.
    pub percent: u8,
    /// The time left at the average rate so far. Null until a rate is known, and while the work is paused.
    pub seconds_left: Option<u64>,
}

impl StatusOverview {
    /// Whether there is nothing to report.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Drops the least important part. Returns false if nothing is left.
    pub(crate) fn shorten(&mut self) -> bool {
        const SHORT_ENOUGH: usize = 120;
        let longest = self.notices.iter_mut().map(|notice| &mut notice.message).max_by_key(|message| message.len());
        if let Some(message) = longest.filter(|message| message.len() > SHORT_ENOUGH) {
            message.truncate(message.floor_char_boundary(message.len() * 3 / 4));
            message.push('…');
            return true;
        }
        self.notices.pop().is_some() || self.progress.pop().is_some() || self.rack.take().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys;
    use crate::report::{Identities, Report, tests::sample};

    fn large() -> StatusOverview {
        let notice = |n| Notice { rule: format!("Rule{n}"), message: "é".repeat(500), ..Notice::default() };
        StatusOverview { desired: Some(3), notices: (0..20).map(notice).collect(), ..StatusOverview::default() }
    }

    #[test]
    fn long_overview_keeps_its_first_notices() {
        let values = Report { overview: large(), ..sample(3) }.to_values().expect("fits");
        let read = Report::from_values(&values).expect("readable").overview;
        assert_eq!((read.desired, read.notices[0].rule.as_str()), (Some(3), "Rule0"));
        assert!(read.notices[0].message.ends_with("é…"));
    }

    #[test]
    fn overview_never_displaces_the_ring() {
        for members in (100..220).step_by(5) {
            let known = Identities::default();
            let mut values =
                Report { overview: large(), ..sample(members) }.to_values_among(&known, None, None).expect("fits");
            assert!(values.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>() <= keys::MOST_BYTES);
            values.remove(keys::OVERVIEW);
            assert_eq!(values, sample(members).to_values_among(&known, None, None).expect("fits"));
        }
    }
}
