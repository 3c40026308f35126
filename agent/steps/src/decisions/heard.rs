//! The decisions of other pilots, dated on this pilot's clock.

use protocol::report::Brief;
use protocol::time::{Millis, Timestamp};
use std::collections::BTreeMap;

/// How many decisions of other pilots are remembered.
const KEPT: usize = 100;

/// When a decision was made.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Dating {
    /// Its arrival less its age. Gossip only delays, so the decision was made no later.
    pub(crate) at: Timestamp,
    /// False if it may be much older: its report was already there when this pilot began to listen.
    pub(crate) is_exact: bool,
    age: Option<Millis>,
}

/// The briefs that have arrived, without their ages.
#[derive(Debug, Clone, Default)]
pub(crate) struct Heard(BTreeMap<Brief, Dating>);

impl Heard {
    /// Takes in a peer's briefs. `was_listening` says whether this pilot has also seen that peer's previous report.
    pub(crate) fn note(&mut self, now: Timestamp, briefs: &[Brief], was_listening: bool) {
        for brief in briefs {
            let at = now.minus(brief.age.unwrap_or_default().into());
            let first = Dating { at, is_exact: was_listening, age: brief.age };
            let known = self.0.entry(Brief { age: None, ..brief.clone() }).or_insert(first);
            if known.age != brief.age {
                known.at = known.at.min(at);
                known.is_exact |= was_listening;
                known.age = brief.age;
            }
        }
        while self.0.len() > KEPT {
            self.0.pop_first();
        }
    }

    /// Oldest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Brief, &Dating)> {
        self.0.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::epoch::Epoch;

    /// Notes one decision at this time, and returns its date.
    fn note(heard: &mut Heard, now: u64, age: Option<u64>, was_listening: bool) -> (u64, bool) {
        let brief = Brief { epoch: Epoch(1), number: 1, text: String::new(), age: age.map(Millis) };
        heard.note(Timestamp::from_millis(now), &[brief], was_listening);
        let dates: Vec<_> = heard.iter().map(|(_, dating)| (dating.at.as_millis(), dating.is_exact)).collect();
        assert_eq!(dates.len(), 1);
        dates[0]
    }

    #[test]
    fn restarted_pilot_dates_a_decision_once_its_age_is_renewed() {
        let mut heard = Heard::default();
        assert_eq!(note(&mut heard, 60_000, Some(0), false), (60_000, false));
        assert_eq!(note(&mut heard, 60_500, Some(0), true), (60_000, false));
        assert_eq!(note(&mut heard, 61_000, Some(51_000), true), (10_000, true));
    }

    #[test]
    fn slow_gossip_does_not_make_a_decision_newer() {
        let mut heard = Heard::default();
        assert_eq!(note(&mut heard, 10_000, Some(0), true), (10_000, true));
        assert_eq!(note(&mut heard, 30_000, Some(15_000), true), (10_000, true));
    }

    #[test]
    fn earlier_decision_without_an_age_stays_inexact() {
        let mut heard = Heard::default();
        assert_eq!(note(&mut heard, 60_000, None, false), (60_000, false));
        assert_eq!(note(&mut heard, 70_000, None, true), (60_000, false));
    }
}
