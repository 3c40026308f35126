//! Shards: where their copies are, and how the master moves them. Pure but for the chance that it is given.
//!
//! Each write is acknowledged when all copies *in sync* have it; a copy that cannot be written to is taken out of them first. So
//! whichever of them is made the primary has all that was acknowledged, and no other may be.

use crate::world::chance::Chance;
use protocol::id::DatabaseIdentity;
use protocol::search::{Health, HealthStatus};
use std::collections::{BTreeMap, BTreeSet};
use steps::database::search;

/// Shards of all indices.
const SHARDS: u32 = 5;
/// A copy whose node has gone is made anew elsewhere only after so long: the node may come back with it.
const DELAYED: u64 = 60_000;

/// Where one copy stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Copy {
    /// It takes its documents over, until then.
    Initialising(u64),
    /// It is read and written.
    Started,
}

/// One shard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Shard {
    /// Copies that are wanted besides the primary.
    replicas: u32,
    copies: BTreeMap<DatabaseIdentity, Copy>,
    primary: Option<DatabaseIdentity>,
    in_sync: BTreeSet<DatabaseIdentity>,
    /// Nodes on whose disks an older copy lies.
    stale: BTreeSet<DatabaseIdentity>,
    missing_since: Option<u64>,
    /// Its copies failed so often that the master tries no more until it is told to.
    given_up: bool,
}

/// What became of the documents of a shard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Moved {
    /// A copy has taken them over.
    Arrived {
        /// Of which shard.
        shard: usize,
        /// From the node of its primary.
        from: DatabaseIdentity,
        /// To this one.
        to: DatabaseIdentity,
    },
    /// A copy that is not needed any more is deleted.
    Dropped {
        /// Of which shard.
        shard: usize,
        /// On which node.
        from: DatabaseIdentity,
    },
}

/// What the master knows of the nodes.
#[derive(Debug)]
pub(super) struct Nodes {
    /// Those that are there.
    pub(super) there: BTreeSet<DatabaseIdentity>,
    /// Of these, the ones on which copies may stay.
    pub(super) open: BTreeSet<DatabaseIdentity>,
    /// Of these, the ones that may be given one more.
    pub(super) roomy: BTreeSet<DatabaseIdentity>,
    /// Only missing primaries are allocated.
    pub(super) held: bool,
}

/// All of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Shards(Vec<Shard>);

impl Shard {
    fn of(primary: DatabaseIdentity) -> Self {
        Self {
            replicas: 1,
            copies: BTreeMap::from([(primary.clone(), Copy::Started)]),
            in_sync: BTreeSet::from([primary.clone()]),
            primary: Some(primary),
            stale: BTreeSet::new(),
            missing_since: None,
            given_up: false,
        }
    }

    fn is_started(&self, node: &DatabaseIdentity) -> bool {
        self.copies.get(node) == Some(&Copy::Started)
    }

    fn started(&self) -> impl Iterator<Item = &DatabaseIdentity> {
        self.copies.iter().filter(|(_, copy)| **copy == Copy::Started).map(|(node, _)| node)
    }

    fn wanted(&self) -> usize {
        1 + usize::try_from(self.replicas).unwrap_or(usize::MAX - 1)
    }

    /// Those whose node has gone are gone; another copy in sync is made the primary.
    fn notice(&mut self, now: u64, there: &BTreeSet<DatabaseIdentity>) {
        let before = self.copies.len();
        self.copies.retain(|node, _| there.contains(node));
        if self.copies.len() < before {
            self.missing_since.get_or_insert(now);
        }
        if self.primary.as_ref().is_some_and(|node| !self.is_started(node)) {
            self.primary = None;
        }
        if self.primary.is_none() {
            let next = self.started().find(|node| self.in_sync.contains(*node)).cloned();
            self.primary = next;
        }
        if self.primary.is_none() {
            // What took over from it has nobody to go on with.
            self.copies.retain(|node, _| self.in_sync.contains(node));
        }
    }

    /// Whose time has come has all that the primary has; or, where there is none, is it.
    fn finish(&mut self, now: u64, number: usize, moved: &mut Vec<Moved>) {
        let due = |copy: &Copy| matches!(copy, Copy::Initialising(until) if now >= *until);
        let done: Vec<DatabaseIdentity> =
            self.copies.iter().filter(|(_, copy)| due(copy)).map(|(node, _)| node.clone()).collect();
        for node in done {
            match &self.primary {
                Some(primary) => {
                    moved.push(Moved::Arrived { shard: number, from: primary.clone(), to: node.clone() });
                }
                None => self.primary = Some(node.clone()),
            }
            self.stale.remove(&node);
            self.in_sync.insert(node.clone());
            self.copies.insert(node, Copy::Started);
        }
    }

