//! What a scenario does in a member's server. It writes *marks*: rows with a name.

use super::wait::PATIENCE;
use super::{Member, Outcome, throughout, until};
use crate::database::postgresql::servers::SUPERUSER;
use crate::database::postgresql::sql::{Session, Target};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::process_tree::Frozen;
use crate::sandbox::secrets;
use crate::scenario::sandbox::{failed, must};
use bootstrap::access::declared::AccessLevel;
use election::Lsn;
use std::sync::{Arc, OnceLock};
use tokio::time::timeout;
use tokio_postgres::error::SqlState;

pub(super) const CREATE_MARKS: &str = "CREATE TABLE public.marks (name text)";
/// Lists the marks in alphabetical order, with spaces between them.
pub(crate) const MARKS: &str = "SELECT string_agg(name, ' ' ORDER BY name) FROM public.marks";

pub(crate) const MEBIBYTE: u64 = 1 << 20;
/// The size of a WAL segment.
pub(crate) const SEGMENT: u64 = 16 * MEBIBYTE;

/// The segment with this position, which must be below 4 GiB.
pub(crate) fn segment_name(timeline: u32, lsn: Lsn) -> String {
    format!("{timeline:08X}{:016X}", lsn.0 / SEGMENT)
}

/// Returns a position inside the transaction, before its commit record.
fn insert(mark: &str) -> String {
    format!("INSERT INTO public.marks VALUES ('{mark}') RETURNING pg_current_wal_insert_lsn() - '0/0'")
}

/// Statements that run in the background, until they end or their server does.
pub(crate) struct Pending {
    sql: String,
    result: Arc<OnceLock<Result<(), String>>>,
}

impl Pending {
    pub(crate) fn must_be_unacknowledged(&self) -> Outcome {
        must(self.result.get() != Some(&Ok(())), format!("`{}` was acknowledged without a majority", self.sql))
    }

    pub(crate) async fn stays_unacknowledged(&self) -> Outcome {
        throughout(async || self.must_be_unacknowledged()).await
    }

    pub(crate) async fn acknowledged(&self) -> Outcome {
        let what = format!("the acknowledgement of `{}`", self.sql);
        let result = until(&what, async || self.result.get().cloned().ok_or_else(|| failed("it waits"))).await?;
        result.map_err(|error| failed(format!("`{}` failed: {error}", self.sql)))
    }
}

impl Member {
    /// The first value of the result. The server answers also while it refuses clients.
    pub(crate) async fn query(&self, sql: &str) -> Outcome<String> {
        match timeout(PATIENCE, self.pod.query(sql)).await {
            Ok(result) => result.map_err(|error| failed(format!("`{sql}` failed on {self}: {error}"))),
            Err(_) => Err(failed(format!("`{sql}` hangs on {self}"))),
        }
    }

    pub(crate) async fn must_return(&self, sql: &str, expected: &str) -> Outcome {
        let found = self.query(sql).await?;
        must(found == expected, format!("`{sql}` on {self} returned {found:?} instead of {expected:?}"))
    }

    pub(crate) async fn await_value(&self, sql: &str, expected: &str) -> Outcome {
        until(&format!("{expected:?} on {self}"), async || self.must_return(sql, expected).await).await
    }

    pub(crate) async fn major(&self) -> Outcome<u32> {
        self.query("SELECT current_setting('server_version_num')::int / 10000").await?.parse().map_err(failed)
    }

    /// On 15, only a member with a checkpoint on its timeline can be rewound.
    pub(crate) async fn allow_rewind(&self) -> Outcome {
        if self.major().await? < 16 {
            self.query("CHECKPOINT").await?;
        }
        Ok(())
    }

    async fn lsn(&self, sql: &str) -> Outcome<Lsn> {
        let text = self.query(sql).await?;
        text.parse().map(Lsn).map_err(|_| failed(format!("`{sql}` on {self} returned {text:?} instead of a position")))
    }

    pub(crate) async fn flushed(&self) -> Outcome<Lsn> {
        self.lsn("SELECT pg_current_wal_flush_lsn() - '0/0'").await
    }

    pub(crate) async fn received(&self) -> Outcome<Lsn> {
        self.lsn("SELECT pg_last_wal_receive_lsn() - '0/0'").await
    }

    pub(crate) async fn replayed(&self) -> Outcome<Lsn> {
        self.lsn("SELECT pg_last_wal_replay_lsn() - '0/0'").await
    }

