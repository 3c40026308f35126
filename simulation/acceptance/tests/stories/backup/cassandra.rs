//! Cassandra with passwords, and encrypted backups in MinIO.

use super::cql::{admin, await_roles, client, connect, expect, find, run, start};
use super::*;
use scylla::statement::Consistency;
use simulation::sandbox::engine::get;
use simulation::sandbox::relay::Relay;
use simulation::sandbox::s3::{BUCKET, S3Server, USER};
use simulation::scenario::sandbox::cassandra::nodetool_on_all;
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

/// The backup that a restore takes for `latest`, once no other is due.
async fn requested_backup(stage: &Stage) -> Outcome<String> {
    await_due_backup(stage).await?;
    let seen = stage.seen();
    let newest = state(&seen).and_then(|state| state.complete.iter().rfind(|backup| !backup.name.ends_with("-auto")));
    Ok(newest.ok_or("no backup")?.name.clone())
}

fn snapshots(stage: &Stage) -> usize {
    find(&stage.sandbox.options().layout.root().join("volumes"), &["-name", "pilotmesh-backup-*"]).len()
}

async fn cluster_has_data_and_a_replica_that_missed_deletes(stage: &mut Stage) -> Outcome {
    S3.set(Some(S3Server::start(&beside(stage, "s3"), [127, 0, 0, 1].into())?));
    fs::create_dir(beside(stage, "keys"))?;
    fs::write(beside(stage, "keys").join("1"), KEY)?;
    start(stage, 3, &variables(stage)).await?;
    await_roles(stage).await?;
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
    fails_with(stage, "restore latest --only shop.Hits", "has counters").await?;
    run(session, "DROP TABLE shop.\"Hits\"").await?;
    backup(stage, "restore latest --only shop.items,shop.Hits").await?;
    check_data(stage, "two tables restored").await?;
    Ok(simulation::scenario::sandbox::rows::all_rows(stage).await?)
}

async fn wrong_key_full_disk_and_corrupt_chunk_destroy_nothing(stage: &mut Stage) -> Outcome {
    const REPLACE: &str = "restore latest --replace";
    let verify = format!("verify {}", requested_backup(stage).await?);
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
    let staged = backup(stage, REPLACE).await?.to_string();
    ensure(staged.contains("other replicas stand in") && staged.contains("missing or corrupt"), staged)?;
    backup(stage, "cancel").await?;
    fails_with(stage, &verify, "missing or corrupt").await?;
    check_data(stage, "after refused and cancelled restores").await?;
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
    await_restore_step(stage, RestoreStep::Prepare).await?;
    kill_pilot(stage, "cassandra-0")?;
    // The switch needs no destination.
    s3(S3Server::kill);
    await_restore_step(stage, RestoreStep::Load).await?;
    kill_pilot(stage, "cassandra-2")?;
    ensure(get(stage.pod("cassandra-1")?.address, "/readyz").await.is_none(), "a pod without its data is ready")?;
    steps::kill_database(stage, "cassandra-2").await?;
    backup(stage, "wait").await?;
    s3(S3Server::restart)?;
    await_readiness(stage, "cassandra-1", true).await?;
    // Only the restore's repair can have brought the deletes to the replica that missed them.
    let one = &connect(stage, client(stage)?.role.unwrap_or_default(), Consistency::One).await?;
    for _ in 0..10 {
        expect(one, "count(*) FROM shop.deleted", 0).await?;
    }
    check_data(stage, "rolled back in place").await
}

async fn schedule_backs_up_verifies_and_prunes(stage: &mut Stage) -> Outcome {
    await_due_backup(stage).await?;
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

async fn restore_into_new_cluster(stage: &mut Stage, members: u32, more: &str) -> Outcome {
    // With its own backups beside those of the lost cluster, the next `latest` would be ambiguous.
    let source = format!("{}{more}", variables(stage)).replace("PILOT_BACKUP_", "PILOT_RESTORE_");
    start(stage, members, &format!("PILOT_RESTORE_FROM=cassandra\n{source}")).await?;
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
    let relay = Relay::start(s3(|s3| s3.address)).await?;
    let variables = format!("PILOT_DATA_CENTER=elsewhere\nPILOT_BACKUP_ENDPOINT=http://{}", relay.address);
    restore_into_new_cluster(stage, 4, &variables).await?;
    let size = restore(&stage.seen()).and_then(|restore| restore.backup).ok_or("no restore")?.bytes;
    let downloaded = relay.downloaded();
    println!("    downloaded {downloaded} bytes of a backup of {size}");
    ensure(downloaded > size / 2 && downloaded < size + size / 10, "each byte must be downloaded once")?;
    // Each row had two copies in the backup, and has two now.
    let volumes = stage.sandbox.options().layout.root().join("volumes");
    // The backup that follows the restore links the same files into a snapshot.
    let files =
        find(&volumes, &["-path", "*/data/shop/blobs-*-Data.db", "-not", "-path", "*/snapshots/*", "-printf", "%s\n"]);
    let stored: u64 = files.iter().filter_map(|size| size.parse::<u64>().ok()).sum();
    ensure(stored < size + size / 10, format!("the tables hold {stored} bytes"))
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
