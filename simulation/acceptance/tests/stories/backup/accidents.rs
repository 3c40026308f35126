//! The restores that users need after an accident, on one Cassandra member. Each gives the right data or a harmless refusal.

use super::cql::{
    admin, await_no_leftovers, connect, expect, find, run, set_store_readable, start_with_store, store, texts,
};
use super::*;
use scylla::client::session::Session;
use scylla::statement::Consistency;
use serde_json::{Value, json};
use simulation::kubernetes::{PatchKind, Request};
use simulation::sandbox::manifests::NAMESPACE;
use std::fs;
use std::process::Command;

pub(super) const STORIES: &[crate::Story] = stories![
    Setup one_member_starts,
    Nothing unreadable_destination_after_the_checks_costs_nothing,
    Nothing compact_tables_are_restored,
    Nothing merge_that_would_change_values_is_refused,
    Nothing writes_during_a_restore_erase_nothing,
    Nothing damaged_staging_table_ends_the_restore,
    Nothing views_are_built_and_index_files_are_used,
    Nothing roles_and_grants_come_back,
    Nothing backup_without_roles_says_so,
    Nothing schema_change_before_the_approval_is_refused,
    Nothing cancelled_switch_holds_backups_until_released,
    Nothing request_that_is_written_again_runs_once,
    Nothing latest_does_not_choose_between_two_clusters,
    Nothing backup_of_release_0_1_is_restored,
    Nothing pause_raises_backup_overdue,
];

const KEYSPACE: &str = "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}";
const ROWS: &str = "CREATE TABLE k.t (id int PRIMARY KEY, v text)\nINSERT INTO k.t (id, v) VALUES (1, 'saved')";

async fn one_member_starts(stage: &mut Stage) -> Outcome {
    start_with_store(stage, 1).await
}

/// Takes a backup of a keyspace `k` that holds only what the script creates.
async fn backed_up(stage: &Stage, script: &str) -> Outcome<Session> {
    set_store_readable(stage, true)?;
    let session = admin(stage).await?;
    run(&session, &format!("DROP KEYSPACE IF EXISTS k\n{KEYSPACE}\n{script}")).await?;
    backup(stage, "create").await?;
    Ok(session)
}

async fn expect_texts(session: &Session, query: &str, expected: &[&str]) -> Outcome {
    let found = texts(session, &format!("SELECT {query}")).await?;
    ensure(found == expected, format!("{query} is {found:?}, not {expected:?}"))
}

async fn replace(stage: &Stage, flags: &str) -> Outcome {
    approve(stage, &backup(stage, &format!("restore latest --replace{flags}")).await?).await?;
    Ok(backup(stage, "wait").await.map(drop)?)
}

async fn is_version_5(session: &Session) -> Outcome<bool> {
    Ok(texts(session, "SELECT release_version FROM system.local").await?[0].starts_with('5'))
}

async fn await_condition(stage: &Stage, kind: &str, is_set: bool) -> Outcome {
    let has_it =
        |seen: &Snapshot| seen.record.as_ref().is_some_and(|record| record.condition(kind).is_some() == is_set);
    Ok(stage.until(kind, PATIENCE, has_it).await.map(drop)?)
}

async fn unreadable_destination_after_the_checks_costs_nothing(stage: &mut Stage) -> Outcome {
    let session = &backed_up(stage, ROWS).await?;
    run(session, "UPDATE k.t SET v = 'later' WHERE id = 1").await?;
    let dry_run = backup(stage, "restore latest --replace --dry-run").await?;
    ensure(dry_run["restore"]["notes"][0] == "restores: k.t", dry_run.to_string())?;
    let pending = backup(stage, "restore latest --replace").await?;
    expect_texts(session, "v FROM k.t", &["later"]).await?;
    set_store_readable(stage, false)?;
    approve(stage, &pending).await?;
    backup(stage, "wait").await?;
    expect_texts(session, "v FROM k.t", &["saved"]).await?;
    fails_with(stage, "restore latest --replace", "cannot open").await?;
    expect_texts(session, "v FROM k.t", &["saved"]).await?;
    await_no_leftovers(stage, session).await
}

