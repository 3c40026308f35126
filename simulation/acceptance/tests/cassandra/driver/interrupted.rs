//! Decommissions and bootstraps of real Cassandra that are interrupted and retried.

use super::{BOOT, ONE_CLUSTER, folder, grow, nodetool, rig};
use driver_cassandra::Ports;
use driver_core::StartKind;
use protocol::database::{DatabasePhase, DatabaseState};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use rustix::process::Signal;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::policies::host_filter::AllowListHostFilter;
use scylla::statement::{Consistency, Statement};
use simulation::conformance::driver::Rig;
use simulation::database::cassandra::ENTRY;
use simulation::sandbox::client::{RowWriter, WriterSettings};
use simulation::sandbox::direct::Member;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

/// Slow enough that a test can interrupt a stream.
const THROTTLED: &str = "stream_entire_sstables: false\nstream_throughput_outbound: 1MiB/s\n";

/// The stock superuser's name and password.
const SUPERUSER: &str = "cassandra";

fn native(member: &Member) -> SocketAddr {
    SocketAddr::new(member.context().address, Ports::default().native)
}

/// A superuser's session that queries only this member.
async fn connect(member: &Member) -> Session {
    let only = AllowListHostFilter::new([native(member)]).expect("an address");
    let builder = SessionBuilder::new().known_node_addr(native(member)).host_filter(Arc::new(only));
    // Schemas are changed only on a single member, and the driver's check fails while `system_auth` has no quorum.
    builder.auto_await_schema_agreement(false).user(SUPERUSER, SUPERUSER).build().await.expect("connects")
}

async fn execute(session: &Session, statement: &str) {
    session.query_unpaged(statement, &[]).await.unwrap_or_else(|error| panic!("{statement}: {error}"));
}

async fn create_keyspace(session: &Session, keyspace: &str, replicas: u32) {
    let replication = format!("{{'class': 'SimpleStrategy', 'replication_factor': {replicas}}}");
    execute(session, &format!("CREATE KEYSPACE {keyspace} WITH replication = {replication}")).await;
}

async fn create_table(session: &Session, table: &str) {
    let columns = "key int, number int, payload blob, PRIMARY KEY (key, number)";
    execute(session, &format!("CREATE TABLE {table} ({columns})")).await;
}

/// Writes one partition of `rows` incompressible rows of 100 kB.
async fn write_large_partition(session: &Session, table: &str, rows: i32) {
    let mut payload = vec![0_u8; 100_000];
    let mut random = StdRng::seed_from_u64(1);
    for number in 0..rows {
        random.fill_bytes(&mut payload);
        let insert = format!("INSERT INTO {table} (key, number, payload) VALUES (1, ?, ?)");
        let mut insert = Statement::new(insert);
        insert.set_consistency(Consistency::One);
        session.query_unpaged(insert, (number, &payload)).await.expect("written");
    }
}

async fn restart(member: &mut Member) {
    member.context_mut().kind = StartKind::Return;
    member.start().expect("starts");
    member.wait_for(DatabasePhase::Serving, BOOT).await.expect("serves again");
}

async fn wait_until_all_are_up(member: &mut Member) {
    let all_up =
        |state: &DatabaseState| state.ring.as_deref().is_some_and(|ring| ring.iter().all(|line| line.up == Some(true)));
    member.wait("all members up", BOOT, all_up).await.expect("sees its peers");
}

async fn wait_for_more_rows(writer: &RowWriter, rows: u64) {
    let (began, wanted) = (Instant::now(), writer.acknowledged() + rows);
    while writer.acknowledged() < wanted {
        assert!(began.elapsed() < BOOT, "too few writes were acknowledged");
        sleep(Duration::from_millis(100)).await;
    }
}

/// Waits until two of the leaver's three streams are recorded as complete, and returns their peers.
async fn wait_for_two_streams(leaver: &Session) -> BTreeSet<IpAddr> {
    let began = Instant::now();
    loop {
        let result = leaver.query_unpaged("SELECT peer FROM system.transferred_ranges_v2", &[]).await.expect("read");
        let rows = result.into_rows_result().expect("rows");
        let peers: BTreeSet<IpAddr> =
            rows.rows::<(IpAddr,)>().expect("addresses").map(|row| row.expect("row").0).collect();
        if peers.len() >= 2 {
            return peers;
        }
        assert!(began.elapsed() < BOOT, "completed streams: {peers:?}");
        sleep(Duration::from_millis(300)).await;
    }
}