    /// Waits for the acknowledgement. A WAL that has the commit ends after the returned position.
    pub(crate) async fn commit(&self, mark: &str) -> Outcome<Lsn> {
        self.lsn(&insert(mark)).await
    }

    /// Commits without waiting for a standby.
    pub(crate) async fn commit_locally(&self, mark: &str) -> Outcome<Lsn> {
        self.lsn(&format!("SET synchronous_commit = local; {}", insert(mark))).await
    }

    /// Writes a single WAL record with this many bytes of content, without waiting for a standby.
    pub(crate) async fn write_record(&self, bytes: u64) -> Outcome {
        let write = format!("SELECT pg_logical_emit_message(true, 'padding', repeat('x', {bytes}))");
        self.query(&format!("SET synchronous_commit = local; {write}")).await.map(drop)
    }

    pub(crate) fn begin(&self, sql: &str) -> Pending {
        let pending = Pending { sql: sql.to_owned(), result: Arc::default() };
        let result = Arc::clone(&pending.result);
        let pod = self.pod.clone();
        let sql = sql.to_owned();
        tokio::spawn(async move {
            let ended = pod.query(&sql).await;
            result.get_or_init(|| ended.map(drop).map_err(|error| error.to_string()));
        });
        pending
    }

    /// Returns once the commit is flushed here, and waits for standbys.
    pub(crate) async fn begin_commit(&self, mark: &str) -> Outcome<Pending> {
        let pending = self.begin(&insert(mark));
        let waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query LIKE 'INSERT%'";
        until(&format!("a waiting commit on {self}"), async || {
            if pending.result.get().is_some() {
                return Ok(());
            }
            self.must_return(waiting, "1").await
        })
        .await?;
        pending.must_be_unacknowledged()?;
        match pending.result.get().cloned() {
            Some(result) => Err(failed(format!("the commit of {mark} on {self} did not wait: {result:?}"))),
            None => Ok(pending),
        }
    }

    /// Suspends the one process that matches this condition on `pg_stat_activity`, while it is in this idle wait.
    pub(crate) async fn freeze(&self, condition: &str, wait_event: &str) -> Outcome<Frozen> {
        let find = format!("SELECT pid FROM pg_stat_activity WHERE {condition} AND wait_event = '{wait_event}'");
        until(&format!("a process of {self} in {wait_event}"), async || {
            let pid = self.query(&find).await?;
            let frozen = Frozen::new([pid.parse::<u32>().map_err(|_| failed("there is none"))?]);
            // It may have woken before the signal.
            self.must_return(&find, &pid).await?;
            Ok(frozen)
        })
        .await
    }

    /// Declares a user of this database, which has the extension `citext`. Returns how that user connects.
    pub(crate) async fn declare(&self, database: &str, user: &str, access: AccessLevel) -> Outcome<Target> {
        secrets::create_password(&self.layout, user).map_err(failed)?;
        self.pod.declare(database, "citext", &secrets::secret(&self.layout, user), access).await.map_err(failed)?;
        let settings = secrets::log_in(&self.layout, user, WriterSettings::default()).map_err(failed)?;
        Ok(Target::member(self.address, &settings).in_database(database))
    }

    fn as_client(&self) -> Outcome<Target> {
        let settings = secrets::log_in(&self.layout, SUPERUSER, WriterSettings::default()).map_err(failed)?;
        Ok(Target::member(self.address, &settings))
    }

    /// An ordinary client's session, once the server admits one.
    pub(crate) async fn client(&self) -> Outcome<Session> {
        let target = self.as_client()?;
        until(&format!("a client's session on {self}"), async || target.open().await.map_err(failed)).await
    }

    /// One attempt at a client's session, which waits for as long as the server holds it.
    pub(crate) async fn patient_client(&self) -> Outcome<Session> {
        self.as_client()?.log_in().await.map_err(failed)
    }

    /// Checks that the server is up, and that `pg_hba.conf` refuses a client.
    pub(crate) async fn must_refuse_clients(&self) -> Outcome {
        match self.as_client()?.open().await {
            Ok(_) => Err(failed(format!("{self} admits clients"))),
            Err(error) if error.is(&SqlState::INVALID_AUTHORIZATION_SPECIFICATION) => Ok(()),
            Err(error) => Err(failed(format!("{self} does not answer a client: {error}"))),
        }
    }
}
