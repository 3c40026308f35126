//! `psql`, `pgbench` and pgJDBC as the application's user, with a connection string that lists all members.

use super::failover::kill_primary;
use super::jdbc::Jdbc;
use super::{Postgres, address, user};
use crate::database::postgresql::plain::run_client;
use crate::database::postgresql::servers::{APPLICATION, APPLICATION_DATABASE};
use crate::database::postgresql::sql::Target;
use crate::sandbox::process::Signal;
use crate::sandbox::process_tree;
use crate::scenario::sandbox::voters::faults::server_process;
use crate::scenario::sandbox::voters::{HELD_FOR, Inspector, contacts, eventually, secondaries};
use crate::scenario::sandbox::{Stage, StoryError, must};

/// The transactions that `pgbench` has recorded, and whether the balances agree with them.
const BOOKS: &str = "SELECT count(*), sum(delta) = (SELECT sum(abalance) FROM pgbench_accounts) FROM pgbench_history";

pub(super) fn application(stage: &Stage) -> Result<Target, StoryError> {
    Ok(Target::primary(&contacts(stage), &user(stage, APPLICATION)?).in_database(APPLICATION_DATABASE))
}

async fn psql(stage: &Stage, sql: &str, expected: &str) -> Result<(), StoryError> {
    let arguments = ["--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--command", sql];
    let printed = run_client(&stage.sandbox, "psql", &arguments, &application(stage)?).await?;
    must(printed.trim() == expected, format!("psql printed {printed:?} instead of {expected:?} for `{sql}`"))
}

/// The application's user creates a table in its database.
pub(super) async fn use_application_database(stage: &Stage) -> Result<(), StoryError> {
    let sql = "CREATE TABLE IF NOT EXISTS orders (id int); DELETE FROM orders; INSERT INTO orders VALUES (42); \
               SELECT id FROM orders";
    eventually(async || psql(stage, sql, "42").await).await
}

/// All transactions of two runs are there, although the primary dies right after the first.
pub(super) async fn pgbench_spans_a_failover(stage: &mut Stage) -> Result<(), StoryError> {
    let run = ["--no-vacuum", "--client=2", "--transactions=100"];
    run_client(&stage.sandbox, "pgbench", &["--initialize", "--quiet"], &application(stage)?).await?;
    run_client(&stage.sandbox, "pgbench", &run, &application(stage)?).await?;
    kill_primary(stage).await?;
    run_client(&stage.sandbox, "pgbench", &run, &application(stage)?).await?;
    psql(stage, BOOKS, "400|t").await?;
    stage.evidence.fact("pgbench around a failover", "all 400 transactions, and balances that agree with them", true);
    Ok(())
}

/// libpq tries no further host after an authentication error, so a sealed member must not answer with one. pgJDBC must
/// pass it too.
pub(super) async fn libpq_passes_a_closed_member(stage: &mut Stage) -> Result<(), StoryError> {
    let jdbc = Jdbc::fetch(stage).await?;
    let before = Postgres::await_clean(stage).await?;
    let leader = Postgres::leader(stage).await?;
    let mut standbys = secondaries::<Postgres>(stage).await?;
    let closed = standbys.remove(0);
    let primary = address(stage, &leader)?;
    let hosts = [address(stage, &closed)?, address(stage, &standbys[0])?, primary];
    let target = Target::primary(&hosts, &user(stage, APPLICATION)?).in_database(APPLICATION_DATABASE);
    // Without its pilot, the restarted member stays sealed.
    must(stage.sandbox.signal(&closed, "pilot", Signal::Stop), format!("{closed} runs no pilot"))?;
    process_tree::kill([server_process(&before, &closed)?]);
    stage.killed += 1;
    tokio::time::sleep(2 * HELD_FOR).await;
    let connected = run_client(&stage.sandbox, "psql", &["--no-psqlrc", "--command", "SELECT 1"], &target).await;
    let found = jdbc.find_primary(stage, &hosts).await;
    stage.sandbox.signal(&closed, "pilot", Signal::Continue);
    connected?;
    let found = found?;
    must(found == primary.ip().to_string(), format!("pgJDBC reached {found} instead of {leader}"))?;
    Postgres::await_clean(stage).await?;
    stage.evidence.fact("psql and pgJDBC with a closed member as the first host", "both reached the primary", true);
    Ok(())
}
