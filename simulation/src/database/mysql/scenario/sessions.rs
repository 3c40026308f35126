//! Changes of the primary beside long statements, locks, events and inbound replication.

use super::failover::kill_primary;
use super::{MySql, application, member, primary};
use crate::database::mysql::plain::PlainServer;
use crate::database::mysql::pymysql::{Connection, PATIENT};
use crate::sandbox::addresses;
use crate::scenario::sandbox::command::pilot;
use crate::scenario::sandbox::voters::operations::switch_to;
use crate::scenario::sandbox::voters::{Inspector, await_condition, await_no_condition, eventually, secondaries};
use crate::scenario::sandbox::{Stage, StoryError, must, steps};
use protocol::primary::REROUTED_WITHIN;
use serde_json::{Value, json};

/// Creates a table in the application's database with one row, and returns the primary and a secondary.
async fn prepare(stage: &Stage, table: &str) -> Result<(String, String), StoryError> {
    let sql = format!("CREATE TABLE shop.{table} (id INT PRIMARY KEY, n INT); INSERT INTO shop.{table} VALUES (1, 1)");
    primary(stage)?.execute(&sql).await?;
    MySql::await_clean(stage).await?;
    Ok((MySql::leader(stage).await?, secondaries::<MySql>(stage).await?.pop().unwrap_or_default()))
}

async fn await_rows(server: &Connection, query: &str, expected: Value) -> Result<(), StoryError> {
    eventually(async || {
        let found = server.rows(query).await?;
        must(found == expected, format!("{query} returns {found} instead of {expected}"))
    })
    .await
}

/// Requests a switchover once a session on the primary is in this state.
async fn switch_during(stage: &Stage, state: &str, successor: &str) -> Result<String, StoryError> {
    let query = format!("SELECT COUNT(*) FROM performance_schema.processlist WHERE STATE = '{state}'");
    await_rows(&primary(stage)?, &query, json!([[1]])).await?;
    pilot(stage, &format!("switchover {successor}")).await
}

/// The primary runs an endless update, and a client of the successor holds the global read lock.
pub(super) async fn long_statement_is_ended(stage: &mut Stage) -> Result<(), StoryError> {
    let (first, second) = prepare(stage, "updated").await?;
    let client = application(stage, &first).await?;
    let dump = member(stage, &second)?;
    let switch = async {
        dump.execute("FLUSH TABLES WITH READ LOCK").await?;
        switch_during(stage, "User sleep", &second).await
    };
    let (updated, switched) = tokio::join!(client.run("UPDATE shop.updated SET n = SLEEP(3600)", PATIENT), switch);
    switched?;
    must(updated.is_err(), "the endless update has committed")?;
    MySql::await_clean(stage).await?;
    await_rows(&primary(stage)?, "SELECT n FROM shop.updated", json!([[1]])).await
}

/// A transaction that is running when the Services have moved commits, and the successor has its own `init_connect` again.
pub(super) async fn transaction_finishes(stage: &mut Stage) -> Result<(), StoryError> {
    let (first, second) = prepare(stage, "finished").await?;
    let client = application(stage, &first).await?;
    let successor = member(stage, &second)?;
    successor.execute("SET GLOBAL init_connect = 'SET @own = 1'").await?;
    let commit = async {
        await_rows(&successor, "SELECT IS_FREE_LOCK('pilotmesh hand-over')", json!([[0]])).await?;
        client.execute("SET autocommit = 0; UPDATE shop.finished SET n = 2").await?;
        tokio::time::sleep(REROUTED_WITHIN * 2).await;
        client.execute("COMMIT").await
    };
    let switch = format!("switchover {second}");
    tokio::try_join!(commit, pilot(stage, &switch))?;
    await_rows(&successor, "SELECT n, @@init_connect FROM shop.finished", json!([[2, "SET @own = 1"]])).await?;
    successor.execute("SET GLOBAL init_connect = ''").await
}

/// A session that is never between two transactions is closed before the next one writes, and loses none.
pub(super) async fn busy_session_loses_nothing(stage: &mut Stage) -> Result<(), StoryError> {
    let (first, second) = prepare(stage, "busy").await?;
    let client = application(stage, &first).await?;
    let write = async {
        let mut expected = 1;
        while client.execute("COMMIT; BEGIN; UPDATE shop.busy SET n = n + 1").await.is_ok() {
            expected += 1;
            tokio::time::sleep(REROUTED_WITHIN / 5).await;
        }
        Ok(expected)
    };
    let switch = format!("switchover {second}");
    let (expected, _) = tokio::try_join!(write, pilot(stage, &switch))?;
    must(expected > 2, "the session has ended before the switchover")?;
    await_rows(&member(stage, &second)?, "SELECT n FROM shop.busy", json!([[expected]])).await
}

