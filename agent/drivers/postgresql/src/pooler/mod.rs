//! `pilot postgresql pooler` runs PgBouncer in a pod of its own, and keeps it pointed at the primary. A second one serves [`reads`].
//!
//! It holds one session on the primary. The two sides of a hand-over signal through `application_name`, so the pooler needs no
//! port, token or privilege of its own. See [`request_pause`].

mod bouncer;
mod reads;

use crate::access::{DATABASE, SUPERVISOR};
use crate::container::{TaskError, failed};
use crate::dialect;
use crate::sql::{Connection, Endpoint, Login, SqlError, within};
use bootstrap::access::{POOLER_LOGINS, PoolerLogins};
use bootstrap::database::postgresql::PORT;
use bouncer::{Bouncer, Side};
use futures_util::{StreamExt, stream::FuturesUnordered};
use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep, timeout};

/// The `application_name` of a pooler's session while it passes transactions on, and while it holds them back.
pub(crate) const ACTIVE: &str = "pilotmesh pooler";
pub(crate) const PAUSED: &str = "pilotmesh pooler, paused";
/// That of the supervisor's session on a primary that is about to stop.
const HANDING_OVER: &str = "pilotmesh hand-over";
/// The same while that primary still waits for its successor.
const ANNOUNCING: &str = "pilotmesh hand-over, announced";
/// How long it waits for its open transactions. After that, the supervisor treats its sessions like any others.
const PAUSE_WITHIN: Duration = Duration::from_secs(5);
const POLL_EVERY: Duration = Duration::from_millis(200);
/// The primary's other clients wait from the start of its drain, and so also for the time that a pooler needs to notice it.
const POLL_IF_ANNOUNCED_EVERY: Duration = Duration::from_millis(20);
const CONFIGURE_EVERY: Duration = Duration::from_secs(2);
/// A member that does not answer must not delay the next search.
const SEARCH_WITHIN: Duration = Duration::from_secs(2);
/// The Service needs a moment to stop sending clients to a terminating pod.
const LINGER: Duration = Duration::from_secs(5);
/// The end of the grace period, in which the remaining clients' transactions finish.
const LAST_TRANSACTIONS_WITHIN: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Pooler {
    /// The DNS name of the members' headless Service.
    #[arg(long)]
    members: String,
    /// The DNS name of the read Service. Without it, the pooler serves no reads.
    #[arg(long, env = "POOLER_REPLICAS")]
    replicas: Option<String>,
    /// The pod's termination grace period.
    #[arg(long, env = "POOLER_GRACE", default_value = "30s", value_parser = humantime::parse_duration)]
    grace: Duration,
    /// The mounted Secret with the declared users.
    #[arg(long)]
    logins: PathBuf,
    /// The mounted Secret with the certificate.
    #[arg(long)]
    tls: Option<PathBuf>,
    /// Refuse clients without TLS.
    #[arg(long)]
    require_tls: bool,
    #[arg(long)]
    pool_size: u32,
    #[arg(long)]
    max_clients: u32,
    #[arg(long, value_enum, default_value_t = Mode::Transaction)]
    mode: Mode,
}

#[derive(Debug, Clone, Copy, PartialEq, clap::ValueEnum)]
enum Mode {
    Transaction,
    Session,
}

/// A statement for a supervisor. The poolers stop using its server, for as long as that session is open.
pub(crate) fn request_pause() -> String {
    format!("SET application_name = '{HANDING_OVER}'")
}

/// A statement for a supervisor that will request a pause within seconds. The poolers then react to that sooner.
pub(crate) fn announce_pause() -> String {
    format!("SET application_name = '{ANNOUNCING}'")
}

/// What a server's supervisor wants of the poolers.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Pause {
    None,
    Announced,
    Requested,
}

async fn wanted_pause(session: &Connection) -> Result<Pause, SqlError> {
    let query = format!(
        "SELECT application_name = '{HANDING_OVER}' FROM pg_stat_activity \
         WHERE usename = '{SUPERVISOR}' AND application_name IN ('{HANDING_OVER}', '{ANNOUNCING}') ORDER BY 1 DESC"
    );
    Ok(match session.rows(&query).await?.first() {
        None => Pause::None,
        Some(row) if row.flag(0) => Pause::Requested,
        Some(_) => Pause::Announced,
    })
}

async fn announce(session: &Connection, state: &str) -> Result<(), SqlError> {
    session.execute(&format!("SET application_name = '{state}'")).await
}

/// A client of PgBouncer cannot be moved, and fails once if its connection is closed. So the pod serves them while it may.
async fn await_last_client() {
    sleep(LINGER).await;
    while Side::Writes.has_clients().await || Side::Reads.has_clients().await {
        sleep(POLL_EVERY).await;
    }
}

