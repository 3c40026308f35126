//! The tour on a PostgreSQL cluster.

use super::scenario::{Postgres, application, autoscale, failover};
use crate::sandbox::chapters::{self, Chapter};
use crate::scenario::sandbox::returns;
use crate::scenario::sandbox::voters::operations;

pub(super) const CHAPTERS: &[Chapter] = &[
    chapters::FORM.titled("create a cluster of three: one member initializes it, and two clone the primary"),
    chapters::WRITE.titled("insert numbered rows through a multi-host connection string until the tour ends"),
    chapters::SCALE_OUT.titled("scale out to four: the new member catches up, and then votes"),
    chapters::SCALE_IN.titled("scale in to three: one member gives up its vote"),
    Chapter {
        title: "let reads come and go: the coordinator adds two replicas, and removes them",
        run: |running| Box::pin(autoscale::follow_the_load(&mut running.stage)),
    },
    Chapter {
        title: "kill -9 the primary: the pilots elect another, and the old one rejoins",
        run: |running| Box::pin(failover::kill_primary(&mut running.stage)),
    },
    Chapter {
        title: "stop the Kubernetes API, and kill -9 the primary again",
        run: |running| Box::pin(failover::kill_primary_without_api(&mut running.stage)),
    },
    Chapter {
        title: "change the pod template: the standbys restart, then the primary switches over",
        run: |running| Box::pin(application::roll(&mut running.stage)),
    },
    Chapter {
        title: "delete a member's volume: a new clone replaces it",
        run: |running| Box::pin(operations::lost_volume::<Postgres>(&mut running.stage)),
    },
    Chapter {
        title: "kill -9 all pods: the pilots elect the member with the most WAL",
        run: |running| Box::pin(returns::all_pods_killed(&mut running.stage)),
    },
    chapters::READ_BACK,
    chapters::RESTORE,
];
