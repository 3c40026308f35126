//! Clones a member into a staging directory: another one for a join, or this one for a backup.
//!
//! An empty private server receives the clone into a directory beside its own. So the server does not exit afterwards, and an
//! interrupted clone is only a staging directory without its `ready` file.

use super::private::{self, PrivateServer};
use super::{TaskError, announce, failed, installed_version, memory, preload};
use crate::launch::{Launch, Progress};
use crate::live::peers::is_in_domain;
use crate::live::read::peer_with_sets;
use crate::sql::{Connection, Endpoint, SqlError, account, literal};
use crate::volume::{JOIN, Staged};
use bootstrap::database::mysql::PORT;
use driver_core::backup::staging::lock_file;
use futures_util::future::join_all;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;
use steps::database::mysql::join::donor;
use steps::database::mysql::view::Peer;
use tokio::time::sleep;

/// The kind of staged data that the receiving server runs on.
const RECIPIENT: &str = "recipient";
const POLL_EVERY: Duration = Duration::from_secs(1);
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// The variables in which the recipient must agree with the donor, which may have persisted values or older settings.
const SAME_AS_DONOR: [&str; 3] = ["character_set_filesystem", "character_set_server", "collation_server"];

const COPIED: &str = "SELECT SUM(DATA), SUM(ESTIMATE), SUM(STAGE LIKE '%COPY' AND STATE = 'In Progress') \
    FROM performance_schema.clone_progress";

/// Stages the preload or a clone for the member with this `server_uuid`. It waits for a donor, and tries the next after a failure.
pub(super) async fn stage(launch: &Launch, member: String) -> Result<(), TaskError> {
    let files = &launch.files;
    let joiner = Staged::new(member, installed_version(launch)?.to_string());
    let staging = files.staging_dir(JOIN);
    match take_preload(launch, &joiner).await {
        Ok(true) => {
            announce(launch, "starting from the preloaded data");
            return Ok(());
        }
        Ok(false) => {}
        Err(error) => tracing::warn!(%error, "cannot use the preloaded data"),
    }
    // The clone needs the room.
    preload::discard(files)?;
    files.staging(JOIN).clear().map_err(failed("clear", &staging))?;
    announce(launch, "preparing to clone a member");
    private::initialize(launch, RECIPIENT, &recipient_options()).await?;
    for attempt in 0.. {
        files.volume().remove_file(&staging.join("ready")).map_err(failed("clear", &staging))?;
        files.volume().remove_all(&staging).map_err(failed("clear", &staging))?;
        files.volume().create_directories(&staging).map_err(failed("create", &staging))?;
        let server = PrivateServer::start(launch, RECIPIENT, &recipient_options()).await?;
        let (host, _) = await_donor(launch, &joiner.version, attempt).await;
        let doing = format!("cloning {host}");
        announce(launch, &doing);
        let report = |done, total| Progress { doing: doing.clone(), done, total }.publish(&launch.config);
        match receive(launch, server, &host, &staging.join("data"), &report).await {
            Ok(()) => break,
            Err(error) => announce(launch, &format!("the clone of {host} failed, and is repeated: {error}")),
        }
        sleep(RETRY_AFTER).await;
    }
    remove_recipient(launch)?;
    files.renumber_logs(JOIN).map_err(failed("write to", &staging))?;
    files.mark_staged(JOIN, &joiner).map_err(failed("write to", &staging))
}

/// False if the member has no preload.
async fn take_preload(launch: &Launch, joiner: &Staged) -> Result<bool, TaskError> {
    let files = &launch.files;
    let Some(preloaded) = preload::find(files)? else { return Ok(false) };
    // The probe knows a joining member by this directory.
    files.staging(JOIN).clear().map_err(failed("clear", &files.staging_dir(JOIN)))?;
    let (_, peers) = await_donor(launch, &joiner.version, 0).await;
    preload::stage(files, &preloaded, joiner, &peers)?;
    Ok(true)
}

/// Clones the running member into `data` in the staging directory of this kind.
///
/// The live server refuses `CLONE LOCAL` below its `datadir`, so it cannot do this itself if that is the whole volume.
pub(crate) async fn copy_own(launch: &Launch, kind: &str) -> Result<(), TaskError> {
    let volume = launch.files.volume();
    let lock = launch.files.staging_dir(RECIPIENT).with_extension("lock");
    let _turn = lock_file(volume, &lock).await.map_err(failed("lock", &lock))?;
    let staging = launch.files.staging_dir(kind);
    let target = staging.join("data");
    volume.create_directories(&staging).map_err(failed("create", &staging))?;
    volume.remove_all(&target).map_err(failed("remove", &target))?;
    memory::require(launch, kind, memory::TO_CLONE).await?;
    private::initialize(launch, RECIPIENT, &recipient_options()).await?;
    let server = PrivateServer::start(launch, RECIPIENT, &recipient_options()).await?;
    let result = tokio::select! {
        result = receive(launch, server, &launch.host, &target, &|_, _| {}) => result,
        error = memory::exhausted() => Err(error),
    };
    remove_recipient(launch)?;
    result
}