async fn compact_tables_are_restored(stage: &mut Stage) -> Outcome {
    let script = "CREATE TABLE k.c (id int PRIMARY KEY, v text) WITH COMPACT STORAGE
        CREATE TABLE k.dense (id int, at int, v text, PRIMARY KEY (id, at)) WITH COMPACT STORAGE
        CREATE TABLE k.keys (id int, at text, PRIMARY KEY (id, at)) WITH COMPACT STORAGE
        CREATE TABLE k.n (id int PRIMARY KEY, c counter) WITH COMPACT STORAGE
        INSERT INTO k.c (id, v) VALUES (1, 'a')
        INSERT INTO k.dense (id, at, v) VALUES (1, 2, 'b')
        INSERT INTO k.keys (id, at) VALUES (1, 'c')
        UPDATE k.n SET c = c + 4 WHERE id = 1";
    let session = &backed_up(stage, script).await?;
    replace(stage, "").await?;
    expect_texts(session, "v FROM k.c", &["a"]).await?;
    expect_texts(session, "v FROM k.dense", &["b"]).await?;
    expect_texts(session, "at FROM k.keys", &["c"]).await?;
    expect(session, "CAST(c AS bigint) FROM k.n", 4).await
}

async fn merge_that_would_change_values_is_refused(stage: &mut Stage) -> Outcome {
    let script = format!(
        "{ROWS}
        CREATE TYPE k.a (street text, city text)
        CREATE TABLE k.places (id int PRIMARY KEY, a frozen<a>)
        INSERT INTO k.places (id, a) VALUES (1, {{street: 'S', city: 'C'}})
        CREATE TABLE k.n (id int PRIMARY KEY, c counter)
        UPDATE k.n SET c = c + 100 WHERE id = 1"
    );
    let session = &backed_up(stage, &script).await?;
    run(session, "ALTER TABLE k.t DROP v\nALTER TABLE k.t ADD v text").await?;
    fails_with(stage, "restore latest --only k.t", "column v has been dropped since").await?;
    backup(stage, "restore latest --only k.t --as k.t_before").await?;
    expect_texts(session, "v FROM k.t_before", &["saved"]).await?;
    expect_texts(session, "v FROM k.t", &["null"]).await?;
    fails_with(stage, "restore latest --only k.t --as k.t_before", "already exists").await?;

    run(session, "TRUNCATE k.n\nUPDATE k.n SET c = c + 1 WHERE id = 1").await?;
    fails_with(stage, "restore latest --only k.n", "has counters").await?;
    expect(session, "CAST(c AS bigint) FROM k.n", 1).await?;

    run(session, "DROP TABLE k.places\nDROP TYPE k.a\nCREATE TYPE k.a (city text, street text)").await?;
    fails_with(stage, "restore latest --only k.places", "type k.a has other fields").await?;
    fails_with(stage, "restore latest --only k.places --replace", "type k.a has other fields").await?;
    backup(stage, "restore latest --only k --as Before").await?;
    expect_texts(session, "a.city FROM \"Before\".places", &["C"]).await?;
    expect(session, "CAST(c AS bigint) FROM \"Before\".n", 100).await?;
    run(session, "DROP KEYSPACE \"Before\"").await
}

async fn writes_during_a_restore_erase_nothing(stage: &mut Stage) -> Outcome {
    let script =
        format!("{ROWS}\nCREATE TABLE k.n (id int PRIMARY KEY, c counter)\nUPDATE k.n SET c = c + 100000 WHERE id = 1");
    let session = &backed_up(stage, &script).await?;
    run(session, "DROP TABLE k.n\nDROP TABLE k.t").await?;
    let client = async |statement| {
        while run(session, statement).await.is_err() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(())
    };
    let increment = client("UPDATE k.n SET c = c + 1 WHERE id = 1");
    let claim = client("INSERT INTO k.t (id, v) VALUES (1, 'new') IF NOT EXISTS");
    tokio::try_join!(increment, claim, backup(stage, "restore latest"))?;
    expect(session, "CAST(c AS bigint) FROM k.n", 100_001).await?;
    expect_texts(session, "v FROM k.t", &["saved"]).await
}

