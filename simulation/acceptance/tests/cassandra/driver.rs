//! The driver and the real Cassandra, without pilots.

mod interrupted;
mod tls;

use driver_cassandra::{Cassandra, Ports, Run, Settings, Timing, Tls};
use driver_core::{BoxFuture, StartContext, StartKind, ToolRunner};
use protocol::database::{DatabasePhase, DatabaseState, RingStatus, Versions};
use rustix::process::Signal;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use simulation::conformance::driver::{Rig, every_driver};
use simulation::database::cassandra::ENTRY;
use simulation::sandbox::client::{RowWriter, WriterSettings};
use simulation::sandbox::direct::{LocalTools, Member};
use simulation::sandbox::distribution::{CassandraHome, Progress, ensure_cassandra, ensure_cassandra_before};
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

struct RealCassandra {
    /// The user's own settings.
    overrides: Option<String>,
    /// The folder with the role's name and password, where clients are asked for them.
    credentials: Option<PathBuf>,
    /// Likewise of the superuser, where pilots make the roles.
    superuser: Option<PathBuf>,
    /// What is encrypted.
    tls: Tls,
    home: CassandraHome,
    folder: PathBuf,
    /// Loopback addresses of this run only, so that two runs do not meet.
    network: [u8; 2],
}

impl RealCassandra {
    fn address(&self, index: usize) -> IpAddr {
        let [a, b] = self.network;
        IpAddr::from([127, a, b, u8::try_from(index + 1).expect("few members")])
    }

    /// Clients need a role from now on: the pilots theirs, people the superuser `Ada`.
    fn ask_for_passwords(&mut self) {
        let mounted = |secret: &str, username: &str, password: &str| {
            let secret = self.folder.join(secret);
            std::fs::create_dir_all(&secret).expect("folder");
            std::fs::write(secret.join("username"), username).expect("written");
            std::fs::write(secret.join("password"), password).expect("written");
            Some(secret)
        };
        self.credentials = mounted("pilot", "pilot", "it's \"narrow\"");
        self.superuser = mounted("superuser", "Ada", "wide");
    }
}

fn free_port() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    listener.local_addr().expect("its number").port()
}

impl Rig for RealCassandra {
    fn member(&mut self, index: usize, kind: StartKind, seeds: &[&StartContext]) -> Member {
        let base = self.folder.join(format!("c-{index}"));
        let (volume, config) = (base.join("volume"), base.join("run"));
        std::fs::create_dir_all(&volume).expect("volume");
        std::fs::create_dir_all(&config).expect("config");
        let mut settings = Settings::new(
            Run::Jars {
                java: self.home.java.clone(),
                lib: self.home.lib.clone(),
                jamm: self.home.jamm.clone(),
                tool_archive: self.home.tool_archive.clone(),
                server_archive: None,
            },
            volume,
            config,
        );
        settings.ports = Ports { jmx: free_port(), ..Ports::default() };
        settings.heap = Some("256M".into());
        settings.timing = Timing::Short;
        settings.frugal = true;
        settings.credentials.clone_from(&self.credentials);
        settings.superuser.clone_from(&self.superuser);
        settings.tls.clone_from(&self.tls);
        settings.jvm_options.clone_from(&self.home.jvm_options);
        settings.overrides.clone_from(&self.overrides);
        let context = StartContext {
            kind,
            cluster_name: "conformance".into(),
            address: self.address(index),
            seeds: seeds.iter().map(|c| c.address).collect(),
            data_center: "dc1".into(),
            rack: "r1".into(),
            racks: Default::default(),
            replaces: None,
        };
        Member::new(Arc::new(Cassandra::new(settings)), context, base.join("cassandra.log"))
    }

    fn lower_replication<'a>(&'a mut self, through: &'a StartContext) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let session = SessionBuilder::new()
                .known_node_addr(SocketAddr::new(through.address, Ports::default().native))
                .build()
                .await
                .map_err(|e| e.to_string())?;
            for keyspace in ["system_distributed", "system_traces", "system_auth"] {
                let statement = format!(
                    "ALTER KEYSPACE {keyspace} WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': 1}}"
                );
                session.query_unpaged(statement, &[]).await.map_err(|e| e.to_string())?;
            }
            Ok(())
        })
    }
}

