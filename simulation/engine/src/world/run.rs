//! One run from its options to its outcome, and a failing one made small.

use super::database::{Kind, Model};
use super::fault::planted::Planted;
use super::fault::schedule::{Action, FAMILIES, Schedule, Whom, draw, draw_rarer, draw_schemas};
use super::invariant::oracle::Rule;
use super::outcome::Outcome;
use super::pods::Pod;
use super::racks::OnMachine;
use super::racks::Sizes;
use super::{World, cluster};
use policies::job::cleanup;
use policies::plan::record::SIZE_REFUSED;
use policies::policy::Limits;
use policies::policy::Policy;
use policies::world::Kept;
use protocol::id::PilotName;
use protocol::job::JobKind;
use std::collections::BTreeSet;
use std::time::Duration;
use steps::rules::Rules;

/// What a run is made of.
#[derive(Debug, Clone)]
pub struct Options {
    /// From which everything is drawn.
    pub seed: u64,
    /// Pods at first.
    pub members: u32,
    /// What goes wrong, and when.
    pub schedule: Schedule,
    /// When the faults end.
    pub faults_end: u64,
    /// How long after it everything must have come to rest.
    pub patience: u64,
    /// A bug put in on purpose.
    pub planted: Option<Planted>,
    /// Tell the story as it happens.
    pub aloud: bool,
    /// The part of the policy that pilots act by.
    pub rules: Rules,
    /// The grace period of pods, in seconds.
    pub grace: u64,
    /// Slowest and fastest clock, in millionths of true time.
    pub rates: (u64, u64),
    /// Rounds of gossip lost, in a thousand.
    pub loss: u64,
    /// Datagrams of gossip that arrive once more, some seconds late, in a thousand.
    pub duplicates: u64,
    /// So many racks the pods are in, one after the other.
    pub racks: u32,
    /// Its document names racks, each with a set of its own: the first, and at the beginning these, by their numbers from 1.
    pub further_racks: Option<Vec<usize>>,
    /// Its resource lists pools with roles, at first of these sizes.
    pub pools: Option<Sizes>,
    /// The longest way of a message, in milliseconds.
    pub latency: u64,
    /// For how many seconds the database keeps tombstones, where that matters.
    pub tombstones: Option<u64>,
    /// A user's disruption budget: so many pods may be unavailable.
    pub budget: Option<u32>,
    /// When the faults end, all but a random core stays broken for a while.
    pub core: bool,
    /// The cluster is there already, all of it powered off: its pods, claims, record and data.
    pub prepared: bool,
    /// The cluster is there already, and has no pilots: they get into its pods when its user changes the template.
    pub adopts: bool,
    /// A person looks now and then, and approves what the record asks for. Not on a model that replaces no lost member.
    pub approves: bool,
    /// Pilots may read on which node a volume is, and whether that is out of service; a person marks nodes instead of approving.
    pub nodes: bool,
    /// The database of its members.
    pub database: Kind,
    /// It has a document in the API: its user sets sizes there, and somebody else at the set.
    pub document: Option<Kept>,
    /// Its templates hold images of several versions, and pilots know what these say of each other.
    pub versions: bool,
    /// Its database has full repairs, SSTable upgrades and, from its second release on, storage modes.
    pub maintained: bool,
}

impl Options {
    /// Caps the sizes that the schedule asks for. The pilots refuse more than a database allows, which would count as a stall.
    pub(crate) fn limit_scaling(&mut self, max_members: usize) {
        let limit = u32::try_from(max_members).unwrap_or(u32::MAX);
        for (_, action) in &mut self.schedule {
            if let Action::Scale(size) | Action::Declare(Some(size)) = action {
                *size = limit.min(*size);
            }
        }
    }

