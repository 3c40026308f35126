//! The step machine of a pilot: events in, effects out. No IO, no clock, no randomness.
//!
//! Every event changes what is known; afterwards everything is derived again from it (`run`). The same machine runs in
//! production, in the sandbox and in the simulator.

mod admin_reports;
mod calls;
mod clock;
mod coordinator;
pub mod declared;
mod discovery;
mod disk;
mod election;
mod health;
mod member;
mod namesake;
mod newest;
mod news;
mod orders;
mod pause;
pub mod primary;
mod report;
mod view;

pub use admin_reports::is_admin_news;
pub use health::Measurement;
pub use member::mute;
pub use news::{differs_in_usage_only, is_news};
pub use orders::CommandCounts;
pub use report::{PUBLISH_AT_MOST, state};

use crate::durable::Durable;
use crate::effect::Effect;
use crate::event::{CallId, Event};
use crate::kubernetes::call::{Answer, Call, Failure};
use crate::rules::Rules;
use bootstrap::database::Profile;
use calls::Purpose;
use coordinator::leadership::Leadership;
use policies::database::DatabaseTraits;
use policies::world::Kept;
use policies::world::version::VersionRules;
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, PilotId, PilotName, Uid};
use protocol::job::JobKind;
use protocol::restore::RestoreFrom;
use protocol::time::Timestamp;
use protocol::view::View;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

/// What a pilot is given when it is started.
#[derive(Debug, Clone)]
pub struct Setup {
    /// This life of this pilot.
    pub id: PilotId,
    /// Its pod.
    pub pod: Uid,
    /// Where its stream listens.
    pub stream: SocketAddr,
    /// Where its endpoints listen.
    pub http: SocketAddr,
    /// The address of its database.
    pub database: IpAddr,
    /// The port of its database's clients.
    pub client_port: u16,
    /// Its version.
    pub version: String,
    /// The policy.
    pub rules: Rules,
    /// What it remembers.
    pub durable: Durable,
    /// The name of the cluster if it should ever found one: drawn at random before.
    pub mint: ClusterId,
    /// A number that no other life draws: nonces count up from it.
    pub nonce: u64,
    /// Its user has said that pilots may take over the data that is there.
    pub adopts: bool,
    /// Where its user has said that the cluster has a document, which pilots follow.
    pub document: Option<Kept>,
    /// How the database's versions follow each other on the same data; none where it has no such rules.
    pub versions: Option<VersionRules>,
    /// How the database behaves, as its driver declares.
    pub traits: &'static DatabaseTraits,
    /// How its Kubernetes objects are rendered.
    pub profile: &'static Profile,
    /// The kinds of job that its driver runs.
    pub jobs: Vec<JobKind>,
    /// The `host:port` seeds that the runtime resolves, so that a failure can name their Service.
    pub seeds: Vec<String>,
    /// The member's rack or pool, for status displays.
    pub rack: Option<String>,
    /// Whether the cluster has a backup destination.
    pub has_backups: bool,
    /// The backup that a new cluster restores. It needs a backup destination.
    pub restore_from: Option<RestoreFrom>,
}

/// A healthy API server answers within this. A call that takes longer is overdue: see [`calls`].
const CALL: Duration = Duration::from_secs(2);
/// An order is fetched and delivered within this, or lapses.
const FRESH_ORDER: Duration = Duration::from_secs(3);
/// The time a fresh pilot listens before it believes that nobody coordinates.
const LISTEN: Duration = Duration::from_secs(2);

/// The machine.
#[derive(Debug, Clone)]
pub struct Pilot {
    setup: Setup,
    /// The state that must survive a restart. `disk` knows how much of it is saved.
    durable: Durable,
    disk: disk::Disk,
    clock: clock::Clock,
    calls: calls::Calls,
    reporting: report::Reporting,
    admin: admin_reports::Reports,
    health: health::Health,

    // The mesh.
    view: View,
    glance: view::Glance,
    discovery: discovery::Discovery,
    namesake: namesake::Namesake,
    mesh: election::mesh::Mesh,
    election: election::Election,
    orders: orders::Orders,
    primary: primary::Watch,