/// Runs the leave program as the launcher does: again after a failure, with no agent involved.
async fn leave_until_done(leaver: &Member) {
    let began = Instant::now();
    loop {
        let outcome = leaver.leave(BOOT).await.expect("runs");
        if outcome.code == Some(0) {
            return;
        }
        assert!(began.elapsed() < BOOT, "{outcome:?}");
        sleep(Duration::from_secs(2)).await;
    }
}

/// Four members, passwords on, replication factor 1. One large partition keeps one of the leaver's three streams running
/// while the other two complete. The first attempt fails because a receiver dies, and the second because the leaver does.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "minutes: `cargo e2e --shard cassandra-interrupted`"]
async fn resumed_decommission_keeps_acknowledged_writes() {
    let _alone = ONE_CLUSTER.lock().await;
    let folder = folder();
    let mut rig = rig(&folder, 12).await;
    let began = Instant::now();
    let log = |what: &str| println!("{:7.1} s  {what}", began.elapsed().as_secs_f64());
    let secret = folder.path().join("secret");
    std::fs::create_dir_all(&secret).expect("folder");
    let mount = |role: &str| {
        for file in ["username", "password"] {
            std::fs::write(secret.join(file), role).expect("written");
        }
    };
    mount(SUPERUSER);
    rig.credentials = Some(secret.clone());
    rig.overrides = Some(THROTTLED.to_owned());
    let mut members: Vec<Member> = Vec::new();
    grow(&mut rig, &mut members).await;
    let session = connect(&members[0]).await;
    execute(&session, "CREATE ROLE pilot WITH PASSWORD = 'pilot' AND LOGIN = true").await;
    execute(&session, "GRANT SELECT ON KEYSPACE system_views TO pilot").await;
    create_keyspace(&session, "shop", 1).await;
    create_table(&session, "shop.large").await;
    // Logins must keep working while one member is down.
    let three_replicas = "{'class': 'SimpleStrategy', 'replication_factor': 3}";
    execute(&session, &format!("ALTER KEYSPACE system_auth WITH replication = {three_replicas}")).await;
    mount("pilot");
    for _ in 0..3 {
        grow(&mut rig, &mut members).await;
    }
    log("four members");

    let (_contacts, contacts) = watch::channel(members.iter().map(native).collect());
    let role = Some((SUPERUSER.to_owned(), SUPERUSER.to_owned()));
    let settings = WriterSettings { replication: 1, rows_per_second: 20, role, ..WriterSettings::default() };
    let mut writer = RowWriter::start(&ENTRY, contacts, settings);
    wait_for_more_rows(&writer, 50).await;
    write_large_partition(&connect(&members[0]).await, "shop.large", 300).await;
    let owner = nodetool(&members[0], &["getendpoints", "shop", "large", "1"]).await;
    let owner: IpAddr = owner.trim().parse().expect("one replica");
    let mut leaver = members.remove(members.iter().position(|m| m.context().address == owner).expect("a member"));
    let on_leaver = connect(&leaver).await;

    let (failed, receiver) = tokio::join!(leaver.leave(BOOT), async {
        let complete = wait_for_two_streams(&on_leaver).await;
        let receiver = members.iter_mut().find(|m| !complete.contains(&m.context().address)).expect("one is slow");
        receiver.end(Signal::KILL).await.expect("killed");
        receiver
    });
    let failed = failed.expect("runs");
    assert!(failed.code != Some(0) && failed.stderr.contains("DECOMMISSION_FAILED"), "{failed:?}");
    log("first attempt failed: a receiver was killed");
    restart(receiver).await;
    wait_until_all_are_up(&mut leaver).await;

    let second_attempt_streams = async {
        let running = "SELECT status FROM system_views.streaming";
        loop {
            let rows = on_leaver.query_unpaged(running, &[]).await.expect("read").into_rows_result().expect("rows");
            if rows.rows::<(String,)>().expect("text").any(|row| row.expect("row").0.eq_ignore_ascii_case("start")) {
                break;
            }
            sleep(Duration::from_millis(300)).await;
        }
        wait_for_two_streams(&on_leaver).await
    };
    tokio::select! {
        () = leave_until_done(&leaver) => panic!("the second attempt ended before it could be interrupted"),
        _ = second_attempt_streams => {}
    }
    leaver.end(Signal::KILL).await.expect("killed");
    log("second attempt interrupted: the leaver was killed");

    restart(&mut leaver).await;
    wait_until_all_are_up(&mut leaver).await;
    // The leaver is a normal member again, so these writes reach no other member.
    wait_for_more_rows(&writer, 300).await;
    nodetool(&leaver, &["setstreamthroughput", "0"]).await;
    leave_until_done(&leaver).await;
    log("third attempt succeeded");

    writer.stop().await;
    leaver.end(Signal::KILL).await.expect("killed");
    let read = writer.read_back().await.expect("reads");
    println!("{} of {} acknowledged rows are missing", read.missing.len(), read.acknowledged);
    assert_eq!(read.missing, Vec::<u64>::new());
}

