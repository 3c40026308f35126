//! Lets a test stand in for a member's pilot, beside a real supervisor.

use crate::launch::MAY_FORM;
use crate::link::{self, Peer, Reader, Report, Request};
use crate::sql::{SqlError, UNLIMITED};
use crate::volume::CLONE;
use crate::{Postgresql, Settings};
use bootstrap::access::declared::AccessLevel;
use bootstrap::database::postgresql::PORT;
use driver_core::DriverArgs;
use driver_core::accounts::{AccountError, Grant, UsersDriver};
use driver_core::credentials::Credentials;
use driver_core::socket::SocketPath;
use election::command::{Command, Status};
use election::{Lsn, Stamp, Term, VoterId};
use protocol::launcher::Program;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};
use steps::database::postgresql::Lineage;
use steps::database::postgresql::observation::{Observation, Work};
use steps::database::postgresql::slots::Retention;
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::{mpsc, watch};

/// Why a call has failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The settings are invalid.
    #[error("{0}")]
    Settings(String),
    /// A file or the link is unusable.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The server runs, but does not accept connections.
    #[error("the server does not accept connections: {0}")]
    NotAccepting(String),
    /// A statement has failed, or has ended with a warning.
    #[error("{0}")]
    Sql(String),
}

impl From<SqlError> for Error {
    fn from(error: SqlError) -> Self {
        if let SqlError::NotAccepting(reason) = error {
            return Self::NotAccepting(reason);
        }
        Self::Sql(error.to_string())
    }
}

/// A member's volume and configuration directory.
#[derive(Clone)]
pub struct Pod {
    driver: Postgresql,
    address: IpAddr,
}

impl Pod {
    /// Passes these settings on to the supervisor. They need a `peer_address`.
    pub fn new(settings: Settings) -> Result<Self, Error> {
        let reloadable = settings.validate().map_err(Error::Settings)?;
        let address = settings.peer_address.ok_or_else(|| Error::Settings("set `peer_address`".to_owned()))?;
        let driver = Postgresql::new(&DriverArgs::default(), settings, reloadable);
        driver.reload.publish()?;
        Ok(Self { driver, address })
    }

    /// Lets the next start initialize a cluster.
    pub fn allow_formation(&self) -> io::Result<()> {
        fs::write(self.driver.settings.config.join(MAY_FORM), "")
    }

    /// Gives an identity to a volume that holds a copy of newly initialized data.
    pub fn identify(&self, id: VoterId) -> io::Result<()> {
        self.driver.files.begin_founder(id, Lineage(1), Term(1))
    }

    /// The supervisor, as the launcher would run it.
    pub fn program(&self) -> Result<Program, Error> {
        let launch = self.driver.launch(self.address);
        self.driver.command(&["run"], &launch).map_err(|error| Error::Settings(error.to_string()))
    }

    /// The data directory.
    pub fn data(&self) -> &Path {
        &self.driver.files.data_dir
    }

    /// Where a clone is built.
    pub fn staged_clone(&self) -> PathBuf {
        self.driver.files.staged_data(CLONE)
    }

    /// Runs statements as the supervisor's role, which the server admits also while it refuses clients. There is no deadline.
    ///
    /// Returns the first value, or the empty text.
    pub async fn query(&self, sql: &str) -> Result<String, Error> {
        let mut connection = self.driver.access.supervisor().await?;
        connection.set_deadline(UNLIMITED);
        let rows = connection.rows(sql).await?;
        if let Some(warning) = connection.take_warnings().pop() {
            return Err(Error::Sql(warning));
        }
        Ok(rows.first().map(|row| row.text(0).to_owned()).unwrap_or_default())
    }

    /// Applies a declared database with an extension, and the user in this Secret, as the primary's pilot does.
    pub async fn declare(
        &self,
        database: &str,
        extension: &str,
        secret: &Path,
        access: AccessLevel,
    ) -> Result<(), AccountError> {
        self.driver.create_database(database).await?;
        self.driver.create_extension(database, extension).await?;
        let grant = Grant { database: database.to_owned(), access };
        self.driver.apply_user(self.address, &Credentials::read(secret)?, &grant).await
    }

