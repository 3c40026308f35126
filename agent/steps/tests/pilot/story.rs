//! One pilot, the API it reads and the disk it keeps its memory on: what the stories here are told with.

use policies::database::DatabaseTraits;
use policies::policy::{Limits, Roll};
use policies::world::version::VersionRules;
use policies::world::{
    ClaimFacts, Finding, ObjectRead, PodFacts, Question, RecordFacts, ResourceVersion, SetFacts, Template,
};
use protocol::command::{Command, CommandKind, CommandName, Outcome};
use protocol::database::{DatabasePhase, DatabaseState, Versions, VolumeState};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, DatabaseIdentity, Generation, OperationId, PilotId, PilotName, Uid, Voter};
use protocol::launcher::{LauncherStatus, ProcessState};
use protocol::message::Message;
use protocol::promise::Promise;
use protocol::record::{ClusterState, MemberRecord};
use protocol::report::{Report, Role};
use protocol::time::{Millis, Timestamp};
use protocol::view::{Liveness, Peer, View};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use steps::durable::{Durable, PROGRAMS_REVISION};
use steps::effect::{Effect, LocalAct, StartAs};
use steps::event::{CallId, Event};
use steps::kubernetes::call::{Answer, Call, Failure, LeaseContent, LeaseFacts, OwnPod};
use steps::pilot::{Pilot, Setup};
use steps::rules::Rules;

pub(crate) const SECOND: u64 = 1_000;

/// No pause between operations: the tests are about other things.
pub(crate) const LIMITS: Limits = Limits {
    min: 1,
    keeps_three: false,
    max: 9,
    settle: Duration::ZERO,
    rollout: Roll { max_unavailable: 1, settle: Duration::ZERO, stop_after: 1 },
};

pub(crate) fn name(ordinal: u32) -> PilotName {
    PilotName::parse(&format!("c-{ordinal}")).expect("valid")
}

pub(crate) fn life(ordinal: u32) -> PilotId {
    PilotId { name: name(ordinal), generation: Generation(5) }
}

pub(crate) fn identity() -> DatabaseIdentity {
    DatabaseIdentity::new("host-0")
}

pub(crate) fn claim(ordinal: u32) -> Uid {
    Uid::new(format!("claim-{ordinal}"))
}

/// What the API says of a write to an object that another has written since it was read.
pub(crate) fn changed() -> Failure {
    Failure::Conflict("it has changed".to_owned())
}

pub(crate) fn forbidden() -> Failure {
    Failure::Refused { status: 403, message: "forbidden".to_owned() }
}

pub(crate) fn unanswered() -> Failure {
    Failure::Ambiguous("no answer in time".to_owned())
}

pub(crate) fn at(millis: u64) -> Timestamp {
    Timestamp::from_millis(millis)
}

pub(crate) fn status(process: ProcessState) -> LauncherStatus {
    LauncherStatus {
        version: None,
        protocol: 1,
        revision: 1,
        life: 1,
        process,
        terminating: false,
        terminating_for: None,
        permission: None,
        leave: None,
        starts: 0,
        unintended_ends: 0,
        ends: vec![],
        resident: None,
        open_files: None,
        deadline_left: None,
        notices: vec![],
    }
}

pub(crate) fn rules() -> Rules {
    Rules {
        lease: Duration::from_secs(10),
        renew_every: Duration::from_secs(2),
        margin: Duration::from_secs(1),
        step: Duration::from_secs(1),
        limits: LIMITS,
        hash: "policy".to_owned(),
        policy: Default::default(),
    }
}

pub(crate) fn running() -> LauncherStatus {
    status(ProcessState::Running { pid: 7, since: Millis(1) })
}

pub(crate) fn member() -> Durable {
    Durable {
        identity: Some(identity()),
        claim: Some(Uid::new("claim-0")),
        programs_revision: PROGRAMS_REVISION,
        ..Durable::default()
    }
}

pub(crate) fn another() -> DatabaseIdentity {
    DatabaseIdentity::new("another")
}

pub(crate) fn voters(of: impl IntoIterator<Item = u32>) -> Vec<Voter> {
    of.into_iter().map(|ordinal| Voter { name: name(ordinal), claim: claim(ordinal) }).collect()
}

