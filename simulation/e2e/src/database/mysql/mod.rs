//! The suites of MySQL that need no Kubernetes.

use crate::suite::Suite;
use crate::suites::Database::Mysql;

pub(crate) fn suites() -> Vec<Suite> {
    vec![
        Mysql.smoke("mysql", "real MySQL: a failover and a complete outage"),
        Mysql.line("mysql-released", "real MySQL: restoring the backups that earlier releases took"),
        Mysql.line("mysql-9", "real MySQL 9: a failover, a complete outage and a restore"),
        Mysql.line("mysql-django", "Django on real MySQL: migrations, a rollout, a failover and a restore"),
        Mysql.line("mysql-operations", "real MySQL: an interrupted formation, switchovers, restarts, API outages"),
        Mysql
            .line("mysql-sessions", "real MySQL: hand-overs beside statements, locks, events and channels; torn files"),
        Mysql.line("mysql-scale", "real MySQL: plans, scaling to one member and back, a lost volume"),
        Mysql.line("mysql-large", "real MySQL: nine members, and their complete outage"),
        Mysql.line("mysql-clone", "real MySQL: slow and interrupted clones"),
        Mysql.line("mysql-outage", "real MySQL: complete outages and a lost majority, ended without approval"),
        Mysql.line("mysql-drill", "real MySQL: drills, a corrupt page, a missing segment and a missing plugin"),
        Mysql.line("mysql-spares", "real MySQL: two dead nodes in a row, and a backup and restore beside one"),
        Mysql.line("mysql-recovery", "real MySQL: a shrunken group, a missing member and lost volumes"),
        Mysql.line("mysql-rejoin", "real MySQL: expelled, errant and stale members"),
        Mysql.line("mysql-replica", "real MySQL: an external replica follows a failover and an outage"),
        Mysql.line("mysql-upgrade", "real MySQL from 8.4 to 9: the pause, the approval, a refused downgrade"),
        Mysql.line("mysql-adopt", "real MySQL: a single server becomes a group, and runs alone again"),
        Mysql.line("mysql-security", "real MySQL: passwords, TLS, their renewal, and a restore with them"),
        Mysql.line("mysql-backup", "real MySQL: incremental backups, an export, and partial restores"),
        Mysql.line("mysql-restore", "real MySQL: refused and interrupted restores"),
        Mysql.line("mysql-archive", "real MySQL: restores to the end of the archive, old data, purged logs and a gap"),
        Mysql.line("mysql-drops", "real MySQL: drops and truncations are listed, and restores stop just before them"),
        Mysql.line("mysql-pitr", "real MySQL: point-in-time restore across a failover and a storage outage"),
        Mysql.chaos("real MySQL under 20 minutes of faults and complete outages: no lost write, and a constant total"),
        Mysql.life(1, 44, "--aged"),
        Mysql.life(3, 16, ""),
        Mysql.ipv6(3),
        Mysql.top(1),
        Mysql.slow_replicas(),
        Mysql.damaged_file(),
        Mysql.cheap_restores(),
        Mysql.switchovers(),
        Mysql.drivers("real MySQL: a user's Secret in Python, Node.js, Java and Go drivers"),
        Mysql.restored_users(),
        Mysql.import(
            "real MySQL: imports from a plain 8.0 under writes, with faults, a planted difference and cancellations",
        ),
        Mysql.standby("", "real MySQL: a standby site under writes, with moves, gaps, killed pilots and a disaster"),
    ]
}