    /// A calm run: nothing goes wrong.
    pub fn calm(seed: u64, members: u32) -> Self {
        Self {
            seed,
            members,
            schedule: Vec::new(),
            faults_end: 0,
            patience: 600_000,
            planted: None,
            aloud: false,
            rules: Rules {
                lease: Duration::from_secs(10),
                renew_every: Duration::from_secs(2),
                margin: Duration::from_secs(1),
                step: Duration::from_secs(1),
                // As with `scale.bounds.min: 1`: the simulated user scales to any size.
                limits: Limits { keeps_three: false, ..Limits::from(&Policy::default()) },
                hash: "model".to_owned(),
                policy: Default::default(),
            },
            grace: 120,
            rates: (980_000, 1_020_000),
            loss: 0,
            duplicates: 0,
            racks: 1,
            further_racks: None,
            pools: None,
            latency: 20,
            tombstones: None,
            budget: None,
            core: false,
            prepared: false,
            adopts: false,
            approves: false,
            nodes: false,
            database: Kind::default(),
            versions: false,
            maintained: false,
            document: None,
        }
    }

    /// A cluster of so many members that has been founded long ago and comes back after its power was cut.
    pub fn large(seed: u64, members: u32) -> Self {
        Self { prepared: true, patience: 1_800_000, ..Self::calm(seed, members) }
    }

    /// A cluster that ran without pilots and gets them after half a minute. In some runs its user takes them out again, at
    /// whatever moment, and brings them back.
    pub fn adopted(seed: u64) -> Self {
        let families = [
            "kill", "pause", "cut", "outage", "fates", "held", "lease", "wall", "delete", "database", "memory", "deaf",
            "clog", "reply", "hang", "stale", "store", "refuse", "node",
        ];
        let mut chance = super::chance::Chance::of(seed, "adopted");
        let mut options = Self { adopts: true, ..Self::swarm_of(seed, &families) };
        let kept = chance.between(0, 500);
        options.schedule.retain(|_| chance.happens(kept));
        options.schedule.push((30_000, Action::Pilots(true)));
        if chance.happens(300) {
            let (out, back) = (chance.between(35_000, 300_000), chance.between(5_000, 200_000));
            options.schedule.extend([(out, Action::Pilots(false)), (out + back, Action::Pilots(true))]);
            options.faults_end = options.faults_end.max(out + back);
        }
        options.schedule.sort_by_key(|(at, _)| *at);
        options
    }

    /// The same while things go wrong: a few at a time, as in clusters of that size.
    pub fn large_under_faults(seed: u64, members: u32, end: u64) -> Self {
        let families = ["kill", "pause", "cut", "fates", "held", "delete", "database", "memory"];
        let schedule = draw(seed, members, end, &families);
        Self { schedule, faults_end: end, ..Self::large(seed, members) }
    }

    /// The same, and its user wants one member more, and then another template, which all of them follow one after the other.
    pub fn large_that_changes(seed: u64, members: u32) -> Self {
        let mut options = Self::large_under_faults(seed, members, 120_000);
        options.schedule.extend([(60_000, Action::Scale(members + 1)), (110_000, Action::Template(1))]);
        options.schedule.sort_by_key(|(at, _)| *at);
        options.rules.limits.max = options.rules.limits.max.max(members + 1);
        options
    }

    /// A run of the swarm: everything is drawn from the seed.
    pub fn swarm(seed: u64) -> Self {
        Self::swarm_of(seed, &FAMILIES)
    }

    /// A run of the swarm whose faults go on for so long, in milliseconds.
    pub fn long(seed: u64, faults_end: u64) -> Self {
        let options = Self::swarm(seed);
        Self { schedule: draw(seed, options.members, faults_end, &FAMILIES), faults_end, ..options }
    }

    /// A run on a cluster that has been there for long, its power just back, and of which fewer members are wanted soon: faults
    /// are rarer than in a storm in which hardly anybody ever gets to leave, or is restarted.
    pub fn standing(seed: u64) -> Self {
        let mut chance = super::chance::Chance::of(seed, "standing");
        let mut options = Self { prepared: true, ..Self::either(seed) };
        let changes = |action: &Action| matches!(action, Action::Scale(_) | Action::Template(_));
        let kept = chance.between(100, 500);
        options.schedule.retain(|(_, action)| changes(action) || chance.happens(kept));
        let fewer = u32::try_from(chance.between(2, u64::from(options.members))).unwrap_or(3);
        options.schedule.push((chance.between(20_000, 120_000), Action::Scale(fewer)));
        options.schedule.sort_by_key(|(at, _)| *at);
        options
    }