pub(crate) fn object(name: &str, uid: &str) -> ObjectRead {
    ObjectRead { name: name.to_owned(), uid: Uid::new(uid), version: ResourceVersion("1".to_owned()), stamp: Epoch(1) }
}

pub(crate) fn lease(version: u64, holder: Option<PilotId>, epoch: u64) -> LeaseFacts {
    LeaseFacts {
        uid: Uid::new("lease"),
        version: ResourceVersion(version.to_string()),
        content: LeaseContent {
            holder,
            epoch: Epoch(epoch),
            cluster: None,
            duration: Millis(10 * SECOND),
            transitions: 0,
        },
    }
}

/// Which calls come to nothing, and how.
pub(crate) type Fails = fn(&Call) -> Option<Failure>;

/// One pilot, the API it reads, and all it wanted done.
pub(crate) struct Story {
    pub(crate) pilot: Pilot,
    pub(crate) now: u64,
    /// The Lease in the API.
    pub(crate) lease: Option<LeaseFacts>,
    pub(crate) members: Vec<u32>,
    /// The set is in the API.
    pub(crate) set: bool,
    /// The record is in the API, and on the claim who its data is of.
    pub(crate) recorded: bool,
    /// The epoch of the record in the API.
    pub(crate) record_epoch: u64,
    /// Its pod has been told to end.
    pub(crate) deleted: bool,
    /// The uid of the pod that has its name in the API, and its version.
    pub(crate) own_pod: (Uid, u64),
    /// The API knows no pod of its name.
    pub(crate) gone: bool,
    /// The version of lists.
    pub(crate) listed: u64,
    /// The earliest release line of a member, as the record has it.
    pub(crate) behind: Option<String>,
    /// How many members the set is told to have, where those are others than there are.
    pub(crate) size: Option<u32>,
    /// The revision of the set's template.
    pub(crate) revision: Option<String>,
    /// The image of the pilots in that template.
    pub(crate) image: Option<String>,
    /// What older revisions say, where they are there.
    pub(crate) made: Option<Template>,
    /// The set carries this epoch.
    pub(crate) set_stamp: u64,
    /// The record as it was written last.
    pub(crate) written: Option<ClusterState>,
    pub(crate) pods: BTreeMap<PilotName, PodFacts>,
    pub(crate) claims: BTreeMap<PilotName, ClaimFacts>,
    /// Pilots have objects, of which the API keeps nothing that is told in them.
    pub(crate) objects: bool,
    /// Whether what is to be kept is kept.
    pub(crate) disk: bool,
    /// Pilots that promise as soon as they are asked.
    pub(crate) followers: Vec<u32>,
    /// Acts wanted, each with its number.
    pub(crate) acts: Vec<(u64, LocalAct)>,
    /// Calls to the driver for jobs.
    pub(crate) jobs: Vec<steps::job::JobCall>,
    /// Calls to the driver for backups.
    pub(crate) backups: Vec<steps::backup::BackupCall>,
    pub(crate) sent: Vec<(PilotName, Message)>,
    /// When it told the mesh something new.
    pub(crate) published: Vec<u64>,
    /// To whom it keeps streams.
    pub(crate) streams: BTreeSet<PilotName>,
    pub(crate) calls: Vec<(CallId, Call)>,
    /// Calls that are left unanswered.
    pub(crate) held: fn(&Call) -> bool,
    pub(crate) fails: Fails,
    /// Calls that are done and whose answer is lost.
    pub(crate) lost: fn(&Call) -> bool,
    pub(crate) ended: bool,
}

impl Story {
    pub(crate) fn new(durable: Durable) -> Self {
        Self::under(rules(), durable)
    }

    /// A pilot under this policy.
    pub(crate) fn under(rules: Rules, durable: Durable) -> Self {
        Self::of(Self::setup(rules, durable))
    }

    /// A pilot that may take over what lies there, where no pilot has recorded anything yet.
    pub(crate) fn adopting(durable: Durable, status: LauncherStatus) -> Self {
        let mut story = Self::of(Setup { adopts: true, ..Self::setup(rules(), durable) });
        story.recorded = false;
        story.launcher(status);
        story
    }