    /// One copy more, where one is missing or has to move.
    fn allocate(&mut self, now: u64, nodes: &Nodes, load: &BTreeMap<DatabaseIdentity, usize>, chance: &mut Chance) {
        if self.primary.is_none() {
            if self.copies.is_empty()
                && let Some(node) = self.in_sync.intersection(&nodes.there).next()
            {
                self.copies.insert(node.clone(), Copy::Initialising(now + chance.between(500, 5_000)));
            }
            return;
        }
        let staying = self.copies.keys().filter(|node| nodes.open.contains(*node)).count();
        if staying >= self.wanted() {
            self.missing_since = None;
            return;
        }
        if self.given_up || nodes.held {
            return;
        }
        let free = |node: &&DatabaseIdentity| !self.copies.contains_key(*node);
        let back = self.in_sync.union(&self.stale).filter(free).find(|node| nodes.open.contains(*node)).cloned();
        let leaves = self.copies.len() > staying;
        let due = self.missing_since.is_none_or(|since| now >= since + DELAYED);
        let other = || least_loaded(nodes.roomy.iter().filter(free), load).filter(|_| leaves || due);
        if let Some(node) = back {
            let length = if self.in_sync.contains(&node) { (500, 6_000) } else { (2_000, 20_000) };
            self.copies.insert(node, Copy::Initialising(now + chance.between(length.0, length.1)));
        } else if let Some(node) = other() {
            self.copies.insert(node, Copy::Initialising(now + chance.between(3_000, 40_000)));
        }
    }

    /// A copy too many is deleted: first one that has to go from its node.
    fn trim(&mut self, number: usize, nodes: &Nodes, load: &BTreeMap<DatabaseIdentity, usize>, moved: &mut Vec<Moved>) {
        let stay: Vec<&DatabaseIdentity> = self.started().filter(|node| nodes.open.contains(*node)).collect();
        if stay.len() < self.wanted() {
            return;
        }
        let goes = self.started().find(|node| !nodes.open.contains(*node));
        let most = || stay.iter().copied().max_by_key(|node| load.get(*node)).filter(|_| stay.len() > self.wanted());
        let Some(victim) = goes.or_else(most).cloned() else { return };
        self.copies.remove(&victim);
        self.in_sync.remove(&victim);
        if self.primary.as_ref() == Some(&victim) {
            let next = self.started().find(|node| nodes.open.contains(*node)).cloned();
            self.primary = next;
        }
        moved.push(Moved::Dropped { shard: number, from: victim });
    }
}

fn least_loaded<'a>(
    nodes: impl Iterator<Item = &'a DatabaseIdentity>,
    load: &BTreeMap<DatabaseIdentity, usize>,
) -> Option<DatabaseIdentity> {
    nodes.min_by_key(|node| load.get(*node).copied().unwrap_or(0)).cloned()
}

impl Shards {
    /// Those of a new cluster: all on its first node.
    pub(super) fn on(node: &DatabaseIdentity) -> Self {
        Self((0..SHARDS).map(|_| Shard::of(node.clone())).collect())
    }

    /// Those of a cluster that has been there for long.
    pub(super) fn spread(nodes: &[DatabaseIdentity]) -> Self {
        let node = |at: usize| nodes.get(at % nodes.len().max(1)).cloned();
        let shard = |number: usize| {
            let mut shard = Shard::of(node(number)?);
            if let Some(second) = node(number + 1) {
                shard.copies.insert(second.clone(), Copy::Started);
                shard.in_sync.insert(second);
            }
            Some(shard)
        };
        Self((0..SHARDS).filter_map(|number| shard(usize::try_from(number).ok()?)).collect())
    }

    /// A user wants so many replicas of the first of them.
    pub(super) fn set_replicas(&mut self, replicas: u32) {
        if let Some(shard) = self.0.first_mut() {
            shard.replicas = replicas;
        }
    }

    /// Copies that each document has at most.
    pub(super) fn most_copies(&self) -> u32 {
        1 + self.0.iter().map(|shard| shard.replicas).max().unwrap_or(0)
    }

    /// The shard of a document.
    pub(super) fn number_of(row: u32) -> usize {
        usize::try_from(row % SHARDS).unwrap_or(0)
    }

