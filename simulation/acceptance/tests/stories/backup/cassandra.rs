//! Cassandra with passwords, and encrypted backups in MinIO.

use super::*;
use scylla::client::execution_profile::ExecutionProfile;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::statement::Consistency;
use simulation::sandbox::engine::get;
use simulation::sandbox::s3::{BUCKET, S3Server, USER};
use simulation::sandbox::search::{ADMIN_USER, PILOT_USER, secret};
use simulation::scenario::sandbox::cassandra::{logged, nodetool_on_all};
use simulation::scenario::sandbox::steps;
use std::fs;
use std::path::Path;
use std::process::Command;

pub(super) const STORIES: &[crate::Story] = stories![
    Setup cluster_has_data_and_a_replica_that_missed_deletes,
    Setup upload_survives_killed_agents_and_a_killed_server,
    Nothing wrong_credentials_fail_and_the_next_backup_is_incremental,
    Nothing dropped_and_recreated_tables_are_restored_without_downtime,
    Nothing wrong_key_full_disk_and_corrupt_chunk_destroy_nothing,
    Nothing rollback_needs_approval_and_survives_a_crash,
    Nothing schedule_backs_up_verifies_and_prunes,
    Nothing destroyed_cluster_is_restored_at_the_same_size,
    Nothing destroyed_cluster_is_restored_at_another_size,
    Check export_needs_no_cluster,
];

const SETTINGS: &str = "num_tokens: 4\nmaterialized_views_enabled: true\nhinted_handoff_enabled: false\n";
const KEY: &str = "the key of these tests, which is long enough";
/// Of the items, those from this ID on are deleted.
const KEPT: i64 = 150;

thread_local! {
    static S3: RefCell<Option<S3Server>> = const { RefCell::new(None) };
}

fn s3<T>(work: impl FnOnce(&mut S3Server) -> T) -> T {
    S3.with_borrow_mut(|server| work(server.as_mut().expect("the first scenario starts the server")))
}

fn variables(stage: &Stage) -> String {
    format!("{}PILOT_BACKUP_ENCRYPTION_KEYS={}\n", s3(|s3| s3.variables()), beside(stage, "keys").display())
}

/// Starts a new cluster with new passwords.
async fn start(stage: &mut Stage, members: u32, more_variables: &str) -> Outcome {
    recreate(stage, members, &format!("{}{more_variables}", variables(stage)), Some(SETTINGS)).await?;
    for user in [ADMIN_USER, PILOT_USER] {
        let folder = secret(&stage.sandbox.options().layout, user);
        fs::create_dir_all(&folder)?;
        fs::write(folder.join("username"), user)?;
        fs::write(folder.join("password"), format!("{:x}", rand::random::<u64>()))?;
    }
    stage.sandbox.hold_starts(false);
    Ok(stage.until("all members", PATIENCE, |seen| seen.has_members(members as usize)).await.map(drop)?)
}

fn client(stage: &Stage) -> Outcome<WriterSettings> {
    let password = fs::read_to_string(secret(&stage.sandbox.options().layout, ADMIN_USER).join("password"))?;
    Ok(WriterSettings { role: Some((ADMIN_USER.to_owned(), password)), ..WriterSettings::sparing() })
}

async fn connect(stage: &Stage, (user, password): (String, String), consistency: Consistency) -> Outcome<Session> {
    let contacts = stage.sandbox.contacts().borrow().clone();
    let profile = ExecutionProfile::builder().consistency(consistency).build().into_handle();
    let builder = SessionBuilder::new().known_nodes_addr(contacts).user(user, password).disallow_shard_aware_port(true);
    Ok(builder.default_execution_profile_handle(profile).build().await?)
}

async fn admin(stage: &Stage) -> Outcome<Session> {
    connect(stage, client(stage)?.role.unwrap_or_default(), Consistency::Quorum).await
}

async fn run(session: &Session, script: &str) -> Outcome {
    for statement in script.lines() {
        session.query_unpaged(statement, &[]).await.map_err(|error| format!("{statement}: {error}"))?;
    }
    Ok(())
}

