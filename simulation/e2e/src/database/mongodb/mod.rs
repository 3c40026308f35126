//! The suites of MongoDB that need no Kubernetes.

use crate::inputs::Program;
use crate::suite::{Run, Suite};
use crate::suites::Database::Mongodb;

pub(crate) fn suites() -> Vec<Suite> {
    vec![
        Mongodb.smoke("mongodb", "real MongoDB: a failover and a lost volume"),
        Mongodb.line(
            "mongodb-operations",
            "real MongoDB: an interrupted formation, switchovers, restarts, scaling to one member and back",
        ),
        Mongodb.line("mongodb-large", "real MongoDB: eight members, of which seven vote"),
        Mongodb
            .line("mongodb-drill", "real MongoDB: drills, a replay's disk space, a corrupt page and a missing segment"),
        Mongodb.line("mongodb-spares", "real MongoDB: two dead nodes in a row, and a backup and restore beside one"),
        Mongodb.line("mongodb-recovery", "real MongoDB: an empty voter without and with pilots, and a lost majority"),
        Mongodb.line("mongodb-sync", "real MongoDB: a long initial sync, and a member outside the oplog window"),
        Mongodb.line(
            "mongodb-upgrade",
            "real MongoDB: 7.0 to 8.0, the approval of the FCV, a rollback, a refused downgrade",
        ),
        Mongodb.line("mongodb-adopt", "real MongoDB: adopting a replica set that ran without pilots"),
        Mongodb.line("mongodb-security", "real MongoDB: passwords, TLS, certificate renewal, and a restore with them"),
        Mongodb.line(
            "mongodb-backup",
            "real MongoDB: incremental backups, the lock, and refused, partial and interrupted restores",
        ),
        Mongodb.line("mongodb-drops", "real MongoDB: drops are listed, and restores stop just before them"),
        Mongodb.line(
            "mongodb-archive",
            "real MongoDB: restores to a time and to the end of the archive, old data, and a gap",
        ),
        Mongodb.line("mongodb-released", "real MongoDB: restoring the backups that earlier releases took"),
        Mongodb.chaos("real MongoDB under 20 minutes of faults: no lost write, and linearizable reads and updates"),
        Mongodb.life(1, 44, "--aged"),
        Mongodb.life(3, 16, ""),
        Mongodb
            .suite(
                "chaos-disks",
                "`sandbox chaos` finds a hung primary that keeps its role, and passes if the pilots move the role",
            )
            .run(Run::Test(Program::Simulation, "chaos::hung_primary -- --ignored --nocapture")),
        Mongodb.ipv6(3),
        Mongodb.top(1),
        Mongodb.slow_replicas(),
        Mongodb.damaged_file(),
        Mongodb.cheap_restores(),
        Mongodb.drivers("real MongoDB: a user's Secret in Python, Node.js, Java and Go drivers"),
        Mongodb.restored_users(),
        Mongodb.import(
            "real MongoDB: imports from a plain 7.0 under writes, with faults, a planted difference \
             and cancellations",
        ),
        Mongodb.standby(
            "--passwords",
            "real MongoDB: a standby site under writes, with moves, gaps, killed pilots and a disaster",
        ),
    ]
}