    /// How many copies lie on each node.
    fn load(&self) -> BTreeMap<DatabaseIdentity, usize> {
        let mut load = BTreeMap::new();
        for node in self.0.iter().flat_map(|shard| shard.copies.keys()) {
            *load.entry(node.clone()).or_default() += 1;
        }
        load
    }

    /// One turn of the master.
    pub(super) fn route(&mut self, now: u64, nodes: &Nodes, chance: &mut Chance) -> Vec<Moved> {
        if self.0.is_empty()
            && let Some(first) = nodes.roomy.first()
        {
            *self = Self::on(first);
        }
        let mut moved = Vec::new();
        for number in 0..self.0.len() {
            let load = self.load();
            let Some(shard) = self.0.get_mut(number) else { continue };
            shard.notice(now, &nodes.there);
            shard.finish(now, number, &mut moved);
            shard.allocate(now, nodes, &load, chance);
            shard.trim(number, nodes, &load, &mut moved);
        }
        if !nodes.held {
            self.balance(now, nodes, chance);
        }
        moved
    }

    /// Where all is well and one node has two copies more than another, one of them moves.
    fn balance(&mut self, now: u64, nodes: &Nodes, chance: &mut Chance) {
        if self.0.iter().any(|shard| shard.started().count() < shard.copies.len() || shard.primary.is_none()) {
            return;
        }
        let load = self.load();
        let of = |node: &DatabaseIdentity| load.get(node).copied().unwrap_or(0);
        let Some(least) = least_loaded(nodes.roomy.iter(), &load) else { return };
        let Some(most) = nodes.open.iter().max_by_key(|node| of(node)) else { return };
        if of(most) < of(&least) + 2 {
            return;
        }
        let moves = |shard: &&mut Shard| {
            shard.copies.contains_key(most)
                && !shard.copies.contains_key(&least)
                && shard.copies.len() == shard.wanted()
        };
        if let Some(shard) = self.0.iter_mut().find(moves) {
            shard.copies.insert(least, Copy::Initialising(now + chance.between(3_000, 40_000)));
        }
    }

    /// What this node takes over, or others take over from it, breaks off, again and again.
    pub(super) fn break_off(&mut self, node: &DatabaseIdentity) -> bool {
        let mut broken = false;
        for shard in self.0.iter_mut().filter(|shard| shard.primary.is_some()) {
            let from = shard.primary.as_ref() == Some(node);
            let before = shard.copies.len();
            shard.copies.retain(|to, copy| *copy == Copy::Started || !(from || to == node));
            if shard.copies.len() < before {
                shard.given_up = true;
                broken = true;
            }
        }
        broken
    }

    /// The master is told to try again what it has given up.
    pub(super) fn retry(&mut self) {
        for shard in &mut self.0 {
            shard.given_up = false;
        }
    }

    /// Whether some of them waits for that.
    pub(super) fn has_given_up(&self) -> bool {
        self.0.iter().any(|shard| shard.given_up)
    }

    /// Copies on this node.
    pub(super) fn copies_on(&self, node: &DatabaseIdentity) -> usize {
        self.0.iter().filter(|shard| shard.copies.contains_key(node)).count()
    }

    /// Whether this node has been given a copy that it had nothing of before.
    pub(super) fn gives_more_to(&self, node: &DatabaseIdentity, before: &Self) -> bool {
        let had = |shard: &Shard| {
            shard.copies.contains_key(node) || shard.in_sync.contains(node) || shard.stale.contains(node)
        };
        self.0.iter().zip(&before.0).any(|(shard, before)| shard.copies.contains_key(node) && !had(before))
    }

    /// The routing table, as a driver reads it. Each shard is an index of its own.
    pub(super) fn seen(&self) -> Vec<search::Shard> {
        let seen = |(number, shard): (usize, &Shard)| {
            let (started, receiving) = shard.copies.keys().cloned().partition(|node| shard.is_started(node));
            let index = format!("index-{number}");
            search::Shard { index, wanted: shard.wanted(), started, receiving, ..search::Shard::default() }
        };
        self.0.iter().enumerate().map(seen).collect()
    }

