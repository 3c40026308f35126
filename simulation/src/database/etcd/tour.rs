//! The tour on an etcd cluster.

use super::scenario::Etcd;
use crate::sandbox::chapters::{self, Chapter};
use crate::scenario::sandbox::{roll, voters};

pub(super) const CHAPTERS: &[Chapter] = &[
    chapters::FORM,
    chapters::WRITE.titled("put numbered keys until the tour ends"),
    chapters::SCALE_OUT.titled("scale out to four: a learner joins and is promoted"),
    chapters::SCALE_IN.titled("scale in to three: one member is removed"),
    Chapter {
        title: "delete a member's volume: a new member replaces it",
        run: |running| Box::pin(voters::operations::lost_volume::<Etcd>(&mut running.stage)),
    },
    chapters::KILL_DATABASE,
    Chapter {
        title: "change the pod template: the members restart, the leader last",
        run: |running| Box::pin(roll::roll(&mut running.stage)),
    },
    chapters::API_OUTAGE,
    chapters::READ_BACK.titled("read back every acknowledged key"),
    chapters::RESTORE,
];