/// Two clusters at once would take the machine's two cores from each other.
static ONE_CLUSTER: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

const BOOT: Duration = Duration::from_secs(180);
const NEWS: Duration = Duration::from_secs(60);

/// Runs `nodetool` as the member's drain does, and returns its output.
async fn nodetool(member: &Member, arguments: &[&str]) -> String {
    let mut program = member.program().expect("it has started").drain.clone();
    assert_eq!(program.argv.pop().as_deref(), Some("drain"));
    program.argv.extend(arguments.iter().map(|&argument| argument.to_owned()));
    let outcome = member.tool(&program, BOOT).await.expect("runs");
    assert_eq!(outcome.code, Some(0), "{outcome:?}");
    outcome.stdout
}

/// One more member of a cluster of such: the first founds it.
async fn grow(rig: &mut RealCassandra, members: &mut Vec<Member>) {
    let kind = if members.is_empty() { StartKind::Found } else { StartKind::Join };
    let mut next = rig.member(members.len(), kind, &members.iter().map(Member::context).collect::<Vec<_>>());
    next.start().expect("starts");
    next.wait_for(DatabasePhase::Serving, BOOT).await.expect("serves");
    members.push(next);
    // It serves before the others have heard that. Killed in between, it would be no member to them.
    let all = members.len();
    let knows_all = |state: &DatabaseState| {
        let ring = state.ring.as_deref().unwrap_or_default();
        ring.iter().filter(|line| line.status == RingStatus::Normal).count() == all
    };
    for member in members {
        member.wait("all as members", NEWS, knows_all).await.expect("seen by its peers");
    }
}

async fn rig(folder: &Folder, story: u8) -> RealCassandra {
    let home = tokio::task::spawn_blocking(|| ensure_cassandra(Progress::Shown))
        .await
        .expect("fetching does not panic")
        .expect("Cassandra is at hand");
    let pid = std::process::id();
    let network = [16 + 8 * story + u8::try_from(pid % 8).expect("small"), u8::try_from(pid / 8 % 256).expect("small")];
    RealCassandra {
        overrides: None,
        credentials: None,
        superuser: None,
        tls: Tls::default(),
        home,
        folder: folder.path().to_owned(),
        network,
    }
}

/// The folder of one run. One that failed is left to be looked at.
struct Folder(Option<TempDir>);

impl Folder {
    fn path(&self) -> &Path {
        self.0.as_ref().expect("until it is dropped").path()
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if let Some(folder) = self.0.take().filter(|_| std::thread::panicking()) {
            println!("kept: {}", folder.keep().display());
        }
    }
}

