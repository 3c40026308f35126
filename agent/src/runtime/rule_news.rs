//! Which changes of a member's facts, of its placement and of the rules' states are gossiped at once. An idle mesh holds others back for a while.

use protocol::health::MemberHealth;
use protocol::scaling::{Readings, RuleState};

/// A fact has jumped if it has changed by this share, and by more than the noise of an idle server.
const JUMP_SHARE: f64 = 0.25;
const NOISE: f64 = 10.0;

pub(super) fn is_news(old: Option<&MemberHealth>, new: Option<&MemberHealth>) -> bool {
    let (Some(old), Some(new)) = (old, new) else { return false };
    has_jumped(&old.facts, &new.facts) || old.placement != new.placement || states(old) != states(new)
}

fn has_jumped(old: &Readings, new: &Readings) -> bool {
    if !old.keys().eq(new.keys()) {
        return true;
    }
    old.values().zip(new.values()).any(|(old, new)| {
        let change = (new.value() - old.value()).abs();
        change > NOISE && change > JUMP_SHARE * old.value()
    })
}

fn states(health: &MemberHealth) -> Vec<RuleState> {
    health.rules.iter().map(|rule| rule.state).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::scaling::Reading;

    #[test]
    fn arriving_load_is_news_and_noise_is_not() {
        let health = |value: Option<f64>| {
            let facts = value.and_then(Reading::rounded).map(|reading| ("requests.perSecond".to_owned(), reading));
            MemberHealth { facts: facts.into_iter().collect(), ..MemberHealth::default() }
        };
        let is_news = |old, new| is_news(Some(&health(old)), Some(&health(new)));
        assert!(is_news(None, Some(5.0)) && is_news(Some(5.0), Some(200.0)) && is_news(Some(200.0), Some(5.0)));
        assert!(!is_news(Some(5.0), Some(12.0)) && !is_news(Some(200.0), Some(230.0)));
    }
}
