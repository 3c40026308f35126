//! What the runtime has to say to readers: the latest of everything, and counts.

use super::counters::{Counters, Task};
use super::summary::admin::AdminView;
use super::summary::backups::ProtectionSummary;
use super::summary::protection::archive_end;
use super::summary::ring::RingOverview;
use super::summary::timeline::{self, Event};
use super::summary::writes::Writes;
use super::summary::{Level, Summary};
use super::vitals::VitalSigns;
use crate::clock::unix_now;
use crate::gossip::GossipCounters;
use crate::signs::cgroup::Usage;
use crate::signs::meter::counters;
use crate::stream::StreamCounters;
use driver_core::Figure;
use driver_core::health::signs::Sources;
use hyper::body::Bytes;
use policies::database::{DatabaseTraits, Replacement};
use policies::policy::Policy;
use policies::policy::automation::measure::Measure;
use policies::policy::automation::rule::ScaleRule;
use protocol::admin::AdminReports;
use protocol::command::CommandName;
use protocol::datacenter::RingDetails;
use protocol::health::HealthReports;
use protocol::health::bottleneck::Bottleneck;
use protocol::scaling::{Readings, RuleStatus};
use protocol::time::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Instant;
use steps::decisions::Entry;
use steps::kubernetes::call::Call;
use steps::pilot::primary::status::PrimaryStatus;
use steps::pilot::state::{DecisionsDocument, MemberState, SelfState, StateDocument};
use tokio::sync::watch;

/// How many changes of liveness and phase the status page can show.
const TRANSITIONS: usize = 300;

/// How this process fares. Peers, the Kubernetes API and the database belong into `ready` only, never into `alive`: a
/// partition must not restart anybody.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Health {
    /// This process can go on; or why it cannot and must be started anew.
    pub alive: Result<(), String>,
    /// It has begun its work.
    pub started: bool,
    /// What must hold for its member to be given traffic, by name.
    pub ready: Vec<(String, Result<(), String>)>,
}

impl Health {
    /// Before the runtime has said anything.
    fn unsaid() -> Self {
        Self {
            alive: Ok(()),
            started: false,
            ready: vec![("pilot".to_owned(), Err("the pilot is still starting".to_owned()))],
        }
    }
}

/// A state document, rendered once for however many readers, and only if there is one.
pub(super) struct Published {
    /// The document.
    pub(super) document: StateDocument,
    /// The admin reports that pilots have sent.
    pub(super) admin: AdminReports,
    ring: Option<RingOverview>,
    pub(super) writes: Writes,
    /// When it was published, in Unix seconds.
    pub(super) time: u64,
    family: Option<&'static str>,
    json: OnceLock<Result<Bytes, String>>,
}

/// How the cluster is doing, as `pilot status` says it in its first line.
#[derive(Serialize, JsonSchema)]
struct ClusterVerdict {
    /// For scripts and alerts.
    level: Level,
    /// For people. Its wording may change.
    headline: String,
}

/// The body of `/state`.
#[derive(Serialize, JsonSchema)]
pub(super) struct StateBody<'a> {
    #[serde(flatten)]
    document: &'a StateDocument,
    /// Each member's role, lag and admin work, by pod name. Absent if the database's driver sends no such report.
    #[serde(skip_serializing_if = "Option::is_none")]
    admin: Option<&'a AdminReports>,
    /// The ring's name and datacenters. Absent if the database has no datacenters, or nothing is known about them yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    ring: Option<&'a RingOverview>,
    /// The state of each reachable member's volume and commits, by pod name.
    #[serde(skip_serializing_if = "Option::is_none")]
    health: Option<&'a HealthReports>,
    /// The primary, and its recent failovers and switchovers. Absent for a database without a primary.
    #[serde(skip_serializing_if = "Option::is_none")]
    primary: Option<&'a PrimaryStatus>,
    /// The last restorable time that a primary has reported, in Unix seconds. It stays while there is no primary.
    #[serde(rename = "archiveEnd", skip_serializing_if = "Option::is_none")]
    archive_end: Option<u64>,
    /// How the cluster is doing.
    #[serde(skip_serializing_if = "Option::is_none")]
    verdict: Option<ClusterVerdict>,
    /// What is at risk, the next backup and the last drill.
    #[serde(skip_serializing_if = "Option::is_none")]
    protection: Option<ProtectionSummary>,
    /// The state of each of the policy's rules, in order of priority. Absent without rules, or without a coordinator.
    #[serde(skip_serializing_if = "Option::is_none")]
    rules: Option<&'a [RuleStatus]>,
    /// The wall-clock time at `self.now`, in Unix seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    time: Option<u64>,
    /// The database, such as `postgresql`. It is `search` for OpenSearch and Elasticsearch.
    #[serde(skip_serializing_if = "Option::is_none")]
    family: Option<&'static str>,
}