async fn expect(session: &Session, query: &str, expected: i64) -> Outcome {
    let result =
        session.query_unpaged(format!("SELECT {query}"), &[]).await.map_err(|error| format!("{query}: {error}"))?;
    let (found,) = result.into_rows_result()?.single_row::<(i64,)>()?;
    ensure(found == expected, format!("{query} is {found}, not {expected}"))
}

/// Reads everything as the application's role. With two replicas, a quorum is both.
async fn check_data(stage: &mut Stage, label: &str) -> Outcome {
    let session = &connect(stage, ("app".to_owned(), "it's secret".to_owned()), Consistency::Quorum).await?;
    expect(session, "count(*) FROM shop.items", KEPT).await?;
    expect(session, "count(*) FROM shop.items WHERE colour = 0", KEPT / 3).await?;
    expect(session, "count(*) FROM shop.items WHERE size = 0", KEPT / 5).await?;
    expect(session, "count(*) FROM shop.by_colour", KEPT).await?;
    expect(session, "CAST(hits AS bigint) FROM shop.\"Hits\" WHERE id = 1", 7).await?;
    expect(session, "count(*) FROM shop.deleted", 0).await?;
    let grace = "CAST(gc_grace_seconds AS bigint) FROM system_schema.tables WHERE keyspace_name = 'shop' AND table_name = 'items'";
    expect(session, grace, 864_000).await?;
    check_acknowledged(stage, &client(stage)?, label).await
}

fn find(folder: &Path, tests: &[&str]) -> Vec<String> {
    let output = Command::new("find").arg(folder).args(tests).output().expect("find runs");
    String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect()
}

fn snapshots(stage: &Stage) -> usize {
    find(&stage.sandbox.options().layout.root().join("volumes"), &["-name", "pilotmesh-backup-*"]).len()
}

async fn cluster_has_data_and_a_replica_that_missed_deletes(stage: &mut Stage) -> Outcome {
    S3.set(Some(S3Server::start(&beside(stage, "s3"), [127, 0, 0, 1].into())?));
    fs::create_dir(beside(stage, "keys"))?;
    fs::write(beside(stage, "keys").join("1"), KEY)?;
    start(stage, 3, "").await?;
    let has_roles = |pod: &str| !logged(stage, pod, "repaired system_auth").is_empty();
    stage
        .until_true("replicated roles", PATIENCE, || async {
            stage.sandbox.pods().iter().all(|pod| has_roles(&pod.name))
        })
        .await?;
    let session = &admin(stage).await?;
    let schema = "CREATE KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 2}
        CREATE TYPE shop.place (city text)
        CREATE TABLE shop.items (id bigint PRIMARY KEY, colour bigint, size bigint, old text, at frozen<place>) WITH comment = 'a;b'
        INSERT INTO shop.items (id, old) VALUES (0, 'dropped')
        CREATE TABLE shop.blobs (id bigint PRIMARY KEY, value blob)
        CREATE TABLE shop.deleted (id bigint PRIMARY KEY) WITH read_repair = 'NONE'
        CREATE TABLE shop.\"Hits\" (id int PRIMARY KEY, hits counter)
        UPDATE shop.\"Hits\" SET hits = hits + 7 WHERE id = 1
        CREATE ROLE app WITH LOGIN = true AND PASSWORD = 'it''s secret'
        GRANT SELECT ON KEYSPACE shop TO app";
    run(session, schema).await?;
    nodetool_on_all(stage, &["flush", "shop"]).await?;
    let schema = "ALTER TABLE shop.items DROP old
        CREATE INDEX ON shop.items (colour)
        CREATE INDEX ON shop.items (size) USING 'sai'
        CREATE MATERIALIZED VIEW shop.by_colour AS SELECT id, colour FROM shop.items \
            WHERE id IS NOT NULL AND colour IS NOT NULL PRIMARY KEY (colour, id)";
    run(session, schema).await?;
    for id in 0..200_i64 {
        let mut blob = vec![0_u8; 150_000];
        rand::fill(&mut blob[..]);
        session.query_unpaged("INSERT INTO shop.blobs (id, value) VALUES (?, ?)", (id, blob)).await?;
        run(session, &format!("INSERT INTO shop.items (id, colour, size) VALUES ({id}, {}, {})", id % 3, id % 5))
            .await?;
        run(session, &format!("INSERT INTO shop.deleted (id) VALUES ({id})")).await?;
        if id >= KEPT {
            run(session, &format!("DELETE FROM shop.items WHERE id = {id}")).await?;
        }
    }
    let one = &connect(stage, client(stage)?.role.unwrap_or_default(), Consistency::One).await?;
    let uid = stage.pod("cassandra-1")?.uid;
    stage.sandbox.hold_pods(&["cassandra-1".to_owned()]);
    stage.sandbox.delete_pod("cassandra-1", None)?;
    stage.until("a member to be down", PATIENCE, |seen| seen.pods.iter().all(|pod| pod.uid != uid)).await?;
    for id in 0..200 {
        let delete = format!("DELETE FROM shop.deleted WHERE id = {id}");
        stage.until_true("a delete", PATIENCE, || async { run(one, &delete).await.is_ok() }).await?;
    }
    stage.sandbox.hold_pods(&[]);
    stage.until("three members", PATIENCE, |seen| seen.is_settled(3)).await?;
    stage.start_writing(client(stage)?);
    Ok(steps::first_rows(stage).await?)
}