    /// The same, and a member loses its disk instead of fewer being wanted, in three of ten others too, some with their claims; a
    /// person approves that they are replaced.
    pub fn losing(seed: u64) -> Self {
        let mut chance = super::chance::Chance::of(seed, "losing");
        let mut options = Self { approves: true, database: Kind::default(), ..Self::standing(seed) };
        let of_ring = |action: &Action| !matches!(action, Action::CutMemberCall(_));
        options.schedule.retain(|(_, action)| of_ring(action) && chance.happens(700));
        let whose = u32::try_from(chance.below(u64::from(options.members))).unwrap_or(0);
        let at = chance.between(20_000, 120_000);
        options.schedule.push((at, Action::LoseVolume(whose)));
        let mut several = super::chance::Chance::of(seed, "several disks");
        if several.happens(300) {
            for _ in 0..several.between(1, 2) {
                let other = u32::try_from(several.below(u64::from(options.members))).unwrap_or(0);
                let lost = if several.happens(500) { Action::LoseVolume(other) } else { Action::LoseClaim(other) };
                options.schedule.push((several.between(at, options.faults_end.max(at)), lost));
            }
        }
        options.schedule.sort_by_key(|(at, _)| *at);
        options
    }

    /// A run on a cluster that has been there for long, whose user sets newer versions of the database, one that skips some, and
    /// older ones again.
    pub fn upgraded(seed: u64) -> Self {
        let mut chance = super::chance::Chance::of(seed, "upgraded");
        let mut options = Self { versions: true, database: Kind::default(), core: false, ..Self::standing(seed) };
        options.schedule.retain(|(_, action)| !matches!(action, Action::CutMemberCall(_)));
        let mut at = chance.between(20_000, 120_000);
        while at < options.faults_end {
            let release = u32::try_from(chance.below(4)).unwrap_or(1);
            options.schedule.push((at, Action::Template(super::database::versions::holding(release))));
            at += chance.between(10_000, 200_000);
        }
        options.schedule.sort_by_key(|(at, _)| *at);
        options
    }

    /// A run on a cluster that has been there for long, in which a member is away for about as long as tombstones are kept, and little else
    /// goes wrong.
    pub fn away(seed: u64) -> Self {
        let mut chance = super::chance::Chance::of(seed, "away");
        let members = u32::try_from(chance.between(3, 5)).unwrap_or(3);
        let kept = 1_000;
        let mut options = Self { tombstones: Some(kept), approves: true, ..Self::large(seed, members) };
        let whose = u32::try_from(chance.below(u64::from(members))).unwrap_or(0);
        let (at, length) = (60_000, chance.between(600_000, 1_500_000));
        options.schedule = vec![(at, Action::LoseNode(whose, length))];
        let families = ["kill", "pause", "cut", "fates", "delete", "database", "memory", "scale", "template"];
        let kept = chance.between(0, 300);
        let others = draw(seed, members, at + length, &families).into_iter().filter(|_| chance.happens(kept));
        options.schedule.extend(others);
        options.schedule.sort_by_key(|(at, _)| *at);
        options.faults_end = at + length;
        options
    }

    /// What `simulate` runs of a seed: one in ten [`Self::racked`], else [`Self::in_one_set`].
    pub fn of_seed(seed: u64) -> Self {
        let racked = super::chance::Chance::of(seed, "a set for each rack or not").happens(100);
        if racked { Self::racked(seed) } else { Self::in_one_set(seed) }
    }

    /// As [`Self::drawn`], three in ten with the rarer faults, too, and three in ten with pilots that may read
    /// what belongs to no namespace.
    pub fn in_one_set(seed: u64) -> Self {
        let options = Self::drawn(seed);
        let rarer = super::chance::Chance::of(seed, "rarer faults or not").happens(300);
        let nodes = super::chance::Chance::of(seed, "nodes are read or not").happens(300);
        let options = Self { nodes, ..options };
        if rarer { options.with_rarer_faults() } else { options }
    }

