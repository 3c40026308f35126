//! Recent decisions and changes in the mesh, as one list with repeats folded.

use super::{phase, phase_name};
use policies::plan::{Rule, Verdict};
use protocol::database::DatabasePhase;
use protocol::health::Failover;
use protocol::time::Timestamp;
use protocol::view::Liveness;
use serde::Serialize;
use std::time::Duration;
use steps::pilot::primary::status::{FAILOVER, PrimaryStatus};
use steps::pilot::state::{DecisionsDocument, MemberState, StateDocument};

/// One line of the timeline.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Event {
    /// On the reporting pilot's clock. Pilots of the first release do not report when a summary arrived.
    pub(crate) at: Option<Timestamp>,
    /// In Unix seconds, in place of `at`, if another pilot has dated it. It may be older than this pilot's clock.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) time: Option<u64>,
    /// True if it happened at an unknown time before `at`.
    pub(crate) earlier: bool,
    /// A verdict such as `waits`, or empty for a change that the pilot observed.
    pub(crate) verdict: String,
    pub(crate) subject: String,
    pub(crate) rule: String,
    pub(crate) message: String,
    pub(crate) count: u32,
}

impl Event {
    /// A change that the pilot has observed itself.
    pub(crate) fn observed(at: Timestamp, subject: String, message: String) -> Self {
        Self { at: Some(at), subject, message, count: 1, ..Self::default() }
    }

    /// A change of the primary, without its time.
    fn of_primary(rule: &str, message: String) -> Self {
        Self { verdict: Verdict::Done.word().to_owned(), rule: rule.to_owned(), message, count: 1, ..Self::default() }
    }

    /// The message, after its subject unless it names that itself before it says "it".
    pub(crate) fn sentence(&self) -> String {
        let Self { subject, message, .. } = self;
        let mut before_pronoun = message.split(' ').take_while(|word| !matches!(*word, "it" | "its"));
        // The name of a pod already contains that of its cluster.
        let begins_with_pod = message.starts_with(&format!("{subject}-"));
        if subject.is_empty() || begins_with_pod || before_pronoun.any(|word| mentions(word, subject)) {
            message.clone()
        } else {
            format!("{subject}: {message}")
        }
    }

    /// Whether it is bookkeeping that changes nothing for the user.
    pub(crate) fn is_internal(&self) -> bool {
        // Under `StampFirst`, `done` is a change of coordinator.
        (self.rule == Rule::StampFirst.word() && self.verdict != Verdict::Done.word())
            || (self.rule == Rule::PeersDecide.word() && self.message.starts_with("annotating its PVC"))
            || self.rule == Rule::OneOldLease.word()
    }
}

/// Whether the text contains this whole name: `orders-1` is not in `orders-10`.
pub(crate) fn mentions(text: &str, name: &str) -> bool {
    text.split(|c: char| !c.is_alphanumeric() && c != '-').any(|word| word == name)
}

/// The pilot's own decisions and those that it received, newest first.
pub(crate) fn decisions(decisions: &DecisionsDocument) -> Vec<Event> {
    let event = |at, verdict: &str, subject: &str, rule: &str, message: &str| Event {
        at,
        time: None,
        earlier: false,
        verdict: verdict.to_owned(),
        // A pilot's process is named `POD/GENERATION`.
        subject: subject
            .split_once('/')
            .filter(|(_, n)| n.parse::<u64>().is_ok())
            .map_or(subject, |(pod, _)| pod)
            .into(),
        rule: rule.to_owned(),
        message: message.to_owned(),
        count: 1,
    };
    let mut events = Vec::new();
    for entry in &decisions.own {
        for reason in &entry.reasons {
            let event = event(Some(entry.at), reason.verdict.word(), &reason.subject, reason.rule.word(), &reason.fact);
            events.push(((event.at, entry.epoch, entry.number), event));
        }
    }
    for (index, brief) in decisions.heard.iter().enumerate() {
        let (subject, verdict, rule, message) = split_summary(&brief.text).unwrap_or(("", "", "", &brief.text));
        let mut event = event(decisions.heard_at.get(index).copied(), verdict, subject, rule, message);
        event.earlier = decisions.heard_late.contains(&index);
        events.push(((event.at, brief.epoch, brief.number), event));
    }
    let all_timed = decisions.heard_at.len() == decisions.heard.len();
    events.sort_by_key(|((at, epoch, number), _)| std::cmp::Reverse((at.filter(|_| all_timed), *epoch, *number)));
    events.into_iter().map(|(_, event)| event).collect()
}