impl Published {
    /// What `/state` serves.
    pub(super) fn body(&self) -> StateBody<'_> {
        let admin = if self.admin.is_empty() { None } else { Some(&self.admin) };
        let health = if self.writes.members.is_empty() { None } else { Some(&self.writes.members) };
        let primary = self.writes.primary.as_ref();
        let Summary { level, headline, protection, .. } = Summary::of(&self.document, &self.admin_view(), None);
        StateBody {
            verdict: Some(ClusterVerdict { level, headline }),
            protection: Some(protection),
            rules: if self.writes.rules.is_empty() { None } else { Some(&self.writes.rules) },
            time: Some(self.time),
            family: self.family,
            document: &self.document,
            admin,
            ring: self.ring.as_ref(),
            health,
            primary,
            archive_end: self.writes.archive_end,
        }
    }

    /// The admin reports and the ring, prepared for display.
    pub(super) fn admin_view(&self) -> AdminView {
        AdminView::with_ring(&self.document, &self.admin, self.ring.clone()).with_writes(self.writes.clone())
    }

    /// The document as one line of JSON.
    pub(super) fn json(&self) -> Result<Bytes, String> {
        self.json
            .get_or_init(|| match serde_json::to_vec(&self.body()) {
                Ok(mut line) => {
                    line.push(b'\n');
                    Ok(Bytes::from(line))
                }
                Err(error) => Err(error.to_string()),
            })
            .clone()
    }
}

/// All that is not the state document.
struct Rest {
    decisions: Arc<DecisionsDocument>,
    health: Health,
    policy: Option<Arc<Policy>>,
    rules: Vec<ScaleRule>,
    /// Newest first.
    transitions: VecDeque<Event>,
    /// The time of the first state.
    watching_since: Option<Timestamp>,
    gossip: Option<GossipCounters>,
    streams: Option<StreamCounters>,
    figures: Vec<Figure>,
    /// Whether the database is a token ring.
    is_ring: bool,
    family: Option<&'static str>,
    tls_directories: Vec<String>,
    ring_details: Option<Arc<RingDetails>>,
    writes: Writes,
    beat: Option<Instant>,
}

struct Shared {
    /// The latest document, for whoever asks now.
    latest: Mutex<Option<Arc<Published>>>,
    /// The latest document that differs from the one before in more than clocks: what watchers are told.
    changed: watch::Sender<Option<Arc<Published>>>,
    rest: Mutex<Rest>,
    counters: Mutex<Counters>,
    vitals: Mutex<VitalSigns>,
}

/// The board: a cheap handle, filled by the runtime and read by the endpoints.
#[derive(Clone)]
pub struct Board(Arc<Shared>);

impl Default for Board {
    fn default() -> Self {
        Self::new()
    }
}

impl Board {
    /// An empty board: not started, not ready, nothing known.
    pub fn new() -> Self {
        Self(Arc::new(Shared {
            latest: Mutex::new(None),
            changed: watch::Sender::new(None),
            rest: Mutex::new(Rest {
                decisions: Arc::new(DecisionsDocument {
                    own: vec![],
                    heard: vec![],
                    heard_at: vec![],
                    heard_late: vec![],
                }),
                policy: None,
                rules: Vec::new(),
                transitions: VecDeque::new(),
                watching_since: None,
                health: Health::unsaid(),
                gossip: None,
                streams: None,
                figures: Vec::new(),
                is_ring: false,
                family: None,
                tls_directories: Vec::new(),
                ring_details: None,
                writes: Writes::default(),
                beat: None,
            }),
            counters: Mutex::new(Counters::default()),
            vitals: Mutex::new(VitalSigns::new()),
        }))
    }

