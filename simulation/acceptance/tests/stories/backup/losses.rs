//! Cassandra's backups of corrupt SSTables, without a member, and without excluded keyspaces.

use super::cql::{admin, connect, expect, find, run, start, start_with_store, store};
use super::*;
use scylla::statement::Consistency;
use simulation::scenario::sandbox::cassandra::nodetool_on_all;
use std::fs;

pub(super) const DAMAGE: &[crate::Story] = stories![
    Setup two_members_have_rows,
    Nothing corrupt_sstable_is_named_and_the_other_replica_restores,
    Nothing lost_chunk_is_restored_from_the_other_replica,
    Nothing rejected_file_and_lost_manifest_are_restored_from_the_other_replica,
    Nothing table_without_an_intact_replica_is_partial,
    Nothing damaged_component_costs_only_its_table,
];

pub(super) const EXCLUSIONS: &[crate::Story] = stories![
    Setup excluded_keyspace_is_not_uploaded,
    Nothing full_restore_keeps_the_excluded_rows,
    Nothing new_cluster_serves_the_application,
    Nothing only_replica_that_is_down_makes_the_backup_partial,
];

const ROWS: i64 = 50;

async fn create_keyspace(stage: &Stage, name: &str, factor: u8) -> Outcome {
    let replication = format!("{{'class': 'NetworkTopologyStrategy', 'datacenter1': {factor}}}");
    run(&admin(stage).await?, &format!("CREATE KEYSPACE {name} WITH replication = {replication}")).await
}

async fn create_table(stage: &Stage, table: &str, options: &str) -> Outcome {
    let session = &admin(stage).await?;
    run(session, &format!("CREATE TABLE {table} (id int PRIMARY KEY, name text) WITH read_repair = 'NONE' {options}"))
        .await?;
    for id in 0..ROWS {
        run(session, &format!("INSERT INTO {table} (id, name) VALUES ({id}, '{table} {id}')")).await?;
    }
    Ok(())
}

/// The live data files of a member's table in keyspace `shop`.
fn data_files(stage: &Stage, pod: &str, table: &str) -> Vec<String> {
    let volume = stage.sandbox.options().layout.volume(&format!("data-{pod}"));
    find(&volume, &["-path", &format!("*/data/shop/{table}-*-Data.db"), "-not", "-path", "*/snapshots/*"])
}

/// Flips one bit, and returns the file's name.
fn corrupt(stage: &Stage, pod: &str, table: &str) -> Outcome<String> {
    let path = data_files(stage, pod, table).pop().ok_or("no SSTable")?;
    flip_bit(&path)
}

fn flip_bit(path: &str) -> Outcome<String> {
    let mut content = fs::read(path)?;
    content[100] ^= 1;
    std::io::Write::write_all(&mut fs::File::options().write(true).open(path)?, &content)?;
    Ok(path.rsplit('/').next().unwrap_or_default().to_owned())
}

/// Changes a component of the first member's SSTable in place.
fn change_component(stage: &Stage, table: &str, component: &str, change: impl Fn(&mut [u8])) -> Outcome {
    let path = data_files(stage, "cassandra-0", table).pop().ok_or("no SSTable")?.replace("Data.db", component);
    let mut content = fs::read(&path)?;
    change(&mut content);
    Ok(std::io::Write::write_all(&mut fs::File::options().write(true).open(path)?, &content)?)
}

/// Runs a command that must succeed and print these texts.
async fn prints(stage: &Stage, command: &str, texts: &[&str]) -> Outcome<serde_json::Value> {
    let result = backup(stage, command).await?;
    println!("    {result}");
    ensure(texts.iter().all(|text| result.to_string().contains(text)), format!("{result} lacks one of {texts:?}"))?;
    Ok(result)
}

async fn expect_on_both_members(stage: &Stage, table: &str) -> Outcome {
    for pod in stage.sandbox.pods() {
        ensure(!data_files(stage, &pod.name, table).is_empty(), format!("{} has no copy of {table}", pod.name))?;
    }
    expect(&admin(stage).await?, &format!("count(*) FROM shop.{table}"), ROWS).await
}

