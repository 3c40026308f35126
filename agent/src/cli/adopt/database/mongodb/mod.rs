//! A MongoDB replica set, or a standalone server, which becomes a replica set of one before it gets its pilot.

use super::{Check, Members, Replication, Tasks};
use bootstrap::pod::CLIENT_TLS;

pub(super) const MEMBERS: Members = Members {
    database: "mongodb",
    certificate: CLIENT_TLS,
    check: Check::Script { functions: include_str!("members.sh"), entry: "check", program: include_str!("members.js") },
};

pub(super) const TASKS: Tasks = Tasks {
    database: "mongodb",
    check: include_str!("check.sh"),
    script: include_str!("tasks.sh"),
    superuser_check: "db.runCommand({ connectionStatus: 1 }).authInfo.authenticatedUserRoles\
                      .some(({ role, db }) => role == 'root' && db == 'admin') ? 'granted' : 'denied'",
    replication: Some(Replication {
        name_flag: "--replSet",
        key_flag: "--keyFile",
        note: "warning: the server becomes a replica set, whose oplog takes 5% of the free space and at least 990 MB. Drivers \
               then connect to the members' DNS names: restart your clients afterwards, and give those outside Kubernetes \
               directConnection=true",
    }),
};