/// The switchover is refused, and the schema change completes.
pub(super) async fn schema_change_is_spared(stage: &mut Stage) -> Result<(), StoryError> {
    let (first, second) = prepare(stage, "altered").await?;
    let reader = application(stage, &first).await?;
    reader.execute("BEGIN; SELECT * FROM shop.altered").await?;
    let client = application(stage, &first).await?;
    let switch = async {
        let result = switch_during(stage, "Waiting for table metadata lock", &second).await;
        reader.execute("COMMIT").await?;
        let is_refused = result.as_ref().is_err_and(|error| error.to_string().contains("is altering shop.altered"));
        must(is_refused, format!("the switchover gave {result:?}"))
    };
    tokio::try_join!(client.execute("CREATE INDEX by_n ON shop.altered (n)"), switch).map(drop)
}

/// The switchover is refused, because all clients would wait for the rollback.
pub(super) async fn large_write_is_spared(stage: &mut Stage) -> Result<(), StoryError> {
    let (first, second) = prepare(stage, "loaded").await?;
    let holder = application(stage, &first).await?;
    holder.execute("DO GET_LOCK('load', 0)").await?;
    let client = application(stage, &first).await?;
    let load = "BEGIN; INSERT INTO shop.loaded \
                WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 320) \
                SELECT a.n * 1000 + b.n, 0 FROM c a, c b";
    client.execute(load).await?;
    let switch = async {
        let result = switch_during(stage, "User lock", &second).await;
        holder.execute("DO RELEASE_LOCK('load')").await?;
        let is_refused = result.as_ref().is_err_and(|error| error.to_string().contains("has changed 102400 rows"));
        must(is_refused, format!("the switchover gave {result:?}"))
    };
    tokio::try_join!(client.execute("DO GET_LOCK('load', -1); ROLLBACK"), switch).map(drop)
}

/// An idle reader blocks the applier of each secondary when the primary dies.
pub(super) async fn idle_readers_are_disconnected(stage: &mut Stage) -> Result<(), StoryError> {
    const WEIGHT: &str = "SELECT @@group_replication_member_weight";
    let (first, _) = prepare(stage, "browsed").await?;
    let pods = secondaries::<MySql>(stage).await?;
    let mut readers = Vec::new();
    for pod in &pods {
        let reader = application(stage, pod).await?;
        reader.execute("BEGIN; SELECT * FROM shop.browsed").await?;
        readers.push(reader);
    }
    primary(stage)?.execute("ALTER TABLE shop.browsed ADD note TEXT").await?;
    for pod in &pods {
        await_rows(&member(stage, pod)?, WEIGHT, json!([[1]])).await?;
    }
    let await_successor = async |client: Connection| {
        await_rows(&client, "SELECT COUNT(*) FROM shop.browsed WHERE @@server_uuid <> note", json!([[1]])).await?;
        drop(readers);
        Ok::<(), StoryError>(())
    };
    let client = primary(stage)?;
    client.execute("UPDATE shop.browsed SET note = @@server_uuid").await?;
    tokio::try_join!(steps::kill_database(stage, &first), await_successor(client))?;
    MySql::await_clean(stage).await?;
    for pod in &pods {
        await_rows(&member(stage, pod)?, WEIGHT, json!([[50]])).await?;
    }
    Ok(())
}

/// After a switchover and a failover, the enabled event runs as its definer, and the disabled one does not.
pub(super) async fn events_follow(stage: &mut Stage) -> Result<(), StoryError> {
    const EVENTS: &str = "SELECT STATUS, DEFINER FROM information_schema.EVENTS ORDER BY EVENT_NAME";
    let (first, second) = prepare(stage, "ticks").await?;
    let sql = "CREATE EVENT shop.`a'``b` ON SCHEDULE EVERY 1 SECOND DO UPDATE shop.ticks SET n = 2; \
               CREATE EVENT shop.paused ON SCHEDULE EVERY 1 SECOND DISABLE DO DELETE FROM shop.ticks";
    application(stage, &first).await?.execute(sql).await?;
    let check = async |client: Connection| {
        await_rows(&client, EVENTS, json!([["ENABLED", "app@%"], ["DISABLED", "app@%"]])).await?;
        client.execute("UPDATE shop.ticks SET n = 1").await?;
        await_rows(&client, "SELECT n FROM shop.ticks", json!([[2]])).await
    };
    switch_to::<MySql>(stage, &second).await?;
    check(primary(stage)?).await?;
    switch_under_backup_lock(stage, &first).await?;
    check(primary(stage)?).await?;
    MySql::await_clean(stage).await?;
    kill_primary(stage).await?;
    check(primary(stage)?).await?;
    primary(stage)?.execute("DROP EVENT shop.`a'``b`").await
}

/// Holds the backup lock on the successor until an attempt of its pilot to resume the events has timed out.
async fn switch_under_backup_lock(stage: &Stage, successor: &str) -> Result<(), StoryError> {
    const WAITING: &str = "SELECT COUNT(*) FROM performance_schema.processlist WHERE INFO LIKE 'ALTER DEFINER%'";
    MySql::await_clean(stage).await?;
    let backup = member(stage, successor)?;
    backup.execute("LOCK INSTANCE FOR BACKUP").await?;
    pilot(stage, &format!("switchover {successor}")).await?;
    await_rows(&backup, WAITING, json!([[1]])).await?;
    await_rows(&backup, WAITING, json!([[0]])).await?;
    backup.execute("UNLOCK INSTANCE").await
}

