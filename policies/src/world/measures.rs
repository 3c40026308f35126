//! Which facts a database has, and so which rules can work on it.

use super::DatabaseTraits;
use crate::policy::automation::{Measure, ScaleRule, Step};

impl DatabaseTraits {
    /// Whether the pilots of this database report this measure.
    pub fn has_measure(&self, measure: Measure) -> bool {
        Measure::COMMON.contains(&measure) || self.rules.measures().contains(&measure)
    }

    /// Why this rule cannot work on this database, with the remedy. The chart's `_cautions.tpl` has the same sentences.
    pub fn objection_to(&self, rule: &ScaleRule) -> Option<String> {
        let name = &rule.name;
        let measures = rule.when.measures();
        let adds_for_load = matches!(rule.step, Step::Add(_)) && measures.iter().any(|measure| measure.is_load());
        if adds_for_load && !self.rules.members_share_load() {
            return Some(format!(
                "rule {name} adds no members, because more members do not make this database faster: raise `resources` instead"
            ));
        }
        let lacking = measures.into_iter().find(|measure| !self.has_measure(*measure))?;
        Some(format!(
            "rule {name} reads `{}`, which this database does not report: choose a fact from docs/reference/autoscaling.md",
            lacking.name()
        ))
    }

    /// The measures for which a rule may not add members to this database.
    pub fn unshared_load(&self) -> Vec<Measure> {
        let is_unshared = |measure: &Measure| measure.is_load() && !self.rules.members_share_load();
        Measure::ALL.iter().copied().filter(is_unshared).collect()
    }

    /// The largest size that a rule can give this database.
    pub fn most_members(&self) -> u32 {
        u32::try_from(self.rules.most_members()).unwrap_or(u32::MAX)
    }
}