    /// The same, and its user sets a template with which databases crash, or hang, and mends that now and then. (Where versions of the
    /// database follow each other, another template is another version.)
    #[must_use]
    pub fn with_broken_settings(mut self) -> Self {
        if self.versions {
            return self;
        }
        let mut chance = super::chance::Chance::of(self.seed, "broken settings");
        let end = self.faults_end.max(20_001);
        for _ in 0..chance.between(1, 3) {
            let at = chance.between(5_000, end);
            let template = chance.pick(&[cluster::CRASHES, cluster::HANGS]).copied().unwrap_or(cluster::HANGS);
            self.schedule.push((at, Action::Template(template)));
            if chance.happens(500) {
                let mended = u32::try_from(chance.below(3)).unwrap_or(0);
                let later = at + chance.between(10_000, 200_000);
                self.schedule.extend((later < end).then_some((later, Action::Template(mended))));
            }
        }
        self.schedule.sort_by_key(|(at, _)| *at);
        self
    }

    /// The same, and its user sets other images for the pilots, some of which cannot be had.
    #[must_use]
    pub fn with_other_pilots(mut self) -> Self {
        let mut chance = super::chance::Chance::of(self.seed, "other pilots");
        for _ in 0..chance.between(1, 4) {
            let at = chance.between(20_000, self.faults_end.max(20_001));
            let version = chance.pick(&[0, 1, 2, cluster::NO_IMAGE]).copied().unwrap_or(1);
            self.schedule.push((at, Action::PilotImage(version)));
        }
        self.schedule.sort_by_key(|(at, _)| *at);
        self
    }

    /// The same with a few faults that are rarer than the others, and in some of them three racks and datagrams that arrive twice.
    #[must_use]
    pub fn with_rarer_faults(mut self) -> Self {
        self.schedule.extend(draw_rarer(self.seed, self.members, self.faults_end));
        let mut schemas = super::chance::Chance::of(self.seed, "schemas or not");
        if Model::from(self.database).0.features().has_schemas && schemas.happens(300) {
            self.schedule.extend(draw_schemas(self.seed, self.members, self.faults_end));
        }
        self.schedule.sort_by_key(|(at, _)| *at);
        let mut chance = super::chance::Chance::of(self.seed, "racks and duplicates");
        self.racks = if chance.happens(500) { 3 } else { 1 };
        self.duplicates = if chance.happens(500) { chance.between(10, 200) } else { 0 };
        self
    }

    pub(super) fn drawn_on_others(seed: u64) -> Self {
        let options = match super::chance::Chance::of(seed, "founded or not").below(1_000) {
            0..300 => Self::standing(seed),
            300..400 => return Self::losing(seed),
            _ if super::chance::Chance::of(seed, "upgraded or not").happens(100) => Self::upgraded(seed),
            _ => Self::either(seed),
        };
        Self { approves: super::chance::Chance::of(seed, "approves").happens(500), ..options }
    }

    /// The same with these families of faults only: what is drawn of each does not depend on the others.
    pub fn swarm_of(seed: u64, families: &[&str]) -> Self {
        let mut chance = super::chance::Chance::of(seed, "swarm");
        let mut members = u32::try_from(chance.between(3, 6)).unwrap_or(3);
        let mut larger = super::chance::Chance::of(seed, "larger");
        let whole = families.len() == FAMILIES.len();
        if whole && larger.happens(250) {
            members = u32::try_from(larger.between(7, 9)).unwrap_or(7);
        }
        let faults_end = chance.between(120, 420) * 1000;
        let mut options = Self::calm(seed, members);
        options.faults_end = faults_end;
        options.schedule = draw(seed, members, faults_end, families);
        options.patience = 900_000;
        options.loss = if chance.happens(500) { 0 } else { chance.between(1, 200) };
        options.latency = chance.between(2, 200);
        options.grace = *chance.pick(&[20, 60, 120, 600]).unwrap_or(&120);
        options.budget = chance.happens(500).then_some(1);
        options.core = whole && Self::drawn_core(seed);
        options
    }