async fn two_members_have_rows(stage: &mut Stage) -> Outcome {
    start_with_store(stage, 2).await?;
    stage.until("the cleanup", PATIENCE, |seen| seen.is_settled(2)).await?;
    create_keyspace(stage, "shop", 2).await?;
    create_table(stage, "shop.items", "").await?;
    create_table(stage, "shop.plain", "AND compression = {'enabled': false}").await?;
    // This SSTable has several chunks.
    let session = &admin(stage).await?;
    for id in 0..ROWS {
        let name: String = (0..6000).map(|_| format!("{:032x}", rand::random::<u128>())).collect();
        session.query_unpaged(format!("INSERT INTO shop.plain (id, name) VALUES ({id}, ?)"), (name,)).await?;
    }
    nodetool_on_all(stage, &["flush", "shop"]).await?;
    prints(stage, "create", &[r#""warnings":[]"#]).await.map(drop)
}

async fn corrupt_sstable_is_named_and_the_other_replica_restores(stage: &mut Stage) -> Outcome {
    let file = corrupt(stage, "cassandra-1", "items")?;
    prints(stage, "create", &["cassandra-1 has corrupt SSTables", &file, r#""damaged":false"#]).await?;
    run(&admin(stage).await?, "DROP TABLE shop.items").await?;
    prints(stage, "restore latest --only shop.items", &["shop.items of cassandra-1"]).await?;
    expect_on_both_members(stage, "items").await?;
    await_due_backup(stage).await
}

async fn lost_chunk_is_restored_from_the_other_replica(stage: &mut Stage) -> Outcome {
    let name = backup(stage, "create").await?["backup"].take();
    let mut large = find(&store(stage), &["-path", "*/chunks/*", "-size", "+1000k"]);
    for chunk in &large {
        fs::rename(chunk, format!("{chunk}.away"))?;
    }
    let refused = fails_with(stage, "restore latest --replace", "too few replicas of shop.plain are intact").await;
    large.pop();
    for chunk in &large {
        fs::rename(format!("{chunk}.away"), chunk)?;
    }
    refused?;
    prints(stage, "restore latest --only shop.plain --as shop.copy", &["other replicas stand in", "-Data.db"]).await?;
    expect_on_both_members(stage, "copy").await?;
    await_due_backup(stage).await?;
    let seen = stage.seen();
    let listed = state(&seen).and_then(|state| state.complete.iter().find(|backup| name == backup.name));
    ensure(listed.is_some_and(|backup| backup.damaged), format!("the backup still counts: {listed:?}"))?;
    Ok(backup(stage, "verify").await.map(drop)?)
}

async fn rejected_file_and_lost_manifest_are_restored_from_the_other_replica(stage: &mut Stage) -> Outcome {
    create_table(stage, "shop.notes", "").await?;
    nodetool_on_all(stage, &["flush", "shop"]).await?;
    let data = data_files(stage, "cassandra-1", "notes").pop().ok_or("no SSTable")?;
    flip_bit(&data.replace("-Data.db", "-Statistics.db"))?;
    backup(stage, "create").await?;
    run(&admin(stage).await?, "DROP TABLE shop.notes").await?;
    prints(stage, "restore latest --only shop.notes", &["other replicas stand in", "[BadData]"]).await?;
    expect_on_both_members(stage, "notes").await?;
    await_due_backup(stage).await?;

    let name = backup(stage, "create").await?["backup"].take();
    let manifests = format!("*/manifests/{}/*", name.as_str().ok_or("no name")?);
    fs::remove_file(find(&store(stage), &["-path", &manifests]).into_iter().min().ok_or("no manifest")?)?;
    run(&admin(stage).await?, "DROP TABLE shop.notes").await?;
    prints(stage, "restore latest --only shop.notes", &["has lost the manifest"]).await?;
    expect_on_both_members(stage, "notes").await?;
    await_due_backup(stage).await
}

async fn table_without_an_intact_replica_is_partial(stage: &mut Stage) -> Outcome {
    const LACK: &str = "is partial: too many replicas were down or corrupt, so rows may be missing in: shop.items";
    corrupt(stage, "cassandra-0", "items")?;
    corrupt(stage, "cassandra-1", "items")?;
    fails_with(stage, "create", LACK).await?;
    let list = backup(stage, "list").await?;
    let name = list["partial"][0].as_str().ok_or("no backup is listed as partial")?;
    fails_with(stage, "verify", "shop.items").await?;
    fails_with(stage, &format!("verify --backup-destination=file://{}", store(stage).display()), "shop.items").await?;
    fails_with(stage, "restore latest", "name it to restore what it has").await?;
    fails_with(stage, &format!("restore {name} --replace"), "does not replace the live table").await?;
    run(&admin(stage).await?, "DROP KEYSPACE shop").await?;
    fails_with(stage, &format!("restore {name}"), LACK).await?;
    expect_on_both_members(stage, "plain").await?;
    await_due_backup(stage).await
}

async fn damaged_component_costs_only_its_table(stage: &mut Stage) -> Outcome {
    const MANY: i64 = 1000;
    const INTACT: [(&str, &str); 7] = [
        ("lz4", "comment = ''"),
        ("zstd", "compression = {'class': 'ZstdCompressor'}"),
        ("snappy", "compression = {'class': 'SnappyCompressor'}"),
        ("noop", "compression = {'class': 'NoopCompressor'}"),
        ("raw", "compression = {'class': 'LZ4Compressor', 'min_compress_ratio': 8}"),
        ("plain", "compression = {'enabled': false}"),
        ("unfiltered", "bloom_filter_fp_chance = 1"),
    ];
    fs::remove_dir_all(store(stage))?;
    start_with_store(stage, 1).await?;
    create_keyspace(stage, "shop", 1).await?;
    let session = &admin(stage).await?;
    for (table, option) in INTACT {
        run(
            session,
            &format!("CREATE TABLE shop.{table} (id text, n bigint, v text, PRIMARY KEY (id, n)) WITH {option}"),
        )
        .await?;
        let insert = session.prepare(format!("INSERT INTO shop.{table} (id, n, v) VALUES (?, ?, ?)")).await?;
        for number in 0..MANY {
            // Half of the rows make one partition, which is wide enough for a row index.
            let id = format!("é{}", number.min(MANY / 2));
            let value: String = (0..10).map(|_| format!("{:032x}", rand::random::<u128>())).collect();
            session.execute_unpaged(&insert, (id, number, value)).await?;
        }
    }
    create_table(stage, "shop.items", "").await?;
    create_table(stage, "shop.healed", "").await?;
    nodetool_on_all(stage, &["flush", "shop"]).await?;
    // A flush uses LZ4 in the place of a slower compressor.
    nodetool_on_all(stage, &["compact", "shop"]).await?;
    // This byte is the position of the second partition, so the keys stay in order.
    change_component(stage, "items", "Index.db", |content| content[14] ^= 1)?;
    change_component(stage, "healed", "Filter.db", |content| content[8..].fill(0))?;
    // This byte is in the first sample's key.
    change_component(stage, "healed", "Summary.db", |content| content[30] ^= 1)?;
    backup(stage, "create").await?;
    fails_with(stage, "restore latest --only shop.items", "Index.db does not match Data.db").await?;

    let variables = format!("PILOT_RESTORE_FROM=cassandra\nPILOT_BACKUP_DESTINATION=file://{}", store(stage).display());
    start(stage, 1, &variables).await?;
    fails_with(stage, "wait", "rows may be missing in: shop.items").await?;
    let session = &admin(stage).await?;
    for id in 0..ROWS {
        expect(session, &format!("count(*) FROM shop.healed WHERE id = {id}"), 1).await?;
    }
    for (table, _) in INTACT {
        expect(session, &format!("count(*) FROM shop.{table}"), MANY).await?;
    }
    Ok(())
}

async fn only_replica_that_is_down_makes_the_backup_partial(stage: &mut Stage) -> Outcome {
    start_with_store(stage, 3).await?;
    for keyspace in ["scratch", "single"] {
        create_keyspace(stage, keyspace, 1).await?;
        create_table(stage, &format!("{keyspace}.items"), "").await?;
    }
    set_policy(stage, "exclude: [scratch]").await?;
    let uid = stage.pod("cassandra-2")?.uid;
    stage.sandbox.hold_pods(&["cassandra-2".to_owned()]);
    stage.sandbox.delete_pod("cassandra-2", None)?;
    stage.until("a member to be down", PATIENCE, |seen| seen.pods.iter().all(|pod| pod.uid != uid)).await?;
    fails_with(stage, "create", "rows may be missing in: single.items").await?;
    let old: Vec<String> = stage.seen().states.values().map(|state| state.policy.hash.clone()).collect();
    let policy = with_backup(&stage.sandbox.options().policy, "exclude: [scratch, single]");
    fs::write(stage.sandbox.options().layout.policy(), policy)?;
    let is_used = |seen: &Snapshot| seen.states.values().filter(|state| !old.contains(&state.policy.hash)).count() == 2;
    stage.until("the new policy", PATIENCE, is_used).await?;
    prints(stage, "create", &["it has 2 of 3 members", r#""damaged":false"#]).await.map(drop)
}

async fn excluded_keyspace_is_not_uploaded(stage: &mut Stage) -> Outcome {
    start_with_store(stage, 1).await?;
    let session = &admin(stage).await?;
    run(session, "CREATE ROLE app WITH LOGIN = true AND PASSWORD = 'secret'").await?;
    for keyspace in ["shop", "cache_1"] {
        create_keyspace(stage, keyspace, 1).await?;
        create_table(stage, &format!("{keyspace}.items"), "").await?;
        run(session, &format!("GRANT ALL ON KEYSPACE {keyspace} TO app")).await?;
    }
    run(session, "CREATE INDEX ON cache_1.items (name)").await?;
    set_policy(stage, "exclude: ['cache*', typo]").await?;
    prints(stage, "create", &["leaves out the rows of: cache_1", "`: typo", r#""damaged":false"#]).await?;
    let export = beside(stage, "export");
    backup(stage, &format!("export --backup-destination=file://{} --to={}", store(stage).display(), export.display()))
        .await?;
    let saved = find(&export, &["-name", "*-Data.db"]);
    ensure(!saved.is_empty() && saved.iter().all(|file| file.contains("/shop/")), format!("{saved:?}"))?;
    Ok(backup(stage, "drill").await.map(drop)?)
}

async fn full_restore_keeps_the_excluded_rows(stage: &mut Stage) -> Outcome {
    let session = &admin(stage).await?;
    fails_with(stage, "restore latest --only cache_1 --replace", "has left cache_1 out").await?;

    run(session, "DROP TABLE cache_1.items\nDELETE FROM shop.items WHERE id = 1").await?;
    let pending = prints(stage, "restore latest --replace", &["created without rows: cache_1"]).await?;
    create_table(stage, "cache_1.items", "").await?;
    run(session, "CREATE INDEX ON cache_1.items (name)").await?;
    approve(stage, &pending).await?;
    fails_with(stage, "wait", "has been created meanwhile").await?;

    let pending = prints(stage, "restore latest --replace", &["so not changed: cache_1"]).await?;
    approve(stage, &pending).await?;
    backup(stage, "wait").await?;
    expect(session, "count(*) FROM shop.items", ROWS).await?;
    expect(session, "count(*) FROM cache_1.items", ROWS).await?;
    await_due_backup(stage).await
}

async fn new_cluster_serves_the_application(stage: &mut Stage) -> Outcome {
    let variables = format!("PILOT_RESTORE_FROM=cassandra\nPILOT_BACKUP_DESTINATION=file://{}", store(stage).display());
    start(stage, 1, &variables).await?;
    prints(stage, "wait", &["created without rows: cache_1"]).await?;
    let app = &connect(stage, ("app".to_owned(), "secret".to_owned()), Consistency::Quorum).await?;
    expect(app, "count(*) FROM shop.items", ROWS).await?;
    expect(app, "count(*) FROM cache_1.items", 0).await?;
    run(app, "INSERT INTO cache_1.items (id, name) VALUES (1, 'new')").await?;
    expect(app, "count(*) FROM cache_1.items WHERE name = 'new'", 1).await
}
