//! A single PostgreSQL server. Its pilot makes the changes to the data, and `tasks.sh` takes them back.

use super::Tasks;

pub(super) const TASKS: Tasks = Tasks {
    database: "postgresql",
    check: include_str!("check.sh"),
    script: include_str!("tasks.sh"),
    superuser_check: "SELECT 'granted' AS answer WHERE current_setting('is_superuser') = 'on'",
    replication: None,
};