    /// The pilot of a member of this database.
    pub(crate) fn of_database(traits: &'static DatabaseTraits) -> Self {
        Self::of(Setup { traits, ..Self::setup(rules(), member()) })
    }

    pub(crate) fn setup(rules: Rules, durable: Durable) -> Setup {
        Setup {
            id: life(0),
            pod: Uid::new("pod"),
            stream: "127.0.0.1:1".parse().expect("valid"),
            http: "127.0.0.1:2".parse().expect("valid"),
            database: "127.0.0.1".parse().expect("valid"),
            client_port: 9042,
            version: "test".to_owned(),
            rules,
            durable,
            mint: ClusterId::new("minted"),
            nonce: 1,
            adopts: false,
            document: None,
            versions: Some(VersionRules { line: 2, step: 0 }),
            traits: &policies::database::cassandra::TRAITS,
            profile: &bootstrap::database::cassandra::PROFILE,
            jobs: vec![],
            seeds: vec![],
            rack: None,
            has_backups: false,
            restore_from: None,
        }
    }

    pub(crate) fn of(setup: Setup) -> Self {
        Self {
            pilot: Pilot::new(setup),
            now: SECOND,
            lease: None,
            members: vec![0],
            set: true,
            recorded: true,
            record_epoch: 1,
            deleted: false,
            own_pod: (Uid::new("pod"), 7),
            gone: false,
            listed: 7,
            behind: None,
            size: None,
            image: None,
            revision: None,
            made: None,
            set_stamp: 1,
            written: None,
            pods: BTreeMap::new(),
            objects: false,
            claims: BTreeMap::new(),
            disk: true,
            followers: vec![],
            acts: vec![],
            jobs: vec![],
            backups: vec![],
            sent: vec![],
            published: vec![],
            streams: BTreeSet::new(),
            calls: vec![],
            held: |_| false,
            fails: |_| None,
            lost: |_| false,
            ended: false,
        }
    }

    /// A pilot beside a database that does this.
    pub(crate) fn beside(durable: Durable, status: LauncherStatus) -> Self {
        let mut story = Self::new(durable);
        story.tell(Event::Launcher(Some(Box::new(status))));
        story
    }

    pub(crate) fn record(&self) -> ClusterState {
        if let Some(record) = &self.written {
            return record.clone();
        }
        let member = |n: &u32| {
            let identity = DatabaseIdentity::new(format!("host-{n}"));
            (name(*n), MemberRecord { claim: claim(*n), identity })
        };
        let members = self.members.iter().map(member).collect();
        ClusterState {
            roster: voters(self.members.clone()),
            roster_revision: 1,
            next_operation: 2,
            behind: self.behind.clone(),
            ..ClusterState::of_members(ClusterId::new("k"), Epoch(self.record_epoch), members)
        }
    }