    /// A run in which a template is changed, and some write of the roll comes late.
    pub fn rolled(seed: u64) -> Self {
        let mut chance = super::chance::Chance::of(seed, "rolled");
        let mut options = Self::calm(seed, 3);
        let at = 300_000 + chance.between(0, 20_000);
        options.schedule = vec![
            (300_000, Action::Template(1)),
            (at, Action::HoldWrite(Whom::Coordinator, chance.between(30_000, 120_000))),
            (at + chance.between(1_000, 20_000), Action::KillAgent(Whom::Coordinator)),
        ];
        options.faults_end = at + 130_000;
        options
    }

    /// A run in which a member is added, leaves, and is wanted once more, while a little goes wrong.
    pub fn grown_again(seed: u64) -> Self {
        let mut chance = super::chance::Chance::of(seed, "grown again");
        let mut options = Self::calm(seed, 3);
        options.schedule = vec![
            (300_000, Action::Scale(4)),
            (450_000, Action::Scale(3)),
            (650_000 + chance.between(0, 20_000), Action::Scale(4)),
            (660_000 + chance.between(0, 20_000), Action::KillAgent(Whom::Coordinator)),
        ];
        options.faults_end = 700_000;
        options
    }

    /// A run in which a coordinator that is cut off believes in its Lease while another has been promised a higher
    /// epoch; one who promised forgets it, and hears of both only the older one. Who that is is drawn: in most seeds
    /// nobody that matters.
    pub fn forgotten(seed: u64) -> Self {
        let mut chance = super::chance::Chance::of(seed, "forgotten");
        let mut options = Self::calm(seed, 5);
        options.rules.lease = Duration::from_secs(30);
        let old = u32::try_from(chance.below(5)).unwrap_or(0);
        let forgets = (old + u32::try_from(chance.between(1, 4)).unwrap_or(1)) % 5;
        let forget = if chance.happens(500) { Action::LoseMemory(forgets) } else { Action::RollBackMemory(forgets) };
        let at = 300_000;
        options.schedule = vec![
            (at, Action::CutApi(Whom::Ordinal(old), 60_000)),
            (at, Action::Cut(vec![old], 14_000)),
            (at + 10_000, forget),
            (at + 14_000, Action::Cut(vec![old, forgets], 30_000)),
        ];
        options.faults_end = at + 60_000;
        options
    }

    /// All clocks run well enough for the margins of the policy.
    pub(crate) fn honest_clocks(&self) -> bool {
        self.rates.0 >= 950_000 && self.rates.1 <= 1_050_000
    }
}

/// Within so long a coordinator raises a size that takes the majority away, also where the API refuses that for a while.
const COULD_HAVE: u64 = 30_000;
/// So long the cluster must stay at rest.
const STAYS: u64 = 20_000;