    // The work of a coordinator.
    leadership: Option<Leadership>,
    absences: coordinator::absences::Absences,
    downtimes: policies::assess::downtime::Downtimes,
    silent_agents: policies::health::SilentAgents,

    // This pilot's own member.
    member: member::observed::Observed,
    learning: member::learning::Learning,
    local: member::local::Local,
    backoff: member::backoff::Backoff,
    sick_volume: member::sick_volume::SickVolume,
    hand_over_attempt: Option<member::hand_over::Attempt>,
    jobs: member::jobs::Jobs,
    backups: Option<member::backups::Backups>,

    /// Whether this process is shutting down.
    leaving: bool,
    /// The effects of the current event, in order.
    out: Vec<Effect>,
}

impl Pilot {
    /// A pilot at the beginning of a life.
    pub fn new(setup: Setup) -> Self {
        let durable = setup.durable.clone();
        let nonce = setup.nonce;
        Self {
            durable,
            disk: disk::Disk::new(setup.durable.clone()),
            clock: clock::Clock::default(),
            calls: calls::Calls::new(),
            reporting: report::Reporting::default(),
            admin: admin_reports::Reports::default(),
            health: health::Health::default(),
            view: View::default(),
            glance: view::Glance::default(),
            discovery: discovery::Discovery::new(&setup.seeds),
            namesake: namesake::Namesake::default(),
            mesh: election::mesh::Mesh::default(),
            election: election::Election::default(),
            orders: orders::Orders::new(nonce),
            primary: primary::Watch::default(),
            leadership: None,
            absences: coordinator::absences::Absences::default(),
            downtimes: policies::assess::downtime::Downtimes::default(),
            silent_agents: policies::health::SilentAgents::default(),
            member: member::observed::Observed::new(),
            learning: member::learning::Learning::default(),
            local: member::local::Local::default(),
            backoff: member::backoff::Backoff::default(),
            sick_volume: member::sick_volume::SickVolume::default(),
            hand_over_attempt: None,
            jobs: member::jobs::Jobs::default(),
            backups: setup.has_backups.then(member::backups::Backups::default),
            leaving: false,
            out: Vec::new(),
            setup,
        }
    }

    /// Sets the wall clock, in Unix seconds, for the events that follow. Until it is set, no schedule is due.
    pub fn set_clock(&mut self, unix: u64) {
        self.clock.unix = Some(unix);
    }

    /// Takes an event in and tells what is to be done.
    pub fn handle(&mut self, now: Timestamp, mut event: Event) -> Vec<Effect> {
        self.take_reports(now, &mut event);
        self.mind_the_gap(now);
        match event {
            Event::Tick => {}
            Event::View { view, .. } => self.take_view(now, *view),
            Event::StreamUp(peer) => self.stream_up(now, &peer),
            Event::StreamEnded { peer, process_ended } => self.stream_ended(now, &peer, process_ended),
            Event::Message(from, message) => self.take_message(now, &from, message),
            Event::Api { id, result } => self.take_answer(now, id, result),
            Event::RetryAfter { id, wait } => self.calls.retry_after(now, id, wait),
            Event::Kept(number) => self.take_kept(number),
            Event::NotKept(number, why) => self.not_kept(now, number, why),
            Event::Launcher(status) => self.take_launcher(now, status.map(|s| *s)),
            Event::Database { state, .. } => self.take_database(*state),
            Event::Volume(volume) => self.take_volume(now, volume),
            Event::Versions(versions) => self.member.versions = versions,
            Event::Local { id, result } => self.take_local(now, id, result),
            Event::Job(reply) => self.take_job_reply(now, reply),
            Event::Backup(reply) => self.take_backup_reply(now, reply),
            Event::Policy(rules) => {
                self.setup.rules = *rules;
                self.poke(now);
            }
            Event::Terminate => self.terminate(now),
        }
        self.run(now);
        if let Some(pid) = self.sick_volume.take_kill() {
            self.out.push(Effect::KillDatabase { pid });
        }
        std::mem::take(&mut self.out)
    }

