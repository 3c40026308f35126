//! Adoption of a cluster of two releases, managers and data nodes, as pools.

use super::adopt::Release;
use crate::observe::View;
use crate::site::Site;
use crate::{Outcome, Part};
use policies::plan::record::SIZE_REFUSED;
use simulation::scenario::runner::Needs::{Check, Nothing, Previous, Setup};
use simulation::scenario::{Target, must, steps};

const RELEASES: [Release; 2] = [
    Release { name: "orders", node_group: "master", replicas: 1, roles: "master" },
    Release { name: "orders-hot", node_group: "hot", replicas: 2, roles: "data,ingest" },
];

pub(crate) const PARTS: &[Part] = &[
    (Setup, "releases_run_without_pilots", |s| Box::pin(s.install_without_pilots(&RELEASES))),
    (Setup, "client_indexes_from_here_on", |s| Box::pin(s.start_client())),
    (Setup, "pilots_adopt_both_stateful_sets", |s| Box::pin(s.adopt_pools())),
    (Nothing, "pool_gains_a_member", |s| Box::pin(s.scale_hot(3))),
    (Previous, "pool_drains_a_member", |s| Box::pin(s.scale_hot(2))),
    (Nothing, "scale_in_below_the_copies_is_undone", |s| Box::pin(s.refuse_one_data_node())),
    (Nothing, "restart_of_a_pool_leaves_the_other_alone", |s| Box::pin(s.restart_hot())),
    (Nothing, "cluster_stops_and_starts_with_all_members", |s| Box::pin(s.stop_and_start())),
    (Check, "no_request_was_forbidden", |s| Box::pin(s.nothing_was_forbidden())),
    (Check, "every_acknowledged_document_is_found", |s| Box::pin(s.all_documents_are_found())),
];

impl Site {
    async fn adopt_pools(&self) -> Outcome {
        let (identity, before) = (self.identity().await?, self.view());
        self.types("for release in orders orders-hot; ")?;
        self.types("pilot inject -f releases.yaml ")?;
        self.types("kubectl -n shop apply -f adopted.yaml")?;
        self.restart_with_pilots(&before, &identity).await
    }

    fn request_hot(&self, replicas: usize) -> Outcome {
        let line = self.command("kubectl -n shop scale statefulset/orders-hot ")?;
        self.shell.run(&line.replace("=4", &format!("={replicas}")))?;
        Ok(())
    }

    async fn scale_hot(&self, replicas: usize) -> Outcome {
        steps::scale(self, replicas + 1, || self.request_hot(replicas), |_| {}).await?;
        self.await_green(replicas + 1).await
    }

    async fn refuse_one_data_node(&self) -> Outcome {
        let (identity, before) = (self.identity().await?, self.view());
        self.request_hot(1)?;
        let is_refused =
            |view: &View| view.mesh.record.as_ref().is_some_and(|record| record.condition(SIZE_REFUSED).is_some());
        self.until("the refusal", is_refused).await?;
        let is_back = |view: &View| view.uid("orders-hot-1") != before.uid("orders-hot-1") && view.ready() == 3;
        self.until("the member to return", is_back).await?;
        self.await_green(3).await?;
        must(self.identity().await? == identity, "the cluster has other nodes")
    }

    async fn restart_hot(&self) -> Outcome {
        let before = self.view();
        self.cluster.kubectl(&["rollout", "restart", "statefulset/orders-hot"])?;
        let are_new = |view: &View| ["orders-hot-0", "orders-hot-1"].iter().all(|pod| view.uid(pod) != before.uid(pod));
        let after = self.until("two new pods", |view| are_new(view) && Self::has_size(view, 3)).await?;
        must(after.uid("orders-master-0") == before.uid("orders-master-0"), "the manager was restarted")?;
        self.await_green(3).await
    }

    async fn stop_and_start(&self) -> Outcome {
        let identity = self.identity().await?;
        self.cluster.kubectl(&["scale", "statefulset/orders-master", "--replicas=0"])?;
        self.until("all pods to be gone", |view| view.pods.is_empty()).await?;
        self.cluster.kubectl(&["scale", "statefulset/orders-master", "--replicas=1"])?;
        self.until("three members", |view| Self::has_size(view, 3)).await?;
        self.await_green(3).await?;
        must(self.identity().await? == identity, "the cluster has other nodes")
    }
}
