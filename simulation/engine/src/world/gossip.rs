//! What pilots know of each other by gossip, as a model of the real one.

use protocol::admin::{AdminReport, AdminReports};
use protocol::database::DatabasePhase;
use protocol::health::{HealthReports, MemberHealth};
use protocol::id::{Generation, PilotId, PilotName, Uid};
use protocol::report::Report;
use protocol::view::{Liveness, Peer, View};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A pilot not heard for so long is silent, on the true clock: about what phi 10 makes of 500 ms rounds.
const SILENT: u64 = 4_500;
/// Nobody heard for so long is lonely.
const LONELY: u64 = 3_000;

/// How another's life goes, as one pilot has heard it: all that is compared again and again. In a mesh of a thousand each tells of
/// a thousand, six times a round; so this is small, and what it says lies elsewhere ([`Told`]).
#[derive(Debug, Clone, Copy)]
struct Pulse {
    generation: Generation,
    /// Of what it says.
    version: u64,
    beat: u64,
    heard: u64,
    /// The version that was shown last in this life.
    shown_version: u64,
    /// As what it was shown last in this life.
    shown: Option<Liveness>,
    /// Somebody has told of it.
    known: bool,
    /// A second, newer beat has been heard: as the real detector, the first says nothing of when it was.
    beats: bool,
    departed: bool,
}

impl Pulse {
    /// Of whom nobody has told.
    const NONE: Self = Self {
        generation: Generation(0),
        version: 0,
        beat: 0,
        heard: 0,
        shown_version: 0,
        shown: None,
        known: false,
        beats: false,
        departed: false,
    };

    fn hear_beat(&mut self, now: u64, beat: u64) {
        if beat > self.beat {
            self.beat = beat;
            self.heard = now;
            self.beats = true;
        }
    }

    fn liveness(&self, now: u64) -> Liveness {
        if self.departed {
            Liveness::Departed
        } else if !self.beats || now > self.heard + SILENT {
            Liveness::Silent
        } else {
            Liveness::Live
        }
    }
}

/// Who it is, and what it says of itself.
#[derive(Debug, Clone)]
struct Told {
    name: PilotName,
    report: Option<Arc<Report>>,
    admin: Option<Arc<AdminReport>>,
    health: Option<Arc<MemberHealth>>,
}

/// A pilot that tells of itself.
#[derive(Debug, Clone)]
pub(crate) struct Teller {
    pulse: Pulse,
    told: Told,
}

/// One pilot's part in the gossip. Others are kept by their ordinal.
#[derive(Debug, Clone, Default)]
pub(crate) struct Gossip {
    life: Option<Generation>,
    /// Another one speaks under its name, in this higher life, and when that was heard first.
    namesake: Option<(Generation, u64)>,
    own: Option<Arc<Report>>,
    own_admin: Option<Arc<AdminReport>>,
    own_health: Option<Arc<MemberHealth>>,
    version: u64,
    beat: u64,
    pulses: Vec<Pulse>,
    told: Vec<Option<Told>>,
    /// Their places, in order of name.
    by_name: Vec<usize>,
    woken_until: u64,
    /// Whether it was lonely and woken, and who had its name, when it was shown anything last.
    last: Option<(bool, bool, Option<Generation>)>,
}

fn place(name: &PilotName) -> usize {
    super::racks::dense(name)
}

impl Gossip {
    /// Of a pilot in this life.
    pub(crate) fn of(life: Generation) -> Self {
        Self { life: Some(life), ..Self::default() }
    }

    /// Whether it has heard of a later life of that pilot: what the earlier one says is refused.
    pub(crate) fn refuses(&self, id: &PilotId) -> bool {
        self.pulses.get(place(&id.name)).is_some_and(|pulse| pulse.known && pulse.generation > id.generation)
    }

    /// Somebody tells of a pilot of its own name.
    fn meet(&mut self, now: u64, namesake: Option<&Pulse>) {
        let above = |pulse: &&Pulse| pulse.known && Some(pulse.generation) > self.life;
        let Some(pulse) = namesake.filter(above) else { return };
        let (highest, first) = self.namesake.unwrap_or((pulse.generation, now));
        self.namesake = Some((highest.max(pulse.generation), first));
    }