    /// Connects to the supervisor.
    pub async fn link(&self) -> io::Result<Link> {
        let socket = SocketPath::new(&link::socket(&self.driver.settings.config))?;
        let (reading, writing) = UnixStream::connect(socket.text()).await?.into_split();
        let (requests, queued) = mpsc::unbounded_channel();
        let (reported, reports) = watch::channel(Reports::default());
        tokio::spawn(async move {
            let ended = tokio::select! {
                ended = collect(reading, reported) => ended,
                ended = forward(queued, writing) => ended,
            };
            tracing::debug!(?ended, "a link has ended");
        });
        Ok(Link { requests, reports })
    }
}

/// What a supervisor has reported on one connection.
#[derive(Debug, Clone, Default)]
pub struct Reports {
    /// The gate's last status.
    pub status: Status,
    /// The last observation.
    pub observation: Observation,
    /// The last probe that has committed.
    pub probed: Option<Stamp>,
    /// Each kind of action that was seen running.
    pub works: Vec<Work>,
}

/// One connection to a supervisor. Requests are lost once it has ended.
#[derive(Debug)]
pub struct Link {
    requests: mpsc::UnboundedSender<Request>,
    reports: watch::Receiver<Reports>,
}

impl Link {
    /// What has been reported so far.
    pub fn reports(&self) -> Reports {
        self.reports.borrow().clone()
    }

    /// Sends an order for the gate.
    pub fn command(&self, command: Command) {
        self.send(Request::Command(command));
    }

    /// Reports that a majority is running without a primary.
    pub fn election_due(&self) {
        self.send(Request::ElectionDue);
    }

    /// Names the other members and their addresses.
    pub fn peers(&self, peers: &[(VoterId, IpAddr)]) {
        let mut listed = Vec::new();
        for (id, address) in peers.iter().copied() {
            listed.push(Peer { id, host: address.to_string(), address: Some(address), port: PORT, learner: false });
        }
        self.send(Request::Peers(listed));
    }

    /// Requests a commit under the list with this stamp.
    pub fn probe(&self, stamp: Stamp) {
        self.send(Request::Probe(stamp));
    }

    /// Reports how far the members have flushed their WAL.
    pub fn retention(&self, flushed: Vec<(VoterId, Lsn)>) {
        self.send(Request::Retention(Retention { flushed, ..Retention::default() }));
    }

    fn send(&self, request: Request) {
        if let Err(lost) = self.requests.send(request) {
            tracing::debug!(request = ?lost.0, "the supervisor has closed the link");
        }
    }
}

async fn collect(stream: OwnedReadHalf, reports: watch::Sender<Reports>) -> io::Result<()> {
    let mut reader = Reader::new(stream);
    while let Some(report) = reader.next::<Report>().await? {
        reports.send_modify(|reports| reports.add(report));
    }
    Ok(())
}

async fn forward(mut requests: mpsc::UnboundedReceiver<Request>, mut stream: OwnedWriteHalf) -> io::Result<()> {
    let mut ticks = tokio::time::interval(Duration::from_millis(250));
    loop {
        let request = tokio::select! {
            request = requests.recv() => request,
            _ = ticks.tick() => Some(Request::InTouch(true)),
        };
        let Some(request) = request else { return Ok(()) };
        link::send(&mut stream, &request).await?;
    }
}

impl Reports {
    fn add(&mut self, report: Report) {
        match report {
            Report::Voter(_) => {}
            Report::Status(status) => self.status = status,
            Report::Probed(stamp) => self.probed = Some(stamp),
            Report::Observation(observation) => self.observation = *observation,
        }
        if let Some(activity) = self.observation.activity
            && !self.works.contains(&activity.work)
        {
            self.works.push(activity.work);
        }
    }
}
