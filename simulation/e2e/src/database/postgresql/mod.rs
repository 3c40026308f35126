//! The suites of PostgreSQL that need no Kubernetes.

use crate::inputs::{ELECTION, Program};
use crate::kinds::{shell, stories};
use crate::suite::{Run, Suite, Tier};
use crate::suites::Database::Postgresql;

const IN_DEBIAN: &str = "--config \"target.'cfg(unix)'.runner = '$PWD/.ci/debian'\"";
const ALL_ON_17: &str = "postgresql-failover,postgresql-outage,postgresql-operations,postgresql-settings,\
    postgresql-scale,postgresql-recovery,postgresql-slots,postgresql-security,postgresql-backup,postgresql-restore,\
    postgresql-archive,postgresql-pitr,postgresql-minor-upgrade,postgresql-adopt,postgresql-drops";
const ALL_ON_OLDER: &str = "postgresql-failover,postgresql-outage,postgresql-operations,postgresql-settings,\
    postgresql-scale,postgresql-recovery,postgresql-security,postgresql-drill,postgresql-restore,\
    postgresql-archive,postgresql-minor-upgrade,postgresql-major-upgrade,postgresql-adopt";

pub(crate) fn suites() -> Vec<Suite> {
    vec![
        Postgresql
            .suite("election", "all searches and random walks of the election's model check")
            .reads(ELECTION)
            .run_with(
                "PILOT_ALL_CASES=1",
                shell("cargo test --profile simulator -p election --lib -- --include-ignored"),
            )
            .minutes(15),
        Postgresql.smoke("postgresql", "real PostgreSQL: a failover and a complete outage"),
        Postgresql.line("postgresql-released", "real PostgreSQL: restoring the backups that earlier releases took"),
        older(15, "", "postgresql,postgresql-backup,postgresql-pitr", "a failover, backups and restores"),
        older(15, "-schedules", "postgresql-schedules", "the election's schedules, and declared users"),
        older(15, "-upgrade", "postgresql-major-upgrade", "a major upgrade to 18"),
        older(16, "", "postgresql,postgresql-backup,postgresql-pitr", "a failover, backups and restores"),
        older(16, "-schedules", "postgresql-schedules", "the election's schedules, and declared users"),
        older(16, "-upgrade", "postgresql-major-upgrade", "a major upgrade to 18"),
        Postgresql.line("postgresql-17", "real PostgreSQL 17: failovers, a complete outage and a restore"),
        Postgresql
            .line("postgresql-failover", "real PostgreSQL: a crashed, frozen or cut-off primary, also without the API"),
        Postgresql
            .line("postgresql-outage", "real PostgreSQL: a lost majority, a diverged primary and complete outages"),
        Postgresql
            .line("postgresql-django", "Django on real PostgreSQL: migrations, a rollout, a failover and a restore"),
        Postgresql.line(
            "postgresql-operations",
            "real PostgreSQL: an interrupted formation, switchovers, restarts, API outages",
        ),
        Postgresql.line("postgresql-settings", "real PostgreSQL: reloaded and rolled settings, and ALTER SYSTEM"),
        Postgresql.line("postgresql-scale", "real PostgreSQL: scaling to five members, to one and back"),
        Postgresql.line(
            "postgresql-drill",
            "real PostgreSQL: drills, a corrupt page, a missing segment and a missing extension",
        ),
        Postgresql
            .line("postgresql-spares", "real PostgreSQL: two dead nodes in a row, and a backup and restore beside one"),
        Postgresql.line(
            "postgresql-recovery",
            "real PostgreSQL: a lost volume of the primary or a standby, and a lost majority",
        ),
        Postgresql
            .line("postgresql-slots", "real PostgreSQL: logical slots across failovers, and the limit on retained WAL"),
        Postgresql
            .line("postgresql-security", "real PostgreSQL: passwords, TLS, their renewal, and a restore with them"),
        Postgresql.line(
            "postgresql-backup",
            "real PostgreSQL: incremental backups, an export, partial restores, a new cluster",
        ),
        Postgresql.line("postgresql-restore", "real PostgreSQL: refused and interrupted restores"),
        Postgresql.line(
            "postgresql-archive",
            "real PostgreSQL: restores to the end of the archive, old data, an outage and a gap",
        ),
        Postgresql
            .line("postgresql-drops", "real PostgreSQL: drops are listed by name, and restores stop just before them"),
        Postgresql
            .line("postgresql-pitr", "real PostgreSQL: point-in-time restore across a failover and a storage outage"),
        Postgresql.line("postgresql-minor-upgrade", "real PostgreSQL: a rolling minor upgrade, and its rollback"),
        Postgresql.line(
            "postgresql-major-upgrade",
            "real PostgreSQL from 17 to 18: the backup, the approval, a refused downgrade",
        ),
        Postgresql.line(
            "postgresql-upgrade-faults",
            "real PostgreSQL from 17 to 18: a blocked, a failed and a killed upgrade",
        ),
        Postgresql
            .line("postgresql-adopt", "real PostgreSQL: a single server grows to three members, and runs alone again"),
        Postgresql
            .suite(
                "postgresql-debian",
                "Debian's PostgreSQL 17 with PostGIS and pgvector: a failover and both kinds of restore; needs root",
            )
            .run_with("PILOT_STORIES=postgresql-debian", Run::Test(Program::Stories, IN_DEBIAN)),
        Postgresql
            .suite(
                "postgresql-schedules",
                "real PostgreSQL 18 and 17: the orders of events that lose commits under simpler protocols",
            )
            .run_with("PILOT_POSTGRESQL=18", stories("postgresql-schedules"))
            .run_with("PILOT_POSTGRESQL=17", stories("postgresql-schedules"))
            .run(shell("early=$(.ci/fetch postgresql 17.4)"))
            .run_with(
                "PILOT_POSTGRESQL=17 PILOT_E2E_POSTGRESQL_17=$early",
                stories("postgresql-schedules::checkpointer"),
            ),
        Postgresql
            .suite("postgresql-all-on-17", "the lines of real PostgreSQL that run on 18 by default, on 17")
            .run_with("PILOT_POSTGRESQL=17", stories(ALL_ON_17))
            .tier(Tier::Soak)
            .minutes(60),
        Postgresql
            .suite(
                "postgresql-all-on-15-and-16",
                "the other lines of real PostgreSQL on 15 and 16, and the upgrade of each to the next version",
            )
            .run_with("PILOT_POSTGRESQL=15 PILOT_POSTGRESQL_NEXT=16", stories(ALL_ON_OLDER))
            .run_with("PILOT_POSTGRESQL=16 PILOT_POSTGRESQL_NEXT=17", stories(ALL_ON_OLDER))
            .tier(Tier::Soak)
            .minutes(100),
        Postgresql.chaos("real PostgreSQL under 20 minutes of faults and outages: no lost write, and a constant total"),
        Postgresql.life(1, 110, "--aged"),
        Postgresql.life(3, 40, ""),
        power_cuts(15),
        power_cuts(16),
        power_cuts(17),
        power_cuts(18),
        Postgresql.ipv6(3),
        Postgresql.top(3),
        Postgresql.damaged_file(),
        Postgresql.cheap_restores(),
        Postgresql.switchovers(),
        Postgresql.drivers(
            "real PostgreSQL: a user's Secret in Python, Node.js, Java and Go drivers, also through the pooler",
        ),
        Postgresql.restored_users(),
        Postgresql.import(
            "real PostgreSQL: imports from a plain 14 under writes, with faults, a planted \
             difference and cancellations",
        ),
        Postgresql.standby(
            "",
            "real PostgreSQL: a standby site under writes, with moves, gaps, killed pilots and a disaster",
        ),
    ]
}

/// Lines of the `stories` program on an older major version.
fn older(major: u32, suffix: &str, lines: &str, about: &str) -> Suite {
    let suite = Postgresql.suite(&format!("postgresql-{major}{suffix}"), &format!("real PostgreSQL {major}: {about}"));
    suite.run_with(&format!("PILOT_POSTGRESQL={major}"), stories(lines))
}

/// Power cuts in quick succession on one major version.
fn power_cuts(major: u32) -> Suite {
    let about = format!("PostgreSQL {major} loses no commit in 150 power cuts, also in elections and rewinds");
    let run = Run::Test(Program::Simulation, "chaos::power_cuts_lose -- --ignored --nocapture");
    let suite = Postgresql.suite(&format!("power-cuts-{major}"), &about);
    suite.run_with(&format!("PILOT_POSTGRESQL={major}"), run).minutes(30)
}
