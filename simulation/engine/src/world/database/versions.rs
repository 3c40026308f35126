//! Releases of the model database: which of them a pod's image holds, and what they make of the data.

use crate::world::fault::planted::Planted;
use crate::world::fault::schedule::Action;
use crate::world::invariant::oracle::Rule;
use crate::world::{World, marks};
use policies::reconcile::versions::VERSION_REFUSED;
use policies::world::version::VersionRules;
use protocol::database::Versions;
use protocol::id::{PilotName, Uid};
use std::collections::BTreeMap;
use steps::event::Event;

/// So many templates hold images of one release: 0 to 99 those of the first, 100 to 199 those of the next.
const OF_ONE: u32 = 100;
/// The first release.
const FIRST: u32 = 4;

/// The template that holds this release, the first of them being 0.
pub const fn holding(release: u32) -> u32 {
    release * OF_ONE
}

/// What the releases of the model say of each other.
pub(crate) const RULES: VersionRules = VersionRules { line: 2, step: 0 };

/// Which releases have written a member's data.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Written {
    /// The one that ran last.
    last: u32,
    /// The one in whose form it lies there: a release writes it anew when it serves for the first time.
    form: u32,
}

/// As the database says it.
fn said(template: u32) -> String {
    format!("{}.0.{}", FIRST + template / OF_ONE, template % OF_ONE)
}

/// The first version of this release.
pub(crate) fn first_version(release: u32) -> String {
    said(holding(release))
}

impl World {
    /// What a driver says of the versions of this pod's program and data.
    pub(crate) fn versions_of(&self, name: &PilotName, claim: &Uid) -> Versions {
        let program = self.pods.get(name).map(|pod| said(pod.template));
        let data = self.volumes.get(claim).and_then(|v| v.data.as_ref()).map(|data| data.written);
        let data = data.filter(|_| self.options.planted != Some(Planted::DataVersionUnread));
        let of = |release: Option<u32>| release.map(|release| said(holding(release)));
        Versions { program, last: of(data.map(|d| d.last)), readable_from: of(data.map(|d| d.form)) }
    }

    /// The pilot hears of them where they have changed.
    pub(crate) fn look_at_versions(&mut self, life: u64, name: &PilotName, claim: &Uid) {
        if !self.options.versions {
            return;
        }
        let found = self.versions_of(name, claim);
        let Some(agent) = self.agents.get_mut(&life) else { return };
        if agent.versions.as_ref() != Some(&found) {
            agent.versions = Some(found.clone());
            self.hear(life, Event::Versions(found));
        }
    }

    /// The release that each pod's database runs, where one runs.
    pub fn releases(&self) -> BTreeMap<String, u32> {
        let running = self.pods.iter().filter(|(name, _)| self.databases.processes.contains_key(*name));
        running.map(|(name, pod)| (name.to_string(), pod.template / OF_ONE)).collect()
    }

    /// What runs in this pod, as it answers.
    pub(crate) fn running_version(&self, name: &PilotName) -> Option<String> {
        self.pods.get(name).filter(|_| self.options.versions).map(|pod| said(pod.template))
    }

    /// S-VERSION: no process ever starts on data that it cannot read, nor skips a release.
    /// Data that a process has just made is its own from the first byte on.
    pub(crate) fn judge_version(&mut self, name: &PilotName, claim: &Uid, new: bool) {
        let Some(release) = self.pods.get(name).map(|pod| pod.template / OF_ONE) else { return };
        let behind = self.releases().into_iter().filter(|(pod, other)| *pod != name.as_str() && release > other + 1);
        let behind: Vec<String> = behind.map(|(pod, other)| format!("{pod} runs {other}")).collect();
        let Some(data) = self.volumes.get_mut(claim).and_then(|v| v.data.as_mut()) else { return };
        if new {
            data.written = Written { last: release, form: release };
            if self.options.versions && !behind.is_empty() {
                let why = format!("{name} starts release {release} as a new member, while {}", behind.join(", "));
                self.oracle.broken(Rule::Version, why);
            }
        }
        let Written { last, form } = data.written;
        data.written.last = release;
        if self.options.versions && (release < form || release > last + 1) {
            let why = format!("{name} starts release {release} on data that {last} ran on last, in the form of {form}");
            self.oracle.broken(Rule::Version, why);
        }
    }

    /// It serves, and writes its data anew in its own form.
    pub(crate) fn writes_anew(&mut self, name: &PilotName) {
        let Some((claim, release)) = self.pods.get(name).map(|pod| (pod.claim.clone(), pod.template / OF_ONE)) else {
            return;
        };
        if let Some(data) = self.volumes.get_mut(&claim).and_then(|v| v.data.as_mut()) {
            data.written.form = release;
        }
    }

    /// This pod's database keeps its data in the form of this release, whichever it runs itself.
    pub(crate) fn writes_in_form(&mut self, name: &PilotName, form: u32) {
        let Some(pod) = self.pods.get(name) else { return };
        if let Some(data) = self.volumes.get_mut(&pod.claim).and_then(|v| v.data.as_mut()) {
            data.written = Written { last: pod.template / OF_ONE, form };
        }
    }

    /// A user reads that a version is refused, and does as it is told there: those who are behind come first.
    pub(crate) fn mend_version(&mut self) {
        let refused = |record: &protocol::record::ClusterState| record.condition(VERSION_REFUSED).is_some();
        if !self.options.versions || !self.cluster.record().is_some_and(|r| refused(&r)) {
            return;
        }
        let record = self.cluster.record();
        let members = record.iter().flat_map(|record| record.members.values());
        let written: Vec<Written> =
            members.filter_map(|member| Some(self.volumes.get(&member.claim)?.data.as_ref()?.written)).collect();
        let (Some(behind), Some(ahead)) = (written.iter().map(|w| w.last).min(), written.iter().map(|w| w.form).max())
        else {
            return;
        };
        let fits = ahead.min(behind + 1)..=behind + 1;
        if !fits.contains(&(self.cluster.template() / OF_ONE)) {
            self.marks.mark(marks::VERSION_MENDED);
            self.act(&Action::Template(holding(*fits.start())));
        }
    }
}
