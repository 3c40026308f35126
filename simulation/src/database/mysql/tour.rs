//! The tour on a MySQL group.

use super::scenario::{MySql, failover};
use crate::sandbox::chapters::{self, Chapter};
use crate::scenario::sandbox::voters::operations;
use crate::scenario::sandbox::{returns, roll};

pub(super) const CHAPTERS: &[Chapter] = &[
    chapters::FORM.titled("create a group of three: one member bootstraps it, and two join by clone"),
    chapters::WRITE.titled("insert numbered rows on the primary until the tour ends"),
    chapters::SCALE_OUT.titled("scale out to four: the new member clones a secondary"),
    chapters::SCALE_IN.titled("scale in to three: one member leaves the group"),
    Chapter {
        title: "change the pod template: the members restart, the primary last",
        run: |running| Box::pin(roll::roll(&mut running.stage)),
    },
    Chapter {
        title: "kill -9 the primary: the group elects another, and the old one rejoins",
        run: |running| Box::pin(failover::kill_primary(&mut running.stage)),
    },
    Chapter {
        title: "kill -9 all pods: the pilots restart the group from the member with all data",
        run: |running| Box::pin(returns::all_pods_killed(&mut running.stage)),
    },
    Chapter {
        title: "delete a member's volume: a new member replaces it",
        run: |running| Box::pin(operations::lost_volume::<MySql>(&mut running.stage)),
    },
    chapters::API_OUTAGE,
    chapters::READ_BACK,
    chapters::RESTORE,
];
