//! The members' facts and the state of the policy's rules in gossip.

use super::budget::{bytes, halve, put_shortened};
use super::{ReportError, put};
use crate::keys;
use crate::scaling::{Readings, RuleState, RuleStatus};
use std::collections::BTreeMap;

const FACTS: &str = "facts";
/// Each rule has its own key, so that a change sends only that rule.
const RULE_PREFIX: &str = "rule.";

type Values = BTreeMap<String, String>;

pub(super) fn put_facts(values: &mut Values, facts: &Readings) -> Result<(), ReportError> {
    if facts.is_empty() {
        return Ok(());
    }
    put(values, FACTS, facts)
}

/// Adds as many rules as there is room for. No decision reads them, so they come after everything else.
pub(super) fn put_rules(values: &mut Values, rules: &[RuleStatus]) -> Result<(), ReportError> {
    let mut numbered: Vec<(usize, &RuleStatus)> = rules.iter().enumerate().collect();
    numbered.sort_by_key(|(_, rule)| rule.state == RuleState::False);
    for (number, rule) in numbered {
        let key = format!("{RULE_PREFIX}{number:02}");
        put_shortened(values, &key, rule.clone(), shorten)?;
        if bytes(values) > keys::MOST_BYTES || values.len() > keys::MOST_KEYS {
            values.remove(&key);
        }
    }
    Ok(())
}

fn shorten(rule: &mut RuleStatus) -> bool {
    rule.facts.pop_last().is_some()
        || rule.reason.as_mut().is_some_and(halve)
        || rule.last_action.as_mut().is_some_and(|action| halve(&mut action.message))
}

pub(crate) fn read_facts(values: &Values) -> Readings {
    values.get(FACTS).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}

pub(crate) fn read_rules(values: &Values) -> Vec<RuleStatus> {
    let rules = values.iter().filter(|(key, _)| key.starts_with(RULE_PREFIX));
    rules.filter_map(|(_, text)| serde_json::from_str(text).ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::MemberHealth;
    use crate::report::Identities;
    use crate::report::tests::sample;
    use crate::scaling::Reading;

    fn health(rules: usize, reason_bytes: usize) -> MemberHealth {
        let rule = |number| RuleStatus {
            name: format!("r{number}"),
            rule: None,
            state: if number + 1 == rules { RuleState::Held } else { RuleState::False },
            facts: BTreeMap::from([("cpu.cores.max".to_owned(), Reading::rounded(1.5))]),
            since: Some(7),
            due_at: None,
            reason: Some("x".repeat(reason_bytes)),
            last_action: None,
            forecast: None,
        };
        MemberHealth {
            facts: Readings::from([("cpu.cores".to_owned(), Reading::rounded(1.5).expect("finite"))]),
            rules: (0..rules).map(rule).collect(),
            ..MemberHealth::default()
        }
    }

    fn gossip(health: &MemberHealth) -> Values {
        sample(3).to_values_among(&Identities::default(), None, Some(health)).expect("fits")
    }

    #[test]
    fn facts_and_rules_read_back_in_their_order() {
        let health = health(12, 10);
        assert_eq!(MemberHealth::from_values(&gossip(&health)), Some(health));
    }

    #[test]
    fn false_rules_give_way_when_gossip_is_full() {
        let values = gossip(&health(40, 3_000));
        assert!(bytes(&values) <= keys::MOST_BYTES && values.len() <= keys::MOST_KEYS);
        let read = MemberHealth::from_values(&values).expect("present");
        assert_eq!(read.rules.last().map(|rule| rule.state), Some(RuleState::Held));
        assert_eq!(read.facts.len(), 1);
    }
}