/// Adds the failovers and switchovers to a list that has the newest event first. `unix` is the Unix time of `now`.
pub(crate) fn add_primary_changes(events: &mut Vec<Event>, primary: Option<&PrimaryStatus>, now: Timestamp, unix: u64) {
    let Some(primary) = primary else { return };
    let on_own_clock = |failover: &Failover| now.minus(Duration::from_secs(unix.saturating_sub(failover.time)));
    let mut insert = |at: Timestamp, event: Event| {
        let newer = events.iter().take_while(|other| other.at >= Some(at)).count();
        events.insert(newer, event);
    };
    let mut previous = primary.watching_since;
    for change in &primary.changes {
        // A pilot that was cut off has seen it late, and another may know when it happened.
        let is_same = |failover: &Failover| failover.to == change.to && Some(on_own_clock(failover)) > previous;
        if change.is_timely() || !primary.missed.iter().any(is_same) {
            let event = Event::of_primary(change.reason(), change.to_string());
            insert(change.at, Event { at: Some(change.at), earlier: !change.is_timely(), ..event });
        }
        previous = Some(change.at);
    }
    for failover in &primary.missed {
        let event = Event::of_primary(FAILOVER, failover.message.clone());
        insert(on_own_clock(failover), Event { time: Some(failover.time), ..event });
    }
}

/// Splits `SUBJECT VERDICT [RULE] MESSAGE`.
fn split_summary(text: &str) -> Option<(&str, &str, &str, &str)> {
    let (head, rest) = text.split_once(" [")?;
    let ((subject, verdict), (rule, message)) = head.rsplit_once(' ').zip(rest.split_once("] "))?;
    Some((subject, verdict, rule, message))
}

/// Counts a repeat in its newest occurrence instead of listing it, even if a few other lines alternate with it.
pub(crate) fn fold(newest_first: impl IntoIterator<Item = Event>) -> Vec<Event> {
    const LOOK_BACK: usize = 4;
    let mut folded: Vec<Event> = Vec::new();
    for event in newest_first {
        // The coordinator starts a step, and then waits for it in the same words.
        let awaits_it = |newer: &Event| {
            newer.verdict == Verdict::Wait.word()
                && (&newer.subject, &newer.rule) == (&event.subject, &event.rule)
                && event.message.starts_with(&newer.message)
        };
        if event.verdict == Verdict::Act.word()
            && let Some(back) = folded.iter().rev().take(LOOK_BACK).position(awaits_it)
        {
            folded.remove(folded.len() - 1 - back);
        }
        let is_same = |newer: &&mut Event| {
            (&newer.verdict, &newer.subject, &newer.message) == (&event.verdict, &event.subject, &event.message)
        };
        match folded.iter_mut().rev().take(LOOK_BACK).find(is_same) {
            Some(newer) => newer.count += 1,
            None => folded.push(event),
        }
    }
    folded
}

/// The changes of liveness and phase between two states of one pilot.
pub(crate) fn changes(old: &StateDocument, new: &StateDocument) -> Vec<Event> {
    let mut events = Vec::new();
    for member in &new.members {
        let Some(before) = old.members.iter().find(|before| before.name == member.name) else { continue };
        let message = match member.liveness {
            Liveness::Live if before.liveness != Liveness::Live => "its pilot became reachable".to_owned(),
            Liveness::Live if before.generation != member.generation => "its pilot restarted".to_owned(),
            Liveness::Live if phase(before) != phase(member) && !is_first_probe(before, member) => {
                format!("its database is {}", phase_name(phase(member)))
            }
            Liveness::Silent if before.liveness == Liveness::Live => "its pilot became unreachable".to_owned(),
            Liveness::Departed if before.liveness != Liveness::Departed => "its pilot shut down".to_owned(),
            Liveness::Live | Liveness::Silent | Liveness::Departed => continue,
        };
        events.push(Event::observed(new.me.now, member.name.to_string(), message));
    }
    events
}

/// A new pilot calls a running database `starting` until it has probed it.
fn is_first_probe(before: &MemberState, member: &MemberState) -> bool {
    phase(before) == DatabasePhase::Unknown && phase(member) == DatabasePhase::Starting
}