    /// Takes the admin and health reports out of a view or a probe.
    fn take_reports(&mut self, now: Timestamp, event: &mut Event) {
        if let Event::View { admin, health, .. } = event {
            self.take_health_of_peers(now, std::mem::take(health));
            self.take_admin_reports_of_peers(now, std::mem::take(admin));
        } else if let Event::Database { admin, .. } = event {
            self.take_own_admin_report(now, admin.take().map(|report| *report));
        }
    }

    /// Derives everything again from what is known.
    fn run(&mut self, now: Timestamp) {
        self.advance_calls(now);
        self.member.mute.watch(now, self.phase());
        self.mind_namesake(now);
        self.learn(now);
        self.review_health(now);
        self.care(now);
        self.review_hand_over(now);
        self.respond_to_sick_volume(now);
        self.respond_to_hung_logins(now);
        self.hand_over_if_unready(now);
        self.elect(now);
        self.coordinate(now);
        self.run_jobs(now);
        self.run_backups(now);
        self.check_discovery(now);
        self.keep_streams();
        self.publish(now);
        self.watch_primary(now);
        self.end_in_time(now);
    }

    fn take_answer(&mut self, now: Timestamp, id: CallId, result: Result<Answer, Failure>) {
        let Some(pending) = self.calls.pending.remove(&id) else {
            // Nobody waits for it any more; what it shows is known all the same.
            let _older = result.and_then(|answer| self.calls.newest.check(answer, None));
            return;
        };
        let result = result.and_then(|answer| self.calls.newest.check(answer, pending.lease));
        if !self.call_finished(now, &pending, &result) {
            return;
        }
        if let Ok(Answer::Lease(Some(lease))) = &result {
            self.raise_floor(lease.content.epoch);
        }
        if let Ok(Answer::Record(Some(record))) = &result {
            self.raise_floor(record.record.epoch);
        }
        match pending.purpose.clone() {
            Purpose::Learn => self.learnt(now, pending.sent, result),
            Purpose::Candidacy => self.candidacy_answer(now, result),
            Purpose::Take { patience, epoch } => self.take_result(now, pending.sent, patience, epoch, result),
            Purpose::TookIt { sent, patience, epoch } => self.took_it(now, sent, patience, epoch, result),
            Purpose::Renew => self.renew_result(now, pending.sent, result),
            Purpose::Renewed { sent } => self.renewed(now, sent, result),
            Purpose::Observe(round) => self.observed(now, round, &pending.call, pending.sent, result),
            Purpose::Act => self.acted(now, &pending.call, result),
            // What it came to is for the next coordinator to see; here only that it is over counts.
            Purpose::LastAct => {}
            Purpose::LastRenew => self.last_renewed(result),
            Purpose::Grace => self.grace_known(now, pending.sent, result),
            Purpose::Whole => self.set_known(now, &result),
            Purpose::Drift => self.owned_read(now, &pending.call, result),
            Purpose::Outside => self.outside_told(now, &pending.call, result),
            Purpose::Tell if matches!(pending.call, Call::GetSet) => self.post_primary_changes(now, &result),
            Purpose::Release | Purpose::Tell => {}
        }
    }

    fn raise_floor(&mut self, epoch: Epoch) {
        if epoch > self.durable.floor {
            self.durable.floor = epoch;
        }
    }

    fn own(&self) -> &PilotName {
        &self.setup.id.name
    }

    /// The life and name of this pilot.
    pub fn id(&self) -> &PilotId {
        &self.setup.id
    }

    /// Whether this pilot believes that it coordinates now, and at which epoch.
    pub fn believes_it_coordinates(&self, now: Timestamp) -> Option<Epoch> {
        self.leadership.as_ref().filter(|l| l.is_valid(now)).map(|l| l.epoch)
    }

    /// The UID of this pod's PVC, once this process has read it from the API. The remembered one may be that of a volume from
    /// which this one was copied.
    pub fn confirmed_claim(&self) -> Option<&Uid> {
        if self.learning.claim_read.is_some() { self.durable.claim.as_ref() } else { None }
    }

    /// What it remembers.
    pub fn durable(&self) -> &Durable {
        &self.durable
    }
}
