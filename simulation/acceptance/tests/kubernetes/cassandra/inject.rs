//! A StatefulSet that has not run yet gets its pilots by `pilot inject`, as plain containers: Kubernetes starts them with their
//! databases, and tells both to end at once.

use super::story::{Outcome, PATIENCE, Story, Told, answered, must};
use super::typed::IMAGE;
use super::watch::{SET, Seen};
use std::time::Instant;

const INJECT: &str = "pilot inject -f docs/examples/orders.yaml --image registry.example/pilot:0.5.0 --follow-members=false --secure=false > ";
const APPLY: &str = "kubectl -n shop apply -f orders-with-pilots.yaml";

impl Story {
    /// The page's own example wants images that are nowhere: of that it is shown that the cluster would take it.
    pub(crate) async fn form_injected(&mut self) -> Outcome {
        self.types(INJECT, &[])?;
        self.types(APPLY, &[(" apply", " apply --dry-run=server")])?;
        // The pilot's own take the place of the first.
        let objects = self.plain().map(|object| object.to_string().replace("JVM_EXTRA_OPTS", "JVM_OPTS"));
        self.desk.put("docs/examples/orders.yaml", &objects.join("\n---\n"))?;
        let begun = Instant::now();
        self.types(INJECT, &[(IMAGE, &format!("{} --plain-container --separate-nodes=false", self.images.pilot))])?;
        self.provide_for_pilots()?;
        self.types(APPLY, &[])?;
        self.formed("pilot inject --plain-container, kubectl apply", begun).await?;
        let plain = "jsonpath={.spec.containers[*].name}";
        let plain = self.cluster.kubectl(&["get", "pod", &format!("{SET}-0"), "-o", plain])?;
        must(plain.contains("pilot"), format!("the containers are {plain}"))?;
        Ok(Told::Shown)
    }

    /// The size is left to others, and stays as it is.
    pub(crate) async fn leave_size_to_others(&mut self) -> Outcome {
        let editor = [("kubectl", "KUBE_EDITOR='sed -i /replicas:/d' kubectl")];
        self.types("kubectl -n shop apply edit-last-applied ", &editor)?;
        self.shell("sed -i /replicas:/d orders-with-pilots.yaml")?;
        self.types(APPLY, &[])?;
        let size = self.cluster.kubectl(&["get", "statefulset", SET, "-o", "jsonpath={.spec.replicas}"])?;
        must(size == "3", format!("the set has {size} pods now"))?;
        Ok(Told::Shown)
    }

    /// From the reader's own machine.
    pub(crate) async fn ask_by_plugin(&mut self) -> Outcome {
        let forward = self.own_words(super::typed::told("kubectl -n shop port-forward ")?).join(" ");
        let ask = format!("{forward} > /dev/null & trap \"kill $!\" EXIT; sleep 3; kubectl pilot status");
        let status = answered(async || Ok(self.shell(&ask))).await?;
        must(status.contains(&format!("{SET}-2")), format!("kubectl pilot status shows {status}"))?;
        Ok(Told::Shown)
    }

    /// By another image in its pod alone.
    pub(crate) async fn restart_one_pilot(&mut self) -> Outcome {
        let Some(next) = self.images.next_pilot.clone() else {
            return Ok(Told::NotShown("needs a second image of the pilot: set PILOT_E2E_NEXT_PILOT_IMAGE".to_owned()));
        };
        let (before, pod) = (self.watcher.now(), format!("{SET}-0"));
        self.types("kubectl -n shop set image pod/", &[("registry.example/pilot@sha256:…", &next)])?;
        let life = |seen: &Seen| seen.mesh.states.get(&pod).map(|state| state.me.generation);
        let back = |seen: &Seen| life(seen) > life(&before) && seen.mesh.is_settled(3);
        let seen = self.watcher.until("the pilot in a new life", PATIENCE, back).await?;
        self.unchanged(&before, &seen)?;
        Ok(Told::Shown)
    }
}
