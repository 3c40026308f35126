//! A major upgrade, as the supervisor of the primary that runs it stores and reports it.
//!
//! The supervisor keeps the [`Record`], holds clients and converts the data. Its pilot keeps nothing: it derives each [`Step`]
//! from the [`Upgrade`] that it observes.
//!
//! Converted data is on timeline 1, so it would lose an election against any unconverted copy. It is therefore converted only
//! while its member is the only voter. Standbys are on later timelines, which the new history lacks, so each must clone before
//! it can follow and vote again.

use super::members::Roster;
use election::{Term, VoterId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A conversion that crashes its pod is started this often.
const MOST_CONVERSIONS: u32 = 3;

/// What a supervisor reports about a major upgrade.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Upgrade {
    /// The image's major version, if the data is of an earlier one.
    pub target: Option<u32>,
    /// On a primary, the result of its last check.
    pub verdict: Verdict,
    /// The indexes that may give wrong results after the upgrade, according to a check that has passed.
    pub stale_indexes: Option<String>,
    /// The members, while this member runs an upgrade. It calls for one voter only once clients are held.
    pub roster: Option<Roster>,
    /// Whether clients are refused, although the term may be open.
    pub holds_clients: bool,
    /// How many attempts had failed in the cluster after this member's last one.
    pub failures: u32,
    /// Why this member's last attempt failed.
    pub failure: Option<String>,
}

/// Whether the data can be converted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// No check has ended in this term.
    #[default]
    Unchecked,
    /// Nothing was found.
    Passed,
    /// This was found.
    Failed(String),
}

/// From the pilot to the supervisor. Each is repeated until it has had its effect, and ignored in any other stage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    /// Check the data once more, and hold clients.
    Begin {
        /// How many attempts have failed in the cluster.
        failures: u32,
    },
    /// Stop the server and convert its data, if it is the primary of this term. No other member has a vote, or will get one.
    Convert(Term),
    /// Give up, because another member has become the primary.
    Deposed,
    /// Give up, because the other members have not confirmed the loss of their votes.
    Stalled,
    /// Take this member off the roster, because it has been removed or is leaving.
    Forget(VoterId),
    /// Admit clients, because commits have a second copy.
    Release,
    /// Admit clients, and drop the roster.
    End,
}

/// How far an upgrade has come.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// None is running.
    #[default]
    Over,
    /// Clients are held. The other members lose their votes, and then the data is converted.
    Converting,
    /// Clients are held until a standby votes again. The data is converted, or the attempt has failed.
    Restoring,
    /// Clients are admitted, and further members have yet to vote again.
    Released,
}

/// The upgrade's state on the volume. It is written before it takes effect.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    stage: Stage,
    /// The major version to convert to.
    target: u32,
    members: BTreeSet<VoterId>,
    /// How often this attempt has begun to convert.
    conversions: u32,
    failures: u32,
    failure: Option<String>,
}

impl Record {
    /// An attempt to convert to `target` in a cluster of these voters, after this many failed ones.
    pub fn begin(target: u32, members: BTreeSet<VoterId>, failures: u32) -> Self {
        Self { stage: Stage::Converting, target, members, conversions: 0, failures, failure: None }
    }

    /// How far it has come.
    pub fn stage(&self) -> Stage {
        self.stage
    }

    /// Whether clients must be refused.
    pub fn holds_clients(&self) -> bool {
        matches!(self.stage, Stage::Converting | Stage::Restoring)
    }

    /// Adapts to the major versions of the data and the image. Only the data shows whether a conversion was installed.
    pub fn meet(&mut self, data: u32, image: u32) {
        if self.stage == Stage::Converting && data == self.target {
            self.stage = Stage::Restoring;
        }
        if image != self.target {
            self.fail(format!("the image was changed to PostgreSQL {image}"));
        }
        if self.stage == Stage::Over && (data == image || image != self.target) {
            *self = Self::default();
        }
    }

    /// Takes a step that needs no work on the data.
    pub fn take(&mut self, step: Step) {
        match (step, self.stage) {
            (Step::Deposed, _) => self.fail("another member became the primary".to_owned()),
            (Step::Stalled, _) => self.fail("the other members did not confirm the change of voters".to_owned()),
            (Step::Forget(member), _) => self.members.retain(|listed| *listed != member),
            (Step::Release, Stage::Restoring) => self.stage = Stage::Released,
            (Step::End, Stage::Restoring | Stage::Released) => self.stage = Stage::Over,
            (Step::Begin { .. } | Step::Convert(_) | Step::Release | Step::End, _) => {}
        }
    }

    /// Counts the start of a conversion. The attempt fails instead if too many were interrupted.
    pub fn count_conversion(&mut self) {
        if self.conversions >= MOST_CONVERSIONS {
            self.fail(format!("pg_upgrade was interrupted {MOST_CONVERSIONS} times, perhaps for lack of memory"));
        } else {
            self.conversions += 1;
        }
    }

    /// Gives up an attempt whose data is not converted yet.
    pub fn fail(&mut self, why: String) {
        if self.stage == Stage::Converting {
            self.stage = Stage::Restoring;
            self.failures = self.failures.saturating_add(1);
            self.failure = Some(why);
        }
    }

    /// What the pilot needs to know of it.
    pub fn report(&self) -> Upgrade {
        let roster = match self.stage {
            Stage::Over => None,
            Stage::Converting => Some(Roster::alone(self.members.clone())),
            Stage::Restoring | Stage::Released => Some(Roster::restored(self.members.clone())),
        };
        Upgrade {
            roster,
            holds_clients: self.holds_clients(),
            failures: self.failures,
            failure: self.failure.clone(),
            ..Upgrade::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn begun() -> Record {
        Record::begin(18, BTreeSet::from([VoterId(1), VoterId(2)]), 0)
    }

    #[test]
    fn installed_data_ends_the_conversion_and_cannot_be_given_up() {
        let mut record = begun();
        record.meet(17, 18);
        record.take(Step::Release);
        record.take(Step::End);
        assert_eq!(record, begun());
        record.meet(18, 18);
        record.take(Step::Stalled);
        assert_eq!((record.stage(), record.report().failure), (Stage::Restoring, None));
        record.take(Step::End);
        record.meet(18, 18);
        assert_eq!(record, Record::default());
    }

    #[test]
    fn conversion_that_keeps_crashing_is_given_up() {
        let mut record = begun();
        for _ in 0..MOST_CONVERSIONS {
            record.count_conversion();
            assert_eq!(record.stage(), Stage::Converting);
        }
        record.count_conversion();
        assert_eq!((record.stage(), record.report().failures), (Stage::Restoring, 1));
    }

    #[test]
    fn failure_is_kept_until_the_image_is_reverted() {
        let mut record = begun();
        record.take(Step::Deposed);
        record.take(Step::End);
        record.meet(17, 18);
        assert_eq!(record.report().failures, 1);
        record.meet(17, 17);
        assert_eq!(record, Record::default());
    }

    #[test]
    fn reverted_image_holds_clients_until_a_standby_votes() {
        let mut record = begun();
        record.meet(17, 17);
        assert!(record.holds_clients());
        assert!(!record.report().roster.unwrap().alone);
    }
}