    /// When it first heard of a later life of its name.
    pub(crate) fn heard_its_name_at(&self) -> Option<u64> {
        self.namesake.map(|(_, at)| at)
    }

    pub(crate) fn publish(&mut self, report: Report, admin: Option<AdminReport>, health: Option<MemberHealth>) {
        self.own = Some(Arc::new(report));
        self.own_admin = admin.map(Arc::new);
        self.own_health = health.map(Arc::new);
        self.version += 1;
    }

    pub(crate) fn woke(&mut self, until: u64) {
        self.woken_until = until;
    }

    /// A round begins.
    pub(crate) fn beat(&mut self) {
        self.beat += 1;
    }

    fn all(&self) -> impl Iterator<Item = (&Pulse, &Told)> {
        self.pulses.iter().zip(&self.told).filter_map(|(pulse, told)| Some((pulse, told.as_ref()?)))
    }

    /// Whose databases it has heard of: all, or those that serve; in order of name.
    pub(crate) fn databases(&self, serving: bool) -> Vec<(&PilotName, Generation, &Uid)> {
        let serves = |r: &Report| matches!(r.database.phase, DatabasePhase::Serving | DatabasePhase::Leaving);
        let mut named: Vec<_> = self
            .all()
            .filter_map(|(pulse, told)| Some((&told.name, pulse.generation, told.report.as_ref()?)))
            .filter(|(_, _, report)| !serving || serves(report))
            .map(|(name, generation, report)| (name, generation, &report.about.pod))
            .collect();
        named.sort();
        named
    }

    pub(crate) fn knows(&self, name: &PilotName, generation: Generation) -> bool {
        let at = place(name);
        let told = self.told.get(at).and_then(Option::as_ref);
        self.pulses.get(at).is_some_and(|pulse| pulse.generation == generation)
            && told.is_some_and(|told| told.report.is_some())
    }

    /// What it says of itself.
    pub(crate) fn tells(&self, id: &PilotId, departed: bool) -> Teller {
        let (version, beat) = (self.version, self.beat);
        let pulse = Pulse { generation: id.generation, version, beat, departed, known: true, ..Pulse::NONE };
        Teller {
            pulse,
            told: Told {
                name: id.name.clone(),
                report: self.own.clone(),
                admin: self.own_admin.clone(),
                health: self.own_health.clone(),
            },
        }
    }

    /// Hears what another says of itself and of the others.
    pub(crate) fn merge(&mut self, now: u64, own: &PilotName, teller: &Teller, others: &Self) {
        let Some((own, itself)) = self.meet_teller(now, own, teller, others) else { return };
        self.make_room(others.pulses.len().max(itself + 1));
        for (at, theirs) in others.pulses.iter().enumerate() {
            if theirs.known && at != own && at != itself {
                self.merge_one(now, at, theirs, || others.told.get(at)?.as_ref());
            }
        }
        self.merge_one(now, itself, &teller.pulse, || Some(&teller.told));
    }

    /// Where oneself and the teller stand; nothing where that one speaks under the own name, and is only minded.
    fn meet_teller(&mut self, now: u64, own: &PilotName, teller: &Teller, others: &Self) -> Option<(usize, usize)> {
        let (own, itself) = (place(own), place(&teller.told.name));
        self.meet(now, others.pulses.get(own));
        if own == itself {
            self.meet(now, Some(&teller.pulse));
        }
        (own != itself).then_some((own, itself))
    }

    fn make_room(&mut self, places: usize) {
        if self.pulses.len() < places {
            self.pulses.resize(places, Pulse::NONE);
            self.told.resize(places, None);
        }
    }

