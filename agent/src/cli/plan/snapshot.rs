//! Reads a snapshot from the API server and a pilot.

use crate::cli::cluster::objects::{self, name_of};
use crate::cli::cluster::state::PilotState;
use crate::cli::cluster::{self, Cluster};
use crate::driver;
use crate::forecast::Snapshot;
use anyhow::{Context, bail};
use bootstrap::database;
use bootstrap::owned::racks::Sets;
use bootstrap::pod::DOCUMENT;
use policies::plan::{Reason, Rule, Verdict};
use policies::world::{Kept, ObservedState, PilotFacts};
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};
use steps::kubernetes::call::{Answer, Call};
use steps::kubernetes::translate::{self, Names};
use steps::pilot::state::StateDocument;

impl Snapshot {
    /// Reads the objects that a coordinator would, with the user's credentials.
    pub(in crate::cli) async fn read(cluster: &Cluster, state: PilotState) -> anyhow::Result<Self> {
        let PilotState { document: state, admin, writes, .. } = state;
        let name = &cluster.name;
        let first = cluster
            .sets
            .iter()
            .find(|set| name_of(set) == name)
            .with_context(|| format!("StatefulSet {name} does not exist"))?;
        let flag = |flag, variable| cluster::flag(cluster::agent(&first["spec"]["template"])?, flag, variable);
        let claim_template = flag("--claim-template", "PILOT_CLAIM_TEMPLATE").unwrap_or("data").to_owned();
        let kept = Kept::ALL.into_iter().find(|kept| flag(DOCUMENT, "PILOT_DOCUMENT") == Some(kept.word()));
        let profile = database::of_stateful_set(first);
        let names = Names {
            namespace: cluster.namespace.clone(),
            set: name.clone(),
            claim_template,
            pod: state.me.name.clone(),
        };
        let driver = match flag("--database", "PILOT_DATABASE") {
            // The kubelet expands `$(NAME)` only in the pod.
            Some(value) if !value.contains("$(") => value,
            Some(_) | None => profile.name,
        };
        let entry = driver::registry::named(driver).with_context(|| format!("StatefulSet {name}"))?;
        let mut world = ObservedState::of(translate::set(first)?, entry.traits());
        world.versions = entry.version_rules();
        world.admin = admin;
        world.health = writes.members;
        let mut snapshot = Self::new(names, kept, world);
        let mut calls = vec![Call::ListSets, Call::ListPods, Call::ListClaims, Call::GetRecord];
        calls.extend(kept.map(Call::GetDocument));
        while let Some(call) = calls.pop() {
            let request = translate::encode(profile, &snapshot.names, &call, "")?;
            snapshot.take(&call, objects::read(&cluster.client, &request.path).await?)?;
            if call == Call::ListPods {
                let revisions: BTreeSet<String> =
                    snapshot.world.pods.values().filter_map(|pod| pod.revision.clone()).collect();
                calls.extend(revisions.into_iter().map(Call::GetRevision));
            }
        }
        // A plan cannot predict when the kubelet finds a pod ready, and it derives each pod's role label itself.
        for pod in snapshot.world.pods.values_mut() {
            pod.ready = None;
            pod.role = None;
        }
        snapshot.take_state(state)?;
        Ok(snapshot)
    }

    /// Takes in the response to a read. `None` means that the object does not exist.
    pub(super) fn take(&mut self, call: &Call, object: Option<Value>) -> anyhow::Result<()> {
        let status = if object.is_some() { 200 } else { 404 };
        let answer = translate::decode(&self.names, call, status, &object.unwrap_or_default());
        match (answer?, call) {
            (Answer::Sets(sets, _), _) => self.sets = Sets::clone(&sets),
            (Answer::Pods(pods, _), _) => self.world.pods = pods,
            (Answer::Claims(claims, _), _) => self.world.claims = claims,
            (Answer::Record(record), _) => self.world.record = record.map(|record| *record),
            (Answer::Document(document), _) => self.world.document = document.map(|document| *document),
            (Answer::Revision(Some(template)), Call::GetRevision(name)) => {
                _ = self.world.revisions.insert(name.clone(), template)
            }
            _ => {}
        }
        Ok(())
    }

    fn take_state(&mut self, state: StateDocument) -> anyhow::Result<()> {
        let (name, world) = (&self.names.set, &mut self.world);
        let record = world.record.as_ref().map(|facts| &facts.record);
        let record = record.filter(|record| record.is_formed() || record.open_reseed().is_some());
        let record = record.with_context(|| format!("cluster {name} is not initialized yet: see `pilot status`"))?;
        if state.cluster.is_some_and(|cluster| cluster != record.cluster) {
            bail!("pilot {} belongs to another cluster than {name}: check --url", state.me.name);
        }
        world.epoch = record.epoch;
        world.clock = SystemTime::UNIX_EPOCH.elapsed().ok().map(|now| now.as_secs());
        // Settle times delay steps, but do not change them.
        (world.quiet_for, world.steady_for) = (Duration::MAX, Duration::MAX);
        for member in state.members {
            let (life, liveness) = (member.generation, member.liveness);
            world.pilots.extend(member.report.map(|report| (member.name, PilotFacts { life, liveness, report })));
        }
        if let Some(why) =
            state.coordinator.map_or(Some("there is none".to_owned()), |coordinator| coordinator.degraded)
        {
            let fact = format!("no step starts without a working coordinator: {why}");
            self.blocked.push(Reason { verdict: Verdict::Wait, subject: name.clone(), rule: Rule::UnknownHolds, fact });
        }
        Ok(())
    }
}
