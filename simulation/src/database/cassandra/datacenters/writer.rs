//! Clients that stay in one datacenter: a writer of numbered rows at LOCAL_QUORUM, and a check of logins.

use super::wait::{BRIEFLY, Deadline, retry};
use super::{Login, Outcome, ensure};
use crate::database::Entry;
use crate::database::cassandra::{ENTRY, client};
use crate::sandbox::client::{RowWriter, WriterSettings};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// The client addresses of one datacenter, which change as its pods do.
pub(super) type Contacts = watch::Receiver<Vec<SocketAddr>>;

static LOCAL_QUORUM: Entry =
    Entry { acknowledged: "rows acknowledged at LOCAL_QUORUM", connect: client::connect_locally, ..ENTRY };

const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// Writes numbered rows into a table that exists.
pub(super) struct Writer {
    pub(super) rows: RowWriter,
    settings: WriterSettings,
    contacts: watch::Sender<Vec<SocketAddr>>,
    following: JoinHandle<()>,
    is_stopped: bool,
}

impl Writer {
    /// Returns once rows are acknowledged.
    pub(super) async fn start(keyspace: &str, role: Option<Login>, datacenter: Contacts) -> Outcome<Self> {
        let settings = WriterSettings { role, ..WriterSettings::sparing().named(keyspace) };
        let (contacts, receiver) = watch::channel(datacenter.borrow().clone());
        let rows = RowWriter::start(&LOCAL_QUORUM, receiver, settings.clone());
        let following = tokio::spawn(follow(datacenter, contacts.clone()));
        let writer = Self { rows, settings, contacts, following, is_stopped: false };
        writer.await_progress().await?;
        Ok(writer)
    }

    pub(super) fn keyspace(&self) -> &str {
        &self.settings.keyspace
    }

    /// Continues in another datacenter.
    pub(super) async fn move_to(&mut self, datacenter: Contacts) -> Outcome {
        self.following.abort();
        self.following = tokio::spawn(follow(datacenter, self.contacts.clone()));
        self.await_progress().await
    }

    /// Waits for more acknowledgements than can have been under way.
    pub(super) async fn await_progress(&self) -> Outcome {
        let wanted = self.rows.acknowledged() + 30;
        let deadline = Deadline::new(&format!("acknowledged writes to {}", self.keyspace()), BRIEFLY);
        while self.rows.acknowledged() < wanted {
            deadline.pause().await?;
        }
        Ok(())
    }

    pub(super) async fn stop(&mut self) {
        if !self.is_stopped {
            self.is_stopped = true;
            self.rows.stop().await;
        }
    }

    /// Fails unless a read at LOCAL_QUORUM in this datacenter finds these rows. It waits for rows that are still being replicated.
    pub(super) async fn check(&self, numbers: &BTreeSet<u64>, datacenter: &Contacts) -> Outcome {
        ensure(!numbers.is_empty(), format!("no row of {} was acknowledged", self.keyspace()))?;
        retry(&format!("every acknowledged row of {}", self.keyspace()), async || {
            let contacts = datacenter.borrow().clone();
            let found = client::connect_locally(&contacts, &self.settings, READ_TIMEOUT).await?.read_all().await?;
            let missing: Vec<&u64> = numbers.difference(&found).collect();
            let first = missing.first();
            let last = missing.last();
            let message =
                format!("{contacts:?} lack {} of {}, from {first:?} to {last:?}", missing.len(), numbers.len());
            ensure(missing.is_empty(), message)
        })
        .await
    }

    /// As [`Self::check`], for all rows that have been acknowledged so far.
    pub(super) async fn check_all(&self, datacenter: &Contacts) -> Outcome {
        self.check(&self.rows.numbers(), datacenter).await
    }

    /// The datacenter that it writes to.
    pub(super) fn datacenter(&self) -> Contacts {
        self.contacts.subscribe()
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.following.abort();
    }
}

async fn follow(mut datacenter: Contacts, contacts: watch::Sender<Vec<SocketAddr>>) {
    loop {
        let current = datacenter.borrow_and_update().clone();
        contacts.send_replace(current);
        if datacenter.changed().await.is_err() {
            return;
        }
    }
}

/// Runs `work`, and fails if this login is rejected meanwhile. A timeout is no rejection: the machine may be busy.
pub(super) async fn with_logins<T>(
    datacenter: Contacts,
    login: &Login,
    work: impl Future<Output = Outcome<T>>,
) -> Outcome<T> {
    let rejection = async {
        loop {
            let contacts = datacenter.borrow().clone();
            if let Err(error) = client::local_session(&contacts, Some(login), READ_TIMEOUT).await {
                let text = error.to_string().to_lowercase();
                if text.contains("authenticat") && !text.contains("timed out") {
                    return format!("the login of {} at {contacts:?} was rejected: {error}", login.0);
                }
            }
            tokio::time::sleep(Duration::from_secs(4)).await;
        }
    };
    tokio::select! {
        outcome = work => outcome,
        message = rejection => Err(message.into()),
    }
}