    pub(crate) fn answer(&mut self, call: &Call) -> Option<Answer> {
        match call {
            Call::GetLease => Some(Answer::Lease(self.lease.clone())),
            Call::CreateLease(content) => {
                self.lease =
                    Some(LeaseFacts { content: content.clone(), ..lease(1, content.holder.clone(), content.epoch.0) });
                Some(Answer::Lease(self.lease.clone()))
            }
            Call::ReplaceLease { version, content, .. } => {
                let before = self.lease.as_ref().expect("there is one");
                if &before.version != version {
                    return None;
                }
                let next = before.version.0.parse::<u64>().expect("a number") + 1;
                self.lease = Some(LeaseFacts { content: content.clone(), ..lease(next, None, 0) });
                Some(Answer::Lease(self.lease.clone()))
            }
            Call::GetRecord if !self.recorded => Some(Answer::Record(None)),
            Call::GetRecord => Some(Answer::Record(Some(Box::new(RecordFacts {
                object: object("record", "record"),
                record: self.record(),
            })))),
            Call::GetOwnClaim => {
                let own = self.claims.get(&name(0)).cloned();
                let recorded = || ClaimFacts { identity: self.recorded.then(identity), ..unmarked(0) };
                Some(Answer::OwnClaim(Some(own.unwrap_or_else(recorded))))
            }
            Call::GetOutside(Question::Volume(volume)) => {
                Some(Answer::Outside(Finding::OnlyOn(Some(format!("node-of-{volume}")))))
            }
            Call::GetOutside(Question::Node(_)) => Some(Answer::Outside(Finding::OutOfService(false))),
            Call::GetSet => Some(Answer::Set(self.set.then(|| SetFacts {
                object: ObjectRead { stamp: Epoch(self.set_stamp), ..object("c", "set") },
                replicas: self.size.unwrap_or_else(|| u32::try_from(self.members.len()).expect("few")),
                noted: None,
                start: 0,
                revision: self.revision.clone(),
                template: Template::default(),
                pilot: self.image.clone(),
                document: None,
                rolls_itself: false,
                kept_back: 0,
                automation: Default::default(),
                requests: Default::default(),
                storage: None,
            }))),
            Call::GetRevision(_) => Some(Answer::Revision(self.made.clone())),
            Call::ListPods => Some(Answer::Pods(self.pods.clone(), ResourceVersion(self.listed.to_string()))),
            Call::GetOwnPod => Some(Answer::OwnPod((!self.gone).then(|| OwnPod {
                version: ResourceVersion(self.own_pod.1.to_string()),
                uid: self.own_pod.0.clone(),
                grace: self.deleted.then_some(Millis(300 * SECOND)),
            }))),
            Call::ListClaims => Some(Answer::Claims(self.claims.clone(), ResourceVersion(self.listed.to_string()))),
            Call::ReplaceRecord(_, record) | Call::CreateRecord(record) => {
                self.written = Some((**record).clone());
                self.recorded = true;
                Some(Answer::Written)
            }
            Call::StampSet(target) => {
                self.set_stamp = target.epoch().0;
                Some(Answer::Written)
            }
            Call::StampPod(target)
            | Call::LabelPod { pod: target, .. }
            | Call::AnnotatePod { pod: target, .. }
            | Call::ResizePod { pod: target, .. } => {
                let pod = self.pods.values_mut().find(|pod| pod.object.uid == *target.uid()).expect("there is one");
                pod.object.stamp = target.epoch();
                Some(Answer::Written)
            }
            Call::EvictPod(target) => {
                self.pods.retain(|_, pod| pod.object.uid != *target.uid());
                Some(Answer::Written)
            }
            Call::ListSets | Call::GetOwned(_) | Call::Make(..) | Call::Correct(..) => {
                panic!("{call:?} of a cluster without racks or a document")
            }
            Call::GetDocument(_) => Some(Answer::Document(None)),
            Call::ListPilots => Some(Answer::Pilots(self.objects.then(BTreeMap::new))),
            Call::MarkClaim(target, marks) => {
                let claim = self.claims.values_mut().find(|c| c.object.uid == *target.uid()).expect("there is one");
                (claim.cluster, claim.identity) = (Some(marks.cluster.clone()), marks.identity.clone());
                claim.object.stamp = target.epoch();
                Some(Answer::Written)
            }
            Call::Scale(..)
            | Call::GiveImage { .. }
            | Call::TellDocument(..)
            | Call::TellPilot { .. }
            | Call::PostEvent(_) => Some(Answer::Written),
        }
    }

    pub(crate) fn result(&mut self, call: &Call) -> Result<Answer, Failure> {
        match (self.fails)(call) {
            Some(failure) => Err(failure),
            None => {
                let answer = self.answer(call).ok_or_else(changed);
                if (self.lost)(call) { Err(unanswered()) } else { answer }
            }
        }
    }

    /// One event, and all that follows from it at this instant: disk and API answer at once.
    pub(crate) fn tell(&mut self, event: Event) {
        let mut events = vec![event];
        let mut rounds = 0;
        while !events.is_empty() {
            rounds += 1;
            assert!(rounds < 1_000, "the machine never rests at this instant");
            let event = events.remove(0);
            for effect in self.pilot.handle(at(self.now), event) {
                match effect {
                    Effect::Keep(number, _) if self.disk => events.push(Event::Kept(number)),
                    Effect::Keep(number, _) => events.push(Event::NotKept(number, "the disk is full".to_owned())),
                    Effect::Api { id, call, .. } => {
                        self.calls.push((id, (*call).clone()));
                        if (self.held)(&call) {
                            continue;
                        }
                        let result = self.result(&call);
                        events.push(Event::Api { id, result });
                    }
                    Effect::Local(id, act) => self.acts.push((id, act)),
                    Effect::KillDatabase { pid } => panic!("no story kills its database, but {pid} is killed"),
                    Effect::Backup(call) => self.backups.push(call),
                    Effect::Job(call) => self.jobs.push(call),
                    Effect::Send(to, message) => {
                        events.extend(self.promised(&to, &message));
                        self.sent.push((to, message));
                    }
                    Effect::Exit => self.ended = true,
                    Effect::Streams(to) => self.streams = to,
                    Effect::Publish { .. } => self.published.push(self.now),
                    Effect::Decided(_) => {}
                }
            }
        }
    }