impl World {
    /// What keeps the cluster from rest, if anything.
    pub fn unrest(&self) -> Option<(Rule, String)> {
        if let Err(why) = self.sole_coordinator() {
            return Some(why);
        }
        let rest = |why: String| Some((Rule::Rest, why));
        if self.now() < self.last_write_arrives {
            return rest("a write is still on its way to the API".to_owned());
        }
        let (Some(replicas), Some(sizes)) = (self.cluster.replicas(), self.cluster.sizes()) else {
            return rest("there is no set".to_owned());
        };
        let Some(record) = self.cluster.record() else {
            return rest("the cluster is not founded".to_owned());
        };
        if let Some(intent) = &record.intent {
            return rest(format!("{} is under way", intent.operation));
        }
        if let Some(wanted) = self.cluster.wanted().filter(|wanted| *wanted != replicas) {
            return rest(format!("{wanted} members are wanted, and the set still has {replicas}"));
        }
        let asked = self.cluster.document_size().filter(|_| self.options.document.is_some());
        if let Some(asked) = asked.filter(|asked| !self.cluster.is_shared_out(*asked))
            && record.condition(SIZE_REFUSED).is_none()
        {
            return rest(format!("the document asks for {asked} members, and the sets have {sizes:?}"));
        }
        if let Some(listed) = self.cluster.pool_sizes().filter(|listed| *listed != sizes)
            && record.condition(SIZE_REFUSED).is_none()
        {
            return rest(format!("the pools should have {listed:?}, and the sets have {sizes:?}"));
        }
        if let Some(what) = self.cluster.drifted() {
            return rest(format!("{what} has drifted"));
        }
        let wanted: BTreeSet<String> =
            sizes.machines().filter_map(cluster::pod_name).map(|name| name.to_string()).collect();
        let members: BTreeSet<String> = record.members.keys().map(ToString::to_string).collect();
        if members != wanted {
            return rest(format!("members are {members:?}, wanted are {wanted:?}"));
        }
        let roster: BTreeSet<String> = record.roster.iter().map(|v| v.name.to_string()).collect();
        if roster != wanted {
            return rest(format!("the roster is {roster:?}, wanted are {wanted:?}"));
        }
        for (name, member) in &record.members {
            let serves = self
                .databases
                .processes
                .get(name)
                .is_some_and(|p| p.stage == super::database::Stage::Serving && p.identity == member.identity);
            if !serves {
                return rest(format!("{name} does not serve as {}", member.identity));
            }
            if self.cluster.claim(name).as_ref() != Some(&member.claim) {
                return rest(format!("{name} serves on another claim than is recorded"));
            }
        }
        if self.databases.serving() != members.len() {
            return rest(format!("{} databases serve, {} are members", self.databases.serving(), members.len()));
        }
        if self.cluster.pods().iter().any(|p| p.ending.is_some()) {
            return rest("a pod is ending".to_owned());
        }
        if self.job_kinds().contains(&JobKind::Cleanup)
            && let Some(name) = cleanup::outstanding(&record).next()
        {
            return rest(format!("{name} has not been cleaned up"));
        }
        if let Some(found) = self.model.unrest(self, &record) {
            return Some(found);
        }
        let pilot = self.cluster.pilot();
        // Where somebody took the annotations away it is not known any more who was given another image; who runs in a pod of the present
        // template keeps it then, or gets it as well in its turn.
        let stripped = self.options.schedule.iter().any(|(_, action)| *action == Action::Strip) && !self.pilots_roll();
        let keeps =
            |name: &PilotName, pod: &Pod| stripped && pod.agent.is_some() && self.cluster.is_of_present_template(name);
        let behind =
            |(name, pod): &(&PilotName, &Pod)| pilot.is_some_and(|wanted| pod.pilot != wanted) && !keeps(name, pod);
        if let Some((name, pod)) = self.pods.iter().find(behind) {
            return rest(format!("the pilot of {name} is {}, {pilot:?} is wanted", pod.pilot));
        }
        if let Some(name) = self.cluster.outdated() {
            return rest(format!("the pod of {name} is of an older template"));
        }
        None
    }

    /// Lets the time go on until the cluster has been at rest for a while; false when it does not come to rest in time.
    pub fn settle(&mut self, within: u64) -> bool {
        let end = self.now() + within;
        let mut calm_since = None;
        let mut last = None;
        while self.oracle.verdict.is_none() {
            match self.unrest() {
                None => {
                    let since = *calm_since.get_or_insert(self.now());
                    if self.now() >= since + STAYS {
                        self.model.judge_writes(self);
                        self.judge_told();
                        return self.oracle.verdict.is_none();
                    }
                }
                Some(why) => {
                    calm_since = None;
                    last = Some(why);
                }
            }
            self.answer_lost_quorum();
            self.mend_version();
            if self.now() >= end {
                if let Some(why) = self.left_in_the_end() {
                    self.tell(format!("left to a person: {why}"));
                    self.excused = Some(why);
                    return false;
                }
                let (rule, why) = last.unwrap_or((Rule::Rest, "it rests now and then".to_owned()));
                self.oracle.broken(rule, format!("after {within} ms without faults: {why}"));
                return false;
            }
            let next = self.now() + 1_000;
            self.run_until(next);
        }
        false
    }

