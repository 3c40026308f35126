//! What a run has come to, and how a person reads it.

use super::World;
use super::invariant::oracle::Rule;
use super::marks::{self, Marks};
use super::run::Options;
use protocol::database::RingStatus;
use protocol::id::PilotName;
use protocol::view::Liveness;
use std::fmt::Write as _;

/// What a run came to.
#[derive(Debug, Clone)]
pub struct Outcome {
    /// The seed.
    pub seed: u64,
    /// What was broken, if anything, and how.
    pub verdict: Option<(Rule, String)>,
    /// The hash of everything that happened.
    pub hash: u64,
    /// Simulated milliseconds.
    pub simulated: u64,
    /// When the cluster came to rest after the faults, if it did.
    pub rested: Option<u64>,
    /// Members at the end.
    pub members: usize,
    /// Writes refused because a later coordinator was there before.
    pub refused: u64,
    /// The most requests that one pilot sent to the API within a minute.
    pub busiest: usize,
    /// Joins and leaves begun.
    pub changes: u64,
    /// A user had taken the quorum away and had to give it back.
    pub rescued: bool,
    /// Why it did not come to rest, where that is for a person to mend.
    pub excused: Option<String>,
    /// Rows acknowledged.
    pub rows: usize,
    /// Rare paths that were taken.
    pub marks: Marks,
    /// The last lines of the story.
    pub story: Vec<String>,
    /// How each pod stood at the end, where something was broken.
    pub stands: Vec<String>,
}

impl World {
    /// Those of the run as a whole, too.
    fn all_marks(&self) -> Marks {
        let mut all = self.marks.clone();
        let flags = [
            (marks::OUTRANKED, self.oracle.refused > 0),
            (marks::RESCUED, self.rescued),
            (marks::TO_A_PERSON, self.excused.is_some()),
            (marks::NO_QUORUM, self.rows.refused > 0),
        ];
        for (path, taken) in flags {
            if taken {
                all.mark(path);
            }
        }
        all
    }

    /// What the run has come to.
    pub fn outcome(&self, rested: Option<u64>) -> Outcome {
        Outcome {
            seed: self.options.seed,
            verdict: self.oracle.verdict.clone(),
            hash: self.story.hash(),
            simulated: self.now(),
            rested,
            members: self.cluster.record().map_or(0, |r| r.members.len()),
            refused: self.oracle.refused,
            busiest: self.oracle.bounds.busiest,
            changes: self.oracle.changes,
            rescued: self.rescued,
            excused: self.excused.clone(),
            rows: self.rows.acknowledged(),
            marks: self.all_marks(),
            story: self.story.last(400),
            stands: if self.oracle.verdict.is_some() { self.stands() } else { Vec::new() },
        }
    }

    /// How each pod stands, as its pilot tells it.
    fn stands(&self) -> Vec<String> {
        let of = |name: &PilotName| {
            let Some(agent) = self.agents.values().find(|agent| agent.place() == name) else {
                return format!("{name}: no pilot runs");
            };
            let state = agent.pilot.state(self.reads(name));
            let own = state.members.iter().find(|member| member.name == *name);
            let phase = own.and_then(|own| own.database.as_ref()).map(|database| database.phase);
            let others = state.members.iter().filter(|member| member.name != *name);
            let unheard: Vec<String> = others
                .filter(|member| member.liveness != Liveness::Live)
                .map(|member| member.name.to_string())
                .collect();
            let paused = if agent.paused { ", paused" } else { "" };
            let heard = state.members.len() - 1 - unheard.len();
            let ring = own.and_then(|own| own.report.as_ref()?.ring.as_ref()).into_iter().flat_map(|ring| ring.iter());
            let odd = ring.filter(|line| line.status != RingStatus::Normal || line.up != Some(true));
            let odd: Vec<String> =
                odd.map(|line| format!("{} {:?} {:?}", line.identity, line.status, line.up)).collect();
            let trouble = state.me.trouble.map_or_else(String::new, |why| format!("; {why}"));
            format!("{}{paused}: {phase:?}, hears {heard}, not {unheard:?}, sees {odd:?}{trouble}", agent.id)
        };
        let begun = self.pods.keys().map(of);
        let waiting = self.cluster.pods().into_iter().filter(|pod| !self.pods.contains_key(&pod.name));
        begun.chain(waiting.map(|pod| format!("{}: nothing has begun in it: {pod:?}", pod.name))).collect()
    }
}

/// A failure as a person reads it.
pub fn report(options: &Options, outcome: &Outcome, lines: usize) -> String {
    let mut text = String::new();
    if let Some((rule, why)) = &outcome.verdict {
        let _ = writeln!(text, "seed {}: {rule} is broken: {why}", outcome.seed);
    }
    let _ = writeln!(text, "members {}, faults until {} ms, schedule:", options.members, options.faults_end);
    for (at, action) in &options.schedule {
        let _ = writeln!(text, "  {at:>8} ms  {action}");
    }
    let _ = writeln!(text, "the last of the story:");
    for line in outcome.story.iter().rev().take(lines).rev() {
        let _ = writeln!(text, "  {line}");
    }
    let _ = writeln!(text, "as it stands then:");
    for line in &outcome.stands {
        let _ = writeln!(text, "  {line}");
    }
    text
}
