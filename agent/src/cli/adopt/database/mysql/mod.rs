//! A single MySQL server. Its pilot makes the changes to the data, and `tasks.sh` takes them back.

use super::Tasks;

pub(super) const TASKS: Tasks = Tasks {
    database: "mysql",
    check: include_str!("check.sh"),
    script: include_str!("tasks.sh"),
    superuser_check: "SELECT 'granted' AS answer FROM mysql.user \
                      WHERE CONCAT(User, '@', Host) = CURRENT_USER() AND Super_priv = 'Y' AND Grant_priv = 'Y'",
    replication: None,
};