    fn merge_one<'a>(&mut self, now: u64, at: usize, theirs: &Pulse, says: impl FnOnce() -> Option<&'a Told>) {
        let Some(mine) = self.pulses.get_mut(at) else { return };
        if mine.known && mine.generation == theirs.generation {
            if theirs.version > mine.version {
                mine.version = theirs.version;
                if let (Some(Some(told)), Some(theirs)) = (self.told.get_mut(at), says()) {
                    told.report.clone_from(&theirs.report);
                    told.admin.clone_from(&theirs.admin);
                    told.health.clone_from(&theirs.health);
                }
            }
            mine.hear_beat(now, theirs.beat);
            mine.departed |= theirs.departed;
        } else if !mine.known || mine.generation < theirs.generation {
            let Some(theirs_told) = says() else { return };
            let new = !mine.known;
            *mine = Pulse { heard: now, beats: false, shown_version: 0, shown: None, ..*theirs };
            if let Some(told) = self.told.get_mut(at) {
                *told = Some(theirs_told.clone());
            }
            if new {
                let name = &theirs_told.name;
                let before = |other: &usize| {
                    self.told.get(*other).and_then(Option::as_ref).is_some_and(|known| known.name < *name)
                };
                let index = self.by_name.partition_point(before);
                self.by_name.insert(index, at);
            }
        }
    }

    /// A digest arrives, and no answer goes back: only that these lives beat is learnt, and the values of a lonely sender.
    pub(crate) fn merge_beats(&mut self, now: u64, own: &PilotName, teller: &Teller, others: &Self) {
        let Some((own, itself)) = self.meet_teller(now, own, teller, others) else { return };
        let mut beats = |at: usize, theirs: &Pulse| {
            let mine = self.pulses.get_mut(at).filter(|mine| mine.known && mine.generation == theirs.generation);
            if let Some(mine) = mine {
                mine.hear_beat(now, theirs.beat);
            }
        };
        for (at, theirs) in others.pulses.iter().enumerate() {
            if theirs.known && at != own && at != itself {
                beats(at, theirs);
            }
        }
        beats(itself, &teller.pulse);
        if others.is_lonely() && self.pulses.get(itself).is_some_and(|pulse| pulse.known) {
            self.merge_one(now, itself, &teller.pulse, || Some(&teller.told));
        }
    }

    /// Whether it heard no other pilot when it was last shown a view. It then sends its own values directly.
    pub(crate) fn is_lonely(&self) -> bool {
        self.last.is_some_and(|(lonely, _, _)| lonely)
    }

    /// What it sees now, if that is anything else than what it has seen last.
    pub(crate) fn view(&mut self, now: u64) -> Option<View> {
        let (mut lonely, mut changed, mut alone) = (true, false, true);
        for pulse in self.pulses.iter_mut().filter(|pulse| pulse.known) {
            changed |= show(now, pulse);
            lonely &= now > pulse.heard + LONELY;
            alone = false;
        }
        let lonely = lonely && !alone;
        let woken = now < self.woken_until;
        let namesake = self.namesake.map(|(life, _)| life);
        if self.last.replace((lonely, woken, namesake)) == Some((lonely, woken, namesake)) && !changed {
            return None;
        }
        let peer = |at: &usize| {
            let (pulse, told) = (self.pulses.get(*at)?, self.told.get(*at)?.as_ref()?);
            let (generation, liveness) = (pulse.generation, pulse.liveness(now));
            let report = told.report.clone();
            Some((told.name.clone(), Peer { generation, liveness, timeout: None, phi: None, report }))
        };
        let peers: BTreeMap<PilotName, Peer> = self.by_name.iter().filter_map(peer).collect();
        Some(View { peers, lonely, woken, namesake, ..View::default() })
    }

    /// The admin reports of the peers that send one.
    pub(crate) fn admin_reports(&self) -> AdminReports {
        let mut reports = AdminReports::new();
        for told in self.told.iter().flatten() {
            if let Some(admin) = &told.admin {
                reports.insert(told.name.clone(), admin.clone());
            }
        }
        reports
    }

    /// The health reports of the peers that send one.
    pub(crate) fn health_reports(&self) -> HealthReports {
        let senders = self.told.iter().flatten();
        senders.filter_map(|told| told.health.as_deref().map(|health| (told.name.clone(), health.clone()))).collect()
    }

    /// Whom it does not hold live, as it has seen them last.
    pub(crate) fn not_live(&self) -> Vec<PilotId> {
        let lost = self.all().filter(|(pulse, _)| pulse.shown != Some(Liveness::Live));
        lost.map(|(pulse, told)| PilotId { name: told.name.clone(), generation: pulse.generation }).collect()
    }
}

/// Shows it as it is now; whether that is anything else than before. Who tells anything tells something new: what is said need not be
/// compared.
fn show(now: u64, pulse: &mut Pulse) -> bool {
    let shown = (Some(pulse.liveness(now)), pulse.version);
    let before = (pulse.shown, pulse.shown_version);
    (pulse.shown, pulse.shown_version) = shown;
    shown != before
}
