//! Makes new sessions on the successor wait until it is the primary, so that the write Service can lead there beforehand.
//!
//! They wait in `init_connect` for a lock that a session of this pilot holds, so they also go on if this pilot dies. MySQL skips
//! `init_connect` for administrators. The successor's own pilot disconnects any of these sessions that tries to write too early.

use super::clients;
use crate::Mysql;
use crate::sql::{Connection, Endpoint, SqlError, literal};
use protocol::id::DatabaseIdentity;
use protocol::primary::{REROUTED_WITHIN, Successor};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Without this, the lock would outlast the failure of this pilot's node by hours.
const ENDS_IF_SILENT: &str = "SET SESSION wait_timeout = 25";
const TAKE: &str = "DO GET_LOCK('pilotmesh hand-over', 0)";
/// It precedes the user's own statements. A wait of more than a second checks its connection, which `init_connect` runs without,
/// and fails. So `BENCHMARK` repeats a short one.
const WAIT: &str = "DO BENCHMARK(30, GET_LOCK('pilotmesh hand-over', 1)), RELEASE_ALL_LOCKS();";
const IS_WAITING: &str = "THREAD_ID IN (SELECT OWNER_THREAD_ID FROM performance_schema.metadata_locks \
    WHERE OBJECT_TYPE = 'USER LEVEL LOCK' AND OBJECT_NAME = 'pilotmesh hand-over')";
/// The pilot cancels a hand-over by then.
const LONGEST_HOLD: Duration = Duration::from_secs(30);
/// The successor's own pilot reports its new role by then.
const REPORTED_WITHIN: Duration = Duration::from_secs(3);

/// The member that holds logins, and the time until which the admin report names it.
pub(super) struct NextPrimary(DatabaseIdentity, Instant);

impl NextPrimary {
    pub(super) fn current(&self) -> Option<DatabaseIdentity> {
        (Instant::now() < self.1).then(|| self.0.clone())
    }
}

pub(super) struct Hold<'a> {
    mysql: &'a Mysql,
    successor: &'a Successor,
    session: Connection,
    /// The user's `init_connect`.
    original: String,
}

impl<'a> Hold<'a> {
    /// Returns once the Services have had time to follow.
    pub(super) async fn begin(mysql: &'a Mysql, successor: &'a Successor) -> Result<Self, SqlError> {
        let mut session = mysql.access.connect(&Endpoint::member(successor.address)).await?;
        session.execute(ENDS_IF_SILENT).await?;
        session.execute(TAKE).await?;
        let found = session.value("SELECT @@GLOBAL.init_connect").await?.unwrap_or_default();
        // A pilot that has died in a hand-over has left it there.
        let original = found.strip_prefix(WAIT).unwrap_or(&found).to_owned();
        set_init_connect(&mut session, &format!("{WAIT}{original}")).await?;
        let mut hold = Self { mysql, successor, session, original };
        hold.report_for(LONGEST_HOLD);
        sleep(REROUTED_WITHIN).await;
        mysql.live.routing.settled().await;
        // The server ends a session that is silent for too long.
        let renewed = hold.session.execute(ENDS_IF_SILENT).await;
        renewed.inspect_err(|_| hold.report_for(Duration::ZERO))?;
        Ok(hold)
    }

    /// Lets the sessions go on. Unless the successor `is_primary`, they are disconnected instead.
    pub(super) async fn end(mut self, is_primary: bool) -> Result<(), SqlError> {
        self.report_for(if is_primary { REPORTED_WITHIN } else { Duration::ZERO });
        if !is_primary {
            sleep(REROUTED_WITHIN).await;
            clients::disconnect_if(&mut self.session, IS_WAITING).await?;
        }
        set_init_connect(&mut self.session, &self.original).await?;
        self.session.close().await;
        Ok(())
    }

    fn report_for(&self, time: Duration) {
        let live = &self.mysql.live;
        live.shared().next_primary = Some(NextPrimary(self.successor.identity.clone(), Instant::now() + time));
        live.changed.notify_one();
    }
}

async fn set_init_connect(session: &mut Connection, statements: &str) -> Result<(), SqlError> {
    session.execute(&format!("SET GLOBAL init_connect = {}", literal(statements))).await
}
