//! The replica set's votes and write concerns, which a user can change while it runs.

use crate::wire::{Client, WireError, integer};
use bson::{Document, doc};
use protocol::tolerance::{Tolerance, WeakSetting};
use steps::database::mongodb::electorate;
use steps::database::mongodb::member::State;
use steps::database::mongodb::observe::Observation;

const JOURNAL: &str = "writeConcernMajorityJournalDefault";
const CONCERN: &str = "defaultWriteConcern";
const MAJORITY: &str = "run `db.adminCommand({setDefaultRWConcern: 1, defaultWriteConcern: {w: 'majority'}})`";

/// When the set acknowledges a write that names no concern of its own.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Concerns {
    skips_journal: bool,
    /// The number of members that the user's default waits for, if it is a number.
    copies: Option<usize>,
}

impl Concerns {
    pub(crate) async fn read(client: &mut Client) -> Result<Self, WireError> {
        let reply = client.admin(doc! { "replSetGetConfig": 1 }).await?;
        let defaults = client.admin(doc! { "getDefaultRWConcern": 1, "inMemory": true }).await?;
        Ok(Self::of(reply.get_document("config")?, &defaults))
    }

    fn of(config: &Document, defaults: &Document) -> Self {
        let concern = defaults.get_document(CONCERN).ok();
        // An arbiter lowers the implicit default, and has its own condition.
        let is_set = defaults.get_str("defaultWriteConcernSource").is_ok_and(|source| source == "global");
        let copies = if is_set { concern.and_then(|concern| integer(concern, "w")) } else { None };
        Self {
            skips_journal: matches!(config.get_bool(JOURNAL), Ok(false)),
            copies: copies.and_then(|copies| usize::try_from(copies).ok()),
        }
    }

    fn weak_settings(self, voters: usize) -> Vec<WeakSetting> {
        let mut settings = Vec::new();
        if self.copies.is_some_and(|copies| copies * 2 <= voters) {
            settings.push(WeakSetting::new(CONCERN, MAJORITY));
        }
        if self.skips_journal {
            settings.push(WeakSetting::new(JOURNAL, "set it to true with `rs.reconfig()`"));
        }
        settings
    }
}

/// Only the primary answers, because a secondary's configuration may be older.
pub(crate) fn of(seen: &Observation, concerns: Option<Concerns>) -> Option<Tolerance> {
    if seen.own_state != State::Primary || seen.members.is_empty() {
        return None;
    }
    let electorate = electorate::of(&seen.members);
    let weak_settings = concerns.unwrap_or_default().weak_settings(electorate.voters);
    Some(Tolerance { electorate: Some(electorate), weak_settings, ..Tolerance::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn weak(config: &Document, defaults: &Document, voters: usize) -> Vec<String> {
        Concerns::of(config, defaults).weak_settings(voters).into_iter().map(|setting| setting.name).collect()
    }

    #[test]
    fn only_a_users_concern_below_the_majority_is_weak() {
        let config = doc! { "writeConcernMajorityJournalDefault": true };
        let defaults = |w: bson::Bson, source: &str| {
            doc! { "defaultWriteConcern": { "w": w }, "defaultWriteConcernSource": source }
        };
        assert_eq!(weak(&config, &defaults(1.into(), "global"), 3), [CONCERN]);
        assert!(weak(&config, &defaults(1.into(), "global"), 1).is_empty());
        assert!(weak(&config, &defaults(2.into(), "global"), 3).is_empty());
        assert!(weak(&config, &defaults(1.into(), "implicit"), 3).is_empty());
        assert!(weak(&config, &defaults("majority".into(), "global"), 3).is_empty());
    }

    #[test]
    fn majority_without_the_journal_is_weak() {
        let config = doc! { "writeConcernMajorityJournalDefault": false };
        assert_eq!(weak(&config, &Document::new(), 3), [JOURNAL]);
    }
}
