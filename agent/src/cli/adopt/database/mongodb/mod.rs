//! A standalone MongoDB server, which becomes a replica set of one before it gets its pilot.

use super::{Replication, Tasks};

pub(super) const TASKS: Tasks = Tasks {
    database: "mongodb",
    check: include_str!("check.sh"),
    script: include_str!("tasks.sh"),
    replication: Some(Replication {
        name_flag: "--replSet",
        key_flag: "--keyFile",
        note: "warning: the server becomes a replica set, whose oplog takes 5% of the free space and at least 990 MB. Drivers \
               then connect to the members' DNS names: restart your clients afterwards, and give those outside Kubernetes \
               directConnection=true",
    }),
};
