//! Restores of a part that must be exact or refused, and backups of a member that differs from the primary.

use super::{MySql, primary};
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::voters::backup::restore_with_approval;
use crate::scenario::sandbox::voters::{Inspector, approve};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};

/// The same moment, written by sessions in three time zones.
const SALES: &str = "CREATE DATABASE sales; \
    CREATE TABLE sales.tokyo (id INT AUTO_INCREMENT PRIMARY KEY, at TIMESTAMP(3), day DATETIME AS (at) STORED) \
        AUTO_INCREMENT = 90; \
    CREATE TABLE sales.utc (id INT AUTO_INCREMENT PRIMARY KEY, at TIMESTAMP(3), day DATETIME AS (at) STORED) \
        AUTO_INCREMENT = 90; \
    CREATE TABLE sales.lima LIKE sales.utc; \
    SET time_zone = '+09:00'; INSERT INTO sales.tokyo (id, at) VALUES (1, '2026-04-01 08:00:00'), (2, NULL); \
    SET time_zone = '+00:00'; INSERT INTO sales.utc (id, at) VALUES (1, '2026-03-31 23:00:00'); \
    SET time_zone = '-05:00'; INSERT INTO sales.lima (id, at) VALUES (1, '2026-03-31 18:00:00')";
const EXACT: &str = "INSERT INTO sales.utc (at) VALUES (NULL); \
    SELECT COUNT(*) FROM sales.tokyo t JOIN sales.utc u USING (id, at) WHERE UNIX_TIMESTAMP(at) = 1774998000 \
    AND t.day = '2026-04-01 08:00:00' AND u.day = '2026-03-31 23:00:00' AND LAST_INSERT_ID() = 90";
/// Views that read a function, each other and a table of another database, and a trigger.
const REPORTS: &str = "CREATE DATABASE crm; CREATE TABLE crm.people (id INT PRIMARY KEY, fax TEXT); \
    CREATE DATABASE reports; USE reports; CREATE TABLE totals (id INT PRIMARY KEY, note TEXT); \
    CREATE TRIGGER noted BEFORE INSERT ON totals FOR EACH ROW SET NEW.note = 'new'; \
    CREATE FUNCTION twice (n INT) RETURNS INT DETERMINISTIC RETURN n * 2; \
    CREATE VIEW sums (n) AS SELECT twice(id) FROM totals; \
    CREATE VIEW faxes AS SELECT s.n, p.fax FROM sums s JOIN crm.people p ON p.id = s.n; \
    CREATE DATABASE broken; CREATE TABLE broken.rows_ (id INT PRIMARY KEY, gone INT); \
    CREATE TRIGGER broken.stale BEFORE INSERT ON broken.rows_ FOR EACH ROW SET NEW.gone = 1; \
    ALTER TABLE broken.rows_ DROP gone";
const REPLACE_REPORTS: &str = "restore latest --only reports --replace";

async fn check_refused(stage: &Stage, command: &str, cause: &str) -> Result<(), StoryError> {
    let result = backup(stage, command).await;
    let is_refused = result.as_ref().is_err_and(|error| error.to_string().contains(cause));
    must(is_refused, format!("`{command}` was not refused with `{cause}`: {result:?}"))
}

/// A stored column that depends on the time zone keeps its values, or the restore is refused.
pub(super) async fn generated_columns_are_exact(stage: &mut Stage) -> Result<(), StoryError> {
    primary(stage)?.execute(SALES).await?;
    backup(stage, "create").await?;
    primary(stage)?.execute("DROP DATABASE sales; SET GLOBAL time_zone = '+09:00'").await?;
    backup(stage, "restore latest --only sales.tokyo --only sales.utc").await?;
    must(primary(stage)?.value(EXACT).await? == 1, "a generated value, a time or the next ID has changed")?;
    check_refused(stage, "restore latest --only sales.lima", "stored generated column").await?;
    primary(stage)?.execute("SET GLOBAL time_zone = DEFAULT").await?;
    stage.evidence.fact("stored generated columns", "restored exactly, or refused", true);
    Ok(())
}

/// What would fail in the switch is refused before it, also if it arises while the restore waits for approval.
pub(super) async fn obstacles_are_found_first(stage: &mut Stage) -> Result<(), StoryError> {
    primary(stage)?.execute(REPORTS).await?;
    backup(stage, "create").await?;
    check_refused(stage, "restore latest --only broken --replace", "cannot create the trigger broken.stale").await?;
    primary(stage)?.execute("ALTER TABLE crm.people DROP fax").await?;
    check_refused(stage, REPLACE_REPORTS, "cannot create the view reports.faxes").await?;

    primary(stage)?.execute("ALTER TABLE crm.people ADD fax TEXT").await?;
    let pending = backup(stage, REPLACE_REPORTS).await?;
    let operation = pending["approval"].as_str().ok_or_else(|| failed(format!("no approval in {pending}")))?;
    primary(stage)?.execute("ALTER DATABASE reports READ ONLY = 1").await?;
    approve(stage, operation).await?;
    check_refused(stage, "wait", "read-only database").await?;
    MySql::await_clean(stage).await?;

    primary(stage)?.execute("ALTER DATABASE reports READ ONLY = 0; DROP VIEW reports.faxes").await?;
    restore_with_approval(stage, REPLACE_REPORTS).await?;
    backup(stage, "wait").await?;
    primary(stage)?.execute("SELECT fax FROM reports.faxes; DROP DATABASE broken").await?;
    stage.evidence.fact("an outdated view or trigger, and a read-only database", "refused before the switch", true);
    Ok(())
}

/// A database that only the primary has is named by the backup, which a secondary takes.
pub(super) async fn unlogged_database_is_reported(stage: &mut Stage) -> Result<(), StoryError> {
    let unlogged = primary(stage)?;
    unlogged.execute("SET sql_log_bin = 0; CREATE DATABASE forced; CREATE TABLE forced.t (id INT PRIMARY KEY)").await?;
    let result = backup(stage, "create").await?.to_string();
    must(result.contains("DIFFERS from the primary in forced"), format!("the backup has no warning: {result}"))?;
    unlogged.execute("SET sql_log_bin = 0; DROP DATABASE forced").await?;
    stage.evidence.fact("a database on the primary only", "named by the backup", true);
    Ok(())
}
