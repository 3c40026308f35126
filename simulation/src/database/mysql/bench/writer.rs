//! A client with one connection, as an application has through a Service.
//!
//! The sandbox's usual writer finds the primary by itself, so its gaps would leave out the time until the role label moves.

use crate::database::mysql::client::{create_table, numbers};
use crate::database::mysql::pymysql::Connection;
use crate::database::mysql::servers::APPLICATION_DATABASE;
use crate::sandbox::client::WriterSettings;
use crate::scenario::sandbox::voters::WITHIN;
use crate::scenario::sandbox::{StoryError, failed, must};
use std::cell::Cell;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// The pause after each attempt. Gaps are measured to within this.
const PAUSE: Duration = Duration::from_millis(10);
const LIMIT: Duration = Duration::from_secs(5);
/// How many commits precede a disruption, and follow it.
const ENOUGH: usize = 30;

pub(super) struct Writer<'a> {
    /// The servers that a new connection can reach now. They are tried in turn.
    endpoints: &'a dyn Fn() -> Vec<SocketAddr>,
    user: &'a WriterSettings,
    table: String,
    connection: Option<Connection>,
    attempts: u64,
    commits: Vec<(u64, Instant)>,
}

impl<'a> Writer<'a> {
    /// Creates a table, and makes the first commits.
    pub(super) async fn start(
        endpoints: &'a dyn Fn() -> Vec<SocketAddr>,
        user: &'a WriterSettings,
    ) -> Result<Self, StoryError> {
        let name = format!("gap_{:08x}", rand::random::<u32>());
        Connection::to_primary(&endpoints(), user).execute(&create_table(APPLICATION_DATABASE, &name)).await?;
        let table = format!("{APPLICATION_DATABASE}.{name}");
        let mut writer = Self { endpoints, user, table, connection: None, attempts: 0, commits: Vec::new() };
        writer.commit_more().await?;
        Ok(writer)
    }

    /// Writes during the disruption and after it. Returns the longest time between two commits in seconds.
    pub(super) async fn longest_gap(
        mut self,
        disruption: impl Future<Output = Result<(), StoryError>>,
    ) -> Result<f64, StoryError> {
        let has_ended = Cell::new(false);
        let disrupt = async {
            let result = disruption.await;
            has_ended.set(true);
            result
        };
        // An attempt is never cancelled, because that would drop its connection.
        let write = async {
            while !has_ended.get() {
                self.attempt().await;
            }
        };
        let (result, ()) = tokio::join!(disrupt, write);
        result?;
        self.commit_more().await?;
        self.check_commits().await?;
        let longest = self.commits.windows(2).map(|pair| pair[1].1.duration_since(pair[0].1)).max();
        Ok(longest.unwrap_or_default().as_secs_f64())
    }

    async fn commit_more(&mut self) -> Result<(), StoryError> {
        let begun = Instant::now();
        let wanted = self.commits.len() + ENOUGH;
        while self.commits.len() < wanted {
            must(begun.elapsed() < WITHIN, "no server commits the client's writes")?;
            self.attempt().await;
        }
        Ok(())
    }

    /// Tries to insert one row. After any error, the next attempt opens another connection.
    async fn attempt(&mut self) {
        self.attempts += 1;
        if let Some(connection) = self.connection.take().or_else(|| self.connect()) {
            let sql = format!("INSERT INTO {} (id) VALUES ({})", self.table, self.attempts);
            if connection.run(&sql, LIMIT).await.is_ok() {
                self.commits.push((self.attempts, Instant::now()));
                self.connection = Some(connection);
            }
        }
        tokio::time::sleep(PAUSE).await;
    }

    fn connect(&self) -> Option<Connection> {
        let endpoints = (self.endpoints)();
        let turn = usize::try_from(self.attempts).ok()?.checked_rem(endpoints.len())?;
        Some(Connection::to_member(endpoints[turn], self.user))
    }

    async fn check_commits(&self) -> Result<(), StoryError> {
        let primary = Connection::to_primary(&(self.endpoints)(), self.user);
        let found = numbers(&primary, &self.table).await.map_err(failed)?;
        let lost = self.commits.iter().filter(|(number, _)| !found.contains(number)).count();
        must(lost == 0, format!("{lost} commits were lost"))
    }
}
