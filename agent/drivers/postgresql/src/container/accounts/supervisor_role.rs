//! The supervisor's own role.

use crate::access::{DATABASE, SUPERVISOR};
use crate::container::binaries::printed;
use crate::container::{TaskError, failed, user};
use crate::launch::Launch;
use crate::sql::{Connection, SqlError};
use std::path::Path;
use std::process::Stdio;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

/// One statement on each line, as single-user mode reads them. A role with a grant cannot be dropped, even by a dump.
fn statements() -> String {
    format!(
        "DO $$BEGIN IF to_regrole('{SUPERVISOR}') IS NULL THEN CREATE ROLE {SUPERVISOR}; END IF; END$$;\n\
         ALTER ROLE {SUPERVISOR} SUPERUSER REPLICATION LOGIN PASSWORD NULL;\n\
         GRANT CONNECT ON DATABASE {DATABASE} TO {SUPERVISOR};\n"
    )
}

/// Repairs the role, if that is needed, through a session that does not depend on it.
pub(super) async fn repair(session: &Connection) -> Result<(), SqlError> {
    let intact = format!(
        "SELECT FROM pg_authid a, pg_database, aclexplode(datacl) AS granted \
         WHERE rolname = '{SUPERVISOR}' AND rolsuper AND rolcanlogin AND datname = '{DATABASE}' AND grantee = a.oid"
    );
    if !session.poll_rows(&intact).await?.is_empty() {
        return Ok(());
    }
    tracing::warn!("repairing the role {SUPERVISOR}, because the pilots need it");
    session.execute(&statements()).await
}

/// Creates or repairs the role with `postgres --single`, which needs no login. The command lacks only its database.
pub(crate) async fn write_offline(launch: &Launch, mut command: Command) -> Result<(), TaskError> {
    let postgres = Path::new("postgres");
    user::provide_name(launch, &mut command)?;
    command.args(["--exit_on_error=on", "--synchronous_commit=local", "--default_transaction_read_only=off"]);
    command.arg(DATABASE).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = command.spawn().map_err(failed("run", postgres))?;
    let mut written = Ok(());
    if let Some(mut input) = child.stdin.take() {
        written = input.write_all(statements().as_bytes()).await;
    }
    printed(postgres, &child.wait_with_output().await.map_err(failed("wait for", postgres))?)?;
    written.map_err(failed("write to", postgres))
}