impl Pooler {
    /// If PgBouncer exits or hangs, this exits, and Kubernetes restarts the container.
    pub(crate) async fn run(&self) -> Result<(), TaskError> {
        let mut termination =
            signal(SignalKind::terminate()).map_err(failed("handle signals in", Path::new("pilot")))?;
        let mut writes = Bouncer::new(self.mode).await?;
        let mut reads = writes.for_reads();
        let terminated = async {
            termination.recv().await;
            let _ = timeout(self.grace.saturating_sub(LAST_TRANSACTIONS_WITHIN), await_last_client()).await;
        };
        tokio::select! {
            Err(error) = self.follow(&mut writes) => return Err(error),
            Err(error) = self.serve_reads(&mut reads) => return Err(error),
            () = terminated => {}
        }
        tokio::join!(writes.stop(), reads.stop());
        Ok(())
    }

    async fn follow(&self, bouncer: &mut Bouncer) -> Result<Infallible, TaskError> {
        let mut began = Instant::now();
        let mut has_warned = false;
        loop {
            // Logins must not slow down members that already struggle to elect a primary. One that is held needs no pause after it.
            let pause = sleep((began.elapsed() / 5).clamp(POLL_EVERY, CONFIGURE_EVERY));
            match within(SEARCH_WITHIN, self.find_primary()).await {
                Ok((address, session)) => {
                    tracing::info!(%address, "connected to the primary");
                    let Err(error) = self.serve(bouncer, address, &session).await;
                    let TaskError::Sql(error) = error else { return Err(error) };
                    tracing::info!(%error, "searching for the primary");
                    began = Instant::now();
                    has_warned = false;
                }
                Err(error) if began.elapsed() > PAUSE_WITHIN * 6 && !has_warned => {
                    tracing::warn!(%error, "cannot log in to a primary as any declared user");
                    has_warned = true;
                    // The last primary may still serve clients, and refuse only the pooler's own login.
                    bouncer.resume();
                }
                Err(_) => {}
            }
            pause.await;
        }
    }

    async fn serve(
        &self,
        bouncer: &mut Bouncer,
        address: SocketAddr,
        session: &Connection,
    ) -> Result<Infallible, TaskError> {
        let mut announced = "";
        let mut configured: Option<Instant> = None;
        loop {
            if configured.is_none_or(|at| at.elapsed() >= CONFIGURE_EVERY) {
                bouncer.configure(self, &address.ip().to_string(), &self.read_logins()).await?;
                configured = Some(Instant::now());
            }
            let pause = wanted_pause(session).await?;
            let state = if pause == Pause::Requested { PAUSED } else { ACTIVE };
            if state != announced {
                if state == PAUSED {
                    // In session mode, a pause waits until all clients have disconnected.
                    let patience = if self.mode == Mode::Session { POLL_EVERY } else { PAUSE_WITHIN };
                    drop(timeout(patience, bouncer.pause()).await);
                }
                announce(session, state).await?;
                // Only a server that still answers has given up its hand-over.
                if state == ACTIVE {
                    bouncer.resume();
                }
                announced = state;
            }
            sleep(if pause == Pause::Announced { POLL_IF_ANNOUNCED_EVERY } else { POLL_EVERY }).await;
        }
    }

    fn read_logins(&self) -> PoolerLogins {
        let json = std::fs::read(self.logins.join(POOLER_LOGINS)).unwrap_or_default();
        serde_json::from_slice(&json).unwrap_or_default()
    }

    async fn member_addresses(&self) -> Result<Vec<SocketAddr>, SqlError> {
        let members = tokio::net::lookup_host((self.members.as_str(), PORT)).await;
        members.map(Iterator::collect).map_err(|error| SqlError::Unreachable(error.to_string()))
    }

    async fn find_primary(&self) -> Result<(SocketAddr, Connection), SqlError> {
        let members = self.member_addresses().await?.into_iter();
        let logins = &self.read_logins();
        let probe = |address| async move {
            let session = self.log_in(address, logins).await?;
            Ok(session.row("SELECT NOT pg_is_in_recovery()").await?.flag(0).then_some((address, session)))
        };
        let mut probes: FuturesUnordered<_> = members.map(probe).collect();
        let mut failure = SqlError::NotAccepting("all members are standbys".to_owned());
        while let Some(result) = probes.next().await {
            match result {
                Ok(Some(primary)) => return Ok(primary),
                Ok(None) => {}
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// A session in a user's own database would block dropping or restoring that, so it is the second choice.
    async fn log_in(&self, address: SocketAddr, logins: &PoolerLogins) -> Result<Connection, SqlError> {
        let mut failure = SqlError::Denied("the pilots have applied no user yet".to_owned());
        for (user, known) in logins {
            for database in [DATABASE, &known.database] {
                let login = Login {
                    user,
                    password: Some(&known.password),
                    database,
                    is_superuser: false,
                    major: dialect::OLDEST,
                };
                match Connection::open(Endpoint::Tcp { address, tls: self.tls.as_deref() }, login).await {
                    Err(error @ (SqlError::Denied(_) | SqlError::Failed { .. })) => failure = error,
                    result => return result,
                }
            }
        }
        Err(failure)
    }
}