async fn upload_survives_killed_agents_and_a_killed_server(stage: &mut Stage) -> Outcome {
    set_policy(stage, "bandwidth: 500Ki").await?;
    note_acknowledged(stage);
    backup(stage, "create --no-wait").await?;
    let own = |seen: &Snapshot, pod: &str| {
        seen.jobs(pod)?.backup.as_ref()?.own.clone().filter(|own| own.step == Step::Upload)
    };
    let is_midway =
        |seen: &Snapshot, pod: &str| own(seen, pod).is_some_and(|own| own.bytes_done > 0 && own.done.is_none());
    let (coordinator, _) = stage.seen().coordinator().ok_or("no coordinator")?;
    let follower = if coordinator == "cassandra-0" { "cassandra-1" } else { "cassandra-0" };
    stage.until("uploads", PATIENCE, |seen| is_midway(seen, follower) && is_midway(seen, &coordinator)).await?;
    ensure(snapshots(stage) > 0, "there is no snapshot")?;
    kill_pilot(stage, follower)?;
    kill_pilot(stage, &coordinator)?;
    s3(S3Server::kill);
    stage.until("a failed attempt", PATIENCE, |seen| own(seen, follower).is_some_and(|own| own.failures > 0)).await?;
    println!("    {:?}", own(&stage.seen(), follower).and_then(|own| own.error));
    set_policy(stage, "").await?;
    s3(S3Server::restart)?;
    backup(stage, "wait").await?;
    Ok(stage.until_true("no snapshots", PATIENCE, || async { snapshots(stage) == 0 }).await?)
}

async fn wrong_credentials_fail_and_the_next_backup_is_incremental(stage: &mut Stage) -> Outcome {
    let file = s3(|s3| s3.credentials().join("AWS_SECRET_ACCESS_KEY"));
    fs::write(&file, "wrong")?;
    let refused = fails_with(stage, "create", "check the backup credentials").await;
    fs::write(&file, s3(|s3| s3.password.clone()))?;
    refused?;
    stage.until_true("no snapshots", PATIENCE, || async { snapshots(stage) == 0 }).await?;
    let summary = backup(stage, "create").await?["summary"].take();
    ensure(summary["addedBytes"].as_u64().map(|added| added * 100) < summary["bytes"].as_u64(), summary.to_string())
}