    /// Says what is known now. Called again and again: a runtime that stops saying anything counts as stuck.
    pub fn set(&self, state: StateDocument, admin: AdminReports, decisions: DecisionsDocument, health: Health) {
        let mut ring = RingOverview::of(&state, &admin, self.ring_details().as_deref());
        // The reports of stopped members are empty, and readers would take them for those of a database with a primary.
        if ring.is_none() && !admin.is_empty() && self.is_ring() {
            ring = Some(RingOverview::default());
        }
        let mut writes = lock(&self.0.rest).writes.clone();
        writes.rules = self.take_rules(&state, &mut writes.members);
        let known = self.latest().and_then(|latest| latest.writes.archive_end);
        let backup = state.backups.as_ref().and_then(|backups| backups.newest);
        writes.archive_end = backup.and_then(|backup| archive_end(backup, admin.values().map(Arc::as_ref), known));
        self.vitals().mark_events(&state, &writes);
        let family = lock(&self.0.rest).family;
        let published = Arc::new(Published {
            document: state,
            admin,
            ring,
            writes,
            time: unix_now(),
            family,
            json: OnceLock::new(),
        });
        let previous = lock(&self.0.latest).replace(published.clone());
        {
            let mut rest = lock(&self.0.rest);
            if *rest.decisions != decisions {
                rest.decisions = Arc::new(decisions);
            }
            if previous.is_none() {
                let me = &published.document.me;
                rest.watching_since = Some(me.now);
                let message = "its pilot started".to_owned();
                rest.transitions.push_front(Event::observed(me.now, me.name.to_string(), message));
            }
            for event in previous.iter().flat_map(|previous| timeline::changes(&previous.document, &published.document))
            {
                rest.transitions.push_front(event);
            }
            rest.transitions.truncate(TRANSITIONS);
            rest.health = health;
            rest.beat = Some(Instant::now());
        }
        self.0.changed.send_if_modified(|shown| {
            let same = shown.as_ref().is_some_and(|shown| {
                shown.admin == published.admin
                    && shown.ring == published.ring
                    && shown.writes.differs_in_times_only(&published.writes)
                    && differ_in_clocks_only(&shown.document, &published.document)
            });
            if !same {
                *shown = Some(published);
            }
            !same
        });
    }

    /// The coordinator's report on the rules, with their texts if this pilot has the same policy.
    fn take_rules(&self, state: &StateDocument, reports: &mut HealthReports) -> Vec<RuleStatus> {
        let Some(coordinator) = state.coordinator.as_ref().map(|coordinator| &coordinator.pilot) else {
            return Vec::new();
        };
        let mut rules =
            reports.get_mut(coordinator).map(|health| std::mem::take(&mut health.rules)).unwrap_or_default();
        if !state.policy.differing.contains(coordinator) {
            let known = &lock(&self.0.rest).rules;
            for status in &mut rules {
                status.rule = known.iter().find(|rule| rule.name == status.name).map(ScaleRule::to_string);
            }
        }
        rules
    }

    /// Whether a rule reads the CPU as a share of its request.
    pub(crate) fn rules_read_cpu(&self) -> bool {
        lock(&self.0.rest).rules.iter().any(|rule| rule.measures().contains(&Measure::CpuPercent))
    }

    /// Sets what the probes answer, without a state.
    pub(crate) fn set_health(&self, health: Health) {
        lock(&self.0.rest).health = health;
    }

    /// Sets the health of this member and its reachable peers. It is published with the next state.
    pub(crate) fn set_member_health(&self, reports: HealthReports) {
        lock(&self.0.rest).writes.members = reports;
    }

    /// Sets what the pilot has seen of the primary role. It is published with the next state.
    pub(crate) fn set_primary(&self, status: Option<PrimaryStatus>) {
        lock(&self.0.rest).writes.primary = status;
    }

    /// Sets the policy that the status page shows.
    pub fn set_policy(&self, policy: &Policy) {
        let mut rest = lock(&self.0.rest);
        rest.policy = Some(Arc::new(policy.without_queries()));
        rest.rules = policy.all_rules().to_vec();
    }

    pub(super) fn policy(&self) -> Option<Arc<Policy>> {
        lock(&self.0.rest).policy.clone()
    }

    pub(super) fn transitions(&self) -> VecDeque<Event> {
        lock(&self.0.rest).transitions.clone()
    }

    /// Since when this pilot has seen events itself.
    pub(super) fn watching_since(&self) -> Option<Timestamp> {
        lock(&self.0.rest).watching_since
    }

    /// Says what the gossip layer counted.
    pub fn set_gossip(&self, counters: GossipCounters) {
        lock(&self.0.rest).gossip = Some(counters);
    }

    /// Says what the streams counted.
    pub fn set_streams(&self, counters: StreamCounters) {
        lock(&self.0.rest).streams = Some(counters);
    }

    /// Says what the own database counted.
    pub fn set_figures(&self, figures: Vec<Figure>) {
        let has_counted = !counters(&lock(&self.0.rest).figures).eq(counters(&figures));
        lock(&self.0.rest).figures = figures;
        if has_counted {
            self.vitals().counters_changed();
        }
    }

    /// Adds a sample to the vital signs, and returns the member's bottlenecks and facts.
    pub(crate) fn sample_signs(
        &self,
        sources: Sources,
        traits: &DatabaseTraits,
        usage: &Usage,
    ) -> (Vec<Bottleneck>, Readings) {
        let Some(latest) = self.latest() else { return Default::default() };
        let state = &latest.document;
        let figures = self.figures();
        let mut vitals = self.vitals();
        let bottlenecks = vitals.sample(state, &figures, sources, usage);
        (bottlenecks, vitals.record_facts(state, latest.admin.get(&state.me.name).map(Arc::as_ref), traits))
    }

