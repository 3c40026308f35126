//! Templates that change: other pilots, other databases, and some with which nothing runs.

use super::story::{Outcome, PATIENCE, Story, Told, answered, is_retired, must, uid};
use super::watch::{SET, Seen};
use protocol::database::DatabasePhase;
use protocol::record::OperationKind;
use serde_json::Value;
use simulation::scenario::steps;
use std::time::Instant;

/// The other image of the pilot, as the page names it.
const TOLD: &str = "registry.example/pilot:0.5.0";

/// The pilot's entry in one of these two lists of a pod: it is a native sidecar or a plain container.
fn pilot_in<'a>(part: &'a Value, lists: [&str; 2]) -> &'a Value {
    let mut entries = lists.into_iter().flat_map(|list| part[list].as_array().into_iter().flatten());
    entries.find(|entry| entry["name"] == "pilot").unwrap_or(&Value::Null)
}

fn image(pod: &Value) -> &str {
    pilot_in(&pod["spec"], ["initContainers", "containers"])["image"].as_str().unwrap_or_default()
}

/// One whose image is not there yet is told as ended for as long as its kubelet tries.
fn runs(pod: &Value) -> bool {
    pilot_in(&pod["status"], ["initContainerStatuses", "containerStatuses"])["state"]["running"].is_object()
}