async fn damaged_staging_table_ends_the_restore(stage: &mut Stage) -> Outcome {
    let session = &backed_up(stage, ROWS).await?;
    let workspace = stage.sandbox.options().layout.volume("data-cassandra-0").join("pilot/backup");
    for damage in ["TRUNCATE KEYSPACE.t", "DROP KEYSPACE KEYSPACE"] {
        await_no_leftovers(stage, session).await?;
        backup(stage, "restore latest --replace --no-wait").await?;
        let is_staging = async {
            while !workspace.join("staging-tables").exists() {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(PATIENCE, is_staging).await?;
        stage.sandbox.signal("cassandra-0", "pilot", Signal::Stop);
        let keyspaces = texts(session, "SELECT keyspace_name FROM system_schema.keyspaces").await?;
        let staging = keyspaces.iter().find(|name| name.starts_with("pilotmesh_")).ok_or("no staging keyspace")?;
        let (verb, object) = damage.rsplit_once(' ').ok_or("no object")?;
        run(session, &format!("{verb} {}", object.replace("KEYSPACE", staging))).await?;
        kill_pilot(stage, "cassandra-0")?;
        fails_with(stage, "wait", "has been dropped or truncated").await?;
        expect_texts(session, "v FROM k.t", &["saved"]).await?;
    }
    Ok(())
}

async fn views_are_built_and_index_files_are_used(stage: &mut Stage) -> Outcome {
    let has_sai = is_version_5(&admin(stage).await?).await?;
    let script = format!(
        "CREATE TABLE k.t (id int PRIMARY KEY, v text)
        ALTER TABLE k.t DROP v
        ALTER TABLE k.t ADD v text
        CREATE INDEX by_v ON k.t (v) {}
        CREATE MATERIALIZED VIEW k.by_value AS SELECT * FROM k.t WHERE id IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, id)
        INSERT INTO k.t (id, v) VALUES (1, 'red')
        INSERT INTO k.t (id, v) VALUES (2, 'green')",
        if has_sai { "USING 'sai'" } else { "" }
    );
    let session = &backed_up(stage, &script).await?;
    run(session, "TRUNCATE k.t\nINSERT INTO k.t (id, v) VALUES (1, 'blue')").await?;
    fails_with(stage, "restore latest", "materialized view k.by_value").await?;
    run(session, "DROP MATERIALIZED VIEW k.by_value\nDROP INDEX k.by_v").await?;
    backup(stage, "restore latest").await?;
    expect_texts(session, "v FROM k.by_value WHERE v IN ('red', 'blue', 'green')", &["blue", "green"]).await?;
    expect(session, "count(*) FROM k.t WHERE v = 'green'", 1).await?;

    let logs = stage.sandbox.options().layout.root().to_owned();
    let builds =
        || find(&logs, &["-name", "*.log", "-exec", "grep", "-h", "Submitting incremental index build", "{}", "+"]);
    // The index of a copy has another name than its files, so it is built.
    backup(stage, "restore latest --only k.t --as k.copy").await?;
    expect(session, "count(*) FROM k.copy WHERE v = 'red'", 1).await?;
    let before = builds();
    approve(stage, &backup(stage, "restore latest --replace").await?).await?;
    // A repeated attempt meets the dropped column's index.
    let workspace = stage.sandbox.options().layout.volume("data-cassandra-0").join("pilot/backup");
    stage.until_true("new tables", PATIENCE, || async { workspace.join("created").exists() }).await?;
    kill_pilot(stage, "cassandra-0")?;
    backup(stage, "wait").await?;
    expect(session, "count(*) FROM k.t WHERE v = 'red'", 1).await?;
    expect(session, "count(*) FROM k.by_value", 2).await?;
    ensure(
        !has_sai || !before.is_empty() && builds() == before,
        format!("index builds: {before:?}, then {:?}", builds()),
    )
}

async fn roles_and_grants_come_back(stage: &mut Stage) -> Outcome {
    let has_cidr = is_version_5(&admin(stage).await?).await?;
    let mut script = format!(
        "{ROWS}
        CREATE ROLE app WITH LOGIN = true AND PASSWORD = 'secret'
        CREATE ROLE writers
        CREATE ROLE \"Gone; role\" WITH LOGIN = true AND PASSWORD = 'other'
        GRANT SELECT ON KEYSPACE k TO app
        GRANT MODIFY ON k.t TO writers
        GRANT writers TO app"
    );
    if has_cidr {
        script.push_str(
            "\nINSERT INTO system_auth.cidr_permissions (role, cidr_groups) VALUES ('Gone; role', {'office'})",
        );
    }
    let session = &backed_up(stage, &script).await?;
    let app = &connect(stage, ("app".to_owned(), "secret".to_owned()), Consistency::Quorum).await?;
    run(session, "DROP KEYSPACE k").await?;
    backup(stage, "restore latest --only k").await?;
    expect_texts(app, "v FROM k.t", &["saved"]).await?;

    run(session, "DROP ROLE writers\nDROP ROLE \"Gone; role\"\nALTER ROLE app WITH PASSWORD = 'new'").await?;
    if has_cidr {
        run(session, "TRUNCATE system_auth.cidr_permissions").await?;
    }
    replace(stage, "").await?;
    let app = &connect(stage, ("app".to_owned(), "new".to_owned()), Consistency::Quorum).await?;
    run(app, "INSERT INTO k.t (id, v) VALUES (2, 'written')").await?;
    expect(session, "count(*) FROM system_auth.roles WHERE role = 'Gone; role'", 1).await?;
    if has_cidr {
        expect_texts(
            session,
            "toJson(cidr_groups) FROM system_auth.cidr_permissions WHERE role = 'Gone; role'",
            &["[\"office\"]"],
        )
        .await?;
    }

    run(session, "REVOKE SELECT ON KEYSPACE k FROM app").await?;
    let merged = backup(stage, "restore latest").await?.to_string();
    ensure(merged.contains("grants are not restored on existing: data/k"), merged)?;
    ensure(texts(app, "SELECT v FROM k.t").await.is_err(), "a revoked grant came back")?;

    run(session, "CREATE INDEX later ON k.t (v)").await?;
    run(session, "ALTER KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}").await?;
    let dry_run = backup(stage, "restore latest --replace --dry-run").await?.to_string();
    let warnings = ["revoked since come back on: data/k", "not in the backup: k.later", "the backup's in: k"];
    ensure(warnings.iter().all(|warning| dry_run.contains(warning)), dry_run)
}

async fn backup_without_roles_says_so(stage: &mut Stage) -> Outcome {
    use simulation::sandbox::search::{ADMIN_USER, secret};
    // The pilots would apply another password, but they create no user.
    let file = secret(&stage.sandbox.options().layout, ADMIN_USER).join("username");
    let username = fs::read(&file)?;
    fs::write(&file, "wrong")?;
    let created = backup(stage, "create").await;
    fs::write(&file, username)?;
    ensure(created?["warnings"][0].as_str().is_some_and(|text| text.contains("no roles")), "there is no warning")?;
    let dry_run = backup(stage, "restore latest --replace --dry-run").await?.to_string();
    ensure(dry_run.contains("no roles or grants are restored"), dry_run)
}

async fn schema_change_before_the_approval_is_refused(stage: &mut Stage) -> Outcome {
    let class = if is_version_5(&admin(stage).await?).await? { "USING 'sai'" } else { "" };
    let script = format!(
        "CREATE TABLE k.t (id int, part int, v text, PRIMARY KEY ((id, part)))
        CREATE INDEX ON k.t (id) {class}
        INSERT INTO k.t (id, part, v) VALUES (1, 1, 'saved')"
    );
    let session = &backed_up(stage, &script).await?;
    let pending = backup(stage, "restore latest --only k.t --replace").await?;
    run(session, "ALTER KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 1}").await?;
    run(session, "UPDATE k.t SET v = 'later' WHERE id = 1 AND part = 1").await?;
    approve(stage, &pending).await?;
    fails_with(stage, "wait", "replication of keyspace k has changed").await?;
    expect_texts(session, "v FROM k.t", &["later"]).await?;
    // The rows are now streamed to their replicas.
    replace(stage, " --only k.t").await?;
    expect_texts(session, "v FROM k.t WHERE id = 1", &["saved"]).await
}

async fn cancelled_switch_holds_backups_until_released(stage: &mut Stage) -> Outcome {
    let session = &backed_up(stage, ROWS).await?;
    let pending = backup(stage, "restore latest --replace").await?;
    // A file in this place makes every import fail.
    let obstacle = stage.sandbox.options().layout.volume("data-cassandra-0").join("pilot/backup/attempts");
    fs::write(&obstacle, "")?;
    approve(stage, &pending).await?;
    let shows_error =
        |state: &BackupsRecord| state.task.iter().any(|task| task.progress.contains("retrying on cassandra-0: cannot"));
    stage.until("the error", PATIENCE, |seen| state(seen).is_some_and(shows_error)).await?;
    backup(stage, "cancel").await?;
    await_condition(stage, "RestoreIncomplete", true).await?;
    await_readiness(stage, "cassandra-0", false).await?;
    expect(session, "count(*) FROM k.t", 0).await?;

    let listed = backup(stage, "list").await?["backups"].take();
    set_policy(stage, "schedule: '* * * * *', keep: 1, deadline: 1m").await?;
    await_condition(stage, "BackupOverdue", true).await?;
    fails_with(stage, "create", "pilot backup release").await?;
    ensure(backup(stage, "list").await?["backups"] == listed, "a backup was taken or deleted")?;
    set_policy(stage, "").await?;
    backup(stage, "release").await?;
    await_readiness(stage, "cassandra-0", true).await?;
    backup(stage, "restore latest").await?;
    expect_texts(session, "v FROM k.t", &["saved"]).await
}

fn annotate(stage: &Stage, name: &str, value: Value) -> Outcome {
    let path = format!("/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/cassandra");
    let patch = json!({ "metadata": { "annotations": { name: value } } });
    Ok(stage.sandbox.ask(Request::patch("admin", &path, PatchKind::Merge, patch)).map(drop)?)
}

async fn request_that_is_written_again_runs_once(stage: &mut Stage) -> Outcome {
    let session = &backed_up(stage, ROWS).await?;
    let sync = || annotate(stage, "request.pilotmesh.io/backup", json!(r#"{"id": "1", "action": "restore"}"#));
    run(session, "TRUNCATE k.t").await?;
    sync()?;
    backup(stage, "wait").await?;
    expect(session, "count(*) FROM k.t", 1).await?;
    await_due_backup(stage).await?;
    run(session, "TRUNCATE k.t").await?;
    backup(stage, "verify").await?;
    sync()?;
    ensure(backup(stage, "wait").await?["action"] == "verify", "another task has run")?;
    expect(session, "count(*) FROM k.t", 0).await
}

async fn latest_does_not_choose_between_two_clusters(stage: &mut Stage) -> Outcome {
    let session = &backed_up(stage, ROWS).await?;
    let home = fs::read_dir(store(stage).join("cassandra"))?.next().ok_or("no backup")??.path();
    let drill = home.with_file_name("drill");
    ensure(Command::new("cp").arg("-r").arg(&home).arg(&drill).status()?.success(), "cp failed")?;
    run(session, "TRUNCATE k.t").await?;
    let refused = fails_with(stage, "restore latest --from cassandra", "cassandra/drill in namespace").await;
    let named = backup(stage, "restore latest --from cassandra/drill").await;
    fs::remove_dir_all(drill)?;
    refused?;
    ensure(named?["restore"]["clusterId"] == "drill", "another cluster's backup was used")?;
    expect(session, "count(*) FROM k.t", 1).await
}

/// Cassandra 5.0 took it in the storage mode of 4, so 4.1 can read it too.
async fn backup_of_release_0_1_is_restored(stage: &mut Stage) -> Outcome {
    set_store_readable(stage, true)?;
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stories/backup/release-0.1.tar.gz");
    ensure(Command::new("tar").args(["-xzf", archive, "-C"]).arg(store(stage)).status()?.success(), "tar failed")?;
    backup(stage, "restore latest --from released").await?;
    let reader = &connect(stage, ("reader".to_owned(), "old secret".to_owned()), Consistency::Quorum).await?;
    expect_texts(reader, "at.city FROM old.items WHERE colour = 'red'", &["Oslo"]).await?;
    expect_texts(reader, "note FROM old.items WHERE id = 1", &["null"]).await?;
    expect_texts(reader, "v FROM old.compact", &["kept"]).await?;
    expect(reader, "count(*) FROM old.by_colour", 1).await?;
    expect(reader, "CAST(hits AS bigint) FROM old.hits", 7).await?;
    run(&admin(stage).await?, "DROP KEYSPACE old").await
}

async fn pause_raises_backup_overdue(stage: &mut Stage) -> Outcome {
    await_condition(stage, "BackupOverdue", false).await?;
    annotate(stage, "request.pilotmesh.io/pause", json!("true"))?;
    await_condition(stage, "Paused", true).await?;
    set_policy(stage, "schedule: '* * * * *', deadline: 1m").await?;
    await_condition(stage, "BackupOverdue", true).await?;
    annotate(stage, "request.pilotmesh.io/pause", Value::Null)?;
    await_condition(stage, "BackupOverdue", false).await
}