    /// A user who makes the set so small, while nobody can decide, that fewer than a majority of the roster have pods,
    /// has taken the quorum away. That is never healed automatically; here the user notices and raises the size again.
    pub fn answer_lost_quorum(&mut self) {
        self.delete_pods_where_no_pilot_runs();
        let (Some(sizes), Some(record)) = (self.cluster.sizes(), self.cluster.record()) else { return };
        // As long as their pods have not ended the pilots may raise it themselves.
        let pods: BTreeSet<u32> = self.cluster.pods().iter().filter_map(|pod| pod.name.machine()).collect();
        let is_there = |machine: &u32| sizes.include(*machine) || pods.contains(machine);
        let have = self.able_voters(&record).filter(is_there).count();
        let enough = Sizes::including(record.roster.iter().map(|voter| &voter.name));
        let needed = enough.sum();
        if have * 2 <= record.roster.len() && !enough.machines().all(|machine| sizes.include(machine)) {
            self.rescued = true;
            let led = self.led_to_minority();
            self.tell(format!("a user raises the size to {needed}: too few pilots are left to decide anything"));
            if led > COULD_HAVE {
                let why = format!("somebody coordinated for {led} ms and let the size take the majority's pods");
                self.oracle.broken(Rule::Coordinator, why);
                return;
            }
            if self.options.further_racks.is_some() {
                return self.cluster.scale_racks(self.now, enough);
            }
            self.act(&super::fault::schedule::Action::Scale(needed));
            if self.options.document.is_some() {
                // Nobody can follow the document either.
                self.cluster.scale(self.now, needed);
            }
        }
    }

    /// Where every pod was made from a template whose image cannot be had no pilot runs that could make them anew: the user
    /// who has mended the template deletes them.
    fn delete_pods_where_no_pilot_runs(&mut self) {
        if !self.agents.is_empty() {
            return;
        }
        let stuck = self.cluster.pods();
        if stuck.iter().any(|pod| pod.pulled || pod.ending.is_some()) {
            return;
        }
        for ordinal in stuck.iter().filter_map(|pod| pod.name.machine()) {
            self.rescued = true;
            self.act(&super::fault::schedule::Action::DeletePod(ordinal));
        }
    }
}

/// Runs the faults, heals everything, and waits for rest.
pub fn run(options: Options) -> Outcome {
    let model = Model::from(options.database);
    run_on(options, model)
}

/// [`run`] on any registered model.
pub fn run_on(options: Options, model: Model) -> Outcome {
    let (faults_end, patience) = (options.faults_end, options.patience);
    let mut world = World::with_model(options, model);
    world.run_until(faults_end);
    let mut rested = None;
    if world.oracle.verdict.is_none() && world.options.core {
        world.judge_core();
    }
    if world.oracle.verdict.is_none() {
        world.heal();
        world.answer_lost_quorum();
        // Members join one after the other, and a roll takes each in turn.
        let members = world.cluster.record().and_then(|record| u32::try_from(record.members.len()).ok());
        let each = members.max(world.cluster.replicas()).unwrap_or(0);
        // With racks as many may join as leave.
        let each = if world.options.further_racks.is_some() { each * 3 } else { each };
        if world.settle(patience + world.unnoticed() + 60_000 * u64::from(each)) {
            rested = Some(world.now().saturating_sub(faults_end + STAYS));
            world.judge_rest();
        }
    }
    world.outcome(rested)
}

/// The same failure with as few actions as leaving out single ones can find, within so many tries.
pub fn minimise(options: &Options, tries: usize) -> (Options, Outcome) {
    minimise_on(options, tries, options.database.into())
}

/// [`minimise`] on any registered model.
pub fn minimise_on(options: &Options, tries: usize, model: Model) -> (Options, Outcome) {
    let mut best = options.clone();
    let mut outcome = run_on(best.clone(), model);
    let Some((rule, _)) = outcome.verdict.clone() else {
        return (best, outcome);
    };
    let mut left = tries;
    let mut size = best.schedule.len().div_ceil(2);
    while size > 0 && left > 0 {
        let mut from = 0;
        while from < best.schedule.len() && left > 0 {
            let mut smaller = best.clone();
            let to = (from + size).min(smaller.schedule.len());
            smaller.schedule.drain(from..to);
            left -= 1;
            let again = run_on(smaller.clone(), model);
            if again.verdict.as_ref().is_some_and(|(r, _)| *r == rule) {
                best = smaller;
                outcome = again;
            } else {
                from += size;
            }
        }
        size = if size == 1 { 0 } else { size.div_ceil(2) };
    }
    (best, outcome)
}