impl Story {
    /// Other images for the pilots: one that is there, one that is not, and the one that was there again. The fourth member leaves
    /// meanwhile, so that each build goes on with what the other has begun; and a pod is made anew, so that each has the other's launcher.
    pub(crate) async fn upgrade_pilots(&mut self) -> Outcome {
        let Some(next) = self.images.next_pilot.clone() else {
            return Ok(Told::NotShown("needs a second image of the pilot: set PILOT_E2E_NEXT_PILOT_IMAGE".to_owned()));
        };
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(4)).await?;
        let leaver = format!("{SET}-3");
        let left = before.mesh.identity(&leaver).ok_or_else(|| format!("{leaver} has no identity"))?;
        let restarts = |seen: &Seen, pod: &str| seen.container(pod, "pilot").map_or(0, |container| container.restarts);
        let leaves = |seen: &Seen| {
            let intent = seen.mesh.record.as_ref().and_then(|record| record.intent.as_ref());
            intent.is_some_and(|intent| matches!(intent.kind, OperationKind::Decommission { .. }))
        };
        // The pod that ends keeps its pilot: its kubelet would start none anew.
        self.cluster.kubectl(&["scale", "statefulset", SET, "--replicas=3"])?;
        self.watcher.until("the fourth leaves", PATIENCE, leaves).await?;
        let begun = Instant::now();
        self.types("kubectl -n shop set image statefulset/orders pilot=", &[(TOLD, &next)])?;
        let given = |seen: &Seen| seen.pods.values().filter(|pod| image(pod) == next).count();
        let (mut at_once, mut both) = (0usize, false);
        let seen = self
            .watcher
            .until("every pilot restarted with the other image, and three members", PATIENCE, |seen| {
                // The one that leaves ends with its pod.
                let stays = |(name, _): &(&String, &Value)| **name != leaver;
                at_once = at_once.max(seen.pods.iter().filter(stays).filter(|(_, pod)| !runs(pod)).count());
                both |= leaves(seen) && (1..seen.pods.len()).contains(&given(seen));
                let changed = |(name, pod): (&String, &Value)| {
                    image(pod) == next && restarts(seen, name) > restarts(&before, name)
                };
                seen.pods.iter().all(changed) && seen.mesh.is_settled(3)
            })
            .await?;
        self.unchanged(&before, &seen)?;
        must(is_retired(&seen, &left), format!("{left} is not retired in the record"))?;
        must(both, "no two builds were in the mesh while the fourth left")?;
        must(at_once <= 1, format!("{at_once} pilots were away at once"))?;
        let all = begun.elapsed();
        self.cluster.kubectl(&["set", "image", "statefulset", SET, "pilot=lab.local/pilot:is-not-there"])?;
        self.watcher.until("a pilot without its image", PATIENCE, |seen| !seen.pods.values().all(runs)).await?;
        let mut touched = 0usize;
        self.watcher
            .look_on(|seen| touched = touched.max(seen.pods.values().filter(|pod| image(pod) != next).count()))
            .await?;
        must(touched == 1, format!("{touched} pilots were given an image that is not there"))?;
        self.cluster.kubectl(&["set", "image", "statefulset", SET, &format!("pilot={next}")])?;
        let healed = Instant::now();
        let seen = self
            .watcher
            .until("all pilots back", PATIENCE, |seen| {
                seen.pods.values().all(|pod| image(pod) == next && runs(pod)) && seen.mesh.is_settled(3)
            })
            .await?;
        self.unchanged(&before, &seen)?;
        let healed = healed.elapsed();
        self.delete_pod().await?;
        let before = self.watcher.until("a coordinator", PATIENCE, |seen| seen.mesh.coordinator().is_some()).await?;
        let (led, epoch) = before.mesh.coordinator().ok_or("nobody coordinates")?;
        let (first, mut out_of_turn) = (self.images.pilot.clone(), false);
        self.types("kubectl -n shop set image statefulset/orders pilot=", &[(TOLD, &first)])?;
        let seen = self
            .watcher
            .until("all pilots with the first image again", PATIENCE, |seen| {
                let has_it = |pod: &Value| image(pod) == first;
                out_of_turn |= seen.pods.get(&led).is_some_and(has_it) && !seen.pods.values().all(has_it);
                seen.pods.values().all(|pod| image(pod) == first && runs(pod)) && seen.mesh.is_settled(3)
            })
            .await?;
        self.unchanged(&before, &seen)?;
        must(!out_of_turn, format!("{led}, which coordinated at epoch {epoch}, got the image before another"))?;
        let epochs = seen.epochs_of_one_coordinator()?;
        self.evidence.step(
            "kubectl set image statefulset pilot=..., and back",
            all,
            None,
            format!(
                "pilots changed in place one at a time while the fourth member left; with an image that is not there one was \
                 away, and back {:.0} s after the image was put right; then back to the first, the coordinator last, one beside the \
                 other build's launcher; never two coordinators at one epoch ({epochs} epochs); no database restarted by it",
                healed.as_secs_f64(),
            ),
        );
        Ok(Told::Shown)
    }

    /// Templates with which no database can run: each costs one member, and is put right without a pod being deleted by hand.
    pub(crate) async fn bad_templates(&mut self) -> Outcome {
        let set = format!("statefulset/{SET}");
        let image = self.words_told("kubectl -n shop set image statefulset/orders database=")?;
        let image = image.join(" ").replace("cassandra:5.0.9", &self.images.cassandra);
        let image: Vec<&str> = image.split(' ').collect();
        let selector = |value: &str| {
            format!(r#"{{"spec":{{"template":{{"spec":{{"nodeSelector":{{"example.com/none":{value}}}}}}}}}}}"#)
        };
        let (nowhere, anywhere) = (selector(r#""is-like-this""#), selector("null"));
        let faults: [(&str, &str, &[&str], &[&str]); 3] = [
            (
                "an image that is not there",
                "is-not-there for container database",
                &["set", "image", &set, "database=lab.local/cassandra:is-not-there"],
                &image,
            ),
            (
                "a node selector that no node has",
                "the pod is unschedulable",
                &["patch", &set, "--type=merge", "-p", &nowhere],
                &["patch", &set, "--type=merge", "-p", &anywhere],
            ),
            (
                "a heap that no machine has",
                "failed to start with the current pod template",
                &["set", "env", &set, "-c", "database", "JVM_OPTS=-XX:MinHeapSize=900G"],
                &["set", "env", &set, "-c", "database", "JVM_OPTS-"],
            ),
        ];
        for (what, reason, wrong, right) in faults {
            let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
            let runs =
                |seen: &Seen, pod: &str| seen.pods.get(pod).is_some_and(|pod| pod["status"]["phase"] == "Running");
            let touched = |seen: &Seen| -> Vec<String> {
                let other = |pod: &&String| uid(seen, pod) != uid(&before, pod);
                before.pods.keys().filter(other).cloned().collect()
            };
            let begun = Instant::now();
            self.cluster.kubectl(wrong)?;
            let crashes = |seen: &Seen, pod: &str| seen.mesh.phase(pod) == Some(DatabasePhase::CrashLooping);
            self.watcher
                .until("a member that cannot run", PATIENCE, |seen| {
                    let broken = |pod: &String| uid(seen, pod).is_some() && (!runs(seen, pod) || crashes(seen, pod));
                    touched(seen).iter().any(broken)
                })
                .await?;
            let seen = self.watcher.look_on(|_| {}).await?;
            let [broken] = &*touched(&seen) else {
                return Err(format!("{what}: {:?} were made anew", touched(&seen)));
            };
            answered(async || {
                for pod in before.pods.keys().filter(|pod| *pod != broken) {
                    let decisions = self.cluster.pilot(pod, "/decisions").await.unwrap_or_default();
                    if decisions.contains("RollStops") && decisions.contains(reason) {
                        return Ok(Ok(()));
                    }
                }
                Ok(Err(format!("{what}: nobody says why the roll has stopped")))
            })
            .await?;
            self.cluster.evict(broken).map_err(|error| format!("{what}: {error}"))?;
            self.cluster.kubectl(right)?;
            let healed = Instant::now();
            let seen = self.watcher.until("all three back", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
            must(seen.mesh.identity(broken) == before.mesh.identity(broken), format!("{broken} is somebody else now"))?;
            self.unchanged_but(&before, &seen, broken)?;
            self.evidence.step(
                &format!("a template with {what}, and the one before again"),
                begun.elapsed(),
                None,
                format!(
                    "{broken} alone was away, pilots said why, and a person may evict it; back with its host id {:.0} s after the \
                     template was put right",
                    healed.elapsed().as_secs_f64()
                ),
            );
        }
        Ok(Told::Shown)
    }

    /// A person asks for a restart of everything, as with any StatefulSet.
    pub(crate) async fn roll(&mut self) -> Outcome {
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let begun = Instant::now();
        self.ask_for_a_roll()?;
        self.all_anew(&before, 3).await?;
        self.evidence.step(
            "kubectl rollout restart",
            begun.elapsed(),
            None,
            "each pod evicted and made anew, one away at a time, same host ids; 3 x UN",
        );
        Ok(Told::Shown)
    }

    pub(crate) fn ask_for_a_roll(&self) -> Result<(), String> {
        self.types("kubectl -n shop rollout restart ", &[]).map(drop)
    }

    /// Waits until so many members serve in other pods than before, as who they were; never may two be away at once.
    pub(crate) async fn all_anew(&self, before: &Seen, members: usize) -> Result<Seen, String> {
        let seen = steps::await_rollout(self, before, members).await?;
        self.nodetool_shows(members)?;
        Ok(seen)
    }
}