    /// The promise of a follower, where one was asked for.
    fn promised(&self, to: &PilotName, message: &Message) -> Option<Event> {
        let Message::Ask { promise, round, .. } = message else { return None };
        let ordinal = to.ordinal().filter(|ordinal| self.followers.contains(ordinal))?;
        let claim = Some(claim(ordinal));
        Some(Event::Message(life(ordinal), Message::Promised { epoch: promise.epoch, round: *round, claim }))
    }

    /// What it says of itself.
    pub(crate) fn report(&self) -> Report {
        self.pilot.state(at(self.now)).members[0].report.as_deref().cloned().expect("its own")
    }

    /// A live pilot that says of its own member what this one says of its, but for this.
    pub(crate) fn peer(&self, ordinal: u32, change: impl FnOnce(&mut Report)) -> (u32, Peer) {
        let mut report = self.report();
        report.about.pod = Uid::new(format!("pod-{ordinal}"));
        report.about.claim = Some(claim(ordinal));
        report.database.identity = Some(DatabaseIdentity::new(format!("host-{ordinal}")));
        report.mesh.role = Role::Follower;
        change(&mut report);
        let report = Some(Arc::new(report));
        (ordinal, Peer { generation: Generation(5), liveness: Liveness::Live, timeout: None, phi: None, report })
    }

    /// Sees these, and nobody else.
    pub(crate) fn sees_peers(&mut self, peers: impl IntoIterator<Item = (u32, Peer)>) {
        self.sees_lately(false, peers);
    }

    /// Likewise; lonely: although none of them was heard lately.
    pub(crate) fn sees_lately(&mut self, lonely: bool, peers: impl IntoIterator<Item = (u32, Peer)>) {
        let peers = peers.into_iter().map(|(ordinal, peer)| (name(ordinal), peer)).collect();
        self.tell(viewed(View { lonely, peers, ..View::default() }));
    }

    /// The last round of promises that it has asked for.
    pub(crate) fn round(&self) -> u64 {
        let round = |(_, message): &(PilotName, Message)| {
            if let Message::Ask { round, .. } = message { Some(*round) } else { None }
        };
        self.sent.iter().rev().find_map(round).expect("it asks")
    }

    /// Time goes by.
    pub(crate) fn pass(&mut self, millis: u64) {
        let end = self.now + millis;
        while self.now < end {
            self.now = (self.now + 100).min(end);
            self.tell(Event::Tick);
        }
    }

    /// Likewise, while c-1 coordinates.
    pub(crate) fn pass_led(&mut self, seconds: u64) {
        for round in 0..seconds {
            let promise = Promise { epoch: Epoch(3), holder: life(1) };
            self.hears(1, Message::Ask { promise, round, cluster: None, roster: vec![] });
            self.pass(SECOND);
        }
    }

    /// Whether a start is asked of the launcher.
    pub(crate) fn starts(&self) -> bool {
        self.acts.iter().any(|(_, act)| is_start(act))
    }

    pub(crate) fn launcher(&mut self, status: LauncherStatus) {
        self.tell(Event::Launcher(Some(Box::new(status))));
    }

    /// Everything asked of the launcher so far comes to this.
    pub(crate) fn acts_are(&mut self, result: Result<(), String>) -> Vec<LocalAct> {
        let acts = std::mem::take(&mut self.acts);
        for (id, _) in &acts {
            self.tell(Event::Local { id: *id, result: result.clone() });
        }
        acts.into_iter().map(|(_, act)| act).collect()
    }

    pub(crate) fn hears(&mut self, from: u32, message: Message) {
        self.tell(Event::Message(life(from), message));
    }