    /// `_cluster/health`. A copy beyond the wanted number is a relocation.
    pub(super) fn health(&self) -> Health {
        let count = |of: fn(&Shard) -> usize| self.0.iter().map(of).sum::<usize>().try_into().unwrap_or(u32::MAX);
        let status = |shard: &Shard| match shard.started().count() {
            0 => HealthStatus::Red,
            started if started < shard.wanted() => HealthStatus::Yellow,
            _ => HealthStatus::Green,
        };
        Health {
            status: self.0.iter().map(status).max().unwrap_or(HealthStatus::Green),
            unassigned: count(|shard| shard.wanted().saturating_sub(shard.copies.len())),
            initializing: count(|shard| shard.copies.len().min(shard.wanted()).saturating_sub(shard.started().count())),
            relocating: count(|shard| shard.copies.len().saturating_sub(shard.wanted())),
            red_indices: Vec::new(),
        }
    }

    /// Whether no disk has a current copy of this shard.
    pub(super) fn is_lost(&self, number: usize) -> bool {
        self.0.get(number).is_some_and(|shard| shard.in_sync.is_empty())
    }

    /// Some data is not served.
    pub(super) fn are_red(&self) -> bool {
        self.0.iter().any(|shard| shard.primary.is_none())
    }

    /// What keeps them from being green, with so many nodes to lie on.
    pub(super) fn unrest(&self, nodes: usize) -> Option<String> {
        self.0.iter().enumerate().find_map(|(number, shard)| {
            let (wanted, started) = (shard.wanted().min(nodes), shard.started().count());
            let rests = started == wanted && shard.copies.len() == started && shard.primary.is_some();
            (!rests).then(|| format!("shard {number} has {started} of {wanted} copies: {:?}", shard.copies))
        })
    }

    /// Whether some data is served by this node alone although another could have a copy. Where a user wants none, or there is no
    /// other node, it is as it is.
    pub(super) fn need(&self, node: &DatabaseIdentity, nodes: usize) -> bool {
        let alone = |shard: &Shard| shard.is_started(node) && shard.started().count() == 1;
        self.0.iter().any(|shard| shard.wanted().min(nodes) > 1 && alone(shard))
    }

    /// The node whose copy of this shard is written and read first.
    pub(super) fn primary(&self, number: usize) -> Option<&DatabaseIdentity> {
        self.0.get(number)?.primary.as_ref()
    }

    /// The copies of this shard that have all that was acknowledged.
    pub(super) fn in_sync(&self, number: usize) -> impl Iterator<Item = &DatabaseIdentity> {
        self.0.get(number).into_iter().flat_map(|shard| &shard.in_sync)
    }

    /// Whether this copy takes writes.
    pub(super) fn takes_writes(&self, number: usize, node: &DatabaseIdentity) -> bool {
        self.0.get(number).is_some_and(|shard| shard.is_started(node))
    }

    /// A copy that could not be written to is in sync no more.
    pub(super) fn fail(&mut self, now: u64, number: usize, node: &DatabaseIdentity) {
        let Some(shard) = self.0.get_mut(number) else { return };
        shard.in_sync.remove(node);
        shard.stale.insert(node.clone());
        if shard.copies.remove(node).is_some() {
            shard.missing_since.get_or_insert(now);
        }
    }

    /// The disk of this node is lost. Tells the shards of which nothing is left.
    pub(super) fn lose(&mut self, node: &DatabaseIdentity) -> BTreeSet<usize> {
        let mut lost = BTreeSet::new();
        for (number, shard) in self.0.iter_mut().enumerate() {
            shard.copies.remove(node);
            shard.stale.remove(node);
            if shard.in_sync.remove(node) && shard.in_sync.is_empty() {
                lost.insert(number);
            }
        }
        lost
    }

    /// A person gives up, or restores from elsewhere, what no node has any more.
    pub(super) fn begin_anew_on(&mut self, node: &DatabaseIdentity) {
        for shard in self.0.iter_mut().filter(|shard| shard.in_sync.is_empty()) {
            *shard = Shard { replicas: shard.replicas, ..Shard::of(node.clone()) };
        }
    }

    /// The same for what is not served, whatever lies on disks: only a planted bug does that.
    pub(super) fn allocate_empty(&mut self, node: &DatabaseIdentity) {
        for shard in self.0.iter_mut().filter(|shard| shard.primary.is_none()) {
            *shard = Shard { replicas: shard.replicas, ..Shard::of(node.clone()) };
        }
    }

    /// Whether some of them has no copy but on this node, on whatever disk.
    pub(super) fn depend_on(&self, node: &DatabaseIdentity) -> bool {
        self.0.iter().any(|shard| shard.in_sync.contains(node) && shard.in_sync.len() == 1)
    }
}

#[cfg(test)]
mod tests;
