//! What a coordinator remembers about rules between reconcile passes.

use super::forecast::Learner;
use super::{request, sample, scale, volumes};
use crate::policy::automation::{RuleTimers, Step, Truth};
use crate::world::{ObservedState, RuleFacts};
use protocol::time::Timestamp;
use std::collections::BTreeMap;
use std::time::Duration;

/// What a coordinator remembers about rules between reconcile passes. A new coordinator starts each `for` over, and the
/// cooldown of the members.
#[derive(Debug, Clone, Default)]
pub struct Tracker {
    pub(super) timers: RuleTimers,
    /// For each timer, its start and the wall-clock time that it had then.
    pub(super) started: BTreeMap<String, (Timestamp, u64)>,
    /// The next moment at which a rule's `for` or cooldown ends.
    next_due: Option<Timestamp>,
    pub(super) members_settled: Option<Timestamp>,
    /// Whether the last pass saw a requested size for which no rule is left.
    saw_orphan: bool,
    /// The last pass that saw a PVC being expanded.
    expansion_seen: Option<Timestamp>,
    pub(super) learner: Learner,
}

impl Tracker {
    /// That of a coordinator that has seen no change of the members since this time.
    pub fn settled_since(since: Timestamp) -> Self {
        Self { members_settled: Some(since), ..Self::default() }
    }

    /// Evaluates the rules on this pass's reports.
    pub fn update(&mut self, now: Timestamp, world: &ObservedState) -> RuleFacts {
        // The size that a removed rule has left returns to `members` after a cooldown.
        let is_needed = world.policy.has_rules() || world.sets().any(|set| set.automation.scaled.is_some());
        let (Some(facts), true) = (&world.record, is_needed) else {
            *self = Self::default();
            return RuleFacts::default();
        };
        let sample = sample(world);
        let skipped = world.clock.and_then(|unix| world.policy.scale.time_zone.skipped_time(unix));
        let mut outcomes = self.timers.update(now, world.policy.all_rules(), &sample, skipped);
        let forecast = self.learner.update(now, world, &facts.record, &sample, &mut outcomes);
        self.note_starts(now, world.clock);

        // The load may still need the members, so a policy that was dropped by mistake has a whole cooldown to return.
        let sees_orphan = world.sets().any(|set| request::is_orphaned(world, set));
        if sees_orphan && !self.saw_orphan {
            self.members_settled = None;
        }
        self.saw_orphan = sees_orphan;
        // A rule that became due under the load of a restore or an import must not act the moment that it ends.
        if scale::unsettled(world, &facts.record).is_some() || scale::bulk_work(world, &facts.record).is_some() {
            self.members_settled = None;
        } else if self.members_settled.is_none() {
            self.members_settled = Some(now);
        }
        if volumes::unsettled(world, &facts.record).is_some() {
            self.expansion_seen = Some(now);
        }
        let since_seen = self.expansion_seen.map_or(Duration::MAX, |seen| now.since(seen));
        let rules = RuleFacts {
            outcomes,
            members_settled_for: now.since(self.members_settled.unwrap_or(now)),
            volumes_settled_for: since_seen.min(world.since_annotated(|set| set.grown_at)),
            forecast,
        };
        self.next_due = self.next_due(now, world, &rules);
        rules
    }

    /// Whether a rule's `for` or cooldown has ended since the last update.
    pub fn is_due(&self, now: Timestamp) -> bool {
        self.next_due.is_some_and(|due| due <= now)
    }

    /// The two clocks tick apart, so a start is converted once, and stays the same in gossip.
    fn note_starts(&mut self, now: Timestamp, clock: Option<u64>) {
        let before = std::mem::take(&mut self.started);
        let Some(unix) = clock else { return };
        for timer in self.timers.all() {
            let known = before.get(&timer.rule.name).copied().filter(|(since, _)| *since == timer.since);
            let start = known.unwrap_or((timer.since, unix.saturating_sub(now.since(timer.since).as_secs())));
            self.started.insert(timer.rule.name.clone(), start);
        }
    }

    fn next_due(&self, now: Timestamp, world: &ObservedState, rules: &RuleFacts) -> Option<Timestamp> {
        let mut waits = Vec::new();
        for timer in self.timers.all().iter().filter(|timer| timer.truth == Truth::True) {
            let (cooldown, _) = world.policy.scale.cooldown_of(&timer.rule.step);
            waits.push(timer.rule.hold.saturating_sub(now.since(timer.since)));
            waits.push(cooldown.saturating_sub(rules.settled_for(world, &timer.rule.step)));
        }
        // Without rules, the coordinator does not poll.
        if self.saw_orphan {
            for step in [Step::Add(1), Step::Remove(1)] {
                let (cooldown, _) = world.policy.scale.cooldown_of(&step);
                waits.push(cooldown.saturating_sub(rules.members_settled_for));
            }
        }
        waits.into_iter().filter(|wait| !wait.is_zero()).min().map(|wait| now.plus(wait))
    }
}