async fn dropped_and_recreated_tables_are_restored_without_downtime(stage: &mut Stage) -> Outcome {
    let session = &admin(stage).await?;
    run(session, "DROP MATERIALIZED VIEW shop.by_colour\nDROP TABLE shop.items\nDROP TABLE shop.\"Hits\"").await?;
    run(session, "CREATE TABLE shop.\"Hits\" (id int PRIMARY KEY, other counter)").await?;
    fails_with(stage, "restore latest --only shop.hits", "it has shop, tour, shop.Hits").await?;
    fails_with(stage, "restore latest --only shop.Hits", "it has no column hits").await?;
    run(session, "ALTER TABLE shop.\"Hits\" ADD hits counter").await?;
    backup(stage, "restore latest --only shop.items,shop.Hits").await?;
    check_data(stage, "two tables restored").await?;
    Ok(simulation::scenario::sandbox::rows::all_rows(stage).await?)
}

async fn wrong_key_full_disk_and_corrupt_chunk_destroy_nothing(stage: &mut Stage) -> Outcome {
    const REPLACE: &str = "restore latest --replace";
    fs::write(beside(stage, "keys").join("1"), KEY.to_uppercase())?;
    let refused = fails_with(stage, REPLACE, "Add the key that it was taken with").await;
    fs::write(beside(stage, "keys").join("1"), KEY)?;
    refused?;

    let downloads = stage.sandbox.options().layout.volume("data-cassandra-2").join("pilot/backup");
    fs::create_dir_all(&downloads)?;
    if Command::new("mount").args(["-t", "tmpfs", "-o", "size=1m", "tmpfs"]).arg(&downloads).status()?.success() {
        let refused = fails_with(stage, REPLACE, "free space or expand the volume").await;
        Command::new("umount").arg("--lazy").arg(&downloads).status()?;
        refused?;
    } else {
        summary::skipped(1, "a restore onto a full disk", "mounting a tmpfs needs root");
    }

    let large = find(&s3(|s3| s3.objects()), &["-name", "part.1", "-size", "+1M", "-printf", "%P\n"])
        .pop()
        .ok_or("no large chunk")?;
    let chunk = Path::new(&large).ancestors().nth(2).ok_or("no object")?.display();
    let (user, url) = s3(|s3| (format!("{USER}:{}", s3.password), format!("http://{}/{BUCKET}/{chunk}", s3.address)));
    let signed = ["--aws-sigv4", "aws:amz:us-east-1:s3", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-u", &user];
    ensure(
        Command::new("curl").args(signed).args(["-fsS", "-X", "PUT", "-d", "corrupt", &url]).status()?.success(),
        "curl failed",
    )?;
    fails_with(stage, REPLACE, "missing or corrupt").await?;
    fails_with(stage, "verify", "missing or corrupt").await?;
    check_data(stage, "after three refused restores").await?;
    backup(stage, "create").await?;
    Ok(backup(stage, "verify").await.map(drop)?)
}

async fn rollback_needs_approval_and_survives_a_crash(stage: &mut Stage) -> Outcome {
    // A running writer would create its keyspace again.
    stage.writer = None;
    let session = &admin(stage).await?;
    run(session, "INSERT INTO shop.items (id, colour) VALUES (999, 0)\nTRUNCATE tour.rows").await?;
    let pending = backup(stage, "restore latest --replace").await?;
    expect(session, "count(*) FROM shop.items", KEPT + 1).await?;
    approve(stage, &pending).await?;
    let workspace = |pod: &str| stage.sandbox.options().layout.volume(&format!("data-{pod}")).join("pilot/backup");
    stage.until_true("new tables", PATIENCE, || async { workspace("cassandra-0").join("schema").exists() }).await?;
    tokio::time::sleep(Duration::from_secs(1)).await;
    kill_pilot(stage, "cassandra-0")?;
    stage
        .until_true("an import", PATIENCE, || async {
            !find(&workspace("cassandra-2"), &["-name", "imported-*"]).is_empty()
        })
        .await?;
    ensure(get(stage.pod("cassandra-1")?.address, "/readyz").await.is_none(), "a pod without its data is ready")?;
    // Every restored table keeps its tombstones until the repair is over.
    let unprotected = "count(*) FROM system_schema.tables WHERE keyspace_name = 'shop' AND gc_grace_seconds <= 864000";
    expect(session, &format!("{unprotected} ALLOW FILTERING"), 0).await?;
    kill_pilot(stage, "cassandra-1")?;
    steps::kill_database(stage, "cassandra-2").await?;
    backup(stage, "wait").await?;
    ensure(get(stage.pod("cassandra-1")?.address, "/readyz").await.is_some(), "the pod is still not ready")?;
    // Only the restore's repair can have brought the deletes to the replica that missed them.
    let one = &connect(stage, client(stage)?.role.unwrap_or_default(), Consistency::One).await?;
    for _ in 0..10 {
        expect(one, "count(*) FROM shop.deleted", 0).await?;
    }
    check_data(stage, "rolled back in place").await
}

async fn schedule_backs_up_verifies_and_prunes(stage: &mut Stage) -> Outcome {
    let newest = state(&stage.seen()).and_then(|state| state.complete.last().cloned()).ok_or("no backup")?;
    fails_with(stage, &format!("delete {}", newest.name), "always kept").await?;
    set_policy(stage, "schedule: '* * * * *', verifySchedule: '* * * * *', keep: 1").await?;
    let is_done = |state: &BackupsRecord| matches!(&state.complete[..], [only] if only.name != newest.name && only.verified.is_some());
    stage.until("one new, verified backup", PATIENCE, |seen| state(seen).is_some_and(is_done)).await?;
    set_policy(stage, "").await?;
    backup(stage, "wait").await?;
    let metrics = get(stage.pod("cassandra-1")?.address, "/metrics").await.unwrap_or_default();
    ensure(
        metrics.contains("\npilot_backup_age_seconds ") && metrics.contains("\npilot_backup_verified_age_seconds "),
        metrics,
    )?;
    let left = find(&s3(|s3| s3.objects()), &["-name", &format!("{}*", newest.name)]);
    ensure(left.is_empty(), format!("retention left {left:?}"))
}

async fn restore_into_new_cluster(stage: &mut Stage, members: u32, variables: &str) -> Outcome {
    start(stage, members, &format!("PILOT_RESTORE_FROM=cassandra\n{variables}")).await?;
    ensure(get(stage.pod("cassandra-0")?.address, "/readyz").await.is_none(), "a pod without its data is ready")?;
    backup(stage, "wait").await?;
    check_data(stage, &format!("restored into a new cluster of {members}")).await
}

async fn tokens(stage: &Stage) -> Outcome<Vec<String>> {
    let builder = admin(stage).await?.get_cluster_state();
    Ok(builder.replica_locator().ring().iter().map(|(token, _)| token.value().to_string()).collect())
}

async fn destroyed_cluster_is_restored_at_the_same_size(stage: &mut Stage) -> Outcome {
    let before = tokens(stage).await?;
    restore_into_new_cluster(stage, 3, "").await?;
    ensure(tokens(stage).await? == before, "the members did not take the backup's tokens")
}

async fn destroyed_cluster_is_restored_at_another_size(stage: &mut Stage) -> Outcome {
    restore_into_new_cluster(stage, 4, "PILOT_DATA_CENTER=elsewhere").await
}

async fn export_needs_no_cluster(stage: &mut Stage) -> Outcome {
    let (variables, folder) = (variables(stage), beside(stage, "export"));
    let _server = S3.take();
    let mut export = Command::new(std::env::current_exe()?);
    export.args(["pilot", "backup", "export", "cassandra", "--to"]).arg(&folder);
    ensure(
        export.envs(variables.lines().filter_map(|line| line.split_once('='))).status()?.success(),
        "the export failed",
    )?;
    ensure(
        fs::read_to_string(folder.join("schema.cql"))?.contains("CREATE TABLE shop.items"),
        "the schema is incomplete",
    )?;
    ensure(find(&folder, &["-path", "*/shop/blobs-*-Data.db"]).len() >= 3, "SSTables are missing")
}