/// The recipient writes nothing of its own, but would allocate the user's whole redo log.
fn recipient_options() -> [String; 1] {
    ["--innodb-redo-log-capacity=8M".to_owned()]
}

fn remove_recipient(launch: &Launch) -> Result<(), TaskError> {
    let directory = launch.files.staging_dir(RECIPIENT);
    launch.files.volume().remove_all(&directory).map_err(failed("remove", &directory))
}

/// The `HOST:PORT` of the member to clone, and all members that have answered.
async fn await_donor(launch: &Launch, version: &str, attempt: usize) -> (String, Vec<Peer>) {
    let mut announced = String::new();
    loop {
        let (peers, failure) = find_peers(launch).await;
        let reason = match (donor(version, &peers, attempt), failure) {
            (Ok(peer), _) => return (peer.host.clone(), peers),
            (Err(_), Some(error)) if peers.is_empty() => error.to_string(),
            (Err(refusal), _) => refusal.to_string(),
        };
        if reason != announced {
            announce(launch, &format!("waiting for a member to clone: {reason}"));
            announced = reason;
        }
        sleep(POLL_EVERY).await;
    }
}

/// The members that answer, among the seeds and in their views, and the error of one that does not.
async fn find_peers(launch: &Launch) -> (Vec<Peer>, Option<SqlError>) {
    let mut peers: Vec<Peer> = Vec::new();
    let mut failure = None;
    let mut endpoints = BTreeSet::from_iter(launch.seeds());
    // The seeds first, then the members that only their views name.
    for _ in 0..2 {
        for answer in join_all(endpoints.iter().map(|endpoint| read_peer(launch, endpoint))).await {
            match answer {
                Ok(peer) if !is_in_domain(&peer.host, launch.domain.as_deref()) => {}
                Ok(peer) if peers.iter().any(|known| known.id == peer.id) => {}
                Ok(peer) => peers.push(peer),
                Err(error) => failure = Some(error),
            }
        }
        let listed = peers.iter().flat_map(|peer| peer.view.online());
        let unread = listed.filter(|member| peers.iter().all(|peer| peer.id != member.id));
        endpoints = unread.map(|member| Endpoint::Host(member.host.clone())).collect();
    }
    (peers, failure)
}

async fn read_peer(launch: &Launch, endpoint: &Endpoint) -> Result<Peer, SqlError> {
    let mut connection = launch.access.connect(endpoint).await?;
    let peer = peer_with_sets(&mut connection).await?;
    connection.close().await;
    Ok(peer)
}

/// Clones the member at `host` into `target`, and ends the server. `report` gets the copied bytes and their expected total.
async fn receive(
    launch: &Launch,
    mut server: PrivateServer,
    host: &str,
    target: &Path,
    report: &dyn Fn(u64, u64),
) -> Result<(), TaskError> {
    let result = run_clone(launch, &mut server, host, target, report).await;
    let result = server.checked(result.map_err(TaskError::from)).await;
    server.kill().await;
    result
}

async fn run_clone(
    launch: &Launch,
    server: &mut PrivateServer,
    host: &str,
    target: &Path,
    report: &dyn Fn(u64, u64),
) -> Result<(), SqlError> {
    let user = launch.access.replication()?;
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    let statement = format!(
        "CLONE INSTANCE FROM {}:{PORT} IDENTIFIED BY {} DATA DIRECTORY = {} REQUIRE SSL",
        account(&user.username, name),
        literal(&user.password),
        literal(&target.to_string_lossy()),
    );
    let mut donor = launch.access.connect(&Endpoint::Host(host.to_owned())).await?;
    for name in SAME_AS_DONOR {
        let value = donor.value(&format!("SELECT @@GLOBAL.{name}")).await?.unwrap_or_default();
        server.client.execute(&format!("SET GLOBAL {name} = {}", literal(&value))).await?;
    }
    let observer = server.connect().await?;
    server.client.execute(&format!("SET GLOBAL clone_valid_donor_list = {}", literal(host))).await?;
    tokio::select! {
        result = server.client.execute(&statement) => result,
        result = watch(observer, donor, report) => result,
    }
}

/// Reports the progress, and only ends with an error. Without it, the recipient would wait five minutes for a dead donor.
async fn watch(mut observer: Connection, mut donor: Connection, report: &dyn Fn(u64, u64)) -> Result<(), SqlError> {
    let mut before = 0;
    loop {
        sleep(POLL_EVERY).await;
        let Some(row) = observer.row(COPIED).await? else { continue };
        let done = row.number(0).unwrap_or(0);
        let is_stalled = done == before && (done == 0 || row.flag(2));
        // This also keeps the session from becoming idle.
        let answer = donor.execute("DO 0").await;
        if is_stalled {
            answer?;
        }
        before = done;
        report(done, row.number(1).unwrap_or(0));
    }
}