    /// The coordinator c-1 of epoch 3 orders this.
    pub(crate) fn is_ordered(&mut self, sequence: u64, operation: &str, kind: CommandKind) {
        self.hears(1, Message::Announce { epoch: Epoch(3), sequence });
        let nonce = self.sent.iter().rev().find_map(|(_, message)| nonce(message)).expect("fetches the order");
        let command =
            Command { epoch: Epoch(3), sequence, operation: OperationId::new(operation), pod: Uid::new("pod"), kind };
        self.hears(1, Message::Deliver { nonce, valid_for: Millis(3 * SECOND), command });
    }

    pub(crate) fn said_obeyed(&self) -> bool {
        self.sent.iter().any(|(_, m)| matches!(m, Message::Outcome { outcome: Outcome::Obeyed, .. }))
    }

    pub(crate) fn reports_obeyed(&self) -> Option<(OperationId, CommandName)> {
        self.pilot.state(at(self.now)).members[0].report.as_ref().expect("its own").mesh.obeyed.clone()
    }

    pub(crate) fn wants_start(&self) -> bool {
        self.pilot.state(at(self.now)).members[0].database.as_ref().expect("its own").wants_start
    }

    pub(crate) fn count(&self, which: impl Fn(&Call) -> bool) -> usize {
        self.calls.iter().filter(|(_, call)| which(call)).count()
    }

    /// The API answers, at last, all that was asked so far.
    pub(crate) fn answers_come(&mut self) {
        self.held = |_| false;
        for (id, call) in self.calls.clone() {
            let result = self.result(&call);
            self.tell(Event::Api { id, result });
        }
    }

    /// What is answered to this pilot that asks for a promise of this epoch.
    pub(crate) fn is_asked(&mut self, by: u32, epoch: u64) -> Message {
        let before = self.sent.len();
        self.is_asked_by(life(by), epoch);
        match &self.sent[before..] {
            [(to, message)] if *to == name(by) => message.clone(),
            other => panic!("not one answer: {other:?}"),
        }
    }

    /// Lets the time go on until this holds, and tells how long it took.
    pub(crate) fn until(&mut self, what: &str, holds: impl Fn(&Self) -> bool) -> u64 {
        let from = self.now;
        while !holds(self) {
            assert!(self.now < from + 200 * SECOND, "never {what}");
            self.pass(100);
        }
        self.now - from
    }

    /// Whom it follows, at which epoch.
    pub(crate) fn follows(&self) -> Option<(u32, Epoch)> {
        let coordinator = self.pilot.state(at(self.now)).coordinator?;
        Some((coordinator.pilot.ordinal().expect("numbered"), coordinator.epoch))
    }

    pub(crate) fn is_asked_by(&mut self, by: PilotId, epoch: u64) {
        let promise = Promise { epoch: Epoch(epoch), holder: by.clone() };
        self.tell(Event::Message(by, Message::Ask { promise, round: epoch, cluster: None, roster: vec![] }));
    }

    pub(crate) fn holder(&self) -> Option<PilotId> {
        self.lease.as_ref().expect("there is a Lease").content.holder.clone()
    }

    pub(crate) fn coordinates(&self) -> bool {
        self.pilot.believes_it_coordinates(at(self.now)).is_some()
    }

    /// How often it has written the Lease.
    pub(crate) fn lease_writes(&self) -> usize {
        self.count(|c| matches!(c, Call::CreateLease(_) | Call::ReplaceLease { .. }))
    }

    /// A coordinator of a roster of its own, at rest.
    pub(crate) fn coordinating() -> Self {
        Self::coordinating_under(rules())
    }

    /// It has its own pod, of an older template than the set's, and a claim on which nothing is written.
    pub(crate) fn has_a_pod(&mut self) {
        self.revision = Some("new".to_owned());
        let template = Template { restarted: Some("once".to_owned()), ..Template::default() };
        self.pods.insert(name(0), PodFacts { object: object("c-0", "pod"), template, ..pod(0) });
        self.claims.insert(name(0), unmarked(0));
    }

    /// All three of its members have pods of the set's template.
    pub(crate) fn has_all_pods(&mut self) {
        self.pods.extend((0..3).map(|ordinal| (name(ordinal), pod(ordinal))));
        self.pods.insert(name(0), PodFacts { object: object("c-0", "pod"), ..pod(0) });
    }

