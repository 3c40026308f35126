//! Measures the time from a disruption to the next commit.
//!
//! It tries all servers at once, so that the figures contain no client's timeout.

use crate::database::postgresql::client::{create_table, numbers};
use crate::database::postgresql::sql::{PATIENT, Session, Target};
use crate::sandbox::client::WriterSettings;
use crate::scenario::sandbox::voters::WITHIN;
use crate::scenario::sandbox::{StoryError, failed, must};
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::{self, UnboundedReceiver, UnboundedSender};
use tokio::task::JoinSet;
use tokio_postgres::error::SqlState;

/// The pause after each attempt. Gaps are measured to within this and one login.
const PAUSE: Duration = Duration::from_millis(20);
/// How many commits precede a disruption, and follow it.
const ENOUGH: usize = 30;
const SCHEMA: &str = "gaps";

struct Commit {
    number: u64,
    server: SocketAddr,
    at: Instant,
}

/// Returns the longest time between two commits in seconds, and checks that none was lost.
///
/// What `disruption` returns is kept until commits have resumed, so dropping it can end a fault.
pub(super) async fn longest_gap<Fault>(
    servers: &[SocketAddr],
    user: &WriterSettings,
    disruption: impl Future<Output = Result<Fault, StoryError>>,
) -> Result<f64, StoryError> {
    let name = format!("gap_{:08x}", rand::random::<u32>());
    Target::primary(servers, user).client().execute(&create_table(SCHEMA, &name)).await?;
    let table = format!("{SCHEMA}.{name}");
    let (sender, mut receiver) = mpsc::unbounded_channel();
    let mut writers = JoinSet::new();
    for server in servers {
        writers.spawn(write(*server, user.clone(), table.clone(), sender.clone()));
    }

    let mut commits = Vec::new();
    await_more(&mut receiver, &mut commits).await?;
    let fault = disruption.await?;
    let primary = await_more(&mut receiver, &mut commits).await?;
    writers.shutdown().await;
    let found = numbers(&Target::member(primary, user).client(), &table).await?;
    drop(fault);

    let lost = commits.iter().filter(|commit| !found.contains(&commit.number)).count();
    must(lost == 0, format!("{lost} commits were lost"))?;
    let longest = commits.windows(2).map(|pair| pair[1].at.duration_since(pair[0].at)).max();
    Ok(longest.unwrap_or_default().as_secs_f64())
}

/// Collects commits until enough have been made from now on. Returns the server of the last one.
async fn await_more(
    receiver: &mut UnboundedReceiver<Commit>,
    commits: &mut Vec<Commit>,
) -> Result<SocketAddr, StoryError> {
    let wanted = commits.len() + receiver.len() + ENOUGH;
    loop {
        let Ok(Some(commit)) = tokio::time::timeout(WITHIN, receiver.recv()).await else {
            return Err(failed("no server commits the client's writes"));
        };
        let server = commit.server;
        commits.push(commit);
        if commits.len() >= wanted {
            return Ok(server);
        }
    }
}

/// Inserts rows on one server whenever it takes them, until the receiver is dropped.
async fn write(server: SocketAddr, user: WriterSettings, table: String, commits: UnboundedSender<Commit>) {
    let target = Target::member(server, &user);
    while !commits.is_closed() {
        if let Ok(session) = target.open().await {
            write_in(&session, server, &table, &commits).await;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// It keeps a standby's session, because a login for each attempt would take the processor from the failover.
async fn write_in(session: &Session, server: SocketAddr, table: &str, commits: &UnboundedSender<Commit>) {
    loop {
        let number = rand::random::<u64>() >> 1;
        let is_usable = match session.run(&format!("INSERT INTO {table} VALUES ({number})"), PATIENT).await {
            Ok(_) => commits.send(Commit { number, server, at: Instant::now() }).is_ok(),
            Err(error) => error.is(&SqlState::READ_ONLY_SQL_TRANSACTION),
        };
        if !is_usable {
            return;
        }
        tokio::time::sleep(PAUSE).await;
    }
}
