//! The tour on a MongoDB replica set.

use super::scenario::{Mongo, operations};
use crate::sandbox::chapters::{self, Chapter};
use crate::scenario::sandbox::{roll, voters};

pub(super) const CHAPTERS: &[Chapter] = &[
    chapters::FORM,
    chapters::WRITE.titled("insert numbered documents with majority write concern until the tour ends"),
    chapters::SCALE_OUT.titled("scale out to four: a member joins, and votes once it has caught up"),
    chapters::SCALE_IN.titled("scale in to three: one member is removed"),
    Chapter {
        title: "delete a member's volume: a new member replaces it",
        run: |running| Box::pin(voters::operations::lost_volume::<Mongo>(&mut running.stage)),
    },
    Chapter {
        title: "kill -9 the primary: its pilot calls an election at once",
        run: |running| Box::pin(operations::kill_primary(&mut running.stage)),
    },
    Chapter {
        title: "change the pod template: the members restart, the primary last",
        run: |running| Box::pin(roll::roll(&mut running.stage)),
    },
    chapters::API_OUTAGE,
    chapters::READ_BACK.titled("read back every acknowledged document"),
    chapters::RESTORE,
];