fn folder() -> Folder {
    Folder(Some(tempfile::Builder::new().prefix("cassandra-driver-").tempdir().expect("folder")))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: cargo e2e --shard cassandra-driver"]
async fn the_cassandra_driver_does_what_every_driver_must() {
    let _alone = ONE_CLUSTER.lock().await;
    let folder = folder();
    let mut rig = rig(&folder, 0).await;
    match every_driver(&mut rig).await {
        Ok(timings) => {
            for (step, took) in timings {
                println!("{:7.1} s  {step}", took.as_secs_f64());
            }
        }
        Err(broken) => panic!("{broken}"),
    }
}

/// Rows written at QUORUM all the while: through the death of a member, its return under another address, and a leave
/// that is cut off by the leaver's death and taken up again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "minutes: `cargo e2e --shard cassandra-driver`"]
async fn acknowledged_rows_survive_a_death_a_move_and_a_leave_that_was_cut_off() {
    let _alone = ONE_CLUSTER.lock().await;
    let folder = folder();
    let mut rig = rig(&folder, 1).await;
    let began = Instant::now();
    let said = |what: &str| println!("{:7.1} s  {what}", began.elapsed().as_secs_f64());

    let mut first = rig.member(0, StartKind::Found, &[]);
    first.start().expect("starts");
    first.wait_for(DatabasePhase::Serving, BOOT).await.expect("founds");
    let mut second = rig.member(1, StartKind::Join, &[first.context()]);
    second.start().expect("starts");
    let seen = second.wait_for(DatabasePhase::Joining, BOOT).await.expect("joining is told from starting");
    assert_eq!(seen.ring, None, "while clients are locked out nothing is known of the ring");
    second.wait_for(DatabasePhase::Serving, BOOT).await.expect("joins");
    let mut third = rig.member(2, StartKind::Join, &[first.context(), second.context()]);
    third.start().expect("starts");
    let state = third.wait_for(DatabasePhase::Serving, BOOT).await.expect("joins");
    let third_id = state.identity.expect("an identity");
    said("three members");

    let native = Ports::default().native;
    let at = |members: [&Member; 3]| members.map(|m| SocketAddr::new(m.context().address, native)).to_vec();
    let (tell, contacts) = watch::channel(at([&first, &second, &third]));
    let mut writer = RowWriter::start(&ENTRY, contacts, WriterSettings::default());
    while writer.acknowledged() < 500 {
        assert!(writer.elapsed() < NEWS, "the first rows took too long");
        sleep(Duration::from_millis(100)).await;
    }
    said("rows are written");

    third.end(Signal::KILL).await.expect("killed");
    let moved = rig.address(9);
    third.context_mut().kind = StartKind::Return;
    third.context_mut().address = moved;
    third.start().expect("starts");
    let state = third.wait_for(DatabasePhase::Serving, BOOT).await.expect("returns");
    assert_eq!(state.identity.as_ref(), Some(&third_id), "the same host id under another address");
    let _ = tell.send(at([&first, &second, &third]));
    let one_line = |state: &DatabaseState| {
        let ring = state.ring.as_deref().unwrap_or_default();
        ring.len() == 3 && ring.iter().all(|m| m.status == RingStatus::Normal && m.up == Some(true))
    };
    first.wait("three members, all alive", NEWS, one_line).await.expect("seen by its peer");
    said("a killed member is back under another address");

    // So that one of three may leave.
    let session = SessionBuilder::new()
        .known_node_addr(SocketAddr::new(first.context().address, native))
        .build()
        .await
        .expect("a session");
    for keyspace in ["tour", "system_distributed"] {
        let statement = format!(
            "ALTER KEYSPACE {keyspace} WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': 2}}"
        );
        session.query_unpaged(statement, &[]).await.expect("altered");
    }
    drop(session);
    let reload = first.driver().reload_seeds(first.context()).expect("a program");
    let outcome = first.tool(&reload, NEWS).await.expect("run");
    assert_eq!(outcome.code, Some(0), "{outcome:?}");
    nodetool(&second, &["setstreamthroughput", "-m", "1"]).await;
    said("seeds reloaded, streaming bounded");

    let state = second.leave_cut_off(BOOT).await.expect("inside of the leave");
    let second_id = state.identity.expect("an identity");
    second.end(Signal::KILL).await.expect("killed");
    said("killed while leaving");
    second.context_mut().kind = StartKind::Return;
    second.start().expect("starts");
    second.wait_for(DatabasePhase::Serving, BOOT).await.expect("is a member again");
    // Not before it sees all: started so soon after the third one moved, it may have heard of the old address last.
    second.wait("three members, all alive", BOOT, one_line).await.expect("it finds the third where it is");
    said("back, and it sees all");
    let outcome = second.leave(BOOT).await.expect("run");
    assert_eq!(outcome.code, Some(0), "{outcome:?}");
    second.wait_for(DatabasePhase::Left, NEWS).await.expect("left");
    let gone = |state: &DatabaseState| {
        state.ring.iter().flat_map(|ring| ring.iter()).any(|m| m.identity == second_id && m.status == RingStatus::Left)
    };
    third.wait("the left one as left", NEWS, gone).await.expect("seen by its peer");
    said("left at the second try");

    second.end(Signal::TERM).await.expect("ends");
    second.start().expect("starts");
    let status = second.ending(BOOT).await.expect("one that left ends by itself");
    assert!(!status.success(), "{status:?}");
    said("one that left does not come back");

    writer.stop().await;
    let _ = tell.send(at([&first, &third, &third]));
    let read = writer.read_back().await.expect("reads");
    println!(
        "{} tried, {} acknowledged, {} found, gaps of 5 s: {:?}",
        writer.tried(),
        read.acknowledged,
        read.found,
        writer.gaps(Duration::from_secs(5))
    );
    assert_eq!(read.missing, Vec::<u64>::new());
    println!("resident memory of this test: {}", resident());
    for member in [&mut first, &mut third] {
        member.end(Signal::TERM).await.expect("ends");
    }
}

/// With passwords on: what the driver sees as the stock superuser, as a role of its own with the rights that the documentation
/// names, after that role's password has changed, and with a wrong one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: cargo e2e --shard cassandra-driver"]
async fn a_database_that_asks_for_a_password_is_looked_at_as_the_mounted_role() {
    let _alone = ONE_CLUSTER.lock().await;
    let folder = folder();
    let secret = folder.path().join("secret");
    std::fs::create_dir_all(&secret).expect("folder");
    let mounted = |username: &str, password: &str| {
        std::fs::write(secret.join("username"), username).expect("written");
        std::fs::write(secret.join("password"), password).expect("written");
    };
    mounted("cassandra", "cassandra");
    let mut rig = rig(&folder, 2).await;
    rig.credentials = Some(secret.clone());
    let mut first = rig.member(0, StartKind::Found, &[]);
    first.start().expect("starts");
    let founded = first.wait_for(DatabasePhase::Serving, BOOT).await.expect("founds");
    let at = SocketAddr::new(first.context().address, Ports::default().native);
    let nobody = SessionBuilder::new().known_node_addr(at).build().await;
    assert!(nobody.is_err(), "somebody may connect without a password");
    let superuser =
        SessionBuilder::new().known_node_addr(at).user("cassandra", "cassandra").build().await.expect("a session");
    for statement in
        ["CREATE ROLE pilot WITH PASSWORD = 'first' AND LOGIN = true", "GRANT SELECT ON KEYSPACE system_views TO pilot"]
    {
        superuser.query_unpaged(statement, &[]).await.expect("the superuser may");
    }
    mounted("pilot", "first\n");
    let mut second = rig.member(1, StartKind::Join, &[first.context()]);
    second.start().expect("starts");
    let joined = second.wait_for(DatabasePhase::Serving, BOOT).await.expect("joins");
    assert_eq!(joined.ring.as_deref().map(<[_]>::len), Some(2), "{joined:?}");
    assert!(joined.schema_agreed.is_some() && joined.replication.is_some(), "{joined:?}");
    superuser.query_unpaged("ALTER ROLE pilot WITH PASSWORD = 'second'", &[]).await.expect("the superuser may");
    mounted("pilot", "second");
    // A driver of a later life of the pilot, at the same database.
    let later = rig.member(1, StartKind::Return, &[first.context()]);
    let ring = later.driver().ring().expect("a ring");
    let lost = founded.identity.expect("an identity");
    // Cassandra keeps what it knows of a role for two seconds.
    let changed = Instant::now();
    let known = loop {
        match ring.find_address(&lost, &[second.context().address]).await {
            Ok(known) => break known,
            Err(why) => assert!(changed.elapsed() < NEWS, "{why}"),
        }
        sleep(Duration::from_millis(200)).await;
    };
    assert_eq!(known, Some(first.context().address));
    mounted("pilot", "wrong");
    let refused = ring.find_address(&lost, &[second.context().address]).await.expect_err("refused");
    assert!(!refused.to_string().contains("wrong"), "{refused}");
    for member in [&mut first, &mut second] {
        member.end(Signal::TERM).await.expect("ends");
    }
}

/// A new database that is given a superuser's word, and what the test knows of its roles.
struct WithRoles {
    rig: RealCassandra,
    first: Member,
}

impl WithRoles {
    async fn founded(folder: &Folder, story: u8) -> Self {
        let mut rig = rig(folder, story).await;
        rig.ask_for_passwords();
        let mut first = rig.member(0, StartKind::Found, &[]);
        first.start().expect("starts");
        first.wait_for(DatabasePhase::Serving, BOOT).await.expect("founds");
        Self { rig, first }
    }
}

/// What a machine room without power leaves: a replacement that had begun, and all others started anew since the loss.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "minutes: `cargo e2e --shard cassandra-driver`"]
async fn a_replacement_that_was_cut_off_goes_on_although_nobody_gossips_of_the_lost_member_any_more() {
    let _alone = ONE_CLUSTER.lock().await;
    let folder = folder();
    let mut rig = rig(&folder, 8).await;
    let mut members: Vec<Member> = Vec::new();
    for _ in 0..3 {
        grow(&mut rig, &mut members).await;
    }
    let mut lost = members.pop().expect("three");
    lost.end(Signal::KILL).await.expect("killed");
    for member in &mut members {
        member.end(Signal::TERM).await.expect("ends");
        member.context_mut().kind = StartKind::Return;
    }
    for member in &mut members {
        member.start().expect("starts");
        member.wait_for(DatabasePhase::Serving, BOOT).await.expect("returns");
    }
    let mut next = rig.member(3, StartKind::Join, &members.iter().map(Member::context).collect::<Vec<_>>());
    next.context_mut().replaces = Some(lost.context().address);
    next.start().expect("starts");
    next.wait_for(DatabasePhase::Joining, BOOT).await.expect("takes the part over");
    next.end(Signal::KILL).await.expect("killed");
    next.start().expect("starts");
    let state = next.wait_for(DatabasePhase::Serving, BOOT).await.expect("goes on");
    let ring = state.ring.expect("serves");
    assert_eq!(ring.iter().filter(|line| line.status == RingStatus::Normal).count(), 3, "{ring:?}");
    // As the launcher does after a crash: by the same program.
    next.end(Signal::KILL).await.expect("killed");
    next.start().expect("starts");
    next.wait_for(DatabasePhase::Serving, BOOT).await.expect("returns");
    for member in members.iter_mut().chain([&mut next]) {
        member.end(Signal::TERM).await.expect("ends");
    }
}

/// The first two rows are those that members have kept of a replaced one, when they were started anew within a minute after that.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: cargo e2e --shard cassandra-driver"]
async fn a_row_of_a_peer_that_owns_nothing_and_of_whom_nobody_gossips_is_no_member() {
    let _alone = ONE_CLUSTER.lock().await;
    let folder = folder();
    let mut rig = rig(&folder, 9).await;
    let mut member = rig.member(0, StartKind::Found, &[]);
    member.start().expect("starts");
    let own = member.wait_for(DatabasePhase::Serving, BOOT).await.expect("founds").identity.expect("an identity");
    let at = SocketAddr::new(member.context().address, Ports::default().native);
    let session = SessionBuilder::new().known_node_addr(at).build().await.expect("a session");
    let local = session.query_unpaged("SELECT tokens FROM system.local", &[]).await.expect("read");
    let (taken,): (Vec<String>,) = local.into_rows_result().expect("rows").single_row().expect("one");
    let host_id = |index: usize| format!("00000000-0000-4000-8000-00000000000{index}");
    for (index, tokens) in [(1, Vec::new()), (2, taken), (3, vec!["7".to_owned()])] {
        let row = format!("('{}', 7000, {}, ?)", rig.address(index), host_id(index));
        let statement = format!("INSERT INTO system.peers_v2 (peer, peer_port, host_id, tokens) VALUES {row}");
        session.query_unpaged(statement, (tokens,)).await.expect("written");
    }
    let ring = |state: &DatabaseState| -> Vec<String> {
        state.ring.iter().flat_map(|ring| ring.iter()).map(|line| line.identity.to_string()).collect()
    };
    let state = member.wait("the last row", NEWS, |state| ring(state).contains(&host_id(3))).await.expect("an owner");
    member.end(Signal::TERM).await.expect("ends");
    assert_eq!(ring(&state), [host_id(3), own.to_string()]);
}

async fn log_in(member: &Member, role: &str, password: &str) -> Result<Session, String> {
    let at = SocketAddr::new(member.context().address, Ports::default().native);
    let session = SessionBuilder::new().known_node_addr(at).user(role, password).build().await;
    session.map_err(|error| error.to_string())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: cargo e2e --shard cassandra-driver"]
async fn a_new_database_gets_its_superuser_and_the_pilots_role_and_loses_the_one_that_everybody_knows() {
    let _alone = ONE_CLUSTER.lock().await;
    let folder = folder();
    let WithRoles { rig, mut first } = WithRoles::founded(&folder, 7).await;
    // Cassandra keeps what it knows of a role for two seconds.
    let began = Instant::now();
    while log_in(&first, "cassandra", "cassandra").await.is_ok() {
        assert!(began.elapsed() < NEWS, "the stock role may still log in");
        sleep(Duration::from_millis(200)).await;
    }
    let superuser = log_in(&first, "Ada", "wide").await.expect("the superuser may");
    superuser
        .query_unpaged("CREATE ROLE app WITH PASSWORD = 'a' AND LOGIN = true", &[])
        .await
        .expect("and may do this");
    let pilot = log_in(&first, "pilot", "it's \"narrow\"").await.expect("the pilots may");
    assert!(pilot.query_unpaged("CREATE ROLE b", &[]).await.is_err(), "the pilots' role may do more than look");
    let state = first.wait("a look", NEWS, |_| true).await.expect("looked at");
    assert_eq!(state.tombstones_kept, Some(864_000), "ten days, as of any table that says nothing else");
    let figures = first.driver().figures();
    let value = |name: &str, part: &str| {
        let figure = figures.iter().find(|figure| figure.name == name)?;
        figure.parts.iter().find(|(of, _)| *of == part).map(|(_, value)| *value)
    };
    assert!(value("cassandra_client_connections", "").is_some_and(|clients| clients > 0.0), "{figures:?}");
    for (name, part) in [("cassandra_pool_pending_tasks", "ReadStage"), ("cassandra_cache_requests", "keys")] {
        assert!(value(name, part).is_some(), "{name}: {figures:?}");
    }
    assert!(value("cassandra_requests", "write").is_some(), "{figures:?}");
    for mistake in
        ["DROP ROLE pilot", "ALTER ROLE pilot WITH LOGIN = false", "REVOKE ALL ON KEYSPACE system_views FROM pilot"]
    {
        superuser.query_unpaged(mistake, &[]).await.expect(mistake);
        // Beyond the time for which Cassandra keeps what it knows of a role.
        sleep(Duration::from_secs(5)).await;
        let began = Instant::now();
        let may_look = async |first: &Member| {
            let pilot = log_in(first, "pilot", "it's \"narrow\"").await?;
            pilot.query_unpaged("SELECT * FROM system_views.thread_pools", &[]).await.map_err(|error| error.to_string())
        };
        while let Err(why) = may_look(&first).await {
            assert!(began.elapsed() < NEWS, "{mistake} is not undone: {why}");
            first.wait("a look", NEWS, |_| true).await.expect("looked at");
        }
    }
    // A changed Secret is brought into the database while the pilot looks on.
    std::fs::write(rig.credentials.expect("mounted").join("password"), "another").expect("written");
    let began = Instant::now();
    while let Err(why) = log_in(&first, "pilot", "another").await {
        assert!(began.elapsed() < NEWS, "the pilots' password is still the one before: {why}");
        first.wait("a look", NEWS, |_| true).await.expect("looked at");
    }
    first.end(Signal::TERM).await.expect("ends");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "minutes: `cargo e2e --shard cassandra-driver`"]
async fn whoever_of_three_is_away_people_and_pilots_may_log_in() {
    let _alone = ONE_CLUSTER.lock().await;
    let folder = folder();
    let WithRoles { mut rig, first } = WithRoles::founded(&folder, 6).await;
    let mut members = vec![first];
    for _ in 1..3 {
        grow(&mut rig, &mut members).await;
    }
    let noted = |index: usize| {
        let note = folder.path().join(format!("c-{index}/volume/cassandra-roles"));
        std::fs::read_to_string(note).is_ok_and(|copies| copies.trim() == "3")
    };
    let began = Instant::now();
    while !(0..3).all(noted) {
        assert!(began.elapsed() < BOOT, "not all have their copy: {:?}", [noted(0), noted(1), noted(2)]);
        for member in &mut members {
            member.wait("a look", NEWS, |_| true).await.expect("looked at");
        }
    }
    for away in 0..3 {
        members[away].end(Signal::KILL).await.expect("killed");
        let other = &members[(away + 1) % 3];
        // Its peers take some seconds to notice, and ask the dead one until then.
        let began = Instant::now();
        while let Err(why) = log_in(other, "Ada", "wide").await {
            assert!(began.elapsed() < NEWS, "without member {away}: {why}");
        }
        members[away].context_mut().kind = StartKind::Return;
        members[away].start().expect("starts");
        members[away].wait_for(DatabasePhase::Serving, BOOT).await.expect("returns, and its pilot may look");
    }
    for member in &mut members {
        member.end(Signal::TERM).await.expect("ends");
    }
}

/// What a start would run and what lies there, as a pilot sees it before the start, and what it makes of that.
async fn judged(member: &Member) -> (Versions, Option<String>) {
    let tools: Arc<dyn ToolRunner> = Arc::new(LocalTools);
    let upgrades = member.driver().upgrades().expect("upgrades");
    let program = upgrades.installed_version(&tools).await.expect("the tool runs");
    let versions = Versions { program, ..upgrades.volume_versions() };
    let refused = upgrades.rules().refuse(&versions);
    (versions, refused)
}

/// The rules of versions against the real thing: what they let pass starts with its rows, and what they refuse ends by itself.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: cargo e2e --shard stories-upgrade"]
async fn an_older_cassandra_starts_on_the_data_of_a_newer_one_until_that_has_written_it_anew() {
    let _alone = ONE_CLUSTER.lock().await;
    let folder = folder();
    let mut newer = rig(&folder, 3).await;
    newer.ask_for_passwords();
    let before = tokio::task::spawn_blocking(|| ensure_cassandra_before(Progress::Shown)).await.expect("no panic");
    let mut older = RealCassandra {
        overrides: None,
        credentials: newer.credentials.clone(),
        superuser: newer.superuser.clone(),
        tls: Tls::default(),
        home: before.expect("it is at hand"),
        folder: newer.folder.clone(),
        network: newer.network,
    };
    let mut rows = 0u32;
    let mut serve = async |member: &mut Member| {
        member.start().expect("starts");
        let state = member.wait_for(DatabasePhase::Serving, BOOT).await.expect("serves");
        let version = state.version.expect("it says its version");
        member.driver().upgrades().expect("upgrades").record_version(&version).expect("noted");
        let session = log_in(member, "Ada", "wide").await.expect("a session");
        if rows == 0 {
            let keyspace =
                "CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}";
            session.query_unpaged(keyspace, &[]).await.expect("made");
            session.query_unpaged("CREATE TABLE shop.orders (id int PRIMARY KEY)", &[]).await.expect("made");
        }
        session.query_unpaged(format!("INSERT INTO shop.orders (id) VALUES ({rows})"), &[]).await.expect("written");
        rows += 1;
        let read = session.query_unpaged("SELECT id FROM shop.orders", &[]).await.expect("read");
        assert_eq!(read.into_rows_result().expect("rows").rows_num(), rows as usize, "every row of every version");
        drop(session);
        member.end(Signal::TERM).await.expect("ends");
        version
    };

    let mut member = older.member(0, StartKind::Found, &[]);
    assert_eq!(judged(&member).await, (Versions { program: Some("4.1.10".into()), ..Versions::default() }, None));
    assert_eq!(serve(&mut member).await, "4.1.10");
    for version in ["5.0.9", "4.1.10", "5.0.9"] {
        let rig = if version == "5.0.9" { &mut newer } else { &mut older };
        let mut member = rig.member(0, StartKind::Return, &[]);
        let (versions, refused) = judged(&member).await;
        assert_eq!((versions.program.as_deref(), versions.readable_from.as_deref()), (Some(version), Some("4.0")));
        assert_eq!(refused, None, "{versions:?}");
        assert_eq!(serve(&mut member).await, version);
    }
    newer.overrides = Some("storage_compatibility_mode: NONE\n".into());
    let mut member = newer.member(0, StartKind::Return, &[]);
    assert_eq!(serve(&mut member).await, "5.0.9");
    let mut member = older.member(0, StartKind::Return, &[]);
    let (versions, refused) = judged(&member).await;
    let expected = |text: &str| Some(text.to_owned());
    assert_eq!((versions.last, versions.readable_from), (expected("5.0.9"), expected("5.0")));
    assert!(refused.is_some_and(|why| why.contains("4.1.10") && why.contains("5.0.9")));
    member.start().expect("starts, as nobody refuses it here");
    let status = member.ending(BOOT).await.expect("the database finds out by itself");
    assert!(!status.success(), "{status:?}");
}

fn resident() -> String {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    status.lines().find(|line| line.starts_with("VmRSS")).unwrap_or_default().to_owned()
}
