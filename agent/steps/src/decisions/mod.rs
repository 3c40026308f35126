//! The last decisions and their reasons, kept for people.

pub(crate) mod heard;
mod rule_actions;
pub(crate) mod waits;

use policies::plan::{Reason, Rule, Verdict};
use protocol::epoch::Epoch;
use protocol::report::Brief;
use protocol::time::Timestamp;
use rule_actions::RuleActions;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use waits::Waits;

/// One decision: what the pilot did, or why it did not act.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Entry {
    /// The decision's sequence number since the pilot started.
    pub number: u64,
    /// When the decision was first made, on the pilot's clock.
    pub at: Timestamp,
    /// The epoch in which the decision was made.
    pub epoch: Epoch,
    /// The reasons. Actions and refusals come first.
    pub reasons: Vec<Reason>,
}

impl Entry {
    /// Its first reason in one line.
    fn brief(&self) -> Option<Brief> {
        let reason = self.reasons.first()?;
        let Reason { verdict, subject, rule, fact } = reason;
        let text = format!("{subject} {} [{}] {fact}", verdict.word(), rule.word());
        // A rule's decision ends with the values that led to it.
        let kept_end = if *rule == Rule::PolicyRule { Brief::LONGEST / 2 } else { 0 };
        Some(Brief { epoch: self.epoch, number: self.number, text: shortened(text, kept_end), age: None })
    }
}

/// Fits a text into a brief, and keeps so many bytes of its end.
fn shortened(text: String, kept_end: usize) -> String {
    const ELLIPSIS: &str = "…";
    if text.len() <= Brief::LONGEST {
        return text;
    }
    let start = &text[..text.floor_char_boundary(Brief::LONGEST - ELLIPSIS.len() - kept_end)];
    let end = &text[text.ceil_char_boundary(text.len() - kept_end)..];
    format!("{start}{ELLIPSIS}{end}")
}

/// Decisions kept.
const KEPT: usize = 100;

/// The log: a decision that only repeats the one before is not entered again.
#[derive(Debug, Clone, Default)]
pub struct Log {
    next: u64,
    entries: VecDeque<Entry>,
    /// The last of them in brief. Kept, because they are told with each report.
    briefs: VecDeque<(Timestamp, Brief)>,
    /// The moment at which the ages of the briefs are taken. If it were the present, gossip would never rest.
    aged_at: Timestamp,
    last: Vec<Reason>,
    pub(crate) waits: Waits,
    pub(crate) rule_actions: RuleActions,
}

impl Log {
    /// Enters a decision, unless it repeats the last one. Returns what was entered.
    pub fn enter(&mut self, at: Timestamp, epoch: Epoch, mut reasons: Vec<Reason>) -> Option<Entry> {
        let shape = |reasons: &[Reason]| -> Vec<Reason> {
            reasons
                .iter()
                .map(|r| Reason {
                    // Progress figures change all the time and are no new decision.
                    fact: r.fact.chars().filter(|c| !c.is_ascii_digit()).collect(),
                    ..r.clone()
                })
                .collect()
        };
        reasons.sort_by_key(|r| match r.verdict {
            Verdict::Act | Verdict::Refuse => 0,
            Verdict::Done => 1,
            Verdict::Wait => 2,
        });
        self.waits.update(at, epoch, &reasons);
        self.rule_actions.update(at, &reasons);
        let now = shape(&reasons);
        if now == self.last {
            return None;
        }
        self.last = now;
        if reasons.is_empty() {
            return None;
        }
        self.next += 1;
        let entry = Entry { number: self.next, at, epoch, reasons };
        self.briefs.extend(entry.brief().map(|brief| (at, brief)));
        self.renew_ages(at);
        if self.briefs.len() > Brief::TOLD {
            self.briefs.pop_front();
        }
        self.entries.push_back(entry.clone());
        while self.entries.len() > KEPT {
            self.entries.pop_front();
        }
        Some(entry)
    }

    /// The last decisions, oldest first.
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter()
    }

    /// The last few of them in brief, oldest first.
    pub fn briefs(&self) -> Vec<Brief> {
        let aged =
            |(at, brief): &(Timestamp, Brief)| Brief { age: Some(self.aged_at.since(*at).into()), ..brief.clone() };
        self.briefs.iter().map(aged).collect()
    }

    /// Brings the ages of the briefs up to date, for a pilot that has not seen them arrive.
    pub fn renew_ages(&mut self, now: Timestamp) {
        self.aged_at = now;
    }
}