/// A channel keeps the primary until the successor has it too, and then moves. Its source refuses the login, so it keeps connecting.
pub(super) async fn channel_follows(stage: &mut Stage) -> Result<(), StoryError> {
    let (first, second) = prepare(stage, "fed").await?;
    let source = stage.pod(&first)?.address;
    let define = format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '{source}', SOURCE_USER = 'feed', SOURCE_AUTO_POSITION = 1 \
         FOR CHANNEL 'old'"
    );
    member(stage, &first)?.execute(&format!("{define}; START REPLICA FOR CHANNEL 'old'")).await?;
    let result = pilot(stage, &format!("switchover {second}")).await;
    let is_refused = result.as_ref().is_err_and(|error| error.to_string().contains("define it there"));
    must(is_refused, format!("the switchover gave {result:?}"))?;
    member(stage, &second)?.execute(&define).await?;
    switch_to::<MySql>(stage, &second).await?;
    let state = "SELECT SERVICE_STATE FROM performance_schema.replication_applier_status WHERE CHANNEL_NAME = 'old'";
    await_rows(&primary(stage)?, state, json!([["ON"]])).await?;
    for pod in [&first, &second] {
        member(stage, pod)?.execute("STOP REPLICA FOR CHANNEL 'old'; RESET REPLICA ALL FOR CHANNEL 'old'").await?;
    }
    Ok(())
}

/// The applier of a channel waits for a client's row lock. The switchover ends that client, and each change is applied once.
pub(super) async fn channel_is_unblocked(stage: &mut Stage) -> Result<(), StoryError> {
    const CHANGE: &str = "UPDATE shop.piped SET n = n + 1";
    let (first, second) = prepare(stage, "piped").await?;
    let mut server = start_source(stage, [&first, &second]).await?;
    let source = server.connect();
    member(stage, &first)?.execute("START REPLICA FOR CHANNEL 'pipe'").await?;
    let holder = application(stage, &first).await?;
    holder.execute("BEGIN; SELECT * FROM shop.piped FOR UPDATE").await?;
    source.execute(CHANGE).await?;
    await_rows(&primary(stage)?, "SELECT COUNT(*) > 0 FROM performance_schema.data_lock_waits", json!([[1]])).await?;

    pilot(stage, &format!("switchover {second}")).await?;
    must(holder.execute("COMMIT").await.is_err(), "the client that held the lock is still connected")?;
    source.execute(CHANGE).await?;
    await_rows(&primary(stage)?, "SELECT n FROM shop.piped", json!([[3]])).await?;
    for pod in [&first, &second] {
        member(stage, pod)?.execute("STOP REPLICA FOR CHANNEL 'pipe'; RESET REPLICA ALL FOR CHANNEL 'pipe'").await?;
    }
    server.stop().await
}

/// Starts a server outside the cluster with a copy of `shop.piped`, and defines the channel `pipe` from it on these pods.
async fn start_source(stage: &Stage, pods: [&String; 2]) -> Result<PlainServer, StoryError> {
    let options = stage.sandbox.options();
    let address = addresses::spare(options.octet, 0);
    let mut server = PlainServer::new(&stage.sandbox, "source", address, options.layout.volume("source"))?;
    server.initialize().await?;
    server.start(&["--gtid-mode=ON", "--enforce-gtid-consistency=ON", "--server-id=7"]).await?;
    let password = format!("{:032x}", rand::random::<u128>());
    let setup = format!(
        "SET sql_log_bin = 0; CREATE DATABASE shop; \
         CREATE TABLE shop.piped (id INT PRIMARY KEY, n INT); INSERT INTO shop.piped VALUES (1, 1); \
         CREATE USER feed IDENTIFIED BY '{password}'; GRANT REPLICATION SLAVE ON *.* TO feed"
    );
    server.connect().execute(&setup).await?;
    let define = format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '{address}', SOURCE_USER = 'feed', SOURCE_PASSWORD = '{password}', \
         SOURCE_SSL = 1, SOURCE_AUTO_POSITION = 1 FOR CHANNEL 'pipe'"
    );
    for pod in pods {
        member(stage, pod)?.execute(&define).await?;
    }
    Ok(server)
}

/// An idle primary that would refuse or block a write is reported.
pub(super) async fn blocked_primary_is_reported(stage: &mut Stage) -> Result<(), StoryError> {
    let session = member(stage, &MySql::leader(stage).await?)?;
    let causes =
        [("FLUSH TABLES WITH READ LOCK", "UNLOCK TABLES"), ("SET GLOBAL read_only = ON", "SET GLOBAL read_only = OFF")];
    for (block, release) in causes {
        session.execute(block).await?;
        let message = await_condition(stage, "CommitsStalled").await?;
        session.execute(release).await?;
        await_no_condition(stage, "CommitsStalled").await?;
        stage.evidence.fact(block, message, true);
    }
    Ok(())
}