/// The SSTables of the keyspace `shop` on this volume.
fn sstables(volume: &Path) -> usize {
    let entries =
        |directory: &Path| std::fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    let files = entries(&volume.join("data/shop")).flat_map(|table| entries(&table));
    files.filter(|file| file.to_string_lossy().ends_with("-TOC.txt")).count()
}

async fn wait_for_sstables(joiner: &mut Member, volume: &Path) {
    joiner.wait("received SSTables", BOOT, |_| sstables(volume) >= 3).await.expect("streams");
}

/// A joiner is killed, and then its source is. Each time the driver proves that the bootstrap did not finish and deletes what
/// was received. Once the joiner has become a member it deletes nothing, even if no pilot has seen the member serve.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "minutes: `cargo e2e --shard cassandra-interrupted`"]
async fn interrupted_bootstrap_is_retried_without_its_partial_data() {
    const TABLES: usize = 12;
    const ROWS: i32 = 20;
    let _alone = ONE_CLUSTER.lock().await;
    let folder = folder();
    let mut rig = rig(&folder, 13).await;
    rig.overrides = Some(THROTTLED.to_owned());
    let mut members: Vec<Member> = Vec::new();
    grow(&mut rig, &mut members).await;
    let mut source = members.pop().expect("one");
    let session = connect(&source).await;
    create_keyspace(&session, "shop", 2).await;
    let tables: Vec<String> = (0..TABLES).map(|number| format!("shop.table_{number}")).collect();
    for table in &tables {
        create_table(&session, table).await;
        write_large_partition(&session, table, ROWS).await;
    }
    let mut joiner = rig.member(1, StartKind::Join, &[source.context()]);
    let volume = folder.path().join("c-1/volume");
    let discard = |joiner: &Member| {
        assert!(sstables(&volume) > 0 && joiner.driver().ring().expect("a ring").has_partial_data());
        assert!(joiner.driver().ring().expect("a ring").discard_partial_data().expect("deleted"));
        assert_eq!((sstables(&volume), joiner.driver().ring().expect("a ring").has_partial_data()), (0, false));
    };

    joiner.start().expect("starts");
    wait_for_sstables(&mut joiner, &volume).await;
    joiner.end(Signal::KILL).await.expect("killed");
    discard(&joiner);

    joiner.start().expect("starts");
    wait_for_sstables(&mut joiner, &volume).await;
    source.end(Signal::KILL).await.expect("killed");
    joiner.wait_for(DatabasePhase::JoinFailed, BOOT).await.expect("reports the failure");
    assert!(joiner.driver().ring().expect("a ring").has_partial_data(), "the check also works while the process runs");
    joiner.end(Signal::TERM).await.expect("stops");
    discard(&joiner);

    restart(&mut source).await;
    nodetool(&source, &["setstreamthroughput", "0"]).await;
    joiner.start().expect("starts");
    joiner.wait_for(DatabasePhase::Serving, BOOT).await.expect("joins");
    joiner.end(Signal::KILL).await.expect("killed");
    assert!(sstables(&volume) >= TABLES);
    assert!(!joiner.driver().ring().expect("a ring").has_partial_data());
    assert!(!joiner.driver().ring().expect("a ring").discard_partial_data().expect("no error"));

    // Read with the source down, so that only the joiner can answer.
    restart(&mut joiner).await;
    source.end(Signal::TERM).await.expect("stops");
    let session = connect(&joiner).await;
    for table in &tables {
        let mut count = Statement::new(format!("SELECT count(*) FROM {table} WHERE key = 1"));
        count.set_consistency(Consistency::One);
        let rows = session.query_unpaged(count, &[]).await.expect("read").into_rows_result().expect("rows");
        assert_eq!(rows.single_row::<(i64,)>().expect("a count"), (ROWS.into(),), "{table}");
    }
}