    /// A coordinator of three members that serve, at rest.
    pub(crate) fn coordinating_three() -> Self {
        let mut story = Self::one_of_three();
        story.until("coordinates", Self::coordinates);
        story.pass(15 * SECOND);
        story
    }

    /// One of three members that serve; the others follow whoever asks them.
    pub(crate) fn one_of_three() -> Self {
        Self::one_of_three_with(|_| {})
    }

    /// Likewise, with this changed of what its pilot is given.
    pub(crate) fn one_of_three_with(change: impl FnOnce(&mut Setup)) -> Self {
        let mut setup = Self::setup(rules(), member());
        change(&mut setup);
        let mut story = Self::of(setup);
        story.members = vec![0, 1, 2];
        story.followers = vec![1, 2];
        story.launcher(running());
        story.tell(serving());
        story.pass(SECOND);
        story.sees_peers([story.peer(1, |_| {}), story.peer(2, |_| {})]);
        story
    }

    /// The decisions it has made, each as its reasons.
    pub(crate) fn decisions(&self) -> Vec<String> {
        let own = self.pilot.decisions().own;
        own.iter().flat_map(|entry| &entry.reasons).map(|r| format!("{}: {}", r.subject, r.fact)).collect()
    }

    pub(crate) fn says(&self, what: &str) -> bool {
        self.decisions().iter().any(|decision| decision.contains(what))
    }

    pub(crate) fn coordinating_under(rules: Rules) -> Self {
        Self::coordinating_with(Self::setup(rules, member()))
    }

    pub(crate) fn coordinating_with(setup: Setup) -> Self {
        let mut story = Self::of(setup);
        story.launcher(running());
        story.sees_peers([]);
        story.pass(3 * SECOND);
        assert!(story.pilot.believes_it_coordinates(at(story.now)).is_some());
        story
    }
}

/// The claim of this member, on which nobody has written yet.
pub(crate) fn unmarked(ordinal: u32) -> ClaimFacts {
    ClaimFacts {
        object: object(&format!("data-c-{ordinal}"), &format!("claim-{ordinal}")),
        cluster: None,
        identity: None,
        retired: false,
        terminating: false,
        approved: None,
        volume: None,
        size: None,
        expansion: policies::world::Expansion::default(),
    }
}

/// The pod of this member, of the set's template "old".
pub(crate) fn pod(ordinal: u32) -> PodFacts {
    let object = object(&format!("c-{ordinal}"), &format!("pod-{ordinal}"));
    PodFacts { revision: Some("old".to_owned()), ..PodFacts::of(object) }
}

/// The number by which an order is fetched.
pub(crate) fn nonce(message: &Message) -> Option<u64> {
    if let Message::Fetch { nonce, .. } = message { Some(*nonce) } else { None }
}

pub(crate) fn is_start(act: &LocalAct) -> bool {
    matches!(act, LocalAct::Start { .. })
}

pub(crate) fn holds() -> Event {
    Event::Volume(VolumeState::Holds(identity()))
}

/// What the driver tells of a database that serves.
pub(crate) fn serving() -> Event {
    let state = DatabaseState { identity: Some(identity()), ..DatabaseState::bare(DatabasePhase::Serving) };
    probed(state)
}

/// A probe of a database that has no admin report.
pub(crate) fn probed(state: DatabaseState) -> Event {
    Event::Database { state: Box::new(state), admin: None }
}

/// A view of peers that gossip no admin or health reports.
pub(crate) fn viewed(view: View) -> Event {
    Event::View { view: Box::new(view), admin: BTreeMap::new(), health: BTreeMap::new() }
}

/// What is started, as what, and as whom.
pub(crate) fn starts(acts: Vec<LocalAct>) -> Vec<(StartAs, Option<DatabaseIdentity>)> {
    let start = |act| if let LocalAct::Start { role, identity, .. } = act { Some((role, identity)) } else { None };
    acts.into_iter().filter_map(start).collect()
}

/// The version of the program, and that of the data.
pub(crate) fn versions(program: &str, last: &str) -> Event {
    let known = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    Event::Versions(Versions { program: known(program), last: known(last), readable_from: known(last) })
}