    pub(super) fn vitals(&self) -> MutexGuard<'_, VitalSigns> {
        lock(&self.0.vitals)
    }

    pub(crate) fn figures(&self) -> Vec<Figure> {
        lock(&self.0.rest).figures.clone()
    }

    /// Sets the kind of database that the pilot runs.
    pub(crate) fn set_traits(&self, traits: &DatabaseTraits) {
        let mut rest = lock(&self.0.rest);
        rest.is_ring = traits.replacement == Replacement::TakeOver && !traits.has_primary;
        rest.family = Some(traits.name);
    }

    /// Sets where the client certificate and the internode certificate are mounted.
    pub(crate) fn set_tls_directories(&self, directories: [String; 2]) {
        lock(&self.0.rest).tls_directories = directories.into();
    }

    pub(super) fn tls_directories(&self) -> Vec<String> {
        lock(&self.0.rest).tls_directories.clone()
    }

    pub(super) fn is_ring(&self) -> bool {
        lock(&self.0.rest).is_ring
    }

    /// Sets what `/ring` serves.
    pub(crate) fn set_ring_details(&self, details: Option<RingDetails>) {
        lock(&self.0.rest).ring_details = details.map(Arc::new);
    }

    pub(super) fn ring_details(&self) -> Option<Arc<RingDetails>> {
        lock(&self.0.rest).ring_details.clone()
    }

    /// Counts a call to the Kubernetes API that came to an end.
    pub fn count_call(&self, call: &Call, answered: bool) {
        lock(&self.0.counters).call(call, answered);
    }

    /// Counts a decision that was entered in the log, by each of its reasons.
    pub fn count_decision(&self, entry: &Entry) {
        lock(&self.0.counters).decision(entry);
    }

    /// Counts a command that this pilot sent as coordinator.
    pub fn count_command_given(&self, command: CommandName) {
        lock(&self.0.counters).given(command);
    }

    /// Counts a command that this pilot received, and whether it accepted it.
    pub fn count_command_taken(&self, command: CommandName, accepted: bool) {
        lock(&self.0.counters).taken(command, accepted);
    }

    /// Counts a task of this process that ended unasked and was started again.
    pub fn count_restart(&self, task: Task) {
        lock(&self.0.counters).restart(task);
    }

    /// The latest state that was said; none before the first.
    pub fn state(&self) -> Option<StateDocument> {
        self.latest().map(|published| published.document.clone())
    }

    pub(super) fn latest(&self) -> Option<Arc<Published>> {
        lock(&self.0.latest).clone()
    }

    pub(super) fn changes(&self) -> watch::Receiver<Option<Arc<Published>>> {
        self.0.changed.subscribe()
    }

    pub(super) fn decisions(&self) -> Arc<DecisionsDocument> {
        lock(&self.0.rest).decisions.clone()
    }

    pub(super) fn health(&self) -> Health {
        lock(&self.0.rest).health.clone()
    }

    pub(super) fn gossip(&self) -> Option<GossipCounters> {
        lock(&self.0.rest).gossip
    }

    pub(super) fn streams(&self) -> Option<StreamCounters> {
        lock(&self.0.rest).streams
    }

    /// When the runtime spoke last.
    pub(super) fn beat(&self) -> Option<Instant> {
        lock(&self.0.rest).beat
    }

    pub(super) fn counters(&self) -> Counters {
        lock(&self.0.counters).clone()
    }
}

/// What is behind these locks is whole at every moment, so a panic elsewhere does not spoil it.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Whether two documents tell the same but for figures that change with every look at a clock.
fn differ_in_clocks_only(a: &StateDocument, b: &StateDocument) -> bool {
    let StateDocument {
        version,
        me,
        coordinator,
        members,
        operation,
        jobs,
        backups,
        maintenance,
        policy,
        roster,
        cluster,
        gossip,
    } = a;
    let still = |me: &SelfState| SelfState { now: Timestamp::default(), ..me.clone() };
    *version == b.version
        && still(me) == still(&b.me)
        && *coordinator == b.coordinator
        && members.len() == b.members.len()
        && members.iter().zip(&b.members).all(|(a, b)| {
            let MemberState { name, generation, liveness, phi: _, timeout: _, database, report } = a;
            *name == b.name
                && *generation == b.generation
                && *liveness == b.liveness
                && *database == b.database
                && *report == b.report
        })
        && *operation == b.operation
        && *jobs == b.jobs
        && *backups == b.backups
        && *maintenance == b.maintenance
        && *policy == b.policy
        && *roster == b.roster
        && *cluster == b.cluster
        && *gossip == b.gossip
}
