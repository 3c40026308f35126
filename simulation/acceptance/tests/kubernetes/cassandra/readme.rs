//! The commands of the front page as they stand: the chart with its defaults, and Cassandra with its own waits.

use super::helm::VALUES;
use super::story::{Outcome, Story, Told, must};
use super::typed::IMAGE;
use super::watch::{SET, node_of};
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Instant;

impl Story {
    /// With the images of the cluster at hand, an anonymous client and room for a fourth member.
    pub(crate) async fn install_as_it_stands(&mut self) -> Outcome {
        let (pilot, cassandra) = (&self.images.pilot, &self.images.cassandra);
        // The same once more, for the upgrade.
        let values = json!({
            "database": "cassandra",
            "secure": false,
            "followMembers": false,
            "spread": { "nodes": "preferred" },
            "members": 3,
            "storage": { "size": "10Gi" },
            "resources": { "limits": { "memory": "2Gi" } },
            "pilot": { "image": pilot },
            "image": cassandra,
        });
        self.desk.put(VALUES, &values.to_string())?;
        let begun = Instant::now();
        self.types(
            "helm install orders bootstrap/chart -n shop --create-namespace --set members=",
            &[(IMAGE, &format!("{pilot},image={cassandra},secure=false,followMembers=false,spread.nodes=preferred"))],
        )?;
        self.formed("helm install, as the front page has it", begun).await
    }

    /// What nobody has said follows from what was.
    pub(crate) async fn defaults(&mut self) -> Outcome {
        let info = self.cluster.exec(&format!("{SET}-0"), "database", &["nodetool", "info"])?;
        let heap = info.lines().find(|line| line.starts_with("Heap Memory (MB)")).unwrap_or_default();
        must(heap.trim_end().ends_with("/ 1024.00"), format!("of 2Gi the heap is not half: {info}"))?;
        let seen = self.watcher.now();
        let nodes: BTreeSet<String> = seen.pods.keys().filter_map(|pod| node_of(&seen, pod)).collect();
        if self.cluster.kubectl(&["get", "nodes", "-o", "name"])?.lines().count() < 2 {
            return Ok(Told::NotShown("needs two nodes".to_owned()));
        }
        must(nodes.len() > 1, format!("all members are on {nodes:?}"))?;
        self.evidence.fact("by default", format!("a heap of 1G of 2Gi; members on {} nodes", nodes.len()), true);
        Ok(Told::Shown)
    }

    /// By the front page, and once more in the words of the chart's.
    pub(crate) async fn scale_release(&mut self) -> Outcome {
        self.scale(4).await?;
        self.types("kubectl -n shop scale statefulset orders --replicas=4", &[])?;
        Ok(Told::Shown)
    }
}
